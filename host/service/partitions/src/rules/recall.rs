//! Gives partition 0 back what the others know, after it has returned to an earlier state.
//!
//! Only what restricts comes back: revocations, pauses and the used values of `once`. The other partitions need no leader for that,
//! because it is read from their ledgers.

use super::{PRINCIPAL, note, noted};
use crate::call::api_error;
use crate::seen::Seen;
use manes_api::ApiError;
use manes_engine::recorded::bodies::MemoryBody;
use manes_engine::shared::arbiter::{OnceClaim, OnceError, OnceStep};
use manes_format::ids::{Digest, FlowId};
use manes_format::record::RecordKind;
use manes_ledger::records::Records;
use manes_ledger::{LedgerError, RecordQuery};
use manes_memory::{PARTITIONS, TOKENS};
use manes_runtime::activation::once::WITNESSED;
use manes_runtime::host::{Host, StoredToken};
use manes_runtime::router::RouterSnapshot;
use std::collections::{BTreeMap, BTreeSet};

/// The key below [`PARTITIONS`] at which a partition keeps its [`Seen`].
pub(super) const SEEN: &str = "seen";
/// The key with the position of the last restore after which partition 0 has checked its tokens.
const CHECKED: &str = "checked";

/// What the ledger of another partition says about the rules.
#[derive(Debug, Default)]
pub struct Knowledge {
    pub(super) seen: Option<Seen>,
    tokens: BTreeSet<Digest>,
    /// Also the tokens that have ended, as far as their records are not erased.
    all_tokens: BTreeSet<Digest>,
    paused: Vec<String>,
    taken: Vec<(FlowId, OnceClaim)>,
    /// The time of its own last restore, or 0.
    restored_ns: u64,
}

impl Knowledge {
    /// # Errors
    /// The ledger cannot be read.
    pub fn read(ledger: &impl Records) -> Result<Self, LedgerError> {
        let (mut known, mut entries) = (Self::default(), BTreeMap::new());
        let hash_in = |value: &str| {
            serde_json::from_str::<StoredToken>(value)
                .ok()
                .map(|token| token.hash)
        };
        ledger.each_at(&ledger.positions(&RecordQuery::Memory)?, |entry| {
            if entry.envelope.kind() == RecordKind::Memory
                && let Some(MemoryBody { key, value, .. }) = MemoryBody::of(&entry)
                && (key.starts_with(TOKENS) || key.starts_with(PARTITIONS))
            {
                known.all_tokens.extend(value.as_deref().and_then(hash_in));
                entries.insert(key, value);
            }
        })?;
        for (key, value) in entries
            .iter()
            .filter_map(|(key, value)| Some((key, value.as_deref()?)))
        {
            match key.strip_prefix(PARTITIONS) {
                None => known.tokens.extend(hash_in(value)),
                Some(SEEN) => known.seen = serde_json::from_str(value).ok(),
                Some(rest) if rest.starts_with(WITNESSED) => {
                    known.taken.extend(serde_json::from_str(value).ok())
                }
                Some(_) => {}
            }
        }
        let state = RouterSnapshot::read(ledger)?.into_state();
        known.restored_ns = state.restored_ns;
        known.paused.extend(
            state
                .agents
                .into_iter()
                .filter(|(_, agent)| agent.paused)
                .map(|(name, _)| name),
        );
        Ok(known)
    }

    /// Revokes the tokens of the backup that this partition does not confirm. One that was restored too lacks the same revocations,
    /// so it confirms none, and leaves the decision to the others unless it `is_last`.
    pub(super) async fn check_tokens(
        &self,
        host: &Host,
        restored_at: u64,
        is_last: bool,
    ) -> Result<(), ApiError> {
        if noted(host, CHECKED).await? == Some(restored_at.to_string()) {
            return Ok(());
        }
        let backup_ns = time_of_backup(host, restored_at).map_err(api_error)?;
        let is_witness = self.restored_ns < backup_ns && !self.all_tokens.is_empty();
        if !is_witness && !is_last {
            return Ok(());
        }
        // Partition 0 has created no token since the restore, because it takes no work until it has heard all others.
        for (hash, token) in host.tokens().await.map_err(api_error)? {
            if is_witness && self.tokens.contains(&hash) {
                continue;
            }
            let name = &token.view.name;
            host.revoke_token(name, PRINCIPAL)
                .await
                .map_err(api_error)?;
            tracing::warn!(
                "the token {name} is revoked, because no other partition can confirm that it stayed valid after the backup; `manes token create {name}` replaces it"
            );
        }
        note(host, CHECKED, restored_at.to_string()).await
    }

    /// Applies it to partition 0, and logs what that changes.
    pub(super) async fn apply(&self, host: &Host, number: u32) -> Result<(), ApiError> {
        let is_lost = self
            .seen
            .map(|seen| seen.is_lost(host))
            .transpose()
            .map_err(api_error)?;
        // A partition that has seen nothing later lacks the tokens that were created since.
        let newer = self.seen.filter(|_| is_lost == Some(true));
        for (hash, token) in host.tokens().await.map_err(api_error)? {
            let has_known = self.all_tokens.contains(&hash)
                || newer.is_some_and(|seen| token.view.created_ns <= seen.time_ns);
            if has_known && !self.tokens.contains(&hash) {
                let name = &token.view.name;
                host.revoke_token(name, PRINCIPAL)
                    .await
                    .map_err(api_error)?;
                tracing::warn!(
                    "the token {name} is revoked again, because partition {number} knows its revocation"
                );
            }
        }
        let paused = super::paused(host).await?;
        for agent in self.paused.iter().filter(|_| is_lost != Some(false)) {
            if !paused.contains(agent) && host.manifest().agent.contains_key(agent) {
                host.pause(agent, true, PRINCIPAL)
                    .await
                    .map_err(api_error)?;
                tracing::warn!(
                    "the agent {agent} is paused again, because partition {number} knows it as paused"
                );
            }
        }
        for (flow, claim) in &self.taken {
            // One value that is used already must not keep the others of its call from being taken.
            for value in &claim.values {
                let one = OnceClaim {
                    call: claim.call,
                    values: vec![value.clone()],
                };
                if let Err(OnceError::Failed(why)) = host.once(*flow, OnceStep::Take, one).await {
                    return Err(crate::call::unavailable(why));
                }
            }
        }
        if newer.is_some() {
            tracing::warn!(
                "partition 0 is older than what partition {number} has seen. It has taken over that partition's revocations, pauses \
                 and values of `once`, but later tokens and deployments are undone"
            );
        }
        Ok(())
    }
}

/// The time of a backup's last record. `manes copy` begins to lead before it records the restore, so such records do not count.
fn time_of_backup(host: &Host, restored_at: u64) -> Result<u64, LedgerError> {
    for record in (0..restored_at).rev() {
        if let Some(entry) = host.ledger().read(record, 1)?.pop()
            && !matches!(
                entry.envelope.kind(),
                RecordKind::Lead | RecordKind::Key | RecordKind::Keyring | RecordKind::Restore
            )
        {
            return Ok(entry.envelope.time_ns);
        }
    }
    Ok(0)
}
