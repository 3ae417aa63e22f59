//! A thread for people to read: its turns with their calls, approvals, costs, scores and waits.

use super::other_calls;
use super::transcript::recorded_events;
use crate::error::RouteError;
use crate::handlers::flows::selection;
use crate::json::{Json, Query};
use crate::principal::Principal;
use crate::state::HostState;
use axum::extract::{Path, State};
use manes_api::{AgentView, FlowWait, Scopes, TranscriptQuery, TranscriptView, TurnView};
use manes_engine::recorded::bodies::AnswerBody;
use manes_format::ids::FlowId;
use manes_ledger::records::Records as _;
use manes_ledger::{Ledger, RecordQuery};
use manes_runtime::manifest::Manifest;
use manes_runtime::query::{self, FlowProgress};
use manes_runtime::turns::Turn;
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

const LAST: usize = 30;
const LAST_MAX: usize = 100;

pub(crate) async fn transcript(
    State(state): State<HostState>,
    client: Principal,
    Query(query): Query<TranscriptQuery>,
) -> Result<Json<TranscriptView>, RouteError> {
    let last = query.last.unwrap_or(LAST).clamp(1, LAST_MAX);
    let user = query.user.or_else(|| client.user_for(None));
    let thread = selection(
        &state.ledger,
        &client,
        user.clone(),
        Some(query.thread),
        None,
    )
    .await?;
    let (manifest, agents, reader) = (
        state.host.manifest(),
        state.host.agents().await?,
        client.clone(),
    );
    let read = move |ledger: &Arc<dyn Ledger>| {
        let mut positions = BTreeSet::new();
        for tag in thread.tags.into_iter().flatten() {
            positions.extend(ledger.positions(&RecordQuery::Tagged(tag))?);
        }
        let (mut turns, mut later, mut earlier) = (Vec::new(), Vec::new(), None);
        // Each edit replaces turns before it, so the walk begins at the newest turn.
        let (mut counts_up_to, mut retold) = (Some(u64::MAX), BTreeSet::<u64>::new());
        for position in positions.into_iter().rev() {
            let Some(root) = ledger
                .window(position, 1)?
                .pop()
                .filter(|root| root.envelope.origin.is_none())
            else {
                continue;
            };
            let turn = reader.seen_turn(root.clone());
            let replaced = turn.as_ref().is_some_and(|turn| {
                let counts = turn.counts(&mut counts_up_to);
                retold.extend(turn.retold().iter().filter(|_| counts));
                !counts && !retold.contains(&position)
            });
            let source = root.envelope.principal.as_deref().unwrap_or_default();
            let Some(flow) = root
                .envelope
                .flow
                .filter(|_| reader.sees(source, user.as_deref()))
            else {
                continue;
            };
            if query.before.is_some_and(|before| position >= before) {
                later.push(position + 1);
            } else if turns.len() == last {
                earlier = Some(position + 1);
                break;
            } else {
                turns.push(TurnView {
                    message: turn.as_ref().map(Turn::text),
                    replaced,
                    warnings: turn
                        .and_then(|turn| turn.mark)
                        .filter(|_| !reader.sight.is_customer())
                        .map_or_else(Vec::new, |mark| mark.warnings),
                    ..read_turn(ledger, &manifest, &agents, &reader, flow)?
                });
            }
        }
        turns.reverse();
        let later = later.get(later.len().saturating_sub(last)).copied();
        Ok(Json(TranscriptView {
            turns,
            earlier,
            later,
        }))
    };
    state
        .ledger
        .run_in_turn(&client, &state.run_turns, read)
        .await
}

/// A turn without its message.
fn read_turn(
    ledger: &Arc<dyn Ledger>,
    manifest: &Manifest,
    agents: &[AgentView],
    client: &Principal,
    flow: FlowId,
) -> Result<TurnView, RouteError> {
    let mut record = query::gather(ledger, flow)?;
    client.sight.choose_answers(&mut record);
    let mut view = query::view(flow, &record);
    let mut waits = query::waits(ledger, &record, &view, agents)?;
    client.sight.waits(&mut waits);
    client.sight.flow(&mut view);
    // Whoever reads all flows also reads the agents that do not stream.
    let (mut progress, mut others) = match client.may(Scopes::reads_all) {
        true => (FlowProgress::default(), other_calls::of(&view)),
        false => (FlowProgress::new(None, manifest), HashMap::new()),
    };
    let decided = record.attempts.iter().flat_map(|attempt| &attempt.decided);
    let changed = decided
        .filter(|_| client.may(Scopes::reads_all))
        .filter_map(|(question, answer)| {
            let arguments = AnswerBody::decode(answer.body.as_deref()).arguments?;
            Some((question.leaf.to_string(), arguments))
        })
        .collect();
    let events = recorded_events(ledger, client, flow, record, &mut progress, |entry| {
        others.remove(&entry.index)
    })?;
    Ok(TurnView {
        flow,
        time: view.time,
        message: None,
        replaced: false,
        warnings: Vec::new(),
        events: events.into_iter().map(|(_, event)| event).collect(),
        changed,
        waits,
        cost: view.cost,
        version: view.version,
        scores: view.scores,
    })
}

pub(crate) async fn waits(
    State(state): State<HostState>,
    client: Principal,
    Path(id): Path<String>,
) -> Result<Json<Vec<FlowWait>>, RouteError> {
    let agents = state.host.agents().await?;
    let read = move |ledger: &Arc<dyn Ledger>| {
        let (flow, _) = client.find_flow(ledger, &id)?;
        let record = query::gather(ledger, flow)?;
        let mut waits = query::waits(ledger, &record, &query::view(flow, &record), &agents)?;
        client.sight.waits(&mut waits);
        Ok(Json(waits))
    };
    state.ledger.run(read).await
}
