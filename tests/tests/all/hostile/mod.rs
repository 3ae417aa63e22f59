//! Goal: every attempt of a hostile guest ends as the catalogue says, with a reason in the ledger,
//! and the host continues.
//!
//! Method: the guests of each list in [`catalogue`] attack one host, one after the other. After
//! each guest another agent must be served. At the end the ledger is verified, and it must show how
//! every attempt ended. No time is measured here: `just hostile` does that, with the same
//! catalogue.

use anyhow::{Context as _, Result, ensure};
use manes_format::record::{EndStatus, RecordKind};
use manes_runtime::host::SubmissionReceipt;
use manes_system::System;
use manes_tests::hostile::recorded::{EndedAttempt, RecordedRun};
use manes_tests::hostile::{ExpectedEnd, HostileGuest, TestGround, catalogue};
use manes_tests::running::WAIT_TIMEOUT;
use manes_tests::{RunningHost, TestHost};
use serde_json::{Value, json};
use std::path::Path;

/// Limits for guests that end by their deadline.
const SHORT: &str = "deadline_ms = 300, recorded_mib = 8, fuel = 1_000_000_000_000";
/// Limits for guests that end by themselves or by another limit, even on a slow machine.
const LONG: &str = "deadline_ms = 400000, recorded_mib = 8";
/// Limits for guests that call until a limit ends them. A slow machine needs minutes to reach the default ones.
const FEW_CALLS: &str =
    "deadline_ms = 400000, recorded_mib = 1, local_calls_max = 2500, calls_max = 500, log_kib = 64";

fn limits(guest: &HostileGuest) -> &'static str {
    let only_calls = catalogue::CALLING.iter().any(|own| own.name == guest.name);
    match guest.end {
        ExpectedEnd::Ends([EndStatus::Deadline, ..]) => SHORT,
        ExpectedEnd::Ends([EndStatus::Limit]) if only_calls => FEW_CALLS,
        _ => LONG,
    }
}

/// A host in `folder` with a harmless agent `a` and these guests.
async fn host(ground: &TestGround, folder: &Path, guests: &[HostileGuest]) -> Result<RunningHost> {
    let add = |host: TestHost, guest: &HostileGuest| guest.join(host, ground, limits(guest));
    guests
        .iter()
        .try_fold(TestHost::script(), add)?
        .start_embedded(folder)
        .await
}

async fn ended(host: &RunningHost, submitted: &SubmissionReceipt) -> Result<()> {
    let ended = tokio::time::timeout(WAIT_TIMEOUT, host.host.flow_ended(submitted)).await;
    Ok(ended.with_context(|| format!("no end after {WAIT_TIMEOUT:?}"))??)
}

/// Checks that the agent `a` still handles an event.
async fn served(host: &RunningHost) -> Result<()> {
    let submitted = host.submit("a.do", &json!([["now"]])).await?;
    ended(host, &submitted).await
}

/// Stops the host, then reads and verifies its ledger. The agent `a` must have been served `served`
/// times.
async fn recorded(host: RunningHost, folder: &Path, served: usize) -> Result<RecordedRun> {
    drop(host.stop().await?);
    let recorded = RecordedRun::read(&folder.join("ledger"), System::real().clock.now_ns())?;
    ensure!(
        recorded.open.is_empty(),
        "attempts without an end: {:?}",
        recorded.open
    );
    let done = recorded
        .attempts
        .iter()
        .filter(|attempt| attempt.agent == "a" && attempt.status == EndStatus::Done);
    ensure!(done.count() == served, "another agent was not served");
    Ok(recorded)
}

/// Describes the end of an attempt if the catalogue does not allow it.
fn wrong(guest: &HostileGuest, attempt: &EndedAttempt) -> Option<String> {
    let ExpectedEnd::Ends(ends) = guest.end else {
        return None;
    };
    let EndedAttempt {
        status, message, ..
    } = attempt;
    let explained = *status == EndStatus::Done || !message.is_empty();
    (!ends.contains(status) || !explained)
        .then(|| format!("{}: {}: {message}", guest.name, status.name()))
}

async fn attack(guests: &[HostileGuest]) -> Result<()> {
    let ground = TestGround::new().await?;
    let folder = tempfile::tempdir()?;
    let host = host(&ground, folder.path(), guests).await?;
    for guest in guests {
        let data: Value = serde_json::from_str(&ground.fill_placeholders(guest.event))?;
        let mut sent = Vec::new();
        for _ in 0..guest.events {
            sent.push(
                host.submit(&guest.topic(), &data)
                    .await
                    .context(guest.name)?,
            );
        }
        for submitted in &sent {
            ended(&host, submitted).await.context(guest.name)?;
        }
        served(&host)
            .await
            .with_context(|| format!("after {}", guest.name))?;
    }
    let recorded = recorded(host, folder.path(), guests.len()).await?;
    let mut problems = Vec::new();
    for guest in guests {
        let own: Vec<_> = recorded
            .attempts
            .iter()
            .filter(|attempt| attempt.agent == guest.name)
            .collect();
        ensure!(
            own.len() == guest.events as usize,
            "{}: {} attempts",
            guest.name,
            own.len()
        );
        problems.extend(own.into_iter().find_map(|attempt| wrong(guest, attempt)));
    }
    ensure!(problems.is_empty(), "{}", problems.join("\n"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
pub(crate) async fn a_guest_that_only_computes_is_stopped() -> Result<()> {
    attack(catalogue::COMPUTING).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_guest_that_only_calls_is_stopped() -> Result<()> {
    attack(catalogue::CALLING).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_guest_with_granted_files_or_requests_is_stopped() -> Result<()> {
    attack(catalogue::CONNECTED).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_server_for_wasi_0_3_is_stopped() -> Result<()> {
    attack(catalogue::CONCURRENT).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_flow_that_multiplies_itself_is_stopped() -> Result<()> {
    for guest in catalogue::MULTIPLYING {
        let ground = TestGround::new().await?;
        let folder = tempfile::tempdir()?;
        let host = host(&ground, folder.path(), std::slice::from_ref(guest)).await?;
        let data: Value = serde_json::from_str(guest.event)?;
        let submitted = host.submit(&guest.topic(), &data).await?;
        let limit = Some(EndStatus::Limit.number());
        let is_stopped = |entry: &manes_ledger::Entry| {
            entry.envelope.kind() == RecordKind::End && entry.envelope.status == limit
        };
        host.wait_for_entry("end by a limit", is_stopped)
            .await
            .context(guest.name)?;
        served(&host)
            .await
            .with_context(|| format!("after {}", guest.name))?;
        // The events that are still queued would end in the same way.
        host.host.cancel(submitted.flow, "client/tests").await?;
        ended(&host, &submitted).await.context(guest.name)?;
        recorded(host, folder.path(), 1).await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_component_that_costs_too_much_to_load_is_refused() -> Result<()> {
    let ground = TestGround::new().await?;
    let folder = tempfile::tempdir()?;
    let host = TestHost::script().start_embedded(folder.path()).await?;
    for guest in catalogue::REFUSED {
        let ExpectedEnd::Refused(why) = guest.end else {
            continue;
        };
        let file = ground.component(guest.name, guest.component)?;
        let error = host
            .load("a", Some(&file))
            .await
            .err()
            .with_context(|| format!("{} was loaded", guest.name))?;
        let error = error.to_string();
        ensure!(error.contains(why), "{}: {error}", guest.name);
        served(&host)
            .await
            .with_context(|| format!("after {}", guest.name))?;
    }
    recorded(host, folder.path(), catalogue::REFUSED.len()).await?;
    Ok(())
}
