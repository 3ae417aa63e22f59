//! Lets the same tasks win as in the record. Recorded answers take no time, so otherwise chance would decide each vote.

use manes_engine::provider::past::RealProvider;
use manes_engine::provider::{ProviderAnswer, ProviderCall};
use manes_format::ids::EventKey;
use manes_format::value::Value;
use std::collections::HashSet;
use tokio::sync::watch;

/// The tasks for which the new run has really waited.
#[derive(Debug, Default)]
pub(super) struct Races(watch::Sender<HashSet<String>>);

fn outcomes(result: Option<&Value>) -> Option<&[Value]> {
    match result? {
        Value::Result(Ok(Some(list))) if let Value::List(all) = &**list => Some(all),
        _ => None,
    }
}

fn is_open(outcome: &Value) -> bool {
    matches!(outcome, Value::Variant(name, _) if name == "open")
}

impl Races {
    /// Waits only for the tasks that had ended in the `recorded` result, and reports the others as open.
    pub(super) async fn wait(
        &self,
        mut call: ProviderCall<'_>,
        recorded: Option<&Value>,
        real: &mut RealProvider,
    ) -> ProviderAnswer {
        let then = outcomes(recorded).filter(|then| then.iter().any(is_open));
        if let [Value::List(tasks), need, _] = &mut call.args[..] {
            if let Some(then) = then {
                *tasks = tasks
                    .iter()
                    .zip(then)
                    .filter(|(_, outcome)| !is_open(outcome))
                    .map(|(task, _)| task.clone())
                    .collect();
                if tasks.is_empty() {
                    return Ok(recorded.cloned()).into();
                }
            }
            if outcomes(recorded).is_some() {
                *need = Value::U32(u32::try_from(tasks.len()).unwrap_or(u32::MAX));
            }
            self.0.send_modify(|awaited| {
                awaited.extend(tasks.iter().filter_map(Value::as_str).map(str::to_owned))
            });
        }
        let mut answer = real.call(call).await;
        if let (Some(then), Some(now)) = (
            then,
            outcomes(answer.outcome.as_ref().ok().and_then(Option::as_ref)),
        ) {
            let mut now = now.iter();
            let all = then.iter().filter_map(|outcome| {
                if is_open(outcome) {
                    Some(outcome)
                } else {
                    now.next()
                }
            });
            answer.outcome = Ok(Some(Value::ok(Some(Value::List(all.cloned().collect())))));
        }
        answer
    }

    /// Holds a task that has lost, until the new run needs it after all. Usually it is cancelled first.
    pub(super) async fn needed(&self, task: EventKey) {
        let _never_closed = self
            .0
            .subscribe()
            .wait_for(|awaited| awaited.contains(&task.to_string()))
            .await
            .is_ok();
    }
}
