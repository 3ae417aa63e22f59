//! Decides whether the running attempts can be left to the next host without a loss.

use super::{Host, HostError};
use crate::activation::open_activations::{ActivationPhase, OpenActivation};
use crate::activation::open_handles;
use crate::router::RouterSnapshot;
use manes_engine::recorded::calls;
use manes_policy::classifier::{Effect, MODELS};
use manes_policy::cursor::{RecordedCall, RecordedOutcome};

/// An attempt that was resumed this often without progress runs to its end. Otherwise it might never end.
const LEFT_MAX: u64 = 2;

impl Host {
    /// True if, after [`Host::leave`] at this moment, the next host would continue every running attempt, and repeat only
    /// reads and requests to models.
    ///
    /// # Errors
    /// The ledger cannot be read.
    pub async fn can_leave(&self) -> Result<bool, HostError> {
        let ledger = self.ledger();
        let records = *ledger.durable().borrow();
        let state = RouterSnapshot::read(ledger)?.into_state();
        for work in state.works.iter() {
            if work.phase == ActivationPhase::Running && !self.can_resume(work).await? {
                return Ok(false);
            }
        }
        // A later record may be the intent of a write.
        Ok(*ledger.ordered().borrow() == records)
    }

    async fn can_resume(&self, work: &OpenActivation) -> Result<bool, HostError> {
        let records = self.ledger().read_each(&work.calls)?;
        let (Some(component), Ok(calls)) =
            (self.component_of(&work.agent).await, calls::whole(&records))
        else {
            return Ok(false);
        };
        let is_open_write = |call: &RecordedCall| {
            call.outcome == RecordedOutcome::Unknown
                && call.effect == Effect::Write
                && call.function.unversioned() != MODELS
        };
        // A capability component would forget the calls that it has served.
        let has_instance = records.iter().any(|call| call.envelope.component.is_some());
        Ok(work.resumed < LEFT_MAX
            && !has_instance
            && !calls.iter().any(is_open_write)
            && open_handles::at_call(&calls, component.callable(), u64::MAX).is_none())
    }
}
