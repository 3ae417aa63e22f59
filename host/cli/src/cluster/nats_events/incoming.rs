//! Records the messages of other programs as events.
//!
//! The events get their positions one after the other, and their messages are confirmed later, when they are durable. A kill loses only
//! the end of the ledger, so the next leader continues in the same order.

use super::RETRY;
use super::delayed::DelayedThreads;
use super::message::{MessageEvent, PRINCIPAL};
use super::partitions::{self, Move};
use manes_cluster::{IncomingEvent, ServerError, SharedLedger};
use manes_format::ids::{hash, hex};
use manes_runtime::host::{Host, HostError, Submission};
use std::convert::Infallible;
use tokio::sync::mpsc;

/// Maximum number of messages that wait until their events are durable.
const UNCONFIRMED_MAX: usize = 512;

/// The answer to a message.
enum Reply {
    /// It is confirmed when this number of records is durable.
    Confirm(u64),
    /// The server has to deliver it again.
    Delay,
}

/// Submits the messages of other programs as events.
pub(super) async fn receive(shared: &SharedLedger, host: &Host) -> Result<Infallible, ServerError> {
    let mut incoming = shared.incoming_events().await?;
    let (unconfirmed, recorded) = mpsc::channel(UNCONFIRMED_MAX);
    let (own, (foreign, moves)) = (partitions::own(host), mpsc::channel(UNCONFIRMED_MAX));
    let recording = async move {
        let mut delayed = DelayedThreads::default();
        loop {
            let event = incoming.next().await?;
            let content_type = event.content_type.clone();
            let message = MessageEvent::read(
                host,
                &event.topic,
                content_type,
                &event.headers,
                &event.data,
            );
            if let Some(home) = partitions::other_home(own, &message) {
                let user = message.user().unwrap_or_default().to_owned();
                drop(foreign.send(Move { event, user, home }).await);
                continue;
            }
            match record(host, &event, message, &mut delayed).await? {
                Reply::Confirm(records) => drop(unconfirmed.send((records, event)).await),
                Reply::Delay => event.delay(RETRY).await,
            }
        }
    };
    let moving = partitions::move_messages(shared, own, moves);
    tokio::join!(recording, confirm(host, recorded), moving).0
}

async fn confirm(host: &Host, mut recorded: mpsc::Receiver<(u64, IncomingEvent)>) {
    let mut durable = host.ledger().durable();
    while let Some((records, event)) = recorded.recv().await {
        if durable
            .wait_for(|durable| *durable >= records)
            .await
            .is_ok()
        {
            event.confirm().await;
        }
    }
}

async fn record(
    host: &Host,
    event: &IncomingEvent,
    message: MessageEvent,
    delayed: &mut DelayedThreads,
) -> Result<Reply, ServerError> {
    let MessageEvent {
        id,
        thread,
        content,
    } = message;
    if let Some(thread) = &thread
        && !delayed.join(thread, &event.id)?
    {
        return Ok(Reply::Delay);
    }
    let submission = |id: &str| Submission {
        submitter: PRINCIPAL.to_owned(),
        id: id.to_owned(),
        topic: event.topic.clone(),
        content: content.clone(),
    };
    let mut submitted = submit(host, submission(id.as_ref().unwrap_or(&event.id))).await;
    // The sender has used an id for two different events, and neither may be lost.
    if let (Some(id), Err(HostError::Conflict { .. })) = (&id, &submitted) {
        let parts = [id.as_bytes(), event.topic.as_bytes(), &event.data];
        submitted = submit(host, submission(&hex(&hash("cloudevent", &parts)))).await;
    }
    let records = match submitted {
        Ok(records) => records,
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
            0
        }
        Err(error) => {
            tracing::debug!(%error, "a message from NATS waits");
            return Ok(Reply::Delay);
        }
    };
    if let Some(thread) = &thread {
        delayed.leave(thread);
    }
    Ok(Reply::Confirm(records))
}

/// Returns when no later event can overtake this one. The result is the number of this host's records that must be durable before the
/// message is confirmed.
async fn submit(host: &Host, submission: Submission) -> Result<u64, HostError> {
    host.submit_in_order(submission).await
}
