//! Lets events take turns at one entry of the memory. An attempt that loses a conflict does not use up its event's attempts.

use manes_format::record::{Envelope, RecordKind};

/// The `rule` in the end of an attempt that does not count.
pub(crate) const CONFLICT: &str = "conflict";
/// The most conflicts of an event that do not count.
const CONFLICTS_MAX: u64 = 50;
/// The unit of the pause after a conflict.
const PAUSE_NS: u64 = 100_000;

pub(crate) fn is_marked(end: &Envelope) -> bool {
    end.kind() == RecordKind::End && end.rule.as_deref() == Some(CONFLICT)
}

/// The attempts of an activation that have lost a conflict and do not count.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Conflicts {
    pub(crate) attempts: u64,
}

impl Conflicts {
    /// Reads the next record of the activation.
    pub(crate) fn learn(&mut self, record: &Envelope) {
        if is_marked(record) {
            self.attempts += 1;
        } else if record.kind() == RecordKind::Retry {
            *self = Self::default();
        }
    }

    /// True if one more conflict does not count.
    pub(crate) const fn allow_another(self) -> bool {
        self.attempts < CONFLICTS_MAX
    }

    /// The number that attempt number `attempt` would have without these conflicts.
    pub(crate) const fn subtracted_from(self, attempt: u64) -> u64 {
        attempt.saturating_sub(self.attempts)
    }

    /// The pause before the next attempt. It is random, so that attempts which change the same entry do not meet again.
    pub(crate) fn pause_ns(self, random: u8) -> u64 {
        u64::from(random) * (self.attempts + 1) * PAUSE_NS
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_allowance_ends_and_an_operator_renews_it() {
        let mut conflicts = Conflicts::default();
        while conflicts.allow_another() {
            conflicts.learn(&Envelope::new(RecordKind::End, 0));
            conflicts.learn(&Envelope {
                rule: Some(CONFLICT.to_owned()),
                ..Envelope::new(RecordKind::End, 0)
            });
        }
        assert_eq!(conflicts.attempts, 50);
        assert_eq!(conflicts.subtracted_from(101), 51);
        conflicts.learn(&Envelope::new(RecordKind::Retry, 0));
        assert!(conflicts.allow_another());
    }
}
