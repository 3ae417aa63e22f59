//! Attempts that other hosts run for the leader.
//!
//! Goal: an attempt has the same records on every host, and no attempt is lost with its host. Method: a
//! host and a worker in one process, connected by a stream in memory. Requests that get no answer keep
//! the leader busy, so that it gives further attempts to the worker.

use crate::attempts::statuses;
use anyhow::{Context as _, Result, bail, ensure};
use manes_engine::providers::host_providers;
use manes_format::record::RecordKind;
use manes_ledger::{EmbeddedLedger, Entry, LedgerOptions};
use manes_runtime::host::{Host, PreparedManifest, SubmissionReceipt};
use manes_runtime::manifest::Manifest;
use manes_runtime::workers::{Worker, WorkerEnd};
use manes_system::System;
use manes_tests::host::engine;
use manes_tests::running::WAIT_TIMEOUT;
use manes_tests::{RunningHost, TestHost, TestServer, view};
use serde_json::{Value, json};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream};
use tokio::sync::watch;

/// Number of attempts that are enough to occupy a host.
const ATTEMPTS_MAX: usize = 40;
/// Number of attempts of which at least one goes to a worker that is not leaving.
const ROUND: usize = 4;

/// A worker, with the switch that lets it leave.
fn worker() -> Result<(Arc<Worker>, watch::Sender<bool>)> {
    let (leave, leaving) = watch::channel(false);
    let providers = Arc::new(host_providers(engine()));
    let worker = Worker::new("worker".to_owned(), engine().clone(), providers, leaving)?;
    Ok((Arc::new(worker), leave))
}

fn streams() -> (DuplexStream, DuplexStream) {
    tokio::io::duplex(64 << 10)
}

fn host(server: &TestServer) -> TestHost {
    TestHost::script()
        .attempts(5)
        .limits("deadline_ms = 600000")
        .line("concurrency = 64")
        .line("hosts = \"all\"")
        .line("capabilities = [{ interface = \"fixture:echo/echo\", on-unknown = \"repeat\" }]")
        .http(&format!("GET {}/", server.authority()))
        .capability("echo", "echo")
        .http(&format!("GET {}/", server.authority()))
}

/// Submits events whose attempts wait for an answer, until the worker runs one of them.
async fn occupy(
    host: &RunningHost,
    worker: &Worker,
    server: &TestServer,
    script: &Value,
) -> Result<Vec<SubmissionReceipt>> {
    worker.read_deployments(host.host.ledger())?;
    let mut submitted = Vec::new();
    let end = tokio::time::Instant::now() + WAIT_TIMEOUT;
    while worker.started() == 0 {
        ensure!(
            tokio::time::Instant::now() < end,
            "the worker gets no attempts"
        );
        // The worker may still prepare the deployment. Until then, each event replaces the last one.
        if submitted.len() == ATTEMPTS_MAX
            && let Some(SubmissionReceipt { flow, .. }) = submitted.pop()
        {
            host.host.cancel(flow, "client/tests").await?;
        }
        let requests = server.requests().len();
        submitted.push(host.submit("a.do", script).await?);
        server.wait_for_requests(requests + 1).await?;
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    Ok(submitted)
}

#[tokio::test]
async fn attempts_of_a_worker_that_has_gone_continue_on_the_leader() -> Result<()> {
    let server = TestServer::start().await?;
    let host = host(&server).start_memory().await?;
    let (worker, _leave) = worker()?;
    let (near, far) = streams();
    let working = tokio::spawn({
        let worker = worker.clone();
        async move { worker.work(far).await }
    });
    let script = json!([
        ["random-u64"],
        ["fetch", server.url("/hang")],
        ["report", "a.reported"]
    ]);
    let test = async {
        let submitted = occupy(&host, &worker, &server, &script).await?;
        let last = submitted.last().context("an event")?.flow;
        host.wait_for_entry("request of the worker", |entry: &Entry| {
            entry.envelope.kind() == RecordKind::Intent
                && host.record(last).is_ok_and(|flow| {
                    flow.attempts
                        .iter()
                        .any(|attempt| !attempt.calls.is_empty())
                })
        })
        .await?;
        working.abort();
        host.wait_for_entry("resumed attempt", |entry: &Entry| {
            entry.envelope.kind() == RecordKind::Resumed
        })
        .await?;
        server.stop().await;
        for receipt in &submitted {
            let flow = host.wait_for_end(receipt).await?;
            ensure!(
                statuses(&flow) == [(1, "done")],
                "{}",
                view::describe(&flow)
            );
        }
        let verdicts = host.replay_all(last).await?;
        ensure!(verdicts.iter().all(|verdict| verdict.identical));
        Ok(())
    };
    let (led, tested) = tokio::join!(host.host.lead_worker(near), test);
    tested?;
    led?;
    host.stop().await?;
    Ok(())
}

#[tokio::test]
async fn a_worker_records_like_the_leader_and_ends_its_attempts_before_it_leaves() -> Result<()> {
    let server = TestServer::start().await?;
    let host = host(&server).start_memory().await?;
    let (worker, leave) = worker()?;
    let (near, far) = streams();
    let hanging = json!([["fetch", server.url("/hang")], ["report", "a.reported"]]);
    let test = async {
        let mut submitted = occupy(&host, &worker, &server, &hanging).await?;
        let before = worker.started();
        let flow = host
            .run(&json!([
                ["random-u64"],
                ["config", "missing"],
                ["out", "stderr", "write-and-flush", "said\n"],
                ["report", "a.reported"]
            ]))
            .await?;
        ensure!(
            worker.started() == before + 1,
            "the leader ran the attempt itself, although it was busy"
        );
        ensure!(
            statuses(&flow) == [(1, "done")],
            "{}",
            view::describe(&flow)
        );
        let verdicts = host.replay_all(flow.flow).await?;
        ensure!(verdicts.iter().all(|verdict| verdict.identical));
        leave.send_replace(true);
        // The leader may learn this only after it has given the worker some of the next events.
        let mut rounds = 0;
        loop {
            let started = worker.started();
            let requests = server.requests().len() + ROUND;
            for _ in 0..ROUND {
                submitted.push(host.submit("a.do", &hanging).await?);
            }
            server.wait_for_requests(requests).await?;
            if worker.started() == started {
                break;
            }
            rounds += 1;
            ensure!(rounds < 5, "a worker that is leaving gets attempts");
        }
        server.stop().await;
        for receipt in &submitted {
            host.wait_for_end(receipt).await?;
        }
        Ok(())
    };
    let (led, end, tested) = tokio::join!(host.host.lead_worker(near), worker.work(far), test);
    tested?;
    led?;
    ensure!(end == WorkerEnd::Left, "{end:?}");
    let resumed = |entry: &Entry| entry.envelope.kind() == RecordKind::Resumed;
    ensure!(
        !host.entries()?.iter().any(resumed),
        "an attempt was resumed"
    );
    host.stop().await?;
    Ok(())
}

/// Carries a connection, and breaks it before the first message of the leader for which `passes` is false.
async fn relay(
    leader: DuplexStream,
    worker: DuplexStream,
    passes: impl AsyncFn() -> Result<bool>,
) -> Result<()> {
    let ((mut from_leader, mut to_leader), (mut from_worker, mut to_worker)) =
        (tokio::io::split(leader), tokio::io::split(worker));
    let messages = async {
        loop {
            let length = from_leader.read_u32_le().await?;
            let mut message = vec![0; length as usize];
            from_leader.read_exact(&mut message).await?;
            if !passes().await? {
                return Ok(());
            }
            to_worker.write_u32_le(length).await?;
            to_worker.write_all(&message).await?;
        }
    };
    tokio::select! {
        ended = messages => ended,
        copied = tokio::io::copy(&mut from_worker, &mut to_leader) => Ok(copied.map(drop)?),
    }
}

/// Lets a worker work until the connection breaks.
async fn connect(
    host: &RunningHost,
    worker: &Arc<Worker>,
    passes: impl AsyncFn() -> Result<bool>,
) -> Result<()> {
    let ((leader, near), (far, own)) = (streams(), streams());
    let relayed = relay(near, far, passes);
    let (led, relayed, _) = tokio::join!(host.host.lead_worker(leader), relayed, worker.work(own));
    led?;
    relayed
}

#[tokio::test]
async fn a_worker_that_comes_back_begins_no_write_of_a_cancelled_flow() -> Result<()> {
    let (server, bank) = (TestServer::start().await?, TestServer::start().await?);
    let host = TestHost::script()
        .limits("deadline_ms = 600000")
        .line("concurrency = 64")
        .line("hosts = \"all\"")
        .http(&format!("GET {}/", server.authority()))
        .http(&format!("POST {}/", bank.authority()))
        .start_memory()
        .await?;
    let (worker, _leave) = worker()?;
    // The worker gets neither the confirmation of the payment's intent, nor the cancellation.
    let until_intent = async || {
        let is_payment = |entry: &Entry| {
            let rule = entry.envelope.rule.as_deref().unwrap_or_default();
            entry.envelope.kind() == RecordKind::Intent && rule.contains(&bank.authority())
        };
        let entries = host.entries()?;
        if !entries.iter().any(is_payment) {
            return Ok(true);
        }
        let is_event = |entry: &&Entry| entry.envelope.kind() == RecordKind::Event;
        let event = entries.iter().rfind(is_event).context("an event")?;
        let flow = event.envelope.flow.context("a flow")?;
        host.host.cancel(flow, "client/tests").await?;
        Ok(false)
    };
    let hanging = json!([["http", "GET", server.url("/hang")]]);
    // With these, also a leader with one core is busier than the worker.
    for requests in 1..=2 {
        host.submit("a.do", &hanging).await?;
        server.wait_for_requests(requests).await?;
    }
    let submit = async {
        occupy(&host, &worker, &server, &hanging).await?;
        let paying = json!([["http", "POST", bank.url("/echo")]]);
        anyhow::Ok(host.submit("a.do", &paying).await?)
    };
    let ((), payment) = tokio::try_join!(connect(&host, &worker, until_intent), submit)?;

    // After each message, the attempt has time to act on it.
    let slowly = async || {
        tokio::time::sleep(Duration::from_millis(200)).await;
        Ok(true)
    };
    let flow = tokio::select! {
        ended = connect(&host, &worker, slowly) => bail!("the connection has ended: {ended:?}"),
        flow = host.wait_for_end(&payment) => flow?,
    };
    ensure!(
        statuses(&flow) == [(1, "cancelled")],
        "{}",
        view::describe(&flow)
    );
    ensure!(bank.requests().is_empty(), "{:?}", bank.requests());
    server.stop().await;
    host.stop().await?;
    Ok(())
}

#[tokio::test]
async fn a_host_that_cannot_begin_its_takeover_still_ends_a_cancelled_attempt() -> Result<()> {
    let (server, folder) = (TestServer::start().await?, tempfile::tempdir()?);
    let old = host(&server).start_embedded(folder.path()).await?;
    let hanging = json!([["fetch", server.url("/hang")]]);
    let open = old.submit("a.do", &hanging).await?;
    let is_intent = |entry: &Entry| entry.envelope.kind() == RecordKind::Intent;
    old.wait_for_entry("request", is_intent).await?;
    old.host.leave().await?;

    let [ledger, home] = ["ledger", "home"].map(|name| folder.path().join(name));
    let ledger = EmbeddedLedger::open(&ledger, &home, System::real(), LedgerOptions::default())?;
    let manifest = Manifest::parse(&host(&server).manifest(), Path::new("/"));
    let new = Host::start_prepared(
        Arc::new(ledger),
        engine().clone(),
        System::real(),
        manifest.map_err(anyhow::Error::msg)?,
        PreparedManifest::default().with_takeover(true),
    )
    .await?;
    new.cancel(open.flow, "client/tests").await?;
    tokio::time::timeout(WAIT_TIMEOUT, new.flow_ended(&open)).await??;
    Ok(new.stop().await?)
}
