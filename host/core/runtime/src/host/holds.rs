//! Holds the agents of a plan that would answer without a granted tool or folder, or under a line that cannot do what it says.

use super::deploying::DeploymentPlan;
use super::lacks;
use manes_engine::deploy::Hold;
use manes_engine::providers::names_server;
use std::collections::BTreeSet;

impl DeploymentPlan {
    pub(super) fn hold_agents(&mut self) {
        let holds = Vec::from_iter(self.agents.iter().map(|agent| self.hold_of(&agent.name)));
        for (agent, hold) in self.agents.iter_mut().zip(holds) {
            agent.hold = hold;
        }
    }

    /// The agents that wait for the tools of this capability.
    pub(super) fn waiting_for_tools_of(&self, server: &str) -> impl Iterator<Item = String> {
        let users = self.agents.iter();
        let users = users.filter(move |agent| names_server(&agent.grants.tools, server));
        users.map(|agent| agent.name.clone())
    }

    fn hold_of(&self, agent: &str) -> Option<Hold> {
        if let Some(why) = self
            .lacked_tools(agent)
            .or_else(|| self.lacked_folder(agent))
        {
            return Some(Hold {
                why,
                lets_finish: false,
            });
        }
        let mut problems = self.problems.iter();
        let problem = problems.find(|one| one.is_fatal() && one.concerns(&self.manifest, agent))?;
        let command = match self.manifest.stored {
            Some(_) => "deploy",
            None => "apply",
        };
        Some(Hold {
            why: format!(
                "a deployed line cannot do what it says, so correct it and run `manes {command}`: {problem}"
            ),
            lets_finish: true,
        })
    }

    /// The capabilities whose tools an agent is granted by their name.
    fn toolboxes_of(&self, agent: &str) -> impl Iterator<Item = &String> {
        let granted = self.manifest.agent.get(agent).map(|section| &section.tools);
        let all = self.manifest.capability.keys();
        all.filter(move |server| granted.is_some_and(|rules| names_server(rules, server)))
    }

    fn lacked_tools(&self, agent: &str) -> Option<String> {
        self.toolboxes_of(agent).find_map(|server| {
            let is_loaded = self.components.capabilities.contains_key(server);
            let waits_for = self.waits_for(server);
            (!is_loaded || !waits_for.is_empty()).then(|| {
                format!(
                    "it lacks the tools of {server}, because {}",
                    lacks::absence(server, is_loaded, &waits_for)
                )
            })
        })
    }

    fn lacked_folder(&self, agent: &str) -> Option<String> {
        let lacked = &self.manifest.lacked_folders;
        lacked.first_key_value()?;
        let mut open = Vec::from_iter(self.toolboxes_of(agent).map(String::as_str).chain([agent]));
        let mut seen = BTreeSet::new();
        while let Some(name) = open.pop() {
            if let Some(folder) = lacked.get(name) {
                return Some(format!(
                    "this machine lacks the folder {folder} of {name}; create it and restart the host, or name another one and run `manes apply`"
                ));
            }
            open.extend(
                self.providers_of(name)
                    .filter(|provider| seen.insert(*provider)),
            );
        }
        None
    }
}
