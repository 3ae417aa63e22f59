//! The rules at partition 0.

use super::{Knowledge, Rules, Update, note, noted, recognise};
use crate::call::{api_error, unavailable, with_missing};
use crate::message::Message;
use crate::peers::Peers;
use crate::seen::Seen;
use axum::response::Response;
use bytes::Bytes;
use futures_util::future::join_all;
use manes_api::{ApiError, ErrorCode};
use manes_engine::shared::arbiter::{OnceClaim, OnceError, OnceStep};
use manes_format::ids::{Digest, FlowId, LedgerId};
use manes_runtime::host::{Host, StoredToken};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Mutex, RwLock, watch};
use tokio::time::timeout;

/// The time for which a change waits until the other partitions have recorded it.
const FOLLOWING_MAX: Duration = Duration::from_secs(60);
/// The time in which another partition has to block a token.
const BLOCKING_MAX: Duration = Duration::from_secs(2);

#[derive(Debug)]
pub(crate) struct Source {
    peers: Arc<Peers>,
    /// The rules after the last change. `None` if they could not be read.
    rules: watch::Sender<Option<Rules>>,
    /// The number of changes that are under way. It is locked while the notice is written.
    changes: Mutex<usize>,
    /// Keeps a call that takes a value again behind the step that gives it back, even if nobody waits for that step any more.
    steps: RwLock<()>,
    /// The partitions that may know more than this ledger. No partition gets the rules until it has learnt from them.
    pub(crate) unheard: watch::Sender<BTreeSet<u32>>,
}

impl Source {
    pub(crate) fn new(peers: Arc<Peers>) -> Self {
        Self {
            peers,
            rules: watch::Sender::new(None),
            changes: Mutex::new(0),
            steps: RwLock::new(()),
            unheard: watch::Sender::default(),
        }
    }

    /// Finds the partitions that may know more, because this ledger or its stream was restored.
    pub(crate) async fn suspect(&self, host: &Host) -> Result<(), ApiError> {
        let restored_at = host.restored_at().await.map_err(api_error)?;
        // A stream that a copy has filled again has no notice.
        let is_refilled = loop {
            match self.peers.shared.notice().await {
                Ok(notice) => break notice.is_none(),
                Err(_) if host.has_failed() => break false,
                Err(_) => tokio::time::sleep(Duration::from_millis(100)).await,
            }
        };
        for number in 1..self.peers.own.count {
            let is_known = noted(host, number).await?.is_some();
            if heard_at(host, number).await? < restored_at || (is_refilled && is_known) {
                self.unheard.send_modify(|unheard| unheard.extend([number]));
            }
        }
        Ok(())
    }

    /// Why its rules may allow too much.
    pub(crate) fn obstacle(&self) -> Option<String> {
        self.unheard.borrow().first().map(|number| {
            format!("partition 0 was restored, and has not read the ledger of partition {number}, which may know of revocations and used values")
        })
    }

    /// Learns from the ledger of another partition.
    pub(crate) async fn recall(
        &self,
        host: &Host,
        number: u32,
        known: &Knowledge,
    ) -> Result<(), ApiError> {
        let restored_at = host.restored_at().await.map_err(api_error)?;
        let mut awaited = Vec::new();
        for other in 1..self.peers.own.count {
            if heard_at(host, other).await? < restored_at {
                awaited.push(other);
            }
        }
        let mut result = Ok(());
        let work = async {
            result = known.apply(host, number).await;
            if result.is_ok() && awaited.contains(&number) {
                let is_last = awaited.len() == 1;
                result = Box::pin(known.check_tokens(host, restored_at, is_last)).await;
            }
            Response::default()
        };
        self.change_here(host, work).await?;
        result?;
        let heard: Heard = (restored_at, known.seen);
        note(
            host,
            format!("heard/{number}"),
            serde_json::json!(heard).to_string(),
        )
        .await?;
        self.unheard
            .send_modify(|unheard| unheard.retain(|other| *other != number));
        Ok(())
    }

    /// Refuses all partitions while one may have seen later rules, until this ledger has learnt them.
    async fn check_heard(
        &self,
        host: &Host,
        number: u32,
        seen: Option<Seen>,
    ) -> Result<(), ApiError> {
        if seen
            .map(|seen| seen.is_lost(host))
            .transpose()
            .map_err(api_error)?
            == Some(true)
        {
            let heard = noted(host, format!("heard/{number}")).await?;
            if heard.and_then(|heard| serde_json::from_str::<Heard>(&heard).ok()?.1) != seen {
                self.unheard.send_modify(|unheard| unheard.extend([number]));
            }
        }
        self.obstacle().map_or(Ok(()), |why| Err(unavailable(why)))
    }

    /// Lets all running partitions refuse a token without writing anything. Returns those that have not confirmed it, or `None` if
    /// no token has this name.
    pub(crate) async fn block(
        &self,
        host: &Host,
        name: &str,
    ) -> Result<Option<Vec<u32>>, ApiError> {
        if !host.block_token(name).await.map_err(api_error)? {
            return Ok(None);
        }
        Ok(Some(
            self.tell_all(&Message::Block(name.to_owned()), BLOCKING_MAX)
                .await,
        ))
    }

    /// Returns the other partitions that have not confirmed `message` in time.
    async fn tell_all(&self, message: &Message, time: Duration) -> Vec<u32> {
        let lags = async |number| {
            let told = self.peers.ask(number, message, Duration::ZERO);
            (timeout(time, told).await != Ok(Ok(()))).then_some(number)
        };
        let missing = join_all((1..self.peers.own.count).map(lags)).await;
        missing.into_iter().flatten().collect()
    }

    async fn read(&self, host: &Host) {
        self.rules
            .send_replace(Rules::of(host, Some(host.ledger().id())).await.ok());
    }

    /// Makes the notice describe the rules, unless they are changing or may allow too much.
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
            .filter(|_| *changes == 0 && self.obstacle().is_none())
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
        let response = self.change_here(host, work).await?;
        Ok(with_missing(
            response,
            &self.tell_all(&Message::CatchUp, FOLLOWING_MAX).await,
        ))
    }

    /// Fails only before `work` has begun.
    async fn change_here(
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
        Ok(response)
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
        if let Some(why) = self.obstacle() {
            return Err(unavailable(why));
        }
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
        seen: Option<Seen>,
    ) -> Result<Update, ApiError> {
        check_leads(host)?;
        recognise(host, number, ledger).await?;
        self.check_heard(host, number, seen).await?;
        let rules = self.rules.borrow();
        let Rules { summary, tokens } = rules
            .as_ref()
            .ok_or_else(|| unavailable("partition 0 cannot read its rules"))?;
        let differing = tokens
            .iter()
            .filter(|(hash, _)| summary.differs(known, hash));
        Ok(Update {
            summary: summary.clone(),
            seen: Seen::now(host),
            tokens: differing
                .map(|(hash, token)| StoredToken {
                    hash: *hash,
                    view: token.view.clone(),
                })
                .collect(),
        })
    }
}

/// The position of the last restore when this ledger has learnt from a partition, and what that partition had seen.
type Heard = (u64, Option<Seen>);

/// The position of the last restore after which this ledger has learnt from a partition, or 0.
async fn heard_at(host: &Host, number: u32) -> Result<u64, ApiError> {
    let heard = noted(host, format!("heard/{number}")).await?;
    let heard = heard.and_then(|heard| serde_json::from_str::<Heard>(&heard).ok());
    Ok(heard.map_or(0, |(at, _)| at))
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
