//! A handle belongs to its provider. If a guest passes it to another provider, the call is not
//! performed and the guest is to blame.

use anyhow::{Result, ensure};
use manes_format::record::RecordKind;
use manes_tests::{TestHost, view};
use serde_json::json;

fn folder() -> Result<tempfile::TempDir> {
    let folder = tempfile::tempdir()?;
    std::fs::write(folder.path().join("from.txt"), "from a file")?;
    Ok(folder)
}

#[tokio::test]
async fn a_handle_of_wasi_is_refused_by_the_base_world() -> Result<()> {
    let folder = folder()?;
    let host = TestHost::script()
        .directory(folder.path(), "/in", "read")
        .start_memory()
        .await?;
    let flow = host
        .run(&json!([["splice", "/in/from.txt", "stdout"]]))
        .await?;
    let activation = view::ended_activation(
        &flow,
        "trapped",
        "passed to provider base, which does not own it",
    )?;
    let call = view::only_call(activation, "output-stream.splice")?;
    ensure!(
        call.provider == "base" && call.ended.is_some() && call.outcome.is_none(),
        "{call:?}"
    );
    Ok(())
}

#[tokio::test]
async fn a_handle_of_the_base_world_is_refused_by_wasi_and_nothing_reaches_the_file() -> Result<()>
{
    let folder = folder()?;
    let host = TestHost::script()
        .directory(folder.path(), "/out", "read-write")
        .start_memory()
        .await?;
    let flow = host
        .run(&json!([["splice", "stdin", "/out/to.txt"]]))
        .await?;
    let activation = view::ended_activation(
        &flow,
        "trapped",
        "passed to provider wasi, which does not own it",
    )?;
    let call = view::only_call(activation, "output-stream.splice")?;
    ensure!(call.provider == "wasi" && call.ended.is_some(), "{call:?}");
    ensure!(std::fs::read(folder.path().join("to.txt"))?.is_empty());
    // The call is refused before it is performed, so it has no intent.
    let of_the_splice = |entry: &manes_ledger::Entry| {
        entry
            .envelope
            .function
            .as_deref()
            .is_some_and(|function| function.ends_with("splice"))
    };
    let intents = host
        .entries()?
        .into_iter()
        .filter(|e| e.envelope.kind() == RecordKind::Intent && of_the_splice(e))
        .count();
    ensure!(
        intents == 0,
        "{intents} intents of a call that was never performed"
    );
    Ok(())
}

#[tokio::test]
async fn a_mixed_poll_is_answered_by_the_base_world_and_does_not_wait() -> Result<()> {
    let folder = folder()?;
    let host = TestHost::script()
        .directory(folder.path(), "/in", "read")
        .start_memory()
        .await?;
    // Timers of an hour beside a pollable that is always ready: a poll that waited for the timers
    // would not return in time.
    let script = json!([
        [
            "poll",
            ["timer:3600000", "stdout", "timer:3600000", "stdin"]
        ],
        ["poll", ["timer:1"]],
        ["poll", ["file:/in/from.txt", "timer:3600000"]],
        ["report", "a.reported"],
    ]);
    let flow = host.run(&script).await?;
    let results = view::reported(&flow)?;
    ensure!(
        results[0] == json!([1, 3]) && results[1] == json!([0]) && results[2] == json!([0]),
        "{results:?}"
    );
    let polls = view::calls(view::done_activation(&flow)?, "poll@0.2#poll");
    let providers: Vec<_> = polls.iter().map(|call| call.provider.as_str()).collect();
    ensure!(providers == ["base", "wasi", "wasi"], "{providers:?}");
    Ok(())
}

#[tokio::test]
async fn pollables_of_the_base_world_are_always_ready() -> Result<()> {
    let host = TestHost::script().start_memory().await?;
    let results = host
        .run_for_report(json!([
            ["ready", "stdin"],
            ["ready", "stdout"],
            ["block", "stderr"],
            ["poll", ["stdin"]]
        ]))
        .await?;
    ensure!(
        results[0] == true && results[1] == true && results[3] == json!([0]),
        "{results:?}"
    );
    Ok(())
}

#[tokio::test]
async fn a_poll_of_nothing_is_the_guests_fault() -> Result<()> {
    let host = TestHost::script().start_memory().await?;
    let flow = host.run(&json!([["poll", []]])).await?;
    view::ended_activation(&flow, "trapped", "")?;
    ensure!(
        host.replay_all(flow.flow)
            .await?
            .iter()
            .all(|verdict| verdict.identical)
    );
    Ok(())
}

#[tokio::test]
async fn a_timer_waits_live_and_not_in_replay() -> Result<()> {
    let host = TestHost::script().start_memory().await?;
    let flow = host
        .run(&json!([
            ["now"],
            ["sleep", 300],
            ["now"],
            ["report", "a.reported"]
        ]))
        .await?;
    let results = view::reported(&flow)?;
    let before = results[0].as_u64().unwrap_or(u64::MAX);
    let after = results[2].as_u64().unwrap_or_default();
    ensure!(
        after >= before + 300_000_000,
        "the timer returned after {} ns",
        after.saturating_sub(before)
    );
    // The record answers: a replay never creates the WASI bridge, which could wait.
    ensure!(
        host.replay_all(flow.flow)
            .await?
            .iter()
            .all(|verdict| verdict.identical)
    );
    Ok(())
}

#[tokio::test]
async fn timers_of_zero_and_of_maximal_length_do_no_harm() -> Result<()> {
    let host = TestHost::script().start_memory().await?;
    let forever = u64::MAX / 1_000_000;
    let script = json!([
        ["sleep", 0],
        ["poll", ["timer:0"]],
        ["until-now"],
        ["poll", [format!("timer:{forever}"), "stdout"]]
    ]);
    view::done_activation(&host.run(&script).await?)?;
    let host = TestHost::script()
        .limits("deadline_ms = 200")
        .start_memory()
        .await?;
    view::ended_activation(
        &host.run(&json!([["sleep", forever]])).await?,
        "deadline",
        "deadline_ms = 400",
    )?;
    Ok(())
}

#[tokio::test]
async fn a_handle_is_named_by_the_call_that_made_it_the_same_in_every_run() -> Result<()> {
    let host = TestHost::script().start_memory().await?;
    let script = json!([["log", "info", "x"], ["out", "stdout", "check"]]);
    let handles = async || {
        let flow = host.run(&script).await?;
        let check = view::only_call(view::done_activation(&flow)?, "check-write")?
            .args
            .clone();
        anyhow::Ok(serde_json::to_string(&check)?)
    };
    let first = handles().await?;
    let second = handles().await?;
    ensure!(
        first == second && first.contains("output-stream") && first.contains("base"),
        "{first} and {second}"
    );
    Ok(())
}
