//! A deployed version is the same on every host, whatever its own files say.

use super::server::NatsServer;
use super::{manes, manifest, two_machines};
use crate::cli::cmd::until;
use crate::models::mock::{Mock, Reply};
use crate::own::shop;
use std::fs;

#[test]
fn a_standby_deploys_for_all_hosts_and_says_when_it_could_not_lead() {
    let server = NatsServer::start("");
    let ledger = server.ledger("", "orders");
    let (first, leader, second) = two_machines(&ledger, "");
    let _standby = manes(&second, &ledger).args(["up", "--json"]).start();
    let hosts = || manes(&first, &ledger).arg("hosts").json();
    let ask = || {
        manes(&first, &ledger)
            .args(["run", "clerk", "hi"])
            .ok()
            .stdout
    };
    let deploy = |model: &str| {
        second.write_manifest(&format!("[role.clerk]\nprompt = \"Help.\"\n{model}"));
        manes(&second, &ledger).arg("deploy").ok();
        second.write_manifest(&manifest(""));
    };
    let script = second.folder().join("model.toml");
    fs::write(&script, "[[reply]]\ntext = \"scripted\"").unwrap();
    deploy("[model.default]\nuses = \"script:model.toml\"");
    fs::remove_file(script).unwrap();
    assert_eq!(ask(), "scripted\n");

    let model = Mock::new(|_| Reply::say("hosted"));
    fs::write(first.folder().join("key"), "only-on-the-first").unwrap();
    deploy(&model.section("key = \"secret:key\"\n[secret.key]\nfile = \"key\""));
    assert_eq!(ask(), "hosted\n");
    until("the standby's warning", || {
        (hosts()[1]["cannot_lead"] == true).then_some(())
    });

    manes(&second, &ledger).arg("rollback").ok();
    until("a ready standby", || {
        (hosts()[1]["cannot_lead"] == false).then_some(())
    });
    leader.terminate();
    until("the new leader", || {
        (hosts()[0]["leads"] == true).then_some(())
    });
    assert_eq!(ask(), "scripted\n");
    manes(&second, &ledger).arg("verify").ok();
}

#[test]
fn outside_code_reaches_each_host_that_has_its_interpreter() {
    let Some(project) = shop("") else { return };
    let server = NatsServer::start("");
    let ledger = server.ledger("", "orders");
    let (first, leader, second) = two_machines(&ledger, "");
    manes(&project, &ledger).arg("deploy").ok();
    let hosts = || manes(&first, &ledger).arg("hosts").json();
    let standby = || manes(&second, &ledger).args(["up", "--json"]);
    let without_node = standby().env("PATH", second.folder()).start();
    until("the refusal", || {
        hosts()[1]["refusals"]
            .to_string()
            .contains("lacks node")
            .then_some(())
    });
    drop(without_node);
    let _standby = standby().start();
    until("a ready standby", || {
        (hosts()[1]["cannot_lead"] == false).then_some(())
    });
    leader.terminate();
    until("the new leader", || {
        (hosts()[0]["leads"] == true).then_some(())
    });
    let ran = manes(&first, &ledger)
        .args(["run", "shop", r#"{"name":"pid"}"#])
        .ok();
    assert!(ran.stdout.trim().parse::<u32>().is_ok(), "{}", ran.stdout);
}
