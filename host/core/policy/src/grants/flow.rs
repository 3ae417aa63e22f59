//! Rules for all agents of a flow.

use super::capability::CapabilityGrant;
use super::http::HttpGrant;
use super::publish::PublishGrant;
use super::restriction::Restriction;
use super::rule::Rule;
use crate::classifier::CallFacts;
use serde::{Deserialize, Serialize};

/// `[flow."TOPIC"]`: the most that agents may do in flows that begin with an event on this topic. A missing
/// list limits nothing. An agent also needs its own grants.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default, deny_unknown_fields)]
pub struct FlowRules {
    /// Events that the agents may emit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub publish: Option<Vec<PublishGrant>>,
    /// Requests that the agents may send.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub http: Option<Vec<HttpGrant>>,
    /// Interfaces of capabilities that the agents may call.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub capabilities: Option<Vec<CapabilityGrant>>,
    /// Language models that the agents may use.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub models: Option<Vec<Rule>>,
    /// Tools that the agents may call.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tools: Option<Vec<Rule>>,
    /// Keys in the memory that the agents may use.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub memory: Option<Vec<Rule>>,
    /// [Restrictions](rules.md#restrictions) on the calls of all agents in these flows.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(feature = "schema", schemars(extend("examples" = [["shop/refund ask if amount > 50"]])))]
    pub restrict: Vec<Restriction>,
}

impl FlowRules {
    /// Whether the rules say something about this kind of call.
    pub(super) const fn limit(&self, facts: &CallFacts) -> bool {
        match facts {
            CallFacts::Event { .. } => self.publish.is_some(),
            CallFacts::Http { .. } => self.http.is_some(),
            CallFacts::Capability { .. } => self.capabilities.is_some(),
            CallFacts::Model { .. } => self.models.is_some(),
            CallFacts::Tool { .. } => self.tools.is_some(),
            CallFacts::Memory { .. } => self.memory.is_some(),
            _ => false,
        }
    }
}
