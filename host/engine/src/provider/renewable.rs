//! Values that come from credentials, which an operator may rotate while the host runs.

use parking_lot::{Mutex, MutexGuard};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The least time between two readings of the same kind.
const PAUSE: Duration = Duration::from_secs(1);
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
    known: Mutex<(Arc<T>, Instant)>,
    /// The last values, the current one first. A server may still know an earlier one, and repeat it in an answer.
    used: Mutex<Vec<Arc<T>>>,
    /// The end of the last renewal. Requests that are refused together share one renewal.
    renewed: tokio::sync::Mutex<Option<Instant>>,
}

impl<T: PartialEq + Send + Sync + 'static> Renewable<T> {
    /// A value that `read` reads again.
    pub fn new(value: T, read: impl Fn(Reading) -> Option<T> + Send + Sync + 'static) -> Self {
        Self {
            read: Arc::new(read),
            used: Mutex::default(),
            known: Mutex::new((Arc::new(value), Instant::now())),
            renewed: tokio::sync::Mutex::default(),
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
        let mut renewed = self.renewed.lock().await;
        let is_recent = renewed.is_some_and(|at| at.elapsed() < PAUSE);
        let (read, reading) = (
            self.read.clone(),
            if is_recent {
                Reading::Files
            } else {
                Reading::All
            },
        );
        if *self.get() == *refused {
            if let Ok(Some(value)) = tokio::task::spawn_blocking(move || read(reading)).await {
                *self.known() = (Arc::new(value), Instant::now());
            }
            if !is_recent {
                *renewed = Some(Instant::now());
            }
        }
        Some(self.get()).filter(|now| **now != *refused)
    }
}

impl<T> fmt::Debug for Renewable<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Renewable").finish_non_exhaustive()
    }
}
