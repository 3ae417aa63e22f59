//! `[workflow.NAME]`: steps that agents, tools and people perform.
//!
//! A workflow becomes an agent with the component `workflow`, which is a part of the program. The agent may do what its
//! steps name, and nothing else.

mod review;
mod shapes;

use super::{AgentSection, Invalid, Manifest, WORKFLOW_COMPONENT, add_result};
use crate::did_you_mean::suggest;
use manes_engine::content::{CHECKED_SETTING, LOST_ANSWERS_SETTING};
use manes_engine::deploy::AgentHosts;
use manes_engine::limits::Limits;
use manes_policy::budget::Budget;
use manes_policy::grants::{PEOPLE, PublishGrant, Restriction, Rule};
use manes_policy::topic::Topic;
use manes_workflow::{Names, Recipient, Step, Target, Team, Workflow};
use schemars::JsonSchema;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};

/// The setting with the steps.
pub const WORKFLOW_SETTING: &str = "workflow";

/// The workflow in the settings of an agent, if it executes one.
#[must_use]
pub fn workflow_in(settings: &BTreeMap<String, String>) -> Option<Workflow> {
    serde_json::from_str(settings.get(WORKFLOW_SETTING)?).ok()
}

/// `[workflow.NAME]`.
#[derive(Debug, Clone, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct WorkflowSection {
    /// The steps in their order.
    #[schemars(length(min = 1))]
    #[schemars(extend("examples" = [[{ "do": "writer" }, { "do": "reviewer", "until": "ok = true", "back": "writer" }]]))]
    pub steps: Vec<Step>,
    /// The step whose answer is the result. Without it, the last one.
    #[serde(default)]
    #[schemars(extend("examples" = ["writer"]))]
    pub answer: Option<String>,
    /// The most that the workflow itself may use for tools and events, as [budgets](rules.md#budgets). It does not
    /// count for the agents of the steps. A budget at the top of the manifest does.
    #[serde(default)]
    #[schemars(extend("examples" = [["1000 events per flow", "3 calls of bank/pay per flow"]]))]
    pub budget: Vec<Budget>,
    /// [Restrictions](rules.md#restrictions) on the tools that its steps call.
    #[serde(default)]
    pub restrict: Vec<Restriction>,
    /// Limits of one attempt.
    #[serde(default)]
    pub limits: Limits,
    /// The hosts of a shared ledger that run it.
    #[serde(default)]
    #[schemars(with = "String")]
    pub hosts: Option<AgentHosts>,
}

impl WorkflowSection {
    /// The steps.
    #[must_use]
    pub fn workflow(&self) -> Workflow {
        Workflow {
            steps: self.steps.clone(),
            answer: self.answer.clone(),
            ..Workflow::default()
        }
    }

    /// The agent that executes the workflow.
    fn agent(&self, name: &str, team: Team, is_enclosed: bool) -> Result<AgentSection, String> {
        let workflow = Workflow {
            team,
            ..self.workflow()
        };
        let own = workflow.team.asks_as.as_deref().map(Team::question_topics);
        let subscribe = [name]
            .into_iter()
            .chain(own.iter().map(|[question, _]| &**question));
        let subscribe = subscribe.map(str::parse).collect::<Result<_, _>>();
        let mut topics = BTreeSet::from([format!("{name}.done")]);
        topics.extend(own.iter().flatten().cloned());
        let mut tools = BTreeSet::new();
        for target in workflow.targets() {
            match target {
                Target::Topic(topic) => topics.insert(topic.to_owned()),
                Target::Tool(tool) => tools.insert(tool.to_owned()),
                Target::Proof(_) => false,
            };
        }
        let steps = serde_json::to_string(&workflow).map_err(|error| error.to_string())?;
        let mut settings = vec![
            (WORKFLOW_SETTING, steps),
            (LOST_ANSWERS_SETTING, "true".to_owned()),
        ];
        let checked = checked_arguments(&workflow, is_enclosed);
        settings.extend(
            (!checked.is_empty())
                .then(|| (CHECKED_SETTING, serde_json::json!(checked).to_string())),
        );
        let publish = topics.iter().map(|topic| topic.parse());
        let tools = tools.iter().map(|tool| tool.parse());
        Ok(AgentSection {
            subscribe: subscribe.map_err(|error| format!("{error}"))?,
            publish: publish
                .collect::<Result<_, _>>()
                .map_err(|error| format!("{error}"))?,
            tools: tools
                .collect::<Result<_, _>>()
                .map_err(|error| format!("{error}"))?,
            budget: self.budget.clone(),
            restrict: self.restrict.clone(),
            limits: self.limits.clone(),
            hosts: self.hosts,
            ..AgentSection::of_program(("workflow", name), WORKFLOW_COMPONENT, settings)?
        })
    }
}

/// For each tool that a rule can ask about, the arguments that earlier steps have checked.
fn checked_arguments(
    workflow: &Workflow,
    is_enclosed: bool,
) -> BTreeMap<&String, BTreeSet<String>> {
    let mut checked = BTreeMap::<_, BTreeSet<_>>::new();
    for (place, step) in workflow.steps.iter().enumerate() {
        let asks = |tool: &&String| workflow.team.is_asking_tool(tool);
        for tool in step.targets.iter().filter(asks) {
            checked
                .entry(tool)
                .or_default()
                .extend(workflow.checked_fields(place, is_enclosed));
        }
        // A plan can have conditions and approvals of its own.
        for tool in step.plan.iter().flat_map(Names::iter).filter(asks) {
            checked.entry(tool).or_default().insert("*".to_owned());
        }
    }
    checked.retain(|_, fields| !fields.is_empty());
    checked
}

impl Manifest {
    /// Adds the agents that execute the workflows. Their answers are results.
    pub(super) fn add_workflows(&mut self) -> Result<(), Invalid> {
        for (name, section) in &self.workflow {
            if self.agent.contains_key(name) {
                let message = format!("another section is also named {name}; rename one of them");
                return Err(invalid_step(name, None, message));
            }
            section
                .workflow()
                .check_steps()
                .map_err(|(step, why)| invalid_step(name, step, why))?;
            let team = self.team(name, section);
            let is_enclosed = !team.asking.is_empty() && self.is_enclosed(name);
            let agent = section
                .agent(name, team, is_enclosed)
                .map_err(|why| invalid_step(name, None, why))?;
            self.agent.insert(name.clone(), agent);
            add_result(&mut self.results, name);
        }
        Ok(())
    }

    /// The workflow on this topic, and all that it starts.
    fn reached(&self, topic: &str) -> BTreeMap<String, Workflow> {
        let (mut found, mut open) = (BTreeMap::new(), vec![topic.to_owned()]);
        while let Some(topic) = open.pop() {
            if let Some(section) = self
                .workflow
                .get(&topic)
                .filter(|_| !found.contains_key(&topic))
            {
                let workflow = section.workflow();
                open.extend(workflow.targets().filter_map(|target| match target {
                    Target::Topic(topic) => Some(topic.to_owned()),
                    _ => None,
                }));
                found.insert(topic, workflow);
            }
        }
        found
    }

    /// True if another workflow, which has conditions or asks people, can start this one.
    fn is_enclosed(&self, name: &str) -> bool {
        self.workflow
            .keys()
            .filter(|outer| *outer != name)
            .any(|outer| {
                let reached = self.reached(outer);
                let others = reached.iter().filter(|(other, _)| *other != name);
                let mut steps = others.flat_map(|(_, workflow)| &workflow.steps);
                reached.contains_key(name)
                    && steps.any(|step| {
                        step.guards()
                            .chain(&step.until)
                            .chain(step.vote())
                            .next()
                            .is_some()
                            || step.targets.iter().any(|target| target.starts_with(PEOPLE))
                    })
            })
    }

    /// The names of the roles and other agents that subscribe to a topic. Workflows are left out.
    fn takers(&self, topic: &str) -> impl Iterator<Item = &str> {
        let all = topic.parse().map(|topic| self.subscribers(&topic));
        (all.into_iter().flatten()).filter(|name| !self.workflow.contains_key(*name))
    }

    /// True if only people and roles without tools work on a topic, directly or in workflows.
    fn is_harmless(&self, topic: &str, reached: &BTreeMap<String, Workflow>) -> bool {
        let mut targets = reached
            .values()
            .flat_map(Workflow::targets)
            .chain([Target::Topic(topic)]);
        targets.all(|target| match target {
            Target::Topic(topic) => (self.takers(topic)).all(|name| {
                self.role
                    .get(name)
                    .is_some_and(|role| role.tools.is_empty())
            }),
            Target::Tool(tool) => tool.starts_with(PEOPLE),
            Target::Proof(_) => true,
        })
    }

    fn team(&self, name: &str, section: &WorkflowSection) -> Team {
        let asks = |workflow: &Workflow| {
            workflow
                .targets()
                .any(|target| matches!(target, Target::Tool(tool) if tool.starts_with(PEOPLE)))
        };
        let (workflow, mut team) = (section.workflow(), Team::default());
        for target in workflow.targets() {
            match target {
                Target::Topic(topic) => {
                    let reached = self.reached(topic);
                    team.asking
                        .extend(reached.values().any(asks).then(|| topic.to_owned()));
                    team.harmless
                        .extend(self.is_harmless(topic, &reached).then(|| topic.to_owned()));
                    let has_asking_rule = |name: &String| {
                        let inner = self.workflow.get(name);
                        inner.is_some_and(|inner| {
                            let asks = |target| matches!(target, Target::Tool(tool) if self.has_asking_rule(inner, tool));
                            inner.workflow().targets().any(asks)
                        })
                    };
                    team.changing.extend(
                        reached
                            .keys()
                            .any(has_asking_rule)
                            .then(|| topic.to_owned()),
                    );
                    team.undoing.extend(
                        reached
                            .values()
                            .any(Workflow::can_undo)
                            .then(|| topic.to_owned()),
                    );
                }
                Target::Tool(tool) => {
                    let may_ask = self.has_asking_rule(section, tool)
                        || tool
                            .split_once('/')
                            .and_then(|(server, _)| self.mcp.get(server))
                            .is_some_and(|server| server.ask.is_some());
                    team.asking.extend(may_ask.then(|| tool.to_owned()));
                }
                Target::Proof(_) => {}
            }
        }
        let has_plan = workflow.steps.iter().any(|step| step.plan.is_some());
        let has_branches = has_plan || workflow.has_branches();
        team.asks_as =
            (asks(&workflow) && has_branches && self.obstacle_to_tasks(name, section).is_none())
                .then(|| name.to_owned());
        team
    }

    fn has_asking_rule(&self, section: &WorkflowSection, tool: &str) -> bool {
        let mut lines = section.restrict.iter().chain(self.shared_restrictions());
        let of_flows = self.flow.values();
        let mut grants = of_flows.flat_map(|rules| rules.tools.iter().flatten());
        lines.any(|line| line.asks_about(tool))
            || grants.any(|rule| rule.needs_approval() && rule.matches(tool))
    }

    /// What would mean something else if the workflow asked its questions in tasks.
    fn obstacle_to_tasks(&self, name: &str, section: &WorkflowSection) -> Option<&'static str> {
        let topics = Team::question_topics(name).map(|topic| topic.parse::<Topic>().ok());
        let [_, decision] = &topics;
        let subscribed = self.agent.iter().filter(|(other, _)| *other != name);
        let mut subscribed = subscribed.flat_map(|(_, agent)| &agent.subscribe);
        let mut published = self
            .flow
            .values()
            .filter_map(|rules| rules.publish.as_ref());
        let mut lines = section.restrict.iter().chain(self.shared_restrictions());
        let mut grants = self
            .flow
            .values()
            .flat_map(|rules| rules.tools.iter().flatten());
        let lacks_topics = |grants: &Vec<PublishGrant>| {
            let is_granted = |topic| grants.iter().any(|grant| grant.matches(topic));
            !topics.iter().flatten().all(is_granted)
        };
        if subscribed.any(|pattern| decision.iter().any(|topic| pattern.matches(topic))) {
            Some("an agent subscribes to all topics")
        } else if section
            .budget
            .iter()
            .chain(&self.budget)
            .any(Budget::counts_events)
        {
            Some("a budget counts events")
        } else if published.any(lacks_topics) {
            Some("a flow section limits `publish`")
        } else if lines.any(|line| line.trusts_people()) || grants.any(Rule::trusts_people) {
            Some("a rule takes values `from tools people/…`")
        } else {
            None
        }
    }

    /// Checks that the agents to which a step gives shares or weights subscribe to its topics.
    fn check_agents(&self, step: &Step) -> Result<(), String> {
        let shares = match &step.to {
            Some(Recipient::Shares(shares)) => Some(shares),
            _ => None,
        };
        let shares = shares.into_iter().flat_map(BTreeMap::keys);
        let is_target = |name: &&String| step.targets.iter().any(|target| target == *name);
        let weights = step.weights.keys().filter(|name| !is_target(name));
        let mut named =
            (shares.map(|name| ("to", name))).chain(weights.map(|name| ("weights", name)));
        let topics = step.targets.iter().filter_map(|topic| topic.parse().ok());
        let topics: Vec<Topic> = topics.collect();
        let subscribes = |name: &&String| {
            let agent = self.agent.get(*name);
            let patterns = agent.map(|agent| &agent.subscribe);
            let handles =
                |topic| patterns.is_some_and(|all| all.iter().any(|one| one.matches(topic)));
            topics.iter().all(handles)
        };
        match named.find(|(_, name)| !subscribes(name)) {
            Some((key, name)) => Err(format!(
                "step {}: `{key}` names {name:?}, and no agent with this name subscribes to the topic",
                step.name()
            )),
            None => Ok(()),
        }
    }

    /// Checks that a target of a step of `workflow` exists.
    fn check_target(&self, workflow: &str, target: &str) -> Result<(), String> {
        let why = match Target::of(target) {
            // `Workflow::check` has found its step.
            Target::Proof(_) => None,
            Target::Topic(topic) => self.missing_topic(workflow, topic),
            Target::Tool(tool) => tool
                .strip_prefix(PEOPLE)
                .filter(|group| !self.people.contains_key(*group))
                .map(|group| format!("add the section [people.{group}]")),
        };
        why.map_or(Ok(()), |why| Err(format!("{target:?}: {why}")))
    }

    /// Says what to do if no agent subscribes to a topic. It never suggests that `workflow` calls itself.
    fn missing_topic(&self, workflow: &str, name: &str) -> Option<String> {
        let patterns = || self.agent.values().flat_map(|agent| &agent.subscribe);
        let topic = name.parse::<Topic>();
        if topic.is_ok_and(|topic| patterns().any(|pattern| pattern.matches(&topic))) {
            return None;
        }
        let topics: Vec<String> = patterns()
            .map(ToString::to_string)
            .filter(|topic| topic != workflow && topic.parse::<Topic>().is_ok())
            .collect();
        let mut advice = suggest(name, topics.iter().map(String::as_str));
        if advice.is_empty() {
            advice = format!("; add a role or an agent, as in [role.{name}]");
        }
        Some(format!("no agent subscribes to it{advice}"))
    }

    /// Checks that each target of a step exists, and that each budget has an effect.
    pub(super) fn check_workflows(&self) -> Result<(), Invalid> {
        for (name, section) in &self.workflow {
            if let Some(budget) = section.budget.iter().find(|one| one.is_for_models()) {
                let why = format!(
                    "\"{budget}\" would limit nothing, because a workflow calls no model itself; move it to the \
                     top of the manifest, where it counts for all agents together, or to the section of a role"
                );
                return Err(Invalid::at(&["workflow", name, "budget"], why));
            }
            for (index, step) in section.steps.iter().enumerate() {
                let planned = step.plan.iter().flat_map(Names::iter);
                let mut targets = step.targets.iter().chain(&step.undo).chain(planned);
                self.check_agents(step)
                    .and_then(|()| targets.try_for_each(|target| self.check_target(name, target)))
                    .map_err(|why| invalid_step(name, Some(index), why))?;
            }
        }
        Ok(())
    }
}

/// Refuses a step, or the whole list.
fn invalid_step(workflow: &str, index: Option<usize>, why: String) -> Invalid {
    let index = index.map(|index| index.to_string());
    let mut path = vec!["workflow", workflow, "steps"];
    path.extend(index.as_deref());
    Invalid::at(&path, why)
}

#[cfg(test)]
mod tests {
    use super::Manifest;
    use std::path::Path;

    /// The error of a workflow that has this step in line 6.
    fn error(step: &str) -> String {
        let text = format!(
            "[role.support]\nprompt = 'p'\n[workflow.help]\nsteps = [\n{{ do = 'support' }},\n{{ {step} }},\n]"
        );
        Manifest::parse(&text, Path::new("/")).unwrap_err()
    }

    #[test]
    fn a_wrong_step_is_shown_with_its_own_line() {
        for step in [
            "do = 'nobody'",
            "do = 'people/finance'",
            "do = 'support', name = 'again', undo = 'nobody'",
            "do = 'support', name = 'again', to = { nobody = 1 }",
            "do = 'support', name = 'again', times = 2",
            "do = 'support', name = 'again', to = 'all', take = 'most ok', weights = { nobody = 2 }",
        ] {
            let error = error(step);
            assert!(error.contains(&format!("6 | {{ {step}")), "{error}");
        }
    }

    #[test]
    fn a_wrong_step_suggests_a_similar_topic() {
        assert!(error("do = 'suport'").contains("did you mean support?"));
        assert!(error("do = 'helps'").contains("as in [role.helps]"));
    }
}
