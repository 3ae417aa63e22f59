//! Submitted events and decisions of the operator, and the flows that they continue.

use crate::error::RouteError;
use crate::handlers::waiting;
use crate::json::{Json, Query, header};
use crate::principal::Principal;
use crate::sight::Sight;
use crate::state::{HostState, LedgerState};
use axum::extract::{Path, State};
use http::{HeaderMap, StatusCode};
use manes_api::{
    CancelQuery, ErrorCode, FlowOutcome, ForkRequest, RequeueRequest, Scopes, SubmitReply,
    SubmitRequest,
};
use manes_engine::content::event::{EventContent, EventData, RECIPIENT, THREAD, USER};
use manes_engine::content::trace;
use manes_engine::content::turn::GRAPH;
use manes_engine::recorded::bodies::CallBody;
use manes_format::ids::ActivationId;
use manes_policy::topic::Topic;
use manes_runtime::host::clients::{self, WaitEnd, random_id, wait};
use manes_runtime::host::{Host, HostError, Submission, SubmissionReceipt};
use manes_runtime::ids;
use manes_runtime::page::Page;
use manes_runtime::query::{self, FlowRecord, Subscriptions};
use manes_runtime::router::Routes;
use std::sync::Arc;

/// Maximum number of denied calls, and of refused calls, of each attempt in an outcome.
const CALLS_MAX: usize = 5;
/// The longest name of a thread. Each event of its flows repeats the name.
pub(crate) const THREAD_BYTES_MAX: usize = 256;

/// The longest id in the header `Idempotency-Key`.
const KEY_BYTES_MAX: usize = 255;

/// A recorded event.
#[derive(Debug)]
pub(crate) struct Submitted {
    pub(crate) receipt: SubmissionReceipt,
    /// The subscriptions before the event, if this host has recorded it. An older event may have had other agents.
    pub(crate) known: Option<Subscriptions>,
}

impl Submitted {
    fn new(host: &Host, receipt: SubmissionReceipt, routes: Routes) -> Self {
        let known = receipt
            .new
            .then(|| Subscriptions::new(host.manifest(), routes));
        Self { receipt, known }
    }
}

/// The id of an event in the header `Idempotency-Key`.
pub(crate) fn idempotency_key(headers: &HeaderMap) -> Result<Option<String>, RouteError> {
    match header(headers, "Idempotency-Key")? {
        Some(key) if !(1..=KEY_BYTES_MAX).contains(&key.len()) => {
            let message = format!("the header Idempotency-Key needs 1 to {KEY_BYTES_MAX} bytes");
            Err(RouteError::new(ErrorCode::Malformed, message))
        }
        key => Ok(key),
    }
}

/// Checks and records an event of a client.
pub(crate) async fn record(
    host: &Arc<Host>,
    client: &Principal,
    request: SubmitRequest,
) -> Result<Submitted, RouteError> {
    check(host, client, request).await?.record(host).await
}

/// Like [`record`], for a client that waits for the end of the flow.
pub(crate) async fn record_awaited(
    host: &Arc<Host>,
    client: &Principal,
    request: SubmitRequest,
) -> Result<Submitted, RouteError> {
    let has_thread = request.thread.is_some();
    let checked = check(host, client, request).await?;
    if has_thread {
        return Box::pin(checked.record(host)).await;
    }
    let receipt = host.submit_awaited(checked.submission).await?;
    Ok(Submitted::new(host, receipt, checked.routes))
}

/// An event that a client may submit.
pub(crate) struct Checked {
    pub(crate) submission: Submission,
    /// The conversation that a chat client has sent with it.
    pub(crate) page: Option<Page>,
    routes: Routes,
}

impl Checked {
    pub(crate) async fn record(self, host: &Arc<Host>) -> Result<Submitted, RouteError> {
        let receipt = clients::submit(host, self.submission, self.page).await?;
        Ok(Submitted::new(host, receipt, self.routes))
    }
}

/// The first half of [`record`].
pub(crate) async fn check(
    host: &Host,
    client: &Principal,
    request: SubmitRequest,
) -> Result<Checked, RouteError> {
    let malformed = |message| RouteError::new(ErrorCode::Malformed, message);
    let topic = request
        .topic
        .parse()
        .map_err(|error| malformed(format!("invalid topic {:?}: {error}", request.topic)))?;
    client.check(&format!("submit events on {topic}"), |scopes| {
        scopes.has_topic(&topic)
    })?;
    let user = client.user_for(request.user);
    let what = if user.is_some() {
        "act for this user, which needs `--users`"
    } else {
        "submit events without a user"
    };
    client.check(what, |scopes| scopes.has_user(user.as_deref()))?;
    let routes = host.routes().await?;
    check_subscribed(host, client, &topic, &routes).await?;
    let (agents, manifest) = (routes.subscribers(&topic), host.manifest());
    let is_program = |name: &String| {
        manifest
            .agent
            .get(name)
            .is_some_and(|agent| agent.function.is_some())
    };
    let (is_customer, has_program) = (client.sight.is_customer(), agents.iter().any(is_program));
    if let Some(view) = client.sight.of_customer(&request.topic) {
        view.check(&request.topic)?;
        client.check("choose the agent for an event", |_| request.to.is_none())?;
        // An object would become the state of a graph, or the arguments of a function.
        let is_text = || serde_json::from_str::<String>(&request.data).is_ok();
        client.check("send this agent other data than a JSON string", |_| {
            !has_program || is_text()
        })?;
    }
    if let Some(to) = &request.to {
        check_recipient(&topic, to, &routes)?;
    }
    if request
        .thread
        .as_ref()
        .is_some_and(|name| !(1..=THREAD_BYTES_MAX).contains(&name.len()))
    {
        return Err(malformed(format!(
            "the name of a thread needs 1 to {THREAD_BYTES_MAX} bytes"
        )));
    }
    let thread = request
        .thread
        .map(|thread| client.thread_for(user.as_deref(), thread));
    let extensions = [
        (RECIPIENT, request.to),
        (THREAD, thread),
        (USER, user),
        (trace::PARENT, client.trace.as_deref().map(str::to_owned)),
        (
            GRAPH,
            (is_customer && has_program)
                .then(|| serde_json::json!({ "show": manifest.chat.show_state }).to_string()),
        ),
    ];
    let submission = Submission {
        submitter: client.name.to_string(),
        id: request.id.unwrap_or_else(random_id),
        topic: request.topic,
        content: EventContent {
            content_type: request.content_type,
            data: EventData::Text(request.data),
            extensions: extensions
                .into_iter()
                .filter_map(|(name, value)| Some((name.to_owned(), value?)))
                .collect(),
        },
    };
    Ok(Checked {
        submission,
        page: None,
        routes,
    })
}

pub(crate) async fn submit(
    State(HostState { host, ledger, .. }): State<HostState>,
    client: Principal,
    headers: HeaderMap,
    Json(mut request): Json<SubmitRequest>,
) -> Result<(StatusCode, Json<SubmitReply>), RouteError> {
    let id = request
        .id
        .take()
        .or(idempotency_key(&headers)?)
        .unwrap_or_else(random_id);
    request.id = Some(id.clone());
    let wait_ms = request.wait_ms;
    let Submitted { receipt, known } = match wait_ms {
        Some(1..) => record_awaited(&host, &client, request).await?,
        _ => Box::pin(record(&host, &client, request)).await?,
    };
    let outcome = match wait(&host, &receipt, wait_ms).await {
        Err(HostError::Stopped) => {
            let message = format!(
                "the host is stopping; the next host continues flow {}. To wait for its end, \
                 repeat this command with --id {id}",
                receipt.flow.short()
            );
            return Err(RouteError::new(ErrorCode::Stopping, message));
        }
        Err(error) => return Err(error.into()),
        Ok(None) => None,
        Ok(Some(ended)) => {
            let mut outcome = outcome(
                &host,
                &ledger,
                &receipt,
                known,
                ended,
                &client,
                &client.sight,
            )
            .await?;
            client.sight.flow(&mut outcome.flow);
            // After a time limit, these lines describe the work of all agents.
            if client.sight.is_customer()
                || (ended == WaitEnd::TimeLimit && !client.may(Scopes::reads_all))
            {
                outcome.waiting.clear();
            }
            Some(outcome)
        }
    };
    Ok(created(&receipt, outcome))
}

/// The answer to a submitted event. Its status says whether the event is new.
pub(crate) fn created(
    receipt: &SubmissionReceipt,
    outcome: Option<FlowOutcome>,
) -> (StatusCode, Json<SubmitReply>) {
    let status = if receipt.new {
        StatusCode::CREATED
    } else {
        StatusCode::OK
    };
    (status, Json(reply(receipt, outcome)))
}

pub(crate) async fn requeue(
    State(state): State<HostState>,
    client: Principal,
    Path(id): Path<String>,
    Json(request): Json<RequeueRequest>,
) -> Result<Json<SubmitReply>, RouteError> {
    let activation = activation(&state, id).await?;
    let receipt = state
        .host
        .requeue(activation, request.repeat_writes, &client.name)
        .await?;
    finish(&state, &client, &receipt, request.wait_ms).await
}

pub(crate) async fn dismiss(
    State(state): State<HostState>,
    Principal {
        name: principal, ..
    }: Principal,
    Path(id): Path<String>,
) -> Result<StatusCode, RouteError> {
    let activation = activation(&state, id).await?;
    state.host.dismiss(activation, &principal).await?;
    Ok(StatusCode::NO_CONTENT)
}

pub(crate) async fn fork(
    State(state): State<HostState>,
    client: Principal,
    Path(id): Path<String>,
    Json(request): Json<ForkRequest>,
) -> Result<Json<SubmitReply>, RouteError> {
    let activation = activation(&state, id).await?;
    let receipt = state.host.fork(activation, &request, &client.name).await?;
    finish(&state, &client, &receipt, request.wait_ms).await
}

pub(crate) async fn cancel(
    State(state): State<HostState>,
    client: Principal,
    Path(id): Path<String>,
    Query(CancelQuery { undo }): Query<CancelQuery>,
) -> Result<StatusCode, RouteError> {
    let undo = undo.unwrap_or(true);
    client.check(
        "cancel without undoing, which needs `--operate`",
        |scopes| undo || scopes.operate,
    )?;
    let name = client.name.clone();
    let flow = state
        .ledger
        .run(move |ledger| client.find_own_flow(ledger, &id))
        .await?;
    match undo {
        true => state.host.cancel(flow, &name).await?,
        false => state.host.cancel_without_undoing(flow, &name).await?,
    }
    Ok(StatusCode::NO_CONTENT)
}

pub(crate) async fn activation(state: &HostState, id: String) -> Result<ActivationId, RouteError> {
    state
        .ledger
        .run(move |ledger| Ok(ids::find_activation(ledger, &id)?))
        .await
}

/// Waits for the end of a flow that existed before the request.
pub(crate) async fn finish(
    HostState { host, ledger, .. }: &HostState,
    client: &Principal,
    receipt: &SubmissionReceipt,
    wait_ms: Option<u64>,
) -> Result<Json<SubmitReply>, RouteError> {
    let outcome = match wait(host, receipt, wait_ms).await? {
        None => None,
        Some(ended) => {
            Some(outcome(host, ledger, receipt, None, ended, client, &Sight::All).await?)
        }
    };
    Ok(Json(reply(receipt, outcome)))
}

fn reply(receipt: &SubmissionReceipt, outcome: Option<FlowOutcome>) -> SubmitReply {
    SubmitReply {
        flow: receipt.flow,
        event: receipt.key,
        record: receipt.index,
        new: receipt.new,
        outcome,
    }
}

/// The flow after a wait. `known` has the subscriptions before the flow's root event, if this host
/// recorded that event.
async fn outcome(
    host: &Host,
    ledger: &LedgerState,
    receipt: &SubmissionReceipt,
    known: Option<Subscriptions>,
    end: WaitEnd,
    client: &Principal,
    sight: &Sight,
) -> Result<FlowOutcome, RouteError> {
    let SubmissionReceipt { flow, index, .. } = *receipt;
    let since = known.as_ref().map(|_| index);
    let read = move |ledger: &_| -> Result<(FlowRecord, [[u64; 2]; 2]), RouteError> {
        let mut record = match known {
            Some(known) => query::gather_from(ledger, flow, index, known)?,
            None => query::gather(ledger, flow)?,
        };
        let used = [query::used(&record), query::model_input(&record)];
        for attempt in &mut record.attempts {
            let calls = attempt.calls.iter();
            let denied = calls.clone().filter(|call| {
                call.envelope.is_denied() || query::withheld_request(call).is_some()
            });
            let refused =
                calls.filter(|call| call.body.as_deref().is_some_and(CallBody::is_refusal));
            attempt.calls = denied
                .take(CALLS_MAX)
                .chain(refused.take(CALLS_MAX))
                .cloned()
                .collect();
        }
        Ok((record, used))
    };
    let (mut record, [used, input]) = ledger.read_since(since, read).await?;
    sight.choose_answers(&mut record);
    if client.keep_own_credentials(&mut record) {
        record.open_answers();
    }
    let mut flow = query::view(flow, &record);
    [flow.tokens, flow.cost] = used;
    [flow.input_tokens, flow.cached_tokens] = input;
    for attempt in &mut flow.activations {
        for call in &mut attempt.calls {
            call.args = None;
            call.outcome = None;
        }
    }
    // Clients only need the data of results.
    flow.events
        .iter_mut()
        .filter(|event| !event.result)
        .for_each(|event| event.data = None);
    let mut waiting = match end {
        WaitEnd::TimeLimit => waiting::agents(host).await?,
        WaitEnd::Ended | WaitEnd::NeedsAnswer => Vec::new(),
    };
    // The last attempt still names its next step after a person has given up or cancelled it.
    if end != WaitEnd::Ended {
        waiting.extend(waiting::answers(&flow));
        waiting.extend(waiting::budgets(&flow));
        waiting.extend(waiting::retries(&flow));
    }
    if end == WaitEnd::NeedsAnswer && waiting.is_empty() {
        waiting.push("an earlier event of this thread waits for people or for a budget; `manes answer` lists the open questions".to_owned());
    }
    Ok(FlowOutcome {
        ended: end == WaitEnd::Ended,
        needs_answer: end == WaitEnd::NeedsAnswer && waiting::budgets(&flow).next().is_none(),
        waiting,
        flow,
    })
}

/// Refuses an event that no agent subscribes to, because this is a mistake of the client.
async fn check_subscribed(
    host: &Host,
    client: &Principal,
    topic: &Topic,
    routes: &Routes,
) -> Result<(), RouteError> {
    if !routes.subscribers(topic).is_empty() {
        return Ok(());
    }
    let refused = |why: String| {
        let message = format!("no agent subscribes to {topic}{why}");
        Err(RouteError::new(ErrorCode::Refused, message))
    };
    for (name, section) in &host.manifest().agent {
        let mut patterns = section.subscribe.iter();
        if patterns.any(|pattern| pattern.matches(topic)) && !host.is_loaded(name).await {
            return refused(format!(": {name} is not loaded; run `manes load {name}`"));
        }
    }
    if !client.may(Scopes::reads_all) {
        return refused("; GET /v1/models lists the topics".to_owned());
    }
    let patterns = routes.patterns().join(", ");
    refused(format!("; the agents subscribe to: {patterns}"))
}

/// Refuses an event for an agent that does not subscribe to its topic.
fn check_recipient(topic: &Topic, to: &str, routes: &Routes) -> Result<(), RouteError> {
    let subscribers = routes.subscribers(topic);
    if subscribers.iter().any(|name| name == to) {
        return Ok(());
    }
    let message = format!(
        "the agent {to} does not subscribe to {topic}; the subscribers are: {}",
        subscribers.join(", ")
    );
    Err(RouteError::new(ErrorCode::Refused, message))
}
