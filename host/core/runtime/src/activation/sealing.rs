//! The key with which a host seals the credentials in its new records.

use manes_engine::credentials::Credentials;
use manes_ledger::{Ledger, SealingKey};
use manes_policy::grants::Edition;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// All clones share whether sealing has begun.
#[derive(Debug, Clone)]
pub struct Sealing {
    ledger: Arc<dyn Ledger>,
    has_begun: Arc<AtomicBool>,
}

impl Sealing {
    /// A host keeps the earlier edition while one of version 0.6 could take over, and that host would give stand-ins to agents.
    pub(crate) fn new(ledger: Arc<dyn Ledger>, edition: Edition) -> Self {
        let has_begun = Arc::new(AtomicBool::new(edition == Edition::Current));
        Self { ledger, has_begun }
    }

    pub(crate) fn begin(&self) {
        self.has_begun.store(true, Ordering::Relaxed);
    }

    pub(crate) fn key(&self) -> Option<SealingKey> {
        let key = self.ledger.keyring().current();
        key.filter(|_| self.has_begun.load(Ordering::Relaxed))
    }

    /// For a record outside of an attempt, which has met no credentials before.
    pub(crate) fn credentials(&self) -> Credentials {
        Credentials::new(self.key())
    }
}
