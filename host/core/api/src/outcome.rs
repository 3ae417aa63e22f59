//! What a flow has led to.

use crate::{ActivationView, EventView, FlowView};

impl FlowView {
    /// Events that are results. They need no subscriber.
    pub fn results(&self) -> impl Iterator<Item = &EventView> {
        self.events.iter().filter(|event| event.result)
    }

    /// Events that are neither results nor handled by an agent, with the reason.
    pub fn unrouted(&self) -> impl Iterator<Item = (&EventView, &str)> {
        let is_handled = |event: &EventView| {
            self.activations
                .iter()
                .any(|a| a.event.as_deref() == Some(&event.id))
        };
        let missed = self
            .events
            .iter()
            .filter_map(|event| Some((event, event.unrouted.as_deref()?)));
        missed.filter(move |(event, _)| !is_handled(event) && self.matters(&event.id))
    }

    /// Failed activations that are not retried.
    pub fn failures(&self) -> impl Iterator<Item = &ActivationView> {
        // If a dead letter was requeued or a question was answered, only the last attempt counts.
        let is_last = |a: &ActivationView| {
            let is_later =
                |b: &ActivationView| (b.generation, b.attempt) > (a.generation, a.attempt);
            !self
                .activations
                .iter()
                .any(|b| b.agent == a.agent && b.event == a.event && is_later(b))
        };
        self.activations.iter().filter(move |a| {
            !matches!(a.status.as_str(), "done" | "open" | "waiting")
                && a.next_step != "retry"
                && is_last(a)
                && a.event.as_ref().is_none_or(|event| self.matters(event))
        })
    }

    /// The reasons of the failed activations, one in each line. `None` if none has failed.
    #[must_use]
    pub fn failure(&self) -> Option<String> {
        let lines = self
            .failures()
            .map(|a| format!("{}: {}", a.agent, a.message));
        lines.reduce(|all, line| format!("{all}\n{line}"))
    }

    /// Whether a failure of this event matters. The agent that has started a task decides about failures inside the task.
    fn matters(&self, event: &str) -> bool {
        let is_in_task = self
            .events
            .iter()
            .any(|known| known.id == event && known.task.is_some());
        !is_in_task || self.status == "failed"
    }
}
