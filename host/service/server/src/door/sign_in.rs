//! Users who sign in with a JWT of an identity provider in `[sign_in.NAME]`.
//!
//! Unverified claims only choose a section of the manifest. Addresses and keys in a token are never used.

mod algorithms;
mod cache;
mod keys;

use crate::error::RouteError;
use cache::KeyCache;
use jsonwebtoken::dangerous::insecure_decode;
use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::{Header, Validation};
use keys::{Key, KeySource};
use manes_api::ErrorCode;
use manes_engine::content::time::rfc3339;
use manes_policy::topic::Pattern;
use manes_policy::wildcard::matches_text;
use manes_runtime::host::{Host, check_name};
use manes_runtime::manifest::{Manifest, SignInSection};
use parking_lot::Mutex;
use serde::Deserialize;
use serde_json::Value;
use std::collections::HashMap;
use std::sync::Arc;
use tokio::time::Instant;

/// The keys of all identity providers.
#[derive(Default)]
pub(super) struct Issuers {
    caches: Mutex<HashMap<KeySource, Arc<KeyCache>>>,
}

/// What a valid JWT allows.
pub(super) struct SignedIn {
    /// The name of the section in the manifest.
    pub(super) section: String,
    /// A valid name of a user. It has no `*`, so as a pattern it matches only itself.
    pub(super) user: String,
    pub(super) topics: Vec<Pattern>,
    /// The most requests of this user per minute.
    pub(super) rate: u32,
    pub(super) expires_ns: u64,
}

#[derive(Deserialize)]
struct Claims {
    iss: String,
    aud: Option<Audience>,
    #[serde(default)]
    azp: Value,
    #[serde(default)]
    client_id: Value,
    sub: String,
    exp: f64,
}

#[derive(Deserialize)]
#[serde(untagged, expecting = "`aud` is neither a text nor a list of texts")]
enum Audience {
    One(String),
    Several(Vec<String>),
}

impl Claims {
    fn are_for(&self, section: &SignInSection) -> bool {
        self.iss == section.issuer
            && match &self.aud {
                Some(Audience::One(audience)) => *audience == section.audience,
                Some(Audience::Several(audiences)) => audiences.contains(&section.audience),
                // Beside `aud`, these claims only name who has asked for a token for another API.
                None => self.azp == section.audience || self.client_id == section.audience,
            }
    }
}

impl Issuers {
    /// Checks a JWT against the host's current manifest.
    pub(super) async fn check(&self, host: &Host, jwt: &str) -> Result<SignedIn, RouteError> {
        let header = jsonwebtoken::decode_header(jwt)
            .map_err(|_| refused("is unsigned, or has an unsupported algorithm or header"))?;
        let malformed = |error| refused(&format!("is malformed: {error}"));
        let claims = insecure_decode::<Claims>(jwt).map_err(malformed)?.claims;
        let all_claims = insecure_decode::<Value>(jwt).map_err(malformed)?.claims;
        if !algorithms::is_accepted(header.alg) {
            return Err(refused("needs an asymmetric signature, such as RS256"));
        }
        if header.crit.is_some() {
            return Err(refused("has a critical extension"));
        }
        if is_notice(&header, &all_claims) {
            return Err(refused(
                "reports a logout or another event, and signs nobody in",
            ));
        }
        let manifest = host.manifest();
        let (name, section) = manifest.sign_in.iter()
            .filter(|(_, section)| claims.are_for(section))
            .min_by_key(|(_, section)| (section.unmet_claim(&all_claims).is_some(), section.line_for_anonymous(&all_claims).is_some()))
            .ok_or_else(|| refused(match claims.aud {
                Some(_) => "has an issuer or an audience that no [sign_in.NAME] names",
                None => "has no `aud`, and no [sign_in.NAME] names its issuer with its `azp` or `client_id` as the audience",
            }))?;
        // The conversion saturates.
        let expires_ns = (claims.exp as u64).saturating_mul(1_000_000_000);
        if expires_ns <= host.now_ns() {
            return Err(refused(&format!("has expired at {}", rfc3339(expires_ns))));
        }
        self.verify(jwt, &header, section).await?;
        if let Some(claim) = section.unmet_claim(&all_claims) {
            return Err(refused(&format!(
                "lacks the value of the claim `{claim}` that [sign_in.{name}] demands"
            )));
        }
        if let Some(line) = section.line_for_anonymous(&all_claims) {
            return Err(refused(&format!(
                "belongs to an anonymous user; to admit those, add {line} to [sign_in.{name}]"
            )));
        }
        Ok(SignedIn {
            section: name.clone(),
            user: user(&manifest, section, &claims.sub)?,
            topics: section.topics.clone(),
            rate: section.rate,
            expires_ns,
        })
    }

    async fn verify(
        &self,
        jwt: &str,
        header: &Header,
        section: &SignInSection,
    ) -> Result<(), RouteError> {
        let arrived = Instant::now();
        let cache = self.cache(section);
        if is_signed(jwt, header, section, &cache.current(arrived).await.keys)? {
            return Ok(());
        }
        let known = cache.refreshed(arrived).await;
        if is_signed(jwt, header, section, &known.keys)? {
            return Ok(());
        }
        // With 401, an application would sign its user out.
        Err(match known.has_failed {
            true => RouteError::new(
                ErrorCode::Stopping,
                "the host cannot get the keys of the identity provider, and its log says why; repeat the request",
            ),
            false => refused("is not signed with a current key of its issuer"),
        })
    }

    fn cache(&self, section: &SignInSection) -> Arc<KeyCache> {
        let mut caches = self.caches.lock();
        caches
            .entry(KeySource::of(section))
            .or_insert_with_key(|source| Arc::new(KeyCache::new(source.clone())))
            .clone()
    }
}

/// True for the security events that a provider sends to applications. They have the issuer, audience and keys of its ID tokens.
fn is_notice(header: &Header, claims: &Value) -> bool {
    const LOGOUT: &str = "http://schemas.openid.net/event/backchannel-logout";
    let kind = header
        .typ
        .as_deref()
        .unwrap_or_default()
        .to_ascii_lowercase();
    ["logout+jwt", "secevent+jwt"].contains(&kind.trim_start_matches("application/"))
        || claims
            .get("events")
            .is_some_and(|events| events.get(LOGOUT).is_some())
}

/// True if one of the keys has signed the token. An error means that no other key would help.
fn is_signed(
    jwt: &str,
    header: &Header,
    section: &SignInSection,
    keys: &[Key],
) -> Result<bool, RouteError> {
    algorithms::install();
    let mut validation = Validation::new(header.alg);
    validation.set_required_spec_claims(&["iss", "sub", "exp"]);
    validation.set_issuer(&[&section.issuer]);
    // `Claims::are_for` has checked it.
    validation.validate_aud = false;
    validation.validate_nbf = true;
    for key in keys.iter().filter(|key| key.fits(header)) {
        let Err(error) = jsonwebtoken::decode::<Claims>(jwt, &key.public, &validation) else {
            return Ok(true);
        };
        match error.kind() {
            ErrorKind::InvalidSignature => {}
            ErrorKind::ImmatureSignature => return Err(refused("is not valid yet")),
            _ => return Err(refused(&format!("is invalid: {error}"))),
        }
    }
    Ok(false)
}

/// The user for a subject. Each name belongs to the issuer with the longest prefix that fits it.
fn user(manifest: &Manifest, section: &SignInSection, subject: &str) -> Result<String, RouteError> {
    let user = format!("{}{subject}", section.user_prefix);
    check_name(subject)
        .and(check_name(&user))
        .map_err(|error| refused(&format!("has an invalid subject: {error}")))?;
    if user.contains('*') {
        return Err(refused("has a subject with `*`"));
    }
    if !matches_text("*", &user) {
        return Err(refused("has a subject with the path segment `..`"));
    }
    let mut prefixes = manifest.sign_in.values().map(|other| &other.user_prefix);
    match prefixes.any(|other| other.len() > section.user_prefix.len() && user.starts_with(other)) {
        true => Err(refused(
            "has a subject with the `user_prefix` of another section",
        )),
        false => Ok(user),
    }
}

fn refused(why: &str) -> RouteError {
    RouteError::new(ErrorCode::Unauthenticated, format!("the JWT {why}"))
}
