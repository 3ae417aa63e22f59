//! Notices that a recurring task has failed for a lasting time.

use manes_cluster::ServerError;
use parking_lot::Mutex;

/// A task counts as stopped after this many checks without a success.
const CHECKS_MAX: u32 = 10;

/// Since the first try that has not succeeded: the number of checks, and the last error.
#[derive(Default)]
pub(super) struct Duty(Mutex<Option<(u32, Option<ServerError>)>>);

impl Duty {
    /// Makes one try. It counts as failed until it has succeeded, because a full disk can keep it waiting.
    pub(super) async fn attempt<T>(
        &self,
        work: impl Future<Output = Result<T, ServerError>>,
    ) -> Result<T, ServerError> {
        self.0.lock().get_or_insert_default();
        let result = work.await;
        let mut state = self.0.lock();
        let checks = state.as_ref().map_or(0, |(checks, _)| *checks);
        *state = (result.as_ref().err()).map(|error| (checks, Some(error.clone())));
        result
    }

    pub(super) fn has_failed(&self) -> bool {
        self.0.lock().is_some()
    }

    /// Counts a check. Returns the reason if the task has stopped.
    pub(super) fn check(&self) -> Option<String> {
        let mut state = self.0.lock();
        let (checks, error) = state.as_mut()?;
        *checks = checks.saturating_add(1);
        (*checks >= CHECKS_MAX).then(|| match error {
            Some(error) => error.to_string(),
            None => "this takes too long".to_owned(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt as _;
    use std::future::{pending, ready};

    #[test]
    fn only_a_lasting_failure_is_reported_and_a_success_ends_it() {
        let duty = Duty::default();
        let attempt = |result: Result<(), ServerError>| {
            assert!(duty.attempt(ready(result)).now_or_never().is_some());
        };
        for _ in 1..CHECKS_MAX {
            attempt(Err(ServerError::new("forbidden")));
            assert_eq!(duty.check(), None);
        }
        assert_eq!(duty.check().as_deref(), Some("forbidden"));
        attempt(Ok(()));
        assert_eq!(duty.check(), None);
    }

    #[test]
    fn a_try_that_never_ends_is_reported() {
        let duty = Duty::default();
        let stuck = duty.attempt(pending::<Result<(), ServerError>>());
        assert!(stuck.now_or_never().is_none());
        assert!((0..CHECKS_MAX).any(|_| duty.check().is_some()));
    }
}
