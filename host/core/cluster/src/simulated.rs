//! A server in memory, for tests. It can lose requests and answers, and damage what it has stored.

mod storage;

pub use storage::{Damage, REPLICAS};

use crate::archive::Anchor;
use crate::error::ClusterError;
use crate::evidence::CopyEnd;
use crate::follower::{self, Follower, OpenedLedger};
use crate::identity::Term;
use crate::place::CopyPlace;
use crate::server::{
    ErasingServer, HostInfo, LeaderState, LedgerServer, LogMessage, Presence, REPLICA_READS,
    ServerError,
};
use crate::settings::UnfitStream;
use crate::standby;
use bytes::Bytes;
use manes_format::ids::Digest;
use manes_ledger::{EmbeddedLedger, RecordRanges};
use parking_lot::{Mutex, MutexGuard};
use std::collections::{BTreeSet, HashMap};
use std::fmt::Debug;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

/// The fate of a message that a host appends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fate {
    /// It is stored, and the host learns that.
    Stored,
    /// It is stored, but the answer is lost.
    AnswerLost,
    /// It is lost.
    Lost,
}

/// The connection between a host and the server.
pub trait Connection: Send + Sync + Debug + 'static {
    /// Decides what happens to the next message of the host.
    fn fate(&self) -> Fate;

    /// True if the host is cut off for ever. The log then looks empty to the host, so that it stops.
    fn is_cut_off(&self) -> bool {
        false
    }

    /// The replica that answers the next read, and the number of messages by which it lags.
    fn replica(&self) -> (usize, usize) {
        (0, 0)
    }
}

/// A connection that loses nothing.
#[derive(Debug)]
struct Reliable;

impl Connection for Reliable {
    fn fate(&self) -> Fate {
        Fate::Stored
    }
}

/// The content of the server.
#[derive(Debug, Default)]
pub(crate) struct Messages {
    /// Sequence number of the last message, with the messages that are not in the log.
    pub(crate) end: u64,
    pub(crate) log: Vec<LogMessage>,
    parts: HashMap<(Digest, usize), LogMessage>,
    pub(crate) archive: HashMap<(Digest, usize), Bytes>,
    leaders: Vec<HostInfo>,
    copies: Vec<(Arc<dyn Connection>, CopyEnd)>,
    replicas: storage::Replicas,
}

/// A server in memory, as one host sees it.
#[derive(Debug, Clone)]
pub struct SimulatedServer {
    messages: Arc<Mutex<Messages>>,
    connection: Arc<dyn Connection>,
}

impl Default for SimulatedServer {
    fn default() -> Self {
        Self {
            messages: Arc::default(),
            connection: Arc::new(Reliable),
        }
    }
}

impl SimulatedServer {
    /// The same server, as the host with this connection sees it.
    #[must_use]
    pub fn connect(&self, connection: Arc<dyn Connection>) -> Self {
        Self {
            messages: self.messages.clone(),
            connection,
        }
    }

    /// Begins to lead the ledger, and creates it if the log is empty.
    ///
    /// # Errors
    /// See [`ClusterError`]. The host was cut off, or another host leads.
    pub fn lead(&self, place: &CopyPlace) -> Result<EmbeddedLedger, ClusterError> {
        let server: Arc<dyn LedgerServer> = Arc::new(self.clone());
        let host = HostInfo {
            machine: "simulated".to_owned(),
            process: 1,
        };
        let led = match Follower::open(&server, place)? {
            OpenedLedger::Found(mut follower) => {
                follower.search_everywhere()?;
                follower.take_over(&host)?
            }
            OpenedLedger::Missing { last } => standby::create(&server, place, &host, last)?,
        };
        led.ok_or_else(|| ServerError::new("this host cannot lead").into())
    }

    /// Adds all new records to the copy of a host that does not run. Restores the records that the
    /// server has lost.
    ///
    /// # Errors
    /// See [`ClusterError`].
    pub fn update_copy(&self, place: &CopyPlace) -> Result<u64, ClusterError> {
        let server: Arc<dyn LedgerServer> = Arc::new(self.clone());
        let end = follower::update_copy(&server, place)?;
        Ok(end.map_or(0, |(_, records)| records))
    }

    /// Like [`Self::update_copy`], for a host that runs.
    ///
    /// # Errors
    /// See [`ClusterError`].
    pub fn stand_by(&self, place: &CopyPlace) -> Result<u64, ClusterError> {
        let server: Arc<dyn LedgerServer> = Arc::new(self.clone());
        let OpenedLedger::Found(mut follower) = Follower::open(&server, place)? else {
            return Ok(0);
        };
        follower.search_everywhere()?;
        follower.show();
        let (loss, records) = (follower.loss(), follower.copy.records());
        follower.store_position();
        follower.copy.close()?;
        loss.map_or(Ok(records), |loss| Err(loss.into()))
    }

    /// Sends the server the blocks of this copy that it lacks.
    ///
    /// # Errors
    /// See [`ClusterError`].
    pub fn upload(&self, place: &CopyPlace) -> Result<u64, ClusterError> {
        let server: Arc<dyn LedgerServer> = Arc::new(self.clone());
        Follower::upload(&server, place)
    }

    /// The server loses its last messages, for example in a power cut. At least one stays.
    pub fn lose_last(&self, messages: usize) {
        let log = &mut self.messages().log;
        let kept = log.len().saturating_sub(messages).max(1);
        log.truncate(kept);
    }

    /// True if `text` can be read on the server: in a message, or in the archive of any anchor.
    #[must_use]
    pub fn has(&self, text: &[u8]) -> bool {
        let messages = self.messages();
        let plain = messages.log.iter().chain(messages.parts.values());
        let plain: Vec<Bytes> = plain.map(|message| message.payload.clone()).collect();
        drop(messages);
        let has = |bytes: &[u8]| bytes.windows(text.len()).any(|window| window == text);
        let indexes = plain
            .iter()
            .filter_map(|message| Anchor::decode(message)?.read_index(self).ok()?);
        let mut runs = indexes
            .flat_map(|index| index.runs)
            .filter_map(|run| run.frames(self).ok()?);
        plain.iter().any(|message| has(message)) || runs.any(|run| has(&run))
    }

    /// Changes the content of the server, unless the request is lost.
    fn change(&self, change: impl FnOnce(&mut Messages)) -> Result<(), ServerError> {
        let fate = self.connection.fate();
        if fate != Fate::Lost {
            change(&mut self.messages());
        }
        match fate {
            Fate::Stored => Ok(()),
            Fate::AnswerLost | Fate::Lost => Err(ServerError::new("no answer")),
        }
    }

    pub(crate) fn messages(&self) -> MutexGuard<'_, Messages> {
        self.messages.lock()
    }
}

impl Messages {
    /// Adds any message to the log.
    pub(crate) fn push(&mut self, payload: Bytes) -> u64 {
        self.end += 1;
        self.log.push(LogMessage {
            sequence: self.end,
            payload,
        });
        self.end
    }
}

impl ErasingServer for SimulatedServer {
    fn allow_erasure(&self) -> Result<(), ServerError> {
        Ok(())
    }

    fn put_archived(&self, piece: &Digest, number: usize, part: &Bytes) -> Result<(), ServerError> {
        self.change(|messages| drop(messages.archive.insert((*piece, number), part.clone())))
    }

    fn archived(&self, piece: &Digest, number: usize) -> Result<Option<Bytes>, ServerError> {
        Ok(self.messages().archive.get(&(*piece, number)).cloned())
    }

    fn pieces(&self) -> Result<BTreeSet<Digest>, ServerError> {
        Ok(self
            .messages()
            .archive
            .keys()
            .map(|(piece, _)| *piece)
            .collect())
    }

    fn remove_piece(&self, piece: &Digest) -> Result<(), ServerError> {
        self.change(|messages| messages.archive.retain(|(name, _), _| name != piece))
    }

    fn clear_traces(&self, _: &RecordRanges) -> Result<(), ServerError> {
        Ok(())
    }

    fn purge(&self, before: u64) -> Result<(), ServerError> {
        self.change(|messages| {
            messages.log.retain(|message| message.sequence >= before);
            messages.parts.retain(|_, part| part.sequence >= before);
        })
    }
}

impl LedgerServer for SimulatedServer {
    fn append(&self, payload: &Bytes, last: u64) -> Result<u64, ServerError> {
        let fate = self.connection.fate();
        let mut messages = self.messages();
        let end = messages.last().map_or(0, |last| last.sequence);
        if fate == Fate::Lost || end != last {
            return Err(ServerError::new("refused"));
        }
        let sequence = messages.push(payload.clone());
        match fate {
            Fate::AnswerLost => Err(ServerError::new("no answer")),
            Fate::Stored | Fate::Lost => Ok(sequence),
        }
    }

    fn next(&self, after: u64) -> Result<Option<LogMessage>, ServerError> {
        let next = self
            .messages()
            .of_leader()
            .find(|next| next.sequence > after);
        Ok(next.filter(|_| !self.connection.is_cut_off()))
    }

    fn last(&self) -> Result<Option<LogMessage>, ServerError> {
        let last = self.messages().last();
        Ok(last.filter(|_| !self.connection.is_cut_off()))
    }

    fn read(&self, after: u64, max: usize) -> Result<Vec<LogMessage>, ServerError> {
        if self.connection.is_cut_off() {
            return Ok(Vec::new());
        }
        let (replica, lag) = self.connection.replica();
        let messages = self.messages();
        let end = messages.end.saturating_sub(lag as u64);
        let new = messages.of_replica(replica);
        let new = new.filter(|found| found.sequence > after && found.sequence <= end);
        Ok(new.take(max).collect())
    }

    fn replica_reads(&self) -> usize {
        REPLICA_READS
    }

    fn is_on_all_replicas(&self, sequence: u64) -> Result<bool, ServerError> {
        Ok(self.messages().is_on_all_replicas(sequence))
    }

    fn part_of_any_replica(
        &self,
        content: &Digest,
        number: usize,
    ) -> Result<Option<Bytes>, ServerError> {
        let (replica, _) = self.connection.replica();
        Ok(self.messages().part(replica, content, number))
    }

    fn show_copy(&self, end: CopyEnd) {
        let copies = &mut self.messages().copies;
        copies.retain(|(host, _)| !Arc::ptr_eq(host, &self.connection) && !host.is_cut_off());
        copies.push((self.connection.clone(), end));
    }

    fn copies(&self, challenge: [u8; 16]) -> Result<Vec<Bytes>, ServerError> {
        let messages = self.messages();
        let running = messages
            .copies
            .iter()
            .filter(|(host, _)| !host.is_cut_off());
        Ok(running
            .filter_map(|(_, end)| end.answer(&challenge))
            .collect())
    }

    fn check_settings(&self) -> Result<(), UnfitStream> {
        Ok(())
    }

    fn has_removed(&self) -> Result<bool, ServerError> {
        Ok(false)
    }

    fn put_part(&self, content: &Digest, number: usize, part: Bytes) -> Result<(), ServerError> {
        let mut messages = self.messages();
        messages.end += 1;
        let part = LogMessage {
            sequence: messages.end,
            payload: part,
        };
        messages.parts.insert((*content, number), part);
        Ok(())
    }

    fn part(&self, content: &Digest, number: usize) -> Result<Option<Bytes>, ServerError> {
        let messages = self.messages();
        Ok(messages.part(messages.replicas.leader, content, number))
    }

    fn leader(&self, _: &Term, _: [u8; 16]) -> LeaderState {
        let leader = self.messages().leaders.last().cloned();
        leader.map_or(LeaderState::Absent, LeaderState::Leads)
    }

    fn snapshots(&self, _: [u8; 16]) -> Result<Vec<Bytes>, ServerError> {
        Ok(Vec::new())
    }

    fn announce(
        &self,
        host: &HostInfo,
        leads: bool,
        _last: Arc<AtomicU64>,
    ) -> Result<Box<dyn Presence>, ServerError> {
        let host = leads.then(|| host.clone());
        self.messages().leaders.extend(host.clone());
        Ok(Box::new(Announcement(self.messages.clone(), host)))
    }
}

#[derive(Debug)]
struct Announcement(Arc<Mutex<Messages>>, Option<HostInfo>);

impl Presence for Announcement {}

impl Drop for Announcement {
    fn drop(&mut self) {
        let mut messages = self.0.lock();
        let leaders = &mut messages.leaders;
        if let Some(place) = leaders
            .iter()
            .position(|host| Some(host) == self.1.as_ref())
        {
            leaders.remove(place);
        }
    }
}
