//! The agents and their load, as commands show them.

use super::agent::{AgentQueue, Concurrency};
use super::recent::RecentAttempts;
use super::state::RouterState;
use crate::activation::open_activations::ActivationPhase;
use manes_api::{AgentView, WaitReason, WaitView};
use manes_engine::scheduling::slots::Slots;
use manes_policy::topic::Topic;
use std::collections::HashMap;

/// An agent that can be asked, with its load.
#[derive(Debug, Clone)]
pub struct Peer {
    pub name: String,
    /// Number of events that wait for the agent.
    pub queued: u64,
    /// Number of further attempts that it can begin at once.
    pub free: u32,
    pub recent: RecentAttempts,
}

impl RouterState {
    /// Lists the agents that subscribe to `topic` and can start, or all agents, in the order of their names.
    #[must_use]
    pub fn peers(&self, topic: Option<&Topic>, slots: &Slots) -> Vec<Peer> {
        let names = match topic {
            Some(topic) => self.routes.subscribers(topic),
            None => self.agents.keys().cloned().collect(),
        };
        let peer = |name: String| {
            let agent = self.agents.get(&name)?;
            let can_start = agent.is_active && !agent.paused;
            (topic.is_none() || can_start).then(|| Peer {
                queued: agent.queued(),
                free: match agent.concurrency {
                    Concurrency::Free(max) => {
                        (max + slots.waiting(&name)).saturating_sub(agent.running)
                    }
                    Concurrency::Fixed(max)
                    | Concurrency::FreeInThreads(max)
                    | Concurrency::FreeForUsers(max) => max.saturating_sub(agent.running),
                },
                recent: agent.recent.clone(),
                name,
            })
        };
        names.into_iter().filter_map(peer).collect()
    }

    /// Lists the agents with their load.
    #[must_use]
    pub fn view(&self) -> Vec<AgentView> {
        let mut phases: HashMap<&str, Vec<ActivationPhase>> = HashMap::new();
        for work in self.works.iter() {
            phases.entry(&work.agent).or_default().push(work.phase);
        }
        let count = |name: &str, wanted: fn(&ActivationPhase) -> bool| {
            let phases = phases.get(name).into_iter().flatten();
            phases.filter(|phase| wanted(phase)).count() as u64
        };
        let in_lines = |name: &str| count(name, |phase| *phase == ActivationPhase::WaitsForThread);
        let view = |(name, agent): (&String, &AgentQueue)| AgentView {
            name: name.clone(),
            state: match (agent.paused, agent.is_active) {
                (true, _) => "paused".into(),
                (false, true) => "ready".into(),
                (false, false) => "waiting".into(),
            },
            subscribe: self
                .routes
                .of(name)
                .iter()
                .map(|p| p.as_str().to_owned())
                .collect(),
            queued: agent.queued() + in_lines(name),
            running: count(name, |phase| *phase == ActivationPhase::Running),
            parked: count(name, |phase| {
                !matches!(
                    phase,
                    ActivationPhase::Running
                        | ActivationPhase::Ready
                        | ActivationPhase::WaitsForThread
                )
            }),
            asking: count(name, ActivationPhase::waits_for_people),
            deviation: None,
            waits: Vec::from_iter((in_lines(name) > 0).then(|| WaitView {
                reason: WaitReason::Thread,
                endpoint: None,
                count: in_lines(name),
            })),
            held_back: None,
        };
        // A removed agent is listed as long as it has events or running attempts.
        let is_listed = |(name, agent): &(&String, &AgentQueue)| {
            !self.routes.of(name).is_empty() || agent.queued() > 0 || agent.running > 0
        };
        self.agents.iter().filter(is_listed).map(view).collect()
    }
}
