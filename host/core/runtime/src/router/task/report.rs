//! Says what the work of each agent waits for.

use super::Router;
use manes_api::{AgentView, WaitReason, WaitView};
use manes_engine::scheduling::slots::{Shortage, Wait};

pub(super) fn full_memory(bytes: u64) -> String {
    format!(
        "the host has reached its limit of {} MiB of memory; MANES_MEMORY_MIB changes it",
        bytes >> 20
    )
}

impl Router {
    /// Lists the agents with their load.
    pub(super) fn view(&self) -> Vec<AgentView> {
        let mut agents = self.state.view();
        for agent in &mut agents {
            let waits = self
                .slots
                .waits(&agent.name)
                .into_iter()
                .map(|(wait, count)| {
                    let (reason, endpoint) = match wait {
                        Wait::Answer(endpoint) => (WaitReason::Answer, Some(endpoint.to_string())),
                        Wait::Turn(endpoint) => (WaitReason::Turn, Some(endpoint.to_string())),
                        Wait::Budget => (WaitReason::Budget, None),
                        Wait::Slot => (WaitReason::Slot, None),
                    };
                    WaitView {
                        reason,
                        endpoint,
                        count,
                    }
                });
            agent.waits.splice(..0, waits);
            let hold = self.hold_of(&agent.name);
            if hold.is_some() && agent.state == "ready" {
                agent.state = "waiting".into();
            }
            let held = hold.map(|hold| hold.why.clone());
            agent.held_back = held.or_else(|| self.held_back(&agent.name));
        }
        agents
    }

    /// The reason why the queued events of an agent do not begin.
    fn held_back(&self, name: &str) -> Option<String> {
        let agent = self.state.agents.get(name);
        let agent = agent.filter(|agent| agent.is_active && !agent.paused && agent.queued() > 0)?;
        let why = match self.shortage(name) {
            _ if agent.is_full() => "the agent has as many attempts as its `concurrency` allows",
            _ if agent.needs_threads() && !agent.has_work() => {
                "the agent changes the memory, so few events without a thread run at a time; give them threads, or set \
                 `concurrency`"
            }
            Some(Shortage::Memory(bytes)) => return Some(full_memory(bytes)),
            Some(Shortage::LongQueue) => {
                "many calls of the agent already wait for their turn or for a budget"
            }
            Some(Shortage::Waits) => "many attempts of the agent already wait for HTTP or a timer",
            Some(Shortage::OwnSlots) => "the slots of the agent are in use",
            Some(Shortage::Slots) => "the slots of the host are in use",
            None => return None,
        };
        Some(why.to_owned())
    }
}
