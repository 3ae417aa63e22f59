//! Fetches the public keys of an identity provider.

use http::header::{CACHE_CONTROL, HeaderMap};
use jsonwebtoken::jwk::Jwk;
use jsonwebtoken::{Algorithm, DecodingKey, Header};
use manes_runtime::manifest::SignInSection;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::error::Error;
use std::time::Duration;

/// Time limit for each request.
const TIMEOUT: Duration = Duration::from_secs(5);
const DOCUMENT_BYTES_MAX: usize = 1 << 20;

/// A key for signatures.
pub(super) struct Key {
    id: Option<String>,
    algorithm: Option<Algorithm>,
    pub(super) public: DecodingKey,
}

impl Key {
    fn of(mut jwk: Value) -> Result<Self, Box<dyn Error>> {
        // Some providers write ordinary Base64.
        for name in ["n", "e", "x", "y"] {
            if let Some(Value::String(number)) = jwk.get_mut(name) {
                *number = number
                    .trim_end_matches('=')
                    .replace('+', "-")
                    .replace('/', "_");
            }
        }
        let algorithm = Option::deserialize(jwk.get("alg").unwrap_or(&Value::Null))?;
        let jwk = Jwk::deserialize(&jwk)?;
        Ok(Self {
            public: DecodingKey::from_jwk(&jwk)?,
            id: jwk.common.key_id,
            algorithm,
        })
    }

    pub(super) fn fits(&self, header: &Header) -> bool {
        (header.kid.is_none() || header.kid == self.id)
            && self.algorithm.is_none_or(|own| own == header.alg)
            && self.public.family().algorithms().contains(&header.alg)
    }
}

/// What a provider has published.
pub(super) struct Published {
    pub(super) keys: Vec<Key>,
    /// A description of each key for signatures that cannot be read. Such a key must not spoil its set.
    pub(super) skipped: Vec<String>,
    /// The time for which caches may keep the keys.
    pub(super) max_age: Option<Duration>,
}

/// The place of a provider's keys.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) enum KeySource {
    Address(String),
    Discovery { issuer: String },
}

#[derive(Deserialize)]
struct Configuration {
    issuer: String,
    jwks_uri: String,
}

#[derive(Deserialize)]
struct KeySet {
    keys: Vec<Value>,
}

impl KeySource {
    pub(super) fn of(section: &SignInSection) -> Self {
        match &section.keys_url {
            Some(address) => Self::Address(address.clone()),
            None => Self::Discovery {
                issuer: section.issuer.clone(),
            },
        }
    }

    pub(super) async fn fetch(&self) -> Result<Published, String> {
        let client = manes_tls::http_client()
            .user_agent("manes")
            .timeout(TIMEOUT);
        let client = client.build().map_err(|error| error.to_string())?;
        let address = match self {
            Self::Address(address) => address.clone(),
            Self::Discovery { issuer } => discover(&client, issuer).await?,
        };
        let (KeySet { keys }, headers) = get(&client, &address).await?;
        let mut published = Published {
            keys: Vec::new(),
            skipped: Vec::new(),
            max_age: max_age(&headers),
        };
        let signs = |jwk: &Value| {
            jwk.get("use")
                .and_then(Value::as_str)
                .is_none_or(|purpose| purpose == "sig")
        };
        for jwk in keys.into_iter().filter(signs) {
            let id = jwk.get("kid").cloned().unwrap_or_default();
            match Key::of(jwk) {
                Ok(key) => published.keys.push(key),
                Err(why) => published
                    .skipped
                    .push(format!("the key {id} of {address}: {why}")),
            }
        }
        Ok(published)
    }
}

async fn discover(client: &reqwest::Client, wanted: &str) -> Result<String, String> {
    let address = format!(
        "{}/.well-known/openid-configuration",
        wanted.trim_end_matches('/')
    );
    let (Configuration { issuer, jwks_uri }, _) = get(client, &address).await?;
    if issuer != wanted {
        return Err(format!(
            "{address} names the issuer {issuer:?}, not {wanted:?}"
        ));
    }
    if wanted.starts_with("https:") && !jwks_uri.starts_with("https:") {
        return Err(format!("{address} names keys without https"));
    }
    SignInSection::check_address(&jwks_uri).map_err(|why| format!("{jwks_uri:?}: {why}"))?;
    Ok(jwks_uri)
}

async fn get<T: DeserializeOwned>(
    client: &reqwest::Client,
    address: &str,
) -> Result<(T, HeaderMap), String> {
    let failed = |error: reqwest::Error| {
        let causes = std::iter::successors(error.source(), |&cause| cause.source());
        format!("{address}: {}", causes.last().unwrap_or(&error))
    };
    let mut response = client.get(address).send().await.map_err(failed)?;
    if !response.status().is_success() {
        return Err(format!("{address} answers {}", response.status()));
    }
    let mut body = Vec::new();
    while let Some(part) = response.chunk().await.map_err(failed)? {
        body.extend_from_slice(&part);
        if body.len() > DOCUMENT_BYTES_MAX {
            return Err(format!(
                "{address} has more than {DOCUMENT_BYTES_MAX} bytes"
            ));
        }
    }
    let document = serde_json::from_slice(&body).map_err(|error| format!("{address}: {error}"))?;
    Ok((document, response.headers().clone()))
}

fn max_age(headers: &HeaderMap) -> Option<Duration> {
    let mut directives = headers.get(CACHE_CONTROL)?.to_str().ok()?.split(',');
    let seconds = directives.find_map(|directive| directive.trim().strip_prefix("max-age="))?;
    seconds.parse().ok().map(Duration::from_secs)
}
