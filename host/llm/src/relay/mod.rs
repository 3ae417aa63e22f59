//! Requests in the format of a provider, as the SDKs in existing programs send them: `manes:calls/relay-calls`.
//!
//! Such a request becomes an ordinary [`Request`], so it has the same retries, fallbacks and costs. A server that has its format
//! gets the original body, and any other server a translation.
//!
//! | module | responsibility |
//! |---|---|
//! | `conversation` | translates messages and tools |
//! | `settings` | translates everything else, or says that it cannot |
//! | `answer` | the answer of one call, and the times at which the guest gets pieces of it |
//! | `document` | the whole answer in the guest's format |
//! | `events` | that document as server-sent events |

mod answer;
mod conversation;
mod document;
mod events;
mod settings;

pub(crate) use answer::RelayedAnswer;

use crate::dialect::Format;
use crate::formats::{WireRequest, count, list, text};
use crate::prompt::Prompt;
use crate::types::{RelayedWork, Request};
use manes_policy::classifier::TOKEN_LIMITS;
use serde::Deserialize;
use serde_json::{Map, Value as Json, json};
use settings::Settings;
use std::collections::BTreeSet;

/// The formats in which guests send requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum GuestFormat {
    Chat,
    Responses,
    Messages,
}

impl From<GuestFormat> for Format {
    fn from(format: GuestFormat) -> Self {
        match format {
            GuestFormat::Chat => Self::Chat,
            GuestFormat::Responses => Self::Responses,
            GuestFormat::Messages => Self::Anthropic,
        }
    }
}

/// The record `request` of the interface.
#[derive(Debug, Deserialize)]
pub(crate) struct RelayArguments {
    model: String,
    format: GuestFormat,
    betas: String,
    body: String,
}

/// What a relayed request has beyond an ordinary one.
#[derive(Debug, PartialEq)]
pub(crate) struct Relayed {
    pub(crate) format: GuestFormat,
    pub(crate) losses: Losses,
    body: Json,
    betas: String,
    settings: Settings,
}

/// The parts of a request that a translation does not have.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Losses {
    /// They would change the answer, so the request is not translated.
    refused: BTreeSet<String>,
    /// They mean something only to their own provider, such as hints for its cache. The record of the call names them.
    pub(crate) left_out: BTreeSet<&'static str>,
}

impl RelayArguments {
    /// Reads the body.
    ///
    /// # Errors
    /// No server could answer the request.
    pub(crate) fn into_request(self) -> Result<(Request, Box<Relayed>), String> {
        let fields: Map<String, Json> = serde_json::from_str(&self.body)
            .map_err(|error| format!("the body is not a JSON object: {error}"))?;
        let body = Json::Object(fields);
        if !at(&body, "/n").is_null() && *at(&body, "/n") != 1 {
            return Err("`n` is not supported; send a request for each answer".to_owned());
        }
        let is_custom = |tool: &Json| *at(tool, "/type") == "custom";
        if self.format == GuestFormat::Chat
            && (!at(&body, "/audio").is_null() || list(&body, "/tools").iter().any(is_custom))
        {
            return Err(
                "`audio` and tools of the type `custom` are not supported in Chat Completions"
                    .to_owned(),
            );
        }
        if *at(&body, "/background") == true {
            return Err("`background` is not supported; the host waits for the answer".to_owned());
        }
        if !self
            .betas
            .bytes()
            .all(|byte| byte.is_ascii_graphic() || byte == b' ')
        {
            return Err("`anthropic-beta` has a character that no header can have".to_owned());
        }
        let mut request = Request {
            model: self.model,
            ..Request::default()
        };
        let (mut rest, mut losses) = (body.clone(), Losses::default());
        losses
            .left_out
            .extend((!self.betas.is_empty()).then_some("anthropic-beta"));
        conversation::take(self.format, &mut rest, &mut request, &mut losses);
        let effort = take(&mut rest, self.format.effort())
            .as_str()
            .map(str::to_owned);
        let settings = Settings::take(self.format, rest, &mut request, &mut losses)?;
        let relayed = Box::new(Relayed {
            format: self.format,
            losses,
            body,
            betas: self.betas,
            settings,
        });
        request.relayed = Some(RelayedWork {
            bytes: self.body.len().saturating_sub(request.free_picture_bytes()),
            effort,
            thinking_tokens: relayed.thinking_tokens(),
        });
        Ok((request, relayed))
    }
}

impl GuestFormat {
    /// The place of the effort of reasoning.
    const fn effort(self) -> &'static str {
        match self {
            Self::Chat => "/reasoning_effort",
            Self::Responses => "/reasoning/effort",
            Self::Messages => "/output_config/effort",
        }
    }
}

impl Relayed {
    /// The tokens that the request sets aside for reasoning. Its limit must be higher.
    fn thinking_tokens(&self) -> u32 {
        count(&self.body, "/thinking/budget_tokens")
            .try_into()
            .unwrap_or(u32::MAX)
    }

    /// Completes the request that the host has written for `prompt`. `wire` is `None` if a library speaks the server's format.
    ///
    /// # Errors
    /// The format of the server cannot express the request.
    pub(crate) fn complete(
        &self,
        prompt: &Prompt,
        wire: Option<&mut WireRequest>,
    ) -> Result<(), String> {
        if self.thinking_tokens() >= prompt.limit.tokens.max(1) {
            return Err(format!(
                "`thinking` needs more than {} tokens; raise `max_tokens` in the request or in the section of the model",
                prompt.limit.tokens
            ));
        }
        let missing = match wire {
            Some(wire) if prompt.dialect.format == self.format.into() => {
                self.pass_on(wire);
                return Ok(());
            }
            Some(wire) => self.settings.write(prompt, &mut wire.body),
            None => self.settings.write(prompt, &mut Json::Null),
        };
        let refused: Vec<&str> = self
            .losses
            .refused
            .iter()
            .map(String::as_str)
            .chain(missing)
            .collect();
        if refused.is_empty() {
            return Ok(());
        }
        let provider = match self.format {
            GuestFormat::Chat => "openai",
            GuestFormat::Responses => "openai_resp",
            GuestFormat::Messages => "anthropic",
        };
        Err(format!(
            "the provider has another format, which cannot express {}; change the request, or name a model with uses = \"{provider}/…\"",
            refused.join(", ")
        ))
    }

    /// Replaces the host's body by the guest's. The host keeps the choice of the model and of the limit, and reads a stream.
    fn pass_on(&self, wire: &mut WireRequest) {
        let own = std::mem::replace(&mut wire.body, self.body.clone());
        let limits = TOKEN_LIMITS.map(|name| format!("/{name}"));
        let imposed = ["/model", "/stream", "/stream_options"]
            .into_iter()
            .chain(limits.iter().map(String::as_str));
        // The section of the model may have these settings.
        let defaults = ["/temperature", "/thinking", self.format.effort()].into_iter();
        // Anthropic refuses a temperature beside reasoning.
        let thinks = !["", "disabled"].contains(&text(&self.body, "/thinking/type"));
        let defaults = defaults.filter(|path| !thinks || *path != "/temperature");
        for path in imposed.chain(defaults.filter(|path| at(&self.body, path).is_null())) {
            match at(&own, path) {
                Json::Null => drop(take(&mut wire.body, path)),
                value => set(&mut wire.body, path, value.clone()),
            }
        }
        wire.betas.clone_from(&self.betas);
    }
}

/// The value at a JSON pointer. Null if there is none.
fn at<'a>(json: &'a Json, path: &str) -> &'a Json {
    json.pointer(path).unwrap_or(&Json::Null)
}

/// Removes the field at a JSON pointer. Null if there is none.
fn take(json: &mut Json, path: &str) -> Json {
    let taken = path.rsplit_once('/').and_then(|(parent, name)| {
        json.pointer_mut(parent)?
            .as_object_mut()?
            .shift_remove(name)
    });
    taken.unwrap_or_default()
}

/// Sets the field at a JSON pointer, and creates the objects around it.
fn set(json: &mut Json, path: &str, value: Json) {
    let Some((parent, name)) = path.rsplit_once('/') else {
        *json = value;
        return;
    };
    match json.pointer_mut(parent).and_then(Json::as_object_mut) {
        Some(fields) => drop(fields.insert(name.to_owned(), value)),
        None => set(json, parent, json!({ name: value })),
    }
}

/// A copy of an object in which these fields are replaced.
fn with(object: &Json, fields: Json) -> Json {
    let mut all = object.as_object().cloned().unwrap_or_default();
    if let Json::Object(fields) = fields {
        all.extend(fields);
    }
    all.into()
}
