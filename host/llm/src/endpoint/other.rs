//! The formats that only `genai` speaks, such as those of Bedrock, Vertex and Cohere.

use super::{ANSWER_BYTES_MAX, Connection, too_large};
use crate::calls::CallPiece;
use crate::error::EndpointError;
use crate::prompt::{Entry, Part, Prompt, SentTurn, StatePart, pictures_of};
use crate::received::{Ending, Received};
use crate::types::Usage;
use futures_util::StreamExt as _;
use genai::adapter::AdapterKind;
use genai::chat::{
    Binary, ChatMessage, ChatOptions, ChatRequest, ChatStreamEvent, ContentPart, JsonSpec,
    MessageContent, ReasoningEffort, StopReason, StreamEnd, Tool, ToolResponse,
};
use genai::resolver::{AuthData, Endpoint as Address};
use genai::{Client, ModelIden, ServiceTarget};
use manes_manifest::SecretValue;
use tokio::time::timeout;

/// Sends a request, and adds its answer to `answer`.
pub(super) async fn send(
    (connection, kind): (&Connection, AdapterKind),
    prompt: &Prompt,
    answer: &mut Received,
    on_text: &(dyn Fn(&str) + Sync),
) -> Result<(), EndpointError> {
    let client = Client::builder()
        .with_reqwest(connection.http.clone())
        .build();
    let client = client.map_err(|error| EndpointError::refused(error.to_string()))?;
    let credentials = connection.credentials.get();
    let key = credentials.key.as_ref().map_or("none", SecretValue::reveal);
    let target = ServiceTarget {
        endpoint: Address::from_owned(connection.address("").to_string()),
        auth: AuthData::from_single(key),
        model: ModelIden::new(kind, prompt.model.clone()),
    };
    let options = options(connection, prompt);
    let silent = |_| EndpointError::silent(connection.stall);
    let failed = |error: genai::Error| describe(&error, connection);
    let sent = client.exec_chat_stream(target, request(prompt), Some(&options));
    let sent = timeout(connection.stall, sent).await.map_err(silent)?;
    let mut stream = sent.map_err(failed)?.stream;
    while let Some(event) = timeout(connection.stall, stream.next())
        .await
        .map_err(silent)?
    {
        let mut arguments = 0;
        match event.map_err(failed)? {
            ChatStreamEvent::Chunk(chunk) => {
                answer.text += &chunk.content;
                on_text(answer.new_text());
            }
            ChatStreamEvent::ReasoningChunk(chunk)
            | ChatStreamEvent::ThoughtSignatureChunk(chunk) => {
                answer.thought_bytes += chunk.content.len();
            }
            // Each part has all arguments so far.
            ChatStreamEvent::ToolCallChunk(chunk) => {
                arguments = chunk.tool_call.fn_arguments.as_str().map_or(0, str::len);
            }
            ChatStreamEvent::End(end) => {
                read_end(answer, end);
                break;
            }
            ChatStreamEvent::Start | ChatStreamEvent::Heartbeat => {}
        }
        if answer.bytes() + arguments > ANSWER_BYTES_MAX {
            return Err(too_large());
        }
    }
    Ok(())
}

fn options(connection: &Connection, prompt: &Prompt) -> ChatOptions {
    let credentials = connection.credentials.get();
    let headers = credentials.headers.iter();
    let headers = headers
        .filter_map(|(name, value)| Some((name.to_string(), value.to_str().ok()?.to_owned())));
    let mut options = ChatOptions::default()
        .with_capture_usage(true)
        .with_capture_content(true)
        .with_capture_reasoning_content(true)
        .with_capture_tool_calls(true)
        .with_max_tokens(prompt.limit.tokens)
        .with_extra_headers(headers.collect::<Vec<_>>());
    options.temperature = prompt.temperature;
    options.reasoning_effort = prompt
        .effort
        .as_deref()
        .and_then(ReasoningEffort::from_keyword);
    if !connection.extra_body.is_empty() {
        options = options.with_extra_body(connection.extra_body.clone().into());
    }
    match &prompt.schema {
        Some(schema) => options.with_response_format(JsonSpec::new("answer", schema.clone())),
        None => options,
    }
}

fn request(prompt: &Prompt) -> ChatRequest {
    let mut messages = Vec::new();
    for entry in &prompt.entries {
        match entry {
            Entry::System(text) => messages.push(ChatMessage::system(text.as_str())),
            Entry::User(parts) => messages.push(user(parts)),
            Entry::Assistant(turn) => messages.push(assistant(turn)),
            Entry::Results(results) => {
                let responses = results.iter().map(|result| {
                    ToolResponse::new(result.id.as_str(), result.text.as_str())
                        .with_fn_name(result.tool.clone())
                });
                messages.push(ChatMessage::from(responses.collect::<Vec<_>>()));
                let pictures = pictures_of(results);
                messages.extend((!pictures.is_empty()).then(|| user(&pictures)));
            }
        }
    }
    let tools = prompt.tools.iter().map(|tool| {
        Tool::new(tool.name.clone())
            .with_description(tool.description.as_str())
            .with_schema(tool.parameters.clone())
    });
    let chat = ChatRequest::from_messages(messages);
    match prompt.tools.is_empty() {
        true => chat,
        false => chat.with_tools(tools.collect::<Vec<_>>()),
    }
}

fn user(parts: &[Part]) -> ChatMessage {
    let part = |part: &Part| match part {
        Part::Text(text) => ContentPart::from_text(text.as_str()),
        Part::File(file) => ContentPart::Binary(Binary::from_base64(
            &*file.media_type,
            &*file.data,
            Some(file.name()),
        )),
    };
    ChatMessage::user(MessageContent::from_parts(
        parts.iter().map(part).collect::<Vec<_>>(),
    ))
}

fn assistant(turn: &SentTurn) -> ChatMessage {
    let state = turn.state.parts.iter().map(|part| match part {
        StatePart::Signature(text) => ContentPart::ThoughtSignature(text.clone()),
        StatePart::Reasoning(text) => ContentPart::ReasoningContent(text.clone()),
        StatePart::Other(data) => ContentPart::from_custom(data.clone(), None),
    });
    let text = (!turn.text.is_empty()).then(|| ContentPart::from_text(turn.text.as_str()));
    let calls = turn.calls.iter().map(|call| {
        ContentPart::ToolCall(genai::chat::ToolCall {
            call_id: call.id.clone(),
            fn_name: call.name.clone(),
            fn_arguments: call.object(),
            thought_signatures: turn.state.calls.get(&call.id).cloned(),
        })
    });
    let parts: Vec<ContentPart> = state.chain(text).chain(calls).collect();
    ChatMessage::assistant(MessageContent::from_parts(parts))
}

fn read_end(answer: &mut Received, end: StreamEnd) {
    let mut last = None;
    for part in end.captured_content.unwrap_or_default().into_parts() {
        match part {
            ContentPart::ToolCall(call) => {
                // `genai` fills a gap in the numbers of the calls with a copy.
                let identity = Some((
                    call.call_id.clone(),
                    call.fn_name.clone(),
                    call.fn_arguments.clone(),
                ));
                if std::mem::replace(&mut last, identity) == last {
                    continue;
                }
                let signatures = call.thought_signatures.unwrap_or_default();
                let piece = CallPiece {
                    id: &call.call_id,
                    name: &call.fn_name,
                    signature: signatures.first().map_or("", String::as_str),
                    ..CallPiece::default()
                };
                answer.add_call(piece, Some(&call.fn_arguments));
            }
            ContentPart::ThoughtSignature(text) => answer.state.push(StatePart::Signature(text)),
            ContentPart::ReasoningContent(text) => answer.state.push(StatePart::Reasoning(text)),
            ContentPart::Custom(custom) => {
                answer.state.push(StatePart::Other(custom.data().clone()))
            }
            ContentPart::Text(text) if answer.text.is_empty() => answer.text = text,
            ContentPart::Text(_) | ContentPart::Binary(_) | ContentPart::ToolResponse(_) => {}
        }
    }
    if answer.state.is_empty() {
        answer.reasoning = end.captured_reasoning_content.unwrap_or_default();
    }
    let tokens = |tokens: Option<i32>| {
        tokens
            .and_then(|n| u64::try_from(n).ok())
            .unwrap_or_default()
    };
    let usage = end.captured_usage.unwrap_or_default();
    let details = usage.prompt_tokens_details.unwrap_or_default();
    let counted = Usage {
        input: tokens(usage.prompt_tokens),
        cached: tokens(details.cached_tokens),
        cache_write: tokens(details.cache_creation_tokens),
        output: tokens(usage.completion_tokens),
        ..Usage::default()
    };
    answer.count(counted, tokens(usage.total_tokens));
    answer.ending = end.captured_stop_reason.map(|reason| match reason {
        StopReason::MaxTokens(_) => Ending::Length,
        StopReason::ContentFilter(_) => Ending::Filtered,
        StopReason::Other(reason) => Ending::named(&reason),
        StopReason::Completed(_) | StopReason::ToolCall(_) | StopReason::StopSequence(_) => {
            Ending::Complete
        }
    });
    answer.is_over = true;
}

/// Describes an error of `genai` without the request. Its own texts can contain the request.
fn describe(error: &genai::Error, connection: &Connection) -> EndpointError {
    use genai::Error::{ChatResponse, HttpError, WebAdapterCall, WebModelCall, WebStream};
    use genai::webc::Error::{Reqwest, ResponseFailedStatus};
    let response = |body: &str| {
        let status = error.status().map_or(500, |status| status.as_u16());
        EndpointError::from_response(status, &error.headers().cloned().unwrap_or_default(), body)
    };
    let unreadable =
        || EndpointError::interrupted("the server does not answer, or its answer is not readable");
    match error {
        WebStream { error, .. } => match (error.downcast_ref(), error.downcast_ref()) {
            (Some(inner), _) => describe(inner, connection),
            (_, Some(inner)) => connection.failure(inner),
            _ => unreadable(),
        },
        HttpError { body, .. } => response(body),
        ChatResponse { body, .. } => EndpointError::from_event(body),
        WebModelCall { webc_error, .. } | WebAdapterCall { webc_error, .. } => match webc_error {
            Reqwest(error) => connection.failure(error),
            ResponseFailedStatus { body, .. } => response(body),
            _ => unreadable(),
        },
        _ => unreadable(),
    }
}
