//! The position of a ledger in a stream, and how it follows the deliveries.
//!
//! A message has the same id in each delivery, so reading too much is harmless. The position is in the ledger before a message is
//! confirmed. So a message behind it that the stream no longer has is lost, and one that is confirmed was handled in lost records.

use super::user_server::StreamReading;
use manes_format::ids::{hash, hex};
use manes_policy::topic::Pattern;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::Range;

/// What the ledger keeps about a stream that it reads. Times are those of the server.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SourcePosition {
    pub(super) stream: String,
    pub(super) subject: String,
    pub(super) created_ns: u64,
    /// For `manes.NAME.in`, the time at which the stream with the ledger's records was created.
    pub(super) home_ns: u64,
    /// True if the stream was created again, and nobody has been told.
    pub(super) is_recreated: bool,
    /// All earlier messages are accounted for.
    pub(super) next: u64,
    /// No message from `next` on is older. Unlike a sequence number, this also holds if the stream goes back or is created again.
    pub(super) time_ns: Option<u64>,
    /// The messages from `next` up to this one are accounted for too, except for `waiting` of them.
    pub(super) end: u64,
    pub(super) waiting: u64,
    /// The number of the consumer's last delivery.
    pub(super) delivery: u64,
    /// The record of the last restore that was considered.
    pub(super) restored_at: u64,
    /// Earlier messages may have been events in records that a restore has lost.
    pub(super) reread_end: u64,
    /// True while the consumer is ahead of this position, and has to be replaced.
    pub(super) must_rewind: bool,
    /// The messages that are gone, and that nobody has been told about.
    pub(super) lost: u64,
    /// True if some of them may have been events in records that a restore has lost.
    pub(super) may_be_handled: bool,
    /// The unread messages that a new subject may leave out, and that nobody has been told about.
    pub(super) skipped: u64,
    /// At most so many gaps from `end` up to `gaps_end` were already counted as lost.
    pub(super) gaps: u64,
    pub(super) gaps_end: u64,
    /// So many of the messages from `end` up to `unnoted_end` may be events that a host recorded after its last note.
    pub(super) unnoted: u64,
    pub(super) unnoted_end: u64,
}

impl SourcePosition {
    /// Counts messages that are gone, before `end` passes them.
    pub(super) const fn lose(&mut self, count: u64) {
        self.lost += count;
        self.may_be_handled |= count > 0 && self.end < self.reread_end;
    }

    /// The name of the stream.
    #[must_use]
    pub fn stream(&self) -> &str {
        &self.stream
    }

    /// True if `reading` can get a message that was read for this position too.
    #[must_use]
    pub fn overlaps(&self, reading: StreamReading<'_>) -> bool {
        let both = filter(&self.subject).zip(filter(reading.subject.unwrap_or_default()));
        self.stream == reading.stream && both.is_none_or(|(own, other)| own.overlaps(&other))
    }
}

/// The subjects that a filter lets pass. An empty one lets all pass.
pub(super) fn filter(subject: &str) -> Option<Pattern> {
    let subject = if subject.is_empty() { ">" } else { subject };
    subject.parse().ok()
}

/// What a stream contains at one moment.
#[derive(Debug, Clone, Copy, Default)]
pub struct StreamLook {
    pub(super) first: u64,
    pub(super) last: u64,
    pub(super) last_ns: u64,
    /// What the consumer had shortly before: its last delivered sequence number, and the numbers of later and of unconfirmed messages.
    pub(super) delivered: u64,
    pub(super) pending: u64,
    pub(super) unconfirmed: u64,
}

/// Messages that a consumer still has to deliver, and whose absence no gap in the sequence numbers would reveal.
#[derive(Debug, Default)]
pub(super) struct Announced {
    pub(super) sequences: Range<u64>,
    /// The number of those that have not come.
    pub(super) missing: u64,
    /// At most so many of them are a loss, because the others are events or leave a gap.
    pub(super) lost_max: u64,
}

/// Why messages have not become events.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LossCause {
    /// They have left the stream.
    Gone,
    /// The same, but they may have been events in records that a restore has lost.
    Restore,
    /// The stream was deleted and created again, so their number is unknown.
    Recreation,
    /// They were unread when the section got another subject.
    Subject,
}

/// Messages of a stream that will not become events.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LostMessages {
    /// Equal if the same loss is found again.
    pub id: String,
    pub stream: String,
    pub cause: LossCause,
    pub count: u64,
    /// So many of them may have become events after all.
    pub doubtful: u64,
    /// False if some of them may have had subjects that are not read.
    pub is_exact: bool,
}

/// A position that moves with the messages of one connection.
#[derive(Debug)]
pub struct SourceProgress {
    position: SourcePosition,
    /// True if the consumer gets every message of its stream.
    is_exact: bool,
    /// The times of the delivered messages that are not in the ledger yet.
    open: BTreeMap<u64, u64>,
    /// The sequence number of this connection's first delivery.
    first: Option<u64>,
    /// The highest sequence number of this connection, with its time.
    newest: Option<(u64, u64)>,
    looked: Option<StreamLook>,
    announced: Announced,
}

impl SourceProgress {
    pub(super) const fn new(
        position: SourcePosition,
        is_exact: bool,
        announced: Announced,
    ) -> Self {
        Self {
            position,
            is_exact,
            open: BTreeMap::new(),
            first: None,
            newest: None,
            looked: None,
            announced,
        }
    }

    /// Notes a delivery. Returns true if the message may have been handled before a restore.
    pub fn deliver(&mut self, sequence: u64, time_ns: u64, delivery: u64) -> bool {
        let position = &mut self.position;
        if self.is_exact {
            position.lose(sequence.saturating_sub(position.end));
        }
        position.end = position.end.max(sequence + 1);
        position.delivery = position.delivery.max(delivery);
        if position.lost == 0 && position.end >= position.unnoted_end {
            position.unnoted = 0;
        }
        // A repetition can cross the confirmation of its message, which would then seem to have vanished.
        let first = *self.first.get_or_insert(sequence);
        if sequence < first || self.newest.is_none_or(|(newest, _)| sequence > newest) {
            self.open.insert(sequence, time_ns);
            if self.announced.sequences.contains(&sequence) {
                self.announced.missing = self.announced.missing.saturating_sub(1);
            }
        }
        self.newest = self.newest.max(Some((sequence, time_ns)));
        sequence < position.reread_end
    }

    /// Notes that a message has its place in the ledger, or needs none.
    pub fn settle(&mut self, sequence: u64) {
        self.open.remove(&sequence);
    }

    /// The number of delivered messages that are not in the ledger yet.
    #[must_use]
    pub fn waiting(&self) -> usize {
        self.open.len()
    }

    /// Learns what no delivery tells: which messages are gone, and which have other subjects. A consumer may lag behind its stream,
    /// so this judges only what the previous look has shown. Returns true if the stream has dropped the messages at `noted`.
    pub fn look(&mut self, now: StreamLook, noted: &SourcePosition) -> bool {
        if let Some(before) = self.looked.replace(now) {
            self.pass(before, now.pending == 0 && now.unconfirmed == 0);
        }
        // A message that has come since the look would stay missing.
        let is_current = self.newest.is_none_or(|(last, _)| last <= now.delivered);
        if !self.is_exact && self.announced.missing == 0 && is_current {
            self.announced = Announced {
                sequences: now.delivered + 1..now.last + 1,
                missing: now.pending,
                lost_max: now.pending,
            };
        }
        now.first > noted.end
    }

    /// Accounts for the messages of an earlier look that can no longer come.
    fn pass(&mut self, before: StreamLook, is_drained: bool) {
        let passed = match is_drained {
            true => before.last + 1,
            false => before.first,
        };
        let still_open = self.open.split_off(&passed);
        let vanished = std::mem::replace(&mut self.open, still_open).len() as u64;
        let position = &mut self.position;
        position.lose(vanished);
        if self.announced.missing > 0 && self.announced.sequences.end <= passed {
            let announced = std::mem::take(&mut self.announced);
            position.lose(announced.missing.min(announced.lost_max));
            if !self.is_exact {
                position.end = position.end.max(announced.sequences.end);
            }
        }
        if is_drained {
            if self.is_exact {
                position.lose(passed.saturating_sub(position.end));
            }
            position.end = position.end.max(passed);
            if self.newest.map_or(position.next, |(last, _)| last + 1) < passed {
                self.newest = Some((before.last, before.last_ns + 1));
            }
        } else if vanished > 0 {
            position.lose(passed.saturating_sub(position.end));
            position.end = position.end.max(passed);
            self.announced = Announced::default();
        }
    }

    /// The loss that has to be reported.
    #[must_use]
    pub fn loss(&self) -> Option<LostMessages> {
        let position = &self.position;
        if position.is_recreated {
            return Some(LostMessages {
                id: format!("lost-{}", position.created_ns),
                stream: position.stream.clone(),
                cause: LossCause::Recreation,
                count: 0,
                doubtful: 0,
                is_exact: false,
            });
        }
        if position.skipped > 0 {
            let SourcePosition {
                created_ns,
                end,
                subject,
                skipped,
                ..
            } = position;
            let subject = hex(&hash("subject", &[subject.as_bytes()]));
            return Some(LostMessages {
                id: format!("skipped-{created_ns}-{end}-{skipped}-{subject:.8}"),
                stream: position.stream.clone(),
                cause: LossCause::Subject,
                count: *skipped,
                doubtful: 0,
                is_exact: false,
            });
        }
        (position.lost > 0).then(|| LostMessages {
            id: format!(
                "lost-{}-{}-{}",
                position.created_ns, position.end, position.lost
            ),
            stream: position.stream.clone(),
            cause: match position.may_be_handled {
                true => LossCause::Restore,
                false => LossCause::Gone,
            },
            count: position.lost,
            doubtful: position.lost.min(position.unnoted),
            is_exact: self.is_exact,
        })
    }

    /// Notes that a loss is in the ledger.
    pub const fn report(&mut self, loss: &LostMessages) {
        let position = &mut self.position;
        match loss.cause {
            LossCause::Recreation => position.is_recreated = false,
            LossCause::Subject => position.skipped = 0,
            LossCause::Gone | LossCause::Restore => {
                position.lost = position.lost.saturating_sub(loss.count);
                position.may_be_handled &= position.lost > 0;
                position.unnoted = position.unnoted.saturating_sub(loss.doubtful);
            }
        }
    }

    #[must_use]
    pub fn position(&self) -> SourcePosition {
        let mut position = self.position.clone();
        let oldest = self.open.first_key_value().map(|(first, at)| (*first, *at));
        if let Some((next, time_ns)) = oldest.or(self.newest.map(|(last, at)| (last + 1, at))) {
            (position.next, position.time_ns) = (next, Some(time_ns));
            position.waiting = self.open.len() as u64;
        }
        position
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn progress(is_exact: bool) -> SourceProgress {
        let position = SourcePosition {
            next: 1,
            end: 1,
            ..SourcePosition::default()
        };
        SourceProgress::new(position, is_exact, Announced::default())
    }

    #[test]
    fn a_position_stays_before_a_delayed_message() {
        let mut progress = progress(true);
        for sequence in 1..4 {
            progress.deliver(sequence, 10 * sequence, sequence);
        }
        progress.settle(1);
        progress.settle(3);
        let position = progress.position();
        assert_eq!(
            (position.next, position.time_ns, position.waiting),
            (2, Some(20), 1)
        );
        progress.settle(2);
        assert_eq!((progress.position().next, progress.loss()), (4, None));
    }

    #[test]
    fn only_a_loss_from_before_a_restore_may_have_been_handled() {
        let mut progress = progress(true);
        progress.position.reread_end = 3;
        for (sequence, cause) in [(3, LossCause::Restore), (6, LossCause::Gone)] {
            progress.deliver(sequence, 10 * sequence, sequence);
            let loss = progress.loss().unwrap();
            assert_eq!((loss.count, loss.cause), (2, cause));
            progress.report(&loss);
        }
    }

    #[test]
    fn the_repetition_of_a_confirmed_message_is_no_loss() {
        let mut progress = progress(true);
        for sequence in 1..3 {
            progress.deliver(sequence, 10 * sequence, sequence);
            progress.settle(sequence);
        }
        progress.deliver(1, 10, 3);
        assert_eq!(progress.position().waiting, 0);
        let look = StreamLook {
            first: 3,
            last: 2,
            last_ns: 20,
            ..StreamLook::default()
        };
        for _ in 0..2 {
            progress.look(look, &SourcePosition::default());
        }
        assert_eq!(progress.loss(), None);
    }

    #[test]
    fn a_filter_hides_no_loss_of_announced_messages() {
        for delivered in [vec![], vec![2, 4], vec![2, 4, 5, 8]] {
            let mut progress = progress(false);
            let waiting = StreamLook {
                first: 1,
                last: 9,
                pending: 4,
                ..StreamLook::default()
            };
            progress.look(waiting, &SourcePosition::default());
            for sequence in &delivered {
                progress.deliver(*sequence, 10 * sequence, *sequence);
                progress.settle(*sequence);
            }
            let purged = StreamLook {
                first: 10,
                last: 9,
                ..StreamLook::default()
            };
            for _ in 0..3 {
                progress.look(purged, &SourcePosition::default());
            }
            let lost = progress.loss().map_or(0, |loss| loss.count);
            assert_eq!(lost, 4 - delivered.len() as u64);
        }
    }

    #[test]
    fn messages_that_are_gone_count_once_and_other_subjects_never() {
        for (is_exact, lost) in [(true, 8), (false, 1)] {
            let mut progress = progress(is_exact);
            progress.deliver(1, 10, 1);
            progress.deliver(5, 50, 2);
            progress.settle(5);
            let look = StreamLook {
                first: 10,
                last: 9,
                last_ns: 90,
                ..StreamLook::default()
            };
            for _ in 0..3 {
                progress.look(look, &SourcePosition::default());
            }
            assert_eq!(progress.loss().unwrap().count, lost);
            assert_eq!(progress.position().next, 10);
        }
    }
}
