//! Holds back what a host with an earlier [protocol](manes_ledger::PROTOCOL) might misread, as long as one could take over.

use super::{Host, HostError};
use crate::manifest::Manifest;
use manes_policy::grants::Edition;
use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

/// The time between two questions whether an older host still runs.
const ASK_EVERY: Duration = Duration::from_secs(2);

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

    /// Gives the rules their current meaning as soon as no older host runs. It never returns.
    pub(crate) async fn adopt_edition(self: Arc<Self>) {
        while self.manifest().edition != Edition::Current {
            tokio::time::sleep(ASK_EVERY).await;
            if self.hold_back("the new meaning of rules").await.is_ok()
                && let Err(error) = Box::pin(self.deploy_in_current_edition()).await
            {
                tracing::error!(%error, "the rules still have the meaning of the last release");
            }
        }
        std::future::pending().await
    }

    async fn deploy_in_current_edition(&self) -> Result<(), HostError> {
        self.context.sealing.begin();
        let mut registry = self.registry.lock().await;
        let mut manifest = Manifest::clone(&self.manifest());
        manifest.edition = Edition::Current;
        let components = registry.components.clone();
        let plan = self.plan(&registry, Arc::new(manifest), components).await?;
        self.commit(&mut registry, plan).await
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
