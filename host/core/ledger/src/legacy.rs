//! Blobs: the files in which the first versions stored large bodies. They are read and removed, but never written.

use crate::error::{LedgerError, OpenError};
use crate::files::LedgerFiles;
use bytes::Bytes;
use manes_format::block::{Block, StoredBody};
use manes_format::ids::Digest;
use manes_format::packed::unpack_in;
use manes_format::record::{Commitment, Envelope, Salt};
use manes_format::segment::{FrameError, Frames};
use manes_system::disk::{OpenMode, RealDisk, read_if_exists, remove_if_exists};
use std::collections::HashSet;
use std::io::ErrorKind::NotFound;
use std::path::Path;
use std::sync::Arc;

/// A block does not refer to an erased body, so its blob must exist.
const MISSING: &str = "the blob is missing, but a block refers to it";
const DAMAGED: &str =
    "its blocks cannot be read; restore the ledger's folder from a copy, then retry";

/// Reads a blob for the verifier.
pub(super) fn blob(files: &LedgerFiles, digest: &Digest) -> Result<Vec<u8>, OpenError> {
    let path = files.blob(digest);
    let damaged = |what: &str| OpenError::Damaged {
        path: path.clone(),
        offset: 0,
        what: what.to_owned(),
    };
    match read_if_exists(files.disk.as_ref(), &path).map_err(OpenError::io(&path))? {
        None => Err(damaged(MISSING)),
        Some(bytes) if Digest::of(&bytes) != *digest => {
            Err(damaged("its content does not match its name"))
        }
        Some(bytes) => Ok(bytes),
    }
}

/// Reads the body of a record from its blob.
pub(super) fn body(
    files: &LedgerFiles,
    envelope: &Envelope,
    salt: &Salt,
    digest: &Digest,
) -> Result<Bytes, LedgerError> {
    let path = files.blob(digest);
    let read = read_if_exists(files.disk.as_ref(), &path).map_err(LedgerError::read(&path))?;
    match read {
        None => Err(LedgerError::damaged(path, 0, MISSING)),
        Some(bytes) if envelope.body != Some(Commitment::new(salt, &bytes)) => Err(
            LedgerError::damaged(path, 0, "the body does not match its commitment"),
        ),
        Some(bytes) => Ok(bytes.into()),
    }
}

/// Removes blobs to which no block refers. Returns their size in bytes.
///
/// # Errors
/// The disk cannot be read, or a segment is damaged. Nothing was removed then.
pub fn remove_unnamed_blobs(folder: &Path) -> Result<u64, LedgerError> {
    let files = LedgerFiles::new(Arc::new(RealDisk), folder);
    let disk = files.disk.as_ref();
    let list = |path: &Path| match disk.list(path) {
        Err(error) if error.kind() == NotFound => Ok(Vec::new()),
        names => names.map_err(LedgerError::read(path)),
    };
    let mut blobs = Vec::new();
    for name in list(&files.blobs())? {
        let inner = files.blobs().join(name);
        blobs.extend(list(&inner)?.into_iter().map(|name| inner.join(name)));
    }
    if blobs.is_empty() {
        return Ok(0);
    }
    let mut named = HashSet::new();
    let segments = files
        .list_segments()
        .map_err(LedgerError::read(&files.segments()))?;
    for segment in &segments {
        let path = files.segment(*segment);
        let bytes = disk.read(&path).map_err(LedgerError::read(&path))?;
        let damaged = |at: usize| LedgerError::damaged(path.clone(), at as u64, DAMAGED);
        // In the last segment, an incomplete block may be in flight. Or it is damaged, and may have
        // referred to blobs.
        let is_last = Some(segment) == segments.last();
        let frames = match Frames::new(&bytes) {
            Ok(frames) => frames,
            Err(_) if is_last => return Ok(0),
            Err(_) => return Err(damaged(0)),
        };
        for found in frames {
            let found = match found {
                Ok(found) => found,
                Err(_) if is_last => return Ok(0),
                Err(FrameError::Head) => return Err(damaged(0)),
                Err(FrameError::Damaged { at }) => return Err(damaged(at)),
            };
            let block = unpack_in(&bytes, found)
                .and_then(|block| Block::decode(&block))
                .map_err(|_| damaged(found.at))?;
            named.extend(block.bodies.iter().filter_map(|body| match body {
                StoredBody::Blob { digest, .. } => Some(files.blob(digest)),
                StoredBody::Absent | StoredBody::Inline { .. } => None,
            }));
        }
    }
    let mut bytes = 0;
    for blob in blobs.into_iter().filter(|blob| !named.contains(blob)) {
        bytes += disk
            .open(&blob, OpenMode::Read)
            .and_then(|file| file.length())
            .unwrap_or_default();
        remove_if_exists(disk, &blob).map_err(LedgerError::read(&blob))?;
    }
    Ok(bytes)
}
