//! Reads the rules of an agent without a call, for its owner. Nothing here takes part in a decision.
//!
//! | module | question |
//! |---|---|
//! | `void` | Does another line cancel this one? |
//! | `names` | Do the tools and arguments in the rules exist? |
//! | `inputs` | Does a step of a workflow give a tool what it takes? |
//! | `wildcards` | Does an allowed value mean what it seems to? |
//! | `routes` | Can the agent make a limited call in another way? |
//! | `changes` | Which lines have another meaning than in the last release? |
//! | `access` | What runs freely, what asks whom, and what is denied? |
//! | `widening` | What does a new version allow that the old one did not? |

mod access;
mod changes;
mod inputs;
mod names;
mod routes;
mod void;
mod widening;
mod wildcards;

pub use access::{Access, Policy};
pub use inputs::input_slip;
pub use names::answer_slip;
pub use routes::PROVIDER;

use super::conditional::ConditionalGrant;
use super::conditions::Conditions;
use super::declared::Reader;
use super::flow::FlowRules;
use super::once::Once;
use super::outline::Catalog;
use super::restriction::{RESTRICT, Restriction};
use super::rule::Rule;
use super::set::Grants;
use super::target::Target;
use crate::budget::Budget;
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
    /// The rule may be meant as it is, and lets no call pass that it seems to stop. Only such a rule is accepted.
    Doubtful,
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
        let reaches_api = |line: &Restriction| self.reach_api(line, catalog);
        let void = void::among_grants(&lines)
            .into_iter()
            .chain(void::with_restrictions(
                &lines,
                &self.restrict,
                &reaches_api,
            ));
        // A misspelt name explains the other problems of its rule.
        let void: Vec<Problem> = void
            .filter(|void| problems.iter().all(|named| named.rule != void.rule))
            .collect();
        problems.extend(void);
        problems.extend(wildcards::check(&lines, &self.restrict));
        problems
    }

    /// The problems of restrictions that apply to all of these agents.
    pub fn shared_problems(
        agents: impl Iterator<Item = Self>,
        restrict: &[Restriction],
        catalog: &Catalog,
    ) -> Vec<Problem> {
        if restrict.is_empty() {
            return Vec::new();
        }
        let agents = Vec::from_iter(agents);
        let lines = Vec::from_iter(agents.iter().flat_map(Self::lines));
        let reaches_api =
            |line: &Restriction| agents.iter().any(|agent| agent.reach_api(line, catalog));
        let mut problems = names::check(&lines, restrict, catalog);
        let void = void::with_restrictions(&lines, restrict, &reaches_api);
        let is_new = |void: &Problem| problems.iter().all(|named| named.rule != void.rule);
        let mut void = Vec::from_iter(void.into_iter().filter(is_new));
        // The server knows the name of such a tool, and the line holds for agents that are loaded later.
        let is_reached =
            |line: &Restriction| lines.iter().any(|own| line.target.overlaps(&own.target));
        for line in restrict
            .iter()
            .filter(|line| line.tool().is_some() && !is_reached(line))
        {
            for problem in void.iter_mut().filter(|one| one.rule == line.to_string()) {
                problem.kind = ProblemKind::Doubtful;
            }
        }
        problems.extend(void);
        problems.extend(wildcards::check(&[], restrict));
        problems.retain(|problem| problem.key == RESTRICT);
        problems
    }

    /// What the grants name.
    pub(super) fn targets(&self) -> Vec<Target> {
        self.lines().into_iter().map(|line| line.target).collect()
    }

    /// The rules and budgets that read the arguments of a call, or show them to a person.
    pub(super) fn readers(&self) -> Vec<Reader> {
        let reader = |target, conditions: &Conditions, once: Option<&Once>, asks| Reader {
            target,
            paths: conditions
                .paths()
                .chain(conditions.right_paths())
                .chain(once.into_iter().flat_map(Once::paths))
                .map(|path| (path.to_vec(), conditions.limit(path)))
                .collect(),
            asks,
        };
        let of_flows = self.flows.values().flat_map(|rules| rules.grants().lines());
        let grants = self.lines().into_iter().chain(of_flows).map(|line| {
            let asks = line.asks();
            reader(line.target, &line.conditions, line.once.as_ref(), asks)
        });
        let restrictions = self.restrictions().map(|line| {
            let conditions = line
                .conditions()
                .fold(Conditions::default(), Conditions::and);
            let asks = line.approval().is_some();
            reader(line.target.clone(), &conditions, line.once(), asks)
        });
        let budgets = self.budgets.all().filter_map(|budget| {
            Some(Reader {
                target: Target::Tool(budget.target()?.to_owned()),
                paths: vec![(summed_path(budget)?, true)],
                asks: false,
            })
        });
        let all = grants.chain(restrictions).chain(budgets);
        all.filter(|reader| reader.asks || !reader.paths.is_empty())
            .collect()
    }

    /// Whether a restriction covers a call that these grants name.
    #[must_use]
    pub fn reach(&self, restriction: &Restriction) -> bool {
        let covers = |line: &Line| restriction.target.part_of(&line.target).is_some();
        self.lines().iter().any(covers) || self.reach_route(restriction)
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
        self.grants().problems(catalog)
    }

    /// The lines that allow nothing, because none of these agents is granted their calls.
    pub fn ungranted(
        &self,
        agents: impl Iterator<Item = Grants>,
        catalog: &Catalog,
    ) -> Vec<Problem> {
        let granted = Vec::from_iter(agents.flat_map(|agent| agent.targets()));
        let is_idle = |line: &Line| {
            // A wrong name at a known server is reported with its correction.
            names::schemas(&line.target, catalog).is_ok()
                && !line.text.starts_with(access::OWN)
                && !granted.iter().any(|own| line.target.overlaps(own))
        };
        let problem = |line: Line| {
            let fault = "allows nothing, because no agent is granted such a call".to_owned();
            let correction = "check its spelling, or remove it".to_owned();
            line.problem(ProblemKind::Doubtful, fault, correction)
        };
        let lines = self.grants().lines().into_iter();
        lines.filter(is_idle).map(problem).collect()
    }
}

fn summed_path(budget: &Budget) -> Option<Vec<String>> {
    Some(budget.argument()?.split('.').map(str::to_owned).collect())
}

/// The problem of a budget over an argument that a tool of its target lacks. The budget refuses each call of that tool.
#[must_use]
pub fn sum_problem(budget: &Budget, catalog: &Catalog) -> Option<Problem> {
    let (path, target) = (summed_path(budget)?, budget.target()?);
    let limit = format!("{} > 0", budget.argument()?).parse().ok()?;
    let schemas = names::schemas(&Target::Tool(target.to_owned()), catalog).ok()?;
    let check = |schema| names::check_argument(schema, &path, &limit).err();
    let slip = schemas.into_iter().find_map(check)?;
    Some(Problem {
        kind: ProblemKind::Misleading,
        key: "budget",
        rule: budget.to_string(),
        fault: match target.contains('*') {
            true => format!("{} in one of its tools", slip.fault),
            false => slip.fault,
        },
        correction: slip.correction,
    })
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
