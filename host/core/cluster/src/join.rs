//! How a host works for the leader while its copy is still far behind.
//!
//! A worker and a front door need only the keys and the deployments. The leader signs a snapshot of these, whose size does
//! not depend on the flows in the ledger.
//!
//! Invariant: a snapshot never enters the copy. The copy is verified from its first block, and a host takes over only
//! with a complete copy, because a leader needs the memory, the budgets and the open flows at once.

mod deployments;
mod snapshot;

pub use deployments::SnapshotDeployments;
pub(crate) use snapshot::SnapshotSource;

use crate::identity::Term;
use crate::server::{LedgerServer, ServerError};
use manes_format::ids::{Digest, PublicKey};
use manes_ledger::LedgerCopy;
use manes_system::System;
use snapshot::KnownKeys;
use std::sync::Arc;

/// The present state of a ledger, as its leader has signed it.
#[derive(Debug)]
pub struct JoinSnapshot<'a> {
    pub term: Term,
    /// The key of the host that joins.
    pub key: PublicKey,
    pub deployments: &'a SnapshotDeployments,
}

/// Asks the leader for snapshots.
pub(crate) struct Newcomer {
    server: Arc<dyn LedgerServer>,
    system: System,
    key: PublicKey,
    known: KnownKeys,
    deployments: Option<(Digest, SnapshotDeployments)>,
}

impl Newcomer {
    pub(crate) fn new(server: Arc<dyn LedgerServer>, system: System, copy: &LedgerCopy) -> Self {
        Self {
            server,
            system,
            key: copy.key(),
            known: KnownKeys::of(copy.next_block().0),
            deployments: None,
        }
    }

    /// `None` if no enrolled host has answered.
    pub(crate) fn ask(&mut self) -> Result<Option<JoinSnapshot<'_>>, ServerError> {
        let mut challenge = [0; 16];
        self.system.entropy.fill(&mut challenge);
        let answers = self.server.snapshots(challenge)?;
        let Some(snapshot) = self.known.choose(&answers, challenge) else {
            return Ok(None);
        };
        let ledger = self.known.ledger;
        let deployments = match self.deployments.take() {
            Some(known) if known.0 == snapshot.deployments => known,
            _ => (
                snapshot.deployments,
                SnapshotDeployments::fetch(&self.server, ledger, &snapshot.deployments)?,
            ),
        };
        Ok(Some(JoinSnapshot {
            term: Term::of_snapshot(
                ledger,
                snapshot.term,
                snapshot.leader,
                self.known.is_enrolled(&self.key),
            ),
            key: self.key,
            deployments: &self.deployments.insert(deployments).1,
        }))
    }
}
