//! Finds flows and activations by the first digits of their ids.

use crate::error::RouteError;
use manes_api::{ApiError, ErrorCode};
use manes_format::ids::{ActivationId, FlowId};
use manes_ledger::LedgerError;
use manes_ledger::records::Records;
use manes_runtime::query::{self, NamedId};

fn unreadable(error: LedgerError) -> ApiError {
    RouteError::from(error).0
}

/// Finds the flow or activation with this id.
///
/// # Errors
/// No flow or activation has this id, several have it, or the ledger cannot be read.
pub fn find(records: &impl Records, id: &str) -> Result<NamedId, ApiError> {
    query::resolve(records, id)
        .map_err(unreadable)?
        .map_err(|why| ApiError::new(ErrorCode::NotFound, why))
}

/// Finds the flow with this id. For the id of an activation, this is the activation's flow.
///
/// # Errors
/// Like [`find`].
pub fn find_flow(records: &impl Records, id: &str) -> Result<FlowId, ApiError> {
    let id = match find(records, id)? {
        NamedId::Flow(flow) => return Ok(flow),
        NamedId::Activation(id) => id,
    };
    let record = query::gather_activation(records, id).map_err(unreadable)?;
    let flow = record.events.first().and_then(|event| event.envelope.flow);
    let message = || format!("activation {id} has no flow");
    flow.ok_or_else(|| ApiError::new(ErrorCode::NotFound, message()))
}

/// Finds the activation with this id.
pub(crate) fn find_activation(records: &impl Records, id: &str) -> Result<ActivationId, ApiError> {
    match find(records, id)? {
        NamedId::Activation(id) => Ok(id),
        NamedId::Flow(_) => {
            let message = format!("{id} is a flow, not an activation");
            Err(ApiError::new(ErrorCode::NotFound, message))
        }
    }
}
