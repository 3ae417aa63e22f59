//! `/v1/http/TOPIC/…`: a request becomes the event of a `wasi:http` component, and the event that it emits becomes the response.

mod pieces;
mod reader;
mod request;
mod response;

pub(crate) use request::{
    CREDENTIALS, TokenFollowsRedirects, remove_credentials, remove_headers_with,
};
pub(crate) use response::BreaksOff;

use crate::connection::failed;
use crate::departure::client_left;
use crate::error::RouteError;
use crate::handlers::events::{self, Submitted};
use crate::principal::{Access, Admitting, DASHBOARD, Principal};
use crate::state::HostState;
use axum::Router;
use axum::extract::{Request, State};
use axum::response::{IntoResponse as _, Response};
use axum::routing::any;
use http::request::Parts;
use http::{StatusCode, Version};
use manes_api::{ErrorCode, SubmitRequest};
use manes_engine::content::event::Event;
use manes_engine::content::http::{self as content, STREAM_SETTING, response_topic};
use manes_policy::topic::Topic;
use manes_runtime::host::{Host, lacks};
use manes_runtime::manifest::Manifest;
use manes_runtime::query;
use manes_runtime::router::ServedRequest;
use pieces::{Attempt, Pieces};
use reader::Reader;
use request::Address;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

/// The beginning of the addresses of components.
pub(crate) const PATH: &str = "/v1/http/";
/// Marks the request of a client that speaks HTTP/1.0, and so cannot tell a broken connection from the end of a body.
pub(crate) const WHOLE: &str = "manes-whole";
/// The longest time for which a client waits.
const WAIT_MAX: Duration = Duration::from_secs(300);
/// The time after which a flow with several agents is first searched for its response.
const FIRST_LOOK: Duration = Duration::from_millis(20);

/// The route for all methods and paths of the components, which the OpenAPI file cannot describe.
pub(crate) fn router(state: Arc<HostState>) -> Router {
    Router::new()
        .route("/v1/http/{*path}", any(Admitting(Access::Topics, serve)))
        .with_state(state)
}

async fn serve(
    State(state): State<HostState>,
    client: Principal,
    request: Request,
) -> Result<Response, RouteError> {
    if &*client.name == DASHBOARD {
        return Err(RouteError::new(
            ErrorCode::Refused,
            "components are served at the front door, which `manes up --listen` opens",
        ));
    }
    let (head, body) = request.into_parts();
    let address = Address::of(&head)?;
    let topic = &address.topic;
    client.check(&format!("submit events on {topic}"), |scopes| {
        scopes.has_topic(topic)
    })?;
    let server = server(&state.host.manifest(), topic);
    let streams = matches!(server, Ok((_, true)))
        && head.version >= Version::HTTP_11
        && !head.headers.contains_key(WHOLE);
    let event = SubmitRequest {
        id: events::idempotency_key(&head.headers)?,
        topic: topic.to_string(),
        to: None,
        user: None,
        thread: None,
        content_type: "application/json".to_owned(),
        data: request::data(&address, &head, body, streams).await?,
        wait_ms: None,
    };
    let (agent, _) = server?;
    let waits_for = state.host.waits_for(&agent).await;
    if !waits_for.is_empty() {
        let why = lacks::explain(&waits_for, &state.host.capabilities().await);
        let error = RouteError::new(ErrorCode::Unusable, format!("{agent} waits for {why}"));
        return Ok((StatusCode::SERVICE_UNAVAILABLE, error).into_response());
    }
    if state.host.is_overloaded(&agent).await? {
        // A request that joins an earlier one needs no place in the queue.
        let earlier = (event.id.as_ref()).map(|id| state.host.submitted(&client.name, id));
        if earlier.transpose()?.flatten().is_none() {
            return Err(overloaded(&agent));
        }
    }
    // In a task of its own, so that each recorded request has its reader, however early the client leaves.
    let recording = record(state.host.clone(), client.clone(), event, agent, streams);
    let recorded = match tokio::spawn(recording).await {
        Ok(recorded) => recorded?,
        Err(panic) => return Ok(failed(&panic)),
    };
    let flow = recorded.request.flow.to_string();
    let answer = answer(&state, &client, recorded, (&address, &head)).await;
    Ok(([("manes-flow", flow)], answer).into_response())
}

/// A request whose event is in the ledger.
struct Recorded {
    submitted: Submitted,
    request: ServedRequest,
    /// `None` if another request with the same `Idempotency-Key` can join it.
    reader: Option<Reader>,
}

async fn record(
    host: Arc<Host>,
    client: Principal,
    event: SubmitRequest,
    agent: String,
    streams: bool,
) -> Result<Recorded, RouteError> {
    let is_repeatable = event.id.is_some();
    let submitted = events::record_awaited(&host, &client, event).await?;
    let request = ServedRequest {
        agent,
        flow: submitted.receipt.flow,
        event: submitted.receipt.key,
        client: client.name.to_string(),
        streams,
    };
    Ok(Recorded {
        reader: (!is_repeatable).then(|| Reader::new(host, request.clone())),
        submitted,
        request,
    })
}

/// Waits for the response, or for the beginning of its stream.
async fn answer(
    state: &HostState,
    client: &Principal,
    Recorded {
        submitted,
        request,
        reader,
    }: Recorded,
    (address, head): (&Address, &Parts),
) -> Result<Response, RouteError> {
    let (host, receipt, topic) = (&state.host, submitted.receipt, &address.topic);
    let agent = &request.agent;
    let advice = match reader {
        None => "a request with the same Idempotency-Key waits for it again",
        Some(_) => "GET /v1/flows/FLOW shows what becomes of it",
    };
    let unfinished = |why: &str| {
        let message = format!("flow {} {why}; {advice}", receipt.flow.short());
        (
            StatusCode::GATEWAY_TIMEOUT,
            RouteError::new(ErrorCode::TooSlow, message),
        )
            .into_response()
    };
    let look = || emitted(state, &submitted, agent, topic);
    // Other agents can listen to the request or the response, and the client does not wait for them.
    let early = async {
        let mut pause = FIRST_LOOK;
        loop {
            sleep(pause).await;
            if look().await.is_ok() {
                break;
            }
            pause += pause / 2;
        }
    };
    let pieces = || Pieces::new(state.clone(), client.clone(), receipt, agent.clone());
    let open = tokio::select! {
        // A refusal also ends the flow, so it has to be seen first.
        biased;
        Ok(()) = host.request_refused(&request), if reader.is_some() => return Err(overloaded(agent)),
        begun = async { Box::pin(pieces().begun()).await }, if request.streams => {
            let (response, pieces) = begun?;
            return response::for_client(response, Some(pieces.body(reader)), address, head);
        }
        ended = host.flow_ended(&receipt) => ended.map(|()| None)?,
        () = early, if has_listeners(&submitted, topic) => None,
        Ok(()) = host.flow_needs_answer(&receipt) => Some("waits for people"),
        () = sleep(WAIT_MAX) => Some("has not ended in time"),
        () = client_left() => return Ok(unfinished("has lost its client")),
    };
    match (look().await, open) {
        (Err(_), Some(why)) => Ok(unfinished(why)),
        (emitted, _) => {
            let (response, attempt) = emitted?;
            if let Some(reader) = reader {
                reader.finish();
            }
            let pieces = response
                .body
                .is_none()
                .then(|| pieces().of(attempt).body(None));
            response::for_client(response, pieces, address, head)
        }
    }
}

fn overloaded(agent: &str) -> RouteError {
    let message = format!(
        "{agent} is overloaded, and has not begun this request; repeat it later. `manes agents` shows what holds the server up, \
         and `limits = {{ queue_max = 1000 }}` in its section lets requests wait longer"
    );
    RouteError::new(ErrorCode::Busy, message)
}

/// The name of the agent that serves a topic, and whether it streams.
fn server(manifest: &Manifest, topic: &Topic) -> Result<(String, bool), RouteError> {
    let mut servers = manifest.agent.iter().filter(|(_, agent)| {
        agent.serve && agent.subscribe.iter().any(|pattern| pattern.matches(topic))
    });
    match (servers.next(), servers.next()) {
        (Some((name, agent)), None) => {
            Ok((name.clone(), agent.config.contains_key(STREAM_SETTING)))
        }
        (Some((one, _)), Some((other, _))) => Err(RouteError::new(
            ErrorCode::Failed,
            format!("both {one} and {other} serve {topic}; give each its own topic"),
        )),
        (None, _) => Err(RouteError::new(
            ErrorCode::NotFound,
            format!("no agent with `serve = true` subscribes to {topic}"),
        )),
    }
}

/// True if the flow may involve other agents than its server.
fn has_listeners(submitted: &Submitted, topic: &Topic) -> bool {
    submitted.known.as_ref().is_none_or(|known| {
        let of_response = response_topic(topic.as_ref())
            .parse()
            .map_or(0, |topic| known.routes.subscribers(&topic).len());
        known.routes.subscribers(topic).len() + of_response > 1
    })
}

/// The response among the durable records of a flow, and the attempt that has emitted it.
async fn emitted(
    state: &HostState,
    submitted: &Submitted,
    agent: &str,
    topic: &Topic,
) -> Result<(content::Response, Attempt), RouteError> {
    let topic = response_topic(topic.as_ref());
    let (receipt, known, agent) = (submitted.receipt, submitted.known.clone(), agent.to_owned());
    let since = known.as_ref().map(|_| receipt.index);
    let read = move |ledger: &_| {
        let record = match known {
            Some(known) => query::gather_from(ledger, receipt.flow, receipt.index, known)?,
            None => query::gather(ledger, receipt.flow)?,
        };
        let attempts = record.attempts.iter().filter(|attempt| {
            attempt.agent() == agent && attempt.start.envelope.event == Some(receipt.key)
        });
        let response = attempts
            .flat_map(|attempt| attempt.emitted.iter().map(move |entry| (attempt, entry)))
            .find_map(|(attempt, entry)| {
                let event = Event::delivered(entry).filter(|event| event.topic == topic)?;
                let response = serde_json::from_slice(event.content.data.as_bytes()).ok()?;
                Some((response, pieces::attempt_of(&attempt.start.envelope)))
            });
        let why = || {
            query::view(receipt.flow, &record)
                .failure()
                .unwrap_or_else(|| "the flow was cancelled, or its response was erased".to_owned())
        };
        response.ok_or_else(|| RouteError::new(ErrorCode::Failed, why()))
    };
    state.ledger.read_since(since, read).await
}
