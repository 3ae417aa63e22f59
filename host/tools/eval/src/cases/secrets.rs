//! Keeps the values of environment variables out of cases, because cases are usually committed to a
//! repository.

use super::record::{RecordedComponents, function};
use super::transcript::{ActualEvent, ActualFailure, CaseOutcome};
use super::write::{data, exact, texts};
use crate::exchange::HttpExchange;
use crate::usage;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use manes_engine::deploy::DeploymentBody;
use manes_format::value::Value;
use manes_runtime::query::{self, FlowRecord};
use serde_json::Value as Json;
use std::collections::BTreeMap;
use toml_edit::{Item, Table, value};

/// Minimum length of a secret. Shorter values are not secrets, and are too common in other text to
/// be replaced.
const SECRET_CHARS_MIN: usize = 8;

/// The recorded environment variables, with replacements for secret values.
#[derive(Default)]
pub(super) struct RecordedEnvironment {
    /// The variables for the case.
    pub(super) shown: BTreeMap<String, String>,
    /// Secret values with the names of their variables, longest value first.
    secrets: Vec<(String, String)>,
}

impl RecordedEnvironment {
    pub(super) fn read(
        components: &mut RecordedComponents<'_>,
        flow: &FlowRecord,
        keeps_addresses: bool,
    ) -> anyhow::Result<Self> {
        let mut environment = Self::default();
        for attempt in &flow.attempts {
            let loaded = components.of(attempt)?;
            // The manifest sets the other variables, also in a test.
            let deployment = attempt.deployment.as_ref().and_then(DeploymentBody::of);
            let grants = deployment.map(|body| body.grants).unwrap_or_default();
            // An address that the manifest spells out is no secret, and the requests need it.
            let is_public = |value: &str| {
                keeps_addresses
                    && value.contains("://")
                    && grants
                        .http
                        .iter()
                        .any(|grant| grant.to_string().contains(value))
            };
            for call in attempt
                .recorded_calls()?
                .iter()
                .filter(|call| call.function.name == "get-environment")
            {
                let returned =
                    function(&loaded, call).and_then(|function| call.returned(&function.signature));
                let Some(Value::List(pairs)) = returned else {
                    continue;
                };
                pairs
                    .iter()
                    .filter_map(pair)
                    .filter(|(name, _)| grants.env.contains(name))
                    .for_each(|(name, value)| match is_public(&value) {
                        true => drop(environment.shown.insert(name, value)),
                        false => environment.add(name, value),
                    });
            }
        }
        environment.look_into_capabilities(flow);
        environment
            .secrets
            .sort_by_key(|(value, _)| std::cmp::Reverse(value.len()));
        Ok(environment)
    }

    /// Finds the secrets of capabilities. A case has no calls of a capability, but its results can
    /// contain the values.
    fn look_into_capabilities(&mut self, flow: &FlowRecord) {
        let id = flow
            .events
            .first()
            .and_then(|event| event.envelope.flow)
            .unwrap_or_default();
        let activations = query::view(id, flow).activations;
        let calls = activations.iter().flat_map(|activation| &activation.calls);
        for call in calls
            .filter(|call| call.parent.is_some() && call.function.ends_with("#get-environment"))
        {
            for pair in call
                .outcome
                .as_ref()
                .and_then(Json::as_array)
                .into_iter()
                .flatten()
            {
                let text = |index: usize| pair.get(index).and_then(Json::as_str).map(str::to_owned);
                let (Some(name), Some(value)) = (text(0), text(1)) else {
                    continue;
                };
                if value.chars().count() >= SECRET_CHARS_MIN {
                    self.secret(name, value);
                }
            }
        }
    }

    fn add(&mut self, name: String, value: String) {
        if value.chars().count() < SECRET_CHARS_MIN {
            self.shown.insert(name, value);
            return;
        }
        self.shown.insert(name.clone(), format!("test-{name}"));
        self.secret(name, value);
    }

    fn secret(&mut self, name: String, value: String) {
        if !self.secrets.iter().any(|(known, _)| *known == value) {
            self.secrets.push((value, name));
        }
    }

    pub(super) fn hide(&self, text: &str) -> String {
        let replaced = |text: String, (secret, name): &(String, String)| {
            text.replace(secret, &format!("test-{name}"))
        };
        self.secrets.iter().fold(text.to_owned(), replaced)
    }

    /// Replaces secrets in bytes that are not text.
    fn hide_bytes(&self, bytes: &[u8]) -> Vec<u8> {
        self.secrets
            .iter()
            .fold(bytes.to_vec(), |bytes, (secret, name)| {
                let secret = secret.as_bytes();
                let mut out = Vec::new();
                let mut rest = bytes.as_slice();
                while let Some((first, after)) = rest.split_first() {
                    match rest.strip_prefix(secret) {
                        Some(after_secret) => {
                            out.extend(format!("test-{name}").into_bytes());
                            rest = after_secret;
                        }
                        None => {
                            out.push(*first);
                            rest = after;
                        }
                    }
                }
                out
            })
    }

    /// Replaces secrets in event data. In JSON each text is searched unescaped, because the secret
    /// may have characters that JSON escapes.
    pub(super) fn data(&self, data: &str) -> String {
        match serde_json::from_str::<Json>(data) {
            Ok(json) if !self.secrets.is_empty() => {
                let hidden = self.json(&json);
                if hidden == json {
                    data.to_owned()
                } else {
                    hidden.to_string()
                }
            }
            _ => self.hide(data),
        }
    }

    fn json(&self, json: &Json) -> Json {
        match json {
            Json::String(text) => Json::from(self.hide(text)),
            Json::Array(items) => items.iter().map(|item| self.json(item)).collect(),
            Json::Object(fields) => fields
                .iter()
                .map(|(key, field)| (self.hide(key), self.json(field)))
                .collect(),
            plain => plain.clone(),
        }
    }

    pub(super) fn value(&self, value: &Value) -> Value {
        let changed = value.with_leaves(&|leaf| {
            Some(match leaf {
                Value::String(text) => Value::String(self.hide(text)),
                Value::Bytes(bytes) => match std::str::from_utf8(bytes) {
                    Ok(text) => Value::Bytes(self.hide(text).into_bytes()),
                    Err(_) => Value::Bytes(self.hide_bytes(bytes)),
                },
                plain => plain.clone(),
            })
        });
        changed.unwrap_or_else(|| value.clone())
    }

    pub(super) fn exchange(&self, exchange: &HttpExchange) -> Table {
        let HttpExchange {
            method,
            url,
            body,
            status,
            headers,
            answer,
        } = exchange;
        let mut table = Table::new();
        table.insert("request", value(self.hide(&format!("{method} {url}"))));
        // Without an expected body, the case would accept any body.
        if !body.is_empty() || !matches!(method.as_str(), "GET" | "HEAD" | "OPTIONS" | "DELETE") {
            table.insert("body", Item::Value(data(&self.data(body))));
        }
        if let Some(status) = status {
            table.insert("status", value(i64::from(*status)));
        }
        if !headers.is_empty() {
            let headers = headers
                .iter()
                .map(|(name, text)| (name.clone(), self.hide(text)))
                .collect();
            table.insert("headers", value(texts(&headers)));
        }
        if !answer.is_empty() {
            table.insert("answer", Item::Value(exact(&self.data(answer))));
        }
        table
    }

    pub(super) fn outcome(&self, outcome: CaseOutcome) -> CaseOutcome {
        let events = outcome.events.into_iter().map(|event| ActualEvent {
            data: self.data(&event.data),
            ..event
        });
        let failures = outcome.failures.into_iter().map(|failure| ActualFailure {
            message: self.hide(&failure.message),
            ..failure
        });
        CaseOutcome {
            events: events.collect(),
            failures: failures.collect(),
        }
    }

    /// Fails if a secret is still in the text of the case, in any common encoding.
    pub(super) fn check(&self, written: &str) -> anyhow::Result<()> {
        for (secret, name) in &self.secrets {
            let escaped = Json::from(secret.as_str()).to_string();
            let percent: String = secret.bytes().map(percent_encoded).collect();
            let forms = [
                secret.clone(),
                escaped.trim_matches('"').to_owned(),
                percent.clone(),
                percent.to_lowercase(),
            ];
            // These base64 digits are the same wherever the secret begins in the encoded data.
            let shifted = (0..3).map(|before| aligned(secret, before));
            if forms
                .into_iter()
                .chain(shifted)
                .any(|form| written.contains(form.as_str()))
            {
                return Err(usage(format!(
                    "cannot create a case: the flow has the value of {name} in a form that cannot be replaced; write the \
                     case by hand, see docs/testing.md"
                )));
            }
        }
        Ok(())
    }
}

/// A byte in the encoding of URLs.
fn percent_encoded(byte: u8) -> String {
    let plain = byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'.' | b'_' | b'~');
    if plain {
        char::from(byte).to_string()
    } else {
        format!("%{byte:02X}")
    }
}

/// The base64 digits of a text that begins `before` bytes into a group of three. Digits that also
/// depend on the neighbouring bytes are left out.
fn aligned(secret: &str, before: usize) -> String {
    let digits = STANDARD_NO_PAD.encode([vec![0; before].as_slice(), secret.as_bytes()].concat());
    let shared_behind = usize::from(!(before + secret.len()).is_multiple_of(3));
    let from = if before == 0 { 0 } else { before + 1 };
    digits
        .get(from..digits.len() - shared_behind)
        .unwrap_or_default()
        .to_owned()
}

fn pair(value: &Value) -> Option<(String, String)> {
    match value {
        Value::Tuple(pair) => match pair.as_slice() {
            [Value::String(name), Value::String(value)] => Some((name.clone(), value.clone())),
            _ => None,
        },
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_found_wherever_it_begins_in_what_was_encoded() {
        for (secret, before, after) in [
            ("SECRET-9a", 0, 0),
            ("SECRET-9a", 1, 2),
            ("SECRET-9", 2, 1),
            ("a secret", 4, 5),
        ] {
            let whole = format!("{}{secret}{}", "x".repeat(before), "y".repeat(after));
            let encoded = base64::engine::general_purpose::STANDARD.encode(whole);
            assert!(
                encoded.contains(&aligned(secret, before % 3)),
                "{secret} after {before}: {encoded}"
            );
        }
        assert_eq!(
            "abc/def+9".bytes().map(percent_encoded).collect::<String>(),
            "abc%2Fdef%2B9"
        );
    }

    #[test]
    fn bytes_that_are_no_text_are_searched_too() {
        let mut environment = RecordedEnvironment::default();
        environment.secret("KEY".into(), "SECRET-9a".into());
        assert_eq!(
            environment.hide_bytes(b"\xffSECRET-9a\xfeSECRET-9"),
            b"\xfftest-KEY\xfeSECRET-9"
        );
    }
}
