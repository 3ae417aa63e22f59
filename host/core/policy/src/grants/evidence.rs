//! Texts in which the arguments of a call can occur: the event that started the flow, and the answers of
//! tools.
//!
//! A condition with `from` compares texts. It does not follow how an agent uses its data, and it does not
//! trust the agent: either the trusted text contains the value, or it does not.

use super::conditional::request_url;
use super::conditions::text_of;
use super::legacy::Edition;
use crate::classifier::request_facts;
use crate::marks::DECLINED;
use crate::topic::{Pattern, Topic};
use crate::wildcard::matches_text;
use serde_json::Value as Json;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;

/// Values of this length that consist mostly of digits are compared without spaces and hyphens, because
/// people group the digits of codes such as an IBAN.
const CODE_CHARS_MIN: usize = 10;
/// Longest code. Comparing codes takes more time than comparing other texts.
const CODE_CHARS_MAX: usize = 40;
/// Characters that join the parts of a name, such as an address. `a@b.com` is not a part of `x.a@b.com`.
const JOINERS: [char; 5] = ['.', '-', '_', '+', '@'];

/// A number is also found with zeros at its end, up to this number of decimal places.
const PLACES_MAX: usize = 6;

/// Number of arguments whose origin is shown.
const ORIGINS_MAX: usize = 100;

/// Separates texts that do not belong together.
const BORDER: char = '\u{1}';

/// How exactly a value has to occur in a source.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Spelling {
    /// Case and the amount of white space do not count, because people and models change them.
    Loose,
    /// Each character counts. Otherwise the spelling could carry other data to a server.
    Exact,
}

/// Where the value of an argument may come from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum EvidenceSource {
    /// The event that started the flow, or one of its fields.
    Event(Vec<String>),
    /// The answers of tools whose names match, in the same attempt.
    Tools(String),
}

impl EvidenceSource {
    /// The source in words.
    pub(super) fn described(&self) -> String {
        match self {
            Self::Event(path) if path.is_empty() => "the event that started the flow".to_owned(),
            Self::Event(path) => {
                format!("{} of the event that started the flow", path.join("."))
            }
            Self::Tools(name) => format!("an answer of {name}"),
        }
    }
}

impl fmt::Display for EvidenceSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Event(path) => {
                f.write_str("event")?;
                path.iter().try_for_each(|name| write!(f, ".{name}"))
            }
            Self::Tools(name) => write!(f, "tools {name}"),
        }
    }
}

/// The texts of one attempt.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Evidence {
    /// The topic of the event that started the flow.
    topic: Option<Topic>,
    user: Option<String>,
    event: Json,
    /// All texts of the event.
    event_text: SearchText,
    calls: Vec<ToolCall>,
    edition: Edition,
}

/// A text with its normal form, which is computed only once.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct SearchText {
    exact: String,
    normal: String,
}

impl SearchText {
    fn of(value: &Json) -> Self {
        let mut exact = String::new();
        collect_text(value, &mut exact);
        let normal = normal(&exact);
        // A request has the normal form of its address, and people write other forms.
        let addresses: Vec<String> = exact.split(is_between_words).filter_map(address).collect();
        for address in addresses {
            exact.push_str(&address);
            exact.push(BORDER);
        }
        Self { exact, normal }
    }

    /// The part of a tool's output that comes from the tool.
    fn of_output(output: &Json) -> Self {
        let text = output.get("text").and_then(Json::as_str);
        match text.and_then(|text| text.split_once(DECLINED)) {
            Some((own, _)) => Self::of(&serde_json::json!([own, output.get("data")])),
            None => Self::of(output),
        }
    }

    fn spelled(&self, spelling: Spelling) -> &str {
        match spelling {
            Spelling::Loose => &self.normal,
            Spelling::Exact => &self.exact,
        }
    }
}

/// The text of one source.
#[derive(Debug)]
pub(super) struct SourceText<'a> {
    text: Cow<'a, str>,
    /// The calls of tools up to this answer. A tool can repeat their arguments, which proves nothing.
    calls: &'a [ToolCall],
    spelling: Spelling,
    edition: Edition,
}

/// Whether a value comes from one of these sources.
pub(super) fn come_from(value: &Json, sources: &[SourceText<'_>]) -> bool {
    let Some(source) = sources.first() else {
        return false;
    };
    let forms = forms(value, source.edition);
    let found = sources
        .iter()
        .filter(|source| any_occurs(&forms, &source.text, source.spelling));
    // If the agent had given the value to a tool before the first answer, then also before the others.
    let first = found.min_by_key(|source| source.calls.len());
    first.is_some_and(|first| !is_given(&forms, first.calls, first.spelling))
}

/// Whether a value occurs in the arguments of one of these calls.
fn is_given(forms: &[String], calls: &[ToolCall], spelling: Spelling) -> bool {
    let mut calls = calls.iter();
    calls.any(|call| any_occurs(forms, call.arguments.spelled(spelling), spelling))
}

fn any_occurs(forms: &[String], text: &str, spelling: Spelling) -> bool {
    forms.iter().any(|form| occurs(form, text, spelling))
}

/// The ways to write a value. Only a number has several, because a text such as `1.10` may be a version.
fn forms(value: &Json, edition: Edition) -> Vec<String> {
    let text = text_of(value);
    if !value.is_number() || edition == Edition::Before0_7 || text.contains(['e', 'E']) {
        return vec![text];
    }
    let (whole, fraction) = text.split_once('.').unwrap_or((text.as_str(), ""));
    let fraction = fraction.trim_end_matches('0');
    // In many countries, 12.500 is twelve thousand five hundred.
    let digits = whole.trim_start_matches('-');
    let may_be_thousands = digits.len() <= 3 && digits != "0";
    let longer = (fraction.len() + 1..=PLACES_MAX)
        .filter(|places| *places != 3 || !may_be_thousands)
        .map(|places| format!("{whole}.{fraction:0<places$}"));
    let shortest = match fraction {
        "" => whole.to_owned(),
        _ => format!("{whole}.{fraction}"),
    };
    std::iter::once(shortest).chain(longer).collect()
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct ToolCall {
    call: u64,
    tool: String,
    arguments: SearchText,
    /// Empty for an error, because errors can repeat texts of the agent.
    answer: SearchText,
}

impl Evidence {
    /// The evidence at the start of an attempt. `event` is the data of the event that started the flow.
    #[must_use]
    pub fn new(event: &str) -> Self {
        let event = serde_json::from_str(event).unwrap_or_else(|_| Json::String(event.to_owned()));
        Self {
            topic: None,
            user: None,
            event_text: SearchText::of(&event),
            event,
            calls: Vec::new(),
            edition: Edition::Current,
        }
    }

    /// The same texts, in which values are found as they were in that edition.
    pub(super) fn in_edition(&self, edition: Edition) -> Cow<'_, Self> {
        match self.edition == edition {
            true => Cow::Borrowed(self),
            false => Cow::Owned(Self {
                edition,
                ..self.clone()
            }),
        }
    }

    /// Sets the topic of the event.
    #[must_use]
    pub fn with_topic(self, topic: &str) -> Self {
        let topic = topic.parse().ok();
        Self { topic, ..self }
    }

    /// Sets the name of the event's user.
    #[must_use]
    pub fn with_user(self, user: Option<String>) -> Self {
        Self { user, ..self }
    }

    pub(super) fn user(&self) -> Option<&str> {
        self.user.as_deref()
    }

    /// Whether the flow began with an event on such a topic.
    pub(super) fn is_in_flow(&self, pattern: &Pattern) -> bool {
        self.topic
            .as_ref()
            .is_some_and(|topic| pattern.matches(topic))
    }

    /// Adds a call of a tool, with its result.
    pub fn add_call(&mut self, call: u64, tool: &str, arguments: &Json, result: &Json) {
        self.calls.push(ToolCall {
            call,
            tool: tool.to_owned(),
            arguments: SearchText::of(arguments),
            answer: result
                .get("ok")
                .map(SearchText::of_output)
                .unwrap_or_default(),
        });
    }

    /// The evidence before this call.
    #[must_use]
    pub fn before(&self, call: u64) -> Self {
        let earlier = self.calls.iter().filter(|earlier| earlier.call < call);
        Self {
            topic: self.topic.clone(),
            user: self.user.clone(),
            event: self.event.clone(),
            event_text: self.event_text.clone(),
            calls: earlier.cloned().collect(),
            edition: self.edition,
        }
    }

    /// The texts of the sources.
    pub(super) fn texts(
        &self,
        sources: &[EvidenceSource],
        spelling: Spelling,
    ) -> Vec<SourceText<'_>> {
        let mut texts = Vec::new();
        for source in sources {
            match source {
                EvidenceSource::Event(path) if path.is_empty() => texts.push(SourceText {
                    text: self.event_text.spelled(spelling).into(),
                    calls: &[],
                    spelling,
                    edition: self.edition,
                }),
                EvidenceSource::Event(path) => {
                    let mut names = path.iter();
                    let field =
                        names.try_fold(&self.event, |value, name| match (value, self.edition) {
                            (Json::Array(items), Edition::Current) => {
                                items.get(super::list_place(name)?)
                            }
                            _ => value.get(name),
                        });
                    texts.extend(field.map(|field| SourceText {
                        text: SearchText::of(field).spelled(spelling).to_owned().into(),
                        calls: &[],
                        spelling,
                        edition: self.edition,
                    }));
                }
                EvidenceSource::Tools(pattern) => {
                    let calls = (1..).zip(&self.calls);
                    let calls = calls.filter(|(_, call)| matches_text(pattern, &call.tool));
                    texts.extend(calls.map(|(count, call)| SourceText {
                        text: call.answer.spelled(spelling).into(),
                        calls: self.calls.get(..count).unwrap_or_default(),
                        spelling,
                        edition: self.edition,
                    }));
                }
            }
        }
        texts
    }

    /// The text in which each argument of a call occurs, in words, by the path of the argument. `None` if it
    /// occurs nowhere: the agent or its model has chosen it. Two arguments can have the same path, as in
    /// `{"a": {"b": 1}, "a.b": 2}`. Then both have to occur.
    #[must_use]
    pub fn origins(&self, arguments: &Json) -> BTreeMap<String, Option<String>> {
        let mut values = Vec::new();
        collect_values(arguments, String::new(), &mut values);
        let mut origins = BTreeMap::new();
        for (path, value) in values {
            let forms = forms(value, self.edition);
            let is_from_event = any_occurs(&forms, &self.event_text.normal, Spelling::Loose);
            let origin = match is_from_event {
                true => Some("the event that started the flow".to_owned()),
                false => self.place_of(value),
            };
            let known = origins.entry(path).or_insert_with(|| origin.clone());
            *known = known.take().filter(|_| origin.is_some());
        }
        origins
    }

    /// The answer of a tool from which a value comes, in words.
    pub(super) fn place_of(&self, value: &Json) -> Option<String> {
        let forms = forms(value, self.edition);
        let mut calls = (1..).zip(&self.calls);
        let (count, call) =
            calls.find(|(_, call)| any_occurs(&forms, &call.answer.normal, Spelling::Loose))?;
        let calls = self.calls.get(..count).unwrap_or_default();
        (!is_given(&forms, calls, Spelling::Loose))
            .then(|| format!("the answer of {} (call {})", call.tool, call.call))
    }
}

/// Adds the texts, numbers and other single values in `value`, with their paths.
fn collect_values<'a>(value: &'a Json, path: String, values: &mut Vec<(String, &'a Json)>) {
    let below = |name: &str| match path.as_str() {
        "" => name.to_owned(),
        path => format!("{path}.{name}"),
    };
    match value {
        _ if values.len() >= ORIGINS_MAX => {}
        Json::Array(items) => (0..).zip(items).for_each(|(index, item): (usize, _)| {
            collect_values(item, below(&index.to_string()), values)
        }),
        Json::Object(fields) => fields
            .iter()
            .for_each(|(name, field)| collect_values(field, below(name), values)),
        Json::Null => {}
        value => values.push((path, value)),
    }
}

/// Adds all texts in a value.
fn collect_text(value: &Json, text: &mut String) {
    match value {
        Json::Array(items) => items.iter().for_each(|item| collect_text(item, text)),
        Json::Object(fields) => fields.values().for_each(|field| collect_text(field, text)),
        leaf => {
            text.push_str(&text_of(leaf));
            text.push(BORDER);
        }
    }
}

const fn is_between_words(c: char) -> bool {
    c == BORDER || c.is_whitespace() || matches!(c, '"' | '\'' | '<' | '>' | '(' | ')')
}

/// The normal form of a word that is an address.
fn address(word: &str) -> Option<String> {
    let (scheme, rest) = word.split_once("://")?;
    let rest = rest.trim_end_matches(['.', ',', ';', ':', '!', '?']);
    let (authority, path) = rest.split_at(rest.find(['/', '?', '#']).unwrap_or(rest.len()));
    let path = path.split('#').next().unwrap_or_default();
    let path = if path.starts_with('?') {
        format!("/{path}")
    } else {
        path.to_owned()
    };
    request_url(&request_facts(
        "GET",
        Some(scheme),
        Some(authority),
        Some(&path),
    ))
}

const fn is_separator(c: char) -> bool {
    c == '-' || c.is_whitespace()
}

/// Whether a value is a code, such as an IBAN or a telephone number.
fn is_code(value: &str) -> bool {
    let chars: Vec<char> = value.chars().filter(|c| !is_separator(*c)).collect();
    let digits = chars.iter().filter(|c| c.is_ascii_digit()).count();
    (CODE_CHARS_MIN..=CODE_CHARS_MAX).contains(&chars.len())
        && digits * 2 > chars.len()
        && chars.iter().all(|c| c.is_ascii_alphanumeric())
}

/// The form that all spellings of one value share, for `from`, for `once` and for restrictions.
pub(super) fn identity(value: &str) -> String {
    let mut normal = normal(value);
    if is_code(value) {
        normal.retain(|c| !is_separator(c));
    }
    normal
}

/// True if two arguments are spellings of one value, such as `"10.50"` and `10.5`, or `A7` and `a7`.
#[must_use]
pub fn is_respelling(one: &Json, other: &Json) -> bool {
    let [one, other] = [one, other].map(|value| identity(&text_of(value)));
    // A double holds 15 digits exactly.
    let number = |text: &str| text.parse::<f64>().ok().filter(|_| text.len() <= 15);
    one == other || number(&one).is_some_and(|one| number(&other) == Some(one))
}

/// A text in lower case, with single spaces.
fn normal(text: &str) -> String {
    let mut normal = String::with_capacity(text.len());
    for c in text.trim().chars() {
        match c {
            c if !c.is_whitespace() => normal.extend(c.to_lowercase()),
            _ if normal.ends_with(' ') => {}
            _ => normal.push(' '),
        }
    }
    normal
}

/// Whether `value` occurs in `text` as whole words. The text has the form that belongs to the spelling. A value
/// without letters and digits occurs nowhere, because it could stand for something else, such as all files.
fn occurs(value: &str, text: &str, spelling: Spelling) -> bool {
    if !value.contains(char::is_alphanumeric) || value.contains(BORDER) {
        return false;
    }
    if spelling == Spelling::Loose && is_code(value) {
        let code = identity(value);
        let first = code.chars().next().unwrap_or_default();
        return text.match_indices(first).any(|(start, _)| {
            let (before, rest) = text.split_at(start);
            after_code(&code, rest).is_some_and(|after| is_whole(&code, before, after))
        });
    }
    let normal = match spelling {
        Spelling::Loose => Cow::Owned(normal(value)),
        Spelling::Exact => Cow::Borrowed(value),
    };
    let first_bytes = normal.chars().next().map_or(1, char::len_utf8);
    let mut from = 0;
    while let Some(found) = text.get(from..).and_then(|rest| rest.find(&*normal)) {
        let start = from + found;
        let (before, rest) = text.split_at(start);
        if is_whole(
            &normal,
            before,
            rest.get(normal.len()..).unwrap_or_default(),
        ) {
            return true;
        }
        from = start + first_bytes;
    }
    false
}

/// Whether a value between two texts is not a part of a longer word.
fn is_whole(value: &str, before: &str, after: &str) -> bool {
    let (mut before, mut after) = (before.chars().rev(), after.chars());
    let [first, last] = [value.chars().next(), value.chars().next_back()];
    let has_slash = value.contains('/');
    // Whether `edge` of the value and the characters beside it belong to one word.
    let continues = |edge: Option<char>, next: Option<char>, after: Option<char>| {
        let is_word = |c: Option<char>| c.is_some_and(char::is_alphanumeric);
        let is_digit = |c: Option<char>| c.is_some_and(|c| c.is_ascii_digit());
        let is_joiner = |c: char| {
            JOINERS.contains(&c)
                || (c == '/' && has_slash)
                || (c == ',' && is_digit(edge) && is_digit(after))
        };
        let joins = |c: Option<char>| c.is_some_and(is_joiner);
        match is_word(edge) {
            true => is_word(next) || (joins(next) && is_word(after)),
            false => joins(edge) && is_word(next),
        }
    };
    !continues(first, before.next(), before.next()) && !continues(last, after.next(), after.next())
}

/// The text after a code, if the code is at the beginning of `text`. Separators do not count.
fn after_code<'a>(code: &str, text: &'a str) -> Option<&'a str> {
    let mut rest = text.chars();
    let mut next = || rest.find(|c| !is_separator(*c));
    let is_equal = code.chars().all(|expected| next() == Some(expected));
    is_equal.then_some(rest.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_person_sees_where_each_argument_comes_from() {
        let mut evidence = Evidence::new("Pay 1200 to NO93 8601 1117 947");
        evidence.add_call(
            2,
            "files/read",
            &json!({}),
            &json!({ "ok": "for order 77" }),
        );
        let arguments = json!({ "iban": "NO9386011117947", "notes": ["77", "hello"] });
        let event = Some("the event that started the flow".to_owned());
        let answer = Some("the answer of files/read (call 2)".to_owned());
        let expected = [("iban", event), ("notes.0", answer), ("notes.1", None)];
        let expected = expected.map(|(path, origin)| (path.to_owned(), origin));
        assert_eq!(evidence.origins(&arguments), expected.into());
        for arguments in [
            json!({ "to": { "iban": "DE02" }, "to.iban": "1200" }),
            json!({ "to": { "iban": "1200" }, "to.iban": "DE02" }),
        ] {
            assert_eq!(
                evidence.origins(&arguments),
                [("to.iban".to_owned(), None)].into()
            );
        }
    }

    #[test]
    fn values_occur_as_whole_words() {
        for (value, text) in [
            ("Ada Lovelace", "please ask ada  lovelace\nabout it"),
            ("NO9386011117947", "to NO93 8601 1117 947."),
            ("NO93 8601-1117 947", "iban=no9386011117947"),
            ("a@example.com", "<a@example.com>"),
            ("1200", "pay 1200 NOK"),
            ("bank.com", "https://bank.com/pay."),
            ("Ada", "send it to Ada."),
            ("/data/a.txt", "delete /data/a.txt."),
            ("-5", "set it to -5"),
        ] {
            let text = normal(text);
            assert!(occurs(value, &text, Spelling::Loose), "{value} in {text}");
        }
        for (value, text) in [
            ("Ada", "Adana"),
            ("a@example.com", "aa@example.com"),
            ("20", "1200"),
            ("NO9386011117947", "NO93 8601 1117 9471"),
            ("12 34", "1234"),
            ("smith@x.com", "ask john.smith@x.com"),
            ("ann@bank.co", "ann@bank.co.uk"),
            ("ann2@ac-me.com", "ann2@acme.com"),
            ("05", "on 2026-05-01"),
            ("", "anything"),
            (".", "old.txt."),
            ("/", "delete /data/old.txt"),
            ("/data", "delete /data/old.txt"),
            ("@acme.com", "bob@acme.com"),
            ("-5", "rows 1-5"),
            ("200", "pay 1,200 NOK"),
            ("a\u{1}b", "a\u{1}b"),
            ("DE02120300000000202051", "to NO93 8601 1117 947"),
        ] {
            let text = normal(text);
            assert!(!occurs(value, &text, Spelling::Loose), "{value} in {text}");
        }
        for (value, is_exact) in [("a.b/C 1", true), ("a.b/c 1", false), ("a.b/C  1", false)] {
            assert_eq!(occurs(value, "(a.b/C 1)", Spelling::Exact), is_exact);
        }
    }

    #[test]
    fn an_amount_is_found_with_zeros_at_its_end() {
        let finds = |value: &Json, event: &str, edition| {
            let evidence = Evidence::new(event);
            let evidence = evidence.in_edition(edition);
            let texts = evidence.texts(&[EvidenceSource::Event(Vec::new())], Spelling::Loose);
            come_from(value, &texts)
        };
        for (value, event) in [
            (json!(12.5), "pay 12.50 NOK"),
            (json!(12), "pay $12.00."),
            (json!(12.0), "pay 12"),
            (json!(12), r#"{"amount":12.00}"#),
            (json!(12.5), r#"{"amount":"12.50"}"#),
            (json!(0.5), "take 0.500 kg"),
            (json!(1200), "pay 1200.000"),
            (json!(-3), "book -3.00"),
        ] {
            assert!(finds(&value, event, Edition::Current), "{value} in {event}");
            assert!(!finds(&value, event, Edition::Before0_7), "{value}");
        }
        for (value, event) in [
            (json!(12.5), "pay 12.55"),
            (json!(12.5), "pay 112.50"),
            (json!(12.5), "pay 12.500"),
            (json!(12), "pay 12.000"),
            (json!(12), "pay 12.05"),
            (json!(120), "pay 12.00"),
            (json!(200), "pay 1,200.00"),
            (json!(12.5), "pay 12.500,00"),
            (json!(1.1), "install 1.10.2 or v1.10"),
            (json!("1.1"), "install 1.10"),
        ] {
            assert!(
                !finds(&value, event, Edition::Current),
                "{value} in {event}"
            );
        }
        let mut echoed = Evidence::default();
        echoed.add_call(1, "s/echo", &json!(["12.50"]), &json!({ "ok": "12.5" }));
        let texts = echoed.texts(&[EvidenceSource::Tools("s/*".into())], Spelling::Loose);
        assert!(!come_from(&json!(12.5), &texts));
    }

    #[test]
    fn sources_are_separate() {
        let mut evidence = Evidence::new(r#"{"customer":{"name":"Ada"},"note":"ask Bob"}"#);
        evidence.add_call(
            2,
            "mail/read",
            &json!({ "from": "Zoe" }),
            &json!({ "ok": "Eve wants 5 apples" }),
        );
        let event = |path: &[&str]| {
            EvidenceSource::Event(path.iter().map(|name| (*name).to_owned()).collect())
        };
        let occurs = |evidence: &Evidence, source: EvidenceSource, value: &str| {
            let texts = evidence.texts(&[source], Spelling::Loose);
            come_from(&json!(value), &texts)
        };
        let has = |source: EvidenceSource, value: &str| occurs(&evidence, source, value);
        assert!(has(event(&[]), "Ada") && has(event(&[]), "Bob"));
        assert!(has(event(&["customer"]), "Ada") && !has(event(&["customer"]), "Bob"));
        assert!(!has(event(&["missing"]), "Ada") && !has(event(&[]), "Eve"));
        assert!(has(EvidenceSource::Tools("mail/*".into()), "Eve"));
        assert!(!has(EvidenceSource::Tools("contacts/*".into()), "Eve"));
        assert_eq!(
            evidence.place_of(&json!("Eve")).as_deref(),
            Some("the answer of mail/read (call 2)")
        );
        let mut repeated = Evidence::default();
        repeated.add_call(
            1,
            "files/write",
            &json!({ "text": "Eve" }),
            &json!({ "error": "full" }),
        );
        repeated.add_call(2, "files/read", &json!({}), &json!({ "ok": "Eve, Ada" }));
        repeated.add_call(
            3,
            "files/write",
            &json!({ "text": "Ada" }),
            &json!({ "ok": "" }),
        );
        let files = || EvidenceSource::Tools("files/*".into());
        assert!(occurs(&repeated, files(), "Ada") && !occurs(&repeated, files(), "Eve"));
        assert!(occurs(&Evidence::new("Pay Ada"), event(&[]), "Ada"));
        assert!(!has(event(&[]), "Ada ask"), "two fields are two texts");
    }
}
