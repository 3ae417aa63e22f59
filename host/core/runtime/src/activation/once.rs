//! The values that rules with `once` have used. Each is an entry of the memory, so it outlives the erasure of its flow and its user.
//! The entry contains only hashes and the id of the flow.

use crate::activation::HostContext;
use crate::activation::memory_writer::MemoryWriter;
use crate::legacy;
use manes_engine::journal::MemoryChange;
use manes_engine::recorded::bodies::MemoryBody;
use manes_engine::shared::arbiter::{OnceClaim, OnceError, OnceStep};
use manes_format::ids::{Digest, FlowId, hash};
use manes_ledger::Entry;
use manes_memory::{MemoryError, ONCE, PARTITIONS};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The keys below [`PARTITIONS`] at which a partition keeps the calls that another ledger has allowed, each with its flow.
pub const WITNESSED: &str = "once/";

/// The value of an entry.
#[derive(Serialize, Deserialize)]
struct FirstCall {
    flow: FlowId,
    call: Digest,
}

/// The flow that has used a value, if this record notes that.
#[must_use]
pub fn taker(record: &Entry) -> Option<FlowId> {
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

/// Records a step that another ledger has taken, so that it can learn it again after a restore. The caller must not give up this future.
pub(crate) async fn witness(
    context: HostContext,
    flow: FlowId,
    step: OnceStep,
    claim: OnceClaim,
) -> Result<(), OnceError> {
    let value = match step {
        OnceStep::Check => return Ok(()),
        OnceStep::Take => Some(serde_json::json!((flow, &claim)).to_string()),
        OnceStep::GiveBack => None,
    };
    let change = MemoryChange {
        value,
        ..MemoryChange::default()
    };
    let changes = BTreeMap::from([(format!("{PARTITIONS}{WITNESSED}{}", claim.call), change)]);
    let writer = MemoryWriter::of(&context);
    writer
        .write(changes, None, None, "host".to_owned())
        .await
        .map_err(failed)
}

/// The claim of a flow that has begun after the restore at this position. Its event may repeat a lost one, whose call had the same key.
pub(crate) fn after_restore(mut claim: OnceClaim, restored_at: u64) -> OnceClaim {
    if restored_at > 0 {
        claim.call = Digest(hash(
            "restored",
            &[&claim.call.0, &restored_at.to_be_bytes()],
        ));
    }
    claim
}

async fn changes(
    context: &HostContext,
    flow: FlowId,
    step: OnceStep,
    claim: &OnceClaim,
) -> Result<BTreeMap<String, MemoryChange>, OnceError> {
    let entries = context.memory.entries().await.map_err(failed)?;
    let mut changes = BTreeMap::new();
    let hashes = claim.values.iter().flat_map(|value| {
        let digests = std::iter::once(value.identity).chain(legacy::once_spelling(value));
        digests.map(move |digest| (value, digest))
    });
    for (value, digest) in hashes {
        let key = format!(
            "{ONCE}{}",
            Digest(hash("once", &[&context.ledger.id().0, &digest.0]))
        );
        let entry = entries.get(&key).map_err(failed)?;
        let first = entry
            .as_ref()
            .map(|entry| serde_json::from_str::<FirstCall>(&entry.value))
            .transpose()
            .map_err(failed)?;
        let is_own = first.as_ref().is_some_and(|first| first.call == claim.call);
        let is_copy = (entry.as_ref()).is_some_and(|entry| legacy::is_once_copy(&entry.value));
        if let Some(first) = first.filter(|_| !is_own && !is_copy) {
            let why = format!(
                "{}, and flow {} has already called it with this value",
                value.rule,
                first.flow.short()
            );
            return Err(OnceError::Used { why, key });
        }
        let own = FirstCall {
            flow,
            call: claim.call,
        };
        let value = match (step, is_own) {
            (OnceStep::Take, false) if digest == value.identity => {
                Some(serde_json::json!(own).to_string())
            }
            (OnceStep::GiveBack, true) => None,
            _ => continue,
        };
        let version = entry.map_or(0, |entry| entry.version);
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
