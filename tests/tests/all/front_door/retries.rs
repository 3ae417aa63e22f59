//! The retries of clients that send no key.

use super::{LISTEN, token};
use crate::cli::cmd::until;
use crate::models::mock::{Mock, Reply, clerk};
use crate::users::listed;
use crate::waiting::Counter;
use manes_tests::door::{DoorClient, DoorReply};
use serde_json::{Value, json};
use std::io::Read as _;
use std::net::Shutdown;

fn send(client: &DoorClient, user: &str, count: &str, is_streamed: bool) -> DoorReply {
    let messages = json!([{ "role": "user", "content": "yes" }]);
    let body = json!({ "model": "clerk", "user": user, "metadata": { "thread": "t" }, "stream": is_streamed, "messages": messages });
    let headers = [("x-stainless-retry-count", count)];
    client.send("POST /v1/chat/completions", &headers, &body.to_string())
}

fn flow(reply: DoorReply) -> Value {
    reply.json(200)["manes"]["flow"].clone()
}

#[test]
fn a_retry_joins_its_flow_and_a_person_can_say_the_same_twice() {
    let model = Mock::new(|request| Reply::say(&format!("answer {}", request.number)));
    let desk = clerk(&[&model.section("")]);
    let up = desk.up_with(&LISTEN);
    let [app, other] = ["app", "other"]
        .map(|name| DoorClient::new(&up.ready, &token(&desk, &format!("{name} --topics >"))));
    let first = flow(send(&app, "ada", "0", false));
    assert_eq!(flow(send(&app, "ada", "1", false)), first);
    let second = flow(send(&app, "ada", "0", false));
    assert_ne!(second, first);
    assert_eq!(flow(send(&app, "ada", "2", false)), second);
    assert_eq!(model.requests().len(), 2);
    // The first tries of these have never arrived.
    send(&app, "bob", "1", false).json(200);
    send(&other, "ada", "1", false).json(200);
    assert_eq!(listed(&desk, "flows", "flow").len(), 4);
}

#[test]
fn a_retry_after_a_crash_refunds_nothing_again() {
    let go = Counter::default();
    let held = go.clone();
    let model = Mock::new(move |request| match request.results().last() {
        Some(_) => Reply::say_slowly(["Re", "funded."], &held, 1),
        None => Reply::call("shop__refund", json!({ "note": request.number })),
    });
    let shop = Mock::obliging(&["refund"]);
    let desk = clerk(&[
        "tools = [\"shop/*\"]",
        &model.section(""),
        &shop.server("shop"),
    ]);
    let up = desk.up_with(&LISTEN);
    let key = token(&desk, "app --topics >");
    let mut stream = send(&DoorClient::new(&up.ready, &key), "ada", "0", true);
    assert!(stream.any(|chunk| chunk["choices"][0]["delta"]["content"] == "Re"));
    up.kill();
    go.add();
    let up = desk.up_with(&LISTEN);
    let answer = send(&DoorClient::new(&up.ready, &key), "ada", "1", false).json(200);
    assert_eq!(answer["choices"][0]["message"]["content"], "Refunded.");
    assert_eq!(
        (shop.calls().len(), listed(&desk, "flows", "flow").len()),
        (1, 1)
    );
}

#[test]
fn an_unmarked_retry_joins_the_request_that_lost_its_connection() {
    let go = Counter::default();
    let held = go.clone();
    let model = Mock::new(move |_| Reply::say_slowly(["Re", "funded."], &held, 1));
    let desk = clerk(&[&model.section("")]);
    let up = desk.up_with(&LISTEN);
    let app = DoorClient::new(&up.ready, &token(&desk, "app --topics >"));
    let messages = json!([{ "role": "user", "content": "refund" }]);
    let body = json!({ "model": "clerk", "user": "ada", "messages": messages });
    let mut first = app.begin("POST /v1/chat/completions", &[], &body.to_string());
    until("the model's request", || model.requests().pop());
    // The proxy gives up. The host closes its side when it has seen that.
    first.shutdown(Shutdown::Write).unwrap();
    let _reset = first.read_to_end(&mut Vec::new());
    app.get("/v1/flows").json(200);
    go.add();
    let retry = flow(app.post("/v1/chat/completions", &body));
    assert_eq!(model.requests().len(), 1);
    assert_ne!(flow(app.post("/v1/chat/completions", &body)), retry);
    assert_eq!(listed(&desk, "flows", "flow").len(), 2);
}
