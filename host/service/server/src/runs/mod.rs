//! Runs: one request submits an event, and streams its flow to the end.
//!
//! | module | responsibility |
//! |---|---|
//! | `follow` | the events of a run, from its records and from the text of its models |
//! | `messages`, `sending` | the messages that a chat client sends, and their event |
//! | `chat` | the part of a run that a chat client shows |
//! | `transcript` | the turns of a thread, as their streams have shown them |
//! | `thread`, `other_calls` | the same turns for people, with all calls, costs, scores and waits |
//! | `retries` | the flow to which the repeated request of a client belongs |
//! | `openai`, `responses`, `ag_ui`, `use_chat`, `langgraph`, `mcp` | the same run in each protocol |

mod chat;
mod follow;
mod keep_alive;
pub(crate) mod messages;
mod other_calls;
pub(crate) mod protocols;
pub(crate) mod retries;
mod sending;
pub(crate) mod thread;
mod transcript;

use crate::error::RouteError;
use crate::handlers::events::{self, Submitted, idempotency_key};
use crate::handlers::stream::Events;
use crate::json::{Json, header};
use crate::principal::Principal;
use crate::state::HostState;
use axum::extract::{Path, State};
use bytes::Bytes;
use follow::{Part, Run};
use futures_util::stream::unfold;
use http::HeaderMap;
use manes_api::{ApiError, ErrorCode, RunEvent, RunRequest, Scopes, SubmitRequest};
use manes_format::ids::FlowId;
use manes_policy::topic::{Pattern, Topic};
use manes_runtime::host::{Host, SubmissionReceipt};
use manes_runtime::query::Cursor;
use serde_json::json;
use std::collections::BTreeMap;
use std::fmt::Write as _;

/// The protocol of a route, for the front door.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Dialect {
    Runs,
    Completions,
    Responses,
    AgUi,
    UseChat,
    LangGraph,
}

impl Dialect {
    pub(crate) fn of(path: &str) -> Option<Self> {
        Some(match path.split('/').nth(2)? {
            "runs" => Self::Runs,
            "chat" | "models" => Self::Completions,
            "responses" => Self::Responses,
            "ag-ui" => Self::AgUi,
            "use-chat" => Self::UseChat,
            "langgraph" => Self::LangGraph,
            _ => return None,
        })
    }

    pub(crate) const fn is_openai(self) -> bool {
        matches!(self, Self::Completions | Self::Responses)
    }

    /// The event that ends a stream with an error.
    pub(crate) fn error_frame(self, error: &ApiError) -> String {
        match self {
            Self::Runs => chat::named_frame("error", &json!(error)),
            Self::Completions => format!("data: {}\n\n", protocols::openai::error_body(error)),
            Self::Responses => protocols::responses::error_frame(error),
            Self::AgUi => protocols::ag_ui::error_frame(error),
            Self::UseChat => protocols::use_chat::error_frame(error),
            Self::LangGraph => protocols::langgraph::error_frame(error),
        }
    }
}

/// Writes the parts of a run in one protocol.
trait Protocol: Send + 'static {
    /// The server-sent events for a part. The stream ends after an error, a wait for people, and the end.
    fn write(&mut self, run: &Run, part: Result<Part, RouteError>) -> String;
}

fn stream<T>(run: Run, protocol: impl Protocol) -> Events<T> {
    Events::new(unfold(Some((run, protocol)), |state| async {
        let (mut run, mut protocol) = state?;
        let part = run.next().await;
        let continues = !Part::is_last(&part);
        let mut text = protocol.write(&run, part);
        if text.is_empty() {
            // A comment keeps the connection open, and shows whether the client is still there.
            text.push_str(":\n\n");
        }
        Some((Ok(Bytes::from(text)), continues.then_some((run, protocol))))
    }))
}

/// The host's own protocol.
struct Runs;

impl Protocol for Runs {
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
            Err(RouteError(error)) => chat::named_frame("error", &json!(error)),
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
    let submitted = events::record(&state.host, &client, event).await?;
    let cursor = cursor.filter(|_| !submitted.receipt.new);
    Ok(stream(Run::new(state, client, submitted, cursor), Runs))
}

pub(crate) async fn resume(
    State(state): State<HostState>,
    client: Principal,
    Path(id): Path<String>,
    headers: HeaderMap,
) -> Result<Events<RunEvent>, RouteError> {
    Ok(stream(
        find_run(state, client, id, cursor(&headers)?).await?.0,
        Runs,
    ))
}

/// Follows, in a chat protocol, a flow that began before this request.
async fn rejoin(state: HostState, client: Principal, id: String) -> Result<Run, RouteError> {
    let (manifest, sight) = (state.host.manifest(), client.sight.clone());
    let (run, topic) = find_run(state, client, id, None).await?;
    Ok(run.in_chat(Some(sight.of_chat(manifest, &topic))))
}

/// A flow that began before this request, and its topic.
async fn find_run(
    state: HostState,
    client: Principal,
    id: String,
    cursor: Option<Cursor>,
) -> Result<(Run, String), RouteError> {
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
    let submitted = Submitted {
        receipt,
        known: None,
    };
    let topic = root.envelope.topic.clone().unwrap_or_default();
    let run = Run::new(state, client, submitted, cursor);
    Ok((run.begun_with(&root), topic))
}

/// Fails unless the client may cancel this flow.
async fn check_own(state: &HostState, client: &Principal, flow: FlowId) -> Result<(), RouteError> {
    let owner = client.clone();
    let find = move |ledger: &_| owner.find_own_flow(ledger, &flow.to_string()).map(drop);
    state.ledger.run(find).await
}

/// Cancels a flow of the client, unless it has ended.
async fn cancel(state: &HostState, client: &Principal, flow: FlowId) -> Result<(), RouteError> {
    check_own(state, client, flow).await?;
    Ok(state.host.cancel_if_open(flow, &client.name).await?)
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
