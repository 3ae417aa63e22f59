//! Blocks and artifacts as messages.
//!
//! A message of the log is a block, or the signed header of a block that is too large for one message.
//! Large blocks and artifacts are stored in parts, before a message names them. The first byte of a
//! message tells which of the two it is.

use crate::server::{LedgerServer, LogMessage, ServerError};
use bytes::{BufMut as _, Bytes, BytesMut};
use manes_format::block::{Block, BlockHeader};
use manes_format::ids::Digest;
use manes_ledger::NextBlock;

/// Size of a part. A content ends with the first shorter part, which may be empty. Servers accept
/// messages of 1 MiB if they are not configured otherwise.
pub(crate) const PART_BYTES: usize = 512 << 10;

/// First byte of a message that is a block.
const BLOCK: u8 = 0;
/// First byte of a message with the SHA-256 of a large block, and this block without its records.
const LARGE_BLOCK: u8 = 1;
/// First byte of a message that leads to the archive.
pub(crate) const ANCHOR: u8 = 2;
/// Bytes of a SHA-256.
const DIGEST_BYTES: usize = 32;

/// The error for the next block, if the server has only its header.
pub(crate) const MISSING_PART: &str = "a part of a large block is missing on the server";

/// The message for a block. A large block is stored first, with `put`.
pub(crate) fn encode(
    server: &dyn LedgerServer,
    bytes: &[u8],
    put: fn(&dyn LedgerServer, &Digest, &[u8]) -> Result<(), ServerError>,
) -> Result<Bytes, ServerError> {
    let mut message = BytesMut::with_capacity(1 + bytes.len().min(PART_BYTES));
    if bytes.len() < PART_BYTES {
        message.put_u8(BLOCK);
        message.put_slice(bytes);
        return Ok(message.freeze());
    }
    let digest = Digest::of(bytes);
    put(server, &digest, bytes)?;
    let block = Block::decode(bytes).map_err(ServerError::new)?;
    let head = Block {
        envelopes: Vec::new(),
        bodies: Vec::new(),
        ..block
    };
    message.put_u8(LARGE_BLOCK);
    message.put_slice(&digest.0);
    message.put_slice(&head.encode());
    Ok(message.freeze())
}

/// The block in a message, if it is the next one of the ledger. `None` for every other message.
///
/// A large block whose parts are missing is an error, and not skipped, because the server may have lost them. But
/// anyone who can write into the log can send a copy of its header without parts. So it is skipped if the block
/// itself follows.
pub(crate) fn next_block(
    server: &dyn LedgerServer,
    message: &LogMessage,
    next: NextBlock<'_>,
) -> Result<Option<Bytes>, ServerError> {
    let Some(&kind) = message.payload.first() else {
        return Ok(None);
    };
    let rest = message.payload.slice(1..);
    if kind == BLOCK {
        return Ok(Some(rest).filter(|block| next.is_block(block)));
    }
    let (Some(digest), Some(head)) = (rest.first_chunk::<DIGEST_BYTES>(), rest.get(DIGEST_BYTES..))
    else {
        return Ok(None);
    };
    if kind != LARGE_BLOCK || !next.is_header(head) {
        return Ok(None);
    }
    if let Some(content) = content(server, &Digest(*digest))? {
        return Ok(Some(content).filter(|block| next.is_block(block)));
    }
    let hash = block_hash(&message.payload);
    let mut last = message.sequence;
    while let Some(later) = server.next(last)? {
        if block_hash(&later.payload) == hash {
            return Ok(None);
        }
        last = later.sequence;
    }
    Err(ServerError::new(MISSING_PART))
}

/// The hash of the block in a message.
pub(crate) fn block_hash(message: &Bytes) -> Option<Digest> {
    header(message).map(|(_, hash)| hash)
}

/// True if a message has a block that is not the first one of its ledger.
pub(crate) fn is_later_block(message: &Bytes) -> bool {
    header(message).is_some_and(|(header, _)| header.first > 0)
}

/// The header and the hash of the block in a message.
pub(crate) fn header(message: &Bytes) -> Option<(BlockHeader, Digest)> {
    sealed(message).map(|(header, block)| (header, block.hash()))
}

/// The encoded block in a message. A large one lacks its records.
pub(crate) fn block_bytes(message: &Bytes) -> Option<Bytes> {
    let from = match *message.first()? {
        BLOCK => 1,
        LARGE_BLOCK => 1 + DIGEST_BYTES,
        _ => return None,
    };
    (from <= message.len()).then(|| message.slice(from..))
}

/// The same block with its header, unchecked.
pub(crate) fn sealed(message: &Bytes) -> Option<(BlockHeader, Block)> {
    let block = Block::decode(&block_bytes(message)?).ok()?;
    Some((BlockHeader::decode(&block.header).ok()?, block))
}

/// The block in a message with its records, unchecked. `None` if a part is missing.
pub(crate) fn whole_block(
    server: &dyn LedgerServer,
    message: &Bytes,
) -> Result<Option<Block>, ServerError> {
    let head = sealed(message).map(|(_, block)| block);
    let Some(digest) = message
        .strip_prefix(&[LARGE_BLOCK])
        .and_then(<[u8]>::first_chunk)
    else {
        return Ok(head);
    };
    let whole = content(server, &Digest(*digest))?.and_then(|bytes| Block::decode(&bytes).ok());
    Ok(whole.filter(|whole| head.is_some_and(|head| head.seal == whole.seal)))
}

/// Stores a content under its SHA-256, unless it is already stored.
pub(crate) fn put_content(
    server: &dyn LedgerServer,
    digest: &Digest,
    content: &[u8],
) -> Result<(), ServerError> {
    // The last part is shorter than the others, and is stored last. A cut of the log can remove only the first ones.
    let last = content.len() / PART_BYTES;
    if server.part(digest, last)?.is_some() && (last == 0 || server.part(digest, 0)?.is_some()) {
        return Ok(());
    }
    put_parts(server, digest, content, |_| Ok(true))
}

/// Like [`put_content`], for a server that may have lost any part.
pub(crate) fn restore_content(
    server: &dyn LedgerServer,
    digest: &Digest,
    content: &[u8],
) -> Result<(), ServerError> {
    put_parts(server, digest, content, |number| {
        Ok(server.part(digest, number)?.is_none())
    })
}

fn put_parts(
    server: &dyn LedgerServer,
    digest: &Digest,
    content: &[u8],
    is_needed: impl Fn(usize) -> Result<bool, ServerError>,
) -> Result<(), ServerError> {
    for number in 0..=content.len() / PART_BYTES {
        if !is_needed(number)? {
            continue;
        }
        let from = number * PART_BYTES;
        let to = content.len().min(from + PART_BYTES);
        let part = content.get(from..to).unwrap_or_default();
        server.put_part(digest, number, Bytes::copy_from_slice(part))?;
    }
    Ok(())
}

/// Reads a content. `None` if a part is missing, or if the content has another SHA-256.
pub(crate) fn content(
    server: &dyn LedgerServer,
    digest: &Digest,
) -> Result<Option<Bytes>, ServerError> {
    let mut content = BytesMut::new();
    for number in 0.. {
        let mut part = server.part(digest, number)?;
        for _ in 0..server.replica_reads() {
            if part.is_some() {
                break;
            }
            // A replica that does not answer is as good as one that lacks the part.
            match server.part_of_any_replica(digest, number) {
                Ok(found) => part = found,
                Err(_) => break,
            }
        }
        let Some(part) = part else {
            return Ok(None);
        };
        content.put_slice(&part);
        if part.len() < PART_BYTES {
            break;
        }
    }
    Ok(Some(content.freeze()).filter(|content| Digest::of(content) == *digest))
}
