//! The calls that stay open at their server while a person thinks. They exist only in this process.

use crate::connection::SentCall;
use manes_format::ids::Digest;
use parking_lot::{Mutex, MutexGuard};
use serde_json::Value as Json;
use std::collections::VecDeque;
use std::sync::Arc;
use tokio::sync::oneshot;

/// The number of held calls of one server. Each occupies a process or a session.
const HELD_MAX: usize = 32;

pub(crate) struct HeldCall {
    /// The id of its inquiry.
    pub(crate) id: Digest,
    pub(crate) sent: SentCall,
    pub(crate) reply: oneshot::Sender<Json>,
}

#[derive(Default)]
pub(crate) struct HeldCalls(Arc<Mutex<VecDeque<HeldCall>>>);

impl std::fmt::Debug for HeldCalls {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("HeldCalls").finish_non_exhaustive()
    }
}

impl HeldCalls {
    fn calls(&self) -> MutexGuard<'_, VecDeque<HeldCall>> {
        self.0.lock()
    }

    /// Adds a call, and gives up the oldest one if there are too many. Its question stays open, as after a restart.
    pub(crate) fn add(&self, call: HeldCall) {
        let mut calls = self.calls();
        if calls.len() == HELD_MAX {
            calls.pop_front();
        }
        calls.push_back(call);
    }

    pub(crate) fn take(&self, id: Digest) -> Option<HeldCall> {
        let mut calls = self.calls();
        let place = calls.iter().position(|call| call.id == id)?;
        calls.remove(place)
    }

    /// Gives up a call if it is still held at `end`, and ends its process or session.
    pub(crate) fn release_at(&self, id: Digest, end: oneshot::Receiver<()>) {
        let calls = Arc::downgrade(&self.0);
        tokio::spawn(async move {
            if end.await.is_ok()
                && let Some(call) = calls.upgrade().and_then(|calls| Self(calls).take(id))
            {
                let connector = call.sent.connector.clone();
                drop(call);
                connector.drop_broken().await;
            }
        });
    }

    pub(crate) fn clear(&self) {
        self.calls().clear();
    }
}
