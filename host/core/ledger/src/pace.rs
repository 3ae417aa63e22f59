//! How soon a block may follow the previous one.
//!
//! On a fast disk, a sync ends before many batches have queued up. A busy host would then spend a fifth of its time on
//! signatures and syncs of small blocks. So the writer pauses between blocks while many flows write. The pause is
//! shorter than the computing that these flows have to do anyway, and a client that sends one event after the other never waits.

use manes_format::ids::FlowId;
use std::time::Duration;

/// The time for which a flow that has written counts.
const RECENT_NS: u64 = 20_000_000;
/// The time between two blocks grows by this much with each further recent flow.
const FLOW_NS: u64 = 50_000;
/// With this many recent flows, the time has reached its maximum of 4 ms.
const FLOWS_MAX: usize = 81;

/// The flows that have written recently. All times are those of the monotonic clock.
#[derive(Debug, Default)]
pub(super) struct BlockPace {
    /// A flow whose attempt has ended counts only for that block.
    flows: Vec<(FlowId, u64, bool)>,
    next_block_ns: u64,
}

impl BlockPace {
    /// Notes that a block with batches of these flows begins, and whether each batch ends an attempt.
    pub(super) fn begin_block(&mut self, now_ns: u64, flows: impl Iterator<Item = (FlowId, bool)>) {
        self.flows.retain(|(_, at_ns, has_ended)| {
            !has_ended && now_ns.saturating_sub(*at_ns) < RECENT_NS
        });
        for (flow, has_ended) in flows {
            self.flows.retain(|(other, ..)| *other != flow);
            if self.flows.len() == FLOWS_MAX {
                self.flows.remove(0);
            }
            self.flows.push((flow, now_ns, has_ended));
        }
        self.next_block_ns = now_ns + FLOW_NS * self.flows.len().saturating_sub(1) as u64;
    }

    /// The time until the next block may begin.
    pub(super) const fn pause(&self, now_ns: u64) -> Duration {
        Duration::from_nanos(self.next_block_ns.saturating_sub(now_ns))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pause_us(pace: &mut BlockPace, now_ns: u64, flows: impl IntoIterator<Item = u8>) -> u128 {
        pace.begin_block(
            now_ns,
            flows
                .into_iter()
                .map(|number| (FlowId([number; 16]), false)),
        );
        pace.pause(now_ns).as_micros()
    }

    #[test]
    fn only_many_recent_flows_make_the_writer_pause() {
        let pace = &mut BlockPace::default();
        assert_eq!(pause_us(pace, 0, [1; 100]), 0);
        assert_eq!(pause_us(pace, 1, [2, 3]), 100);
        assert_eq!(pause_us(pace, 2, 0..200), 4000);
        assert_eq!(pace.pause(5_000_000), Duration::ZERO);
        assert_eq!(pause_us(pace, 2 + RECENT_NS, [1]), 0);
    }

    #[test]
    fn a_lone_client_never_waits() {
        let mut pace = BlockPace::default();
        for (number, has_ended) in (0..100).flat_map(|number| [(number, false), (number, true)]) {
            pace.begin_block(0, std::iter::once((FlowId([number; 16]), has_ended)));
            assert_eq!(pace.pause(0), Duration::ZERO);
        }
    }
}
