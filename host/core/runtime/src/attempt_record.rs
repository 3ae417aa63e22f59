//! The records of one attempt, and the recorded calls in the form that a replay needs.

use manes_engine::content::event::{Event, NATS_SECTION, TRUSTED, WEBHOOK};
use manes_engine::content::own;
use manes_engine::content::snippet::is_snippet;
use manes_engine::deploy::DeploymentBody;
use manes_engine::journal::RootEvent;
use manes_engine::recorded::bodies::EndBody;
use manes_engine::recorded::calls::{self, MissingRecord};
use manes_engine::recorded::writes::{self, Write};
use manes_format::cbor::Item;
use manes_format::ids::{ActivationId, EventKey, FlowId};
use manes_format::record::EndStatus;
use manes_format::record::RecordKind;
use manes_ledger::records::Records;
use manes_ledger::{Entry, LedgerError, RecordQuery};
use manes_manifest::workflow_in;
use manes_policy::classifier::TOOLS;
use manes_policy::cursor::{RecordedCall, RecordedOutcome};
use manes_policy::grants::Evidence;
use manes_workflow::Workflow;
use std::borrow::Borrow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// One attempt, with its records.
#[derive(Debug, Clone)]
pub struct AttemptRecord {
    /// The start record.
    pub start: Entry,
    /// Intents and outcomes in order, including the calls of capabilities.
    pub calls: Vec<Entry>,
    /// The end record, or `None` while the attempt is open.
    pub end: Option<Entry>,
    /// Events that the attempt emitted. They became visible with its end.
    pub emitted: Vec<Entry>,
    /// The first events of the tasks that the attempt has started.
    pub tasks: Vec<Entry>,
    /// The record with which the attempt waits for tasks or for a budget.
    pub wait: Option<Entry>,
    /// The event that the attempt handled.
    pub event: Option<Entry>,
    /// The event that started the flow.
    pub root: Option<Entry>,
    /// The question for which the attempt waits.
    pub question: Option<OpenQuestion>,
    /// The approvals that were decided, each with its last answer. The questions of a tool are part of its call, and are left out.
    pub decided: Vec<(Entry, Entry)>,
    /// The call in which the attempt has waited last, for people or for tasks.
    pub parked: Option<ParkedCall>,
    /// The changes of the memory that became visible with the end.
    pub memory: Vec<Entry>,
    /// The deployment under which the attempt started.
    pub deployment: Option<Entry>,
    /// Later deployments of the agent up to the moment when the attempt was resumed, if its host
    /// had stopped. From then on a call needs their grants as well as its own.
    pub later_deployments: Vec<Entry>,
}

/// A call in which an attempt has waited without an instance.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ParkedCall {
    /// Number of the call.
    pub call: u64,
    /// True if the attempt has waited for people, false if it has waited for tasks.
    pub is_question: bool,
    /// Position of the record with which it began to wait.
    pub index: u64,
}

/// A question that needs more answers.
#[derive(Debug, Clone)]
pub struct OpenQuestion {
    pub asked: Entry,
    /// The answers so far.
    pub answers: Vec<Entry>,
}

impl AttemptRecord {
    /// The records that belong to the attempt, and its events.
    pub(crate) fn records_mut(&mut self) -> impl Iterator<Item = &mut Entry> {
        let question = self
            .question
            .iter_mut()
            .flat_map(|question| std::iter::once(&mut question.asked).chain(&mut question.answers));
        let decided = self
            .decided
            .iter_mut()
            .flat_map(|(asked, answer)| [asked, answer]);
        std::iter::once(&mut self.start)
            .chain(&mut self.calls)
            .chain(&mut self.end)
            .chain(&mut self.emitted)
            .chain(&mut self.tasks)
            .chain(&mut self.event)
            .chain(&mut self.root)
            .chain(&mut self.memory)
            .chain(question)
            .chain(decided)
    }

    /// Adds the bodies that [`crate::query::gather_without_bodies`] has left out.
    ///
    /// # Errors
    /// The ledger cannot be read.
    pub fn read_bodies(&mut self, records: &impl Records) -> Result<(), LedgerError> {
        let mut entries: BTreeMap<u64, Vec<&mut Entry>> = BTreeMap::new();
        for entry in self.records_mut() {
            entries.entry(entry.index).or_default().push(entry);
        }
        let positions: Vec<u64> = entries.keys().copied().collect();
        records.each_at(&positions, |found| {
            for entry in entries.remove(&found.index).into_iter().flatten() {
                entry.body.clone_from(&found.body);
            }
        })
    }

    /// Status of the end, or `None` while the attempt is open.
    #[must_use]
    pub fn status(&self) -> Option<EndStatus> {
        self.end
            .as_ref()
            .and_then(|end| end.envelope.status)
            .and_then(EndStatus::from_number)
    }

    /// The message of the end record.
    #[must_use]
    pub fn message(&self) -> String {
        self.end_body().message
    }

    /// The last part of the attempt's standard error output.
    #[must_use]
    pub fn stderr(&self) -> String {
        self.end_body().stderr
    }

    /// The texts from which the arguments of the agent's calls may come.
    #[must_use]
    pub fn evidence(&self) -> Evidence {
        let root = self.root.as_ref().and_then(root_event);
        let mut evidence = root.map_or_else(Evidence::default, |root| root.evidence());
        let calls = self.recorded_calls().unwrap_or_default();
        let settings = self
            .deployment
            .as_ref()
            .and_then(DeploymentBody::of)
            .map(|body| body.config)
            .unwrap_or_default();
        // The result of a started call counts from the call that takes it, which is the last one with its id.
        let taken: BTreeMap<u64, u64> = calls
            .iter()
            .filter_map(|call| Some((call.started?, call.number)))
            .collect();
        for call in calls {
            let number = call.started.and_then(|id| taken.get(&id).copied());
            if number == Some(call.number) {
                continue;
            }
            let RecordedOutcome::Returned(outcome) = &call.outcome else {
                continue;
            };
            let is_tool = call.function.unversioned() == TOOLS && call.function.name == "call";
            if let (true, Ok(Item::Array(args)), Ok(answer)) =
                (is_tool, Item::decode(&call.args), Item::decode(outcome))
            {
                let text = |place: usize| args.get(place).and_then(Item::as_text);
                let tool = text(0).unwrap_or_default();
                if is_snippet(tool, &settings) || !own::is_evidence(tool, &answer.to_json()) {
                    continue;
                }
                let arguments = serde_json::from_str(text(1).unwrap_or_default());
                evidence.add_call(
                    number.unwrap_or(call.number),
                    text(0).unwrap_or_default(),
                    &arguments.unwrap_or_default(),
                    &answer.to_json(),
                );
            }
        }
        evidence
    }

    fn end_body(&self) -> EndBody {
        let end = self.end.as_ref();
        EndBody::decode(end.and_then(|end| end.body.as_deref()))
    }

    /// The steps that the attempt executes, if its agent is a workflow.
    #[must_use]
    pub fn workflow(&self) -> Option<Workflow> {
        workflow_in(&DeploymentBody::of(self.deployment.as_ref()?)?.config)
    }

    /// Name of the agent.
    #[must_use]
    pub fn agent(&self) -> &str {
        self.start.envelope.agent.as_deref().unwrap_or_default()
    }

    /// The agent's own calls with their arguments.
    ///
    /// # Errors
    /// A body is missing or cannot be decoded.
    pub fn recorded_calls(&self) -> Result<Vec<RecordedCall>, MissingRecord> {
        calls::whole(&self.calls)
    }

    /// The agent's own calls, in the form that a replay needs. Arguments that repeat earlier data stay
    /// short.
    ///
    /// # Errors
    /// A body is missing or cannot be decoded.
    pub fn stored_calls(&self) -> Result<Vec<RecordedCall>, MissingRecord> {
        calls::stored(&self.calls)
    }
}

/// The durable records of one activation, in order.
pub(crate) fn records_of(
    records: &impl Records,
    flow: FlowId,
    activation: ActivationId,
) -> Result<Vec<Entry>, LedgerError> {
    let mut own = Vec::new();
    records.each_at(&records.positions(&RecordQuery::Flow(flow))?, |entry| {
        if entry.envelope.activation == Some(activation) {
            own.push(entry);
        }
    })?;
    Ok(own)
}

/// The writes that the agent of an activation had made for the same event before it was requeued.
pub(crate) fn writes_before_requeue(
    records: &impl Records,
    own: &[Entry],
) -> Result<Vec<Write>, LedgerError> {
    let start = own
        .iter()
        .map(|record| &record.envelope)
        .find(|record| record.kind() == RecordKind::Start);
    let Some((agent, event, flow, generations)) = start.and_then(|start| {
        Some((
            start.agent.as_ref()?,
            start.event?,
            start.flow?,
            start.generation?,
        ))
    }) else {
        return Ok(Vec::new());
    };
    let mut made = Vec::new();
    for generation in 0..generations {
        let earlier = ActivationId::new(&records.id(), agent, &event, generation);
        made.extend(writes::of_or_possible(&records_of(records, flow, earlier)?));
    }
    Ok(made)
}

/// The attempts of tasks, with those of the tasks that they have started.
pub(crate) fn attempts_of<A: Borrow<AttemptRecord>>(
    attempts: impl IntoIterator<Item = A>,
    tasks: &[EventKey],
) -> Vec<A> {
    let mut tasks: BTreeSet<EventKey> = tasks.iter().copied().collect();
    let mut found = Vec::new();
    // An attempt comes after the attempt that has started its task.
    for attempt in attempts {
        let record: &AttemptRecord = attempt.borrow();
        let task = record.event.as_ref().and_then(|event| event.envelope.task);
        if task.is_some_and(|task| tasks.contains(&task)) {
            tasks.extend(record.tasks.iter().filter_map(|first| first.envelope.event));
            found.push(attempt);
        }
    }
    found
}

/// The event that started a flow. `None` if its data was erased.
pub(crate) fn root_event(record: &Entry) -> Option<Arc<RootEvent>> {
    let event = Event::from_record(&record.envelope, record.body.as_deref()?)?;
    let is_foreign = event.source.starts_with(WEBHOOK) || event.source.starts_with(NATS_SECTION);
    let is_from_stranger = is_foreign && !event.content.extensions.contains_key(TRUSTED);
    let data = match is_from_stranger || is_schedule_of_agent(&event.source) {
        // A stranger or an agent has written the data, so it proves nothing.
        true => String::new(),
        false => event.content.data.to_text().to_string(),
    };
    Some(Arc::new(RootEvent {
        topic: record.envelope.topic.clone().unwrap_or_default(),
        data,
        user: event.audience().user.map(|user| user.name),
    }))
}

/// True for `schedule/AGENT/NAME`. The source `schedule/NAME` is a schedule of the manifest.
fn is_schedule_of_agent(source: &str) -> bool {
    let name = source.strip_prefix("schedule/");
    name.is_some_and(|name| name.contains('/'))
}
