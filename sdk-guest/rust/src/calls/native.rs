//! Started calls in a native test. Each one has ended when it is started.

use super::{Id, Pending};
use std::cell::RefCell;
use std::rc::{Rc, Weak};
use std::time::Duration;

thread_local! {
    /// All calls in the order of their starts. The index is the id.
    static CALLS: RefCell<Vec<Weak<()>>> = const { RefCell::new(Vec::new()) };
}

#[derive(Debug)]
pub(super) struct Call<T> {
    pub(super) id: Id,
    result: T,
    /// Exists until the call is finished or cancelled.
    _open: Rc<()>,
}

impl<T> Pending<T> {
    pub(crate) fn ended(result: T) -> Self {
        let open = Rc::new(());
        let id = Id(CALLS.with_borrow(Vec::len) as u64);
        CALLS.with_borrow_mut(|calls| calls.push(Rc::downgrade(&open)));
        Self(Call {
            id,
            result,
            _open: open,
        })
    }
}

impl<T> Call<T> {
    pub(super) fn finish(self) -> T {
        self.result
    }
}

pub(super) fn first(calls: &[Id], _within: Option<Duration>) -> Option<usize> {
    CALLS.with_borrow(|all| {
        let mut open = (0..).zip(all).filter(|(_, call)| call.strong_count() > 0);
        open.find_map(|(id, _)| calls.iter().position(|call| call.0 == id))
    })
}
