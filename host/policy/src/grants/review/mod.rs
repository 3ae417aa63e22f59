//! Reads the rules of an agent without a call, for its owner. Nothing here takes part in a decision.
//!
//! | module | question |
//! |---|---|
//! | `void` | Does another line cancel this one? |
//! | `names` | Do the tools and arguments in the rules exist? |
//! | `access` | What runs freely, what asks whom, and what is denied? |
//! | `widening` | What does a new version allow that the old one did not? |

mod access;
mod names;
mod void;
mod widening;

pub use access::{Access, Policy};
pub use names::{Catalog, Functions};

use super::conditional::ConditionalGrant;
use super::conditions::Conditions;
use super::flow::FlowRules;
use super::once::Once;
use super::restriction::Restriction;
use super::rule::Rule;
use super::set::Grants;
use super::target::Target;
use std::fmt;

/// A rule that cannot do what it says.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Problem {
    /// What follows from it.
    pub kind: ProblemKind,
    /// The list that contains the rule.
    pub key: &'static str,
    /// The text of the rule.
    pub rule: String,
    /// Continues a sentence that begins with the rule.
    pub fault: String,
    /// What the owner should do.
    pub correction: String,
}

/// The consequence of a problem.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProblemKind {
    /// Without the rule, the same calls would run, ask and be denied.
    Void,
    /// The rule has an effect, but not the one that it suggests.
    Misleading,
    /// A restriction names something that does not exist, so the calls that it means are not restricted.
    Misspelt,
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "`{}` {}; {}", self.rule, self.fault, self.correction)
    }
}

impl Grants {
    /// The problems of an agent's own lists. Names are checked as far as the catalog knows their servers.
    #[must_use]
    pub fn problems(&self, catalog: &Catalog) -> Vec<Problem> {
        let lines = self.lines();
        let mut problems = names::check(&lines, &self.restrict, catalog);
        let void = void::among_grants(&lines)
            .into_iter()
            .chain(void::with_restrictions(&lines, &self.restrict));
        // A misspelt name explains the other problems of its rule.
        let void: Vec<Problem> = void
            .filter(|void| problems.iter().all(|named| named.rule != void.rule))
            .collect();
        problems.extend(void);
        problems
    }

    /// Whether a restriction covers a call that these grants name.
    #[must_use]
    pub fn reach(&self, restriction: &Restriction) -> bool {
        self.lines()
            .iter()
            .any(|line| restriction.target.part_of(&line.target).is_some())
    }

    fn lines(&self) -> Vec<Line> {
        let named = |rules: &[Rule], target: fn(String) -> Target| {
            let line = |rule: &Rule| Line {
                once: rule.once().cloned(),
                ..Line::new(rule, target(rule.name().to_owned()))
            };
            rules.iter().map(line).collect::<Vec<_>>()
        };
        let mut lines = named(&self.tools, Target::Tool);
        lines.extend(self.http.iter().map(|grant| {
            let address = grant
                .clone()
                .with_conditions(Conditions::default())
                .with_on_unknown(None);
            Line::new(grant, Target::Request(address))
        }));
        lines.extend(self.capabilities.iter().map(|grant| {
            let (interface, name) = (grant.interface().to_owned(), grant.function().to_owned());
            Line::new(grant, Target::Function { interface, name })
        }));
        lines.extend(named(&self.models, Target::Model));
        lines.extend(named(&self.memory, Target::Memory));
        lines.extend(
            self.publish
                .iter()
                .map(|grant| Line::new(grant, Target::Topic(grant.topic().clone()))),
        );
        lines
    }
}

impl FlowRules {
    /// Like [`Grants::problems`].
    #[must_use]
    pub fn problems(&self, catalog: &Catalog) -> Vec<Problem> {
        let mut problems = self.grants().problems(catalog);
        // This section has no list of restrictions.
        for problem in problems
            .iter_mut()
            .filter(|problem| problem.correction.contains("restrict = "))
        {
            problem.correction += " in the section of each agent, or narrow the grants here";
        }
        problems
    }
}

/// A grant of any list.
#[derive(Debug)]
struct Line {
    text: String,
    target: Target,
    conditions: Conditions,
    once: Option<Once>,
}

impl Line {
    fn new(grant: &impl ConditionalGrant, target: Target) -> Self {
        Self {
            text: grant.to_string(),
            target,
            conditions: grant.conditions().clone(),
            once: None,
        }
    }

    const fn asks(&self) -> bool {
        self.conditions.approval().is_some()
    }

    fn problem(&self, kind: ProblemKind, fault: String, correction: String) -> Problem {
        Problem {
            kind,
            key: self.target.key(),
            rule: self.text.clone(),
            fault,
            correction,
        }
    }
}
