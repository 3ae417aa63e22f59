//! Exchanges events with other NATS programs, while this host leads a shared ledger.

mod answer;
mod delayed;
mod message;
pub(crate) mod requests;

use crate::cloud_events;
use delayed::DelayedThreads;
use manes_cluster::{IncomingEvent, ServerError, SharedLedger};
use manes_engine::content::event::Event;
use manes_format::ids::{hash, hex};
use manes_format::record::RecordKind;
use manes_runtime::host::{Host, HostError, Submission};
use message::{MessageEvent, PRINCIPAL};
use std::convert::Infallible;
use std::time::Duration;

/// Delay before a failed operation is repeated.
const RETRY: Duration = Duration::from_secs(1);
/// Number of records that are read at a time.
const WINDOW: usize = 256;

/// Exchanges events in both directions.
pub(crate) async fn exchange(shared: &SharedLedger, host: &Host) -> Infallible {
    let (never, _) = tokio::join!(
        repeat("receive events from NATS", || receive(shared, host)),
        repeat("publish events on NATS", || publish(shared, host)),
    );
    never
}

/// Repeats a task that fails. Logs only the first of several equal errors.
async fn repeat<F: Future<Output = Result<Infallible, ServerError>>>(
    what: &str,
    task: impl Fn() -> F,
) -> Infallible {
    let mut last = None;
    loop {
        let Err(error) = task().await;
        if last.as_ref() != Some(&error) {
            tracing::warn!("cannot {what}: {error}; the host retries");
        }
        last = Some(error);
        tokio::time::sleep(RETRY).await;
    }
}

/// Submits the messages of other programs as events.
async fn receive(shared: &SharedLedger, host: &Host) -> Result<Infallible, ServerError> {
    let mut incoming = shared.incoming_events().await?;
    let mut delayed = DelayedThreads::default();
    loop {
        submit(host, incoming.next().await?, &mut delayed).await;
    }
}

async fn submit(host: &Host, event: IncomingEvent, delayed: &mut DelayedThreads) {
    let content_type = event.content_type.clone();
    let MessageEvent {
        id,
        thread,
        content,
    } = MessageEvent::read(
        host,
        &event.topic,
        content_type,
        &event.headers,
        &event.data,
    );
    let submit = |id: &str, content| {
        host.submit(Submission {
            submitter: PRINCIPAL.to_owned(),
            id: id.to_owned(),
            topic: event.topic.clone(),
            content,
        })
    };
    if thread
        .as_ref()
        .is_some_and(|thread| !delayed.join(thread, &event.id))
    {
        return event.delay(RETRY).await;
    }
    let submitted = match id {
        None => submit(&event.id, content).await,
        Some(id) => {
            match submit(&id, content.clone()).await {
                // The sender has used an id for two different events, and neither may be lost.
                Err(HostError::Conflict { .. }) => {
                    let parts = [id.as_bytes(), event.topic.as_bytes(), &event.data];
                    submit(&hex(&hash("cloudevent", &parts)), content).await
                }
                submitted => submitted,
            }
        }
    };
    match submitted {
        Ok(_) => {}
        // These messages can never become events.
        Err(
            error @ (HostError::Topic { .. }
            | HostError::Name(_)
            | HostError::EventSize { .. }
            | HostError::Conflict { .. }),
        ) => {
            tracing::warn!(
                topic = event.topic,
                "discarding a message from NATS: {error}"
            );
        }
        Err(error) => {
            tracing::debug!(%error, "a message from NATS waits");
            return event.delay(RETRY).await;
        }
    }
    if let Some(thread) = &thread {
        delayed.leave(thread);
    }
    event.confirm().await;
}

/// Publishes the events of the ledger, beginning with the first unpublished one.
async fn publish(shared: &SharedLedger, host: &Host) -> Result<Infallible, ServerError> {
    let (outgoing, mut next) = shared.outgoing_events().await?;
    let ledger = host.ledger();
    let mut durable = ledger.durable();
    loop {
        // The result contains a lock that the ledger's writer needs. It ends here, before the server has to
        // answer.
        let grown = durable.wait_for(|durable| *durable > next).await.map(drop);
        if grown.is_err() {
            // The host is stopping.
            return std::future::pending().await;
        }
        let entries = ledger.read_durable(next, WINDOW);
        for entry in entries.map_err(ServerError::new)? {
            if entry.envelope.kind() == RecordKind::Event
                // The event may have been erased while the earlier ones were published.
                && let Some(entry) = ledger.read(entry.index, 1).map_err(ServerError::new)?.pop()
                && let Some(event) = entry
                    .body
                    .as_ref()
                    .and_then(|body| Event::from_record(&entry.envelope, body))
            {
                let id = event.key.to_string();
                let message = cloud_events::write(&event).into_bytes();
                outgoing
                    .publish(entry.index, &id, &event.topic, message)
                    .await?;
            }
            next = entry.index + 1;
        }
    }
}
