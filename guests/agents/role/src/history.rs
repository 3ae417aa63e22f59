//! The earlier turns of a role: from the memory of a thread, or from a chat client that sends them along.

use crate::room;
use crate::turn::Turn;
use manes_sdk::memory;
use manes_sdk::prelude::*;

/// The host's words in `manesunfinished` for a message that a model has refused, and after one that it has cut.
const WITHHELD: &str = "[This message is left out";
const CLIPPED: &str = "… (shortened)";

/// An earlier message that came with the event.
#[derive(serde::Deserialize)]
struct Message {
    role: String,
    content: String,
}

/// The turns that have failed or were cancelled since the last answer. The host's note about their writes is their answer.
fn unfinished(event: &Event) -> Result<Vec<Turn>, Failure> {
    let text = event.extension("manesunfinished").unwrap_or("[]");
    let messages: Vec<Message> = serde_json::from_str(text)
        .map_err(|_| reject("the attribute manesunfinished must be a JSON list of messages"))?;
    let turns = messages.windows(2).filter_map(|pair| match pair {
        [question, note] if question.role == "user" && note.role == "assistant" => {
            Some(Turn::new(&question.content, &note.content))
        }
        _ => None,
    });
    Ok(turns.collect())
}

/// The turns that came with the event, except the `unfinished` ones. Instructions of the client are left out, because the prompt of
/// a role stands in the manifest.
fn sent_along(event: &Event, unfinished: &[Turn]) -> Result<Vec<Turn>, Failure> {
    let text = event.extension("maneshistory").unwrap_or("[]");
    let mut messages: Vec<Message> = serde_json::from_str(text).map_err(|_| {
        reject("the attribute maneshistory must be a JSON list of messages whose `role` and `content` are texts")
    })?;
    messages.retain(|message| {
        matches!(&*message.role, "user" | "assistant") && !message.content.trim().is_empty()
    });
    for Turn { question, .. } in unfinished.iter().rev() {
        let begin = question.split(CLIPPED).next().unwrap_or_default();
        messages.pop_if(|last| {
            last.role == "user"
                && (last.content.starts_with(begin) || question.starts_with(WITHHELD))
        });
    }
    // People often write several messages before the answer.
    messages.dedup_by(|next, first| {
        let continues = next.role == first.role;
        if continues {
            first.content.extend(["\n\n", &next.content]);
        }
        continues
    });
    let mut turns: Vec<Turn> = Vec::new();
    for Message { role, content } in messages {
        match turns.last_mut() {
            _ if role == "user" => turns.push(Turn::new(&content, "")),
            Some(turn) => turn.answer = content,
            None => turns.push(Turn::new("", &content)),
        }
    }
    Ok(turns)
}

/// The turns in the memory of a thread.
struct Stored {
    prefix: String,
    /// The keys and their turns, in their order.
    entries: Vec<(String, Turn)>,
}

impl Stored {
    /// `None` outside of a thread.
    fn of(event: &Event) -> Result<Option<Self>, Failure> {
        let Some(name) = event.thread().and_then(|_| context::config("name")) else {
            return Ok(None);
        };
        let prefix = format!("thread/roles/{name}/");
        let mut entries = Vec::new();
        for entry in memory::scan(&prefix)? {
            let turn = entry.json().map_err(|_| {
                let key = &entry.key;
                reject(format!("{key} is not a turn of the conversation; correct it or remove it with `manes memory`"))
            })?;
            entries.push((entry.key, turn));
        }
        Ok(Some(Self { prefix, entries }))
    }

    /// The numbers of the turns, from 1. The clock cannot tell the order, because it may stand still or go back.
    fn numbers(&self) -> impl Iterator<Item = usize> {
        self.entries.iter().filter_map(|(key, _)| {
            key.strip_prefix(&self.prefix)?
                .split('-')
                .next()?
                .parse()
                .ok()
        })
    }

    /// Writes what has changed. `turns` follow after those that were `removed`.
    fn replace(&self, removed: usize, turns: &[Turn]) -> Result<(), memory::Error> {
        let last = self.numbers().max().unwrap_or_default();
        for (turn, place) in turns.iter().zip(removed..) {
            match self.entries.get(place) {
                Some((_, known)) if known == turn => {}
                Some((key, _)) => memory::put(key, turn, None).map(drop)?,
                None => {
                    let number = last.saturating_add(place - self.entries.len() + 1);
                    memory::append(&format!("{}{number:08}-", self.prefix), turn)?;
                }
            }
        }
        self.entries
            .iter()
            .take(removed)
            .try_for_each(|(key, _)| memory::remove(key, None))
    }
}

/// What came before an event.
#[derive(Default)]
pub(crate) struct History {
    /// The turns that fit, and then the unfinished ones, whose notes stay whole.
    pub(crate) turns: Vec<Turn>,
    /// The number of older turns that were read and do not fit.
    removed: usize,
    /// The size that the manifest allows.
    room: usize,
    /// The manifest's `history_steps`.
    in_steps: bool,
    stored: Option<Stored>,
}

impl History {
    pub(crate) fn of(event: &Event) -> Result<Self, Failure> {
        let unfinished = unfinished(event)?;
        let is_chat = event.thread().or(event.extension("maneshistory")).is_some();
        // One setting holds both, because a further call would differ from the records of earlier versions.
        let setting = is_chat
            .then(|| context::config("history"))
            .flatten()
            .unwrap_or_default();
        let stepped = setting.strip_suffix(" in steps");
        let in_steps = stepped.is_some();
        let Ok(room) = stepped.unwrap_or(&setting).parse() else {
            return Ok(Self {
                turns: unfinished,
                ..Self::default()
            });
        };
        let stored = Stored::of(event)?;
        let entries = stored.iter().flat_map(|stored| &stored.entries);
        let mut turns: Vec<Turn> = entries.map(|(_, turn)| turn.clone()).collect();
        let mut removed = 0;
        if turns.is_empty() {
            turns = sent_along(event, &unfinished)?;
            if in_steps {
                removed = room::anchor(&turns, room);
                turns.drain(..removed);
            }
        }
        removed += room::fit(&mut turns, room, in_steps);
        // Such a turn may have failed because its message was too long.
        turns.extend(unfinished.into_iter().map(|turn| Turn {
            question: room::shortened(&turn.question, room / 4),
            ..turn
        }));
        Ok(Self {
            turns,
            removed,
            room,
            in_steps,
            stored,
        })
    }

    /// True if whole turns or calls are missing.
    pub(crate) fn has_losses(&self) -> bool {
        let first = self.stored.iter().flat_map(Stored::numbers).next();
        self.removed > 0 || first > Some(1) || self.turns.iter().any(|turn| turn.lacks_calls)
    }

    /// Adds a turn to the thread, if there is one. The user gets the answer even if this fails.
    pub(crate) fn add(mut self, mut turn: Turn) {
        let Some(stored) = self.stored else { return };
        if !self.in_steps {
            // Only a cache gains from the model's ids and groups, and some servers refuse them.
            for call in &mut turn.calls {
                (call.id, call.is_parallel) = (String::new(), false);
            }
        }
        self.turns.push(turn);
        self.removed += room::fit(&mut self.turns, self.room, self.in_steps);
        if let Err(error) = stored.replace(self.removed, &self.turns) {
            log::warn!("this turn is missing in the history of its thread: {error:?}");
        }
    }
}
