//! Refuses rules that name a missing section, or that stand where they have no effect.

use crate::{Invalid, Manifest};
use manes_engine::content::own;
use manes_policy::budget::Budget;
use manes_policy::classifier::DEFAULT_MODEL;
use manes_policy::grants::{ANSWER_SECONDS_MAX, PEOPLE, RESTRICT, Restriction, Rule};

impl Manifest {
    /// Refuses `once` in the lists of rules where it would have no effect.
    pub(super) fn check_once(&self) -> Result<(), Invalid> {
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
            Some((place, _)) => Err(Invalid::at(
                &place,
                "`once` is possible only in the `tools` of an agent or a role",
            )),
            None => Ok(()),
        }
    }

    /// Checks the groups of people, and the grants that name them.
    pub(super) fn check_people(&self) -> Result<(), Invalid> {
        for (name, group) in &self.people {
            let people = group.keys.len().max(1);
            if group.needs == 0 || group.needs > people {
                let message = format!(
                    "`needs` of {name} must be from 1 to {people}, because only their `keys` tell several people apart"
                );
                return Err(Invalid::at(&["people", name, "needs"], message));
            }
            if group.timeout_s == 0 || group.timeout_s > ANSWER_SECONDS_MAX {
                let message = format!("write a number of seconds from 1 to {ANSWER_SECONDS_MAX}");
                return Err(Invalid::at(&["people", name, "timeout_s"], message));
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
                return Err(Invalid::at(&["mcp", name, "ask"], message));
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
                return Err(Invalid::at(&["agent", name, "tools"], message));
            }
        }
        for (name, capability) in &self.capability {
            if self.capability_grants(capability).need_approvals() {
                let message = "people can approve only calls of agents; write `ask` in the section of \
                               the agent that uses this capability";
                return Err(Invalid::at(&["capability", name, "capabilities"], message));
            }
        }
        Ok(())
    }

    /// Finds a rule or a budget of an agent that matches nothing, because no section has its name.
    pub(super) fn check_names(&self) -> Result<(), Invalid> {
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
        let of_flows = self.flow.iter();
        let of_flows = of_flows
            .map(|(topic, rules)| (vec!["flow", topic.as_str(), RESTRICT], &rules.restrict));
        for (path, lines) in of_flows.chain([(vec![RESTRICT], &self.restrict)]) {
            let mut tools = lines.iter().filter_map(Restriction::tool);
            let why = match tools.find(|name| !is_known(name)) {
                None => continue,
                Some(name) if name.split('/').next() == Some(own::SERVER) => {
                    format!(
                        "{name:?} belongs to one program, so restrict it in the section of that program"
                    )
                }
                Some(name) => {
                    format!("{name:?} matches nothing, because no section offers these tools")
                }
            };
            return Err(Invalid::at(&path, why));
        }
        for (topic, rules) in &self.flow {
            for rule in rules.memory.iter().flatten() {
                let path = ["flow", topic.as_str(), "memory"];
                check_memory_rule(rule).map_err(|why| Invalid::at(&path, why))?;
            }
        }
        for (agent, section) in &self.agent {
            let at = |key: &str, why: String| Invalid::at(&[self.kind_of(agent), agent, key], why);
            for rule in &section.memory {
                check_memory_rule(rule).map_err(|why| at("memory", why))?;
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
                return Err(at(
                    key,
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
