//! The sealing keys that this machine has got so far.

use super::{Keyring, SealingKey};
use crate::keystore::Keystore;
use manes_format::ids::PublicKey;
use parking_lot::{Mutex, RwLock};
use std::collections::BTreeSet;

/// The sealing keys of a ledger on this machine.
#[derive(Debug)]
pub(crate) struct KnownKeys {
    /// A reader without it opens nothing.
    pub(crate) keystore: Option<Keystore>,
    pub(crate) ring: RwLock<Keyring>,
    pub(crate) last: Mutex<LastHandover>,
}

/// The newest record with keys that was read.
#[derive(Debug, Clone, Default)]
pub(crate) struct LastHandover {
    /// The number of such records, including this one.
    pub(crate) count: usize,
    pub(crate) recipients: BTreeSet<PublicKey>,
    /// Empty if this machine is no recipient.
    pub(crate) keys: Vec<SealingKey>,
}

impl KnownKeys {
    pub(crate) fn new(keystore: Option<Keystore>) -> Self {
        Self {
            keystore,
            ring: RwLock::default(),
            last: Mutex::default(),
        }
    }

    pub(crate) fn ring(&self) -> Keyring {
        self.ring.read().clone()
    }
}
