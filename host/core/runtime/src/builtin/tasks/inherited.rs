//! Lets a fork wait for the tasks that it has inherited from its original attempt.

use super::{Refusal, TaskInstance, draft, own_key};
use manes_engine::provider::ProviderCall;
use manes_engine::shared::inherited_tasks::{InheritedTask, key_in_fork};
use manes_engine::shared::tasks::{TaskOutcome, TaskWait};
use manes_format::ids::EventKey;
use manes_format::value::Value;
use std::collections::HashMap;

impl TaskInstance {
    /// The outcomes of tasks, of which some are inherited. The attempt can end its instance twice here, and then makes the same call again.
    pub(super) async fn wait_in_fork(
        &self,
        call: &ProviderCall<'_>,
        wait: &TaskWait,
    ) -> Result<Vec<Value>, Refusal> {
        let attempt = self.attempt();
        let open = self.outcome(TaskOutcome::Open, &mut 0)?;
        let wait_for = |tasks, need| TaskWait {
            tasks,
            need,
            within_ns: wait.within_ns,
        };
        let mut outcomes = HashMap::new();
        for id in &wait.tasks {
            let outcome = match attempt.inherited.get(id) {
                Some(InheritedTask::Ended(outcome)) => Some(outcome.clone()),
                // The other outcomes may be enough for a vote, but the fork exists for this one.
                Some(InheritedTask::Forked) => {
                    let forked = wait_for(vec![key_in_fork(&attempt.activation, id)], 1);
                    self.wait(call, &forked)
                        .await?
                        .pop()
                        .filter(|outcome| *outcome != open)
                }
                _ => None,
            };
            outcomes.extend(outcome.map(|outcome| (*id, outcome)));
        }
        let need = wait.need.saturating_sub(outcomes.len());
        if need > 0 {
            self.start_again(&wait.tasks).await?;
        }
        let others = wait.tasks.iter().filter(|id| !outcomes.contains_key(id));
        let (ids, keys): (Vec<_>, Vec<_>) = others
            .filter_map(|id| Some((*id, own_key(attempt, *id)?)))
            .unzip();
        outcomes.extend(
            ids.into_iter()
                .zip(self.wait(call, &wait_for(keys, need)).await?),
        );
        let outcome = |id| outcomes.remove(id).unwrap_or_else(|| open.clone());
        Ok(wait.tasks.iter().map(outcome).collect())
    }

    /// Starts those of the tasks whose outcome the original attempt never got. Their events have an append of their own, because
    /// the call has no outcome until they end.
    async fn start_again(&self, ids: &[EventKey]) -> Result<(), Refusal> {
        let (attempt, now) = (self.attempt(), self.now_ns());
        let event = |id: &EventKey| match attempt.inherited.get(id)? {
            InheritedTask::Unfinished {
                draft: event,
                cause,
            } if own_key(attempt, *id).is_none() => {
                let key = key_in_fork(&attempt.activation, id);
                Some((key, self.event(key, draft(event)?, *cause, now)))
            }
            _ => None,
        };
        let (keys, records): (Vec<_>, Vec<_>) = ids.iter().filter_map(event).unzip();
        if records.is_empty() {
            return Ok(());
        }
        let reserved = attempt.reserve_events(records.len() as u64, now);
        reserved.map_err(|why| Refusal::Error("budget", why.to_string()))?;
        for key in keys {
            attempt
                .shared
                .tasks
                .with(|tasks| tasks.announce(key, attempt.activation, now));
        }
        self.ledger.append_when_room(records).await?;
        Ok(())
    }
}
