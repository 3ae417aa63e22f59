//! The errors of a host.

use super::prepared::Role;
use crate::router::RouterError;
use manes_engine::interface::WitError;
use manes_engine::limits::EVENT_BYTES_MAX;
use manes_engine::sandbox::engine::{EngineError, LoadError};
use manes_format::ids::{ActivationId, FlowId};
use manes_ledger::LedgerError;
use manes_memory::MemoryError;
use std::path::PathBuf;
use thiserror::Error;

/// Errors of a host.
#[derive(Debug, Error)]
pub enum HostError {
    #[error(transparent)]
    Engine(#[from] EngineError),
    #[error(transparent)]
    Ledger(#[from] LedgerError),
    #[error(transparent)]
    Router(#[from] RouterError),
    #[error("the thread cannot continue from that message, because {0}")]
    Edit(&'static str),
    #[error("the run cannot be rolled back, because {0}")]
    Rollback(&'static str),
    #[error(
        "{role} {name}: its component {path} cannot be read: {source}; build it first, or name \
         another file"
    )]
    Read {
        role: Role,
        name: String,
        path: PathBuf,
        source: std::io::Error,
    },
    #[error("{role} {name} ({path}): {source}")]
    Load {
        role: Role,
        name: String,
        path: PathBuf,
        source: LoadError,
    },
    #[error("cannot grant {guest} to {name}: {why}")]
    Folder {
        name: String,
        guest: String,
        why: String,
    },
    #[error(
        "cannot choose a provider for {interface}: both {one} and {other} export it; remove one of \
         them from the manifest"
    )]
    Ambiguous {
        interface: String,
        one: String,
        other: String,
    },
    #[error("cannot use the built-in capability {name}: {reason}")]
    BuiltinName { name: String, reason: String },
    #[error("{0}")]
    Other(String),
    #[error(transparent)]
    Contract(#[from] WitError),
    #[error(
        "cannot start {names}: they wait for each other; remove one of the grants between them"
    )]
    CircularDependency { names: String },
    #[error(
        "cannot load {name}: {stopped} would have to stop, because interfaces that they use would \
         be missing; load a component that exports the same interfaces{diff}"
    )]
    WouldStop {
        name: String,
        stopped: String,
        diff: String,
    },
    #[error(
        "cannot unload {name}: it is used by {by}; unload them first, or use --force to let them \
         wait until {name} is loaded again"
    )]
    InUse { name: String, by: String },
    #[error("{name} is not loaded; loaded: {known}{hint}")]
    NotLoaded {
        name: String,
        known: String,
        hint: String,
    },
    #[error("{agent} does not fit its capability: {what}")]
    Mismatch { agent: String, what: String },
    #[error(
        "{name} is granted {interface}, which its component does not import. It imports {known}; \
         build it again if its source uses the interface, or else correct or remove the grant{hint}"
    )]
    NotImported {
        name: String,
        interface: String,
        known: String,
        hint: String,
    },
    #[error(
        "{name}'s grant of {interface} sets an effect for {function}, but the interface does not \
         have this function. Its functions: {known}{hint}"
    )]
    UnknownFunction {
        name: String,
        interface: String,
        function: String,
        known: String,
        hint: String,
    },
    #[error(
        "the manifest has no agent and no capability {name}; {known}. To add one, write a section \
         [agent.{name}] or [capability.{name}]{hint}"
    )]
    Unknown {
        name: String,
        known: String,
        hint: String,
    },
    #[error("cannot read the effects that capability {name} declares for its functions: {message}")]
    Claims { name: String, message: String },
    #[error("cannot publish on topic {topic:?}: {why}")]
    Topic { topic: String, why: String },
    #[error(
        "the event is too large: it has {bytes} bytes, and the maximum is {EVENT_BYTES_MAX}, which \
         no manifest changes; submit several smaller events, or keep the data in a file that an \
         agent may read and submit its name"
    )]
    EventSize { bytes: usize },
    #[error("the event {id} was submitted before with different content; the conflict is recorded")]
    Conflict { id: String },
    #[error(
        "the queue of agent {agent} is full: {waiting} events wait; submit this event later. \
         {advice}"
    )]
    Busy {
        agent: String,
        waiting: u64,
        advice: String,
    },
    #[error(
        "cannot start threads for agents: {source}; this machine does not allow this user more \
         threads"
    )]
    Threads { source: std::io::Error },
    #[error("cannot cancel flow {flow}: it has ended or does not exist")]
    Ended { flow: FlowId },
    #[error("agent {name} does not exist; agents: {known}")]
    NoAgent { name: String, known: String },
    #[error("agent {name} is {state}")]
    AlreadyInState { name: String, state: &'static str },
    #[error("activation {activation} cannot be requeued: {why}")]
    NotDead {
        activation: ActivationId,
        why: &'static str,
    },
    /// A requeue or a fork would repeat these writes, and nobody has asked for that.
    #[error(
        "this would repeat writes that may have taken effect ({}); if that is intended, send \
         \"repeat_writes\": true. A retry repeats no write",
        writes.join("; ")
    )]
    WouldRepeat { writes: Vec<String> },
    #[error("the dead letter {} is not retried: {why}", activation.short())]
    NotRetried {
        activation: ActivationId,
        why: &'static str,
    },
    #[error("activation {activation} is not a dead letter; `manes dead` lists the dead letters")]
    NoLetter { activation: ActivationId },
    #[error(
        "activation {activation} does not wait for an answer; `manes answer` lists the activations \
         that do"
    )]
    NotWaiting { activation: ActivationId },
    #[error("this is not a possible answer for activation {activation}; possible are {possible}")]
    OtherAnswer {
        activation: ActivationId,
        possible: &'static str,
    },
    #[error("{0}")]
    Answer(String),
    /// The name of a user or thread is invalid or missing.
    #[error("{0}")]
    Name(String),
    /// A token cannot be created or revoked.
    #[error("{0}")]
    Token(String),
    #[error("no token is named {0}; `manes token list` lists them")]
    NoToken(String),
    /// A score or a baseline is refused.
    #[error("{0}")]
    Quality(String),
    #[error(transparent)]
    Memory(#[from] MemoryError),
    #[error("cannot fork activation {activation}: {why}")]
    Fork {
        activation: ActivationId,
        why: String,
    },
    /// The service does not let this host take the work.
    #[error("{0}")]
    Unavailable(String),
    #[error("the host has stopped")]
    Stopped,
}
