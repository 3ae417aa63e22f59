//! Puts files into a body that is passed on, and shortens it. Everything else in it stays as the guest has written it.

use super::{GuestFormat, at, items, set};
use crate::fitting::{Fitting, Passage, Speaker};
use crate::formats::{file_part, text};
use crate::types::{Attachment, Request};
use serde_json::{Value as Json, json};

/// The fields of a message or part that lead to its texts, in all formats.
const CONTENT: [&str; 6] = [
    "content",
    "parts",
    "text",
    "output",
    "toolResult",
    "functionResponse",
];
/// The fields in which Gemini and Converse have a result as an object.
const OBJECTS: [&str; 2] = ["response", "json"];

/// Applies `fitting` to the body from which `request` was read.
pub(crate) fn fit(body: &mut Json, format: GuestFormat, request: &Request, fitting: &Fitting) {
    if !fitting.may_change(request) {
        return;
    }
    let list = match format {
        GuestFormat::Responses => "/input",
        GuestFormat::Gemini => "/contents",
        _ => "/messages",
    };
    match body.pointer_mut(list) {
        Some(question @ Json::String(_)) => {
            *question = json!([{ "role": "user", "content": question }])
        }
        Some(one @ Json::Object(_)) => *one = json!([one]),
        _ => {}
    }
    let Found {
        passages, paths, ..
    } = Found::in_body(body, list);
    let plan = fitting.plan(request, &passages);
    for (path, change) in paths.iter().zip(plan.changes) {
        let Some(change) = change else { continue };
        match body.pointer_mut(path) {
            Some(Json::String(text)) => *text = change.text,
            _ => set(body, path, json!({ "output": change.text })),
        }
        for file in change.files {
            attach(body, path, format, file);
        }
    }
    if let Some(Json::Array(messages)) = body.pointer_mut(list) {
        let mut places = 0..;
        messages.retain(|message| {
            places.next() >= Some(plan.first_message) || speaker_of(message) == Speaker::System
        });
    }
}

/// Adds a file at the end of the message that has the text at `path`.
fn attach(body: &mut Json, path: &str, format: GuestFormat, file: &Attachment) {
    let steps: Vec<&str> = path.split('/').take(4).collect();
    let Some(content) = body.pointer_mut(&steps.join("/")) else {
        return;
    };
    let mut parts = match content.take() {
        Json::Array(parts) => parts,
        Json::String(text) if format == GuestFormat::Responses => {
            vec![json!({ "type": "input_text", "text": text })]
        }
        Json::String(text) => vec![json!({ "type": "text", "text": text })],
        one => vec![one],
    };
    let kind = file.media_type.rsplit('/').next();
    parts.push(match format {
        GuestFormat::Converse if file.is_picture() => json!({ "image": { "format": kind, "source": { "bytes": file.data } } }),
        GuestFormat::Converse => {
            // No two documents may have the same name.
            let name = format!("attachment{}-{}", steps.join("-"), parts.len());
            json!({ "document": { "format": kind, "name": name, "source": { "bytes": file.data } } })
        }
        _ => file_part(format.into(), file),
    });
    *content = parts.into();
}

fn speaker_of(message: &Json) -> Speaker {
    match (text(message, "/role"), text(message, "/type")) {
        ("system" | "developer", _) => Speaker::System,
        ("user", _) | ("", "") => Speaker::User,
        ("tool" | "function", _) => Speaker::Tool,
        (_, kind) if kind.ends_with("_output") => Speaker::Tool,
        _ => Speaker::Model,
    }
}

/// The texts of a body, with their JSON pointers.
#[derive(Default)]
struct Found<'a> {
    passages: Vec<Passage<'a>>,
    paths: Vec<String>,
    message: usize,
}

impl<'a> Found<'a> {
    fn in_body(body: &'a Json, list: &str) -> Self {
        let mut found = Self::default();
        for path in ["/system", "/instructions", "/systemInstruction"] {
            found.add(at(body, path), path, Speaker::System);
        }
        for message in items(at(body, list)) {
            found.add_at_least_one(
                message,
                &format!("{list}/{}", found.message),
                speaker_of(message),
            );
            found.message += 1;
        }
        found
    }

    fn push(&mut self, text: std::borrow::Cow<'a, str>, path: &str, speaker: Speaker) {
        self.passages.push(Passage {
            message: self.message,
            speaker,
            text,
        });
        self.paths.push(path.to_owned());
    }

    /// A call or result without a text still belongs to its turn. No plan changes its empty passage.
    fn add_at_least_one(&mut self, value: &'a Json, path: &str, speaker: Speaker) {
        let before = self.passages.len();
        self.add(value, path, speaker);
        if self.passages.len() == before && speaker != Speaker::User {
            self.push("".into(), path, speaker);
        }
    }

    fn add(&mut self, value: &'a Json, path: &str, speaker: Speaker) {
        let has = |field| value.get(field).is_some_and(|inner| !inner.is_null());
        let is_result =
            text(value, "/type") == "tool_result" || has("toolResult") || has("functionResponse");
        match value {
            _ if is_result && speaker != Speaker::Tool => {
                self.add_at_least_one(value, path, Speaker::Tool)
            }
            _ if has("thoughtSignature") || text(value, "/type") == "reasoning" => {}
            Json::String(text) => self.push(text.into(), path, speaker),
            Json::Array(parts) => {
                for (place, part) in parts.iter().enumerate() {
                    self.add(part, &format!("{path}/{place}"), speaker);
                }
            }
            Json::Object(fields) => {
                for (name, inner) in fields {
                    if CONTENT.contains(&name.as_str()) {
                        self.add(inner, &format!("{path}/{name}"), speaker);
                    } else if OBJECTS.contains(&name.as_str()) && speaker == Speaker::Tool {
                        self.push(inner.to_string().into(), &format!("{path}/{name}"), speaker);
                    }
                }
            }
            _ => {}
        }
    }
}
