//! Puts the messages in order that a server repeats after a takeover.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Together with one request for messages, this must fit into a subscription.
const BYTES_MAX: usize = 16 << 20;

/// Messages that wait for earlier ones. If they are too large, the last ones are dropped, and the server delivers them again.
#[derive(Debug)]
pub(super) struct Held<T> {
    /// With their sizes, by their positions.
    messages: BTreeMap<u64, (T, usize)>,
    bytes: usize,
    /// The positions of the dropped ones.
    owed: BTreeSet<u64>,
    /// The time within which the server delivers a message again.
    pub(super) patience: Duration,
}

impl<T> Held<T> {
    pub(super) const fn new() -> Self {
        Self {
            messages: BTreeMap::new(),
            bytes: 0,
            owed: BTreeSet::new(),
            patience: Duration::ZERO,
        }
    }

    pub(super) fn insert(&mut self, position: u64, bytes: usize, message: T) {
        self.owed.remove(&position);
        let replaced = self.messages.insert(position, (message, bytes));
        self.bytes = self.bytes + bytes - replaced.map_or(0, |(_, bytes)| bytes);
        while self.bytes > BYTES_MAX
            && self.messages.len() > 1
            && let Some((last, (_, bytes))) = self.messages.pop_last()
        {
            self.bytes -= bytes;
            self.owed.insert(last);
        }
    }

    /// The first message, unless an earlier one has to come again.
    pub(super) fn pop(&mut self) -> Option<T> {
        let first = self.messages.first_entry()?;
        if self.owed.first().is_some_and(|owed| owed < first.key()) {
            return None;
        }
        let (message, bytes) = first.remove();
        self.bytes -= bytes;
        Some(message)
    }

    /// True if a dropped message has not come again.
    pub(super) fn is_owed(&self) -> bool {
        !self.owed.is_empty()
    }

    /// The number of messages up to this position that have arrived, whether they are kept or not.
    pub(super) fn count(&self, last: u64) -> usize {
        self.messages.range(..=last).count() + self.owed.range(..=last).count()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_keep_their_order_although_not_all_fit() {
        let mut held = Held::new();
        let mut deliver = |positions: &[u64]| {
            for position in positions {
                held.insert(*position, BYTES_MAX / 2, *position);
                assert!(held.bytes <= BYTES_MAX);
            }
            let ready = Vec::from_iter(std::iter::from_fn(|| held.pop()));
            (ready, held.is_owed())
        };
        assert_eq!(deliver(&[2, 3, 2, 4, 1]), (vec![1, 2], true));
        assert_eq!(deliver(&[5, 4]), (vec![], true));
        assert_eq!(deliver(&[3]), (vec![3, 4], true));
        assert_eq!(deliver(&[5]), (vec![5], false));
    }
}
