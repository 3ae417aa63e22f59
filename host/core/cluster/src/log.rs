//! The commit protocol: how the host that leads appends a block to the log.
//!
//! The server stores a message only if the log still ends where this host thinks that it ends. So the
//! position of a block is also its protection: if another host was faster, this host's block is never
//! stored.
//!
//! Invariant: the result of each append becomes known. If the server's answer is lost, the message
//! after the last known one tells what happened: it is this host's block, or another host's block, or
//! it does not exist yet and this host sends the same bytes again. A second copy can never be stored,
//! because the first one has changed the end of the log.

use crate::archive::Anchor;
use crate::cut::{CutError, LogCut};
use crate::evidence::{self, CopyEnd};
use crate::message;
use crate::position::LogPosition;
use crate::server::{HostInfo, LedgerServer, Presence, ServerError, persist};
use bytes::Bytes;
use manes_format::ids::Digest;
use manes_ledger::keystore::Keystore;
use manes_ledger::{
    DerivedFiles, LedgerError, NextBlock, PendingCut, SharedLog, SharedLogError, StoredBlocks,
};
use parking_lot::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};

/// How often a block is sent again because a stranger has written into the log meanwhile.
const STRANGERS_MAX: u32 = 10;
/// Number of failures of its first block after which a host lets another host lead.
const FIRST_FAILURES_MAX: u32 = 5;
/// Number of blocks after which the position in the log is stored again.
const POSITION_BLOCKS: u64 = 1_024;

/// The log, as the host that leads sees it.
#[derive(Debug)]
pub(crate) struct LeaderLog {
    server: Arc<dyn LedgerServer>,
    host: HostInfo,
    keystore: Keystore,
    end: Mutex<LogEnd>,
    /// The sequence number of the last message, for other hosts.
    known: Arc<AtomicU64>,
    /// Where the position in the log is stored.
    derived: OnceLock<DerivedFiles>,
}

/// The end of the log, as far as this host knows it.
#[derive(Debug)]
struct LogEnd {
    /// Sequence number of the last message.
    last: u64,
    /// A sequence number before the last block.
    before: u64,
    /// SHA-256 of this host's last message.
    own: Option<Digest>,
    /// Number of blocks that this host has appended.
    blocks: u64,
    failures: u32,
    /// Tells other hosts that this host leads. `None` until the first block is stored.
    presence: Option<Box<dyn Presence>>,
}

impl LeaderLog {
    /// The log of a host that begins to lead after the message `last`.
    pub(crate) fn new(
        server: Arc<dyn LedgerServer>,
        last: u64,
        host: &HostInfo,
        keystore: Keystore,
    ) -> Self {
        let end = LogEnd {
            last,
            before: last,
            own: None,
            blocks: 0,
            failures: 0,
            presence: None,
        };
        Self {
            server,
            host: host.clone(),
            keystore,
            end: Mutex::new(end),
            known: Arc::new(AtomicU64::new(last)),
            derived: OnceLock::new(),
        }
    }

    /// Stores the position in the log in these files from now on.
    pub(crate) fn store_position_in(&self, derived: Option<DerivedFiles>) {
        if let Some(derived) = derived {
            // This function is called once.
            let _ = self.derived.set(derived);
        }
    }

    /// The server has stored this host's block.
    fn stored(&self, end: &mut LogEnd, own: &Bytes, sequence: u64) {
        end.before = end.last;
        end.last = sequence;
        end.own = Some(Digest::of(own));
        end.blocks += 1;
        self.known.store(sequence, Ordering::Relaxed);
        if let Some(block) = message::block_bytes(own) {
            let keystore = self.keystore.clone();
            self.server.show_copy(CopyEnd { keystore, block });
        }
        if end.presence.is_none() {
            // If this fails, the next block repeats it.
            end.presence = self
                .server
                .announce(&self.host, true, self.known.clone())
                .ok();
        }
        if end.blocks.is_multiple_of(POSITION_BLOCKS) {
            self.store_position(end);
        }
    }

    fn store_position(&self, end: &LogEnd) {
        if let Some(derived) = self.derived.get() {
            LogPosition(end.before).store(derived);
        }
    }

    /// Appends the message `own` after the last message.
    fn append_after(
        &self,
        end: &mut LogEnd,
        own: &Bytes,
        next: NextBlock<'_>,
    ) -> Result<(), SharedLogError> {
        let mut failure = ServerError::new("other programs write into the log");
        for _ in 0..STRANGERS_MAX {
            match self.server.append(own, end.last) {
                Ok(sequence) => {
                    self.stored(end, own, sequence);
                    return Ok(());
                }
                Err(error) => failure = error,
            }
            let before = end.last;
            if self.look(end, Some(own), next)? {
                return Ok(());
            }
            if end.last == before {
                break;
            }
        }
        Err(unavailable(failure))
    }

    /// Looks at the messages after the last known one. True if `own` is the next one. False if there is
    /// no block. Skips all other messages, as all hosts do.
    fn look(
        &self,
        end: &mut LogEnd,
        own: Option<&Bytes>,
        next: NextBlock<'_>,
    ) -> Result<bool, SharedLogError> {
        while let Some(found) = self.server.next(end.last).map_err(unavailable)? {
            if let Some(own) = own.filter(|own| **own == found.payload) {
                self.stored(end, own, found.sequence);
                return Ok(true);
            }
            // Another leader may have cut the log, and its first block with it.
            let anchor = Anchor::current(&*self.server).map_err(unavailable)?;
            if anchor.is_some_and(|(sequence, _)| sequence > end.last) {
                return Err(SharedLogError::Superseded);
            }
            // A stranger has copied the header of this block. The other hosts take the first complete copy and skip
            // the others, so this host sends the block again.
            if let Some(own) = own
                && message::block_hash(own) == message::block_hash(&found.payload)
            {
                end.last = found.sequence;
                continue;
            }
            let block = message::next_block(&*self.server, &found, next);
            let is_beyond = |(_, block)| evidence::is_beyond(next.0, &block);
            // As a follower, this host finds out what is missing.
            if matches!(&block, Err(error) if *error.0 == *message::MISSING_PART)
                || block.map_err(unavailable)?.is_some()
                || message::sealed(&found.payload).is_some_and(is_beyond)
            {
                return Err(SharedLogError::Superseded);
            }
            end.last = found.sequence;
        }
        let last = self.server.last().map_err(unavailable)?;
        if last.map_or(0, |last| last.sequence) < end.last {
            return Err(SharedLogError::Lost);
        }
        Ok(false)
    }

    /// Checks that the log still has this host's last message at its place.
    fn check_own(&self, end: &LogEnd) -> Result<(), SharedLogError> {
        let Some(own) = end.own.filter(|_| end.before < end.last) else {
            return Ok(());
        };
        let found = self.server.next(end.before).map_err(unavailable)?;
        match found {
            Some(found) if Digest::of(&found.payload) != own => Err(SharedLogError::Lost),
            _ => Ok(()),
        }
    }
}

impl SharedLog for LeaderLog {
    fn append(&self, block: &[u8], next: NextBlock<'_>) -> Result<(), SharedLogError> {
        let mut end = self.end.lock();
        let own = message::encode(&*self.server, block, message::put_content).map_err(unavailable);
        let appended = own.and_then(|own| self.append_after(&mut end, &own, next));
        if let Err(SharedLogError::Unavailable { .. }) = &appended {
            end.failures += 1;
            if end.blocks == 0 && end.failures >= FIRST_FAILURES_MAX {
                return Err(SharedLogError::Superseded);
            }
        }
        appended
    }

    fn check(&self, next: NextBlock<'_>) -> Result<(), SharedLogError> {
        let mut end = self.end.lock();
        self.check_own(&end)?;
        self.look(&mut end, None, next)?;
        let checked = self.server.check_settings();
        checked.map_err(|unfit| unavailable(ServerError::new(unfit)))
    }

    fn put_artifact(&self, digest: &Digest, content: &[u8]) -> Result<(), SharedLogError> {
        message::put_content(&*self.server, digest, content).map_err(unavailable)
    }

    fn allow_erasure(&self) -> Result<(), LedgerError> {
        self.server
            .allow_erasure()
            .map_err(|error| LedgerError::SharedErasure {
                why: error.to_string(),
            })
    }

    fn first_unpublished(
        &self,
        ledger: &dyn manes_ledger::Ledger,
        until: u64,
    ) -> Result<Option<u64>, LedgerError> {
        let found = self.server.first_unpublished(ledger, until);
        found.map_err(|error| LedgerError::SharedErasure {
            why: error.to_string(),
        })
    }

    fn prepare_cut(
        self: Arc<Self>,
        blocks: StoredBlocks<'_>,
    ) -> Result<Option<Box<dyn PendingCut>>, LedgerError> {
        // Other hosts take this one for the leader as long as the log exists, and a cut must not prolong that.
        let (log, server) = (Arc::downgrade(&self), self.server.clone());
        drop(self);
        let cut = LogCut::prepare(&*server, blocks).map_err(unfinished)?;
        Ok(cut.map(|cut| Box::new(LeaderCut { log, server, cut }) as _))
    }
}

/// A cut whose anchor the leader appends like a block.
#[derive(Debug)]
struct LeaderCut {
    log: Weak<LeaderLog>,
    server: Arc<dyn LedgerServer>,
    cut: LogCut,
}

impl PendingCut for LeaderCut {
    fn commit(&mut self, blocks: StoredBlocks<'_>, next: NextBlock<'_>) -> Result<(), LedgerError> {
        let log = self.log.upgrade().ok_or(LedgerError::Closed)?;
        let anchor = self.cut.anchor(&*self.server, blocks).map_err(unfinished)?;
        let mut end = log.end.lock();
        log.append_after(&mut end, &anchor, next)?;
        persist(|| self.server.purge(end.last)).map_err(unfinished)?;
        // Only a host that still leads may remove pieces.
        log.look(&mut end, None, next)?;
        Ok(())
    }

    fn finish(self: Box<Self>) {
        if let Err(error) = self.cut.remove_unused(&*self.server) {
            tracing::warn!(%error, "cannot free space on the server; the next erasure frees it");
        }
    }
}

impl Drop for LeaderLog {
    fn drop(&mut self) {
        let end = self.end.lock();
        if end.blocks > 0 {
            self.store_position(&end);
        }
    }
}

fn unavailable(error: ServerError) -> SharedLogError {
    SharedLogError::Unavailable { reason: error.0 }
}

fn unfinished(error: impl Into<CutError>) -> LedgerError {
    match error.into() {
        CutError::Ledger(error) => error,
        CutError::Server(error) => LedgerError::SharedErasure {
            why: format!(
                "{error}. The server keeps the content until a leader has finished the erasure"
            ),
        },
    }
}
