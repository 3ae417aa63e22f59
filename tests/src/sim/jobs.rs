//! The work of a simulated host, and the clients that submit it.

use super::machine::{CutPoint, Machine};
use crate::Seed;
use anyhow::{Context as _, Result, anyhow, bail};
use manes_engine::content::event::{EventContent, EventData};
use manes_format::ids::EventKey;
use manes_ledger::{KeyChange, LedgerError};
use manes_runtime::host::{Host, HostError, Submission};
use parking_lot::Mutex;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// The timeout for a flow, in simulated time. No flow takes longer, even with retries and with
/// delays that a clock set back has prolonged.
const GUARD: Duration = Duration::from_secs(3 * 3_600);

/// An event of the workload.
#[derive(Debug, Clone)]
pub(super) struct Job {
    pub(super) id: String,
    pub(super) script: Value,
    /// The number of events on `a.out` that the flow makes visible.
    pub(super) outs: usize,
    /// The requests that the flow needs, as `METHOD path`.
    pub(super) requests: Vec<String>,
}

/// The confirmations that clients have received.
#[derive(Debug, Default)]
pub(super) struct ClientKnowledge {
    pub(super) acked: BTreeSet<String>,
    pub(super) ended: BTreeSet<String>,
    /// The jobs whose flows may have been cancelled.
    pub(super) cancelled: BTreeSet<String>,
    /// The size of the largest checkpoint that a client has received, in blocks.
    pub(super) head: u64,
}

/// Makes two to five jobs. Their scripts are chosen at random: with requests, delays, retries,
/// traps, follow-up events or large output.
pub(super) fn jobs(seed: &mut Seed) -> Vec<Job> {
    let count = 2 + seed.below(4);
    (0..count)
        .map(|number| {
            let url = |method: &str, name: &str| (method.to_owned(), format!("/{number}/{name}"));
            let put = url("PUT", "put");
            let post = url("POST", "post");
            let other = url("PUT", "other");
            let must = |(method, path): &(String, String)| {
                json!(["must", ["http", method, format!("http://127.0.0.1:8080{path}")]])
            };
            let emit = json!(["emit", "a.out", format!("out {number}")]);
            let line = |(method, path): &(String, String)| format!("{method} {path}");
            let (script, outs, requests) = match seed.below(7) {
                0 => (json!([must(&put), emit]), 1, vec![line(&put)]),
                1 => (json!([["random-u64"], must(&post), emit]), 1, vec![line(&post)]),
                2 => (
                    json!([must(&put), ["emit-scripts", "a.more", [[must(&other), emit], [emit]]]]),
                    2,
                    vec![line(&put), line(&other)],
                ),
                3 => (
                    json!([["emit", "a.more", json!([must(&put), emit]).to_string(), { "delay": 300 }]]),
                    1,
                    vec![line(&put)],
                ),
                4 => (
                    json!([must(&put), ["while-attempt", 1, ["retry", "once"]], must(&other), emit]),
                    1,
                    vec![line(&put), line(&other)],
                ),
                5 => {
                    let large = json!(["emit", "a.out", format!("large {number}"), { "size": 10_000 }]);
                    (json!([["now"], ["say", 70_000 + number], large]), 1, Vec::new())
                }
                _ => (
                    json!([must(&put), ["sleep", 20], must(&other), ["while-attempt", 1, ["trap"]], emit]),
                    1,
                    vec![line(&put), line(&other)],
                ),
            };
            Job { id: format!("job-{number}"), script, outs, requests }
        })
        .collect()
}

/// Returns true for the errors that a client may get from a host whose disk fails or is full. The
/// client submits its event again in the next life.
pub(super) fn is_passing(error: &HostError) -> bool {
    matches!(
        error,
        HostError::Stopped
            | HostError::Ledger(
                LedgerError::NoSpace { .. } | LedgerError::Poisoned { .. } | LedgerError::Closed
            )
    )
}

/// Returns true if the error comes from the simulated failure of the disk.
pub(super) fn is_failing(error: &anyhow::Error) -> bool {
    error.chain().any(|cause| {
        cause.downcast_ref::<HostError>().is_some_and(is_passing)
            || cause.to_string().contains("os error 5")
    })
}

/// Returns true if the host could not start or stop because the disk was full.
pub(super) fn is_full(error: &anyhow::Error) -> bool {
    let no_room = |cause: &(dyn std::error::Error + 'static)| {
        matches!(cause.downcast_ref(), Some(LedgerError::NoSpace { .. }))
            || matches!(
                cause.downcast_ref(),
                Some(HostError::Ledger(LedgerError::NoSpace { .. }))
            )
            || cause
                .downcast_ref::<std::io::Error>()
                .is_some_and(|e| e.kind() == std::io::ErrorKind::StorageFull)
    };
    error.chain().any(no_room)
}

/// Submits an event, with retries while the disk is full, and waits for the end of its flow.
pub(super) async fn client(
    host: Arc<Host>,
    job: Job,
    clients: Arc<Mutex<ClientKnowledge>>,
    machine: Machine,
    delay: Duration,
) -> Result<()> {
    tokio::time::sleep(delay).await;
    let submitted = loop {
        let content = EventContent {
            content_type: "application/json".into(),
            data: EventData::Text(job.script.to_string()),
            extensions: BTreeMap::new(),
        };
        let submission = Submission {
            submitter: "client/sim".into(),
            id: job.id.clone(),
            topic: "a.do".to_owned(),
            content,
        };
        match host.submit(submission).await {
            Ok(submitted) => break submitted,
            Err(HostError::Ledger(LedgerError::NoSpace { .. })) => {
                tokio::time::sleep(Duration::from_secs(1)).await
            }
            Err(error) if is_passing(&error) => return Err(error.into()),
            Err(error) => bail!("{} was refused: {error}", job.id),
        }
    };
    clients.lock().acked.insert(job.id.clone());
    machine.visit_or_hang(CutPoint::AckAfter).await;
    let ended = tokio::time::timeout(GUARD, host.flow_ended(&submitted)).await;
    ended.map_err(|_| anyhow!("the flow of {} does not end", job.id))??;
    clients.lock().ended.insert(job.id);
    Ok(())
}

/// Requests one checkpoint. In some lives it first cancels the flow of a job and rotates the host's
/// key.
pub(super) async fn keeper(
    host: Arc<Host>,
    clients: Arc<Mutex<ClientKnowledge>>,
    rotates: bool,
    cancels: Option<String>,
    delay_ms: u64,
) -> Result<()> {
    tokio::time::sleep(Duration::from_millis(delay_ms)).await;
    let ledger = host.ledger().clone();
    if let Some(id) = cancels {
        let flow = EventKey::external(&ledger.id(), "client/sim", "client/sim", &id).flow();
        clients.lock().cancelled.insert(id);
        match host.cancel(flow, "client/sim").await {
            // The flow has ended already, or its event was not submitted yet.
            Ok(()) | Err(HostError::Ended { .. }) => {}
            Err(error) if is_passing(&error) => return Ok(()),
            Err(error) => bail!("cannot cancel a flow: {error}"),
        }
    }
    if rotates {
        match ledger
            .change_keys(KeyChange::Rotate { keep_old: false })
            .await
        {
            Err(LedgerError::Keys { why }) => bail!("cannot rotate the key: {why}"),
            // Errors of a failing or full disk are expected here.
            _changed => {}
        }
    }
    let Ok(note) = ledger.checkpoint().await else {
        return Ok(());
    };
    let size: u64 = note
        .lines()
        .nth(1)
        .and_then(|line| line.parse().ok())
        .context("the checkpoint has no size")?;
    let mut clients = clients.lock();
    clients.head = clients.head.max(size);
    Ok(())
}
