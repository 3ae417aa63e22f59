//! Stops requests to an endpoint that fails again and again.

use parking_lot::Mutex;
use std::time::Duration;
use tokio::time::Instant;

/// Number of failures in a row after which an endpoint gets no requests.
const FAILURES_MAX: u32 = 5;
/// Time without requests. After it, one request tries the endpoint.
const PAUSE: Duration = Duration::from_secs(30);

/// Counts the failures of one endpoint.
#[derive(Debug, Default)]
pub(crate) struct Breaker(Mutex<BreakerState>);

#[derive(Debug, Default)]
struct BreakerState {
    failures: u32,
    /// The end of the pause, if the endpoint gets no requests.
    paused_until: Option<Instant>,
    /// The reason of the last failure.
    reason: String,
}

impl Breaker {
    /// Checks whether a request may be sent now. After a pause, only the first caller may.
    ///
    /// # Errors
    /// The reason of the last failure.
    pub(crate) fn check(&self) -> Result<(), String> {
        let mut state = self.0.lock();
        match state.paused_until {
            Some(until) if Instant::now() < until => Err(state.reason.clone()),
            Some(_) => {
                state.paused_until = Some(Instant::now() + PAUSE);
                Ok(())
            }
            None => Ok(()),
        }
    }

    pub(crate) fn succeeded(&self) {
        *self.0.lock() = BreakerState::default();
    }

    /// Counts a failure. Returns true if the endpoint gets no requests now.
    pub(crate) fn failed(&self, reason: &str) -> bool {
        let mut state = self.0.lock();
        reason.clone_into(&mut state.reason);
        state.failures += 1;
        if state.failures >= FAILURES_MAX {
            state.paused_until = Some(Instant::now() + PAUSE);
        }
        state.failures >= FAILURES_MAX
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn after_a_pause_one_request_tries_the_endpoint() {
        let breaker = Breaker::default();
        for _ in 0..FAILURES_MAX {
            assert_eq!(breaker.check(), Ok(()));
            breaker.failed("no answer");
        }
        assert_eq!(breaker.check(), Err("no answer".to_owned()));
        tokio::time::advance(PAUSE).await;
        assert!(breaker.check().is_ok() && breaker.check().is_err());
        breaker.succeeded();
        assert!(breaker.check().is_ok() && breaker.check().is_ok());
    }
}
