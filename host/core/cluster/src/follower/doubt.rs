//! Makes sure that the end of the copy is the end of the ledger.

use super::{ClusterError, Follower};
use crate::evidence::{self, CopyEnd, CopyView, Evidence, Loss};
use crate::message::{self, MISSING_PART};
use crate::server::{LogMessage, ServerError, search};
use manes_format::block::{Block, BlockHeader};
use manes_ledger::LedgerCopy;
use manes_ledger::records::Records as _;

/// Lets `look` read a copy.
pub(super) fn view<T>(copy: &LedgerCopy, look: impl FnOnce(&CopyView<'_>) -> T) -> T {
    look(&CopyView {
        chain: copy.next_block().0,
        block_of: &|record| copy.block_of(record),
    })
}

impl Follower {
    /// Why the copy is not the whole ledger.
    pub(crate) fn loss(&self) -> Option<Loss> {
        self.evidence.loss()
    }

    /// Lets hosts that are about to lead see the end of this copy.
    pub(crate) fn show(&self) {
        self.server.show_copy(CopyEnd {
            keystore: self.place.keystore(),
            block: self.last_block.clone(),
        });
    }

    /// Reads the log to its end on all replicas, and asks the running hosts for longer copies.
    pub(crate) fn search_everywhere(&mut self) -> Result<(), ClusterError> {
        self.synchronize()?;
        while self.search_replicas(u64::MAX)? {
            while self.follow()? {}
        }
        self.supply_appending_replica()?;
        // This comes last, because a host may be in the middle of restoring its blocks.
        let mut challenge = [0; 16];
        self.place.system.entropy.fill(&mut challenge);
        for answer in self.server.copies(challenge)? {
            if let Some((block, voucher)) =
                CopyEnd::read(&answer, &challenge, self.copy.next_block().0)
            {
                view(&self.copy, |copy| {
                    self.evidence.consider(copy, block, false, voucher)
                })?;
            }
        }
        // A leader that lives may have added these blocks a moment ago.
        while self.loss().is_some() && self.search_replicas(u64::MAX)? {
            while self.follow()? {}
        }
        self.keep_evidence()
    }

    /// Looks at a block that is not the next one. `is_held` if it would be, but the server has lost its parts. Returns true if another
    /// replica has had the next block.
    pub(super) fn doubt(
        &mut self,
        sequence: u64,
        (header, block): (BlockHeader, Block),
        is_held: bool,
    ) -> Result<bool, ClusterError> {
        let record = self.copy.records();
        // Until then, reading passes the blocks that the copy already has.
        if !self.is_found && header.first < record {
            return Ok(false);
        }
        let mut shows_loss = view(&self.copy, |copy| {
            self.evidence.consider(copy, block, is_held, None)
        })?;
        let is_unknown = self.copy.next_block().0.host_chain(&header.host).is_none();
        if !shows_loss
            && is_unknown
            && self.is_found
            && header.ledger == self.copy.id()
            && header.first > record
            && self.has_hole(sequence)?
        {
            let records = header.first.saturating_add(header.count);
            self.evidence.suspect(Some(Loss::Gap { record, records }));
            shows_loss = true;
        }
        if !shows_loss || header.first < record || self.skipped_after.is_some() {
            return Ok(false);
        }
        self.skipped_after = Some(self.last);
        self.search_replicas(sequence)
    }

    /// True if the server counts a last message that it cannot read. It then names no last message at all.
    pub(super) fn has_unreadable_end(&self) -> Result<bool, ServerError> {
        Ok(self.server.last()?.is_none()
            && self.server.next(0)?.is_some()
            // The log may have begun between the two questions.
            && self.server.last()?.is_none())
    }

    /// Notes a gap if such a message follows the last block of the copy, and no other replica has it. No stranger can cause that.
    pub(super) fn doubt_end(&mut self) -> Result<(), ClusterError> {
        if !self.has_unreadable_end()? {
            return Ok(());
        }
        while self.search_replicas(u64::MAX)? {
            while self.follow()? {}
        }
        let own = self.server.next(self.end_sequence.saturating_sub(1))?;
        if own.is_some_and(|own| own.sequence == self.end_sequence) && self.has_unreadable_end()? {
            let record = self.copy.records();
            let records = record + 1;
            self.evidence.suspect(Some(Loss::Gap { record, records }));
        }
        self.keep_evidence()
    }

    /// True if a replica may have lost a message between the copy's last block and this sequence number. No stranger can cause that.
    fn has_hole(&mut self, before: u64) -> Result<bool, ServerError> {
        for sequence in self.unbroken.max(self.end_sequence) + 1..before {
            if !self.server.is_on_all_replicas(sequence)? {
                return Ok(true);
            }
            self.unbroken = sequence;
        }
        Ok(false)
    }

    /// Looks on all replicas for the next block, or for a first sign of later ones, before this sequence number. If it returns true, the copy has grown.
    pub(super) fn search_replicas(&mut self, until: u64) -> Result<bool, ClusterError> {
        let (server, next, is_doubted) =
            (&*self.server, self.copy.next_block(), self.loss().is_some());
        let is_beyond = |(_, block)| !is_doubted && evidence::is_beyond(next.0, &block);
        let is_news = |message: &LogMessage| match message::next_block(server, message, next) {
            Err(error) if *error.0 == *MISSING_PART => Ok(!is_doubted),
            block => {
                Ok(block?.is_some() || message::sealed(&message.payload).is_some_and(is_beyond))
            }
        };
        let Some(message) = search(server, self.end_sequence..until, is_news)? else {
            return Ok(false);
        };
        let records = self.copy.records();
        self.last = self.end_sequence;
        self.take(&message)?;
        Ok(self.copy.records() > records)
    }

    /// Brings the evidence and its file up to date.
    pub(super) fn keep_evidence(&mut self) -> Result<(), ClusterError> {
        view(&self.copy, |copy| self.evidence.review(copy))?;
        if self.evidence != self.stored_evidence {
            self.evidence.store(&self.place)?;
            self.stored_evidence = Evidence::clone(&self.evidence);
        }
        Ok(())
    }
}
