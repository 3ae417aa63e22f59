//! Decides when the keys of an identity provider are fetched, and for how long they count.
//!
//! Anybody can send a token with an unknown key, so fetches have pauses between them. Such a token waits for the next fetch,
//! because a refusal would also hit the first users of a new key.

use super::keys::{Key, KeySource, Published};
use parking_lot::{Mutex, MutexGuard};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::OwnedMutexGuard;
use tokio::time::{Instant, sleep_until};

/// The least time between two fetches.
const PAUSE: Duration = Duration::from_secs(2);
/// The longest time for which a removed key still works while its provider answers.
const FRESH_MAX: Duration = Duration::from_secs(5 * 60);
/// The age up to which keys work while their provider fails.
const STALE_MAX: Duration = Duration::from_secs(60 * 60);

pub(super) struct KeyCache {
    source: KeySource,
    known: Mutex<KnownKeys>,
    /// The times of the last fetch. It is locked during the next one.
    last_fetch: Arc<tokio::sync::Mutex<Option<Fetch>>>,
}

#[derive(Clone, Copy)]
struct Fetch {
    began: Instant,
    ended: Instant,
}

#[derive(Clone)]
pub(super) struct KnownKeys {
    pub(super) keys: Arc<[Key]>,
    /// True if the last fetch has failed.
    pub(super) has_failed: bool,
    /// The unreadable keys that the log has reported.
    skipped: Arc<[String]>,
    fetched: Instant,
    fresh_for: Duration,
}

impl KeyCache {
    pub(super) fn new(source: KeySource) -> Self {
        let none = KnownKeys {
            keys: Arc::default(),
            skipped: Arc::default(),
            has_failed: false,
            fetched: Instant::now(),
            fresh_for: Duration::ZERO,
        };
        Self {
            source,
            known: Mutex::new(none),
            last_fetch: Arc::default(),
        }
    }

    /// The keys for a request. It does not wait for a provider that is known to fail.
    pub(super) async fn current(self: &Arc<Self>, arrived: Instant) -> KnownKeys {
        let known = self.known().clone();
        if known.fetched.elapsed() < known.fresh_for {
            return known;
        }
        if !known.has_failed {
            return self.fetch_unless(|last| last.ended >= arrived).await;
        }
        if let Ok(last) = self.last_fetch.clone().try_lock_owned() {
            tokio::spawn(self.clone().fetch(last));
        }
        known
    }

    /// The keys after a fetch that began after the request had arrived.
    pub(super) async fn refreshed(self: &Arc<Self>, arrived: Instant) -> KnownKeys {
        self.fetch_unless(|last| last.began >= arrived).await
    }

    async fn fetch_unless(self: &Arc<Self>, suffices: impl FnOnce(Fetch) -> bool) -> KnownKeys {
        let last = self.last_fetch.clone().lock_owned().await;
        if !last.is_some_and(suffices) {
            // In its own task, so that a client cannot cut it short for the others.
            let _ended = tokio::spawn(self.clone().fetch(last)).await;
        }
        self.known().clone()
    }

    async fn fetch(self: Arc<Self>, mut last: OwnedMutexGuard<Option<Fetch>>) {
        if let Some(last) = *last {
            sleep_until(last.ended + PAUSE).await;
        }
        let began = Instant::now();
        let fetched = self.source.fetch().await;
        let ended = Instant::now();
        *last = Some(Fetch { began, ended });
        let mut known = self.known();
        match fetched {
            Ok(Published {
                keys,
                skipped,
                max_age,
            }) => {
                for key in skipped.iter().filter(|key| !known.skipped.contains(key)) {
                    tracing::warn!("nobody can sign in with {key}");
                }
                *known = KnownKeys {
                    keys: keys.into(),
                    skipped: skipped.into(),
                    has_failed: false,
                    fetched: ended,
                    fresh_for: max_age.unwrap_or(FRESH_MAX).clamp(PAUSE, FRESH_MAX),
                };
            }
            Err(_) if known.has_failed => {}
            Err(why) => {
                tracing::warn!("cannot get the keys for signing in: {why}");
                known.has_failed = true;
            }
        }
    }

    fn known(&self) -> MutexGuard<'_, KnownKeys> {
        let mut known = self.known.lock();
        if known.fetched.elapsed() > STALE_MAX {
            known.keys = Arc::default();
        }
        known
    }
}
