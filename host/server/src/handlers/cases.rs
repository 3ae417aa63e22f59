//! Makes a test case of a flow. The format of cases belongs to a higher crate, so the command line hands over the function that writes it.

use crate::error::RouteError;
use crate::ids::find_flow;
use crate::json::Json;
use crate::state::HostState;
use axum::extract::{Path, State};
use axum::{Extension, Router};
use manes_api::{CaseFile, ErrorCode};
use manes_format::ids::FlowId;
use manes_runtime::host::Host;

/// The error says why the flow cannot become a case.
type CaseWriter = fn(&Host, FlowId) -> Result<CaseFile, String>;

/// Lets the routes of a host make test cases.
pub fn with_cases(routes: Router, writer: CaseWriter) -> Router {
    routes.layer(Extension(writer))
}

pub(crate) async fn create(
    State(HostState { host, ledger, .. }): State<HostState>,
    writer: Option<Extension<CaseWriter>>,
    Path(id): Path<String>,
) -> Result<Json<CaseFile>, RouteError> {
    let refused = |why: String| RouteError::new(ErrorCode::Refused, why);
    let create = move || -> Result<_, RouteError> {
        let flow = find_flow(host.ledger(), &id)?;
        let Extension(write) =
            writer.ok_or_else(|| refused("only the host of `manes up` makes cases".to_owned()))?;
        write(&host, flow).map(Json).map_err(refused)
    };
    ledger.proofs.run(create).await?
}
