//! Users.

use crate::error::RouteError;
use crate::json::Json;
use crate::principal::Principal;
use crate::state::HostState;
use axum::extract::State;
use manes_api::{ForgetReply, ForgetRequest};
use manes_runtime::host::HostError;

pub(crate) async fn forget(
    State(HostState { host, .. }): State<HostState>,
    Principal {
        name: principal, ..
    }: Principal,
    Json(ForgetRequest { user, dry_run }): Json<ForgetRequest>,
) -> Result<Json<ForgetReply>, RouteError> {
    // The erasure goes on if the client disconnects.
    let work = tokio::spawn(async move { host.forget(&user, dry_run, &principal).await });
    Ok(Json(work.await.unwrap_or(Err(HostError::Stopped))?))
}
