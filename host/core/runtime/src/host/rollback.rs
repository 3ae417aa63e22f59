//! Takes a turn out of its thread. The ledger keeps its records, and its writes stay, as after an edit.

use super::{Host, HostError, edits};
use crate::activation::memory_writer::MemoryWriter;
use crate::router::RouterCommand;
use crate::turns::{ROLLED_BACK, TURNS_MAX, Turn, remaining, turns};
use manes_engine::content::memory_keys::of_audience;
use manes_engine::journal::MemoryChange;
use std::collections::BTreeMap;

const BUILT_UPON: &str = "later runs build on it; roll those back first";
const ERASED: &str = "the state before it was erased or changed";

fn mark_key(user: Option<&str>, thread: &str) -> String {
    let key = of_audience(&format!("thread{ROLLED_BACK}"), user, Some(thread));
    key.and_then(Result::ok).unwrap_or_default()
}

impl Host {
    /// False if nobody needs to search the flows of this thread for rollbacks.
    pub(super) async fn has_rollbacks(
        &self,
        user: Option<&str>,
        thread: &str,
    ) -> Result<bool, HostError> {
        let (version, _) = self
            .memory()
            .entries()
            .await?
            .version(&mark_key(user, thread))?;
        Ok(version > 0)
    }

    /// Cancels a turn, and removes it from the conversations of its thread. The caller must not give up this future.
    ///
    /// # Errors
    /// [`HostError::Rollback`] if the conversations cannot do without the turn. It is cancelled all the same.
    pub async fn roll_back_turn(&self, turn: &Turn, principal: &str) -> Result<(), HostError> {
        let (flow, position, audience) = (turn.event.flow, turn.position, turn.event.audience());
        let thread = audience
            .thread
            .as_ref()
            .ok_or(HostError::Rollback("it has no thread"))?;
        let (id, user) = (thread.id, audience.user_name());
        let _one = self.threads.of(user, &thread.name).lock_owned().await;
        let mark = |value: String, mut changes: BTreeMap<_, _>| {
            let change = MemoryChange {
                value: Some(value),
                ..MemoryChange::default()
            };
            changes.insert(mark_key(user, &thread.name), change);
            MemoryWriter::of(&self.context).write(
                changes,
                Some(flow),
                audience.user_id(),
                principal.to_owned(),
            )
        };
        let undoing = || {
            let manifest = self.manifest();
            self.reading(move |ledger| {
                let mut all = turns(ledger, id, TURNS_MAX)?;
                all.retain(|turn| turn.position <= position);
                let restored = edits::restored(ledger, &manifest, &all, position.checked_sub(1))?;
                if restored
                    .as_ref()
                    .is_some_and(|restored| restored.has_others)
                {
                    tracing::warn!(%flow, "{}", edits::STAYS);
                }
                Ok(restored.map(|restored| restored.changes))
            })
        };
        let has_later = self
            .reading(move |ledger| {
                let mut later = turns(ledger, id, TURNS_MAX)?;
                later.retain(|turn| turn.position > position);
                Ok(!remaining(ledger, later)?.is_empty())
            })
            .await?;
        if has_later {
            let is_open = self
                .ask(|reply| RouterCommand::IsOpen { flow, reply })
                .await?;
            if !is_open || undoing().await?.is_none_or(|changes| !changes.is_empty()) {
                self.cancel_if_open(flow, principal).await?;
                return Err(HostError::Rollback(BUILT_UPON));
            }
            // The next turn begins as soon as this one has ended.
            mark(flow.to_string(), BTreeMap::new()).await?;
        }
        self.cancel_if_open(flow, principal).await?;
        if !self.ends_soon(turn).await? {
            return Err(HostError::Rollback("it has not ended yet; try again"));
        }
        match undoing().await? {
            Some(changes) if !has_later || changes.is_empty() => {
                Ok(mark(flow.to_string(), changes).await?)
            }
            None if !has_later => Err(HostError::Rollback(ERASED)),
            // The turn has succeeded just before its cancellation.
            _ => {
                mark(String::new(), BTreeMap::new()).await?;
                Err(HostError::Rollback(BUILT_UPON))
            }
        }
    }
}
