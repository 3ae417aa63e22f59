//! Exchanges events with other NATS programs, while this host writes the ledger.

mod answer;
mod cloud_events;
mod delayed;
mod duty;
mod gathering;
mod incoming;
mod known;
mod losses;
mod message;
mod order;
mod outgoing;
mod partitions;
mod refused;
pub mod requests;
pub mod sections;
mod sink;
mod source;
mod stored;

use incoming::receive;
use manes_cluster::{LastRestore, Problem, ServerError, SharedLedger};
use manes_runtime::host::Host;
use manes_runtime::manifest::Manifest;
use std::convert::Infallible;
use std::time::Duration;

/// Delay before a failed operation is repeated.
const RETRY: Duration = Duration::from_secs(1);
/// The time without a failure after which a task counts as working again.
const RECOVERED_AFTER: Duration = Duration::from_secs(8);
/// Time between two looks at the manifest.
const LOOK: Duration = Duration::from_millis(200);
/// Number of records that are read at a time.
const WINDOW: usize = 256;

async fn last_restore(host: &Host) -> Result<LastRestore, ServerError> {
    let record = host.restored_at().await.map_err(ServerError::new)?;
    if record == 0 {
        return Ok(LastRestore::default());
    }
    let entry = host
        .ledger()
        .read(record, 1)
        .map_err(ServerError::new)?
        .pop();
    let time_ns = entry.map_or(0, |entry| entry.envelope.time_ns);
    Ok(LastRestore { record, time_ns })
}

/// Exchanges events in both directions, on the subjects of a shared ledger.
pub async fn exchange(shared: &SharedLedger, host: &Host) -> Infallible {
    let report = |kind| {
        move |why| {
            shared.set_problem(kind, why);
        }
    };
    let publishing = following(
        host,
        |manifest| manifest.nats.out_batch,
        |batch| {
            let batch = batch.map(|events| events as usize);
            repeat(
                report(Problem::Outgoing),
                "publish events on NATS",
                move || outgoing::publish_all(shared, host, batch),
            )
        },
    );
    let receiving = repeat(
        report(Problem::Incoming),
        "receive events from NATS",
        || receive(shared, host, report(Problem::Incoming)),
    );
    tokio::join!(receiving, publishing).0
}

/// Runs a task with a part of the manifest, and starts it again when that part changes.
async fn following<T: PartialEq + Clone, F: Future<Output = Infallible>>(
    host: &Host,
    part: impl Fn(&Manifest) -> T,
    mut task: impl FnMut(T) -> F,
) -> Infallible {
    loop {
        let used = part(&host.manifest());
        let changed = async {
            while part(&host.manifest()) == used {
                tokio::time::sleep(LOOK).await;
            }
        };
        tokio::select! {
            () = changed => {}
            never = task(used.clone()) => return never,
        }
    }
}

/// Repeats a task that fails. Logs only the first of several equal errors.
async fn repeat<F: Future<Output = Result<Infallible, ServerError>>>(
    report: impl Fn(Option<String>),
    what: &str,
    task: impl Fn() -> F,
) -> Infallible {
    let mut last = None;
    loop {
        let recovering = async {
            tokio::time::sleep(RECOVERED_AFTER).await;
            report(None);
            std::future::pending().await
        };
        let Err(error) = tokio::select! {
            failed = task() => failed,
            never = recovering => never,
        };
        report(Some(format!("cannot {what}: {error}")));
        if last.as_ref() != Some(&error) {
            tracing::warn!("cannot {what}: {error}; the host retries");
        }
        last = Some(error);
        tokio::time::sleep(RETRY).await;
    }
}
