//! Sends the log the blocks of a copy that it lacks.
//!
//! All blocks from the first missing one on are appended again, byte for byte, because hosts take blocks only in their order.

use super::doubt::view;
use super::{ClusterError, CopyPlace, Follower};
use crate::archive;
use crate::comparison::{Comparison, Scope};
use crate::message;
use crate::server::{LedgerServer, ServerError, TRIES};
use bytes::Bytes;
use manes_format::ids::Digest;
use manes_ledger::LedgerCopy;
use std::sync::Arc;

impl Follower {
    /// Appends all blocks of a ledger to the log, which must be empty or have the first of these
    /// blocks. Returns the number of records.
    pub(crate) fn upload(
        server: &Arc<dyn LedgerServer>,
        place: &CopyPlace,
    ) -> Result<u64, ClusterError> {
        let (folder, home) = (&place.folder, &place.home);
        let copy = LedgerCopy::open(folder, home, place.system.clone(), &place.options, None)?;
        let mut follower = Self::new(server, place, copy)?;
        follower.show();
        let mut tries = 1;
        let next = loop {
            let next = match follower.common_records() {
                Err(ClusterError::EmptyLog { .. }) => {
                    follower.evidence.drop_forks();
                    0
                }
                found => found?.common,
            };
            match follower.append_from(next) {
                Ok(true) => break next,
                Ok(false) => {}
                // A cluster confirms a new stream shortly before it listens.
                Err(ClusterError::Server(_)) if tries < TRIES => tries += 1,
                Err(error) => return Err(error),
            }
        };
        if next > 0 {
            follower.restore_artifacts()?;
        }
        follower.keep_evidence()?;
        follower.store_position();
        let records = follower.copy.records();
        follower.copy.close()?;
        Ok(records)
    }

    /// Finds the first blocks of the log that the copy also has. Leaves `last` at the end
    /// of the log, unless the log has all blocks of the copy.
    pub(crate) fn common_records(&mut self) -> Result<Comparison, ClusterError> {
        let found = view(&self.copy, |copy| {
            Comparison::of(&*self.server, copy, Scope::Appending)
        })?;
        self.last = found.last;
        let folder = self.place.folder.clone();
        match (found.departure, found.common) {
            (Some(record), _) => {
                self.evidence.drop_gaps();
                self.keep_evidence()?;
                Err(ClusterError::OtherHistory { folder, record })
            }
            (None, 0) if !found.has_messages => Err(ClusterError::EmptyLog {
                folder,
                records: self.copy.records(),
            }),
            (None, 0) if found.has_own_blocks => Err(ClusterError::LostBeginning),
            (None, 0) => Err(ClusterError::OtherHistory { folder, record: 0 }),
            (None, _) => Ok(found),
        }
    }

    /// Appends the blocks of the copy to the log, beginning with record `next`. Returns false if the log
    /// changed in the meantime.
    pub(super) fn append_from(&mut self, mut next: u64) -> Result<bool, ClusterError> {
        let blocks = self.copy.blocks();
        let erased = blocks.erased_since(blocks.shared_since()?)?;
        if erased.first_from(next).is_some() {
            return self.restore_archive(&erased);
        }
        while let Some(block) = self.copy.block_of(next)? {
            for artifact in self.copy.artifacts_of(&block)? {
                message::restore_content(&*self.server, &Digest::of(&artifact), &artifact)?;
            }
            let message =
                message::encode(&*self.server, &block.encode(), message::restore_content)?;
            if !self.append(&message)? {
                return Ok(false);
            }
            next += block.envelopes.len() as u64;
        }
        Ok(true)
    }

    /// The replica that takes appends may have lost last messages that this host has read from another one.
    pub(super) fn supply_appending_replica(&mut self) -> Result<(), ClusterError> {
        let last = self.server.last()?.map_or(0, |last| last.sequence);
        if last == 0 && self.loss().is_some() {
            return Ok(());
        }
        self.last = self.last.min(last);
        if last < self.end_sequence {
            self.show();
            let next = self.common_records()?.common;
            self.last = last;
            self.append_from(next)?;
        }
        Ok(())
    }

    /// Stores the components again that the server has lost without their blocks.
    fn restore_artifacts(&self) -> Result<(), ClusterError> {
        let (server, blocks) = (&*self.server, self.copy.blocks());
        for digest in blocks.artifacts()? {
            if !matches!(archive::artifact(server, &digest), Ok(Some(_)))
                && let Some(content) = blocks.artifact(&digest)?
            {
                message::restore_content(server, &digest, &content)?;
            }
        }
        Ok(())
    }

    /// Appends a message after the last one that was read. Returns false if the log changed in the meantime.
    pub(super) fn append(&mut self, message: &Bytes) -> Result<bool, ServerError> {
        let mut appended = self.server.append(message, self.last);
        // The server then expects no earlier message, until one append has succeeded.
        if appended.is_err() && self.has_unreadable_end()? && self.server.next(self.last)?.is_none()
        {
            appended = self.server.append(message, 0);
        }
        match appended {
            Ok(sequence) => {
                (self.before, self.last, self.end_sequence) = (self.last, sequence, sequence);
            }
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
