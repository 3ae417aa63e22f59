//! Credentials in the query of a request.

use super::REFERENCE;
use http::Uri;

pub(super) fn encoded(value: &str) -> String {
    form_urlencoded::byte_serialize(value.as_bytes()).collect()
}

/// A query or a form with `value` in the first field `name` that consists of `reference`. All other bytes stay as they are.
pub(super) fn in_pairs(text: &str, name: &str, reference: &str, value: &str) -> Option<String> {
    let mut pairs: Vec<String> = text.split('&').map(str::to_owned).collect();
    let refers = |pair: &&mut String| {
        form_urlencoded::parse(pair.as_bytes()).any(|(own, text)| own == name && text == reference)
    };
    *pairs.iter_mut().find(refers)? = format!("{}={}", encoded(name), encoded(value));
    Some(pairs.join("&"))
}

/// The same for the query of an address.
pub(super) fn with_value(address: &Uri, name: &str, reference: &str, value: &str) -> Option<Uri> {
    let query = in_pairs(address.query()?, name, reference, value)?;
    let mut parts = address.clone().into_parts();
    parts.path_and_query = Some(format!("{}?{query}", address.path()).parse().ok()?);
    Uri::from_parts(parts).ok()
}

/// True if a parameter consists of the reference to this secret.
pub(super) fn is_value(address: &Uri, secret: &str) -> bool {
    form_urlencoded::parse(address.query().unwrap_or_default().as_bytes())
        .any(|(_, text)| text.strip_prefix(REFERENCE) == Some(secret))
}

/// Fails if an address still refers to a secret, because the server would take the reference for the credential.
pub(super) fn check_absent(address: &Uri, secret: &str) -> Result<(), String> {
    let reference = format!("{REFERENCE}{secret}");
    let refers = |text: &str| super::with_value(text, &reference, "").is_some();
    let mut parameters = form_urlencoded::parse(address.query().unwrap_or_default().as_bytes());
    match parameters.find(|(name, text)| refers(text) || refers(name)) {
        Some((name, _)) => Err(format!(
            "the query refers to the secret {secret} in a place that is not granted; if the service takes its key as the whole value of \
             this parameter, add to [secret.{secret}]: query = {name:?}"
        )),
        None if refers(&address.path().replace("%3A", ":").replace("%3a", ":")) => Err(format!(
            "the path refers to the secret {secret}, which can be only in a header, the query or the body"
        )),
        None => Ok(()),
    }
}
