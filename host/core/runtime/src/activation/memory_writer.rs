//! Changes of the memory that do not wait for the end of an attempt.

use crate::activation::HostContext;
use manes_engine::journal::MemoryChange;
use manes_engine::recorded::bodies::MemoryBody;
use manes_format::ids::{FlowId, UserId};
use manes_format::record::{Envelope, Record, RecordKind};
use manes_ledger::Ledger;
use manes_memory::{Memory, MemoryError};
use manes_system::System;
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Debug, Clone)]
pub(crate) struct MemoryWriter {
    pub(crate) memory: Arc<Memory>,
    ledger: Arc<dyn Ledger>,
    system: System,
}

impl MemoryWriter {
    pub(crate) fn of(context: &HostContext) -> Self {
        Self {
            memory: context.memory.clone(),
            ledger: context.ledger.clone(),
            system: context.system.clone(),
        }
    }

    /// Makes changes together, and returns when they are durable. The caller must not give up this future.
    pub(crate) async fn write(
        self,
        changes: BTreeMap<String, MemoryChange>,
        flow: Option<FlowId>,
        user: Option<UserId>,
        principal: String,
    ) -> Result<(), MemoryError> {
        self.write_after(None, changes, flow, user, principal)
            .await
            .map(drop)
    }

    /// Like [`MemoryWriter::write`], in one append with the record `first`. Returns the position of that append.
    pub(crate) async fn write_after(
        self,
        first: Option<Record>,
        changes: BTreeMap<String, MemoryChange>,
        flow: Option<FlowId>,
        user: Option<UserId>,
        principal: String,
    ) -> Result<Option<u64>, MemoryError> {
        let changes = self.memory.prepare(changes, user).await?;
        let now = self.system.clock.now_ns();
        let record = |body: &MemoryBody| {
            let envelope = Envelope {
                // A flow of its own, so that `manes compact` can erase the value later.
                flow: flow.or(Some(FlowId(self.system.salt()))),
                user,
                principal: Some(principal.clone()),
                ..Envelope::new(RecordKind::Memory, now)
            };
            Record::new(envelope, Some((self.system.salt(), body.encode())), true)
        };
        let records: Vec<Record> = first
            .into_iter()
            .chain(changes.bodies().iter().map(record))
            .collect();
        let mut position = None;
        if !records.is_empty() {
            position = Some(self.ledger.append(records.clone()).await?.first);
        }
        changes.apply(&records);
        Ok(position)
    }
}
