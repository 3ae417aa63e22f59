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
    /// The position of the last restore before the flow began, or 0.
    pub(super) restored_at: u64,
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
        let (context, flow, restored_at) = (self.context.clone(), self.flow, self.restored_at);
        // A cancellation must not separate the record from its effect.
        match context
            .service
            .get()
            .filter(|service| !service.decides_once())
            .cloned()
        {
            None => {
                let stepping = tokio::spawn(once::take_step(context, flow, step, claim));
                Box::pin(async { stepping.await.map_err(once::failed)? })
            }
            Some(service) => Box::pin(async move {
                let claim = once::after_restore(claim, restored_at);
                service.once(flow, step, &claim).await?;
                let noting = tokio::spawn(once::witness(context, flow, step, claim));
                noting.await.map_err(once::failed)?
            }),
        }
    }
}
