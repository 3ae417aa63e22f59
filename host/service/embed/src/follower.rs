//! Reads the events of all flows from the ledger, in the order of their records.

use crate::error::Error;
use crate::flow::Event;
use crate::host::Host;
use anyhow::Context as _;
use manes_engine::content::event::{self as recorded, KEPT};
use manes_format::ids::Digest;
use manes_format::record::{Envelope, RecordKind};
use manes_ledger::{Entry, Ledger, LedgerError};
use manes_policy::topic::Pattern;
use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;
use tokio::task::spawn_blocking;

/// The number of records that are searched at a time.
const WINDOW: usize = 256;

/// An event of any flow.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Followed {
    /// The event.
    pub event: Event,
    /// The id of its flow.
    pub flow: String,
}

/// The durable events of some topics. A slow reader loses none of them, and does not slow the host.
pub struct Follower {
    ledger: Arc<dyn Ledger>,
    topics: Pattern,
    /// All events before this position were returned.
    returned: Position,
    searched: Position,
    /// The positions after the events that were found, but not returned. Their content can still be erased, so it is read later.
    found: VecDeque<Position>,
}

/// A place between two records. The hash of the record before it shows whether a ledger still has the same history.
#[derive(Clone, Copy, Default)]
struct Position {
    next: u64,
    last: Digest,
}

impl Position {
    const fn after(entry: &Entry) -> Self {
        Self {
            next: entry.index + 1,
            last: entry.leaf,
        }
    }

    /// The position before the record `next`, if the ledger reaches that far.
    fn before(ledger: &dyn Ledger, next: u64) -> Result<Option<Self>, LedgerError> {
        Ok(match next.checked_sub(1) {
            Some(last) => ledger.read_durable(last, 1)?.first().map(Self::after),
            None => Some(Self::default()),
        })
    }

    fn text(self) -> String {
        format!("{}-{}", self.next, self.last)
    }
}

impl Host {
    /// Follows the events that are recorded from now on. `topics` is a topic or a pattern, such as `order.>`.
    ///
    /// # Errors
    /// The pattern is invalid, or the ledger cannot be read.
    pub async fn follow(&self, topics: &str) -> Result<Follower, Error> {
        self.follower(topics, |ledger| {
            let end = *ledger.durable().borrow();
            Position::before(ledger, end)?.context("the last record is missing")
        })
        .await
    }

    /// Like [`Host::follow`], from the [position](Follower::position) of an earlier follower. Without one, it begins with the first
    /// event of the ledger.
    ///
    /// # Errors
    /// As for [`Host::follow`], or the ledger does not contain the position, as after a restore from an earlier backup.
    pub async fn follow_from(
        &self,
        topics: &str,
        position: Option<&str>,
    ) -> Result<Follower, Error> {
        let position = position.map(str::to_owned);
        self.follower(topics, move |ledger| {
            let Some(text) = position else {
                return Ok(Position::default());
            };
            let next = text.split_once('-').and_then(|(next, _)| next.parse().ok());
            let found = next.map(|next| Position::before(ledger, next)).transpose()?;
            let found = found.flatten().filter(|found| found.text() == text);
            found.with_context(|| {
                format!("this ledger does not contain the position {text:?}; it may have been restored from a backup")
            })
        })
        .await
    }

    async fn follower(
        &self,
        topics: &str,
        start: impl FnOnce(&dyn Ledger) -> anyhow::Result<Position> + Send + 'static,
    ) -> Result<Follower, Error> {
        let pattern = topics
            .parse()
            .with_context(|| format!("cannot follow {topics:?}"));
        let topics = pattern.map_err(Error::of)?;
        let start = self.read(|ledger| start(&**ledger)).await?;
        Ok(Follower {
            ledger: self.host.ledger().clone(),
            topics,
            returned: start,
            searched: start,
            found: VecDeque::new(),
        })
    }
}

impl Follower {
    /// The place after the events that it has returned. Store this text, and [`Host::follow_from`] continues there after a restart.
    #[must_use]
    pub fn position(&self) -> String {
        match self.found.is_empty() {
            true => self.searched.text(),
            false => self.returned.text(),
        }
    }

    /// Waits for the next event, and returns `None` after the last one of a host that has stopped. Giving up the wait loses no event.
    ///
    /// # Errors
    /// The ledger has failed, or the content of the event [was erased](Error::is_erased).
    pub async fn next(&mut self) -> Result<Option<Followed>, Error> {
        loop {
            if let Some(&after) = self.found.front() {
                let record = after.next - 1;
                let entry = self.read(move |ledger| ledger.read(record, 1)).await?.pop();
                self.found.pop_front();
                self.returned = after;
                let event = entry.as_ref().and_then(recorded::Event::delivered);
                let event = event.ok_or_else(|| {
                    Error::erased(format!("the event of record {record} was erased"))
                })?;
                return Ok(Some(Followed {
                    flow: event.flow.to_string(),
                    event: Event::of(event),
                }));
            }
            let (mut durable, from) = (self.ledger.durable(), self.searched.next);
            if durable.wait_for(|end| *end > from).await.is_err() {
                return match self.ledger.stop_reason() {
                    LedgerError::Closed => Ok(None),
                    failure => Err(Error::of(failure)),
                };
            }
            let search = move |ledger: &dyn Ledger| ledger.read_durable(from, WINDOW);
            for entry in self.read(search).await? {
                self.searched = Position::after(&entry);
                if self.wants(&entry.envelope) {
                    self.found.push_back(self.searched);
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
