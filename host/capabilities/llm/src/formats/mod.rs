//! The wire formats of providers. Each module writes the requests of one format and reads its answers.
//!
//! Answers are read leniently, field by field, because many servers only resemble the provider whose format they use.
//! `just check-providers` validates the requests against the types of the providers' own SDKs.

mod anthropic;
pub(crate) mod bedrock;
mod chat;
mod cohere;
pub(crate) mod converse;
mod gemini;
mod interactions;
mod ollama;
mod responses;
mod text_piece;
pub(crate) mod vertex;

pub(crate) use chat::call as chat_call;

use crate::dialect::Format;
use crate::error::EndpointError;
use crate::prompt::{Part, Prompt};
use crate::received::Received;
use crate::types::Attachment;
use serde_json::Value as Json;
use text_piece::TextReader;

/// A request in one format.
#[derive(Debug, Clone)]
pub(crate) struct WireRequest {
    /// The part of the address after the base.
    pub(crate) path: String,
    pub(crate) query: Option<(&'static str, &'static str)>,
    /// The header that has the credential, and the text before the credential.
    pub(crate) credential: (&'static str, &'static str),
    pub(crate) header: Option<(&'static str, &'static str)>,
    /// The value of the header `anthropic-beta`, or empty.
    pub(crate) betas: String,
    pub(crate) body: Json,
    pub(crate) read: Reader,
    pub(crate) read_text: TextReader,
    /// True if the answer has the frames of Bedrock.
    pub(crate) is_binary: bool,
}

/// Adds one frame to an answer.
pub(crate) type Reader = fn(&mut Received, &Json) -> Result<(), EndpointError>;

impl WireRequest {
    /// A request with a bearer token. Fields of `body` that are null or an empty list are left out.
    pub(crate) fn new(path: impl Into<String>, body: Json, read: Reader) -> Self {
        Self {
            path: path.into(),
            query: None,
            credential: ("authorization", "Bearer "),
            header: None,
            betas: String::new(),
            body: present(body),
            read,
            read_text: |_| None,
            is_binary: false,
        }
    }

    /// A request whose answer is no stream, so that there are no frames to read.
    pub(crate) fn without_stream(path: impl Into<String>, body: Json) -> Self {
        Self::new(path, body, |_, _| Ok(()))
    }

    /// Writes a request.
    ///
    /// # Errors
    /// The format cannot carry one of the files.
    pub(crate) fn of(prompt: &Prompt) -> Result<Self, EndpointError> {
        Ok(match prompt.dialect.format {
            Format::Chat => chat::request(prompt),
            Format::Responses => responses::request(prompt),
            Format::Anthropic => anthropic::request(prompt),
            Format::Gemini => gemini::request(prompt),
            Format::Ollama => ollama::request(prompt),
            Format::Converse => converse::request(prompt)?,
            Format::Interactions => interactions::request(prompt),
            Format::Cohere => cohere::request(prompt)?,
        })
    }
}

/// A file as a part of the user's message, in one of the formats that guests write.
pub(crate) fn file_part(format: Format, file: &Attachment) -> Json {
    let part = Part::File(file.clone());
    match format {
        Format::Responses => responses::part(&part),
        Format::Anthropic => anthropic::part(&part),
        Format::Gemini => gemini::part(&part),
        _ => chat::part(&part),
    }
}

/// The places of the messages whose ends Claude is asked to cache. `questions` says for each message whether the user wrote it.
///
/// Writing to the cache costs more, so a conversation is cached only if it is likely to go on. A mark finds earlier entries only
/// within 20 blocks, so the question before the last message is marked too.
fn cached_messages(prompt: &Prompt, questions: impl Iterator<Item = bool>) -> Vec<usize> {
    let mut questions: Vec<bool> = questions.collect();
    let last = questions.pop().map(|_| questions.len());
    let previous = questions.iter().rposition(|is_question| *is_question);
    let goes_on = !prompt.tools.is_empty() || previous.is_some();
    previous
        .into_iter()
        .chain(last.filter(|_| goes_on))
        .collect()
}

/// The answer that a server would give to a file for which its format has no place.
fn unfit(file: &Attachment) -> EndpointError {
    EndpointError::from_status(
        415,
        None,
        &format!("the provider takes no file of the type {}", file.media_type),
    )
}

/// An object without its fields that are null or an empty list.
pub(crate) fn present(mut object: Json) -> Json {
    if let Some(fields) = object.as_object_mut() {
        fields.retain(|_, value| !value.is_null() && !value.as_array().is_some_and(Vec::is_empty));
    }
    object
}

/// The value at a JSON pointer without escapes. Unlike [`Json::pointer`], it allocates nothing, which counts in streams.
pub(crate) fn find<'a>(json: &'a Json, path: &str) -> Option<&'a Json> {
    path.split('/')
        .skip(1)
        .try_fold(json, |json, key| match json {
            Json::Array(items) => items.get(key.parse::<usize>().ok()?),
            _ => json.get(key),
        })
}

/// The text at a JSON pointer. Empty if there is none.
pub(crate) fn text<'a>(json: &'a Json, path: &str) -> &'a str {
    find(json, path).and_then(Json::as_str).unwrap_or_default()
}

/// The count at a JSON pointer. Zero if there is none.
pub(crate) fn count(json: &Json, path: &str) -> u64 {
    find(json, path).and_then(Json::as_u64).unwrap_or_default()
}

/// The list at a JSON pointer. Empty if there is none.
pub(crate) fn list<'a>(json: &'a Json, path: &str) -> &'a [Json] {
    find(json, path)
        .and_then(Json::as_array)
        .map_or(&[], Vec::as_slice)
}

/// Appends a text to a field of a block.
pub(crate) fn append(block: &mut Json, field: &str, more: &str) {
    if let Some(fields) = block.as_object_mut() {
        match fields.get_mut(field) {
            Some(Json::String(text)) => text.push_str(more),
            _ => drop(fields.insert(field.to_owned(), more.into())),
        }
    }
}

/// Both ways to read the frames of one format.
pub(crate) type Readers = (TextReader, Reader);
