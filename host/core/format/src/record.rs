//! Records: the entries of the ledger.
//!
//! A record has two parts. The **envelope** is hashed into the Merkle tree. It is small, has no
//! content and is never removed. The **body** (event data, arguments, outcomes) is stored outside
//! the tree. One salted commitment binds it to the envelope. So a body can be chunked, encrypted or
//! erased later without changing a proof, and a short body cannot be guessed from its hash.
//!
//! Envelope keys are small integers, and their meaning never changes. A record of an unknown kind
//! or with unknown keys can still be verified as bytes.

use crate::cbor::{CborError, CborReader, CborWriter};
use crate::ids::{ActivationId, Digest, EventKey, FlowId, PublicKey, ThreadId, UserId};
use sha2::{Digest as _, Sha256};
use std::sync::Arc;

/// Most encoded envelopes are smaller.
const ENVELOPE_BYTES: usize = 384;

/// The kind of a record. The numbers are part of the format.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, serde::Serialize, serde::Deserialize,
)]
pub enum RecordKind {
    /// The first record. It contains the public root key and a nonce. Its leaf hash is the ledger's
    /// id.
    Genesis,
    /// A host key is enrolled or revoked. The root key signs this.
    Key,
    /// An agent or capability becomes active, is removed, or waits for a capability.
    Deployment,
    /// An event.
    Event,
    /// An attempt begins.
    Start,
    /// A call is about to be performed. This record is durable before the call.
    Intent,
    /// The result of a call, or the reason why it has none.
    Outcome,
    /// An attempt ended. The events right before it in the same block become visible with it.
    End,
    /// No agent received the event.
    Unrouted,
    /// An event arrived with the key of an earlier event, but with other content.
    Conflict,
    /// The host resumes an attempt that was open when it stopped.
    Resumed,
    /// A dead letter is requeued, under a higher generation.
    Requeue,
    /// A flow, or one of its tasks, is cancelled. The host does no more work for it.
    Cancel,
    /// An agent is paused. It starts no new attempts.
    Pause,
    /// A paused agent continues.
    Unpause,
    /// An operator accepted a ledger that does not extend the last head that its host had seen.
    Restore,
    /// An answer of a person: about a write with an unknown outcome, or to a question.
    Answer,
    /// The bodies of old records are erased. The body of this record names them.
    Erasure,
    /// The host that sealed this block begins to lead: of all hosts that share the ledger, only this
    /// one writes from here on.
    Lead,
    /// A call waits until people approve it. Its attempt has no instance meanwhile.
    Question,
    /// An attempt of another flow continues in this flow, from one of its calls.
    Fork,
    /// A successful attempt, or an operator, changes the memory of agents.
    Memory,
    /// An attempt waits for tasks, or for a budget. It has no instance meanwhile.
    Wait,
    /// A user gets an id. The body has the name and the key from which the id follows.
    User,
    /// The name of a user no longer leads to this id, and everything with this id has to be erased.
    Forget,
    /// Everything about a user was erased.
    Forgotten,
    /// A dead letter is given up.
    Dismiss,
    /// A dead letter continues from its records.
    Retry,
    /// A part of the history of a workspace. Its status is a [`WorkspacePart`].
    Workspace,
    /// A witness has cosigned a checkpoint, or has refused it because it knows another tree. See [`crate::witness`].
    Witness,
    /// The keys that seal credentials, encrypted for each host. A record about a host key can have the same body.
    Keyring,
    /// A kind of a later version.
    Unknown(u64),
}

impl RecordKind {
    /// All known kinds with their names, in the order of their numbers.
    const NAMES: [(Self, &'static str); 31] = [
        (Self::Genesis, "genesis"),
        (Self::Key, "key"),
        (Self::Deployment, "deployment"),
        (Self::Event, "event"),
        (Self::Start, "start"),
        (Self::Intent, "intent"),
        (Self::Outcome, "outcome"),
        (Self::End, "end"),
        (Self::Unrouted, "unrouted"),
        (Self::Conflict, "conflict"),
        (Self::Resumed, "resumed"),
        (Self::Requeue, "requeue"),
        (Self::Cancel, "cancel"),
        (Self::Pause, "pause"),
        (Self::Unpause, "unpause"),
        (Self::Restore, "restore"),
        (Self::Answer, "answer"),
        (Self::Erasure, "erasure"),
        (Self::Lead, "lead"),
        (Self::Question, "question"),
        (Self::Fork, "fork"),
        (Self::Memory, "memory"),
        (Self::Wait, "wait"),
        (Self::User, "user"),
        (Self::Forget, "forget"),
        (Self::Forgotten, "forgotten"),
        (Self::Dismiss, "dismiss"),
        (Self::Retry, "retry"),
        (Self::Workspace, "workspace"),
        (Self::Witness, "witness"),
        (Self::Keyring, "keyring"),
    ];

    /// Names of all known kinds, for display.
    pub fn names() -> impl Iterator<Item = &'static str> {
        Self::NAMES.iter().map(|(_, name)| *name)
    }

    /// The number of this kind in the format.
    #[must_use]
    pub const fn number(self) -> u64 {
        match self {
            Self::Genesis => 0,
            Self::Key => 1,
            Self::Deployment => 2,
            Self::Event => 3,
            Self::Start => 4,
            Self::Intent => 5,
            Self::Outcome => 6,
            Self::End => 7,
            Self::Unrouted => 8,
            Self::Conflict => 9,
            Self::Resumed => 10,
            Self::Requeue => 11,
            Self::Cancel => 12,
            Self::Pause => 13,
            Self::Unpause => 14,
            Self::Restore => 15,
            Self::Answer => 16,
            Self::Erasure => 17,
            Self::Lead => 18,
            Self::Question => 19,
            Self::Fork => 20,
            Self::Memory => 21,
            Self::Wait => 22,
            Self::User => 23,
            Self::Forget => 24,
            Self::Forgotten => 25,
            Self::Dismiss => 26,
            Self::Retry => 27,
            Self::Workspace => 28,
            Self::Witness => 29,
            Self::Keyring => 30,
            Self::Unknown(number) => number,
        }
    }

    /// Returns the kind with this number.
    #[must_use]
    pub fn from_number(number: u64) -> Self {
        let known = usize::try_from(number)
            .ok()
            .and_then(|n| Self::NAMES.get(n));
        known.map_or(Self::Unknown(number), |(kind, _)| *kind)
    }

    /// The name of this kind, for display.
    #[must_use]
    pub fn name(self) -> &'static str {
        Self::NAMES
            .iter()
            .find(|(kind, _)| *kind == self)
            .map_or("unknown", |(_, name)| name)
    }
}

/// Binds a body to its envelope: SHA-256("manes/p1" ‖ salt ‖ body) and the length of the body.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Commitment {
    /// The salted hash.
    pub hash: Digest,
    /// Length of the body in bytes.
    pub length: u64,
}

/// 16 random bytes. Each salt is used only once.
pub type Salt = [u8; 16];

impl Commitment {
    /// Computes the commitment of `body` with `salt`.
    #[must_use]
    pub fn new(salt: &Salt, body: &[u8]) -> Self {
        let mut hasher = Sha256::new();
        hasher.update(b"manes/p1");
        hasher.update(salt);
        hasher.update(body);
        Self {
            hash: Digest(hasher.finalize().into()),
            length: body.len() as u64,
        }
    }
}

/// The canonical encoding of a field's value.
trait EnvelopeField: Sized {
    fn put(&self, w: &mut CborWriter);
    fn get(r: &mut CborReader<'_>) -> Result<Self, CborError>;
}

impl EnvelopeField for u64 {
    fn put(&self, w: &mut CborWriter) {
        w.uint(*self);
    }
    fn get(r: &mut CborReader<'_>) -> Result<Self, CborError> {
        r.uint()
    }
}

impl EnvelopeField for String {
    fn put(&self, w: &mut CborWriter) {
        w.text(self);
    }
    fn get(r: &mut CborReader<'_>) -> Result<Self, CborError> {
        r.text().map(str::to_owned)
    }
}

impl EnvelopeField for bool {
    fn put(&self, w: &mut CborWriter) {
        w.bool(*self);
    }
    fn get(r: &mut CborReader<'_>) -> Result<Self, CborError> {
        r.bool()
    }
}

impl EnvelopeField for Commitment {
    fn put(&self, w: &mut CborWriter) {
        w.array(2);
        w.bytes(&self.hash.0);
        w.uint(self.length);
    }
    fn get(r: &mut CborReader<'_>) -> Result<Self, CborError> {
        let at = r.position();
        if r.array()? != 2 {
            return Err(CborError::Type {
                at,
                expected: "a commitment [hash, length]",
            });
        }
        Ok(Self {
            hash: Digest(r.fixed()?),
            length: r.uint()?,
        })
    }
}

/// Names with numbers.
pub type NamedNumbers = Box<[(String, u64)]>;

impl EnvelopeField for NamedNumbers {
    fn put(&self, w: &mut CborWriter) {
        w.array(self.len());
        for (name, number) in self {
            w.array(2);
            w.text(name);
            w.uint(*number);
        }
    }
    fn get(r: &mut CborReader<'_>) -> Result<Self, CborError> {
        let mut pairs = Vec::new();
        for _ in 0..r.array()? {
            let at = r.position();
            if r.array()? != 2 {
                return Err(CborError::Type {
                    at,
                    expected: "a pair [name, number]",
                });
            }
            pairs.push((r.text()?.to_owned(), r.uint()?));
        }
        Ok(pairs.into())
    }
}

macro_rules! bytes_field {
    ($($ty:ident),*) => {$(
        impl EnvelopeField for $ty {
            fn put(&self, w: &mut CborWriter) {
                w.bytes(&self.0);
            }
            fn get(r: &mut CborReader<'_>) -> Result<Self, CborError> {
                r.fixed().map(Self)
            }
        }
    )*};
}
bytes_field!(
    ActivationId,
    Digest,
    EventKey,
    FlowId,
    PublicKey,
    ThreadId,
    UserId
);

impl<const N: usize> EnvelopeField for [u8; N] {
    fn put(&self, w: &mut CborWriter) {
        w.bytes(self);
    }
    fn get(r: &mut CborReader<'_>) -> Result<Self, CborError> {
        r.fixed()
    }
}

macro_rules! envelope {
    ($($key:literal $(#[$doc:meta])* $name:ident: $ty:ty,)*) => {
        /// The hashed part of a record. Fields that a kind does not use are absent. FORMAT.md lists
        /// the fields of each kind.
        #[derive(Debug, Clone, PartialEq, Eq, Default)]
        pub struct Envelope {
            /// Key 0: the number of the [`RecordKind`].
            pub kind: u64,
            /// Key 1: the host's clock, nanoseconds since 1970. This is a claim of the host. The
            /// order of records comes from the chain alone.
            pub time_ns: u64,
            $($(#[$doc])* pub $name: Option<$ty>,)*
        }

        impl Envelope {
            /// The canonical encoding. It is the content of the Merkle leaf.
            #[must_use]
            pub fn encode(&self) -> Vec<u8> {
                let mut w = CborWriter::with_capacity(ENVELOPE_BYTES);
                w.map(2 $(+ usize::from(self.$name.is_some()))*);
                w.uint(0);
                w.uint(self.kind);
                w.uint(1);
                w.uint(self.time_ns);
                $(if let Some(value) = &self.$name {
                    w.uint($key);
                    value.put(&mut w);
                })*
                w.finish()
            }

            /// Returns the name of the field with this key, or `None` for a key of a later version.
            #[must_use]
            pub const fn field(key: u64) -> Option<&'static str> {
                match key {
                    0 => Some("kind"),
                    1 => Some("time_ns"),
                    $($key => Some(stringify!($name)),)*
                    _ => None,
                }
            }

            fn set(&mut self, key: u64, r: &mut CborReader<'_>) -> Result<(), CborError> {
                match key {
                    0 => self.kind = r.uint()?,
                    1 => self.time_ns = r.uint()?,
                    $($key => self.$name = Some(EnvelopeField::get(r)?),)*
                    // A key of a later version. Its value must be canonical, and is otherwise not
                    // checked.
                    _ => drop(r.item()?),
                }
                Ok(())
            }
        }
    };
}

envelope! {
    2 /** Key 2: true if a reader that does not know this kind must not interpret later records. */ critical: bool,
    3 /** Key 3: the commitment to the body. */ body: Commitment,
    4 /** Key 4: leaf hash of the record that caused this record. */ cause: Digest,
    5 /** Key 5: the flow. */ flow: FlowId,
    6 /** Key 6: the event. */ event: EventKey,
    7 /** Key 7: the event's topic. */ topic: String,
    8 /** Key 8: the principal that acts: `client/NAME`, `agent/NAME`, `host`. */ principal: String,
    9 /** Key 9: the agent; in deployments, the agent or capability. */ agent: String,
    10 /** Key 10: the activation. */ activation: ActivationId,
    11 /** Key 11: number of the attempt, from 1. */ attempt: u64,
    12 /** Key 12: leaf hash of the active deployment. */ deployment: Digest,
    13 /** Key 13: number of the call in its attempt, from 1. */ call: u64,
    14 /** Key 14: number of this part, from 0, if a call's outcome has several parts. */ part: u64,
    15 /** Key 15: for calls of a capability, the call that the capability was serving. */ parent: u64,
    16 /** Key 16: `interface#function`. */ function: String,
    17 /** Key 17: 0 local, 1 read, 2 write. */ effect: u64,
    18 /** Key 18: 0 allowed, 1 denied. */ decision: u64,
    19 /** Key 19: the policy rule that made the decision. */ rule: String,
    20 /** Key 20: status. The numbers depend on the kind, see [`CallStatus`] and [`EndStatus`]. */ status: u64,
    21 /** Key 21: fuel that the attempt used. */ fuel: u64,
    22 /** Key 22: number of calls of the attempt, including calls of capabilities. */ calls: u64,
    23 /** Key 23: number of events that the attempt emitted. */ drafts: u64,
    24 /** Key 24: a public key. */ key: PublicKey,
    25 /** Key 25: signature of the root key, in key records. */ signature: [u8; 64],
    26 /** Key 26: the nonce of the genesis record. */ nonce: [u8; 16],
    27 /** Key 27: number of events between the root event and this event. */ hops: u64,
    28 /** Key 28: the provider of the call: `base`, `wasi` or a capability's name. */ provider: String,
    29 /** Key 29: earliest delivery, nanoseconds since 1970. */ not_before_ns: u64,
    30 /** Key 30: generation of the activation. A requeue increments it. */ generation: u64,
    31 /** Key 31: digest of the deployed component, or of the component that performed the call. */ component: Digest,
    32 /** Key 32: duration of the attempt in nanoseconds. This is a claim of the host. */ elapsed_ns: u64,
    33 /** Key 33: the next step after the attempt, see `NextStep`. Absent: nothing follows. */ next_step: u64,
    34 /** Key 34: leaf hash of an earlier record that this record repeats, reuses or asks about. */ earlier: Digest,
    35 /** Key 35: the called tool or model. */ target: String,
    36 /** Key 36: tokens of a call of a model; in an intent, the most that it may use. */ tokens: u64,
    37 /** Key 37: cost of a call in millionths of a US dollar; in an intent, the most that it may cost. */ cost: u64,
    38 /** Key 38: digest of the arguments that an answer replaces. */ arguments: Digest,
    39 /** Key 39: end of the time for answers or for tasks, nanoseconds since 1970. */ until_ns: u64,
    40 /** Key 40: the flow of the original event, if this event is a copy of it. */ origin: FlowId,
    41 /** Key 41: the first event of the task to which an event belongs. */ task: EventKey,
    42 /** Key 42: the thread of an event. */ thread: ThreadId,
    43 /** Key 43: the id of a call that runs beside its guest; in a local call, the id whose result it takes. */ started: u64,
    44 /** Key 44: the user to whom an event, a cost or an entry of the memory belongs. */ user: UserId,
    45 /** Key 45: the arguments of a call that count for budgets, in millionths. */ sums: NamedNumbers,
}

impl Envelope {
    /// Creates an envelope with only a kind and a time.
    #[must_use]
    pub fn new(kind: RecordKind, time_ns: u64) -> Self {
        Self {
            kind: kind.number(),
            time_ns,
            ..Self::default()
        }
    }

    /// The kind of the record.
    #[must_use]
    pub fn kind(&self) -> RecordKind {
        RecordKind::from_number(self.kind)
    }

    /// True if the grants have denied the call.
    #[must_use]
    pub fn is_denied(&self) -> bool {
        self.decision == Some(1)
    }

    /// True if the call changes something outside of its attempt.
    #[must_use]
    pub fn is_write(&self) -> bool {
        self.effect == Some(2)
    }

    /// How a call has ended, in its outcome.
    #[must_use]
    pub fn call_status(&self) -> Option<CallStatus> {
        CallStatus::from_number(self.status.filter(|_| self.kind() == RecordKind::Outcome)?)
    }

    /// How an attempt has ended, in its end.
    #[must_use]
    pub fn end_status(&self) -> Option<EndStatus> {
        EndStatus::from_number(self.status.filter(|_| self.kind() == RecordKind::End)?)
    }

    /// Decodes an envelope.
    ///
    /// # Errors
    /// The bytes are not canonical, the kind or the time is missing, or a field has another type.
    pub fn decode(bytes: &[u8]) -> Result<Self, CborError> {
        let mut r = CborReader::new(bytes);
        let len = r.map()?;
        let mut envelope = Self::default();
        let mut previous: Option<&[u8]> = None;
        for place in 0..len {
            let start = r.position();
            let key = r.uint()?;
            previous = Some(r.check_key_order(previous, start)?);
            if place < 2 && key != place as u64 {
                return Err(CborError::Type {
                    at: start,
                    expected: "the record's kind and time first",
                });
            }
            envelope.set(key, &mut r)?;
        }
        r.expect_end()?;
        if len < 2 {
            return Err(CborError::Short { at: bytes.len() });
        }
        Ok(envelope)
    }
}

/// How a call ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CallStatus {
    /// The call returned. The body contains the outcome.
    Returned,
    /// The call was denied, and the guest received an error of its own error type.
    Denied,
    /// The call ended the attempt. The body has the reason: denied without an error type, exit,
    /// limit, or a fault of the provider.
    Ended,
    /// The call was not performed. The outcome of an earlier attempt was reused.
    Reused,
    /// The attempt or its host ended between intent and outcome. It is unknown whether the call
    /// took place.
    Unknown,
}

impl CallStatus {
    /// The number of this status in the format.
    #[must_use]
    pub const fn number(self) -> u64 {
        match self {
            Self::Returned => 0,
            Self::Denied => 1,
            Self::Ended => 2,
            Self::Reused => 3,
            Self::Unknown => 4,
        }
    }

    /// The name of this status, for display.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Returned => "returned",
            Self::Denied => "denied",
            Self::Ended => "ended",
            Self::Reused => "reused",
            Self::Unknown => "unknown",
        }
    }

    /// Returns the status with this number.
    #[must_use]
    pub const fn from_number(number: u64) -> Option<Self> {
        match number {
            0 => Some(Self::Returned),
            1 => Some(Self::Denied),
            2 => Some(Self::Ended),
            3 => Some(Self::Reused),
            4 => Some(Self::Unknown),
            _ => None,
        }
    }
}

/// The meaning of an answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AnswerStatus {
    /// The write with the unknown outcome is repeated.
    Repeat,
    /// The write is not repeated, and its activation becomes a dead letter.
    GiveUp,
    /// The call is approved. It is made with the arguments in the body, if the body has some.
    Approved,
    /// The call is refused.
    Refused,
    /// The time for answers is over, so the call is refused.
    Expired,
    /// One person has approved the call, and further people have to.
    Counted,
    /// The write with the unknown outcome has taken effect. The agent goes on without repeating it.
    Confirmed,
}

impl AnswerStatus {
    /// All answers, in the order of their numbers.
    const ALL: [Self; 7] = [
        Self::Repeat,
        Self::GiveUp,
        Self::Approved,
        Self::Refused,
        Self::Expired,
        Self::Counted,
        Self::Confirmed,
    ];

    /// The number of this answer in the format.
    #[must_use]
    pub const fn number(self) -> u64 {
        self as u64
    }

    /// Returns the answer with this number.
    #[must_use]
    pub fn from_number(number: u64) -> Option<Self> {
        Self::ALL.get(usize::try_from(number).ok()?).copied()
    }

    /// True if the person allows the call. A signature covers this.
    #[must_use]
    pub const fn approves(self) -> bool {
        matches!(self, Self::Approved | Self::Counted)
    }
}

/// What a record of a workspace contains.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WorkspacePart {
    /// A piece of a file.
    Chunk,
    /// The entries that differ from an earlier step. With this record, they count.
    Step,
    /// A command is about to use a connection.
    Connection,
    /// The result of a call, in case that its outcome gets lost.
    Result,
}

impl WorkspacePart {
    /// The number of this status in the format.
    #[must_use]
    pub const fn number(self) -> u64 {
        self as u64
    }
}

macro_rules! end_status {
    ($($(#[$doc:meta])* $name:ident = $number:literal $word:literal,)*) => {
        /// How an attempt ended. The status also shows whether the guest, a provider or the host
        /// caused the end.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
        pub enum EndStatus { $($(#[$doc])* $name,)* }

        impl EndStatus {
            /// The number of this status in the format.
            #[must_use]
            pub const fn number(self) -> u64 {
                match self { $(Self::$name => $number,)* }
            }

            /// Returns the status with this number.
            #[must_use]
            pub const fn from_number(number: u64) -> Option<Self> {
                match number { $($number => Some(Self::$name),)* _ => None }
            }

            /// The name of this status, for display.
            #[must_use]
            pub const fn name(self) -> &'static str {
                match self { $(Self::$name => $word,)* }
            }
        }
    };
}

end_status! {
    /** The handler returned ok. Its events are visible. */ Done = 0 "done",
    /** The handler rejected the event. */ Rejected = 1 "rejected",
    /** The handler asked for a retry. */ Retry = 2 "retry",
    /** The guest trapped. */ Trapped = 3 "trapped",
    /** The guest called exit. */ Exited = 4 "exited",
    /** A denied call has no error type, or the publish grants do not allow an event. */ Denied = 5 "denied",
    /** A provider failed. */ Fault = 6 "fault",
    /** The fuel was used up. */ OutOfFuel = 7 "out of fuel",
    /** The attempt exceeded its deadline. */ Deadline = 8 "deadline",
    /** Another limit was reached. */ Limit = 9 "limit",
    /** The host stopped during the attempt. */ Interrupted = 10 "interrupted",
    /** The flow was cancelled. */ Cancelled = 11 "cancelled",
    /** An earlier write has an unknown outcome, and may not be repeated. */ Unknown = 12 "unknown",
}

impl EndStatus {
    /// True if the host imposed the end. Replay takes such an end as an input, and does not
    /// reproduce it.
    #[must_use]
    pub const fn is_imposed_by_host(self) -> bool {
        matches!(
            self,
            Self::Deadline | Self::Interrupted | Self::OutOfFuel | Self::Limit | Self::Cancelled
        )
    }
}

/// A record with its body, before it is sealed in a block.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Record {
    /// The encoded envelope.
    pub envelope: Vec<u8>,
    /// The body with its salt. `None` if the record has no body, or if only the commitment is
    /// stored.
    pub body: Option<(Salt, Vec<u8>)>,
    leaf: Digest,
    decoded: Option<Arc<Envelope>>,
}

impl Record {
    /// Creates a record whose envelope commits to `body`, if it has one. If `keep` is false, the
    /// record keeps only the commitment and discards the body.
    #[must_use]
    pub fn new(mut envelope: Envelope, body: Option<(Salt, Vec<u8>)>, keep: bool) -> Self {
        envelope.body = body
            .as_ref()
            .map(|(salt, bytes)| Commitment::new(salt, bytes));
        let encoded = Self::from_encoded(envelope.encode(), body.filter(|_| keep));
        Self {
            decoded: Some(Arc::new(envelope)),
            ..encoded
        }
    }

    /// Creates a record from an encoded envelope. The bytes are not checked.
    #[must_use]
    pub fn from_encoded(envelope: Vec<u8>, body: Option<(Salt, Vec<u8>)>) -> Self {
        let leaf = crate::tree::leaf_hash(&envelope);
        Self {
            envelope,
            body,
            leaf,
            decoded: None,
        }
    }

    /// The leaf hash. Causes and proofs identify the record by it.
    #[must_use]
    pub const fn leaf(&self) -> Digest {
        self.leaf
    }

    /// The decoded envelope. `None` if the record was created with [`Record::from_encoded`].
    #[must_use]
    pub const fn decoded(&self) -> Option<&Arc<Envelope>> {
        self.decoded.as_ref()
    }
}
