//! Conditions on answers.

use manes_policy::grants::Conditions;
use serde_json::Value as Json;
use std::fmt;
use std::str::FromStr;

/// A condition on JSON, as in the rules for tools.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Test(Conditions);

impl Test {
    /// The paths of the values that the condition needs.
    pub fn needed_paths(&self) -> impl Iterator<Item = String> {
        self.0.needed_paths()
    }

    /// The paths of all values that it reads.
    pub(crate) fn paths(&self) -> impl Iterator<Item = String> {
        self.0.paths().map(|path| path.join("."))
    }

    /// The first names of all paths.
    pub fn sources(&self) -> impl Iterator<Item = &str> {
        self.0.argument_names()
    }

    /// The same condition on a map of answers, in which a whole text such as `7` also counts as that number or flag.
    pub(crate) fn on_answers(&self) -> Self {
        Self(self.0.clone().reading_whole_texts())
    }

    /// Whether a step is done. A wrong value must not skip a step, such as an approval.
    pub(crate) fn decide(
        &self,
        value: &Json,
        is_needed: impl Fn(&[String]) -> bool,
    ) -> Result<bool, String> {
        self.0.decide(value, is_needed)
    }

    /// Why it is unclear whether the value fails the condition.
    pub(crate) fn doubt(&self, value: &Json) -> Option<String> {
        self.0.doubt(value)
    }

    /// Whether the value meets the condition.
    #[must_use]
    pub fn holds(&self, value: &Json) -> bool {
        self.0.hold_for(value)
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
            false => Ok(Self(conditions.into_test())),
        }
    }
}

impl fmt::Display for Test {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0.to_string().trim_start_matches(" if "))
    }
}

crate::as_text!(Test);
