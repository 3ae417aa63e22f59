//! The types for calls in a journal.

use super::memory::MemoryChanges;
use crate::abort::AbortReason;
use crate::content::event::Audience;
use crate::content::shares::Undivided;
use crate::credentials::Credentials;
use crate::journal::background::Background;
use crate::journal::scope::CallScope;
use crate::recorded::kept::Kept;
use crate::scheduling::slots::AttemptSlot;
use crate::shared::activation_ends::ActivationEnds;
use crate::shared::arbiter::Arbiter;
use crate::shared::flow_events::FlowEvents;
use crate::shared::inherited_tasks::InheritedTasks;
use crate::shared::leader::Leader;
use crate::shared::spending::{CallCharge, SharedSpending};
use crate::shared::tasks::SharedTasks;
use manes_format::ids::{ActivationId, Digest, EventKey, FlowId};
use manes_format::record::Envelope;
use manes_format::value::Value;
use manes_policy::budget::Budgets;
use manes_policy::classifier::Effect;
use manes_policy::cursor::RecordedCall;
use manes_policy::function::FunctionId;
use manes_policy::grants::Evidence;
use parking_lot::Mutex;
use serde_json::Value as Json;
use std::borrow::Cow;
use std::collections::HashMap;
use std::sync::Arc;

/// The `rule` in the start of an attempt that undoes the steps of a workflow, and in the end that leads to it. Also that of a
/// cancellation that asks for such attempts.
pub const UNDO: &str = "undo";
/// The `rule` of a cancellation whose client has only closed its connection. The router decides whether it counts.
pub const LEFT: &str = "left";

/// The event that started a flow.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RootEvent {
    pub topic: String,
    /// The data as text.
    pub data: String,
    pub user: Option<String>,
}

impl RootEvent {
    /// The evidence at the start of an attempt in this flow.
    #[must_use]
    pub fn evidence(&self) -> Evidence {
        Evidence::new(&self.data)
            .with_topic(&self.topic)
            .with_user(self.user.clone())
    }
}

/// The state that an attempt shares with the other attempts of its host.
#[derive(Debug, Clone, Default)]
pub struct SharedState {
    /// Counts the events of the flow.
    pub flow_events: FlowEvents,
    /// The amounts that all agents have used.
    pub spending: SharedSpending,
    /// The tasks of all agents.
    pub tasks: SharedTasks,
    pub ends: ActivationEnds,
    /// The attempt's share of the slots of its host.
    pub slot: AttemptSlot,
    /// Present on a worker. The leader then has the real events, amounts and tasks.
    pub leader: Option<Arc<dyn Leader>>,
    /// Present in every live attempt of a host.
    pub arbiter: Option<Arc<dyn Arbiter>>,
    /// Present on a shared ledger.
    pub late: Option<super::LateOutcomes>,
}

/// Identifies an attempt.
#[derive(Debug, Clone, Default)]
pub struct AttemptContext {
    pub agent: String,
    /// The section of the manifest that defines the agent, for advice.
    pub section: String,
    /// The event's flow.
    pub flow: FlowId,
    pub event: EventKey,
    /// The number of steps from the root event to the event.
    pub hops: u64,
    pub audience: Audience,
    /// True if a chat client has sent earlier messages along with the event.
    pub has_history: bool,
    /// The event's attribute [`crate::content::event::UNFINISHED`], which the start record keeps for replays.
    pub unfinished: Option<String>,
    /// The activation that the attempt belongs to.
    pub activation: ActivationId,
    /// The number of the attempt.
    pub attempt: u64,
    /// The leaf hash of the event's record.
    pub cause: Digest,
    /// The leaf hash of the deployment's record.
    pub deployment: Digest,
    /// The number of times that the activation was requeued.
    pub generation: u64,
    /// The event that started the flow, if a grant refers to it.
    pub root: Option<Arc<RootEvent>>,
    /// The budgets of the agent.
    pub budgets: Budgets,
    /// The amounts in the manifest, if some budgets are the shares of a partition.
    pub undivided: Option<Box<Undivided>>,
    /// The most events that the flow may have.
    pub flow_events_max: u64,
    /// The largest outcome of a call, in KiB.
    pub call_kib: u64,
    pub shared: SharedState,
    /// In a fork, the number of the first call that it makes itself. The calls before it come from another flow.
    pub copied_before: u64,
    /// In a fork, the tasks that those calls have started.
    pub inherited: Arc<InheritedTasks>,
    /// True if the attempt undoes the steps of a workflow that the host has ended.
    pub is_undoing: bool,
    /// True if the flow comes from a backup, so that any of its writes may have been made already.
    pub is_restored: bool,
    /// The changes of this attempt in the memory.
    pub memory: MemoryChanges,
    /// What later requests to models need from earlier calls.
    pub kept: Kept,
    /// The calls with an effect that the agent and its capabilities have begun.
    pub effects: EffectCounter,
    /// The calls that run beside the guests.
    pub background: Background,
    pub heard: super::LastHeard,
    pub credentials: Credentials,
    pub logins: crate::legacy::logins::Logins,
}

impl CallScope {
    /// The section of the manifest that has the grants and limits for these calls, in `attempt`.
    #[must_use]
    pub fn section(&self, attempt: &AttemptContext) -> String {
        match self {
            Self::Agent => attempt.section.clone(),
            Self::Capability { section, .. } => section.clone(),
        }
    }
}

/// Counts calls with an effect, by the number of the agent's call that they serve.
#[derive(Debug, Clone, Default)]
pub struct EffectCounter(Arc<Mutex<HashMap<u64, u64>>>);

impl EffectCounter {
    pub(crate) fn count(&self, agent_call: u64) {
        let mut counts = self.0.lock();
        *counts.entry(agent_call).or_default() += 1;
    }

    /// Takes back the count for a call that was not made after all.
    pub(crate) fn take_back(&self, agent_call: u64) {
        let mut counts = self.0.lock();
        counts
            .entry(agent_call)
            .and_modify(|count| *count = count.saturating_sub(1));
    }

    pub(crate) fn of(&self, agent_call: u64) -> u64 {
        let counts = self.0.lock();
        counts.get(&agent_call).copied().unwrap_or_default()
    }
}

/// Marks the records of a call that runs beside its guest, and of the call that takes its result.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StartedMark {
    pub id: u64,
    /// True if the call is made again, after later calls. Its arguments are in the records already.
    pub is_again: bool,
}

impl StartedMark {
    pub(crate) const fn first(id: u64) -> Self {
        Self {
            id,
            is_again: false,
        }
    }

    pub(crate) const fn again(id: u64) -> Self {
        Self { id, is_again: true }
    }
}

/// The data about a call that its records need.
#[derive(Debug, Clone)]
pub struct CallRecord<'a> {
    /// The number of the call in its scope.
    pub number: u64,
    /// The agent's call that it serves, if a capability makes the call.
    pub parent: Option<u64>,
    /// The capability that makes the call. `None` for the agent itself.
    pub principal: Option<String>,
    pub function: Cow<'a, FunctionId>,
    /// The effect of the call.
    pub effect: Effect,
    /// The rule that allowed or denied the call.
    pub rule: String,
    /// The provider that answers the call.
    pub provider: String,
    /// The digest of the provider's component, if it has one.
    pub component: Option<Digest>,
    /// The encoded arguments.
    pub args: Cow<'a, [u8]>,
    /// The idempotency key, if the call is a write.
    pub key: Option<Digest>,
    /// The record of an earlier attempt that this call repeats or reuses.
    pub earlier: Option<Digest>,
    /// Notes of the provider about the call. The guest does not get them.
    pub notes: Option<Json>,
    /// The reserved or used amounts, if the call uses a tool or model.
    pub charge: Option<CallCharge>,
    pub started: Option<StartedMark>,
}

impl CallRecord<'_> {
    /// The number of the agent's call that this call serves. An agent's own call serves itself.
    pub(crate) fn agent_call(&self) -> u64 {
        self.parent.unwrap_or(self.number)
    }

    pub(crate) fn into_owned(self) -> CallRecord<'static> {
        CallRecord {
            function: Cow::Owned(self.function.into_owned()),
            args: Cow::Owned(self.args.into_owned()),
            number: self.number,
            parent: self.parent,
            principal: self.principal,
            effect: self.effect,
            rule: self.rule,
            provider: self.provider,
            component: self.component,
            key: self.key,
            earlier: self.earlier,
            notes: self.notes,
            charge: self.charge,
            started: self.started,
        }
    }
}

/// The end of a call, for its outcome record.
#[derive(Debug)]
pub enum CallEnd<'a> {
    /// The call returned.
    Returned(Option<&'a Value>),
    /// The call was not made, because the outcome of an earlier attempt is reused.
    Reused(Option<&'a Value>),
    /// The call was denied: the value for the guest, and the message for the operator.
    Denied(&'a Value, &'a str),
    /// The call ended the attempt.
    Ended(&'a AbortReason),
}

/// The answer of a journal to a call.
#[derive(Debug)]
pub enum JournalAnswer {
    /// The records have the outcome.
    Recorded(RecordedCall),
    /// The call has to be made.
    Make,
    /// The call has to be made. It is the first live call of a resumed attempt: resources of the
    /// stopped host no longer exist.
    MakeAfterRecovery,
    /// In a fork, a person has chosen this answer.
    Chosen(Json),
    /// The stopped host announced the call and recorded no outcome. The call may have taken place.
    Unknown {
        /// The leaf hash of the intent.
        intent: Digest,
    },
}

/// The records that a stopped host left of an attempt.
#[derive(Debug, Default)]
pub struct RecordedPrefix {
    /// The leaf hash of the attempt's start.
    pub start: Digest,
    /// The agent's own calls.
    pub agent_calls: Vec<RecordedCall>,
    /// The intents without an outcome.
    pub announced: Vec<(Digest, Envelope)>,
    /// The number of outcomes, including the calls of capabilities.
    pub calls: u64,
    /// The size of these records.
    pub recorded_bytes: u64,
    /// The reason why the records cannot answer the calls, if they cannot.
    pub missing: Option<String>,
    /// True if this host has only dropped the instance. The ledger then needs no record that the attempt continues.
    pub was_dropped: bool,
    /// The calls that come from an attempt of another flow.
    pub fork: Option<ForkedCalls>,
}

/// The calls with which a fork begins. They come after the calls that the attempt has already recorded.
#[derive(Debug, Clone)]
pub struct ForkedCalls {
    /// The flow of the original attempt.
    pub origin: FlowId,
    /// The calls of the original attempt.
    pub calls: Vec<RecordedCall>,
    /// The number of the next call, and the answer that it gets. `None` if the call is made.
    pub answer: Option<(u64, Json)>,
}
