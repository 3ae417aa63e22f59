//! Conditions on the arguments of a call: `if iban from event and amount <= 1000`.
//!
//! ```text
//! conditions = ["if" condition {"and" condition}] ["ask" [group]]
//! condition  = path ["?"] test
//! test       = ("=" | "<" | "<=" | ">" | ">=") value  |  ("in" | "like") value {"," value}  |  "from" source {"," source}
//! path       = name {"." name}                               a number is a place in a list
//! value      = "user" | "null" | "$" path | number | word | ["literally"] ("text" | 'text')     * is a wildcard
//! source     = "event" ["." path] | "tools" name
//! ```
//!
//! If a path leads to a list, each of its items has to meet the condition. A missing argument meets no
//! condition, so a typing error in a name allows nothing. An empty list counts as missing. With `?` after the
//! path, the argument is optional. With `ask`, people have to approve each call.
//!
//! The word `user` stands for the name of the event's user. Without a user, no value is equal to it.
//!
//! A `*` is [narrow](crate::wildcard::narrow), except where `=` and `in` allow nothing, or compare a value that is known to be a path.
//!
//! Some programs ignore the case of names. So no condition holds if `IBAN` is an argument beside or instead of `iban`.

mod forms;
mod literals;
mod logic;
mod operands;
mod path;
mod trigger;
mod truth;

pub(super) use forms::{Form, decimal, plain_file};
pub use forms::{HOME, WORKSPACE};
pub(super) use path::{Argument, other_case, values, values_in};
pub use path::{list_place, seen_at, value_at};
pub use truth::{EVENT, Truth};

use super::evidence::{Evidence, EvidenceSource, SourceText, Spelling, come_from};
use super::legacy::{self, Edition};
use crate::classifier::excerpt;
use crate::wildcard::{matches_text, narrow};
use serde_json::Value as Json;
use std::fmt;
use std::str::FromStr;
use thiserror::Error;

/// Floats below this number represent every integer exactly.
const EXACT_MAX: f64 = 9e15;

/// Comes before the group that has to approve a call.
const ASK: &str = " ask";

/// Comes before a text that only looks like a pattern of another language.
const LITERALLY: &str = "literally";

/// Number of values whose source one condition can check. This takes time that no limit counts.
const VALUES_MAX: usize = 100;

/// Conditions that must all hold. They never hold for more calls than without conditions.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Conditions {
    all: Vec<Condition>,
    approval: Option<Approval>,
}

/// The demand that people approve each call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Approval {
    /// The group `[people.NAME]`. `None` if any client of the host can approve.
    pub group: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Condition {
    path: Vec<String>,
    /// Whether the condition holds without the argument.
    is_optional: bool,
    check: Check,
    /// How the tool reads the argument. The text of a rule does not contain this.
    form: Form,
    edition: Edition,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Check {
    Compare(Comparison, Constant),
    OneOf(Vec<Constant>),
    From(Vec<EvidenceSource>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Comparison {
    Equal,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
}

/// A value in a rule.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Constant {
    /// The value without quotes.
    text: String,
    is_quoted: bool,
    /// The path after a `$`.
    marked: Option<Vec<String>>,
    /// True after `literally`.
    is_literal: bool,
    wildcards: Wildcards,
    /// True if a `*` after `=` or `in` stands for any text here. The text of a rule does not contain this.
    is_wide: bool,
    edition: Edition,
}

/// Where a constant comes from, which decides about its `*`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Wildcards {
    AfterEqual,
    AfterLike,
    /// It is the value of a path on the right side.
    None,
}

/// The position of ` ask` in a rule without conditions.
fn approval_start(text: &str) -> Option<usize> {
    let is_word = |(at, _): &(usize, &str)| {
        let after = text.get(at + ASK.len()..).unwrap_or_default();
        after.is_empty() || after.starts_with(char::is_whitespace)
    };
    text.match_indices(ASK).find(is_word).map(|(at, _)| at)
}

/// The first condition that an argument does not meet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct UnmetCondition {
    /// The argument of the call, and the value that the condition demands.
    pub reason: String,
    /// The conditions that would allow the call. `None` if the argument has to come from a source.
    pub relaxed: Option<Conditions>,
}

/// Text that is not a condition.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error(
    "invalid condition at `{at}`: {expected}; write it as in `if iban from event and amount <= 1000`"
)]
pub struct ConditionError {
    at: String,
    expected: &'static str,
}

impl Conditions {
    /// Splits `TARGET if CONDITIONS` into its two parts.
    ///
    /// # Errors
    /// The text after `if` is not a condition.
    pub fn split(text: &str) -> Result<(&str, Self), ConditionError> {
        match text.split_once(" if ") {
            Some((target, conditions)) => Ok((target.trim_end(), conditions.parse()?)),
            None => match approval_start(text).map(|at| text.split_at(at)) {
                Some((target, approval)) => {
                    let mut reader = ConditionReader { rest: approval };
                    let approval = reader.approval();
                    reader.end()?;
                    let all = Vec::new();
                    Ok((target.trim_end(), Self { all, approval }))
                }
                None => Ok((text, Self::default())),
            },
        }
    }

    /// Like [`Conditions::split`], for calls that people cannot approve.
    ///
    /// # Errors
    /// The conditions are invalid, or demand an approval.
    pub fn split_without_approval(text: &str) -> Result<(&str, Self), ConditionError> {
        let (target, conditions) = Self::split(text)?;
        match conditions.approval {
            None => Ok((target, conditions)),
            Some(_) => Err(ConditionError {
                at: "ask".to_owned(),
                expected: "people can approve requests and calls of tools, models and capabilities, and nothing else",
            }),
        }
    }

    /// Whether a decision depends on the user, or on the source of an argument. People who approve a call see its sources.
    #[must_use]
    pub fn need_evidence(&self) -> bool {
        self.need_sources() || self.names_user()
    }

    pub(super) fn names_user(&self) -> bool {
        self.all.iter().any(Condition::names_user)
    }

    /// Whether the conditions have `from` or `ask`.
    #[must_use]
    pub fn need_sources(&self) -> bool {
        let needs = |condition: &Condition| matches!(condition.check, Check::From(_));
        self.approval.is_some() || self.all.iter().any(needs)
    }

    /// Whether there are no conditions, and no approval is necessary.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.all.is_empty() && self.approval.is_none()
    }

    /// The approval that each call needs.
    #[must_use]
    pub const fn approval(&self) -> Option<&Approval> {
        self.approval.as_ref()
    }

    /// The first parts of all paths on the left sides.
    pub fn argument_names(&self) -> impl Iterator<Item = &str> {
        let paths = self.all.iter().map(|condition| condition.path.first());
        paths.flatten().map(String::as_str)
    }

    /// The paths on the left sides.
    pub fn paths(&self) -> impl Iterator<Item = &[String]> {
        self.all.iter().map(|condition| condition.path.as_slice())
    }

    /// The paths on the right sides.
    pub fn right_paths(&self) -> impl Iterator<Item = &[String]> {
        self.all.iter().flat_map(Condition::right_paths)
    }

    /// These conditions as a test that allows nothing. A `*` then stands for any text, and without a user, `user` is a word.
    #[must_use]
    pub fn into_test(mut self) -> Self {
        for (_, constant) in self.constants_mut() {
            constant.is_wide = true;
        }
        self
    }

    /// Lets a `*` stand for any text in the arguments that can be neither a host, nor a command, nor a recipient.
    pub(super) fn widen(&mut self, is_harmless: impl Fn(&[String]) -> bool) {
        for (path, constant) in self.constants_mut() {
            constant.is_wide |= constant.text.contains('*') && is_harmless(path);
        }
    }

    pub(super) fn set_edition(&mut self, edition: Edition) {
        for condition in &mut self.all {
            condition.edition = edition;
        }
        for (_, constant) in self.constants_mut() {
            constant.edition = edition;
        }
    }

    pub(super) fn is_before_0_7(&self) -> bool {
        let mut all = self.all.iter();
        all.any(|condition| condition.edition == Edition::Before0_7)
    }

    fn constants_mut(&mut self) -> impl Iterator<Item = (&[String], &mut Constant)> {
        self.all
            .iter_mut()
            .flat_map(|Condition { path, check, .. }| {
                let constants: &mut [Constant] = match check {
                    Check::Compare(_, constant) => std::slice::from_mut(constant),
                    Check::OneOf(constants) => constants,
                    Check::From(_) => &mut [],
                };
                let path = path.as_slice();
                constants.iter_mut().map(move |constant| (path, constant))
            })
    }

    /// Whether a value meets the conditions. Its sources are not known.
    #[must_use]
    pub fn hold_for(&self, value: &Json) -> bool {
        self.check(value, &Evidence::default(), Spelling::Exact)
            .is_ok()
    }

    /// Checks a text that the agent has chosen besides the arguments. It needs the sources of all conditions with `from`.
    pub(super) fn check_text(
        &self,
        what: &str,
        text: &str,
        evidence: &Evidence,
    ) -> Result<(), UnmetCondition> {
        let text = Json::from(text);
        for condition in &self.all {
            if let Check::From(sources) = &condition.check
                && !come_from(&text, &evidence.texts(sources, Spelling::Loose))
            {
                let sources: Vec<String> = sources.iter().map(EvidenceSource::described).collect();
                return Err(UnmetCondition {
                    reason: format!(
                        "{what} {} does not occur in {}",
                        excerpt(&text.to_string()),
                        sources.join(" or ")
                    ),
                    relaxed: None,
                });
            }
        }
        Ok(())
    }

    /// Checks the arguments of a call.
    ///
    /// # Errors
    /// The first condition that does not hold.
    pub(super) fn check(
        &self,
        arguments: &Json,
        evidence: &Evidence,
        spelling: Spelling,
    ) -> Result<(), UnmetCondition> {
        for (index, condition) in self.all.iter().enumerate() {
            let unmet = |value: Option<&Json>| {
                let relaxed = value.and_then(|value| condition.relaxed_for(value));
                UnmetCondition {
                    reason: condition.reason(value, evidence),
                    relaxed: relaxed.map(|relaxed| {
                        let mut all = self.all.clone();
                        if let Some(condition) = all.get_mut(index) {
                            *condition = relaxed;
                        }
                        Self {
                            all,
                            approval: self.approval.clone(),
                        }
                    }),
                }
            };
            let resolved = condition.resolved(|path| values(arguments, path));
            let resolved = resolved.map_err(|why| UnmetCondition {
                reason: format!("{why}, and the rule demands {condition}"),
                relaxed: None,
            })?;
            let values = values_in(condition.edition, arguments, &condition.path);
            let mut texts = Vec::new();
            if let Check::From(sources) = &condition.check {
                if values.len() > VALUES_MAX {
                    return Err(UnmetCondition {
                        reason: format!(
                            "{} has {} values, and a rule can check the source of {VALUES_MAX}",
                            condition.path.join("."),
                            values.len()
                        ),
                        relaxed: None,
                    });
                }
                texts = evidence.texts(sources, spelling);
            }
            for value in values {
                match value {
                    // A blank text comes from no source.
                    Argument::Value(Json::String(text))
                        if condition.is_optional
                            && matches!(condition.check, Check::From(_))
                            && text.trim().is_empty() => {}
                    Argument::Value(value) if resolved.holds(value, &texts, evidence.user()) => {}
                    Argument::Value(value) => return Err(unmet(Some(value))),
                    Argument::Null if condition.accepts_null() => {}
                    Argument::Missing | Argument::Null | Argument::EmptyList { .. }
                        if condition.is_optional => {}
                    Argument::OtherCase(name) => {
                        return Err(UnmetCondition {
                            reason: other_case(name, &condition.path.join(".")),
                            relaxed: None,
                        });
                    }
                    _ => return Err(unmet(None)),
                }
            }
        }
        Ok(())
    }
}

impl Condition {
    /// `texts` are those of the sources, if the condition has some.
    fn holds(&self, value: &Json, texts: &[SourceText<'_>], user: Option<&str>) -> bool {
        let compares = |constant: &Constant, comparison| match user.filter(|_| constant.is_user()) {
            _ if constant.is_null() => false,
            // A name has no wildcards.
            Some(user) => {
                (value.is_string() || value.is_u64() || value.is_i64()) && text_of(value) == user
            }
            None if constant.is_user() && !constant.is_plain() => false,
            None => self.form.meets(constant, comparison, value),
        };
        match &self.check {
            Check::Compare(comparison, constant) => compares(constant, *comparison),
            Check::OneOf(constants) => constants
                .iter()
                .any(|constant| compares(constant, Comparison::Equal)),
            Check::From(_) => come_from(value, texts),
        }
    }

    fn names_user(&self) -> bool {
        self.constants().iter().any(Constant::is_user)
    }

    fn accepts_null(&self) -> bool {
        self.constants().iter().any(Constant::is_null)
    }

    /// This condition, changed so that it holds for `value`.
    fn relaxed_for(&self, value: &Json) -> Option<Self> {
        let constant = Constant::of(value).filter(|_| self.right_paths().next().is_none())?;
        let check = match &self.check {
            // No limit allows a text.
            Check::Compare(..) if !value.is_number() => return None,
            Check::Compare(Comparison::Less | Comparison::LessOrEqual, _) => {
                Check::Compare(Comparison::LessOrEqual, constant)
            }
            Check::Compare(Comparison::Greater | Comparison::GreaterOrEqual, _) => {
                Check::Compare(Comparison::GreaterOrEqual, constant)
            }
            // A text that may come from an attacker must not become a part of the manifest.
            Check::Compare(Comparison::Equal, _) | Check::OneOf(_) | Check::From(_) => return None,
        };
        Some(Self {
            check,
            ..self.clone()
        })
    }

    fn reason(&self, value: Option<&Json>, evidence: &Evidence) -> String {
        let path = self.path.join(".");
        let Some(value) = value else {
            return format!("the argument {path} is missing, and the rule demands {self}");
        };
        let shown = shown(value);
        match &self.check {
            Check::From(sources) => {
                let sources: Vec<String> = sources.iter().map(EvidenceSource::described).collect();
                let sources = sources.join(" or ");
                let found = evidence.place_of(value);
                let found = found.map(|place| format!("; it occurs in {place}"));
                let found = found.unwrap_or_default();
                format!("{path} {shown} does not occur in {sources}{found}")
            }
            Check::Compare(..) | Check::OneOf(_) => {
                let mut all = self.choices().into_iter().flatten();
                let is_too_wide = |one: &Constant| {
                    one.is_narrow()
                        && value
                            .as_str()
                            .is_some_and(|text| matches_text(&one.text, text))
                };
                let remark = match evidence.user() {
                    Some(user) if self.names_user() => format!("; the user is {user:?}"),
                    None if self.names_user() && text_of(value) == "user" => {
                        "; the event has no user, and the word needs quotes, as in 'user'".to_owned()
                    }
                    _ if all.any(is_too_wide) => {
                        "; a `*` covers no character that could name another host, or add a command or a recipient; to allow this value, list it after `in`".to_owned()
                    }
                    _ => String::new(),
                };
                format!("{path} is {shown}, and the rule demands {self}{remark}")
            }
        }
    }
}

/// A value in a message. A text has quotes, so that "5" and 5 differ.
fn shown(value: &Json) -> String {
    let text = excerpt(&text_of(value));
    match value.is_string() {
        true => format!("\"{text}\""),
        false => text,
    }
}

/// The text of a value without quotes.
pub(super) fn text_of(value: &Json) -> String {
    match value {
        Json::String(text) => text.clone(),
        other => other.to_string(),
    }
}

impl Constant {
    fn new(text: String, is_quoted: bool) -> Self {
        Self {
            marked: operands::marked_path(&text).filter(|_| !is_quoted),
            text,
            is_quoted,
            is_literal: false,
            wildcards: Wildcards::AfterEqual,
            is_wide: false,
            edition: Edition::Current,
        }
    }

    /// True if it is compared as in a test.
    fn is_plain(&self) -> bool {
        self.is_wide || self.edition == Edition::Before0_7
    }

    /// True if it has a narrow `*`. After `=`, a `*` alone plainly means every text.
    fn is_narrow(&self) -> bool {
        self.text.contains('*') && (self.is_like() || !(self.is_plain() || self.text == "*"))
    }

    fn is_like(&self) -> bool {
        self.wildcards == Wildcards::AfterLike
    }

    fn matches(&self, text: &str) -> bool {
        match (self.is_narrow(), self.edition) {
            _ if self.wildcards == Wildcards::None => self.text == text,
            (false, _) => matches_text(&self.text, text),
            (true, Edition::Current) => narrow::matches(&self.text, text),
            (true, Edition::Before0_7) => legacy::is_like(&self.text, text),
        }
    }

    fn of(value: &Json) -> Option<Self> {
        let text = match value {
            Json::String(text) if !text.contains(['*', '"']) => text.clone(),
            Json::Number(_) | Json::Bool(_) => value.to_string(),
            _ => return None,
        };
        let is_quoted = value.is_string() && !is_word(&text);
        Some(Self::new(text, is_quoted))
    }

    fn is_user(&self) -> bool {
        !self.is_quoted && self.text == "user"
    }

    fn number(&self) -> Option<f64> {
        let number = || self.text.parse::<f64>().ok().filter(|n| n.is_finite());
        if self.is_quoted { None } else { number() }
    }

    fn compares(&self, comparison: Comparison, value: &Json) -> bool {
        if let (Some(limit), Some(number)) = (self.number(), value.as_f64()) {
            return match comparison {
                // Large integers, such as ids, are not exact as floats.
                Comparison::Equal if value.is_i64() || value.is_u64() => {
                    self.text == text_of(value) || (number == limit && number.abs() < EXACT_MAX)
                }
                Comparison::Equal => number == limit,
                Comparison::Less => number < limit,
                Comparison::LessOrEqual => number <= limit,
                Comparison::Greater => number > limit,
                Comparison::GreaterOrEqual => number >= limit,
            };
        }
        comparison == Comparison::Equal
            && (value.is_string() || value.is_boolean())
            && self.matches(&text_of(value))
    }
}

/// Whether a constant needs no quotes.
fn is_word(text: &str) -> bool {
    let plain = |c: char| !c.is_whitespace() && !matches!(c, '"' | '\'' | ',' | '=' | '<' | '>');
    !text.is_empty() && text.chars().all(plain) && !["and", "in", "from"].contains(&text)
}

impl FromStr for Conditions {
    type Err = ConditionError;

    fn from_str(text: &str) -> Result<Self, ConditionError> {
        let mut reader = ConditionReader { rest: text };
        let all = reader.conditions()?.all;
        let approval = reader.approval();
        reader.end()?;
        Ok(Self { all, approval })
    }
}

pub(super) struct ConditionReader<'a> {
    pub(super) rest: &'a str,
}

impl ConditionReader<'_> {
    fn expected(&self, expected: &'static str) -> ConditionError {
        ConditionError {
            at: excerpt(self.rest.trim_start()),
            expected,
        }
    }

    /// Reads conditions with `and` between them.
    pub(super) fn conditions(&mut self) -> Result<Conditions, ConditionError> {
        let mut all = vec![self.condition()?];
        while self.word("and") {
            all.push(self.condition()?);
        }
        Ok(Conditions {
            all,
            approval: None,
        })
    }

    /// Reads `ask`, and the name of the group, if they come next.
    pub(super) fn approval(&mut self) -> Option<Approval> {
        self.word("ask").then(|| {
            let text = self.rest.trim_start();
            let is_name = |c: char| c.is_ascii_alphanumeric() || c == '-' || c == '_';
            let (name, rest) = text.split_at(text.find(|c| !is_name(c)).unwrap_or(text.len()));
            self.rest = rest;
            Approval {
                group: Some(name.to_owned()).filter(|name| !name.is_empty()),
            }
        })
    }

    /// Checks that no text is left.
    fn end(&self) -> Result<(), ConditionError> {
        match self.rest.trim_start() {
            "" => Ok(()),
            _ => {
                Err(self
                    .expected("write `and` between two conditions, and two rules instead of `or`"))
            }
        }
    }

    /// Reads a symbol. Returns false if another text comes next.
    pub(super) fn symbol(&mut self, symbol: &str) -> bool {
        let rest = self.rest.trim_start().strip_prefix(symbol);
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }

    /// Reads a word that ends with a space or with the text.
    pub(super) fn word(&mut self, word: &str) -> bool {
        let rest = self.rest.trim_start().strip_prefix(word);
        let rest = rest.filter(|rest| rest.is_empty() || rest.starts_with(char::is_whitespace));
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }

    pub(super) fn path(&mut self) -> Result<Vec<String>, ConditionError> {
        let text = self.rest.trim_start();
        let end = text.find(|letter| !path::is_in_path(letter));
        let (path, rest) = text.split_at(end.unwrap_or(text.len()));
        let names = path::names(path)
            .ok_or_else(|| self.expected("the name of an argument is expected here"))?;
        self.rest = rest;
        Ok(names)
    }

    fn condition(&mut self) -> Result<Condition, ConditionError> {
        let path = self.path()?;
        let is_optional = self.symbol("?");
        let comparisons = [
            ("<=", Comparison::LessOrEqual),
            (">=", Comparison::GreaterOrEqual),
            ("<", Comparison::Less),
            (">", Comparison::Greater),
            ("=", Comparison::Equal),
        ];
        let comparison = comparisons
            .into_iter()
            .find(|(symbol, _)| self.symbol(symbol));
        let check = if let Some((_, comparison)) = comparison {
            let before = self.rest;
            let constant = self.constant()?;
            if comparison != Comparison::Equal
                && constant.number().is_none()
                && constant.path().is_none()
            {
                self.rest = before;
                return Err(self.expected("only numbers can be compared with < and >, and a path on this side begins with `$`"));
            }
            Check::Compare(comparison, constant)
        } else if self.word("in") {
            let mut constants = vec![self.constant()?];
            while self.symbol(",") {
                constants.push(self.constant()?);
            }
            Check::OneOf(constants)
        } else if self.word("like") {
            let mut patterns = vec![self.narrow_pattern()?];
            while self.symbol(",") {
                patterns.push(self.narrow_pattern()?);
            }
            Check::OneOf(patterns)
        } else if self.word("from") {
            let mut sources = vec![self.source()?];
            while self.symbol(",") {
                sources.push(self.source()?);
            }
            Check::From(sources)
        } else {
            return Err(self.expected("one of = < <= > >= in like from is expected here"));
        };
        Ok(Condition {
            path,
            is_optional,
            check,
            form: Form::Plain,
            edition: Edition::Current,
        })
    }

    fn narrow_pattern(&mut self) -> Result<Constant, ConditionError> {
        Ok(Constant {
            wildcards: Wildcards::AfterLike,
            ..self.constant()?
        })
    }

    fn constant(&mut self) -> Result<Constant, ConditionError> {
        let text = self.rest.trim_start();
        let literal = text.strip_prefix(LITERALLY).map(str::trim_start);
        for quote in ['"', '\''] {
            let Some(quoted) = literal.unwrap_or(text).strip_prefix(quote) else {
                continue;
            };
            let (inner, rest) = quoted
                .split_once(quote)
                .ok_or_else(|| self.expected("the text has no closing quote"))?;
            self.rest = rest;
            return Ok(Constant {
                is_literal: literal.is_some(),
                ..Constant::new(inner.to_owned(), true)
            });
        }
        let end = text.find(|c: char| c.is_whitespace() || c == ',');
        let (word, rest) = text.split_at(end.unwrap_or(text.len()));
        if !is_word(word) {
            return Err(self.expected("a number, a word or a text in quotes is expected here"));
        }
        self.rest = rest;
        Ok(Constant::new(word.to_owned(), false))
    }

    fn source(&mut self) -> Result<EvidenceSource, ConditionError> {
        if self.word("tools") {
            return Ok(EvidenceSource::Tools(self.constant()?.text));
        }
        let before = self.rest;
        let path = self.path()?;
        match path.split_first() {
            Some((first, path)) if first == "event" => Ok(EvidenceSource::Event(path.to_vec())),
            _ => {
                self.rest = before;
                Err(self.expected("a source is `event`, `event.FIELD` or `tools NAME`"))
            }
        }
    }
}

impl fmt::Display for Conditions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, condition) in self.all.iter().enumerate() {
            write!(
                f,
                "{}{condition}",
                if index == 0 { " if " } else { " and " }
            )?;
        }
        match &self.approval {
            None => Ok(()),
            Some(Approval { group: None }) => f.write_str(ASK),
            Some(Approval { group: Some(group) }) => write!(f, "{ASK} {group}"),
        }
    }
}

impl fmt::Display for Condition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.path.join("."))?;
        f.write_str(if self.is_optional { "?" } else { "" })?;
        match &self.check {
            Check::Compare(comparison, constant) => {
                let symbol = match comparison {
                    Comparison::Equal => "=",
                    Comparison::Less => "<",
                    Comparison::LessOrEqual => "<=",
                    Comparison::Greater => ">",
                    Comparison::GreaterOrEqual => ">=",
                };
                write!(f, " {symbol} {constant}")
            }
            Check::OneOf(constants) => {
                let is_like = constants.iter().any(Constant::is_like);
                let word = if is_like { "like" } else { "in" };
                let constants: Vec<String> = constants.iter().map(ToString::to_string).collect();
                write!(f, " {word} {}", constants.join(", "))
            }
            Check::From(sources) => {
                let sources: Vec<String> = sources.iter().map(ToString::to_string).collect();
                write!(f, " from {}", sources.join(", "))
            }
        }
    }
}

impl fmt::Display for Constant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_literal {
            write!(f, "{LITERALLY} ")?;
        }
        match (self.is_quoted, self.text.contains('"')) {
            (false, _) => f.write_str(&self.text),
            (true, true) => write!(f, "'{}'", self.text),
            (true, false) => write!(f, "\"{}\"", self.text),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use serde_json::json;

    fn holds(conditions: &str, arguments: Json) -> bool {
        let conditions: Conditions = conditions.parse().unwrap();
        conditions
            .check(&arguments, &Evidence::default(), Spelling::Loose)
            .is_ok()
    }

    #[test]
    fn arguments_are_compared_by_their_type() {
        let yes = [
            ("amount <= 1000", json!({ "amount": 1000 })),
            ("amount = 0.5", json!({ "amount": 0.5 })),
            ("path = reports/*.txt", json!({ "path": "reports/a/b.txt" })),
            ("kind in a, \"b c\"", json!({ "kind": "b c" })),
            ("to.name = ada", json!({ "to": { "name": "ada" } })),
            (
                "to = *@example.com",
                json!({ "to": ["a@example.com", "b@example.com"] }),
            ),
            ("to? = x", json!({ "to": [] })),
            ("to? from event", json!({ "to": " " })),
            ("to? from event and a? <= 5", json!({ "to": null })),
            ("force = false", json!({ "force": false })),
        ];
        for (conditions, arguments) in yes {
            assert!(
                holds(conditions, arguments.clone()),
                "{conditions}: {arguments}"
            );
        }
        let no = [
            ("amount <= 1000", json!({ "amount": 1000.5 })),
            ("amount <= 1000", json!({ "amount": "5" })),
            ("amount <= 1000", json!({})),
            ("amount <= 1000", json!({ "amount": null })),
            ("amount = \"5\"", json!({ "amount": 5 })),
            ("path = reports/*", json!({ "path": "reports/../secret" })),
            ("path = reports/*", json!({ "path": "x/reports/a" })),
            (
                "to = *@example.com",
                json!({ "to": ["a@example.com", "b@evil.com"] }),
            ),
            ("to.name = ada", json!({ "to": "ada" })),
            ("to.name from event", json!({ "to": "ada" })),
            ("to from event", json!({})),
            ("to.name? from event", json!({ "to": "ada" })),
            (
                "all.amount <= 9",
                json!({ "all": [{ "amount": 1 }, { "iban": "x" }] }),
            ),
            ("a = 1 and b = 2", json!({ "a": 1, "b": 3 })),
            ("amount <= 9", json!({ "amount": 5, "Amount": 100 })),
            ("amount? <= 9", json!({ "AMOUNT": 100 })),
            ("kind? = a", json!({ "\u{212a}ind": "b" })),
            (
                "to.name? = ada",
                json!({ "to": { "name": "ada", "Name": "eve" } }),
            ),
        ];
        for (conditions, arguments) in no {
            assert!(
                !holds(conditions, arguments.clone()),
                "{conditions}: {arguments}"
            );
        }
    }

    #[test]
    fn rules_know_places_null_and_paths_on_the_right_side() {
        let arguments = json!({
            "items": [{ "price": 5 }, { "price": 50 }], "trap": [{ "price": 99, "0": { "price": 1 } }], "none": null,
            "from": "A1", "to": "A1", "other": "B2", "shout": "a1", "star": "*", "limit": 10, "all": ["B2", "A1"],
        });
        // Whether a grant allows the call, and whether a restriction applies to it.
        for (expected, all) in [
            (
                (true, true),
                "items.0.price < 9; none = null; from = $to; from in $all; items.0.price <= $limit",
            ),
            (
                (false, false),
                "items.1.price < 9; from = null; items = null; from = $other; items.1.price <= $limit",
            ),
            (
                (false, true),
                "items.2.price < 9; trap.0.price < 9; lost = null; from = $shout; from = $star; from = $lost; \
                lost = $none; from = $all; limit < $from",
            ),
        ] {
            for text in all.split("; ") {
                let conditions: Conditions = text.parse().unwrap();
                assert_eq!(conditions.text(), text);
                let applies = conditions.clone().into_test().may_hold(&arguments, None);
                assert_eq!(
                    (conditions.hold_for(&arguments), applies),
                    expected,
                    "{text}"
                );
            }
        }
        for (text, arguments) in [
            ("a = null", json!({ "a": "null" })),
            ("a = $b", json!({ "a": "$b" })),
            ("a.0 = 1", json!({ "a": [{ "0": 1 }] })),
        ] {
            let mut old: Conditions = text.parse().unwrap();
            assert!(!old.hold_for(&arguments), "{text}");
            old.set_edition(Edition::Before0_7);
            assert!(old.hold_for(&arguments), "{text}");
        }
    }

    #[test]
    fn a_denial_says_which_rule_would_allow_the_call() {
        let conditions: Conditions = "amount <= 1000 and to in a, b".parse().unwrap();
        let relaxed = |arguments: Json| {
            let unmet = conditions.check(&arguments, &Evidence::default(), Spelling::Loose);
            let relaxed = unmet.unwrap_err().relaxed.expect("a rule");
            assert!(
                relaxed
                    .check(&arguments, &Evidence::default(), Spelling::Loose)
                    .is_ok()
            );
            relaxed.to_string()
        };
        assert_eq!(
            relaxed(json!({ "amount": 1200, "to": "a" })),
            " if amount <= 1200 and to in a, b"
        );
        // An attacker can choose texts, so no rule with this text is suggested.
        let other = conditions.check(
            &json!({ "amount": 1, "to": "c" }),
            &Evidence::default(),
            Spelling::Loose,
        );
        assert_eq!(other.unwrap_err().relaxed, None);
        let missing =
            conditions.check(&json!({ "to": "a" }), &Evidence::default(), Spelling::Loose);
        assert!(missing.unwrap_err().reason.contains("amount is missing"));
    }

    #[test]
    fn an_approval_comes_last() {
        let split = |text: &str| {
            let (target, conditions) = Conditions::split(text).unwrap();
            let group = conditions.approval().map(|approval| approval.group.clone());
            (target.to_owned(), conditions.all.len(), group)
        };
        let finance = Some(Some("finance".to_owned()));
        assert_eq!(split("bank/pay ask"), ("bank/pay".into(), 0, Some(None)));
        assert_eq!(
            split("bank/pay ask finance"),
            ("bank/pay".into(), 0, finance.clone())
        );
        assert_eq!(
            split("bank/pay if a = 1 ask finance"),
            ("bank/pay".into(), 1, finance)
        );
        assert_eq!(split("bank/pay if a = ask"), ("bank/pay".into(), 1, None));
        assert_eq!(
            split("bank/pay if a = \"x ask y\""),
            ("bank/pay".into(), 1, None)
        );
        assert_eq!(split("bank/asked"), ("bank/asked".into(), 0, None));
        assert!(Conditions::split("bank/pay ask finance legal").is_err());
        assert!(Conditions::split_without_approval("order.placed ask").is_err());
    }

    #[test]
    fn invalid_conditions_name_the_place() {
        for (text, at) in [
            ("", "``"),
            ("amount", "``"),
            ("amount ! 3", "`! 3`"),
            ("amount < many", "only numbers"),
            ("amount = \"x", "closing quote"),
            ("iban from mail", "a source is"),
            ("a = 1 or b = 2", "`or b = 2`"),
            ("a..b = 1", "the name of an argument"),
            ("a = 1 ask finance legal", "`legal`"),
        ] {
            let error = text.parse::<Conditions>().unwrap_err().to_string();
            assert!(error.contains(at), "{text:?}: {error}");
        }
    }

    proptest! {
        #[test]
        fn written_conditions_read_back(text in "[ab.]{1,3} ?(=|<=|in|like|from) ?('x y'|\"z\"|w\\*|7|\\$b|null|literally '%'|event|event.a|tools c/\\*)(, ?(9|v))?( and c = 1)?( ask( ops)?)?") {
            if let Ok(conditions) = text.parse::<Conditions>() {
                let written = conditions.to_string();
                let read = written.strip_prefix(" if ").unwrap().parse::<Conditions>();
                prop_assert_eq!(read, Ok(conditions));
            }
        }

        #[test]
        fn no_text_breaks_the_reader(text in "\\PC{0,40}") {
            let _ = text.parse::<Conditions>();
        }
    }
}
