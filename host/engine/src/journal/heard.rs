//! When the servers of running requests have last sent something. A client's time limit counts only their silence.

use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The time of the last data from each address. All clones share it.
#[derive(Debug, Clone, Default)]
pub struct LastHeard(Arc<Mutex<HashMap<String, Instant>>>);

impl LastHeard {
    pub(crate) fn note(&self, url: &str) {
        self.0.lock().insert(url.to_owned(), Instant::now());
    }

    pub(crate) fn forget(&self, url: &str) {
        self.0.lock().remove(url);
    }

    /// `None` unless an answer from this address is arriving.
    #[must_use]
    pub fn silence(&self, url: &str) -> Option<Duration> {
        self.0.lock().get(url).map(Instant::elapsed)
    }
}
