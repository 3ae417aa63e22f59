//! The messages between the leader and a worker: a length, then a value in the format of `postcard`.

use crate::activation::{AttemptTask, BegunAttempt};
use crate::forked::ForkRecords;
use crate::proof::{ProofError, ProvenTasks, SignedProof};
use bytes::Bytes;
use manes_engine::flow_events::FlowEvents;
use manes_engine::journal::SharedState;
use manes_format::ids::{ActivationId, Digest};
use manes_format::record::{Envelope, Record, Salt};
use manes_ledger::{Appended, Entry};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::io::{self, ErrorKind};
use std::sync::Arc;
use tokio::io::{
    AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, ReadHalf, WriteHalf,
};
use tokio::sync::mpsc;

/// Largest message: a deployment with all of its components.
const MESSAGE_BYTES_MAX: u32 = 1 << 30;
/// Number of messages that may wait to be handled.
const WAITING_MAX: usize = 64;

/// One attempt of an activation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct AttemptId {
    pub activation: ActivationId,
    /// Number of the attempt.
    pub number: u64,
}

/// A message from a worker.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum FromWorker {
    /// The first message. This is the first variant in every version.
    Hello(WorkerInfo),
    /// The answer to [`ToWorker::Prepare`]: the worker can run the deployment, or why not.
    Prepared {
        deployment: Digest,
        result: Result<(), String>,
    },
    /// Records of an attempt.
    Append {
        /// Number of this message, for the answer.
        number: u64,
        attempt: AttemptId,
        records: Vec<RecordMessage>,
    },
    /// An attempt has ended, and all of its records are confirmed. Or it could not be executed, for
    /// this reason.
    Ended {
        attempt: AttemptId,
        result: Result<(), String>,
    },
    /// The answer to [`ToWorker::Prove`].
    Proved {
        number: u64,
        result: Result<SignedProof, ProofError>,
    },
    /// The worker stops as soon as its attempts have ended. It accepts no new ones.
    Leaving,
}

/// A worker, as it describes itself.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct WorkerInfo {
    /// Name for messages to the operator.
    pub(super) name: String,
    pub(super) cores: u32,
    /// Version of Manes.
    pub(super) version: String,
    /// Fingerprint of its engine.
    pub(super) engine: Digest,
    /// The components that it has already compiled.
    pub(super) components: Vec<Digest>,
}

/// A message to a worker.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum ToWorker {
    /// The leader gives this worker no attempts: it runs another version of Manes, or has another kind
    /// of processor. This is the first variant in every version, so that every worker understands it.
    Refused,
    /// The leader accepts this worker.
    Welcome,
    /// Asks the worker to prepare a deployment.
    Prepare(PrepareMessage),
    /// Starts an attempt.
    Run(Box<TaskMessage>),
    /// Cancels an attempt.
    Cancel(AttemptId),
    /// Asks the worker to prove tasks from its copy of the ledger.
    Prove {
        /// Number of this message, for the answer.
        number: u64,
        tasks: ProvenTasks,
    },
    /// The answer to [`FromWorker::Append`]: the position of the records, or why they were refused.
    Appended {
        number: u64,
        result: Result<(u64, Digest), String>,
    },
}

/// A deployment for a worker.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct PrepareMessage {
    /// Leaf hash of its record.
    pub(super) deployment: Digest,
    /// The components that the worker does not have.
    pub(super) components: Vec<Vec<u8>>,
}

/// An [`AttemptTask`] with its deployment.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct TaskMessage {
    pub(super) deployment: Digest,
    pub(super) attempt: AttemptId,
    event: EntryMessage,
    generation: u64,
    earlier: Vec<EntryMessage>,
    begun: Option<(EntryMessage, Vec<EntryMessage>)>,
    flow: FlowEvents,
    root: Option<EntryMessage>,
    fork: Option<(EntryMessage, Vec<EntryMessage>)>,
    may_have_started: bool,
}

impl TaskMessage {
    pub(super) fn new(deployment: Digest, task: &AttemptTask) -> Self {
        let entries = |entries: &[Entry]| entries.iter().map(EntryMessage::new).collect();
        let begun = task.begun.as_ref();
        Self {
            deployment,
            attempt: AttemptId {
                activation: task.activation,
                number: task.attempt,
            },
            event: EntryMessage::new(&task.event),
            generation: task.generation,
            earlier: entries(&task.earlier),
            begun: begun.map(|begun| (EntryMessage::new(&begun.start), entries(&begun.calls))),
            flow: task.shared.flow_events.clone(),
            root: task.root.as_ref().map(EntryMessage::new),
            fork: task
                .fork
                .as_ref()
                .map(|fork| (EntryMessage::new(&fork.fork), entries(&fork.attempt))),
            may_have_started: task.may_have_started,
        }
    }

    /// The task. `None` if a record cannot be decoded.
    pub(super) fn task(self) -> Option<AttemptTask> {
        let entries = |entries: Vec<EntryMessage>| -> Option<Vec<Entry>> {
            entries.into_iter().map(EntryMessage::entry).collect()
        };
        let begun = match self.begun {
            Some((start, calls)) => Some(BegunAttempt {
                start: start.entry()?,
                calls: entries(calls)?,
            }),
            None => None,
        };
        let root = match self.root {
            Some(root) => Some(root.entry()?),
            None => None,
        };
        let fork = match self.fork {
            Some((fork, attempt)) => Some(ForkRecords {
                fork: fork.entry()?,
                attempt: entries(attempt)?,
                // Only matters for the memory, which a worker does not change.
                was_done: false,
            }),
            None => None,
        };
        Some(AttemptTask {
            fork,
            event: self.event.entry()?,
            activation: self.attempt.activation,
            attempt: self.attempt.number,
            generation: self.generation,
            earlier: entries(self.earlier)?,
            begun,
            shared: SharedState {
                flow_events: self.flow,
                ..SharedState::default()
            },
            root,
            may_have_started: self.may_have_started,
            was_dropped: false,
        })
    }
}

/// A record that is in the ledger.
#[derive(Debug, Serialize, Deserialize)]
struct EntryMessage {
    index: u64,
    leaf: Digest,
    envelope: Vec<u8>,
    body: Option<Vec<u8>>,
}

impl EntryMessage {
    fn new(entry: &Entry) -> Self {
        Self {
            index: entry.index,
            leaf: entry.leaf,
            envelope: entry.envelope.encode(),
            body: entry.body.as_ref().map(|body| body.to_vec()),
        }
    }

    fn entry(self) -> Option<Entry> {
        Some(Entry {
            index: self.index,
            envelope: Arc::new(Envelope::decode(&self.envelope).ok()?),
            leaf: self.leaf,
            body: self.body.map(Bytes::from),
        })
    }
}

/// A record that is not in the ledger yet.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct RecordMessage {
    envelope: Vec<u8>,
    body: Option<(Salt, Vec<u8>)>,
}

impl RecordMessage {
    pub(super) fn new(record: Record) -> Self {
        Self {
            envelope: record.envelope,
            body: record.body,
        }
    }

    pub(super) fn record(self) -> Record {
        Record::from_encoded(self.envelope, self.body)
    }
}

pub(super) const fn appended((first, block): (u64, Digest)) -> Appended {
    Appended { first, block }
}

/// The incoming messages of a connection. They end when the connection ends.
pub(super) type Incoming<T> = mpsc::Receiver<T>;

/// Sends messages over a connection, until one of its clones closes it.
#[derive(Debug)]
pub(super) struct Outgoing<T>(mpsc::UnboundedSender<Option<T>>);

impl<T> Clone for Outgoing<T> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<T> Outgoing<T> {
    /// Sends a message. If the connection has ended, the message is lost. The receiver of incoming
    /// messages reports that end.
    pub(super) fn send(&self, message: T) {
        let _ = self.0.send(Some(message));
    }

    /// Closes the connection after the messages that were sent before.
    pub(super) fn close(&self) {
        let _ = self.0.send(None);
    }
}

/// Starts the tasks that read and write a connection.
pub(super) fn open<I, O>(
    stream: impl AsyncRead + AsyncWrite + Send + 'static,
) -> (Incoming<I>, Outgoing<O>)
where
    I: DeserializeOwned + Send + 'static,
    O: Serialize + Send + 'static,
{
    let (from, to) = tokio::io::split(stream);
    let (received, incoming) = mpsc::channel(WAITING_MAX);
    let (outgoing, sending) = mpsc::unbounded_channel();
    tokio::spawn(async move {
        if let Err(error) = receive(from, received).await {
            tracing::debug!(%error, "a connection between hosts has ended");
        }
    });
    tokio::spawn(async move {
        if let Err(error) = send(to, sending).await {
            tracing::debug!(%error, "a connection between hosts has ended");
        }
    });
    (incoming, Outgoing(outgoing))
}

async fn receive<T: DeserializeOwned>(
    mut from: ReadHalf<impl AsyncRead>,
    received: mpsc::Sender<T>,
) -> io::Result<()> {
    loop {
        let length = tokio::select! {
            length = from.read_u32_le() => length?,
            () = received.closed() => return Ok(()),
        };
        if length > MESSAGE_BYTES_MAX {
            return Err(ErrorKind::InvalidData.into());
        }
        let mut message = vec![0; length as usize];
        from.read_exact(&mut message).await?;
        let message = postcard::from_bytes(&message).map_err(io::Error::other)?;
        if received.send(message).await.is_err() {
            return Ok(());
        }
    }
}

async fn send<T: Serialize>(
    mut to: WriteHalf<impl AsyncWrite>,
    mut sending: mpsc::UnboundedReceiver<Option<T>>,
) -> io::Result<()> {
    while let Some(Some(message)) = sending.recv().await {
        let message = postcard::to_allocvec(&message).map_err(io::Error::other)?;
        let length = u32::try_from(message.len()).map_err(io::Error::other)?;
        to.write_u32_le(length).await?;
        to.write_all(&message).await?;
    }
    to.shutdown().await
}
