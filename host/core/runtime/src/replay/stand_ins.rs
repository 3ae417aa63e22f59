//! The credentials of a replayed attempt. With the key, the agent gets the real values, and the report hides them.
//!
//! Without the key, it gets their stand-ins. It may then act differently, which says nothing about the record. So a difference after the
//! first stand-in is no result.

use super::{ReplayError, ReplayReport};
use crate::attempt_record::AttemptRecord;
use manes_engine::credentials::Credentials;
use manes_policy::cursor::Divergence;
use std::collections::BTreeSet;

/// An attempt whose records are opened as far as this machine can.
pub(super) struct Opened {
    pub(super) recorded: AttemptRecord,
    pub(super) credentials: Credentials,
    /// The kinds of the credentials that only have stand-ins.
    lacking: BTreeSet<String>,
    /// The number of the first call that can depend on a stand-in.
    first_affected: Option<u64>,
}

impl Opened {
    pub(super) fn new(recorded: &AttemptRecord) -> Self {
        let (mut recorded, credentials) = (recorded.clone(), Credentials::default());
        let (mut lacking, mut affected, start) =
            (BTreeSet::new(), Vec::new(), recorded.start.index);
        for record in recorded.records_mut() {
            if let Some(hidden) = record.hidden.as_ref().filter(|hidden| hidden.is_locked()) {
                lacking.extend(hidden.names().map(str::to_owned));
                let call = record.envelope.parent.or(record.envelope.call);
                affected.push(if record.index <= start {
                    0
                } else {
                    call.unwrap_or(u64::MAX)
                });
            }
            credentials.learn_from([&*record]);
            record.open();
        }
        Self {
            recorded,
            credentials,
            lacking,
            first_affected: affected.into_iter().min(),
        }
    }

    pub(super) fn has_stand_ins(&self) -> bool {
        self.first_affected.is_some()
    }

    /// The report as people may see it.
    ///
    /// # Errors
    /// The run has left the record at a point that can depend on a stand-in.
    pub(super) fn report(&self, mut report: ReplayReport) -> Result<ReplayReport, ReplayError> {
        report.stand_ins = self.lacking.iter().cloned().collect();
        let call = match &report.divergence {
            Some(
                Divergence::Call { call, .. }
                | Divergence::Extra { call, .. }
                | Divergence::Missing { call, .. }
                | Divergence::Decision { call, .. },
            ) => Some(*call),
            _ => None,
        };
        // The calls of a capability have numbers of their own.
        let reached = call
            .filter(|_| report.capability.is_none())
            .unwrap_or(u64::MAX);
        if !report.identical && self.first_affected.is_some_and(|first| first <= reached) {
            return Err(ReplayError::Sealed {
                place: self.place(call.filter(|_| report.capability.is_none())),
                lacking: report.stand_ins.join(", "),
            });
        }
        let concealed = self.credentials.conceal(report);
        concealed.map_err(|error| ReplayError::Unshown(error.to_string()))
    }

    fn place(&self, call: Option<u64>) -> String {
        let mut own = self
            .recorded
            .calls
            .iter()
            .map(|record| &record.envelope)
            .filter(|record| record.parent.is_none());
        let (found, relation) = match own
            .clone()
            .find(|record| call.is_some() && record.call == call)
        {
            Some(record) => (Some(record), "at"),
            None => (own.next_back(), "after"),
        };
        let named = found.and_then(|record| record.call.zip(record.function.as_ref()));
        named.map_or_else(
            || "at its end".to_owned(),
            |(call, function)| format!("{relation} call {call}, {function}"),
        )
    }
}
