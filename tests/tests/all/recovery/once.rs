//! Rules with `once`.

use super::Service;
use crate::users::listed;

const RULE: &str = "shop/refund once per order";

#[test]
fn one_of_many_calls_at_the_same_time_is_made() {
    let service = Service::new(RULE);
    let _up = service.desk.up();
    let flows: Vec<String> = (0..6)
        .map(|user| service.emit_slow(&format!("--user u{user}")))
        .collect();
    service.thought.add();
    for flow in &flows {
        assert_eq!(service.ended(flow)["status"], "done");
    }
    assert_eq!(service.refunds(), 1);
    assert_eq!(listed(&service.desk, "flows", "flow").len(), 6);
    service.manes("run clerk other").ok();
    assert_eq!(service.refunds(), 2);
    service.replays();
}

#[test]
fn a_value_stays_used_after_an_unknown_outcome_and_after_erasing() {
    let service = Service::new(RULE);
    service.in_shop.set(502);
    let first = service
        .manes("run clerk kettle --user ada --json")
        .exits(3)
        .json();
    service.in_shop.set(0);
    service.manes("forget ada --yes").ok();
    service.manes("compact --older-than 0s").ok();
    assert!(!service.stores("kettle"));
    std::fs::remove_dir_all(service.desk.home().join("derived")).unwrap();
    let denied = service.manes("run clerk KETTLE").ok();
    assert!(!service.last_prompt().contains("manes memory"));
    let denial = denied.stderr;
    assert!(
        denial.contains(&first["flow"].as_str().unwrap()[..8]),
        "{denial}"
    );
    assert_eq!(service.refunds(), 1);
    service
        .manes(
            denial
                .split('`')
                .nth(1)
                .unwrap()
                .trim_start_matches("manes"),
        )
        .ok();
    service.manes("run clerk kettle").ok();
    assert_eq!(service.refunds(), 2);
}

#[test]
fn a_call_that_the_server_refuses_uses_no_value() {
    let service = Service::new(RULE);
    service.in_shop.set(403);
    service.manes("run clerk A1").run();
    service.in_shop.set(0);
    assert_eq!(service.manes("run clerk A1").ok().stdout, "booked\n");
}

#[test]
fn the_approved_value_counts_and_nobody_is_asked_in_vain() {
    let service = Service::new("shop/refund ask once per order");
    let _up = service.desk.up();
    service.emit("A1");
    service
        .manes("answer")
        .args([&service.question(), "yes", "--change", r#"{"order":"B2"}"#])
        .ok();
    assert!(
        service
            .manes("run clerk B2")
            .ok()
            .stdout
            .contains("once per order")
    );
    service.emit("A1");
    service
        .manes("answer")
        .args([&service.question(), "yes"])
        .ok();
    assert_eq!(service.refunds(), 2);
    service.replays();
}

#[test]
fn once_is_refused_where_it_would_have_no_effect() {
    let service = Service::new(RULE);
    service.edit(
        "[mcp.shop]",
        &format!("[flow.clerk]\ntools = [\"{RULE}\"]\n[mcp.shop]"),
    );
    service
        .manes("run clerk A1")
        .refuses(2, &["`once` is possible only"]);
}

#[test]
fn another_grouping_is_the_same_value_and_one_command_frees_it() {
    let service = Service::new(RULE);
    service.manes("run clerk 112-4481920-5523417").ok();
    let entries = service.manes("memory list once/").json();
    assert_eq!(
        entries.to_string().matches("\"once/").count(),
        1,
        "{entries}"
    );
    service.edit("tools = [", "tools = [\"shop/*\"]\nrestrict = [");
    let denial = service.manes("run clerk 1124481920-5523417").ok().stderr;
    assert_eq!(service.refunds(), 1);
    service
        .manes(
            denial
                .split('`')
                .nth(1)
                .unwrap()
                .trim_start_matches("manes"),
        )
        .ok();
    for _ in 0..2 {
        service.manes("run clerk 112-4481920-5523417").ok();
        assert_eq!(service.refunds(), 2);
    }
}

#[test]
fn a_trial_counts_the_values_of_a_new_rule_across_turns() {
    let service = Service::new("shop/refund");
    for order in ["A1", "B2", "A1"] {
        service.manes("run clerk").arg(order).ok();
    }
    service.edit("shop/refund", RULE);
    let report = service.manes("eval --since 1h --free note").exits(4).stdout;
    assert!(
        report.contains("2 did the same") && report.contains("1 acted differently"),
        "{report}"
    );
    assert!(
        report.contains(&listed(&service.desk, "flows", "flow")[2][..8]),
        "{report}"
    );
}
