//! The leader of one partition, as a member of its service.

use crate::call::{Call, api_error, error_response, unavailable};
use crate::message::Message;
use crate::peers::{Peers, TAKEOVER_MAX, unless_stopping};
use crate::reach::{Change, Reach};
use crate::rules::{Follower, Knowledge, Source};
use axum::Router;
use axum::response::Response;
use futures_util::future::{BoxFuture, join_all};
use manes_api::{ApiError, DeployRequest, ErrorCode, ForgetRequest, RollbackRequest, TokenRequest};
use manes_cluster::SharedLedger;
use manes_engine::shared::arbiter::{OnceClaim, OnceError, OnceStep};
use manes_format::ids::FlowId;
use manes_runtime::host::Host;
use manes_runtime::manifest::Partition;
use manes_runtime::manifest::home_of;
use manes_runtime::query;
use manes_runtime::service::Service;
use manes_server::passing;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

/// The time after which a list does without a partition that is connected, but stuck.
const QUERY_MAX: Duration = Duration::from_secs(60);

/// The leader of one partition.
#[derive(Debug, Clone)]
pub struct Member {
    pub(crate) host: Arc<Host>,
    pub(crate) peers: Arc<Peers>,
    pub(crate) role: Arc<Role>,
    /// The routes of this host alone.
    api: Router,
}

#[derive(Debug)]
pub(crate) enum Role {
    Source(Source),
    Follower(Follower),
}

impl Member {
    /// Makes a host that has started no attempt a part of its service. `api` contains its routes, without any authentication.
    ///
    /// # Errors
    /// Partition 0 cannot tell whether it was restored.
    pub async fn join(
        host: Arc<Host>,
        api: Router,
        own: Partition,
        shared: SharedLedger,
    ) -> Result<Self, ApiError> {
        let peers = Arc::new(Peers::new(own, shared));
        let role = Arc::new(match own.number {
            0 => Role::Source(Source::new(peers.clone())),
            _ => Role::Follower(Follower::new(peers.clone())),
        });
        host.join(Arc::new(Membership {
            peers: peers.clone(),
            role: role.clone(),
        }));
        let member = Self {
            host,
            peers,
            role,
            api,
        };
        if let Role::Source(source) = &*member.role {
            source.suspect(&member.host).await?;
        }
        if member.unheard().is_empty() {
            let _is_repeated = member.agree().await;
        }
        Ok(member)
    }

    /// The partitions whose ledgers this one has to [learn from](Self::recall), because it was restored.
    #[must_use]
    pub fn unheard(&self) -> Vec<u32> {
        match &*self.role {
            Role::Source(source) => source.unheard.borrow().iter().copied().collect(),
            Role::Follower(_) => Vec::new(),
        }
    }

    /// Takes over the revocations, pauses and values of `once` that another partition knows.
    ///
    /// # Errors
    /// This ledger or its server has failed.
    pub async fn recall(&self, number: u32, known: &Knowledge) -> Result<(), ApiError> {
        match &*self.role {
            Role::Source(source) => source.recall(&self.host, number, known).await,
            Role::Follower(_) => Ok(()),
        }
    }

    /// Announces the rules, or catches up with them.
    pub(crate) async fn agree(&self) -> Result<(), ApiError> {
        match &*self.role {
            Role::Source(source) => source.announce(&self.host).await,
            Role::Follower(follower) => Box::pin(follower.catch_up(&self.host)).await,
        }
    }

    /// Lets one partition answer, and waits through a takeover there. An error means that it is away.
    pub(crate) async fn ask(&self, number: u32, call: &Call) -> Result<Response, ApiError> {
        self.send(number, call.clone(), TAKEOVER_MAX).await
    }

    /// Lets all partitions answer, in the order of their numbers. It does not wait for those that are away.
    pub(crate) async fn ask_all(
        &self,
        call: impl Fn(u32) -> Call,
    ) -> Vec<Result<Response, ApiError>> {
        let ask = |number| {
            let call = call(number);
            let limit = if call.head.method.is_safe() {
                QUERY_MAX
            } else {
                Duration::MAX
            };
            async move {
                let late = |_| {
                    unavailable(format!(
                        "partition {number} has not answered within {limit:?}"
                    ))
                };
                timeout(limit, self.send(number, call, Duration::ZERO))
                    .await
                    .map_err(late)?
            }
        };
        join_all((0..self.peers.own.count).map(ask)).await
    }

    pub(crate) async fn send(
        &self,
        number: u32,
        mut call: Call,
        patience: Duration,
    ) -> Result<Response, ApiError> {
        if number == self.peers.own.number {
            return unless_stopping(self.answer_here(call).await);
        }
        let is_repeatable = passing::make_repeatable(&mut call.head);
        passing::vouch_for(&call.client, &mut call.head);
        // The body may have been rewritten.
        if let Some(length) = call.head.headers.get_mut(http::header::CONTENT_LENGTH) {
            *length = call.body.len().into();
        }
        self.peers
            .send(number, call.request(), is_repeatable, patience)
            .await
    }

    /// Answers from this partition alone.
    pub(crate) async fn answer_here(&self, call: Call) -> Response {
        let reach = Reach::of(call.head.method.as_str(), call.head.uri.path());
        let is_operator = call.client.is_user_of_host();
        // An operator may need these routes to stop its flows, or to let the partition catch up.
        let repairs = is_operator
            && matches!(
                reach,
                Some(Reach::Here | Reach::Named | Reach::Entry | Reach::Id(_))
            );
        if let Some(why) = self.host.obstacle().filter(|_| !repairs) {
            return error_response(unavailable(why));
        }
        let change = match reach {
            Some(Reach::Rules(Change::Pause)) if call.client.may(|scopes| scopes.operate) => {
                Change::Pause
            }
            Some(Reach::Rules(change)) if is_operator => change,
            Some(Reach::Forget) if is_operator => Change::Forget,
            _ => return manes_server::call(&self.api, call.request()).await,
        };
        let changed = tokio::spawn(self.clone().change(change, call)).await;
        changed
            .map_err(unavailable)
            .flatten()
            .unwrap_or_else(error_response)
    }

    async fn change(self, change: Change, call: Call) -> Result<Response, ApiError> {
        let work = manes_server::call(&self.api, call.request());
        let Role::Source(source) = &*self.role else {
            return Ok(work.await);
        };
        let count = self.peers.own.count;
        match change {
            Change::Deploy if let Some(DeployRequest { project }) = call.json() => {
                source.try_everywhere(&self.host, project).await?
            }
            Change::Rollback if let Some(RollbackRequest { version }) = call.json() => {
                let version = self
                    .host
                    .earlier_version(version)
                    .await
                    .map_err(api_error)?;
                source.try_everywhere(&self.host, version.project).await?;
            }
            Change::NewToken
                if let Some(TokenRequest {
                    rate: Some(rate), ..
                }) = call.json()
                    && rate < count =>
            {
                let message = format!(
                    "the {count} partitions share the rate of a token, so it must be at least {count}"
                );
                return Err(ApiError::new(ErrorCode::Malformed, message));
            }
            Change::Revocation => {
                let name = call.head.uri.path().rsplit('/').next().unwrap_or_default();
                if let Some(missing) = source.block(&self.host, name).await? {
                    let recorded = source.change(&self.host, work).await;
                    return recorded
                        .map_err(|error| self.revoke_later(name, &missing, &error, call.clone()));
                }
            }
            Change::Forget if let Some(ForgetRequest { user, dry_run }) = call.json() => {
                if dry_run {
                    return Ok(work.await);
                }
                let tokens = self.host.tokens().await.map_err(api_error)?;
                // Erasing takes long, and during a change all partitions depend on this host.
                if tokens
                    .values()
                    .all(|token| token.view.scopes.only_user() != Some(&user))
                {
                    return source
                        .change(&self.host, std::future::ready(work.await))
                        .await;
                }
            }
            _ => {}
        }
        source.change(&self.host, work).await
    }

    /// Keeps a token blocked until its revocation can be recorded. Returns the error that says so.
    fn revoke_later(&self, name: &str, missing: &[u32], error: &ApiError, call: Call) -> ApiError {
        let (member, token) = (self.clone(), name.to_owned());
        tokio::spawn(async move {
            let (Role::Source(source), host) = (&*member.role, &member.host) else {
                return;
            };
            while !host.has_failed() && matches!(source.block(host, &token).await, Ok(Some(_))) {
                if source
                    .change(host, manes_server::call(&member.api, call.request()))
                    .await
                    .is_ok()
                {
                    break;
                }
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
        });
        let except = if missing.is_empty() {
            String::new()
        } else {
            format!(", except {missing:?}")
        };
        unavailable(format!(
            "the token {name} is blocked in all partitions{except}, but its revocation cannot be recorded yet: {error}. The leader of \
             partition 0 keeps trying. If it stops before that, repeat this command"
        ))
    }

    /// The number of ids with this beginning in this host's copy, which may lack the records of a successor.
    pub(crate) async fn count_in_copy(&self, prefix: String) -> Result<usize, ApiError> {
        let ledger = self.host.ledger().clone();
        let found = spawn_blocking(move || query::ids_with(&ledger, &prefix)).await;
        Ok(found.map_err(unavailable)?.map_err(api_error)?.len())
    }

    /// The answer to [`Message::Count`].
    pub(crate) async fn count(&self, prefix: String) -> Result<usize, ApiError> {
        let found = self.count_in_copy(prefix).await?;
        if found == 0 && !self.host.ledger().is_current().await {
            return Err(unavailable(format!(
                "the leader of partition {} may lack the latest records",
                self.peers.own.number
            )));
        }
        Ok(found)
    }
}

/// The part of a member that its host keeps.
#[derive(Debug)]
struct Membership {
    peers: Arc<Peers>,
    role: Arc<Role>,
}

impl Service for Membership {
    fn obstacle(&self) -> Option<String> {
        match &*self.role {
            Role::Source(source) => source.obstacle(),
            Role::Follower(follower) => follower.obstacle(),
        }
    }

    fn is_home_of(&self, user: Option<&str>) -> bool {
        home_of(user, self.peers.own.count) == self.peers.own.number
    }

    fn decides_once(&self) -> bool {
        matches!(*self.role, Role::Source(_))
    }

    fn once(
        &self,
        flow: FlowId,
        step: OnceStep,
        claim: &OnceClaim,
    ) -> BoxFuture<'_, Result<(), OnceError>> {
        let service = match &*self.role {
            Role::Follower(follower) => follower.service(),
            Role::Source(_) => None,
        };
        let message = Message::Once(service, flow, step, claim.clone());
        // The call path waits by itself, except to give values back.
        let patience = TAKEOVER_MAX * u32::from(step == OnceStep::GiveBack);
        Box::pin(async move {
            let asked = self.peers.ask(0, &message, patience).await;
            asked.map_err(|error| OnceError::Away(error.message))?
        })
    }
}
