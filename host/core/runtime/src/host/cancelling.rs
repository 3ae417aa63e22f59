//! Records the cancellations of flows. The router acts on the record.

use super::{Host, HostError};
use crate::query;
use crate::router::RouterCommand;
use crate::router::state::FlowStanding;
use manes_engine::journal::{LEFT, UNDO};
use manes_engine::recorded::writes;
use manes_format::ids::FlowId;
use manes_format::record::{Envelope, RecordKind};

impl Host {
    /// Cancels a flow: its running attempts are stopped and its waiting work is closed. Then its open workflows undo their steps.
    /// Returns when the cancellation is durable.
    ///
    /// # Errors
    /// The flow has ended or does not exist, or a host that could take over would not undo it.
    pub async fn cancel(&self, flow: FlowId, principal: &str) -> Result<(), HostError> {
        let standing = self.standing(flow).await?;
        let standing = standing.ok_or(HostError::Ended { flow })?;
        if standing.is_cancelled {
            // A second record would close the questions of the undoing.
            return Ok(());
        }
        if standing.can_undo {
            self.hold_back("a cancellation without `--no-undo`").await?;
        }
        self.record_cancellation(flow, principal, Some(UNDO)).await
    }

    /// Like [`Host::cancel`], but all steps stay. It also stops an undoing that has begun.
    ///
    /// # Errors
    /// The flow has ended or does not exist.
    pub async fn cancel_without_undoing(
        &self,
        flow: FlowId,
        principal: &str,
    ) -> Result<(), HostError> {
        self.standing(flow)
            .await?
            .ok_or(HostError::Ended { flow })?;
        self.record_cancellation(flow, principal, None).await
    }

    /// Like [`Host::cancel`], and accepts a flow that has ended.
    ///
    /// # Errors
    /// The host has stopped, or a host that could take over would not undo the flow.
    pub async fn cancel_if_open(&self, flow: FlowId, principal: &str) -> Result<(), HostError> {
        match self.cancel(flow, principal).await {
            Err(HostError::Ended { .. }) => return Ok(()),
            cancelled => cancelled?,
        }
        self.log_open_writes(flow).await
    }

    /// Cancels a flow whose client has closed its connection, unless a workflow has written in it or it waits for people.
    ///
    /// # Errors
    /// The host has stopped.
    pub async fn client_has_left(&self, flow: FlowId, principal: &str) -> Result<(), HostError> {
        // This only saves a record. The router decides again at the place of the record.
        let standing = self.standing(flow).await?;
        if standing.is_none_or(|standing| standing.is_cancelled || standing.outlives_client) {
            return Ok(());
        }
        self.record_cancellation(flow, principal, Some(LEFT))
            .await?;
        self.log_open_writes(flow).await
    }

    pub(super) async fn standing(&self, flow: FlowId) -> Result<Option<FlowStanding>, HostError> {
        self.ask(|reply| RouterCommand::Standing { flow, reply })
            .await
    }

    async fn record_cancellation(
        &self,
        flow: FlowId,
        principal: &str,
        rule: Option<&str>,
    ) -> Result<(), HostError> {
        self.record_command(Envelope {
            flow: Some(flow),
            rule: rule.map(str::to_owned),
            ..self.command_envelope(RecordKind::Cancel, principal)
        })
        .await?;
        // The router answers only after it has stopped the attempts. If it has ended, none runs.
        let _may_have_stopped = self
            .ask(|reply| RouterCommand::IsOpen { flow, reply })
            .await;
        Ok(())
    }

    /// No operator has watched this cancellation, and only a workflow leaves a dead letter.
    async fn log_open_writes(&self, flow: FlowId) -> Result<(), HostError> {
        let record = self.reading(move |ledger| query::gather(ledger, flow));
        for attempt in record.await?.attempts {
            let calls = writes::of_or_possible(&attempt.calls);
            if calls.iter().any(|write| {
                !write.is_certain && write.result.is_none() && write.target != writes::TASK
            }) {
                tracing::error!(
                    "a client has stopped a turn during a write, whose outcome may be unknown; check `manes flow {flow}`"
                );
            }
        }
        Ok(())
    }
}
