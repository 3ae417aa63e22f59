//! The format of a test case: input events, stubs for calls and requests, and expected results. A
//! case is one TOML file.

use super::people::CaseAnswer;
use crate::usage;
use manes_engine::content::event::{EventContent, EventData, THREAD, USER};
use manes_format::record::EndStatus;
use manes_policy::likeness::Likeness;
use manes_runtime::manifest::text_file;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use toml::Spanned;

/// A test case.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct TestCase {
    /// A description in one line.
    #[serde(default)]
    pub(super) about: String,
    /// True if the stubs of models also answer requests with other words.
    #[serde(default)]
    pub(super) lasting: bool,
    /// The arguments of writes that may differ in an evaluation.
    #[serde(default)]
    free: Vec<String>,
    /// Those that must be equal, although they look like free text.
    #[serde(default)]
    exact: Vec<String>,
    /// The earlier messages of the conversation, for a judge.
    #[serde(default)]
    pub(super) history: Vec<EarlierMessage>,
    #[serde(default)]
    pub(super) avoid: Vec<BadAnswer>,
    /// Time on the clock at the start, in RFC 3339.
    #[serde(default = "time")]
    pub(super) time: String,
    /// Capabilities of the manifest that really run. Stubs answer the calls of all others.
    #[serde(default)]
    pub(super) live: Vec<String>,
    /// Content of granted directories, by the guest's path: a folder to copy. Directories without
    /// an entry are empty.
    #[serde(default)]
    pub(super) directories: BTreeMap<String, PathBuf>,
    /// The environment variables.
    #[serde(default)]
    pub(super) env: BTreeMap<String, String>,
    /// The user of all events that name none.
    pub(super) user: Option<String>,
    /// The thread of all events that name none.
    pub(super) thread: Option<String>,
    /// The entries of the memory at the start: text, or values that become JSON.
    #[serde(default)]
    pub(super) memory: BTreeMap<String, Spanned<toml::Value>>,
    /// The answers of people, in the order of the questions.
    #[serde(default)]
    pub(super) answer: Vec<CaseAnswer>,
    /// Input events.
    pub(super) event: Vec<SubmittedEvent>,
    /// Expected requests, with their answers.
    #[serde(default)]
    pub(super) http: Vec<HttpStub>,
    /// Expected calls, with their results.
    #[serde(default)]
    pub(super) call: Vec<CallStub>,
    #[serde(default)]
    pub(super) expect: Vec<ExpectedEvent>,
    /// Activations that are expected to become dead letters.
    #[serde(default)]
    pub(super) fail: Vec<ExpectedFailure>,
    /// Text of the file, for error messages.
    #[serde(skip)]
    text: String,
    /// Path of the file.
    #[serde(skip)]
    pub(super) path: PathBuf,
}

fn time() -> String {
    "2026-01-01T00:00:00Z".to_owned()
}

fn json_type() -> String {
    "application/json".to_owned()
}

const fn ok() -> u16 {
    200
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct EarlierMessage {
    role: String,
    content: String,
}

/// An answer that was rated as bad.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct BadAnswer {
    pub(super) answer: String,
    #[serde(default)]
    reason: String,
}

/// An input event.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(super) struct SubmittedEvent {
    pub(super) topic: Spanned<String>,
    pub(super) user: Option<String>,
    pub(super) thread: Option<String>,
    /// Text, or a value that becomes JSON.
    #[serde(default)]
    pub(super) data: Option<toml::Value>,
    #[serde(default = "json_type")]
    pub(super) content_type: String,
    #[serde(default)]
    pub(super) extensions: BTreeMap<String, String>,
}

/// An expected request and its answer.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(super) struct HttpStub {
    /// `METHOD URL`.
    pub(super) request: Spanned<String>,
    /// Expected body; any body if left out.
    #[serde(default)]
    pub(super) body: Option<toml::Value>,
    #[serde(default = "ok")]
    pub(super) status: u16,
    #[serde(default)]
    pub(super) headers: BTreeMap<String, String>,
    /// Text, or a value that becomes JSON.
    #[serde(default)]
    pub(super) answer: Option<toml::Value>,
    /// True if an evaluation has to make this request.
    #[serde(default)]
    pub(super) action: bool,
}

/// An expected call and its result.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(super) struct CallStub {
    pub(super) agent: Spanned<String>,
    /// `namespace:package/interface#function`.
    pub(super) function: Spanned<String>,
    /// Expected arguments in WAVE; any arguments if left out.
    #[serde(default)]
    pub(super) args: Option<Spanned<String>>,
    /// Result in WAVE.
    #[serde(default)]
    pub(super) result: Option<Spanned<String>>,
    /// Message with which the capability fails.
    #[serde(default)]
    pub(super) fails: Option<String>,
    /// True if an evaluation has to make this call.
    #[serde(default)]
    pub(super) action: bool,
}

/// An expected event.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(super) struct ExpectedEvent {
    pub(super) topic: String,
    #[serde(default)]
    pub(super) agent: Option<String>,
    #[serde(default)]
    pub(super) data: Option<toml::Value>,
    /// Takes the place of `data`, which a real model may word differently.
    #[serde(default)]
    pub(super) like: Option<toml::Value>,
    #[serde(default)]
    pub(super) content_type: Option<String>,
    /// Delay between the event's time and its delivery.
    #[serde(default)]
    pub(super) delay_ms: Option<u64>,
    #[serde(default)]
    pub(super) extensions: Option<BTreeMap<String, String>>,
    /// True if the event is neither handled by an agent nor a result.
    #[serde(default)]
    pub(super) unrouted: bool,
}

/// An activation that is expected to become a dead letter.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(super) struct ExpectedFailure {
    pub(super) agent: String,
    pub(super) status: Spanned<String>,
    /// A part of the expected reason.
    #[serde(default)]
    pub(super) message: Option<String>,
}

impl TestCase {
    /// A case with one event, without stubs and expectations.
    pub(super) fn of_event(topic: &str, data: String) -> Self {
        let event = SubmittedEvent {
            topic: Spanned::new(0..0, topic.to_owned()),
            user: None,
            thread: None,
            data: Some(toml::Value::String(data)),
            content_type: json_type(),
            extensions: BTreeMap::new(),
        };
        Self {
            event: vec![event],
            ..Self::default()
        }
    }

    /// Reads a case.
    pub fn read(path: &Path) -> anyhow::Result<Self> {
        let file = path.display();
        let text = text_file::read(path)
            .map_err(|error| usage(format!("failed to read {file}: {error}")))?;
        let case: Result<Self, _> = toml::from_str(&text);
        let mut case =
            case.map_err(|error| usage(format!("{file}: {}", text_file::toml_error(&error))))?;
        path.clone_into(&mut case.path);
        case.text = text;
        if case.event.is_empty() {
            return Err(usage(format!(
                "{file}: the case has no input; add an [[event]] with a topic"
            )));
        }
        let known: Vec<&str> = (0..)
            .map_while(EndStatus::from_number)
            .map(EndStatus::name)
            .collect();
        if let Some(fail) = case
            .fail
            .iter()
            .find(|fail| !known.contains(&fail.status.get_ref().as_str()))
        {
            let status = fail.status.get_ref();
            return Err(case.error_at(
                &fail.status,
                format!(
                    "unknown status {status:?}; use one of: {}",
                    known.join(", ")
                ),
            ));
        }
        for call in &case.call {
            if call.result.is_some() && call.fails.is_some() {
                return Err(case.error_at(
                    &call.function,
                    "a call can have `result` or `fails`, not both",
                ));
            }
        }
        Ok(case)
    }

    pub(super) fn likeness(&self) -> Likeness {
        Likeness {
            free: self.free.clone(),
            exact: self.exact.clone(),
        }
    }

    /// An error with the line of the file.
    pub(super) fn error_at<T>(
        &self,
        place: &Spanned<T>,
        message: impl std::fmt::Display,
    ) -> anyhow::Error {
        let before = self.text.get(..place.span().start).unwrap_or_default();
        let line = before.matches('\n').count() + 1;
        usage(format!("{} line {line}: {message}", self.path.display()))
    }
}

impl ExpectedEvent {
    pub(super) fn example(&self) -> Option<&toml::Value> {
        self.data.as_ref().or(self.like.as_ref())
    }
}

impl SubmittedEvent {
    pub(super) fn content(&self, case: &TestCase) -> EventContent {
        let mut extensions = self.extensions.clone();
        for (attribute, own, default) in [
            (USER, &self.user, &case.user),
            (THREAD, &self.thread, &case.thread),
        ] {
            extensions.extend(
                own.as_ref()
                    .or(default.as_ref())
                    .map(|name| (attribute.to_owned(), name.clone())),
            );
        }
        let data = self.data.as_ref().map_or_else(|| "{}".to_owned(), text);
        EventContent {
            content_type: self.content_type.clone(),
            data: EventData::Text(data),
            extensions,
        }
    }
}

/// Returns text unchanged, and any other value as JSON.
pub(super) fn text(value: &toml::Value) -> String {
    match value {
        toml::Value::String(text) => text.clone(),
        other => json(other).to_string(),
    }
}

/// Converts a TOML value to JSON. A date becomes text.
pub(super) fn json(value: &toml::Value) -> Json {
    match value {
        toml::Value::String(text) => Json::from(text.as_str()),
        toml::Value::Integer(number) => Json::from(*number),
        toml::Value::Float(number) => Json::from(*number),
        toml::Value::Boolean(flag) => Json::from(*flag),
        toml::Value::Datetime(time) => Json::from(time.to_string()),
        toml::Value::Array(items) => items.iter().map(json).collect(),
        toml::Value::Table(fields) => fields
            .iter()
            .map(|(key, value)| (key.clone(), json(value)))
            .collect(),
    }
}

/// Data in the form in which it is compared and shown: formatted JSON with sorted keys, or unchanged text.
pub(super) fn canonical(data: &str) -> String {
    match serde_json::from_str::<Json>(data) {
        Ok(mut value) => {
            value.sort_all_objects();
            serde_json::to_string_pretty(&value).unwrap_or_else(|_| data.to_owned())
        }
        Err(_) => data.to_owned(),
    }
}
