//! Reads the events of all flows from the ledger, in the order of their records.

use crate::error::Error;
use crate::flow::Event;
use crate::host::Host;
use anyhow::Context as _;
use manes_engine::content::event::{self as recorded, KEPT};
use manes_format::record::{Envelope, RecordKind};
use manes_ledger::{Ledger, LedgerError};
use manes_policy::topic::Pattern;
use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;
use tokio::task::spawn_blocking;

/// The number of records that are searched at a time.
const WINDOW: usize = 256;

/// An event with its place in the ledger.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Followed {
    /// The event.
    pub event: Event,
    /// The id of its flow.
    pub flow: String,
    /// The position after it. [`Host::follow_from`] continues there, also after a restart.
    pub position: u64,
}

/// The durable events of some topics. A slow reader loses none of them, and does not slow the host.
pub struct Follower {
    ledger: Arc<dyn Ledger>,
    topics: Pattern,
    /// The first record that was not searched.
    searched: u64,
    /// The positions of the events that were found, but not returned. Their content can still be erased, so it is read later.
    found: VecDeque<u64>,
}

impl Host {
    /// Follows the events that are recorded from now on. `topics` is a topic or a pattern, such as `order.>`.
    ///
    /// # Errors
    /// The pattern is invalid.
    pub fn follow(&self, topics: &str) -> Result<Follower, Error> {
        let end = *self.host.ledger().durable().borrow();
        self.follow_from(topics, end)
    }

    /// Like [`Host::follow`], from the [position](Followed::position) of an earlier event. Position 0 is the beginning of the ledger.
    ///
    /// # Errors
    /// The pattern is invalid, or the ledger ends before the position, as it may after a restore from a backup.
    pub fn follow_from(&self, topics: &str, position: u64) -> Result<Follower, Error> {
        let ledger = self.host.ledger().clone();
        let end = *ledger.durable().borrow();
        if position > end {
            return Err(Error(format!(
                "cannot follow from position {position}, because the ledger ends at {end}"
            )));
        }
        let pattern = topics
            .parse()
            .with_context(|| format!("cannot follow {topics:?}"));
        Ok(Follower {
            ledger,
            topics: pattern.map_err(Error::of)?,
            searched: position,
            found: VecDeque::new(),
        })
    }
}

impl Follower {
    /// Waits for the next event, and returns `None` after the last one of a host that has stopped. Giving up the wait loses no event.
    ///
    /// # Errors
    /// The ledger has failed, or the content of the event was erased. After an erased event, the next call continues behind it.
    pub async fn next(&mut self) -> Result<Option<Followed>, Error> {
        loop {
            if let Some(&record) = self.found.front() {
                let entry = self.read(move |ledger| ledger.read(record, 1)).await?.pop();
                self.found.pop_front();
                let event = entry.and_then(|entry| {
                    recorded::Event::from_record(&entry.envelope, entry.body.as_deref()?)
                });
                let event = event
                    .ok_or_else(|| Error(format!("the event of record {record} was erased")))?;
                return Ok(Some(Followed {
                    flow: event.flow.to_string(),
                    event: Event::of(event),
                    position: record + 1,
                }));
            }
            let (mut durable, from) = (self.ledger.durable(), self.searched);
            if durable.wait_for(|end| *end > from).await.is_err() {
                return match self.ledger.stop_reason() {
                    LedgerError::Closed => Ok(None),
                    failure => Err(Error::of(failure)),
                };
            }
            let search = move |ledger: &dyn Ledger| ledger.read_durable(from, WINDOW);
            for entry in self.read(search).await? {
                self.searched = entry.index + 1;
                if self.wants(&entry.envelope) {
                    self.found.push_back(entry.index);
                }
            }
        }
    }

    /// A message that was only kept as a dead letter has reached no agent, so it is left out.
    fn wants(&self, record: &Envelope) -> bool {
        let topic = record.topic.as_ref().and_then(|topic| topic.parse().ok());
        record.kind() == RecordKind::Event
            && record.agent.as_deref() != Some(KEPT)
            && topic.is_some_and(|topic| self.topics.matches(&topic))
    }

    async fn read<T: Send + 'static>(
        &self,
        work: impl FnOnce(&dyn Ledger) -> Result<T, LedgerError> + Send + 'static,
    ) -> Result<T, Error> {
        let ledger = self.ledger.clone();
        let read = spawn_blocking(move || work(&*ledger)).await;
        read.map_err(Error::of)?.map_err(Error::of)
    }
}

impl fmt::Debug for Follower {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Follower({})", self.topics.as_str())
    }
}
