//! What a program and its driver have said to each other, in the types of `process.wit`.

use manes_format::value::Value;
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Duration;

/// The kind of the last request, which brings the result of the turn.
pub(crate) const END: &str = "end";
pub(crate) const CANCEL: &str = "cancel";
/// The number of a message for which no process waits.
pub(crate) const UNASKED: u64 = 0;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Answer {
    pub(crate) id: u64,
    pub(crate) fields: String,
}

impl Answer {
    pub(crate) fn is_result(&self) -> bool {
        self.fields.starts_with(r#"{"result":"#)
    }

    /// The argument of `exchange`.
    pub(crate) fn all(args: &[Value]) -> impl Iterator<Item = Self> {
        items(args.first()).filter_map(|answer| {
            Some(Self {
                id: number(answer, "id")?,
                fields: answer.field("fields")?.as_str()?.to_owned(),
            })
        })
    }
}

/// A line of the program.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Message {
    pub(crate) kind: String,
    pub(crate) json: String,
}

impl Message {
    pub(crate) fn new(kind: &str, json: &Json) -> Self {
        Self {
            kind: kind.to_owned(),
            json: json.to_string(),
        }
    }
}

/// The last JSON of each kind. A recorded message contains only what differs from it.
#[derive(Debug, Default)]
struct Last(HashMap<String, String>);

impl Last {
    fn shorten(&mut self, id: u64, Message { kind, json }: Message) -> Value {
        let last = self.0.entry(kind.clone()).or_default();
        let equal = |(old, new): &(u8, u8)| old == new;
        let head =
            json.floor_char_boundary(last.bytes().zip(json.bytes()).take_while(equal).count());
        let (_, rest) = json.split_at(head);
        let tail = last
            .bytes()
            .rev()
            .zip(rest.bytes().rev())
            .take_while(equal)
            .count();
        let (text, tail) = rest.split_at(rest.ceil_char_boundary(rest.len() - tail));
        let fields = [
            ("kind", Value::String(kind)),
            ("id", Value::U64(id)),
            ("head", Value::U32(head as u32)),
            ("text", Value::String(text.to_owned())),
            ("tail", Value::U32(tail.len() as u32)),
        ];
        *last = json;
        Value::Record(fields.map(|(name, value)| (name.to_owned(), value)).into())
    }

    fn expand(&mut self, message: &Value) -> Option<(u64, Message)> {
        let kind = message.field("kind")?.as_str()?.to_owned();
        let last = self.0.entry(kind.clone()).or_default();
        let head = last.get(..number(message, "head")? as usize)?;
        let tail = last.get(last.len().checked_sub(number(message, "tail")? as usize)?..)?;
        let json = [head, message.field("text")?.as_str()?, tail].concat();
        last.clone_from(&json);
        Some((number(message, "id")?, Message { kind, json }))
    }
}

fn items(list: Option<&Value>) -> std::slice::Iter<'_, Value> {
    match list {
        Some(Value::List(items)) => items.iter(),
        _ => [].iter(),
    }
}

fn number(record: &Value, field: &str) -> Option<u64> {
    match record.field(field)? {
        Value::U32(number) => Some((*number).into()),
        Value::U64(number) => Some(*number),
        _ => None,
    }
}

#[derive(Debug, Default)]
pub(crate) struct Transcript {
    pub(crate) first_line: String,
    pub(crate) answers: Vec<Answer>,
    /// The requests that have changed something, or that people have been asked about.
    pub(crate) effects: BTreeSet<u64>,
    pub(crate) last_id: u64,
    messages: Vec<Value>,
    last: Last,
}

impl Transcript {
    /// Adds a new message, and returns it in the driver's form.
    pub(crate) fn add(&mut self, id: u64, message: Message) -> Value {
        let message = self.last.shorten(id, message);
        self.last_id = self.last_id.max(id);
        self.messages.push(message.clone());
        message
    }

    /// Adds a recorded call of `exchange`.
    pub(crate) fn recall(&mut self, args: &[Value], outcome: Option<&Value>) {
        self.answers.extend(Answer::all(args));
        for message in items(outcome) {
            let id = self.last.expand(message).map_or(UNASKED, |(id, _)| id);
            self.last_id = self.last_id.max(id);
            self.messages.push(message.clone());
        }
    }

    /// True if the program has got the result of this request or is still owed that of an effect, and has not given it up.
    pub(crate) fn was_awaited(&self, id: u64) -> bool {
        let cancels = |message: &Value| {
            number(message, "id") == Some(id)
                && message.field("kind").and_then(Value::as_str) == Some(CANCEL)
        };
        let mut answers = self
            .answers
            .iter()
            .filter(|answer| answer.id == id)
            .peekable();
        let is_owed = answers.peek().is_none() && self.effects.contains(&id);
        (is_owed || answers.any(Answer::is_result)) && !self.messages.iter().any(cancels)
    }

    /// The times of the first line and of the last answer, since 1970.
    pub(crate) fn span(&self) -> (Duration, Duration) {
        let time = |json: &str| {
            json.parse::<Json>()
                .ok()?
                .get("time")?
                .as_u64()
                .map(Duration::from_millis)
        };
        let first = time(&self.first_line).unwrap_or_default();
        (
            first,
            self.answers
                .iter()
                .rev()
                .find_map(|answer| time(&answer.fields))
                .unwrap_or(first),
        )
    }

    /// The requests by their numbers.
    pub(crate) fn requests(&self) -> BTreeMap<u64, Message> {
        let mut last = Last::default();
        let all = self
            .messages
            .iter()
            .filter_map(|message| last.expand(message));
        all.filter(|(id, message)| *id != UNASKED && message.kind != CANCEL)
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_write_in_flight_is_awaited_until_it_is_cancelled() {
        let mut transcript = Transcript::default();
        for id in [1, 2] {
            transcript.add(id, Message::new("http.send", &Json::Null));
        }
        transcript.effects.insert(2);
        assert_eq!([1, 2].map(|id| transcript.was_awaited(id)), [false, true]);
        transcript.add(2, Message::new(CANCEL, &Json::Null));
        assert!(!transcript.was_awaited(2));
    }

    #[test]
    fn a_resumed_transcript_has_the_same_requests() {
        let texts = [
            "", "aa", "aaa", "a", "é", "è", "ĩ", "é", "x😀y", "x😁y", "x😁y",
        ];
        let (mut live, mut resumed) = (Transcript::default(), Transcript::default());
        let requests =
            BTreeMap::from_iter((1..).zip(texts.map(|text| Message::new("f", &text.into()))));
        for (id, request) in requests.clone() {
            resumed.recall(&[], Some(&Value::List(vec![live.add(id, request)])));
        }
        assert_eq!(resumed.requests(), requests);
        assert_eq!(resumed.last_id, live.last_id);
    }

    #[test]
    fn a_longer_conversation_records_only_its_new_part() {
        let mut transcript = Transcript::default();
        transcript.add(1, Message::new("f", &"prompt, one; tools".into()));
        let second = transcript.add(2, Message::new("f", &"prompt, one, more.; tools".into()));
        assert_eq!(second.field("text").unwrap().as_str(), Some(", more."));
    }
}
