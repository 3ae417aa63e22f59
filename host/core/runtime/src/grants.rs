//! Compares the recorded calls of a flow with grants.
//!
//! A replay finds the calls of an agent. The calls that its capabilities made are not checked: they
//! are recorded as proof, and cannot be replayed.

mod compare;
mod suggest;
mod unchecked;

pub use compare::compare;
pub use suggest::suggest;

use crate::attempt_record::AttemptRecord;
use crate::query::FlowRecord;
use crate::replay::Replayer;
use manes_engine::journal::ObservedCall;
use manes_ledger::records::Records;

/// The replayed attempts of a flow.
#[derive(Debug)]
pub struct ReplayedFlow<'a> {
    pub attempts: Vec<ReplayedAttempt<'a>>,
    /// Reasons why some calls may be missing.
    pub missing: Vec<String>,
}

/// An attempt with its calls and events.
#[derive(Debug)]
pub struct ReplayedAttempt<'a> {
    pub attempt: &'a AttemptRecord,
    pub calls: Vec<ObservedCall>,
}

/// Replays the attempts of a flow to find their calls. Calls `step` after each attempt.
pub async fn replay_flow<'a>(
    replayer: &mut Replayer,
    records: &impl Records,
    record: &'a FlowRecord,
    step: impl Fn(),
) -> ReplayedFlow<'a> {
    let mut replayed = ReplayedFlow {
        attempts: Vec::new(),
        missing: Vec::new(),
    };
    for attempt in &record.attempts {
        let result = replayer.replay_with_calls(records, attempt).await;
        step();
        match result {
            Ok((report, calls)) => {
                if !report.identical {
                    replayed.missing.push(format!(
                        "{} did not replay identically, so some of its calls may be missing",
                        attempt.agent()
                    ));
                }
                replayed.attempts.push(ReplayedAttempt { attempt, calls });
            }
            Err(error) => {
                let reason = format!("not checked: {}: {error}", attempt.agent());
                replayed.missing.push(reason);
            }
        }
    }
    replayed
}
