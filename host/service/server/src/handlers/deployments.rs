//! Deployed agents and capabilities, and changes to them.

use crate::error::RouteError;
use crate::json::{Json, Query};
use crate::principal::Principal;
use crate::state::HostState;
use axum::extract::{Path, State};
use http::StatusCode;
use manes_api::{
    AgentWithComponent, ApplyReply, DeploymentsView, DriftReply, ErrorCode, LoadReply, LoadRequest,
    UnloadQuery, UnloadReply,
};
use manes_build::{builder, sources};
use manes_runtime::host::{ApplyOutcome, Host, HostError, LoadOutcome, ManifestDrift};
use manes_runtime::manifest::Manifest;
use manes_runtime::query;
use std::collections::HashMap;

/// Lists the deployments in the ledger, with the current work of the agents. The ledger does not
/// have the current numbers, because an agent records its work only when it has an effect.
pub(crate) async fn list(
    State(HostState { host, ledger, .. }): State<HostState>,
) -> Result<Json<DeploymentsView>, RouteError> {
    let now = host.now_ns();
    let (agents, spending) = (host.agents().await?, host.spending().await?);
    let deployed =
        ledger.run(move |ledger| Ok(query::deployed_with(ledger, agents, &spending, now)?));
    let mut deployed = deployed.await?;
    deployed.rule_problems = host.rule_problems();
    let behaviors = host.behaviors().await?.into_iter();
    let behaviors: HashMap<_, _> = behaviors.map(|one| (one.agent, one.deviation)).collect();
    for AgentWithComponent { agent, .. } in &mut deployed.agents {
        agent.deviation = behaviors.get(&agent.name).copied();
    }
    Ok(Json(deployed))
}

pub(crate) async fn load(
    State(HostState { host, .. }): State<HostState>,
    Path(name): Path<String>,
    Json(LoadRequest { component, swap }): Json<LoadRequest>,
) -> Result<Json<LoadReply>, RouteError> {
    if swap && !host.is_loaded(&name).await {
        let manifest = host.manifest();
        let known = manifest.agent.contains_key(&name) || manifest.capability.contains_key(&name);
        let help = if known {
            format!("; run `manes load {name}`")
        } else {
            String::new()
        };
        let message = format!("cannot swap {name}: it is not loaded{help}");
        return Err(RouteError::new(ErrorCode::NotFound, message));
    }
    let LoadOutcome {
        started,
        waits_for,
        replaced,
        changed,
    } = host
        .load(&current_manifest(&host)?, &name, component.as_deref())
        .await?;
    Ok(Json(LoadReply {
        started,
        waits_for,
        replaced,
        changed,
    }))
}

/// Reads the manifest again, because its file can be newer than the host.
fn current_manifest(host: &Host) -> Result<Manifest, RouteError> {
    match &host.manifest().file {
        Some(file) => Manifest::read(file)
            .map_err(|error| error.to_string())
            .and_then(|read| read.for_partition_of(&host.manifest()))
            .map_err(|why| RouteError::new(ErrorCode::Refused, why)),
        None => Ok(Manifest::clone(&host.manifest())),
    }
}

pub(crate) async fn unload(
    State(HostState { host, .. }): State<HostState>,
    Path(name): Path<String>,
    Query(UnloadQuery { force }): Query<UnloadQuery>,
) -> Result<Json<UnloadReply>, RouteError> {
    let waiting = host.unload(&name, force).await?;
    Ok(Json(UnloadReply { waiting }))
}

pub(crate) async fn pause(
    State(HostState { host, .. }): State<HostState>,
    Principal {
        name: principal, ..
    }: Principal,
    Path(name): Path<String>,
) -> Result<StatusCode, RouteError> {
    host.pause(&name, true, &principal).await?;
    Ok(StatusCode::NO_CONTENT)
}

pub(crate) async fn resume(
    State(HostState { host, .. }): State<HostState>,
    Principal {
        name: principal, ..
    }: Principal,
    Path(name): Path<String>,
) -> Result<StatusCode, RouteError> {
    host.pause(&name, false, &principal).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Compares the host with its files.
pub(crate) async fn drift(
    State(HostState { host, ledger, .. }): State<HostState>,
) -> Result<Json<DriftReply>, RouteError> {
    let manifest = host.manifest();
    let Some(file) = manifest.file.clone() else {
        return Ok(Json(DriftReply::default()));
    };
    let folders = ledger.folders.clone();
    let stale = ledger
        .run(move |_| Ok(sources::outdated(&manifest, &folders.home)))
        .await?;
    let files = DriftReply {
        file: Some(file),
        rule_problems: host.rule_problems(),
        version: host.version().await,
        stale: stale.into_iter().map(|target| target.name).collect(),
        ..DriftReply::default()
    };
    Ok(Json(match host.drift().await {
        Ok(ManifestDrift {
            added,
            changed,
            removed,
            settings,
        }) => DriftReply {
            added,
            changed,
            removed,
            settings: settings.into_iter().map(str::to_owned).collect(),
            ..files
        },
        Err(error) => DriftReply {
            invalid: Some(error.to_string()),
            ..files
        },
    }))
}

/// Replaces the active manifest by its file.
pub(crate) async fn apply(
    State(HostState { host, .. }): State<HostState>,
) -> Result<Json<ApplyReply>, RouteError> {
    let manifest = current_manifest(&host)?;
    // The project may have its first role or workflow now.
    builder::write_own_components(&manifest)
        .map_err(|error| RouteError::new(ErrorCode::Unusable, format!("{error:#}")))?;
    let with_line =
        |error: HostError| match manes_runtime::host::with_manifest_line(&manifest, &error) {
            Some(text) => RouteError::new(ErrorCode::Unusable, text),
            None => error.into(),
        };
    let ApplyOutcome {
        changed,
        removed,
        waiting,
        settings,
    } = host.apply(manifest.clone()).await.map_err(with_line)?;
    Ok(Json(ApplyReply {
        changed,
        removed,
        waiting,
        settings,
    }))
}
