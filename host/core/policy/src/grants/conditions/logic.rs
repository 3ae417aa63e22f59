//! Reasoning about conditions without a call. An answer of true is always right, and false can also mean that there is no proof.

use super::{Check, Comparison, Condition, Conditions, Constant};
use crate::grants::evidence::EvidenceSource;
use crate::wildcard::{narrow, overlap};
use serde_json::Value as Json;

impl Conditions {
    /// The conditions on the arguments, without the approval.
    pub(in crate::grants) fn on_arguments(&self) -> Self {
        Self {
            all: self.all.clone(),
            approval: None,
        }
    }

    /// The conditions on the arguments as a rule writes them after `if`.
    pub(in crate::grants) fn text(&self) -> String {
        Vec::from_iter(self.all.iter().map(ToString::to_string)).join(" and ")
    }

    pub(in crate::grants) fn and(mut self, other: &Self) -> Self {
        self.all.extend_from_slice(&other.all);
        self
    }

    /// Whether all arguments that meet these conditions also meet the others.
    pub(in crate::grants) fn imply(&self, other: &Self) -> bool {
        other
            .all
            .iter()
            .all(|wanted| self.all.iter().any(|known| known.implies(wanted)))
    }

    /// Whether no arguments meet both these conditions and the others.
    pub(in crate::grants) fn exclude(&self, other: &Self) -> bool {
        self.all
            .iter()
            .any(|one| other.all.iter().any(|other| one.excludes(other)))
    }

    /// The opposite of each condition, if all of them are limits.
    pub(in crate::grants) fn opposites(&self) -> Option<Vec<Self>> {
        let alone = |condition: &Condition| {
            Some(Self {
                all: vec![condition.opposite()?],
                approval: None,
            })
        };
        self.all.iter().map(alone).collect()
    }

    /// The number of conditions that single out large values, as `amount > 100` does.
    pub(in crate::grants) fn thresholds(&self) -> usize {
        let is_threshold = |condition: &&Condition| match &condition.check {
            Check::Compare(Comparison::Greater | Comparison::GreaterOrEqual, limit) => {
                limit.number() > Some(1.0)
            }
            _ => false,
        };
        self.all.iter().filter(is_threshold).count()
    }

    pub(in crate::grants) fn are_thresholds(&self) -> bool {
        self.thresholds() == self.all.len()
    }

    /// The names after `from tools`.
    pub(in crate::grants) fn source_tools(&self) -> impl Iterator<Item = &str> {
        let sources = self
            .all
            .iter()
            .flat_map(|condition| match &condition.check {
                Check::From(sources) => sources.as_slice(),
                _ => &[],
            });
        sources.filter_map(|source| match source {
            EvidenceSource::Tools(name) => Some(name.as_str()),
            EvidenceSource::Event(_) => None,
        })
    }

    /// Whether the answer of people can be the source of an argument.
    pub(in crate::grants) fn trust_people(&self) -> bool {
        self.source_tools().any(|name| overlap(name, "people/*"))
    }

    /// Whether a condition compares the argument at `path` with a limit.
    pub(in crate::grants) fn limit(&self, path: &[String]) -> bool {
        self.all
            .iter()
            .any(|condition| condition.path == path && condition.opposite().is_some())
    }

    /// A value that they name for the argument at `path`, although it is none of the `possible` ones.
    pub(in crate::grants) fn impossible_value(
        &self,
        path: &[String],
        possible: &[&Json],
    ) -> Option<&str> {
        self.named_value(path, |constant| {
            !possible
                .iter()
                .any(|value| constant.compares(Comparison::Equal, value))
        })
    }

    /// A value that they name for the argument at `path`, although it has another type than `example`. Unless `is_exact`, a text can be any value.
    pub(in crate::grants) fn mistyped_value(
        &self,
        path: &[String],
        example: &Json,
        is_exact: bool,
    ) -> Option<&str> {
        self.named_value(path, |constant| match is_exact {
            true => !constant.is_of_type(example),
            false => !example.is_string() && !constant.has_type_of(example),
        })
    }

    /// Each path on a right side with the one on its left side, and whether the two are compared as numbers.
    pub fn pairs(&self) -> impl Iterator<Item = (&[String], &[String], bool)> {
        self.all.iter().flat_map(|condition| {
            let is_limit = condition.choices().is_none();
            let rights = condition.right_paths();
            rights.map(move |right| (condition.path.as_slice(), right, is_limit))
        })
    }

    /// Whether they use `null`, a place in a list or a path on the right side, which earlier editions took for words.
    pub(in crate::grants) fn has_new_forms(&self) -> bool {
        self.all.iter().any(|condition| {
            let mut names = condition
                .path
                .iter()
                .skip_while(|name| *name == "segment")
                .skip(1);
            condition.accepts_null()
                || condition.right_paths().next().is_some()
                || names.any(|name| super::list_place(name).is_some())
        })
    }

    fn named_value(&self, path: &[String], is_wanted: impl Fn(&Constant) -> bool) -> Option<&str> {
        let mut named = self
            .all
            .iter()
            .filter(|condition| condition.path == path)
            .filter_map(Condition::choices)
            .flatten();
        named
            .find(|constant| constant.is_value() && is_wanted(constant))
            .map(|constant| constant.text.as_str())
    }

    /// The fault and the correction of a value that looks like the syntax of another language, such as `[a, b]` or `1,000`, but is taken literally.
    #[must_use]
    pub fn odd_value(&self) -> Option<(String, String)> {
        let is_odd = |constant: &&Constant| {
            let text = &constant.text;
            !constant.is_quoted
                && constant.path().is_none()
                && (text.contains(['[', ']', '(', ')', '{', '}', '|', '“', '”', '‘', '’'])
                    || text.starts_with(['!', '$', '€'])
                    || text.starts_with("user.")
                    || text.ends_with(".000")
                    || ["User", "USER", "000"].contains(&text.as_str()))
        };
        let odd = self
            .all
            .iter()
            .find_map(|condition| match &condition.check {
                Check::OneOf(all)
                    if let [one] = all.as_slice()
                        && !one.is_like()
                        && !one.is_literal
                        && one.text.contains(',') =>
                {
                    Some(one)
                }
                Check::OneOf(all) => all.iter().find(is_odd),
                Check::Compare(_, one) => Some(one).filter(is_odd),
                Check::From(_) => None,
            });
        let correction = "write values as in `in a, b`, `= user` and `> 1000`, and put an unusual text in straight quotes";
        odd.map(|constant| {
            (
                format!("takes {} literally", constant.text),
                correction.to_owned(),
            )
        })
    }

    /// The values with a `*`, each with the path of its argument, and whether that `*` is narrow.
    pub(in crate::grants) fn patterns(&self) -> impl Iterator<Item = (&[String], &str, bool)> {
        self.all.iter().flat_map(|condition| {
            let all = condition.choices().into_iter().flatten();
            all.filter(|one| one.text.contains('*')).map(|one| {
                (
                    condition.path.as_slice(),
                    one.text.as_str(),
                    one.is_narrow(),
                )
            })
        })
    }

    /// The name of a flag that counts as true if it is missing, as in `dry_run? = true`, unless a further condition narrows that.
    pub(in crate::grants) fn optional_flag(&self) -> Option<String> {
        let [only] = self.all.as_slice() else {
            return None;
        };
        let is_true = matches!(only.choices()?, [one] if one.text == "true");
        (only.is_optional && is_true).then(|| only.path.join("."))
    }

    /// The paths of the arguments with `?`, or of those without it.
    pub fn paths_where(&self, is_optional: bool) -> impl Iterator<Item = &[String]> {
        self.all
            .iter()
            .filter(move |condition| condition.is_optional == is_optional)
            .map(|condition| condition.path.as_slice())
    }
}

impl Condition {
    pub(super) fn choices(&self) -> Option<&[Constant]> {
        match &self.check {
            Check::Compare(Comparison::Equal, constant) => Some(std::slice::from_ref(constant)),
            Check::OneOf(constants) => Some(constants),
            _ => None,
        }
    }

    fn opposite(&self) -> Option<Self> {
        let Check::Compare(comparison, limit) = &self.check else {
            return None;
        };
        let opposite = match comparison {
            Comparison::Equal => return None,
            Comparison::Less => Comparison::GreaterOrEqual,
            Comparison::LessOrEqual => Comparison::Greater,
            Comparison::Greater => Comparison::LessOrEqual,
            Comparison::GreaterOrEqual => Comparison::Less,
        };
        Some(Self {
            check: Check::Compare(opposite, limit.clone()),
            ..self.clone()
        })
    }

    fn implies(&self, other: &Self) -> bool {
        self.path == other.path
            && (other.is_optional || !self.is_optional)
            && self.is_narrower(other)
    }

    /// Whether each value that meets this condition meets the other one.
    fn is_narrower(&self, other: &Self) -> bool {
        use Comparison::{Greater, GreaterOrEqual, Less, LessOrEqual};
        if self
            .right_paths()
            .chain(other.right_paths())
            .next()
            .is_some()
        {
            return self.check == other.check;
        }
        if let (Some(own), Some(others)) = (self.choices(), other.choices()) {
            return own
                .iter()
                .all(|own| others.iter().any(|other| other.includes(own)));
        }
        match (&self.check, &other.check) {
            (Check::From(own), Check::From(others)) => {
                own.iter().all(|source| others.contains(source))
            }
            (Check::Compare(own, limit), Check::Compare(other, wider)) => match (own, other) {
                (LessOrEqual, Less) => limit.number() < wider.number(),
                (Less | LessOrEqual, Less | LessOrEqual) => limit.number() <= wider.number(),
                (GreaterOrEqual, Greater) => limit.number() > wider.number(),
                (Greater | GreaterOrEqual, Greater | GreaterOrEqual) => {
                    limit.number() >= wider.number()
                }
                _ => false,
            },
            _ => false,
        }
    }

    fn excludes(&self, other: &Self) -> bool {
        if self.path != other.path || (self.is_optional && other.is_optional) {
            return false;
        }
        match (self.choices(), other.choices()) {
            (Some(own), Some(others)) => own
                .iter()
                .all(|own| others.iter().all(|other| own.differs_from(other))),
            _ => other
                .opposite()
                .is_some_and(|opposite| self.is_narrower(&opposite)),
        }
    }
}

impl Constant {
    /// False for `user`, `null` and paths.
    fn is_value(&self) -> bool {
        !self.is_user() && !self.is_null() && self.path().is_none()
    }

    pub(super) fn is_text(&self) -> bool {
        self.is_value() && self.number().is_none()
    }

    fn includes(&self, other: &Self) -> bool {
        if !self.is_text() || !other.is_text() {
            return (&self.text, self.is_quoted) == (&other.text, other.is_quoted);
        }
        match self.is_narrow() && other.text.contains('*') {
            true => other.is_narrow() && narrow::includes(&self.text, &other.text),
            false => self.matches(&other.text),
        }
    }

    fn differs_from(&self, other: &Self) -> bool {
        match (self.number(), other.number()) {
            (Some(own), Some(other)) => own != other,
            _ => {
                self.is_text()
                    && other.is_text()
                    && self.text != other.text
                    && !self.text.contains('*')
                    && !other.text.contains('*')
            }
        }
    }
}
