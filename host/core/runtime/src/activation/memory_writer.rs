//! Changes of the memory that do not wait for the end of an attempt.

use crate::activation::HostContext;
use crate::activation::sealing::Sealing;
use manes_engine::credentials::Credentials;
use manes_engine::journal::MemoryChange;
use manes_engine::recorded::bodies::MemoryBody;
use manes_format::ids::{FlowId, UserId};
use manes_format::record::{Envelope, Record, RecordKind};
use manes_ledger::Ledger;
use manes_memory::{Memory, MemoryEntry, MemoryError};
use manes_system::System;
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Debug, Clone)]
pub(crate) struct MemoryWriter {
    pub(crate) memory: Arc<Memory>,
    ledger: Arc<dyn Ledger>,
    system: System,
    sealing: Sealing,
    /// Those of the attempt for which it writes.
    credentials: Option<Credentials>,
}

impl MemoryWriter {
    pub(crate) fn of(context: &HostContext) -> Self {
        Self {
            memory: context.memory.clone(),
            ledger: context.ledger.clone(),
            system: context.system.clone(),
            sealing: context.sealing.clone(),
            credentials: None,
        }
    }

    /// The writer for an attempt that has met these credentials.
    pub(crate) fn with_credentials(&self, credentials: &Credentials) -> Self {
        Self {
            credentials: Some(credentials.clone()),
            ..self.clone()
        }
    }

    /// The entry with this key. The records of the attempt then hide the credentials in it too.
    pub(crate) async fn read(&self, key: &str) -> Result<Option<MemoryEntry>, MemoryError> {
        let found = self.memory.entries().await?.get(key)?;
        if let Some((credentials, found)) = self.credentials.as_ref().zip(found.as_ref()) {
            credentials.learn_values(&found.hidden);
        }
        Ok(found)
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
        let credentials = self
            .credentials
            .clone()
            .unwrap_or_else(|| self.sealing.credentials());
        for change in changes.values() {
            credentials.learn_values(&change.hidden);
        }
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
            credentials.record(&self.system, envelope, body.encode())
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
