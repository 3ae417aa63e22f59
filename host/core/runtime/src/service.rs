//! The decisions that a host leaves to a larger service, if its ledger is only a part of one.

use futures_util::future::BoxFuture;
use manes_engine::shared::arbiter::{OnceClaim, OnceError, OnceStep};
use manes_format::ids::FlowId;
use std::fmt::Debug;

/// The service to which a host belongs.
pub trait Service: Send + Sync + Debug {
    /// Why this host must take no new work at the moment.
    fn obstacle(&self) -> Option<String>;

    /// True if the events of this user belong in this host's ledger.
    fn is_home_of(&self, user: Option<&str>) -> bool;

    /// True if this host's own ledger decides about the rules with `once`.
    fn decides_once(&self) -> bool;

    /// Takes a step of such a rule in the ledger that does.
    fn once(
        &self,
        flow: FlowId,
        step: OnceStep,
        claim: &OnceClaim,
    ) -> BoxFuture<'_, Result<(), OnceError>>;
}
