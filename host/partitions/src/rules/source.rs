//! The rules at partition 0.

use super::{Rules, Update, recognise};
use crate::call::{api_error, unavailable, with_missing};
use crate::message::Message;
use crate::peers::Peers;
use axum::response::Response;
use bytes::Bytes;
use futures_util::future::join_all;
use manes_api::{ApiError, ErrorCode};
use manes_engine::shared::arbiter::{OnceClaim, OnceError, OnceStep};
use manes_format::ids::{Digest, FlowId, LedgerId};
use manes_runtime::host::{Host, StoredToken};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Mutex, RwLock, watch};
use tokio::time::timeout;

/// The time for which a change waits until the other partitions have recorded it.
const FOLLOWING_MAX: Duration = Duration::from_secs(60);

#[derive(Debug)]
pub(crate) struct Source {
    peers: Arc<Peers>,
    /// The rules after the last change. `None` if they could not be read.
    rules: watch::Sender<Option<Rules>>,
    /// The number of changes that are under way. It is locked while the notice is written.
    changes: Mutex<usize>,
    /// Keeps a call that takes a value again behind the step that gives it back, even if nobody waits for that step any more.
    steps: RwLock<()>,
}

impl Source {
    pub(crate) fn new(peers: Arc<Peers>) -> Self {
        Self {
            peers,
            rules: watch::Sender::new(None),
            changes: Mutex::new(0),
            steps: RwLock::new(()),
        }
    }

    async fn read(&self, host: &Host) {
        self.rules
            .send_replace(Rules::of(host, Some(host.ledger().id())).await.ok());
    }

    /// Makes the notice describe the rules, unless they are changing.
    pub(crate) async fn announce(&self, host: &Host) -> Result<(), ApiError> {
        let changes = self.changes.lock().await;
        check_leads(host)?;
        if self.rules.borrow().is_none() {
            self.read(host).await;
        }
        let notice = self
            .rules
            .borrow()
            .as_ref()
            .filter(|_| *changes == 0)
            .map(|rules| rules.summary.notice());
        let (notice, shared) = (notice.unwrap_or_default(), &self.peers.shared);
        if shared
            .notice()
            .await
            .map_err(unavailable)?
            .unwrap_or_default()
            != notice
        {
            shared.post_notice(notice).await.map_err(unavailable)?;
        }
        Ok(())
    }

    /// Makes a change, and lets the other partitions record it. The caller must not give up this future.
    pub(crate) async fn change(
        &self,
        host: &Host,
        work: impl Future<Output = Response>,
    ) -> Result<Response, ApiError> {
        let mut changes = self.changes.lock().await;
        self.peers
            .shared
            .post_notice(Bytes::new())
            .await
            .map_err(unavailable)?;
        *changes += 1;
        drop(changes);

        let response = work.await;

        let mut changes = self.changes.lock().await;
        self.read(host).await;
        *changes -= 1;
        drop(changes);
        // Until a later try succeeds, the other partitions ask this host.
        let _failed = self.announce(host).await;

        let lags = async |number| {
            let told = self.peers.ask(number, &Message::CatchUp, Duration::ZERO);
            (timeout(FOLLOWING_MAX, told).await != Ok(Ok(()))).then_some(number)
        };
        let missing = join_all((1..self.peers.own.count).map(lags)).await;
        Ok(with_missing(
            response,
            &Vec::from_iter(missing.into_iter().flatten()),
        ))
    }

    /// Refuses a project that a running partition cannot run. They all compile it meanwhile, and so change over together.
    pub(crate) async fn try_everywhere(
        &self,
        host: &Host,
        project: Digest,
    ) -> Result<(), ApiError> {
        Box::pin(host.try_project(&project))
            .await
            .map_err(api_error)?;
        let tried = async |number| match self
            .peers
            .ask::<()>(number, &Message::Try(project), Duration::ZERO)
            .await
        {
            Err(error) if error.code != ErrorCode::Stopping => Err(ApiError::new(
                error.code,
                format!(
                    "nothing was deployed, because partition {number} cannot run this version: {error}"
                ),
            )),
            _ => Ok(()),
        };
        join_all((1..self.peers.own.count).map(tried))
            .await
            .into_iter()
            .collect()
    }

    /// The answer to [`Message::Once`].
    pub(crate) async fn once(
        &self,
        host: &Host,
        ledger: Option<LedgerId>,
        flow: FlowId,
        step: OnceStep,
        claim: OnceClaim,
    ) -> Result<Result<(), OnceError>, ApiError> {
        check_leads(host)?;
        if ledger != Some(host.ledger().id()) {
            return Err(unavailable(
                "partition 0 has lost the values that were used",
            ));
        }
        let _turn = match step {
            OnceStep::GiveBack => (None, Some(self.steps.write().await)),
            OnceStep::Check | OnceStep::Take => (Some(self.steps.read().await), None),
        };
        match host.once(flow, step, claim).await {
            Err(OnceError::Failed(why)) => Err(unavailable(why)),
            decided => Ok(decided),
        }
    }

    /// The answer to [`Message::Rules`].
    pub(crate) async fn update(
        &self,
        host: &Host,
        number: u32,
        ledger: LedgerId,
        known: &[Digest],
    ) -> Result<Update, ApiError> {
        check_leads(host)?;
        recognise(host, number, ledger).await?;
        let rules = self.rules.borrow();
        let Rules { summary, tokens } = rules
            .as_ref()
            .ok_or_else(|| unavailable("partition 0 cannot read its rules"))?;
        let differing = tokens
            .iter()
            .filter(|(hash, _)| summary.differs(known, hash));
        Ok(Update {
            summary: summary.clone(),
            tokens: differing
                .map(|(hash, token)| StoredToken {
                    hash: *hash,
                    view: token.view.clone(),
                })
                .collect(),
        })
    }
}

/// A leader that cannot write may already have a successor with newer rules.
fn check_leads(host: &Host) -> Result<(), ApiError> {
    match host.ledger().is_stuck() || host.has_failed() {
        true => Err(unavailable(
            "the leader of partition 0 cannot write its ledger",
        )),
        false => Ok(()),
    }
}
