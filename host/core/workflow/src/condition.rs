//! Conditions on answers.

use manes_policy::grants::{Conditions, Truth};
use serde_json::{Map, Value as Json};
use std::fmt;
use std::str::FromStr;

/// A condition on JSON, as in the rules for tools.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Test {
    conditions: Conditions,
    /// The answers that its right sides read, once it is [bound](Test::bind).
    named: Map<String, Json>,
}

impl Test {
    /// Its conditions.
    #[must_use]
    pub const fn conditions(&self) -> &Conditions {
        &self.conditions
    }

    /// The paths on the left sides.
    pub(crate) fn paths(&self) -> impl Iterator<Item = String> {
        self.conditions.paths().map(|path| path.join("."))
    }

    /// The paths on the right sides. They always begin with `event` or a step.
    pub(crate) fn right_paths(&self) -> impl Iterator<Item = String> {
        self.conditions.right_paths().map(|path| path.join("."))
    }

    /// Keeps what its right sides read among the event and the answers.
    pub(crate) fn bind(&mut self, named: &Map<String, Json>) {
        let sources = self.conditions.right_paths().filter_map(<[String]>::first);
        let found = sources.filter_map(|name| Some((name.clone(), named.get(name)?.clone())));
        self.named = found.collect();
    }

    /// Judges one answer of its step.
    pub(crate) fn truth_for(&self, answer: &Json) -> Truth {
        self.conditions.truth(Some(answer), &self.named)
    }
}

impl FromStr for Test {
    type Err = String;
    fn from_str(text: &str) -> Result<Self, String> {
        let conditions: Conditions = text.parse().map_err(|error| format!("{error}"))?;
        match conditions.need_sources() {
            true => Err(format!(
                "`{text}`: a step cannot use `from` or `ask`; compare values"
            )),
            false => Ok(Self {
                conditions: conditions.into_test().without_user(),
                named: Map::new(),
            }),
        }
    }
}

impl fmt::Display for Test {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.conditions.to_string().trim_start_matches(" if "))
    }
}

crate::as_text!(Test);
