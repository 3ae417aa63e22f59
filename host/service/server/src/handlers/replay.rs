//! Replays recorded attempts, and compares their calls with grants.

use crate::error::{RouteError, text};
use crate::ids;
use crate::json::Json;
use crate::principal::Principal;
use crate::state::{HostState, ProofThread};
use axum::extract::{Path as UrlPath, State};
use manes_api::{
    ApiError, ErrorCode, PolicyReply, PolicyRequest, ReplayReply, ReplayRequest, SkippedAttempt,
    SuggestedGrants,
};
use manes_engine::sandbox::engine::COMPONENT_BYTES_MAX;
use manes_engine::sandbox::engine::WasmEngine;
use manes_ledger::Ledger;
use manes_ledger::records::Records;
use manes_runtime::attempt_record::AttemptRecord;
use manes_runtime::grants;
use manes_runtime::manifest::Manifest;
use manes_runtime::query::{self, FlowRecord, NamedId};
use manes_runtime::replay::Replayer;
use manes_system::System;
use rustix::fs::OFlags;
use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Read as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;
use std::sync::Arc;
use tokio::runtime::Handle;

/// Replays the attempts of a flow, or of one activation.
pub(crate) async fn replay(
    State(HostState { host, ledger, .. }): State<HostState>,
    client: Principal,
    UrlPath(id): UrlPath<String>,
    Json(request): Json<ReplayRequest>,
) -> Result<Json<ReplayReply>, RouteError> {
    client.check(
        "name a file of the host, which needs the Unix socket",
        |_| request.component.is_none(),
    )?;
    replay_records(
        &ledger.proofs,
        host.engine().clone(),
        host.ledger().clone(),
        id,
        request,
    )
    .await
}

pub(crate) async fn replay_records(
    proofs: &ProofThread,
    wasm: WasmEngine,
    records: impl Records + Send + 'static,
    id: String,
    request: ReplayRequest,
) -> Result<Json<ReplayReply>, RouteError> {
    let runtime = Handle::current();
    let replay = move || -> Result<_, RouteError> {
        let record = gather(&records, &id)?;
        let attempts = select_attempts(&record, request.agent.as_deref())?;
        let component = request.component.as_deref();
        let component = component.map(|path| read_component(path, &attempts));
        let component = component.transpose()?;
        let mut replayer = replayer(&wasm, component.as_deref())?.until(request.until);
        let replayed = replay_attempts(&mut replayer, &records, &attempts, || {});
        Ok(Json(runtime.block_on(replayed)))
    };
    proofs.run(replay).await?
}

fn replayer(wasm: &WasmEngine, component: Option<&[u8]>) -> Result<Replayer, RouteError> {
    Replayer::new(wasm.clone(), System::real(), component)
        .map_err(|error| RouteError::new(ErrorCode::Unusable, text(&error)))
}

/// Reads a component that replaces the recorded one.
///
/// # Errors
/// The file cannot be read, or `attempts` belong to several agents.
pub fn read_component(path: &Path, attempts: &[&AttemptRecord]) -> Result<Vec<u8>, ApiError> {
    let first = attempts.first().map(|first| first.agent());
    if attempts
        .iter()
        .any(|attempt| Some(attempt.agent()) != first)
    {
        let message = "a component replaces one agent, and this flow has several; name the agent";
        return Err(ApiError::new(ErrorCode::Refused, message));
    }
    let refused = |reason: &str| {
        let message = format!("failed to read the component {}: {reason}", path.display());
        ApiError::new(ErrorCode::Refused, message)
    };
    if !path.is_absolute() {
        return Err(refused("the path is not absolute"));
    }
    let read = || -> io::Result<Vec<u8>> {
        // A pipe would block this thread.
        let flags = OFlags::NONBLOCK.bits().cast_signed();
        let file = File::options().read(true).custom_flags(flags).open(path)?;
        if !file.metadata()?.is_file() {
            return Err(io::Error::other("it is not a file"));
        }
        let mut bytes = Vec::new();
        file.take(COMPONENT_BYTES_MAX as u64 + 1)
            .read_to_end(&mut bytes)?;
        Ok(bytes)
    };
    read().map_err(|error| refused(&error.to_string()))
}

/// Finds the calls of a flow that another manifest would deny.
pub(crate) async fn policy(
    State(HostState { host, ledger, .. }): State<HostState>,
    UrlPath(id): UrlPath<String>,
    Json(PolicyRequest { manifest, agent }): Json<PolicyRequest>,
) -> Result<Json<PolicyReply>, RouteError> {
    let runtime = Handle::current();
    let records: Arc<dyn Ledger> = host.ledger().clone();
    let catalog = host.catalog().await;
    let compare = move || -> Result<_, RouteError> {
        let manifest = Manifest::parse(&manifest, &host.manifest().folder)
            .map_err(|error| RouteError::new(ErrorCode::Refused, error))?;
        let record = gather(&records, &id)?;
        let mut replayer = replayer(host.engine(), None)?;
        let replayed = grants::replay_flow(&mut replayer, &records, &record, || {});
        let replayed = runtime.block_on(replayed);
        Ok(Json(grants::compare(
            replayed,
            (&manifest, &catalog),
            agent.as_deref(),
        )))
    };
    ledger.proofs.run(compare).await?
}

/// Creates the minimal manifest under which a flow would have run as it did.
pub(crate) async fn suggest(
    State(HostState { host, ledger, .. }): State<HostState>,
    UrlPath(id): UrlPath<String>,
) -> Result<Json<SuggestedGrants>, RouteError> {
    let runtime = Handle::current();
    let records: Arc<dyn Ledger> = host.ledger().clone();
    let suggest = move || -> Result<_, RouteError> {
        let record = gather(&records, &id)?;
        let mut replayer = replayer(host.engine(), None)?;
        let replayed = grants::replay_flow(&mut replayer, &records, &record, || {});
        let replayed = runtime.block_on(replayed);
        let subject = subject(&records, &id)?;
        let manifest = host.manifest();
        let suggested = grants::suggest(replayed, &records, Some(&manifest), &subject)?;
        Ok(Json(suggested))
    };
    ledger.proofs.run(suggest).await?
}

/// The flow or activation with this id, for a text.
///
/// # Errors
/// No flow or activation has this id, several have it, or the ledger cannot be read.
pub fn subject(records: &impl Records, id: &str) -> Result<String, ApiError> {
    Ok(match ids::find(records, id)? {
        NamedId::Flow(flow) => format!("flow {}", flow.short()),
        NamedId::Activation(id) => format!("activation {}", id.short()),
    })
}

/// The names of the agents that have attempts.
#[must_use]
pub fn agents(record: &FlowRecord) -> String {
    let agents: BTreeSet<&str> = record.attempts.iter().map(AttemptRecord::agent).collect();
    agents.into_iter().collect::<Vec<_>>().join(", ")
}

/// Collects the records of the flow or activation with this id.
///
/// # Errors
/// No flow or activation has this id, several have it, or the ledger cannot be read.
pub fn gather(records: &impl Records, id: &str) -> Result<FlowRecord, ApiError> {
    let gathered = match ids::find(records, id)? {
        NamedId::Flow(flow) => query::gather(records, flow),
        NamedId::Activation(id) => query::gather_activation(records, id),
    };
    gathered.map_err(|error| RouteError::from(error).0)
}

/// The attempts of a flow, or only those of one agent.
///
/// # Errors
/// There are no such attempts.
pub fn select_attempts<'a>(
    record: &'a FlowRecord,
    agent: Option<&str>,
) -> Result<Vec<&'a AttemptRecord>, ApiError> {
    let all = &record.attempts;
    let is_wanted = |attempt: &&AttemptRecord| agent.is_none_or(|only| only == attempt.agent());
    let wanted: Vec<_> = all.iter().filter(is_wanted).collect();
    if wanted.is_empty() {
        let agents = agents(record);
        let message = format!("nothing to replay; this flow has attempts of: {agents}");
        return Err(ApiError::new(ErrorCode::Refused, message));
    }
    Ok(wanted)
}

/// Replays attempts one after the other. Calls `step` after each of them.
pub async fn replay_attempts(
    replayer: &mut Replayer,
    records: &impl Records,
    attempts: &[&AttemptRecord],
    step: impl Fn(),
) -> ReplayReply {
    let mut reply = ReplayReply::default();
    for attempt in attempts {
        match replayer.replay(records, attempt).await {
            Ok(report) => reply.reports.push(report),
            // An attempt can be open, or its content erased. The other attempts can still be
            // replayed.
            Err(error) => {
                let start = &attempt.start.envelope;
                reply.skipped.push(SkippedAttempt {
                    activation: start.activation.unwrap_or_default(),
                    agent: attempt.agent().to_owned(),
                    attempt: start.attempt.unwrap_or_default(),
                    why: error.to_string(),
                });
            }
        }
        step();
    }
    reply
}
