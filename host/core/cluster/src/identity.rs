//! Who this host is, and who leads according to its own copy of the ledger.

use ed25519_dalek::SigningKey;
use manes_format::block::BlockHeader;
use manes_format::ids::{LedgerId, PublicKey, hex, unhex};
use manes_format::keys;
use manes_ledger::keystore::Keystore;
use manes_ledger::records::Records;
use manes_ledger::{LedgerCopy, LedgerError, RecordQuery, Tag};
use manes_system::disk::RealDisk;
use serde::{Deserialize, Serialize};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

/// Payload type for the signature with which a leader answers the challenge of a standby.
pub(crate) const LEADS: &str = "application/vnd.manes.leads";
/// Payload type for the signature of a [`Resignation`].
const RESIGNS: &str = "application/vnd.manes.resigns";

/// A host of one ledger.
#[derive(Debug, Clone)]
pub struct HostIdentity {
    pub ledger: LedgerId,
    /// The folder with its keys.
    pub home: PathBuf,
}

impl HostIdentity {
    /// The key is read for each use, because a running host can rotate it.
    pub(crate) fn key(&self) -> io::Result<SigningKey> {
        let key = Keystore::new(&self.home, Arc::new(RealDisk)).host(&self.ledger);
        key.map_err(io::Error::other)?
            .ok_or_else(|| io::Error::other("this host has no key"))
    }

    /// A signature in hex digits, which counts only for this purpose and this ledger.
    pub(crate) fn sign(&self, purpose: &str, content: &[u8]) -> io::Result<String> {
        Ok(hex(&keys::sign(
            &self.key()?,
            purpose,
            &[&self.ledger.0[..], content].concat(),
        )))
    }
}

/// The time in which one host leads, as the verified copy of another host shows it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Term {
    pub ledger: LedgerId,
    /// Changes with each takeover, but not if the leader rotates its key.
    pub number: u64,
    /// The key that has sealed the last block.
    pub leader: PublicKey,
    /// True if the key of the host with the copy is enrolled.
    pub is_enrolled: bool,
    /// The enrolled keys, each with the start of its host that has sealed a block last.
    hosts: Vec<(PublicKey, Option<u64>)>,
}

impl Term {
    /// The term according to the leader. The next [`Term::update`] replaces it.
    pub(crate) const fn of_snapshot(
        ledger: LedgerId,
        number: u64,
        leader: PublicKey,
        is_enrolled: bool,
    ) -> Self {
        Self {
            ledger,
            number,
            leader,
            is_enrolled,
            hosts: Vec::new(),
        }
    }

    /// Takes the new blocks of the copy into account. True if the leader or the enrolled keys have changed.
    pub(crate) fn update(&mut self, copy: &LedgerCopy) -> Result<bool, LedgerError> {
        let chain = copy.next_block().0;
        let start = |key: &PublicKey| chain.host_chain(key).map(|(start, _, _)| start);
        let hosts: Vec<_> = chain.hosts().map(|key| (*key, start(key))).collect();
        let has_changed = hosts != self.hosts;
        if has_changed {
            let last = copy.block_of(copy.records().saturating_sub(1))?;
            let last = last.and_then(|block| BlockHeader::decode(&block.header).ok());
            self.number = term_number(copy)?;
            self.leader = last.map(|header| header.host).unwrap_or_default();
            self.is_enrolled = hosts.iter().any(|(key, _)| *key == copy.key());
            (self.ledger, self.hosts) = (copy.id(), hosts);
        }
        Ok(has_changed)
    }

    /// True if an enrolled host has made this signature with [`HostIdentity::sign`].
    pub(crate) fn is_signed(&self, purpose: &str, content: &[u8], signature: &str) -> bool {
        std::iter::once(&self.leader)
            .chain(self.hosts.iter().map(|(key, _)| key))
            .any(|key| is_signed_by(key, &self.ledger, purpose, content, signature))
    }
}

/// True if the host with `key` has made this signature with [`HostIdentity::sign`].
pub(crate) fn is_signed_by(
    key: &PublicKey,
    ledger: &LedgerId,
    purpose: &str,
    content: &[u8],
    signature: &str,
) -> bool {
    let signature = unhex(signature).and_then(|bytes| <[u8; 64]>::try_from(bytes).ok());
    signature.is_some_and(|signature| {
        keys::verify(key, purpose, &[&ledger.0[..], content].concat(), &signature)
    })
}

/// The number of the last term. It is the same on all hosts.
pub(crate) fn term_number(ledger: &impl Records) -> Result<u64, LedgerError> {
    Ok(1 + ledger.positions(&RecordQuery::Tagged(Tag::Leads))?.len() as u64)
}

/// A leader says that it has closed the ledger. This counts only until the next record, so nobody can use it again.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Resignation {
    /// Number of records in the ledger.
    pub(crate) records: u64,
    /// The host that takes over at once. A host that loses the race for the lead has to open its copy again.
    pub(crate) successor: PublicKey,
    signature: String,
}

impl Resignation {
    pub(crate) fn new(
        leader: &HostIdentity,
        records: u64,
        successor: PublicKey,
    ) -> io::Result<Self> {
        let signature = leader.sign(RESIGNS, &Self::content(records, successor))?;
        Ok(Self {
            records,
            successor,
            signature,
        })
    }

    /// `None` if the notice is something else, or if no enrolled host has signed it.
    pub(crate) fn read(notice: &[u8], term: &Term) -> Option<Self> {
        let read: Self = serde_json::from_slice(notice).ok()?;
        term.is_signed(
            RESIGNS,
            &Self::content(read.records, read.successor),
            &read.signature,
        )
        .then_some(read)
    }

    fn content(records: u64, successor: PublicKey) -> Vec<u8> {
        [&records.to_be_bytes()[..], &successor.0].concat()
    }
}
