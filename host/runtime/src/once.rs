//! The values that rules with `once` have used. Each is an entry of the memory, so it outlives the erasure of its flow and its user.
//! The entry contains only hashes and the id of the flow.

use crate::activation::HostContext;
use crate::memory_writer::MemoryWriter;
use manes_engine::journal::MemoryChange;
use manes_engine::recorded::bodies::MemoryBody;
use manes_engine::shared::arbiter::{OnceClaim, OnceError, OnceStep};
use manes_format::ids::{Digest, FlowId, hash};
use manes_ledger::Entry;
use manes_memory::{MemoryError, ONCE};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The value of an entry.
#[derive(Serialize, Deserialize)]
struct FirstCall {
    flow: FlowId,
    call: Digest,
}

/// The flow that has used a value, if this record notes that.
pub(crate) fn taker(record: &Entry) -> Option<FlowId> {
    let body = MemoryBody::decode(record.body.as_deref()?)?;
    let value = body.value.filter(|_| body.key.starts_with(ONCE))?;
    Some(serde_json::from_str::<FirstCall>(&value).ok()?.flow)
}

/// Takes a step for a call in `flow`. The caller must not give up this future.
pub(crate) async fn take_step(
    context: HostContext,
    flow: FlowId,
    step: OnceStep,
    claim: OnceClaim,
) -> Result<(), OnceError> {
    loop {
        let changes = changes(&context, flow, step, &claim).await?;
        if changes.is_empty() {
            return Ok(());
        }
        match MemoryWriter::of(&context)
            .write(changes, None, None, "host".to_owned())
            .await
        {
            // Another call was faster.
            Err(MemoryError::Conflict { .. }) => {}
            written => return written.map_err(failed),
        }
    }
}

async fn changes(
    context: &HostContext,
    flow: FlowId,
    step: OnceStep,
    claim: &OnceClaim,
) -> Result<BTreeMap<String, MemoryChange>, OnceError> {
    let entries = context.memory.entries().await.map_err(failed)?;
    let mut changes = BTreeMap::new();
    for (value, rule) in &claim.values {
        let key = format!(
            "{ONCE}{}",
            Digest(hash("once", &[&context.ledger.id().0, &value.0]))
        );
        let entry = entries.get(&key).map_err(failed)?;
        if let Some(entry) = &entry {
            let first: FirstCall = serde_json::from_str(&entry.value).map_err(failed)?;
            if first.call != claim.call {
                return Err(OnceError::Used(format!(
                    "{rule}, and flow {} has already called it with this value. An operator can allow one more call with `manes memory remove {key}`",
                    first.flow.short()
                )));
            }
        }
        let (value, version) = match (step, entry) {
            (OnceStep::Take, None) => (
                Some(
                    serde_json::json!(FirstCall {
                        flow,
                        call: claim.call
                    })
                    .to_string(),
                ),
                0,
            ),
            (OnceStep::GiveBack, Some(entry)) => (None, entry.version),
            _ => continue,
        };
        changes.insert(
            key,
            MemoryChange {
                value,
                expected: Some(version),
                ..MemoryChange::default()
            },
        );
    }
    Ok(changes)
}

pub(crate) fn failed(error: impl std::error::Error) -> OnceError {
    OnceError::Failed(error.to_string())
}
