//! The log of a ledger that several hosts share, for example a stream on a NATS server.
//!
//! One of the hosts leads. It seals all blocks and appends each of them to the log before it writes
//! the block into its own folder. The other hosts read the log and keep copies, see
//! [`crate::LedgerCopy`].

use crate::Ledger;
use crate::error::{LedgerError, SharedLogError};
use crate::stored_blocks::StoredBlocks;
use manes_format::block::Block;
use manes_format::ids::Digest;
use manes_format::verify::ChainVerifier;
use std::fmt::Debug;
use std::sync::Arc;

/// Numbers what the hosts of a shared ledger write and tell each other. Hosts whose numbers differ by one can take over from each
/// other, and only those with the same number share attempts.
///
/// Raise it once after a release, with the first change of a message, or of anything that the released hosts would misread or not enforce.
pub const PROTOCOL: u32 = 10;

/// Tells whether bytes in the log are the next block after this chain. All hosts skip all other bytes.
#[derive(Debug, Clone, Copy)]
pub struct NextBlock<'a>(pub &'a ChainVerifier);

impl NextBlock<'_> {
    /// See [`ChainVerifier::is_continued_by`].
    #[must_use]
    pub fn is_block(self, bytes: &[u8]) -> bool {
        Block::decode(bytes).is_ok_and(|block| self.0.is_continued_by(&block))
    }

    /// See [`ChainVerifier::is_continued_by_header`].
    #[must_use]
    pub fn is_header(self, bytes: &[u8]) -> bool {
        Block::decode(bytes).is_ok_and(|block| self.0.is_continued_by_header(&block))
    }
}

/// The log of a shared ledger, with the end of the chain in it.
#[derive(Debug)]
pub(super) struct CommittedLog {
    pub(super) log: Arc<dyn SharedLog>,
    /// The chain up to the last block that the log has confirmed.
    pub(super) end: ChainVerifier,
}

impl CommittedLog {
    pub(super) fn new(log: Arc<dyn SharedLog>, verifier: &ChainVerifier) -> Self {
        Self {
            log,
            end: verifier.end(),
        }
    }
}

/// The log of a shared ledger, for the host that leads.
///
/// The log accepts a block only from a host that knows all earlier blocks. So of two hosts that both
/// believe that they lead, at most one can append.
pub trait SharedLog: Send + Sync + Debug + 'static {
    /// Appends a block. Returns when the log has stored it durably. This is the commit point of a
    /// shared ledger.
    ///
    /// # Errors
    /// See [`SharedLogError`].
    fn append(&self, block: &[u8], next: NextBlock<'_>) -> Result<(), SharedLogError>;

    /// Checks that no other host has appended a block since the last call of this log. So a host that
    /// has nothing to write also learns that it does not lead any more.
    ///
    /// # Errors
    /// See [`SharedLogError`].
    fn check(&self, next: NextBlock<'_>) -> Result<(), SharedLogError>;

    /// Stores an artifact durably, before a block names it.
    ///
    /// # Errors
    /// [`SharedLogError::Unavailable`].
    fn put_artifact(&self, digest: &Digest, content: &[u8]) -> Result<(), SharedLogError>;

    /// Makes sure that the server and the running hosts can erase, before a record says that they do.
    ///
    /// # Errors
    /// [`LedgerError::SharedErasure`].
    fn allow_erasure(&self) -> Result<(), LedgerError>;

    /// See [`Ledger::first_unpublished`].
    ///
    /// # Errors
    /// [`LedgerError::SharedErasure`].
    fn first_unpublished(
        &self,
        _ledger: &dyn Ledger,
        _until: u64,
    ) -> Result<Option<u64>, LedgerError> {
        Ok(None)
    }

    /// Does the slow part of removing erased bodies from the log, while the ledger grows. `None` if the log has none.
    ///
    /// # Errors
    /// The server has failed, or the copy cannot be read.
    fn prepare_cut(
        self: Arc<Self>,
        blocks: StoredBlocks<'_>,
    ) -> Result<Option<Box<dyn PendingCut>>, LedgerError>;
}

/// A log that is ready to drop its messages, because it has stored their blocks again without the erased bodies.
pub trait PendingCut: Send + Debug {
    /// Drops the messages. No block or artifact may be added during this call.
    ///
    /// # Errors
    /// The server has failed, or another host leads. The server still has all blocks.
    fn commit(&mut self, blocks: StoredBlocks<'_>, next: NextBlock<'_>) -> Result<(), LedgerError>;

    /// Frees space on the server, after [`PendingCut::commit`] has succeeded.
    fn finish(self: Box<Self>);
}
