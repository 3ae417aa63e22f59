//! Records the messages of other programs as events.
//!
//! The events get their positions one after the other, and their messages are confirmed later, when they are durable. A kill loses only
//! the end of the ledger, so the next leader continues in the same order.

use super::RETRY;
use super::cloud_events;
use super::delayed::DelayedThreads;
use super::gathering::GATHER_MAX;
use super::message::{MessageEvent, PRINCIPAL, fingerprint, submitter};
use super::partitions::{self, Move};
use super::refused;
use super::source::Source;
use manes_cluster::{IncomingEvent, IncomingEvents, ServerError, SharedLedger, StreamLook};
use manes_engine::content::event::{EventContent, REREAD, USER};
use manes_format::ids::{hash, hex};
use manes_policy::topic::Topic;
use manes_runtime::host::{Host, HostError, Submission};
use manes_runtime::manifest::NatsInput;
use std::convert::Infallible;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout_at};

/// Maximum number of messages that wait until their events are durable.
const UNCONFIRMED_MAX: usize = 512;
/// The time after which a message that no stream keeps tries a full queue again.
const QUEUE_WAIT: Duration = Duration::from_millis(20);
/// The time between two looks for messages that have left their stream.
const REVIEW_EVERY: Duration = Duration::from_secs(3);
/// A position that only passes the messages of other subjects is written after this many looks.
const REVIEWS_PER_NOTE: u64 = 100;
const ERASED: &str = "an earlier event had the same id, and its content is erased, so this message may repeat it; if it does not, send it with a new id";

/// The answer to a message.
enum Reply {
    /// It is confirmed when this number of records is durable.
    Confirm(u64),
    /// The server has to deliver it again.
    Delay,
}

/// The subjects from which messages come.
#[derive(Clone, Copy)]
pub(super) enum Origin<'a> {
    /// `manes.NAME.in`.
    Ledger(&'a SharedLedger),
    /// Those of `[nats.in.NAME]`.
    Section(&'a str, &'a NatsInput),
}

/// Submits the messages on `manes.NAME.in` as events.
pub(super) async fn receive(
    shared: &SharedLedger,
    host: &Host,
    report: impl Fn(Option<String>),
) -> Result<Infallible, ServerError> {
    let source = Box::pin(Source::of_ledger(host, shared)).await?;
    receive_from(
        host,
        shared.incoming_events().await?,
        Origin::Ledger(shared),
        Some(&source),
        report,
    )
    .await
}

/// `report` gets the problems that do not end the connection.
pub(super) async fn receive_from(
    host: &Host,
    mut incoming: IncomingEvents,
    origin: Origin<'_>,
    source: Option<&Source<'_>>,
    report: impl Fn(Option<String>),
) -> Result<Infallible, ServerError> {
    let (unconfirmed, recorded) = mpsc::channel(UNCONFIRMED_MAX);
    let (own, (foreign, moves)) = (partitions::own(host), mpsc::channel(UNCONFIRMED_MAX));
    let (submitter, input) = match origin {
        Origin::Ledger(_) => (PRINCIPAL.to_owned(), None),
        Origin::Section(name, input) => (submitter(name), Some(input)),
    };
    let (moved, unconfirmed_max) = (unconfirmed.clone(), incoming.unconfirmed_max());
    let recording = async move {
        let mut delayed = DelayedThreads::default();
        loop {
            let mut event = incoming.next().await?;
            let is_reread = source.is_some_and(|source| source.deliver(&event));
            if event.is_marker() {
                source.iter().for_each(|source| source.settle(&event));
                drop(unconfirmed.send((0, event)).await);
                continue;
            }
            let message = read(host, &mut event, input);
            // No other partition could do more with a message that is no event.
            let is_valid = event.unreadable.is_none();
            if let Some(home) = partitions::other_home(own, &message).filter(|_| is_valid) {
                let next = Move {
                    event,
                    message,
                    home,
                };
                drop(foreign.send(next).await);
                continue;
            }
            loop {
                match record(
                    host,
                    &submitter,
                    (&event, is_reread),
                    &message,
                    &mut delayed,
                )
                .await?
                {
                    Reply::Confirm(records) => {
                        source.iter().for_each(|source| source.settle(&event));
                        break drop(unconfirmed.send((records, event)).await);
                    }
                    Reply::Delay if event.is_stored() => break event.delay(RETRY).await,
                    Reply::Delay => tokio::time::sleep(QUEUE_WAIT).await,
                }
            }
        }
    };
    let moving = async move {
        if let (Origin::Ledger(shared), Some(source)) = (origin, source) {
            partitions::move_messages(shared, host, source, moves, moved).await;
        }
    };
    let watching = async move {
        match source {
            Some(source) => source.watch(report).await,
            None => std::future::pending().await,
        }
    };
    let confirming = async move {
        tokio::select! {
            () = confirm(host, recorded, source, unconfirmed_max) => {}
            never = watching => match never {},
        }
    };
    tokio::join!(recording, Box::pin(confirming), moving).0
}

/// The event in a message. If it cannot be one, `unreadable` says why.
fn read(host: &Host, event: &mut IncomingEvent, input: Option<&NatsInput>) -> MessageEvent {
    if let Some(why) = cloud_events::fault(&event.headers) {
        event.unreadable.get_or_insert(why);
    }
    if let Some(topic) = input.and_then(|input| input.topic.as_ref()) {
        event.topic = topic.to_string();
    }
    let content_type = event.content_type.clone();
    let mut message = MessageEvent::read(
        host,
        &event.topic,
        content_type,
        &event.headers,
        &event.data,
    );
    if let Some(Err(why)) = input.map(|input| message.restrict(host, event, input)) {
        event.unreadable.get_or_insert(why);
    }
    if let Err(error) = event.topic.parse::<Topic>() {
        let (topic, why) = (event.topic.clone(), error.to_string());
        let refusal = HostError::Topic { topic, why };
        event.unreadable.get_or_insert(refusal.to_string());
    }
    message
}

async fn confirm(
    host: &Host,
    mut recorded: mpsc::Receiver<(u64, IncomingEvent)>,
    source: Option<&Source<'_>>,
    unconfirmed_max: usize,
) {
    let mut durable = host.ledger().durable();
    // The confirmations go on while the server is slow to answer a look.
    let (mut looking, mut reviewed) = (Box::pin(look_after(source, Duration::ZERO)), 0_u64);
    loop {
        let mut batch = Vec::new();
        let (is_review, look) = tokio::select! {
            _ = recorded.recv_many(&mut batch, UNCONFIRMED_MAX) => (false, None),
            look = &mut looking => (true, look),
        };
        if batch.is_empty() && !is_review {
            return;
        }
        if !is_review && let Some(source) = source {
            gather(source, unconfirmed_max, &mut recorded, &mut batch).await;
        }
        let noted = match source {
            Some(source) if is_review => {
                reviewed += 1;
                looking.set(look_after(Some(source), REVIEW_EVERY));
                source
                    .review(look, reviewed.is_multiple_of(REVIEWS_PER_NOTE))
                    .await
            }
            Some(source) => source.note().await,
            None => Ok(()),
        };
        if let Err(error) = noted {
            // The server delivers the messages again, and the source reports a failure that lasts.
            tracing::debug!(%error, "cannot record the position in a stream");
            continue;
        }
        for (records, event) in batch {
            if durable
                .wait_for(|durable| *durable >= records)
                .await
                .is_ok()
            {
                event.confirm().await;
            }
        }
    }
}

/// Adds the messages of the next moment to `batch`, for as long as that holds up no other message.
async fn gather(
    source: &Source<'_>,
    unconfirmed_max: usize,
    recorded: &mut mpsc::Receiver<(u64, IncomingEvent)>,
    batch: &mut Vec<(u64, IncomingEvent)>,
) {
    let (window, end) = (source.window(unconfirmed_max), Instant::now() + GATHER_MAX);
    loop {
        let bytes: usize = batch.iter().map(|(_, event)| event.bytes()).sum();
        if !window.lets_wait(batch.len(), bytes, source.waiting()) {
            return;
        }
        let more = timeout_at(end, recorded.recv_many(batch, UNCONFIRMED_MAX)).await;
        if more.unwrap_or_default() == 0 {
            return;
        }
    }
}

/// Never returns without a source.
async fn look_after(source: Option<&Source<'_>>, pause: Duration) -> Option<StreamLook> {
    let Some(source) = source else {
        return std::future::pending().await;
    };
    tokio::time::sleep(pause).await;
    source.look().await
}

async fn record(
    host: &Host,
    submitter: &str,
    (event, is_reread): (&IncomingEvent, bool),
    message: &MessageEvent,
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
    let submitted = match &event.unreadable {
        Some(why) => Ok(Err(why.clone())),
        None => submit(host, submitter, (event, is_reread), id.as_ref(), content).await,
    };
    let records = match submitted {
        Ok(Ok(records)) => Ok(records),
        Ok(Err(why)) => refused::keep(host, submitter, event, content.clone(), &why).await,
        Err(error) => Err(error),
    };
    let records = match records {
        Ok(records) => records,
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
/// message is confirmed, or the reason why it can never become an event. `own_id` is that of a CloudEvent.
async fn submit(
    host: &Host,
    submitter: &str,
    (event, is_reread): (&IncomingEvent, bool),
    own_id: Option<&String>,
    content: &EventContent,
) -> Result<Result<u64, String>, HostError> {
    let id = own_id.unwrap_or(&event.id);
    let is_of_sender = own_id.is_some() || event.has_own_id;
    // If the sender has used an id for different events, none of them may be lost, and each may be repeated.
    let of_cloud_event = own_id.iter().map(|id| {
        hex(&hash(
            "cloudevent",
            &[id.as_bytes(), event.topic.as_bytes(), &event.data],
        ))
    });
    let of_content = std::iter::once_with(|| fingerprint("event", id, &event.topic, content));
    for (tries, id) in [id.clone()]
        .into_iter()
        .chain(of_cloud_event)
        .chain(of_content)
        .enumerate()
    {
        let mut submission = Submission {
            submitter: submitter.to_owned(),
            id,
            topic: event.topic.clone(),
            content: content.clone(),
        };
        if is_reread {
            let attributes = &mut submission.content.extensions;
            attributes.insert(REREAD.to_owned(), "true".to_owned());
        }
        // Submitting an erased message again would bring back the name of a forgotten user.
        let may_be_erased = is_of_sender || content.extensions.contains_key(USER);
        if tries == 0 && may_be_erased && host.has_erased_namesake(&submission).await? {
            return Ok(match is_of_sender {
                true => Err(ERASED.to_owned()),
                false => Ok(0),
            });
        }
        match host.submit_in_order(submission).await {
            Err(HostError::Conflict { .. }) if is_of_sender => {}
            // An earlier delivery of this message has become an event, under another manifest.
            Err(HostError::Conflict { .. }) => return Ok(Ok(0)),
            Err(
                error
                @ (HostError::Topic { .. } | HostError::Name(_) | HostError::EventSize { .. }),
            ) => {
                return Ok(Err(error.to_string()));
            }
            submitted => return submitted.map(Ok),
        }
    }
    Ok(Err("an event with other content has the same id".to_owned()))
}
