//! The turns of a thread, as their streams have shown them to a client.

use super::chat::Replies;
use super::follow::graph_state;
use crate::error::RouteError;
use crate::principal::Principal;
use crate::state::HostState;
use manes_api::{ErrorCode, RunEnd, RunEvent};
use manes_engine::content::pictures::Picture;
use manes_engine::journal::LEFT;
use manes_format::ids::FlowId;
use manes_format::record::{EndStatus, RecordKind};
use manes_ledger::records::Records as _;
use manes_ledger::{Entry, Ledger, LedgerError, RecordQuery};
use manes_runtime::manifest::Manifest;
use manes_runtime::page::Answers;
use manes_runtime::query::{self, Cursor, FlowProgress, FlowRecord};
use manes_runtime::turns::{self, TURNS_MAX, Turn};
use serde_json::Value;
use std::sync::Arc;

/// A part of an answer.
#[derive(Debug)]
pub(super) enum Item {
    Text {
        id: String,
        message: u64,
        text: String,
    },
    /// A call of a tool. Its result is an error if it has failed.
    Tool {
        id: String,
        name: String,
        arguments: Value,
        result: Option<Result<String, String>>,
    },
}

/// The answer to a message, as far as it has arrived.
#[derive(Debug, Default)]
pub(super) struct Answer {
    flow: FlowId,
    /// A message that gets new text after it was withdrawn needs a new id.
    withdrawals: u64,
    pub(super) items: Vec<Item>,
    pub(super) end: Option<RunEnd>,
    pub(super) waits_for_people: bool,
    pub(super) was_cancelled: bool,
    is_rolled_back: bool,
    /// True if it has not begun, because an earlier turn of its thread is open.
    pub(super) is_queued: bool,
    /// The time of the newest record.
    pub(super) changed_ns: u64,
    /// See [`graph_state`]. It is not narrowed to what the client may see.
    pub(super) graph_state: Value,
}

impl Answer {
    /// Applies an event that [`Replies`] has kept. Returns the item that it has changed, and whether that is new.
    pub(super) fn apply(&mut self, event: &RunEvent) -> Option<(&Item, bool)> {
        let flow = self.flow;
        match event {
            RunEvent::Start { flow } => self.flow = *flow,
            RunEvent::Text {
                message,
                text: more,
                ..
            } => {
                let id = format!("{flow}-{message}-{}", self.withdrawals);
                let is_it = |item: &Item| matches!(item, Item::Text { message: known, .. } if known == message);
                let (item, is_new) = self.item(
                    is_it,
                    Item::Text {
                        id,
                        message: *message,
                        text: String::new(),
                    },
                )?;
                if let Item::Text { text, .. } = item {
                    text.push_str(more);
                }
                return Some((item, is_new));
            }
            RunEvent::Tool {
                call,
                name,
                arguments,
                status,
                result: text,
                ..
            } => {
                let id = format!("{flow}-{call}");
                let arguments = serde_json::from_str(arguments).unwrap_or_default();
                let new = Item::Tool {
                    id: id.clone(),
                    name: name.clone(),
                    arguments,
                    result: None,
                };
                let (item, is_new) = self.item(
                    |item| matches!(item, Item::Tool { id: known, .. } if *known == id),
                    new,
                )?;
                if let Item::Tool { result, .. } = item
                    && status != "running"
                {
                    let text = text.as_ref().unwrap_or(status).clone();
                    *result = Some(if status == "done" {
                        Ok(text)
                    } else {
                        Err(text)
                    });
                }
                return Some((item, is_new));
            }
            RunEvent::Withdraw { messages } => {
                self.withdrawals += 1;
                self.items.retain(|item| !matches!(item, Item::Text { message, .. } if messages.contains(message)));
            }
            RunEvent::End(end) => (self.end, self.waits_for_people) = (Some(end.clone()), false),
            _ => {}
        }
        None
    }

    fn item(&mut self, is_it: impl Fn(&Item) -> bool, new: Item) -> Option<(&mut Item, bool)> {
        let is_new = !self.items.iter().any(&is_it);
        self.items.extend(is_new.then_some(new));
        Some((self.items.iter_mut().find(|item| is_it(item))?, is_new))
    }

    pub(super) fn error(&self) -> Option<&str> {
        self.end.as_ref()?.error.as_deref()
    }

    /// Reads the answer in the records of a flow.
    pub(super) fn read(
        ledger: &Arc<dyn Ledger>,
        manifest: &Arc<Manifest>,
        client: &Principal,
        flow: FlowId,
    ) -> Result<Self, LedgerError> {
        let mut record = query::gather(ledger, flow)?;
        client.keep_own_credentials(&mut record);
        // The record of a closed connection does not always cancel the flow.
        let mut attempts = record.attempts.iter();
        let was_stopped = attempts.any(|attempt| attempt.status() == Some(EndStatus::Cancelled));
        let topic = record
            .events
            .first()
            .and_then(|root| root.envelope.topic.as_deref());
        let view = client
            .sight
            .of_chat(manifest.clone(), topic.unwrap_or_default());
        view.choose(&mut record);
        let (mut answer, mut progress) = (Self::default(), FlowProgress::new(None, manifest));
        let stored = record.attempts.iter().flat_map(|attempt| &attempt.memory);
        answer.is_rolled_back = turns::is_rolled_back(flow, stored.chain(&record.scores));
        if record.open {
            answer.is_queued = record.attempts.is_empty();
            answer.waits_for_people = !query::dead_letters_of(ledger, flow)?.1.is_empty();
        } else {
            answer.graph_state = graph_state(&record);
        }
        let mut events = recorded_events(ledger, client, flow, record, &mut progress, |entry| {
            answer.changed_ns = entry.envelope.time_ns;
            answer.was_cancelled |= entry.envelope.kind() == RecordKind::Cancel
                && entry.envelope.task.is_none()
                && (was_stopped || entry.envelope.rule.as_deref() != Some(LEFT));
            None
        })?;
        events.retain(|(_, event)| view.shows(event));
        for event in Replies::default().of(progress.reply(), events) {
            answer.apply(&event);
        }
        Ok(answer)
    }
}

/// The answers as this client gets them.
#[derive(Debug)]
pub(super) struct SeenBy(pub(super) Principal, pub(super) Arc<Manifest>);

impl Answers for SeenBy {
    fn of(&self, ledger: &Arc<dyn Ledger>, flow: FlowId) -> Result<Vec<String>, LedgerError> {
        let Answer { items, end, .. } = Answer::read(ledger, &self.1, &self.0, flow)?;
        let streamed = items.into_iter().filter_map(|item| match item {
            Item::Text { text, .. } => Some(text),
            Item::Tool { .. } => None,
        });
        let end = end.filter(|end| end.error.is_none());
        Ok(end.map_or_else(Vec::new, |end| vec![end.text, streamed.collect()]))
    }
}

/// The events of a run so far that a client may see. `visit` gets each record, and can add an event for it.
pub(super) fn recorded_events(
    ledger: &Arc<dyn Ledger>,
    client: &Principal,
    flow: FlowId,
    mut record: FlowRecord,
    progress: &mut FlowProgress,
    mut visit: impl FnMut(&Entry) -> Option<RunEvent>,
) -> Result<Vec<(Cursor, RunEvent)>, LedgerError> {
    let (mut events, is_own) = (Vec::new(), client.keep_own_credentials(&mut record));
    ledger.each_at(&ledger.positions(&RecordQuery::Flow(flow))?, |mut entry| {
        if !is_own {
            entry.keep_stand_ins();
        }
        progress.apply(&entry);
        events.extend(progress.take());
        events.extend(visit(&entry).map(|event| (progress.cursor(), event)));
    })?;
    if !record.open {
        let end = query::end(flow, record, progress.tokens());
        events.push((progress.cursor(), RunEvent::End(end)));
    }
    events.retain_mut(|(_, event)| client.sight.event(event));
    Ok(events)
}

/// A message and its answer.
#[derive(Debug)]
pub(super) struct Exchange {
    pub(super) turn: Turn,
    /// The position of the exchange that it follows.
    pub(super) parent: Option<u64>,
    pub(super) answer: Answer,
}

impl Exchange {
    /// The id of the user's message.
    pub(super) fn id(&self) -> String {
        let own = self.turn.mark.as_ref().and_then(|mark| mark.id.clone());
        own.unwrap_or_else(|| format!("{}-user", self.turn.event.flow))
    }

    /// The user's own text, and the references to attachments after it.
    pub(super) fn text(&self) -> (String, String) {
        let mut text = self.turn.text();
        let bytes = self.turn.mark.as_ref().and_then(|mark| mark.text_bytes);
        let references = text.split_off(text.floor_char_boundary(bytes.unwrap_or(usize::MAX)));
        (text, references)
    }
}

/// The exchanges of a thread that a client may see, in the order of the ledger. It includes those that edits have replaced,
/// but none that were rolled back.
#[derive(Debug, Default)]
pub(super) struct Transcript {
    pub(super) exchanges: Vec<Exchange>,
    /// The times of all messages, including those that were rolled back.
    pub(super) times_ns: Vec<u64>,
    /// The recent attachments, each with its reference.
    files: Vec<(String, Picture)>,
}

impl Transcript {
    /// Reads the thread with this name, of the user of the request. A thread without a message is empty.
    pub(super) async fn read(
        state: &HostState,
        client: &Principal,
        thread: &str,
        has_files: bool,
    ) -> Result<Self, RouteError> {
        let user = client.user_for(None);
        let thread = client.thread_for(user.as_deref(), thread.to_owned());
        let Some(thread) = state.host.thread_id(user.as_deref(), &thread).await? else {
            return Ok(Self::default());
        };
        let (manifest, reader) = (state.host.manifest(), client.clone());
        let read = move |ledger: &Arc<dyn Ledger>| {
            let is_seen = |turn: &&Turn| reader.sees(&turn.event.source, user.as_deref());
            let (mut transcript, mut all, mut is_busy) = (Self::default(), Vec::new(), false);
            for turn in turns::turns(ledger, thread, TURNS_MAX)? {
                all.push(turn.clone());
                if !is_seen(&&turn) {
                    continue;
                }
                transcript.times_ns.push(turn.event.time_ns);
                let mut answer = Answer::read(ledger, &manifest, &reader, turn.event.flow)?;
                // While it is open, its client has to be able to repeat a rollback that a crash has interrupted.
                if answer.is_rolled_back && answer.end.is_some() {
                    all.pop();
                    continue;
                }
                answer.is_queued &= is_busy;
                is_busy |= answer.end.is_none();
                let parent = turns::line(&all, Some(turn.position)).skip(1).find(is_seen);
                let root = ledger.window(turn.position, 1)?.pop();
                let Some(turn) = root.and_then(|root| reader.seen_turn(root)) else {
                    continue;
                };
                transcript.exchanges.push(Exchange {
                    turn,
                    parent: parent.map(|parent| parent.position),
                    answer,
                });
            }
            if let Some(last) = transcript.exchanges.last().filter(|_| has_files) {
                let files = last.turn.files(|position| ledger.window(position, 1))?;
                transcript.files = files
                    .into_iter()
                    .map(|file| (file.reference(), file))
                    .collect();
            }
            Ok(transcript)
        };
        state
            .ledger
            .run_in_turn(client, &state.run_turns, read)
            .await
    }

    pub(super) fn at(&self, position: Option<u64>) -> Option<&Exchange> {
        let place = self
            .exchanges
            .binary_search_by_key(&position?, |exchange| exchange.turn.position);
        self.exchanges.get(place.ok()?)
    }

    /// The exchange of a flow.
    pub(super) fn of_flow(&self, flow: &str) -> Result<&Exchange, RouteError> {
        let found = self
            .exchanges
            .iter()
            .rfind(|exchange| exchange.turn.event.flow.to_string() == flow.replace('-', ""));
        found.ok_or_else(|| RouteError::new(ErrorCode::NotFound, "the thread has no such run"))
    }

    /// The exchanges up to `last` that count, the oldest first.
    pub(super) fn line<'a>(&'a self, last: Option<&'a Exchange>) -> Vec<&'a Exchange> {
        let mut line: Vec<_> =
            std::iter::successors(last, |exchange| self.at(exchange.parent)).collect();
        line.reverse();
        let with_retold = |exchange: &'a Exchange| {
            let retold = exchange.turn.retold().iter();
            retold
                .filter_map(|position| self.at(Some(*position)))
                .chain([exchange])
        };
        line.into_iter().flat_map(with_retold).collect()
    }

    /// The attachments of a message, as far as they are recent.
    pub(super) fn files_of(&self, exchange: &Exchange) -> Vec<&Picture> {
        let file = |line: &str| {
            self.files
                .iter()
                .find(|(reference, _)| line.ends_with(reference))
        };
        exchange
            .text()
            .1
            .lines()
            .filter_map(file)
            .map(|(_, file)| file)
            .collect()
    }
}
