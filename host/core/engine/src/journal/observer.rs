//! Collects the calls of an attempt, so that a replay can check them against other grants.

use manes_policy::classifier::{CallFacts, Classification};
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
    /// The facts of a request with the body that the guest has written after this call.
    pub finished: Option<CallFacts>,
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
            finished: None,
        };
        self.0.lock().push(observed);
    }

    pub(super) fn observe_finished(&self, call: u64, facts: CallFacts) {
        let mut calls = self.0.lock();
        if let Some(sent) = calls.iter_mut().rev().find(|sent| sent.call == Some(call)) {
            sent.finished = Some(facts);
        }
    }

    /// Removes and returns the collected calls.
    #[must_use]
    pub fn take(&self) -> Vec<ObservedCall> {
        std::mem::take(&mut *self.0.lock())
    }
}
