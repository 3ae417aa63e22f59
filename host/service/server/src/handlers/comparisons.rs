//! The stored results of `manes eval`.

use crate::error::RouteError;
use crate::json::Json;
use crate::state::LedgerState;
use axum::extract::{Path, State};
use manes_api::{ComparisonSummary, ComparisonView, ErrorCode};
use manes_runtime::comparisons;

pub(crate) async fn list(
    State(state): State<LedgerState>,
) -> Result<Json<Vec<ComparisonSummary>>, RouteError> {
    state
        .run(|ledger| comparisons::list(ledger).map(Json).map_err(unreadable))
        .await
}

pub(crate) async fn show(
    State(state): State<LedgerState>,
    Path(id): Path<String>,
) -> Result<Json<ComparisonView>, RouteError> {
    let missing = RouteError::new(
        ErrorCode::NotFound,
        format!("this host has no comparison {id:?}; it keeps only the newest ones"),
    );
    let found = state
        .run(move |ledger| comparisons::load(ledger, &id).map_err(unreadable))
        .await?;
    found.map(Json).ok_or(missing)
}

fn unreadable(error: std::io::Error) -> RouteError {
    RouteError::new(
        ErrorCode::Failed,
        format!("cannot read the comparisons: {error}"),
    )
}
