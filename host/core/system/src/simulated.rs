//! Time and randomness that are the same in every run, for tests and simulations.

use crate::{Clock, Entropy};
use parking_lot::Mutex;
use tokio::time::Instant;

/// The clock of the tokio runtime, starting at a given date. If the runtime's time is paused, it
/// advances only while every task waits.
#[derive(Debug)]
pub struct StillClock {
    start: Instant,
    /// Nanoseconds since 1970 at the start.
    wall_ns: u64,
}

impl StillClock {
    /// A clock that shows `wall_ns` now, in nanoseconds since 1970.
    #[must_use]
    pub fn at(wall_ns: u64) -> Self {
        Self {
            start: Instant::now(),
            wall_ns,
        }
    }
}

impl Clock for StillClock {
    fn now_ns(&self) -> u64 {
        self.wall_ns.saturating_add(self.monotonic_ns())
    }

    fn monotonic_ns(&self) -> u64 {
        u64::try_from(self.start.elapsed().as_nanos()).unwrap_or(u64::MAX)
    }

    fn is_simulated(&self) -> bool {
        true
    }
}

/// A clock that always shows the same time.
#[derive(Debug, Clone, Copy, Default)]
pub struct FrozenClock;

impl Clock for FrozenClock {
    fn now_ns(&self) -> u64 {
        0
    }

    fn monotonic_ns(&self) -> u64 {
        0
    }
}

/// Predictable bytes: SplitMix64 with a seed.
#[derive(Debug)]
pub struct SeededEntropy(Mutex<u64>);

impl SeededEntropy {
    /// The byte sequence of `seed`.
    #[must_use]
    pub const fn new(seed: u64) -> Self {
        Self(Mutex::new(seed))
    }
}

impl Entropy for SeededEntropy {
    fn fill(&self, out: &mut [u8]) {
        let mut state = self.0.lock();
        for piece in out.chunks_mut(8) {
            *state = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
            let mixed = (*state ^ (*state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
            let mixed_twice = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
            for (to, from) in piece
                .iter_mut()
                .zip((mixed_twice ^ (mixed_twice >> 31)).to_le_bytes())
            {
                *to = from;
            }
        }
    }
}
