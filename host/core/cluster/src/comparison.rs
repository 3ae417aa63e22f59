//! Compares the whole log with a copy, to find what the log has lost.

use crate::archive::{Anchor, ArchiveReader};
use crate::error::ClusterError;
use crate::evidence::{CopyView, Loss};
use crate::message;
use crate::server::{LedgerServer, LogMessage, ServerError, WINDOW, search};
use manes_format::block::{Block, StoredBody};

/// Which replicas count.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scope {
    /// Only the one that takes appends, up to the end of the copy. A repair continues from there.
    Appending,
    /// All of them, to the end of the log.
    All,
}

/// How far the log agrees with a copy.
#[derive(Debug, Default)]
pub(crate) struct Comparison {
    /// The number of records at the beginning of the copy that the log has.
    pub(crate) common: u64,
    /// The record at which the log continues with another block instead.
    pub(crate) departure: Option<u64>,
    pub(crate) fork: Option<Loss>,
    /// False for a log with only anchors, which an interrupted restoration can leave.
    pub(crate) has_messages: bool,
    pub(crate) has_own_blocks: bool,
    /// The sequence number of the last message that was read.
    pub(crate) last: u64,
    /// The same for the last common block.
    pub(crate) matched: u64,
}

impl Comparison {
    pub(crate) fn of(
        server: &dyn LedgerServer,
        copy: &CopyView<'_>,
        scope: Scope,
    ) -> Result<Self, ClusterError> {
        let (mut found, mut searched) = (Self::default(), None);
        while scope == Scope::All || found.common < copy.chain.records() {
            let mut messages = match scope {
                Scope::All => server.read(found.last, WINDOW)?,
                Scope::Appending => Vec::new(),
            };
            if messages.is_empty() {
                messages.extend(server.next(found.last)?);
            }
            let is_at_end = messages.is_empty();
            let mut overtaking = None;
            for message in messages {
                if !found.take(server, copy, &message)?
                    && searched != Some(found.common)
                    && scope == Scope::All
                {
                    overtaking = Some(message.sequence);
                    break;
                }
            }
            let is_open = scope == Scope::All
                && found.common < copy.chain.records()
                && searched != Some(found.common);
            if let Some(until) = overtaking
                .or_else(|| is_at_end.then_some(u64::MAX))
                .filter(|_| is_open)
            {
                searched = Some(found.common);
                let own = (copy.block_of)(found.common)?;
                let is_own = |message: &LogMessage| {
                    own.as_ref()
                        .map_or(Ok(false), |own| has_block(server, message, own))
                };
                if let Some(message) = search(server, found.matched..until, is_own)? {
                    found.take(server, copy, &message)?;
                    continue;
                }
            }
            if is_at_end {
                break;
            }
        }
        Ok(found)
    }

    /// Returns false for a block that has overtaken the next one of the copy.
    fn take(
        &mut self,
        server: &dyn LedgerServer,
        copy: &CopyView<'_>,
        message: &LogMessage,
    ) -> Result<bool, ClusterError> {
        self.last = message.sequence;
        let (ledger, records) = (
            copy.chain.ledger().unwrap_or_default(),
            copy.chain.records(),
        );
        if let Some(anchor) = Anchor::valid_in(server, message, ledger)? {
            let last = anchor.records.saturating_sub(1);
            match (copy.block_of)(last)? {
                Some(own) if own.hash() != anchor.last => self.departure = Some(last),
                _ => (self.common, self.matched) = (anchor.records.min(records), message.sequence),
            }
        }
        self.has_messages |= Anchor::decode(&message.payload).is_none();
        let Some((header, block)) =
            message::sealed(&message.payload).filter(|(header, _)| header.ledger == ledger)
        else {
            return Ok(true);
        };
        self.has_own_blocks = true;
        if header.first == self.common
            && self.common < records
            && let Some(own) = (copy.block_of)(self.common)?
        {
            if has_block(server, message, &own)? {
                (self.common, self.matched) = (self.common + header.count, message.sequence);
                self.departure = None;
                return Ok(true);
            }
            if own.hash() != block.hash() && copy.judge(&block, true)?.is_some() {
                self.departure = Some(self.common);
            }
        }
        // Blocks after the end of the copy are the follower's business.
        if header.first < records && self.fork.is_none() {
            self.fork = copy.judge(&block, false)?;
        }
        Ok(header.first <= self.common || self.common >= records)
    }
}

/// True if a message has the block `own`, with all content that the copy has.
fn has_block(
    server: &dyn LedgerServer,
    message: &LogMessage,
    own: &Block,
) -> Result<bool, ServerError> {
    if message::block_hash(&message.payload) != Some(own.hash()) {
        return Ok(false);
    }
    Ok(
        message::whole_block(server, &message.payload)?.is_some_and(|found| {
            let mut bodies = own.bodies.iter().zip(&found.bodies);
            (&found.seal, &found.envelopes, found.bodies.len())
                == (&own.seal, &own.envelopes, own.bodies.len())
                && bodies.all(|(own, found)| *own == StoredBody::Absent || own == found)
        }),
    )
}

/// What keeps a new machine from reading all records of this copy, or shows another history.
pub(crate) fn audit(
    server: &dyn LedgerServer,
    copy: &CopyView<'_>,
) -> Result<Option<Loss>, ClusterError> {
    let found = Comparison::of(server, copy, Scope::All)?;
    let departure = found.departure.map(|record| Loss::Fork { record });
    let gap = Loss::LogGap {
        record: found.common,
    };
    match found.fork.or(departure) {
        None if found.common < copy.chain.records() => Ok(Some(gap)),
        None => Ok((!ArchiveReader::is_whole(server)?).then_some(Loss::Archive)),
        fork => Ok(fork),
    }
}
