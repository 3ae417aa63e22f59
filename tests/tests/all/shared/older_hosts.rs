//! Hosts of different releases: which of them share a ledger, and what a leader holds back meanwhile.

use super::server::NatsServer;
use super::{manes, manifest, run};
use crate::cli::desk::{Desk, Up};
use crate::models::mock::Mock;
use manes_ledger::PROTOCOL;
use serde_json::{Value, json};

const HOSTS: &str = "manes.orders.hosts";

/// What a host of the last release announces.
pub(crate) fn last_release() -> Value {
    json!({ "erases": true, "decompresses": true, "counts_sums": true })
}

/// Answers as a standby that announces `fields`, while `action` runs.
pub(crate) fn beside_a_host(server: &NatsServer, mut fields: Value, action: impl FnOnce()) {
    let mut other = server.client();
    other.subscribe(HOSTS);
    other.await_server();
    fields["host"] = json!({ "machine": "elder", "process": 1 });
    (fields["leads"], fields["last"]) = (json!(false), json!(0));
    let answering = std::thread::spawn(move || {
        while let Some(reply) = other.message().reply {
            other.publish(&reply, &fields.to_string());
        }
    });
    action();
    let mut client = server.client();
    client.publish(HOSTS, "");
    answering.join().unwrap();
}

fn deployments(desk: &Desk, ledger: &str) -> usize {
    let log = manes(desk, ledger).args(["log", "--kind", "deployment", "--json"]);
    log.ok().json_lines().len()
}

#[test]
fn a_host_announces_its_protocol_and_what_the_last_release_looks_for() {
    let server = NatsServer::start("");
    let (desk, ledger) = (Desk::new(&manifest("")), server.ledger("", "orders"));
    let _up = Up::ready(manes(&desk, &ledger).arg("up"));
    let mut client = server.client();
    client.subscribe("answers");
    client.publish(&format!("{HOSTS} answers"), "");
    let status = client.next().1;
    assert_eq!(status["protocol"], PROTOCOL);
    for (key, value) in last_release().as_object().unwrap() {
        assert_eq!(&status[key], value, "{key}");
    }
}

#[test]
fn every_change_of_the_project_waits_for_the_last_upgrade() {
    let server = NatsServer::start("");
    let (desk, ledger) = (Desk::new(&manifest("")), server.ledger("", "orders"));
    let command = |words: &str| manes(&desk, &ledger).args(words.split(' '));
    let _up = Up::ready(command("up"));
    desk.write_manifest(&manifest("http = ['GET example.com/']"));
    command("deploy").ok();
    desk.write_manifest(&manifest("http = ['POST example.com/']"));
    let before = deployments(&desk, &ledger);
    beside_a_host(&server, last_release(), || {
        for change in ["apply", "deploy", "rollback", "swap a", "unload a"] {
            command(change).refuses(1, &["elder", "upgrade or stop it"]);
        }
        run(&desk, &ledger, &json!([])).ok();
        command("compact --older-than 0s").ok();
    });
    assert_eq!(deployments(&desk, &ledger), before);
    beside_a_host(&server, json!({ "protocol": PROTOCOL + 1 }), || {
        command("deploy").ok();
    });
    assert!(deployments(&desk, &ledger) > before);
}

#[test]
fn a_cancellation_that_undoes_waits_for_the_last_upgrade() {
    let (server, shop) = (NatsServer::start(""), Mock::obliging(&["pay", "unpay"]));
    let steps = r#"[{ do = "shop/pay", undo = "shop/unpay" }, { do = "people/boss" }]"#;
    let workflow = format!("[workflow.work]\nsteps = {steps}\n[people.boss]\n");
    let desk = Desk::new(&(workflow + &shop.server("shop")));
    let ledger = server.ledger("", "orders");
    let command = |words: &str| manes(&desk, &ledger).args(words.split(' '));
    let _up = Up::ready(command("up"));
    let waiting = command("run work {} --json").run().json();
    let cancel = || command("cancel").arg(waiting["flow"].as_str().unwrap());
    beside_a_host(&server, last_release(), || {
        cancel().refuses(1, &["elder", "--no-undo"]);
    });
    cancel().ok();
    assert_eq!(shop.calls().len(), 2);
}

#[test]
fn a_host_that_starts_beside_an_older_one_does_not_apply_its_files() {
    let server = NatsServer::start("");
    let (desk, ledger) = (Desk::new(&manifest("")), server.ledger("", "orders"));
    let start = || Up::ready(manes(&desk, &ledger).arg("up")).terminate();
    start();
    let before = deployments(&desk, &ledger);
    desk.write_manifest(&manifest("http = ['POST example.com/']"));
    beside_a_host(&server, json!({ "protocol": PROTOCOL - 1 }), || {
        start();
        manes(&desk, &ledger).arg("deploy").refuses(1, &["elder"]);
    });
    assert_eq!(deployments(&desk, &ledger), before);
    start();
    assert!(deployments(&desk, &ledger) > before);
}

#[test]
fn a_host_shares_no_ledger_with_a_distant_release() {
    let server = NatsServer::start("");
    let (desk, ledger) = (Desk::new(&manifest("")), server.ledger("", "orders"));
    let refusal = ["elder", "more than one release", "stop all hosts"];
    let of_0_5 = json!({ "erases": true, "decompresses": true });
    let numbers = [PROTOCOL - 2, PROTOCOL + 2].map(|number| json!({ "protocol": number }));
    for fields in numbers.into_iter().chain([of_0_5.clone()]) {
        beside_a_host(&server, fields, || {
            manes(&desk, &ledger).arg("up").refuses(1, &refusal);
        });
    }
    // A host that was started later might keep erased content.
    let _up = Up::ready(manes(&desk, &ledger).arg("up"));
    run(&desk, &ledger, &json!([])).ok();
    beside_a_host(&server, of_0_5, || {
        let compact = manes(&desk, &ledger).args(["compact", "--older-than", "0s"]);
        compact.refuses(2, &refusal);
    });
}
