//! Makes a test case of a flow. The format of cases belongs to a higher crate, so the command line hands over the function that writes it.

use crate::error::RouteError;
use crate::json::Json;
use crate::state::HostState;
use axum::extract::{Path, State};
use manes_api::{CaseFile, ErrorCode};
use manes_runtime::ids::find_flow;

pub(crate) async fn create(
    State(HostState {
        host,
        ledger,
        cases,
        ..
    }): State<HostState>,
    Path(id): Path<String>,
) -> Result<Json<CaseFile>, RouteError> {
    let refused = |why: String| RouteError::new(ErrorCode::Refused, why);
    let create = move || -> Result<_, RouteError> {
        let flow = find_flow(host.ledger(), &id)?;
        let write =
            cases.ok_or_else(|| refused("only the host of `manes up` makes cases".to_owned()))?;
        write(&host, flow).map(Json).map_err(refused)
    };
    ledger.proofs.run(create).await?
}
