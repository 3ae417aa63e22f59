//! Reads the first record of a shared ledger without copying the ledger.

use crate::archive::ArchiveReader;
use crate::error::ClusterError;
use crate::follower::{first_block, lacks_beginning};
use crate::shared_ledger::SharedLedger;
use manes_format::block::Block;
use manes_format::record::Envelope;

impl SharedLedger {
    /// The genesis record, if the server has it.
    ///
    /// # Errors
    /// The server did not answer, or its archive is damaged.
    pub fn genesis(&self) -> Result<Option<Envelope>, ClusterError> {
        let of = |block: &Block| Envelope::decode(block.envelopes.first()?).ok();
        if !lacks_beginning(&*self.server)?
            && let (Some(first), _) = first_block(&*self.server)?
        {
            return Ok(Block::decode(&first).ok().as_ref().and_then(of));
        }
        let Some(mut archive) = ArchiveReader::open(&*self.server)? else {
            return Ok(None);
        };
        Ok(archive.blocks(0)?.unwrap_or_default().first().and_then(of))
    }
}
