//! The operating system, as the host sees it: time, randomness, network and disk.
//!
//! Architecture invariant: no other crate of the host asks the operating system for them. Each one is a
//! trait with a real and a simulated implementation, so that a test can run a whole host on a
//! simulated machine. [`os`] contains what differs between Linux and macOS.

mod clock;
pub mod disk;
mod entropy;
pub mod named_file;
mod network;
pub mod os;
pub mod private;
mod project;
mod simulated;

pub use clock::{Clock, SystemClock};
pub use entropy::{Entropy, SystemEntropy};
pub use network::{Network, NetworkFuture, Stream, SystemNetwork};
pub use project::write_into_project;
pub use simulated::{FrozenClock, SeededEntropy, StillClock};

use std::sync::Arc;

/// The clock, randomness and network of a host.
#[derive(Debug, Clone)]
pub struct System {
    /// Time.
    pub clock: Arc<dyn Clock>,
    /// Randomness.
    pub entropy: Arc<dyn Entropy>,
    /// Outgoing connections.
    pub network: Arc<dyn Network>,
}

impl System {
    /// The operating system's clock, random source and network.
    #[must_use]
    pub fn real() -> Self {
        Self {
            clock: Arc::new(SystemClock::new()),
            entropy: Arc::new(SystemEntropy),
            network: Arc::new(SystemNetwork),
        }
    }

    /// A new random salt.
    #[must_use]
    pub fn salt(&self) -> manes_format::record::Salt {
        let mut salt = [0; 16];
        self.entropy.fill(&mut salt);
        salt
    }
}
