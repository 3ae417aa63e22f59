//! The deployments of a snapshot. They can exceed a message, so the server stores them under their hash.

use crate::archive;
use crate::message;
use crate::server::{LedgerServer, ServerError};
use bytes::Bytes;
use manes_format::ids::{Digest, LedgerId};
use manes_format::record::Envelope;
use manes_ledger::records::Records;
use manes_ledger::{Entry, LedgerError, SharedLogError};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Serialize, Deserialize)]
struct StoredEntry {
    index: u64,
    leaf: Digest,
    envelope: Vec<u8>,
    body: Option<Vec<u8>>,
}

/// The last of the deployments at `positions` for each name, as a content for the server.
pub(super) fn encode(ledger: &impl Records, positions: &[u64]) -> Result<Vec<u8>, ServerError> {
    let mut latest = BTreeMap::new();
    let keep = |entry: Entry| {
        let stored = StoredEntry {
            index: entry.index,
            leaf: entry.leaf,
            envelope: entry.envelope.encode(),
            body: entry.body.map(Vec::from),
        };
        latest.insert(entry.envelope.agent.clone(), stored);
    };
    ledger.each_at(positions, keep).map_err(ServerError::new)?;
    let mut entries = Vec::from_iter(latest.into_values());
    entries.sort_by_key(|entry| entry.index);
    serde_json::to_vec(&entries).map_err(ServerError::new)
}

/// A view of a ledger with only the last deployment of each name. It fetches components when they are read.
#[derive(Debug)]
pub struct SnapshotDeployments {
    server: Arc<dyn LedgerServer>,
    ledger: LedgerId,
    entries: Vec<Entry>,
}

impl SnapshotDeployments {
    pub(super) fn fetch(
        server: &Arc<dyn LedgerServer>,
        ledger: LedgerId,
        digest: &Digest,
    ) -> Result<Self, ServerError> {
        let content = message::content(&**server, digest)?.ok_or_else(|| missing(digest))?;
        let stored: Vec<StoredEntry> =
            serde_json::from_slice(&content).map_err(ServerError::new)?;
        let entry = |stored: StoredEntry| {
            Ok(Entry {
                index: stored.index,
                envelope: Envelope::decode(&stored.envelope)
                    .map_err(ServerError::new)?
                    .into(),
                leaf: stored.leaf,
                body: stored.body.map(Bytes::from),
                hidden: None,
            })
        };
        Ok(Self {
            server: server.clone(),
            ledger,
            entries: stored
                .into_iter()
                .map(entry)
                .collect::<Result<_, ServerError>>()?,
        })
    }
}

fn missing(digest: &Digest) -> ServerError {
    ServerError::new(format!("the server does not have the content {digest}"))
}

impl Records for SnapshotDeployments {
    fn id(&self) -> LedgerId {
        self.ledger
    }

    fn window(&self, from: u64, max: usize) -> Result<Vec<Entry>, LedgerError> {
        let later = self.entries.iter().filter(|entry| entry.index >= from);
        Ok(later.take(max).cloned().collect())
    }

    fn artifact(&self, digest: &Digest) -> Result<Option<Bytes>, LedgerError> {
        archive::artifact(&*self.server, digest)
            .and_then(|content| content.map(Some).ok_or_else(|| missing(digest)))
            .map_err(|error| {
                LedgerError::SharedLog(SharedLogError::Unavailable { reason: error.0 })
            })
    }
}
