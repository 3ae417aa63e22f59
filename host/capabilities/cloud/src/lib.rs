//! The usual credentials of AWS and Google Cloud, through Apache's library `reqsign`.
//!
//! The library's own chains skip a source that fails, so a mistake in a profile could make the host act as another identity. The
//! modules `aws` and `google` therefore choose one source, and report its error.

mod aws;
mod crypto;
mod endpoints;
mod google;
mod machine;

pub use aws::bedrock_settings;
pub use endpoints::BedrockSettings;
pub use machine::Machine;

use reqsign_core::SigningCredential as _;
use reqsign_core::time::Timestamp;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::Instant;

/// A credential is renewed this long before it expires.
const MARGIN: Duration = Duration::from_secs(120);
/// Keys in a file are read again after this time, as the secrets of a manifest are.
const FILE_AGE_MAX: Duration = Duration::from_secs(1);

/// Why there is no credential.
#[derive(Debug, Clone)]
pub struct CloudError {
    pub reason: String,
    /// True if a later try may succeed without a change.
    pub may_pass: bool,
}

impl CloudError {
    /// The failure of a source. `what` says which one it is.
    fn of(what: &str, error: &reqsign_core::Error) -> Self {
        // The other notes of an error may quote a server's answer or a program's output.
        let codes = error.context().iter().filter(|note| {
            ["oauth_error:", "error_code:", "hint:"]
                .iter()
                .any(|name| note.starts_with(name))
        });
        Self {
            reason: codes.fold(format!("{what}: {error}"), |text, note| {
                format!("{text} ({note})")
            }),
            may_pass: error.is_retryable()
                || error
                    .context()
                    .iter()
                    .any(|note| note.contains("IDPCommunicationError")),
        }
    }
}

/// The host's identity in a cloud. It fetches a credential when a request needs one.
pub struct Identity {
    machine: Machine,
    /// `None` in Google Cloud.
    aws: Option<aws::Account>,
    /// Requests that need a new credential wait here for one renewal.
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    credential: Option<Arc<Credential>>,
    /// The key file for which the credential was fetched.
    key: Option<String>,
    failure: Option<(Instant, CloudError)>,
}

impl Identity {
    /// An identity at AWS, for requests to Bedrock.
    ///
    /// # Errors
    /// Nothing names a region.
    pub async fn of_aws(
        machine: Machine,
        profile: Option<String>,
        region: Option<String>,
    ) -> Result<Self, String> {
        let aws = Some(aws::Account::new(&machine, profile, region).await?);
        Ok(Self {
            machine,
            aws,
            state: Mutex::default(),
        })
    }

    #[must_use]
    pub fn of_google(machine: Machine) -> Self {
        Self {
            machine,
            aws: None,
            state: Mutex::default(),
        }
    }

    /// The region for which requests to AWS are signed.
    #[must_use]
    pub fn region(&self) -> Option<&str> {
        Some(&self.aws.as_ref()?.region)
    }

    /// The project that Google's key file names. In all methods, `key` is the content of a file that replaces the usual one.
    #[must_use]
    pub fn project(&self, key: Option<&str>) -> Option<String> {
        google::project(&self.machine, key)
    }

    /// The credential for the next request.
    ///
    /// # Errors
    /// The source fails, and the last credential has expired.
    pub async fn credential(&self, key: Option<&str>) -> Result<Arc<Credential>, CloudError> {
        self.current(key, None).await
    }

    /// Fetches the credential again, because a server `refused` it. `None` if the source returns the same one.
    ///
    /// # Errors
    /// The source fails.
    pub async fn renewed(
        &self,
        key: Option<&str>,
        refused: &Credential,
    ) -> Result<Option<Arc<Credential>>, CloudError> {
        let new = self.current(key, Some(refused)).await?;
        Ok((new.secrets() != refused.secrets()).then_some(new))
    }

    async fn current(
        &self,
        key: Option<&str>,
        refused: Option<&Credential>,
    ) -> Result<Arc<Credential>, CloudError> {
        let since = Instant::now();
        let mut state = self.state.lock().await;
        let is_other_key = state.key.as_deref() != key;
        state.credential.take_if(|known| {
            is_other_key || refused.is_some_and(|refused| refused.secrets() == known.secrets())
        });
        let known = state.credential.clone();
        if let Some(known) = known.clone().filter(|known| known.is_fresh()) {
            return Ok(known);
        }
        let fetched = match (&state.failure, &self.aws) {
            // Those who waited for a renewal share its failure.
            (Some((at, error)), _) if *at > since => Err(error.clone()),
            (_, Some(account)) => Box::pin(account.fetch(&self.machine)).await,
            (_, None) => Box::pin(google::fetch(&self.machine, key)).await,
        };
        match fetched
            .map(Arc::new)
            .map_err(|error| self.machine.explained(error))
        {
            Ok(new) => {
                *state = State {
                    credential: Some(new.clone()),
                    key: key.map(str::to_owned),
                    failure: None,
                };
                Ok(new)
            }
            Err(error) => {
                state.failure.take_if(|(at, _)| *at <= since);
                state
                    .failure
                    .get_or_insert_with(|| (Instant::now(), error.clone()));
                known
                    .filter(|known| known.lasts(Duration::ZERO))
                    .ok_or(error)
            }
        }
    }
}

impl fmt::Debug for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Identity").finish_non_exhaustive()
    }
}

/// Keys or a token, which may expire.
pub struct Credential(Kind);

enum Kind {
    Aws {
        keys: reqsign_aws_v4::Credential,
        /// The time at which the keys were read, if that needed no server or program.
        read_at: Option<Instant>,
        region: String,
    },
    Google {
        token: reqsign_google::Token,
        quota_project: Option<String>,
    },
}

impl Credential {
    /// Signs a request, or adds the token. The request must not change afterwards.
    ///
    /// # Errors
    /// The credential contains a character that no header can carry.
    pub async fn authorize(&self, request: &mut reqwest::Request) -> Result<(), CloudError> {
        let done = match &self.0 {
            Kind::Aws { keys, region, .. } => {
                aws::sign(request, keys, region, Timestamp::now()).await
            }
            Kind::Google {
                token,
                quota_project,
            } => google::authorize(request, token, quota_project.as_deref()),
        };
        done.map_err(|error| CloudError::of("the credential cannot be used", &error))
    }

    /// True if a refusal concerns the credential itself, and not the rights of its owner. AWS answers both with status 403.
    #[must_use]
    pub fn may_be_outdated(&self, status: u16, message: &str) -> bool {
        status == 401
            || (status == 403
                && matches!(self.0, Kind::Aws { .. })
                && ["token", "signature"]
                    .iter()
                    .any(|word| message.to_lowercase().contains(word)))
    }

    /// Removes the credential from a text.
    #[must_use]
    pub fn removed_from(&self, text: &str) -> String {
        let secrets = self
            .secrets()
            .into_iter()
            .filter(|secret| !secret.is_empty());
        secrets.fold(text.to_owned(), |text, secret| {
            text.replace(secret, "[secret]")
        })
    }

    fn secrets(&self) -> Vec<&str> {
        match &self.0 {
            Kind::Aws { keys, .. } => vec![
                keys.session_token.as_deref().unwrap_or_default(),
                &keys.secret_access_key,
                &keys.access_key_id,
            ],
            Kind::Google { token, .. } => vec![token.access_token()],
        }
    }

    fn is_fresh(&self) -> bool {
        self.lasts(MARGIN)
            && !matches!(self.0, Kind::Aws { read_at: Some(at), .. } if at.elapsed() > FILE_AGE_MAX)
    }

    fn lasts(&self, time: Duration) -> bool {
        let end = Timestamp::now() + time;
        match &self.0 {
            Kind::Aws { keys, .. } => keys.is_valid_at(end),
            Kind::Google { token, .. } => token.is_valid_at(end),
        }
    }
}
