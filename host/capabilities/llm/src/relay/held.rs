//! An answer whose calls the program has not got yet.
//!
//! Calls never leave in a piece, so a program can read the text while it arrives. If its request says that they will be judged,
//! the last events are followed by a comment with the whole document. The judge writes these events anew from it.

use super::document::{CHAT_TEXTS, MESSAGE};
use super::events::Events;
use super::verdicts::{Layout, exact};
use super::{GuestFormat, at, items, set};
use crate::formats::text;
use manes_engine::content::json_text::protected;
use manes_policy::classifier::JUDGED_FIELD;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

/// Begins that comment. JSON has no line breaks, so nothing else looks like it.
const MARK: &str = "\n: manes ";

/// How a streamed answer arrives whose calls will be judged.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum StreamMode {
    /// Its text comes in pieces.
    Pieces,
    Whole,
}

impl StreamMode {
    /// The body of a request that asks for this mode.
    #[must_use]
    pub fn ask_in(self, body: &str) -> String {
        body.replacen('{', &format!("{{\"{JUDGED_FIELD}\":{},", json!(self)), 1)
    }
}

/// True for the end of a streamed answer that has to pass the judge.
#[must_use]
pub fn has_mark(text: &str) -> bool {
    text.contains(MARK)
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Held {
    pub(super) document: Json,
    /// What the events have said that cannot be taken back.
    pub(super) begun: Option<Events>,
    /// The number of bytes of the later events, which lie before the comment.
    later: usize,
}

impl Held {
    /// Appends the comment to the events of a whole answer.
    pub(super) fn announce(events: String, document: Json, begun: Option<Events>) -> String {
        let later = events.len() - begun.as_ref().map_or(0, |begun| begun.written.len());
        let held = Self {
            document,
            begun,
            later,
        };
        let events = events.strip_suffix('\n').unwrap_or(&events);
        format!("{events}{MARK}{}\n\n", exact(&json!(held)))
    }

    /// Reads a document, or the end of a streamed answer. Also returns the events that it has not delivered, but has begun.
    pub(super) fn read(answer: &str) -> serde_json::Result<(&str, Self)> {
        let Some((events, comment)) = answer.rsplit_once(MARK) else {
            let document = serde_json::from_str(&protected(answer))?;
            let (begun, later) = (None, 0);
            return Ok((
                "",
                Self {
                    document,
                    begun,
                    later,
                },
            ));
        };
        let held: Self = serde_json::from_str(&protected(comment))?;
        let end = (events.len() + 1).saturating_sub(held.later);
        Ok((answer.get(..end).unwrap_or_default(), held))
    }

    /// Makes this answer the continuation of an earlier one whose calls were all refused, but whose text the program has read.
    pub(super) fn continue_from(&mut self, format: GuestFormat, earlier: Self) {
        self.begun = earlier.begun;
        if format == GuestFormat::Chat {
            let (first, mut message) = (
                at(&earlier.document, MESSAGE),
                at(&self.document, MESSAGE).clone(),
            );
            for path in CHAT_TEXTS.map(|field| format!("/{field}")) {
                let parts = [text(first, &path), text(&message, &path)];
                let parts = Vec::from_iter(parts.into_iter().filter(|part| !part.is_empty()));
                if !parts.is_empty() {
                    let joined = parts.join("\n\n");
                    set(&mut message, &path, joined.into());
                }
            }
            self.replace(MESSAGE, message);
            return self.replace("/id", at(&earlier.document, "/id").clone());
        }
        let layout = Layout::of(format, &self.document);
        let first = items(at(&earlier.document, layout.items)).iter();
        let all = first.chain(items(at(&self.document, layout.items)));
        self.replace(layout.items, all.cloned().collect());
    }

    fn replace(&mut self, path: &str, value: Json) {
        if let Some(place) = self.document.pointer_mut(path) {
            *place = value;
        }
    }

    /// The rest of the body for a program that has sent this request.
    pub(super) fn rest(self, format: GuestFormat, request: &Json) -> String {
        if *at(request, "/stream") != true {
            return exact(&self.document);
        }
        let mut events = self.begun.unwrap_or_default();
        let wants_usage = *at(request, "/stream_options/include_usage") == true;
        events.add(format, &self.document, true, wants_usage);
        events.written
    }
}
