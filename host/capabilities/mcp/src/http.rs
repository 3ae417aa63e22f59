//! The HTTP client for servers at a `url`.
//!
//! `rmcp` begins and ends sessions. Requests about tools are sent here, because the host has to know whether a failed
//! call can have reached the tool, and has to read results with broken characters.

use crate::lines::{lines, repair};
use futures_util::stream::{BoxStream, StreamExt as _, TryStreamExt as _};
use reqwest::header::{ACCEPT, CONTENT_TYPE, HeaderName, HeaderValue};
use rmcp::model::{ClientJsonRpcMessage, ClientRequest, JsonRpcMessage};
use rmcp::transport::streamable_http_client::{
    AuthRequiredError, StreamableHttpClient, StreamableHttpError, StreamableHttpPostResponse,
};
use serde_json::{Value as Json, json};
use sse_stream::{Sse, SseStream};
use std::collections::HashMap;
use std::sync::Arc;
use tokio_util::io::StreamReader;

pub(crate) type HttpError = StreamableHttpError<reqwest::Error>;
type Headers = HashMap<HeaderName, HeaderValue>;

/// Marks the error for status 429 in its data. The value is the time to wait in milliseconds, or null.
pub(crate) const RATE_LIMIT: &str = "manes/rate-limit";
/// The largest body that is not a stream.
const BODY_BYTES_MAX: usize = 64 << 20;
/// The words with which servers refuse a session that they no longer know.
const LOST_SESSION: [&str; 5] = [
    "session id",
    "session not found",
    "unknown session",
    "invalid session",
    "not initialized",
];

#[derive(Debug, Clone)]
pub(crate) struct HttpClient(pub(crate) reqwest::Client);

impl StreamableHttpClient for HttpClient {
    type Error = reqwest::Error;

    async fn post_message(
        &self,
        uri: Arc<str>,
        message: ClientJsonRpcMessage,
        session: Option<Arc<str>>,
        key: Option<String>,
        headers: Headers,
    ) -> Result<StreamableHttpPostResponse, HttpError> {
        let id = match &message {
            JsonRpcMessage::Request(sent)
                if matches!(
                    sent.request,
                    ClientRequest::CallToolRequest(_) | ClientRequest::ListToolsRequest(_)
                ) =>
            {
                json!(sent.id)
            }
            _ => {
                return self
                    .0
                    .post_message(uri, message, session, key, headers)
                    .await;
            }
        };
        let mut request = self.0.post(&*uri).json(&message);
        request = request.header(ACCEPT, "text/event-stream, application/json");
        request = request.headers(headers.into_iter().collect());
        if let Some(key) = key {
            request = request.bearer_auth(key);
        }
        if let Some(session) = &session {
            request = request.header("mcp-session-id", &**session);
        }
        read(request.send().await?, id, session.is_some()).await
    }

    async fn delete_session(
        &self,
        uri: Arc<str>,
        session: Arc<str>,
        key: Option<String>,
        headers: Headers,
    ) -> Result<(), HttpError> {
        self.0.delete_session(uri, session, key, headers).await
    }

    async fn get_stream(
        &self,
        uri: Arc<str>,
        session: Option<Arc<str>>,
        last_event: Option<String>,
        key: Option<String>,
        headers: Headers,
    ) -> Result<BoxStream<'static, Result<Sse, sse_stream::Error>>, HttpError> {
        self.0
            .get_stream(uri, session, last_event, key, headers)
            .await
    }
}

/// The scope that the challenge of a response names.
fn missing_scope(headers: &reqwest::header::HeaderMap) -> Option<String> {
    let challenge = headers.get("www-authenticate")?.to_str().ok()?;
    let (_, rest) = challenge.split_once("scope=\"")?;
    Some(rest.split('"').next()?.chars().take(200).collect())
}

/// True if the error of JSON-RPC says that the request was not understood, so that no tool has run.
fn is_about_request(answer: &Json) -> bool {
    let code = answer.pointer("/error/code").and_then(Json::as_i64);
    matches!(code, Some(-32700 | -32602..=-32600))
}

/// Reads the response to the request `id`.
async fn read(
    response: reqwest::Response,
    id: Json,
    has_session: bool,
) -> Result<StreamableHttpPostResponse, HttpError> {
    let status = response.status();
    let kind = response
        .headers()
        .get(CONTENT_TYPE)
        .and_then(|kind| kind.to_str().ok());
    let is_stream =
        kind.is_some_and(|kind| kind.to_ascii_lowercase().starts_with("text/event-stream"));
    let wait = manes_tls::retry_after(response.headers());
    let scope = missing_scope(response.headers());
    let mut lines = lines(StreamReader::new(
        response.bytes_stream().map_err(std::io::Error::other),
    ));
    if status == reqwest::StatusCode::ACCEPTED {
        return Ok(StreamableHttpPostResponse::Accepted);
    }
    if status.is_success() && is_stream {
        return Ok(StreamableHttpPostResponse::Sse(
            SseStream::from_bytes_stream(lines).boxed(),
            None,
        ));
    }
    let mut body = Vec::new();
    while body.len() < BODY_BYTES_MAX
        && let Some(line) = lines.try_next().await?
    {
        body.extend_from_slice(&line);
    }
    let mut answer: Json = serde_json::from_slice(&body).unwrap_or_default();
    repair(&mut answer);
    let is_own = answer.get("id") == Some(&id);
    let reason = answer
        .pointer("/error/message")
        .and_then(Json::as_str)
        .unwrap_or_default();
    let is_about_session = !is_own
        || LOST_SESSION
            .iter()
            .any(|words| reason.to_lowercase().contains(words));
    let answer = match status.as_u16() {
        // The specification demands 404 after a restart, but many servers answer with 400. `rmcp` begins a new session.
        404 if has_session => return Err(HttpError::SessionExpired),
        400 if has_session && is_about_session => return Err(HttpError::SessionExpired),
        // `rmcp` renews a login, and sends the request again.
        401 => {
            return Err(HttpError::AuthRequired(AuthRequiredError::new(
                String::new(),
            )));
        }
        429 => {
            let message = format!("the server answered with HTTP {status} {reason}");
            let data =
                json!({ RATE_LIMIT: wait.and_then(|wait| u64::try_from(wait.as_millis()).ok()) });
            json!({ "jsonrpc": "2.0", "id": id, "error": { "code": -32000, "message": message.trim_end(), "data": data } })
        }
        403 if scope.is_some() => {
            let scope = scope.unwrap_or_default();
            let message = format!(
                "the server answered with HTTP {status}, and demands the scope {scope:?}; add it to `scopes` of the section and log in again, or use a key with this scope"
            );
            json!({ "jsonrpc": "2.0", "id": id, "error": { "code": -32600, "message": message } })
        }
        // A gateway may word its own failure as an error of the protocol.
        _ if is_own && (!status.is_server_error() || is_about_request(&answer)) => answer,
        // The request has not reached the tool. A gateway can send the other statuses after the tool has acted.
        300..=407 | 413 | 415 | 422 => {
            let message = format!("the server answered with HTTP {status} {reason}");
            json!({ "jsonrpc": "2.0", "id": id, "error": { "code": -32600, "message": message.trim_end() } })
        }
        _ => {
            return Err(HttpError::UnexpectedServerResponse(
                format!("HTTP {status} {reason}")
                    .trim_end()
                    .to_owned()
                    .into(),
            ));
        }
    };
    Ok(StreamableHttpPostResponse::Json(
        serde_json::from_value(answer)?,
        None,
    ))
}
