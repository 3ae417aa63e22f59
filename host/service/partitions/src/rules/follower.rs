//! The rules at the other partitions, which record each change in their own ledgers.

use super::recall::SEEN;
use super::{PRINCIPAL, Rules, Update, known_ledger, note, noted, paused, recognise};
use crate::call::{api_error, parse};
use crate::message::Message;
use crate::peers::Peers;
use bytes::Bytes;
use manes_api::{ApiError, ErrorCode};
use manes_format::ids::{Digest, LedgerId};
use manes_format::program::interpreter_of;
use manes_runtime::host::Host;
use manes_runtime::manifest::Project;
use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Mutex, watch};
use tokio::time::Instant;

/// The longest time for which a partition takes new work under rules that may have changed.
const LEASE: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub(crate) struct Follower {
    peers: Arc<Peers>,
    /// The notice that describes the rules of this host. It is locked while they change.
    recorded: Mutex<Option<Bytes>>,
    /// The last time at which they were certainly current.
    confirmed: watch::Sender<Option<Instant>>,
    service: watch::Sender<Option<LedgerId>>,
    /// The reason why the last try has failed.
    failure: watch::Sender<Option<ApiError>>,
}

impl Follower {
    pub(crate) fn new(peers: Arc<Peers>) -> Self {
        Self {
            peers,
            recorded: Mutex::default(),
            service: watch::Sender::default(),
            confirmed: watch::Sender::default(),
            failure: watch::Sender::default(),
        }
    }

    /// The ledger that this partition knows as partition 0.
    pub(crate) fn service(&self) -> Option<LedgerId> {
        *self.service.borrow()
    }

    /// Why this partition takes no new work.
    pub(crate) fn obstacle(&self) -> Option<String> {
        if self
            .confirmed
            .borrow()
            .is_some_and(|at| at.elapsed() < LEASE)
        {
            return None;
        }
        let why = self.failure.borrow().as_ref().map(|why| format!(": {why}"));
        Some(format!(
            "partition {} takes no new work until it has caught up with partition 0{}",
            self.peers.own.number,
            why.unwrap_or_default()
        ))
    }

    /// Makes the rules of this host those of partition 0.
    pub(crate) async fn catch_up(&self, host: &Host) -> Result<(), ApiError> {
        let mut recorded = self.recorded.lock().await;
        let began = Instant::now();
        let notice = self.peers.shared.notice().await.ok().flatten();
        let mut result = Ok(());
        if notice.is_none() || notice != *recorded {
            *recorded = None;
            result = self
                .follow(host, notice)
                .await
                .map(|new| *recorded = Some(new));
        }
        self.failure.send_replace(result.clone().err());
        if result.is_ok() {
            self.confirmed.send_replace(Some(began));
        }
        result
    }

    async fn follow(&self, host: &Host, notice: Option<Bytes>) -> Result<Bytes, ApiError> {
        let own = Rules::of(host, known_ledger(host, 0).await?).await?;
        self.service.send_replace(own.summary.service);
        if let Some(notice) = notice.filter(|notice| *notice == own.summary.notice()) {
            return Ok(notice);
        }
        let question = Message::Rules {
            number: self.peers.own.number,
            ledger: host.ledger().id(),
            tokens: own.summary.tokens.clone(),
            seen: noted(host, SEEN)
                .await?
                .and_then(|seen| serde_json::from_str(&seen).ok()),
        };
        let Update {
            summary,
            tokens,
            seen,
        } = self.peers.ask(0, &question, Duration::ZERO).await?;
        recognise(host, 0, summary.service.unwrap_or_default()).await?;
        self.service.send_replace(summary.service);

        // Revocations come first, because they are urgent, and because a new token can have the name of a revoked one.
        let kept: HashSet<Digest> = tokens.iter().map(|token| token.hash).collect();
        for (hash, token) in &own.tokens {
            if summary.differs(&own.summary.tokens, hash) && !kept.contains(hash) {
                host.revoke_token(&token.view.name, PRINCIPAL)
                    .await
                    .map_err(api_error)?;
            }
        }
        for token in tokens {
            if !own.tokens.contains_key(&token.hash) {
                host.store_token(token, PRINCIPAL)
                    .await
                    .map_err(api_error)?;
            }
        }
        if let Some(version) = summary
            .version
            .filter(|_| summary.version != own.summary.version)
        {
            // An agent that was paused until a deployment must not continue with its old version.
            pause(host, &(&summary.paused | &own.summary.paused)).await?;
            fetch_project(&self.peers, host, version.project).await?;
            Box::pin(host.run_version(version)).await.map_err(|error| {
                ApiError::new(
                    ErrorCode::Unusable,
                    format!("cannot run version {}: {error}", version.number),
                )
            })?;
        }
        pause(host, &summary.paused).await?;
        // Without a notice, a partition asks every second.
        if let Some(seen) = seen.filter(|_| summary.notice() != own.summary.notice()) {
            note(host, SEEN, serde_json::json!(seen).to_string()).await?;
        }
        Ok(summary.notice())
    }
}

/// Pauses exactly these agents.
async fn pause(host: &Host, wanted: &BTreeSet<String>) -> Result<(), ApiError> {
    for agent in &paused(host).await? ^ wanted {
        if host.manifest().agent.contains_key(&agent) {
            host.pause(&agent, wanted.contains(&agent), PRINCIPAL)
                .await
                .map_err(api_error)?;
        }
    }
    Ok(())
}

/// The answer to [`Message::Try`].
pub(crate) async fn try_project(
    peers: &Peers,
    host: &Host,
    project: Digest,
) -> Result<(), ApiError> {
    fetch_project(peers, host, project).await?;
    Box::pin(host.try_project(&project))
        .await
        .map_err(api_error)
}

async fn fetch_project(peers: &Peers, host: &Host, digest: Digest) -> Result<(), ApiError> {
    let project: Project = parse(&fetch(peers, host, digest).await?)?;
    for component in BTreeSet::from_iter(project.components.into_values()) {
        if let Some(interpreter) = interpreter_of(&fetch(peers, host, component).await?) {
            fetch(peers, host, interpreter).await?;
        }
    }
    Ok(())
}

/// An artifact of partition 0, which this ledger then contains too.
async fn fetch(peers: &Peers, host: &Host, digest: Digest) -> Result<Bytes, ApiError> {
    if let Some(stored) = host.ledger().artifact(&digest).map_err(api_error)? {
        return Ok(stored);
    }
    let bytes = peers
        .fetch(0, &Message::Artifact(digest), Duration::ZERO)
        .await?;
    host.upload(digest, bytes.len(), 0, &bytes)
        .await
        .map_err(api_error)?;
    Ok(bytes)
}
