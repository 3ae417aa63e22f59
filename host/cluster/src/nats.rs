//! A shared ledger on NATS JetStream.
//!
//! One stream contains everything: the log, and the parts of large blocks and artifacts. The client
//! runs on a thread of its own. So the ledger can wait for the server on any thread.

mod erasing;
mod watch;

use crate::address::{Credentials, SharedAddress};
use crate::connect::{self, ConnectError, NO_ANSWER, OpenedStream, describe, failed};
use crate::identity::Term;
use crate::presence::Roster;
use crate::server::{
    HostInfo, HostStatus, LeaderState, LedgerServer, LogMessage, Presence, ServerError,
};
use crate::settings::{UnfitStream, filler_subject};
use async_nats::Client;
use async_nats::connection::State;
use async_nats::jetstream::context::PublishErrorKind;
use async_nats::jetstream::message::{PublishMessage, StreamMessage};
use async_nats::jetstream::stream::{DirectGetErrorKind, Info, LastRawMessageErrorKind};
use async_nats::jetstream::{self, Context};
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
const NO_SPACE: &str = "the NATS server has no space left for this ledger. Raise `max_file_store` in its \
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

    /// True if the stream has a leader, and all its other servers follow it.
    pub(crate) fn is_whole(&self) -> Result<bool, ServerError> {
        let info = self.log_info()?;
        let mut followers = info.cluster.iter().flat_map(|cluster| &cluster.replicas);
        Ok(followers.all(|server| server.current && server.active < FOLLOWER_SILENT_MAX))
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

    /// Runs a request on the client's thread and waits for its result.
    fn ask<T: Send + 'static>(
        &self,
        request: impl Future<Output = Result<T, ServerError>> + Send + 'static,
    ) -> Result<T, ServerError> {
        let no_answer = || ServerError::new(NO_ANSWER);
        // Requests of a disconnected client would wait in its memory.
        if !self.is_connected() {
            thread::sleep(ERROR_DELAY);
            return Err(no_answer());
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
        let context = self.opened.context.clone();
        self.ask_stream_leader(async move {
            let sent = async { context.send_publish(subject, message).await?.await };
            match sent.await {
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
        let stream = self.opened.stream.clone();
        let subject = self.subject("log");
        self.ask_stream_leader(async move {
            // The leader of the stream answers this request. Other servers may be behind.
            let found = stream
                .raw_message_builder()
                .next_by_subject(subject)
                .sequence(after + 1)
                .send();
            raw(found.await)
        })
    }

    fn last(&self) -> Result<Option<LogMessage>, ServerError> {
        let stream = self.opened.stream.clone();
        let subject = self.subject("log");
        self.ask_stream_leader(async move {
            raw(stream.get_last_raw_message_by_subject(&subject).await)
        })
    }

    fn read(&self, after: u64, max: usize) -> Result<Vec<LogMessage>, ServerError> {
        if let Some(left) = self.leader_reads.load(Ordering::Relaxed).checked_sub(1) {
            self.leader_reads.store(left, Ordering::Relaxed);
            return self.read_from_stream_leader(after, max);
        }
        match self.read_from_any_server(after, max) {
            // A frozen server gets a share of these requests for over a minute.
            Err(error) if error == ServerError::new(NO_ANSWER) => {
                self.leader_reads.store(LEADER_READS, Ordering::Relaxed);
                self.read_from_stream_leader(after, max)
            }
            read => read,
        }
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
        let stream = self.opened.stream.clone();
        let subject = self.part_subject(content, number);
        self.ask_stream_leader(async move {
            // The first message counts, so a part cannot be replaced later.
            let first = stream
                .raw_message_builder()
                .next_by_subject(subject)
                .sequence(1)
                .send();
            Ok(raw(first.await)?.map(|found| found.payload))
        })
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

/// The message in an answer of the stream's leader. `None` if it does not exist.
fn raw(
    answer: Result<StreamMessage, jetstream::stream::LastRawMessageError>,
) -> Result<Option<LogMessage>, ServerError> {
    match answer {
        Ok(found) => Ok(Some(message(found))),
        Err(error) => match error.kind() {
            LastRawMessageErrorKind::NoMessageFound => Ok(None),
            _ => Err(failed(error)),
        },
    }
}
