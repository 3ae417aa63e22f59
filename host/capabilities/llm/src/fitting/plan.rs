//! Decides what becomes of each text and file in a conversation, whatever its format is.
//!
//! A part may keep `level / (age + 1)` bytes, and the level is the highest one at which all parts fit. The instructions and the user's
//! last message stay whole, because an answer to a part of them would look like one to all.
//!
//! Ages change with each answer, and a provider's cache is lost from the first change on. So a long thread is shortened in steps:
//! its newest turns stay whole in one half of the room, and the older ones keep their form until that half is full.

use super::Fitting;
use crate::files::missing;
use crate::types::{Attachment, FileContent, Request};
use manes_engine::content::pictures::references;
use manes_policy::marks::INSTRUCTIONS;
use std::borrow::Cow;
use std::collections::{BTreeMap, HashSet};
use std::fmt::Write as _;

/// A text of this size is not shortened.
const TEXT_BYTES_MIN: usize = 400;
/// The part of a shortened text that its note takes.
const NOTE_BYTES: usize = 100;
/// The tokens around a text.
const FRAME_BYTES: usize = 16;

const FULL: &str = "the context is full";
const REFUSED: &str = "the server of the model has refused it";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Speaker {
    System,
    User,
    Model,
    Tool,
}

/// A text in a conversation. Each message of the model or of a tool has at least one, which may be empty.
#[derive(Debug)]
pub(crate) struct Passage<'a> {
    /// The place of its message.
    pub(crate) message: usize,
    pub(crate) speaker: Speaker,
    pub(crate) text: Cow<'a, str>,
}

/// The new text of a passage, and the files after it.
#[derive(Debug, Clone, Default)]
pub(crate) struct Change<'a> {
    pub(crate) text: String,
    pub(crate) files: Vec<&'a Attachment>,
}

#[derive(Debug, Default)]
pub(crate) struct Plan<'a> {
    /// The messages before this one are left out, except for instructions.
    pub(crate) first_message: usize,
    /// One for each passage.
    pub(crate) changes: Vec<Option<Change<'a>>>,
    /// The size of what stays, and of what has no room.
    pub(super) bytes: usize,
    pub(super) lost_bytes: usize,
    /// The reason for each file that the model does not get.
    pub(super) lost_files: BTreeMap<&'a str, &'static str>,
}

/// The text of a passage, or a file that it is the first to name.
struct Part<'a> {
    passage: usize,
    file: Option<(&'a str, &'a FileContent)>,
    bytes: usize,
    /// `None` if it stays whole.
    age: Option<usize>,
}

impl Part<'_> {
    fn bytes_at(&self, level: usize) -> usize {
        let most = self.age.map_or(usize::MAX, |age| level / (age + 1));
        match self.file {
            Some((_, FileContent::Binary(_))) if self.bytes > most => 0,
            _ => self.bytes.min(most.max(TEXT_BYTES_MIN)),
        }
    }
}

fn bytes_at<'a>(parts: impl IntoIterator<Item = &'a Part<'a>>, level: usize) -> usize {
    parts
        .into_iter()
        .map(|part| FRAME_BYTES + part.bytes_at(level))
        .sum()
}

/// The highest level at which the parts fit.
fn level_within(parts: &[Part<'_>], room: usize) -> usize {
    let bits = (0..usize::BITS).rev().map(|bit| 1 << bit);
    bits.fold(0, |level, bit| {
        if bytes_at(parts, level | bit) <= room {
            level | bit
        } else {
            level
        }
    })
}

/// The size of the parts that stay whole.
fn fixed_bytes(parts: &[Part<'_>]) -> usize {
    bytes_at(parts.iter().filter(|part| part.age.is_none()), 0)
}

pub(super) fn instruction_bytes(passages: &[Passage<'_>]) -> usize {
    let instructions = passages
        .iter()
        .filter(|passage| passage.speaker == Speaker::System);
    instructions
        .map(|passage| FRAME_BYTES + passage.text.len())
        .sum()
}

impl Fitting {
    /// The plan for `passages`, which are those of `request` in any format.
    pub(crate) fn plan<'a>(&self, request: &'a Request, passages: &[Passage<'_>]) -> Plan<'a> {
        let room = self.room.unwrap_or(usize::MAX);
        let all = self.parts(request, passages, 0);
        let whole = bytes_at(&all, usize::MAX);
        let (start, level, parts) = if whole <= room || !self.shortens_texts {
            (Start::default(), level_within(&all, room), all)
        } else if let Some(stepped) = self.in_steps(request, passages, &all, room) {
            stepped
        } else {
            let start = oldest_turn(passages, room.saturating_sub(fixed_bytes(&all)) / 2);
            let parts = self.parts(request, passages, start.passage);
            (start, level_within(&parts, room), parts)
        };
        let bytes = bytes_at(&parts, level);
        let mut plan = Plan {
            first_message: start.message,
            changes: vec![None; passages.len()],
            bytes,
            lost_bytes: whole - bytes,
            ..Plan::default()
        };
        for part in &parts {
            plan.add(passages, part, part.bytes_at(level));
        }
        if start.passage > 0
            && let Some(change) = plan.change(passages, start.passage)
        {
            change.text = format!(
                "[Earlier messages are left out, because {FULL}.]\n\n{}",
                change.text
            );
        }
        plan
    }

    /// The first turn, the level and the parts as they were at the last step. `None` if the current turn needs more room.
    fn in_steps<'a>(
        &self,
        request: &'a Request,
        passages: &[Passage<'_>],
        all: &[Part<'_>],
        room: usize,
    ) -> Option<(Start, usize, Vec<Part<'a>>)> {
        let half = room.saturating_sub(instruction_bytes(passages)) / 2;
        let step = last_step(passages, all, half);
        let start = oldest_turn(passages.get(..=step)?, half / 4 * 3);
        let newer = passages.get(step..)?;
        let [questions, answers] = [Speaker::User, Speaker::Model].map(|speaker| {
            newer
                .iter()
                .filter(|passage| passage.speaker == speaker)
                .count()
        });
        let mut parts = self.parts(request, passages, start.passage);
        for part in &mut parts {
            // A file to which the newer turns refer stays whole like them.
            let since = if part.file.is_some() {
                questions
            } else {
                answers
            };
            part.age = part
                .age
                .filter(|_| part.passage < step)
                .and_then(|age| age.checked_sub(since));
        }
        let level = level_within(&parts, fixed_bytes(&parts) + half);
        (bytes_at(&parts, level) <= room).then_some((start, level, parts))
    }

    /// The instructions, and all parts from the passage `first` on. A file stays at its first reference, where caches have it.
    fn parts<'a>(
        &self,
        request: &'a Request,
        passages: &[Passage<'_>],
        first: usize,
    ) -> Vec<Part<'a>> {
        let last_turn = turns(passages).last().map_or(0, |start| start.passage);
        let mut age = passages
            .iter()
            .skip(first)
            .filter(|passage| passage.speaker == Speaker::Model)
            .count();
        let (mut parts, mut seen) = (Vec::new(), HashSet::new());
        for (passage, Passage { speaker, text, .. }) in passages.iter().enumerate() {
            let is_fixed = match speaker {
                Speaker::System => true,
                _ if passage < first => continue,
                _ => !self.shortens_texts || (*speaker == Speaker::User && passage >= last_turn),
            };
            age -= usize::from(*speaker == Speaker::Model);
            parts.push(Part {
                passage,
                file: None,
                bytes: text.len(),
                age: (!is_fixed).then_some(age),
            });
            let ids = references(text)
                .into_iter()
                .filter(|id| *speaker == Speaker::User && seen.insert(*id));
            for (id, file) in ids.filter_map(|id| request.files.get_key_value(id)) {
                let content = if self.is_refused(id) {
                    &FileContent::Missing(REFUSED)
                } else {
                    &file.content
                };
                parts.push(Part {
                    passage,
                    file: Some((id, content)),
                    bytes: content.bytes(),
                    age: Some(file.age),
                });
            }
        }
        parts
    }
}

impl<'a> Plan<'a> {
    fn change(&mut self, passages: &[Passage<'_>], place: usize) -> Option<&mut Change<'a>> {
        let text = &passages.get(place)?.text;
        Some(self.changes.get_mut(place)?.get_or_insert_with(|| Change {
            text: text.to_string(),
            files: Vec::new(),
        }))
    }

    /// Removes the references to a file with the instructions for earlier answers. Returns false for any other file.
    fn drop_instructions(&mut self, passages: &[Passage<'_>], id: &str) -> bool {
        let (line, mut is_found) = (format!("{INSTRUCTIONS}(a file, #{id})"), false);
        for (place, passage) in passages.iter().enumerate() {
            if passage.speaker == Speaker::User
                && passage.text.contains(&line)
                && let Some(change) = self.change(passages, place)
            {
                (change.text, is_found) = (change.text.replace(&line, ""), true);
            }
        }
        is_found
    }

    /// Adds a part that keeps `bytes`.
    fn add(&mut self, passages: &[Passage<'_>], part: &Part<'a>, bytes: usize) {
        if let Some((id, FileContent::Missing(_))) = part.file
            && self.drop_instructions(passages, id)
        {
            return;
        }
        let is_whole = bytes == part.bytes;
        if is_whole && part.file.is_none() {
            return;
        }
        let Some(Change { text, files }) = self.change(passages, part.passage) else {
            return;
        };
        match part.file {
            None => *text = shortened(text, bytes),
            Some((id, FileContent::Text(content))) => {
                let _ = write!(
                    text,
                    "\n\n<attachment id=\"{id}\">\n{}\n</attachment>",
                    shortened(content, bytes)
                );
            }
            Some((_, FileContent::Binary(file))) if is_whole => files.push(file),
            Some((id, content)) => {
                let why = if let FileContent::Missing(why) = content {
                    why
                } else {
                    FULL
                };
                *text += &missing(id, why);
                self.lost_files.insert(id, why);
            }
        }
    }
}

/// The beginning of a turn. A conversation can begin there, because no result after it has its call before it.
#[derive(Clone, Copy, Default)]
struct Start {
    passage: usize,
    message: usize,
}

fn turns(passages: &[Passage<'_>]) -> Vec<Start> {
    let (mut starts, mut answered) = (vec![Start::default()], None);
    for (
        passage,
        Passage {
            speaker, message, ..
        },
    ) in passages.iter().enumerate()
    {
        match speaker {
            Speaker::System => {}
            Speaker::Model | Speaker::Tool => answered = Some(message + 1),
            Speaker::User => starts.extend(
                answered
                    .take_if(|next| *next <= *message)
                    .map(|message| Start { passage, message }),
            ),
        }
    }
    starts
}

/// The first passage of the newest turns. Counted from the beginning, each turn that overfills `room` begins them anew.
fn last_step(passages: &[Passage<'_>], parts: &[Part<'_>], room: usize) -> usize {
    let is_said = |part: &&Part<'_>| {
        passages
            .get(part.passage)
            .is_some_and(|passage| passage.speaker != Speaker::System)
    };
    let mut parts = parts.iter().filter(is_said).peekable();
    let starts = turns(passages);
    let ends = starts
        .iter()
        .skip(1)
        .map(|next| next.passage)
        .chain([usize::MAX]);
    let (mut step, mut taken) = (0, 0);
    for (start, end) in starts.iter().zip(ends) {
        let turn = std::iter::from_fn(|| parts.next_if(|part| part.passage < end));
        let bytes = bytes_at(turn, usize::MAX);
        taken += bytes;
        if taken > room {
            (step, taken) = (start.passage, bytes);
        }
    }
    step
}

/// The first turn that stays, if those before the current one may take `room` in their shortest form.
fn oldest_turn(passages: &[Passage<'_>], mut room: usize) -> Start {
    let mut starts = turns(passages);
    let mut oldest = starts.pop().unwrap_or_default();
    while let Some(start) = starts.pop() {
        let turn = passages
            .get(start.passage..oldest.passage)
            .unwrap_or_default();
        let bytes = turn
            .iter()
            .map(|passage| FRAME_BYTES + passage.text.len().min(TEXT_BYTES_MIN));
        let Some(left) = room.checked_sub(bytes.sum()) else {
            break;
        };
        (room, oldest) = (left, start);
    }
    oldest
}

/// The beginning and the end of a long text.
fn shortened(text: &str, bytes: usize) -> String {
    if text.len() <= bytes {
        return text.to_owned();
    }
    let quarter = bytes.saturating_sub(NOTE_BYTES) / 4;
    let (begin, _) = text.split_at(text.floor_char_boundary(quarter * 3));
    let (_, end) = text.split_at(text.ceil_char_boundary(text.len() - quarter));
    let (all, lost) = (text.len(), text.len() - begin.len() - end.len());
    format!("{begin}\n[… {lost} of {all} bytes are left out here, because {FULL} …]\n{end}")
}
