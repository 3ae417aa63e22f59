//! An operator gives the streams of a ledger settings that endanger its records.

use super::server::{NatsCluster, NatsServer, NatsVersion};
use super::{manes, manifest, run, two_machines};
use crate::cli::cmd::{Cmd, until};
use crate::cli::desk::{Desk, Up};
use serde_json::{Value, json};

const LOG: &str = "MANES_orders";
const UNFIT: &str = "cannot hold a ledger";
const DELETED: &str = "has deleted the first records";
const HOUR_NS: u64 = 3_600_000_000_000;
const VERSIONS: [NatsVersion; 2] = [NatsVersion::Current, NatsVersion::Oldest];

fn ask(server: &NatsServer, verb: &str, stream: &str, request: &Value) -> Value {
    let subject = format!("$JS.API.STREAM.{verb}.{stream}");
    let answer = server.client().request(&subject, request);
    assert!(answer["error"].is_null(), "{request}: {answer}");
    answer
}

fn changed(mut settings: Value, changes: &Value) -> Value {
    for (name, value) in changes.as_object().unwrap() {
        settings[name] = value.clone();
    }
    settings
}

pub(super) fn create(server: &NatsServer, changes: &Value) {
    let settings = json!({
        "name": LOG,
        "subjects": ["manes.orders.log", "manes.orders.part.>"],
        "discard": "new",
        "allow_direct": true,
    });
    ask(server, "CREATE", LOG, &changed(settings, changes));
}

pub(crate) fn edit(server: &NatsServer, stream: &str, changes: &Value) {
    let settings = ask(server, "INFO", stream, &json!({}))["config"].take();
    ask(server, "UPDATE", stream, &changed(settings, changes));
}

fn last_message(server: &NatsServer) -> Value {
    ask(server, "INFO", LOG, &json!({}))["state"]["last_seq"].take()
}

fn reports(up: &Up, text: &str) {
    until(text, || up.errors().contains(text).then_some(()));
}

#[test]
fn streams_that_would_lose_records_are_refused() {
    let desk = Desk::new(&manifest(""));
    for version in VERSIONS {
        let server = NatsServer::of_version(version, "");
        let ledger = server.ledger("", "orders");
        manes(&desk, &ledger)
            .arg("flows")
            .refuses(1, &["there is no ledger at", "manes up"]);
        // After its last stream, the server removes the account's folder, and the next creation can then fail.
        ask(&server, "CREATE", "other", &json!({ "name": "other" }));
        let refuses = |changes: Value, word: &str| {
            create(&server, &changes);
            let words = [LOG, UNFIT, word, "nats stream edit"];
            manes(&desk, &ledger).arg("up").refuses(1, &words);
            assert_eq!(last_message(&server), 0);
            ask(&server, "DELETE", LOG, &json!({}));
        };
        refuses(json!({ "subjects": ["shop.>"] }), "its subjects are shop.>");
        refuses(json!({ "allow_direct": false }), "allow_direct");
        refuses(json!({ "max_age": HOUR_NS }), "max_age");
        refuses(json!({ "discard": "old", "max_msgs": 1_000 }), "max_msgs");
        refuses(json!({ "discard": "old", "max_bytes": 9_000 }), "max_bytes");
        refuses(json!({ "max_msgs_per_subject": 20 }), "per_subject");
        refuses(json!({ "retention": "interest" }), "retention");
        refuses(json!({ "retention": "workqueue" }), "retention");
        refuses(json!({ "storage": "memory" }), "in memory");
        refuses(json!({ "persist_mode": "async" }), "persist_mode");
        refuses(json!({ "compression": "s2" }), "--compression none");
        let transform = json!({ "src": "manes.orders.log", "dest": "other" });
        refuses(json!({ "subject_transform": transform }), "transform");
    }
}

#[test]
fn harmless_settings_are_accepted_and_weak_ones_get_a_warning() {
    for version in VERSIONS {
        let (server, desk) = (
            NatsServer::of_version(version, ""),
            Desk::new(&manifest("")),
        );
        let settings = json!({
            "max_msgs": 1_000, "max_msgs_per_subject": 1_000, "discard_new_per_subject": true,
            "allow_msg_ttl": true, "allow_rollup_hdrs": true, "first_seq": 100,
        });
        create(&server, &settings);
        let ran = Up::ready(manes(&desk, &server.ledger("", "orders")).arg("up")).terminate();
        for (word, count) in [
            ("deny_delete", 1),
            ("allow_rollup_hdrs", 1),
            ("replicas", 0),
            (DELETED, 0),
        ] {
            assert_eq!(ran.stderr.matches(word).count(), count, "{}", ran.stderr);
        }
    }
}

#[test]
fn fewer_replicas_in_a_cluster_get_a_warning() {
    let (cluster, desk) = (NatsCluster::start(), Desk::new(&manifest("")));
    let up = Up::ready(manes(&desk, &cluster.ledger("orders")).args(["up", "--wait"]));
    assert!(!up.errors().contains("replicas"));
    edit(&cluster.nodes[0], LOG, &json!({ "num_replicas": 1 }));
    reports(&up, "fewer than three replicas");
}

#[test]
fn a_running_host_writes_nothing_until_the_settings_are_corrected() {
    let (server, desk) = (NatsServer::start(""), Desk::new(&manifest("")));
    let ledger = server.ledger("", "orders");
    let up = Up::ready(manes(&desk, &ledger).arg("up"));
    run(&desk, &ledger, &json!([])).ok();
    manes(&desk, &ledger)
        .args(["compact", "--older-than", "0s"])
        .ok();
    for (round, stream) in [LOG, "MANES_orders_archive"].into_iter().enumerate() {
        edit(&server, stream, &json!({ "max_age": HOUR_NS }));
        reports(&up, &format!("{stream} {UNFIT}"));
        let last = last_message(&server);
        let refused_or_waiting = run(&desk, &ledger, &json!([])).start();
        let other = Desk::new(&manifest(""));
        manes(&other, &ledger).arg("flows").ok();
        manes(&desk, &ledger).arg("verify").ok();
        assert_eq!(last_message(&server), last);
        edit(&server, stream, &json!({ "max_age": 0 }));
        until("the host to continue", || {
            (up.errors().matches("the host continues").count() > round).then_some(())
        });
        refused_or_waiting.end("a run");
        run(&desk, &ledger, &json!([])).ok();
    }
    assert!(!up.errors().contains(DELETED));
    ask(&server, "PURGE", LOG, &json!({ "keep": 2 }));
    reports(&up, DELETED);
}

#[test]
fn a_ledger_whose_records_were_deleted_is_not_begun_again_and_can_be_saved() {
    for (version, is_emptied) in VERSIONS.into_iter().zip([true, false]) {
        let server = NatsServer::of_version(version, "");
        let ledger = server.ledger("", "orders");
        let (first, leader, behind) = two_machines(&ledger, "");
        run(&first, &ledger, &json!([])).ok();
        leader.terminate();
        let copy = || manes(&first, &ledger).args(["copy", &ledger]);
        edit(&server, LOG, &json!({ "max_msgs_per_subject": 1_000 }));
        copy().ok();
        edit(&server, LOG, &json!({ "max_msgs_per_subject": 1 }));
        if is_emptied {
            ask(&server, "PURGE", LOG, &json!({}));
        } else {
            manes(&behind, &ledger).arg("flows").refuses(1, &[DELETED]);
        }
        let last = last_message(&server);
        let said = if is_emptied { UNFIT } else { DELETED };
        manes(&first, &ledger)
            .arg("verify")
            .refuses(5, &[said, "This machine's copy has it"]);
        manes(&first, &ledger)
            .args(["backup", "--allow-stale"])
            .arg(first.ledger())
            .ok();
        Cmd::manes(&first).arg("verify").ok();
        copy().refuses(1, &[said]);

        edit(&server, LOG, &json!({ "max_msgs_per_subject": -1 }));
        let new = Desk::new(&manifest(""));
        manes(&new, &ledger).arg("up").refuses(1, &[DELETED]);
        assert_eq!(last_message(&server), last);

        ask(&server, "DELETE", LOG, &json!({}));
        copy().ok();
        let flows = manes(&new, &ledger).arg("flows").json();
        assert_eq!(flows.as_array().unwrap().len(), 1);
    }
}
