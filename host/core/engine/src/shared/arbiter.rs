//! The decisions about a call that depend on more than its attempt: on later deployments, and on the calls of all flows.

use futures_util::future::BoxFuture;
use manes_format::ids::Digest;
use manes_policy::grants::{Grants, UsedValue};
use serde::{Deserialize, Serialize};
use std::fmt::Debug;
use std::sync::Arc;

/// The host that writes the ledger, for one attempt.
pub trait Arbiter: Send + Sync + Debug {
    /// The grants of the agent's active deployment, if they differ from those of the attempt.
    fn newer_grants(&self) -> BoxFuture<'_, Option<Arc<Grants>>>;

    /// Takes a step for all values of a claim, or for none. The step is durable when this returns.
    fn once(&self, step: OnceStep, claim: OnceClaim) -> BoxFuture<'_, Result<(), OnceError>>;
}

/// The values that a call uses up.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct OnceClaim {
    /// The idempotency key of the call, which is the same in all attempts.
    pub call: Digest,
    pub values: Vec<UsedValue>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum OnceStep {
    Check,
    Take,
    /// The call has certainly changed nothing.
    GiveBack,
}

#[derive(Debug, Serialize, Deserialize)]
pub enum OnceError {
    /// Another call has used a value.
    Used {
        /// Names the rule and that call.
        why: String,
        /// The entry of the memory that marks the value as used.
        key: String,
    },
    /// Another ledger decides, and does not answer at the moment.
    Away(String),
    /// The host cannot tell.
    Failed(String),
}
