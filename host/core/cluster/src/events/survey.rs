//! Compares the position of a ledger with the stream and the consumer that it finds, and decides where to continue.

use super::limit;
use super::progress::{Announced, SourcePosition, SourceProgress, StreamLook, filter};
use super::subjects::check_stored;
use crate::connect::failed;
use crate::server::ServerError;
use async_nats::datetime::{DateTime, from_nanos};
use async_nats::jetstream::Context;
use async_nats::jetstream::consumer::{DeliverPolicy, Info as ConsumerInfo};
use async_nats::jetstream::context::ConsumerInfoErrorKind;
use async_nats::jetstream::stream::{Info, RetentionPolicy, Stream};
use manes_policy::topic::Pattern;
use serde_json::json;

/// The number of deleted messages that a host lets the server list, in about 2 MiB.
const GAPS_MAX: u64 = 250_000;

/// Where a ledger begins that has never read a stream.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StreamStart {
    All,
    New,
}

/// The last restore of a ledger. Both numbers are 0 without one.
#[derive(Debug, Clone, Copy, Default)]
pub struct LastRestore {
    pub record: u64,
    pub time_ns: u64,
}

/// A stream and a consumer, as a host has found them when it connected.
#[derive(Debug)]
pub struct StreamSurvey {
    pub(super) stream: Stream,
    pub(super) name: String,
    pub(super) subject: String,
    pub(super) consumer: Option<ConsumerInfo>,
    /// See [`SourcePosition`]. It is 0 for a stream of the user.
    pub(super) home_ns: u64,
    info: Info,
}

/// An empty stream has times in the year 1, which become 0.
pub(super) fn nanos(time: DateTime) -> u64 {
    u64::try_from(time.unix_timestamp_nanos()).unwrap_or_default()
}

impl StreamSurvey {
    pub(super) async fn of(
        stream: Stream,
        name: &str,
        subject: &str,
    ) -> Result<Box<Self>, async_nats::Error> {
        let consumer = match stream.consumer_info(name).await {
            Ok(consumer) => Some(consumer),
            Err(error) if error.kind() == ConsumerInfoErrorKind::NotFound => None,
            Err(error) => return Err(error.into()),
        };
        // An older state could make the consumer seem ahead of its stream.
        let info = stream.get_info().await?;
        Ok(Box::new(Self {
            stream,
            name: name.to_owned(),
            subject: subject.to_owned(),
            consumer,
            home_ns: 0,
            info,
        }))
    }

    /// True if messages are missing in the middle of the stream, and no delivery will reveal that.
    fn has_hidden_gaps(&self) -> bool {
        !self.is_exact() && self.gaps() > 0
    }

    fn gaps(&self) -> u64 {
        self.info.state.deleted_count.unwrap_or_default()
    }

    /// Asks for the sequence numbers of those messages, unless they are too many.
    pub(super) async fn list_gaps(&mut self, context: &Context) -> Result<(), async_nats::Error> {
        if self.has_hidden_gaps() && self.gaps() <= GAPS_MAX {
            let subject = format!("STREAM.INFO.{}", self.info.config.name);
            let request = json!({ "deleted_details": true });
            self.info = context.request(subject, &request).await?;
        }
        Ok(())
    }

    /// The number of deleted messages from `first` on. Without their list, it is an upper bound.
    fn gaps_from(&self, first: u64) -> u64 {
        let state = &self.info.state;
        let pending = self
            .consumer
            .as_ref()
            .map_or(0, |consumer| consumer.num_pending);
        match &state.deleted {
            Some(deleted) => deleted.iter().filter(|one| **one >= first).count() as u64,
            None => self
                .gaps()
                .min((state.last_sequence + 1).saturating_sub(first + pending)),
        }
    }

    /// Counts each message once that was deleted from the middle of the stream before the position has reached it.
    fn count_gaps(&self, position: &mut SourcePosition) {
        let gaps = self.gaps_from(position.end);
        let earlier = gaps.saturating_sub(self.gaps_from(position.gaps_end.max(position.end)));
        position.lose(gaps - earlier.min(position.gaps));
        (position.gaps, position.gaps_end) = (gaps, self.info.state.last_sequence + 1);
    }

    pub(super) const fn retention(&self) -> RetentionPolicy {
        self.info.config.retention
    }

    /// True if only the limits of the stream remove its messages, and no confirmation does.
    #[must_use]
    pub fn keeps_messages(&self) -> bool {
        self.retention() == RetentionPolicy::Limits
    }

    /// The numbers of messages and of bytes that may stay unconfirmed before the stream is full.
    #[must_use]
    pub fn capacity(&self) -> (usize, usize) {
        let config = &self.info.config;
        let messages = limit(config.max_messages).min(limit(config.max_messages_per_subject));
        match self.keeps_messages() {
            true => (usize::MAX, usize::MAX),
            false => (messages, limit(config.max_bytes)),
        }
    }

    /// True if each sequence number belongs to a message that is read.
    fn is_exact(&self) -> bool {
        let config = &self.info.config;
        let is_read = |own: &String| match (self.subject.parse::<Pattern>(), own.parse::<Pattern>())
        {
            (Ok(read), Ok(own)) => read.covers(&own),
            _ => false,
        };
        let is_plain =
            config.sources.as_ref().is_none_or(Vec::is_empty) && config.subject_transform.is_none();
        config.mirror.is_none()
            && (self.subject.is_empty() || (is_plain && config.subjects.iter().all(is_read)))
    }

    /// True if neither the ledger nor the server knows a position in this stream.
    #[must_use]
    pub fn is_unread(&self, noted: Option<&SourcePosition>) -> bool {
        self.consumer.is_none() && noted.is_none_or(|noted| noted.stream != self.info.config.name)
    }

    /// False if the consumer has delivered nothing since `noted`, or if that position belongs to another stream.
    #[must_use]
    pub fn may_be_ahead(&self, noted: &SourcePosition) -> bool {
        let is_same =
            noted.stream == self.info.config.name && noted.end <= self.info.state.last_sequence + 1;
        is_same
            && match &self.consumer {
                Some(consumer) => consumer.delivered.consumer_sequence > noted.delivery,
                None => noted.created_ns == nanos(self.info.created),
            }
    }

    /// Adds the events that the last host has recorded after its last note, so that their messages count as no loss when they are gone.
    pub fn catch_up(&self, noted: &mut SourcePosition, events: u64, restore: LastRestore) {
        let delivered = self.consumer.as_ref().map(|consumer| &consumer.delivered);
        let last = delivered.map_or(self.info.state.last_sequence, |last| last.stream_sequence);
        let deliveries = delivered.map_or(0, |last| last.consumer_sequence);
        let new = deliveries.saturating_sub(noted.delivery);
        // Only the number of the events is known, so it tells which messages they are only if it covers all deliveries.
        let covers_all = new > 0 && events == new + noted.waiting;
        // A purge moves the consumer past unread messages too, and with a filter they look like those of other subjects.
        let may_hide_loss = !self.is_exact() && self.info.state.first_sequence > noted.end;
        if covers_all && !may_hide_loss && restore.record == noted.restored_at {
            if self.is_exact() {
                noted.lost += (last + 1).saturating_sub(noted.end + new);
            }
            noted.end = noted.end.max(last + 1);
            (noted.delivery, noted.waiting) = (deliveries, 0);
        } else if events > 0 {
            noted.unnoted += events;
            noted.unnoted_end = last + 1;
        }
    }

    /// The position from which to continue. It must be in the ledger before the consumer is changed.
    #[must_use]
    pub fn resume(
        &self,
        noted: Option<SourcePosition>,
        start: StreamStart,
        restore: LastRestore,
    ) -> SourcePosition {
        let noted = noted.filter(|noted| noted.stream == self.info.config.name);
        let mut position = match (noted, &self.consumer) {
            (Some(noted), _) => self.compare(noted, restore),
            (None, Some(consumer)) => self.adopt(consumer, restore),
            (None, None) => self.begin(start),
        };
        position.stream.clone_from(&self.info.config.name);
        position.subject.clone_from(&self.subject);
        position.created_ns = nanos(self.info.created);
        position.home_ns = self.home_ns;
        position.restored_at = restore.record;
        let kept = self.consumer.as_ref().filter(|_| !position.must_rewind);
        let delivered = kept.map_or(0, |consumer| consumer.delivered.consumer_sequence);
        position.delivery = position.delivery.min(delivered);
        position
    }

    /// The sequence number of the first message that no earlier connection can have received.
    #[must_use]
    pub fn first_new(&self, position: &SourcePosition) -> u64 {
        let consumer = self.consumer.as_ref();
        let last = consumer.map_or(self.info.state.last_sequence, |consumer| {
            consumer.delivered.stream_sequence
        });
        (last + 1).max(position.end).max(position.reread_end)
    }

    /// Follows the deliveries of a consumer that is at `position`.
    #[must_use]
    pub fn follow(&self, mut position: SourcePosition) -> SourceProgress {
        let announced = self.announced(&position);
        position.must_rewind = false;
        SourceProgress::new(position, self.is_exact(), announced)
    }

    /// What the consumer has to deliver first. That includes the messages which earlier connections have not confirmed.
    fn announced(&self, position: &SourcePosition) -> Announced {
        let is_kept = |consumer: &&ConsumerInfo| {
            !position.must_rewind && consumer.config.filter_subject == self.subject
        };
        let Some(consumer) = self.consumer.as_ref().filter(is_kept) else {
            return Announced {
                sequences: position.next..position.end,
                missing: position.waiting,
                lost_max: position.waiting,
            };
        };
        let (state, delivered) = (&self.info.state, consumer.delivered.consumer_sequence);
        let unseen = consumer.num_pending + delivered.saturating_sub(position.delivery);
        let open = consumer.num_pending + consumer.num_ack_pending as u64;
        Announced {
            sequences: 0..state.last_sequence + 1,
            missing: open.min(state.messages),
            lost_max: position.waiting + if self.is_exact() { 0 } else { unseen },
        }
    }

    /// The sequence number from which on a missing message is a loss. What was removed before the ledger knew the stream is none.
    fn counted_from(&self, next: u64) -> u64 {
        let state = &self.info.state;
        let (first, end) = (state.first_sequence.max(1), state.last_sequence + 1);
        match first + state.messages < end {
            true => end,
            false => next.max(first).min(end),
        }
    }

    fn begin(&self, start: StreamStart) -> SourcePosition {
        let state = &self.info.state;
        let (next, time_ns) = match start {
            StreamStart::All => (state.first_sequence.max(1), 0),
            StreamStart::New => (state.last_sequence + 1, nanos(state.last_timestamp) + 1),
        };
        SourcePosition {
            next,
            time_ns: Some(time_ns),
            end: self.counted_from(next),
            ..SourcePosition::default()
        }
    }

    fn adopt(&self, consumer: &ConsumerInfo, restore: LastRestore) -> SourcePosition {
        let delivered = &consumer.delivered;
        let mut position = SourcePosition {
            next: consumer.ack_floor.stream_sequence + 1,
            end: self.counted_from(delivered.stream_sequence + 1),
            delivery: delivered.consumer_sequence,
            ..SourcePosition::default()
        };
        // A backup without a position does not tell which of the deliveries before its restore it contains.
        let active_ns = nanos(delivered.last_active.unwrap_or(consumer.created));
        if delivered.consumer_sequence > 0 && active_ns < restore.time_ns {
            position.reread_end = delivered.stream_sequence + 1;
            position.must_rewind = self.retention() != RetentionPolicy::WorkQueue;
            match consumer.config.deliver_policy {
                DeliverPolicy::All => position.time_ns = Some(0),
                DeliverPolicy::ByStartSequence { start_sequence } => position.next = start_sequence,
                DeliverPolicy::ByStartTime { start_time } => {
                    position.time_ns = Some(nanos(start_time))
                }
                _ => position.time_ns = Some(nanos(consumer.created)),
            }
        }
        position
    }

    fn compare(&self, mut position: SourcePosition, restore: LastRestore) -> SourcePosition {
        let state = &self.info.state;
        let (consumer, end) = (self.consumer.as_ref(), state.last_sequence + 1);
        let mut is_restored = restore.record > position.restored_at;
        // A consumer shows that the stream is the same, unless a host has created it in the records that a restore has lost.
        let created_ns = nanos(self.info.created);
        let is_another = created_ns != position.created_ns
            && consumer.is_none_or(|consumer| is_restored && nanos(consumer.created) >= created_ns);
        if is_another {
            position.delivery = 0;
        }
        if is_another || end < position.end {
            let is_fresh = self.renumber(&mut position);
            is_restored &= !is_fresh || created_ns < restore.time_ns;
        }
        // Confirmations that the ledger does not know reveal a restore from a snapshot of the disk.
        let floor = consumer.map(|consumer| &consumer.ack_floor);
        let unknown = floor.map_or(0, |floor| {
            floor.consumer_sequence.saturating_sub(position.delivery)
        });
        let first_unread = position.next.max(state.first_sequence);
        is_restored |= unknown > 0
            && floor.is_some_and(|floor| floor.stream_sequence >= first_unread.max(position.end));
        let delivered = consumer.map(|consumer| consumer.delivered.stream_sequence);
        if is_restored {
            let reread_end = delivered.map_or(end, |last| end.min(last + 1));
            position.reread_end = position.reread_end.max(reread_end);
            position.must_rewind |= self.retention() != RetentionPolicy::WorkQueue
                && delivered.is_some_and(|last| last >= first_unread);
        }
        position.must_rewind |= delivered.is_some_and(|last| last >= end);

        let vanished = position
            .waiting
            .min(state.first_sequence.saturating_sub(position.next));
        let gone = vanished + state.first_sequence.saturating_sub(position.end);
        // Other programs take their own subjects out of a stream that keeps only unconfirmed messages.
        let may_be_own = match self.retention() {
            RetentionPolicy::Limits => true,
            RetentionPolicy::Interest => is_restored || consumer.is_none(),
            RetentionPolicy::WorkQueue => is_restored,
        };
        if may_be_own || self.is_exact() {
            position.lose(gone);
        }
        position.waiting -= vanished;
        position.end = position.end.max(state.first_sequence);
        if may_be_own && self.has_hidden_gaps() {
            self.count_gaps(&mut position);
        }
        position.may_be_handled |= is_restored && position.lost > 0;
        if position.subject != self.subject {
            position.skipped += self.left_out(&position);
            position.end = end;
        }
        position
    }

    /// The number of unread messages of the position's subject, unless the present subject covers that one.
    fn left_out(&self, position: &SourcePosition) -> u64 {
        let both = filter(&self.subject).zip(filter(&position.subject));
        let is_covered = both.is_some_and(|(new, old)| new.covers(&old));
        match &self.consumer {
            Some(consumer) if !is_covered && consumer.config.filter_subject == position.subject => {
                // The other unconfirmed messages are events.
                let unseen = consumer
                    .delivered
                    .consumer_sequence
                    .saturating_sub(position.delivery);
                consumer.num_pending
                    + (unseen + position.waiting).min(consumer.num_ack_pending as u64)
            }
            _ => 0,
        }
    }

    /// Gives up the sequence numbers of a stream that was created again or went back. Returns true if all of its messages are new.
    fn renumber(&self, position: &mut SourcePosition) -> bool {
        let (config, state) = (&self.info.config, &self.info.state);
        let created_ns = nanos(self.info.created);
        tracing::warn!(
            "the stream {} was created again or has gone back, so the messages that were still unread in it may be lost; the host continues with the first message that it does not know",
            config.name
        );
        // A ledger that was moved or restored to another server finds a new stream there.
        position.is_recreated |=
            created_ns != position.created_ns && self.home_ns == position.home_ns;
        let is_fresh = config.mirror.is_none()
            && created_ns
                > position
                    .created_ns
                    .max(position.time_ns.unwrap_or_default())
            && (state.messages == 0 || nanos(state.first_timestamp) >= created_ns);
        if is_fresh {
            let first = config.first_sequence.unwrap_or_default().max(1);
            (position.next, position.end, position.reread_end) = (first, first, 0);
            position.time_ns = Some(0);
        } else {
            position.end = state.last_sequence + 1;
            position.next = position.next.min(position.end);
            position.reread_end = position.reread_end.min(position.end);
        }
        (position.waiting, position.unnoted, position.gaps) = (0, 0, 0);
        is_fresh
    }

    /// Where a new consumer begins. A work queue contains only unconfirmed messages, and allows no choice.
    pub(super) fn policy(&self, position: &SourcePosition) -> Result<DeliverPolicy, ServerError> {
        Ok(match position.time_ns {
            _ if self.retention() == RetentionPolicy::WorkQueue => DeliverPolicy::All,
            Some(0 | 1) => DeliverPolicy::All,
            Some(time_ns) => DeliverPolicy::ByStartTime {
                start_time: from_nanos(i128::from(time_ns)).map_err(ServerError::new)?,
            },
            None => DeliverPolicy::ByStartSequence {
                start_sequence: position.next.max(1),
            },
        })
    }

    /// Removes the consumer of a work queue if it is ahead of `position`.
    ///
    /// # Errors
    /// The server does not answer, or refuses.
    pub async fn rewind(&self, position: &SourcePosition) -> Result<(), ServerError> {
        if position.must_rewind
            && self.consumer.is_some()
            && self.retention() == RetentionPolicy::WorkQueue
        {
            let deleted = self.stream.delete_consumer(&self.name).await;
            deleted.map_err(failed)?;
        }
        Ok(())
    }

    /// What the stream contains now, and why its settings let it get no more messages for this reader.
    ///
    /// # Errors
    /// The server does not tell, or the consumer is gone, as it is if the stream was created again.
    pub async fn look(&self) -> Result<(StreamLook, Option<ServerError>), ServerError> {
        // In this order, the consumer announces no message behind the stream's last one.
        let consumer = self.stream.consumer_info(&self.name).await;
        let consumer = consumer.map_err(failed)?;
        let info = self.stream.get_info().await.map_err(failed)?;
        let (state, mismatch) = (info.state, check_stored(&info.config, &self.subject).err());
        let look = StreamLook {
            first: state.first_sequence,
            last: state.last_sequence,
            last_ns: nanos(state.last_timestamp),
            delivered: consumer.delivered.stream_sequence,
            pending: consumer.num_pending,
            unconfirmed: consumer.num_ack_pending as u64,
        };
        Ok((look, mismatch))
    }
}
