//! Says that something does not exist only if no other host can have recorded it.
//!
//! A leader that was paused or cut off does not know the flows of its successor, and a client would give them up.

use crate::error::RouteError;
use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::Response;
use manes_api::{ApiError, ErrorCode};
use manes_ledger::Ledger;
use std::sync::Arc;

/// The layer that checks each 404.
pub(crate) async fn confirm(
    State(ledger): State<Arc<dyn Ledger>>,
    request: Request,
    next: Next,
) -> Result<Response, RouteError> {
    let response = next.run(request).await;
    // A component's own 404 is a recorded result, and carries no such error.
    let error = response.extensions().get::<ApiError>();
    if error.is_some_and(|error| error.code == ErrorCode::NotFound) {
        check(&*ledger).await?;
    }
    Ok(response)
}

/// Fails unless this host knows all records so far.
pub(crate) async fn check(ledger: &dyn Ledger) -> Result<(), RouteError> {
    if ledger.is_current().await {
        return Ok(());
    }
    let why =
        "this host cannot confirm that it has the ledger's latest records; repeat the request";
    Err(RouteError::new(ErrorCode::Stopping, why))
}
