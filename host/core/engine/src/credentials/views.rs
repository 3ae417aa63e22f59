//! Hides credentials in what people read outside of records: logs, reports and questions.

use super::names::Kind;
use super::values::{Search, VALUE_BYTES_MIN};
use super::{Credentials, Found, fields, secrets};
use manes_format::cbor::Item;
use manes_format::sealed::{HASH, STAND_IN};
use manes_ledger::Entry;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value as Json;
use std::borrow::Cow;

fn with_stand_ins(text: &str, found: Vec<Found>) -> Cow<'_, str> {
    if found.is_empty() {
        return Cow::Borrowed(text);
    }
    let mut bytes = text.as_bytes().to_vec();
    for Found { range, .. } in found {
        bytes.get_mut(range).unwrap_or_default().fill(STAND_IN);
    }
    Cow::Owned(String::from_utf8_lossy(&bytes).into_owned())
}

/// A text with stand-ins for these credentials, which come with their names.
#[must_use]
pub fn shown_with(text: String, values: &[(String, String)]) -> String {
    if values.is_empty() {
        return text;
    }
    // No search finds a short value, and the name beside it may be that of the entry.
    let short = values.iter().map(|(_, value)| value);
    let short = short.filter(|value| value.len() < VALUE_BYTES_MIN);
    let text = short.fold(text, |text, value| {
        text.replace(value, &char::from(STAND_IN).to_string().repeat(value.len()))
    });
    let credentials = Credentials::default();
    credentials.learn_values(values);
    credentials.met.lock().has_hidden = true;
    credentials.conceal(text).unwrap_or_default()
}

/// True if a text that a person has written may have a stand-in, copied from what a command has shown.
#[must_use]
pub fn has_stand_in(text: &str) -> bool {
    memchr::memmem::find(text.as_bytes(), &[STAND_IN; 4]).is_some()
}

/// Calls `visit` with each text in a value, and with the kind that its name gives it.
fn each_text(
    json: &mut Json,
    kind: Option<Kind>,
    visit: &mut impl FnMut(&mut String, Option<Kind>),
) {
    match json {
        Json::String(text) => visit(text, kind),
        Json::Array(items) => items
            .iter_mut()
            .for_each(|item| each_text(item, kind, visit)),
        Json::Object(fields) => fields
            .iter_mut()
            .for_each(|(name, field)| each_text(field, Kind::of(name.as_bytes()), visit)),
        _ => {}
    }
}

impl Credentials {
    /// A text for the log, with stand-ins for its credentials.
    #[must_use]
    pub fn shown<'a>(&self, text: &'a str) -> Cow<'a, str> {
        let mut found = fields::in_text(text.as_bytes()).found;
        found.extend(self.met.lock().known_in(text.as_bytes(), true));
        with_stand_ins(text, found)
    }

    /// A report about a run that had the real values, with stand-ins for them. Its texts are excerpts, so any part of a value counts.
    ///
    /// # Errors
    /// A stand-in has replaced a word that the type of the report needs.
    pub fn conceal<T: Serialize + DeserializeOwned>(
        &self,
        report: T,
    ) -> Result<T, serde_json::Error> {
        let mut met = self.met.lock();
        if !met.has_hidden {
            return Ok(report);
        }
        let (parts, secrets) = (met.search().for_parts(), secrets::search());
        let mut json = serde_json::to_value(report)?;
        each_text(&mut json, None, &mut |text, kind| {
            let bytes = text.as_bytes();
            let mut found = fields::in_text(bytes).found;
            found.extend(
                kind.into_iter()
                    .flat_map(|kind| fields::in_value(kind, bytes)),
            );
            found.extend(
                [&parts, &secrets]
                    .into_iter()
                    .flat_map(|search| search.find(bytes, true)),
            );
            *text = with_stand_ins(text, found).into_owned();
        });
        serde_json::from_value(json)
    }
}

/// The body of a question as its approver sees it.
///
/// A tricked model could dress a command up as a password, and so get it past the person. Therefore a hidden text appears in clear
/// if a shell could act on it, unless it occurs only as the whole value of an argument with the name of a credential.
#[must_use]
pub fn for_approver(question: &Entry) -> Option<Cow<'_, [u8]>> {
    let body = question.body.as_deref()?;
    let Some((hidden, clear)) = question.hidden.as_ref().zip(question.clear_body()) else {
        return Some(Cow::Borrowed(body));
    };
    let (mut named, mut others) = (Vec::new(), String::new());
    let mut arguments = Item::decode(&clear).ok()?.get("arguments")?.to_json();
    each_text(&mut arguments, None, &mut |text, kind| match kind {
        Some(_) => named.push(text.clone()),
        None => others += text,
    });
    named.retain(|value| {
        let search = Search::new([("password", value.as_str())].into_iter());
        !others.contains(value) && search.find(others.as_bytes(), false).is_empty()
    });
    let search = Search::new(named.iter().map(|value| ("password", value.as_str())));
    let is_named = |value: &[u8]| {
        named.iter().any(|own| own.as_bytes() == value)
            || search
                .find(value, false)
                .iter()
                .any(|found| found.range.len() == value.len())
    };
    let can_act = |value: &[u8]| {
        value
            .iter()
            .any(|byte| byte.is_ascii_whitespace() || b"$`|;&<>()\\".contains(byte))
    };
    let shown = hidden.restored(body, |place, value| {
        place.name != HASH && can_act(value) && !is_named(value)
    });
    Some(Cow::Owned(shown))
}
