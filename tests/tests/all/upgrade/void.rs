//! A version that 0.6 has deployed with a void rule and a wide `*`. `tests/golden/releases/record_void.py` describes the project.

use super::Release;
use crate::cli::cmd::until;
use crate::cli::desk::{Desk, Up};
use crate::shared::manes;
use crate::shared::older_hosts::{beside_a_host, last_release};
use crate::shared::server::NatsServer;
use manes_tests::door::DoorClient;
use std::fs;

const VOID: &str = r#", "shop/refund if amount > 50 ask""#;

fn correct(release: &Release) {
    let text = fs::read_to_string(release.desk.manifest()).unwrap();
    release.desk.write_manifest(&text.replace(VOID, ""));
}

#[test]
fn a_void_line_in_the_deployed_version_holds_new_events_and_lets_old_ones_finish() {
    let release = Release::copy("0.6.0-void");
    let checkpoint = release.checkpoint();
    let found = release.manes(&["doctor"]).exits(1).stdout;
    assert!(
        found.contains("never asks") && found.contains("order = A*"),
        "{found}"
    );

    let up = release.desk.up();
    let new = release.manes(&["emit", "clerk", "Refund new"]).json();
    let new = || {
        release
            .manes(&["flow", new["flow"].as_str().unwrap()])
            .json()
    };
    release.manes(&["run", "greeter", "Hello"]).ok();
    let agents = release.manes(&["agents"]).ok().stdout;
    assert!(
        agents.contains("never asks") && agents.contains("manes deploy"),
        "{agents}"
    );
    up.kill();

    let _up = release.desk.up();
    let question = release.manes(&["answer"]).json();
    release
        .manes(&["answer", question[0]["id"].as_str().unwrap(), "yes"])
        .ok();
    for flow in ["wide", "waiting"] {
        release.finish(flow);
    }
    assert_eq!(release.bookings(), ["refund A1+;", "refund A2+;"]);
    assert_eq!(new()["activations"], serde_json::json!([]));

    release.manes(&["deploy"]).refuses(2, &["never asks"]);
    correct(&release);
    release.manes(&["deploy"]).ok();
    until("the held event", || {
        (new()["status"] == "done").then_some(())
    });
    release.manes(&["run", "clerk", "Refund wide"]).ok();
    assert_eq!(
        release.bookings(),
        ["refund A1+;", "refund A2+;", "refund A3"]
    );
    let back = release.manes(&["rollback"]).run();
    assert!(
        back.code != Some(0) && back.stderr.contains("never asks"),
        "{}",
        back.stderr
    );
    release.verify(&checkpoint);
}

#[test]
fn a_new_standby_is_not_ready_until_the_version_is_corrected() {
    let (release, server) = (Release::copy("0.6.0-void"), NatsServer::start(""));
    let ledger = server.ledger("", "orders");
    release.manes(&["copy", &ledger]).ok();
    let _leader = Up::ready(manes(&release.desk, &ledger).arg("up"));
    correct(&release);
    let other = Desk::new(&fs::read_to_string(release.desk.manifest()).unwrap());
    fs::create_dir(other.folder().join("shop")).unwrap();
    for file in ["model.toml", "shop.wasm"] {
        fs::copy(release.desk.folder().join(file), other.folder().join(file)).unwrap();
    }
    let standby = manes(&other, &ledger)
        .args(["up", "--listen", "127.0.0.1:0"])
        .start();
    let word_after = |words: &str| {
        until(words, || {
            Some(
                standby
                    .errors()
                    .split_once(words)?
                    .1
                    .split_whitespace()
                    .next()?
                    .to_owned(),
            )
        })
    };
    let key = word_after("manes key add ");
    manes(&release.desk, &ledger)
        .args(["key", "add", &key])
        .ok();
    let door = DoorClient {
        address: word_after("this host answers at http://"),
        token: String::new(),
    };
    word_after("never asks");
    let unready = door.get("/readyz");
    assert_eq!(unready.status, 503);
    assert!(unready.text().contains("manes deploy"));
    manes(&release.desk, &ledger).arg("deploy").ok();
    until("a ready standby", || {
        (door.get("/readyz").status == 200).then_some(())
    });
}

#[test]
fn rules_keep_their_old_meaning_just_as_long_as_an_old_host_could_take_over() {
    let (release, server) = (Release::copy("0.6.0-void"), NatsServer::start(""));
    let ledger = server.ledger("", "orders");
    release.manes(&["copy", &ledger]).ok();
    let command = |words: &str| manes(&release.desk, &ledger).args(words.split(' '));
    let is_old = || command("doctor").run().stdout.contains("order = A*");
    let mut leader = None;
    beside_a_host(&server, last_release(), || {
        leader = Some(Up::ready(command("up")));
        command("run greeter Hello").ok();
        assert!(is_old());
    });
    until("the current meaning", || (!is_old()).then_some(()));
    command("run greeter Hello").ok();
    for flow in command("flows --status done").json().as_array().unwrap() {
        command("replay").arg(flow["flow"].as_str().unwrap()).ok();
    }
}
