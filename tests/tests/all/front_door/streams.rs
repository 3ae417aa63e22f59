//! Goal: the client of a streamed response gets only recorded bytes of one attempt, and can tell a whole answer from a broken one.

use super::{allow_open_files, start};
use crate::cli::cmd::until;
use crate::cli::desk::Desk;
use crate::users::manes;
use crate::waiting::Counter;
use manes_tests::components;
use manes_tests::door::DoorReply;
use manes_tests::seed::{Seed, rotation};
use serde_json::Value;
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, Barrier};
use std::thread::{sleep, spawn};
use std::time::Duration;

/// The fixtures for WASI 0.2 and 0.3. Both pass on the response of the server in the query of `/proxy`.
const BOTH: [&str; 2] = ["site", "racer"];

pub(super) struct Answer(TcpStream);

impl Answer {
    pub(super) fn say(&mut self, text: &str) -> io::Result<()> {
        self.0
            .write_all(format!("{:x}\r\n{text}\r\n", text.len()).as_bytes())
    }
}

/// Starts a server, and returns its address. `answer` gets the number and the first line of a request. Its error cuts the body.
pub(super) fn peer(
    answer: impl Fn(u64, &str, &mut Answer) -> io::Result<()> + Send + Sync + 'static,
) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let (address, answer) = (listener.local_addr().unwrap().to_string(), Arc::new(answer));
    spawn(move || {
        for (number, stream) in (0..).zip(listener.incoming().flatten()) {
            let answer = answer.clone();
            spawn(move || {
                stream.set_nodelay(true)?;
                let mut lines = BufReader::new(stream.try_clone()?)
                    .lines()
                    .map_while(Result::ok);
                let head = Vec::from_iter(lines.by_ref().take_while(|line| !line.is_empty()));
                if head.iter().any(|line| line.ends_with("chunked")) {
                    lines.by_ref().skip_while(|line| line != "0").nth(1);
                }
                let mut out = Answer(stream);
                out.0.write_all(
                    b"HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\nconnection: close\r\n\r\n",
                )?;
                answer(number, &head.concat(), &mut out)?;
                out.say("")
            });
        }
    });
    address
}

pub(super) fn served(fixture: &str, peer: &str, more: &str) -> Desk {
    Desk::new(&section(fixture, peer, more))
}

pub(crate) fn section(fixture: &str, peer: &str, more: &str) -> String {
    format!(
        "[agent.web]\ncomponent = {:?}\nsubscribe = ['web']\nserve = true\nstream = true\nwasi = '0.3'\nhttp = ['* http://{peer}/']\n{more}",
        components::path(fixture)
    )
}

/// A server that says "first ", and "second" only when the counter has reached 1.
pub(crate) fn held() -> (String, Counter) {
    let release = Counter::default();
    let held = release.clone();
    let peer = peer(move |_, _, answer| {
        answer.say("first ")?;
        held.reach(1);
        answer.say("second")
    });
    (peer, release)
}

/// Waits for the end of a flow, and returns it.
pub(super) fn ended(desk: &Desk, reply: &DoorReply) -> Value {
    until("the end of the flow", || {
        let flow = manes(desk, &format!("flow {}", reply.headers["manes-flow"])).json();
        flow["activations"]
            .as_array()?
            .iter()
            .all(|attempt| attempt["status"] != "open")
            .then_some(flow)
    })
}

pub(super) fn replays(desk: &Desk, reply: &DoorReply) {
    let replay = manes(desk, &format!("replay {}", reply.headers["manes-flow"])).ok();
    assert!(replay.stdout.contains("identical"), "{}", replay.stdout);
}

/// The bytes in the pieces of an attempt.
fn recorded(attempt: &Value) -> String {
    let calls = attempt["calls"].as_array().unwrap().iter();
    let pieces = calls.filter(|call| call["function"].as_str().unwrap().ends_with("#piece"));
    pieces
        .map(|piece| piece["args"][0]["text"].as_str().unwrap())
        .collect()
}

#[test]
fn a_piece_arrives_while_the_server_waits_and_a_failure_breaks_the_connection() {
    for fixture in BOTH {
        let has_first = Arc::new(Barrier::new(2));
        let barrier = has_first.clone();
        let peer = peer(move |number, _, answer| {
            answer.say("first ")?;
            if number < 3 {
                barrier.wait();
            }
            match number {
                1 => Err(io::Error::other("cut")),
                2 => loop {
                    sleep(Duration::from_millis(50));
                    answer.say("more ")?;
                },
                _ => answer.say("second"),
            }
        });
        let desk = served(fixture, &peer, "");
        let (_up, app) = start(&desk);
        let path = format!("/v1/http/web/proxy?{peer}");
        let begun = |headers: &[(&str, &str)]| {
            let mut reply = app.stream(&path, headers);
            assert_eq!(reply.chunk().unwrap(), b"first ");
            has_first.wait();
            reply
        };
        let key = [("idempotency-key", "k")];
        let mut whole = begun(&key);
        assert_eq!(whole.rest(), (b"second".to_vec(), true));
        assert!(
            ended(&desk, &whole)["events"][1]["data"]
                .to_string()
                .contains("first second")
        );
        replays(&desk, &whole);
        assert_eq!(app.stream(&path, &key).text(), "first second");

        let mut cut = begun(&[]);
        assert_eq!(cut.rest(), (Vec::new(), false), "{fixture}");
        replays(&desk, &cut);

        let flow = begun(&[]).headers["manes-flow"].clone();
        until("the cancellation", || {
            let flow = manes(&desk, &format!("flow {flow}")).json();
            (flow["activations"][0]["status"] == "cancelled").then_some(())
        });

        // HTTP/1.0 cannot tell a broken body from a whole one.
        assert_eq!(app.get(&path).headers["content-length"], "12");
        let passed_on = app.stream(&path, &[("manes-whole", "true")]);
        assert_eq!(passed_on.headers["content-length"], "12");
    }
}

#[test]
fn a_body_beyond_the_limit_of_an_event_is_only_in_its_pieces() {
    let desk = served(
        "site",
        "127.0.0.1:1",
        "limits = { call_kib = 64, recorded_mib = 2 }",
    );
    let (_up, app) = start(&desk);
    let key = [("idempotency-key", "k")];
    for _ in 0..2 {
        let mut reply = app.stream("/v1/http/web/zeroes?1000000", &key);
        assert!(reply.rest() == (vec![0; 1_000_000], true));
        let done = ended(&desk, &reply)["events"][1]["data"].to_string();
        assert!(done.contains("1000000") && !done.contains("body"), "{done}");
        replays(&desk, &reply);
    }
    let mut endless = app.stream("/v1/http/web/zeroes?5000000", &[]);
    assert!(endless.status == 500 || !endless.rest().1);
    assert!(ended(&desk, &endless).to_string().contains("recorded_mib"));
    assert_eq!(
        app.stream("/v1/http/web/zeroes?9", &[]).headers["content-length"],
        "9"
    );
    assert_eq!(app.stream("/v1/http/web/panic", &[]).status, 500);
}

#[test]
fn nothing_leaves_before_a_rule_has_seen_it_or_after_its_token_is_revoked() {
    let peer = peer(|number, _, answer| {
        answer.say("secret")?;
        sleep(Duration::from_millis(if number == 0 {
            300
        } else {
            20_000
        }));
        Ok(())
    });
    let path = format!("/v1/http/web/proxy?{peer}");
    let desk = served(
        "site",
        &peer,
        "[flow.web]\npublish = ['web.done if status = 204']",
    );
    let (_up, app) = start(&desk);
    assert_eq!(app.stream(&path, &[]).status, 500);

    let desk = served("site", &peer, "publish = ['other if status = 204']");
    let (_up, app) = start(&desk);
    let mut reply = app.stream(&path, &[]);
    assert_eq!(reply.chunk().unwrap(), b"secret");
    manes(&desk, "token revoke app").ok();
    assert_eq!(reply.rest(), (Vec::new(), false));
}

#[test]
fn many_small_pieces_arrive_whole_within_a_few_calls() {
    let words = || (0..700).map(|number| format!("w{number} "));
    let peer = peer(move |_, _, answer| {
        words().try_for_each(|word| answer.say(&word).map(|()| sleep(Duration::from_millis(1))))
    });
    for fixture in BOTH {
        let desk = served(fixture, &peer, "limits = { calls_max = 450 }");
        let (_up, app) = start(&desk);
        let replies = [(); 3].map(|()| app.stream(&format!("/v1/http/web/proxy?{peer}"), &[]));
        for mut reply in replies {
            assert!(
                reply.rest() == (String::from_iter(words()).into(), true),
                "{fixture}"
            );
        }
    }
}

#[test]
fn idle_streams_hold_up_neither_each_other_nor_a_new_request() {
    let release = Counter::default();
    let held = release.clone();
    let peer = peer(move |number, _, answer| {
        answer.say("first ")?;
        held.reach(if number == 0 { 1 } else { 2 });
        answer.say("second")
    });
    let desk = served("site", &peer, "limits = { deadline_ms = 900000 }");
    let (up, app) = start(&desk);
    let cores = std::thread::available_parallelism().unwrap().get();
    let mut replies = Vec::from_iter((0..70 + cores).map(|_| {
        let mut reply = app.stream(&format!("/v1/http/web/proxy?{peer}"), &[]);
        assert_eq!(reply.chunk().unwrap(), b"first ");
        reply
    }));
    assert_eq!(app.get("/v1/http/web/hello").status, 200);
    release.add();
    assert_eq!(replies[0].rest(), (b"second".to_vec(), true));
    up.kill();
    release.add();
}

#[test]
fn two_thousand_streams_stay_open_while_new_requests_are_answered() {
    const STREAMS: usize = 2000;
    if !allow_open_files(16_384) {
        return;
    }
    let (opened, feeds) = mpsc::channel();
    let peer = peer(move |_, _, answer| {
        let (feed, lines) = mpsc::channel::<&'static str>();
        opened.send(feed).unwrap();
        answer.say("first ")?;
        loop {
            // On a busy machine, the test can take longer than a stream may be quiet.
            match lines.recv_timeout(Duration::from_secs(120)) {
                Ok(line) => answer.say(line)?,
                Err(RecvTimeoutError::Timeout) => answer.say(".")?,
                Err(RecvTimeoutError::Disconnected) => return Ok(()),
            }
        }
    });
    let desk = served("site", &peer, "");
    let (up, app) = start(&desk);
    let mut streams = Vec::from_iter((0..STREAMS).map(|_| {
        let mut reply = app.stream(&format!("/v1/http/web/proxy?{peer}"), &[]);
        assert_eq!(reply.chunk().unwrap(), b"first ");
        (reply, feeds.recv().unwrap())
    }));
    // This is longer than the default deadline.
    sleep(Duration::from_secs(35));
    assert_eq!(app.get("/v1/http/web/hello").status, 200);
    for place in [0, STREAMS / 2, STREAMS - 1] {
        let (reply, feed) = &mut streams[place];
        feed.send("second").unwrap();
        while !reply.chunk().unwrap().ends_with(b"second") {}
    }
    until("all streams, and nothing else", || {
        (manes(&desk, "agents").json()["agents"][0]["running"] == STREAMS).then_some(())
    });
    assert_eq!(up.terminate().code, Some(0));
}

fn kill_during_streams(kills: u64) {
    let next_word = AtomicU64::new(0);
    let peer = peer(move |_, _, answer| {
        for _ in 0..60 {
            answer.say(&format!("w{} ", next_word.fetch_add(1, SeqCst)))?;
            sleep(Duration::from_millis(3));
        }
        Ok(())
    });
    let desks = BOTH.map(|fixture| served(fixture, &peer, ""));
    let mut broken = 0;
    for kill in 0..kills {
        let mut seed = Seed::new(rotation() + kill);
        let desk = seed.pick(&desks);
        let up = desk.up_with(&super::LISTEN);
        let app = super::client(desk, &up, &format!("t{kill} --topics web"));
        let mut reply = app.stream(&format!("/v1/http/web/proxy?{peer}"), &[]);
        // A busy machine may have read the whole answer before its first wait.
        if !reply.headers.contains_key("transfer-encoding") {
            continue;
        }
        sleep(Duration::from_micros(seed.below(200_000) as u64));
        up.kill();
        let (got, is_whole) = reply.rest();
        let flow = manes(desk, &format!("flow {}", reply.headers["manes-flow"])).json();
        let (got, attempt) = (String::from_utf8(got).unwrap(), &flow["activations"][0]);
        assert!(
            recorded(attempt).starts_with(&got),
            "kill {kill}: {got}\n{attempt}"
        );
        assert!(
            !is_whole || (attempt["status"] == "done" && got == recorded(attempt)),
            "kill {kill}"
        );
        broken += u64::from(!is_whole);
    }
    assert!(broken > 0);
}

#[test]
fn a_client_has_a_prefix_of_the_record_after_a_kill() {
    kill_during_streams(6);
}

#[test]
fn a_client_has_a_prefix_of_the_record_after_each_of_fifty_kills() {
    kill_during_streams(50);
}
