//! `[sign_in.NAME]`: the identity providers whose JWTs the front door accepts.

use super::{Invalid, Manifest, check_name};
use manes_policy::topic::Pattern;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value as Json};
use std::net::IpAddr;

/// `[sign_in.NAME]`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SignInSection {
    /// The claim `iss` of the tokens, exactly. The host finds the keys at this address through OpenID Connect Discovery.
    #[schemars(length(min = 1), extend("examples" = ["https://login.example.com/"]))]
    pub issuer: String,
    /// The value that the claim `aud` must contain. In a token without `aud`, it must equal `azp` or `client_id`.
    #[schemars(length(min = 1), extend("examples" = ["https://agents.example.com"]))]
    pub audience: String,
    /// Further claims that a token must contain, with their values. A list allows any of its values, and a table describes a nested claim.
    #[serde(default)]
    #[schemars(extend("examples" = [{ "is_anonymous": false }]))]
    pub claims: Map<String, Json>,
    /// The topics on which the users may chat.
    #[schemars(length(min = 1), extend("examples" = [["support"]]))]
    pub topics: Vec<Pattern>,
    /// The address of the public keys (JWKS), for an issuer without discovery.
    #[serde(default)]
    #[schemars(extend("examples" = ["https://login.example.com/jwks.json"]))]
    pub keys_url: Option<String>,
    /// The text before the claim `sub` in the name of the user. No two issuers can have the same one.
    #[serde(default)]
    #[schemars(extend("examples" = ["partner:"]))]
    pub user_prefix: String,
    /// The most requests of each user per minute.
    #[serde(default = "rate_default")]
    #[schemars(range(min = 1))]
    pub rate: u32,
}

const fn rate_default() -> u32 {
    600
}

/// False for a demand that every token would meet, or none.
fn is_demand(wanted: &Json) -> bool {
    match wanted {
        Json::Array(choices) => !choices.is_empty() && choices.iter().all(is_demand),
        Json::Object(nested) => !nested.is_empty() && nested.values().all(is_demand),
        Json::String(text) => !text.trim().is_empty(),
        other => !other.is_null(),
    }
}

fn meets(given: &Json, wanted: &Json, is_scope: bool) -> bool {
    match (given, wanted) {
        (_, Json::Array(choices)) => choices.iter().any(|choice| meets(given, choice, is_scope)),
        (_, Json::String(scopes)) if is_scope => {
            scopes.split_whitespace().all(|scope| match given {
                Json::String(given) => given.split(' ').any(|given| given == scope),
                _ => meets(given, &scope.into(), false),
            })
        }
        (Json::Array(items), _) => items.iter().any(|item| meets(item, wanted, false)),
        (_, Json::Object(nested)) => nested.iter().all(|(name, wanted)| {
            given
                .get(name)
                .is_some_and(|given| meets(given, wanted, false))
        }),
        _ => given == wanted,
    }
}

impl SignInSection {
    /// The first name in `claims` whose demand the claims of a token do not meet.
    #[must_use]
    pub fn unmet_claim(&self, token: &Json) -> Option<&str> {
        self.claims.iter().find_map(|(name, wanted)| {
            let is_scope = ["scope", "scp"].contains(&name.as_str());
            let is_met = token
                .get(name)
                .is_some_and(|given| meets(given, wanted, is_scope));
            (!is_met).then_some(name.as_str())
        })
    }

    /// The line that would admit the user of a token, if Supabase or Firebase calls them anonymous and `claims` does not decide that.
    /// Anybody can become such a user, each time with a fresh budget.
    #[must_use]
    pub fn line_for_anonymous(&self, token: &Json) -> Option<&'static str> {
        let marks = [
            (
                "is_anonymous",
                None,
                Json::Bool(true),
                "claims.is_anonymous = [true, false]",
            ),
            (
                "firebase",
                Some("sign_in_provider"),
                "anonymous".into(),
                "claims.firebase.sign_in_provider = [\"anonymous\", \"password\"]",
            ),
        ];
        marks.into_iter().find_map(|(name, inner, mark, line)| {
            let [given, demanded] = [token.get(name), self.claims.get(name)]
                .map(|claim| inner.map_or(claim, |inner| claim?.get(inner)));
            (given == Some(&mark) && demanded.is_none()).then_some(line)
        })
    }

    /// Checks an address from which keys come. Whoever can change its answers can be any user.
    ///
    /// # Errors
    /// The rule that the address breaks.
    pub fn check_address(address: &str) -> Result<(), &'static str> {
        let uri: http::Uri = address.parse().unwrap_or_default();
        let host = uri.host().unwrap_or_default().trim_matches(['[', ']']);
        let is_local = host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback());
        match uri.scheme_str() {
            _ if uri.authority().is_some_and(|it| it.as_str().contains('@')) => {
                Err("the address cannot have a user or a password")
            }
            Some("https") => Ok(()),
            Some("http") if is_local => Ok(()),
            _ => Err("the address must begin with https://, or with http:// for localhost"),
        }
    }

    fn check(&self) -> Result<(), Invalid> {
        for (key, is_empty) in [
            ("issuer", self.issuer.is_empty()),
            ("audience", self.audience.is_empty()),
            ("topics", self.topics.is_empty()),
        ] {
            if is_empty {
                return Err(Invalid::key(key, format!("`{key}` cannot be empty")));
            }
        }
        if let Some((name, _)) = self.claims.iter().find(|(_, wanted)| !is_demand(wanted)) {
            return Err(Invalid::key(
                "claims",
                format!("the claim `{name}` cannot demand an empty value"),
            ));
        }
        if self.rate == 0 {
            return Err(Invalid::key("rate", "the rate must be at least 1"));
        }
        let is_plain = |c: char| c.is_ascii_graphic() && c != '*';
        if self.user_prefix.len() > 64 || !self.user_prefix.chars().all(is_plain) {
            let why = "write at most 64 characters of ASCII, without spaces and `*`";
            return Err(Invalid::key("user_prefix", why));
        }
        match &self.keys_url {
            Some(url) => Self::check_address(url).map_err(|why| Invalid::key("keys_url", why)),
            None => Self::check_address(&self.issuer).map_err(|why| {
                Invalid::key("issuer", format!("{why}; other issuers need `keys_url`"))
            }),
        }
    }

    /// True if both sections trust the same keys for the same issuer, so that a subject is the same person in both.
    #[must_use]
    pub fn has_issuer_of(&self, other: &Self) -> bool {
        self.issuer == other.issuer && self.keys_url == other.keys_url
    }
}

impl Manifest {
    pub(super) fn check_sign_in(&self) -> Result<(), Invalid> {
        for (index, (name, section)) in self.sign_in.iter().enumerate() {
            let at = |key: &str, why: String| Invalid::at(&["sign_in", name, key], why);
            check_name(name).map_err(|why| at("issuer", why))?;
            section
                .check()
                .map_err(|invalid| invalid.within("sign_in", name))?;
            for (earlier, other) in self.sign_in.iter().take(index) {
                if section.issuer == other.issuer && section.audience == other.audience {
                    let why = format!("[sign_in.{earlier}] has the same issuer and audience");
                    return Err(at("audience", why));
                }
                if !section.has_issuer_of(other) && section.user_prefix == other.user_prefix {
                    let why = format!(
                        "the issuers of [sign_in.{earlier}] and [sign_in.{name}] could name the same user; give the new one \
                         a prefix of its own, as in user_prefix = \"partner:\""
                    );
                    return Err(at("user_prefix", why));
                }
            }
        }
        Ok(())
    }
}
