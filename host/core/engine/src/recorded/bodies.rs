//! The bodies of call records and end records, encoded and decoded side by side.

use crate::content::inquiry::ToolQuestion;
use crate::legacy;
use manes_format::cbor::Item;
use manes_format::cbor::{CborError, CborReader, CborWriter};
use manes_format::ids::{Digest, EventKey};
use manes_format::record::Envelope;
use manes_format::sealed::Place;
use manes_ledger::Entry;
use manes_policy::grants::Approvers;
use manes_policy::stack::Frame;
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;

/// The arguments of a call, in the form in which its record has them.
#[derive(Debug, Clone, Copy)]
pub enum StoredArgs<'a> {
    /// The encoded arguments.
    Whole(&'a [u8]),
    /// Edits of earlier data, see [`manes_format::history`].
    Edits(&'a [u8]),
}

/// Encodes the body of a call record: a map of the idempotency key, the arguments, and `parts`,
/// whose values are already encoded.
pub fn call_body(
    key: Option<Digest>,
    args: Option<StoredArgs<'_>>,
    parts: &[(&str, Vec<u8>)],
) -> Vec<u8> {
    let values = parts.iter().map(|(_, value)| value.len());
    let stored = args
        .as_ref()
        .map(|(StoredArgs::Whole(bytes) | StoredArgs::Edits(bytes))| bytes.len());
    // The names of the parts and the idempotency key fit into 80 bytes.
    let mut w = CborWriter::with_capacity(80 + values.chain(stored).sum::<usize>());
    w.map(usize::from(key.is_some()) + usize::from(args.is_some()) + parts.len());
    // The canonical order is by length first: `key`, `args`, then `edits`, `ended`, `notes`,
    // `denied`, `outcome`. The callers pass `parts` in this order.
    if let Some(key) = key {
        w.text("key");
        w.bytes(&key.0);
    }
    match args {
        Some(StoredArgs::Whole(args)) => {
            w.text("args");
            w.raw(args);
        }
        Some(StoredArgs::Edits(edits)) => {
            w.text("edits");
            w.raw(edits);
        }
        None => {}
    }
    for (key, value) in parts {
        w.text(key);
        w.raw(value);
    }
    w.finish()
}

/// The parts of a call's body. The values are still encoded.
#[derive(Debug, Default)]
pub struct CallBody {
    /// The arguments, as an encoded value.
    pub args: Option<Vec<u8>>,
    /// The arguments as edits of earlier data, see [`manes_format::history`].
    pub edits: Option<Vec<u8>>,
    /// The result of the call, as an encoded value.
    pub outcome: Option<Vec<u8>>,
    /// Why the call ended the attempt.
    pub ended: Option<String>,
    /// Why the policy denied the call.
    pub denied: Option<String>,
    /// Notes of the provider about the call.
    pub notes: Option<Item>,
    /// Idempotency key of a write.
    pub key: Option<Digest>,
}

/// The note of a call that was refused although the grants allow it.
pub const REFUSED: &str = "refused";

impl CallBody {
    /// The body of an intent or an outcome. `None` if it is missing or unreadable.
    #[must_use]
    pub fn of(record: &Entry) -> Option<Self> {
        Some(
            Self::decode(record.body.as_deref()?)
                .ok()?
                .with_key_of(record),
        )
    }

    /// Takes the real idempotency key, if the record has sealed it. That key is no credential, and links the records of a write.
    pub(super) fn with_key_of(mut self, record: &Entry) -> Self {
        let mut values = record.hidden.iter().flat_map(|hidden| hidden.values());
        let stored = |place: &Place| record.body.as_ref()?.get(place.range.clone());
        if let Some(key) = &mut self.key
            && let Some((_, real)) = values.find(|(place, _)| stored(place) == Some(&key.0[..]))
        {
            key.0.copy_from_slice(real);
        }
        self
    }

    /// True if the host refused the call with this body although the grants allow it, for example because of a budget.
    #[must_use]
    pub fn is_refusal(bytes: &[u8]) -> bool {
        Self::has_note(bytes, REFUSED)
    }

    /// True if the call with this body has a note with this name.
    #[must_use]
    pub fn has_note(bytes: &[u8], name: &str) -> bool {
        if memchr::memmem::find(bytes, name.as_bytes()).is_none() {
            return false;
        }
        let notes = Self::decode(bytes).ok().and_then(|body| body.notes);
        notes.is_some_and(|notes| notes.get(name).is_some())
    }

    /// Decodes a body. Unknown keys are ignored.
    ///
    /// # Errors
    /// The bytes are not a canonical CBOR map with text keys.
    pub fn decode(bytes: &[u8]) -> Result<Self, CborError> {
        let mut r = CborReader::new(bytes);
        let mut body = Self::default();
        for _ in 0..r.map()? {
            let key = r.text()?;
            let start = r.position();
            let item = r.item()?;
            let encoded = r.bytes_since(start).to_vec();
            match key {
                "args" => body.args = Some(encoded),
                "edits" => body.edits = Some(encoded),
                "key" => body.key = key_of(&item),
                "outcome" => body.outcome = Some(encoded),
                "notes" => body.notes = Some(item),
                "denied" => body.denied = item.as_text().map(str::to_owned),
                "ended" => body.ended = item.as_text().map(str::to_owned),
                _ => {}
            }
        }
        r.expect_end()?;
        Ok(body)
    }
}

fn key_of(item: &Item) -> Option<Digest> {
    match item {
        Item::Bytes(bytes) => bytes.as_slice().try_into().ok().map(Digest),
        _ => None,
    }
}

/// The body of an end record.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EndBody {
    /// Why the attempt ended. Empty if it is done.
    pub message: String,
    /// The last part of the guest's standard error.
    pub stderr: String,
    /// The number of log bytes over the limit.
    pub log_cut: u64,
    /// The guest's stack at its failure, the innermost frame first.
    pub stack: Vec<Frame>,
}

impl EndBody {
    /// Encodes the body as canonical CBOR.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let text = |text: &str| Item::Text(text.to_owned());
        let mut parts = vec![
            (text("message"), text(&self.message)),
            (text("stderr"), text(&self.stderr)),
        ];
        if self.log_cut > 0 {
            parts.push((text("log-cut"), Item::Uint(self.log_cut)));
        }
        if !self.stack.is_empty() {
            parts.push((
                text("stack"),
                Item::from_json(&serde_json::json!(self.stack)),
            ));
        }
        Item::Map(parts).to_bytes()
    }

    /// Decodes a body. All parts are empty if the body was erased.
    #[must_use]
    pub fn decode(bytes: Option<&[u8]>) -> Self {
        let item = bytes.and_then(|bytes| Item::decode(bytes).ok());
        let part = |key: &str| item.as_ref().and_then(|item| item.get(key));
        let text = |key: &str| {
            part(key)
                .and_then(Item::as_text)
                .unwrap_or_default()
                .to_owned()
        };
        let log_cut = match part("log-cut") {
            Some(Item::Uint(bytes)) => *bytes,
            _ => 0,
        };
        Self {
            message: text("message"),
            stderr: text("stderr"),
            stack: part("stack")
                .and_then(|stack| serde_json::from_value(stack.to_json()).ok())
                .unwrap_or_default(),
            log_cut,
        }
    }
}

/// The body of a question: everything that people see of the call.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct QuestionBody {
    /// Idempotency key of the call. The answer counts for this key.
    pub key: Digest,
    /// The encoded arguments of the function.
    pub args: Vec<u8>,
    /// The call in words.
    pub about: String,
    /// The arguments of the tool or capability.
    pub arguments: Json,
    /// Where each argument occurs, in words, see [`manes_policy::grants::Evidence::origins`].
    pub origins: BTreeMap<String, Option<String>>,
    /// End of the time for answers. The envelope has it too.
    pub until_ns: u64,
    /// The people who have to approve the call.
    pub approvers: Approvers,
    /// What the tool itself asks. `key` then names this question, and not the call.
    pub input: Option<ToolQuestion>,
}

impl QuestionBody {
    /// Encodes the body as canonical CBOR.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let json = |value: &Json| Item::from_json(value).to_bytes();
        let approvers = json!(self.approvers);
        let mut parts = vec![
            ("about", Item::Text(self.about.clone()).to_bytes()),
            ("origins", json(&json!(self.origins))),
            ("approvers", json(&approvers)),
            ("arguments", with_floats(&self.arguments).to_bytes()),
        ];
        if let Some(input) = &self.input {
            parts.insert(
                1,
                ("input", Item::Text(json!(input).to_string()).to_bytes()),
            );
        }
        call_body(Some(self.key), Some(StoredArgs::Whole(&self.args)), &parts)
    }

    /// Decodes the body of a question's record. `None` if it was erased.
    #[must_use]
    pub fn decode(envelope: &Envelope, body: Option<&[u8]>) -> Option<Self> {
        let call = CallBody::decode(body?).ok()?;
        let item = Item::decode(body?).ok()?;
        let part = |name: &str| item.get(name).map(Item::to_json).unwrap_or_default();
        let mut question = Self {
            key: call.key?,
            args: call.args?,
            about: part("about").as_str()?.to_owned(),
            arguments: part("arguments"),
            origins: serde_json::from_value(part("origins")).ok()?,
            until_ns: envelope.until_ns.unwrap_or_default(),
            approvers: serde_json::from_value(part("approvers")).ok()?,
            input: part("input")
                .as_str()
                .map(serde_json::from_str)
                .transpose()
                .ok()?,
        };
        if let Some((_, written)) = question.tool_call()
            && let Ok(written) = serde_json::from_str::<Json>(&written)
        {
            legacy::restore_decimals(&mut question.arguments, &written);
        }
        Some(question)
    }

    /// The name of the tool and its arguments as the agent has written them, if the call has that form.
    #[must_use]
    pub fn tool_call(&self) -> Option<(String, String)> {
        let Item::Array(args) = Item::decode(&self.args).ok()? else {
            return None;
        };
        let [Item::Text(name), Item::Text(arguments)] = <[Item; 2]>::try_from(args).ok()? else {
            return None;
        };
        Some((name, arguments))
    }
}

/// Like [`Item::from_json`], but a decimal stays a number.
fn with_floats(json: &Json) -> Item {
    match json {
        Json::Number(number) if number.is_f64() => {
            Item::F64(number.as_f64().unwrap_or_default().to_bits())
        }
        Json::Array(items) => Item::Array(items.iter().map(with_floats).collect()),
        Json::Object(fields) => {
            let fields = fields.iter();
            let fields = fields.map(|(name, value)| (Item::Text(name.clone()), with_floats(value)));
            Item::Map(fields.collect())
        }
        other => Item::from_json(other),
    }
}

/// The body of a record about the memory: the change of one entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemoryBody {
    /// The full key, see [`AttemptContext::full_memory_key`](crate::journal::AttemptContext::full_memory_key).
    pub key: String,
    /// The new value. `None` if the entry was removed.
    pub value: Option<String>,
    /// The version of the entry after the change.
    pub version: u64,
}

impl MemoryBody {
    /// Encodes the body as canonical CBOR.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let text = |text: &str| Item::Text(text.to_owned());
        let value = self.value.as_deref().map_or(Item::Null, text);
        let parts = vec![
            (text("key"), text(&self.key)),
            (text("value"), value),
            (text("version"), Item::Uint(self.version)),
        ];
        Item::Map(parts).to_bytes()
    }

    /// The change in a record, with the credentials in its value.
    #[must_use]
    pub fn of(record: &Entry) -> Option<Self> {
        Self::decode(&record.clear_body()?)
    }

    /// Decodes a body. `None` if it has another form.
    #[must_use]
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let item = Item::decode(bytes).ok()?;
        let Item::Uint(version) = item.get("version")? else {
            return None;
        };
        Some(Self {
            key: item.get("key")?.as_text()?.to_owned(),
            value: item.get("value")?.as_text().map(str::to_owned),
            version: *version,
        })
    }
}

/// The body of a record about an attempt that waits for tasks.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct WaitBody {
    /// The tasks, by their first events.
    pub tasks: Vec<EventKey>,
    /// The number of them that have to end.
    pub need: usize,
}

impl WaitBody {
    /// Encodes the body as canonical CBOR.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let text = |text: &str| Item::Text(text.to_owned());
        let tasks = self.tasks.iter().map(|task| Item::Bytes(task.0.to_vec()));
        let parts = vec![
            (text("need"), Item::Uint(self.need as u64)),
            (text("tasks"), Item::Array(tasks.collect())),
        ];
        Item::Map(parts).to_bytes()
    }

    /// Decodes a body. `None` if it has another form.
    #[must_use]
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let item = Item::decode(bytes).ok()?;
        let (Item::Uint(need), Item::Array(tasks)) = (item.get("need")?, item.get("tasks")?) else {
            return None;
        };
        let task = |item: &Item| match item {
            Item::Bytes(bytes) => Some(EventKey(bytes.as_slice().try_into().ok()?)),
            _ => None,
        };
        Some(Self {
            tasks: tasks.iter().map(task).collect::<Option<_>>()?,
            need: usize::try_from(*need).ok()?,
        })
    }
}

/// The body of an answer to a question.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AnswerBody {
    /// The people who have answered.
    pub by: String,
    /// Why, in their own words.
    pub reason: String,
    /// The arguments that replace those of the agent, as JSON.
    pub arguments: Option<String>,
    /// These arguments as the call gets them, if that differs: with the credentials for which the people have only seen stand-ins,
    /// and without the fields that they have cleared and that cannot be null.
    pub restored: Option<String>,
}

impl AnswerBody {
    /// Encodes the body as canonical CBOR.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let text = |text: &str| Item::Text(text.to_owned());
        let mut parts = vec![
            (text("by"), text(&self.by)),
            (text("reason"), text(&self.reason)),
        ];
        for (name, json) in [("restored", &self.restored), ("arguments", &self.arguments)] {
            parts.extend(json.as_ref().map(|json| (text(name), text(json))));
        }
        Item::Map(parts).to_bytes()
    }

    /// Decodes a body. All parts are empty if the body was erased.
    #[must_use]
    pub fn decode(bytes: Option<&[u8]>) -> Self {
        let item = bytes.and_then(|bytes| Item::decode(bytes).ok());
        let text = |key: &str| Some(item.as_ref()?.get(key)?.as_text()?.to_owned());
        Self {
            by: text("by").unwrap_or_default(),
            reason: text("reason").unwrap_or_default(),
            arguments: text("arguments"),
            restored: text("restored"),
        }
    }
}
