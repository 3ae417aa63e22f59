//! Waits in a call. A guest that waits gives back the slot of its attempt, and takes one again before it runs on.
//!
//! Invariant: a call never waits for a slot while it has a place at a gate, or a reservation of money that another call
//! could wait for. The attempts with the slots may be waiting for exactly these.

use super::boxed::boxed;
use super::call::CallPath;
use super::open::OpenCall;
use crate::abort::AbortReason;
use crate::journal::Journal;
use crate::journal::scope::CallScope;
use crate::provider::BASE;
use crate::scheduling::slots::WaitEnd;
use futures_util::poll;
use std::pin::pin;
use std::task::Poll;

/// Whether a guest has left its slot during the current call.
#[derive(Debug, Default)]
pub(super) struct Absence(bool);

impl Absence {
    /// Waits for `work`. The time of a wait for an endpoint does not count for the deadline of the attempt.
    pub(super) async fn wait<T>(
        &mut self,
        journal: &Journal,
        end: WaitEnd,
        work: impl Future<Output = T>,
    ) -> T {
        let mut work = pin!(work);
        if let Poll::Ready(done) = poll!(&mut work) {
            return done;
        }
        if !std::mem::replace(&mut self.0, true) {
            journal.subject().shared.slot.leave(end);
        }
        match end {
            WaitEnd::Endpoint => journal.without_deadline(work).await,
            WaitEnd::Other => work.await,
        }
    }

    /// Waits for a native program. The host's memory bounds the number of such waits, and their time counts for the deadline.
    pub(super) async fn wait_for_process<T>(
        &mut self,
        journal: &Journal,
        work: impl Future<Output = T>,
    ) -> T {
        if !std::mem::replace(&mut self.0, true) {
            journal.subject().shared.slot.leave(WaitEnd::Endpoint);
        }
        work.await
    }

    /// Waits until the guest may run again.
    pub(super) async fn end(&mut self, journal: &Journal) {
        if std::mem::take(&mut self.0) {
            let entering = journal.subject().shared.slot.enter();
            boxed(|| journal.without_deadline(entering)).await;
        }
    }
}

impl CallPath {
    /// True if the instance should end now, and the attempt should continue from its records when the call has ended for which it
    /// waits. `awaited` is 1 if that is a started call. With further open calls, it would wait too long.
    pub(super) fn should_drop_instance(&self, awaited: usize) -> bool {
        self.may_drop_instance(awaited)
            && self.journal.subject().shared.slot.should_drop_instances()
    }

    /// True if nothing in this call path needs the instance while it waits for `awaited` started calls.
    pub(super) fn may_drop_instance(&self, awaited: usize) -> bool {
        self.scope == CallScope::Agent
            && self.open.running().count() == awaited
            && self.handles.foreign_handle(BASE).is_none()
            && self.open.running().all(|(_, call)| call.is_at_endpoint())
    }

    /// Waits for the next end of a started call. `awaited` selects the calls that the guest waits for.
    pub(super) async fn await_end(&mut self, awaited: impl Fn(u64, &OpenCall) -> bool + Send) {
        let is_endpoint = |(id, call): (u64, &OpenCall)| awaited(id, call) && call.is_at_endpoint();
        let is_excused = self.open.running().any(is_endpoint);
        let end = match is_excused && self.open.running().all(|(_, call)| call.is_at_endpoint()) {
            true => WaitEnd::Endpoint,
            false => WaitEnd::Other,
        };
        let waiting = self.absence.wait(&self.journal, end, self.open.next_end());
        match is_excused {
            true => self.journal.without_deadline(waiting).await,
            false => waiting.await,
        }
    }

    /// Waits until the started calls that `awaited` selects have ended.
    ///
    /// # Errors
    /// A started call has ended the attempt.
    pub(super) async fn await_calls(
        &mut self,
        awaited: impl Fn(u64, &OpenCall) -> bool + Send + Sync,
    ) -> Result<(), AbortReason> {
        while self.open.running().any(|(id, call)| awaited(id, call)) {
            self.await_end(&awaited).await;
        }
        self.open.failure()
    }
}
