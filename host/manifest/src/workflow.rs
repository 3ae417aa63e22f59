//! `[workflow.NAME]`: steps that agents, tools and people perform.
//!
//! A workflow becomes an agent with the component `workflow`, which is a part of the program. The agent may do what its
//! steps name, and nothing else.

use super::{AgentSection, Manifest, WORKFLOW_COMPONENT, add_result};
use manes_engine::deploy::AgentHosts;
use manes_engine::limits::Limits;
use manes_policy::budget::Budget;
use manes_policy::grants::PEOPLE;
use manes_policy::topic::Topic;
use manes_workflow::{Recipient, Step, Target, Workflow};
use schemars::JsonSchema;
use serde::Deserialize;
use std::collections::BTreeSet;

/// The setting with the steps.
pub const WORKFLOW_SETTING: &str = "workflow";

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
    /// The most that the workflow itself may use for tools and events, as [budgets](models.md#budgets). It does not
    /// count for the agents of the steps. A budget at the top of the manifest does.
    #[serde(default)]
    #[schemars(extend("examples" = [["1000 events per flow", "3 calls of bank/pay per flow"]]))]
    pub budget: Vec<Budget>,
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
        }
    }

    /// The agent that executes the workflow.
    fn agent(&self, name: &str) -> Result<AgentSection, String> {
        let workflow = self.workflow();
        workflow.check()?;
        let mut topics = BTreeSet::from([format!("{name}.done")]);
        let mut tools = BTreeSet::new();
        for target in workflow.targets() {
            match target {
                Target::Topic(topic) => topics.insert(topic.to_owned()),
                Target::Tool(tool) => tools.insert(tool.to_owned()),
                Target::Proof(_) => false,
            };
        }
        let steps = serde_json::to_string(&workflow).map_err(|error| error.to_string())?;
        let publish = topics.iter().map(|topic| topic.parse());
        let tools = tools.iter().map(|tool| tool.parse());
        Ok(AgentSection {
            publish: publish
                .collect::<Result<_, _>>()
                .map_err(|error| format!("{error}"))?,
            tools: tools
                .collect::<Result<_, _>>()
                .map_err(|error| format!("{error}"))?,
            budget: self.budget.clone(),
            limits: self.limits.clone(),
            hosts: self.hosts,
            ..AgentSection::of_program(
                ("workflow", name),
                WORKFLOW_COMPONENT,
                vec![(WORKFLOW_SETTING, steps)],
            )?
        })
    }
}

impl Manifest {
    /// Adds the agents that execute the workflows. Their answers are results.
    ///
    /// # Errors
    /// The name of an invalid workflow, the key, and the reason.
    pub(super) fn add_workflows(&mut self) -> Result<(), ([String; 3], String)> {
        for (name, section) in &self.workflow {
            let at = || ["workflow", name, "steps"].map(str::to_owned);
            if self.agent.contains_key(name) {
                let message = format!("another section is also named {name}; rename one of them");
                return Err((at(), message));
            }
            let agent = section.agent(name).map_err(|why| (at(), why))?;
            self.agent.insert(name.clone(), agent);
            add_result(&mut self.results, name);
        }
        Ok(())
    }

    /// Checks that the agents to which a step gives shares subscribe to its topics.
    fn check_shares(&self, step: &Step) -> Result<(), String> {
        let Some(Recipient::Shares(shares)) = &step.to else {
            return Ok(());
        };
        let topics = step.targets.iter().filter_map(|topic| topic.parse().ok());
        let topics: Vec<Topic> = topics.collect();
        let subscribes = |name: &&String| {
            let agent = self.agent.get(*name);
            let patterns = agent.map(|agent| &agent.subscribe);
            let handles =
                |topic| patterns.is_some_and(|all| all.iter().any(|one| one.matches(topic)));
            topics.iter().all(handles)
        };
        match shares.keys().find(|name| !subscribes(name)) {
            Some(name) => Err(format!(
                "step {}: `to` names {name:?}, and no agent with this name subscribes to the topic",
                step.name()
            )),
            None => Ok(()),
        }
    }

    /// Checks that each target of a step exists, and that each budget has an effect.
    pub(super) fn check_workflows(&self) -> Result<(), ([&str; 3], String)> {
        for (name, section) in &self.workflow {
            if let Some(budget) = section.budget.iter().find(|one| one.is_for_models()) {
                let why = format!(
                    "\"{budget}\" would limit nothing, because a workflow calls no model itself; move it to the \
                     top of the manifest, where it counts for all agents together, or to the section of a role"
                );
                return Err((["workflow", name, "budget"], why));
            }
            let mut steps = section.steps.iter();
            steps
                .try_for_each(|step| self.check_shares(step))
                .map_err(|why| (["workflow", name, "steps"], why))?;
            for target in section.workflow().targets() {
                let missing = match target {
                    // `Workflow::check` has found its step.
                    Target::Proof(_) => None,
                    Target::Topic(name) => {
                        let topic = name.parse();
                        let mut subscriptions =
                            self.agent.values().flat_map(|agent| &agent.subscribe);
                        let is_known = topic.is_ok_and(|topic| {
                            subscriptions.any(|pattern| pattern.matches(&topic))
                        });
                        (!is_known).then(|| {
                            format!("no agent subscribes to it; add a role or an agent, as in [role.{name}]")
                        })
                    }
                    Target::Tool(tool) => {
                        let group = tool.strip_prefix(PEOPLE);
                        let group = group.filter(|group| !self.people.contains_key(*group));
                        group.map(|group| format!("add the section [people.{group}]"))
                    }
                };
                if let Some(why) = missing {
                    let (Target::Topic(target) | Target::Tool(target) | Target::Proof(target)) =
                        target;
                    return Err((["workflow", name, "steps"], format!("{target:?}: {why}")));
                }
            }
        }
        Ok(())
    }
}
