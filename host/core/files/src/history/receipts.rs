//! What the ledger knows about a call whose outcome was not recorded.

use super::step::{content, is};
use crate::error::Result;
use manes_format::cbor::Item;
use manes_format::ids::{Digest, FlowId};
use manes_format::record::WorkspacePart;
use manes_ledger::RecordQuery;
use manes_ledger::records::Records;

/// The result of the call with this idempotency key, if its changes count already.
pub fn result(records: &impl Records, flow: FlowId, key: &str) -> Result<Option<String>> {
    let mut found = None;
    records.each_at(&records.positions(&RecordQuery::Flow(flow))?, |entry| {
        if is(&entry, WorkspacePart::Result)
            && let Ok(body) = content(&entry)
            && body.get("key").and_then(Item::as_text) == Some(key)
        {
            found = body
                .get("result")
                .and_then(Item::as_text)
                .map(str::to_owned);
        }
    })?;
    Ok(found)
}

/// True if the call with this intent has used no connection, or has left its result.
pub fn can_repeat(records: &impl Records, flow: FlowId, intent: Digest) -> Result<bool> {
    let (mut announced, mut is_safe) = (None, false);
    records.each_at(&records.positions(&RecordQuery::Flow(flow))?, |entry| {
        let envelope = &entry.envelope;
        let call = Some((
            envelope.activation,
            envelope.attempt,
            envelope.parent.or(envelope.call),
        ));
        if entry.leaf == intent {
            (announced, is_safe) = (call, true);
        } else if call == announced {
            is_safe = is(&entry, WorkspacePart::Result)
                || (is_safe && !is(&entry, WorkspacePart::Connection));
        }
    })?;
    Ok(is_safe)
}
