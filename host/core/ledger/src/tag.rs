//! The tags under which the index lists records about users, threads, workspaces, erasures, hosts and witnesses.

use manes_format::ids::{FlowId, PublicKey, ThreadId, UserId};
use manes_format::record::{Envelope, RecordKind, WorkspacePart};

/// A list of records.
#[derive(Debug, Clone, Copy)]
pub enum Tag {
    /// The root events of a user.
    Flows(UserId),
    /// The root events of a thread.
    Thread(ThreadId),
    /// The fork records whose origin is this flow.
    Forks(FlowId),
    /// The records of a user's attempts that count for budgets.
    Spending(UserId),
    /// The records about a user that neither a root event nor an attempt has led to.
    User(UserId),
    /// The beginning and the end of each erasure of a user.
    Forgetting,
    /// The records that name erased bodies.
    Erasures,
    /// The records with which a host begins to lead.
    Leads,
    /// The enrolments and revocations of host keys.
    Keys,
    /// The steps of the workspaces of a thread.
    ThreadSteps(ThreadId),
    /// The steps of the workspaces that a flow has to itself.
    FlowSteps(FlowId),
    /// The steps of all workspaces.
    Steps,
    /// The steps of their templates.
    Templates,
    /// The records of one witness.
    Witness(PublicKey),
    /// The first record of each witness.
    Witnesses,
    /// The records that hand over the keys for sealed credentials.
    Keyrings,
}

/// A tag as the index stores it. Like the id of a flow, it needs no further hashing.
pub(super) type TagKey = [u8; 16];

impl Tag {
    pub(super) const fn key(self) -> TagKey {
        let (mut key, list) = match self {
            Self::Flows(user) => (user.0, 0),
            Self::Thread(thread) => (thread.0, 0),
            Self::Forks(flow) => (flow.0, 1),
            Self::Spending(user) => (user.0, 1),
            Self::User(user) => (user.0, 2),
            Self::Forgetting => ([0; 16], 0),
            Self::Erasures => ([0; 16], 1),
            Self::Leads => ([0; 16], 2),
            Self::Keys => ([0; 16], 3),
            Self::ThreadSteps(thread) => (thread.0, 1),
            Self::FlowSteps(flow) => (flow.0, 2),
            Self::Steps => ([0; 16], 4),
            Self::Templates => ([0; 16], 5),
            Self::Witness(key) => match key.0.first_chunk() {
                Some(first) => (*first, 0),
                None => ([0; 16], 6),
            },
            Self::Witnesses => ([0; 16], 6),
            Self::Keyrings => ([0; 16], 7),
        };
        key[7] ^= list;
        key
    }

    pub(super) fn of(envelope: &Envelope) -> impl Iterator<Item = Self> {
        let user = |tag: fn(UserId) -> Self| envelope.user.map(tag);
        let tags = match (envelope.kind(), envelope.activation) {
            (RecordKind::Event, _) if envelope.cause.is_none() => {
                [user(Self::Flows), envelope.thread.map(Self::Thread)]
            }
            (
                RecordKind::Event | RecordKind::Intent | RecordKind::Outcome | RecordKind::End,
                Some(_),
            ) => [user(Self::Spending), None],
            (RecordKind::User | RecordKind::Memory, None) => [user(Self::User), None],
            (RecordKind::Forget | RecordKind::Forgotten, _) => {
                [user(Self::User), Some(Self::Forgetting)]
            }
            (RecordKind::Fork, _) => [envelope.origin.map(Self::Forks), None],
            (RecordKind::Erasure, _) => [Some(Self::Erasures), None],
            (RecordKind::Lead, _) => [Some(Self::Leads), None],
            (RecordKind::Key, _) => [Some(Self::Keys), envelope.body.map(|_| Self::Keyrings)],
            (RecordKind::Keyring, _) => [Some(Self::Keyrings), None],
            (RecordKind::Witness, _) => {
                let first = envelope.cause.is_none().then_some(Self::Witnesses);
                [envelope.key.map(Self::Witness), first]
            }
            (RecordKind::Workspace, _) if envelope.status == Some(WorkspacePart::Step.number()) => {
                match envelope
                    .thread
                    .map(Self::ThreadSteps)
                    .or(envelope.flow.map(Self::FlowSteps))
                {
                    None => [Some(Self::Templates), None],
                    owner => [owner, Some(Self::Steps)],
                }
            }
            _ => [None, None],
        };
        tags.into_iter().flatten()
    }
}
