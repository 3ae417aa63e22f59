//! Replays recorded attempts, and compares their calls with grants.

use crate::error::{RouteError, text};
use crate::json::Json;
use crate::principal::Principal;
use crate::state::{HostState, ProofThread};
use axum::extract::{Path as UrlPath, State};
use manes_api::{
    ApiError, ErrorCode, PolicyReply, PolicyRequest, ReplayReply, ReplayRequest, SuggestedGrants,
};
use manes_engine::sandbox::engine::WasmEngine;
use manes_ledger::Ledger;
use manes_ledger::records::Records;
use manes_runtime::attempt_record::AttemptRecord;
use manes_runtime::grants;
use manes_runtime::ids;
use manes_runtime::ids::{gather, select_attempts};
use manes_runtime::manifest::Manifest;
use manes_runtime::query::NamedId;
use manes_runtime::replay::{Replayer, replay_attempts};
use manes_system::{System, named_file};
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
    named_file::read_regular(path).map_err(|error| refused(&error.to_string()))
}

/// Finds the calls of a flow that another manifest would deny.
pub(crate) async fn policy(
    State(HostState { host, ledger, .. }): State<HostState>,
    UrlPath(id): UrlPath<String>,
    Json(PolicyRequest { manifest, agent }): Json<PolicyRequest>,
) -> Result<Json<PolicyReply>, RouteError> {
    let runtime = Handle::current();
    let records: Arc<dyn Ledger> = host.ledger().clone();
    let compare = move || -> Result<_, RouteError> {
        let refused = |error| RouteError::new(ErrorCode::Refused, error);
        let manifest = Manifest::parse(&manifest, &host.manifest().folder).map_err(refused)?;
        let catalog = runtime.block_on(host.catalog_for(&manifest));
        manifest.check_rules(&catalog).map_err(refused)?;
        // Read in the same way, so that only the texts can differ. A host that took its agents from a ledger has none.
        let present = Manifest::parse(host.manifest().text(), &manifest.folder).ok();
        let record = gather(&records, &id)?;
        let mut replayer = replayer(host.engine(), None)?;
        let replayed = grants::replay_flow(&mut replayer, &records, &record, || {});
        let replayed = runtime.block_on(replayed);
        Ok(Json(grants::compare(
            replayed,
            (&manifest, &catalog),
            present.as_ref(),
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
