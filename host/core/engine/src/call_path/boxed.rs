//! Keeps large futures off the stacks of guests.

use futures_util::future::BoxFuture;

/// Creates a future on the heap, in a stack frame of its own.
///
/// With a plain `Box::pin`, the caller's frame has room for the whole future, also in calls that never create it. The call path runs
/// on the stack of its guest, where each touched page stays in memory while the attempt waits, and is cleared afterwards.
#[inline(never)]
pub(crate) fn boxed<'a, F: Future + Send + 'a>(
    create: impl FnOnce() -> F,
) -> BoxFuture<'a, F::Output> {
    Box::pin(create())
}
