//! Flows and threads.

use crate::error::RouteError;
use crate::json::{Json, Query};
use crate::principal::Principal;
use crate::sight::Sight;
use crate::state::LedgerState;
use axum::extract::{Path, State};
use manes_api::{
    ErrorCode, FlowQuery, FlowSummary, FlowView, FlowsQuery, Scopes, ThreadView, ThreadsQuery,
};
use manes_memory::User;
use manes_runtime::host::check_name;
use manes_runtime::query::{self, FlowSearch, FlowSelection};

/// Number of the newest flows that a search looks at.
const SEARCHED_MAX: usize = 10_000;

pub(crate) async fn list(
    State(state): State<LedgerState>,
    client: Principal,
    Query(query): Query<FlowsQuery>,
) -> Result<Json<Vec<FlowSummary>>, RouteError> {
    let last = query.most();
    let search =
        FlowSearch::new(&query).map_err(|why| RouteError::new(ErrorCode::Malformed, why))?;
    client.check("filter by score", |scopes| {
        !scopes.chat || query.score.is_none()
    })?;
    client.check_user_of_list(query.user.as_deref())?;
    let mut selection =
        selection(&state, &client, query.user, query.thread, query.until_ns).await?;
    selection.status = query
        .status
        .or_else(|| (query.waiting == Some(true)).then(|| "open".to_owned()));
    selection.since_ns = query.since_ns;
    selection.before = selection.before.into_iter().chain(query.before).min();
    selection.last = Some(last);
    let sight = client.sight.clone();
    let find = move |ledger: &_| {
        Ok(match &client.sight {
            Sight::All => search.everywhere(ledger, selection)?,
            sight => search.in_sight(
                ledger,
                &selection,
                |flow| client.sees(&flow.source, flow.user.as_deref()),
                |flow| sight.choose_answers(flow),
            )?,
        })
    };
    let mut flows = state.run(find).await?;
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
    client.check_user_of_list(query.user.as_deref())?;
    let selection = FlowSelection {
        since_ns: query.since_ns,
        last: Some(ThreadsQuery::MOST),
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
        let (flow, root) = client.find_flow(ledger, &id)?;
        let mut record = query::gather(ledger, flow)?;
        client.sight.choose_answers(&mut record);
        // An application polls for its result here, while an operator only inspects the flow.
        if client.token().is_some() && client.has_submitted(&root) {
            record.open_answers();
        }
        let [tokens, cost] = query::used(&record);
        let [input_tokens, cached_tokens] = query::model_input(&record);
        if calls == Some(false) {
            for attempt in &mut record.attempts {
                attempt.calls.clear();
            }
        }
        let mut view = FlowView {
            tokens,
            input_tokens,
            cached_tokens,
            cost,
            ..query::view(flow, &record)
        };
        client.sight.flow(&mut view);
        Ok(Json(view))
    };
    state.run(read).await
}
