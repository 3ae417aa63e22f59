//! The replicas of the simulated server, and the faults of their disks.

use super::{Messages, SimulatedServer};
use crate::message;
use crate::server::LogMessage;
use bytes::Bytes;
use manes_format::block::BlockHeader;
use manes_format::ids::Digest;
use std::collections::{BTreeMap, BTreeSet};

pub const REPLICAS: usize = 3;

/// What happens to a stored message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Damage {
    /// It is gone. NATS does that to a message whose checksum is wrong.
    Lose,
    /// It and all later ones are gone.
    Truncate,
    /// This bit is flipped, and the server does not notice.
    Flip(usize),
}

/// How each replica differs from what was stored, by sequence numbers.
#[derive(Debug, Default)]
pub(super) struct Replicas {
    /// The replica that takes appends.
    pub(super) leader: usize,
    lost: BTreeSet<(usize, u64)>,
    flipped: BTreeMap<(usize, u64), usize>,
}

impl Replicas {
    fn read(&self, replica: usize, stored: &LogMessage) -> Option<LogMessage> {
        let (key, mut message) = ((replica, stored.sequence), stored.clone());
        if let Some(bit) = self.flipped.get(&key) {
            let mut bytes = stored.payload.to_vec();
            let place = (bit / 8).checked_rem(bytes.len());
            if let Some(byte) = place.and_then(|place| bytes.get_mut(place)) {
                *byte ^= 1 << (bit % 8);
            }
            message.payload = bytes.into();
        }
        (!self.lost.contains(&key)).then_some(message)
    }
}

impl Messages {
    pub(super) fn of_replica(&self, replica: usize) -> impl DoubleEndedIterator<Item = LogMessage> {
        let stored = self.log.iter();
        stored.filter_map(move |stored| self.replicas.read(replica, stored))
    }

    pub(super) fn of_leader(&self) -> impl DoubleEndedIterator<Item = LogMessage> {
        self.of_replica(self.replicas.leader)
    }

    pub(super) fn last(&self) -> Option<LogMessage> {
        self.of_leader().next_back()
    }

    pub(super) fn is_on_all_replicas(&self, sequence: u64) -> bool {
        (0..REPLICAS).all(|replica| !self.replicas.lost.contains(&(replica, sequence)))
    }

    pub(super) fn part(&self, replica: usize, content: &Digest, number: usize) -> Option<Bytes> {
        let stored = self.parts.get(&(*content, number))?;
        Some(self.replicas.read(replica, stored)?.payload)
    }
}

impl SimulatedServer {
    /// The sequence number of the last message or part.
    #[must_use]
    pub fn end(&self) -> u64 {
        self.messages().end
    }

    /// Damages the message or part with this sequence number on one replica.
    pub fn damage(&self, replica: usize, sequence: u64, damage: Damage) {
        let Messages {
            replicas,
            end,
            parts,
            ..
        } = &mut *self.messages();
        // Parts are found by their hash, so a changed one is as good as lost.
        let is_part = parts.values().any(|part| part.sequence == sequence);
        match damage {
            Damage::Flip(bit) if !is_part => replicas.flipped.extend([((replica, sequence), bit)]),
            Damage::Lose | Damage::Flip(_) => replicas.lost.extend([(replica, sequence)]),
            Damage::Truncate => {
                let later = (sequence..=*end).map(|sequence| (replica, sequence));
                replicas.lost.extend(later);
            }
        }
    }

    /// Returns all replicas to their state after this sequence number. Later messages get the lost numbers.
    pub fn restore(&self, end: u64) {
        let messages = &mut *self.messages();
        messages.end = end;
        messages.log.retain(|message| message.sequence <= end);
        messages.parts.retain(|_, part| part.sequence <= end);
        let Replicas { lost, flipped, .. } = &mut messages.replicas;
        lost.retain(|(_, sequence)| *sequence <= end);
        flipped.retain(|(_, sequence), _| *sequence <= end);
    }

    /// Lets this replica take the appends.
    pub fn elect(&self, replica: usize) {
        self.messages().replicas.leader = replica;
    }

    /// Adds a message to the log, as any user of the server can.
    pub fn publish(&self, payload: Bytes) {
        self.messages().push(payload);
    }

    /// The messages of the log that are unchanged on some replica, each with its header if it is a block.
    #[must_use]
    pub fn survivors(&self) -> Vec<(Bytes, Option<(BlockHeader, Digest)>)> {
        let Messages { log, replicas, .. } = &*self.messages();
        let survives = |stored: &&LogMessage| {
            (0..REPLICAS).any(|replica| replicas.read(replica, stored).as_ref() == Some(stored))
        };
        let payloads = log.iter().filter(survives).map(|stored| &stored.payload);
        payloads
            .map(|payload| (payload.clone(), message::header(payload)))
            .collect()
    }
}
