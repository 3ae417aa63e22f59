//! Replays the attempts of a flow.

use super::Replayer;
use crate::attempt_record::AttemptRecord;
use manes_api::{ReplayReply, SkippedAttempt};
use manes_ledger::records::Records;

/// Replays attempts one after the other. Calls `step` after each of them.
pub async fn replay_attempts(
    replayer: &mut Replayer,
    records: &impl Records,
    attempts: &[&AttemptRecord],
    step: impl Fn(),
) -> ReplayReply {
    let mut reply = ReplayReply::default();
    for attempt in attempts {
        match replayer.replay(records, attempt).await {
            Ok(report) => reply.reports.push(report),
            // An attempt can be open, or its content erased. The other attempts can still be
            // replayed.
            Err(error) => {
                let start = &attempt.start.envelope;
                reply.skipped.push(SkippedAttempt {
                    activation: start.activation.unwrap_or_default(),
                    agent: attempt.agent().to_owned(),
                    attempt: start.attempt.unwrap_or_default(),
                    why: error.to_string(),
                });
            }
        }
        step();
    }
    reply
}
