//! Restrictions: rules that only take away. A call has to pass every one of them, so no other line cancels a restriction.
//!
//! ```text
//! restriction = target ("only if" conditions | "once per" paths | verdict ["if" conditions] ["unless" conditions])
//! verdict     = "never" | "ask" [group]
//! target      = SERVER/TOOL | METHOD host/path | namespace:package/interface["#" function]
//! ```
//!
//! In doubt, a restriction applies: to another spelling of its address, to another version of its interface, and to an argument
//! that is missing or of another type.

use super::capability::{CapabilityGrant, CapabilityGrantError};
use super::conditions::{Approval, ConditionError, ConditionReader, Conditions};
use super::decision::Decision;
use super::evidence::{Evidence, Spelling};
use super::http::{self, HttpGrant, HttpGrantError};
use super::legacy;
use super::once::{Once, UsedValue};
use super::target::Target;
use crate::classifier::{CallFacts, SCHEDULES};
use crate::function::unversioned;
use crate::wildcard::matches_text;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value as Json;
use std::borrow::Cow;
use std::fmt;
use std::str::FromStr;
use thiserror::Error;

/// The key of the list in the manifest.
pub const RESTRICT: &str = "restrict";

/// One line of `restrict`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Restriction {
    pub(super) target: Target,
    pub(super) demand: Demand,
    /// The conditions after `if`.
    pub(super) when: Conditions,
    /// The conditions that exempt a call.
    pub(super) unless: Option<Conditions>,
}

/// What happens to a call to which a restriction applies.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Demand {
    Deny,
    Ask(Approval),
    Once(Once),
}

/// Text that is not a restriction.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum RestrictionError {
    /// It names no calls.
    #[error(
        "a restriction begins with SERVER/TOOL, METHOD host/path or the interface of a capability component; the name of a server cannot contain `*`, and the limits of events stand in `publish`"
    )]
    Target,
    /// It makes no demand.
    #[error(
        "after the name, write one of `never`, `only if amount <= 50`, `ask`, `ask GROUP if amount > 50`, `ask unless amount <= 50` and `once per order`"
    )]
    Demand,
    /// Text follows a whole restriction.
    #[error(
        "cannot read `{0}`; join conditions with `and`, separate the values of `in` and the arguments of `once per` with commas, write numbers without units and separators, and give each demand a line of its own"
    )]
    Rest(String),
    /// Its path contains a placeholder.
    #[error(
        "a path is a prefix without placeholders; write it as in `POST example.com/orders ask if segment.3? = refund`"
    )]
    Placeholder,
    /// It negates a condition.
    #[error(
        "conditions have no `!=` and no `not`; swap `only if` for `never if`, or `if` for `unless`"
    )]
    Not,
    /// A source would trigger it.
    #[error(
        "an agent could avoid `if … from` by changing the value; name the trusted source after `unless` or `only if`"
    )]
    Source,
    /// It joins conditions with `or`.
    #[error(
        "restrictions have no `or`; list values with `in`, or write `never if` or `ask if` once for each case"
    )]
    Or,
    /// The address is invalid.
    #[error(transparent)]
    Request(#[from] HttpGrantError),
    /// The interface is invalid.
    #[error(transparent)]
    Interface(#[from] CapabilityGrantError),
    /// The conditions are invalid.
    #[error(transparent)]
    Condition(#[from] ConditionError),
}

impl Restriction {
    /// The name of the restricted tools, with wildcards.
    #[must_use]
    pub fn tool(&self) -> Option<&str> {
        match &self.target {
            Target::Tool(name) => Some(name),
            _ => None,
        }
    }

    /// The restricted requests.
    pub(super) const fn request(&self) -> Option<&HttpGrant> {
        match &self.target {
            Target::Request(address) => Some(address),
            _ => None,
        }
    }

    /// The same restriction, which denies where this one asks.
    #[must_use]
    pub fn without_question(&self) -> Self {
        let mut line = self.clone();
        if self.approval().is_some() {
            line.demand = Demand::Deny;
        }
        line
    }

    /// True if it asks people about calls that none of these restrictions plainly denies.
    #[must_use]
    pub fn asks_despite(&self, others: &[Self]) -> bool {
        let denies = |other: &Self| {
            *other == self.without_question()
                || (other.is_total() && other.target.restricts_all(&self.target))
        };
        self.approval().is_some() && !others.iter().any(denies)
    }

    /// True if it can ask people about a call of this tool.
    #[must_use]
    pub fn asks_about(&self, tool: &str) -> bool {
        self.approval().is_some() && self.target.restricts_all(&Target::Tool(tool.to_owned()))
    }

    /// Whether the answer of people can be the source of an argument.
    #[must_use]
    pub fn trusts_people(&self) -> bool {
        self.conditions().any(Conditions::trust_people)
    }

    /// Whether it denies every call of its target.
    #[must_use]
    pub fn is_total(&self) -> bool {
        self.demand == Demand::Deny && self.when.is_empty() && self.unless.is_none()
    }

    /// Whether it denies every call of its tool that has these arguments among others.
    #[must_use]
    pub fn refuses_all_with(&self, given: &Json) -> bool {
        let fails = |unless: &Conditions| !unless.decided_by(given).hold_for(given);
        self.demand == Demand::Deny
            && self.when.decided_by(given) == self.when
            && self.when.may_hold(given, None)
            && self.unless.as_ref().is_none_or(fails)
    }

    /// Whether people or earlier calls decide, and not only the arguments.
    #[must_use]
    pub fn asks_or_counts(&self) -> bool {
        self.demand != Demand::Deny
    }

    pub(super) const fn approval(&self) -> Option<&Approval> {
        match &self.demand {
            Demand::Ask(approval) => Some(approval),
            _ => None,
        }
    }

    pub(super) const fn once(&self) -> Option<&Once> {
        match &self.demand {
            Demand::Once(once) => Some(once),
            _ => None,
        }
    }

    pub(super) fn conditions(&self) -> impl Iterator<Item = &Conditions> {
        std::iter::once(&self.when).chain(&self.unless)
    }

    /// The names of the arguments that it checks or counts.
    pub fn argument_names(&self) -> impl Iterator<Item = &str> {
        let paths = self
            .conditions()
            .flat_map(|all| all.paths().chain(all.right_paths()))
            .chain(self.once().into_iter().flat_map(Once::paths));
        paths.filter_map(|path| Some(path.first()?.as_str()))
    }

    /// Whether it names a field in the body of a request.
    pub(super) fn reads_body(&self) -> bool {
        matches!(self.target, Target::Request(_))
            && self.argument_names().any(|name| name == "body")
    }

    pub(super) fn covers(&self, facts: &CallFacts) -> bool {
        match (&self.target, facts) {
            (Target::Tool(own), CallFacts::Tool { name, .. }) => matches_text(own, name),
            (Target::Request(own), _) => own.resembles(facts),
            (
                Target::Function {
                    interface: own,
                    name,
                },
                CallFacts::Capability {
                    interface,
                    function,
                    ..
                },
            ) => own == unversioned(interface) && matches_text(name, function),
            _ => false,
        }
    }

    /// A denial or the demand for an approval, to combine with the decision of the grants. `None` if the call is not affected.
    pub(super) fn decide(&self, facts: &CallFacts, evidence: &Evidence) -> Option<Decision> {
        if !self.covers(facts) || self.once().is_some() {
            return None;
        }
        let [arguments, tolerant] = readings(facts);
        if ![&arguments, &tolerant]
            .iter()
            .any(|read| self.when.may_hold(read, evidence.user()))
        {
            return None;
        }
        let spelling = match self.target {
            Target::Request(_) => Spelling::Exact,
            _ => Spelling::Loose,
        };
        let reason = match &self.unless {
            Some(unless) => match unless.check(&arguments, evidence, spelling) {
                Ok(()) => legacy::hidden_address(unless, &arguments)?,
                Err(unmet) => unmet.reason,
            },
            None if self.when.is_empty() => "it is never allowed".to_owned(),
            None => format!(
                "it is not allowed if {}, or if that is unclear",
                self.when.text()
            ),
        };
        let rule = format!("{RESTRICT} {self}");
        Some(match self.approval() {
            Some(approval) => Decision::Allow {
                rule,
                approvers: Some(approval.group.iter().cloned().collect()),
            },
            None => Decision::Deny {
                rule,
                action: format!("{facts}: {reason}{}", self.hint(facts)),
                allow_with: None,
            },
        })
    }

    /// The values that a call uses up.
    pub(super) fn used(&self, facts: &CallFacts) -> Result<Vec<UsedValue>, String> {
        let Some(once) = self.once().filter(|_| self.covers(facts)) else {
            return Ok(Vec::new());
        };
        let name = match facts {
            CallFacts::Tool { name, .. } => name.clone(),
            CallFacts::Capability {
                interface,
                function,
                ..
            } => format!("{}#{function}", unversioned(interface)),
            CallFacts::Http { method, .. } if let Target::Request(address) = &self.target => {
                address.place().replacen('*', method, 1)
            }
            _ => return Ok(Vec::new()),
        };
        let [_, arguments] = readings(facts);
        once.used(&name, &arguments)
            .map_err(|why| why + self.hint(facts))
    }

    fn hint(&self, facts: &CallFacts) -> &'static str {
        match facts {
            CallFacts::Http { body: None, .. } if self.reads_body() => {
                "; the host reads a body only if it is unambiguous JSON or a form, and has that content type"
            }
            _ => "",
        }
    }
}

/// The arguments of a call as it was made, and as a tolerant server reads them.
fn readings(facts: &CallFacts) -> [Cow<'_, Json>; 2] {
    match facts {
        CallFacts::Tool { arguments, .. } | CallFacts::Capability { arguments, .. }
            if !arguments.is_null() =>
        {
            [arguments; 2].map(Cow::Borrowed)
        }
        // A text has no fields, so every condition on one of them is in doubt.
        _ => http::readings(facts)
            .unwrap_or_else(|| [""; 2].map(Json::from))
            .map(Cow::Owned),
    }
}

/// Reads the target at the beginning of a restriction, and returns it with the rest.
fn target(text: &str) -> Result<(Target, &str), RestrictionError> {
    fn word(text: &str) -> (&str, &str) {
        text.trim()
            .split_once(char::is_whitespace)
            .unwrap_or((text.trim(), ""))
    }
    let (first, rest) = word(text);
    let (address, after_address) = word(rest);
    match first.split_once('/') {
        None if address.contains("/:") || address.contains("/{") || address.contains("/*/") => {
            Err(RestrictionError::Placeholder)
        }
        None if address.contains(['/', '.', ':'])
            && !["never", "ask", "only", "once"].contains(&first) =>
        {
            Ok((
                Target::Request(format!("{first} {address}").parse()?),
                after_address,
            ))
        }
        Some((package, _))
            if package.contains(':') && !first.starts_with(SCHEDULES) && !first.contains("://") =>
        {
            let grant: CapabilityGrant = first.parse()?;
            let (interface, name) = (
                unversioned(grant.interface()).to_owned(),
                grant.function().to_owned(),
            );
            Ok((Target::Function { interface, name }, rest))
        }
        Some((server, tool))
            if !server.is_empty() && !tool.is_empty() && !server.contains(['*', ':', '.']) =>
        {
            Ok((Target::Tool(first.to_owned()), rest))
        }
        _ => Err(RestrictionError::Target),
    }
}

impl FromStr for Restriction {
    type Err = RestrictionError;

    fn from_str(text: &str) -> Result<Self, RestrictionError> {
        let (target, rest) = target(text).map_err(|error| match text.starts_with("publish ") {
            // The error would be about a request with the method PUBLISH.
            true => RestrictionError::Target,
            false => error,
        })?;
        if (rest.contains("!=") || rest.contains(" not ")) && !rest.contains(['"', '\'']) {
            return Err(RestrictionError::Not);
        }
        let mut reader = ConditionReader { rest };
        let (mut when, mut unless) = (Conditions::default(), None);
        let demand = if words(&mut reader, ["only", "if"]) {
            unless = Some(reader.conditions()?);
            Demand::Deny
        } else if words(&mut reader, ["once", "per"]) {
            Demand::Once(Once::read(&mut reader)?)
        } else {
            let has_no_group = matches!(rest.split_whitespace().nth(1), Some("if" | "unless"));
            let demand = if reader.word("never") {
                Demand::Deny
            } else if has_no_group && reader.word("ask") {
                Demand::Ask(Approval { group: None })
            } else {
                Demand::Ask(reader.approval().ok_or(RestrictionError::Demand)?)
            };
            if reader.word("if") {
                when = reader.conditions()?.into_test();
            }
            if reader.word("unless") {
                unless = Some(reader.conditions()?);
            }
            demand
        };
        if let (Target::Request(_), Some(unless)) = (&target, &mut unless) {
            unless.widen(http::is_in_path);
        }
        match reader.rest.split_whitespace().next() {
            Some("or") => Err(RestrictionError::Or),
            Some(_) => Err(RestrictionError::Rest(reader.rest.trim().to_owned())),
            None if when.need_sources() => Err(RestrictionError::Source),
            None => Ok(Self {
                target,
                demand,
                when,
                unless,
            }),
        }
    }
}

/// Reads both words, or none.
fn words(reader: &mut ConditionReader<'_>, words: [&str; 2]) -> bool {
    reader.rest.split_whitespace().take(2).eq(words) && words.iter().all(|word| reader.word(word))
}

impl fmt::Display for Restriction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ", self.target)?;
        match (&self.demand, &self.unless) {
            (Demand::Deny, Some(limit)) if self.when.is_empty() => return write!(f, "only{limit}"),
            (Demand::Deny, _) => f.write_str("never")?,
            (Demand::Once(once), _) => once.fmt(f)?,
            (Demand::Ask(Approval { group: None }), _) => f.write_str("ask")?,
            (Demand::Ask(Approval { group: Some(group) }), _) => write!(f, "ask {group}")?,
        }
        self.when.fmt(f)?;
        self.unless
            .iter()
            .try_for_each(|unless| write!(f, " unless {}", unless.text()))
    }
}

impl Serialize for Restriction {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Restriction {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        text.parse()
            .map_err(|error| serde::de::Error::custom(format_args!("{text:?}: {error}")))
    }
}
