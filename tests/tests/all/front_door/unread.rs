//! Goal: a server does no work that nobody can read, but abandons no write halfway.

use super::streams::{ended, peer, served};
use super::{LISTEN, allow_open_files, start};
use crate::cli::cmd::until;
use crate::cli::desk::Desk;
use crate::models::mock::{Mock, Reply};
use crate::users::manes;
use crate::waiting::Counter;
use manes_tests::door::{DoorClient, DoorReply};
use std::thread::sleep;
use std::time::Duration;

/// A server whose answers never end.
fn feed() -> String {
    peer(|_, _, answer| {
        loop {
            answer.say("tick ")?;
            sleep(Duration::from_millis(200));
        }
    })
}

fn until_server_has(desk: &Desk, running: u64, queued: u64) {
    until("the work of the server", || {
        let agent = manes(desk, "agents").json()["agents"][0].take();
        (agent["running"] == running && agent["queued"] == queued).then_some(())
    });
}

#[test]
fn a_client_that_leaves_before_the_first_piece_ends_the_stream_but_not_its_write() {
    let (asked, release) = (Counter::default(), Counter::default());
    let (counted, held) = (asked.clone(), release.clone());
    let bank = Mock::new(move |_| {
        counted.add();
        held.reach(1);
        Reply {
            hangs: true,
            ..Reply::break_off("paid")
        }
    });
    let peer = &bank.address;
    let desk = served("site", peer, "limits = { deadline_ms = 900000 }");
    let (_up, app) = start(&desk);
    let cancellations = || {
        manes(&desk, "log --kind cancel --json")
            .ok()
            .json_lines()
            .len()
    };
    let client = app.begin_stream(&format!("POST /v1/http/web/proxy?{peer}"), &[]);
    asked.reach(1);
    drop(client);
    // The host gives a response one second to end by itself.
    sleep(Duration::from_secs(2));
    assert_eq!(cancellations(), 0);
    release.add();
    until_server_has(&desk, 0, 0);
    assert_eq!(cancellations(), 1);
}

#[test]
fn a_queued_request_is_dropped_with_its_client_unless_it_has_a_key() {
    let bank = Mock::new(|_| Reply::json(200, "paid"));
    let address = bank.address.trim_start_matches("http://");
    let desk = served("site", address, "");
    let (_up, app) = start(&desk);
    manes(&desk, "pause web").ok();
    let (line, key) = (
        format!("POST /v1/http/web/proxy?{address}"),
        [("idempotency-key", "k")],
    );
    let clients = [
        app.begin(&line, &key, ""),
        app.begin(&line, &[], ""),
        app.begin_stream(&line, &[]),
    ];
    until_server_has(&desk, 0, 3);
    drop(clients);
    until_server_has(&desk, 0, 1);
    manes(&desk, "resume web").ok();
    assert_eq!(app.send(&line, &key, "").text(), "paid");
    assert_eq!(bank.requests().len(), 1);
    manes(&desk, "verify").ok();
}

#[test]
fn the_next_host_ends_the_streams_and_queued_requests_of_the_last_one() {
    let peer = feed();
    let desk = served("site", &peer, "concurrency = 1");
    let (up, app) = start(&desk);
    let path = format!("/v1/http/web/proxy?{peer}");
    let reply = app.stream(&path, &[]);
    manes(&desk, "pause web").ok();
    let _queued = app.begin(&format!("GET {path}"), &[], "");
    until_server_has(&desk, 1, 1);
    up.kill();
    let up = desk.up_with(&LISTEN);
    until_server_has(&desk, 0, 0);
    let flow = ended(&desk, &reply);
    assert_eq!(flow["activations"].as_array().unwrap().len(), 1, "{flow}");
    assert_eq!(flow["activations"][0]["status"], "cancelled");
    manes(&desk, "resume web").ok();
    let app = DoorClient::new(&up.ready, &app.token);
    assert_eq!(app.get("/v1/http/web/hello").status, 200);
}

#[test]
fn the_next_host_also_drops_the_requests_at_the_end_of_a_long_queue() {
    if !allow_open_files(8192) {
        return;
    }
    let desk = served("site", "127.0.0.1:1", "");
    let (up, app) = start(&desk);
    manes(&desk, "pause web").ok();
    let (line, key) = ("GET /v1/http/web/hello", [("idempotency-key", "k")]);
    // A host has 1,024 places of a queue in memory.
    let _clients = Vec::from_iter((0..1030).map(|_| app.begin(line, &[], "")));
    until_server_has(&desk, 0, 1030);
    let _patient = app.begin(line, &key, "");
    until_server_has(&desk, 0, 1031);
    up.kill();
    let _up = desk.up_with(&LISTEN);
    until_server_has(&desk, 0, 1);
    manes(&desk, "resume web").ok();
    until_server_has(&desk, 0, 0);
    let ends = until("the ends of all requests", || {
        let ends = manes(&desk, "log --kind end --json").ok().json_lines();
        (ends.len() == 1031).then_some(ends)
    });
    assert_eq!(ends.iter().filter(|end| end["fuel"] != 0).count(), 1);
}

#[test]
fn an_overloaded_server_refuses_requests_that_it_has_not_begun() {
    let peer = feed();
    let desk = served("site", &peer, "concurrency = 1");
    let (_up, app) = start(&desk);
    let stream = app.stream(&format!("/v1/http/web/proxy?{peer}"), &[]);
    let (line, key) = ("GET /v1/http/web/hello", [("idempotency-key", "k")]);
    let patient = app.begin(line, &key, "");
    let few = Vec::from_iter((0..15).map(|_| app.begin(line, &[], "")));
    until_server_has(&desk, 1, 16);
    let error = app.send(line, &[], "").json(429).to_string();
    assert!(error.contains("queue_max"), "{error}");
    let at_once = app.send(line, &[], "");
    assert!(at_once.status == 429 && !at_once.headers.contains_key("manes-flow"));
    let joined = app.begin(line, &key, "");
    drop(stream);
    for client in few.into_iter().chain([patient, joined]) {
        assert_eq!(DoorReply::read(client).status, 200);
    }
    assert_eq!(app.send(line, &[], "").status, 200);
}

#[test]
fn open_streams_do_not_keep_a_host_from_stopping() {
    let peer = feed();
    let desk = served("site", &peer, "");
    let (up, app) = start(&desk);
    let path = format!("/v1/http/web/proxy?{peer}");
    let replies = [
        app.stream(&path, &[]),
        app.stream(&path, &[("idempotency-key", "k")]),
    ];
    assert_eq!(up.terminate().code, Some(0));
    for mut reply in replies {
        assert!(!reply.rest().1);
    }
    manes(&desk, "verify").ok();
}
