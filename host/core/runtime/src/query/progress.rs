//! Turns the records of a flow, and the text of its models while it arrives, into the events of a stream.
//!
//! The records decide: the text of a message is a guess until the outcome of its call confirms it, and is withdrawn otherwise.
//! Each event has a [`Cursor`], with which a new stream continues on any host.

mod cursor;

pub use cursor::Cursor;

use super::arguments::ArgumentReader;
use super::questions;
use crate::manifest::Manifest;
use cursor::{MESSAGES_MAX, Sent};
use manes_api::RunEvent;
use manes_engine::content::own::{self, Step};
use manes_engine::content::snippet::{self, Continuation, Pause};
use manes_engine::recorded::bodies::{AnswerBody, CallBody, EndBody};
use manes_engine::recorded::ends::has_asked;
use manes_engine::recorded::model_call::{ModelCall, Said, Usage};
use manes_engine::shared::live_text::Draft;
use manes_format::cbor::Item;
use manes_format::ids::{ActivationId, Digest};
use manes_format::next_step::{ActivationState, NextStep};
use manes_format::record::{AnswerStatus, CallStatus, EndStatus, RecordKind};
use manes_ledger::Entry;
use manes_policy::classifier::{MODELS, TOOLS};
use manes_policy::function::unversioned;
use serde_json::Value as Json;
use std::collections::{BTreeMap, HashMap};

/// The state of one stream.
#[derive(Debug, Default)]
pub struct FlowProgress {
    /// The position after the last applied record.
    next: u64,
    /// What the client had before this stream. Until the records reach it, they only rebuild the state.
    resumed: Option<Cursor>,
    /// What the client had of a message that has only one record, because an earlier attempt made its call.
    begun: BTreeMap<u64, Sent>,
    unstreamed: Vec<String>,
    /// Workflows pass the text of agents on to tools and people.
    workflows: Vec<String>,
    /// True if an unstreamed agent has begun.
    has_unstreamed: bool,
    /// The first activation. Its messages are the reply to the user.
    first: Option<ActivationId>,
    attempts: HashMap<ActivationId, Attempt>,
    /// The messages that are not complete, by the position of their first record.
    messages: BTreeMap<u64, Message>,
    /// The message with which the reply has ended, and its text.
    reply: Option<(u64, String)>,
    tokens: [u64; 2],
    /// True if a model or an agent has begun again, so that a stream may have shown text that the records lack.
    is_rewritten: bool,
    has_asked: bool,
    has_thread: bool,
    events: Vec<(Cursor, RunEvent)>,
}

#[derive(Debug, Default)]
struct Attempt {
    /// The id that clients know for each call whose tool has asked people, by the number of the call.
    asking: HashMap<u64, u64>,
    agent: String,
    number: u64,
    arguments: ArgumentReader,
    /// The running calls of tools by their intents, each with its id and its arguments.
    tools: HashMap<Digest, (u64, Json)>,
    /// The snippets and own tools that take several steps, each with the id and the arguments of its first call.
    stepping: HashMap<String, (u64, Json)>,
    /// Its complete messages.
    messages: Vec<u64>,
}

#[derive(Debug)]
struct Message {
    agent: String,
    activation: ActivationId,
    attempt: u64,
    call: u64,
    is_reply: bool,
    sent: Sent,
    /// The request of the call whose text is known to begin with `sent`.
    request: Option<u64>,
}

impl FlowProgress {
    /// A stream for a client that has the events up to `cursor`. It leaves out the texts and tools of the agents in `unstreamed`.
    #[must_use]
    pub fn new(cursor: Option<Cursor>, manifest: &Manifest) -> Self {
        Self {
            resumed: cursor,
            unstreamed: manifest.unstreamed.clone(),
            workflows: manifest.workflow.keys().cloned().collect(),
            ..Self::default()
        }
    }

    /// The position after the last applied record.
    #[must_use]
    pub const fn next(&self) -> u64 {
        self.next
    }

    /// The activations that have an open attempt.
    pub fn activations(&self) -> impl Iterator<Item = ActivationId> {
        self.attempts.keys().copied()
    }

    /// The message with which the reply to the user has ended, and its text.
    #[must_use]
    pub fn reply(&self) -> Option<(u64, &str)> {
        self.reply.as_ref().map(|(id, text)| (*id, text.as_str()))
    }

    /// The tokens of requests to models, and of their answers.
    #[must_use]
    pub const fn tokens(&self) -> [u64; 2] {
        self.tokens
    }

    /// True if the flow has asked people, now or earlier, or may stand behind a question in its thread.
    #[must_use]
    pub fn may_wait_for_people(&self) -> bool {
        self.has_asked || (self.has_thread && self.attempts.is_empty())
    }

    /// True if every earlier stream of the flow has shown the same text so far, and no note about a question.
    #[must_use]
    pub const fn is_repeatable(&self) -> bool {
        !self.is_rewritten && !self.has_asked
    }

    /// Takes the new events.
    pub fn take(&mut self) -> Vec<(Cursor, RunEvent)> {
        std::mem::take(&mut self.events)
    }

    /// What a client has after all events so far.
    #[must_use]
    pub fn cursor(&self) -> Cursor {
        let begun = self.begun.iter().map(|(id, sent)| (*id, *sent));
        let open = self.messages.iter().map(|(id, open)| (*id, open.sent));
        Cursor {
            next: self.next,
            messages: begun.chain(open).take(MESSAGES_MAX).collect(),
        }
    }

    fn emit(&mut self, mut event: RunEvent) {
        let passes_on = |agent: &String| self.has_unstreamed && self.workflows.contains(agent);
        match &mut event {
            RunEvent::Tool {
                agent,
                arguments,
                result,
                ..
            } if passes_on(agent) => (*arguments, *result) = ("{}".to_owned(), None),
            RunEvent::Approval {
                agent, arguments, ..
            } if passes_on(agent) => *arguments = serde_json::json!({}),
            _ => {}
        }
        if self.resumed.is_none() {
            self.events.push((self.cursor(), event));
        }
    }

    /// Ends the rebuilding of the state, and takes over what the client has of the open messages.
    fn resume(&mut self) {
        let Some(cursor) = self.resumed.take() else {
            return;
        };
        self.begun = cursor.messages;
        let mut unknown = Vec::new();
        for (id, message) in &mut self.messages {
            match self.begun.remove(id) {
                Some(sent) => message.sent = sent,
                None => unknown.push(*id),
            }
        }
        self.withdraw(unknown);
    }

    fn withdraw(&mut self, messages: Vec<u64>) {
        if !messages.is_empty() {
            self.emit(RunEvent::Withdraw { messages });
        }
    }

    /// Applies the next record of the flow.
    pub fn apply(&mut self, entry: &Entry) {
        if self
            .resumed
            .as_ref()
            .is_some_and(|cursor| entry.index >= cursor.next)
        {
            self.resume();
        }
        self.has_thread |= entry.envelope.thread.is_some();
        self.has_asked |=
            ActivationState::after(&entry.envelope).is_some_and(ActivationState::waits_for_people);
        // The other events of a record can be repeated, so only the last one moves the cursor past it.
        let last = self.last_event(entry);
        self.next = entry.index + 1;
        if let Some(event) = last {
            self.emit(event);
        }
    }

    fn last_event(&mut self, entry: &Entry) -> Option<RunEvent> {
        let record = &*entry.envelope;
        let agent = || record.agent.clone().unwrap_or_default();
        match record.kind() {
            RecordKind::Event if self.next == 0 => Some(RunEvent::Start { flow: record.flow? }),
            RecordKind::Start => {
                self.first = self.first.or(record.activation);
                self.has_unstreamed |= self.unstreamed.contains(&agent());
                let attempt = Attempt {
                    agent: agent(),
                    number: record.attempt?,
                    // A shortened request could lack its schema.
                    arguments: ArgumentReader::whole(),
                    ..Attempt::default()
                };
                self.attempts.insert(record.activation?, attempt);
                None
            }
            RecordKind::Intent | RecordKind::Outcome if record.parent.is_none() => self.call(entry),
            RecordKind::Question => {
                let asked = questions::view(entry);
                Some(RunEvent::Approval {
                    question: asked.leaf,
                    agent: agent(),
                    about: asked.about,
                    arguments: asked.arguments,
                    until: asked.until,
                    input: asked.input.map(Box::new),
                })
            }
            RecordKind::Answer => {
                let status = AnswerStatus::from_number(record.status?)?;
                let is_decided = !matches!(
                    status,
                    AnswerStatus::Counted
                        | AnswerStatus::Repeat
                        | AnswerStatus::GiveUp
                        | AnswerStatus::Confirmed
                );
                let by = AnswerBody::decode(entry.body.as_deref()).by;
                is_decided.then_some(RunEvent::Answer {
                    question: record.cause?,
                    approved: status.approves(),
                    by,
                })
            }
            RecordKind::End => {
                let activation = record.activation?;
                let attempt = self.attempts.remove(&activation)?;
                let open = self
                    .messages
                    .extract_if(.., |_, message| message.activation == activation);
                let mut withdrawn: Vec<u64> = open
                    .filter(|(_, message)| message.sent.bytes > 0)
                    .map(|(id, _)| id)
                    .collect();
                if record.status != Some(EndStatus::Done.number()) {
                    self.is_rewritten = true;
                    withdrawn.extend(attempt.messages);
                    self.reply.take_if(|_| self.first == Some(activation));
                }
                self.withdraw(withdrawn);
                let reason = EndBody::decode(entry.body.as_deref()).message;
                (record.next_step == Some(NextStep::Retry.number())).then(|| RunEvent::Retry {
                    agent: agent(),
                    reason,
                })
            }
            _ => None,
        }
    }

    fn call(&mut self, entry: &Entry) -> Option<RunEvent> {
        let record = &*entry.envelope;
        let attempt = self.attempts.get_mut(&record.activation?)?;
        let body = CallBody::of(entry)?;
        let args = attempt.arguments.read(entry, &body);
        let Usage { input, output } = Usage::of(&body);
        for (sum, used) in self.tokens.iter_mut().zip([input, output]) {
            *sum += used;
        }
        if self.unstreamed.contains(&attempt.agent) {
            return None;
        }
        let outcome = || {
            body.outcome
                .as_ref()
                .and_then(|bytes| Item::decode(bytes).ok())
                .map(|item| item.to_json())
        };
        self.is_rewritten |= body
            .notes
            .as_ref()
            .is_some_and(|notes| notes.get("failed").is_some());
        let (interface, function) = record.function.as_deref()?.split_once('#')?;
        match (unversioned(interface), function) {
            (MODELS, _) => {
                // The client gets the text as the model has written it.
                let clear = entry
                    .hidden
                    .as_ref()
                    .and_then(|_| CallBody::decode(&entry.clear_body()?).ok());
                let body = clear.as_ref().unwrap_or(&body);
                self.model(
                    entry,
                    ModelCall::new(record.function.as_deref()?, body, args.as_ref())?,
                )
            }
            // The client has seen this call in an earlier attempt, and it is not made again.
            (TOOLS, _)
                if attempt.number > 1 && record.status == Some(CallStatus::Reused.number()) =>
            {
                None
            }
            (TOOLS, "call") => attempt.tool(entry, args, outcome().as_ref()),
            _ => None,
        }
    }

    fn model(&mut self, entry: &Entry, model: ModelCall<'_>) -> Option<RunEvent> {
        let record = &*entry.envelope;
        let (activation, call) = (record.activation?, record.call?);
        let attempt = self.attempts.get(&activation)?;
        // A call that a crash has interrupted gets a second intent.
        let known = self
            .messages
            .iter()
            .find(|(_, message)| (message.activation, message.call) == (activation, call));
        self.is_rewritten |= known.is_some() && record.kind() == RecordKind::Intent;
        let id = known.map_or(entry.index, |(id, _)| *id);
        let is_reply = self.first == Some(activation)
            && self.reply.is_none()
            && !model.is_structured()
            && !self.messages.values().any(|message| message.is_reply);
        let sent = self.begun.remove(&id).unwrap_or_default();
        self.messages.entry(id).or_insert_with(|| Message {
            agent: attempt.agent.clone(),
            activation,
            attempt: attempt.number,
            call,
            is_reply,
            sent,
            request: None,
        });
        if record.kind() == RecordKind::Intent {
            return None;
        }
        let Said { text, tools } = model.said().unwrap_or_default();
        // The call has failed, or a crash has interrupted it.
        self.is_rewritten |= text.is_empty() && tools.is_empty();
        self.show(id, &text, None);
        let is_reply = self.messages.remove(&id)?.is_reply;
        if text.is_empty() {
            return None;
        }
        if is_reply && tools.is_empty() {
            self.reply = Some((id, text));
        }
        self.attempts.get_mut(&activation)?.messages.push(id);
        Some(RunEvent::Message { message: id })
    }

    /// Sends what the client lacks of a message's text. `request` names the request of a text that still grows.
    fn show(&mut self, id: u64, text: &str, request: Option<u64>) {
        let Some(message) = self.messages.get_mut(&id) else {
            return;
        };
        let is_checked = request.is_some() && message.request == request;
        message.request = request;
        if !is_checked && !message.sent.is_beginning_of(text) {
            message.sent = Sent::default();
            self.withdraw(vec![id]);
        }
        let Some(message) = self.messages.get_mut(&id) else {
            return;
        };
        if let Some(text) = text
            .get(message.sent.bytes..)
            .filter(|text| !text.is_empty())
        {
            message.sent = message.sent.and(text);
            let event = RunEvent::Text {
                message: id,
                agent: message.agent.clone(),
                reply: message.is_reply,
                text: text.to_owned(),
            };
            self.emit(event);
        }
    }

    /// Applies the texts of the calls that are running. All durable records have to be applied before.
    pub fn apply_drafts(&mut self, drafts: &[Draft]) {
        // A replaced leader lacks records that the client has seen. Its events would move the client's cursor back.
        if self
            .resumed
            .as_ref()
            .is_some_and(|cursor| self.next < cursor.next)
        {
            return;
        }
        self.resume();
        for Draft {
            source,
            request,
            text,
            is_rewritten,
            ..
        } in drafts
        {
            self.is_rewritten |= is_rewritten;
            let is_of_call = |message: &Message| {
                (message.activation, message.attempt, message.call)
                    == (source.activation, source.attempt, source.call)
            };
            if let Some((id, _)) = self
                .messages
                .iter()
                .find(|(_, message)| is_of_call(message))
            {
                self.show(*id, text, Some(*request));
            }
        }
    }
}

impl Attempt {
    fn tool(
        &mut self,
        entry: &Entry,
        args: Option<Json>,
        outcome: Option<&Json>,
    ) -> Option<RunEvent> {
        let announced = entry
            .envelope
            .cause
            .and_then(|intent| self.tools.remove(&intent));
        let (mut call, mut args) = announced.or_else(|| Some((entry.index, args?)))?;
        // A client sees one call for all of its rounds.
        let number = entry.envelope.call?;
        if has_asked(entry) {
            self.asking.entry(number).or_insert(call);
            return None;
        }
        call = self.asking.get(&number).copied().unwrap_or(call);
        let is_code = args.get(0)?.as_str()?.split('/').next() == Some(snippet::SERVER);
        let pause = outcome.filter(|_| is_code).and_then(|outcome| {
            serde_json::from_str::<Pause>(outcome.pointer("/ok/data/0")?.as_str()?).ok()
        });
        let (tool, json) = (args.get(0)?.as_str()?, args.get(1)?.as_str()?);
        let step = outcome.and_then(|outcome| Step::in_outcome(tool, outcome));
        let has_failed = step.as_ref().is_some_and(Step::has_failed);
        let pause = pause
            .map(|pause| pause.snippet.to_string())
            .or_else(|| Some(step.filter(Step::is_open)?.call.to_string()));
        let continued = match tool {
            snippet::CONTINUE => serde_json::from_str(json)
                .ok()
                .map(|Continuation { snippet, .. }| snippet.to_string()),
            _ if own::is_step(tool) => Some(Step::of(tool, json)?.call.to_string()),
            _ => None,
        };
        // A client sees one call for all of its steps.
        if let Some(id) = continued {
            if entry.envelope.kind() == RecordKind::Intent {
                self.tools.insert(entry.leaf, (call, args));
                return None;
            }
            (call, args) = pause.is_none().then(|| self.stepping.remove(&id))??;
        }
        let text = |value: Option<&Json>| value.and_then(Json::as_str).map(str::to_owned);
        let (name, arguments) = (text(args.get(0))?, text(args.get(1))?);
        let (status, result) = if entry.envelope.kind() == RecordKind::Intent {
            self.tools.insert(entry.leaf, (call, args));
            ("running", None)
        } else if let Some(pause) = pause {
            self.stepping.insert(pause, (call, args));
            (call == entry.index).then_some(("running", None))?
        } else if let Some(output) = outcome.and_then(|outcome| outcome.get("ok")) {
            (
                if has_failed { "failed" } else { "done" },
                text(output.get("text")),
            )
        } else {
            (
                "failed",
                text(outcome.and_then(|outcome| outcome.get("err")?.as_object()?.values().next())),
            )
        };
        Some(RunEvent::Tool {
            call,
            agent: self.agent.clone(),
            name,
            arguments,
            status: status.to_owned(),
            result,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use manes_engine::shared::live_text::{DraftSource, LiveText};
    use manes_format::ids::FlowId;

    /// A stream that has applied five records, of which the last one is the intent of a model call.
    fn during_a_call(resumed: Option<&str>) -> FlowProgress {
        let open = Message {
            agent: "a".to_owned(),
            activation: ActivationId([0; 32]),
            attempt: 1,
            call: 1,
            is_reply: true,
            sent: Sent::default(),
            request: None,
        };
        FlowProgress {
            next: 5,
            resumed: resumed.map(|cursor| cursor.parse().unwrap()),
            messages: BTreeMap::from([(4, open)]),
            ..FlowProgress::default()
        }
    }

    #[test]
    fn a_host_that_lags_behind_the_cursor_sends_nothing() {
        let mut progress = during_a_call(Some("9"));
        progress.apply_drafts(&[]);
        assert!(progress.take().is_empty());
        progress.next = 9;
        progress.apply_drafts(&[]);
        let sent = progress.take();
        assert_eq!(
            Vec::from_iter(sent.iter().map(|(cursor, _)| cursor.next)),
            [9]
        );
    }

    #[test]
    fn the_cursor_keeps_a_message_whose_record_has_not_arrived() {
        let mut progress = during_a_call(Some("5.4-0-0.5-3-ab"));
        progress.apply_drafts(&[]);
        assert_eq!(progress.cursor().to_string(), "5.4-0-0.5-3-ab");
    }

    #[test]
    fn another_answer_of_the_next_worker_withdraws_the_text_so_far() {
        let (live, flow) = (LiveText::default(), FlowId([0; 16]));
        let (mut drafts, mut progress) = (live.reader(flow), during_a_call(None));
        for text in ["We will pay", "We cannot pay this back."] {
            let source = DraftSource {
                agent: "a".to_owned(),
                activation: ActivationId([0; 32]),
                attempt: 1,
                call: 1,
            };
            live.writer(flow, source).push(text);
            drafts.read(|drafts| progress.apply_drafts(drafts));
        }
        let mut shown = String::new();
        for (_, event) in progress.take() {
            match event {
                RunEvent::Text { text, .. } => shown += &text,
                RunEvent::Withdraw { .. } => shown.clear(),
                _ => {}
            }
        }
        assert_eq!(shown, "We cannot pay this back.");
    }
}
