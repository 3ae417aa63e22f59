//! Flows that were open in a backup.

use super::Service;
use crate::cli::cmd::until;
use crate::cli::desk::copy;
use crate::shared::server::NatsServer;
use crate::users::listed;
use serde_json::json;
use std::fs;

#[test]
fn a_restored_flow_asks_before_it_writes() {
    for (is_new_machine, answer, refunds) in [(false, "repeat", 3), (true, "done", 2)] {
        let service = Service::new("shop/refund");
        service.edit("[mcp.shop]", "[mcp.shop]\nrepeats = [\"refund\"]");
        let (desk, up) = (&service.desk, service.desk.up());
        let flow = service.emit_slow("");
        let (backup, keys) = (desk.folder().join("backup"), desk.folder().join("keys"));
        service.manes("backup").arg(&backup).ok();
        copy(&desk.home().join("keys"), &keys);
        service.thought.add();
        service.ended(&flow);
        up.terminate();
        fs::remove_dir_all(desk.ledger()).unwrap();
        copy(&backup, &desk.ledger());
        if is_new_machine {
            for known in ["keys", "heads", "derived"] {
                fs::remove_dir_all(desk.home().join(known)).unwrap();
            }
            assert!(service.manes("up").run().stderr.contains("key"));
            copy(&keys, &desk.home().join("keys"));
        } else {
            service.manes("restore --accept-head").ok();
        }
        let _up = desk.up();
        let question = service.question();
        assert_eq!(service.refunds(), 1);
        service.manes("run clerk new").ok();
        service.manes("answer").args([&question, answer]).ok();
        assert_eq!(service.refunds(), refunds);
        service.replays();
    }
}

#[test]
fn a_scheduled_run_that_the_backup_lacks_asks_before_it_writes() {
    let service = Service::new("shop/refund");
    let schedule =
        "[schedule.pay]\nat = \"* * * * * *\"\ntopic = \"clerk\"\ndata = \"A1\"\noverlap = false";
    service.edit("[mcp.shop]", &format!("{schedule}\n[mcp.shop]"));
    let (desk, backup) = (&service.desk, service.desk.folder().join("backup"));
    let one_more_refund = || {
        let (before, up) = (service.refunds(), desk.up());
        until("a refund", || (service.refunds() > before).then_some(()));
        up.terminate();
    };
    one_more_refund();
    service.manes("backup").arg(&backup).ok();
    one_more_refund();
    let refunds = service.refunds();
    fs::remove_dir_all(desk.ledger()).unwrap();
    copy(&backup, &desk.ledger());
    service.manes("restore --accept-head").ok();
    let _up = desk.up();
    let question = service.question();
    assert_eq!(service.refunds(), refunds);
    service.manes("answer").args([&question, "repeat"]).ok();
    until("the refund", || (service.refunds() > refunds).then_some(()));
}

#[test]
fn a_restore_revives_no_token() {
    for is_new_machine in [false, true] {
        let service = Service::new("shop/refund");
        let (desk, backup) = (&service.desk, service.desk.folder().join("backup"));
        service.manes("token create kept --read").ok();
        service.manes("token create leaked --read").ok();
        service.manes("backup").arg(&backup).ok();
        service.manes("token revoke leaked").ok();
        fs::remove_dir_all(desk.ledger()).unwrap();
        copy(&backup, &desk.ledger());
        if is_new_machine {
            for known in ["heads", "derived", "valid-tokens"] {
                fs::remove_dir_all(desk.home().join(known)).unwrap();
            }
        } else {
            service.manes("restore --accept-head").ok();
        }
        service.manes("token create later --read").ok();
        let _up = desk.up();
        let tokens = service.manes("token list").ok().stdout;
        let valid = ["kept", "leaked", "later"].map(|name| tokens.contains(name));
        assert_eq!(valid, [!is_new_machine, false, true], "{tokens}");
    }
}

#[test]
fn a_restored_source_asks_before_it_writes_for_a_message_again() {
    let (service, server) = (Service::new("shop/refund"), NatsServer::start(""));
    let stream = json!({ "name": "ORDERS", "subjects": ["orders"] });
    server
        .client()
        .insist("$JS.API.STREAM.CREATE.ORDERS", &stream);
    let url = server.ledger("", "");
    service.edit(
        "[role.clerk]",
        &format!("[nats]\nurl = '{url}'\n[nats.in.orders]\nstream = 'ORDERS'\ntopic = 'clerk'\n[role.clerk]"),
    );
    let store = |order: &str| server.client().request("orders", &json!(order));
    let desk = &service.desk;
    let await_done = |count: usize| {
        until("the flows", || {
            (listed(desk, "flows --status done", "flow").len() == count).then_some(())
        });
    };
    let (up, backup) = (desk.up(), desk.folder().join("backup"));
    store("before the backup");
    await_done(1);
    service.manes("backup").arg(&backup).ok();
    store("after the backup");
    await_done(2);
    up.terminate();
    store("never read");
    fs::remove_dir_all(desk.ledger()).unwrap();
    copy(&backup, &desk.ledger());
    service.manes("restore --accept-head").ok();
    let _up = desk.up();
    let question = service.question();
    await_done(2);
    assert_eq!(service.refunds(), 3);
    service.manes("answer").args([&question, "done"]).ok();
    await_done(3);
    assert_eq!(service.refunds(), 3);
}

#[test]
fn a_restore_keeps_a_token_that_no_host_of_this_version_has_used() {
    let service = Service::new("shop/refund");
    let (desk, backup) = (&service.desk, service.desk.folder().join("backup"));
    service.manes("token create kept --read").ok();
    service.manes("backup").arg(&backup).ok();
    fs::remove_dir_all(desk.home().join("valid-tokens")).unwrap();
    desk.up().terminate();
    fs::remove_dir_all(desk.ledger()).unwrap();
    copy(&backup, &desk.ledger());
    service.manes("restore --accept-head").ok();
    let _up = desk.up();
    let tokens = service.manes("token list").ok().stdout;
    assert!(tokens.contains("kept"), "{tokens}");
}
