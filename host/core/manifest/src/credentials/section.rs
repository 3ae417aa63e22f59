//! `[secret.NAME]`, and the values that refer to it.

use http::HeaderName;
use http::header::AUTHORIZATION;
use manes_policy::grants::HttpGrant;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;

/// `[secret.NAME]`: where the host finds a credential. One of the fields is set.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(extend("oneOf" = [{ "required": ["env"] }, { "required": ["file"] }, { "required": ["command"] }, { "required": ["url", "per_user"] }]))]
pub struct SecretSection {
    /// A variable of the host that has the credential.
    #[serde(default)]
    #[schemars(extend("examples" = ["ANTHROPIC_API_KEY"]))]
    pub env: Option<String>,
    /// A file that contains the credential.
    #[serde(default)]
    #[schemars(extend("examples" = ["/run/secrets/anthropic"]))]
    pub file: Option<PathBuf>,
    /// A program that prints the credential, with its arguments.
    #[serde(default)]
    #[schemars(extend("examples" = [["pass", "anthropic"]]))]
    pub command: Vec<String>,
    /// True if [each user has their own credential](reference/acting-as-user.md), which comes from `command` or `url`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub per_user: bool,
    /// An address of your application that answers with the credential of a user.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("examples" = ["https://app.example.com/tokens/calendar"]))]
    pub url: Option<String>,
    /// The bearer token of the host for `url`, as `secret:NAME`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<SecretReference>,
    /// Addresses to which agents can send the credential: see [secrets in requests](sandbox.md#secrets-in-requests).
    #[serde(default)]
    #[schemars(inner(pattern("^https?://[^ ]+/[^ ]*$")))]
    #[schemars(extend("examples" = [["https://api.github.com/"]]))]
    pub to: Vec<String>,
    /// The only header of such a request that can have the credential.
    #[schemars(extend("default" = AUTHORIZATION.as_str()), extend("examples" = ["x-api-key"]))]
    pub header: Option<String>,
    /// The only parameter of the query that can contain the credential. No header can then, unless `header` names one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), extend("examples" = ["api_key"]))]
    pub query: Option<String>,
    /// The only field of a form or a JSON body that can contain the credential. Dots lead into JSON objects. No header can then, unless
    /// `header` names one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), extend("examples" = ["client_secret"]))]
    pub field: Option<String>,
    /// True if the credential may go to `to`, or come from `url`, over [plain HTTP](secrets.md#wrong-places) to another machine.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub plain_http: bool,
}

impl SecretSection {
    /// The requests that may contain the credential.
    ///
    /// # Errors
    /// An address is invalid.
    pub(crate) fn places(&self) -> Result<Vec<HttpGrant>, String> {
        let place = |to: &String| {
            if !to.contains("://") || to.contains(char::is_whitespace) {
                return Err(format!(
                    "{to:?} is not an address; write it as in https://api.github.com/"
                ));
            }
            let grant = format!("* {to}").parse();
            grant.map_err(|error| format!("{to}: {error}"))
        };
        self.to.iter().map(place).collect()
    }

    /// The only header that can have the credential.
    ///
    /// # Errors
    /// The name is invalid.
    pub(crate) fn header(&self) -> Result<Option<HeaderName>, String> {
        match &self.header {
            None => Ok((self.query.is_none() && self.field.is_none()).then_some(AUTHORIZATION)),
            Some(name) => name
                .parse()
                .map(Some)
                .map_err(|_| format!("{name:?} is not the name of a header")),
        }
    }

    /// Checks that exactly one source is set.
    pub(crate) fn check(&self) -> Result<(), &'static str> {
        let sources = [
            self.env.is_some(),
            self.file.is_some(),
            !self.command.is_empty(),
            self.url.is_some(),
        ];
        match sources.into_iter().filter(|is_set| *is_set).count() {
            1 => Ok(()),
            _ => Err("a secret needs exactly one of `env`, `file` and `command`"),
        }
    }
}

/// `secret:NAME`.
#[derive(Debug, Clone, PartialEq, Eq, JsonSchema)]
pub struct SecretReference(#[schemars(pattern("^secret:.+$"))] pub String);

/// The beginning of a [`SecretReference`].
const SECRET: &str = "secret:";

impl FromStr for SecretReference {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let name = text.strip_prefix(SECRET).filter(|name| !name.is_empty());
        let wrong = || {
            "a credential is not written into the manifest; write \"secret:NAME\" here, and add a \
             section [secret.NAME] with `env`, `file` or `command`"
        };
        Ok(Self(name.ok_or_else(wrong)?.to_owned()))
    }
}

impl<'de> Deserialize<'de> for SecretReference {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        text.parse().map_err(serde::de::Error::custom)
    }
}

impl Serialize for SecretReference {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(&format_args!("{SECRET}{}", self.0))
    }
}

/// The value of a variable: text, or a secret.
#[derive(Debug, Clone, PartialEq, Eq, JsonSchema)]
#[schemars(with = "String")]
pub enum VariableValue {
    /// Text that the manifest contains.
    Text(String),
    /// A secret.
    Secret(SecretReference),
}

impl VariableValue {
    /// True if the value is a credential.
    #[must_use]
    pub const fn is_secret(&self) -> bool {
        matches!(self, Self::Secret(_))
    }
}

impl<'de> Deserialize<'de> for VariableValue {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        Ok(match text.parse() {
            Ok(secret) => Self::Secret(secret),
            Err(_) => Self::Text(text),
        })
    }
}

impl Serialize for VariableValue {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Text(text) => text.serialize(serializer),
            Self::Secret(secret) => secret.serialize(serializer),
        }
    }
}

/// A credential. Its debug text does not contain it.
#[derive(Clone, PartialEq, Eq)]
pub struct SecretValue(String);

impl SecretValue {
    /// Wraps a credential.
    #[must_use]
    pub const fn new(value: String) -> Self {
        Self(value)
    }

    /// The credential. It must not get into a record, a log line or an error.
    #[must_use]
    pub fn reveal(&self) -> &str {
        &self.0
    }

    /// The secret part of `Bearer TOKEN` or `USER:PASSWORD`, which a server may repeat alone. A short one would be found everywhere.
    #[must_use]
    pub fn token(&self) -> Option<Self> {
        self.0
            .rsplit([' ', ':'])
            .find(|part| part.len() >= 8)
            .map(|part| Self(part.to_owned()))
    }

    /// Removes the credential from a text.
    #[must_use]
    pub fn removed_from(&self, text: &str) -> String {
        if self.0.is_empty() {
            text.to_owned()
        } else {
            text.replace(&self.0, "[secret]")
        }
    }
}

impl fmt::Debug for SecretValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SecretValue(…)")
    }
}
