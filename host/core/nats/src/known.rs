//! What the ledger knows about present and removed `in` sections, and whether a section may begin.

use manes_cluster::{ServerError, SourcePosition, StreamReading, UserServer};
use manes_engine::recorded::bodies::MemoryBody;
use manes_ledger::records::Records;
use manes_ledger::{LedgerError, RecordQuery};
use manes_runtime::host::Host;
use manes_runtime::manifest::{Manifest, NatsInput};
use std::collections::BTreeMap;

/// The name of a section's consumer. `ledger` is the short id.
pub(super) fn consumer_name(ledger: &str, section: &str) -> String {
    format!("manes-{ledger}-{section}")
}

/// The positions of the `in` sections, and the marks of the removed ones.
#[derive(Debug, Default)]
pub struct KnownInputs {
    ledger: String,
    values: BTreeMap<String, String>,
}

impl KnownInputs {
    /// Reads them without a host.
    ///
    /// # Errors
    /// The ledger cannot be read.
    pub fn read(ledger: &impl Records) -> Result<Self, LedgerError> {
        let (prefix, mut values) = (NatsInput::position_key(""), BTreeMap::new());
        ledger.each_at(&ledger.positions(&RecordQuery::Memory)?, |entry| {
            if let Some(body) = entry.body.as_deref().and_then(MemoryBody::decode)
                && body.key.starts_with(&prefix)
            {
                values.insert(body.key, body.value);
            }
        })?;
        let values = values.into_iter();
        Ok(Self {
            ledger: ledger.id().short(),
            values: values
                .filter_map(|(key, value)| Some((key, value?)))
                .collect(),
        })
    }

    pub(super) async fn of_host(host: &Host) -> Result<Self, ServerError> {
        if !host.memory().is_used().await.map_err(ServerError::new)? {
            return Ok(Self::default());
        }
        let entries = host.memory().entries().await.map_err(ServerError::new)?;
        let found = entries.scan(&NatsInput::position_key(""), "", usize::MAX, usize::MAX);
        let found = found.map_err(ServerError::new)?.into_iter();
        Ok(Self {
            ledger: host.ledger().id().short(),
            values: found.map(|entry| (entry.key, entry.value)).collect(),
        })
    }

    fn position(&self, name: &str) -> Option<SourcePosition> {
        serde_json::from_str(self.values.get(&NatsInput::position_key(name))?).ok()
    }

    pub(super) fn is_removed(&self, name: &str) -> bool {
        self.values.contains_key(&NatsInput::removed_key(name))
    }

    /// True if the section would continue at a position in the ledger if its consumer were lost.
    pub(super) fn continues(&self, name: &str, stream: &str) -> bool {
        !self.is_removed(name)
            && self
                .position(name)
                .is_some_and(|noted| noted.stream() == stream)
    }

    /// Refuses a section that begins or returns while it may be a removed one under another name. It would skip the unread messages
    /// of that section, or handle its other messages again.
    pub(super) async fn check_rename(
        &self,
        server: &UserServer,
        manifest: &Manifest,
        (name, reading): (&str, StreamReading<'_>),
    ) -> Result<(), ServerError> {
        let (prefix, stream) = (NatsInput::position_key(""), reading.stream);
        if self.continues(name, stream) {
            return Ok(());
        }
        for key in self.values.keys() {
            let old = key.strip_prefix(&prefix).unwrap_or_default();
            let consumer = consumer_name(&self.ledger, old);
            let is_similar = !manifest.nats.inputs.contains_key(old)
                && self
                    .position(old)
                    .is_some_and(|noted| noted.overlaps(reading));
            if !is_similar || !server.has_consumer(stream, &consumer).await? {
                continue;
            }
            let own = consumer_name(&self.ledger, name);
            let then = match server.has_consumer(stream, &own).await? {
                false => "begins where its `start` says",
                true if self.is_removed(name) => "continues where it was removed",
                true => return Ok(()),
            };
            return Err(ServerError::new(format!(
                "the removed section [nats.in.{old}] has read the same subjects of the stream {stream}, so this one could skip or repeat messages; name it [nats.in.{old}] to continue there, or give up that position with `nats consumer rm {stream} {consumer}`, after which this section {then}"
            )));
        }
        Ok(())
    }
}
