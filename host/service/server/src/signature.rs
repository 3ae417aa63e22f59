//! The signatures of webhooks: Standard Webhooks, GitHub and Stripe. All three use HMAC with SHA-256.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use hmac::{Hmac, KeyInit as _, Mac as _};
use http::HeaderMap;
use manes_format::ids::{Digest, unhex};
use manes_runtime::manifest::SignatureScheme;
use sha2::Sha256;

/// The largest difference between the time of a signature and the clock, in seconds.
const TOLERANCE_S: u64 = 300;
const LENIENT: GeneralPurpose = GeneralPurpose::new(
    &base64::alphabet::STANDARD,
    GeneralPurposeConfig::new()
        .with_decode_padding_mode(DecodePaddingMode::Indifferent)
        .with_decode_allow_trailing_bits(true),
);
const WRONG: &str = "the signature does not match the body and the secret";

/// The key in a signing secret.
///
/// # Errors
/// The secret does not have the form of its scheme.
pub fn key(scheme: SignatureScheme, secret: &str) -> Result<Vec<u8>, &'static str> {
    match scheme {
        SignatureScheme::Standard => {
            let key = LENIENT
                .decode(secret.strip_prefix("whsec_").unwrap_or(secret))
                .ok()
                .filter(|key| !key.is_empty());
            key.ok_or("a secret of Standard Webhooks is whsec_ and base64, as from: echo whsec_$(openssl rand -base64 32)")
        }
        SignatureScheme::Github | SignatureScheme::Stripe => Ok(secret.as_bytes().to_vec()),
    }
}

/// The MAC of the fields and the body, with dots between them.
fn mac(key: &[u8], fields: &[&str], body: &[u8]) -> Option<Hmac<Sha256>> {
    let mut mac = Hmac::<Sha256>::new_from_slice(key).ok()?;
    for field in fields {
        mac.update(field.as_bytes());
        mac.update(b".");
    }
    Some(mac.chain_update(body))
}

/// The header `webhook-signature` of Standard Webhooks.
#[must_use]
pub fn sign(key: &[u8], id: &str, timestamp: &str, body: &[u8]) -> String {
    let signature =
        mac(key, &[id, timestamp], body).map(|mac| STANDARD.encode(mac.finalize().into_bytes()));
    format!("v1,{}", signature.unwrap_or_default())
}

/// Checks that one of the signatures is right. A sender that changes its secret sends several.
fn check(
    mac: Option<Hmac<Sha256>>,
    mut signatures: impl Iterator<Item = Vec<u8>>,
) -> Result<(), String> {
    let is_right = mac.is_some_and(|mac| {
        signatures.any(|signature| mac.clone().verify_slice(&signature).is_ok())
    });
    is_right.then_some(()).ok_or_else(|| WRONG.to_owned())
}

fn check_time(timestamp: &str, now_s: u64) -> Result<(), String> {
    match timestamp.parse::<u64>() {
        Ok(time) if time.abs_diff(now_s) <= TOLERANCE_S => Ok(()),
        _ => Err(format!(
            "the time of the signature is not within {TOLERANCE_S} seconds of the clock of the host"
        )),
    }
}

/// Checks a delivery. Returns its id, which is equal for a repeated delivery, and comes only from signed data.
///
/// # Errors
/// The reason why the signature does not count.
pub fn verify(
    scheme: SignatureScheme,
    key: &[u8],
    headers: &HeaderMap,
    body: &[u8],
    now_s: u64,
) -> Result<String, String> {
    let header = |name: &str| {
        // Svix, from which Standard Webhooks comes, still uses its own names.
        let value = headers
            .get(name)
            .or_else(|| headers.get(name.replace("webhook-", "svix-")));
        value
            .and_then(|value| value.to_str().ok())
            .ok_or_else(|| format!("the header {name} is missing"))
    };
    match scheme {
        SignatureScheme::Standard => {
            let (id, timestamp) = (header("webhook-id")?, header("webhook-timestamp")?);
            let signatures = header("webhook-signature")?
                .split(' ')
                .filter_map(|part| LENIENT.decode(part.strip_prefix("v1,")?).ok());
            check(mac(key, &[id, timestamp], body), signatures)?;
            check_time(timestamp, now_s).map(|()| id.to_owned())
        }
        SignatureScheme::Github => {
            let signature = header("x-hub-signature-256")?
                .strip_prefix("sha256=")
                .and_then(unhex);
            check(mac(key, &[], body), signature.into_iter())?;
            // GitHub signs neither a time nor the id of the delivery.
            Ok(Digest::of(body).to_string())
        }
        SignatureScheme::Stripe => {
            let parts = header("stripe-signature")?.split(',').map(str::trim);
            let timestamp = parts
                .clone()
                .find_map(|part| part.strip_prefix("t="))
                .ok_or(WRONG)?;
            check(
                mac(key, &[timestamp], body),
                parts.filter_map(|part| unhex(part.strip_prefix("v1=")?)),
            )?;
            check_time(timestamp, now_s)?;
            // Stripe changes the body of an event between deliveries.
            let id = serde_json::from_slice::<StripeEvent>(body).map(|event| event.id);
            Ok(id.unwrap_or_else(|_| Digest::of(body).to_string()))
        }
    }
}

#[derive(serde::Deserialize)]
struct StripeEvent {
    id: String,
}
