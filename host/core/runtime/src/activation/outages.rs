//! Lets an event wait out an outage. During the manifest's `retry_for`, an agent's requests for a retry do not use up its attempts.

use manes_format::next_step::backoff_ns;
use manes_format::record::{EndStatus, Envelope, RecordKind};

/// The `rule` in the end of an attempt that does not count.
pub(crate) const OUTAGE: &str = "outage";
/// A pause lasts at least this fraction of the outage so far, so that a long outage needs few attempts.
const PAUSES: u64 = 30;

fn is_marked(end: &Envelope) -> bool {
    end.kind() == RecordKind::End && end.rule.as_deref() == Some(OUTAGE)
}

/// The attempts of an activation that have met an outage.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Outage {
    pub(crate) attempts: u64,
    since_ns: Option<u64>,
}

impl Outage {
    /// Reads the next record of the activation.
    pub(crate) fn learn(&mut self, record: &Envelope) {
        if is_marked(record) {
            self.attempts += 1;
            self.since_ns.get_or_insert(record.time_ns);
        } else if record.kind() == RecordKind::Retry {
            *self = Self::default();
        } else if record.kind() == RecordKind::Answer {
            // The time in which people have decided was no outage.
            self.since_ns = None;
        }
    }

    /// The pause before the next attempt, or `None` if the outage has lasted too long.
    pub(crate) fn pause_ns(self, retry_for_s: u64, now_ns: u64) -> Option<u64> {
        let lasted_ns = now_ns.saturating_sub(self.since_ns.unwrap_or(now_ns));
        (lasted_ns / 1_000_000_000 < retry_for_s)
            .then(|| backoff_ns(EndStatus::Retry, self.attempts + 1).max(lasted_ns / PAUSES))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_event_waits_for_an_hour_with_few_attempts() {
        let (mut outage, mut now_ns) = (Outage::default(), 0);
        while let Some(pause_ns) = outage.pause_ns(3_600, now_ns) {
            outage.learn(&Envelope {
                rule: Some(OUTAGE.to_owned()),
                ..Envelope::new(RecordKind::End, now_ns)
            });
            now_ns += pause_ns;
        }
        assert!((3_600..3_720).contains(&(now_ns / 1_000_000_000)));
        assert!(outage.attempts < 100, "{outage:?}");
        outage.learn(&Envelope::new(RecordKind::Retry, now_ns));
        assert!(outage.pause_ns(3_600, now_ns).is_some());
    }
}
