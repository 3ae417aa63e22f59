//! What the stream of published events says about the ledger.
//!
//! Its messages follow the order of their records, but only within a *run*. A new run begins when the ledger goes back to a backup.
//! The events of the lost records stay, because they have happened, and consumers may still need them.

use crate::server::{RECORD_HEADER, ServerError};
use crate::stored::{self, StoredMessage};
use async_nats::jetstream::Context;
use manes_format::record::RecordKind;
use manes_ledger::Ledger;
use serde::Deserialize;
use serde_json::json;
use std::time::UNIX_EPOCH;

/// The header with the sequence number at which the run of a message begins. The first run has none.
pub(crate) const RUN_HEADER: &str = "Manes-Run";

/// The stream with the published events of a ledger.
#[derive(Debug, Clone)]
pub(crate) struct Published {
    pub(crate) context: Context,
    pub(crate) stream: String,
    pub(crate) subjects: String,
}

/// A message there that a host has published.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PublishedEvent {
    pub(crate) sequence: u64,
    pub(crate) record: u64,
    pub(crate) id: String,
    pub(crate) run: u64,
    /// The time of its record. An event that is repeated after a restore has the same id, and may get the same number.
    time_ns: Option<u64>,
}

/// The time in a CloudEvent that a host has written.
fn time_of(payload: &[u8]) -> Option<u64> {
    #[derive(Deserialize)]
    struct Timed {
        time: String,
    }
    let Timed { time } = serde_json::from_slice(payload).ok()?;
    let time = humantime::parse_rfc3339(&time).ok()?;
    u64::try_from(time.duration_since(UNIX_EPOCH).ok()?.as_nanos()).ok()
}

impl PublishedEvent {
    /// False if a restore has lost its record.
    pub(crate) fn is_in(&self, ledger: &dyn Ledger) -> Result<bool, ServerError> {
        let own = ledger
            .read_durable(self.record, 1)
            .map_err(ServerError::new)?
            .pop();
        let own = own.filter(|own| own.envelope.kind() == RecordKind::Event);
        let own = own.filter(|own| self.time_ns.is_none_or(|time| time == own.envelope.time_ns));
        let key = own.and_then(|own| own.envelope.event);
        Ok(key.is_some_and(|key| key.to_string() == self.id))
    }

    fn of(stored: &StoredMessage) -> Option<Self> {
        Some(Self {
            sequence: stored.message.sequence,
            time_ns: time_of(&stored.message.payload),
            record: stored.number(RECORD_HEADER)?,
            id: stored.header("Nats-Msg-Id").unwrap_or_default().to_owned(),
            run: stored
                .number(RUN_HEADER)
                .filter(|run| *run <= stored.message.sequence)
                .unwrap_or_default(),
        })
    }
}

impl Published {
    async fn get(&self, request: serde_json::Value) -> Result<Option<StoredMessage>, ServerError> {
        stored::get(&self.context, &self.stream, request, false).await
    }

    /// The first event at this sequence number or later.
    pub(crate) async fn next(&self, mut from: u64) -> Result<Option<PublishedEvent>, ServerError> {
        while let Some(found) = self.get(stored::next(&self.subjects, from)).await? {
            if let Some(event) = PublishedEvent::of(&found) {
                return Ok(Some(event));
            }
            from = found.message.sequence + 1;
        }
        Ok(None)
    }

    /// The last event. `first` is the first sequence number of the stream.
    pub(crate) async fn last(&self, first: u64) -> Result<Option<PublishedEvent>, ServerError> {
        // The message with the last sequence number may be erased.
        let Some(last) = self.get(stored::last(&self.subjects)).await? else {
            return Ok(None);
        };
        match PublishedEvent::of(&last) {
            None => self.before(last.message.sequence, first).await,
            event => Ok(event),
        }
    }

    /// The last event before a sequence number.
    pub(crate) async fn before(
        &self,
        sequence: u64,
        first: u64,
    ) -> Result<Option<PublishedEvent>, ServerError> {
        for sequence in (first.max(1)..sequence).rev() {
            let found = self.get(json!({ "seq": sequence })).await?;
            if let Some(event) = found.as_ref().and_then(PublishedEvent::of) {
                return Ok(Some(event));
            }
        }
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use super::time_of;

    #[test]
    fn a_message_tells_the_exact_time_of_its_record() {
        let event = br#"{"data":{"time":"noon"},"time":"1970-01-01T00:00:01.000000007Z"}"#;
        assert_eq!(time_of(event), Some(1_000_000_007));
        assert_eq!(time_of(b"{}"), None);
    }
}
