//! Lets the confirmations of a source share one note of its position, because each note costs a block.

use std::time::Duration;

/// The longest wait for further messages.
pub(super) const GATHER_MAX: Duration = Duration::from_millis(50);
/// A note is worth its block with this many messages, or bytes.
const MESSAGES_ENOUGH: usize = 64;
const BYTES_ENOUGH: usize = 4 << 20;
/// Waiting confirmations may use only this part of a limit. The rest is for the messages that arrive during the note.
const SHARE: usize = 4;

/// What may be unconfirmed before the server stops delivering or accepting messages.
#[derive(Debug, Clone, Copy)]
pub(super) struct Window {
    pub(super) messages: usize,
    pub(super) bytes: usize,
}

impl Window {
    /// True if the confirmations of `messages` with this size can wait without slowing anything down. `others` are unconfirmed too.
    pub(super) fn lets_wait(self, messages: usize, bytes: usize, others: usize) -> bool {
        messages < MESSAGES_ENOUGH.min(self.messages.saturating_sub(others) / SHARE)
            && bytes < BYTES_ENOUGH.min(self.bytes / SHARE)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn confirmations_wait_only_far_from_each_limit() {
        let window = |messages, bytes| Window { messages, bytes };
        let usual = window(1000, usize::MAX);
        assert!(usual.lets_wait(1, 100, 0) && usual.lets_wait(63, 6300, 100));
        assert!(!usual.lets_wait(64, 6400, 0) && !usual.lets_wait(5, 5 << 20, 0));
        assert!(!usual.lets_wait(1, 100, 999));
        assert!(!window(1, usize::MAX).lets_wait(1, 100, 0));
        assert!(!window(1000, 200).lets_wait(1, 100, 0));
    }
}
