//! The few operations that a shared ledger needs from its server.
//!
//! All functions wait for the answer of the server, so they must not be called on a thread of an
//! asynchronous runtime. Each call ends after a few seconds, with or without an answer.

use crate::evidence::CopyEnd;
use crate::identity::Term;
use crate::settings::UnfitStream;
use bytes::Bytes;
use manes_format::ids::Digest;
use manes_ledger::{PROTOCOL, RecordRanges};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::collections::BTreeSet;
use std::fmt::{self, Debug, Display, Formatter};
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;
use thiserror::Error;

/// The header of a published event with the number of its record.
pub(crate) const RECORD_HEADER: &str = "Manes-Record";
/// What hosts and commands say about a log whose beginning was deleted.
pub(crate) const LOST_BEGINNING: &str = "the NATS server has deleted the first records of this ledger, so only the \
    copies of its hosts still have them. Keep these copies, and see \"Repair the servers\" in docs/retention.md";
/// How often one request of a long operation is sent.
pub(crate) const TRIES: usize = 4;

/// Number of messages that are read at a time from a long log.
pub(crate) const WINDOW: usize = 64;
/// A client cannot choose the replica that answers. After this many reads, each of three has answered in all but one of 100,000 cases.
pub(crate) const REPLICA_READS: usize = 32;

/// A message in the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct LogMessage {
    /// Its sequence number on the server. Other messages may lie between two messages of the log.
    pub(crate) sequence: u64,
    pub(crate) payload: Bytes,
}

/// The server did not do what it was asked, or did not answer. The text says why.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{0}")]
pub struct ServerError(pub Arc<str>);

impl ServerError {
    /// An error with this text.
    #[must_use]
    pub fn new(reason: impl ToString) -> Self {
        Self(reason.to_string().into())
    }
}

/// A host, as it describes itself to others.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct HostInfo {
    /// Name of its machine.
    pub machine: String,
    /// Id of its process there.
    pub process: u32,
}

impl Display for HostInfo {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{} (process {})", self.machine, self.process)
    }
}

/// The state of a host, as it answers others.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostStatus {
    pub host: HostInfo,
    /// True if it leads. Otherwise it stands by.
    pub leads: bool,
    /// Sequence number of the last message of the log that it has.
    pub last: u64,
    /// Number of attempts that it is running.
    #[serde(default)]
    pub attempts: u64,
    #[serde(default)]
    pub obstacles: HostObstacles,
    /// Its [`PROTOCOL`], or 0 if it is too old to have one.
    #[serde(default)]
    pub protocol: u32,
    /// What needs a person, by the [name](crate::Problem::name) of its kind.
    #[serde(default)]
    pub problems: BTreeMap<String, String>,
}

impl HostStatus {
    /// True if it might misread what this host can write.
    #[must_use]
    pub const fn is_older(&self) -> bool {
        self.protocol < PROTOCOL
    }
}

/// A running host whose protocol is too far from that of this one.
#[derive(Debug, Error)]
#[error(
    "the host on {0} runs a version of Manes that is more than one release away from this one, so the two cannot share a ledger; \
     stop all hosts before you start the newer version, or upgrade by one release at a time"
)]
pub struct DistantHost(HostInfo);

/// Checks that these hosts and this one can take over from each other.
pub(crate) fn check_protocols(hosts: &[HostStatus]) -> Result<(), DistantHost> {
    let is_distant = |status: &&HostStatus| status.protocol.abs_diff(PROTOCOL) > 1;
    let distant = hosts.iter().find(is_distant);
    distant.map_or(Ok(()), |status| Err(DistantHost(status.host.clone())))
}

/// Why a host that stands by does not run agents.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostObstacles {
    /// The reason why it runs none at all.
    pub all: Option<String>,
    /// The reasons for single agents.
    pub agents: BTreeMap<String, String>,
    /// True if its machine lacks something that it would need as the leader too.
    #[serde(default)]
    pub cannot_lead: bool,
}

/// Whether a host leads the ledger.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum LeaderState {
    /// This host answered, with the signature of an enrolled key.
    Leads(HostInfo),
    /// No host listens. The server knows this immediately.
    Absent,
    /// Somebody listens, but no signed answer has arrived in time. Or the server did not answer.
    Silent,
}

/// Answers other hosts, until it is dropped.
pub(crate) trait Presence: Send + Sync + Debug {
    /// Waits for this time, or until another host sends a notice.
    fn pause(&self, time: Duration) -> Option<Bytes> {
        std::thread::sleep(time);
        None
    }
}

/// The server of a shared ledger.
pub(crate) trait LedgerServer: ErasingServer + Send + Sync + Debug + 'static {
    /// Appends a message to the log, if the last message there has the sequence number `last`.
    /// Returns the new sequence number when the message is stored durably.
    ///
    /// After an error, the message may still be in the log, now or a moment later. This function
    /// waits a moment before it returns an error, so that the caller can repeat the call.
    fn append(&self, payload: &Bytes, last: u64) -> Result<u64, ServerError>;

    /// The first message of the log after the sequence number `after`. The answer is up to date.
    fn next(&self, after: u64) -> Result<Option<LogMessage>, ServerError>;

    /// The last message of the log. The answer is up to date.
    fn last(&self) -> Result<Option<LogMessage>, ServerError>;

    /// Up to `max` messages of the log after the sequence number `after`, according to any replica. It may lack the
    /// latest messages, and those that its disk has lost.
    fn read(&self, after: u64, max: usize) -> Result<Vec<LogMessage>, ServerError>;

    /// How often a read has to be repeated to reach all other replicas.
    fn replica_reads(&self) -> usize;

    /// False if a replica that answers lacks the message or part with this sequence number.
    fn is_on_all_replicas(&self, sequence: u64) -> Result<bool, ServerError>;

    /// Checks that the settings of the server delete no records. Otherwise all writes fail. A change may take a moment
    /// to be noticed.
    fn check_settings(&self) -> Result<(), UnfitStream>;

    /// True if messages have been removed, or if an erasure was prepared.
    fn has_removed(&self) -> Result<bool, ServerError>;

    /// Stores one part of a content durably.
    fn put_part(&self, content: &Digest, number: usize, part: Bytes) -> Result<(), ServerError>;

    /// Reads one part of a content. `None` if it is not stored.
    fn part(&self, content: &Digest, number: usize) -> Result<Option<Bytes>, ServerError>;

    /// Like [`LedgerServer::part`], according to any replica.
    fn part_of_any_replica(
        &self,
        content: &Digest,
        number: usize,
    ) -> Result<Option<Bytes>, ServerError>;

    /// Answers [`LedgerServer::copies`] with this block from now on.
    fn show_copy(&self, end: CopyEnd);

    /// Asks the running hosts for the ends of their copies, and returns all answers unchecked.
    fn copies(&self, challenge: [u8; 16]) -> Result<Vec<Bytes>, ServerError>;

    /// Asks for the host that leads. It has to sign the random `challenge`.
    fn leader(&self, term: &Term, challenge: [u8; 16]) -> LeaderState;

    /// Asks the leader for a [snapshot](crate::join) with this `challenge`, and returns all answers unchecked.
    fn snapshots(&self, challenge: [u8; 16]) -> Result<Vec<Bytes>, ServerError>;

    /// Answers others that this host leads or stands by. `last` is the sequence number of the last
    /// message of the log that it has.
    fn announce(
        &self,
        host: &HostInfo,
        leads: bool,
        last: Arc<AtomicU64>,
    ) -> Result<Box<dyn Presence>, ServerError>;
}

/// The further operations that erasing needs. Each of them can be repeated. Some consist of many requests.
pub(crate) trait ErasingServer {
    /// Checks that the server and all running hosts can erase, and creates the archive.
    fn allow_erasure(&self) -> Result<(), ServerError>;

    /// See [`manes_ledger::Ledger::first_unpublished`].
    fn first_unpublished(
        &self,
        _ledger: &dyn manes_ledger::Ledger,
        _until: u64,
    ) -> Result<Option<u64>, ServerError> {
        Ok(None)
    }

    /// Stores one part of a piece durably in the archive.
    fn put_archived(&self, piece: &Digest, number: usize, part: &Bytes) -> Result<(), ServerError>;

    /// Reads one part of a piece. `None` if it is not stored.
    fn archived(&self, piece: &Digest, number: usize) -> Result<Option<Bytes>, ServerError>;

    /// The names of the pieces whose first part is stored.
    fn pieces(&self) -> Result<BTreeSet<Digest>, ServerError>;

    /// Removes all parts of a piece.
    fn remove_piece(&self, piece: &Digest) -> Result<(), ServerError>;

    /// Removes the content of these records from all places outside the log and the archive. It also makes sure that a
    /// purge up to a later message leaves nothing of the present log on the disk.
    fn clear_traces(&self, erased: &RecordRanges) -> Result<(), ServerError>;

    /// Removes the messages of the log, and the parts of its contents, before this sequence number.
    fn purge(&self, before: u64) -> Result<(), ServerError>;
}

/// A wanted message that any replica has between these sequence numbers, both excluded.
pub(crate) fn search(
    server: &dyn LedgerServer,
    between: Range<u64>,
    is_wanted: impl Fn(&LogMessage) -> Result<bool, ServerError>,
) -> Result<Option<LogMessage>, ServerError> {
    let mut unwanted = BTreeSet::new();
    for round in 0..=server.replica_reads() {
        let mut after = between.start;
        while after.saturating_add(1) < between.end {
            let max =
                usize::try_from(between.end - after - 1).map_or(WINDOW, |max| max.min(WINDOW));
            let messages = match round {
                0 => Vec::from_iter(server.next(after)?),
                _ => server.read(after, max)?,
            };
            after = messages.last().map_or(u64::MAX, |last| last.sequence);
            for message in messages {
                if message.sequence < between.end
                    && unwanted.insert(Digest::of(&message.payload))
                    && is_wanted(&message)?
                {
                    return Ok(Some(message));
                }
            }
        }
    }
    Ok(None)
}

/// Repeats a failed request a few times, so that one lost message does not end a long operation.
pub(crate) fn persist<T>(request: impl Fn() -> Result<T, ServerError>) -> Result<T, ServerError> {
    (1..TRIES).fold(request(), |result, _| result.or_else(|_| request()))
}
