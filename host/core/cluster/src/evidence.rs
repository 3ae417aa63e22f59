//! Evidence that a copy lacks blocks that the log had confirmed.
//!
//! A leader seals a block only after the log has confirmed all earlier ones. So a signed header proves that its whole past was
//! confirmed, whoever has sent it. It does not prove that of its own block, which the server may have refused. Only a host that has
//! the block in its copy can vouch for that.
//!
//! Invariant: nothing counts without the signature of an enrolled key or a message that the server has lost, so no stranger can stop a
//! ledger alone.

use crate::identity::is_signed_by;
use crate::place::CopyPlace;
use bytes::Bytes;
use manes_format::block::{Block, BlockHeader, StoredBody};
use manes_format::ids::{PublicKey, hex, unhex};
use manes_format::keys;
use manes_format::record::{Envelope, RecordKind};
use manes_format::verify::{ChainVerifier, KEY_ENROLLED};
use manes_ledger::keystore::Keystore;
use manes_ledger::{LedgerError, OpenError};
use manes_system::disk::{read_if_exists, remove_if_exists, replace};
use serde::{Deserialize, Serialize};
use std::io;
use std::path::PathBuf;
use thiserror::Error;

/// Payload type for the signature with which a host vouches for the last block of its copy.
const HOLDS: &str = "application/vnd.manes.holds";
const REPAIR: &str = "stop the host on a machine whose copy is complete, run `manes copy ADDRESS --ledger ADDRESS` \
    there, and start it again. See \"Missing records\" in docs/reference/cluster.md";

/// Confirmed records that are not where they should be.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error, Serialize, Deserialize)]
pub enum Loss {
    /// The copy ends before `record`, and the log does not continue it.
    #[error(
        "records are missing: this machine's copy ends before record {record}, but the ledger has at least {records}, and \
         no NATS server has the next block. To repair that, {REPAIR}"
    )]
    Gap { record: u64, records: u64 },
    /// The log lacks a block of the copy.
    #[error(
        "records are missing: the NATS servers have lost the block with record {record}, so no other machine can read past \
         it. This machine's copy has it. To repair that, {REPAIR}"
    )]
    LogGap { record: u64 },
    #[error(
        "records are missing: the archive on the NATS servers is incomplete, so no new machine can read the ledger. See \
         \"Repair the servers\" in docs/retention.md"
    )]
    Archive,
    /// Another history differs from the copy at this record, or earlier.
    #[error(
        "the ledger has forked: a host has signed another history, which differs from this machine's copy at or before record \
         {record}. Choose one, and restore it with `manes copy`; see \"Missing records\" in docs/reference/cluster.md"
    )]
    Fork { record: u64 },
}

/// The blocks of a copy, which another process may be writing.
pub(crate) struct CopyView<'a> {
    pub(crate) chain: &'a ChainVerifier,
    pub(crate) block_of: &'a dyn Fn(u64) -> Result<Option<Block>, LedgerError>,
}

impl CopyView<'_> {
    /// What `block` proves about this copy. With `is_held`, the block itself is known to be confirmed.
    pub(crate) fn judge(&self, block: &Block, is_held: bool) -> Result<Option<Loss>, LedgerError> {
        let is_signed = |_: &Loss| {
            BlockHeader::decode(&block.header)
                .is_ok_and(|header| is_sealed(self.chain, &header, block))
        };
        Ok(self.compare(block, is_held)?.filter(is_signed))
    }

    /// Like [`Self::judge`], whoever has signed the block.
    fn compare(&self, block: &Block, is_held: bool) -> Result<Option<Loss>, LedgerError> {
        let (Ok(header), record) = (BlockHeader::decode(&block.header), self.chain.records())
        else {
            return Ok(None);
        };
        let fork = Loss::Fork {
            record: header.first,
        };
        let loss = if header.first < record {
            let own = (self.block_of)(header.first)?;
            let own = own.and_then(|own| BlockHeader::decode(&own.header).ok());
            let agrees = |own: BlockHeader| own == header || (own.head == header.head && !is_held);
            own.is_some_and(|own| !agrees(own)).then_some(fork)
        } else if header.first == record && header.head != self.chain.head() {
            Some(fork)
        } else {
            let records = header.first.saturating_add(header.count);
            (header.first > record || is_held).then_some(Loss::Gap { record, records })
        };
        Ok(loss.filter(|_| self.chain.ledger() == Some(header.ledger)))
    }
}

/// True if a block proves that `chain` is not the whole ledger. This needs none of the chain's blocks.
pub(crate) fn is_beyond(chain: &ChainVerifier, block: &Block) -> bool {
    let view = CopyView {
        chain,
        block_of: &|_| Ok(None),
    };
    matches!(view.judge(block, false), Ok(Some(_)))
}

/// True if a key has signed the header that is enrolled in `chain`, or that the block itself enrols.
pub(crate) fn is_sealed(chain: &ChainVerifier, header: &BlockHeader, block: &Block) -> bool {
    let enrols_host = |envelope: Envelope| {
        envelope.key == Some(header.host)
            && envelope.status == Some(KEY_ENROLLED)
            && chain.is_signed_by_root(&envelope)
    };
    let is_enrolled = match chain.keys().find(|(key, _)| **key == header.host) {
        Some((_, is_revoked)) => !is_revoked,
        None => block
            .envelopes
            .iter()
            .filter_map(|bytes| key_record(bytes))
            .any(enrols_host),
    };
    let mut seals = block.seal.iter();
    is_enrolled
        && chain.ledger() == Some(header.ledger)
        && seals.any(|seal| keys::verify(&header.host, keys::BLOCK, &block.header, &seal.bytes))
}

fn key_record(bytes: &[u8]) -> Option<Envelope> {
    let envelope = Envelope::decode(bytes).ok();
    envelope.filter(|envelope| envelope.kind() == RecordKind::Key)
}

/// A block with only what is needed to check its signature, in hex digits. It contains nothing that could be erased.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Seal(String);

impl Seal {
    fn of(mut block: Block) -> Self {
        block.envelopes.retain(|bytes| key_record(bytes).is_some());
        block.bodies = vec![StoredBody::Absent; block.envelopes.len()];
        Self(hex(&block.encode()))
    }

    fn block(&self) -> Option<Block> {
        Block::decode(&unhex(&self.0)?).ok()
    }
}

/// The last block of this host's copy, which it shows to hosts that are about to lead.
#[derive(Debug, Clone)]
pub(crate) struct CopyEnd {
    pub(crate) keystore: Keystore,
    pub(crate) block: Bytes,
}

#[derive(Serialize, Deserialize)]
struct ShownEnd {
    block: Seal,
    /// The host's key, and its signature of the challenge and the block's hash.
    proof: Option<(PublicKey, String)>,
}

impl CopyEnd {
    /// The answer to a host that has asked with this challenge.
    pub(crate) fn answer(&self, challenge: &[u8]) -> Option<Bytes> {
        let block = Block::decode(&self.block).ok()?;
        let ledger = BlockHeader::decode(&block.header).ok()?.ledger;
        let signed = [&ledger.0[..], challenge, &block.hash().0].concat();
        let key = self.keystore.host(&ledger).ok().flatten();
        let shown = ShownEnd {
            block: Seal::of(block),
            proof: key.map(|key| (keys::public(&key), hex(&keys::sign(&key, HOLDS, &signed)))),
        };
        serde_json::to_vec(&shown).ok().map(Bytes::from)
    }

    /// The block in an answer, and the host of `chain` that vouches for it.
    pub(crate) fn read(
        answer: &[u8],
        challenge: &[u8],
        chain: &ChainVerifier,
    ) -> Option<(Block, Option<PublicKey>)> {
        let ShownEnd { block, proof } = serde_json::from_slice(answer).ok()?;
        let block = block.block()?;
        let (ledger, signed) = (chain.ledger()?, [challenge, &block.hash().0].concat());
        let proof = proof.filter(|(key, signature)| {
            chain.hosts().any(|host| host == key)
                && is_signed_by(key, &ledger, HOLDS, &signed, signature)
        });
        Some((block, proof.map(|(key, _)| key)))
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Exhibit {
    /// The key on whose word this counts.
    host: PublicKey,
    block: Seal,
    is_held: bool,
    voucher: Option<PublicKey>,
    loss: Loss,
}

/// What this machine knows against its copy. It is kept in a file beside the copy, because the server may lose it too, and because
/// commands must know it without the server.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Evidence {
    /// For each key, its fork or else its latest block. A revocation takes away only what that key has claimed.
    exhibits: Vec<Exhibit>,
    /// The server has lost a message that was its last one, or that may have enrolled the unknown key of a later block.
    unsigned: Option<Loss>,
}

impl Evidence {
    pub(crate) fn loss(&self) -> Option<Loss> {
        let losses = self.exhibits.iter().map(|exhibit| exhibit.loss);
        losses.max_by_key(|loss| weight(*loss)).or(self.unsigned)
    }

    /// Keeps `block` if it proves a loss. True if it does. The word of a `voucher` suffices, because the missing blocks may have
    /// enrolled the key that has signed it.
    pub(crate) fn consider(
        &mut self,
        copy: &CopyView<'_>,
        block: Block,
        is_held: bool,
        voucher: Option<PublicKey>,
    ) -> Result<bool, LedgerError> {
        let voucher = voucher.filter(|key| copy.chain.hosts().any(|host| host == key));
        let loss = match voucher {
            Some(_) => copy.compare(&block, true)?,
            None => copy.judge(&block, is_held)?,
        };
        let (Some(loss), Ok(header)) = (loss, BlockHeader::decode(&block.header)) else {
            return Ok(false);
        };
        let host = voucher.unwrap_or(header.host);
        let is_better = |known: &Exhibit| {
            let is_known_as_held = known.is_held || known.voucher.is_some();
            known.host == host
                && (weight(known.loss), is_known_as_held)
                    >= (weight(loss), is_held || voucher.is_some())
        };
        if !self.exhibits.iter().any(is_better) {
            self.exhibits.retain(|known| known.host != host);
            self.exhibits.push(Exhibit {
                host,
                block: Seal::of(block),
                is_held,
                voucher,
                loss,
            });
        }
        Ok(true)
    }

    /// Notes a gap that no signature proves. It counts until the copy grows, or the log is read again, because a replica may only
    /// have been behind.
    pub(crate) const fn suspect(&mut self, loss: Option<Loss>) {
        self.unsigned = loss;
    }

    /// Judges all evidence again, after the copy has changed.
    pub(crate) fn review(&mut self, copy: &CopyView<'_>) -> Result<(), LedgerError> {
        self.unsigned.take_if(
            |loss| !matches!(loss, Loss::Gap { record, .. } if *record == copy.chain.records()),
        );
        for exhibit in std::mem::take(&mut self.exhibits) {
            if let Some(block) = exhibit.block.block() {
                self.consider(copy, block, exhibit.is_held, exhibit.voucher)?;
            }
        }
        Ok(())
    }

    /// The log has another history. Its later blocks are not missing here, and must not count after an operator has chosen this copy.
    pub(crate) fn drop_gaps(&mut self) {
        self.unsigned = None;
        self.exhibits
            .retain(|exhibit| matches!(exhibit.loss, Loss::Fork { .. }));
    }

    /// An operator has chosen the history of this copy.
    pub(crate) fn drop_forks(&mut self) {
        self.exhibits
            .retain(|exhibit| !matches!(exhibit.loss, Loss::Fork { .. }));
    }

    pub(crate) fn load(place: &CopyPlace) -> Result<Self, OpenError> {
        let path = file(place);
        let read = read_if_exists(&*place.options.disk, &path).and_then(|bytes| {
            bytes.map_or_else(
                || Ok(Self::default()),
                |bytes| Ok(serde_json::from_slice(&bytes)?),
            )
        });
        read.map_err(|source| OpenError::Io { path, source })
    }

    pub(crate) fn store(&self, place: &CopyPlace) -> Result<(), OpenError> {
        let (disk, path) = (&*place.options.disk, file(place));
        let stored = match self.loss() {
            None => remove_if_exists(disk, &path),
            Some(_) => serde_json::to_vec(self)
                .map_err(io::Error::from)
                .and_then(|bytes| replace(disk, &path, &bytes).map_err(|failure| failure.source)),
        };
        stored.map_err(|source| OpenError::Io { path, source })
    }
}

/// A fork outweighs any gap, and a long gap a short one.
const fn weight(loss: Loss) -> u64 {
    match loss {
        Loss::Gap { records, .. } => records,
        Loss::LogGap { .. } | Loss::Archive | Loss::Fork { .. } => u64::MAX,
    }
}

fn file(place: &CopyPlace) -> PathBuf {
    place.folder.with_extension("missing")
}

impl CopyPlace {
    /// The loss that this machine has evidence of.
    ///
    /// # Errors
    /// The file with the evidence cannot be read.
    pub fn loss(&self) -> Result<Option<Loss>, OpenError> {
        Ok(Evidence::load(self)?.loss())
    }

    /// Drops that evidence, because an operator replaces the copy.
    ///
    /// # Errors
    /// The file cannot be removed.
    pub fn accept_loss(&self) -> Result<(), OpenError> {
        Evidence::default().store(self)
    }
}
