//! Compares the actual results of a case with the expected ones. Both are written as text. A case
//! passes if the texts are equal. Otherwise the user sees the lines that differ.

use super::case::{ExpectedEvent, TestCase, canonical, text};
use super::expected::fits_pattern;
use super::play::CaseRun;
use manes_engine::content::event::Event;
use manes_format::record::{EndStatus, RecordKind};
use manes_ledger::Entry;
use manes_runtime::attempt_record::AttemptRecord;
use manes_runtime::query::FlowRecord;
use similar::{ChangeTag, TextDiff};
use std::collections::BTreeMap;

/// The default content type.
pub(super) const JSON: &str = "application/json";
/// Number of equal lines to show around a difference.
const CONTEXT_LINES: usize = 3;

/// An event that an agent emitted.
#[derive(Debug, Clone)]
pub(super) struct ActualEvent {
    pub(super) topic: String,
    pub(super) agent: String,
    pub(super) data: String,
    pub(super) content_type: String,
    pub(super) delay_ms: u64,
    pub(super) extensions: BTreeMap<String, String>,
    pub(super) unrouted: bool,
}

/// An activation that became a dead letter.
#[derive(Debug, Clone)]
pub(super) struct ActualFailure {
    pub(super) agent: String,
    pub(super) status: String,
    pub(super) message: String,
}

/// The actual results. Their order does not depend on timing: an event comes first, then all events
/// that follow from it, then the next event.
#[derive(Debug, Clone, Default)]
pub(super) struct CaseOutcome {
    pub(super) events: Vec<ActualEvent>,
    pub(super) failures: Vec<ActualFailure>,
}

impl CaseOutcome {
    pub(super) fn of(flows: &[FlowRecord]) -> Self {
        let mut outcome = Self::default();
        for flow in flows {
            for root in flow
                .events
                .iter()
                .filter(|event| event.envelope.cause.is_none())
            {
                outcome.follow(flow, root);
            }
        }
        outcome
    }

    fn follow(&mut self, flow: &FlowRecord, event: &Entry) {
        for attempt in attempts(flow, event) {
            let later = flow.attempts.iter().any(|other| is_later(other, attempt));
            if !later
                && let Some(status) = attempt.status().filter(|status| *status != EndStatus::Done)
            {
                let agent = attempt.agent().to_owned();
                let message = attempt.message();
                self.failures.push(ActualFailure {
                    agent,
                    status: status.name().to_owned(),
                    message,
                });
            }
            for emitted in &attempt.emitted {
                let read = emitted
                    .body
                    .as_deref()
                    .and_then(|body| Event::from_record(&emitted.envelope, body));
                let Some(read) = read else { continue };
                let unrouted = |note: &Entry| {
                    note.envelope.kind() == RecordKind::Unrouted
                        && note.envelope.cause == Some(emitted.leaf)
                };
                self.events.push(ActualEvent {
                    topic: read.topic,
                    agent: attempt.agent().to_owned(),
                    data: read.content.data.to_text(),
                    content_type: read.content.content_type,
                    delay_ms: read
                        .not_before_ns
                        .map_or(0, |at| at.saturating_sub(read.time_ns) / 1_000_000),
                    extensions: read.content.extensions,
                    unrouted: flow.notes.iter().any(unrouted),
                });
                self.follow(flow, emitted);
            }
        }
    }
}

/// The attempts at an event, by agent.
pub(super) fn attempts<'a>(flow: &'a FlowRecord, event: &Entry) -> Vec<&'a AttemptRecord> {
    let handles_event = |attempt: &&AttemptRecord| attempt.start.envelope.cause == Some(event.leaf);
    let mut attempts: Vec<&AttemptRecord> = flow.attempts.iter().filter(handles_event).collect();
    attempts.sort_by_key(|attempt| {
        (
            attempt.agent(),
            attempt.start.envelope.generation,
            attempt.start.envelope.attempt,
        )
    });
    attempts
}

/// True if `one` is a later attempt of the same activation as `other`.
fn is_later(one: &AttemptRecord, other: &AttemptRecord) -> bool {
    let one = &one.start.envelope;
    let other = &other.start.envelope;
    one.activation == other.activation && one.attempt > other.attempt
}

/// The expected and the actual results of a case, as text.
pub(super) struct CaseDiff {
    expected: String,
    actual: String,
}

impl CaseDiff {
    pub(super) fn new(case: &TestCase, played: &CaseRun, outcome: &CaseOutcome) -> Self {
        let mut actual = String::new();
        outcome
            .events
            .iter()
            .for_each(|event| block(&mut actual, event));
        outcome
            .failures
            .iter()
            .for_each(|found| failure(&mut actual, &found.agent, &found.status, &found.message));
        played
            .unexpected
            .iter()
            .for_each(|call| line(&mut actual, call));
        let mut expected = String::new();
        for (place, event) in case.expect.iter().enumerate() {
            // Fields that the case leaves out match any value: they are copied from the actual
            // event.
            let nth = case
                .expect
                .iter()
                .take(place)
                .filter(|other| other.topic == event.topic)
                .count();
            let emitted = outcome
                .events
                .iter()
                .filter(|emitted| emitted.topic == event.topic)
                .nth(nth);
            let mut wanted = wanted(event, emitted);
            if let Some(emitted) =
                emitted.filter(|emitted| fits_pattern(case, event, &emitted.data))
            {
                wanted.data.clone_from(&emitted.data);
            }
            block(&mut expected, &wanted);
        }
        for (place, wanted) in case.fail.iter().enumerate() {
            let same = |agent: &str, status: &str| {
                agent == wanted.agent && status == wanted.status.get_ref()
            };
            let nth = case
                .fail
                .iter()
                .take(place)
                .filter(|other| same(&other.agent, other.status.get_ref()))
                .count();
            let found = outcome
                .failures
                .iter()
                .filter(|found| same(&found.agent, &found.status))
                .nth(nth);
            let matches = |message: &&str| {
                wanted
                    .message
                    .as_ref()
                    .is_none_or(|part| message.contains(part.as_str()))
            };
            let message = found.map(|found| found.message.as_str()).filter(matches);
            let message = message
                .or(wanted.message.as_deref())
                .unwrap_or("any reason");
            failure(
                &mut expected,
                &wanted.agent,
                wanted.status.get_ref(),
                message,
            );
        }
        played
            .unmet
            .iter()
            .for_each(|call| line(&mut expected, call));
        if played.stuck {
            line(
                &mut actual,
                "an agent still waits for something that will never happen",
            );
        }
        Self { expected, actual }
    }

    pub(super) fn is_equal(&self) -> bool {
        self.expected == self.actual
    }

    /// The lines that differ, with some equal lines around them.
    pub(super) fn lines(&self) -> Vec<DiffLine> {
        let diff = TextDiff::from_lines(&self.expected, &self.actual);
        let mut lines = Vec::new();
        for (place, group) in diff.grouped_ops(CONTEXT_LINES).iter().enumerate() {
            if place > 0 {
                lines.push(DiffLine::Gap);
            }
            for change in group.iter().flat_map(|op| diff.iter_changes(op)) {
                let text = change.value().trim_end_matches('\n').to_owned();
                lines.push(match change.tag() {
                    ChangeTag::Delete => DiffLine::Expected(text),
                    ChangeTag::Insert => DiffLine::Actual(text),
                    ChangeTag::Equal => DiffLine::Equal(text),
                });
            }
        }
        lines
    }
}

/// A line of the difference between a case and its run.
#[derive(Debug)]
pub enum DiffLine {
    Expected(String),
    Actual(String),
    Equal(String),
    /// Equal lines are left out here.
    Gap,
}

/// An expected event. Fields that the case leaves out are copied from the actual event.
fn wanted(event: &ExpectedEvent, actual: Option<&ActualEvent>) -> ActualEvent {
    let text_or_actual =
        |expected: Option<&String>, field: fn(&ActualEvent) -> &String, default: &str| {
            expected
                .or(actual.map(field))
                .cloned()
                .unwrap_or_else(|| default.to_owned())
        };
    ActualEvent {
        topic: event.topic.clone(),
        agent: text_or_actual(event.agent.as_ref(), |actual| &actual.agent, "any agent"),
        data: text_or_actual(
            event.example().map(text).as_ref(),
            |actual| &actual.data,
            "any data",
        ),
        content_type: text_or_actual(
            event.content_type.as_ref(),
            |actual| &actual.content_type,
            JSON,
        ),
        delay_ms: event
            .delay_ms
            .or(actual.map(|actual| actual.delay_ms))
            .unwrap_or_default(),
        extensions: event
            .extensions
            .clone()
            .or(actual.map(|actual| actual.extensions.clone()))
            .unwrap_or_default(),
        unrouted: event.unrouted,
    }
}

fn block(out: &mut String, event: &ActualEvent) {
    let content_type = if event.content_type == JSON {
        String::new()
    } else {
        format!(", {}", event.content_type)
    };
    let delay = if event.delay_ms == 0 {
        String::new()
    } else {
        format!(", after {} ms", event.delay_ms)
    };
    let unrouted = if event.unrouted { ", unrouted" } else { "" };
    line(
        out,
        &format!(
            "{} from {}{content_type}{delay}{unrouted}",
            event.topic, event.agent
        ),
    );
    event
        .extensions
        .iter()
        .for_each(|(name, value)| line(out, &format!("  {name} = {value:?}")));
    canonical(&event.data)
        .lines()
        .for_each(|text| line(out, &format!("  {text}")));
}

fn failure(out: &mut String, agent: &str, status: &str, message: &str) {
    line(out, &format!("{agent} failed, {status}: {message}"));
}

fn line(out: &mut String, text: &str) {
    out.push_str(text);
    out.push('\n');
}
