//! Holds back what a host with an earlier [protocol](manes_ledger::PROTOCOL) might misread, as long as one could take over.

use super::{Host, HostError};
use std::fmt::Debug;
use std::sync::Arc;

/// The other hosts of a shared ledger.
pub trait OtherHosts: Send + Sync + Debug {
    /// The name of a running host with an earlier protocol. The call blocks for a moment.
    ///
    /// # Errors
    /// The hosts cannot be asked.
    fn older(&self) -> Result<Option<String>, String>;
}

impl Host {
    /// Tells this host how to find those that could take over from it.
    pub fn share_with(&self, others: Arc<dyn OtherHosts>) {
        self.others.get_or_init(|| others);
    }

    /// Refuses `what` while a host with an earlier protocol runs. On a shared ledger, this waits for the answers of all hosts.
    pub(super) async fn hold_back(&self, what: &str) -> Result<(), HostError> {
        let Some(others) = self.others.get().cloned() else {
            return Ok(());
        };
        let found = tokio::task::spawn_blocking(move || others.older()).await;
        let found = found.map_err(|_| HostError::Stopped)?;
        match found.map_err(HostError::Unavailable)? {
            None => Ok(()),
            Some(host) => Err(HostError::Other(format!(
                "the host on {host} runs an earlier version of Manes, and might misread {what} when it takes over; upgrade or stop it first"
            ))),
        }
    }
}
