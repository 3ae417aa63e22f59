//! Finds flows and activations by the first digits of their ids, and selects their attempts.

use crate::attempt_record::AttemptRecord;
use crate::host::HostError;
use crate::query::{self, FlowRecord, NamedId};
use manes_api::{ApiError, ErrorCode};
use manes_format::ids::{ActivationId, FlowId};
use manes_ledger::LedgerError;
use manes_ledger::records::Records;
use std::collections::BTreeSet;

fn unreadable(error: LedgerError) -> ApiError {
    HostError::Ledger(error).into()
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
///
/// # Errors
/// Like [`find`], or the id is that of a flow.
pub fn find_activation(records: &impl Records, id: &str) -> Result<ActivationId, ApiError> {
    match find(records, id)? {
        NamedId::Activation(id) => Ok(id),
        NamedId::Flow(_) => {
            let message = format!("{id} is a flow, not an activation");
            Err(ApiError::new(ErrorCode::NotFound, message))
        }
    }
}

/// The names of the agents that have attempts.
#[must_use]
pub fn agents(record: &FlowRecord) -> String {
    let agents: BTreeSet<&str> = record.attempts.iter().map(AttemptRecord::agent).collect();
    agents.into_iter().collect::<Vec<_>>().join(", ")
}

/// Collects the records of the flow or activation with this id.
///
/// # Errors
/// No flow or activation has this id, several have it, or the ledger cannot be read.
pub fn gather(records: &impl Records, id: &str) -> Result<FlowRecord, ApiError> {
    let gathered = match find(records, id)? {
        NamedId::Flow(flow) => query::gather(records, flow),
        NamedId::Activation(id) => query::gather_activation(records, id),
    };
    gathered.map_err(unreadable)
}

/// The attempts of a flow, or only those of one agent.
///
/// # Errors
/// There are no such attempts.
pub fn select_attempts<'a>(
    record: &'a FlowRecord,
    agent: Option<&str>,
) -> Result<Vec<&'a AttemptRecord>, ApiError> {
    let all = &record.attempts;
    let is_wanted = |attempt: &&AttemptRecord| agent.is_none_or(|only| only == attempt.agent());
    let wanted: Vec<_> = all.iter().filter(is_wanted).collect();
    if wanted.is_empty() {
        let agents = agents(record);
        let message = format!("nothing to replay; this flow has attempts of: {agents}");
        return Err(ApiError::new(ErrorCode::Refused, message));
    }
    Ok(wanted)
}
