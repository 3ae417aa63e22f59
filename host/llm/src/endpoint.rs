//! One request to a model server, through `genai`.
//!
//! Answers are streamed. So a server that stops in the middle is noticed early, and people see the text while
//! it arrives.

use crate::types::{Message, Request, Stop, ToolCall, Turn, Usage};
use futures_util::StreamExt as _;
use genai::adapter::AdapterKind;
use genai::chat::{
    Binary, ChatMessage, ChatOptions, ChatRequest, ChatStreamEvent, ContentPart, JsonSpec,
    MessageContent, StopReason, StreamEnd, Tool, ToolResponse,
};
use genai::resolver::{AuthData, Endpoint as Address};
use genai::{Client, ModelIden, ServiceTarget};
use manes_format::ids::Digest;
use manes_runtime::manifest::SecretValue;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::collections::BTreeMap;
use std::time::Duration;

/// Longest name of a tool that all servers accept.
const TOOL_NAME_BYTES_MAX: usize = 64;
/// The largest answer of a model. Models write much less.
const ANSWER_BYTES_MAX: usize = 16 << 20;
/// Number of characters that an error repeats of a server's message.
const MESSAGE_CHARS_MAX: usize = 300;
/// Time to open a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// An answer of an endpoint.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct EndpointAnswer {
    pub(crate) turn: Turn,
    pub(crate) stop: Stop,
    pub(crate) usage: Usage,
}

/// The reaction to a failed request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum AfterError {
    /// The same request may succeed later.
    Retry,
    /// Another model may answer.
    Fallback,
    /// No model can answer this request.
    GiveUp,
}

/// The status of an error if the time for an answer is over.
pub(crate) const TIMEOUT: u16 = 504;

/// Why an endpoint did not answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct EndpointError {
    pub(crate) status: Option<u16>,
    pub(crate) reason: String,
    pub(crate) after: AfterError,
    /// The time for which the server wants no requests.
    pub(crate) retry_after: Option<Duration>,
    /// Whether the server has received the request.
    pub(crate) is_sent: bool,
}

impl EndpointError {
    /// An error that a later request may not have.
    fn interrupted(reason: impl Into<String>) -> Self {
        Self {
            status: None,
            reason: reason.into(),
            after: AfterError::Retry,
            retry_after: None,
            is_sent: true,
        }
    }

    /// The endpoint gets no requests at the moment.
    pub(crate) fn paused(reason: impl Into<String>) -> Self {
        Self {
            is_sent: false,
            ..Self::interrupted(reason)
        }
    }

    /// An error of the request itself.
    pub(crate) fn refused(reason: impl Into<String>) -> Self {
        Self {
            after: AfterError::GiveUp,
            is_sent: false,
            ..Self::interrupted(reason)
        }
    }

    /// True if the server may have written a part of an answer, which then costs money.
    pub(crate) const fn may_have_cost(&self) -> bool {
        self.is_sent && matches!(self.status, None | Some(TIMEOUT))
    }

    /// The meaning of an HTTP status.
    pub(crate) fn from_status(status: u16, retry_after: Option<Duration>, reason: &str) -> Self {
        let after = match status {
            408 | 409 | 425 | 429 | 500.. => AfterError::Retry,
            400 | 413 | 422 => AfterError::GiveUp,
            _ => AfterError::Fallback,
        };
        Self {
            status: Some(status),
            reason: format!("status {status}: {reason}"),
            after,
            retry_after,
            is_sent: true,
        }
    }
}

/// The settings of one request.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RequestSettings {
    pub(crate) max_tokens: u32,
    pub(crate) temperature: Option<f32>,
    /// Longest pause in the answer.
    pub(crate) stall: Duration,
}

/// A model on a server.
#[derive(Debug)]
pub(crate) struct Endpoint {
    client: Client,
    model: ModelIden,
    address: Address,
    key: Option<SecretValue>,
}

impl Endpoint {
    /// True if the server gets no credential. It then costs nothing.
    pub(crate) const fn is_free(&self) -> bool {
        self.key.is_none()
    }

    /// The endpoint of `PROVIDER/MODEL`. Without `url`, the provider has a usual address.
    pub(crate) async fn new(
        uses: &str,
        url: Option<&str>,
        key: Option<SecretValue>,
    ) -> Result<Self, String> {
        let (provider, name) = uses.split_once('/').ok_or_else(|| {
            format!(
                "{uses:?} is not a model; write PROVIDER/MODEL, as in \"anthropic/claude-sonnet-4-5\", or \
                 script:FILE"
            )
        })?;
        let kind = kind(provider)?;
        // Redirects could take the credential to another server, and variables of the environment must not
        // decide which proxy reads it.
        let http = manes_tls::http_client()
            .no_proxy()
            .redirect(reqwest::redirect::Policy::none())
            .connect_timeout(CONNECT_TIMEOUT)
            .build();
        let client = Client::builder()
            .with_reqwest(http.map_err(|error| error.to_string())?)
            .build()
            .map_err(|error| error.to_string())?;
        let model = ModelIden::new(kind, name.to_owned());
        let address = match url {
            Some(url) => Address::from_owned(format!("{}/", url.trim_end_matches('/'))),
            None => {
                let target = client.resolve_service_target(model.clone()).await;
                target.map_err(|error| error.to_string())?.endpoint
            }
        };
        Ok(Self {
            client,
            model,
            address,
            key,
        })
    }

    /// The variable that usually has the credential of a provider.
    pub(crate) fn usual_variable(uses: &str) -> Option<&'static str> {
        let (provider, _) = uses.split_once('/')?;
        kind(provider).ok()?.default_key_env_name()
    }

    /// Sends a request. `on_text` gets the text while it arrives.
    pub(crate) async fn complete(
        &self,
        request: &Request,
        settings: RequestSettings,
        on_text: &(dyn Fn(&str) + Sync),
    ) -> Result<EndpointAnswer, EndpointError> {
        let names = ToolNames::of(request);
        let chat = chat_request(request, &names)?;
        let mut options = ChatOptions::default()
            .with_capture_usage(true)
            .with_capture_content(true)
            .with_capture_reasoning_content(true)
            .with_capture_tool_calls(true)
            .with_max_tokens(settings.max_tokens)
            .with_stream_read_timeout(settings.stall);
        if let Some(temperature) = settings.temperature {
            options = options.with_temperature(f64::from(temperature));
        }
        if let Some(schema) = &request.schema {
            let schema: Json = serde_json::from_str(schema).unwrap_or_default();
            options = options.with_response_format(JsonSpec::new("answer", schema));
        }
        let key = self.key.as_ref().map_or("none", SecretValue::reveal);
        let target = ServiceTarget {
            endpoint: self.address.clone(),
            auth: AuthData::from_single(key),
            model: self.model.clone(),
        };
        let sent = self.client.exec_chat_stream(target, chat, Some(&options));
        let mut stream = sent.await.map_err(|error| self.error(&error))?.stream;
        let (mut text, mut arguments) = (0, 0);
        while let Some(event) = stream.next().await {
            match event.map_err(|error| self.error(&error))? {
                ChatStreamEvent::Chunk(chunk) => {
                    text += chunk.content.len();
                    on_text(&chunk.content);
                }
                ChatStreamEvent::ReasoningChunk(chunk)
                | ChatStreamEvent::ThoughtSignatureChunk(chunk) => text += chunk.content.len(),
                // Each part has all arguments so far.
                ChatStreamEvent::ToolCallChunk(chunk) => {
                    let so_far = chunk.tool_call.fn_arguments.as_str().map_or(0, str::len);
                    arguments = so_far.max(arguments);
                }
                ChatStreamEvent::End(end) => return answer(end, &names),
                ChatStreamEvent::Start | ChatStreamEvent::Heartbeat => {}
            }
            if text + arguments > ANSWER_BYTES_MAX {
                return Err(EndpointError::interrupted(
                    "the answer is larger than 16 MiB",
                ));
            }
        }
        // `genai` ends a stream without an error if the server closes the connection.
        Err(EndpointError::interrupted("the answer ended early"))
    }

    fn unreachable(&self) -> EndpointError {
        let address = self.address.base_url();
        EndpointError {
            is_sent: false,
            ..EndpointError::interrupted(format!(
                "cannot connect to {address}; is the server running?"
            ))
        }
    }

    /// Describes an error of `genai` without the request. Its own texts can contain the request.
    fn error(&self, error: &genai::Error) -> EndpointError {
        if let genai::Error::WebStream { error: inner, .. } = error {
            let is_unreachable = |error: &reqwest::Error| error.is_connect();
            return match inner.downcast_ref::<genai::Error>() {
                Some(inner) => self.error(inner),
                None if inner.downcast_ref().is_some_and(is_unreachable) => self.unreachable(),
                None => EndpointError::interrupted("the connection was lost"),
            };
        }
        if let genai::Error::WebModelCall { webc_error, .. }
        | genai::Error::WebAdapterCall { webc_error, .. } = error
            && let genai::webc::Error::Reqwest(error) = webc_error
            && error.is_connect()
        {
            return self.unreachable();
        }
        let body = match error {
            genai::Error::HttpError { body, .. } => body.clone(),
            genai::Error::ChatResponse { body, .. } => body.to_string(),
            genai::Error::WebModelCall { webc_error, .. }
            | genai::Error::WebAdapterCall { webc_error, .. } => match webc_error {
                genai::webc::Error::ResponseFailedStatus { body, .. } => body.clone(),
                _ => String::new(),
            },
            _ => String::new(),
        };
        let message = server_message(&body);
        let message = self
            .key
            .as_ref()
            .map_or_else(|| message.clone(), |key| key.removed_from(&message));
        // The credential is removed first, so that no part of it stays at the cut.
        let message: String = message.chars().take(MESSAGE_CHARS_MAX).collect();
        let retry_after = error
            .headers()
            .and_then(|headers| headers.get("retry-after")?.to_str().ok()?.parse().ok())
            .map(Duration::from_secs);
        match error.status() {
            Some(status) => EndpointError::from_status(status.as_u16(), retry_after, &message),
            None if message.is_empty() => EndpointError::interrupted(
                "the server does not answer, or its answer is not readable",
            ),
            None => EndpointError::interrupted(message),
        }
    }
}

fn kind(provider: &str) -> Result<AdapterKind, String> {
    AdapterKind::from_lower_str(provider).ok_or_else(|| {
        format!(
            "the provider {provider:?} is not known; known providers are openai, anthropic, gemini, ollama and \
             others. For another server with the protocol of OpenAI, write openai/MODEL and set `url`"
        )
    })
}

/// The message in the body of an error.
fn server_message(body: &str) -> String {
    let json: Json = serde_json::from_str(body).unwrap_or_default();
    let message = ["/error/message", "/message", "/error", "/0/error/message"]
        .iter()
        .find_map(|path| json.pointer(path)?.as_str());
    message.unwrap_or_default().to_owned()
}

/// The names of tools in the form that servers accept, and back.
struct ToolNames {
    original: BTreeMap<String, String>,
}

impl ToolNames {
    fn of(request: &Request) -> Self {
        let tools = request.tools.iter().map(|tool| &tool.name);
        let original = tools.map(|name| (Self::encoded(name), name.clone()));
        Self {
            original: original.collect(),
        }
    }

    /// `files/read` becomes `files__read`.
    fn encoded(name: &str) -> String {
        let is_plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '-');
        let name_with_slash = name.replace('/', "__");
        let plain: String = name_with_slash
            .chars()
            .map(|c| if is_plain(c) { c } else { '_' })
            .collect();
        if plain.len() <= TOOL_NAME_BYTES_MAX {
            return plain;
        }
        let digest = Digest::of(name.as_bytes()).to_string();
        let begin = plain.get(..TOOL_NAME_BYTES_MAX - 9).unwrap_or_default();
        format!("{begin}_{}", digest.get(..8).unwrap_or_default())
    }

    fn original(&self, encoded: String) -> String {
        self.original.get(&encoded).cloned().unwrap_or(encoded)
    }
}

/// The data of a turn that only its provider understands.
#[derive(Debug, Default, Serialize, Deserialize)]
struct TurnState {
    parts: Vec<StatePart>,
    /// Signatures of tool calls, by the id of the call.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    calls: BTreeMap<String, Vec<String>>,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum StatePart {
    Signature(String),
    Reasoning(String),
    Other(Json),
}

fn chat_request(request: &Request, names: &ToolNames) -> Result<ChatRequest, EndpointError> {
    let mut messages: Vec<ChatMessage> = Vec::new();
    let mut results = Vec::new();
    for message in &request.messages {
        if !matches!(message, Message::Tool(_)) && !results.is_empty() {
            messages.push(ChatMessage::from(std::mem::take(&mut results)));
        }
        match message {
            Message::System(text) => messages.push(ChatMessage::system(text.as_str())),
            Message::User(text) => messages.push(ChatMessage::user(text.as_str())),
            Message::Attachment(attachment) => {
                let binary = Binary::from_base64(&*attachment.media_type, &*attachment.data, None);
                match messages.last_mut() {
                    Some(last) if last.role == genai::chat::ChatRole::User => {
                        last.content.push(binary);
                    }
                    _ => messages.push(ChatMessage::user(ContentPart::Binary(binary))),
                }
            }
            Message::Assistant(turn) => messages.push(assistant(turn)),
            Message::Tool(result) => {
                let response = ToolResponse::new(result.id.as_str(), result.text.as_str());
                results.push(match request.called_tool(&result.id) {
                    Some(name) => response.with_fn_name(ToolNames::encoded(name)),
                    None => response,
                });
            }
        }
    }
    if !results.is_empty() {
        messages.push(ChatMessage::from(results));
    }
    let mut tools = Vec::new();
    for tool in &request.tools {
        let schema: Json = serde_json::from_str(&tool.parameters).map_err(|error| {
            EndpointError::refused(format!("the schema of {} is not JSON: {error}", tool.name))
        })?;
        let encoded = ToolNames::encoded(&tool.name);
        debug_assert!(names.original.contains_key(&encoded));
        tools.push(
            Tool::new(encoded)
                .with_description(tool.description.as_str())
                .with_schema(schema),
        );
    }
    let chat = ChatRequest::from_messages(messages);
    Ok(if tools.is_empty() {
        chat
    } else {
        chat.with_tools(tools)
    })
}

fn assistant(turn: &Turn) -> ChatMessage {
    let state: TurnState = serde_json::from_str(&turn.state).unwrap_or_default();
    let mut parts: Vec<ContentPart> = Vec::new();
    parts.extend(state.parts.into_iter().map(|part| match part {
        StatePart::Signature(text) => ContentPart::ThoughtSignature(text),
        StatePart::Reasoning(text) => ContentPart::ReasoningContent(text),
        StatePart::Other(data) => ContentPart::from_custom(data, None),
    }));
    if !turn.text.is_empty() {
        parts.push(ContentPart::from_text(turn.text.as_str()));
    }
    parts.extend(turn.calls.iter().map(|call| {
        ContentPart::ToolCall(genai::chat::ToolCall {
            call_id: call.id.clone(),
            fn_name: ToolNames::encoded(&call.name),
            fn_arguments: serde_json::from_str(&call.arguments).unwrap_or_default(),
            thought_signatures: state.calls.get(&call.id).cloned(),
        })
    }));
    ChatMessage::assistant(MessageContent::from_parts(parts))
}

fn answer(end: StreamEnd, names: &ToolNames) -> Result<EndpointAnswer, EndpointError> {
    let mut turn = Turn::default();
    let mut state = TurnState::default();
    let content = end.captured_content.unwrap_or_default();
    for part in content.into_parts() {
        match part {
            ContentPart::Text(text) => turn.text.push_str(&text),
            ContentPart::ToolCall(call) => {
                let arguments = match call.fn_arguments {
                    Json::Null => "{}".to_owned(),
                    // `genai` passes on arguments that are not valid JSON as text.
                    Json::String(text) => text,
                    arguments => arguments.to_string(),
                };
                state.calls.extend(
                    call.thought_signatures
                        .map(|all| (call.call_id.clone(), all)),
                );
                turn.calls.push(ToolCall {
                    id: call.call_id,
                    name: names.original(call.fn_name),
                    arguments,
                });
            }
            ContentPart::ThoughtSignature(text) => state.parts.push(StatePart::Signature(text)),
            ContentPart::ReasoningContent(text) => state.parts.push(StatePart::Reasoning(text)),
            ContentPart::Custom(custom) => {
                state.parts.push(StatePart::Other(custom.data().clone()));
            }
            ContentPart::Binary(_) | ContentPart::ToolResponse(_) => {}
        }
    }
    if !state.parts.is_empty() || !state.calls.is_empty() {
        turn.state = serde_json::to_string(&state).unwrap_or_default();
    }
    let tokens = |tokens: Option<i32>| tokens.and_then(|n| u64::try_from(n).ok());
    let usage = end.captured_usage.unwrap_or_default();
    let details = usage.prompt_tokens_details;
    let cached = details.and_then(|details| tokens(details.cached_tokens));
    let stop = match end.captured_stop_reason {
        _ if !turn.calls.is_empty() => Stop::Calls,
        Some(StopReason::MaxTokens(_)) => Stop::Length,
        Some(StopReason::ContentFilter(_)) => Stop::Filtered,
        _ => Stop::Done,
    };
    Ok(EndpointAnswer {
        turn,
        stop,
        usage: Usage {
            input: tokens(usage.prompt_tokens).unwrap_or_default(),
            cached: cached.unwrap_or_default(),
            output: tokens(usage.completion_tokens).unwrap_or_default(),
            cost: None,
        },
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tool_names_come_back() {
        let long = format!("server/{}", "x".repeat(80));
        let names = ["files/read", "a.b/c d", &long];
        let request = Request {
            tools: names
                .iter()
                .map(|name| crate::types::Tool {
                    name: (*name).to_owned(),
                    description: String::new(),
                    parameters: "{}".to_owned(),
                })
                .collect(),
            ..Request::default()
        };
        let known = ToolNames::of(&request);
        for name in names {
            let encoded = ToolNames::encoded(name);
            assert!(encoded.len() <= TOOL_NAME_BYTES_MAX && !encoded.contains(['/', '.', ' ']));
            assert_eq!(known.original(encoded), name);
        }
    }

    #[test]
    fn only_the_message_of_a_server_is_repeated() {
        assert_eq!(
            server_message(r#"{"error":{"message":"too long","x":1}}"#),
            "too long"
        );
        assert_eq!(server_message("<html>secret</html>"), "");
    }
}
