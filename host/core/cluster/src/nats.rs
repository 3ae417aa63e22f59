//! A shared ledger on NATS JetStream.
//!
//! One stream contains everything: the log, and the parts of large blocks and artifacts. The client
//! runs on a thread of its own. So the ledger can wait for the server on any thread.

mod erasing;
mod foreign;
mod watch;

use crate::address::{Credentials, SharedAddress};
use crate::connect::{self, ConnectError, NO_ANSWER, OpenedStream, describe, failed};
use crate::evidence::CopyEnd;
use crate::identity::Term;
use crate::presence::Roster;
use crate::raw::RawClient;
use crate::rivals::Rivals;
use crate::server::{
    HostInfo, HostStatus, LeaderState, LedgerServer, LogMessage, Presence, REPLICA_READS,
    ServerError,
};
use crate::settings::{UnfitStream, filler_subject, stream_of};
use crate::stored;
use async_nats::Client;
use async_nats::connection::State;
use async_nats::jetstream::Context;
use async_nats::jetstream::context::PublishErrorKind;
use async_nats::jetstream::message::{PublishMessage, StreamMessage};
use async_nats::jetstream::stream::{DirectGetError, DirectGetErrorKind, Info};
use bytes::Bytes;
use futures_util::future::join_all;
use manes_format::ids::Digest;
use std::future::Future;
use std::io;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, mpsc};
use std::thread;
use std::time::Duration;
use tokio::runtime::Runtime;
use tokio::time::{sleep, timeout};
use watch::StreamWatch;

/// Time limit for an operation, with the time to send it.
const REQUEST_MAX: Duration = Duration::from_secs(5);
/// The error of a server whose limits are used up.
pub(crate) const NO_SPACE: &str = "the NATS server has no space left for this ledger. Raise `max_file_store` in its \
                        configuration, or the limits of the account or stream";
/// Number of requests without an answer after which the client connects to another server.
const UNANSWERED_MAX: u32 = 3;
/// Number of reads that go to the leader of the stream after another server gave no answer.
const LEADER_READS: u32 = 64;
/// Time without a heartbeat after which a server of the stream counts as missing. NATS itself waits much longer.
const FOLLOWER_SILENT_MAX: Duration = Duration::from_secs(2);
/// Delay before an error is reported, so that the caller can repeat the operation at once.
const ERROR_DELAY: Duration = Duration::from_millis(100);

/// The server of a shared ledger.
#[derive(Debug)]
pub(crate) struct NatsServer {
    thread: ClientThread,
    opened: OpenedStream,
    name: String,
    /// Number of requests without an answer since the last answer.
    unanswered: AtomicU32,
    /// Number of further reads that go to the leader of the stream.
    leader_reads: AtomicU32,
    watch: Arc<StreamWatch>,
    pub(crate) roster: Roster,
    /// The folder of the copy with which this process leads.
    pub(crate) copy: OnceLock<PathBuf>,
    /// The record up to which this process has published the events. It is 0 unless the process publishes.
    pub(crate) published_until: AtomicU64,
    /// Known when it leads.
    rivals: OnceLock<Rivals>,
    raw: tokio::sync::Mutex<Option<RawClient>>,
}

impl NatsServer {
    /// Connects to the server. With `creates`, creates the stream of the ledger if it does not exist.
    ///
    /// # Errors
    /// See [`ConnectError`].
    pub(crate) fn connect(
        address: &SharedAddress,
        credentials: &Credentials,
        attempts: fn() -> u64,
        creates: bool,
    ) -> Result<Self, ConnectError> {
        let thread = ClientThread::start()?;
        let name = address.name().to_owned();
        let (address, credentials) = (address.clone(), credentials.clone());
        let opened =
            thread.wait(async move { connect::open(&address, &credentials, creates).await });
        let opened = opened.ok_or_else(|| io::Error::other("the thread has ended"))??;
        Ok(Self {
            thread,
            roster: Roster::new(opened.client.clone(), name.clone(), attempts),
            watch: StreamWatch::new(opened.context.clone(), name.clone()),
            opened,
            name,
            unanswered: AtomicU32::new(0),
            leader_reads: AtomicU32::new(0),
            copy: OnceLock::new(),
            published_until: AtomicU64::new(0),
            rivals: OnceLock::new(),
            raw: tokio::sync::Mutex::default(),
        })
    }

    pub(crate) const fn context(&self) -> &Context {
        &self.opened.context
    }

    /// Name of the ledger.
    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    pub(crate) const fn replicas(&self) -> usize {
        self.opened.replicas
    }

    /// The size of the log at the start. It is not positive without a limit.
    pub(crate) const fn max_bytes(&self) -> i64 {
        self.opened.max_bytes
    }

    /// The size of the largest message. The client does not learn the limit of an account, and the server disconnects it for a
    /// larger one.
    pub(crate) fn max_payload(&self) -> usize {
        self.client().server_info().max_payload
    }

    /// Why the client has no connection.
    pub(crate) fn disconnection(&self) -> Option<String> {
        let refusal = || self.opened.refusal.lock().clone();
        (!self.is_connected()).then(|| refusal().unwrap_or_else(|| NO_ANSWER.to_owned()))
    }

    /// The client, for connections to the leader.
    pub(crate) const fn client(&self) -> &Client {
        &self.opened.client
    }

    /// The subject of this ledger with this last part.
    pub(crate) fn subject(&self, last: &str) -> String {
        format!("manes.{}.{last}", self.name)
    }

    /// Asks all hosts for their state. Hosts that do not answer soon are missing in the result.
    pub(crate) fn hosts(&self) -> Result<Vec<HostStatus>, ServerError> {
        self.ask(self.roster.clone().hosts())
    }

    fn part_subject(&self, content: &Digest, number: usize) -> String {
        self.subject(&format!("part.{content}.{number}"))
    }

    /// The names of the stream's servers that do not follow its leader.
    pub(crate) fn absent_servers(&self) -> Result<Vec<String>, ServerError> {
        let followers = self
            .log_info()?
            .cluster
            .into_iter()
            .flat_map(|cluster| cluster.replicas);
        let absent =
            followers.filter(|server| !server.current || server.active >= FOLLOWER_SILENT_MAX);
        Ok(absent.map(|server| server.name).collect())
    }

    /// A message of the log's stream, according to its leader. Other servers may be behind.
    fn stored(&self, request: serde_json::Value) -> Result<Option<LogMessage>, ServerError> {
        let (context, stream) = (self.context().clone(), stream_of(&self.name));
        let found = self
            .ask_stream_leader(async move { stored::get(&context, &stream, request, false).await });
        Ok(found?.map(|found| found.message))
    }

    /// The settings and the state of the log's stream, according to its leader.
    pub(crate) fn log_info(&self) -> Result<Info, ServerError> {
        let stream = self.opened.stream.clone();
        self.ask_stream_leader(async move {
            let info = stream.get_info().await.map_err(failed)?;
            if connect::is_without_leader(&info) {
                return Err(ServerError::new(NO_ANSWER));
            }
            Ok(info)
        })
    }

    fn is_connected(&self) -> bool {
        self.opened.client.connection_state() == State::Connected
    }

    /// False if the client does not connect again at once.
    fn wait_for_connection(&self) -> bool {
        self.is_connected() || {
            thread::sleep(ERROR_DELAY);
            self.is_connected()
        }
    }

    /// Runs a request on the client's thread and waits for its result.
    fn ask<T: Send + 'static>(
        &self,
        request: impl Future<Output = Result<T, ServerError>> + Send + 'static,
    ) -> Result<T, ServerError> {
        let no_answer = || ServerError::new(NO_ANSWER);
        // Requests of a disconnected client would wait in its memory.
        if let Some(why) = self.disconnection() {
            thread::sleep(ERROR_DELAY);
            return Err(ServerError::new(why));
        }
        let answer = self
            .thread
            .wait(async move { timeout(REQUEST_MAX, request).await });
        let answer = answer.ok_or_else(|| ServerError::new("the client has stopped"))?;
        answer.unwrap_or_else(|_| Err(no_answer()))
    }

    /// Like [`NatsServer::ask`], for requests that only the leader of the stream answers. If several of
    /// them get no answer, this server may be cut off from the others. Then the client connects to
    /// another one.
    fn ask_stream_leader<T: Send + 'static>(
        &self,
        request: impl Future<Output = Result<T, ServerError>> + Send + 'static,
    ) -> Result<T, ServerError> {
        // While the client is disconnected, it already looks for a server. Another order to reconnect would
        // end the next connection.
        let is_connected = self.is_connected();
        let answer = self.ask(request);
        let is_silent = matches!(&answer, Err(error) if *error == ServerError::new(NO_ANSWER));
        if !is_silent || !is_connected {
            self.unanswered.store(0, Ordering::Relaxed);
        } else if self.unanswered.fetch_add(1, Ordering::Relaxed) + 1 == UNANSWERED_MAX {
            self.unanswered.store(0, Ordering::Relaxed);
            let client = self.opened.client.clone();
            // The client has stopped if this fails.
            self.thread
                .wait(async move { client.force_reconnect().await.is_ok() });
        }
        answer
    }

    /// Reads messages of the log. Any server that has the stream may answer each request.
    fn read_from_any_server(&self, after: u64, max: usize) -> Result<Vec<LogMessage>, ServerError> {
        let stream = self.opened.stream.clone();
        let subject = self.subject("log");
        self.ask(async move {
            let get = |from: u64| stream.direct_get_next_for_subject(subject.clone(), Some(from));
            let mut messages: Vec<LogMessage> = Vec::new();
            // Most of the time there is no new message, so the first request is sent alone.
            let mut window = 1;
            let mut from = after + 1;
            while messages.len() < max {
                let requests = (from..).take(window).map(get);
                for found in join_all(requests).await {
                    match found {
                        // Each server knows the log up to some message. So there is no other message
                        // between the requested number and this one.
                        Ok(found) => {
                            if messages
                                .last()
                                .is_none_or(|last| last.sequence < found.sequence)
                            {
                                messages.push(message(found));
                            }
                        }
                        Err(error) if error.kind() == DirectGetErrorKind::NotFound => {
                            return Ok(messages);
                        }
                        Err(error) => return Err(failed(error)),
                    }
                }
                from = messages.last().map_or(from, |last| last.sequence + 1);
                window = max;
            }
            Ok(messages)
        })
    }

    /// Reads messages of the log one by one. This is slower, but needs no other server.
    fn read_from_stream_leader(
        &self,
        mut after: u64,
        max: usize,
    ) -> Result<Vec<LogMessage>, ServerError> {
        let mut messages = Vec::new();
        while messages.len() < max
            && let Some(found) = self.next(after)?
        {
            after = found.sequence;
            messages.push(found);
        }
        Ok(messages)
    }

    fn publish(&self, subject: String, message: PublishMessage) -> Result<u64, ServerError> {
        self.allow_write()?;
        let (context, domain) = (self.opened.context.clone(), self.opened.domain.clone());
        self.ask_stream_leader(async move {
            let sent = async { context.send_publish(subject, message).await?.await };
            match sent.await {
                // A stream behind a leaf node can listen on the same subject.
                Ok(stored) if !domain.is_empty() && stored.domain != domain => {
                    Err(ServerError::new(crate::rivals::RIVAL))
                }
                Ok(stored) => Ok(stored.sequence),
                Err(error) => {
                    if error.kind() != PublishErrorKind::WrongLastSequence {
                        sleep(ERROR_DELAY).await;
                    }
                    Err(ServerError::new(match error.kind() {
                        // The stream has no leader that this server can reach.
                        PublishErrorKind::StreamNotFound => NO_ANSWER.to_owned(),
                        _ if connect::is_full(&error) => NO_SPACE.to_owned(),
                        _ => describe(&error),
                    }))
                }
            }
        })
    }
}

/// The thread on which the client runs.
#[derive(Debug)]
struct ClientThread {
    /// `None` only while this value is dropped.
    runtime: Option<Runtime>,
}

impl ClientThread {
    fn start() -> io::Result<Self> {
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .thread_name("manes-nats")
            .enable_all()
            .build()?;
        Ok(Self {
            runtime: Some(runtime),
        })
    }

    /// Runs `future` on this thread and waits for its result. `None` if the thread has stopped. Any
    /// other thread may call this function, even one of another runtime.
    fn wait<T: Send + 'static>(
        &self,
        future: impl Future<Output = T> + Send + 'static,
    ) -> Option<T> {
        let (sender, result) = mpsc::sync_channel(1);
        self.runtime.as_ref()?.spawn(async move {
            // The receiver waits for this message.
            let _ = sender.send(future.await);
        });
        result.recv().ok()
    }
}

impl Drop for ClientThread {
    fn drop(&mut self) {
        // Waiting for the thread is not allowed on a thread of an asynchronous runtime.
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

fn message(found: StreamMessage) -> LogMessage {
    LogMessage {
        sequence: found.sequence,
        payload: found.payload,
    }
}

impl LedgerServer for NatsServer {
    fn append(&self, payload: &Bytes, last: u64) -> Result<u64, ServerError> {
        let message = PublishMessage::build()
            .payload(payload.clone())
            .expected_last_subject_sequence(last);
        self.publish(self.subject("log"), message)
    }

    fn next(&self, after: u64) -> Result<Option<LogMessage>, ServerError> {
        self.stored(stored::next(&self.subject("log"), after + 1))
    }

    fn last(&self) -> Result<Option<LogMessage>, ServerError> {
        self.stored(stored::last(&self.subject("log")))
    }

    fn read(&self, after: u64, max: usize) -> Result<Vec<LogMessage>, ServerError> {
        if let Some(left) = self.leader_reads.load(Ordering::Relaxed).checked_sub(1) {
            self.leader_reads.store(left, Ordering::Relaxed);
            return self.read_from_stream_leader(after, max);
        }
        match self.read_from_any_server(after, max) {
            // A frozen server gets a share of these requests for over a minute.
            // The client also fails at a stranger's message whose headers it cannot read, or mistakes it for an error.
            Err(_) if self.wait_for_connection() => {
                self.leader_reads.store(LEADER_READS, Ordering::Relaxed);
                self.read_from_stream_leader(after, max)
            }
            read => read,
        }
    }

    fn replica_reads(&self) -> usize {
        if self.replicas() > 1 {
            REPLICA_READS
        } else {
            0
        }
    }

    fn is_on_all_replicas(&self, sequence: u64) -> Result<bool, ServerError> {
        let request = serde_json::json!({ "seq": sequence });
        if self.stored(request)?.is_none() {
            return Ok(false);
        }
        for _ in 0..self.replica_reads() {
            let stream = self.opened.stream.clone();
            match self.ask(async move { direct(stream.direct_get(sequence).await) }) {
                Ok(Some(_)) => {}
                Ok(None) => return Ok(false),
                // The client fails at a stranger's message whose headers it cannot read.
                Err(_) if self.wait_for_connection() => break,
                Err(error) => return Err(error),
            }
        }
        Ok(true)
    }

    fn part_of_any_replica(
        &self,
        content: &Digest,
        number: usize,
    ) -> Result<Option<Bytes>, ServerError> {
        let (stream, subject) = (
            self.opened.stream.clone(),
            self.part_subject(content, number),
        );
        self.ask(async move { direct(stream.direct_get_first_for_subject(subject).await) })
    }

    fn show_copy(&self, end: CopyEnd) {
        if self.roster.own().copy.replace(end).is_none() {
            let _client_has_stopped = self.thread.wait(self.roster.clone().show_copy());
        }
    }

    fn copies(&self, challenge: [u8; 16]) -> Result<Vec<Bytes>, ServerError> {
        self.ask(self.roster.clone().copies(challenge))
    }

    fn check_settings(&self) -> Result<(), UnfitStream> {
        self.watched_settings()
    }

    fn has_removed(&self) -> Result<bool, ServerError> {
        let Info { config, state, .. } = self.log_info()?;
        let unused = config.first_sequence.unwrap_or(0).saturating_sub(1);
        Ok(state.messages < state.last_sequence.saturating_sub(unused)
            || config.subjects.contains(&filler_subject(&self.name)))
    }

    fn put_part(&self, content: &Digest, number: usize, part: Bytes) -> Result<(), ServerError> {
        let message = PublishMessage::build().payload(part);
        self.publish(self.part_subject(content, number), message)
            .map(drop)
    }

    fn part(&self, content: &Digest, number: usize) -> Result<Option<Bytes>, ServerError> {
        // The first message counts, so a part cannot be replaced later.
        let first = self.stored(stored::next(&self.part_subject(content, number), 1))?;
        Ok(first.map(|found| found.payload))
    }

    fn leader(&self, term: &Term, challenge: [u8; 16]) -> LeaderState {
        let answer = self.ask(self.roster.clone().leader(term.clone(), challenge));
        answer.unwrap_or(LeaderState::Silent)
    }

    fn snapshots(&self, challenge: [u8; 16]) -> Result<Vec<Bytes>, ServerError> {
        self.ask(self.roster.clone().snapshots(challenge))
    }

    fn announce(
        &self,
        host: &HostInfo,
        leads: bool,
        last: Arc<AtomicU64>,
    ) -> Result<Box<dyn Presence>, ServerError> {
        let announced = self.roster.clone().announce(host.clone(), leads, last);
        Ok(Box::new(self.ask(announced)?))
    }
}

/// The payload in an answer of any replica. `None` if it lacks the message.
fn direct(answer: Result<StreamMessage, DirectGetError>) -> Result<Option<Bytes>, ServerError> {
    match answer {
        Ok(found) => Ok(Some(found.payload)),
        Err(error) if error.kind() == DirectGetErrorKind::NotFound => Ok(None),
        Err(error) => Err(failed(error)),
    }
}
