//! Exchanges events with other NATS programs, while this host leads a shared ledger.

mod answer;
mod delayed;
mod incoming;
mod message;
mod order;
mod partitions;
mod refused;
pub(crate) mod requests;

use crate::cluster::cloud_events;
use incoming::receive;
use manes_cluster::{OutgoingEvents, Problem, ServerError, SharedLedger};
use manes_engine::content::event::Event;
use manes_format::record::RecordKind;
use manes_ledger::Ledger;
use manes_runtime::host::Host;
use std::convert::Infallible;
use std::time::Duration;

/// Delay before a failed operation is repeated.
const RETRY: Duration = Duration::from_secs(1);
/// The time without a failure after which a task counts as working again.
const RECOVERED_AFTER: Duration = Duration::from_secs(8);
/// Number of records that are read at a time.
const WINDOW: usize = 256;

/// Exchanges events in both directions.
pub(crate) async fn exchange(shared: &SharedLedger, host: &Host) -> Infallible {
    let (never, _) = tokio::join!(
        repeat(
            shared,
            Problem::Incoming,
            "receive events from NATS",
            || receive(shared, host)
        ),
        repeat(shared, Problem::Outgoing, "publish events on NATS", || {
            publish(shared, host)
        }),
    );
    never
}

/// Repeats a task that fails. Logs only the first of several equal errors.
async fn repeat<F: Future<Output = Result<Infallible, ServerError>>>(
    shared: &SharedLedger,
    kind: Problem,
    what: &str,
    task: impl Fn() -> F,
) -> Infallible {
    let mut last = None;
    loop {
        let recovering = async {
            tokio::time::sleep(RECOVERED_AFTER).await;
            shared.set_problem(kind, None);
            std::future::pending().await
        };
        let Err(error) = tokio::select! {
            failed = task() => failed,
            never = recovering => never,
        };
        shared.set_problem(kind, Some(format!("cannot {what}: {error}")));
        if last.as_ref() != Some(&error) {
            tracing::warn!("cannot {what}: {error}; the host retries");
        }
        last = Some(error);
        tokio::time::sleep(RETRY).await;
    }
}

/// Publishes the events of the ledger, beginning with the first unpublished one.
async fn publish(shared: &SharedLedger, host: &Host) -> Result<Infallible, ServerError> {
    let ledger = host.ledger();
    let (mut outgoing, mut next) = shared.outgoing_events(&**ledger).await?;
    let mut durable = ledger.durable();
    loop {
        // The result contains a lock that the ledger's writer needs. It ends here, before the server has to
        // answer.
        let grown = durable.wait_for(|durable| *durable > next).await.map(drop);
        if grown.is_err() {
            // The host is stopping.
            return std::future::pending().await;
        }
        let sent = send_batch(&**ledger, &mut outgoing, next).await?;
        next = outgoing.finish_batch().await?.unwrap_or(sent);
    }
}

/// Sends the events from the record `next` on, until the batch is full or no durable one is left. Returns the record after them.
async fn send_batch(
    ledger: &dyn Ledger,
    outgoing: &mut OutgoingEvents,
    mut next: u64,
) -> Result<u64, ServerError> {
    loop {
        let entries = ledger
            .read_durable(next, WINDOW)
            .map_err(ServerError::new)?;
        if entries.is_empty() {
            return Ok(next);
        }
        for entry in entries {
            next = entry.index + 1;
            if entry.envelope.kind() == RecordKind::Event
                // The event may have been erased while the earlier ones were sent.
                && let Some(entry) = ledger.read(entry.index, 1).map_err(ServerError::new)?.pop()
                && let Some(event) = entry
                    .body
                    .as_ref()
                    .and_then(|body| Event::from_record(&entry.envelope, body))
            {
                let id = event.key.to_string();
                let message = cloud_events::write(&event).into_bytes();
                outgoing
                    .send(entry.index, &id, &event.topic, message)
                    .await?;
                if outgoing.is_batch_full() {
                    return Ok(next);
                }
            }
        }
        // This task also receives messages and signals.
        tokio::task::yield_now().await;
    }
}
