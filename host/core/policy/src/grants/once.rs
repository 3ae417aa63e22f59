//! `once per order`: a tool may be called only once with the same values of these arguments.

use super::conditions::{Argument, ConditionError, ConditionReader, other_case, text_of, values};
use super::evidence::identity;
use manes_format::ids::{Digest, hash};
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;
use std::fmt;

const WORDS: &str = " once per ";
/// The most values that one call can use, if its arguments are lists.
const VALUES_MAX: usize = 100;

/// The arguments whose values together identify a call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Once(BTreeSet<Vec<String>>);

/// A value that only one call may use.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UsedValue {
    /// The words of its rule.
    pub rule: String,
    /// The hash that all spellings of the value share.
    pub identity: Digest,
    /// The hash of this spelling, under which an old ledger may have the value.
    pub spelling: Digest,
}

impl Once {
    /// Takes `once per …` out of a rule, and returns it with the rest. It may stand before or after `if` and `ask`.
    pub(super) fn split(rule: &str) -> Result<Option<(Self, String)>, ConditionError> {
        let Some((before, rest)) = rule.rsplit_once(WORDS) else {
            return Ok(None);
        };
        let mut reader = ConditionReader { rest };
        let once = Self::read(&mut reader)?;
        Ok(Some((once, format!("{before}{}", reader.rest))))
    }

    /// Reads the names after `once per`.
    pub(super) fn read(reader: &mut ConditionReader<'_>) -> Result<Self, ConditionError> {
        let mut paths = BTreeSet::from([reader.path()?]);
        while reader.symbol(",") {
            paths.insert(reader.path()?);
        }
        Ok(Self(paths))
    }

    pub(super) fn paths(&self) -> impl Iterator<Item = &[String]> {
        self.0.iter().map(Vec::as_slice)
    }

    /// The values that a call of `name` uses up. An error says why the arguments do not identify the call.
    pub(super) fn used(&self, name: &str, arguments: &Json) -> Result<Vec<UsedValue>, String> {
        let rule = self.to_string();
        let digest = |values: &[String]| {
            Digest(hash(
                "once",
                &[json!([name, rule, values]).to_string().as_bytes()],
            ))
        };
        let used = |spelled: &Vec<String>| UsedValue {
            rule: rule.clone(),
            identity: digest(&Vec::from_iter(spelled.iter().map(|value| identity(value)))),
            spelling: digest(spelled),
        };
        let values = self
            .values(arguments)
            .map_err(|why| format!("{rule}, but {why}"))?;
        Ok(values.iter().map(used).collect())
    }

    /// The combinations of values that a call uses, as it spells them. Each item of a list counts by itself.
    fn values(&self, arguments: &Json) -> Result<Vec<Vec<String>>, String> {
        let mut combinations = vec![Vec::new()];
        for path in &self.0 {
            let name = path.join(".");
            let found: Vec<String> = values(arguments, path)
                .into_iter()
                .map(|value| normal(value, &name))
                .collect::<Result<_, _>>()?;
            let distinct = BTreeSet::from_iter(&found);
            let identities: BTreeSet<String> = found.iter().map(|value| identity(value)).collect();
            if self.0.len() == 1 && identities.len() < found.len() {
                return Err(format!("{name} contains the same value twice"));
            }
            if combinations.len() * distinct.len() > VALUES_MAX {
                return Err(format!("one call can use at most {VALUES_MAX} values"));
            }
            let extended = combinations.iter().flat_map(|before| {
                distinct
                    .iter()
                    .map(|value| [before, std::slice::from_ref(*value)].concat())
            });
            combinations = extended.collect();
        }
        Ok(combinations)
    }
}

/// Servers usually read `7`, `7.0` and `" 7"` as the same value, and often ignore the case of letters.
fn normal(argument: Argument<'_>, name: &str) -> Result<String, String> {
    match argument {
        Argument::Value(Json::Object(_)) => {
            Err(format!("{name} is an object, and not a single value"))
        }
        Argument::Value(Json::Number(number)) if number.is_f64() => {
            Ok(number.as_f64().unwrap_or_default().to_string())
        }
        Argument::Value(value) => Ok(text_of(value).trim().to_lowercase()),
        Argument::OtherCase(other) => Err(other_case(other, name)),
        _ => Err(format!("{name} is missing")),
    }
}

impl fmt::Display for Once {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names: Vec<String> = self.paths().map(|path| path.join(".")).collect();
        write!(f, "once per {}", names.join(", "))
    }
}

#[cfg(test)]
mod tests {
    use crate::grants::Rule;
    use serde_json::json;

    #[test]
    fn once_may_stand_anywhere_after_the_name() {
        for text in [
            "a/b once per x.y, w if n < 5 ask leads",
            "a/b if n < 5 once per w,x.y ask leads",
            "a/b if n < 5 ask leads once per w, x.y",
        ] {
            assert_eq!(
                text.parse::<Rule>().unwrap().to_string(),
                "a/b if n < 5 ask leads once per w, x.y"
            );
        }
        assert!(
            "a/b ask once per x"
                .parse::<Rule>()
                .unwrap()
                .once()
                .is_some()
        );
        assert!(
            "a/b if dose = 'take once per day'"
                .parse::<Rule>()
                .unwrap()
                .once()
                .is_none()
        );
        for invalid in [
            "a/b once",
            "a/b once per ",
            "a/b once per x y",
            "a/b once per x once per y",
        ] {
            assert!(invalid.parse::<Rule>().is_err(), "{invalid}");
        }
    }

    #[test]
    fn another_spelling_is_the_same_value() {
        let rule: Rule = "a/b once per order".parse().unwrap();
        let values = |order| rule.once().unwrap().values(&json!({ "order": order }));
        for seven in [json!(7), json!(7.0), json!(" 7"), json!([7])] {
            assert_eq!(values(seven).unwrap(), [["7"]]);
        }
        assert_eq!(values(json!(["A1", "b2"])).unwrap(), [["a1"], ["b2"]]);
        for unclear in [
            json!(null),
            json!([]),
            json!({ "id": 7 }),
            json!(["a", "A"]),
            json!(["112-4481920", "1124481920"]),
        ] {
            assert!(values(unclear).is_err());
        }
        assert!(
            rule.once()
                .unwrap()
                .values(&json!({ "order": 1, "Order": 2 }))
                .is_err()
        );
    }
}
