//! Flows.

use crate::error::RouteError;
use crate::ids;
use crate::json::{Json, Query};
use crate::state::LedgerState;
use axum::extract::{Path, State};
use manes_api::{ErrorCode, FlowQuery, FlowSummary, FlowView, FlowsQuery};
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
    let mut tags = None;
    if query.user.is_some() || query.thread.is_some() {
        query.user.as_deref().map_or(Ok(()), check_name)?;
        let name = query.user.unwrap_or_default();
        let user = match &state.memory {
            Some(memory) => memory.entries().await?.user(&name)?,
            None => User::find(&state.ledger, &name)?,
        };
        tags = Some(FlowSelection::tags_of(
            &name,
            user.as_ref(),
            query.thread.as_deref(),
        ));
    }
    let selection = FlowSelection {
        searched_max: tags.is_none().then_some(SEARCHED_MAX),
        tags,
        status: query.status,
        since_ns: query.since_ns,
        before: query.before,
        last: Some(last),
    };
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
        topic.as_ref().is_none_or(on_topic)
            && query
                .denied
                .is_none_or(|denied| denied == (flow.denied > 0))
            && text.as_ref().is_none_or(has_text)
    };
    state
        .run(move |ledger| Ok(Json(query::select(ledger, &selection, matches)?)))
        .await
}

pub(crate) async fn show(
    State(state): State<LedgerState>,
    Path(id): Path<String>,
    Query(FlowQuery { calls }): Query<FlowQuery>,
) -> Result<Json<FlowView>, RouteError> {
    let read = move |ledger: &_| {
        let flow = ids::find_flow(ledger, &id)?;
        let mut record = query::gather(ledger, flow)?;
        let [tokens, cost] = query::used(&record);
        if calls == Some(false) {
            for attempt in &mut record.attempts {
                attempt.calls.clear();
            }
        }
        Ok(Json(FlowView {
            tokens,
            cost,
            ..query::view(flow, &record)
        }))
    };
    state.run(read).await
}
