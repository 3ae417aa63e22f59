//! Keeps the messages of a thread in order while the server has to deliver some of them again.

use manes_cluster::ServerError;
use manes_format::ids::Digest;
use std::collections::{HashMap, VecDeque};
use std::time::Duration;
use tokio::time::Instant;

/// A message that has not come again for this long may have been removed from the server.
const ABSENCE_MAX: Duration = Duration::from_secs(30);

/// The unconfirmed messages of each thread: their ids, and the times of their last deliveries. The server limits their number.
/// Only hashes are kept, because a sender chooses the lengths of threads and ids.
#[derive(Debug, Default)]
pub(super) struct DelayedThreads(HashMap<Digest, VecDeque<(Digest, Instant)>>);

impl DelayedThreads {
    /// Notes a delivery. Returns true if the message is the first one of its thread.
    ///
    /// # Errors
    /// The first one stays away. Only the server knows whether it still exists, so the deliveries must begin again.
    pub(super) fn join(&mut self, thread: &str, id: &str) -> Result<bool, ServerError> {
        let now = Instant::now();
        let id = Digest::of(id.as_bytes());
        let line = self.0.entry(Digest::of(thread.as_bytes())).or_default();
        match line.iter_mut().find(|(known, _)| *known == id) {
            Some((_, at)) => *at = now,
            None => line.push_back((id, now)),
        }
        match line.front() {
            Some((first, at)) if now - *at < ABSENCE_MAX => Ok(*first == id),
            _ => Err(ServerError::new("a delayed message has not come again")),
        }
    }

    /// Removes the first message of a thread.
    pub(super) fn leave(&mut self, thread: &str) {
        let thread = Digest::of(thread.as_bytes());
        if let Some(line) = self.0.get_mut(&thread)
            && line.pop_front().is_some()
            && line.is_empty()
        {
            self.0.remove(&thread);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_waits_only_for_earlier_ones_of_its_thread() {
        let mut delayed = DelayedThreads::default();
        assert!(delayed.join("a", "1").unwrap() && delayed.join("b", "2").unwrap());
        assert!(
            !delayed.join("a", "3").unwrap()
                && !delayed.join("a", "4").unwrap()
                && delayed.join("a", "1").unwrap()
        );
        delayed.leave("a");
        assert!(!delayed.join("a", "4").unwrap() && delayed.join("a", "3").unwrap());
        ["a", "a", "b"]
            .into_iter()
            .for_each(|thread| delayed.leave(thread));
        assert!(delayed.0.is_empty());
    }
}
