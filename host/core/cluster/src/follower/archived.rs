//! A copy and a log that was cut: reading the blocks that have left the log, and restoring erased blocks.

use super::{ClusterError, Follower};
use crate::archive::{Anchor, ArchiveIndex, ArchiveReader, damaged};
use crate::cut::{CutError, LogCut};
use crate::server::{ServerError, persist};
use manes_format::block::StoredBody;
use manes_format::verify::ChainVerifier;
use manes_ledger::RecordRanges;
use manes_ledger::records::Records as _;

impl From<CutError> for ClusterError {
    fn from(error: CutError) -> Self {
        match error {
            CutError::Server(error) => error.into(),
            CutError::Ledger(error) => error.into(),
        }
    }
}

impl Follower {
    /// Adds the blocks of the archive that the copy lacks. If there are any, it returns true, and reading continues at
    /// the beginning of the log.
    pub(super) fn catch_up(&mut self) -> Result<bool, ClusterError> {
        let server = self.server.clone();
        let before = self.copy.records();
        if !Anchor::current(&*server)?
            .is_some_and(|(_, anchor)| anchor.ledger == self.copy.id() && anchor.records > before)
        {
            return Ok(false);
        }
        let mut archive = ArchiveReader::open(&*server)?.ok_or_else(damaged)?;
        let mut is_checked = false;
        while let Some(blocks) = archive.blocks(self.copy.records())? {
            for block in blocks {
                let chain = self.copy.next_block().0;
                if !is_checked && !chain.is_continued_by(&block) {
                    if !chain.is_continued_by_header(&block) {
                        return Err(ClusterError::OtherHistory {
                            folder: self.place.folder.clone(),
                            record: chain.records(),
                        });
                    }
                    check_rest(&mut archive, chain.clone())?;
                    is_checked = true;
                }
                self.add(block.encode().into())?;
            }
            self.copy.save_if_due();
        }
        if self.copy.records() == before {
            return Err(damaged().into());
        }
        self.begin_after(0);
        Ok(true)
    }

    /// Sends the whole copy as a new archive, because no host takes a block without its bodies from the log. Returns
    /// false if the log changed in the meantime.
    pub(super) fn restore_archive(&mut self, erased: &RecordRanges) -> Result<bool, ClusterError> {
        let (server, blocks) = (&*self.server, self.copy.blocks());
        let anchor = LogCut::around(server, blocks, ArchiveIndex::default(), erased)?
            .anchor(server, blocks)?;
        if !self.append(&anchor)? || self.server.next(self.last)?.is_some() {
            return Ok(false);
        }
        persist(|| self.server.purge(self.last))?;
        Ok(true)
    }
}

/// Verifies the archive after `chain`, before the copy takes a block that lacks bodies. No signature covers bodies, and
/// the signed record that allows their absence comes later.
fn check_rest(
    archive: &mut ArchiveReader<'_>,
    mut chain: ChainVerifier,
) -> Result<(), ServerError> {
    while let Some(blocks) = archive.blocks(chain.records())? {
        for block in blocks {
            let has_blob = block
                .bodies
                .iter()
                .any(|body| matches!(body, StoredBody::Blob { .. }));
            if (has_blob && !chain.is_continued_by(&block)) || chain.push(&block, |_| None).is_err()
            {
                return Err(damaged());
            }
        }
    }
    match chain.absent_bodies().missing() {
        0 => Ok(()),
        _ => Err(damaged()),
    }
}
