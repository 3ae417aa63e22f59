//! Reads the log into this host's copy of the ledger.
//!
//! Invariant: all hosts take the same messages as blocks and skip the same others, so their copies are
//! equal.
//!
//! A message counts only if an enrolled host key has sealed it, if it continues the chain, and if it has all
//! records and bodies of the block. The signature covers only the header, so a stranger could combine it with
//! other content.
//!
//! Any other message is skipped, but may be [evidence](crate::evidence) that the log has lost the next block.
//!
//! A copy is synced only before a checkpoint, a takeover and the leader's outside writes, because the log still has its blocks. After a power cut, the copy
//! ends before its first damaged block, and the rest is read again.

mod archived;
mod doubt;
mod repair;

use crate::archive::{self, Anchor, ArchiveReader, damaged};
use crate::error::ClusterError;
use crate::evidence::Evidence;
use crate::message::{self, MISSING_PART};
use crate::place::CopyPlace;
use crate::position::LogPosition;
use crate::server::{LedgerServer, LogMessage, ServerError, WINDOW};
use bytes::Bytes;
use manes_format::block::Block;
use manes_format::ids::{Digest, LedgerId};
use manes_format::verify::ChainVerifier;
use manes_ledger::records::Records as _;
use manes_ledger::{LedgerCopy, NextBlock, OpenError};
use std::sync::Arc;

/// A copy that follows the log.
#[derive(Debug)]
pub(crate) struct Follower {
    pub(crate) server: Arc<dyn LedgerServer>,
    pub(crate) copy: LedgerCopy,
    /// Sequence number of the last message that was read.
    pub(crate) last: u64,
    /// A sequence number before the last block.
    before: u64,
    /// Hash of the last block of the copy.
    end: Option<Digest>,
    /// That block itself.
    last_block: Bytes,
    /// True if that block was found in the log.
    is_found: bool,
    /// Its sequence number there.
    pub(crate) end_sequence: u64,
    /// The sequence number after which blocks were skipped, because an earlier one was missing.
    skipped_after: Option<u64>,
    /// The server has lost no message between the last block and this sequence number.
    unbroken: u64,
    evidence: Evidence,
    stored_evidence: Evidence,
    pub(crate) place: CopyPlace,
}

/// The result of opening a shared ledger.
pub(crate) enum OpenedLedger {
    /// The ledger, with this host's copy of it.
    Found(Box<Follower>),
    /// Neither the log nor the copy has a block.
    Missing {
        /// Sequence number of the last message that was read.
        last: u64,
    },
}

impl Follower {
    /// Opens the copy and reads all of the log.
    pub(crate) fn open(
        server: &Arc<dyn LedgerServer>,
        place: &CopyPlace,
    ) -> Result<OpenedLedger, ClusterError> {
        let mut opened = Self::open_copy(server, place)?;
        if let OpenedLedger::Found(follower) = &mut opened {
            follower.synchronize()?;
        }
        Ok(opened)
    }

    /// Opens the copy. It has at least the first block, and needs [`Follower::synchronize`].
    pub(crate) fn open_copy(
        server: &Arc<dyn LedgerServer>,
        place: &CopyPlace,
    ) -> Result<OpenedLedger, ClusterError> {
        let open = |first: Option<&[u8]>| {
            LedgerCopy::open(
                &place.folder,
                &place.home,
                place.system.clone(),
                &place.options,
                first,
            )
        };
        let files = place.options.disk.list(&place.folder);
        if files.is_err_and(|error| error.kind() == std::io::ErrorKind::NotFound) {
            place.accept_loss()?;
        }
        let (first, after) = first_block(&**server)?;
        let mut copy = open(first.as_deref());
        if matches!(copy, Err(OpenError::NoLedger { .. }))
            && let Some(mut archive) = ArchiveReader::open(&**server)?
        {
            let blocks = archive.blocks(0)?.unwrap_or_default();
            copy = open(Some(&blocks.first().ok_or_else(damaged)?.encode()));
        }
        let copy = match copy {
            Err(OpenError::NoLedger { .. }) => {
                if server.has_removed()? || lacks_beginning(&**server)? {
                    return Err(ClusterError::LostBeginning);
                }
                return Ok(OpenedLedger::Missing { last: after });
            }
            copy => copy?,
        };
        let follower = Self::new(server, place, copy)?;
        Ok(OpenedLedger::Found(Box::new(follower)))
    }

    fn new(
        server: &Arc<dyn LedgerServer>,
        place: &CopyPlace,
        copy: LedgerCopy,
    ) -> Result<Self, ClusterError> {
        let last = copy.block_of(copy.records().saturating_sub(1))?;
        let evidence = Evidence::load(place)?;
        Ok(Self {
            server: server.clone(),
            end: last.as_ref().map(Block::hash),
            last_block: last.map(|block| block.encode().into()).unwrap_or_default(),
            end_sequence: 0,
            skipped_after: None,
            unbroken: 0,
            stored_evidence: evidence.clone(),
            evidence,
            copy,
            last: 0,
            before: 0,
            is_found: false,
            place: place.clone(),
        })
    }

    /// Finds the end of the copy in the log, and reads all later messages.
    ///
    /// If the log has lost blocks that the copy has, they are appended again, byte for byte.
    pub(crate) fn synchronize(&mut self) -> Result<(), ClusterError> {
        self.synchronize_with(|_| {})
    }

    /// Like [`Follower::synchronize`]. `progress` is called whenever the copy has grown.
    pub(crate) fn synchronize_with(
        &mut self,
        progress: impl Fn(&Self),
    ) -> Result<(), ClusterError> {
        let stored = LogPosition::load(self.copy.derived().as_ref()).0;
        loop {
            for start in [stored, 0] {
                self.begin_after(start);
                while self.follow()? {
                    if self.is_found {
                        progress(self);
                    }
                }
                if self.is_found {
                    return self.doubt_end();
                }
            }
            self.show();
            let found = self.common_records()?;
            let missing = self.copy.records().saturating_sub(found.common);
            if missing == 0 {
                // Another host has restored them in the meantime.
                continue;
            }
            // Another replica may hold the next block. No search would look for it before the restored blocks.
            self.end_sequence = found.matched;
            if self.search_replicas(u64::MAX)? {
                continue;
            }
            self.last = found.last;
            tracing::warn!(
                missing,
                "the server has lost the latest records; this host restores them"
            );
            if self.append_from(found.common)? {
                self.is_found = true;
                return Ok(());
            }
        }
    }

    /// Looks for the end of the copy after this sequence number.
    const fn begin_after(&mut self, sequence: u64) {
        (self.last, self.before, self.end_sequence) = (sequence, sequence, sequence);
        (self.is_found, self.skipped_after, self.unbroken) = (false, None, 0);
        self.evidence.suspect(None);
    }

    /// Reads the next messages. Returns false if there are none.
    pub(crate) fn follow(&mut self) -> Result<bool, ClusterError> {
        let messages = self.server.read(self.last, WINDOW)?;
        for message in &messages {
            if !self.take(message)? {
                break;
            }
        }
        // A copy that is far behind collects the erasures, and rewrites each segment once.
        if messages.len() < WINDOW {
            self.copy.apply_erasures()?;
        }
        self.copy.save_if_due();
        self.keep_evidence()?;
        Ok(!messages.is_empty())
    }

    /// Stores the artifacts of a component. The interpreter comes first, so that a crash leaves no program without it.
    fn fetch_component(&self, digest: &Digest) -> Result<(), ClusterError> {
        let fetch = |digest: &Digest| {
            let content = archive::artifact(&*self.server, digest)?;
            if content.is_none() {
                tracing::warn!(%digest, "the server does not have this component");
            }
            Ok::<_, ClusterError>(content)
        };
        let named = fetch(digest)?;
        let interpreter = named
            .as_deref()
            .and_then(manes_format::program::interpreter_of);
        let interpreter = interpreter.filter(|digest| self.copy.lacks_artifact(digest));
        for content in interpreter
            .as_ref()
            .map(fetch)
            .transpose()?
            .flatten()
            .into_iter()
            .chain(named)
        {
            self.copy.put_artifact(&content)?;
        }
        Ok(())
    }

    /// Adds the next block to the copy, after its components.
    fn add(&mut self, block: Bytes) -> Result<(), ClusterError> {
        for digest in self.copy.missing_artifacts(&block) {
            self.fetch_component(&digest)?;
        }
        self.end = Some(self.copy.add(&block)?);
        self.last_block = block;
        Ok(())
    }

    /// Returns false if reading continues at another place than after this message.
    fn take(&mut self, message: &LogMessage) -> Result<bool, ClusterError> {
        let next = message::next_block(&*self.server, message, self.copy.next_block());
        let lacks_parts = matches!(&next, Err(error) if *error.0 == *MISSING_PART);
        if !lacks_parts && let Some(block) = next? {
            self.add(block)?;
            self.found_end_at(message.sequence);
            let skipped_after = self.skipped_after.take();
            self.last = skipped_after.map_or(self.last, |after| after.min(self.last));
            return Ok(skipped_after.is_none());
        }
        let sealed = message::sealed(&message.payload);
        let (is_end, records_before) = if let Some((header, block)) = &sealed {
            let is_end = !self.is_found && Some(block.hash()) == self.end;
            (is_end, header.first + u64::from(lacks_parts))
        } else if let Some(anchor) = Anchor::decode(&message.payload) {
            let is_end = !self.is_found && Some(anchor.last) == self.end;
            let is_valid = || Anchor::valid_in(&*self.server, message, self.copy.id());
            (is_end && is_valid()?.is_some(), anchor.records)
        } else {
            (false, 0)
        };
        if records_before > self.copy.records() && self.catch_up()? {
            return Ok(false);
        }
        if is_end {
            self.found_end_at(message.sequence);
        } else if let Some(sealed) = sealed
            && self.doubt(message.sequence, sealed, lacks_parts)?
        {
            return Ok(false);
        }
        self.last = message.sequence;
        Ok(true)
    }

    const fn found_end_at(&mut self, sequence: u64) {
        (self.before, self.is_found) = (self.last, true);
        (self.last, self.end_sequence) = (sequence, sequence);
    }

    /// Stores the position in the log for the next start, unless skipped blocks may lie before it.
    pub(crate) fn store_position(&self) {
        if let Some(derived) = self.copy.derived().filter(|_| self.loss().is_none()) {
            LogPosition(self.before).store(&derived);
        }
    }
}

/// The first block of the ledger if it is in the log, and the sequence number of the last message that was read.
pub(crate) fn first_block(server: &dyn LedgerServer) -> Result<(Option<Bytes>, u64), ServerError> {
    let (mut first, mut after) = (None, 0);
    let verifier = ChainVerifier::new();
    while first.is_none()
        && let Some(found) = server.next(after)?
    {
        if Anchor::decode(&found.payload).is_some() && Anchor::current(server)?.is_some() {
            break;
        }
        after = found.sequence;
        first = message::next_block(server, &found, NextBlock(&verifier))?;
    }
    Ok((first, after))
}

/// True if the log begins in the middle of a ledger.
pub(crate) fn lacks_beginning(server: &dyn LedgerServer) -> Result<bool, ServerError> {
    let first = server.next(0)?;
    Ok(first.is_some_and(|first| message::is_later_block(&first.payload)))
}

/// Adds all new records to the copy, and closes it. Returns the ledger's id and the number of its
/// records.
pub(crate) fn update_copy(
    server: &Arc<dyn LedgerServer>,
    place: &CopyPlace,
) -> Result<Option<(LedgerId, u64)>, ClusterError> {
    match Follower::open(server, place)? {
        OpenedLedger::Found(follower) => {
            let end = (follower.copy.id(), follower.copy.records());
            let loss = follower.loss();
            follower.store_position();
            follower.copy.close()?;
            loss.map_or(Ok(Some(end)), |loss| Err(loss.into()))
        }
        OpenedLedger::Missing { .. } => Ok(None),
    }
}

/// The ledger's id and the number of its records, according to the last message of the log. `None` if
/// that message is neither a block nor an anchor.
pub(crate) fn end(server: &dyn LedgerServer) -> Result<Option<(LedgerId, u64)>, ClusterError> {
    let last = server.last()?;
    if let Some(anchor) = last.as_ref().and_then(|last| Anchor::decode(&last.payload)) {
        return Ok(Some((anchor.ledger, anchor.records)));
    }
    let header = last.and_then(|last| message::header(&last.payload));
    Ok(header.map(|(header, _)| (header.ledger, header.first + header.count)))
}
