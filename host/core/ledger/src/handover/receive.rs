//! Finds the sealing keys that the records have handed to this machine.

use super::Handover;
use crate::api::RecordQuery;
use crate::error::LedgerError;
use crate::keystore::Keystore;
use crate::sealing::{Hidden, Keyring, LastHandover};
use crate::store::BlockStore;
use crate::tag::Tag;

impl BlockStore {
    /// The sealed credentials of a body. Only a body whose key is not known yet leads to a search for keys.
    pub(crate) fn hidden(&self, body: &[u8]) -> Result<Option<Hidden>, LedgerError> {
        let hidden = self.keys.ring.read().hidden(body);
        if !hidden.as_ref().is_some_and(Hidden::is_locked) {
            return Ok(hidden);
        }
        self.read_keys()?;
        Ok(self.keys.ring.read().hidden(body))
    }

    /// Takes the keys from all durable records that have not been read yet.
    pub(super) fn read_keys(&self) -> Result<LastHandover, LedgerError> {
        let Some(keystore) = &self.keys.keystore else {
            return Ok(LastHandover::default());
        };
        let mut last = self.keys.last.lock();
        let positions = self.positions(&RecordQuery::Tagged(Tag::Keyrings))?;
        let new = positions.get(last.count..).unwrap_or_default();
        if new.is_empty() {
            return Ok(last.clone());
        }
        // Whoever needs a key that cannot be read reports that. Other work must go on.
        let own = [Keystore::host, Keystore::staged, Keystore::root];
        let own = Vec::from_iter(own.iter().filter_map(|key| key(keystore, &self.id).ok()?));
        for position in new {
            let record = self.read_stored(*position, 1)?.pop();
            let body = record.and_then(|record| record.body).unwrap_or_default();
            let handover = Handover::decode(&body).unwrap_or_default();
            let keys = own.iter().find_map(|own| handover.open(&self.id, own));
            *last = LastHandover {
                count: last.count + 1,
                recipients: handover.recipients(),
                keys: keys.unwrap_or_default(),
            };
            let mut ring = self.keys.ring.write();
            let older = ring.0.iter().filter(|key| !last.keys.contains(key));
            *ring = Keyring(last.keys.iter().chain(older).copied().collect());
        }
        Ok(last.clone())
    }
}
