//! The calls of an attempt that run beside its guests.
//!
//! They run in the task of the attempt, and belong to it, not to an instance. So they survive a dropped instance, and
//! none of them can record anything after the end of the attempt.

use futures_util::StreamExt as _;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use parking_lot::{Mutex, MutexGuard};
use std::fmt;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

/// Takes the calls that the guests of an attempt start.
#[derive(Clone, Default)]
pub struct Background(Arc<Mutex<Vec<BoxFuture<'static, ()>>>>);

impl fmt::Debug for Background {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Background").finish_non_exhaustive()
    }
}

impl Background {
    fn new_calls(&self) -> MutexGuard<'_, Vec<BoxFuture<'static, ()>>> {
        self.0.lock()
    }

    /// Adds a call. It begins when its guest waits or yields.
    pub(crate) fn add(&self, call: impl Future<Output = ()> + Send + 'static) {
        self.new_calls().push(Box::pin(call));
    }
}

/// Runs the calls of a [`Background`]. Dropping it stops them.
pub(crate) struct BackgroundRunner<'a> {
    background: &'a Background,
    /// Most attempts never need it.
    running: Option<FuturesUnordered<BoxFuture<'static, ()>>>,
}

impl<'a> BackgroundRunner<'a> {
    pub(crate) const fn new(background: &'a Background) -> Self {
        Self {
            background,
            running: None,
        }
    }

    /// Ready if no call is left.
    fn poll(&mut self, context: &mut Context<'_>) -> Poll<()> {
        loop {
            let new = std::mem::take(&mut *self.background.new_calls());
            if !new.is_empty() {
                self.running.get_or_insert_default().extend(new);
            }
            let Some(running) = &mut self.running else {
                return Poll::Ready(());
            };
            let polled = running.poll_next_unpin(context);
            // A component that serves a call may have started calls itself.
            if polled != Poll::Ready(Some(())) && self.background.new_calls().is_empty() {
                return polled.map(drop);
            }
        }
    }

    /// Runs the calls until `guest` has ended.
    pub(crate) async fn beside<F: Future + ?Sized>(&mut self, mut guest: Pin<&mut F>) -> F::Output {
        poll_fn(|context| {
            let polled = guest.as_mut().poll(context);
            if polled.is_pending() {
                let _is_idle = self.poll(context);
            }
            polled
        })
        .await
    }

    /// Runs the calls to their ends.
    pub(crate) async fn finish(&mut self) {
        poll_fn(|context| self.poll(context)).await;
    }
}

impl Drop for BackgroundRunner<'_> {
    fn drop(&mut self) {
        // These calls refer to the journal, which refers to them.
        let unstarted = std::mem::take(&mut *self.background.new_calls());
        drop(unstarted);
    }
}
