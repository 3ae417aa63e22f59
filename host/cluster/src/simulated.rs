//! A server in memory, for tests. It can lose messages, answers and its latest messages.

use crate::archive::Anchor;
use crate::follower::{self, ClusterError, CopyPlace, Follower, OpenedLedger};
use crate::identity::Term;
use crate::server::{
    ErasingServer, HostInfo, LeaderState, LedgerServer, LogMessage, Presence, ServerError,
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
            OpenedLedger::Found(follower) => follower.take_over(&host)?,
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

    fn compresses(&self) -> Result<bool, ServerError> {
        Ok(true)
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
        let end = messages.log.last().map_or(0, |last| last.sequence);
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
        Ok(self.read(after, 1)?.pop())
    }

    fn last(&self) -> Result<Option<LogMessage>, ServerError> {
        let last = self.messages().log.last().cloned();
        Ok(last.filter(|_| !self.connection.is_cut_off()))
    }

    fn read(&self, after: u64, max: usize) -> Result<Vec<LogMessage>, ServerError> {
        if self.connection.is_cut_off() {
            return Ok(Vec::new());
        }
        let messages = self.messages();
        let new = messages.log.iter().filter(|found| found.sequence > after);
        Ok(new.take(max).cloned().collect())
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
        Ok(self
            .messages()
            .parts
            .get(&(*content, number))
            .map(|part| part.payload.clone()))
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
