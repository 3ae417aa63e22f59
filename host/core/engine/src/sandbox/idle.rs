//! Tells the front of a WASI 0.3 server when none of its tasks can run. wasmtime has no function for that.
//!
//! The event loop is idle if it returns `Pending` while no import is running, and it has not woken itself, as it does for an epoch.
//! Invariant: `idle` is the only concurrent function of the host that ever waits, so the loop sees neither time nor the network.

use parking_lot::Mutex;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::task::{Context, Poll, Wake, Waker};
use wasmtime::component::{Func, Val};
use wasmtime::{AsContext as _, Result, Store, format_err};

/// After this many steps of the loop, a guest that only yields hears of its timers and requests. Replays depend on this number.
const STEPS_MAX: u32 = 256;

/// This uses no channel of tokio, whose cooperative budget would make the order of tasks depend on unrecorded waits.
#[derive(Debug, Clone, Default)]
pub(crate) struct Idle(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    /// The number of imports that are running.
    busy: u32,
    steps: u32,
    front: Option<Waker>,
    answer: Option<bool>,
}

/// An import that is running.
pub(crate) struct Busy(Idle);

impl Drop for Busy {
    fn drop(&mut self) {
        self.0.0.lock().busy -= 1;
    }
}

impl State {
    /// Returns false if the front does not wait for an answer.
    fn answer(&mut self, is_idle: bool) -> bool {
        let Some(front) = self.front.take() else {
            return false;
        };
        self.answer = Some(is_idle);
        front.wake();
        true
    }
}

/// Notes a wake during one poll. A stray one only costs another poll.
struct Noting(Waker, AtomicBool);

impl Wake for Noting {
    fn wake(self: Arc<Self>) {
        self.1.store(true, SeqCst);
        self.0.wake_by_ref();
    }
}

impl Idle {
    pub(crate) fn busy(&self) -> Busy {
        self.0.lock().busy += 1;
        Busy(self.clone())
    }

    /// The import `idle`.
    pub(crate) async fn wait(&self) -> bool {
        self.0.lock().steps = 0;
        poll_fn(|context| {
            let mut state = self.0.lock();
            let answer = state.answer.take();
            state.front = answer.is_none().then(|| context.waker().clone());
            answer.map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }

    /// Calls `function`, and runs all tasks until it returns.
    pub(crate) async fn drive<T: Send>(
        &self,
        store: &mut Store<T>,
        function: Func,
        args: &[Val],
    ) -> Result<()> {
        let mut run = pin!(store.run_concurrent(async |accessor| {
            let mut call = pin!(function.call_concurrent(accessor, args, &mut []));
            let mut before = None;
            // The loop polls this before each step. Only steps that use fuel count, so a spurious poll changes nothing.
            poll_fn(|context| {
                let fuel = accessor.with(|access| access.as_context().get_fuel().ok());
                if std::mem::replace(&mut before, fuel) != fuel {
                    let mut state = self.0.lock();
                    state.steps = state.steps.saturating_add(1);
                    if state.steps > STEPS_MAX {
                        state.answer(false);
                    }
                }
                call.as_mut().poll(context)
            })
            .await
        }));
        poll_fn(|context| {
            let noting = Arc::new(Noting(context.waker().clone(), false.into()));
            let waker = Waker::from(noting.clone());
            if let Poll::Ready(end) = run.as_mut().poll(&mut Context::from_waker(&waker)) {
                return Poll::Ready(end?);
            }
            let mut state = self.0.lock();
            if state.busy == 0 && !noting.1.load(SeqCst) {
                if !state.answer(true) {
                    return Poll::Ready(Err(format_err!("no task of the server can continue")));
                }
                context.waker().wake_by_ref();
            }
            Poll::Pending
        })
        .await
    }
}
