//! The arbiter of an attempt, on the host that writes the ledger.

use crate::activation::HostContext;
use crate::activation::{once, replaced};
use futures_util::future::BoxFuture;
use manes_engine::deploy::Deployment;
use manes_engine::shared::arbiter::{Arbiter, OnceClaim, OnceError, OnceStep};
use manes_format::ids::FlowId;
use manes_policy::grants::Grants;
use std::sync::Arc;

#[derive(Debug)]
pub(super) struct HostArbiter {
    pub(super) context: HostContext,
    pub(super) deployment: Arc<Deployment>,
    pub(super) flow: FlowId,
}

impl Arbiter for HostArbiter {
    fn newer_grants(&self) -> BoxFuture<'_, Option<Arc<Grants>>> {
        let active = self.context.active_grants.of(&self.deployment.name);
        let newer = active.filter(|active| *active != self.deployment.grants);
        Box::pin(std::future::ready(
            newer.map(|newer| replaced::binding_grants(&self.deployment, newer)),
        ))
    }

    fn once(&self, step: OnceStep, claim: OnceClaim) -> BoxFuture<'_, Result<(), OnceError>> {
        let service = self.context.service.get();
        if let Some(elsewhere) = service.and_then(|service| service.once(self.flow, step, &claim)) {
            return elsewhere;
        }
        // A cancellation must not separate the record from its effect.
        let stepping = tokio::spawn(once::take_step(
            self.context.clone(),
            self.flow,
            step,
            claim,
        ));
        Box::pin(async { stepping.await.map_err(once::failed)? })
    }
}
