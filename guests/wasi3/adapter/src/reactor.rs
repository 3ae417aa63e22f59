//! The pollables that tasks wait for, and the one task for all background work.

use crate::bindings::wasi::clocks0_2_12::monotonic_clock::subscribe_duration;
use crate::bindings::wasi::io::poll::{Pollable, poll};
use futures_util::StreamExt as _;
use futures_util::future::LocalBoxFuture;
use futures_util::stream::FuturesUnordered;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::future::poll_fn;
use std::mem::{replace, take};
use std::task::{Poll, Waker};

thread_local!(static REACTOR: RefCell<Reactor> = RefCell::default());

#[derive(Default)]
struct Reactor {
    /// In the order in which they began, so that the arguments of `poll` are repeatable.
    waits: BTreeMap<u64, Wait>,
    last_id: u64,
    has_asked_readers: bool,
    spawned: Vec<LocalBoxFuture<'static, ()>>,
    pump: Option<Waker>,
    is_stopped: bool,
}

struct Wait {
    pollable: Pollable,
    waker: Option<Waker>,
    is_for_reader: bool,
}

/// Removes a wait, which is all that cancelling it needs.
struct Entry(u64);

impl Drop for Entry {
    fn drop(&mut self) {
        REACTOR.with_borrow_mut(|reactor| reactor.waits.remove(&self.0));
    }
}

pub(crate) async fn ready(pollable: Pollable) {
    wait(pollable, false).await;
}

/// Like [`ready`], but it may return early. The caller then checks whether its reader has left, which a writer is not told.
pub(crate) async fn ready_for_reader(pollable: Pollable) {
    wait(pollable, true).await;
}

async fn wait(pollable: Pollable, is_for_reader: bool) {
    let entry = REACTOR.with_borrow_mut(|reactor| {
        reactor.last_id += 1;
        let wait = Wait {
            pollable,
            waker: None,
            is_for_reader,
        };
        reactor.waits.insert(reactor.last_id, wait);
        Entry(reactor.last_id)
    });
    poll_fn(|context| {
        REACTOR.with_borrow_mut(|reactor| match reactor.waits.get_mut(&entry.0) {
            Some(wait) => {
                wait.waker = Some(context.waker().clone());
                Poll::Pending
            }
            None => Poll::Ready(()),
        })
    })
    .await;
}

impl Reactor {
    /// The waits that have ended.
    fn poll(&mut self, may_block: bool) -> Vec<u64> {
        let ids = Vec::from_iter(self.waits.keys().copied());
        // An abandoned download must not keep the attempt alive.
        let only_readers = may_block && self.waits.values().all(|wait| wait.is_for_reader);
        if only_readers && !replace(&mut self.has_asked_readers, true) {
            return ids;
        }
        self.has_asked_readers = false;
        let at_once = (!may_block).then(|| subscribe_duration(0));
        let pollables = self.waits.values().map(|wait| &wait.pollable);
        let ready = poll(&Vec::from_iter(pollables.chain(&at_once)));
        Vec::from_iter((ready.iter()).filter_map(|&place| ids.get(place as usize).copied()))
    }
}

/// Wakes the tasks whose pollables are ready. Returns false if no task waits.
pub(crate) fn turn(may_block: bool) -> bool {
    let woken: Option<Vec<Waker>> = REACTOR.with_borrow_mut(|reactor| {
        let ended = (!reactor.waits.is_empty()).then(|| reactor.poll(may_block))?;
        let waker = |id| reactor.waits.remove(id)?.waker;
        Some(ended.iter().filter_map(waker).collect())
    });
    let has_waits = woken.is_some();
    woken.into_iter().flatten().for_each(Waker::wake);
    has_waits
}

/// Runs work in the background. A synchronous export such as `consume-body` cannot keep a task of its own.
pub(crate) fn spawn(work: impl Future<Output = ()> + 'static) {
    change(|reactor| reactor.spawned.push(Box::pin(work)));
}

pub(crate) fn stop() {
    change(|reactor| reactor.is_stopped = true);
}

fn change(change: impl FnOnce(&mut Reactor)) {
    let pump = REACTOR.with_borrow_mut(|reactor| {
        change(reactor);
        reactor.pump.take()
    });
    pump.into_iter().for_each(Waker::wake);
}

/// Runs the background work until [`stop`].
pub(crate) async fn pump() {
    let mut work = FuturesUnordered::new();
    poll_fn(|context| {
        loop {
            while let Poll::Ready(Some(())) = work.poll_next_unpin(context) {}
            let spawned = REACTOR.with_borrow_mut(|reactor| take(&mut reactor.spawned));
            if spawned.is_empty() {
                break;
            }
            work.extend(spawned);
        }
        REACTOR.with_borrow_mut(|reactor| match reactor.is_stopped {
            true => Poll::Ready(()),
            false => {
                reactor.pump = Some(context.waker().clone());
                Poll::Pending
            }
        })
    })
    .await;
    // Dropping this work would make calls for bodies that nobody awaits.
    std::mem::forget(work);
}
