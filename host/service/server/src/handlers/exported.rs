//! The routes with which the dashboard shows an exported flow, without a host or a ledger.

use crate::error::RouteError;
use crate::handlers::replay;
use crate::json::Json;
use crate::state::ProofThread;
use axum::Router;
use axum::extract::{Path, State};
use axum::routing::{get, post};
use manes_api::{ErrorCode, FlowSummary, FlowView, ReplayReply, ReplayRequest};
use manes_engine::sandbox::engine::WasmEngine;
use manes_format::flow_file::ProvenFlow;
use manes_format::ids::FlowId;
use manes_runtime::exported_flow::ExportedFlow;
use manes_runtime::ids;
use manes_runtime::query;
use serde_json::{Value, json};

#[derive(Clone)]
struct Exported {
    flow: FlowId,
    records: ExportedFlow,
    wasm: WasmEngine,
    proofs: ProofThread,
}

/// The API behind [`crate::Dashboard::routes`] for the flow in a file.
pub fn exported_api(file: ProvenFlow, wasm: WasmEngine) -> Router {
    let always = |answer: Value| get(|| async { Json(answer) });
    Router::new()
        .route(
            "/v1/host",
            always(
                json!({ "ledger": file.ledger, "records": file.records.len(), "exported": true }),
            ),
        )
        .route("/v1/client", always(json!({ "token": null })))
        .route("/v1/flows", get(list))
        .route("/v1/flows/{flow}", get(show))
        .route("/v1/flows/{flow}/waits", always(json!([])))
        .route("/v1/flows/{flow}/replay", post(run))
        .fallback(|| async {
            RouteError::new(
                ErrorCode::NotFound,
                "this needs a host, and the page shows only an exported flow",
            )
        })
        .with_state(Exported {
            flow: file.flow,
            records: file.into(),
            wasm,
            proofs: ProofThread::default(),
        })
}

async fn list(
    State(Exported { flow, records, .. }): State<Exported>,
) -> Result<Json<Vec<FlowSummary>>, RouteError> {
    Ok(Json(Vec::from_iter(query::flow_summary(&records, flow)?)))
}

async fn show(
    State(Exported { records, .. }): State<Exported>,
    Path(id): Path<String>,
) -> Result<Json<FlowView>, RouteError> {
    let flow = ids::find_flow(&records, &id)?;
    Ok(Json(query::view(flow, &query::gather(&records, flow)?)))
}

async fn run(
    State(file): State<Exported>,
    Path(id): Path<String>,
    Json(request): Json<ReplayRequest>,
) -> Result<Json<ReplayReply>, RouteError> {
    replay::replay_records(&file.proofs, file.wasm, file.records, id, request).await
}
