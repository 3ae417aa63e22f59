//! The records with which an attempt starts tasks, and waits for them or for a budget.

use super::buffer::stored_bytes;
use super::{Journal, LiveJournal};
use crate::abort::AbortReason;
use crate::recorded::bodies::WaitBody;
use crate::shared::tasks::TaskWait;
use manes_format::record::{Envelope, Record, RecordKind};

impl Journal {
    /// Keeps records for the append that has the outcome of the current call. So the ledger has both or nothing.
    /// [`Journal::fits`] must be true for the records.
    ///
    /// # Errors
    /// Fails if the attempt exceeds its recording limit.
    pub fn add_to_outcome(&self, records: Vec<Record>) -> Result<(), AbortReason> {
        self.with(|mode| {
            let Some(live) = mode.live() else {
                return Ok(());
            };
            let counted = live.count(records.iter().map(stored_bytes).sum());
            live.with_outcome = records;
            counted
        })
    }

    /// Takes the records back that [`Journal::add_to_outcome`] has kept.
    #[must_use]
    pub fn take_for_outcome(&self) -> Vec<Record> {
        self.with(|mode| {
            mode.live()
                .map(|live| std::mem::take(&mut live.with_outcome))
                .unwrap_or_default()
        })
    }

    /// Records that the attempt waits for tasks. The host then ends its instance.
    ///
    /// # Errors
    /// Fails if the ledger fails.
    pub async fn wait_for_tasks(
        &self,
        call: u64,
        wait: &TaskWait,
        until_ns: Option<u64>,
    ) -> Result<(), AbortReason> {
        let body = WaitBody {
            tasks: wait.tasks.clone(),
            need: wait.need,
        };
        self.record_wait(call, until_ns, None, &body).await
    }

    /// Records that the attempt tries a call again at `until_ns`, because a budget has refused it for the reason `why`.
    pub(crate) async fn wait_for_budget(
        &self,
        call: u64,
        until_ns: u64,
        why: String,
    ) -> Result<(), AbortReason> {
        self.record_wait(call, Some(until_ns), Some(why), &WaitBody::default())
            .await
    }

    async fn record_wait(
        &self,
        call: u64,
        until_ns: Option<u64>,
        rule: Option<String>,
        body: &WaitBody,
    ) -> Result<(), AbortReason> {
        let subject = self.subject();
        let envelope = Envelope {
            cause: Some(self.start()),
            flow: Some(subject.flow),
            event: Some(subject.event),
            agent: Some(subject.agent.clone()),
            activation: Some(subject.activation),
            attempt: Some(subject.attempt),
            call: Some(call),
            until_ns,
            rule,
            critical: Some(true),
            ..Envelope::new(RecordKind::Wait, self.system().clock.now_ns())
        };
        self.wait_with(Record::new(
            envelope,
            Some((self.system().salt(), body.encode())),
            true,
        ))
        .await
    }

    /// Lets the attempt wait with this record.
    ///
    /// # Errors
    /// Fails if the ledger fails.
    pub async fn wait_with(&self, record: Record) -> Result<(), AbortReason> {
        self.park(record)?;
        match self.append_in_background() {
            true => Ok(()),
            false => self.flush().await,
        }
    }

    /// Adds the record with which the attempt begins to wait. From then on, only the router closes the attempt. So a
    /// cancellation that arrives now leads to one end, not to two.
    pub(super) fn park(&self, record: Record) -> Result<(), AbortReason> {
        self.with(|mode| {
            let Some(live) = mode.live().filter(|live| !live.has_ended) else {
                return Err(AbortReason::Parked);
            };
            live.count(stored_bytes(&record))?;
            live.pieces.push(record);
            live.has_ended = true;
            Ok(())
        })
    }

    /// Gives the collected records their places in the ledger at once, if that is possible.
    pub(super) fn append_in_background(&self) -> bool {
        let append = |live: &mut LiveJournal| live.pieces.append_in_background();
        self.with(|mode| mode.live().is_some_and(append))
    }
}
