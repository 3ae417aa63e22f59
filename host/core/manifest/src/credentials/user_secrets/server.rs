//! The users' secrets in the `key` and the `headers` of an MCP server or a web API.

use crate::{Manifest, SecretReference, SecretValue, VariableValue};
use http::{HeaderMap, HeaderName, HeaderValue};
use manes_engine::provider::per_user::ActingUser;
use manes_engine::provider::user_secret::{NoCredential, UserSecret};
use std::collections::BTreeMap;

/// The credentials of a server that differ for each user. There may be none.
#[derive(Debug)]
pub struct UserCredentials {
    secrets: Vec<(UserSecret, Vec<Place>)>,
    version: String,
}

#[derive(Debug)]
enum Place {
    Key,
    Header(HeaderName),
}

/// Their values for one user.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct UserValues {
    pub key: Option<SecretValue>,
    pub headers: HeaderMap,
    /// The values that answers must not show.
    pub secrets: Vec<SecretValue>,
}

impl Manifest {
    /// Takes the users' secrets out of the keys of a section. What remains is the same for all users.
    ///
    /// # Errors
    /// A header is invalid, or the host's own key for the application cannot be read.
    pub fn take_user_credentials(
        &self,
        key: &mut Option<SecretReference>,
        headers: &mut BTreeMap<String, VariableValue>,
    ) -> Result<UserCredentials, String> {
        let (mut secrets, mut names) = (Vec::new(), Vec::new());
        for (name, section) in self.secret.iter().filter(|(_, section)| section.per_user) {
            let mut places = Vec::from_iter(key.take_if(|key| key.0 == *name).map(|_| Place::Key));
            let reference = VariableValue::Secret(SecretReference(name.clone()));
            for (header, _) in headers.extract_if(.., |_, value| *value == reference) {
                let invalid = |_| format!("headers: {header:?} is not a valid header");
                places.push(Place::Header(header.parse().map_err(invalid)?));
            }
            if !places.is_empty() {
                secrets.push((self.user_secret(name, section)?, places));
                names.push(name);
            }
        }
        let version = super::version(&self.secret, names).unwrap_or_default();
        Ok(UserCredentials { secrets, version })
    }
}

impl UserCredentials {
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.secrets.is_empty()
    }

    /// Changes with the sections of the secrets. It is empty if there are none.
    #[must_use]
    pub fn version(&self) -> &str {
        &self.version
    }

    /// The values for a user's next call.
    ///
    /// # Errors
    /// One of them is missing.
    pub async fn get(&self, user: Option<&ActingUser>) -> Result<UserValues, NoCredential> {
        let mut values = UserValues::default();
        for (secret, places) in &self.secrets {
            let token = secret.get(user).await?;
            for place in places {
                match place {
                    Place::Key => values.key = Some(SecretValue::new(token.value.clone())),
                    Place::Header(name) => {
                        let mut value = HeaderValue::from_str(&token.value)
                            .map_err(|error| NoCredential::Unavailable(error.to_string()))?;
                        value.set_sensitive(true);
                        values.headers.insert(name, value);
                    }
                }
            }
            for used in token.used.into_iter().map(SecretValue::new) {
                values.secrets.extend(used.token());
                values.secrets.push(used);
            }
        }
        Ok(values)
    }

    /// Asks the application again, because the server has `refused` these values.
    ///
    /// # Errors
    /// As for [`UserCredentials::get`].
    pub async fn renew(
        &self,
        user: Option<&ActingUser>,
        refused: &UserValues,
    ) -> Result<UserValues, NoCredential> {
        let is_refused = |value: &str| refused.secrets.iter().any(|sent| sent.reveal() == value);
        if let Some(user) = user {
            for (secret, _) in &self.secrets {
                secret.expire(user, is_refused).await;
            }
        }
        self.get(user).await
    }
}
