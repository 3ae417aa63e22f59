//! Credentials in one field of a form or of a JSON body. In any other field, a server could store them for later readers.

use super::{REFERENCE, query};
use bytes::Bytes;
use http::header::{CONTENT_ENCODING, CONTENT_TYPE};
use http::{Method, Request};
use serde_json::Value as Json;

/// An extension of a request whose body the host has. It is the body that leaves.
#[derive(Debug, Clone)]
pub(crate) struct WholeBody(pub(crate) Bytes);

#[derive(Debug, Clone, Copy)]
enum Format {
    Form,
    Json,
}

fn format_of<B>(request: &Request<B>) -> Option<Format> {
    let mut kinds = request.headers().get_all(CONTENT_TYPE).iter();
    let kind = kinds
        .next()?
        .to_str()
        .ok()?
        .split(';')
        .next()?
        .trim()
        .to_ascii_lowercase();
    if kinds.next().is_some() || request.headers().contains_key(CONTENT_ENCODING) {
        None
    } else if kind == "application/x-www-form-urlencoded" {
        Some(Format::Form)
    } else {
        (kind == "application/json" || kind.ends_with("+json")).then_some(Format::Json)
    }
}

/// True if a request will have a body with fields, which the host does not have yet.
pub(super) fn is_awaited<B>(request: &Request<B>) -> bool {
    ![Method::GET, Method::HEAD].contains(request.method())
        && request.extensions().get::<WholeBody>().is_none()
        && format_of(request).is_some()
}

/// A body that may contain a reference.
fn text_of<B>(request: &Request<B>) -> Option<(Format, &str)> {
    let WholeBody(bytes) = request.extensions().get::<WholeBody>()?;
    let (format, text) = (format_of(request)?, std::str::from_utf8(bytes).ok()?);
    // Many servers read JSON whatever the content type says, and would find other fields.
    let is_ambiguous = matches!(format, Format::Form) && text.trim_start().starts_with(['{', '[']);
    (text.contains("secret") && !is_ambiguous).then_some((format, text))
}

/// The body with `value` in `field`, if that field consists of `reference`. All other bytes stay as they are.
pub(super) fn with_value<B>(
    request: &Request<B>,
    field: &str,
    reference: &str,
    value: &str,
) -> Option<String> {
    match text_of(request)? {
        (Format::Form, text) => query::in_pairs(text, field, reference, value),
        (Format::Json, text) => in_json(text, field, reference, value),
    }
}

fn in_json(text: &str, field: &str, reference: &str, value: &str) -> Option<String> {
    let read = |text: &str| {
        let json: Json = serde_json::from_str(text).ok()?;
        let nested = || {
            field
                .split('.')
                .try_fold(&json, |json, name| json.get(name))
        };
        Some(json.get(field).or_else(nested)?.as_str()?.to_owned())
    };
    if read(text)? != reference {
        return None;
    }
    // Each reference gets its position as its text, so the parser tells which of them is in the field.
    let quoted = format!("\"{reference}\"");
    let (mut numbered, mut done) = (String::new(), 0);
    for (start, _) in text.match_indices(&quoted) {
        numbered.extend([
            text.get(done..start)?,
            "\"",
            start.to_string().as_str(),
            "\"",
        ]);
        done = start + quoted.len();
    }
    numbered.push_str(text.get(done..)?);
    let start: usize = read(&numbered)?.parse().ok()?;
    let (before, after) = (text.get(..start)?, text.get(start + quoted.len()..)?);
    Some(format!("{before}{}{after}", Json::from(value)))
}

/// The path of a field that consists of `reference`. Lists are not searched, because no `field` can lead there.
fn path_of(json: &Json, reference: &str) -> Option<String> {
    json.as_object()?
        .iter()
        .find_map(|(name, field)| match field.as_str() {
            Some(text) => (text == reference).then(|| name.clone()),
            None => Some(format!("{name}.{}", path_of(field, reference)?)),
        })
}

/// Fails if a field still consists of the reference to a secret, because the server would take that for the credential.
pub(super) fn check_absent<B>(request: &Request<B>, secret: &str) -> Result<(), String> {
    let reference = format!("{REFERENCE}{secret}");
    let field = text_of(request).and_then(|(format, text)| match format {
        Format::Json => path_of(&serde_json::from_str::<Json>(text).ok()?, &reference),
        Format::Form => {
            let mut pairs = form_urlencoded::parse(text.as_bytes());
            pairs
                .find(|(_, text)| *text == reference)
                .map(|(name, _)| name.into_owned())
        }
    });
    field.map_or(Ok(()), |field| {
        Err(format!(
            "the body refers to the secret {secret} in a place that is not granted; if the service takes its key in this field, add to \
             [secret.{secret}]: field = {field:?}"
        ))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const FORM: &str = "application/x-www-form-urlencoded";
    const JSON: &str = "application/json; charset=utf-8";

    fn request(kind: &str, body: &'static str) -> Request<()> {
        let request = Request::post("https://a.example/").header(CONTENT_TYPE, kind);
        request.extension(WholeBody(body.into())).body(()).unwrap()
    }

    #[test]
    fn only_the_named_field_gets_the_credential() {
        for (kind, field, body, sent) in [
            (
                FORM,
                "k",
                "n=secret:a&k=secret%3Aa",
                Some("n=secret:a&k=p%22w"),
            ),
            (FORM, "k", r#"{"n":"&k=secret:a&"}"#, None),
            (
                JSON,
                "k",
                r#"{"n":"secret:a", "k": "secret:a", "x":1.50}"#,
                Some(r#"{"n":"secret:a", "k": "p\"w", "x":1.50}"#),
            ),
            (
                JSON,
                "a.k",
                r#"{"k":"secret:a","a":{"k":"secret:a"}}"#,
                Some(r#"{"k":"secret:a","a":{"k":"p\"w"}}"#),
            ),
            (JSON, "k", r#"{"n":{"k":"secret:a"}}"#, None),
            (JSON, "k", r#"{"n":"secret:a","k":"5"}"#, None),
            ("text/plain", "k", "k=secret:a", None),
        ] {
            let found = with_value(&request(kind, body), field, "secret:a", "p\"w");
            assert_eq!(found.as_deref(), sent, "{body}");
        }
    }

    #[test]
    fn a_reference_in_another_field_is_refused_with_its_line() {
        let error = check_absent(&request(JSON, r#"{"a":{"k":"secret:a"}}"#), "a").unwrap_err();
        assert!(error.contains("field = \"a.k\""), "{error}");
        check_absent(&request(JSON, r#"{"q":"what is secret:a"}"#), "a").unwrap();
    }
}
