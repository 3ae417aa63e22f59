//! Records of the ledger.

use manes_format::ids::{ActivationId, Digest, EventKey, FlowId, PublicKey};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A record. Records of every kind have all fields. A field that a kind does not use is `None`.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct RecordView {
    /// Number of the record in the ledger, from 0.
    pub record: u64,
    /// Hash of the record: a leaf of the Merkle tree.
    #[schemars(with = "String")]
    pub leaf: Digest,
    /// Kind of the record.
    pub kind: String,
    /// Time by the host's clock, in nanoseconds since 1970.
    pub time_ns: u64,
    /// Id of the flow.
    #[schemars(with = "Option<String>")]
    pub flow: Option<FlowId>,
    /// Id of the event. For the start or end of an attempt, the handled event.
    #[schemars(with = "Option<String>")]
    pub event: Option<EventKey>,
    /// Topic of the event.
    pub topic: Option<String>,
    /// Name of the agent. For a deployment, of the agent or capability.
    pub agent: Option<String>,
    /// The principal that caused the record.
    pub principal: Option<String>,
    /// Id of the activation.
    #[schemars(with = "Option<String>")]
    pub activation: Option<ActivationId>,
    /// Number of the attempt, from 1.
    pub attempt: Option<u64>,
    /// For the start of an attempt: leaf of the active deployment.
    #[schemars(with = "Option<String>")]
    pub deployment: Option<Digest>,
    /// Leaf of the record that caused this record.
    #[schemars(with = "Option<String>")]
    pub cause: Option<Digest>,
    /// Number of the call.
    pub call: Option<u64>,
    /// For a call of a capability: number of the agent's call that it served.
    pub parent: Option<u64>,
    /// `interface#function`.
    pub function: Option<String>,
    /// 0 for a local call, 1 for a read, 2 for a write.
    pub effect: Option<u64>,
    /// 0 for an allowed call, 1 for a denied call.
    pub decision: Option<u64>,
    /// The rule that allowed or denied the call, or the reason of an unrouted event.
    pub rule: Option<String>,
    /// Name of the provider.
    pub provider: Option<String>,
    /// Digest of the component.
    #[schemars(with = "Option<String>")]
    pub component: Option<Digest>,
    /// A number whose meaning depends on the kind.
    pub status: Option<u64>,
    /// Fuel that the attempt used.
    pub fuel: Option<u64>,
    /// Number of calls of the attempt.
    pub calls: Option<u64>,
    /// Number of events that the attempt emitted.
    pub drafts: Option<u64>,
    /// Next step after the attempt.
    pub next_step: Option<String>,
    /// Earliest time of the next attempt or of a delayed event, in nanoseconds since 1970.
    pub not_before_ns: Option<u64>,
    /// Public key.
    #[schemars(with = "Option<String>")]
    pub key: Option<PublicKey>,
    /// Number of earlier requeues.
    pub generation: Option<u64>,
    /// Duration of the attempt in nanoseconds.
    pub elapsed_ns: Option<u64>,
    /// Size of the record's body in bytes.
    pub bytes: Option<u64>,
    /// The body, if the request asked for it and it is stored.
    pub body: Option<serde_json::Value>,
}

/// Selects records. Each field removes the records that do not fit.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct RecordsQuery {
    /// Begin with the record of this number.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub from: Option<u64>,
    /// End before the record of this number.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub before: Option<u64>,
    /// Maximum number of records, up to 1000, or up to 100 with bodies; 100 if absent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub limit: Option<usize>,
    /// Only records of this flow. The first four digits of its id are enough.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub flow: Option<String>,
    /// Only records of this agent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub agent: Option<String>,
    /// Only records with a topic that matches this pattern.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub topic: Option<String>,
    /// Only records of this kind.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kind: Option<String>,
    /// Only records with this time or a later one, in nanoseconds since 1970.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub since_ns: Option<u64>,
    /// Only records with an earlier time, in nanoseconds since 1970.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub until_ns: Option<u64>,
    /// False to leave out the records of single calls and of the starts of attempts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub calls: Option<bool>,
    /// True to include the bodies.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bodies: Option<bool>,
}

/// A page of records, in the order of the ledger.
///
/// A page can have fewer records than the limit, or none, because the host looks at a limited
/// number of records for each request. `next` and `previous` continue where it stopped.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct RecordPage {
    /// The records.
    pub records: Vec<RecordView>,
    /// `before` for the previous page. `None` if this page begins with the first record.
    pub previous: Option<u64>,
    /// `from` for the next page, and for a stream that continues after this page.
    pub next: u64,
    /// Number of records in the ledger. This page is the last one if `next` is equal.
    pub total: u64,
}
