//! Requests in the format of a provider, as the SDKs in existing programs send them: `manes:calls/relay-calls`.
//!
//! Such a request becomes an ordinary [`Request`], so it has the same retries, fallbacks and costs. A server that has its format
//! gets the original body, and any other server a translation.
//!
//! The enum of the interface is released, so a body names any further format itself: see [`FurtherFormat`].
//!
//! | module | responsibility |
//! |---|---|
//! | `conversation` | translates messages and tools |
//! | `settings` | translates everything else, or says that it cannot |
//! | `gemini`, `converse` | rewrite these two formats as one that the modules above read |
//! | `fitted` | adds files to a body that is passed on, and shortens it |
//! | `embeddings` | requests for embeddings, and their answers |
//! | `answer` | the answer of one call, and the times at which the guest gets pieces of it |
//! | `document` | the whole answer in the guest's format |
//! | `events` | that document as server-sent events |
//! | `verdicts` | removes or changes calls in that document, for the rules on a program's own tools |
//! | `judge` | applies these rules to the requests and answers of a turn |
//! | `held` | an answer whose calls the program has not got yet |

mod answer;
mod conversation;
mod converse;
mod document;
mod embeddings;
mod events;
mod fitted;
mod gemini;
mod held;
mod judge;
mod settings;
#[cfg(test)]
mod tests;
mod verdicts;

pub(crate) use answer::RelayedAnswer;
pub(crate) use embeddings::EmbeddingRequest;
pub(crate) use fitted::fit;
pub use held::{StreamMode, has_mark};
pub use judge::{Judge, Next, Question, Reply as JudgedReply};

use crate::dialect::Format;
use crate::formats::{WireRequest, count, find, list, present, text};
use crate::prompt::Prompt;
use crate::types::{Message, RelayedWork, Request};
use manes_policy::classifier::{DEFAULT_MODEL, FurtherFormat, JUDGED_FIELD, TOKEN_LIMITS};
use serde::Deserialize;
use serde_json::{Map, Value as Json, json};
use settings::Settings;
use std::collections::BTreeSet;

/// The formats in which guests send requests.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum GuestFormat {
    #[default]
    Chat,
    Responses,
    #[serde(alias = "invoke")]
    Messages,
    Gemini,
    Converse,
}

impl From<GuestFormat> for Format {
    fn from(format: GuestFormat) -> Self {
        match format {
            GuestFormat::Chat => Self::Chat,
            GuestFormat::Responses => Self::Responses,
            GuestFormat::Messages | GuestFormat::Converse => Self::Anthropic,
            GuestFormat::Gemini => Self::Gemini,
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

/// What a call asks of its model.
#[derive(Debug)]
pub(crate) enum Work {
    Answer(Request, Option<Box<Relayed>>),
    Embeddings(EmbeddingRequest),
}

/// What a relayed request has beyond an ordinary one.
#[derive(Debug, PartialEq)]
pub(crate) struct Relayed {
    pub(crate) format: GuestFormat,
    pub(crate) losses: Losses,
    body: Json,
    /// The request of Converse from which `body` was written.
    converse: Option<Json>,
    betas: String,
    settings: Settings,
    /// Present if the calls in a streamed answer will be judged.
    judged: Option<StreamMode>,
}

/// The parts of a request that a translation does not have.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Losses {
    /// They would change the answer, so the request is not translated.
    refused: BTreeSet<String>,
    /// True if one of those may be a part of a message, and not a tool or a setting.
    pub(crate) has_refused_content: bool,
    /// They mean something only to their own provider, such as hints for its cache. The record of the call names them.
    pub(crate) left_out: BTreeSet<&'static str>,
}

impl Losses {
    /// Refuses the fields of an object that have a value.
    fn refuse_fields(&mut self, object: &Json) {
        let given = object
            .as_object()
            .into_iter()
            .flatten()
            .filter(|(_, value)| !is_empty(value));
        self.refused.extend(given.map(|(name, _)| name.clone()));
    }

    /// Fails if a translation would change the request. The server's format lacks the settings `missing`, and `provider` has the
    /// format of the guest.
    fn check(&self, missing: &[&str], provider: &str) -> Result<(), String> {
        let refused = Vec::from_iter(
            self.refused
                .iter()
                .map(String::as_str)
                .chain(missing.iter().copied()),
        );
        if refused.is_empty() {
            return Ok(());
        }
        Err(format!(
            "the provider has another format, which cannot express {}; change the request, or name a model with uses = \"{provider}/…\"",
            refused.join(", ")
        ))
    }
}

impl RelayArguments {
    /// Reads the body.
    ///
    /// # Errors
    /// No server could answer the request.
    pub(crate) fn into_work(mut self) -> Result<Work, String> {
        let mut fields: Map<String, Json> = serde_json::from_str(&self.body)
            .map_err(|error| format!("the body is not a JSON object: {error}"))?;
        if self.model.is_empty() {
            DEFAULT_MODEL.clone_into(&mut self.model);
        }
        let Some(further) = FurtherFormat::take(&mut fields) else {
            return self.into_answer(fields.into());
        };
        self.betas = further.betas(&fields);
        let body = fields.into();
        match further {
            FurtherFormat::Gemini => Self {
                format: GuestFormat::Gemini,
                ..self
            }
            .into_answer(body),
            FurtherFormat::Converse => Self {
                format: GuestFormat::Converse,
                ..self
            }
            .into_answer(body),
            FurtherFormat::Embeddings => {
                EmbeddingRequest::of_openai(self.model, body).map(Work::Embeddings)
            }
            FurtherFormat::GeminiEmbeddings => {
                EmbeddingRequest::of_gemini(self.model, body).map(Work::Embeddings)
            }
        }
    }

    fn into_answer(self, mut body: Json) -> Result<Work, String> {
        let (mut losses, mut converse) = (Losses::default(), None);
        let judged = StreamMode::deserialize(take(&mut body, &format!("/{JUDGED_FIELD}"))).ok();
        if self.format == GuestFormat::Converse {
            converse::take_settings_of_bedrock(&mut body, &mut losses)?;
            let messages = converse::as_messages(body.clone())?;
            converse = Some(std::mem::replace(&mut body, messages));
        }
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
        let (format, readable) = match self.format {
            GuestFormat::Gemini => (GuestFormat::Chat, &gemini::as_chat(&body, &mut losses)?),
            GuestFormat::Converse => (GuestFormat::Messages, &body),
            format => (format, &body),
        };
        losses
            .left_out
            .extend((!self.betas.is_empty()).then_some("anthropic-beta"));
        let mut rest = conversation::read(format, readable, &mut request, &mut losses);
        let effort = take(&mut rest, format.effort()).as_str().map(str::to_owned);
        let settings = Settings::take(format, rest, &mut request, &mut losses)?;
        let relayed = Box::new(Relayed {
            format: self.format,
            losses,
            body,
            converse,
            betas: self.betas,
            settings,
            judged,
        });
        request.relayed = Some(RelayedWork {
            bytes: self.body.len().saturating_sub(request.free_picture_bytes()),
            effort,
            thinking_tokens: relayed.thinking_tokens(),
        });
        Ok(Work::Answer(request, Some(relayed)))
    }
}

/// The instructions and the names of the tools in a relayed request. `None` for any other value.
#[must_use]
pub fn briefing(request: &Json) -> Option<(String, Vec<String>)> {
    let arguments = RelayArguments::deserialize(request).ok()?;
    let tools = Judge::offered(&arguments.body, &["*".to_owned()]);
    let Work::Answer(request, _) = arguments.into_work().ok()? else {
        return None;
    };
    let instructions = request.messages.iter().filter_map(|message| match message {
        Message::System(text) => Some(text.as_str()),
        _ => None,
    });
    Some((Vec::from_iter(instructions).join("\n"), tools))
}

impl GuestFormat {
    /// The place of the effort of reasoning.
    const fn effort(self) -> &'static str {
        match self {
            Self::Chat => "/reasoning_effort",
            Self::Responses => "/reasoning/effort",
            Self::Messages | Self::Converse => "/output_config/effort",
            Self::Gemini => "/generationConfig/thinkingConfig",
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

    /// The format in which the guest's own body reaches a server of this format. `None` if the server needs a translation.
    pub(crate) fn passed_on_as(&self, format: Format) -> Option<GuestFormat> {
        match (self.format, format) {
            (GuestFormat::Converse, Format::Converse) => Some(GuestFormat::Converse),
            (GuestFormat::Converse, Format::Anthropic) => Some(GuestFormat::Messages),
            (own, _) => (format == own.into()).then_some(own),
        }
    }

    /// Replaces the host's body by the guest's `body` in Converse. The section's effort stays unless the guest sets its own.
    fn pass_to_bedrock(&self, body: &Json, prompt: &Prompt, wire: &mut WireRequest) {
        let own = std::mem::replace(
            &mut wire.body,
            present(converse::for_bedrock(body.clone(), prompt)),
        );
        let efforts = [
            self.format.effort(),
            "/thinking",
            "/reasoning",
            "/reasoning_effort",
            "/reasoningConfig",
        ];
        if efforts.iter().any(|path| !at(&self.body, path).is_null()) {
            return;
        }
        let paths = efforts.map(|path| format!("/additionalModelRequestFields{path}"));
        for path in paths
            .iter()
            .map(String::as_str)
            .chain(["/outputConfig/effort"])
        {
            if let Some(value) = own.pointer(path) {
                set(&mut wire.body, path, value.clone());
            }
        }
        if at(&own, "/inferenceConfig").is_null() {
            take(&mut wire.body, "/inferenceConfig/maxTokens");
            take(&mut wire.body, "/inferenceConfig/temperature");
        }
    }

    /// True if the answer has to call a tool.
    pub(crate) const fn forces_call(&self) -> bool {
        self.settings.forces_call()
    }

    /// Completes the request that the host has written for `prompt`.
    ///
    /// # Errors
    /// The format of the server cannot express the request.
    pub(crate) fn complete(&self, prompt: &Prompt, wire: &mut WireRequest) -> Result<(), String> {
        if let (Some(body), Format::Converse) = (&self.converse, prompt.dialect.format) {
            self.pass_to_bedrock(body, prompt, wire);
            return Ok(());
        }
        if self.thinking_tokens() >= prompt.limit.tokens.max(1) {
            return Err(format!(
                "`thinking` needs more than {} tokens; raise `max_tokens` in the request or in the section of the model",
                prompt.limit.tokens
            ));
        }
        if prompt.dialect.format == self.format.into() {
            let forbids_storing = *at(&wire.body, "/store") == false;
            self.pass_on(wire);
            if forbids_storing {
                self.forbid_storing(prompt, &mut wire.body);
            }
            if prompt.dialect.takes_betas {
                wire.betas.clone_from(&self.betas);
            }
            return Ok(());
        }
        let missing = self.settings.write(prompt, &mut wire.body);
        let provider = match self.format {
            GuestFormat::Chat => "openai",
            GuestFormat::Responses => "openai_resp",
            GuestFormat::Messages | GuestFormat::Converse => "anthropic",
            GuestFormat::Gemini => "gemini",
        };
        self.losses.check(&missing, provider)
    }

    /// Keeps the conversation from the provider's store, unless the guest decides that, or continues one that is stored.
    fn forbid_storing(&self, prompt: &Prompt, body: &mut Json) {
        let choices = ["/store", "/conversation", "/previous_response_id"];
        if choices.iter().any(|path| !at(&self.body, path).is_null()) {
            return;
        }
        set(body, "/store", false.into());
        // The guest sends the reasoning of this answer back, and the provider could not look it up.
        let may_reason = prompt.dialect.takes_hints && !prompt.tools.is_empty();
        if self.format == GuestFormat::Responses && (prompt.dialect.seals_reasoning || may_reason) {
            let sealed = json!("reasoning.encrypted_content");
            let mut included = items(at(body, "/include")).to_vec();
            if !included.contains(&sealed) {
                included.push(sealed);
            }
            set(body, "/include", included.into());
        }
    }

    /// Replaces the host's body by the guest's. The host keeps the choice of the model and of the limit, and reads a stream.
    fn pass_on(&self, wire: &mut WireRequest) {
        let own = std::mem::replace(&mut wire.body, self.body.clone());
        let limits = TOKEN_LIMITS.map(|name| format!("/{name}"));
        let imposed = [
            "/model",
            "/stream",
            "/stream_options",
            "/generationConfig/maxOutputTokens",
        ]
        .into_iter()
        .chain(limits.iter().map(String::as_str));
        // The section of the model may have these settings.
        let defaults = [
            "/temperature",
            "/generationConfig/temperature",
            "/thinking",
            self.format.effort(),
        ]
        .into_iter();
        // Anthropic refuses a temperature beside reasoning.
        let thinks = !["", "disabled"].contains(&text(&self.body, "/thinking/type"));
        let defaults = defaults.filter(|path| !thinks || *path != "/temperature");
        for path in imposed.chain(defaults.filter(|path| at(&self.body, path).is_null())) {
            match at(&own, path) {
                Json::Null => drop(take(&mut wire.body, path)),
                value => set(&mut wire.body, path, value.clone()),
            }
        }
    }
}

/// The value at a JSON pointer. Null if there is none.
fn at<'a>(json: &'a Json, path: &str) -> &'a Json {
    find(json, path).unwrap_or(&Json::Null)
}

/// The items of a list. A single value stands for a list with this item.
fn items(json: &Json) -> &[Json] {
    match json {
        Json::Null => &[],
        Json::Array(items) => items,
        one => std::slice::from_ref(one),
    }
}

fn is_empty(value: &Json) -> bool {
    match value {
        Json::Array(items) => items.is_empty(),
        Json::Object(fields) => fields.values().all(Json::is_null),
        other => other.is_null(),
    }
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
