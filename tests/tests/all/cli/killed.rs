//! A host process is killed at seeded moments. A loopback server counts the requests of its agent.
//!
//! Goal: at any moment of the kill, no acknowledged event is lost, and no result becomes visible
//! twice. All requests for one effect have the same idempotency key. In the end every intent has an
//! outcome, which can be an unknown outcome.

use super::cmd::{Cmd, unfinished, until};
use super::desk::Desk;
use manes_tests::{TestServer, components};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Number of kills in a normal test run. Their moments rotate with the commit.
const KILLS: u64 = 50;
/// Number of kills with `MANES_SOAK`.
const KILLS_SOAK: u64 = 1_000;
/// After this number of kills, a host may finish all events. An event whose attempts are
/// interrupted five times in a row becomes a dead letter, and this test is not about dead letters.
pub(crate) const KILLS_IN_A_ROW: usize = 3;

fn desk(server: &TestServer) -> Desk {
    let script = components::path("script");
    let manifest = format!(
        "results = [\"a.out\"]\n[agent.a]\ncomponent = {:?}\nsubscribe = [\"a.do\"]\npublish = [\"a.out\"]\nhttp = [{{ request = \"PUT {}/\", on-unknown = \"repeat\" }}]\n",
        script.display().to_string(),
        server.authority()
    );
    Desk::new(&manifest)
}

/// The time of the first run in a new host. It depends on the machine, and on the profile of the build.
#[expect(clippy::disallowed_methods, reason = "the time of another process")]
fn run_time_us() -> u64 {
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let server = runtime.block_on(TestServer::start()).expect("a server");
    let desk = desk(&server);
    let work = json!([["http", "PUT", server.url("/echo")], ["emit", "a.out", "x"]]).to_string();
    let time = |_| {
        let _up = desk.up();
        let began = std::time::Instant::now();
        Cmd::manes(&desk).args(["run", "a.do", &work]).ok();
        u64::try_from(began.elapsed().as_micros()).expect("a short time")
    };
    let mut times = [(); 3].map(time);
    times.sort_unstable();
    times[1]
}

#[test]
fn a_host_killed_at_any_moment_loses_nothing_and_does_nothing_twice() {
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let server = runtime.block_on(TestServer::start()).expect("a server");
    let desk = desk(&server);
    let kills = if std::env::var_os("MANES_SOAK").is_some() {
        KILLS_SOAK
    } else {
        KILLS
    };
    let run_us = run_time_us();
    let mut random = 0x5eed + manes_tests::seed::rotation();
    let mut submitted = Vec::new();
    let mut acknowledged = BTreeSet::new();
    for round in 0..kills {
        random = random
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        let up = desk.up();
        let id = format!("event-{round}");
        let steps = json!([
            ["http", "PUT", server.url(&format!("/echo/{round}"))],
            ["emit", "a.out", id.clone()]
        ]);
        let work = steps.to_string();
        let run = Cmd::manes(&desk)
            .args(["run", "a.do", &work, "--id", &id, "--timeout", "600"])
            .start();
        // The kill comes before the event is submitted, during its flow, or after its end.
        std::thread::sleep(Duration::from_micros((random >> 33) % (2 * run_us)));
        up.kill();
        if run.end("a run whose host is killed").code == Some(0) {
            acknowledged.insert(id.clone());
        }
        submitted.push((id, work));
        if submitted.len() % KILLS_IN_A_ROW == 0 {
            let last = &submitted[submitted.len() - KILLS_IN_A_ROW..];
            check_repeated(&desk, last, &acknowledged);
        }
    }
    check_repeated(&desk, &submitted, &acknowledged);
    Cmd::reading(&desk).arg("verify").ok();
    check_records_and_requests(Cmd::reading(&desk), &server, submitted.len());
}

/// Submits events a second time, to a host that is not killed. Known events are not repeated, the
/// others run now. Every flow ends with one result.
fn check_repeated(desk: &Desk, events: &[(String, String)], acknowledged: &BTreeSet<String>) {
    let up = desk.up();
    for (id, work) in events {
        let repeated = Cmd::manes(desk)
            .args(["run", "a.do", work, "--id", id, "--json"])
            .ok()
            .json();
        assert_eq!(repeated["status"], "done", "{id}: {repeated}");
        assert_eq!(
            repeated["results"].as_array().map(Vec::len),
            Some(1),
            "{id} must have exactly one result: {repeated}"
        );
        assert!(
            !acknowledged.contains(id) || repeated["new"] == false,
            "{id} was acknowledged and then lost"
        );
    }
    up.terminate();
}

#[test]
fn an_interrupted_write_becomes_a_question_if_its_grant_says_so() {
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let server = runtime.block_on(TestServer::start()).expect("a server");
    let script = components::path("script");
    let desk = Desk::new(&format!(
        "[agent.a]\ncomponent = {:?}\nsubscribe = [\"a.do\"]\nhttp = [{{ request = \"POST {}/\", on-unknown = \"ask\" }}]\n\
         limits.deadline_ms = 600000\n",
        script.display().to_string(),
        server.authority()
    ));
    let up = desk.up();
    let work = json!([["http", "POST", server.url("/hang")]]).to_string();
    let run = ["run", "a.do", &work, "--id", "one"];
    let first = Cmd::manes(&desk)
        .args(run)
        .args(["--timeout", "600"])
        .start();
    until("the request", || {
        (!server.requests().is_empty()).then_some(())
    });
    // The request can arrive before the outcome of the call that has sent it is in the ledger.
    until("the outcome", || {
        let log = Cmd::reading(&desk).args(["log", "--kind", "outcome", "--json"]);
        log.ok().stdout.contains("#handle\"").then_some(())
    });
    up.kill();
    assert_ne!(first.end("a run whose host is killed").code, Some(0));
    // A caller that waits for the flow learns that the agent needs a decision.
    unfinished(
        || Cmd::manes(&desk).args(run),
        |ran| ran.stderr.contains("a needs a decision about a write"),
    );
    let asked = Cmd::reading(&desk).args(["answer", "--json"]).ok().json();
    let id = asked[0]["activation"].as_str().expect("an id").to_owned();
    let list = Cmd::reading(&desk).arg("answer").ok();
    assert!(
        list.stdout.starts_with(&id[..8]) && list.stderr.contains("manes answer ID"),
        "{}",
        list.stdout
    );
    let question = Cmd::reading(&desk).args(["answer", &id[..8]]).ok().stdout;
    assert!(
        question.contains(&server.url("/hang")) && question.contains("lost with that attempt"),
        "{question}"
    );
    Cmd::manes(&desk)
        .args(["answer", "ffffffff", "repeat"])
        .refuses(2, &["no open question", "manes answer"]);
    Cmd::manes(&desk)
        .args(["answer", &id, "maybe"])
        .refuses(2, &["repeat", "give-up"]);
    let flow = Cmd::manes(&desk)
        .args(["answer", &id[..8], "give-up", "--json"])
        .exits(3)
        .json();
    assert_eq!(flow["status"], "failed", "{flow}");
    assert!(
        Cmd::reading(&desk)
            .arg("answer")
            .ok()
            .stderr
            .contains("no open questions")
    );
    assert!(
        Cmd::reading(&desk)
            .arg("dead")
            .ok()
            .stdout
            .starts_with(&id[..8])
    );
    assert!(
        Cmd::reading(&desk)
            .args(["log", "--kind", "answer"])
            .ok()
            .stdout
            .contains("give-up  by client/cli")
    );
    assert_eq!(server.requests(), ["POST /hang"]);
    Cmd::reading(&desk).arg("verify").ok();
}

/// Checks the records of the ledger and the requests that the server received.
pub(crate) fn check_records_and_requests(log: Cmd, server: &TestServer, events: usize) {
    let log = log.args(["log", "--json"]).ok().json_lines();
    let of_kind = |kind: &str| {
        log.iter()
            .filter(|record| record["kind"] == kind)
            .collect::<Vec<&Value>>()
    };
    let events_of = |topic: &str| {
        of_kind("event")
            .into_iter()
            .filter(|event| event["topic"] == topic)
            .count()
    };
    assert_eq!((events_of("a.do"), events_of("a.out")), (events, events));
    let with_outcome: BTreeSet<&str> = of_kind("outcome")
        .iter()
        .filter_map(|outcome| outcome["cause"].as_str())
        .collect();
    for intent in of_kind("intent") {
        assert!(
            with_outcome.contains(intent["leaf"].as_str().expect("a leaf")),
            "intent without an outcome: {intent}"
        );
    }
    // All requests for one effect have the same key. Different effects have different keys.
    let mut keys: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for (path, key) in server.requests().into_iter().zip(server.keys()) {
        keys.entry(path)
            .or_default()
            .insert(key.expect("an idempotency key"));
    }
    assert_eq!(keys.len(), events, "each effect took place");
    assert!(
        keys.values().all(|keys| keys.len() == 1),
        "one effect under several keys: {keys:?}"
    );
    let distinct: BTreeSet<&String> = keys.values().flatten().collect();
    assert_eq!(distinct.len(), events, "several effects under one key");
}
