//! Methods that a request names for its server to perform instead of its own.

use super::facts::CallFacts;
use super::target::method_of;
use std::collections::BTreeSet;

const HEADERS: [&str; 3] = [
    "x-http-method-override",
    "x-http-method",
    "x-method-override",
];
/// The methods that count where the name of one could hide.
pub(crate) const USUAL_METHODS: [&str; 5] = ["GET", "POST", "PUT", "PATCH", "DELETE"];
/// Rules judge a request once for each of its methods.
const OVERRIDES_MAX: usize = 8;

/// True for an HTTP method that only reads.
#[must_use]
pub fn is_safe(method: &str) -> bool {
    ["GET", "HEAD", "OPTIONS", "TRACE"].contains(&method)
}

/// True if a server may read this field of a query or a form as `_method`.
#[must_use]
pub fn is_method_field(name: &str) -> bool {
    let name = name.split('[').next().unwrap_or_default().trim();
    ["_method", ".method"]
        .iter()
        .any(|known| name.eq_ignore_ascii_case(known))
}

fn values<'a>(headers: &[(&str, &'a str)], names: &[&str]) -> Vec<&'a str> {
    let is_wanted = |name: &str| names.contains(&&*name.to_ascii_lowercase().replace('_', "-"));
    let wanted = headers.iter().filter(|(name, _)| is_wanted(name));
    wanted.map(|(_, value)| *value).collect()
}

/// True if a server may read a body with these headers as a form. Some do that if it has no type.
pub(super) fn is_form(headers: &[(&str, &str)]) -> bool {
    let kinds = values(headers, &["content-type"]);
    let is_form = |kind: &&str| {
        let kind = kind.to_ascii_lowercase();
        kind.is_empty() || kind.contains("urlencoded") || kind.contains("multipart/")
    };
    kinds.is_empty() || kinds.iter().any(is_form)
}

fn in_fields(form: &[u8]) -> Vec<String> {
    // Some servers also separate fields with semicolons.
    let fields = form
        .split(|byte| *byte == b';')
        .flat_map(form_urlencoded::parse);
    let named = fields.filter(|(name, _)| is_method_field(name));
    named.map(|(_, value)| value.into_owned()).collect()
}

fn in_parts(form: &[u8]) -> Vec<String> {
    let form = String::from_utf8_lossy(form).replace('\r', "");
    let value = |part: &str| {
        let (head, content) = part.split_once("\n\n")?;
        let mut words = head.split(['=', '"', '\'', ';', '\n']);
        let first = content.trim_start().lines().next()?;
        words.any(is_method_field).then(|| first.to_owned())
    };
    form.split("\n--").filter_map(value).collect()
}

/// The methods that the headers, the query in `address` or the form in `body` name.
#[must_use]
pub fn overriding_methods(
    headers: &[(&str, &str)],
    address: &str,
    body: &[u8],
) -> BTreeSet<String> {
    let mut named = Vec::from_iter(values(headers, &HEADERS).into_iter().map(str::to_owned));
    if let Some((_, query)) = address.split_once('?') {
        named.extend(in_fields(query.as_bytes()));
    }
    if !body.is_empty() && is_form(headers) {
        named.extend(in_fields(body).into_iter().chain(in_parts(body)));
        let has = |name| !values(headers, &[name]).is_empty();
        if has("content-encoding") && has("content-type") {
            named.extend(USUAL_METHODS.map(str::to_owned));
        }
    }
    let words = named.iter().flat_map(|value| value.split(','));
    words
        .filter_map(|word| method_of(&word.trim().to_ascii_uppercase()).ok())
        .collect()
}

/// The method by which a request may change something: its own, or else one that it names.
#[must_use]
pub fn writing_method(
    method: &str,
    headers: &[(&str, &str)],
    address: &str,
    body: &[u8],
) -> Option<String> {
    match is_safe(method) {
        false => Some(method.to_owned()),
        true => overriding_methods(headers, address, body)
            .into_iter()
            .find(|named| !is_safe(named)),
    }
}

impl CallFacts {
    /// The facts of a request that also names these methods.
    #[must_use]
    pub(crate) fn overridden_by(mut self, named: impl IntoIterator<Item = String>) -> Self {
        if let Self::Http {
            method, overrides, ..
        } = &mut self
        {
            overrides.extend(named.into_iter().filter(|named| named != method));
            if overrides.len() > OVERRIDES_MAX {
                let why = "the request names too many methods";
                return Self::Refused { why };
            }
        }
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_place_and_spelling_of_an_override_counts() {
        let form = [("Content-Type", "application/x-www-form-urlencoded")];
        let parts = [("content-type", "multipart/form-data; boundary=b")];
        let part = "--b\r\nContent-Disposition: form-data; name=\"_method\"\r\n\r\ndelete\r\n--b--";
        for (headers, address, body) in [
            (&[("X-HTTP-Method-Override", "delete")][..], "/", ""),
            (&[("X_HTTP_METHOD", " DELETE")], "/", ""),
            (&[("x-method-override", "GET, DELETE")], "/", ""),
            (&[], "/?a=1&%5Fmethod=Delete", ""),
            (&[], "/?a=1;_METHOD=DELETE", ""),
            (&[], "/", "_method=DELETE"),
            (&form, "/", "a=1&_method=DELETE"),
            (&[form[0], ("content-encoding", "gzip")], "/", "\u{1f}"),
            (&parts, "/", part),
        ] {
            let named = overriding_methods(headers, address, body.as_bytes());
            assert!(named.contains("DELETE"), "{headers:?} {address} {body}");
        }
        let text = [("content-type", "text/plain")];
        assert!(overriding_methods(&text, "/?payment_method=put", b"_method=PUT").is_empty());
        assert_eq!(writing_method("GET", &[], "/?_method=head", b""), None);
    }
}
