//! The scores that people give to flows, and the baselines of agents. Both are entries of the memory, so they are signed
//! records. No agent can change them.

use super::{Host, HostError};
use crate::router::{Peer, RouterCommand};
use manes_api::{BehaviorView, ScoreRequest};
use manes_format::ids::FlowId;
use manes_memory::{BASELINES, SCORES};
use serde_json::json;

/// The longest name of a person, in bytes.
const NAME_BYTES_MAX: usize = 64;
/// The longest reason, in bytes.
const REASON_BYTES_MAX: usize = 16 << 10;

impl Host {
    /// Records the score that a person gives to a flow.
    ///
    /// # Errors
    /// The score or the name is invalid.
    pub async fn score(
        &self,
        flow: FlowId,
        score: ScoreRequest,
        principal: &str,
    ) -> Result<(), HostError> {
        let ScoreRequest { score, reason, by } = score;
        let invalid = |why: String| Err(HostError::Quality(why));
        if !(0.0..=1.0).contains(&score) {
            return invalid(format!(
                "{score} is not a score; give a number from 0 (bad) to 1 (good)"
            ));
        }
        let is_name = !by.is_empty() && by.len() <= NAME_BYTES_MAX;
        if !is_name || by.contains(|c: char| c.is_control() || "*/".contains(c)) {
            return invalid(format!(
                "{by:?} is not a name; it needs 1 to {NAME_BYTES_MAX} bytes without `*` and `/`"
            ));
        }
        if reason.len() > REASON_BYTES_MAX {
            return invalid(format!(
                "the reason has {} bytes; at most {REASON_BYTES_MAX} are possible",
                reason.len()
            ));
        }
        let key = format!("{SCORES}{flow}/{by}");
        let value = json!({ "score": score, "reason": reason }).to_string();
        // The record belongs to the flow, so it is shown and erased with it.
        self.write_memory(key, Some(value), Some(flow), principal)
            .await
    }

    /// Makes the last attempts of an agent its baseline.
    ///
    /// # Errors
    /// The agent does not exist, or has too few attempts.
    pub async fn set_baseline(
        &self,
        agent: &str,
        principal: &str,
    ) -> Result<BehaviorView, HostError> {
        let peers = self.peers().await?;
        let Some(peer) = peers.iter().find(|peer| peer.name == agent) else {
            let known: Vec<&str> = peers.iter().map(|peer| peer.name.as_str()).collect();
            return Err(HostError::NoAgent {
                name: agent.to_owned(),
                known: known.join(", "),
            });
        };
        let baseline = self.behaviors.baseline(agent, &peer.recent).await?;
        let value = baseline.map_err(|why| HostError::Quality(format!("{agent} {why}")))?;
        let key = format!("{BASELINES}{agent}");
        self.write_memory(key, Some(value), None, principal).await?;
        let behavior = self.behaviors.compare(agent, &peer.recent).await?;
        behavior.ok_or_else(|| HostError::Quality("the baseline was removed".to_owned()))
    }

    /// Compares the last attempts of each agent that has a baseline with this baseline.
    ///
    /// # Errors
    /// The ledger or the memory cannot be read.
    pub async fn behaviors(&self) -> Result<Vec<BehaviorView>, HostError> {
        let known = self.behaviors.agents().await?;
        let mut behaviors = Vec::new();
        if known.is_empty() {
            return Ok(behaviors);
        }
        let peers = self.peers().await?.into_iter();
        for Peer { name, recent, .. } in peers.filter(|peer| known.contains(&peer.name)) {
            behaviors.extend(self.behaviors.compare(&name, &recent).await?);
        }
        Ok(behaviors)
    }

    async fn peers(&self) -> Result<Vec<Peer>, HostError> {
        self.ask(|reply| RouterCommand::Peers { topic: None, reply })
            .await
    }
}
