//! Counts for the budgets what earlier hosts have recorded.

use super::RouterState;
use crate::activation::recorded_spending::count;
use manes_ledger::Entry;
use manes_policy::budget::Charge;

impl RouterState {
    /// Counts a call or the events that an earlier host recorded. The attempts of this host count theirs themselves.
    pub(super) fn count_cost(&self, entry: &Entry) {
        let activation = entry
            .envelope
            .activation
            .filter(|_| self.is_reading_history);
        if let Some(work) = activation.and_then(|id| self.works.get(&id)) {
            let of_work = |charge| Charge {
                flow: work.flow,
                activation: work.id,
                agent: work.agent.clone(),
                ..charge
            };
            self.spending
                .with(|spending| count(spending, entry, of_work));
        }
    }
}
