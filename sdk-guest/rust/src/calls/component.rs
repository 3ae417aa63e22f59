//! Started calls in a component.

use super::{Id, Pending};
use crate::bindings::calls::manes::calls::calls as host;
use std::cell::RefCell;
use std::time::{Duration, Instant};

thread_local! {
    /// The calls that are neither finished nor cancelled.
    static OPEN: RefCell<Vec<Id>> = const { RefCell::new(Vec::new()) };
    /// The open calls that have ended, in the order of their ends. The host reports each end only once.
    static ENDED: RefCell<Vec<Id>> = const { RefCell::new(Vec::new()) };
}

#[derive(Debug)]
pub(super) struct Call<T> {
    pub(super) id: Id,
    finish: fn(u64) -> T,
}

impl<T> Pending<T> {
    pub(crate) fn started(id: u64, finish: fn(u64) -> T) -> Self {
        OPEN.with_borrow_mut(|open| open.push(Id(id)));
        Self(Call { id: Id(id), finish })
    }
}

impl<T> Call<T> {
    pub(super) fn finish(self) -> T {
        let (id, finish) = (self.id, self.finish);
        std::mem::forget(self);
        close(id);
        finish(id.0)
    }
}

impl<T> Drop for Call<T> {
    fn drop(&mut self) {
        close(self.id);
        host::cancel(self.id.0);
    }
}

fn close(id: Id) {
    for list in [&OPEN, &ENDED] {
        list.with_borrow_mut(|list| list.retain(|other| *other != id));
    }
}

pub(super) fn first(calls: &[Id], within: Option<Duration>) -> Option<usize> {
    let index = |id: &Id| calls.iter().position(|call| call == id);
    if let Some(index) = ENDED.with_borrow(|ended| ended.iter().find_map(index)) {
        return Some(index);
    }
    let (wanted, open) =
        OPEN.with_borrow(|open| (open.iter().filter_map(index).count(), open.len()));
    if wanted == 0 {
        return None;
    }
    // Each reading of the clock is a record. It is needed only if the end of another call can interrupt the wait.
    #[allow(
        clippy::disallowed_methods,
        reason = "the host records the clock of a component"
    )]
    let began = (within.is_some() && wanted < open).then(Instant::now);
    let mut left = within;
    loop {
        let ms = left.map(|left| left.as_nanos().div_ceil(1_000_000));
        let id = Id(host::next(ms.map(|ms| ms.try_into().unwrap_or(u64::MAX)))?);
        ENDED.with_borrow_mut(|ended| ended.push(id));
        if let Some(index) = index(&id) {
            return Some(index);
        }
        if let (Some(within), Some(began)) = (within, began) {
            left = Some(within.saturating_sub(began.elapsed()));
        }
    }
}
