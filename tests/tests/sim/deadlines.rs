//! Goal: a stuck ledger postpones the deadline of an attempt by the time for which the attempt has waited, however
//! many calls wait, and however they end. Method: the clock advances only when all tasks wait, so the times are exact.

use anyhow::{Result, ensure};
use manes_ledger::EmbeddedLedger;
use manes_tests::sim::{Machine, SimNet, system};
use manes_tests::{PausableLedger, Seed, TestHost, view};
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;

const URL: &str = "http://127.0.0.1:8080/";
const STARTED: (&str, &str) = ("juggler", "");
const HOUR_MS: u64 = 3_600_000;

/// The whole seconds after which a deadline of ten seconds ends these steps, if the ledger is stuck from the first
/// intent of a function.
async fn ends_after(
    (agent, function): (&str, &'static str),
    stuck_s: u64,
    steps: Value,
) -> Result<u64> {
    let system = system(&SimNet::reliable(Machine::default()), 1 << 60, Seed::new(1));
    let inner = Arc::new(EmbeddedLedger::in_memory(system.clone())?);
    let ledger = Arc::new(PausableLedger::pausing(function, inner));
    let host = TestHost::new()
        .agent("a", agent)
        .subscribe("go")
        .publish("juggled")
        .http("GET 127.0.0.1:8080/")
        .http("POST 127.0.0.1:8080/")
        .attempts(1)
        .limits("deadline_ms = 10_000")
        .system(system)
        .start(ledger.clone())
        .await?;
    let sent = host.submit("go", &steps).await?;
    ledger.wait_until_paused(1).await?;
    tokio::time::sleep(Duration::from_secs(stuck_s)).await;
    ledger.resume();
    let flow = host.wait_for_end(&sent).await?;
    let attempt = view::only_activation(&flow)?;
    ensure!(attempt.status == "deadline", "{}", view::describe(&flow));
    Ok(Duration::from_nanos(attempt.elapsed_ns).as_secs())
}

#[tokio::test(start_paused = true)]
async fn calls_that_wait_together_postpone_the_deadline_once() -> Result<()> {
    let steps = json!([["flood", 8, URL], ["sleep", HOUR_MS]]);
    assert_eq!(ends_after(STARTED, 30, steps).await?, 40);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_cancelled_call_stops_postponing_the_deadline() -> Result<()> {
    let steps = json!([
        ["http", "GET", URL],
        ["sleep", 2_000],
        ["cancel", 0],
        ["sleep", HOUR_MS]
    ]);
    assert_eq!(ends_after(STARTED, 5, steps).await?, 12);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_later_call_does_not_shorten_the_wait_of_an_earlier_one() -> Result<()> {
    let steps = json!([
        ["http", "GET", URL],
        ["sleep", 20_000],
        ["http", "GET", URL],
        ["sleep", HOUR_MS]
    ]);
    assert_eq!(ends_after(STARTED, 30, steps).await?, 40);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn the_body_of_a_request_outwaits_the_ledger() -> Result<()> {
    let steps = json!([["http", "POST", URL, "a body"], ["sleep", HOUR_MS]]);
    assert_eq!(
        ends_after(("script", "output-stream"), 30, steps).await?,
        40
    );
    Ok(())
}
