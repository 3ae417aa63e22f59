//! Goal: a server for WASI 0.3 runs under the grants and limits of any other, and its races replay exactly.

use super::start;
use super::streams::{ended, peer, replays, served};
use crate::cli::desk::{Desk, repository};
use crate::users::manes;
use manes_tests::components;
use manes_tests::seed::{Seed, rotation};
use serde_json::json;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
use std::thread::sleep;
use std::time::Duration;

/// A server that answers in two parts, after random delays.
fn dawdler() -> String {
    peer(|number, _, answer| {
        let mut seed = Seed::new(rotation() + number);
        ["a", "b"].iter().try_for_each(|part| {
            sleep(Duration::from_millis(seed.below(30) as u64));
            answer.say(part)
        })
    })
}

fn run(desk: &Desk, path: &str) -> crate::cli::cmd::Cmd {
    manes(desk, "run web").arg(json!({ "path": path }).to_string())
}

#[test]
pub(crate) fn a_server_runs_with_the_proposed_section_and_not_without_its_opt_in() {
    let desk = Desk::new("");
    std::fs::copy(components::path("racer"), desk.folder().join("web.wasm")).unwrap();
    let inspected = manes(&desk, "inspect")
        .arg(desk.folder().join("web.wasm"))
        .json();
    let section = inspected["manifest"].as_str().unwrap();
    assert!(
        section.contains("# wasi:filesystem, wasi:sockets"),
        "{section}"
    );
    desk.write_manifest(&section.replace("wasi = \"0.3\"", ""));
    run(&desk, "/").refuses(1, &["wasi = \"0.3\""]);
    desk.write_manifest(section);
    let (_up, app) = start(&desk);
    assert_eq!(
        app.send("POST /v1/http/web/echo", &[], &"x".repeat(200_000))
            .text()
            .len(),
        200_000
    );
    assert_eq!(app.get("/v1/http/web/print").text(), "Ok(())\n");
    let denied = app.get("/v1/http/web/race?127.0.0.1:1");
    replays(&desk, &denied);
    assert_eq!(denied.text().matches("HttpRequestDenied").count(), 2);
    run(&desk, "/files").refuses(3, &["use those of 0.2"]);
    run(&desk, "/sockets").refuses(3, &["wasi:http/client"]);
    // The ledger has the composed component, which is no change of the file.
    assert!(
        manes(&desk, "apply")
            .ok()
            .stdout
            .contains("already up to date")
    );
    desk.write_manifest(&format!("{section}\nattempts = 2"));
    assert_eq!(
        manes(&desk, "deploy").json()["changes"],
        json!(["[agent.web] attempts"])
    );
}

#[test]
fn the_adapter_forbids_the_same_headers_as_the_host() {
    let source = repository().join("guests/wasi3/adapter/src/fields.rs");
    let source = String::from_iter(std::fs::read_to_string(source).unwrap().split_whitespace());
    let list = manes_engine::content::http::CONNECTION_HEADERS.map(|name| format!("{name:?},"));
    assert!(source.contains(&format!("=[{}];", list.concat())));
}

fn race(runs: usize) {
    let peer = dawdler();
    let desk = served("racer", &peer, "");
    let (_up, app) = start(&desk);
    let mut outputs = BTreeSet::new();
    for path in ["race", "race", "first", "race", "yield"]
        .iter()
        .cycle()
        .take(runs)
    {
        let mut reply = app.stream(&format!("/v1/http/web/{path}?{peer}"), &[]);
        let flow = reply.headers["manes-flow"].clone();
        assert_eq!(reply.status, 200);
        outputs.insert(match reply.headers.contains_key("transfer-encoding") {
            true => {
                Some(reply.rest())
                    .filter(|(_, is_whole)| *is_whole)
                    .unwrap()
                    .0
            }
            false => reply.text().into(),
        });
        let report = &manes(&desk, &format!("replay {flow}")).json()[0];
        assert!(
            report["identical"] == true && report["fuel"] == "equal",
            "{report}"
        );
    }
    assert!(outputs.len() > runs / 10, "{outputs:?}");
}

#[test]
fn races_replay_exactly() {
    race(10);
}

#[test]
fn two_hundred_races_replay_exactly() {
    race(200);
}

/// If an update of wasmtime fails here, it runs tasks in another order, and users' recorded flows diverge.
#[test]
fn the_golden_races_still_replay() {
    let desk = Desk::new("");
    let files = Vec::from_iter(std::fs::read_dir(repository().join("tests/golden/wasi3")).unwrap());
    assert!(files.len() >= 3);
    for file in files {
        let replay = manes(&desk, "replay").arg(file.unwrap().path()).json();
        assert_eq!(replay[0]["identical"], true, "{replay}");
    }
}

#[test]
fn a_retry_continues_from_the_record_of_concurrent_requests() {
    retry_concurrent_requests("racer");
    retry_concurrent_requests("site");
}

fn retry_concurrent_requests(fixture: &str) {
    let posts = Arc::new(AtomicU32::new(0));
    let counter = posts.clone();
    let peer = peer(move |_, head, answer| {
        counter.fetch_add(head.starts_with("POST").into(), SeqCst);
        sleep(Duration::from_millis(200));
        answer.say("ok")
    });
    let desk = served(fixture, &peer, "attempts = 2");
    let failed = run(&desk, &format!("/trap?{peer}"))
        .arg("--json")
        .exits(3)
        .json();
    let flow = manes(&desk, &format!("flow {}", failed["flow"].as_str().unwrap())).json();
    let attempts = flow["activations"].as_array().unwrap();
    assert_eq!(
        Vec::from_iter(attempts.iter().map(|attempt| &attempt["status"])),
        ["trapped", "trapped"]
    );

    let manifest = std::fs::read_to_string(desk.manifest()).unwrap();
    desk.write_manifest(&format!("{manifest}\nenv = ['FIXED']"));
    let activation = attempts[0]["activation"].as_str().unwrap();
    let retried = manes(&desk, &format!("retry {activation}"))
        .env("FIXED", "1")
        .ok();
    assert!(
        retried.stdout.contains("/post ok") && retried.stdout.contains("/get ok"),
        "{}",
        retried.stdout
    );
    assert_eq!(posts.load(SeqCst), 1);
    manes(&desk, &format!("replay {}", flow["flow"].as_str().unwrap())).ok();
}

#[test]
fn a_hostile_server_harms_only_itself() {
    let desk = served(
        "racer",
        "127.0.0.1:1",
        "limits = { handles_max = 100, fuel = 20_000_000, deadline_ms = 100_000 }",
    );
    let (_up, app) = start(&desk);
    for (path, why) in [
        ("streams", "tasks, streams and futures"),
        ("futures", "tasks, streams and futures"),
        ("tasks", "handles_max"),
        ("spin", "fuel"),
        ("stuck", "no task of the server can continue"),
    ] {
        let reply = app.get(&format!("/v1/http/web/{path}"));
        assert_eq!(reply.status, 500, "{path}");
        let flow = ended(&desk, &reply);
        let message = &flow["activations"][0]["message"];
        assert!(message.to_string().contains(why), "{path}: {message}");
        replays(&desk, &reply);
        assert_eq!(app.get("/v1/http/web/").text(), "hello\n");
    }
}
