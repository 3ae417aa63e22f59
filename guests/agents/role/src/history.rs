//! The earlier turns of a role: from the memory of a thread, or from a chat client that sends them along.

use crate::recall::{Episode, within};
use manes_sdk::memory::{self, Entry};
use manes_sdk::prelude::*;

/// The least size with which a turn counts, for the tokens around its two messages.
const TURN_BYTES_MIN: usize = 256;

/// An earlier message that came with the event.
#[derive(serde::Deserialize)]
struct Message {
    role: String,
    content: String,
}

/// The turns that have failed or were cancelled since the last answer. The host's note about their writes is their answer.
pub(crate) fn unfinished(event: &Event) -> Result<Vec<Episode>, Failure> {
    let text = event.extension("manesunfinished").unwrap_or("[]");
    let messages: Vec<Message> = serde_json::from_str(text)
        .map_err(|_| reject("the attribute manesunfinished must be a JSON list of messages"))?;
    let turns = messages.windows(2).filter_map(|pair| match pair {
        [question, note] if question.role == "user" && note.role == "assistant" => Some(Episode {
            // The turn may have failed because its message was empty or too long.
            question: match question.content.trim() {
                "" => "(no text)".to_owned(),
                _ => within(&question.content, bytes_max().unwrap_or(usize::MAX) / 4),
            },
            answer: note.content.clone(),
        }),
        _ => None,
    });
    Ok(turns.collect())
}

/// The size of the earlier turns that the manifest allows.
fn bytes_max() -> Option<usize> {
    context::config("history")?.parse().ok()
}

/// The newest turns that came with the event, as many as the manifest allows. Instructions of the client are left out, because
/// the prompt of a role stands in the manifest. So are the last messages without an answer, which [`unfinished`] has.
pub(crate) fn sent_along(event: &Event) -> Option<Vec<Episode>> {
    let mut messages: Vec<Message> = serde_json::from_str(event.extension("maneshistory")?).ok()?;
    let mut room = bytes_max()?;
    let text_bytes_max = room / 4;
    messages.retain(|message| {
        matches!(&*message.role, "user" | "assistant") && !message.content.trim().is_empty()
    });
    // People often write several messages before the answer.
    messages.dedup_by(|next, first| {
        let continues = next.role == first.role;
        if continues {
            first.content.extend(["\n\n", &next.content]);
        }
        continues
    });
    let turns = messages.windows(2).rev().filter_map(|pair| match pair {
        [question, answer] if question.role == "user" && answer.role == "assistant" => Some(
            Episode::shortened(&question.content, &answer.content, text_bytes_max),
        ),
        _ => None,
    });
    let fitting = turns.map_while(|turn| {
        room = room.checked_sub((turn.question.len() + turn.answer.len()).max(TURN_BYTES_MIN))?;
        Some(turn)
    });
    let mut turns: Vec<Episode> = fitting.collect();
    turns.reverse();
    Some(turns)
}

pub(crate) struct History {
    prefix: String,
    bytes_max: usize,
    /// The turns in their order.
    entries: Vec<Entry>,
}

impl History {
    /// Reads the turns. Returns `None` outside of a thread, or if the manifest keeps the role from remembering them.
    pub(crate) fn of(event: &Event) -> Option<Self> {
        event.thread()?;
        let bytes_max = bytes_max()?;
        let prefix = format!("thread/roles/{}/", context::config("name")?);
        let entries = memory::scan(&prefix).ok()?;
        Some(Self {
            prefix,
            bytes_max,
            entries,
        })
    }

    /// The number of the oldest turns that leave no room for `bytes` more.
    fn surplus(&self, mut bytes: usize) -> usize {
        let is_too_much = |entry: &Entry| {
            bytes += entry.value.len().max(TURN_BYTES_MIN);
            bytes > self.bytes_max
        };
        self.entries
            .iter()
            .rposition(is_too_much)
            .map_or(0, |last| last + 1)
    }

    pub(crate) fn turns(&self) -> Vec<Episode> {
        let turns = self
            .entries
            .iter()
            .skip(self.surplus(0))
            .filter_map(|entry| entry.json().ok());
        // Some providers refuse an empty message, which would end the thread for good.
        turns
            .filter(|turn: &Episode| {
                !turn.question.trim().is_empty() && !turn.answer.trim().is_empty()
            })
            .collect()
    }

    /// Adds turns, and removes those that no longer fit. The user gets the answer even if this fails.
    pub(crate) fn add(&self, turns: &[Episode]) {
        let turns: Vec<Episode> = turns
            .iter()
            .map(|turn| Episode::shortened(&turn.question, &turn.answer, self.bytes_max / 4))
            .collect();
        // The clock cannot tell the order, because it may stand still or go back.
        let number = |entry: &Entry| {
            entry
                .key
                .strip_prefix(&self.prefix)?
                .split('-')
                .next()?
                .parse::<u64>()
                .ok()
        };
        let next = self
            .entries
            .iter()
            .rev()
            .find_map(number)
            .unwrap_or_default()
            .saturating_add(1);
        let sizes = turns
            .iter()
            .map(|turn| turn.question.len() + turn.answer.len());
        let mut old = self.entries.iter().take(self.surplus(sizes.sum()));
        let added = turns.iter().zip(0..).try_for_each(|(turn, offset)| {
            let number = next.saturating_add(offset);
            memory::append(&format!("{}{number:08}-", self.prefix), turn).map(drop)
        });
        if let Err(error) =
            added.and_then(|()| old.try_for_each(|entry| memory::remove(&entry.key, None)))
        {
            log::warn!("this turn is missing in the history of its thread: {error:?}");
        }
    }
}
