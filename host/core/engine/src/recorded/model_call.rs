//! A recorded call of a model. Readers need not know whether the agent has used the host's types or the format of a provider.

use super::bodies::CallBody;
use crate::content::thoughts::without_thoughts;
use manes_format::cbor::Item;
use manes_format::value::Value;
use manes_policy::classifier::{MODELS, RELAY};
use manes_policy::function::unversioned;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::Value as Json;
use std::borrow::Cow;

/// The fields with which requests demand a form for the answer, in lower case and without underscores.
const ANSWER_FORMS: [&str; 12] = [
    "responseformat",
    "format",
    "outputformat",
    "textformat",
    "responseschema",
    "responsejsonschema",
    "responsemimetype",
    "structuredoutputs",
    "guidedjson",
    "guidedchoice",
    "jsonschema",
    "schema",
];
/// The objects of a request in which such a field can stand.
const SETTINGS: [&str; 5] = [
    "text",
    "inferenceconfig",
    "outputconfig",
    "generationconfig",
    "additionalmodelrequestfields",
];

/// One record of a call: its intent contains the request, and its outcome the answer.
#[derive(Debug, Clone, Copy)]
pub struct ModelCall<'a> {
    is_relayed: bool,
    body: &'a CallBody,
    args: Option<&'a Json>,
}

/// The answer of a model, without its thoughts.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Said {
    pub text: String,
    /// The names of the tools that it calls.
    pub tools: Vec<String>,
}

/// The tokens of a call.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct Usage {
    pub input: u64,
    pub output: u64,
}

impl Usage {
    /// Reads the notes of a call. A search uses tokens too, so this need not be a call of a model.
    #[must_use]
    pub fn of(body: &CallBody) -> Self {
        let tokens = |name| {
            body.notes
                .as_ref()?
                .get("usage")?
                .get(name)?
                .to_json()
                .as_u64()
        };
        Self {
            input: tokens("input").unwrap_or_default(),
            output: tokens("output").unwrap_or_default(),
        }
    }
}

/// A relayed body whose messages are skipped, because each step of a conversation repeats them.
#[derive(Deserialize)]
struct WithoutHistory {
    #[serde(rename = "messages", alias = "input", alias = "contents")]
    _history: IgnoredAny,
    #[serde(flatten)]
    settings: Json,
}

impl<'a> ModelCall<'a> {
    /// `args` are the whole arguments, if the record contains any. `None` if `function` belongs to another interface.
    #[must_use]
    pub fn new(function: &str, body: &'a CallBody, args: Option<&'a Json>) -> Option<Self> {
        let (interface, name) = function.split_once('#')?;
        (unversioned(interface) == MODELS).then_some(Self {
            is_relayed: name == RELAY,
            body,
            args,
        })
    }

    /// True if the request and the answer have the format of a provider.
    #[must_use]
    pub const fn is_relayed(&self) -> bool {
        self.is_relayed
    }

    /// The request, in the format in which the agent has made it.
    #[must_use]
    pub fn request(&self) -> Option<Cow<'a, Json>> {
        let request = self.args?.get(0)?;
        Some(match self.is_relayed {
            true => Cow::Owned(serde_json::from_str(request.get("body")?.as_str()?).ok()?),
            false => Cow::Borrowed(request),
        })
    }

    /// True if the answer is meant for a program, and not for a person. A request that cannot be read counts as such.
    #[must_use]
    pub fn is_structured(&self) -> bool {
        let body = self
            .args
            .and_then(|args| args.get(0)?.get("body")?.as_str());
        match body.map(serde_json::from_str) {
            Some(Ok(WithoutHistory { settings, .. })) if self.is_relayed => demands_form(&settings),
            _ => self.request().is_none_or(|request| demands_form(&request)),
        }
    }

    /// The answer. `None` in an intent, and after an error.
    #[must_use]
    pub fn said(&self) -> Option<Said> {
        let outcome = Item::decode(self.body.outcome.as_ref()?).ok()?.to_json();
        let answer = outcome.get("ok")?;
        if !self.is_relayed {
            let calls = answer
                .pointer("/turn/calls")
                .and_then(Json::as_array)
                .into_iter()
                .flatten();
            return Some(Said {
                text: answer
                    .pointer("/turn/text")
                    .unwrap_or(answer)
                    .as_str()?
                    .to_owned(),
                tools: calls
                    .filter_map(|call| Some(call.get("name")?.as_str()?.to_owned()))
                    .collect(),
            });
        }
        let mut said = Said::default();
        // The host writes a document, and the data of each event, in one line.
        let lines = answer
            .as_str()?
            .lines()
            .map(|line| line.trim_start_matches("data: "));
        lines
            .filter_map(|line| serde_json::from_str(line).ok())
            .for_each(|data| add(&mut said, &data));
        said.text = without_thoughts(&said.text).to_owned();
        Some(said)
    }
}

/// The names of the tools that the outcome of a request to a model calls.
pub(crate) fn called_tools(outcome: &Value) -> Vec<String> {
    let Value::Result(Ok(Some(answer))) = outcome else {
        return Vec::new();
    };
    let mut said = Said::default();
    if let Some(relayed) = answer.as_str() {
        let lines = relayed.lines().filter(|line| line.contains("\"name\""));
        lines
            .filter_map(|line| serde_json::from_str(line.trim_start_matches("data: ")).ok())
            .for_each(|data| add(&mut said, &data));
    } else if let Some(Value::List(calls)) =
        answer.field("turn").and_then(|turn| turn.field("calls"))
    {
        let names = calls.iter().filter_map(|call| call.field("name")?.as_str());
        said.tools.extend(names.map(str::to_owned));
    }
    said.tools
}

fn demands_form(settings: &Json) -> bool {
    settings
        .as_object()
        .into_iter()
        .flatten()
        .any(|(name, value)| {
            let name = name.replace('_', "").to_ascii_lowercase();
            let is_plain = value.is_null()
                || matches!(
                    value.get("type").unwrap_or(value).as_str(),
                    Some("" | "text" | "text/plain")
                );
            (ANSWER_FORMS.contains(&&*name) && !is_plain)
                || (SETTINGS.contains(&&*name) && demands_form(value))
        })
}

fn add(said: &mut Said, data: &Json) {
    let text = |path| {
        data.pointer(path)
            .and_then(Json::as_str)
            .unwrap_or_default()
    };
    let called = [text("/functionCall/name"), text("/toolUse/name")].concat();
    match (data, text("/type")) {
        (Json::String(words), _) => said.text += words,
        (Json::Array(items), _) => items.iter().for_each(|item| add(said, item)),
        (_, "function") => said.tools.push(text("/function/name").to_owned()),
        (_, "function_call" | "tool_use") => said.tools.push(text("/name").to_owned()),
        (_, "text" | "text_delta" | "output_text") => said.text += text("/text"),
        // The parts of Gemini and Converse have no type.
        (_, "") if data.get("thought") == Some(&Json::Bool(true)) => {}
        (_, "") if data.get("text").is_some_and(Json::is_string) => said.text += text("/text"),
        (_, "") if !called.is_empty() => said.tools.push(called),
        // The last event of a response repeats all earlier ones.
        (
            _,
            ""
            | "message"
            | "refusal"
            | "content_block_start"
            | "content_block_delta"
            | "response.completed"
            | "response.incomplete",
        ) => {
            let parts = [
                "choices",
                "message",
                "delta",
                "response",
                "output",
                "content_block",
                "content",
                "refusal",
                "tool_calls",
                "candidates",
                "parts",
                "start",
            ];
            parts
                .iter()
                .filter_map(|name| data.get(name))
                .for_each(|part| add(said, part));
        }
        _ => {}
    }
}
