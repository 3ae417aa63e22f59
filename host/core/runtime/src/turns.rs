//! The turns of a thread, from the first events of its flows. Edits make them a tree, of which one line counts.

use manes_engine::content::event::{Event, EventContent};
use manes_engine::content::pictures::Picture;
use manes_engine::content::turn::{self, FILES, TurnMark};
use manes_engine::recorded::bodies::MemoryBody;
use manes_format::ids::{FlowId, ThreadId};
use manes_format::record::RecordKind;
use manes_ledger::records::Records;
use manes_ledger::{Entry, LedgerError, RecordQuery, Tag};
use manes_policy::marks::INSTRUCTIONS;

/// The number of the newest turns that transcripts and edits reach.
pub const TURNS_MAX: usize = 1000;
/// The size of the newest attachments of a thread that a turn gets, in Base64.
const FILES_BYTES_MAX: usize = 28 << 20;
/// The entry of a thread with the flow that was rolled back last. Its record belongs to that flow.
pub(crate) const ROLLED_BACK: &str = "/.rolled-back";

/// The beginning of a flow.
#[derive(Debug, Clone)]
pub struct Turn {
    /// The position of its event.
    pub position: u64,
    /// The event, without its attachments.
    pub event: Event,
    /// `None` unless it is the message of a chat.
    pub mark: Option<TurnMark>,
    pub has_files: bool,
}

/// A reader without the key gets stand-ins for the credentials.
pub(crate) fn event_in(entry: &Entry) -> Option<Event> {
    let body = entry.clear_body().or_else(|| entry.body.clone())?;
    Event::from_record(&entry.envelope, &body)
}

/// A result as a text for people.
pub(crate) fn result_text(result: &Entry) -> Option<String> {
    let EventContent {
        content_type, data, ..
    } = event_in(result)?.content;
    let data = std::str::from_utf8(data.as_bytes()).ok()?;
    let unquoted = serde_json::from_str(data)
        .ok()
        .filter(|_| content_type.contains("json"));
    Some(unquoted.unwrap_or_else(|| data.to_owned()))
}

impl Turn {
    /// `None` if the event was erased.
    #[must_use]
    pub fn of(root: &Entry) -> Option<Self> {
        let mut event = event_in(root)?;
        Some(Self {
            position: root.index,
            has_files: event.content.extensions.remove(FILES).is_some(),
            mark: TurnMark::of(&event.content.extensions).filter(|_| event.hops == 0),
            event,
        })
    }

    /// The turn with which a flow begins.
    ///
    /// # Errors
    /// The ledger cannot be read.
    pub fn of_flow(records: &impl Records, flow: FlowId) -> Result<Option<Self>, LedgerError> {
        let Some(first) = records
            .positions(&RecordQuery::Flow(flow))?
            .first()
            .copied()
        else {
            return Ok(None);
        };
        Ok(records.window(first, 1)?.first().and_then(Self::of))
    }

    /// The message as its agent gets it. A JSON string loses its quotes.
    #[must_use]
    pub fn text(&self) -> String {
        let data = self.event.content.data.to_text();
        serde_json::from_str(&data).unwrap_or(data)
    }

    /// The user's own text, without the references to attachments.
    #[must_use]
    pub fn question(&self) -> String {
        let (mut text, bytes) = (
            self.text(),
            self.mark.as_ref().and_then(|mark| mark.text_bytes),
        );
        text.truncate(text.floor_char_boundary(bytes.unwrap_or(usize::MAX)));
        text
    }

    /// True if this client has sent it in a chat protocol.
    pub(crate) fn is_message_of(&self, sender: &str) -> bool {
        self.mark.is_some() && self.event.source == sender
    }

    /// The turns that it has brought back after a removal. They stand right before it.
    #[must_use]
    pub fn retold(&self) -> &[u64] {
        let branch = self.mark.as_ref().and_then(|mark| mark.branch.as_ref());
        branch.map_or(&[], |branch| &branch.retold)
    }

    /// The parts of the request that its client can read back.
    #[must_use]
    pub fn echo(&self) -> serde_json::Map<String, serde_json::Value> {
        let text = self.mark.as_ref().and_then(|mark| mark.echo.as_ref());
        text.and_then(|text| serde_json::from_str(text).ok())
            .unwrap_or_default()
    }

    /// One step of a walk from the newest turn to the oldest. `up_to` is the newest position that can still count.
    pub fn counts(&self, up_to: &mut Option<u64>) -> bool {
        let counts = Some(self.position) <= *up_to;
        if counts && let Some(branch) = self.mark.as_ref().and_then(|mark| mark.branch.as_ref()) {
            *up_to = branch.after;
        }
        counts
    }

    /// The turns whose attachments this one gets, the newest first.
    pub(crate) fn turns_with_files(&self) -> impl Iterator<Item = u64> {
        let earlier = self.mark.iter().flat_map(|mark| &mark.files);
        self.has_files
            .then_some(self.position)
            .into_iter()
            .chain(earlier.copied())
    }

    /// Its own attachments, and the recent ones of its thread. `read` returns the record at a position.
    ///
    /// # Errors
    /// The ledger cannot be read.
    pub fn files(
        &self,
        read: impl Fn(u64) -> Result<Vec<Entry>, LedgerError>,
    ) -> Result<Vec<Picture>, LedgerError> {
        let (mut files, mut bytes) = (Vec::new(), 0);
        for position in self.turns_with_files() {
            let event = read(position)?
                .first()
                .and_then(event_in)
                .filter(|event| event.thread == self.event.thread);
            let Some(Event { content, .. }) = event else {
                continue;
            };
            let mut attached = turn::files(&content.extensions);
            if position != self.position
                && let Ok(text) = serde_json::from_str::<String>(&content.data.to_text())
                && let Some((_, reference)) = text.rsplit_once(INSTRUCTIONS)
                && let Some(place) = attached
                    .iter()
                    .rposition(|file| file.reference() == reference)
            {
                attached.remove(place);
            }
            for file in attached {
                // The turn's own files always have room.
                let reading = file.reading.as_ref().filter(|_| position != self.position);
                bytes += file.data.len() + reading.map_or(0, |reading| reading.text.len());
                if bytes > FILES_BYTES_MAX {
                    return Ok(files);
                }
                files.push(file);
            }
        }
        Ok(files)
    }
}

/// The `last` turns of a thread in their order, without forks and erased ones.
///
/// # Errors
/// The ledger cannot be read.
pub fn turns(
    records: &impl Records,
    thread: ThreadId,
    last: usize,
) -> Result<Vec<Turn>, LedgerError> {
    let positions = records.positions(&RecordQuery::Tagged(Tag::Thread(thread)))?;
    let mut turns = Vec::new();
    // One at a time, because attachments are large.
    for position in positions.iter().skip(positions.len().saturating_sub(last)) {
        let turn = records.window(*position, 1)?.first().and_then(Turn::of);
        turns.extend(turn.filter(|turn| turn.event.original.is_none()));
    }
    Ok(turns)
}

/// The turns on whose states the one at a position builds, the newest first.
pub fn line(turns: &[Turn], mut position: Option<u64>) -> impl Iterator<Item = &Turn> {
    turns
        .iter()
        .rev()
        .filter(move |turn| turn.counts(&mut position))
}

/// The turns that agents know at a position, the newest first: its [`line()`], and those that were retold in it.
pub fn conversation(turns: &[Turn], position: Option<u64>) -> impl Iterator<Item = &Turn> {
    line(turns, position)
        .flat_map(|turn| std::iter::once(turn).chain(at(turns, turn.retold()).rev()))
}

/// The turns at these positions.
pub(crate) fn at<'a>(
    turns: &'a [Turn],
    positions: &'a [u64],
) -> impl DoubleEndedIterator<Item = &'a Turn> {
    positions.iter().filter_map(|position| {
        turns.get(
            turns
                .binary_search_by_key(position, |turn| turn.position)
                .ok()?,
        )
    })
}

/// The turn that another one follows.
#[must_use]
pub fn parent(turns: &[Turn], turn: &Turn) -> Option<u64> {
    line(turns, Some(turn.position))
        .nth(1)
        .map(|parent| parent.position)
}

/// True if these records say that the client has rolled a flow back. Only the host's own records count.
///
/// A turn can outlive its mark, if the host crashes before it cancels the turn. What an agent then stores in the thread voids the mark.
#[must_use]
pub fn is_rolled_back<'a>(flow: FlowId, records: impl IntoIterator<Item = &'a Entry>) -> bool {
    let body = |record: &Entry| MemoryBody::decode(record.body.as_deref()?);
    let (of_host, of_agents): (Vec<&Entry>, Vec<&Entry>) = records
        .into_iter()
        .filter(|record| {
            record.envelope.kind() == RecordKind::Memory && record.envelope.flow == Some(flow)
        })
        .partition(|record| record.envelope.activation.is_none());
    of_host
        .into_iter()
        .filter_map(|record| Some((record.index, body(record)?)))
        .rfind(|(_, mark)| mark.key.ends_with(ROLLED_BACK))
        .is_some_and(|(position, mark)| {
            let later = of_agents
                .into_iter()
                .filter(|record| record.index > position);
            mark.value == Some(flow.to_string())
                && !later
                    .filter_map(body)
                    .any(|stored| stored.key.starts_with("threads/"))
        })
}

/// Removes the turns that were rolled back.
///
/// # Errors
/// The ledger cannot be read.
pub fn remaining(records: &impl Records, turns: Vec<Turn>) -> Result<Vec<Turn>, LedgerError> {
    let mut remaining = Vec::new();
    for turn in turns {
        let (flow, mut changes) = (turn.event.flow, Vec::new());
        records.each_at(&records.positions(&RecordQuery::Flow(flow))?, |entry| {
            changes.extend((entry.envelope.kind() == RecordKind::Memory).then_some(entry));
        })?;
        remaining.extend((!is_rolled_back(flow, &changes)).then_some(turn));
    }
    Ok(remaining)
}
