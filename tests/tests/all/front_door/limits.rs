use super::{LISTEN, client, run, start, until_type};
use crate::cli::cmd::until;
use crate::models::mock::clerk;
use crate::users::manes;
use manes_tests::door::DoorReply;
use serde_json::json;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;

const SCRIPT: &str = "[model.default]\nuses = \"script\"";

#[test]
fn large_deep_and_frequent_requests_are_refused_with_the_limit() {
    let desk = clerk(&[SCRIPT]);
    let (up, app) = start(&desk);
    for (data, limit) in [
        (format!("{}{}", "[".repeat(64), "]".repeat(64)), "64 levels"),
        (format!("[{}0]", "0,".repeat(100_000)), "100000 values"),
        (json!("x".repeat(2 << 20)).to_string(), "1048576"),
        (json!("x".repeat(7 << 20)).to_string(), "larger than"),
    ] {
        let refused = app
            .send(
                "POST /v1/runs",
                &[],
                &format!(r#"{{"topic":"clerk","data":{data}}}"#),
            )
            .json(413);
        assert!(
            refused["message"].as_str().unwrap().contains(limit),
            "{refused}"
        );
    }
    // The refusal does not wait for the body.
    app.send("POST /v1/runs", &[("content-length", "9999999999")], "")
        .json(413);
    assert_eq!(
        app.post("/v1/runs", &run(&"[".repeat(1000)))
            .last()
            .unwrap()["error"],
        json!(null)
    );
    let slow = client(&desk, &up, "slow --read --rate 1");
    slow.get("/v1/host").json(200);
    let refused = slow.get("/v1/host");
    assert!((1..=61).contains(&refused.headers["retry-after"].parse::<u32>().unwrap()));
    assert!(
        refused.json(429)["message"]
            .as_str()
            .unwrap()
            .contains("1 requests per minute")
    );
    app.get("/v1/host").json(200);
}

#[test]
fn neither_strangers_nor_a_greedy_token_keep_another_client_out() {
    let desk = clerk(&[SCRIPT]);
    let up = desk.up_with(&[LISTEN[0], LISTEN[1], "--connections", "16"]);
    let [greedy, other] =
        ["greedy", "other"].map(|name| client(&desk, &up, &format!("{name} --topics clerk")));
    manes(&desk, "pause clerk").ok();
    let open = || greedy.post("/v1/runs", &run("hi"));
    let mut streams: Vec<DoorReply> = (0..8).map(|_| open()).collect();
    assert!(
        open().json(429)["message"]
            .as_str()
            .unwrap()
            .contains("--connections")
    );
    let connect = |_| {
        let mut stream = TcpStream::connect(&other.address).unwrap();
        stream
            .write_all(b"POST /v1/webhooks/x HTTP/1.1\r\ncontent-length: 9\r\n\r\n")
            .unwrap();
        stream
    };
    let _strangers: Vec<TcpStream> = (0..100).map(connect).collect();
    let mut own = other.post("/v1/runs", &run("hi"));
    streams.truncate(6);
    until("a closed stream frees its place", || {
        (greedy.get("/v1/host").status == 200).then_some(())
    });
    manes(&desk, "resume clerk").ok();
    streams
        .iter_mut()
        .chain([&mut own])
        .for_each(|stream| drop(until_type(stream, "end")));
}

#[test]
fn slow_clients_are_disconnected() {
    let desk = clerk(&[SCRIPT]);
    let (_up, app) = start(&desk);
    let without_body = app.begin("POST /v1/runs", &[("content-length", "9")], "{");
    let mut without_head = TcpStream::connect(&app.address).unwrap();
    without_head.write_all(b"GET /v1/ho").unwrap();
    assert_eq!(without_head.read(&mut [0]).unwrap_or_default(), 0);
    assert_eq!(DoorReply::read(without_body).json(408)["code"], "too-slow");
}
