//! Collects the calls of an attempt, so that a replay can check them against other grants.

use manes_policy::classifier::Classification;
use manes_policy::function::FunctionId;
use manes_policy::grants::Decision;
use parking_lot::Mutex;

/// A call or an emitted event, as the policy saw it.
#[derive(Debug, Clone)]
pub struct ObservedCall {
    /// The number of the call in the attempt. `None` for an event; events come after all calls.
    pub call: Option<u64>,
    pub function: String,
    /// Its effect and the facts about its target.
    pub classification: Classification,
    /// The decision of the attempt's own grants.
    pub decision: Decision,
}

/// The collected calls of one attempt.
#[derive(Debug, Default)]
pub struct CallObserver(Mutex<Vec<ObservedCall>>);

impl CallObserver {
    pub(super) fn observe(
        &self,
        call: Option<u64>,
        function: &FunctionId,
        classification: &Classification,
        decision: &Decision,
    ) {
        let observed = ObservedCall {
            call,
            function: function.to_string(),
            classification: classification.clone(),
            decision: decision.clone(),
        };
        self.0.lock().push(observed);
    }

    /// Removes and returns the collected calls.
    #[must_use]
    pub fn take(&self) -> Vec<ObservedCall> {
        std::mem::take(&mut *self.0.lock())
    }
}
