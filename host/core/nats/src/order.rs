//! Lets concurrent work with the same key happen in the order of its arrival.

use std::collections::HashMap;
use tokio::sync::oneshot::{self, error::TryRecvError};

/// Holds the end of the last turn for each key.
#[derive(Default)]
pub(super) struct Order(HashMap<String, oneshot::Receiver<()>>);

/// A turn begins when the one before it is dropped.
pub(super) struct Turn {
    before: Option<oneshot::Receiver<()>>,
    _end: oneshot::Sender<()>,
}

impl Order {
    pub(super) fn join(&mut self, key: Option<String>) -> Turn {
        self.0
            .retain(|_, last| last.try_recv() == Err(TryRecvError::Empty));
        let (end, ended) = oneshot::channel();
        let before = key.and_then(|key| self.0.insert(key, ended));
        Turn { before, _end: end }
    }
}

impl Turn {
    pub(super) async fn begin(&mut self) {
        if let Some(before) = self.before.take() {
            let _dropped = before.await;
        }
    }
}
