//! The ledger itself: checkpoints, verification and compaction.

use crate::error::RouteError;
use crate::json::Json;
use crate::principal::Principal;
use crate::state::{LedgerFolders, LedgerState};
use crate::verification::{audit_with_retries, stored_head};
use axum::extract::State;
use manes_api::{CheckpointReply, CompactRequest, CompactionStep, ErrorCode, VerifyRequest};
use manes_format::checkpoint;
use manes_runtime::host::compaction::{self, Compaction};
use manes_runtime::host::retention;
use manes_verify::{AuditFinding, AuditOptions};
use serde_json::Value;
use tokio::runtime::Handle;

/// Signs a checkpoint of all blocks. A host does this about every second anyway.
pub(crate) async fn checkpoint(
    State(state): State<LedgerState>,
) -> Result<Json<CheckpointReply>, RouteError> {
    Ok(Json(CheckpointReply {
        ledger: state.ledger.id(),
        checkpoint: state.ledger.checkpoint().await?,
    }))
}

/// Verifies the folder of the ledger, like another process would.
pub(crate) async fn verify(
    State(state): State<LedgerState>,
    Json(VerifyRequest { checkpoints }): Json<VerifyRequest>,
) -> Result<Json<Value>, RouteError> {
    let folders = state.folders.clone();
    let verified = state
        .proofs
        .run(move || audit(&folders, checkpoints))
        .await?;
    verified.map(Json)
}

fn audit(folders: &LedgerFolders, checkpoints: Vec<String>) -> Result<Value, RouteError> {
    let head = stored_head(&folders.ledger, &folders.home)
        .map_err(|error| RouteError::new(ErrorCode::Failed, error.to_string()))?;
    let mut options = AuditOptions {
        folder: folders.ledger.clone(),
        checkpoints,
        ledger: None,
    };
    if let Some(head) = head {
        match checkpoint::text(head) {
            Ok(head) => options.checkpoints.push(head),
            Err(error) => {
                let number = options.checkpoints.len() + 1;
                return Ok(AuditFinding::held(number, error.into()).to_json());
            }
        }
    }
    let audited = audit_with_retries(&options, &mut |_| {});
    Ok(audited.map_or_else(|finding| finding.to_json(), |report| report.to_json()))
}

/// Erases the content of old flows in some segments.
pub(crate) async fn compact(
    State(state): State<LedgerState>,
    Principal {
        name: principal, ..
    }: Principal,
    Json(request): Json<CompactRequest>,
) -> Result<Json<CompactionStep>, RouteError> {
    let CompactRequest {
        before_ns,
        dry_run,
        from,
    } = request;
    let compaction = Compaction {
        before_ns,
        principal: principal.to_string(),
        dry_run,
        from,
    };
    let folders = state.folders.clone();
    let memory = state.memory.clone().unwrap_or_else(|| {
        let file = state
            .ledger
            .derived()
            .and_then(|derived| derived.foreign_file(manes_memory::FILE));
        manes_memory::Memory::new(state.ledger.clone(), file).into()
    });
    let runtime = Handle::current();
    let erase = move |ledger: &_| {
        let mut step = runtime.block_on(compaction::compact(ledger, &compaction))?;
        if step.next.is_none() && !dry_run {
            step.bytes +=
                runtime.block_on(retention::finish(&**ledger, &memory, &folders.ledger))?;
        }
        Ok(Json(step))
    };
    state.run(erase).await
}
