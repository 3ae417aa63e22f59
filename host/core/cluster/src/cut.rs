//! Removes erased bodies from the server. A message cannot be changed, so the blocks move to the archive without
//! these bodies, and the log loses its beginning.
//!
//! 1. [`LogCut::prepare`] stores new pieces beside the old ones, while the ledger grows.
//! 2. [`LogCut::anchor`] adds the latest blocks. The caller appends the anchor right after the last of them.
//! 3. The caller purges the log up to the anchor.
//! 4. [`LogCut::remove_unused`] frees the space of the old pieces, whose keys have gone with the old anchor.
//!
//! Invariant: no block leaves the server before step 3. Until then, the ledger has an erasure after the anchor, and
//! that tells the next leader to begin again.
//!
//! An anchor counts only as the first message, so the purge is the commit point, and a stranger's anchor means
//! nothing. Each piece of the archive is encrypted with its own key, because NATS keeps the bytes of replaced
//! pieces, while their keys go with the old anchor. A copy takes a block without bodies only after it has
//! verified the later records that erase them.

use crate::archive::{Anchor, ArchiveIndex, BlockRun, compress};
use crate::legacy;
use crate::piece::Piece;
use crate::server::{LedgerServer, ServerError, persist};
use bytes::Bytes;
use manes_format::ids::Digest;
use manes_format::segment::frame;
use manes_ledger::{LedgerError, RecordRanges, StoredBlocks};
use std::collections::BTreeSet;
use std::collections::btree_map::Entry;

/// The size at which a run of blocks ends. Erasing one body stores its whole run again.
const RUN_BYTES: usize = if cfg!(test) { 4 << 10 } else { 16 << 20 };
/// How often the blocks that were written meanwhile are added, before the writer has to wait for the rest.
const ROUNDS: usize = 3;

/// Why a cut has stopped.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CutError {
    #[error(transparent)]
    Server(#[from] ServerError),
    #[error(transparent)]
    Ledger(#[from] LedgerError),
}

/// A new archive that does not count yet.
#[derive(Debug)]
pub(crate) struct LogCut {
    index: ArchiveIndex,
    /// All erased records of the ledger.
    erased: RecordRanges,
    /// The pieces that the server had before this cut.
    earlier: BTreeSet<Digest>,
    /// The pieces that this cut has stored, as long as no anchor names them.
    unnamed: Vec<Digest>,
}

impl LogCut {
    /// Begins a cut if the server has erased bodies, or has lost pieces of the archive.
    pub(crate) fn prepare(
        server: &dyn LedgerServer,
        blocks: StoredBlocks<'_>,
    ) -> Result<Option<Self>, CutError> {
        let shared = blocks.erased_since(blocks.shared_since()?)?;
        if shared.is_empty() {
            return Ok(None);
        }
        let anchor = persist(|| Anchor::current(server))?.map(|(_, anchor)| anchor);
        let earlier = persist(|| server.pieces())?;
        let (old, new) = match anchor.filter(|anchor| anchor.ledger == blocks.id()) {
            Some(anchor) => (
                anchor.read_index(server)?,
                blocks.erased_since(anchor.records)?,
            ),
            None => (None, shared),
        };
        let exists = |piece: &Piece| earlier.contains(&piece.name());
        if new.is_empty() && old.as_ref().is_some_and(|old| old.pieces().all(exists)) {
            return Ok(None);
        }
        let mut kept = old.unwrap_or_default();
        // Each cut ends with short runs, which the next one joins.
        while kept
            .runs
            .pop_if(|run| legacy::frame_bytes(run) < RUN_BYTES)
            .is_some()
        {}
        kept.runs
            .retain(|run| exists(&run.piece) && !new.overlaps(run.records.clone()));
        kept.artifacts.retain(|_, piece| exists(piece));
        Ok(Some(Self {
            earlier,
            ..Self::around(server, blocks, kept, &new)?
        }))
    }

    /// Begins a cut that stores everything except `kept`. The server may still have the bodies of `new`.
    pub(crate) fn around(
        server: &dyn LedgerServer,
        blocks: StoredBlocks<'_>,
        kept: ArchiveIndex,
        new: &RecordRanges,
    ) -> Result<Self, CutError> {
        server.allow_erasure()?;
        let mut cut = Self {
            index: ArchiveIndex {
                runs: Vec::new(),
                artifacts: kept.artifacts,
            },
            erased: blocks.erased_since(0)?,
            earlier: BTreeSet::new(),
            unnamed: Vec::new(),
        };
        cut.or_discard(server, |cut| {
            for run in kept.runs {
                cut.add_blocks(server, blocks, run.records.start)?;
                cut.index.runs.push(run);
            }
            server.clear_traces(new)?;
            (0..ROUNDS).try_for_each(|_| cut.add_latest(server, blocks))
        })?;
        Ok(cut)
    }

    /// Completes the archive, and returns the message with its anchor. The copy must not grow meanwhile.
    pub(crate) fn anchor(
        &mut self,
        server: &dyn LedgerServer,
        blocks: StoredBlocks<'_>,
    ) -> Result<Bytes, CutError> {
        let index = self.or_discard(server, |cut| {
            cut.add_latest(server, blocks)?;
            Ok(Piece::put(
                server,
                serde_json::to_vec(&cut.index).map_err(ServerError::new)?,
            )?)
        })?;
        self.unnamed.clear();
        let anchor = Anchor {
            ledger: blocks.id(),
            records: self.records(),
            last: self
                .index
                .runs
                .last()
                .map(|run| run.last)
                .unwrap_or_default(),
            index,
        };
        Ok(anchor.encode()?)
    }

    /// Removes the replaced pieces, and those of interrupted cuts.
    ///
    /// This host must have led the ledger after its purge. Otherwise another leader may be building on the old archive.
    pub(crate) fn remove_unused(self, server: &dyn LedgerServer) -> Result<(), ServerError> {
        let used = self.index.pieces().map(Piece::name).collect();
        self.earlier
            .difference(&used)
            .try_for_each(|name| persist(|| server.remove_piece(name)))
    }

    /// Frees the new pieces if `step` fails. They may have filled the server, and that would stop the ledger.
    fn or_discard<T>(
        &mut self,
        server: &dyn LedgerServer,
        step: impl FnOnce(&mut Self) -> Result<T, CutError>,
    ) -> Result<T, CutError> {
        step(self).inspect_err(|_| {
            let _left_to_the_next_cut = self
                .unnamed
                .iter()
                .try_for_each(|name| server.remove_piece(name));
        })
    }

    fn records(&self) -> u64 {
        self.index.runs.last().map_or(0, |run| run.records.end)
    }

    fn add_latest(
        &mut self,
        server: &dyn LedgerServer,
        blocks: StoredBlocks<'_>,
    ) -> Result<(), CutError> {
        for digest in blocks.artifacts()? {
            if let Entry::Vacant(entry) = self.index.artifacts.entry(digest)
                && let Some(content) = blocks.artifact(&digest)?
            {
                let piece = entry.insert(Piece::put(server, content.into())?);
                self.unnamed.push(piece.name());
            }
        }
        self.add_blocks(server, blocks, blocks.records())
    }

    /// Adds the blocks before the record `end`.
    fn add_blocks(
        &mut self,
        server: &dyn LedgerServer,
        blocks: StoredBlocks<'_>,
        end: u64,
    ) -> Result<(), CutError> {
        let mut next = self.records();
        let mut content = Vec::new();
        while next < end {
            let block = blocks.block(next, &self.erased)?;
            content.extend(
                frame(&block.encode()).ok_or_else(|| ServerError::new("a block is too large"))?,
            );
            next += block.envelopes.len() as u64;
            if next >= end || content.len() >= RUN_BYTES {
                let frame_bytes = Some(content.len());
                let compressed = compress(&std::mem::take(&mut content));
                let piece = Piece::put(server, compressed.map_err(ServerError::new)?)?;
                self.unnamed.push(piece.name());
                self.index.runs.push(BlockRun {
                    records: self.records()..next,
                    last: block.hash(),
                    piece,
                    frame_bytes,
                });
            }
        }
        Ok(())
    }
}
