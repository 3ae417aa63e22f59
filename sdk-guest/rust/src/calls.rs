//! Calls that run at the same time.
//!
//! [`tools::start`](crate::tools::start), [`models::start`](crate::models::start),
//! [`models::start_ask`](crate::models::start_ask) and [`http::start`](crate::http::start) return a [`Pending`]. They
//! need the same grants as the functions that wait.
//!
//! ```
//! use manes_sdk::{calls, models};
//! use std::time::Duration;
//!
//! # models::chat::mock::ask(|model, _| Ok(model.to_owned()));
//! let mut answers = vec![models::start_ask("small", "Why?"), models::start_ask("large", "Why?")];
//! let ids: Vec<_> = answers.iter().map(calls::Pending::id).collect();
//! let answer = match calls::first(&ids, Some(Duration::from_secs(10))) {
//!     Some(index) => answers.remove(index).finish()?,
//!     None => "no answer in time".to_owned(),
//! };
//! # assert_eq!(answer, "small");
//! # Ok::<(), models::Error>(())
//! ```
//!
//! In a native test, a start calls the mock of the function that waits, and the call has ended at once.

#[cfg(target_arch = "wasm32")]
mod component;
#[cfg(not(target_arch = "wasm32"))]
mod native;

#[cfg(target_arch = "wasm32")]
use component as platform;
#[cfg(not(target_arch = "wasm32"))]
use native as platform;

use std::time::Duration;

/// A started call with a result of the type `T`. Dropping it cancels the call.
#[derive(Debug)]
#[must_use = "dropping a started call cancels it"]
pub struct Pending<T>(platform::Call<T>);

/// Names a started call for [`first`], whatever the type of its result is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Id(u64);

impl<T> Pending<T> {
    /// The name of this call for [`first`].
    #[must_use]
    pub fn id(&self) -> Id {
        self.0.id
    }

    /// Waits for the call, and returns its result.
    pub fn finish(self) -> T {
        self.0.finish()
    }

    /// Gives up the call. A request to a model or a read is stopped. A call that may change something runs to its end.
    pub fn cancel(self) {}
}

/// Waits until one of these calls has ended, and returns its index. If several have ended, it is the one that ended
/// first. Returns `None` after the time `within`, or if all these calls are finished or cancelled.
#[must_use]
pub fn first(calls: &[Id], within: Option<Duration>) -> Option<usize> {
    platform::first(calls, within)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{http, testing, tools};

    #[test]
    fn started_calls_use_the_mocks_of_the_calls_that_wait() {
        tools::host::mock::call(|name, _| Err(tools::Error::Denied(name.to_owned())));
        http::client::mock::send(|request| Err(http::Error::Invalid(request.url.clone())));
        let tool = tools::start("a/read", "{}");
        let page = http::start(&http::Request::new("GET", "nowhere"));
        assert_eq!(testing::take_calls().len(), 2);

        let ids = [page.id(), tool.id()];
        assert_eq!(first(&ids, None), Some(1));
        let denied = tools::Error::Denied("a/read".to_owned());
        assert_eq!(tool.finish(), Err(denied));
        assert_eq!(first(&ids, None), Some(0));
        page.cancel();
        assert_eq!(first(&ids, None), None);
    }
}
