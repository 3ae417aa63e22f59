//! The earlier turns of a role: from the memory of a thread, or from a chat client that sends them along.

use crate::recall::Episode;
use manes_sdk::memory::{self, Entry};
use manes_sdk::prelude::*;

/// The least size with which a turn counts, for the tokens around its two messages.
const TURN_BYTES_MIN: usize = 256;

/// An earlier message that a chat client has sent along.
#[derive(serde::Deserialize)]
struct Message {
    role: String,
    content: String,
}

/// The newest turns that came with the event, as many as the manifest allows. Instructions of the client are left out, because
/// the prompt of a role stands in the manifest.
pub(crate) fn sent_along(event: &Event) -> Option<Vec<Episode>> {
    let mut messages: Vec<Message> = serde_json::from_str(event.extension("maneshistory")?).ok()?;
    let mut room: usize = context::config("history")?.parse().ok()?;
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
        let bytes_max = context::config("history")?.parse().ok()?;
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

    /// Adds a turn, and removes those that no longer fit. The user gets the answer even if this fails.
    pub(crate) fn add(&self, question: &str, answer: &str) {
        let turn = Episode::shortened(question, answer, self.bytes_max / 4);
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
        let mut old = self
            .entries
            .iter()
            .take(self.surplus(turn.question.len() + turn.answer.len()));
        let added = memory::append(&format!("{}{next:08}-", self.prefix), &turn);
        if let Err(error) =
            added.and_then(|_| old.try_for_each(|entry| memory::remove(&entry.key, None)))
        {
            log::warn!("this turn is missing in the history of its thread: {error:?}");
        }
    }
}
