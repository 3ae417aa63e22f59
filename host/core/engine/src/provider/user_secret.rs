//! A credential that the application gives for each user. The host keeps it only in its memory, and only briefly.

use super::BoxFuture;
use super::per_user::{ActingUser, PerUser};
use std::fmt::Debug;
use std::time::Duration;
use tokio::sync::{Mutex, Semaphore};
use tokio::time::Instant;

/// The time for which calls use a credential without asking the application again.
const FRESH: Duration = Duration::from_secs(60);
const USERS_MAX: usize = 1024;
const FETCHES_AT_ONCE: usize = 16;
/// The number of a user's earlier credentials that stay hidden in answers.
const EARLIER_MAX: usize = 3;

/// Asks the application.
pub trait UserSource: Debug + Send + Sync {
    /// An error gets into records, so it must not repeat the application's answer.
    fn fetch<'a>(&'a self, user: &'a str) -> BoxFuture<'a, Result<Fetched, String>>;
}

/// The answer of the application.
pub enum Fetched {
    Token(String),
    /// The link at which the user can connect the service.
    Connect(String),
}

/// Why a call is not made. The text is for the model.
#[derive(Debug, Clone, thiserror::Error)]
pub enum NoCredential {
    /// There is no user, or the user has not connected the service.
    #[error("{0}")]
    Denied(String),
    /// The application has failed. A later call may succeed.
    #[error("{0}")]
    Unavailable(String),
}

/// The credential of one user.
#[derive(Clone, Default)]
pub struct UserToken {
    pub value: String,
    /// The value, and those before it. A server may repeat any of them.
    pub used: Vec<String>,
}

#[derive(Default)]
struct Known {
    token: UserToken,
    /// `None` if the token must not be sent.
    fetched: Option<Instant>,
}

/// One `[secret.NAME]` with `per_user`.
#[derive(Debug)]
pub struct UserSecret {
    name: String,
    source: Box<dyn UserSource>,
    /// With the lock, the calls of one user share one fetch.
    known: PerUser<Mutex<Known>>,
    fetches: Semaphore,
}

impl UserSecret {
    pub fn new(name: &str, source: impl UserSource + 'static) -> Self {
        Self {
            name: name.to_owned(),
            source: Box::new(source),
            known: PerUser::new(USERS_MAX),
            fetches: Semaphore::new(FETCHES_AT_ONCE),
        }
    }

    /// The credential for a user's next call.
    ///
    /// # Errors
    /// There is none. That is not remembered, so the first call after the user has connected the service succeeds.
    pub async fn get(&self, user: Option<&ActingUser>) -> Result<UserToken, NoCredential> {
        let name = &self.name;
        let user = user.ok_or_else(|| {
            NoCredential::Denied(format!(
                "the call was not made, because the secret {name} is fetched for each user, and this event has no user"
            ))
        })?;
        let known = self.known.of(user);
        let Known { token, fetched } = &mut *known.lock().await;
        if fetched.is_none_or(|at| at.elapsed() >= FRESH) {
            token.value = self.fetch(&user.name).await?;
            *fetched = Some(Instant::now());
            token.used.retain(|used| *used != token.value);
            token.used.truncate(EARLIER_MAX);
            token.used.insert(0, token.value.clone());
        }
        Ok(token.clone())
    }

    async fn fetch(&self, user: &str) -> Result<String, NoCredential> {
        let name = &self.name;
        let _turn = self.fetches.acquire().await;
        match self.source.fetch(user).await {
            Ok(Fetched::Token(value)) => Ok(value),
            Ok(Fetched::Connect(link)) => Err(NoCredential::Denied(format!(
                "the call was not made, because the user has not connected {name}. The user can connect it at {link}"
            ))),
            Err(why) => {
                tracing::warn!("cannot fetch the secret {name} of a user: {why}");
                Err(NoCredential::Unavailable(format!(
                    "the call was not made, because the user's secret {name} cannot be fetched: {why}"
                )))
            }
        }
    }

    /// Lets the user's next call ask the application, if a server has refused the current value.
    pub async fn expire(&self, user: &ActingUser, is_refused: impl Fn(&str) -> bool) {
        let known = self.known.of(user);
        let mut known = known.lock().await;
        if is_refused(&known.token.value) {
            known.fetched = None;
        }
    }
}
