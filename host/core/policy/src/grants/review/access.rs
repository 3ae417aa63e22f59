//! Sums up all rules about one target. Grants, restrictions and the rules of flows become clauses, of which each only takes away.

use super::Line;
use super::names::{lacks_argument, place};
use crate::grants::apis::Covered;
use crate::grants::conditions::{Approval, Conditions};
use crate::grants::outline::Catalog;
use crate::grants::restriction::Demand;
use crate::grants::set::{Grants, PEOPLE};
use crate::grants::target::Target;
use crate::topic::Pattern;
use serde::Serialize;
use std::fmt;

/// The beginning of the names of a program's own tools.
pub(super) const OWN: &str = "own/";
pub(super) const OUTSIDE: &str = "denied if it runs outside of the sandbox";

/// The rules of one section of the manifest.
#[derive(Debug, Clone, Copy)]
pub struct Policy<'a> {
    /// Its grants and restrictions.
    pub grants: &'a Grants,
    /// The tools and functions that exist.
    pub catalog: &'a Catalog,
    /// True for an existing program, whose own tools run freely unless a rule names them.
    pub is_program: bool,
    /// True if some of its functions run outside of the sandbox. Those are denied unless a rule names them.
    pub has_outside: bool,
}

/// What happens to the calls of one target. A narrower target may have an entry of its own.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Access {
    /// The calls, as a rule names them.
    pub target: String,
    /// Phrases such as `asks finance unless amount <= 50`.
    pub rules: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Clause {
    pub(super) demand: Demand,
    /// The `if` of a grant, which a doubtful value does not meet.
    pub(super) when: Conditions,
    /// The `if` of a restriction, which it does meet.
    pub(super) trigger: Conditions,
    /// Each of these exempts a call.
    pub(super) unless: Vec<Conditions>,
    pub(super) scope: Scope,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Scope {
    Everywhere,
    Flows(Pattern),
    /// A wildcard that crosses the one of the target, or some requests of a tool.
    Part(Target),
    PartInFlows(Target, Pattern),
}

impl Clause {
    fn new(demand: Demand, unless: Vec<Conditions>) -> Self {
        Self {
            demand,
            when: Conditions::default(),
            trigger: Conditions::default(),
            unless,
            scope: Scope::Everywhere,
        }
    }

    fn is_unconditional(&self) -> bool {
        self.when.is_empty()
            && self.trigger.is_empty()
            && self.unless.is_empty()
            && self.scope == Scope::Everywhere
    }

    pub(super) fn denies_all(&self) -> bool {
        self.demand == Demand::Deny && self.is_unconditional()
    }
}

impl Policy<'_> {
    /// Describes each target that the rules name, and each known tool or function of their servers.
    #[must_use]
    pub fn access(&self) -> Vec<Access> {
        let access = |target: &Target| Access {
            target: target.to_string(),
            rules: match self.has_outside && self.is_unwatched(target) {
                true => vec![OUTSIDE.to_owned(), "otherwise runs freely".to_owned()],
                false => phrases(&self.clauses(target)),
            },
        };
        let plain = self.plain_grants().map(|target| Access {
            target,
            rules: vec!["granted".to_owned()],
        });
        self.targets().iter().map(access).chain(plain).collect()
    }

    /// The grants that cannot have conditions.
    pub(super) fn plain_grants(&self) -> impl Iterator<Item = String> {
        let Grants {
            directories,
            env,
            secrets,
            ..
        } = self.grants;
        let folders = directories
            .iter()
            .map(|grant| format!("folder {} ({})", grant.host(), grant.access()));
        folders
            .chain(env.iter().map(|name| format!("variable {name}")))
            .chain(secrets.iter().map(|name| format!("secret {name}")))
    }

    pub(super) fn targets(&self) -> Vec<Target> {
        let granted = self.grants.targets();
        let mut named = granted.clone();
        for restriction in &self.grants.restrict {
            let parts = granted
                .iter()
                .filter_map(|target| restriction.target.part_of(target));
            named.extend(parts.chain(restriction.tool().map(|_| restriction.target.clone())));
        }
        for restriction in self.grants.flows.values().flat_map(|rules| &rules.restrict) {
            let part = |target| restriction.target.part_of(target);
            named.extend(granted.iter().filter_map(part));
        }
        let of_flows = self
            .grants
            .flows
            .values()
            .flat_map(|rules| rules.grants().lines())
            .map(|line| line.target);
        named.extend(of_flows.filter(|target| granted.iter().any(|wider| wider.includes(target))));
        named.extend(self.is_program.then(|| Target::Tool(format!("{OWN}*"))));
        let mut targets: Vec<Target> = named
            .iter()
            .flat_map(|target| self.neighbours(target))
            .collect();
        let lists = [
            "tools",
            "http",
            "capabilities",
            "models",
            "memory",
            "publish",
        ];
        targets.sort_by_cached_key(|target| {
            (
                lists.iter().position(|key| *key == target.key()),
                target.to_string(),
            )
        });
        targets.dedup();
        targets
    }

    /// All tools or functions of a target's server, or the target itself if they are not known.
    fn neighbours(&self, target: &Target) -> Vec<Target> {
        let server = place(target).map_or("*", |(server, _)| server);
        let mut all = Vec::from_iter((!self.catalog.contains_key(server)).then(|| target.clone()));
        for (known, functions) in self
            .catalog
            .iter()
            .filter(|(known, _)| crate::wildcard::matches_text(server, known))
        {
            all.extend(functions.keys().filter_map(|name| match target {
                Target::Tool(_) if !known.contains(':') => {
                    Some(Target::Tool(format!("{known}/{name}")))
                }
                Target::Function { interface, .. } => Some(Target::Function {
                    interface: interface.clone(),
                    name: name.clone(),
                }),
                _ => None,
            }));
        }
        all
    }

    /// True for a tool of the program that no rule names. The host does not see its calls.
    pub(super) fn is_unwatched(&self, target: &Target) -> bool {
        let Grants {
            tools, restrict, ..
        } = self.grants;
        let mut named = tools
            .iter()
            .map(|rule| rule.name())
            .chain(restrict.iter().filter_map(|line| line.tool()));
        self.is_program
            && matches!(target, Target::Tool(name) if name.starts_with(OWN))
            && !named
                .any(|name| name.starts_with(OWN) && Target::Tool(name.to_owned()).includes(target))
    }

    pub(super) fn clauses(&self, target: &Target) -> Vec<Clause> {
        if self.is_unwatched(target) {
            return Vec::new();
        }
        let mut clauses = of_grants(&self.grants.lines(), target);
        let of_flows = self.grants.flows.iter().flat_map(|(topic, rules)| {
            let lines = rules.restrict.iter();
            lines.map(move |line| (line, Some(topic)))
        });
        let everywhere = self.grants.restrict.iter().map(|line| (line, None));
        for (own, topic) in everywhere.chain(of_flows) {
            let of_requests = match target {
                Target::Tool(name) => self.grants.covered_requests(own, name, self.catalog),
                _ => None,
            };
            let scope = match own.target.part_of(target) {
                None if of_requests == Some(Covered::All) => Scope::Everywhere,
                None if of_requests.is_some() => Scope::Part(own.target.clone()),
                Some(_)
                    if own
                        .when
                        .paths_where(true)
                        .any(|path| lacks_argument(target, path, self.catalog)) =>
                {
                    continue;
                }
                Some(part) if part == *target => Scope::Everywhere,
                Some(part) if !target.includes(&part) => Scope::Part(part),
                _ => continue,
            };
            let scope = match (topic, scope) {
                (None, scope) => scope,
                (Some(topic), Scope::Part(part)) => Scope::PartInFlows(part, topic.clone()),
                (Some(topic), _) => Scope::Flows(topic.clone()),
            };
            clauses.push(Clause {
                demand: own.demand.clone(),
                when: Conditions::default(),
                trigger: own.when.clone(),
                unless: Vec::from_iter(own.unless.clone()),
                scope,
            });
        }
        for (topic, rules) in &self.grants.flows {
            if serde_json::json!(rules).get(target.key()).is_some() {
                let of_flow = of_grants(&rules.grants().lines(), target).into_iter();
                clauses.extend(of_flow.map(|clause| Clause {
                    scope: Scope::Flows(topic.clone()),
                    ..clause
                }));
            }
        }
        if let Target::Tool(name) = target
            && let Some(group) = name.strip_prefix(PEOPLE)
        {
            clauses.push(Clause::new(
                Demand::Ask(Approval {
                    group: Some(group.to_owned()),
                }),
                Vec::new(),
            ));
        }
        clauses.sort_by_key(|clause| match clause.demand {
            Demand::Deny => 0,
            Demand::Once(_) => 1,
            Demand::Ask(_) => 2,
        });
        clauses.dedup();
        clauses
    }
}

/// A call is denied unless one grant allows it. The first grant with `ask` counts, unless one without it allows the call.
fn of_grants(lines: &[Line], target: &Target) -> Vec<Clause> {
    let (asking, free): (Vec<&Line>, Vec<&Line>) = lines
        .iter()
        .filter(|line| line.target.includes(target))
        .partition(|line| line.asks());
    let once = free
        .iter()
        .chain(&asking)
        .filter_map(|line| line.once.clone());
    let mut clauses: Vec<Clause> = once
        .map(|once| Clause::new(Demand::Once(once), Vec::new()))
        .collect();
    let mut allowed: Vec<Conditions> = Vec::new();
    for (left, line) in (0..free.len() + asking.len())
        .rev()
        .zip(free.iter().chain(&asking))
    {
        let conditions = line.conditions.on_arguments();
        if allowed.iter().any(|wider| conditions.imply(wider)) {
            continue;
        }
        clauses.extend(line.conditions.approval().map(|approval| Clause {
            // The calls that the last grant does not allow are denied anyway.
            when: if left == 0 {
                Conditions::default()
            } else {
                conditions.clone()
            },
            ..Clause::new(Demand::Ask(approval.clone()), allowed.clone())
        }));
        allowed.retain(|narrower| !narrower.imply(&conditions));
        allowed.push(conditions);
    }
    clauses.extend(
        (!allowed.iter().any(Conditions::is_empty)).then(|| Clause::new(Demand::Deny, allowed)),
    );
    clauses
}

pub(super) fn phrases(clauses: &[Clause]) -> Vec<String> {
    if let Some(denial) = clauses.iter().find(|clause| clause.denies_all()) {
        return vec![denial.to_string()];
    }
    let always_asks =
        |clause: &Clause| matches!(clause.demand, Demand::Ask(_)) && clause.is_unconditional();
    let rest = match clauses {
        [] => Some("runs freely"),
        _ => (!clauses.iter().any(always_asks)).then_some("otherwise runs freely"),
    };
    clauses
        .iter()
        .map(ToString::to_string)
        .chain(rest.map(str::to_owned))
        .collect()
}

impl fmt::Display for Clause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.demand {
            Demand::Deny => f.write_str("denied")?,
            Demand::Once(once) => write!(f, "only {once}")?,
            Demand::Ask(Approval { group }) => {
                write!(f, "asks {}", group.as_deref().unwrap_or("a person"))?
            }
        }
        write!(f, "{}{}", self.when, self.trigger)?;
        for (index, exemption) in self.unless.iter().enumerate() {
            write!(
                f,
                "{} {}",
                if index == 0 { " unless" } else { ", or" },
                exemption.text()
            )?;
        }
        match &self.scope {
            Scope::Everywhere => Ok(()),
            Scope::Flows(topic) => write!(f, " in flows that begin with {topic}"),
            Scope::Part(part) => write!(f, " for {part}"),
            Scope::PartInFlows(part, topic) => {
                write!(f, " for {part} in flows that begin with {topic}")
            }
        }
    }
}
