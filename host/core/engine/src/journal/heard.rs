//! When the servers of an attempt have last sent something. A client's time limit counts only their silence.

use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The time of the last data from each address. All clones share it.
#[derive(Debug, Clone, Default)]
pub struct LastHeard(Arc<Mutex<HashMap<String, Instant>>>);

/// The client's query and the recorded one differ if they contain a credential.
fn without_query(url: &str) -> &str {
    url.split_once('?').map_or(url, |(address, _)| address)
}

impl LastHeard {
    pub(crate) fn note(&self, url: &str) {
        self.0
            .lock()
            .insert(without_query(url).to_owned(), Instant::now());
    }

    /// `None` if this address has sent nothing. A complete answer still counts, because its client waits for the record.
    #[must_use]
    pub fn silence(&self, url: &str) -> Option<Duration> {
        self.0.lock().get(without_query(url)).map(Instant::elapsed)
    }
}
