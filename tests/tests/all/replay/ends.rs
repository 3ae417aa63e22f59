//! If the host ended an attempt, its replay ends at the same place, even if the guest would run
//! forever.

use super::verdicts::replayed;
use crate::cli::cmd::growing_limits;
use anyhow::{Context as _, Result, ensure};
use manes_format::record::RecordKind;
use manes_runtime::attempt_record::AttemptRecord;
use manes_runtime::replay::{ReplayReport, Replayer};
use manes_system::System;
use manes_tests::host::fresh_engine;
use manes_tests::running::WAIT_TIMEOUT;
use manes_tests::{RunningHost, TestHost};
use serde_json::json;

/// Enough fuel for years of computing.
const FUEL: &str = "fuel = 4000000000000000000";

/// Replays an attempt that ended as `status`. The replay must compare all recorded calls and then
/// end in the same way.
async fn ends(host: &RunningHost, attempt: &AttemptRecord, status: &str) -> Result<ReplayReport> {
    let replay = tokio::time::timeout(WAIT_TIMEOUT, replayed(host, attempt));
    let verdict = replay
        .await
        .with_context(|| format!("the replay does not end: {status}"))??;
    ensure!(
        verdict.identical && verdict.calls == attempt.recorded_calls()?.len() as u64,
        "{verdict:?}"
    );
    ensure!(
        verdict
            .ended
            .as_deref()
            .is_some_and(|ended| ended.starts_with(status)),
        "{verdict:?}"
    );
    Ok(verdict)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_attempt_that_its_deadline_ended_replays_to_its_end() -> Result<()> {
    let host = TestHost::script()
        .limits(&format!("{FUEL}, deadline_ms = 300"))
        .start_memory()
        .await?;
    for script in [
        json!([["spin"]]),
        json!([["now"], ["burn", 1_000_000], ["random-u64"], ["spin"]]),
    ] {
        let flow = host.run(&script).await?;
        let attempt = host
            .record(flow.flow)?
            .attempts
            .pop()
            .context("an attempt")?;
        ends(&host, &attempt, "deadline: ").await?;
    }
    Ok(())
}

/// The fuel of a cancelled attempt is unknown, because the host drops the attempt without measuring
/// it.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_attempt_that_was_cancelled_replays_to_its_end() -> Result<()> {
    let files = tempfile::tempdir()?;
    let host = TestHost::script()
        .limits(FUEL)
        .grant_capability("fixture:echo/echo")
        .capability("echo", "echo")
        .directory(files.path(), "/out", "read-write")
        .start_memory()
        .await?;
    let submitted = host
        .submit(
            "a.do",
            &json!([["burn", 1_000_000], ["store", "x", "y"], ["spin"]]),
        )
        .await?;
    let stored = |entry: &manes_ledger::Entry| {
        entry.envelope.kind() == RecordKind::Outcome && entry.envelope.parent.is_none()
    };
    host.wait_for_entry("outcome of a write", stored).await?;
    host.host.cancel(submitted.flow, "client/tests").await?;
    host.wait_for_end(&submitted).await?;
    let attempt = host
        .record(submitted.flow)?
        .attempts
        .pop()
        .context("an attempt")?;
    ensure!(
        attempt.end.as_ref().and_then(|end| end.envelope.fuel) == Some(0),
        "{:?}",
        attempt.end
    );
    ends(&host, &attempt, "cancelled: ").await?;
    Ok(())
}

/// The call that was running at the deadline has no record. The replay still reports that the guest
/// made it.
#[tokio::test]
async fn the_call_that_was_running_at_the_deadline_is_reported() -> Result<()> {
    let mut limits = growing_limits(300);
    let (host, attempt) = loop {
        let limit = format!("deadline_ms = {}", limits.next().context("a limit")?);
        let host = TestHost::script().limits(&limit).start_memory().await?;
        let flow = host.run(&json!([["sleep", 600_000]])).await?;
        let attempt = host
            .record(flow.flow)?
            .attempts
            .pop()
            .context("an attempt")?;
        // The guest has created its timer.
        if !attempt.recorded_calls()?.is_empty() {
            break (host, attempt);
        }
    };
    let mut replayer = Replayer::new(fresh_engine(), System::real(), None)?;
    let (verdict, calls) = replayer.replay_with_calls(&host.ledger, &attempt).await?;
    ensure!(
        verdict.identical && calls.len() as u64 == verdict.calls + 1,
        "{verdict:?} {calls:?}"
    );
    Ok(())
}
