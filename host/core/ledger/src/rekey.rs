//! Changes the keys that sign blocks.
//!
//! Invariant: the key store contains a valid host key at every moment, so that no crash leaves a
//! ledger that cannot be continued. A rotation first stores the new key beside the old one. Then it
//! makes a block durable that enrols the new key and is sealed with it. Only then does the new key
//! replace the old one. If a crash interrupts a rotation, the next start finishes it.

use crate::api::KeyChange;
use crate::error::LedgerError;
use crate::writer::LedgerWriter;
use ed25519_dalek::SigningKey;
use manes_format::ids::PublicKey;
use manes_format::keys;
use manes_format::record::Record;

impl LedgerWriter {
    /// Changes the keys, then signs a checkpoint with the key that is valid after the change.
    pub(super) fn change_keys(&mut self, change: KeyChange) -> Result<PublicKey, LedgerError> {
        self.store.health.check()?;
        let changed = match change {
            KeyChange::Rotate { keep_old } => self.rotate(keep_old)?,
            KeyChange::Enrol { key, signature } => {
                self.write_key_record(self.chain.signed_enrolment(key, signature))?;
                key
            }
            KeyChange::Revoke { key, signature } => {
                self.write_key_record(self.chain.signed_revocation(key, signature))?;
                key
            }
        };
        if let Err(error) = self.sign_checkpoint() {
            self.store.health.check()?;
            tracing::warn!(%error, "cannot store the ledger's checkpoint; the host retries");
        }
        Ok(changed)
    }

    fn write_key_record(&mut self, record: Result<Record, &str>) -> Result<(), LedgerError> {
        let record = record.map_err(|why| LedgerError::Keys {
            why: why.to_owned(),
        })?;
        self.write_with_keys(vec![record]).map(drop)
    }

    fn rotate(&mut self, keep_old: bool) -> Result<PublicKey, LedgerError> {
        let root = self.root()?;
        let old = if keep_old {
            Vec::new()
        } else {
            vec![self.chain.host()]
        };
        let keystore = self.heads.keystore();
        let staged = keystore.staged(&self.store.id)?;
        if staged.is_some_and(|staged| keys::public(&staged) == self.chain.host()) {
            // The last rotation could not replace the old key file, so the staged file is the only
            // copy of this key.
            keystore.promote(&self.store.id)?;
        }
        let key = self.chain.draw();
        self.heads.keystore().stage(&self.store.id, &key)?;
        let records = self.chain.enrolment(&root, keys::public(&key), &old);
        self.seal_with(key, records)?;
        if let Err(error) = self.heads.keystore().promote(&self.store.id) {
            // The new key is already enrolled. The next start finds the staged key and finishes the
            // rotation.
            tracing::warn!(
                %error,
                "the new host key is active, but its file is not in place; the next start retries"
            );
        }
        Ok(self.chain.host())
    }

    /// Writes a block that enrols the key with which it is sealed.
    pub(super) fn seal_with(
        &mut self,
        key: SigningKey,
        records: Vec<Record>,
    ) -> Result<(), LedgerError> {
        let before = self.chain.rekey(key);
        let written = self.write_with_keys(records);
        if let Err(LedgerError::NoSpace { .. }) = &written {
            self.chain.rekey(before);
        }
        written.map(|_| ())
    }

    /// The root key of this ledger, from the key store.
    fn root(&self) -> Result<SigningKey, LedgerError> {
        self.stored_root()?.ok_or_else(|| LedgerError::Keys {
            why: format!(
                "the ledger's root key is not in {}; restore the file first. If several hosts share the \
                 ledger, stop this host, and run `manes key revoke` on the machine that created the ledger",
                self.heads.keystore().root_path(&self.store.id).display()
            ),
        })
    }

    /// The root key of this ledger, if this machine has it.
    pub(super) fn stored_root(&self) -> Result<Option<SigningKey>, LedgerError> {
        let root = self.heads.keystore().root(&self.store.id)?;
        Ok(root.filter(|root| Some(keys::public(root)) == self.chain.verifier().root_key()))
    }
}
