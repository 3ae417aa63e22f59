//! Counts the events of a flow.

use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// Number of events that a flow has had. Attempts that run at the same time share the counter.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(from = "u64", into = "u64")]
pub struct FlowEvents(Arc<AtomicU64>);

impl From<u64> for FlowEvents {
    fn from(events: u64) -> Self {
        Self(Arc::new(events.into()))
    }
}

impl From<FlowEvents> for u64 {
    fn from(events: FlowEvents) -> Self {
        events.0.load(Ordering::Relaxed)
    }
}

impl FlowEvents {
    /// Counts one event.
    pub fn add_one(&self) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }

    /// Counts events that are about to be emitted, unless the flow would then have more than `max`
    /// events.
    ///
    /// # Errors
    /// The number of events that the flow would have.
    pub fn reserve(&self, count: u64, max: u64) -> Result<(), u64> {
        let add = |events: u64| Some(events.saturating_add(count)).filter(|total| *total <= max);
        let reserved = self
            .0
            .fetch_update(Ordering::Relaxed, Ordering::Relaxed, add);
        reserved
            .map(|_| ())
            .map_err(|events| events.saturating_add(count))
    }
}

impl FlowEvents {
    /// Takes back a reservation for events that are not emitted.
    pub fn release(&self, count: u64) {
        self.0.fetch_sub(count, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refused_reservation_leaves_room_for_a_smaller_one() {
        let events = FlowEvents::default();
        assert_eq!(events.reserve(6, 10), Ok(()));
        assert_eq!(events.clone().reserve(5, 10), Err(11));
        assert_eq!(events.reserve(4, 10), Ok(()));
        assert_eq!(events.reserve(u64::MAX, 10), Err(u64::MAX));
    }
}
