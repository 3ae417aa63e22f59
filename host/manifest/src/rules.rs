//! Checks the rules of a manifest, and compares them with those of another one.

use crate::{Manifest, SecretSection, place};
use manes_engine::content::own;
use manes_policy::budget::Budget;
use manes_policy::classifier::DEFAULT_MODEL;
use manes_policy::grants::{
    ANSWER_SECONDS_MAX, Access, Catalog, Grants, PEOPLE, Policy, Problem, ProblemKind, RESTRICT,
    Rule,
};
use manes_policy::toml::quoted;
use std::fmt;

/// A rule that cannot do what it says, with its section.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RuleProblem {
    kind: String,
    name: String,
    problem: Problem,
    /// True if no host accepts the manifest.
    pub is_fatal: bool,
}

impl fmt::Display for RuleProblem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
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
        let own = self
            .all_grants()
            .map(|(name, grants)| (self.kind_of(name), name, grants.problems(catalog)));
        let of_flows = self
            .flow
            .iter()
            .map(|(topic, rules)| ("flow", topic.as_str(), rules.problems(catalog)));
        let placed = own.chain(of_flows).flat_map(|(kind, name, problems)| {
            problems.into_iter().map(|problem| RuleProblem {
                kind: kind.to_owned(),
                name: name.to_owned(),
                is_fatal: self.strict_rules || problem.kind == ProblemKind::Misspelt,
                problem,
            })
        });
        placed.collect()
    }

    /// # Errors
    /// The fatal ones of these problems, below the line of the first.
    pub fn refuse_fatal(&self, problems: &[RuleProblem]) -> Result<(), String> {
        let fatal = problems.iter().filter(|problem| problem.is_fatal);
        let texts: Vec<String> = fatal.clone().map(ToString::to_string).collect();
        fatal.into_iter().next().map_or(Ok(()), |first| {
            Err(place::at(
                &self.text,
                &[&first.kind, &first.name, first.problem.key],
                &texts.join("\n"),
            ))
        })
    }

    /// Only files are checked in this way. A stored version has to open even if a later Manes finds more problems.
    pub(super) fn with_checked_rules(self) -> Result<Self, String> {
        self.refuse_fatal(&self.rule_problems(&Catalog::new()))?;
        Ok(self)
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
        let specific = rules
            .filter(|rule| !rule.name().ends_with("/*") || rule.argument_names().next().is_some());
        let restricted = self
            .agent
            .values()
            .flat_map(|agent| &agent.restrict)
            .filter_map(|line| line.tool());
        specific
            .map(Rule::name)
            .chain(restricted)
            .any(|name| name.split('/').next() == Some(server))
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
        for (name, now) in self.secret.iter().filter(|(_, now)| !now.to.is_empty()) {
            let is_wider = |before: &SecretSection| {
                now.to.iter().any(|to| !before.to.contains(to))
                    || (&now.header, &now.query) != (&before.header, &before.query)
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

    fn all_grants(&self) -> impl Iterator<Item = (&str, Grants)> {
        let names = self.agent.keys().chain(self.capability.keys());
        names.filter_map(|name| Some((name.as_str(), self.grants(name)?)))
    }

    /// Refuses `once` in the lists of rules where it would have no effect.
    pub(super) fn check_once(&self) -> Result<(), (Vec<String>, String)> {
        let of_agents = self.agent.iter().flat_map(|(name, agent)| {
            let section = if self.role.contains_key(name) {
                "role"
            } else {
                "agent"
            };
            [("models", &agent.models), ("memory", &agent.memory)]
                .map(|(key, rules)| ([section, name, key], Some(rules)))
        });
        let of_flows = self.flow.iter().flat_map(|(topic, flow)| {
            [
                ("tools", &flow.tools),
                ("models", &flow.models),
                ("memory", &flow.memory),
            ]
            .map(|(key, rules)| (["flow", topic.as_str(), key], rules.as_ref()))
        });
        let has_once = |rules: &Vec<Rule>| rules.iter().any(|rule| rule.once().is_some());
        match of_agents
            .chain(of_flows)
            .find(|(_, rules)| rules.is_some_and(has_once))
        {
            Some((place, _)) => Err((
                place.map(str::to_owned).to_vec(),
                "`once` is possible only in the `tools` of an agent or a role".to_owned(),
            )),
            None => Ok(()),
        }
    }

    /// Checks the groups of people, and the grants that name them.
    pub(super) fn check_people(&self) -> Result<(), (Vec<String>, String)> {
        let at = |path: [&str; 3]| path.map(str::to_owned).to_vec();
        for (name, group) in &self.people {
            let people = group.keys.len().max(1);
            if group.needs == 0 || group.needs > people {
                let message = format!(
                    "`needs` of {name} must be from 1 to {people}, because only their `keys` tell several people apart"
                );
                return Err((at(["people", name, "needs"]), message));
            }
            if group.timeout_s == 0 || group.timeout_s > ANSWER_SECONDS_MAX {
                let message = format!("write a number of seconds from 1 to {ANSWER_SECONDS_MAX}");
                return Err((at(["people", name, "timeout_s"]), message));
            }
        }
        for (name, server) in &self.mcp {
            if let Some(group) = server
                .asked_group()
                .filter(|group| !self.people.contains_key(*group))
            {
                let message = format!(
                    "the manifest has no section [people.{group}]; add it, or write `ask = true` to ask the user"
                );
                return Err((at(["mcp", name, "ask"]), message));
            }
        }
        for (name, agent) in &self.agent {
            let grants = self.agent_grants(agent);
            let mut unknown = grants
                .approver_names()
                .filter(|group| !self.people.contains_key(*group));
            if let Some(group) = unknown.next() {
                let message = format!(
                    "the manifest has no section [people.{group}]; add it with `keys`, or write `ask` \
                     without a group"
                );
                return Err((at(["agent", name, "tools"]), message));
            }
        }
        for (name, capability) in &self.capability {
            if self.capability_grants(capability).need_approvals() {
                let message = "people can approve only calls of agents; write `ask` in the section of \
                               the agent that uses this capability";
                return Err((at(["capability", name, "capabilities"]), message.to_owned()));
            }
        }
        Ok(())
    }

    /// Finds a rule or a budget of an agent that matches nothing, because no section has its name.
    pub(super) fn check_names(&self) -> Result<(), (Vec<String>, String)> {
        let is_known = |name: &str| match name.split_once('/') {
            Some((server, _)) => {
                server.contains('*')
                    || (name.starts_with(PEOPLE) && !self.people.is_empty())
                    || self.has_server(server)
                    || (server == manes_engine::content::snippet::SERVER
                        && self.interpreters().next().is_some())
            }
            None => name.contains('*') || name == DEFAULT_MODEL || self.model.contains_key(name),
        };
        for (topic, rules) in &self.flow {
            for rule in rules.memory.iter().flatten() {
                let path = ["flow", topic.as_str(), "memory"].map(str::to_owned);
                check_memory_rule(rule).map_err(|why| (path.to_vec(), why))?;
            }
        }
        for (agent, section) in &self.agent {
            let at = |key: &str| {
                [self.kind_of(agent), agent, key]
                    .map(str::to_owned)
                    .to_vec()
            };
            for rule in &section.memory {
                check_memory_rule(rule).map_err(|why| (at("memory"), why))?;
            }
            let tools = section.tools.iter().map(|rule| ("tools", rule.name()));
            // `MODEL/EXTRA` allows something at the provider of a model.
            let models = section
                .models
                .iter()
                .map(|rule| match rule.name().split_once('/') {
                    Some((model, _)) if is_known(model) => ("models", model),
                    _ => ("models", rule.name()),
                });
            let budgets = section.budget.iter().filter_map(Budget::target);
            let names = tools
                .chain(
                    section
                        .restrict
                        .iter()
                        .filter_map(|line| Some((RESTRICT, line.tool()?))),
                )
                .chain(models)
                .chain(budgets.map(|name| ("budget", name)));
            let mut unknown = names
                .filter(|(_, name)| !is_known(name) && own::tool(name, &section.config).is_none());
            if let Some((key, name)) = unknown.next() {
                let missing = match name.split_once('/') {
                    Some(("people", group)) => format!("[people.{group}]"),
                    Some((own::SERVER, _)) => {
                        "[mcp.own], and the agent is no program with `function` and a rule for own/"
                            .to_owned()
                    }
                    Some((server, _)) => {
                        format!(
                            "[workspace.{server}], [documents.{server}], [openapi.{server}], [capability.{server}] or [mcp.{server}]"
                        )
                    }
                    None => format!("[model.{name}]; a tool has the name SERVER/TOOL"),
                };
                return Err((
                    at(key),
                    format!(
                        "{name:?} matches nothing, because the manifest has no section {missing}"
                    ),
                ));
            }
        }
        Ok(())
    }
}

/// Checks a rule for the memory.
fn check_memory_rule(rule: &Rule) -> Result<(), String> {
    const SCOPES: [&str; 6] = ["flow/", "agent/", "agents/", "shared/", "user/", "thread/"];
    let name = rule.name();
    if name != "*" && !SCOPES.iter().any(|scope| name.starts_with(scope)) {
        return Err(format!(
            "{name:?} matches no key; keys begin with flow/, agent/, agents/NAME/, shared/, user/ or thread/, as in \"agent/*\""
        ));
    }
    if rule.needs_approval() {
        let message = "people cannot approve changes of the memory; use conditions, or let the agent ask for the \
                       approval of a tool";
        return Err(message.to_owned());
    }
    Ok(())
}
