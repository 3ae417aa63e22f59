//! Checkpoints: when the next one is due, where they are stored, and how a ledger is compared with
//! them when it is opened.
//!
//! Invariant: a stored checkpoint covers only durable blocks. Otherwise, a crash could leave a
//! ledger that has fewer blocks than its own checkpoint covers. An honest host would then be
//! refused as if the ledger had been rolled back.

use crate::chain::BlockSealer;
use crate::error::{LedgerError, OpenError};
use crate::files::LedgerFiles;
use crate::health::is_full;
use crate::keystore::{Keystore, KeystoreError};
use crate::options::RollbackPolicy;
use crate::store::BlockStore;
use manes_format::checkpoint::{self, TreeHead};
use manes_format::ids::{LedgerId, PublicKey};
use manes_format::keys;
use manes_format::verify::{ChainVerifier, ExtendsError};
use manes_system::Clock;
use manes_system::disk::{read_if_exists, replace};
use std::sync::Arc;
use std::time::Duration;

/// Signs checkpoints and remembers the last one.
#[derive(Debug)]
pub(super) struct CheckpointSigner {
    keystore: Keystore,
    clock: Arc<dyn Clock>,
    every: Duration,
    /// The last checkpoint that this process stored. A checkpoint of an earlier process may not be
    /// durable, so it is stored again.
    note: String,
    /// Number of blocks that it covers.
    size: u64,
    /// Time of the last attempt, on the monotonic clock.
    last_attempt_ns: u64,
}

impl CheckpointSigner {
    /// Signs at most one checkpoint in the duration `every`.
    pub(super) fn new(keystore: Keystore, clock: Arc<dyn Clock>, every: Duration) -> Self {
        let last_attempt_ns = clock.monotonic_ns();
        Self {
            keystore,
            clock,
            every,
            note: String::new(),
            size: 0,
            last_attempt_ns,
        }
    }

    /// Compares a ledger with the checkpoint in the key store and with the checkpoint in the
    /// ledger's folder. Returns the checkpoints that the ledger does not extend, if `accept` allows
    /// this.
    pub(super) fn check(
        &self,
        id: &LedgerId,
        files: &LedgerFiles,
        verifier: &ChainVerifier,
        accept: RollbackPolicy,
    ) -> Result<Vec<String>, OpenError> {
        let seen = self.keystore.head(id)?;
        let own: Vec<PublicKey> = [self.keystore.host(id)?, self.keystore.staged(id)?]
            .iter()
            .flatten()
            .map(keys::public)
            .collect();
        let mut lost = Vec::new();
        let mut check = |note: &String, trusted, path| match extends_with(verifier, note, trusted) {
            Ok(_) => Ok(()),
            Err(ExtendsError::Shorter { .. }) if accept != RollbackPolicy::Refuse => {
                lost.push(note.clone());
                Ok(())
            }
            Err(ExtendsError::Rewritten { .. }) if accept == RollbackPolicy::AllowRewritten => {
                lost.push(note.clone());
                Ok(())
            }
            Err(error) => Err(OpenError::extends(path, error)),
        };
        match &seen {
            // Only this machine writes its key store. So this checkpoint counts even if its key is lost.
            Some(note) => {
                let parsed = checkpoint::parse(note).ok();
                let trusted = parsed.and_then(|(ledger, head)| (ledger == *id).then_some(head));
                check(note, trusted, self.keystore.head_path(id))?;
            }
            None => {
                tracing::warn!(
                    ledger = %id,
                    "this machine has no checkpoint of this ledger, so it cannot detect a rollback"
                )
            }
        }
        let path = files.checkpoint();
        if let Some(bytes) =
            read_if_exists(files.disk.as_ref(), &path).map_err(OpenError::io(&path))?
        {
            let note = String::from_utf8_lossy(&bytes).into_owned();
            check(&note, checkpoint::verify(&note, id, &own).ok(), path)?;
        }
        lost.dedup();
        Ok(lost)
    }

    /// The key store, which contains the keys and the latest checkpoint.
    pub(super) const fn keystore(&self) -> &Keystore {
        &self.keystore
    }

    /// Time until the next checkpoint is due. `None` if the last one covers all blocks.
    pub(super) fn due_in(&self, chain: &BlockSealer) -> Option<Duration> {
        let waited = Duration::from_nanos(
            self.clock
                .monotonic_ns()
                .saturating_sub(self.last_attempt_ns),
        );
        (chain.blocks() != self.size).then(|| self.every.saturating_sub(waited))
    }

    /// Signs a checkpoint, unless the last one covers all blocks. Stores it in the ledger's folder,
    /// then in the key store.
    pub(super) fn sign(
        &mut self,
        chain: &BlockSealer,
        store: &BlockStore,
    ) -> Result<String, LedgerError> {
        store.health.check()?;
        self.last_attempt_ns = self.clock.monotonic_ns();
        if chain.blocks() == self.size {
            return Ok(self.note.clone());
        }
        if !chain.is_signed() {
            return Err(store.health.poison(
                "the signature of its last block is invalid: this machine computes wrongly",
            ));
        }
        let (size, note) = chain.checkpoint();
        let path = store.files.checkpoint();
        replace(store.files.disk.as_ref(), &path, note.as_bytes())
            .map_err(|failure| store.health.write_failed(&path, &failure))?;
        self.keystore
            .store_head(&store.id, &note)
            .map_err(|error| match &error {
                KeystoreError::Io { source, .. } if !is_full(source) => {
                    store.health.poison(&error.to_string())
                }
                KeystoreError::Io { .. }
                | KeystoreError::NotPrivate { .. }
                | KeystoreError::Format { .. } => error.into(),
            })?;
        self.size = size;
        self.note = note.clone();
        Ok(note)
    }
}

/// Like [`extends`], for a checkpoint whose key the ledger may not know: an older copy of a ledger has
/// not enrolled the newest key yet. `trusted` is the checkpoint's head, if this machine has signed it.
fn extends_with(
    verifier: &ChainVerifier,
    note: &str,
    trusted: Option<TreeHead>,
) -> Result<TreeHead, ExtendsError> {
    match extends(verifier, note) {
        Err(ExtendsError::Note(error)) => {
            let head = trusted.ok_or(error)?;
            let found = verifier.head().size;
            Err(if found < head.size {
                ExtendsError::Shorter {
                    held: head.size,
                    found,
                }
            } else {
                ExtendsError::Rewritten { size: head.size }
            })
        }
        extends => extends,
    }
}

/// Checks that the ledger extends a checkpoint from a folder or key store, and returns its tree
/// head. Such a checkpoint must have exactly one signature, because a host stores it in this form.
pub(super) fn extends(verifier: &ChainVerifier, note: &str) -> Result<TreeHead, ExtendsError> {
    checkpoint::check_single_signature(note)?;
    verifier.extends(note)
}
