//! Time.

use std::fmt::Debug;
use std::time::{Duration, SystemTime};

/// A source of time.
pub trait Clock: Send + Sync + Debug {
    /// Nanoseconds since 1970, UTC. May jump forwards and backwards.
    fn now_ns(&self) -> u64;
    /// Nanoseconds since a fixed moment in the past. Never decreases.
    fn monotonic_ns(&self) -> u64;
    /// True if a simulation controls the time. The behaviour of the host must then not depend on
    /// the speed of the machine.
    fn is_simulated(&self) -> bool {
        false
    }
}

/// The operating system's clocks.
#[derive(Debug)]
pub struct SystemClock {
    start: std::time::Instant,
}

impl SystemClock {
    /// A clock whose monotonic time starts now.
    #[must_use]
    #[expect(
        clippy::disallowed_methods,
        clippy::new_without_default,
        reason = "this is the seam; a clock has no default moment"
    )]
    pub fn new() -> Self {
        Self {
            start: std::time::Instant::now(),
        }
    }
}

impl Clock for SystemClock {
    #[expect(clippy::disallowed_methods, reason = "this is the seam")]
    fn now_ns(&self) -> u64 {
        let since = SystemTime::now()
            .duration_since(SystemTime::UNIX_EPOCH)
            .unwrap_or(Duration::ZERO);
        u64::try_from(since.as_nanos()).unwrap_or(u64::MAX)
    }

    fn monotonic_ns(&self) -> u64 {
        u64::try_from(self.start.elapsed().as_nanos()).unwrap_or(u64::MAX)
    }
}
