//! A host as a part of a larger service.

use super::{Host, HostError, Submission};
use crate::activation::once;
use crate::router::RouterCommand;
use crate::service::Service;
use manes_engine::content::event::USER;
use manes_engine::shared::arbiter::{OnceClaim, OnceError, OnceStep};
use manes_format::ids::FlowId;
use std::sync::Arc;

impl Host {
    /// Makes this host a part of a service. This must precede its first attempt.
    pub fn join(&self, service: Arc<dyn Service>) {
        self.context.service.get_or_init(|| service);
    }

    /// Why its service lets this host take no new work at the moment.
    #[must_use]
    pub fn obstacle(&self) -> Option<String> {
        self.context.service.get()?.obstacle()
    }

    /// The position of the last record that says that the ledger comes from a backup, or 0.
    ///
    /// # Errors
    /// The host has stopped.
    pub async fn restored_at(&self) -> Result<u64, HostError> {
        self.ask(RouterCommand::RestoredAt).await
    }

    pub(super) fn check_service(&self, submission: &Submission) -> Result<(), HostError> {
        let Some(service) = self.context.service.get() else {
            return Ok(());
        };
        if !service.is_home_of(submission.content.extensions.get(USER).map(String::as_str)) {
            return Err(HostError::Unavailable(
                "this event belongs to another partition".to_owned(),
            ));
        }
        service
            .obstacle()
            .map_or(Ok(()), |why| Err(HostError::Unavailable(why)))
    }

    /// Takes a step of a rule with `once` for a flow of another ledger. The caller must not give up this future.
    ///
    /// # Errors
    /// See [`OnceError`].
    pub async fn once(
        &self,
        flow: FlowId,
        step: OnceStep,
        claim: OnceClaim,
    ) -> Result<(), OnceError> {
        let stepped = once::take_step(self.context.clone(), flow, step, claim).await;
        self.memory().written().await.map_err(once::failed)?;
        stepped
    }
}
