//! The answers that were still open when a page fetched its chat. The page asks for their streams next, and they may end before.

use manes_format::ids::FlowId;
use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::Instant;

/// The time that a page can take between its two requests.
const KEPT: Duration = Duration::from_secs(15 * 60);

#[derive(Debug, Clone, Default)]
pub(crate) struct OwedAnswers(Arc<Mutex<HashMap<FlowId, Owed>>>);

#[derive(Debug)]
struct Owed {
    since: Instant,
    /// The pages that lack the answer, and have not asked for its stream.
    pages: usize,
}

impl OwedAnswers {
    fn all(&self) -> MutexGuard<'_, HashMap<FlowId, Owed>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Notes that a page has got a message without its answer.
    pub(crate) fn left_out(&self, flow: FlowId) {
        let mut all = self.all();
        if all.len() == all.capacity() {
            all.retain(|_, owed| owed.since.elapsed() < KEPT);
        }
        let pages = all.get(&flow).map_or(1, |owed| owed.pages + 1);
        all.insert(
            flow,
            Owed {
                since: Instant::now(),
                pages,
            },
        );
    }

    /// Notes that a page has got the answer among the messages.
    pub(crate) fn delivered(&self, flow: FlowId) {
        let mut all = self.all();
        if all.get(&flow).is_some_and(|owed| owed.pages == 0) {
            all.remove(&flow);
        }
    }

    /// True if the page that asks for the stream may lack the answer. It can ask twice, as in React's strict mode.
    pub(crate) fn claim(&self, flow: FlowId) -> bool {
        self.all().get_mut(&flow).is_some_and(|owed| {
            owed.pages = owed.pages.saturating_sub(1);
            owed.since.elapsed() < KEPT
        })
    }
}
