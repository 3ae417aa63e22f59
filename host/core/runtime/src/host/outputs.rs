//! The positions of the sections `[nats.out.NAME]`, and the events that wait behind them.

use super::{Host, HostError, Submission};
use crate::manifest::{Manifest, NatsOutput};
use manes_engine::content::event::{EventContent, KEPT, NATS_SECTION};
use manes_engine::journal::MemoryChange;
use manes_engine::recorded::bodies::MemoryBody;
use manes_format::ids::FlowId;
use manes_format::record::RecordKind;
use manes_ledger::records::Records as _;
use manes_ledger::{Entry, Ledger, LedgerError};
use manes_policy::topic::{Pattern, Topic};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// What the memory says about a section.
#[derive(Clone)]
struct Position {
    name: String,
    next: u64,
    topics: Pattern,
    settled: BTreeSet<u64>,
    is_removed: bool,
    /// The ending of the ids of its messages. No two positions have the same.
    ending: String,
}

impl Position {
    /// `values` has entries of the memory, by their keys.
    fn all(values: &BTreeMap<String, String>) -> Vec<Self> {
        let prefix = NatsOutput::position_key("");
        let read = |(key, value): (&String, &String)| {
            let name = key
                .strip_prefix(&prefix)
                .filter(|name| !name.contains('/'))?;
            let (next, topics) = NatsOutput::read_position(value)?;
            let settled = values.get(&NatsOutput::settled_key(name));
            let settled = settled.map_or("", String::as_str).split(' ');
            let ending = values.get(&NatsOutput::ending_key(name));
            Some(Self {
                ending: ending.map_or(name, String::as_str).to_owned(),
                name: name.to_owned(),
                next,
                topics,
                settled: settled.filter_map(|record| record.parse().ok()).collect(),
                is_removed: values.contains_key(&NatsOutput::removed_key(name)),
            })
        };
        values.iter().filter_map(read).collect()
    }

    /// The position of `manes.NAME.out`, if the ledger is shared. It blocks.
    fn of_ledger(ledger: &dyn Ledger, until: u64) -> Result<Option<Self>, LedgerError> {
        let found = ledger
            .first_unpublished(until)?
            .zip(">".parse::<Pattern>().ok());
        Ok(found.map(|(next, topics)| Self {
            name: String::new(),
            next,
            topics,
            settled: BTreeSet::new(),
            is_removed: false,
            ending: String::new(),
        }))
    }

    /// The topic of an event that the section has not published.
    fn awaits(&self, entry: &Entry) -> Option<Topic> {
        let envelope = &entry.envelope;
        let is_open = envelope.kind() == RecordKind::Event
            && entry.index >= self.next
            && entry.body.is_some()
            && envelope.agent.as_deref() != Some(KEPT)
            && !self.settled.contains(&entry.index);
        let topic: Topic = envelope.topic.as_ref().filter(|_| is_open)?.parse().ok()?;
        self.topics.matches(&topic).then_some(topic)
    }
}

/// The changes that give the section `name` this position, or that remove its entries. The settled records are text.
fn entries_of(
    name: &str,
    position: Option<String>,
    settled: Option<String>,
    ending: Option<&str>,
) -> BTreeMap<String, MemoryChange> {
    let ending = ending.filter(|ending| *ending != name).map(str::to_owned);
    let values = [
        (NatsOutput::position_key(name), position),
        (NatsOutput::settled_key(name), settled),
        (NatsOutput::ending_key(name), ending),
        (NatsOutput::removed_key(name), None),
    ];
    let change = |value| MemoryChange {
        value,
        ..MemoryChange::default()
    };
    BTreeMap::from(values.map(|(key, value)| (key, change(value))))
}

/// The changes that move the position of each renamed section. A section is renamed if it is the only one with its topic that
/// `manifest` removes, and `manifest` adds exactly one with that topic.
fn renamings(positions: &[Position], manifest: &Manifest) -> BTreeMap<String, MemoryChange> {
    let outputs = &manifest.nats.outputs;
    let present = Vec::from_iter(positions.iter().filter(|known| !known.is_removed));
    let mut changes = BTreeMap::new();
    for (name, output) in outputs {
        let added = outputs.iter().filter(|(other, section)| {
            section.topic == output.topic && present.iter().all(|known| known.name != **other)
        });
        let removed = present
            .iter()
            .filter(|known| known.topics == output.topic && !outputs.contains_key(&known.name));
        let (added, removed) = (Vec::from_iter(added), Vec::from_iter(removed));
        if let ([(new, _)], [old]) = (added.as_slice(), removed.as_slice())
            && *new == name
        {
            let records = Vec::from_iter(old.settled.iter().map(u64::to_string));
            let settled = (!records.is_empty()).then(|| records.join(" "));
            let position = Some(output.position(old.next));
            changes.extend(entries_of(
                name,
                position,
                settled,
                Some(old.ending.as_str()),
            ));
            changes.extend(entries_of(&old.name, None, None, None));
        }
    }
    changes
}

/// The ending for the ids of a new section. A renamed one may still use this name. A restored ledger chooses the same again.
fn free_ending(name: &str, positions: &[Position]) -> String {
    let (mut ending, mut number) = (name.to_owned(), 1_u64);
    while positions.iter().any(|known| known.ending == ending) {
        number += 1;
        ending = format!("{name}~{number}");
    }
    ending
}

/// An event that a section has not published.
pub(super) struct Unpublished {
    record: u64,
    pub(super) flow: FlowId,
    topic: Topic,
}

/// Looks at the records before `until`.
fn behind(
    ledger: &dyn Ledger,
    positions: &[Position],
    until: u64,
) -> Result<Vec<Unpublished>, LedgerError> {
    let mut found = Vec::new();
    let first = positions.iter().map(|position| position.next).min();
    let mut next = first.unwrap_or(until);
    while next < until {
        let entries = ledger.read(next, 256)?;
        for entry in entries.iter().filter(|entry| entry.index < until) {
            let topic = positions.iter().find_map(|position| position.awaits(entry));
            if let Some((topic, flow)) = topic.zip(entry.envelope.flow) {
                let record = entry.index;
                found.push(Unpublished {
                    record,
                    flow,
                    topic,
                });
            }
        }
        next = entries.last().map_or(until, |last| last.index + 1);
    }
    Ok(found)
}

/// The events before `until` that a section or a shared ledger has not published. `current` has the records with current entries of the memory.
pub(super) fn unpublished(
    ledger: &Arc<dyn Ledger>,
    current: &BTreeSet<u64>,
    until: u64,
) -> Result<Vec<Unpublished>, LedgerError> {
    let (prefix, mut values) = (NatsOutput::position_key(""), BTreeMap::new());
    ledger.each_at(&Vec::from_iter(current.iter().copied()), |entry| {
        if let Some(body) = entry.body.as_deref().and_then(MemoryBody::decode)
            && body.key.starts_with(&prefix)
            && let Some(value) = body.value
        {
            values.insert(body.key, value);
        }
    })?;
    let mut positions = Position::all(&values);
    positions.retain(|position| !position.is_removed);
    positions.extend(Position::of_ledger(&**ledger, until)?);
    behind(&**ledger, &positions, until)
}

impl Host {
    async fn output_positions(&self) -> Result<Vec<Position>, HostError> {
        if !self.memory().is_used().await? {
            return Ok(Vec::new());
        }
        let prefix = NatsOutput::position_key("");
        let entries = self.memory().entries().await?;
        let found = entries.scan(&prefix, "", usize::MAX, usize::MAX)?;
        let values = found.into_iter().map(|entry| (entry.key, entry.value));
        Ok(Position::all(&values.collect()))
    }

    async fn events_behind(&self, positions: Vec<Position>) -> Result<Vec<Unpublished>, HostError> {
        let end = *self.ledger().ordered().borrow();
        let find = move |ledger: &Arc<dyn Ledger>| behind(&**ledger, &positions, end);
        self.reading(find).await
    }

    /// The events that a section or a shared ledger has not published.
    pub(super) async fn unpublished(&self) -> Result<Vec<Unpublished>, HostError> {
        let mut positions = self.output_positions().await?;
        positions.retain(|position| !position.is_removed);
        let end = *self.ledger().ordered().borrow();
        let ask = move |ledger: &Arc<dyn Ledger>| Position::of_ledger(&**ledger, end);
        positions.extend(self.reading(ask).await?);
        match positions.is_empty() {
            true => Ok(Vec::new()),
            false => self.events_behind(positions).await,
        }
    }

    /// Lets each new section begin at the next record. No event of its agents is recorded before that. A section with a new topic does
    /// the same, unless it has not yet published all events of its old one. A removed section keeps its position, but no events.
    /// A renamed section continues.
    pub(super) async fn begin_outputs(&self, manifest: &Manifest) -> Result<(), HostError> {
        if self.script.is_some() {
            return Ok(());
        }
        let (outputs, mut positions) = (&manifest.nats.outputs, self.output_positions().await?);
        let renamed = renamings(&positions, manifest);
        if !renamed.is_empty() {
            self.write_together(renamed).await?;
            positions = self.output_positions().await?;
        }
        for (name, output) in outputs {
            let end = *self.ledger().ordered().borrow();
            let known = positions.iter().find(|known| known.name == *name).cloned();
            let next = match known {
                Some(known) if known.topics == output.topic => continue,
                Some(known) => {
                    // The removal has reported its events.
                    let is_reported = known.is_removed;
                    let waiting = self.events_behind(vec![known]).await?;
                    let is_left =
                        |event: &&Unpublished| !is_reported && !output.topic.matches(&event.topic);
                    let left =
                        Vec::from_iter(waiting.iter().filter(is_left).map(|event| event.record));
                    self.report_left(name, ("has another topic", ""), &left)
                        .await?;
                    waiting.first().map_or(end, |event| event.record)
                }
                None => {
                    let (position, ending) = (output.position(end), free_ending(name, &positions));
                    let entries = entries_of(name, Some(position), None, Some(ending.as_str()));
                    self.write_together(entries).await?;
                    continue;
                }
            };
            let key = NatsOutput::position_key(name);
            self.write_memory(key, Some(output.position(next)), None, "host")
                .await?;
        }
        for known in positions {
            let (name, is_removed) = (known.name.clone(), !outputs.contains_key(&known.name));
            if is_removed == known.is_removed {
                continue;
            }
            if is_removed {
                let waiting = self.events_behind(vec![known]).await?;
                let left = Vec::from_iter(waiting.iter().map(|event| event.record));
                let unless = ", unless you add it again before they are erased";
                self.report_left(&name, ("is removed", unless), &left)
                    .await?;
            }
            let (key, mark) = (NatsOutput::removed_key(&name), "true".to_owned());
            self.write_memory(key, is_removed.then_some(mark), None, "host")
                .await?;
        }
        Ok(())
    }

    /// Keeps a dead letter with the number of these records, whose events the section `name` will not publish.
    async fn report_left(
        &self,
        name: &str,
        (change, unless): (&str, &str),
        left: &[u64],
    ) -> Result<(), HostError> {
        let (Some(first), Some(last)) = (left.first(), left.last()) else {
            return Ok(());
        };
        // The section may still be sending some of them.
        let why = format!(
            "[nats.out.{name}] {change}, so up to {} of its events stay unpublished, from record {first} to {last}{unless}",
            left.len()
        );
        let data = json!({ "section": name, "events": left.len(), "first": first, "last": last });
        let end = *self.ledger().ordered().borrow();
        let letter = Submission {
            submitter: format!("{NATS_SECTION}{name}"),
            id: format!("left-{end}"),
            topic: "unpublished".to_owned(),
            content: EventContent::json(data.to_string()),
        };
        Box::pin(self.keep_message(letter, &why)).await?;
        tracing::warn!("{why}; `manes dead` lists this loss");
        Ok(())
    }
}
