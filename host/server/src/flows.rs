//! Flows and threads.

use crate::error::RouteError;
use crate::json::{Json, Query};
use crate::principal::Principal;
use crate::state::LedgerState;
use axum::extract::{Path, State};
use manes_api::{
    ErrorCode, FlowQuery, FlowSummary, FlowView, FlowsQuery, Scopes, ThreadView, ThreadsQuery,
};
use manes_memory::User;
use manes_policy::topic::{Pattern, Topic};
use manes_runtime::host::check_name;
use manes_runtime::query::{self, FlowSelection};

/// Number of flows in a list, if the request does not say it.
const LAST: usize = 100;
/// Largest number of flows in a list.
const LAST_MAX: usize = 1000;
/// Number of the newest flows that a search looks at.
const SEARCHED_MAX: usize = 10_000;

/// The possible statuses of a flow.
const STATUSES: [&str; 3] = ["done", "failed", "open"];

pub(crate) async fn list(
    State(state): State<LedgerState>,
    client: Principal,
    Query(query): Query<FlowsQuery>,
) -> Result<Json<Vec<FlowSummary>>, RouteError> {
    let last = query.last.unwrap_or(LAST).min(LAST_MAX);
    let topic: Option<Pattern> = match query.topic.as_deref().map(str::parse).transpose() {
        Ok(topic) => topic,
        Err(error) => {
            return Err(RouteError::new(
                ErrorCode::Malformed,
                format!("topic: {error}"),
            ));
        }
    };
    if let Some(status) = &query.status
        && !STATUSES.contains(&status.as_str())
    {
        let message = format!("status: use {}, not {status:?}", STATUSES.join(", "));
        return Err(RouteError::new(ErrorCode::Malformed, message));
    }
    let text = query.text.as_deref().map(str::to_lowercase);
    let mut selection =
        selection(&state, &client, query.user, query.thread, query.until_ns).await?;
    selection.status = query
        .status
        .or_else(|| (query.waiting == Some(true)).then(|| "open".to_owned()));
    selection.since_ns = query.since_ns;
    selection.before = selection.before.into_iter().chain(query.before).min();
    selection.last = Some(last);
    let sight = client.sight.clone();
    let matches = move |flow: &FlowSummary| {
        let has_text = |text: &String| {
            let data = flow.data.as_deref().unwrap_or_default();
            let searched = format!("{} {} {data}", flow.flow, flow.topic);
            searched.to_lowercase().contains(text)
        };
        let on_topic = |pattern: &Pattern| {
            let topic = flow.topic.parse::<Topic>();
            topic.is_ok_and(|topic| pattern.matches(&topic))
        };
        client.sees(&flow.source, flow.user.as_deref())
            && topic.as_ref().is_none_or(on_topic)
            && query
                .denied
                .is_none_or(|denied| denied == (flow.denied > 0))
            && query.waiting.is_none_or(|waiting| waiting == flow.waiting)
            && text.as_ref().is_none_or(has_text)
    };
    let mut flows = state
        .run(move |ledger| Ok(query::select(ledger, &selection, matches)?))
        .await?;
    flows.iter_mut().for_each(|flow| sight.summary(flow));
    Ok(Json(flows))
}

/// The flows that a client may see, of a user and a thread, up to a time.
pub(crate) async fn selection(
    state: &LedgerState,
    client: &Principal,
    mut user: Option<String>,
    mut thread: Option<String>,
    until_ns: Option<u64>,
) -> Result<FlowSelection, RouteError> {
    if !client.may(Scopes::reads_all) {
        user = user.or_else(|| client.user_for(None));
        thread = thread.map(|thread| client.thread_for(user.as_deref(), thread));
    }
    let mut tags = None;
    if user.is_some() || thread.is_some() {
        user.as_deref().map_or(Ok(()), check_name)?;
        let name = user.unwrap_or_default();
        let user = match &state.memory {
            Some(memory) => memory.entries().await?.user(&name)?,
            None => User::find(&state.ledger, &name)?,
        };
        tags = Some(FlowSelection::tags_of(
            &name,
            user.as_ref(),
            thread.as_deref(),
        ));
    }
    let before = match until_ns {
        Some(until_ns) => Some(
            state
                .run(move |ledger| Ok(ledger.first_since(until_ns)?))
                .await?,
        ),
        None => None,
    };
    Ok(FlowSelection {
        searched_max: tags.is_none().then_some(SEARCHED_MAX),
        tags,
        source: client.only_source(),
        before,
        ..FlowSelection::default()
    })
}

pub(crate) async fn threads(
    State(state): State<LedgerState>,
    client: Principal,
    Query(query): Query<ThreadsQuery>,
) -> Result<Json<Vec<ThreadView>>, RouteError> {
    let selection = FlowSelection {
        since_ns: query.since_ns,
        last: Some(LAST_MAX),
        ..selection(&state, &client, query.user, None, query.until_ns).await?
    };
    let mut threads = state
        .run(move |ledger| Ok(query::threads(ledger, &selection)?))
        .await?;
    threads.retain(|thread| client.sees(&client.name, thread.user.as_deref()));
    Ok(Json(threads))
}

pub(crate) async fn show(
    State(state): State<LedgerState>,
    client: Principal,
    Path(id): Path<String>,
    Query(FlowQuery { calls }): Query<FlowQuery>,
) -> Result<Json<FlowView>, RouteError> {
    let read = move |ledger: &_| {
        let (flow, _) = client.find_flow(ledger, &id)?;
        let mut record = query::gather(ledger, flow)?;
        client.sight.choose_answers(&mut record);
        let [tokens, cost] = query::used(&record);
        if calls == Some(false) {
            for attempt in &mut record.attempts {
                attempt.calls.clear();
            }
        }
        let mut view = FlowView {
            tokens,
            cost,
            ..query::view(flow, &record)
        };
        client.sight.flow(&mut view);
        Ok(Json(view))
    };
    state.run(read).await
}
