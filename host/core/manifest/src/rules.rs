//! Reviews the rules of a manifest, and compares them with those of another one.

use crate::retention::RETAIN;
use crate::void_limits::STRICT_RULES;
use crate::{CapabilitySection, Manifest, SecretSection, place};
use manes_engine::content::own;
use manes_engine::deploy::revealed;
use manes_engine::providers::may_use_server;
use manes_policy::budget::Budget;
use manes_policy::grants::{
    Access, Catalog, Grants, Policy, Problem, ProblemKind, RESTRICT, Restriction, Rule,
};
use manes_policy::toml::quoted;
use std::fmt;

/// A rule that cannot do what it says, with its section.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RuleProblem {
    /// Empty for a line at the top of the manifest.
    kind: String,
    name: String,
    problem: Problem,
}

impl RuleProblem {
    /// True if no host accepts a new manifest with this line.
    #[must_use]
    pub fn is_fatal(&self) -> bool {
        self.problem.kind != ProblemKind::Doubtful
    }

    /// Whether the line may fail to limit this agent.
    #[must_use]
    pub fn concerns(&self, manifest: &Manifest, agent: &str) -> bool {
        let Some(section) = manifest.agent.get(agent) else {
            return false;
        };
        let uses = |server: &str| may_use_server(&section.tools, server);
        let Problem { key, rule, .. } = &self.problem;
        match (&*self.kind, *key) {
            ("schedule", _) | (_, STRICT_RULES | RETAIN) => false,
            ("model", _) => manifest
                .models_for(&manifest.agent_grants(section))
                .contains(self.name.as_str()),
            ("secret", _) => {
                let has_it = |server: &String| {
                    let capability = manifest.capability.get(server);
                    capability.is_some_and(|own| {
                        own.secrets.contains(&self.name)
                            && (uses(server) || !section.capabilities.is_empty())
                    }) || (uses(server) && manifest.secrets_of_server(server).contains(&&self.name))
                };
                let servers = manifest.mcp.keys().chain(manifest.openapi.keys());
                section.secrets.contains(&self.name)
                    || servers.chain(manifest.capability.keys()).any(has_it)
            }
            ("" | "flow", RESTRICT) if let Ok(line) = rule.parse::<Restriction>() => {
                let server = line.tool().and_then(|tool| tool.split('/').next());
                let has_typed_calls = !section.capabilities.is_empty();
                match server {
                    Some(server) => {
                        uses(server)
                            || (has_typed_calls && manifest.capability.contains_key(server))
                    }
                    None => {
                        has_typed_calls || !section.http.is_empty() || !section.tools.is_empty()
                    }
                }
            }
            ("" | "flow", _) => true,
            _ if manifest.agent.contains_key(&self.name) => self.name == agent,
            _ => uses(&self.name) || !section.capabilities.is_empty(),
        }
    }
}

impl fmt::Display for RuleProblem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.kind.is_empty() {
            return self.problem.fmt(f);
        }
        let name = if self.kind == "flow" {
            &quoted(&self.name)
        } else {
            &self.name
        };
        write!(f, "[{}.{name}]: {}", self.kind, self.problem)
    }
}

impl Manifest {
    /// The rules that cannot do what they say. Names are checked for the servers in `catalog`.
    #[must_use]
    pub fn rule_problems(&self, catalog: &Catalog) -> Vec<RuleProblem> {
        let own = self.all_grants().map(|(name, mut grants)| {
            let mut routes =
                grants.second_routes(&self.restrict, catalog, |server| self.url_of(server));
            routes.extend(grants.misspelt_fields(catalog));
            if let Some(agent) = self.agent.get(name) {
                grants.restrict.clone_from(&agent.restrict);
            } else if let Some(capability) = self.capability.get(name) {
                grants.restrict.clone_from(&capability.restrict);
            }
            // A record has the restrictions for all agents among those of each one.
            if self.is_recorded {
                grants.restrict.retain(|line| !self.restrict.contains(line));
            }
            let mut problems = grants.problems(catalog);
            routes.retain(|route| {
                problems
                    .iter()
                    .all(|known| known.rule != route.rule || known.kind == ProblemKind::Doubtful)
            });
            problems.extend(routes);
            (self.kind_of(name), name, problems)
        });
        let lists = self.flow.iter();
        let lists = lists.map(|(topic, rules)| ("flow", topic.as_str(), &rules.restrict));
        let shared = lists
            .chain([("", "", &self.restrict)])
            .map(|(kind, name, lines)| {
                let agents = self.agent.values().map(|agent| self.agent_grants(agent));
                let all = agents.chain(self.capability.values().map(CapabilitySection::requests));
                (kind, name, Grants::shared_problems(all, lines, catalog))
            });
        let of_flows = self
            .flow
            .iter()
            .map(|(topic, rules)| ("flow", topic.as_str(), rules.problems(catalog)));
        let budgets = self.budgets().filter_map(|(name, budget)| {
            let kind = if name.is_empty() {
                ""
            } else {
                self.kind_of(name)
            };
            Some((
                kind,
                name,
                vec![self.budget_problem(name, budget, catalog)?],
            ))
        });
        let placed = own
            .chain(of_flows)
            .chain(self.unjudged_requests())
            .chain(shared)
            .chain(budgets)
            .chain(self.idle_lines(catalog))
            .chain(self.undecided_threads())
            .chain(self.sources_without_users())
            .flat_map(|(kind, name, problems)| {
                problems.into_iter().map(|problem| RuleProblem {
                    kind: kind.to_owned(),
                    name: name.to_owned(),
                    problem,
                })
            });
        let of_steps = self.workflow.iter().flat_map(|(name, section)| {
            let problems = self.step_problems(name, section, catalog);
            problems.into_iter().map(|problem| RuleProblem {
                kind: "workflow".to_owned(),
                name: name.clone(),
                problem,
            })
        });
        placed.chain(of_steps).collect()
    }

    /// # Errors
    /// The fatal ones of these problems, below the line of the first.
    pub fn refuse_fatal(&self, problems: &[RuleProblem]) -> Result<(), String> {
        let fatal = problems.iter().filter(|problem| problem.is_fatal());
        let texts: Vec<String> = fatal.clone().map(ToString::to_string).collect();
        fatal.into_iter().next().map_or(Ok(()), |first| {
            let mut path = vec![&*first.kind, &first.name, first.problem.key];
            path.retain(|part| !part.is_empty());
            Err(place::at(&self.text, &path, &texts.join("\n")))
        })
    }

    /// The problems of which a host would warn.
    ///
    /// # Errors
    /// The problems for which a host would refuse the manifest.
    pub fn check_rules(&self, catalog: &Catalog) -> Result<Vec<String>, String> {
        let problems = self.rule_problems(catalog);
        self.refuse_fatal(&problems)?;
        Ok(problems.iter().map(ToString::to_string).collect())
    }

    fn url_of(&self, server: &str) -> Option<String> {
        let of_api = self.openapi.get(server).map(|api| api.url.clone());
        of_api.or_else(|| self.mcp.get(server)?.url.clone())
    }

    /// Whether a rule says more about a server than `SERVER/*`, so that its names have to be checked.
    #[must_use]
    pub fn names_tools_of(&self, server: &str) -> bool {
        let of_flows = self
            .flow
            .values()
            .flat_map(|rules| rules.tools.iter().flatten());
        let rules = self
            .agent
            .values()
            .flat_map(|agent| &agent.tools)
            .chain(of_flows);
        let specific = rules.filter(|rule| {
            !rule.name().ends_with("/*")
                || rule.argument_names().next().is_some()
                || rule.needs_approval()
        });
        let restricted = self
            .agent
            .values()
            .flat_map(|agent| &agent.restrict)
            .chain(self.shared_restrictions())
            .filter_map(|line| line.tool());
        specific
            .map(Rule::name)
            .chain(restricted)
            .chain(self.budgets().filter_map(|(_, budget)| budget.target()))
            .any(|name| name.split('/').next() == Some(server))
            || self.restricts_requests_of(server)
            || (self.capability.contains_key(server)
                && self.agent.values().any(|agent| {
                    !agent.capabilities.is_empty() && may_use_server(&agent.tools, server)
                }))
    }

    /// Whether a restriction is about the address of a web API.
    fn restricts_requests_of(&self, server: &str) -> bool {
        let api = self.openapi.get(server).and_then(|api| api.for_rules());
        let own = self.agent.values().flat_map(|agent| &agent.restrict);
        let mut lines = own.chain(self.shared_restrictions());
        api.is_some_and(|api| lines.any(|line| api.is_near(line)))
    }

    /// What the agent or capability `name` may do.
    #[must_use]
    pub fn access(&self, name: &str, catalog: &Catalog) -> Vec<Access> {
        let catalog = &self.without_foreign_skills(name, catalog);
        let mut access = self
            .policy(name, &self.grants(name).unwrap_or_default(), catalog)
            .access();
        let rules = self.native_powers(name);
        access.extend((!rules.is_empty()).then(|| Access {
            target: "native".to_owned(),
            rules,
        }));
        access
    }

    /// What this manifest allows and an older one did not.
    #[must_use]
    pub fn widenings(&self, catalog: &Catalog, old: &Self, old_catalog: &Catalog) -> Vec<String> {
        let mut found = Vec::new();
        let has_same_tools = catalog == old_catalog;
        for (name, grants) in self.all_grants() {
            let before = old.grants(name).unwrap_or_default();
            if before != grants || !has_same_tools {
                let catalog = &self.without_foreign_skills(name, catalog);
                let old_catalog = &old.without_foreign_skills(name, old_catalog);
                let widenings = self.policy(name, &grants, catalog).widenings(&old.policy(
                    name,
                    &before,
                    old_catalog,
                ));
                found.extend(
                    widenings
                        .iter()
                        .map(|what| format!("[{}.{name}] {what}", self.kind_of(name))),
                );
            }
        }
        for name in self.agent.keys() {
            let before = old.native_powers(name);
            let new = self
                .native_powers(name)
                .into_iter()
                .filter(|power| !before.contains(power));
            found.extend(new.map(|power| format!("[agent.{name}] {power}")));
        }
        for name in self.agent.keys().chain(self.capability.keys()) {
            let [now, before] =
                [self, old].map(|own| own.settings_of(name).map(revealed).unwrap_or_default());
            let new = now
                .values()
                .filter(|secret| before.values().all(|own| own != *secret));
            let kind = self.kind_of(name);
            found.extend(new.map(|secret| {
                format!("[{kind}.{name}] gets the real value of the secret {secret}")
            }));
        }
        for (name, now) in self.secret.iter().filter(|(_, now)| !now.to.is_empty()) {
            let is_wider = |before: &SecretSection| {
                now.to.iter().any(|to| !before.to.contains(to))
                    || (&now.header, &now.query, &now.field)
                        != (&before.header, &before.query, &before.field)
            };
            found.extend(old.secret.get(name).is_some_and(is_wider).then(|| {
                format!("[secret.{name}] can be sent to other addresses or in other places")
            }));
        }
        found
    }

    fn policy<'a>(&self, name: &str, grants: &'a Grants, catalog: &'a Catalog) -> Policy<'a> {
        let program = self
            .agent
            .get(name)
            .filter(|agent| agent.function.is_some() && !self.has_server(own::SERVER));
        Policy {
            grants,
            catalog,
            is_program: program.is_some(),
            has_outside: program.is_some_and(|agent| agent.outside.is_some()),
        }
    }

    /// The restrictions at the top of the manifest, and those of its flow sections.
    pub(crate) fn shared_restrictions(&self) -> impl Iterator<Item = &Restriction> {
        let of_flows = self.flow.values().flat_map(|rules| &rules.restrict);
        self.restrict.iter().chain(of_flows)
    }

    /// Each budget with the name of its agent, which is empty for those of all agents.
    fn budgets(&self) -> impl Iterator<Item = (&str, &Budget)> {
        let own = self
            .agent
            .iter()
            .map(|(name, agent)| (name.as_str(), &agent.budget));
        let all = own.chain([("", &self.budget)]);
        all.flat_map(|(name, budgets)| budgets.iter().map(move |budget| (name, budget)))
    }

    fn all_grants(&self) -> impl Iterator<Item = (&str, Grants)> {
        let names = self.agent.keys().chain(self.capability.keys());
        names.filter_map(|name| Some((name.as_str(), self.grants(name)?)))
    }
}
