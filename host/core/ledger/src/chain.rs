//! Seals the next block, and keeps the state for it. Every ledger of a host uses this code.
//!
//! Invariant: a block that this host's own verifier would refuse is never returned. So every block
//! that is written can be opened later. The verifier is also the only state of the chain, because a
//! second copy of numbers, links and roots could disagree with it.

use ed25519_dalek::SigningKey;
use manes_format::absent::Erasure;
use manes_format::block::{Block, BlockHeader, BlockSignature, ChainLink, StoredBody};
use manes_format::checkpoint;
use manes_format::ids::{Digest, LedgerId, PublicKey};
use manes_format::keys;
use manes_format::record::{Envelope, Record, RecordKind};
use manes_format::verify::{
    ChainVerifier, KEY_ENROLLED, KEY_REVOKED, SHARED, VerifiedBlock, Violation, key_statement,
};
use manes_system::System;
use std::sync::Arc;

/// Bytes of a record in a frame beyond its envelope and body: CBOR heads and salt.
const RECORD_OVERHEAD_BYTES: u64 = 64;
/// Bytes of a block in a frame beyond its records: frame head, header, seal and array heads.
const BLOCK_OVERHEAD_BYTES: u64 = 1_024;

/// The first records of a new ledger, and its keys.
pub(super) struct Genesis {
    pub(super) id: LedgerId,
    pub(super) root: SigningKey,
    pub(super) host: SigningKey,
    pub(super) records: Vec<Record>,
}

impl Genesis {
    /// Creates the keys, the genesis record, and the record that enrols the host's key. `is_shared` is true for a ledger that
    /// begins on a server.
    pub(super) fn new(system: &System, is_shared: bool, label: Option<String>) -> Self {
        let root = new_key(system);
        let host = new_key(system);
        let now = system.clock.now_ns();
        let envelope = Envelope {
            key: Some(keys::public(&root)),
            nonce: Some(system.salt()),
            principal: is_shared.then(|| SHARED.to_owned()),
            provider: label,
            ..Envelope::new(RecordKind::Genesis, now)
        };
        let genesis = Record::new(envelope, None, false);
        let id = LedgerId(genesis.leaf().0);
        let public = keys::public(&host);
        let enrolment = key_record(&id, &root, KEY_ENROLLED, public, now);
        Self {
            id,
            root,
            host,
            records: vec![genesis, enrolment],
        }
    }
}

/// A record in which the root key enrols or revokes a host key.
fn key_record(
    ledger: &LedgerId,
    root: &SigningKey,
    status: u64,
    key: PublicKey,
    now: u64,
) -> Record {
    let envelope = Envelope {
        key: Some(key),
        status: Some(status),
        signature: Some(keys::sign(
            root,
            keys::KEY,
            &key_statement(ledger, status, &key),
        )),
        ..Envelope::new(RecordKind::Key, now)
    };
    Record::new(envelope, None, false)
}

/// The records that enrol `new` as a host key and revoke the `old` keys.
pub(super) fn enrolment(
    ledger: &LedgerId,
    root: &SigningKey,
    new: PublicKey,
    old: &[PublicKey],
    now: u64,
) -> Vec<Record> {
    let revoked = old
        .iter()
        .map(|key| key_record(ledger, root, KEY_REVOKED, *key, now));
    std::iter::once(key_record(ledger, root, KEY_ENROLLED, new, now))
        .chain(revoked)
        .collect()
}

/// Creates a random key.
pub(super) fn new_key(system: &System) -> SigningKey {
    let mut seed = [0; 32];
    system.entropy.fill(&mut seed);
    SigningKey::from_bytes(&seed)
}

/// A block that is ready to be written.
pub(super) struct SealedBlock {
    pub(super) block: Block,
    pub(super) checked: VerifiedBlock,
}

/// The state from which a host seals the next block.
#[derive(Debug)]
pub(super) struct BlockSealer {
    id: LedgerId,
    verifier: ChainVerifier,
    key: SigningKey,
    host: PublicKey,
    incarnation: u64,
    system: System,
    /// Header and signatures of the last block.
    last: Option<(Vec<u8>, Vec<BlockSignature>)>,
}

impl BlockSealer {
    /// Continues after the blocks that `verifier` has seen. `incarnation` is the number of this
    /// start of the host with `key`.
    pub(super) fn new(
        id: LedgerId,
        verifier: ChainVerifier,
        key: SigningKey,
        incarnation: u64,
        system: System,
    ) -> Self {
        let host = keys::public(&key);
        Self {
            id,
            verifier,
            key,
            host,
            incarnation,
            system,
            last: None,
        }
    }

    /// Number of blocks.
    pub(super) fn blocks(&self) -> u64 {
        self.verifier.head().size
    }

    /// A new random key that can replace this host's key.
    pub(super) fn draw(&self) -> SigningKey {
        new_key(&self.system)
    }

    /// Seals with `key` from now on and returns the previous key. If `key` is not enrolled yet, the
    /// next block must enrol it.
    pub(super) fn rekey(&mut self, key: SigningKey) -> SigningKey {
        self.host = keys::public(&key);
        std::mem::replace(&mut self.key, key)
    }

    /// The records that enrol `new` as a host key and revoke the `old` keys.
    pub(super) fn enrolment(
        &self,
        root: &SigningKey,
        new: PublicKey,
        old: &[PublicKey],
    ) -> Vec<Record> {
        enrolment(&self.id, root, new, old, self.system.clock.now_ns())
    }

    /// The record that enrols another host's key. The root key has signed this elsewhere.
    pub(super) fn signed_enrolment(
        &self,
        key: PublicKey,
        signature: [u8; 64],
    ) -> Result<Record, &'static str> {
        if self.verifier.hosts().any(|host| *host == key) {
            return Err("the key is already enrolled");
        }
        if self.verifier.host_chain(&key).is_some() {
            return Err("the key was revoked; restart its host, which then creates a new key");
        }
        self.signed_key_record(KEY_ENROLLED, key, signature)
    }

    /// The record that revokes another host's key. The root key has signed this elsewhere.
    pub(super) fn signed_revocation(
        &self,
        key: PublicKey,
        signature: [u8; 64],
    ) -> Result<Record, &'static str> {
        if key == self.host {
            return Err(
                "the host that writes the ledger signs with this key; replace the key with `manes key rotate`. If \
                 several hosts share the ledger, stop the leader, and repeat this command",
            );
        }
        if !self.verifier.hosts().any(|host| *host == key) {
            return Err("the key is not enrolled");
        }
        self.signed_key_record(KEY_REVOKED, key, signature)
    }

    fn signed_key_record(
        &self,
        status: u64,
        key: PublicKey,
        signature: [u8; 64],
    ) -> Result<Record, &'static str> {
        let envelope = Envelope {
            key: Some(key),
            status: Some(status),
            signature: Some(signature),
            ..Envelope::new(RecordKind::Key, self.system.clock.now_ns())
        };
        if self.verifier.is_signed_by_root(&envelope) {
            Ok(Record::new(envelope, None, false))
        } else {
            Err("the root key of this ledger did not sign this")
        }
    }

    /// The record with which `principal` erases bodies.
    pub(super) fn erasure(&self, erasure: &Erasure, principal: &str) -> Record {
        let now = self.system.clock.now_ns();
        let envelope = Envelope {
            principal: Some(principal.to_owned()),
            ..Envelope::new(RecordKind::Erasure, now)
        };
        Record::new(envelope, Some((self.system.salt(), erasure.encode())), true)
    }

    pub(super) const fn system(&self) -> &System {
        &self.system
    }

    /// This host's key.
    pub(super) const fn host(&self) -> PublicKey {
        self.host
    }

    /// True if this host's key may sign blocks.
    pub(super) fn is_enrolled(&self) -> bool {
        self.verifier.hosts().any(|host| *host == self.host)
    }

    /// Begins a new start of this host.
    pub(super) const fn begin(&mut self, incarnation: u64) {
        self.incarnation = incarnation;
    }

    /// The record with which this host begins to lead a shared ledger.
    pub(super) fn lead(&self) -> Record {
        let envelope = Envelope {
            principal: Some("host".to_owned()),
            ..Envelope::new(RecordKind::Lead, self.system.clock.now_ns())
        };
        Record::new(envelope, None, false)
    }

    /// Verifies a block that another host has sealed, and continues after it.
    pub(super) fn add(&mut self, block: Block) -> Result<SealedBlock, Violation> {
        let checked = self.verifier.push(&block, |_| None)?;
        Ok(SealedBlock { block, checked })
    }

    /// Drops the state that only the opening of a ledger needs.
    pub(super) fn forget_past(&mut self) {
        self.verifier.discard_history();
    }

    /// The verifier, which has seen all sealed blocks.
    pub(super) const fn verifier(&self) -> &ChainVerifier {
        &self.verifier
    }

    /// Seals `records` as the next block and verifies the whole block.
    ///
    /// After an error, the chain must not be used any more: the host tried to add records that
    /// contradict the ledger.
    pub(super) fn seal(&mut self, records: Vec<Record>) -> Result<SealedBlock, Violation> {
        self.add(self.next_block(records))
    }

    /// Like [`BlockSealer::seal`], for records that this process has created. Values that are already
    /// known are not computed again. [`BlockSealer::is_signed`] verifies the signature before the next
    /// checkpoint.
    pub(super) fn seal_own(
        &mut self,
        records: Vec<Record>,
        known: &[(Arc<Envelope>, Digest)],
    ) -> Result<(Block, BlockHeader, Digest), Violation> {
        let block = self.next_block(records);
        let (header, hash) = self.verifier.push_sealed(&block, known)?;
        self.last = Some((block.header.clone(), block.seal.clone()));
        Ok((block, header, hash))
    }

    fn next_block(&self, records: Vec<Record>) -> Block {
        let (number, previous) = self
            .verifier
            .host_chain(&self.host)
            .map_or((0, Digest::default()), |(_, number, hash)| (number, hash));
        let link = ChainLink {
            ledger: self.id,
            incarnation: self.incarnation,
            number,
            previous,
            first: self.verifier.records(),
            head: self.verifier.head(),
        };
        Block::seal(
            &link,
            self.system.clock.now_ns(),
            records,
            &self.key,
            |salt, bytes| StoredBody::Inline { salt, bytes },
        )
    }

    /// True if the signature of the last block is valid. It can only be invalid if this machine
    /// computes wrongly.
    pub(super) fn is_signed(&self) -> bool {
        let holds = |seal: &BlockSignature, header: &[u8]| {
            keys::verify(&seal.key, keys::BLOCK, header, &seal.bytes)
        };
        self.last
            .as_ref()
            .is_none_or(|(header, seals)| seals.iter().all(|seal| holds(seal, header)))
    }

    /// The number of blocks, and a signed checkpoint that covers them.
    pub(super) fn checkpoint(&self) -> (u64, String) {
        let head = self.verifier.head();
        (head.size, checkpoint::sign(&self.id, &head, &self.key))
    }
}

/// Upper bound for the frame size of a block with `records`.
pub(super) fn frame_bytes_max<'a>(records: impl IntoIterator<Item = &'a Record>) -> u64 {
    BLOCK_OVERHEAD_BYTES + records.into_iter().map(record_bytes).sum::<u64>()
}

/// Upper bound for the size of a record in a block.
pub(super) fn record_bytes(record: &Record) -> u64 {
    let body = record.body.as_ref().map_or(0, |(_, body)| body.len());
    (record.envelope.len() + body) as u64 + RECORD_OVERHEAD_BYTES
}
