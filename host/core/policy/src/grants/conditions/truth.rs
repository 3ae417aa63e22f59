//! Conditions in the steps of a workflow.
//!
//! A value makes a condition true if a grant would allow it, and false if a restriction would let it pass. All between is unknown.
//! The values of a workflow are JSON with exact types, so a text in a field is never a number or a flag here.

use super::path::{Argument, other_case, values};
use super::{Check, Comparison, Condition, Conditions, Constant, Form, shown};
use crate::grants::legacy::Edition;
use serde_json::{Map, Value as Json};

/// The name under which steps find the event of their workflow.
pub const EVENT: &str = "event";

/// Whether a condition holds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Truth {
    /// It clearly does.
    True,
    /// It clearly does not.
    False,
    /// Why that is unclear.
    Unknown(String),
}

impl From<bool> for Truth {
    fn from(holds: bool) -> Self {
        if holds { Self::True } else { Self::False }
    }
}

impl Truth {
    /// False as soon as one of both is.
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        match (self, other) {
            (Self::False, _) | (_, Self::False) => Self::False,
            (Self::True, other) => other,
            (unknown, _) => unknown,
        }
    }

    /// The opposite.
    #[must_use]
    pub fn negated(self) -> Self {
        match self {
            Self::True => Self::False,
            Self::False => Self::True,
            unknown @ Self::Unknown(_) => unknown,
        }
    }

    /// Whether two values are the same, as `=` compares them. `path` names them in the reason.
    #[must_use]
    pub fn of_equality(path: &str, one: &Json, other: &Json) -> Self {
        let Some(constant) = Constant::exactly(other).filter(|_| one != other && !one.is_null())
        else {
            return (one == other).into();
        };
        let condition = Condition {
            path: vec![path.to_owned()],
            is_optional: false,
            check: Check::Compare(Comparison::Equal, constant),
            form: Form::Plain,
            edition: Edition::Current,
        };
        condition.truth(one)
    }
}

/// The number or the flag in a whole text, such as a model answers.
fn scalar(value: &Json) -> Option<Json> {
    let read: Json = serde_json::from_str(value.as_str()?).ok()?;
    (read.is_number() || read.is_boolean()).then_some(read)
}

impl Conditions {
    /// These conditions with `user` as an ordinary text, because a step knows no user.
    #[must_use]
    pub fn without_user(mut self) -> Self {
        for (_, constant) in self.constants_mut() {
            constant.is_quoted |= constant.is_user();
        }
        self
    }

    /// Judges the conditions. `named` has the event and the answers so far, and lacks the steps that were skipped. The paths on the
    /// left side lead into `own` if there is one.
    #[must_use]
    pub fn truth(&self, own: Option<&Json>, named: &Map<String, Json>) -> Truth {
        let all = self.all.iter().map(|one| one.truth_among(own, named));
        all.fold(Truth::True, Truth::and)
    }
}

impl Condition {
    fn truth_among(&self, own: Option<&Json>, named: &Map<String, Json>) -> Truth {
        let source = |path: &[String]| named.get(path.first()?);
        let (value, rest) = match (own, source(&self.path)) {
            (Some(own), _) => (own, self.path.as_slice()),
            (None, Some(value)) => (value, self.path.get(1..).unwrap_or_default()),
            (None, None) => return (self.is_optional || self.accepts_null()).into(),
        };
        // After `in`, a skipped step only adds no choice.
        if matches!(self.check, Check::Compare(..))
            && self.right_paths().any(|path| source(path).is_none())
        {
            return Truth::False;
        }
        let limits = self.right_paths().filter(|_| self.choices().is_none());
        let limit = limits.last().filter(|path| path.len() == 1);
        let limit = limit.and_then(|path| scalar(source(path)?));
        let resolved = self.resolved(|path| match limit.as_ref().or_else(|| source(path)) {
            Some(value) => values(value, path.get(1..).unwrap_or_default()),
            None => Vec::new(),
        });
        let resolved = match resolved {
            Ok(resolved) => resolved,
            Err(why) => return Truth::Unknown(why),
        };
        let read = scalar(value).filter(|read| rest.is_empty() && resolved.fits(read));
        let is_answer = own.is_some() || self.path.first().is_none_or(|name| name != EVENT);
        let found = values(read.as_ref().unwrap_or(value), rest).into_iter();
        let truths = found.map(|found| resolved.truth_of(found, is_answer));
        let all = truths.reduce(|one, other| match (one, other) {
            (one, other) if one == other => one,
            (Truth::Unknown(why), _) | (_, Truth::Unknown(why)) => Truth::Unknown(why),
            _ => Truth::Unknown(format!(
                "only some values of {} meet `{self}`",
                self.path.join(".")
            )),
        });
        all.unwrap_or(Truth::False)
    }

    fn truth_of(&self, found: Argument<'_>, is_answer: bool) -> Truth {
        let path = self.path.join(".");
        let compares_texts = self.fits(&Json::from(""));
        match found {
            Argument::Value(value) => self.truth(value),
            Argument::Null if self.accepts_null() => Truth::True,
            Argument::OtherType => {
                Truth::Unknown(format!("{path} leads into a value without such a field"))
            }
            Argument::OtherCase(name) => Truth::Unknown(other_case(name, &path)),
            _ if self.is_optional => Truth::True,
            // A search that has found nothing has given a clear answer.
            Argument::EmptyList { is_last } if is_answer && (!is_last || compares_texts) => {
                Truth::False
            }
            Argument::Missing | Argument::Null | Argument::EmptyList { .. } => Truth::Unknown(
                format!("{path} is missing; write `{path}?` if the condition is then to hold"),
            ),
        }
    }

    fn truth(&self, value: &Json) -> Truth {
        let unknown = |why: &str| {
            let (path, value) = (self.path.join("."), shown(value));
            Truth::Unknown(format!("{path} is {value}, {why} `{self}`"))
        };
        if !self.fits(value) {
            unknown("which has the wrong type for")
        } else if self.holds(value, &[], None) {
            Truth::True
        } else if self.may_hold(value, None) {
            unknown("which may be another spelling of the value in")
        } else {
            Truth::False
        }
    }

    /// Whether one of the constants has the type of a value. Every value can be compared with `null`.
    fn fits(&self, value: &Json) -> bool {
        let mut typed = self.constants().iter().filter(|one| !one.is_null());
        typed.clone().next().is_none() || typed.any(|one| one.is_of_type(value))
    }
}

impl Constant {
    pub(super) fn is_of_type(&self, value: &Json) -> bool {
        let is_flag = !self.is_quoted && self.text.parse::<bool>().is_ok();
        match value {
            Json::Bool(_) => is_flag,
            Json::Number(_) => self.number().is_some(),
            Json::String(_) => !is_flag && self.number().is_none(),
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_condition_is_true_false_or_unknown() {
        let named = json!({
            "event": { "amount": 5000, "text": "5000", "none": null, "empty": [], "who": "ada", "star": "*", "Case": 1 },
            "a": { "risk": "High", "padded": "high\n", "ok": "true", "flag": false, "owner": "ada", "limit": 1e4, "empty": [],
                   "hits": [{ "score": 0.97 }, { "score": 0.5 }], "staff": ["bob", "ada"], "shout": "ADA" },
            "whole": "7\n",
        });
        let truths = [
            (
                Some(true),
                "event.amount > 1000; a.hits.0.score > 0.9; event.none = null; event.lost? = null; event.lost? > 1; \
                event.who = $a.owner; event.amount < $a.limit; event.who in $a.staff; whole = 7; event.amount > $whole; \
                event.text = '5000'; skipped.x? = 1; skipped = null; event.none in null, high; event.who in ada, $skipped.x",
            ),
            (
                Some(false),
                "event.amount < 9; a.hits.1.score > 0.9; event.who = null; a.hits = null; a.risk = low; a.flag = true; \
                a.empty = fraud; a.empty.score > 1; event.who in $a.empty; event.who = $a.risk; skipped.x = 1; \
                event.who = $skipped.x; event.amount < 9 and event.lost = 1; whole > 8",
            ),
            (
                None,
                "event.lost > 1; event.lost = null; event.none > 1; event.text > 1; event.text = 5000; event.amount = '5000'; \
                a.risk = high; a.padded = high; a.ok = true; a.flag = no; a.hits.score > 0.9; a.hits.2.score > 0.9; event.empty = KP; \
                a.empty > 1; a.empty.0 = x; event.who = $a.shout; event.who = $a.lost; event.who = $event.none; event.who = $a.staff; \
                event.amount > $event.text; event.who = $event.star; event.case = 1; event.who.name = ada; a.hits = x; \
                event.amount > 9 and event.lost = 1",
            ),
        ];
        for (expected, all) in truths {
            for text in all.split("; ") {
                let conditions = text.parse::<Conditions>().unwrap().into_test();
                let found = match conditions.truth(None, named.as_object().unwrap()) {
                    Truth::Unknown(_) => None,
                    clear => Some(clear == Truth::True),
                };
                assert_eq!(found, expected, "{text}");
            }
        }
    }
}
