//! The verifier. It checks the blocks of a ledger one by one, and reports the first violation.
//!
//! Invariant: all trust is derived from the genesis record. The hash of that record is the ledger's
//! id. The record contains the root key, the root key signs the host keys, and the host keys sign
//! the blocks.

use crate::absent::{AbsentBodies, may_be_left_out};
use crate::block::{Block, BlockHeader, StoredBody};
use crate::cbor::CborError;
use crate::checkpoint::{self, CheckpointError, TreeHead};
use crate::ids::{ActivationId, Digest, LedgerId, PublicKey};
use crate::keys::{self, answer_payload};
use crate::record::{AnswerStatus, Commitment, Envelope, RecordKind};
use crate::tree::{self, Frontier};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;
use thiserror::Error;

/// The principal in the genesis record of a ledger that begins on a server.
pub const SHARED: &str = "shared";

/// A broken rule in a block or record. The verifier stops at the first violation.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("block {block}: {kind}")]
pub struct Violation {
    /// Position of the block in the ledger, from 0.
    pub block: u64,
    /// The broken rule.
    pub kind: ViolationKind,
}

/// The rules that a block can break.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[expect(missing_docs, reason = "each message explains its variant")]
pub enum ViolationKind {
    #[error("the header is malformed: {0}")]
    Header(CborError),
    #[error("the ledger does not begin with a genesis record")]
    NoGenesis,
    #[error("the header names another ledger ({0})")]
    OtherLedger(LedgerId),
    #[error("host key {0} is not enrolled by the root key")]
    UnknownKey(PublicKey),
    #[error("host key {0} is revoked")]
    RevokedKey(PublicKey),
    #[error("the signature is not valid")]
    Signature,
    #[error(
        "the header does not follow this host's previous block (a block was removed, inserted or reordered)"
    )]
    Link,
    #[error("incarnation {found} is not allowed after incarnation {last}")]
    Incarnation { last: u64, found: u64 },
    #[error("the first record has index {found}, expected {expected}")]
    Index { expected: u64, found: u64 },
    #[error("the header counts {header} records, but the block contains {block}")]
    Count { header: u64, block: u64 },
    #[error("the Merkle root does not match the records")]
    Root,
    #[error("the tree head in the header does not match this ledger")]
    Head,
    #[error("record {record}: malformed: {why}")]
    Record { record: u64, why: CborError },
    #[error("record {record}: the body does not match its commitment")]
    Body { record: u64 },
    #[error("record {record}: a body is stored, but the envelope has no commitment")]
    NoCommitment { record: u64 },
    #[error("record {record}: invalid {kind} record: {why}")]
    InvalidRecord {
        record: u64,
        kind: &'static str,
        why: &'static str,
    },
}

/// The state of a host key and its chain of blocks.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct HostKey {
    revoked: bool,
    incarnation: u64,
    number: u64,
    previous: Digest,
}

/// An attempt that began and has not ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct OpenAttempt {
    activation: ActivationId,
    calls: u64,
    /// Intents of the attempt. They are removed when the attempt ends.
    intents: Vec<Digest>,
}

/// A call with an intent record, in an attempt that has not ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct OpenIntent {
    start: Digest,
    call: Option<u64>,
    answered: bool,
}

/// A verified block.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VerifiedBlock {
    /// Header of the block.
    pub header: BlockHeader,
    /// Hash of the block.
    pub hash: Digest,
    /// Decoded envelopes of the block.
    pub envelopes: Vec<Envelope>,
    /// Leaf hashes of the envelopes.
    pub leaves: Vec<Digest>,
}

/// Verifies a ledger from its first block on.
///
/// A verifier can be serialised, and continue later. The serialised form contains only the state
/// that the next blocks need.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct ChainVerifier {
    ledger: Option<(LedgerId, PublicKey)>,
    hosts: BTreeMap<PublicKey, HostKey>,
    tree: Frontier,
    /// Number of blocks whose tree heads were discarded.
    #[serde(skip)]
    discarded_heads: u64,
    /// Merkle roots of the tree at each size, starting with size `forgotten`. Empty if heads are
    /// not kept.
    #[serde(skip)]
    roots: Vec<Digest>,
    #[serde(skip)]
    hashes: Vec<Digest>,
    records: u64,
    absent: AbsentBodies,
    #[serde(skip)]
    events: HashSet<Digest>,
    deployments: HashSet<Digest>,
    /// Sorted maps, because half-empty hash tables take much memory if many attempts wait for people.
    open: BTreeMap<Digest, OpenAttempt>,
    intents: BTreeMap<Digest, OpenIntent>,
    /// True if the verifier does not know all events, because it keeps nothing that grows with the
    /// ledger.
    history_discarded: bool,
    /// True if several hosts share the ledger: from its beginning, or since the first record with which a host begins to lead.
    is_shared: bool,
}

impl ChainVerifier {
    /// Creates a verifier for a ledger's first block.
    #[must_use]
    pub fn new() -> Self {
        Self {
            roots: vec![tree::empty_root()],
            ..Self::default()
        }
    }

    /// The ledger's id. `None` before the first block.
    #[must_use]
    pub fn ledger(&self) -> Option<LedgerId> {
        self.ledger.map(|(id, _)| id)
    }

    /// Head of the tree over all verified blocks.
    #[must_use]
    pub fn head(&self) -> TreeHead {
        TreeHead {
            size: self.tree.size(),
            root: self.tree.root(),
        }
    }

    /// Number of verified records.
    #[must_use]
    pub const fn records(&self) -> u64 {
        self.records
    }

    /// Bodies that records commit to but that are not stored.
    #[must_use]
    pub const fn absent_bodies(&self) -> &AbsentBodies {
        &self.absent
    }

    /// Discards all state that grows with the ledger: the known events and tree heads. After that,
    /// the verifier can check only blocks whose causes this process knows and that link to the
    /// latest head. It can no longer check whether the ledger extends an older head.
    pub fn discard_history(&mut self) {
        self.history_discarded = true;
        self.discarded_heads = self.tree.size();
        self.events = HashSet::new();
        self.intents.retain(|_, intent| !intent.answered);
        for attempt in self.open.values_mut() {
            attempt
                .intents
                .retain(|intent| self.intents.contains_key(intent));
            attempt.intents.shrink_to_fit();
        }
        self.roots = Vec::new();
        self.hashes = Vec::new();
    }

    /// Continues after [`ChainVerifier::discard_history`], and keeps the tree heads from now on.
    #[must_use]
    pub fn with_new_heads(mut self) -> Self {
        self.history_discarded = true;
        self.discarded_heads = self.tree.size();
        self.roots = vec![self.tree.root()];
        self.hashes = Vec::new();
        self
    }

    /// Number of blocks in the oldest tree head that the verifier knows.
    #[must_use]
    pub const fn oldest_head(&self) -> u64 {
        self.discarded_heads
    }

    /// Hashes of all blocks whose tree heads are kept, in order. Their leaf hashes are the leaves
    /// of the tree.
    #[must_use]
    pub fn block_hashes(&self) -> &[Digest] {
        &self.hashes
    }

    /// Host keys that are enrolled and not revoked.
    pub fn hosts(&self) -> impl Iterator<Item = &PublicKey> {
        self.hosts
            .iter()
            .filter(|(_, host)| !host.revoked)
            .map(|(key, _)| key)
    }

    /// All host keys that were ever enrolled, and whether each of them is revoked.
    pub fn keys(&self) -> impl Iterator<Item = (&PublicKey, bool)> {
        self.hosts.iter().map(|(key, host)| (key, host.revoked))
    }

    /// The root key, which signs the enrolment and revocation of host keys.
    #[must_use]
    pub fn root_key(&self) -> Option<PublicKey> {
        self.ledger.map(|(_, root)| root)
    }

    /// State of a host's chain: its incarnation, the next block number and the hash of its last
    /// block.
    #[must_use]
    pub fn host_chain(&self, key: &PublicKey) -> Option<(u64, u64, Digest)> {
        self.hosts
            .get(key)
            .map(|host| (host.incarnation, host.number, host.previous))
    }

    /// The Merkle root of the tree over the first `size` blocks.
    #[must_use]
    pub fn root_at(&self, size: u64) -> Option<Digest> {
        size.checked_sub(self.discarded_heads)
            .and_then(|place| self.roots.get(usize::try_from(place).ok()?))
            .copied()
    }

    /// Number of attempts that began and have not ended.
    #[must_use]
    pub fn open_attempts(&self) -> usize {
        self.open.len()
    }

    /// Checks the next block. `blob` returns the content of a body that is stored outside the
    /// block, if the caller has it.
    ///
    /// # Errors
    /// The first broken rule. The verifier must not be used after an error.
    pub fn push(
        &mut self,
        block: &Block,
        blob: impl FnMut(&Digest) -> Option<Vec<u8>>,
    ) -> Result<VerifiedBlock, Violation> {
        let place = self.tree.size();
        self.check(block, blob).map_err(|what| Violation {
            block: place,
            kind: what,
        })
    }

    fn check(
        &mut self,
        block: &Block,
        blob: impl FnMut(&Digest) -> Option<Vec<u8>>,
    ) -> Result<VerifiedBlock, ViolationKind> {
        let header = BlockHeader::decode(&block.header).map_err(ViolationKind::Header)?;
        let leaves = block.leaves();
        let envelopes = self.decode(block)?;
        if header.count != leaves.len() as u64 || leaves.is_empty() {
            return Err(ViolationKind::Count {
                header: header.count,
                block: leaves.len() as u64,
            });
        }
        if header.root != tree::root(&leaves) {
            return Err(ViolationKind::Root);
        }
        if self.ledger.is_none() {
            self.read_genesis(&envelopes, &leaves)?;
        }
        // Key records are checked before the header, because the first block is signed by a key
        // that it enrols itself.
        for (place, envelope) in envelopes.iter().enumerate() {
            if envelope.kind() == RecordKind::Key {
                self.key_record(envelope, self.records + place as u64)?;
            }
        }
        self.check_header(&header, block)?;
        self.check_bodies(block, &envelopes, blob)?;
        for (place, (envelope, leaf)) in envelopes.iter().zip(&leaves).enumerate() {
            self.check_record(envelope, *leaf, self.records + place as u64)?;
        }
        let hash = self.append_block(block, &header);
        Ok(VerifiedBlock {
            header,
            hash,
            envelopes,
            leaves,
        })
    }

    /// Appends a verified block to the state.
    fn append_block(&mut self, block: &Block, header: &BlockHeader) -> Digest {
        let hash = block.hash();
        self.tree.push(tree::leaf_hash(&hash.0));
        if !self.roots.is_empty() {
            self.roots.push(self.tree.root());
            self.hashes.push(hash);
        }
        self.records += header.count;
        if let Some(host) = self.hosts.get_mut(&header.host) {
            host.incarnation = header.incarnation;
            host.number = header.number + 1;
            host.previous = hash;
        }
        hash
    }

    /// The end of the chain: a small copy that can only answer [`ChainVerifier::is_continued_by`].
    #[must_use]
    pub fn end(&self) -> Self {
        Self {
            ledger: self.ledger,
            hosts: self.hosts.clone(),
            tree: self.tree.clone(),
            records: self.records,
            is_shared: self.is_shared,
            ..Self::default()
        }
    }

    /// True if the block is the next one: a host of this ledger has sealed it after the last verified
    /// block, and it has all records and bodies that it had then. It may still break another rule. For a
    /// verifier without blocks, every valid first block is the next one.
    #[must_use]
    pub fn is_continued_by(&self, block: &Block) -> bool {
        if self.ledger.is_none() {
            return self.has_its_content(block) && Self::new().push(block, |_| None).is_ok();
        }
        self.is_continued_by_header(block) && self.has_its_content(block)
    }

    /// True if the block has the records in its header, and the bodies of these records.
    ///
    /// The signature covers the header. So anyone can combine a signed header with other content.
    fn has_its_content(&self, block: &Block) -> bool {
        let (Ok(header), Ok(envelopes)) = (BlockHeader::decode(&block.header), self.decode(block))
        else {
            return false;
        };
        // Bodies can be erased only in a ledger with one host, before it is copied to a server.
        let begins_to_be_shared = |envelope: &Envelope| {
            envelope.kind() == RecordKind::Lead || envelope.principal.as_deref() == Some(SHARED)
        };
        let is_shared = self.is_shared || envelopes.iter().any(begins_to_be_shared);
        let has_body = |(envelope, stored): (&Envelope, &StoredBody)| match stored {
            StoredBody::Absent => {
                envelope.body.is_none() || may_be_left_out(envelope) || !is_shared
            }
            StoredBody::Inline { salt, bytes } => {
                envelope.body == Some(Commitment::new(salt, bytes))
            }
            StoredBody::Blob { .. } => !is_shared,
        };
        let leaves = block.leaves();
        header.count == leaves.len() as u64
            && header.root == tree::root(&leaves)
            && envelopes.len() == block.bodies.len()
            && envelopes.iter().zip(&block.bodies).all(has_body)
    }

    /// Like [`ChainVerifier::is_continued_by`], for a block whose records may be elsewhere. Its host key is
    /// enrolled before the block, or by the block itself.
    #[must_use]
    pub fn is_continued_by_header(&self, block: &Block) -> bool {
        let Ok(header) = BlockHeader::decode(&block.header) else {
            return false;
        };
        let enrols_its_host = || {
            let envelopes = block.envelopes.iter();
            let mut enrolments = envelopes
                .filter_map(|bytes| Envelope::decode(bytes).ok())
                .filter(|envelope| {
                    envelope.kind() == RecordKind::Key
                        && envelope.key == Some(header.host)
                        && envelope.status == Some(KEY_ENROLLED)
                });
            enrolments.any(|envelope| self.is_signed_by_root(&envelope))
        };
        let is_enrolled = match self.check_host(&header) {
            Ok(_) => true,
            Err(ViolationKind::UnknownKey(_)) => enrols_its_host(),
            Err(_) => false,
        };
        let (incarnation, number, previous) = self.host_chain(&header.host).unwrap_or_default();
        let links = (header.number, header.previous) == (number, previous)
            && header.incarnation >= incarnation.max(1)
            && header.first == self.records
            && header.head == self.head();
        links && is_enrolled && is_signed(&header, block)
    }

    /// True if the root key of this ledger has signed a key record.
    #[must_use]
    pub fn is_signed_by_root(&self, envelope: &Envelope) -> bool {
        let signed = self.ledger.zip(envelope.key).zip(envelope.signature);
        signed.is_some_and(|(((ledger, root), key), signature)| {
            let status = envelope.status.unwrap_or_default();
            let statement = key_statement(&ledger, status, &key);
            keys::verify(&root, keys::KEY, &statement, &signature)
        })
    }

    /// Checks a block that this process has just sealed from `records`: envelopes with their leaf
    /// hashes. The content is checked as in [`ChainVerifier::push`]. The signature, root and
    /// commitments are not checked, because this process has just computed them.
    ///
    /// # Errors
    /// The errors of [`ChainVerifier::push`].
    pub fn push_sealed(
        &mut self,
        block: &Block,
        records: &[(Arc<Envelope>, Digest)],
    ) -> Result<(BlockHeader, Digest), Violation> {
        let place = self.tree.size();
        self.check_sealed(block, records).map_err(|what| Violation {
            block: place,
            kind: what,
        })
    }

    fn check_sealed(
        &mut self,
        block: &Block,
        records: &[(Arc<Envelope>, Digest)],
    ) -> Result<(BlockHeader, Digest), ViolationKind> {
        let header = BlockHeader::decode(&block.header).map_err(ViolationKind::Header)?;
        for (record, (envelope, _)) in (self.records..).zip(records) {
            if envelope.kind() == RecordKind::Key {
                self.key_record(envelope, record)?;
            }
        }
        self.check_link(&header)?;
        for (record, (envelope, leaf)) in (self.records..).zip(records) {
            self.check_record(envelope, *leaf, record)?;
            match block.bodies.get((record - header.first) as usize) {
                Some(StoredBody::Absent) => self.absent.add(record, envelope),
                Some(StoredBody::Inline { bytes, .. })
                    if envelope.kind() == RecordKind::Erasure =>
                {
                    self.absent.mark_erased(record, bytes);
                }
                _ => {}
            }
        }
        let hash = self.append_block(block, &header);
        Ok((header, hash))
    }

    fn decode(&self, block: &Block) -> Result<Vec<Envelope>, ViolationKind> {
        let decode = |(place, bytes): (usize, &Vec<u8>)| {
            Envelope::decode(bytes).map_err(|why| ViolationKind::Record {
                record: self.records + place as u64,
                why,
            })
        };
        block.envelopes.iter().enumerate().map(decode).collect()
    }

    fn read_genesis(
        &mut self,
        envelopes: &[Envelope],
        leaves: &[Digest],
    ) -> Result<(), ViolationKind> {
        let (Some(genesis), Some(leaf)) = (envelopes.first(), leaves.first()) else {
            return Err(ViolationKind::NoGenesis);
        };
        match (genesis.kind(), genesis.key, genesis.nonce) {
            (RecordKind::Genesis, Some(root), Some(_)) => {
                self.ledger = Some((LedgerId(leaf.0), root));
                self.is_shared = genesis.principal.as_deref() == Some(SHARED);
            }
            _ => return Err(ViolationKind::NoGenesis),
        }
        Ok(())
    }

    fn key_record(&mut self, envelope: &Envelope, record: u64) -> Result<(), ViolationKind> {
        let misplaced = |why| ViolationKind::InvalidRecord {
            record,
            kind: "key",
            why,
        };
        if self.ledger.is_none() {
            return Err(ViolationKind::NoGenesis);
        }
        let (Some(key), Some(_), Some(status)) =
            (envelope.key, envelope.signature, envelope.status)
        else {
            return Err(misplaced("its key, status or signature is missing"));
        };
        if !self.is_signed_by_root(envelope) {
            return Err(misplaced("the root key did not sign it"));
        }
        match (status, self.hosts.get_mut(&key)) {
            (KEY_ENROLLED, None) => {
                let host = HostKey {
                    revoked: false,
                    incarnation: 0,
                    number: 0,
                    previous: Digest::default(),
                };
                self.hosts.insert(key, host);
            }
            (KEY_ENROLLED, Some(_)) => return Err(misplaced("the key is already enrolled")),
            (KEY_REVOKED, Some(host)) => host.revoked = true,
            (KEY_REVOKED, None) => return Err(misplaced("the key was never enrolled")),
            _ => return Err(misplaced("its status is unknown")),
        }
        Ok(())
    }

    fn check_header(&self, header: &BlockHeader, block: &Block) -> Result<(), ViolationKind> {
        self.check_host(header)?;
        if !is_signed(header, block) {
            return Err(ViolationKind::Signature);
        }
        self.check_link(header)
    }

    /// Returns the state of the header's host key, if this key may sign the header.
    fn check_host(&self, header: &BlockHeader) -> Result<&HostKey, ViolationKind> {
        match self.ledger {
            Some((ledger, _)) if ledger == header.ledger => {}
            _ => return Err(ViolationKind::OtherLedger(header.ledger)),
        }
        let host = self
            .hosts
            .get(&header.host)
            .ok_or(ViolationKind::UnknownKey(header.host))?;
        if host.revoked {
            Err(ViolationKind::RevokedKey(header.host))
        } else {
            Ok(host)
        }
    }

    /// Checks that the header continues the earlier blocks.
    fn check_link(&self, header: &BlockHeader) -> Result<(), ViolationKind> {
        let host = self.check_host(header)?;
        if (header.number, header.previous) != (host.number, host.previous) {
            return Err(ViolationKind::Link);
        }
        if header.incarnation < host.incarnation || header.incarnation == 0 {
            return Err(ViolationKind::Incarnation {
                last: host.incarnation,
                found: header.incarnation,
            });
        }
        if header.first != self.records {
            return Err(ViolationKind::Index {
                expected: self.records,
                found: header.first,
            });
        }
        let is_head = if self.roots.is_empty() {
            header.head == self.head()
        } else {
            self.root_at(header.head.size) == Some(header.head.root)
        };
        if is_head {
            Ok(())
        } else {
            Err(ViolationKind::Head)
        }
    }

    fn check_bodies(
        &mut self,
        block: &Block,
        envelopes: &[Envelope],
        mut blob: impl FnMut(&Digest) -> Option<Vec<u8>>,
    ) -> Result<(), ViolationKind> {
        if block.bodies.len() != envelopes.len() {
            return Err(ViolationKind::Count {
                header: envelopes.len() as u64,
                block: block.bodies.len() as u64,
            });
        }
        for (place, (envelope, stored)) in envelopes.iter().zip(&block.bodies).enumerate() {
            let record = self.records + place as u64;
            let (salt, bytes) = match (stored, envelope.body) {
                (StoredBody::Absent, _) => {
                    self.absent.add(record, envelope);
                    continue;
                }
                (_, None) => return Err(ViolationKind::NoCommitment { record }),
                (StoredBody::Inline { salt, bytes }, Some(_)) => (salt, bytes.clone()),
                (StoredBody::Blob { salt, digest }, Some(_)) => match blob(digest) {
                    Some(bytes) => (salt, bytes),
                    // The body is stored, but the caller does not have it.
                    None => {
                        self.absent.left_out += 1;
                        continue;
                    }
                },
            };
            if envelope.body != Some(Commitment::new(salt, &bytes)) {
                return Err(ViolationKind::Body { record });
            }
            if envelope.kind() == RecordKind::Erasure && matches!(stored, StoredBody::Inline { .. })
            {
                self.absent.mark_erased(record, &bytes);
            }
        }
        Ok(())
    }

    /// Checks that a record follows from earlier records.
    #[expect(clippy::too_many_lines, reason = "split it before it grows")]
    fn check_record(
        &mut self,
        envelope: &Envelope,
        leaf: Digest,
        record: u64,
    ) -> Result<(), ViolationKind> {
        let kind = envelope.kind();
        let require = |ok: bool, why| {
            if ok {
                Ok(())
            } else {
                Err(ViolationKind::InvalidRecord {
                    record,
                    kind: kind.name(),
                    why,
                })
            }
        };
        let cause = envelope.cause.unwrap_or_default();
        match kind {
            RecordKind::Genesis => {
                require(record == 0, "only the first record of a ledger can be one")?
            }
            RecordKind::Event => {
                require(
                    envelope.event.is_some() && envelope.flow.is_some(),
                    "its event or flow is missing",
                )?;
                if !self.history_discarded {
                    self.events.insert(leaf);
                }
            }
            RecordKind::Deployment => {
                require(envelope.agent.is_some(), "its agent is missing")?;
                self.deployments.insert(leaf);
            }
            RecordKind::Start => {
                require(
                    self.history_discarded || self.events.contains(&cause),
                    "its cause is not an earlier event",
                )?;
                let deployment = envelope.deployment.unwrap_or_default();
                require(
                    self.deployments.contains(&deployment),
                    "its deployment is not in the ledger",
                )?;
                let Some(activation) = envelope.activation else {
                    return require(false, "its activation is missing");
                };
                let open = OpenAttempt {
                    activation,
                    calls: 0,
                    intents: Vec::new(),
                };
                require(
                    self.open.insert(leaf, open).is_none(),
                    "the same attempt is already running",
                )?;
            }
            RecordKind::Intent => {
                let attempt = self
                    .open
                    .get_mut(&cause)
                    .filter(|a| Some(a.activation) == envelope.activation);
                let Some(attempt) = attempt else {
                    return require(false, "no such attempt is running");
                };
                attempt.intents.push(leaf);
                let announced = OpenIntent {
                    start: cause,
                    call: envelope.call,
                    answered: false,
                };
                require(
                    self.intents.insert(leaf, announced).is_none(),
                    "the call already has an intent",
                )?;
            }
            RecordKind::Outcome => self.check_outcome(envelope, cause, record)?,
            RecordKind::End => {
                let attempt = self
                    .open
                    .remove(&cause)
                    .filter(|a| Some(a.activation) == envelope.activation);
                let Some(attempt) = attempt else {
                    return require(false, "no such attempt is running");
                };
                require(
                    Some(attempt.calls) == envelope.calls,
                    "its calls are not all recorded",
                )?;
                for intent in &attempt.intents {
                    self.intents.remove(intent);
                }
            }
            RecordKind::Unrouted | RecordKind::Conflict => {
                require(
                    self.history_discarded || self.events.contains(&cause),
                    "its cause is not an earlier event",
                )?;
            }
            RecordKind::Question | RecordKind::Wait => {
                let attempt = self.open.get(&cause);
                require(
                    attempt.is_some_and(|a| Some(a.activation) == envelope.activation),
                    "no such attempt is running",
                )?;
            }
            RecordKind::Answer => {
                let status = envelope.status.and_then(AnswerStatus::from_number);
                let approves = status.is_some_and(AnswerStatus::approves);
                let payload = answer_payload(&cause, approves, envelope.arguments.as_ref());
                let is_signed = match (&envelope.key, &envelope.signature) {
                    (None, None) => true,
                    (Some(key), Some(signature)) => {
                        keys::verify(key, keys::ANSWER, &payload, signature)
                    }
                    _ => false,
                };
                require(is_signed, "the signature of the person is invalid")?;
            }
            // Without an activation, an operator has changed the memory.
            RecordKind::Memory => {
                let attempt = self.open.get(&cause);
                require(
                    envelope.activation.is_none()
                        || attempt.is_some_and(|a| Some(a.activation) == envelope.activation),
                    "no such attempt is running",
                )?;
            }
            // The router acts on these records. The consistency of a ledger does not depend on
            // them.
            RecordKind::Resumed
            | RecordKind::Requeue
            | RecordKind::Cancel
            | RecordKind::Pause
            | RecordKind::Unpause
            | RecordKind::Restore
            | RecordKind::Erasure
            | RecordKind::User
            | RecordKind::Forget
            | RecordKind::Forgotten
            | RecordKind::Workspace
            | RecordKind::Witness
            | RecordKind::Keyring
            | RecordKind::Dismiss
            | RecordKind::Retry
            | RecordKind::Fork => {}
            RecordKind::Lead => self.is_shared = true,
            RecordKind::Key | RecordKind::Unknown(_) => {}
        }
        Ok(())
    }

    fn check_outcome(
        &mut self,
        envelope: &Envelope,
        cause: Digest,
        record: u64,
    ) -> Result<(), ViolationKind> {
        let wrong = |why| {
            Err(ViolationKind::InvalidRecord {
                record,
                kind: "outcome",
                why,
            })
        };
        let first = envelope.part.unwrap_or_default() == 0;
        if self.history_discarded && !first {
            // Its intent was discarded with the first part.
            return Ok(());
        }
        // The cause is the call's intent, or the attempt's start if the call needed no intent.
        let start = match self.intents.get_mut(&cause) {
            Some(announced) if announced.call != envelope.call => {
                return wrong("its call differs from the call of its intent");
            }
            Some(announced) if announced.answered == first => {
                return wrong(if first {
                    "the call already has an outcome"
                } else {
                    "its first part is missing"
                });
            }
            Some(announced) => {
                announced.answered = true;
                announced.start
            }
            None => cause,
        };
        let Some(attempt) = self.open.get_mut(&start) else {
            return wrong("no such attempt is running");
        };
        if Some(attempt.activation) != envelope.activation {
            return wrong("its attempt belongs to another activation");
        }
        attempt.calls += u64::from(first);
        if self.history_discarded && self.intents.remove(&cause).is_some() {
            attempt.intents.retain(|intent| *intent != cause);
        }
        Ok(())
    }

    /// Checks that the ledger extends the checkpoint `note`, which one of the ledger's hosts
    /// signed.
    ///
    /// # Errors
    /// The note is not a checkpoint of this ledger, or the ledger was cut, rolled back or
    /// rewritten.
    pub fn extends(&self, note: &str) -> Result<TreeHead, ExtendsError> {
        let ledger = self.ledger().ok_or(ExtendsError::Empty)?;
        // Revoked keys are accepted, because a checkpoint that was signed before the revocation is
        // still valid.
        let head = checkpoint::verify(note, &ledger, self.hosts.keys())?;
        match self.root_at(head.size) {
            None => Err(ExtendsError::Shorter {
                held: head.size,
                found: self.tree.size(),
            }),
            Some(root) if root == head.root => Ok(head),
            Some(_) => Err(ExtendsError::Rewritten { size: head.size }),
        }
    }
}

/// True if the host in the header has signed the block.
///
/// A seal is exactly one signature by the host. Later versions may add other signers, but now another
/// signature would be unchecked data.
fn is_signed(header: &BlockHeader, block: &Block) -> bool {
    let [seal] = block.seal.as_slice() else {
        return false;
    };
    let own = seal.suite == crate::block::SUITE && seal.key == header.host;
    own && keys::verify(&seal.key, keys::BLOCK, &block.header, &seal.bytes)
}

/// Why a ledger does not extend a checkpoint.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum ExtendsError {
    /// The ledger has no blocks.
    #[error("the ledger is empty")]
    Empty,
    /// The checkpoint itself is invalid.
    #[error(transparent)]
    Note(#[from] CheckpointError),
    /// Blocks are missing.
    #[error(
        "the ledger was cut or rolled back: the checkpoint covers {held} blocks, but the ledger has {found}"
    )]
    Shorter {
        /// Number of blocks that the checkpoint covers.
        held: u64,
        /// Number of blocks in the ledger.
        found: u64,
    },
    /// The first blocks of the ledger differ from the blocks under the checkpoint.
    #[error(
        "the ledger was rewritten: its first {size} blocks differ from the blocks under the checkpoint"
    )]
    Rewritten {
        /// Number of blocks that the checkpoint covers.
        size: u64,
    },
}

/// Status of a key record that enrols a host key.
pub const KEY_ENROLLED: u64 = 0;
/// Status of a key record that revokes a host key.
pub const KEY_REVOKED: u64 = 1;

/// The statement that the root key signs in a key record: CBOR `[ledger, status, key]`.
#[must_use]
pub fn key_statement(ledger: &LedgerId, status: u64, key: &PublicKey) -> Vec<u8> {
    let mut w = crate::cbor::CborWriter::new();
    w.array(3);
    w.bytes(&ledger.0);
    w.uint(status);
    w.bytes(&key.0);
    w.finish()
}
