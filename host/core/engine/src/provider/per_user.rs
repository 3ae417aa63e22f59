//! What the host keeps in its memory for each active user, such as a credential or a connection.

use crate::content::event::Audience;
use manes_format::ids::UserId;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::fmt;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::time::Instant;

/// The time after its last use at which a value is dropped.
const IDLE: Duration = Duration::from_secs(120);

/// The user for whom a call is made.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct ActingUser {
    pub(super) name: String,
    /// Tells the user from a forgotten one who had the same name.
    id: Option<UserId>,
}

impl ActingUser {
    /// The user of an event.
    #[must_use]
    pub fn of(audience: &Audience) -> Option<Self> {
        Some(Self {
            name: audience.user_name()?.to_owned(),
            id: audience.user_id(),
        })
    }

    /// A user whom the operator names.
    #[must_use]
    pub fn named(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            id: None,
        }
    }
}

/// The values, with the time of their last use.
type Values<T> = Mutex<HashMap<ActingUser, (Instant, Arc<T>)>>;

/// One value for each of the most recent users. A removed value lasts until its calls have ended.
pub struct PerUser<T> {
    values: Arc<Values<T>>,
    most: usize,
}

impl<T: Default + Send + Sync + 'static> PerUser<T> {
    #[must_use]
    pub fn new(most: usize) -> Self {
        Self {
            values: Arc::default(),
            most,
        }
    }

    /// The value of a user, which begins as the default.
    pub fn of(&self, user: &ActingUser) -> Arc<T> {
        let mut values = self.values.lock();
        if values.is_empty() {
            tokio::spawn(drop_idle(Arc::downgrade(&self.values)));
        }
        let value = values
            .remove(user)
            .map(|(_, value)| value)
            .unwrap_or_default();
        if values.len() >= self.most {
            let oldest = values.values().map(|(used, _)| *used).min();
            values.retain(|_, (used, _)| Some(*used) != oldest);
        }
        values.insert(user.clone(), (Instant::now(), value.clone()));
        value
    }

    pub fn all(&self) -> Vec<Arc<T>> {
        let values = self.values.lock();
        values.values().map(|(_, value)| value.clone()).collect()
    }
}

/// Runs until no value is left.
async fn drop_idle<T>(values: Weak<Values<T>>) {
    let sweep = || {
        let values = values.upgrade()?;
        let mut values = values.lock();
        values.retain(|_, (used, _)| used.elapsed() < IDLE);
        values.values().map(|(used, _)| *used + IDLE).min()
    };
    while let Some(next) = sweep() {
        tokio::time::sleep_until(next).await;
    }
}

impl<T> fmt::Debug for PerUser<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PerUser").finish_non_exhaustive()
    }
}
