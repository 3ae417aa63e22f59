//! The limits for compiling one component.

use std::time::Duration;

/// Memory for a component of any size, in MiB. Components of the Rust SDK take up to 40 MiB, and
/// each core adds some.
const MEMORY_MIB: u64 = 512;
/// Additional memory for each MiB of the component, in MiB. Python's runtime has 18 MiB and takes
/// 370 MiB, JavaScript's has 10 MiB and takes 425 MiB.
const MEMORY_MIB_PER_MIB: u64 = 64;
/// Computing time for a component of any size, in seconds. Components of the Rust SDK take up to 2
/// s.
const SECONDS: u64 = 30;
/// Additional time for each MiB of the component, in seconds. Python's runtime takes 13 s and
/// JavaScript's 16 s, and some machines are slower.
const SECONDS_PER_MIB: u64 = 10;
/// The maximum time on the wall clock, as a multiple of the computing time. Other programs use the
/// same machine.
const PATIENCE: u32 = 4;

/// The maximum cost of compiling a component.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CompileLimits {
    pub memory_mib: u64,
    /// Computing time of all cores together, in seconds.
    pub seconds: u64,
}

impl CompileLimits {
    /// The limits for a component of `bytes` bytes. A large component may take more, because it
    /// needs more.
    #[must_use]
    pub const fn of(bytes: usize) -> Self {
        let mib = (bytes as u64).div_ceil(1024 * 1024);
        Self {
            memory_mib: MEMORY_MIB + mib * MEMORY_MIB_PER_MIB,
            seconds: SECONDS + mib * SECONDS_PER_MIB,
        }
    }

    /// The time after which the process is stopped, even if it has computed little.
    pub(super) fn deadline(self) -> Duration {
        Duration::from_secs(self.seconds) * PATIENCE
    }
}
