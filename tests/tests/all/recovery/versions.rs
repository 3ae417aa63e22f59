//! Deployments and rollbacks on one host.

use super::Service;
use crate::cli::desk::Desk;
use crate::languages::tools;
use crate::models::mock::{Mock, Reply};
use crate::programs::builds::{SECTION, write_program};
use crate::users::manes;
use serde_json::json;

#[test]
fn a_rollback_outlasts_a_restart_and_flows_name_their_versions() {
    let service = Service::new("shop/refund");
    let up = service.desk.up();
    let runs = |version: Option<u64>, prompt: &str| {
        assert_eq!(
            service.ended(&service.emit("A1"))["version"].as_u64(),
            version
        );
        assert!(service.last_prompt().contains(prompt));
    };
    runs(None, "Help.");
    assert!(
        service
            .manes("rollback")
            .run()
            .stderr
            .contains("no version")
    );
    service.edit("Help.", "Be brief.");
    assert_eq!(
        service.manes("deploy").json()["changes"],
        json!(["[role.clerk] prompt"])
    );
    assert_eq!(service.manes("deploy").json()["changed"], false);
    runs(Some(2), "Be brief.");
    service.manes("rollback").ok();
    up.kill();
    let up = service.desk.up();
    runs(Some(1), "Help.");
    assert!(
        service
            .manes("run clerk A1")
            .ok()
            .stderr
            .contains("differs from the files")
    );
    up.terminate();
    service.manes("rollback 2").ok();
    service.edit("Be brief.", "Be kind.");
    let _up = service.desk.up();
    runs(Some(2), "Be brief.");
    assert!(
        service
            .manes("apply")
            .ok()
            .stderr
            .contains("ends version 2")
    );
    runs(None, "Be kind.");
    service.replays();
}

#[test]
fn an_approved_call_is_made_after_several_deployments() {
    for (command, restarts) in [("deploy", false), ("deploy", true), ("apply", false)] {
        let service = Service::new("shop/refund ask");
        let mut up = service.desk.up();
        service.emit("A1");
        let question = service.question();
        let moved = Mock::obliging(&["refund"]);
        for (old, new) in [
            ("Help.", "Be brief."),
            (&service.shop.address, &moved.address),
            ("Be brief.", "Be kind."),
        ] {
            service.edit(old, new);
            service.manes(command).ok();
        }
        if restarts {
            up.kill();
            up = service.desk.up();
        }
        service.manes("answer").args([&question, "yes"]).ok();
        assert_eq!(
            (
                service.refunds(),
                moved.calls().len(),
                service.model.requests().len()
            ),
            (0, 1, 2)
        );
        assert!(service.last_prompt().contains("Help."));
        service.replays();
        up.terminate();
    }
}

#[test]
fn a_new_rule_holds_for_an_attempt_that_is_running() {
    for (rule, refunds) in [
        ("shop/refund if order = other", 0),
        ("shop/refund if order = user", 0),
        ("shop/refund ask", 1),
    ] {
        let service = Service::new("shop/refund");
        let _up = service.desk.up();
        let flow = service.emit_slow("--user ada");
        service.edit("shop/refund", rule);
        service.manes("deploy").ok();
        service.thought.add();
        if refunds > 0 {
            let question = service.question();
            assert_eq!(service.refunds(), 0);
            service.manes("answer").args([&question, "yes"]).ok();
        }
        assert_eq!(service.ended(&flow)["status"], "done");
        assert_eq!(service.refunds(), refunds);
        service.replays();
    }
}

#[test]
fn a_removed_agent_writes_nothing_more() {
    let service = Service::new("shop/refund");
    let _up = service.desk.up();
    let flow = service.emit_slow("");
    service.edit("role.clerk", "role.other");
    service.manes("deploy").ok();
    service.thought.add();
    service.ended(&flow);
    assert_eq!(service.refunds(), 0);
}

#[test]
fn a_program_that_fails_at_its_import_is_refused_and_a_trial_writes_nothing() {
    let server = Mock::new(|_| Reply::json(200, "{}"));
    let url = format!("http://{}/", server.address);
    let desk = Desk::new(&format!("{SECTION}http = [\"POST {url}\"]"));
    if !tools::install(&desk) {
        return;
    }
    write_program(&desk, "one");
    manes(&desk, "deploy").ok();
    let _up = desk.up();
    write_program(&desk, "two");
    assert_eq!(
        manes(&desk, "deploy").json()["changes"],
        json!(["the code of echo"])
    );
    let begin_with = |line: &str| {
        std::fs::write(
            desk.folder().join("echo.js"),
            format!("{line};\nexport const reply = () => 'three';"),
        )
        .unwrap()
    };
    begin_with("if (!process.env.SHOP) throw new Error('SHOP is not set')");
    manes(&desk, "deploy").refuses(1, &["fails at its import", "SHOP is not set"]);
    assert!(manes(&desk, "run echo tea").ok().stdout.contains("two tea"));
    begin_with(&format!("await fetch('{url}', {{ method: 'POST' }})"));
    assert_eq!(manes(&desk, "deploy").json()["untried"], json!(["echo"]));
    assert!(server.requests().is_empty());
}
