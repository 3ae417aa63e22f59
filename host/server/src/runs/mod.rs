//! Runs: one request submits an event, and streams its flow to the end.
//!
//! | module | responsibility |
//! |---|---|
//! | `follow` | the events of a run, from its records and from the text of its models |
//! | `chat` | the messages that a chat client sends, and the part of a run that it shows |
//! | `retries` | the flow to which the repeated request of a client belongs |
//! | `openai`, `ag_ui`, `mcp` | the same run in three protocols |

pub(crate) mod ag_ui;
pub(crate) mod chat;
mod follow;
mod keep_alive;
pub(crate) mod mcp;
pub(crate) mod openai;
pub(crate) mod retries;

use crate::error::RouteError;
use crate::events::{self, Submitted, idempotency_key};
use crate::json::{Json, header};
use crate::principal::Principal;
use crate::state::HostState;
use crate::stream::Events;
use axum::extract::{Path, State};
use bytes::Bytes;
use follow::{Part, Run};
use futures_util::stream::unfold;
use http::HeaderMap;
use manes_api::{ErrorCode, RunEvent, RunRequest, Scopes, SubmitRequest};
use manes_policy::topic::{Pattern, Topic};
use manes_runtime::host::{Host, SubmissionReceipt};
use manes_runtime::query::Cursor;
use serde_json::json;
use std::collections::BTreeMap;
use std::fmt::Write as _;

/// Writes the parts of a run in one protocol.
trait Protocol: Send + 'static {
    /// The server-sent events for a part. The stream ends after an error, a wait for people, and the end.
    fn write(&mut self, run: &Run, part: Result<Part, RouteError>) -> String;
}

fn stream<T>(run: Run, protocol: impl Protocol) -> Events<T> {
    Events::new(unfold(Some((run, protocol)), |state| async {
        let (mut run, mut protocol) = state?;
        let part = run.next().await;
        let continues = matches!(&part, Ok(Part::Events(events)) if !matches!(events.last(), Some((_, RunEvent::End(_)))));
        let mut text = protocol.write(&run, part);
        if text.is_empty() {
            // A comment keeps the connection open, and shows whether the client is still there.
            text.push_str(":\n\n");
        }
        Some((Ok(Bytes::from(text)), continues.then_some((run, protocol))))
    }))
}

/// The host's own protocol.
struct Native;

impl Protocol for Native {
    fn write(&mut self, _run: &Run, part: Result<Part, RouteError>) -> String {
        match part {
            Ok(Part::Events(events)) => {
                events
                    .iter()
                    .fold(String::new(), |mut text, (cursor, event)| {
                        // Writing into a String cannot fail.
                        let _ = write!(text, "id: {cursor}\ndata: {}\n\n", json!(event));
                        text
                    })
            }
            Ok(Part::WaitsForPeople) => String::new(),
            Err(RouteError(error)) => format!("event: error\ndata: {}\n\n", json!(error)),
        }
    }
}

/// An event with JSON data. The headers give it what `run` leaves open.
fn event(run: RunRequest, headers: &HeaderMap) -> Result<SubmitRequest, RouteError> {
    Ok(SubmitRequest {
        id: idempotency_key(headers)?,
        topic: run.topic,
        to: run.to,
        user: run.user,
        thread: header(headers, "Manes-Thread")?.or(run.thread),
        content_type: "application/json".to_owned(),
        data: run.data.to_string(),
        wait_ms: None,
    })
}

fn cursor(headers: &HeaderMap) -> Result<Option<Cursor>, RouteError> {
    let cursor = header(headers, "Last-Event-ID")?
        .filter(|id| !id.is_empty())
        .map(|id| id.parse());
    cursor
        .transpose()
        .map_err(|why: &str| RouteError::new(ErrorCode::Malformed, why))
}

pub(crate) async fn start(
    State(state): State<HostState>,
    client: Principal,
    headers: HeaderMap,
    Json(request): Json<RunRequest>,
) -> Result<Events<RunEvent>, RouteError> {
    let (event, cursor) = (event(request, &headers)?, cursor(&headers)?);
    if cursor.is_some() && event.id.is_none() {
        let message = "Last-Event-ID needs the Idempotency-Key of the first request; or use GET /v1/runs/FLOW";
        return Err(RouteError::new(ErrorCode::Malformed, message));
    }
    let submitted = events::record(&state.host, &client, event, None).await?;
    let cursor = cursor.filter(|_| !submitted.receipt.new);
    Ok(stream(Run::new(state, client, submitted, cursor), Native))
}

pub(crate) async fn resume(
    State(state): State<HostState>,
    client: Principal,
    Path(id): Path<String>,
    headers: HeaderMap,
) -> Result<Events<RunEvent>, RouteError> {
    let cursor = cursor(&headers)?;
    let seeker = client.clone();
    let (flow, root) = state
        .ledger
        .run(move |ledger| seeker.find_flow(ledger, &id))
        .await?;
    let receipt = SubmissionReceipt {
        key: root.envelope.event.unwrap_or_default(),
        flow,
        index: root.index,
        new: false,
    };
    Ok(stream(
        Run::new(
            state,
            client,
            Submitted {
                receipt,
                known: None,
            },
            cursor,
        ),
        Native,
    ))
}

/// The topics on which a client can submit events, as far as they have names without wildcards.
async fn topics(host: &Host, client: &Principal) -> Result<Vec<Topic>, RouteError> {
    let routes = host.routes().await?;
    let own = client
        .token()
        .into_iter()
        .flat_map(|token| &token.view.scopes.topics)
        .map(Pattern::as_str);
    let named = routes
        .patterns()
        .into_iter()
        .chain(own)
        .filter_map(|name| Some((name, name.parse().ok()?)));
    let is_open = |topic: &Topic| {
        client.may(|scopes: &Scopes| scopes.has_topic(topic))
            && !routes.subscribers(topic).is_empty()
    };
    Ok(named
        .collect::<BTreeMap<&str, Topic>>()
        .into_values()
        .filter(is_open)
        .collect())
}
