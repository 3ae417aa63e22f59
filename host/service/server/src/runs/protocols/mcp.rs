//! MCP over Streamable HTTP. A call of a tool is a run.

use crate::error::RouteError;
use crate::handlers::events;
use crate::handlers::stream::{Events, PULSE};
use crate::json::header;
use crate::principal::Principal;
use crate::runs::chat::frames;
use crate::runs::chat::malformed;
use crate::runs::follow::Run;
use crate::runs::{event, retries, topics};
use crate::state::HostState;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::response::{IntoResponse as _, Response};
use bytes::Bytes;
use futures_util::{StreamExt as _, stream};
use http::HeaderMap;
use http::header::CONTENT_TYPE;
use http_body_util::BodyExt as _;
use manes_api::{RunEnd, RunRequest, SubmitRequest};
use manes_engine::provider::BoxFuture;
use manes_mcp::{ServedTool, ToolServer};
use manes_runtime::manifest::ExposeSection;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// From this revision on, a client cancels a call by closing its response. Before, it sends a notification.
const CLOSING_CANCELS: &str = "2026-07-28";

pub(crate) async fn serve(
    State(state): State<HostState>,
    client: Principal,
    request: Request,
) -> Result<Response, RouteError> {
    let mut sections = state.host.manifest().expose.clone();
    let is_chat = sections.is_empty();
    if is_chat {
        let topics = topics(&state.host, &client).await?.into_iter();
        // Providers of models refuse a dot in the name of a tool.
        sections.extend(topics.map(|topic| {
            (
                topic.to_string().replace('.', "__"),
                ExposeSection::of_topic(topic),
            )
        }));
    }
    sections.retain(|_, section| client.may(|scopes| scopes.has_topic(&section.topic)));
    let (head, body) = request.into_parts();
    let body = body.collect().await.unwrap_or_default().to_bytes();
    let message: Value = serde_json::from_slice(&body).unwrap_or_default();
    let thread = header(&head.headers, "Manes-Thread")?;
    let name =
        |id: Option<&Value>| json!([*client.name, client.user_for(None), thread, id]).to_string();
    if message
        .get("method")
        .is_some_and(|method| method == "notifications/cancelled")
        && let Some(flow) = state
            .mcp_calls
            .only(&name(message.pointer("/params/requestId")))
    {
        state.host.cancel_if_open(flow, &client.name).await?;
    }
    let request = Request::from_parts(head, body);
    let tools = RunTools {
        call: name(message.get("id")),
        state,
        client,
        headers: request.headers().clone(),
        sections,
        is_chat,
    };
    let mut serving = manes_mcp::serve_http(Arc::new(tools), request);
    let Ok(response) = timeout(PULSE, &mut serving).await else {
        return Ok(with_pulses(async { serving.await.map(Body::new) }));
    };
    let status = response.status();
    if status.is_success() || response.headers().contains_key(CONTENT_TYPE) {
        return Ok(response.map(Body::new));
    }
    // The library refuses wrong headers with a bare text.
    let Ok(why) = response.into_body().collect().await;
    let why = malformed(&String::from_utf8_lossy(&why.to_bytes()));
    Ok((status, why).into_response())
}

/// Begins the stream for a response whose headers wait for its first message, because proxies end a silent request.
fn with_pulses(response: impl Future<Output = Response> + Send + 'static) -> Response {
    let comment = || Ok(Bytes::from_static(b":\n\n"));
    let messages = Box::pin(async {
        let response = response.await;
        let kind = response.headers().get(CONTENT_TYPE);
        let is_stream = kind.is_some_and(|kind| kind.as_bytes().starts_with(b"text/event-stream"));
        if is_stream {
            let parts = response.into_body().into_data_stream();
            return parts.map(|part| Ok(part.unwrap_or_default())).boxed();
        }
        let body = response.into_body().collect().await.unwrap_or_default();
        let data = String::from_utf8_lossy(&body.to_bytes()).into_owned();
        stream::iter([Ok(frames(std::iter::once(data)).into())]).boxed()
    });
    let waiting = stream::unfold(Some(messages), move |messages| async move {
        let mut messages = messages?;
        Some(match timeout(PULSE, &mut messages).await {
            Ok(rest) => (rest, None),
            Err(_) => (stream::iter([comment()]).boxed(), Some(messages)),
        })
    });
    Events::<Value>::new(stream::iter([comment()]).chain(waiting.flatten())).into_response()
}

/// The tools of one client.
struct RunTools {
    state: HostState,
    client: Principal,
    headers: HeaderMap,
    /// The name under which its client can cancel the call.
    call: String,
    sections: BTreeMap<String, ExposeSection>,
    /// True if the tools are plain topics. Their text becomes a JSON string, like the message of a chat.
    is_chat: bool,
}

impl RunTools {
    async fn run(
        &self,
        section: &ExposeSection,
        data: String,
        cancelled: BoxFuture<'_, ()>,
    ) -> Result<Result<String, String>, RouteError> {
        let request = RunRequest {
            topic: section.topic.to_string(),
            data: Value::Null,
            user: None,
            thread: None,
            to: None,
        };
        let event = SubmitRequest {
            data: if self.is_chat {
                Value::from(data).to_string()
            } else {
                data
            },
            ..event(request, &self.headers)?
        };
        let checked = events::check(&self.state.host, &self.client, event).await?;
        let (manifest, topic) = (self.state.host.manifest(), section.topic.as_str());
        let view = (self.is_chat).then(|| self.client.sight.of_chat(manifest, topic));
        view.iter().try_for_each(|view| view.check(topic))?;
        let submitted = checked.record(&self.state.host).await?;
        self.state.mcp_calls.add(
            self.call.clone(),
            self.state.host.clone(),
            submitted.receipt,
        );
        let revision = header(&self.headers, "MCP-Protocol-Version")?;
        let cancels =
            revision.as_deref() >= Some(CLOSING_CANCELS) && !retries::has_key(&self.headers);
        let mut run = Run::new(self.state.clone(), self.client.clone(), submitted, None)
            .in_chat(view)
            .cancel_on_leaving(cancels);
        let flow = run.flow();
        let ended = tokio::select! {
            ended = timeout(Duration::from_secs(section.timeout_s), run.finish()) => ended,
            () = cancelled => return Ok(Err(String::new())),
        };
        run.leave();
        Ok(match ended.ok().transpose()? {
            Some(Some(RunEnd {
                error: Some(why), ..
            })) => Err(why),
            Some(Some(end)) => Ok(end.text),
            Some(None) => Err(format!(
                "the flow {flow} waits for a person, and continues after the answer; do not repeat this call"
            )),
            None => Err(format!(
                "the flow {flow} is not finished yet, and goes on; do not repeat this call"
            )),
        })
    }
}

impl ToolServer for RunTools {
    fn tools(&self) -> Vec<ServedTool> {
        self.sections
            .iter()
            .map(|(name, section)| ServedTool::of(name, section))
            .collect()
    }

    fn call<'a>(
        &'a self,
        tool: &'a str,
        arguments: Value,
        cancelled: BoxFuture<'a, ()>,
    ) -> BoxFuture<'a, Result<String, String>> {
        Box::pin(async move {
            let section = self.sections.get(tool).ok_or("the tool does not exist")?;
            let result = self
                .run(section, section.data(&arguments)?, cancelled)
                .await;
            result.unwrap_or_else(|RouteError(error)| Err(error.message))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_slow_call_sends_comments_and_then_its_message() {
        let response = with_pulses(async {
            tokio::time::sleep(PULSE * 3 / 2).await;
            Response::new(Body::from("{}"))
        });
        let body = response.into_body().collect().await.unwrap().to_bytes();
        assert_eq!(body, ":\n\n:\n\ndata: {}\n\n");
    }
}
