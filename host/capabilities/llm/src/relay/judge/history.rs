//! Finds the judged calls again in the conversation of a later request.

use super::{Call, GuestFormat, Verdict, at, exact, is_same, items, text};
use crate::relay::set;
use manes_engine::content::json_text::protected;
use manes_engine::content::own::{RESULT, SERVER};
use manes_format::ids::Digest;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json, json};
use std::collections::BTreeMap;

const IDS: [&str; 4] = ["call_id", "toolUseId", "tool_call_id", "tool_use_id"];
const RESULTS: [&str; 3] = ["content", "output", "response"];
/// The longest text of a result that is recorded.
const TEXT_BYTES_MAX: usize = 16 << 10;

const fn field(format: GuestFormat) -> &'static str {
    match format {
        GuestFormat::Gemini => "/contents",
        GuestFormat::Responses => "/input",
        GuestFormat::Chat | GuestFormat::Messages | GuestFormat::Converse => "/messages",
    }
}

/// The messages of a request.
pub(super) fn of(format: GuestFormat, request: &Json) -> Vec<Json> {
    match at(request, field(format)) {
        Json::String(text) => vec![json!({ "role": "user", "content": text })],
        messages => items(messages).to_vec(),
    }
}

/// The end of the conversation that a model has answered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Place {
    length: usize,
    all: Digest,
    last: Digest,
}

impl Place {
    pub(super) fn after(messages: &[Json]) -> Self {
        let digest = |json: Json| Digest::of(json.to_string().as_bytes());
        Self {
            length: messages.len(),
            all: digest(json!(messages)),
            last: digest(json!(messages.last())),
        }
    }

    /// The same place in a later conversation, whatever precedes it there.
    fn in_later(&self, messages: &[Json]) -> Option<Self> {
        messages.get(..self.length).map(Self::after)
    }
}

/// A call that the program has received.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Allowed {
    pub(super) name: String,
    /// The model's id for it, and the host's.
    id: Option<String>,
    pub(super) key: String,
    pub(super) arguments: Map<String, Json>,
    before: Place,
    /// Tells the model that a person has changed the arguments.
    pub(super) note: Option<String>,
    /// The text of its result in the record, and in this run.
    pub(super) texts: Option<[String; 2]>,
    /// True if a function of the program reports its result.
    pub(super) is_claimed: bool,
}

impl Allowed {
    /// `data` is from the outcome of `own/NAME`.
    pub(super) fn new(call: &Call, given: Map<String, Json>, data: &Json, before: Place) -> Self {
        let (name, allowed) = (call.name.clone(), at(data, "/arguments"));
        let changed = allowed
            .as_object()
            .filter(|_| !is_same(allowed, &given.clone().into()));
        Self {
            note: changed.map(|_| {
                format!(
                    "A person has changed the arguments of {name} to {}.",
                    exact(allowed)
                )
            }),
            arguments: changed.cloned().unwrap_or(given),
            name,
            id: call.id.clone(),
            key: text(data, "/call").to_owned(),
            before,
            texts: None,
            is_claimed: false,
        }
    }

    /// True if nobody has reported its result, or has promised to.
    pub(super) const fn is_open(&self) -> bool {
        self.texts.is_none() && !self.is_claimed
    }

    /// The call of the host that reports its result.
    pub(super) fn report(&self, text: &str, has_failed: bool) -> [String; 3] {
        let report = json!({ "call": self.key, "text": text, "failed": has_failed });
        let tool = format!("{SERVER}/{}{RESULT}", self.name);
        [self.key.clone(), tool, report.to_string()]
    }

    /// Gemini and `functions` know a result only by its name, which counts if it `is_later` than the call.
    fn is_answered_by(&self, object: &Json, is_later: bool) -> bool {
        let has_id = |id: &String| {
            IDS.iter()
                .any(|field| object.get(field).is_some_and(|own| own == id))
        };
        let is_named = text(object, "/name") == self.name
            && (object.get("response").is_some() || text(object, "/role") == "function");
        self.id.as_ref().is_some_and(has_id) || (is_later && is_named)
    }
}

/// Where a conversation has the result of a call.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct ResultPlace {
    message: usize,
    path: String,
    pub(super) has_failed: bool,
}

/// The results of the calls, by the numbers of the calls.
pub(super) fn results(calls: &[Allowed], messages: &[Json]) -> Vec<(usize, ResultPlace)> {
    let mut all = Vec::new();
    for (number, message) in messages.iter().enumerate().filter(|_| !calls.is_empty()) {
        add_results(number, String::new(), message, &mut all);
    }
    let mut found = Vec::new();
    for (number, call) in calls.iter().enumerate() {
        let before = &call.before;
        let is_continued = before
            .in_later(messages)
            .is_some_and(|now| now.last == before.last);
        let is_later = |place: &ResultPlace| place.message >= before.length;
        let fits = |(place, object): &(ResultPlace, &Json)| {
            call.is_answered_by(object, is_continued && is_later(place))
        };
        // A program may have shortened its conversation.
        let best = all
            .iter()
            .position(|each| is_later(&each.0) && fits(each))
            .or_else(|| all.iter().position(fits));
        found.extend(best.map(|best| (number, all.remove(best).0)));
    }
    found
}

fn add_results<'a>(
    message: usize,
    path: String,
    value: &'a Json,
    all: &mut Vec<(ResultPlace, &'a Json)>,
) {
    let may_be_result = IDS
        .iter()
        .chain(&["name"])
        .any(|field| value.get(field).is_some());
    if let Some((field, result)) = RESULTS
        .iter()
        .find_map(|field| Some((field, value.get(field)?)))
        .filter(|_| may_be_result)
    {
        let is_only_error = *field == "response"
            && result
                .as_object()
                .is_some_and(|fields| fields.keys().eq(["error"]));
        let inner = ["/0/text", "/0/json"]
            .into_iter()
            .find(|inner| result.is_array() && result.pointer(inner).is_some());
        let place = ResultPlace {
            message,
            path: format!("{path}/{field}{}", inner.unwrap_or_default()),
            has_failed: is_only_error
                || *at(value, "/is_error") == true
                || text(value, "/status") == "error",
        };
        all.push((place, value));
    }
    for (key, inner) in value
        .as_object()
        .into_iter()
        .flatten()
        .filter(|(key, _)| !key.contains(['/', '~']))
    {
        add_results(message, format!("{path}/{key}"), inner, all);
    }
    for (key, inner) in value.as_array().into_iter().flatten().enumerate() {
        add_results(message, format!("{path}/{key}"), inner, all);
    }
}

impl ResultPlace {
    /// What flows and streams show of the result.
    pub(super) fn text(&self, messages: &[Json]) -> String {
        let result = messages
            .get(self.message)
            .map_or(&Json::Null, |message| at(message, &self.path));
        let mut text = result.as_str().map_or_else(|| exact(result), str::to_owned);
        text.truncate(text.floor_char_boundary(TEXT_BYTES_MAX));
        text
    }

    pub(super) fn rewrite(&self, call: &Allowed, messages: &mut [Json]) {
        let now = self.text(messages);
        let Some(result) = messages
            .get_mut(self.message)
            .and_then(|message| message.pointer_mut(&self.path))
        else {
            return;
        };
        // A native program that catches up has run the tool again, and must repeat its first request.
        let is_whole = |text: &String| text.len() + char::MAX.len_utf8() <= TEXT_BYTES_MAX;
        if let Some([recorded, own]) = &call.texts
            && *recorded != now
            && *own == now
            && is_whole(recorded)
        {
            match result {
                Json::String(text) => text.clone_from(recorded),
                _ => {
                    *result =
                        serde_json::from_str(&protected(recorded)).unwrap_or_else(|_| result.take())
                }
            }
        }
        match (&call.note, result) {
            (Some(note), Json::String(text)) => *text = format!("{note}\n{text}"),
            (Some(note), Json::Object(fields)) => {
                drop(fields.insert("changedArguments".to_owned(), json!(note)))
            }
            _ => {}
        }
    }
}

/// The refused calls of one answer, which the program never sees.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Refused {
    messages: Vec<Json>,
    pub(super) before: Place,
    /// True if the answer had no other call.
    pub(super) is_whole: bool,
    /// The id of such a call, which the program has received.
    sibling: Option<String>,
    /// The name, the arguments and the reason of each refused call.
    reasons: Vec<[String; 3]>,
}

impl Refused {
    pub(super) fn new(
        messages: Vec<Json>,
        before: Place,
        calls: &[Call],
        verdicts: &BTreeMap<usize, Verdict>,
    ) -> Option<Self> {
        let reason = |call: &Call| match verdicts.get(&call.place)? {
            Verdict::Refusal(why) => Some([&call.name, &call.arguments, why].map(String::clone)),
            Verdict::Arguments(_) => None,
        };
        let sibling = calls.iter().find(|call| reason(call).is_none());
        (!messages.is_empty()).then(|| Self {
            messages,
            before,
            is_whole: sibling.is_none(),
            sibling: sibling.and_then(|call| call.id.clone()),
            reasons: calls.iter().filter_map(reason).collect(),
        })
    }

    /// Why an equal call was refused. Nobody is asked about it again.
    pub(super) fn reason_for(&self, call: &Call) -> Option<&str> {
        let parse = |text: &str| serde_json::from_str(&protected(text)).unwrap_or_default();
        let mut reasons = self.reasons.iter();
        let found = reasons.find(|[name, arguments, _]| {
            *name == call.name && is_same(&parse(arguments), &parse(&call.arguments))
        });
        found.map(|[.., why]| why.as_str())
    }

    /// A place in a later conversation, and the messages that belong there.
    pub(super) fn insertion(
        &self,
        format: GuestFormat,
        request: &Json,
        messages: &[Json],
    ) -> Option<(usize, Vec<Json>)> {
        if self.before.in_later(messages).as_ref() == Some(&self.before) {
            return Some((self.before.length, self.messages.clone()));
        }
        let id = json!(self.sibling.as_ref()?).to_string();
        let mentions = |message: &Json| message.to_string().contains(&id);
        let place = match format {
            GuestFormat::Responses => messages.iter().rposition(mentions),
            _ => messages.iter().position(mentions),
        };
        // A provider that has stored the answer lacks only the results.
        let is_stored = ["/previous_response_id", "/conversation"]
            .iter()
            .any(|path| !at(request, path).is_null());
        let due = self
            .messages
            .iter()
            .filter(|each| !is_stored || each.get("output").is_some());
        Some((place?, due.cloned().collect()))
    }
}

/// Writes the conversation into the request, with the messages about refused calls.
pub(super) fn insert(
    format: GuestFormat,
    request: &mut Json,
    mut messages: Vec<Json>,
    mut insertions: Vec<(usize, Vec<Json>)>,
) {
    insertions.sort_by_key(|(place, _)| *place);
    let first = insertions.first().map_or(usize::MAX, |(place, _)| *place);
    for message in messages.iter_mut().skip(first) {
        drop_thinking(message.get_mut("content"));
    }
    for (place, added) in insertions.into_iter().rev() {
        messages.splice(place..place, added);
    }
    set(request, field(format), messages.into());
}

/// Claude binds each block of thinking to all messages before it, and refuses the block after any others. So a program must
/// hold only blocks that are bound to the conversation which it knows.
pub(super) fn drop_thinking(blocks: Option<&mut Json>) {
    let is_thinking = |block: &Json| {
        text(block, "/type").ends_with("thinking") || block.get("reasoningContent").is_some()
    };
    if let Some(Json::Array(blocks)) = blocks
        && !blocks.iter().all(is_thinking)
    {
        blocks.retain(|block| !is_thinking(block));
    }
}
