//! What a leader does with the messages and requests for the users of other partitions.

use super::RETRY;
use super::answer::Answer;
use super::message::{MessageEvent, PRINCIPAL};
use super::order::{Order, Turn};
use super::refused;
use super::source::Source;
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use manes_api::{ApiError, ErrorCode};
use manes_cluster::{IncomingEvent, Requester, SharedLedger};
use manes_runtime::host::Host;
use manes_runtime::manifest::Partition;
use std::collections::HashSet;
use tokio::sync::{Semaphore, mpsc};

/// Maximum number of requests that wait until this host knows whether their partitions are away.
pub(super) const WATCHED_MAX: usize = 1 << 16;
/// The bytes on their way to one partition. The blocks of the ledger use the same connection.
const MOVING_BYTES_MAX: u32 = 1 << 20;
/// The least that a message counts for.
const MESSAGE_BYTES_MIN: u32 = MOVING_BYTES_MAX / 64;

pub(super) fn own(host: &Host) -> Partition {
    host.manifest().partition.unwrap_or(Partition::ONLY)
}

/// The partition of an event, unless it is this one.
pub(super) fn other_home(own: Partition, event: &MessageEvent) -> Option<u32> {
    Some(manes_runtime::manifest::home_of(event.user(), own.count))
        .filter(|home| *home != own.number)
}

/// A message for the stream of another partition.
pub(super) struct Move {
    pub(super) event: IncomingEvent,
    pub(super) message: MessageEvent,
    pub(super) home: u32,
}

/// Moves one message of each user at a time. Their subscription limits the bytes that wait here, and the server keeps them if `moves` ends.
/// A message that is moved goes to `unconfirmed`, like one that has become an event.
pub(super) async fn move_messages(
    shared: &SharedLedger,
    host: &Host,
    source: &Source<'_>,
    mut moves: mpsc::Receiver<Move>,
    unconfirmed: mpsc::Sender<(u64, IncomingEvent)>,
) {
    let rooms =
        Vec::from_iter((0..own(host).count).map(|_| Semaphore::new(MOVING_BYTES_MAX as usize)));
    let (mut users, mut sequences) = (Order::default(), HashSet::new());
    // These are no tasks, because a task that is aborted would let the next message overtake it.
    let mut moving = FuturesUnordered::new();
    loop {
        tokio::select! {
            Some(sequence) = moving.next() => {
                sequences.remove(&sequence);
            }
            next = moves.recv() => {
                let Some(next) = next else { return };
                // The server delivers a message again if it waits here for long.
                if let Some(room) = rooms.get(next.home as usize) && sequences.insert(next.event.sequence) {
                    let turn = users.join(Some(next.message.user().unwrap_or_default().to_owned()));
                    moving.push(move_one(shared, host, (source, &unconfirmed), next, room, turn));
                }
            }
        }
    }
}

/// Returns the sequence number of the message when only its confirmation remains, or when it has to come again.
async fn move_one(
    shared: &SharedLedger,
    host: &Host,
    (source, unconfirmed): (&Source<'_>, &mpsc::Sender<(u64, IncomingEvent)>),
    Move {
        event,
        message,
        home,
    }: Move,
    room: &Semaphore,
    mut turn: Turn,
) -> u64 {
    turn.begin().await;
    let bytes = u32::try_from(event.data.len()).unwrap_or(u32::MAX);
    let _room = room
        .acquire_many(bytes.clamp(MESSAGE_BYTES_MIN, MOVING_BYTES_MAX))
        .await;
    let sequence = event.sequence;
    let mut records = 0;
    if !store(shared, &event, home, source.may_repeat(&event)).await {
        let why = format!(
            "together with its id, it exceeds max_payload of the NATS server, so it cannot be passed to partition {home}"
        );
        match refused::keep(host, PRINCIPAL, &event, message.content, &why).await {
            Ok(kept) => records = kept,
            // Without a confirmation, the server delivers it again.
            Err(_) => return sequence,
        }
    }
    source.settle(&event);
    drop(unconfirmed.send((records, event)).await);
    sequence
}

/// Returns false if the message is too large.
async fn store(shared: &SharedLedger, event: &IncomingEvent, home: u32, is_again: bool) -> bool {
    let mut failures = 0_u64;
    loop {
        match shared.pass_on(event, home, is_again).await {
            Ok(fits) => return fits,
            Err(error) if failures == 1 => tracing::warn!(
                "cannot pass a message from NATS on to partition {home}: {error}; the host retries"
            ),
            Err(_) => {}
        }
        failures += 1;
        tokio::time::sleep(RETRY).await;
    }
}

/// Answers the requests for partitions that are away. Only the next partition with a leader does so, so that a client gets one answer.
pub(super) async fn answer_for_absent(
    shared: SharedLedger,
    own: Partition,
    mut watched: mpsc::Receiver<(u32, Requester)>,
) {
    let mut requests = Vec::new();
    while watched.recv_many(&mut requests, WATCHED_MAX).await > 0 {
        for number in (own.number + 1..own.count).chain(0..own.number).rev() {
            if requests.is_empty() || shared.takes_requests(number).await {
                break;
            }
            let why = format!(
                "partition {number} does not answer; repeat this request with the same Nats-Msg-Id"
            );
            let unanswered = Vec::from_iter(requests.extract_if(.., |(home, _)| *home == number));
            for (_, requester) in unanswered {
                Answer::refused(ApiError::new(ErrorCode::Stopping, why.clone()))
                    .send(requester)
                    .await;
            }
        }
        requests.clear();
    }
}
