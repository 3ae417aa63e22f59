//! Reads the log into this host's copy of the ledger.
//!
//! Invariant: all hosts take the same messages as blocks and skip the same others, so their copies are
//! equal.
//!
//! A message counts only if an enrolled host key has sealed it, if it continues the chain, and if it has all
//! records and bodies of the block. The signature covers only the header, so a stranger could combine it with
//! other content.
//!
//! A copy is synced only before a checkpoint, because the log still has its blocks. After a power cut, the copy
//! ends before its first damaged block, and the rest is read again.

mod archived;

use crate::archive::{self, Anchor, ArchiveReader, damaged};
use crate::message;
use crate::position::LogPosition;
use crate::server::{LOST_BEGINNING, LedgerServer, LogMessage, ServerError, TRIES};
use crate::settings::UnfitStream;
use bytes::Bytes;
use manes_format::ids::{Digest, LedgerId};
use manes_format::verify::ChainVerifier;
use manes_ledger::records::Records as _;
use manes_ledger::{LedgerCopy, LedgerError, LedgerOptions, NextBlock, OpenError};
use manes_system::System;
use std::path::PathBuf;
use std::sync::Arc;
use thiserror::Error;

/// Number of messages that are read at a time while the copy is far behind.
const WINDOW: usize = 64;

/// Why this host cannot follow a shared ledger.
#[derive(Debug, Error)]
pub enum ClusterError {
    /// The server failed or did not answer.
    #[error("the server of the shared ledger failed: {0}")]
    Server(#[from] ServerError),
    /// The copy cannot be opened.
    #[error(transparent)]
    Open(#[from] OpenError),
    /// The copy cannot be written or read.
    #[error(transparent)]
    Ledger(#[from] LedgerError),
    /// The copy and the log have different blocks at the same place.
    #[error(
        "the copy in {} does not belong to the ledger on the server: their blocks differ from record \
         {record} on. If the server has the right ledger, move the folder away, and the host fetches \
         a new copy",
        folder.display()
    )]
    OtherHistory {
        folder: PathBuf,
        /// The first record that differs.
        record: u64,
    },
    /// The settings of a stream delete records.
    #[error(transparent)]
    Settings(#[from] UnfitStream),
    /// The server has deleted records, and this host needs them or cannot send them again.
    #[error("{}", LOST_BEGINNING)]
    LostBeginning,
    /// The log is empty, but this host has a copy.
    #[error(
        "the server has no records of this ledger, but the copy in {} has {records}. Check the \
         address. If the server has lost its data, restore them from this copy: `manes copy ADDRESS \
         --ledger ADDRESS`. To create a new ledger on the server, move the folder away",
        folder.display()
    )]
    EmptyLog { folder: PathBuf, records: u64 },
}

/// The place of this host's copy, and of its keys.
#[derive(Debug, Clone)]
pub struct CopyPlace {
    /// The folder of the copy.
    pub folder: PathBuf,
    /// The folder with keys and checkpoints.
    pub home: PathBuf,
    pub system: System,
    pub options: LedgerOptions,
}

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
    /// True if that block was found in the log.
    is_found: bool,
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
        Ok(Self {
            server: server.clone(),
            end: copy.last_block()?,
            copy,
            last: 0,
            before: 0,
            is_found: false,
            place: place.clone(),
        })
    }

    /// Appends all blocks of a ledger to the log, which must be empty or have the first of these
    /// blocks. Returns the number of records.
    pub(crate) fn upload(
        server: &Arc<dyn LedgerServer>,
        place: &CopyPlace,
    ) -> Result<u64, ClusterError> {
        let (folder, home) = (&place.folder, &place.home);
        let copy = LedgerCopy::open(folder, home, place.system.clone(), &place.options, None)?;
        let mut follower = Self::new(server, place, copy)?;
        let mut tries = 1;
        loop {
            let next = match follower.common_records() {
                Err(ClusterError::EmptyLog { .. }) => 0,
                common => common?,
            };
            match follower.append_from(next) {
                Ok(true) => break,
                Ok(false) => {}
                // A cluster confirms a new stream shortly before it listens.
                Err(ClusterError::Server(_)) if tries < TRIES => tries += 1,
                Err(error) => return Err(error),
            }
        }
        follower.store_position();
        let records = follower.copy.records();
        follower.copy.close()?;
        Ok(records)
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
                (self.last, self.before) = (start, start);
                self.is_found = false;
                while self.follow()? {
                    if self.is_found {
                        progress(self);
                    }
                }
                if self.is_found {
                    return Ok(());
                }
            }
            let next = self.common_records()?;
            let missing = self.copy.records().saturating_sub(next);
            if missing == 0 {
                // Another host has restored them in the meantime.
                continue;
            }
            tracing::warn!(
                missing,
                "the server has lost the latest records; this host restores them"
            );
            if self.append_from(next)? {
                return Ok(());
            }
        }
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
    fn add(&mut self, block: &[u8]) -> Result<(), ClusterError> {
        for digest in self.copy.missing_artifacts(block) {
            self.fetch_component(&digest)?;
        }
        self.end = Some(self.copy.add(block)?);
        Ok(())
    }

    /// Returns false if reading continues at another place than after this message.
    fn take(&mut self, message: &LogMessage) -> Result<bool, ClusterError> {
        let next = message::next_block(&*self.server, message, self.copy.next_block())?;
        let (is_end, records_before) = if let Some(block) = next {
            self.add(&block)?;
            (true, 0)
        } else if let Some((header, hash)) = message::header(&message.payload) {
            (!self.is_found && Some(hash) == self.end, header.first)
        } else if let Some(anchor) = Anchor::decode(&message.payload) {
            let is_end = !self.is_found && Some(anchor.last) == self.end;
            (is_end && self.anchor_in(message)?.is_some(), anchor.records)
        } else {
            (false, 0)
        };
        if records_before > self.copy.records() && self.catch_up()? {
            return Ok(false);
        }
        if is_end {
            (self.before, self.is_found) = (self.last, true);
        }
        self.last = message.sequence;
        Ok(true)
    }

    /// Stores the position in the log for the next start.
    pub(crate) fn store_position(&self) {
        if let Some(derived) = self.copy.derived() {
            LogPosition(self.before).store(&derived);
        }
    }

    /// Number of records in the first blocks of the log that the copy also has. Leaves `last` at the end
    /// of the log, unless the log has more blocks than the copy.
    pub(crate) fn common_records(&mut self) -> Result<u64, ClusterError> {
        let other = |record| ClusterError::OtherHistory {
            folder: self.place.folder.clone(),
            record,
        };
        let mut common = 0;
        // An interrupted restoration can leave anchors and nothing else.
        let mut is_empty = true;
        let mut has_own_blocks = false;
        self.last = 0;
        while let Some(message) = self.server.next(self.last)? {
            self.last = message.sequence;
            if let Some(anchor) = self.anchor_in(&message)? {
                let last = anchor.records.saturating_sub(1);
                match self.copy.block_of(last)? {
                    Some(own) if own.hash() == anchor.last => common = anchor.records,
                    Some(_) => return Err(other(last)),
                    None => return Ok(self.copy.records()),
                }
            } else if Anchor::decode(&message.payload).is_none() {
                is_empty = false;
            }
            let Some((header, hash)) = message::header(&message.payload) else {
                continue;
            };
            has_own_blocks |= header.ledger == self.copy.id();
            if header.ledger != self.copy.id() || header.first != common {
                continue;
            }
            let own = self.copy.block_of(common)?;
            let Some(own) = own else {
                // The log has all blocks of the copy, and more.
                return Ok(common);
            };
            if own.hash() != hash {
                return Err(other(common));
            }
            common += header.count;
        }
        match (common, is_empty) {
            (0, true) => Err(ClusterError::EmptyLog {
                folder: self.place.folder.clone(),
                records: self.copy.records(),
            }),
            (0, _) if has_own_blocks => Err(ClusterError::LostBeginning),
            (0, _) => Err(other(0)),
            (common, _) => Ok(common),
        }
    }

    /// Appends the blocks of the copy to the log, beginning with record `next`. Returns false if the log
    /// changed in the meantime.
    fn append_from(&mut self, mut next: u64) -> Result<bool, ClusterError> {
        let blocks = self.copy.blocks();
        let erased = blocks.erased_since(blocks.shared_since()?)?;
        if erased.first_from(next).is_some() {
            return self.restore_archive(&erased);
        }
        while let Some(block) = self.copy.block_of(next)? {
            for artifact in self.copy.artifacts_of(&block)? {
                message::put_content(&*self.server, &Digest::of(&artifact), &artifact)?;
            }
            let message = message::encode(&*self.server, &block.encode())?;
            if !self.append(&message)? {
                return Ok(false);
            }
            next += block.envelopes.len() as u64;
        }
        Ok(true)
    }

    /// Appends a message after the last one that was read. Returns false if the log changed in the meantime.
    fn append(&mut self, message: &Bytes) -> Result<bool, ServerError> {
        match self.server.append(message, self.last) {
            Ok(sequence) => (self.before, self.last) = (self.last, sequence),
            Err(error) => {
                let last = self.server.last()?;
                if last.map_or(0, |last| last.sequence) == self.last {
                    return Err(error);
                }
                // Another host may be appending the same blocks.
                tracing::debug!(%error, "the log has changed");
                return Ok(false);
            }
        }
        Ok(true)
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
            follower.store_position();
            follower.copy.close()?;
            Ok(Some(end))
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
