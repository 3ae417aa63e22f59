//! Values that come from credentials, which an operator may rotate while the host runs.

use parking_lot::{Mutex, MutexGuard};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Semaphore, oneshot};
use tokio::time::{Instant, sleep, timeout};

/// The least time between two readings of the same kind.
const PAUSE: Duration = Duration::from_secs(1);
/// The longest wait of a request for a new value. It is long, because a command may ask a person to sign in.
const WAIT_MAX: Duration = Duration::from_secs(600);
/// The time after which a reading whose request has ended no longer keeps other requests from starting their own.
const SLOW: Duration = Duration::from_secs(20);
/// The most readings that may hang at a time. Each keeps a process, and a thread of the pool that the whole host shares.
const READINGS_MAX: usize = 4;
/// The number of values that stay hidden in messages.
const USED_MAX: usize = 16;

/// The sources that a reading may use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reading {
    /// Files and variables, which cost nothing to read.
    Files,
    /// Also commands, which can be slow or ask a person.
    All,
}

/// A value that follows its files, and that runs its commands again when a server refuses it. If a reading fails, the last value stays.
pub struct Renewable<T> {
    read: Arc<dyn Fn(Reading) -> Option<T> + Send + Sync>,
    /// The value, and the time at which its files were read.
    known: Arc<Mutex<(Arc<T>, Instant)>>,
    /// The last values, the current one first. A server may still know an earlier one, and repeat it in an answer.
    used: Mutex<Vec<Arc<T>>>,
    /// The end of the last renewal. Requests that are refused together share one renewal.
    renewed: Arc<tokio::sync::Mutex<Option<Instant>>>,
    /// Each running reading holds a permit.
    readings: Arc<Semaphore>,
}

impl<T: PartialEq + Send + Sync + 'static> Renewable<T> {
    /// A value that `read` reads again.
    pub fn new(value: T, read: impl Fn(Reading) -> Option<T> + Send + Sync + 'static) -> Self {
        Self {
            read: Arc::new(read),
            used: Mutex::default(),
            known: Arc::new(Mutex::new((Arc::new(value), Instant::now()))),
            renewed: Arc::default(),
            readings: Arc::new(Semaphore::new(READINGS_MAX)),
        }
    }

    /// A value that never changes.
    pub fn fixed(value: T) -> Self {
        Self::new(value, |_| None)
    }

    fn known(&self) -> MutexGuard<'_, (Arc<T>, Instant)> {
        self.known.lock()
    }

    /// The value for the next request.
    pub fn get(&self) -> Arc<T> {
        let mut known = self.known();
        if known.1.elapsed() >= PAUSE {
            *known = (
                (self.read)(Reading::Files).map_or_else(|| known.0.clone(), Arc::new),
                Instant::now(),
            );
        }
        let mut used = self.used.lock();
        if used.first() != Some(&known.0) {
            used.insert(0, known.0.clone());
            used.truncate(USED_MAX);
        }
        known.0.clone()
    }

    /// The values that requests have recently got.
    pub fn used(&self) -> Vec<Arc<T>> {
        self.used.lock().clone()
    }

    /// Reads the value again, because a server has `refused` it. Returns the new value if it differs.
    pub async fn renew(&self, refused: &T) -> Option<Arc<T>> {
        let _is_late = timeout(WAIT_MAX, self.read_again(refused)).await;
        Some(self.get()).filter(|now| **now != *refused)
    }

    /// A reading goes on if its request ends, and later requests get its value. They wait for it only until it seems to hang.
    async fn read_again(&self, refused: &T) {
        let mut renewed = self.renewed.clone().lock_owned().await;
        let before = self.get();
        if *before != *refused {
            return;
        }
        let reading = match renewed.is_some_and(|at| at.elapsed() < PAUSE) {
            true => Reading::Files,
            false => Reading::All,
        };
        let Ok(permit) = self.readings.clone().try_acquire_owned() else {
            return tracing::warn!(
                "a server has refused a secret, but {READINGS_MAX} runs of its `command` still hang; end these processes"
            );
        };
        let (read, known) = (self.read.clone(), self.known.clone());
        let storing = tokio::task::spawn_blocking(move || {
            let _permit = permit;
            let Some(value) = read(reading) else { return };
            let mut known = known.lock();
            // A later reading may have overtaken this one.
            if known.0 == before {
                *known = (Arc::new(value), Instant::now());
            }
        });
        let (mut request, ended) = oneshot::channel::<()>();
        let slow = sleep(SLOW);
        tokio::spawn(async move {
            let abandoned = async { tokio::join!(slow, request.closed()) };
            tokio::select! {
                // After a panic, the last value stays.
                _ = storing => {
                    if reading == Reading::All {
                        *renewed = Some(Instant::now());
                    }
                }
                _ = abandoned => tracing::warn!(
                    "a server has refused a secret, and its `command` has not ended in time; \
                     the next refusal ends it, and starts it again"
                ),
            }
        });
        let _has_ended = ended.await;
    }
}

impl<T> fmt::Debug for Renewable<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Renewable").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::poll;
    use std::sync::mpsc;
    use std::task::Poll;
    use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
    use tokio::time::advance;

    /// A value, and the runs of its command. Each run waits for the number that it has to print.
    fn slow() -> (UnboundedReceiver<mpsc::Sender<u8>>, Renewable<u8>) {
        let (started, runs) = unbounded_channel();
        let read = move |reading| {
            let (print, printed) = mpsc::channel();
            (reading == Reading::All)
                .then(|| started.send(print))?
                .ok()?;
            printed.recv().ok()
        };
        (runs, Renewable::new(0, read))
    }

    #[tokio::test(start_paused = true)]
    async fn cancelled_requests_share_one_command_and_keep_its_value() {
        let (mut runs, value) = slow();
        for _ in 0..3 {
            assert!(poll!(Box::pin(value.renew(&0))).is_pending());
            advance(PAUSE).await;
        }
        runs.recv().await.unwrap().send(1).unwrap();
        runs.close();
        assert_eq!(value.renew(&0).await, Some(Arc::new(1)));
        assert!(runs.is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn a_command_that_hangs_runs_again_once_its_request_has_ended() {
        for (time, state) in [(SLOW, Poll::Pending), (WAIT_MAX, Poll::Ready(None))] {
            let (mut runs, value) = slow();
            let mut request = Box::pin(value.renew(&0));
            assert!(poll!(&mut request).is_pending());
            let hanging = runs.recv().await.unwrap();
            advance(time + PAUSE).await;
            assert_eq!(poll!(&mut request), state);
            assert!(value.renewed.try_lock().is_err());
            drop(request);

            let print = async { runs.recv().await.unwrap().send(2).unwrap() };
            assert_eq!(tokio::join!(value.renew(&0), print).0, Some(Arc::new(2)));
            hanging.send(1).unwrap();
            // A paused clock moves on only when no command runs.
            sleep(PAUSE).await;
            assert_eq!(*value.get(), 2);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn commands_that_hang_do_not_pile_up() {
        let (mut runs, value) = slow();
        let mut hanging = Vec::new();
        for _ in 0..READINGS_MAX {
            assert!(poll!(Box::pin(value.renew(&0))).is_pending());
            hanging.push(runs.recv().await.unwrap());
            advance(SLOW + PAUSE).await;
            drop(value.renewed.lock().await);
        }
        assert_eq!(poll!(Box::pin(value.renew(&0))), Poll::Ready(None));

        hanging.pop();
        drop(value.readings.acquire().await);
        let print = async { runs.recv().await.unwrap().send(2).unwrap() };
        assert_eq!(tokio::join!(value.renew(&0), print).0, Some(Arc::new(2)));
    }
}
