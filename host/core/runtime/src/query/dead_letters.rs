//! Lists dead letters that were neither requeued nor dismissed, and activations that wait for an answer.

use super::questions;
use super::remedies::{OwnDeployments, add_remedies};
use super::requeue::writes_of_tasks;
use super::view::beginning;
use crate::attempt_record::{records_of, writes_before_requeue};
use manes_api::{DeadLetter, WriteView};
use manes_engine::content::event::{Event, REASON};
use manes_engine::journal::LEFT;
use manes_engine::recorded::bodies::EndBody;
use manes_engine::recorded::writes;
use manes_format::ids::{ActivationId, Digest, EventKey, FlowId};
use manes_format::next_step::ActivationState;
use manes_format::record::{EndStatus, RecordKind};
use manes_ledger::records::Records;
use manes_ledger::{Entry as Record, IdPrefix, LedgerError, RecordQuery};
use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, HashMap, HashSet};

/// Lists all dead letters in ledger order.
///
/// # Errors
/// The ledger cannot be read.
pub fn dead(records: &impl Records) -> Result<Vec<DeadLetter>, LedgerError> {
    let mut dead = letters(records, false)?.0;
    let mut deployments = HashMap::new();
    if !dead.is_empty() {
        records.each_at(&records.positions(&RecordQuery::Deployments)?, |record| {
            deployments.insert(record.leaf, record.index);
        })?;
    }
    for letter in &mut dead {
        let records = &OwnDeployments::of(records, letter.flow, &deployments)?;
        let is_task = |write: &WriteView| write.target == writes::TASK;
        if letter.writes.iter().any(is_task)
            && let Some(made) = writes_of_tasks(records, letter)?
        {
            letter.writes.extend(made.into_iter().map(write_view));
            letter.writes.retain(|write| !is_task(write));
        }
        add_remedies(records, letter)?;
    }
    Ok(dead)
}

/// Lists all activations that wait for an answer, in ledger order: to approve a call, or to decide about a write
/// with an unknown outcome.
///
/// # Errors
/// The ledger cannot be read.
pub fn waiting_for_answer(records: &impl Records) -> Result<Vec<DeadLetter>, LedgerError> {
    Ok(letters(records, true)?.1)
}

/// Returns the dead letter of an activation, if there is one.
///
/// # Errors
/// The ledger cannot be read.
pub fn dead_letter(
    records: &impl Records,
    id: ActivationId,
) -> Result<Option<DeadLetter>, LedgerError> {
    let mut flow = None;
    let Some(beginning) = IdPrefix::new(&id.to_string()) else {
        return Ok(None);
    };
    records.each_at(&records.positions(&RecordQuery::Id(beginning))?, |start| {
        flow = flow.or(start
            .envelope
            .flow
            .filter(|_| start.envelope.activation == Some(id)));
    })?;
    let Some(flow) = flow else { return Ok(None) };
    let (dead, _) = dead_letters_of(records, flow)?;
    Ok(dead.into_iter().find(|letter| letter.activation == id))
}

/// Lists the dead letters of a flow, and its activations that wait for an answer.
///
/// # Errors
/// The ledger cannot be read.
pub fn dead_letters_of(
    records: &impl Records,
    flow: FlowId,
) -> Result<(Vec<DeadLetter>, Vec<DeadLetter>), LedgerError> {
    details(
        records,
        open_letters(records, &records.positions(&RecordQuery::Flow(flow))?)?.into_values(),
    )
}

/// Lists either the activations that wait for an answer, or the dead letters.
fn letters(
    records: &impl Records,
    are_waiting: bool,
) -> Result<(Vec<DeadLetter>, Vec<DeadLetter>), LedgerError> {
    let open = open_letters(records, &records.positions(&RecordQuery::DeadLetters)?)?;
    details(
        records,
        open.into_values()
            .filter(|letter| letter.state.waits_for_people() == are_waiting),
    )
}

/// The number of dead letters.
///
/// # Errors
/// The ledger cannot be read.
pub fn dead_count(records: &impl Records) -> Result<usize, LedgerError> {
    let open = open_letters(records, &records.positions(&RecordQuery::DeadLetters)?)?;
    Ok(open
        .values()
        .filter(|letter| !letter.state.waits_for_people())
        .count())
}

/// Lists flows that have dead letters or that wait for an answer.
///
/// # Errors
/// The ledger cannot be read.
pub fn flows_with_letters(records: &impl Records) -> Result<HashSet<FlowId>, LedgerError> {
    let open = open_letters(records, &records.positions(&RecordQuery::DeadLetters)?)?;
    Ok(open.into_values().map(|letter| letter.flow).collect())
}

/// The write about whose outcome an activation asks. `None` if its question concerns no single write.
///
/// # Errors
/// The ledger cannot be read.
pub fn asked_write(
    records: &impl Records,
    letter: &DeadLetter,
) -> Result<Option<writes::Write>, LedgerError> {
    let mut about = None;
    records.each_at(&[letter.record], |end| about = end.envelope.earlier)?;
    let own = records_of(records, letter.flow, letter.activation)?;
    Ok(about.and_then(|leaf| writes::of_intent(&own, leaf)))
}

/// An activation that is a dead letter or waits for people.
struct OpenLetter {
    state: ActivationState,
    flow: FlowId,
    /// Index of the end record, or of the question.
    index: u64,
    /// Indexes of the answers so far.
    answers: Vec<u64>,
}

/// Finds the letters that are open after the records at `positions`.
fn open_letters(
    records: &impl Records,
    positions: &[u64],
) -> Result<HashMap<ActivationId, OpenLetter>, LedgerError> {
    let mut open = HashMap::<ActivationId, OpenLetter>::new();
    records.each_at(positions, |entry| {
        let envelope = &entry.envelope;
        // A cancelled flow needs no more answers. The activations of a cancelled task end one by one, and a closed connection ends no question.
        if envelope.kind() == RecordKind::Cancel
            && envelope.task.is_none()
            && envelope.rule.as_deref() != Some(LEFT)
        {
            open.retain(|_, letter| {
                !letter.state.waits_for_people() || Some(letter.flow) != envelope.flow
            });
        }
        let Some(activation) = envelope.activation else {
            return;
        };
        let Some(state) = ActivationState::after(envelope) else {
            if envelope.kind() == RecordKind::Answer
                && let Some(letter) = open.get_mut(&activation)
            {
                letter.answers.push(entry.index);
            }
            return;
        };
        match (state, open.get_mut(&activation)) {
            (ActivationState::DeadLetter, Some(letter))
                if envelope.kind() == RecordKind::Answer =>
            {
                letter.state = state;
            }
            (
                ActivationState::DeadLetter
                | ActivationState::WaitsForApproval
                | ActivationState::WaitsForDecision,
                _,
            ) => {
                let letter = OpenLetter {
                    state,
                    flow: envelope.flow.unwrap_or_default(),
                    index: entry.index,
                    answers: Vec::new(),
                };
                open.insert(activation, letter);
            }
            (
                ActivationState::Active | ActivationState::WaitsForTasks | ActivationState::Ended,
                _,
            ) => drop(open.remove(&activation)),
        }
    })?;
    Ok(open)
}

/// Reads the details of letters. Returns the dead ones, and those that wait for an answer.
fn details(
    records: &impl Records,
    open: impl Iterator<Item = OpenLetter>,
) -> Result<(Vec<DeadLetter>, Vec<DeadLetter>), LedgerError> {
    let (mut dead, mut waiting) = (BTreeMap::new(), BTreeMap::new());
    for open in open {
        let letters = match open.state.waits_for_people() {
            true => &mut waiting,
            false => &mut dead,
        };
        records.each_at(&[open.index], |entry| {
            let details = match entry.envelope.kind() {
                RecordKind::Question => questions::letter(&entry),
                RecordKind::Event => kept(&entry),
                _ => letter(&entry),
            };
            letters.insert(entry.index, (entry.envelope.event, details));
        })?;
        records.each_at(&open.answers, |answer| {
            if let Some((_, letter)) = letters.get_mut(&open.index) {
                questions::add_answer(letter, &answer);
            }
        })?;
    }
    let all = dead.values_mut().map(|(_, letter)| (letter, false));
    let all = all.chain(waiting.values_mut().map(|(_, letter)| (letter, true)));
    for (letter, is_waiting) in all.filter(|(letter, _)| letter.question.is_none()) {
        // The bodies of an open letter are erased only together with the letter.
        let own = records_of(records, letter.flow, letter.activation)?;
        if is_waiting {
            let asks = |record: &&Record| {
                let state = ActivationState::after(&record.envelope);
                record.index <= letter.record && state == Some(ActivationState::WaitsForDecision)
            };
            let number = own.iter().filter(asks).count();
            letter.id = DeadLetter::id_of_decision(letter.activation, number);
        }
        let mut made = writes_before_requeue(records, &own)?;
        made.extend(writes::of_or_possible(&own));
        letter.writes.extend(made.into_iter().map(write_view));
    }
    Ok((with_topics(records, dead)?, with_topics(records, waiting)?))
}

fn write_view(write: writes::Write) -> WriteView {
    WriteView {
        target: write.target,
        arguments: write.arguments.chars().take(REQUEST_CHARS_MAX).collect(),
        certain: write.is_certain,
    }
}

/// A letter with the key of its event.
type LetterWithEvent = (Option<EventKey>, DeadLetter);

/// Number of characters of the root event in a letter.
const REQUEST_CHARS_MAX: usize = 2000;

/// Adds the topics of the events, and who has started their flows. The end records do not contain them.
fn with_topics(
    records: &impl Records,
    letters: BTreeMap<u64, LetterWithEvent>,
) -> Result<Vec<DeadLetter>, LedgerError> {
    let mut topics: HashMap<FlowId, HashMap<EventKey, String>> = HashMap::new();
    let mut roots = HashMap::new();
    for (_, letter) in letters.values() {
        if let Entry::Vacant(flow) = topics.entry(letter.flow) {
            let positions = records.positions(&RecordQuery::Flow(letter.flow))?;
            let events = flow.insert(HashMap::new());
            records.each_at(&positions, |entry| {
                let envelope = &entry.envelope;
                if let (RecordKind::Event, Some(key), Some(topic)) =
                    (envelope.kind(), envelope.event, &envelope.topic)
                {
                    events.insert(key, topic.clone());
                    roots.entry(letter.flow).or_insert_with(|| {
                        let root = entry
                            .body
                            .as_deref()
                            .and_then(|body| Event::from_record(envelope, body));
                        let user = root
                            .as_ref()
                            .and_then(|root| Some(root.audience().user?.name));
                        let request = root.and_then(|root| beginning(&root, REQUEST_CHARS_MAX));
                        (
                            user,
                            envelope.principal.clone().unwrap_or_default(),
                            request,
                        )
                    });
                }
            })?;
        }
    }
    let named = |(event, letter): LetterWithEvent| {
        let topic = event.and_then(|event| topics.get(&letter.flow)?.get(&event).cloned());
        let (user, source, request) = roots.get(&letter.flow).cloned().unwrap_or_default();
        DeadLetter {
            topic: topic.unwrap_or_default(),
            user,
            source,
            request,
            ..letter
        }
    };
    Ok(letters.into_values().map(named).collect())
}

/// The letter of a message that could not become an event for agents.
fn kept(record: &Record) -> DeadLetter {
    let event = record
        .body
        .as_deref()
        .and_then(|body| Event::from_record(&record.envelope, body));
    let reason = event.and_then(|mut event| event.content.extensions.remove(REASON));
    DeadLetter {
        agent: String::new(),
        status: EndStatus::Rejected.name().to_owned(),
        message: reason.unwrap_or_default(),
        ..letter(&Record {
            body: None,
            ..record.clone()
        })
    }
}

fn letter(end: &Record) -> DeadLetter {
    let envelope = &end.envelope;
    let body = EndBody::decode(end.body.as_deref());
    let activation = envelope.activation.unwrap_or_default();
    DeadLetter {
        id: Digest(activation.0),
        activation,
        agent: envelope.agent.clone().unwrap_or_default(),
        flow: envelope.flow.unwrap_or_default(),
        topic: String::new(),
        user: None,
        source: String::new(),
        request: None,
        time: manes_engine::content::time::rfc3339(envelope.time_ns),
        attempts: envelope.attempt.unwrap_or_default(),
        status: envelope.end_status().map_or("", EndStatus::name).to_owned(),
        message: body.message,
        stderr: body.stderr,
        stack: body.stack,
        record: end.index,
        question: None,
        writes: Vec::new(),
        conversation: Vec::new(),
        not_retried: None,
        may_requeue: false,
    }
}
