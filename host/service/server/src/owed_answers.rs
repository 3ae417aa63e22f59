//! The answers that were still open when a page fetched its chat. The page asks for their streams next, and they may end before.

use manes_format::ids::FlowId;
use parking_lot::{Mutex, MutexGuard};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The time that a page can take between its two requests.
const KEPT: Duration = Duration::from_secs(15 * 60);
/// The time in which a page can ask a second time, as in React's strict mode.
const REPEATED: Duration = Duration::from_secs(2);

#[derive(Debug, Clone, Default)]
pub(crate) struct OwedAnswers(Arc<Mutex<HashMap<FlowId, Owed>>>);

#[derive(Debug)]
struct Owed {
    until: Instant,
    /// The pages that lack the answer, and have not asked for its stream.
    pages: usize,
}

impl OwedAnswers {
    fn all(&self) -> MutexGuard<'_, HashMap<FlowId, Owed>> {
        self.0.lock()
    }

    /// Notes that a page has got a message without its answer.
    pub(crate) fn left_out(&self, flow: FlowId) {
        let mut all = self.all();
        if all.len() == all.capacity() {
            all.retain(|_, owed| Instant::now() < owed.until);
        }
        let pages = all.get(&flow).map_or(1, |owed| owed.pages + 1);
        all.insert(
            flow,
            Owed {
                until: Instant::now() + KEPT,
                pages,
            },
        );
    }

    /// Notes that a page has got the answer among the messages. With a stream, it could show the answer twice.
    pub(crate) fn delivered(&self, flow: FlowId) {
        self.all().remove(&flow);
    }

    /// True if the page that asks for the stream may lack the answer.
    pub(crate) fn claim(&self, flow: FlowId, is_open: bool) -> bool {
        let now = Instant::now();
        let is_owed = self.all().get_mut(&flow).is_some_and(|owed| {
            owed.pages = owed.pages.saturating_sub(1);
            if owed.pages == 0 {
                owed.until = owed.until.min(if is_open { now } else { now + REPEATED });
            }
            now < owed.until
        });
        is_open || is_owed
    }
}
