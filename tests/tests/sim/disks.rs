//! Goal: a failing disk stops the host with an error that names the cause. On a full disk the host
//! refuses new events, keeps the current work, and resumes it as soon as there is space.

use anyhow::{Result, ensure};
use bytes::Bytes;
use http_body_util::BodyExt as _;
use manes_engine::content::event::{EventContent, EventData};
use manes_ledger::{Ledger, LedgerError, RollbackPolicy};
use manes_runtime::host::{Host, HostError, Submission, SubmissionReceipt};
use manes_runtime::query;
use manes_server::{LedgerFolders, authenticated_as, host_api};
use manes_tests::Seed;
use manes_tests::sim::{Machine, SimDisk, SimNet, boot, open, system};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

const BEGIN_NS: u64 = 1_767_225_600_000_000_000;

/// Runs `work` on a simulated machine. Its clock advances only when all tasks wait.
fn on_a_machine<F: Future<Output = Result<()>>>(
    work: impl FnOnce(Machine, SimDisk, SimNet) -> F,
) -> Result<()> {
    let machine = Machine::default();
    let disk = SimDisk::new(machine.clone());
    let network = SimNet::reliable(machine.clone());
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build()?;
    runtime.block_on(work(machine, disk, network))
}

async fn start(
    machine: &Machine,
    disk: &SimDisk,
    network: &SimNet,
) -> Result<(Arc<Host>, Arc<dyn Ledger>)> {
    boot(machine, disk, system(network, BEGIN_NS, Seed::new(3))).await
}

async fn submit(host: &Host, id: usize) -> Result<SubmissionReceipt, HostError> {
    let url = format!("http://127.0.0.1:8080/{id}");
    let script: Value = json!([["http", "PUT", url], ["emit", "a.out", "done"]]);
    let data = EventData::Text(script.to_string());
    let content = EventContent {
        content_type: "application/json".into(),
        data,
        extensions: BTreeMap::new(),
    };
    let submission = Submission {
        submitter: "client/tests".to_owned(),
        id: id.to_string(),
        topic: "a.do".to_owned(),
        content,
    };
    host.submit(submission).await
}

/// Fills the disk, then submits an event every 10 milliseconds until the host refuses one.
async fn fill(host: &Host, disk: &SimDisk) -> Result<Vec<SubmissionReceipt>> {
    disk.fill(true);
    let mut submitted = Vec::new();
    for id in 0..1_000 {
        tokio::time::sleep(Duration::from_millis(10)).await;
        match submit(host, id).await {
            Ok(taken) => submitted.push(taken),
            Err(error @ HostError::Ledger(LedgerError::NoSpace { .. })) => {
                ensure!(error.to_string().contains("free some"), "{error}");
                return Ok(submitted);
            }
            Err(error) => return Err(error.into()),
        }
    }
    anyhow::bail!("the host accepted a thousand events on a full disk")
}

#[test]
fn a_full_disk_refuses_new_events_and_the_host_resumes_when_there_is_space() -> Result<()> {
    resumes_after(Duration::from_secs(40))
}

#[test]
fn a_host_resumes_after_an_hour_on_a_full_disk() -> Result<()> {
    resumes_after(Duration::from_secs(3_600))
}

fn resumes_after(full_for: Duration) -> Result<()> {
    on_a_machine(async |machine, disk, network| {
        let (host, ledger) = start(&machine, &disk, &network).await?;
        let submitted = fill(&host, &disk).await?;
        // Longer than any deadline, but waiting for space does not count against the agents.
        tokio::time::sleep(full_for).await;
        ensure!(
            ledger.is_stuck() && !submitted.is_empty(),
            "no work waits for space"
        );
        let refused = submit(&host, 5_000).await;
        ensure!(
            matches!(refused, Err(HostError::Ledger(LedgerError::NoSpace { .. }))),
            "{refused:?}"
        );
        ensure!(!ledger.read(0, 10)?.is_empty(), "the ledger cannot be read");
        ensure!(
            host.agents().await?.len() == 2,
            "the agents cannot be listed"
        );
        disk.fill(false);
        for flow in &submitted {
            host.flow_ended(flow).await?;
        }
        let flows = query::flows(&ledger)?;
        ensure!(
            flows.len() == submitted.len() && flows.iter().all(|flow| flow.status == "done"),
            "{flows:?}"
        );
        ensure!(query::dead(&ledger)?.is_empty() && !ledger.is_stuck());
        ensure!(
            network.effects().len() == submitted.len(),
            "a request was repeated or never sent"
        );
        submit(&host, 5_000).await?;
        Ok(host.stop().await?)
    })
}

#[test]
fn a_host_stops_on_a_full_disk_and_the_next_one_finishes_the_work() -> Result<()> {
    on_a_machine(async |machine, disk, network| {
        let (host, ledger) = start(&machine, &disk, &network).await?;
        let submitted = fill(&host, &disk).await?;
        while !ledger.is_stuck() {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        let stopped = tokio::time::timeout(Duration::from_secs(60), host.stop()).await;
        // There may be no space for the last checkpoint either. The host then stops with an error,
        // but it must not wait for space.
        ensure!(stopped.is_ok(), "the host does not stop on a full disk");
        drop((host, ledger));
        disk.fill(false);
        let (host, ledger) = start(&machine, &disk, &network).await?;
        for flow in &submitted {
            host.flow_ended(flow).await?;
        }
        let flows = query::flows(&ledger)?;
        ensure!(flows.iter().all(|flow| flow.status == "done"), "{flows:?}");
        Ok(host.stop().await?)
    })
}

#[test]
fn a_full_disk_answers_507_with_the_cure_and_the_sender_can_retry() -> Result<()> {
    on_a_machine(async |machine, disk, network| {
        let (host, _) = start(&machine, &disk, &network).await?;
        let folders = LedgerFolders {
            ledger: "/data/ledger".into(),
            home: "/home".into(),
        };
        let api = host_api(host.clone(), folders).layer(authenticated_as("client/tests"));
        // The event is larger than the space that the ledger has reserved.
        let script = format!("[{}]", " ".repeat(50_000));
        let event = Bytes::from(json!({ "topic": "a.do", "data": script }).to_string());
        for (is_full, status) in [(true, 507), (false, 201)] {
            disk.fill(is_full);
            let request = http::Request::post("/v1/events")
                .header("idempotency-key", "order")
                .body(event.clone())?;
            let answer = manes_server::call(&api, request).await;
            let found = answer.status().as_u16();
            let body = answer.into_body().collect().await?.to_bytes();
            let body: Value = serde_json::from_slice(&body)?;
            let names_cure = body["code"] == "full" && body.to_string().contains("manes compact");
            ensure!(found == status && names_cure == is_full, "{found} {body}");
        }
        Ok(host.stop().await?)
    })
}

#[test]
fn a_failing_disk_stops_the_host_with_an_error() -> Result<()> {
    on_a_machine(async |machine, disk, network| {
        let (host, ledger) = start(&machine, &disk, &network).await?;
        let kept = submit(&host, 0).await?;
        host.flow_ended(&kept).await?;
        disk.fail_in(0);
        let refused = submit(&host, 1).await;
        let Err(HostError::Ledger(LedgerError::Poisoned { why })) = refused else {
            anyhow::bail!("{refused:?}")
        };
        ensure!(
            why.contains(".seg") && why.contains("Input/output error"),
            "{why}"
        );
        while !host.has_failed() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        ensure!(
            submit(&host, 2).await.is_err(),
            "the host accepts events after the failure"
        );
        let last_error = host
            .stop()
            .await
            .err()
            .map(|error| error.to_string())
            .unwrap_or_default();
        ensure!(
            last_error.contains(".seg") && last_error.contains("Input/output error"),
            "{last_error}"
        );
        ensure!(!ledger.read(0, 10)?.is_empty(), "the ledger cannot be read");
        drop((host, ledger));
        // The host does not use a failed disk again. The next start checks the data.
        disk.kill();
        let (host, ledger) = start(&machine, &disk, &network).await?;
        ensure!(
            query::flows(&ledger)?
                .iter()
                .any(|flow| flow.flow == kept.flow && flow.status == "done")
        );
        let resubmitted = submit(&host, 1).await?;
        host.flow_ended(&resubmitted).await?;
        Ok(host.stop().await?)
    })
}

#[test]
fn a_restored_copy_is_durable_before_anything_is_acknowledged() -> Result<()> {
    for seed in 0..40 {
        on_a_machine(async |machine, disk, network| {
            let (host, ledger) = start(&machine, &disk, &network).await?;
            for id in 0..4 {
                host.flow_ended(&submit(&host, id).await?).await?;
            }
            host.stop().await?;
            drop((host, ledger));
            disk.kill_and_restore_folder();
            // `manes restore` opens the ledger in the same way.
            let restored = open(
                &disk,
                system(&network, BEGIN_NS, Seed::new(4)),
                RollbackPolicy::AllowOlder,
            )?;
            restored.close().await?;
            drop(restored);
            machine.cut();
            disk.cut(&mut Seed::new(seed));
            machine.start(None);
            let (host, ledger) = start(&machine, &disk, &network).await?;
            let flows = query::flows(&ledger)?;
            ensure!(
                flows.len() == 4 && flows.iter().all(|flow| flow.status == "done"),
                "seed {seed}: {flows:?}"
            );
            Ok(host.stop().await?)
        })?;
    }
    Ok(())
}
