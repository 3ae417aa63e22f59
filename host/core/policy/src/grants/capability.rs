//! Grants of interfaces that capability components provide.
//!
//! A grant is the interface alone, or a table. `"manes:table/table"` grants every version, and
//! `"manes:table/table@0.1"` grants one version. The table can also raise effects and set the
//! handling of writes with an unknown outcome.
//!
//! Conditions on the arguments can follow the interface: `"my:shop/orders if amount? <= 5"`. `"my:shop/orders#buy"` grants one function.

use crate::classifier::{Effect, SCHEDULES};
use crate::function::{FunctionId, compatible, unversioned};
use crate::host_package::HostPackage;
use crate::wildcard::matches_text;
use serde::de::value::MapAccessDeserializer;
use serde::de::{Error as _, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;
use thiserror::Error;

use super::conditional::ConditionalGrant;
use super::conditions::{ConditionError, Conditions};
use super::effects::names_function;

/// The handling of a write with an unknown outcome: the records contain its intent and no outcome.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum OnUnknown {
    /// Repeat the write with the same key. This is for idempotent writes.
    Repeat,
    /// Close the activation as failed. This is safe for every write, so it is the default.
    #[default]
    Fail,
    /// Wait for the decision of an operator.
    Ask,
}

impl OnUnknown {
    /// The order of caution. Of two choices, the more cautious one counts.
    #[must_use]
    pub const fn caution(self) -> u8 {
        match self {
            Self::Repeat => 0,
            Self::Ask => 1,
            Self::Fail => 2,
        }
    }
}

/// The permission to call one interface.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CapabilityGrant {
    /// With its compatible version, or without a version to grant every version.
    interface: String,
    /// A name that may contain wildcards. `None` for all functions.
    function: Option<String>,
    conditions: Conditions,
    effects: BTreeMap<String, Effect>,
    on_unknown: OnUnknown,
}

/// Why a text is not an interface that can be granted.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum CapabilityGrantError {
    /// The text is not `namespace:package/interface`.
    #[error(
        "{text:?} is not an interface; write namespace:package/interface, as in manes:table/table or manes:table/table@0.1, and add #FUNCTION for one function"
    )]
    Form {
        /// The text.
        text: String,
    },
    /// The host itself provides this interface, and other grants allow it.
    #[error("{text:?} is not a capability: {instead}")]
    Builtin {
        /// The text.
        text: String,
        /// How to grant the interface.
        instead: &'static str,
    },
    /// The conditions are invalid.
    #[error(transparent)]
    Condition(#[from] ConditionError),
}

impl CapabilityGrant {
    /// The granted interface.
    #[must_use]
    pub fn interface(&self) -> &str {
        &self.interface
    }

    /// The handling of a write with an unknown outcome.
    #[must_use]
    pub const fn on_unknown(&self) -> OnUnknown {
        self.on_unknown
    }

    /// Whether this grant covers `interface` in a compatible version, if its conditions hold.
    #[must_use]
    pub fn matches(&self, interface: &str) -> bool {
        if self.interface.contains('@') {
            self.interface == compatible(interface)
        } else {
            self.interface == unversioned(interface)
        }
    }

    /// Whether this grant covers a function, if its conditions hold.
    #[must_use]
    pub fn matches_function(&self, interface: &str, function: &str) -> bool {
        self.matches(interface) && matches_text(self.function(), function)
    }

    /// The name of the granted functions, with wildcards.
    #[must_use]
    pub fn function(&self) -> &str {
        self.function.as_deref().unwrap_or("*")
    }

    /// The smallest effect that the operator sets for a function; [`Effect::Local`] without a
    /// setting.
    #[must_use]
    pub fn minimum_effect(&self, function: &FunctionId) -> Effect {
        let raised = |(name, effect): (&String, &Effect)| {
            (name == "*" || names_function(name, &function.name)).then_some(*effect)
        };
        self.effects
            .iter()
            .filter_map(raised)
            .max()
            .unwrap_or(Effect::Local)
    }

    /// The names in `effects` that match no function of the interface. They are spelling mistakes
    /// and would raise nothing.
    #[must_use]
    pub fn unknown_effect_names<'a>(&'a self, functions: &[&str]) -> Vec<&'a str> {
        let matches_any = |name: &str| {
            name == "*"
                || functions
                    .iter()
                    .any(|function| names_function(name, function))
        };
        self.effects
            .keys()
            .map(String::as_str)
            .filter(|name| !matches_any(name))
            .collect()
    }
}

impl CapabilityGrant {
    /// Whether people have to approve the calls.
    #[must_use]
    pub const fn needs_approval(&self) -> bool {
        self.conditions.approval().is_some()
    }
}

impl ConditionalGrant for CapabilityGrant {
    fn conditions(&self) -> &Conditions {
        &self.conditions
    }

    fn with_conditions(self, conditions: Conditions) -> Self {
        Self { conditions, ..self }
    }
}

impl fmt::Display for CapabilityGrant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.interface)?;
        self.function
            .iter()
            .try_for_each(|name| write!(f, "#{name}"))?;
        write!(f, "{}", self.conditions)
    }
}

impl FromStr for CapabilityGrant {
    type Err = CapabilityGrantError;

    fn from_str(text: &str) -> Result<Self, CapabilityGrantError> {
        let (whole, conditions) = Conditions::split(text)?;
        let (text, function) = whole
            .split_once('#')
            .map_or((whole, None), |(text, name)| (text, Some(name)));
        let is_name = |name: &str| {
            !name.is_empty()
                && name
                    .bytes()
                    .all(|b| b.is_ascii_alphanumeric() || b"-_.*".contains(&b))
        };
        if !is_interface(text) || !function.is_none_or(is_name) {
            return Err(CapabilityGrantError::Form {
                text: whole.to_owned(),
            });
        }
        if function.is_some() && unversioned(text) == SCHEDULES {
            return Err(CapabilityGrantError::Builtin {
                text: whole.to_owned(),
                instead: "grant schedules as a whole",
            });
        }
        if let Some(instead) = builtin_grant_hint(text) {
            return Err(CapabilityGrantError::Builtin {
                text: text.to_owned(),
                instead,
            });
        }
        Ok(Self {
            interface: compatible(text),
            function: function.map(str::to_owned),
            conditions,
            effects: BTreeMap::new(),
            on_unknown: OnUnknown::default(),
        })
    }
}

/// Whether the text is `namespace:package/interface`, with or without `@version`.
fn is_interface(text: &str) -> bool {
    let name = |part: &str| {
        part.starts_with(|c: char| c.is_ascii_alphabetic())
            && part.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'-')
    };
    let version = |part: &str| {
        part.starts_with(|c: char| c.is_ascii_digit())
            && part
                .bytes()
                .all(|b| b.is_ascii_alphanumeric() || matches!(b, b'.' | b'-' | b'+'))
    };
    let (id, number) = text
        .split_once('@')
        .map_or((text, None), |(id, number)| (id, Some(number)));
    let Some((package, interface)) = id.split_once('/') else {
        return false;
    };
    let Some((space, package)) = package.split_once(':') else {
        return false;
    };
    name(space) && name(package) && name(interface) && number.is_none_or(version)
}

/// How to grant an interface that the host itself provides; `None` for all other interfaces.
fn builtin_grant_hint(text: &str) -> Option<&'static str> {
    if text.starts_with("manes:llm/") {
        return Some("grant models = [\"default\"]");
    }
    if text.starts_with("manes:tools/") {
        return Some("grant tools, as in tools = [\"SERVER/*\"]");
    }
    if text.starts_with("manes:memory/") {
        return Some("grant keys, as in memory = [\"agent/*\"]");
    }
    if text.starts_with("manes:flow/") {
        return Some("every agent with topics in `publish` has it");
    }
    Some(match HostPackage::of(text)? {
        HostPackage::Http => "grant hosts, as in http = [\"GET example.com/\"]",
        HostPackage::Filesystem => {
            "grant directories = [{ host = \"…\", guest = \"/data\", access = \"read\" }]"
        }
        HostPackage::Sockets => "sockets are not available",
        HostPackage::Agent
        | HostPackage::Calls
        | HostPackage::Cli
        | HostPackage::Clocks
        | HostPackage::Io
        | HostPackage::Native
        | HostPackage::Random => "every agent has it",
    })
}

/// The table form of a grant.
#[derive(Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub(super) struct CapabilityGrantTable {
    #[cfg_attr(feature = "schema", schemars(pattern(super::schema::INTERFACE)))]
    interface: String,
    /// Minimum effect of a function, by name or `*` for all functions. It can only raise the effect that the component
    /// declares.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    effects: BTreeMap<String, Effect>,
    /// Handling of a write with an unknown outcome: it is retried, it fails, or it waits for `manes answer`. By
    /// default, it fails, and only a request that reads is retried.
    #[serde(default)]
    on_unknown: OnUnknown,
}

impl Serialize for CapabilityGrant {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if self.effects.is_empty() && self.on_unknown == OnUnknown::default() {
            return serializer.collect_str(self);
        }
        let table = CapabilityGrantTable {
            interface: self.to_string(),
            effects: self.effects.clone(),
            on_unknown: self.on_unknown,
        };
        table.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for CapabilityGrant {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(CapabilityGrantVisitor)
    }
}

/// Reads a string or a table. Unlike an untagged enum, it reports the part that is wrong.
struct CapabilityGrantVisitor;

impl<'de> Visitor<'de> for CapabilityGrantVisitor {
    type Value = CapabilityGrant;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an interface, or a table with interface, effects and on-unknown")
    }

    fn visit_str<E: serde::de::Error>(self, text: &str) -> Result<CapabilityGrant, E> {
        text.parse().map_err(E::custom)
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<CapabilityGrant, A::Error> {
        let table = CapabilityGrantTable::deserialize(MapAccessDeserializer::new(map))?;
        let grant: CapabilityGrant = table.interface.parse().map_err(A::Error::custom)?;
        Ok(CapabilityGrant {
            effects: table.effects,
            on_unknown: table.on_unknown,
            ..grant
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn grant(text: &str) -> CapabilityGrant {
        text.parse().unwrap()
    }

    #[test]
    fn a_version_narrows_and_its_absence_does_not() {
        let any = grant("manes:table/table");
        assert!(
            any.matches("manes:table/table")
                && any.matches("manes:table/table@0.1")
                && any.matches("manes:table/table@3")
        );
        let one = grant("manes:table/table@0.1.3");
        assert_eq!(one.interface(), "manes:table/table@0.1");
        assert!(one.matches("manes:table/table@0.1") && one.matches("manes:table/table@0.1.9"));
        assert!(!one.matches("manes:table/table@0.2") && !one.matches("manes:table/table"));
        assert!(!any.matches("manes:table/tables@0.1"));
    }

    #[test]
    fn what_is_no_capability_says_how_it_is_granted() {
        for text in [
            "",
            "table",
            "manes:table",
            "manes/table",
            ":a/b",
            "a:b/c@",
            "a:b/*",
            "a:b/c@0.1@2",
            "a b:c/d",
        ] {
            assert!(
                matches!(
                    text.parse::<CapabilityGrant>(),
                    Err(CapabilityGrantError::Form { .. })
                ),
                "{text:?}"
            );
        }
        let error = "wasi:http/outgoing-handler"
            .parse::<CapabilityGrant>()
            .unwrap_err()
            .to_string();
        assert!(error.contains("http = [\"GET example.com/\"]"), "{error}");
        assert!("wasi:keyvalue/store".parse::<CapabilityGrant>().is_ok());
    }

    #[test]
    fn effects_are_raised_by_name_and_slips_are_found() {
        let text = r#"{"interface":"a:b/c","effects":{"query":"write","rows.next":"read","qury":"write"}}"#;
        let grant: CapabilityGrant = serde_json::from_str(text).unwrap();
        let raised = |name| grant.minimum_effect(&FunctionId::new("a:b/c", name));
        assert_eq!(
            [raised("query"), raised("[method]rows.next"), raised("x")],
            [Effect::Write, Effect::Read, Effect::Local]
        );
        assert_eq!(
            grant.unknown_effect_names(&["query", "[method]rows.next"]),
            ["qury"]
        );
        let all: CapabilityGrant =
            serde_json::from_str(r#"{"interface":"a:b/c","effects":{"*":"write"}}"#).unwrap();
        assert_eq!(
            all.minimum_effect(&FunctionId::new("a:b/c", "x")),
            Effect::Write
        );
        assert!(all.unknown_effect_names(&[]).is_empty());
    }

    #[test]
    fn a_string_or_a_table_with_errors_that_say_which_part() {
        let read = |text: &str| serde_json::from_str::<CapabilityGrant>(text);
        assert_eq!(
            serde_json::to_string(&read("\"a:b/c\"").unwrap()).unwrap(),
            "\"a:b/c\""
        );
        let text = r#"{"interface":"a:b/c@1","effects":{"query":"write"},"on-unknown":"repeat"}"#;
        assert_eq!(serde_json::to_string(&read(text).unwrap()).unwrap(), text);
        let error = |text: &str| read(text).unwrap_err().to_string();
        assert!(
            error(r#"{"interface":"a:b/c","on-unknown":"retry"}"#)
                .contains("unknown variant `retry`")
        );
        assert!(error(r#"{"interface":"a:b/c","effect":{}}"#).contains("unknown field `effect`"));
        assert!(error(r#"{"interface":"c"}"#).contains("namespace:package/interface"));
        assert!(error("7").contains("an interface, or a table"));
    }
}
