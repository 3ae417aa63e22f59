//! The archive: the blocks and artifacts that an erasure has taken out of the log.
//!
//! A log that was cut begins with an anchor. The anchor leads to an index, and the index to all earlier blocks.
//!
//! Invariant: an anchor counts only as the first message of the log. So the purge that makes it the first one is the
//! commit point, and the anchor of a stranger or of an interrupted cut is skipped like any other message.

use crate::message::{self, ANCHOR};
use crate::piece::Piece;
use crate::server::{LedgerServer, LogMessage, ServerError};
use bytes::Bytes;
use manes_format::block::{Block, BlockHeader};
use manes_format::ids::{Digest, LedgerId};
use manes_format::segment::Frames;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use zstd::zstd_safe::{CParameter, MAGICNUMBER};

/// Compression finds repetitions within 16 MiB, because the turns of a thread lie far apart.
const WINDOW_LOG: u32 = 24;

/// The message that stands for all earlier messages of the log.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Anchor {
    pub(crate) ledger: LedgerId,
    /// Number of records in the archive.
    pub(crate) records: u64,
    /// Hash of its last block.
    pub(crate) last: Digest,
    pub(crate) index: Piece,
}

impl Anchor {
    /// The anchor with which the log begins, and its sequence number. `None` if the log was never cut.
    pub(crate) fn current(server: &dyn LedgerServer) -> Result<Option<(u64, Self)>, ServerError> {
        Ok(server
            .next(0)?
            .and_then(|first| Some((first.sequence, Self::decode(&first.payload)?))))
    }

    /// The anchor in `message`, if the log of `ledger` begins with it.
    pub(crate) fn valid_in(
        server: &dyn LedgerServer,
        message: &LogMessage,
        ledger: LedgerId,
    ) -> Result<Option<Self>, ServerError> {
        if Self::decode(&message.payload).is_none() {
            return Ok(None);
        }
        match Self::current(server)?.filter(|(_, anchor)| anchor.ledger == ledger) {
            Some((sequence, _)) if sequence > message.sequence => {
                Err(ServerError::new("the log was cut while this host read it"))
            }
            Some((sequence, anchor)) if sequence == message.sequence => Ok(Some(anchor)),
            _ => Ok(None),
        }
    }

    pub(crate) fn decode(message: &[u8]) -> Option<Self> {
        serde_json::from_slice(message.strip_prefix(&[ANCHOR])?).ok()
    }

    pub(crate) fn encode(&self) -> Result<Bytes, ServerError> {
        let mut message = vec![ANCHOR];
        serde_json::to_writer(&mut message, self).map_err(ServerError::new)?;
        Ok(message.into())
    }

    /// `None` if the server does not have the index.
    pub(crate) fn read_index(
        &self,
        server: &dyn LedgerServer,
    ) -> Result<Option<ArchiveIndex>, ServerError> {
        Ok(self
            .index
            .get(server)?
            .and_then(|index| serde_json::from_slice(&index).ok()))
    }
}

/// The list of everything in the archive.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct ArchiveIndex {
    /// All blocks, in order.
    pub(crate) runs: Vec<BlockRun>,
    pub(crate) artifacts: BTreeMap<Digest, Piece>,
}

impl ArchiveIndex {
    pub(crate) fn pieces(&self) -> impl Iterator<Item = &Piece> {
        self.runs
            .iter()
            .map(|run| &run.piece)
            .chain(self.artifacts.values())
    }
}

/// Consecutive blocks, in frames as in a segment.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct BlockRun {
    pub(crate) records: Range<u64>,
    /// Hash of the last block.
    pub(crate) last: Digest,
    pub(crate) piece: Piece,
    /// The size of the frames. Read it with `legacy::frame_bytes`.
    #[serde(default)]
    pub(crate) frame_bytes: Option<usize>,
}

impl BlockRun {
    /// Reads the frames. `None` if the piece is missing or damaged.
    pub(crate) fn frames(&self, server: &dyn LedgerServer) -> Result<Option<Vec<u8>>, ServerError> {
        Ok(match self.piece.get(server)? {
            // No frame begins with these bytes, so an uncompressed run needs no mark.
            Some(content) if content.starts_with(&MAGICNUMBER.to_le_bytes()) => {
                zstd::decode_all(content.as_slice()).ok()
            }
            content => content,
        })
    }
}

/// Compresses the frames of a run. The server cannot do that, because pieces are encrypted.
pub(crate) fn compress(frames: &[u8]) -> io::Result<Vec<u8>> {
    let mut compressor = zstd::bulk::Compressor::new(zstd::DEFAULT_COMPRESSION_LEVEL)?;
    compressor.set_parameter(CParameter::WindowLog(WINDOW_LOG))?;
    compressor.set_parameter(CParameter::EnableLongDistanceMatching(true))?;
    compressor.compress(frames)
}

/// Reads the archive. It verifies no block.
pub(crate) struct ArchiveReader<'a> {
    server: &'a dyn LedgerServer,
    /// Sequence number of the anchor.
    sequence: u64,
    index: ArchiveIndex,
}

impl<'a> ArchiveReader<'a> {
    /// `None` if the log was never cut.
    pub(crate) fn open(server: &'a dyn LedgerServer) -> Result<Option<Self>, ServerError> {
        let Some((sequence, anchor)) = Anchor::current(server)? else {
            return Ok(None);
        };
        let index = anchor.read_index(server)?.ok_or_else(damaged)?;
        Ok(Some(Self {
            server,
            sequence,
            index,
        }))
    }

    /// Reads all pieces. False if one is missing or changed, unless an erasure has replaced the archive meanwhile.
    pub(crate) fn is_whole(server: &dyn LedgerServer) -> Result<bool, ServerError> {
        let Some((sequence, anchor)) = Anchor::current(server)? else {
            return Ok(true);
        };
        let index = anchor.read_index(server)?;
        let mut is_whole = index.is_some();
        for piece in index.iter().flat_map(ArchiveIndex::pieces) {
            is_whole = is_whole && piece.get(server)?.is_some();
        }
        Ok(is_whole || Anchor::current(server)?.is_some_and(|(now, _)| now > sequence))
    }

    /// The next blocks from the record `first` on. `None` at the end of the archive.
    pub(crate) fn blocks(&mut self, first: u64) -> Result<Option<Vec<Block>>, ServerError> {
        loop {
            let runs = &self.index.runs;
            let Some(run) = runs.get(runs.partition_point(|run| run.records.end <= first)) else {
                return Ok(None);
            };
            if let Some(content) = run.frames(self.server)? {
                return blocks_in(&content, first).map(Some).ok_or_else(damaged);
            }
            // A later erasure may have replaced the piece.
            *self = Self::open(self.server)?
                .filter(|new| new.sequence > self.sequence)
                .ok_or_else(damaged)?;
        }
    }

    /// `None` if the archive does not list the artifact.
    pub(crate) fn artifact(&self, digest: &Digest) -> Result<Option<Bytes>, ServerError> {
        let Some(piece) = self.index.artifacts.get(digest) else {
            return Ok(None);
        };
        let content = piece
            .get(self.server)?
            .filter(|content| Digest::of(content) == *digest);
        Ok(Some(content.ok_or_else(damaged)?.into()))
    }
}

/// An artifact from the log, or else from the archive.
pub(crate) fn artifact(
    server: &dyn LedgerServer,
    digest: &Digest,
) -> Result<Option<Bytes>, ServerError> {
    match message::content(server, digest)? {
        None => ArchiveReader::open(server)?.map_or(Ok(None), |archive| archive.artifact(digest)),
        content => Ok(content),
    }
}

/// The blocks of a run that have the record `first` or later ones. `None` if there are none, or if one is malformed.
fn blocks_in(run: &[u8], first: u64) -> Option<Vec<Block>> {
    let mut blocks = Vec::new();
    for frame in Frames::starting_at(run, 0) {
        let block = Block::decode(frame.ok()?.payload).ok()?;
        let header = BlockHeader::decode(&block.header).ok()?;
        if header.first.saturating_add(header.count) > first {
            blocks.push(block);
        }
    }
    Some(blocks).filter(|blocks| !blocks.is_empty())
}

/// The error for an archive that does not have what its anchor promises.
pub(crate) fn damaged() -> ServerError {
    ServerError::new(
        "its archive of old records is incomplete; docs/retention.md says how to restore it",
    )
}
