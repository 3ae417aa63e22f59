//! Counts for the budgets what earlier hosts have recorded.

use super::RouterState;
use manes_format::ids::{ActivationId, FlowId};
use manes_format::record::{CallStatus, RecordKind};
use manes_ledger::Entry;
use manes_policy::budget::{Amounts, Charge};

impl RouterState {
    /// Counts the cost of a call that an earlier host recorded. The attempts of this host count theirs
    /// themselves.
    pub(super) fn count_cost(&self, entry: &Entry) {
        let envelope = &entry.envelope;
        let cause = envelope.cause.unwrap_or_default();
        let is_counted =
            || envelope.target.is_some() || self.spending.with(|spending| spending.is_open(&cause));
        let work = envelope.activation.and_then(|id| self.works.get(&id));
        let Some(work) = work.filter(|_| self.is_reading_history && is_counted()) else {
            return;
        };
        let charge = Charge {
            flow: work.flow,
            activation: work.id,
            agent: work.agent.clone(),
            target: envelope.target.clone().unwrap_or_default(),
            time_ns: envelope.time_ns,
        };
        let amounts = Amounts {
            // A repeated call counts once. It can cost money again.
            calls: (envelope.target.is_some() && envelope.earlier.is_none()).into(),
            events: 0,
            tokens: envelope.tokens.unwrap_or_default(),
            cost: envelope.cost.unwrap_or_default(),
            time_ms: envelope.elapsed_ns.unwrap_or_default() / 1_000_000,
        };
        self.spending.with(|spending| match envelope.kind() {
            RecordKind::Intent => spending.add_intent(entry.leaf, charge, amounts),
            _ => {
                let is_unknown = envelope.status == Some(CallStatus::Unknown.number());
                spending.add_outcome(&cause, charge, (!is_unknown).then_some(amounts));
            }
        });
    }

    /// Counts events that an earlier host recorded.
    pub(super) fn count_emitted(
        &self,
        flow: FlowId,
        activation: ActivationId,
        events: u64,
        time_ns: u64,
    ) {
        let work = self.works.get(&activation);
        if let Some(work) = work.filter(|_| self.is_reading_history && events > 0) {
            let charge = Charge {
                flow,
                activation,
                agent: work.agent.clone(),
                target: String::new(),
                time_ns,
            };
            let amounts = Amounts {
                events,
                ..Amounts::default()
            };
            let before = Amounts::default();
            self.spending
                .with(|spending| spending.replace(&charge, before, amounts));
        }
    }
}
