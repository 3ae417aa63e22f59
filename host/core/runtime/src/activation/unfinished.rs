//! Tells an agent about the turns of its thread that have failed or were cancelled, and about the writes of those that an edit has replaced.
//! After a removal from the middle of a conversation, it also retells the later turns.
//!
//! An agent's memory changes only when an attempt succeeds, but its writes stay. So the host describes such turns from their
//! records, as messages for a model. The description is an input of the next attempt, and the body of its start record.

use crate::turns;
use manes_engine::content::event::{Event, UNFINISHED};
use manes_engine::content::pictures::references;
use manes_engine::credentials::Credentials;
use manes_engine::deploy::Deployment;
use manes_engine::recorded::ends::was_content_refused;
use manes_engine::recorded::writes::{self, Write};
use manes_format::cbor::Item;
use manes_format::ids::ActivationId;
use manes_format::ids::FlowId;
use manes_format::record::{EndStatus, RecordKind};
use manes_ledger::{Entry, Ledger, LedgerError, RecordQuery, Tag};
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use std::collections::{BTreeMap, HashMap};
use std::fmt::Write as _;

/// The most bytes of a message, and of the arguments and results of one turn together.
const TEXT_BYTES: usize = 4 << 10;
/// A write keeps this much of its arguments, however many writes there are.
const PART_BYTES_MIN: usize = 200;
/// Beyond this number of failed turns, a thread forgets the oldest ones that have written nothing.
pub(crate) const FAILED_MAX: usize = 10;
/// The size of the newest retold turns, for an agent without a limit for its history.
const RETOLD_BYTES: usize = 256 << 10;
const REFUSED: &str = "[This message is left out, because a model has refused a request that contained it. The user may have to repeat it.]";
const LEFT_OUT: &str = "[My answer is left out.]";
const NO_ROOM: &str = "[Earlier messages are left out here for lack of room.]";

/// An activation in a thread that has ended without success.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct FailedTurn {
    pub(crate) activation: ActivationId,
    /// The positions of its event and of its last record.
    pub(crate) event: u64,
    pub(crate) end: u64,
    pub(crate) has_written: bool,
}

/// The messages for an agent in the turn `current`, as JSON. A turn whose content was erased is left out.
/// `met` gets the credentials of the records that it reads.
pub(crate) fn describe(
    ledger: &dyn Ledger,
    (deployment, activation): (&Deployment, ActivationId),
    failed: &[FailedTurn],
    current: Option<&turns::Turn>,
    met: &Credentials,
) -> Result<Option<String>, LedgerError> {
    let mut found = Found {
        ledger,
        met,
        agent: &deployment.name,
        turns: BTreeMap::new(),
        retold: Vec::new(),
    };
    current.inspect(|current| found.add_unanswered(current));
    match current.filter(|current| current.mark.as_ref().is_some_and(|mark| mark.is_edited)) {
        Some(current) => found.add_since_success(current, activation)?,
        None => failed.iter().try_for_each(|turn| found.add_failed(turn))?,
    }
    let room = deployment
        .config
        .get("history")
        .filter(|_| deployment.is_role());
    found.add_retold(
        room.and_then(|bytes| bytes.trim_end_matches(" in steps").parse().ok())
            .unwrap_or(RETOLD_BYTES),
        activation,
    )?;
    let mut pairs = Vec::new();
    let mut was_refused = false;
    for turn in found.turns.into_values().rev() {
        // A text that a model refuses, for its content or its size, would make every later turn fail too.
        was_refused |= turn.was_refused;
        pairs.push(turn.messages(!was_refused));
    }
    pairs.reverse();
    Ok((!pairs.is_empty()).then(|| Json::from(pairs.concat()).to_string()))
}

/// The messages with which an attempt has started.
#[must_use]
pub fn in_start(start: &Entry) -> Option<String> {
    let body = Item::decode(&start.clear_body().or_else(|| start.body.clone())?).ok()?;
    Some(body.get(UNFINISHED)?.as_text()?.to_owned())
}

/// The event as its agent gets it. No sender can set the messages.
pub(crate) fn added_to(mut event: Event, messages: Option<String>) -> Event {
    let extensions = &mut event.content.extensions;
    extensions.remove(UNFINISHED);
    extensions.extend(messages.map(|messages| (UNFINISHED.to_owned(), messages)));
    event
}

/// Collects the turns that an agent does not remember.
struct Found<'a> {
    ledger: &'a dyn Ledger,
    met: &'a Credentials,
    agent: &'a str,
    /// The turns by the positions of their events. Messages that had no event stand before the one that brought them.
    turns: BTreeMap<(u64, isize), Turn>,
    /// The turns to retell, the newest first, each with the position of the turn that has brought it back.
    retold: Vec<(u64, u64)>,
}

impl Found<'_> {
    fn add_failed(&mut self, failed: &FailedTurn) -> Result<(), LedgerError> {
        let Some(turn) = self.turn_at(failed.event)? else {
            return Ok(());
        };
        let mut records = self.records(turn.event.flow)?;
        let is_withdrawn = turns::is_rolled_back(turn.event.flow, &records);
        records.retain(|record| {
            record.envelope.activation == Some(failed.activation) && record.index <= failed.end
        });
        let mut read = Turn::of(turn.text(), &records);
        read.was_refused &= !failed.has_written;
        read.is_withdrawn = is_withdrawn;
        if !is_withdrawn {
            self.add_unanswered(&turn);
        }
        if !is_withdrawn || read.has_written() {
            self.turns.insert((failed.event, isize::MAX), read);
        }
        Ok(())
    }

    fn add_unanswered(&mut self, turn: &turns::Turn) {
        for (place, text) in (0..).zip(turn.mark.iter().flat_map(|mark| &mark.unanswered)) {
            self.turns
                .insert((turn.position, place), Turn::of(text.clone(), &[]));
        }
    }

    /// In an edited thread, the agent's memory is that of its last success in a turn that still counts, which the router does not know.
    fn add_since_success(
        &mut self,
        current: &turns::Turn,
        own: ActivationId,
    ) -> Result<(), LedgerError> {
        let thread = Tag::Thread(current.event.thread.unwrap_or_default());
        let mut positions = self.ledger.positions(&RecordQuery::Tagged(thread))?;
        positions.retain(|position| *position < current.position);
        positions.push(current.position);
        let mut counts_up_to = Some(current.position);
        for position in positions.into_iter().rev().take(turns::TURNS_MAX) {
            if self.retold.iter().any(|(retold, _)| *retold == position) {
                continue;
            }
            let Some(turn) = self
                .turn_at(position)?
                .filter(|turn| turn.event.original.is_none())
            else {
                continue;
            };
            let records = self.records(turn.event.flow)?;
            let counts =
                !turns::is_rolled_back(turn.event.flow, &records) && turn.counts(&mut counts_up_to);
            for (start, records) in self
                .activations(turn.event.flow, records, own)
                .into_iter()
                .rev()
            {
                let mut read = Turn::of(turn.text(), &records);
                if counts && read.end == Some(EndStatus::Done) {
                    return Ok(());
                }
                let has_written = read.has_written();
                (read.is_withdrawn, read.was_refused) = (!counts, read.was_refused && !has_written);
                let has_failed = counts && read.end.is_some();
                if has_failed {
                    self.add_unanswered(&turn);
                }
                let failed = self.turns.values().filter(|turn| !turn.is_withdrawn);
                if (has_failed && failed.count() < FAILED_MAX)
                    || (has_written && (has_failed || !counts))
                {
                    self.turns.insert((start, 0), read);
                }
            }
            if counts {
                self.retold
                    .extend(turn.retold().iter().rev().map(|retold| (*retold, position)));
            }
        }
        Ok(())
    }

    /// Adds the agent's part in the retold turns. Of those that exceed the room, only the writes stay.
    fn add_retold(&mut self, room: usize, own: ActivationId) -> Result<(), LedgerError> {
        let (mut place, mut bytes, mut has_gap) = (0, 0, false);
        for (position, before) in std::mem::take(&mut self.retold) {
            let Some(turn) = self.turn_at(position)? else {
                continue;
            };
            let (events, records): (Vec<_>, Vec<_>) = self
                .records(turn.event.flow)?
                .into_iter()
                .partition(|record| record.envelope.kind() == RecordKind::Event);
            let mut told = Vec::new();
            for records in self
                .activations(turn.event.flow, records, own)
                .into_values()
            {
                // An agent behind another one may never have got the user's own words.
                let key = records.first().and_then(|start| start.envelope.event);
                let event = events.iter().find(|event| event.envelope.event == key);
                let Some(got) = event.and_then(turns::Turn::of) else {
                    continue;
                };
                let unanswered = got.mark.iter().flat_map(|mark| &mark.unanswered);
                told.extend(unanswered.map(|text| Turn::of(text.clone(), &[])));
                let mut read = Turn::of(got.text(), &records);
                read.answer =
                    (read.end == Some(EndStatus::Done)).then(|| answer(&events, &records));
                // The turns before it were not the reason, because they have succeeded.
                if std::mem::take(&mut read.was_refused) && read.answer.is_none() {
                    REFUSED.clone_into(&mut read.message);
                }
                told.push(read);
            }
            for mut read in told.into_iter().rev() {
                if bytes >= room {
                    if std::mem::replace(&mut has_gap, true) && !read.has_written() {
                        continue;
                    }
                    (read.message, read.answer) = (NO_ROOM.to_owned(), Some(LEFT_OUT.to_owned()));
                }
                bytes += read.message.len() + read.answer.as_ref().map_or(0, String::len);
                place -= 1;
                self.turns.insert((before, place), read);
            }
        }
        Ok(())
    }

    fn turn_at(&self, position: u64) -> Result<Option<turns::Turn>, LedgerError> {
        let event = self.ledger.read(position, 1)?;
        self.met.learn_from(&event);
        Ok(event.first().and_then(turns::Turn::of))
    }

    /// The records of the agent's activations in a flow, except `own`, by their first positions.
    fn activations(
        &self,
        flow: FlowId,
        records: Vec<Entry>,
        own: ActivationId,
    ) -> BTreeMap<u64, Vec<Entry>> {
        let mut all = HashMap::<_, Vec<Entry>>::new();
        for record in records {
            let is_first = record.envelope.flow == Some(flow)
                && record.envelope.agent.as_deref() == Some(self.agent);
            if let Some(id) = record
                .envelope
                .activation
                .filter(|id| *id != own && (is_first || all.contains_key(id)))
            {
                all.entry(id).or_default().push(record);
            }
        }
        all.into_values()
            .filter_map(|records| Some((records.first()?.index, records)))
            .collect()
    }

    /// The records of a flow, and all that are not durable yet, because the index lacks those.
    fn records(&self, flow: FlowId) -> Result<Vec<Entry>, LedgerError> {
        let durable = *self.ledger.durable().borrow();
        let mut positions = self.ledger.positions(&RecordQuery::Flow(flow))?;
        positions.retain(|position| *position < durable);
        positions.extend(durable..*self.ledger.ordered().borrow());
        let mut records = Vec::new();
        manes_ledger::read_each(
            |from, max| self.ledger.read(from, max),
            &positions,
            |entry| {
                records.extend((entry.envelope.kind() != RecordKind::Workspace).then_some(entry));
            },
        )?;
        self.met.learn_from(&records);
        records.iter_mut().for_each(Entry::open);
        Ok(records)
    }
}

/// The results of an activation, or all its events if it has none.
fn answer(events: &[Entry], records: &[Entry]) -> String {
    let is_own = |event: &&Entry| {
        records
            .iter()
            .any(|record| Some(record.leaf) == event.envelope.cause)
    };
    let is_result = |event: &&Entry| {
        event
            .envelope
            .topic
            .as_ref()
            .is_some_and(|topic| topic.ends_with(".done"))
    };
    let (results, others): (Vec<_>, Vec<_>) = events.iter().filter(is_own).partition(is_result);
    let events = if results.is_empty() { others } else { results };
    events
        .into_iter()
        .filter_map(turns::result_text)
        .collect::<Vec<_>>()
        .join("\n\n")
}

struct Turn {
    message: String,
    /// Set if the turn has succeeded, and is retold.
    answer: Option<String>,
    /// `None` if the records are unreadable.
    writes: Option<Vec<Write>>,
    end: Option<EndStatus>,
    /// True if an edit has replaced it, or if it was rolled back.
    is_withdrawn: bool,
    /// True if a model has refused its content before it wrote anything.
    was_refused: bool,
}

impl Turn {
    /// Reads the records of one activation.
    fn of(message: String, records: &[Entry]) -> Self {
        let end = records
            .iter()
            .rfind(|record| record.envelope.kind() == RecordKind::End);
        let status = end.and_then(|end| EndStatus::from_number(end.envelope.status?));
        Self {
            message,
            answer: None,
            writes: writes::of(records).ok(),
            end: status,
            is_withdrawn: false,
            was_refused: records.iter().any(was_content_refused),
        }
    }

    fn has_written(&self) -> bool {
        self.writes.as_ref().is_none_or(|writes| !writes.is_empty())
    }

    /// Without `has_texts`, the messages quote neither the user nor any result.
    fn messages(self, has_texts: bool) -> [Json; 2] {
        let message = match has_texts {
            _ if self.is_withdrawn => "[The user has replaced this message.]".to_owned(),
            true if self.answer.is_some() => self.message.clone(),
            true => clipped_message(&self.message),
            false => REFUSED.to_owned(),
        };
        let end = if self.is_withdrawn {
            "no longer counts"
        } else if self.end == Some(EndStatus::Cancelled) {
            "was cancelled before I answered"
        } else {
            "failed before I answered"
        };
        let done = match self.writes.as_deref() {
            Some([]) => "It changed nothing.".to_owned(),
            Some(writes) => listed(writes, has_texts),
            None => "It may have changed something.".to_owned(),
        };
        let answer = match self
            .answer
            .as_deref()
            .map(|text| if has_texts { text } else { LEFT_OUT })
        {
            Some(text) if self.has_written() => format!("{text}\n\n[{done}]"),
            Some(text) => text.to_owned(),
            None => format!("[This turn {end}. {done}]"),
        };
        [
            json!({ "role": "user", "content": message }),
            json!({ "role": "assistant", "content": answer }),
        ]
    }
}

fn listed(writes: &[Write], has_results: bool) -> String {
    let bytes = (TEXT_BYTES / 2 / writes.len()).max(PART_BYTES_MIN);
    let mut text = "I had already made these calls, and must not repeat them:".to_owned();
    for write in writes {
        let state = match write.is_certain {
            true => "took effect",
            false => "may have taken effect, its outcome is unknown",
        };
        let _ = write!(
            text,
            "\n- {} {}: {state}.",
            clipped(&write.target, bytes),
            clipped(&write.arguments, bytes)
        );
        if let Some(result) = write.result.as_ref().filter(|_| has_results) {
            // On one line, so that a result cannot pose as another call.
            let _ = write!(
                text,
                " The tool returned: {}",
                clipped(result, bytes).replace(char::is_control, " ")
            );
        }
    }
    text
}

/// Keeps the last lines of a long message if they refer to attachments.
fn clipped_message(text: &str) -> String {
    let cut = text
        .get(text.floor_char_boundary(TEXT_BYTES)..)
        .unwrap_or_default();
    let attached = cut
        .rsplit("\n\n")
        .take_while(|line| !references(line).is_empty());
    let attached: String = attached.flat_map(|line| ["\n\n", line]).collect();
    clipped(text, TEXT_BYTES) + &clipped(&attached, TEXT_BYTES)
}

fn clipped(text: &str, bytes: usize) -> String {
    match text.split_at(text.floor_char_boundary(bytes)) {
        (whole, "") => whole.to_owned(),
        (start, _) => format!("{start}… (shortened)"),
    }
}
