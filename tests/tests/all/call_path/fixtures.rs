//! Each component under `guests/fixtures` has its test. A new fixture without a test fails here.

use anyhow::{Result, ensure};
use manes_tests::{TestHost, components, view};

type Test = fn() -> Result<()>;

#[test]
fn every_fixture_has_its_test() -> Result<()> {
    // The tests are named by path, so that a removed test is a compiler error.
    let tested: [(&str, Test); 17] = [
        (
            "ask",
            crate::tasks::the_outcomes_are_in_the_order_of_the_tasks,
        ),
        (
            "echo",
            crate::capabilities::values::every_type_crosses_unchanged_there_and_back,
        ),
        (
            "echo-two",
            crate::capabilities::grants::a_capability_uses_another_one_under_its_own_grant,
        ),
        ("fragile", || {
            crate::models::results::a_model_reads_why_a_tool_has_crashed_and_calls_it_again();
            Ok(())
        }),
        (
            "hostile",
            crate::hostile::a_guest_that_only_computes_is_stopped,
        ),
        ("juggler", || {
            crate::waiting::overlap::grants_budgets_and_approvals_hold_for_started_calls();
            Ok(())
        }),
        ("migrant", || {
            crate::other_hosts::messages_are_events_and_requests_are_tasks();
            Ok(())
        }),
        ("payer", || {
            crate::models::retries::an_operator_decides_about_an_attempt_that_departs_from_the_record();
            Ok(())
        }),
        ("racer", || {
            crate::front_door::wasi3::a_server_runs_with_the_proposed_section_and_not_without_its_opt_in();
            Ok(())
        }),
        ("relay", the_relay_passes_its_event_on),
        ("remember", crate::memory::the_fixture_reads_its_steps),
        (
            "script",
            super::denial::a_text_error_says_the_manifest_line_that_would_allow_it,
        ),
        ("shelf", || {
            crate::tools::a_toolbox_lists_its_tools_with_its_folders_and_one_that_fails_hides_no_other();
            Ok(())
        }),
        ("site", || {
            crate::front_door::served::a_request_is_a_flow_without_the_credentials_of_the_door();
            Ok(())
        }),
        (
            "stock",
            super::stock::a_stock_component_runs_without_any_grant_and_replays,
        ),
        ("stranger", || {
            crate::tools::functions::functions_and_programs_are_tools();
            Ok(())
        }),
        ("waiter", the_waiter_passes_its_event_on_after_its_time),
    ];
    let present = components::fixtures()?;
    let names: Vec<&str> = tested.iter().map(|(name, _)| *name).collect();
    ensure!(
        present == names,
        "guests/fixtures has {present:?}, tests are named for {names:?}"
    );
    for name in names {
        ensure!(!components::bytes(name)?.is_empty());
    }
    Ok(())
}

#[test]
fn the_relay_passes_its_event_on() -> Result<()> {
    tokio::runtime::Runtime::new()?.block_on(async {
        let relay = TestHost::new()
            .results("out")
            .agent("relay", "relay")
            .subscribe("in")
            .publish("out");
        let host = relay
            .line("config = { next = \"out\" }")
            .start_memory()
            .await?;
        let flow = host.send("in", &serde_json::json!({ "number": 1 })).await?;
        ensure!(
            view::only_activation(&flow)?.calls.len() == 1,
            "benchmarks rely on one recorded call: {}",
            view::describe(&flow)
        );
        ensure!(
            flow.events.len() == 2 && flow.events[1].topic == "out",
            "{}",
            view::describe(&flow)
        );
        Ok(())
    })
}

#[test]
fn the_waiter_passes_its_event_on_after_its_time() -> Result<()> {
    tokio::runtime::Runtime::new()?.block_on(async {
        let waiter = TestHost::new()
            .results("out")
            .agent("waiter", "waiter")
            .subscribe("in")
            .publish("out");
        let host = waiter
            .line("config = { next = \"out\", wait = \"20\" }")
            .start_memory()
            .await?;
        let flow = host.send("in", &serde_json::json!({ "number": 1 })).await?;
        ensure!(
            view::only_activation(&flow)?.elapsed_ns >= 20_000_000,
            "it did not wait: {}",
            view::describe(&flow)
        );
        ensure!(
            flow.events.len() == 2 && flow.events[1].topic == "out",
            "{}",
            view::describe(&flow)
        );
        Ok(())
    })
}
