//! The state that a restarted host takes over from the ledger.

use anyhow::{Context as _, Result, ensure};
use manes_format::record::{EndStatus, RecordKind};
use manes_ledger::{EmbeddedLedger, Entry, Ledger as _};
use manes_system::System;
use manes_tests::{TestHost, TestServer, view};
use serde_json::json;
use std::path::Path;
use std::sync::Arc;

/// An agent whose capability is loaded at the start, or not.
fn waiting(loaded: bool) -> TestHost {
    let host = TestHost::script()
        .grant_capability("fixture:echo/echo")
        .capability("echo", "echo");
    if loaded {
        host
    } else {
        host.not_loaded_at_start()
    }
}

fn of_kind(entries: &[Entry], kind: RecordKind) -> Vec<&Entry> {
    entries
        .iter()
        .filter(|entry| entry.envelope.kind() == kind)
        .collect()
}

#[tokio::test]
async fn an_agent_waits_for_its_capability_and_starts_when_it_is_loaded() -> Result<()> {
    let host = waiting(false).start_memory().await?;
    let state = async || {
        anyhow::Ok(
            host.host
                .agents()
                .await?
                .first()
                .map(|agent| (agent.state.clone(), agent.queued)),
        )
    };
    let submitted = host
        .submit(
            "a.do",
            &json!([["echo", "at last"], ["report", "a.reported"]]),
        )
        .await?;
    ensure!(state().await?.is_some_and(|(state, _)| state == "waiting"));
    ensure!(
        of_kind(&host.entries()?, RecordKind::Start).is_empty(),
        "the agent began without its capability"
    );
    ensure!(host.load("echo", None).await?.started == ["a"]);
    ensure!(view::reported(&host.wait_for_end(&submitted).await?)?[0] == "at last");
    ensure!(state().await? == Some(("ready".into(), 0)));
    ensure!(
        host.load("echo", None).await?.started.is_empty(),
        "a second load started an agent again"
    );
    Ok(())
}

#[tokio::test]
async fn queued_events_survive_a_stop_and_run_after_the_next_start() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let host = waiting(false).start_embedded(folder.path()).await?;
    let mut submitted = Vec::new();
    for number in 0..5 {
        let script = json!([["echo", number.to_string()], ["report", "a.reported"]]);
        submitted.push(host.submit("a.do", &script).await?);
    }
    let ledger = host.stop().await?;
    ensure!(
        ledger
            .read(0, 1000)?
            .iter()
            .all(|entry| entry.envelope.kind() != RecordKind::Start)
    );
    drop(ledger);

    let host = waiting(true).start_embedded(folder.path()).await?;
    for (number, submitted) in submitted.iter().enumerate() {
        let flow = host.wait_for_end(submitted).await?;
        ensure!(
            view::reported(&flow)?[0] == *number.to_string(),
            "{}",
            view::describe(&flow)
        );
    }
    host.stop().await?;
    Ok(())
}

#[tokio::test]
async fn a_delay_survives_a_stop() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let build = || TestHost::script().agent("b", "script").subscribe("a.later");
    let host = build().start_embedded(folder.path()).await?;
    let submitted = host
        .submit(
            "a.do",
            &json!([["emit", "a.later", "[]", { "delay": 500 }]]),
        )
        .await?;
    let later = |entry: &Entry| entry.envelope.topic.as_deref() == Some("a.later");
    let event = host.wait_for_entry("delayed event", later).await?;
    drop(host.stop().await?);
    let host = build().start_embedded(folder.path()).await?;
    let flow = host.wait_for_end(&submitted).await?;
    let record = host.record(flow.flow)?;
    let start = record
        .attempts
        .iter()
        .find(|attempt| attempt.agent() == "b")
        .context("the delayed event was lost")?;
    ensure!(
        Some(start.start.envelope.time_ns) >= event.envelope.not_before_ns,
        "the delayed event was handled too early"
    );
    host.stop().await?;
    Ok(())
}

#[tokio::test]
async fn an_unchanged_restart_repeats_no_deployment_and_a_changed_one_records_the_change()
-> Result<()> {
    let folder = tempfile::tempdir()?;
    let deployments = async |host: TestHost| {
        let host = host.start_embedded(folder.path()).await?;
        let entries = host.entries()?;
        host.stop().await?;
        let name_and_status = |entry: &Entry| {
            (
                entry.envelope.agent.clone().unwrap_or_default(),
                entry.envelope.status,
            )
        };
        anyhow::Ok(
            of_kind(&entries, RecordKind::Deployment)
                .into_iter()
                .map(name_and_status)
                .collect::<Vec<_>>(),
        )
    };
    let first = deployments(waiting(true)).await?;
    ensure!(
        first == [("echo".to_owned(), Some(0)), ("a".to_owned(), Some(0))],
        "{first:?}"
    );
    let second = deployments(waiting(true)).await?;
    ensure!(second == first, "{second:?}");
    let changed = deployments(
        waiting(true)
            .agent("b", "script")
            .subscribe("b.do")
            .env("PATH"),
    )
    .await?;
    ensure!(changed[2..] == [("b".to_owned(), Some(0))], "{changed:?}");
    let narrowed = deployments(waiting(true).agent("b", "script").subscribe("b.do")).await?;
    ensure!(narrowed[3..] == [("b".to_owned(), Some(0))], "{narrowed:?}");
    let removed = deployments(waiting(true)).await?;
    ensure!(removed[4..] == [("b".to_owned(), Some(1))], "{removed:?}");
    Ok(())
}

pub(crate) fn copy(from: &Path, to: &Path) -> Result<()> {
    std::fs::create_dir_all(to)?;
    for entry in std::fs::read_dir(from)? {
        let entry = entry?;
        let target = to.join(entry.file_name());
        // The lock is not copied: the copy stands for another machine, where no other process
        // writes this ledger.
        if target.extension().is_some_and(|end| end == "lock") {
            continue;
        }
        if entry.file_type()?.is_dir() {
            copy(&entry.path(), &target)?;
            continue;
        }
        match std::fs::copy(entry.path(), target) {
            // A new checkpoint replaced the file after it was listed.
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => {}
            copied => drop(copied?),
        }
    }
    Ok(())
}

#[tokio::test]
async fn an_attempt_that_was_cut_off_is_closed_as_interrupted_and_its_flow_ends() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let server = TestServer::start().await?;
    let elsewhere = tempfile::tempdir()?;
    let build = || TestHost::script().http(&format!("GET {}/", server.authority()));
    let host = build().start_embedded(folder.path()).await?;
    let cut = host
        .submit(
            "a.do",
            &json!([["now"], ["http", "GET", server.url("/hang")]]),
        )
        .await?;
    // The outcome of the request is the last record before the agent waits. A cut before it has another result, because an
    // attempt without progress counts for `attempts`.
    let is_sent = |Entry { envelope, .. }: &Entry| {
        let function = envelope.function.as_deref().unwrap_or_default();
        envelope.kind() == RecordKind::Outcome && function.ends_with("#handle")
    };
    host.wait_for_entry("outcome of the request", is_sent)
        .await?;
    // The files that a power cut would leave: everything that is durable at this moment, without an
    // end.
    copy(folder.path(), elsewhere.path())?;

    let restarted = build().start_embedded(elsewhere.path()).await?;
    server.wait_for_requests(2).await?;
    server.stop().await;
    let flow = restarted.wait_for_end(&cut).await?;
    let [first, second] = flow.activations.as_slice() else {
        anyhow::bail!("{}", view::describe(&flow));
    };
    ensure!(
        first.message.contains("no longer exists") && first.emitted.is_empty(),
        "{first:?}"
    );
    ensure!(second.attempt == 2 && second.status == "done", "{second:?}");
    let record = restarted.record(flow.flow)?;
    ensure!(record.attempts[0].status() == Some(EndStatus::Interrupted));
    let verdicts = restarted.replay_all(flow.flow).await?;
    ensure!(
        verdicts.len() == 2 && verdicts.iter().all(|verdict| verdict.identical),
        "the part before the cut does not replay: {verdicts:?}"
    );
    view::done_activation(&restarted.run(&json!([["now"]])).await?)?;
    restarted.stop().await?;
    // The first host continues undisturbed.
    view::done_activation(&host.wait_for_end(&cut).await?)?;
    Ok(())
}

/// `manes up` needs the reason: it stands by again if another host has taken over.
#[tokio::test]
async fn a_start_fails_with_the_error_of_its_ledger() -> Result<()> {
    let ledger = Arc::new(EmbeddedLedger::in_memory(System::real())?);
    ledger.close().await?;
    let error = TestHost::script().start(ledger).await.err();
    let error = format!("{:#}", error.context("the host has started")?);
    ensure!(error.contains("the ledger is closed"), "{error}");
    Ok(())
}
