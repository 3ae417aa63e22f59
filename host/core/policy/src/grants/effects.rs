//! The effects that a capability component claims for its own functions.
//!
//! A claim is `interface.function` or `interface.*`. The interface is its id without the version,
//! or only the last part of the id. A claim is a statement of the provider about itself. It is
//! recorded, and the operator decides how far it is trusted. A function without a readable claim is
//! a write.

use crate::classifier::Effect;
use crate::function::FunctionId;
use crate::wildcard::matches_text;
use manes_format::value::Value;
use serde::{Deserialize, Serialize};

/// Most claims that are kept. All known sets of interfaces have fewer functions.
const CLAIMS_MAX: usize = 1024;

/// The claims of one component.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EffectClaims {
    claims: Vec<EffectClaim>,
    /// Names of functions that perform a call with the same key only once. They may have wildcards.
    #[serde(default)]
    idempotent: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct EffectClaim {
    interface: String,
    /// `*` for all functions.
    function: String,
    effect: Effect,
}

impl EffectClaims {
    /// Reads claims. A claim that does not name a function is ignored.
    #[must_use]
    pub fn new<'a>(claims: impl IntoIterator<Item = (&'a str, Effect)>) -> Self {
        let parse = |(text, effect): (&str, Effect)| {
            let (interface, function) = text.split_once('.')?;
            let plain = !interface.is_empty() && !function.is_empty() && !interface.contains('@');
            plain.then(|| EffectClaim {
                interface: interface.to_owned(),
                function: function.to_owned(),
                effect,
            })
        };
        Self {
            claims: claims
                .into_iter()
                .filter_map(parse)
                .take(CLAIMS_MAX)
                .collect(),
            idempotent: Vec::new(),
        }
    }

    /// Adds names of functions that perform a call with the same key only once.
    #[must_use]
    pub fn with_idempotent(mut self, names: impl IntoIterator<Item = String>) -> Self {
        self.idempotent.extend(names);
        self
    }

    /// Whether the function performs a call with the same key only once.
    #[must_use]
    pub fn is_idempotent(&self, function: &str) -> bool {
        let mut names = self.idempotent.iter();
        names.any(|name| matches_text(name, function))
    }

    /// Reads the outcome of `manes:agent/capability#effects`: `list<tuple<string, effect>>`.
    #[must_use]
    pub fn from_value(outcome: &Value) -> Self {
        let Value::List(entries) = outcome else {
            return Self::default();
        };
        Self::new(entries.iter().filter_map(|entry| match entry {
            Value::Tuple(pair) => match pair.as_slice() {
                [Value::String(name), Value::Enum(effect)] => Some((name.as_str(), named(effect))),
                _ => None,
            },
            _ => None,
        }))
    }

    /// The claims of a tool server about its tools, as claims of `interface` about `SERVER/TOOL`.
    #[must_use]
    pub fn of_server(&self, interface: &str, server: &str, toolbox: &str) -> Self {
        let last = toolbox.rsplit('/').next().unwrap_or(toolbox);
        let is_for_toolbox =
            |claim: &&EffectClaim| claim.interface == toolbox || claim.interface == last;
        let claims = self.claims.iter().filter(is_for_toolbox);
        let claims = claims.map(|claim| EffectClaim {
            interface: interface.to_owned(),
            function: format!("{server}/{}", claim.function),
            effect: claim.effect,
        });
        Self {
            claims: claims.collect(),
            idempotent: self
                .idempotent
                .iter()
                .map(|name| format!("{server}/{name}"))
                .collect(),
        }
    }

    /// Both claims together.
    #[must_use]
    pub fn and(mut self, other: Self) -> Self {
        self.claims.extend(other.claims);
        self.idempotent.extend(other.idempotent);
        self
    }

    /// The effect that the component claims for a function. A claim for the function has priority
    /// over a claim for its whole interface. If several claims have the same priority, the greatest
    /// effect counts.
    #[must_use]
    pub fn effect(&self, function: &FunctionId) -> Effect {
        self.claimed(function).unwrap_or(Effect::Write)
    }

    /// Like [`EffectClaims::effect`], with `None` if the component claims nothing about the function.
    #[must_use]
    pub fn claimed(&self, function: &FunctionId) -> Option<Effect> {
        let id = function.unversioned();
        let last = id.rsplit('/').next().unwrap_or(id);
        let is_for_interface =
            |claim: &&EffectClaim| claim.interface == id || claim.interface == last;
        let claims = || self.claims.iter().filter(is_for_interface);
        let for_function = claims()
            .filter(|c| names_function(&c.function, &function.name) || c.has_wildcard(function))
            .map(|c| c.effect)
            .max();
        let for_interface = claims()
            .filter(|c| c.function == "*")
            .map(|c| c.effect)
            .max();
        for_function.or(for_interface)
    }
}

impl EffectClaim {
    fn has_wildcard(&self, function: &FunctionId) -> bool {
        self.function != "*" && matches_text(&self.function, &function.name)
    }
}

fn named(effect: &str) -> Effect {
    match effect {
        "local" => Effect::Local,
        "read" => Effect::Read,
        // Also for effects that only a later version of the interface defines.
        _ => Effect::Write,
    }
}

/// Whether `written` names a function, either by its component-model name or by this name without a
/// prefix such as `[method]`.
pub(super) fn names_function(written: &str, function: &str) -> bool {
    written == function
        || function
            .strip_prefix('[')
            .and_then(|f| f.split_once(']'))
            .is_some_and(|(_, f)| f == written)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn effect(claims: &[(&str, Effect)], name: &str) -> Effect {
        EffectClaims::new(claims.iter().copied())
            .effect(&FunctionId::new("manes:table/table@0.1.0", name))
    }

    #[test]
    fn what_is_not_named_is_a_write() {
        assert_eq!(effect(&[], "query"), Effect::Write);
        assert_eq!(
            effect(&[("table.other", Effect::Read)], "query"),
            Effect::Write
        );
        assert_eq!(
            effect(&[("tables.*", Effect::Read)], "query"),
            Effect::Write
        );
        for invalid in [
            "query",
            ".query",
            "table.",
            "*.*",
            "manes:table/table@0.1.query",
            "*",
        ] {
            assert_eq!(
                effect(&[(invalid, Effect::Local)], "query"),
                Effect::Write,
                "{invalid}"
            );
        }
    }

    #[test]
    fn the_nearer_claim_counts_and_among_equals_the_greater() {
        let claims = [
            ("table.*", Effect::Local),
            ("manes:table/table.query", Effect::Read),
        ];
        assert_eq!(effect(&claims, "query"), Effect::Read);
        assert_eq!(effect(&claims, "size"), Effect::Local);
        assert_eq!(
            effect(
                &[
                    ("table.query", Effect::Read),
                    ("table.query", Effect::Write)
                ],
                "query"
            ),
            Effect::Write
        );
    }

    #[test]
    fn methods_go_by_either_name() {
        assert_eq!(
            effect(
                &[("table.[method]rows.next", Effect::Read)],
                "[method]rows.next"
            ),
            Effect::Read
        );
        assert_eq!(
            effect(&[("table.rows.next", Effect::Read)], "[method]rows.next"),
            Effect::Read
        );
        assert_eq!(
            effect(&[("table.rows", Effect::Local)], "[constructor]rows"),
            Effect::Local
        );
    }

    #[test]
    fn claims_are_read_from_the_components_answer() {
        let pair = |name: &str, effect: &str| {
            Value::Tuple(vec![Value::String(name.into()), Value::Enum(effect.into())])
        };
        let answer = Value::List(vec![
            pair("table.query", "read"),
            pair("table.odd", "maybe"),
            Value::Bool(true),
        ]);
        let claims = EffectClaims::from_value(&answer);
        assert_eq!(
            claims.effect(&FunctionId::new("manes:table/table@0.1.0", "query")),
            Effect::Read
        );
        assert_eq!(
            claims.effect(&FunctionId::new("manes:table/table@0.1.0", "odd")),
            Effect::Write
        );
        assert_eq!(
            EffectClaims::from_value(&Value::Bool(true)),
            EffectClaims::default()
        );
    }
}
