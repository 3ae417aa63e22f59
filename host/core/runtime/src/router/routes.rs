//! The routing table: which agents handle an event. It is derived only from deployment records, so
//! every reader of the ledger gets the same table.

use manes_engine::deploy::{DeploymentBody, REMOVED};
use manes_engine::limits::HOPS_MAX;
use manes_format::record::Envelope;
use manes_policy::topic::{Pattern, Topic};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, OnceLock};

type Subscribed = BTreeMap<String, Vec<Pattern>>;

/// Subscriptions of all agents, by name, at one position of the ledger. Clones share them, because each request takes one.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(from = "Subscribed", into = "Subscribed")]
pub struct Routes {
    agents: Arc<Subscribed>,
    /// Created on demand after each change.
    index: Arc<OnceLock<TopicIndex>>,
}

impl From<Subscribed> for Routes {
    fn from(agents: Subscribed) -> Self {
        Self {
            agents: Arc::new(agents),
            index: Arc::default(),
        }
    }
}

impl From<Routes> for Subscribed {
    fn from(routes: Routes) -> Self {
        Arc::unwrap_or_clone(routes.agents)
    }
}

/// Agents by topic. With this index, the cost of routing an event depends only on the number of its
/// subscribers.
#[derive(Debug, Clone, Default)]
struct TopicIndex {
    /// Agents by topic, for topics without wildcards.
    by_topic: HashMap<String, Vec<String>>,
    /// Patterns with wildcards, each with its agent.
    wildcards: Vec<(Pattern, String)>,
}

impl TopicIndex {
    fn new(agents: &Subscribed) -> Self {
        let mut index = Self::default();
        for (name, pattern) in agents
            .iter()
            .flat_map(|(name, patterns)| patterns.iter().map(move |p| (name, p)))
        {
            if pattern.as_str().contains(['*', '>']) {
                index.wildcards.push((pattern.clone(), name.clone()));
            } else {
                index
                    .by_topic
                    .entry(pattern.as_str().to_owned())
                    .or_default()
                    .push(name.clone());
            }
        }
        index
    }
}

/// True if an agent with these subscriptions handles the event. An event that names an agent is only for that agent.
/// No agent handles an event that exceeds the hop limit.
pub(super) fn handles(agent: &str, subscriptions: &[Pattern], event: &Envelope) -> bool {
    if event.agent.as_ref().is_some_and(|name| name != agent) {
        return false;
    }
    // The agent of a copy has handled the original event, and may have another subscription now.
    if event.origin.is_some() {
        return event.agent.is_some();
    }
    let topic = event.topic.as_deref().unwrap_or_default().parse::<Topic>();
    event.hops.unwrap_or_default() <= HOPS_MAX
        && topic.is_ok_and(|topic| subscriptions.iter().any(|pattern| pattern.matches(&topic)))
}

impl Routes {
    /// Applies a deployment record. Returns the name of the agent, or `None` for a capability.
    ///
    /// An agent that waits for a capability still receives events. A removed agent receives no new
    /// events, but events in its queue stay with its name.
    pub fn learn<'a>(&mut self, envelope: &'a Envelope, body: &DeploymentBody) -> Option<&'a str> {
        let name = envelope.agent.as_deref().filter(|_| body.role == "agent")?;
        self.index = Arc::default();
        let agents = Arc::make_mut(&mut self.agents);
        if envelope.status == Some(REMOVED) {
            agents.remove(name);
        } else {
            agents.insert(name.to_owned(), body.subscribe.clone());
        }
        Some(name)
    }

    /// Names of the agents that handle the event, in order.
    #[must_use]
    pub fn takers(&self, event: &Envelope) -> Vec<String> {
        if event.agent.is_some() || event.origin.is_some() {
            let mut agent: Vec<String> = event.agent.iter().cloned().collect();
            agent.retain(|name| {
                let subscriptions = self.agents.get(name);
                subscriptions.is_some_and(|patterns| handles(name, patterns, event))
            });
            return agent;
        }
        let topic = event.topic.as_deref().unwrap_or_default().parse();
        match topic {
            Ok(topic) if event.hops.unwrap_or_default() <= HOPS_MAX => self.subscribers(&topic),
            _ => Vec::new(),
        }
    }

    /// Names of the agents that subscribe to `topic`, in order.
    #[must_use]
    pub fn subscribers(&self, topic: &Topic) -> Vec<String> {
        let index = self.index.get_or_init(|| TopicIndex::new(&self.agents));
        let mut names = index
            .by_topic
            .get(topic.as_str())
            .cloned()
            .unwrap_or_default();
        names.extend(
            index
                .wildcards
                .iter()
                .filter(|(pattern, _)| pattern.matches(topic))
                .map(|(_, name)| name.clone()),
        );
        if !index.wildcards.is_empty() {
            names.sort_unstable();
        }
        names.dedup();
        names
    }

    /// Topics that an agent subscribes to.
    #[must_use]
    pub fn of(&self, agent: &str) -> &[Pattern] {
        self.agents.get(agent).map_or(&[], Vec::as_slice)
    }

    /// All subscribed topics, sorted and without duplicates.
    #[must_use]
    pub fn patterns(&self) -> Vec<&str> {
        let mut patterns: Vec<&str> = self
            .agents
            .values()
            .flatten()
            .map(Pattern::as_str)
            .collect();
        patterns.sort_unstable();
        patterns.dedup();
        patterns
    }
}

/// The thread in whose line an event waits. An event of a task does not wait, because the first in the line may wait for it.
pub(super) fn line_of(event: &Envelope) -> Option<manes_format::ids::ThreadId> {
    event.thread.filter(|_| event.task.is_none())
}
