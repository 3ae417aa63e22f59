//! The agents that an event can lead to, as far as subscriptions and grants tell.

use crate::{AgentSection, Manifest};
use manes_policy::topic::{Pattern, Topic};
use std::collections::BTreeSet;

impl AgentSection {
    pub(crate) fn published(&self) -> impl Iterator<Item = &Pattern> {
        self.publish.iter().map(|grant| grant.topic())
    }

    pub(crate) fn takes(&self, topics: &Pattern) -> bool {
        self.subscribe.iter().any(|own| own.overlaps(topics))
    }

    /// True if `other` can get an event of this agent.
    pub(crate) fn leads_to(&self, other: &Self) -> bool {
        self.published().any(|topics| other.takes(topics))
    }
}

impl Manifest {
    /// The agents that subscribe to a topic.
    pub(crate) fn subscribers(&self, topic: &Topic) -> Vec<&str> {
        let agents = self.agent.iter();
        let agents =
            agents.filter(|(_, agent)| agent.subscribe.iter().any(|own| own.matches(topic)));
        agents.map(|(name, _)| name.as_str()).collect()
    }

    /// These agents, and all that their events can lead to.
    pub(crate) fn reached_from<'a>(&'a self, first: &[&'a str]) -> BTreeSet<&'a str> {
        let mut open = first.to_vec();
        let mut found = BTreeSet::from_iter(first.iter().copied());
        while let Some(name) = open.pop() {
            let Some(agent) = self.agent.get(name) else {
                continue;
            };
            for (name, other) in &self.agent {
                if agent.leads_to(other) && found.insert(name.as_str()) {
                    open.push(name.as_str());
                }
            }
        }
        found
    }
}
