//! `manes test`: plays a case, and decides whether it passes.

use super::case::TestCase;
use super::play::CaseRunner;
use super::transcript::{CaseDiff, CaseOutcome, DiffLine};
use super::write;
use manes_runtime::query::FlowRecord;
use std::path::Path;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CaseStatus {
    Passed,
    Failed,
    /// The case passes now that its file has the actual results.
    Updated,
}

/// The result of one case.
#[derive(Debug)]
pub struct CaseVerdict {
    pub about: String,
    pub status: CaseStatus,
    /// The number of emitted events.
    pub events: usize,
    pub attempts: usize,
    pub diff: Vec<DiffLine>,
    /// The flows of the last run, if it has failed.
    pub failed_flows: Vec<FlowRecord>,
    /// True if there were calls or requests without a stub in the case.
    pub unanswered: bool,
}

impl CaseRunner {
    /// Plays the case in a file. With `update`, results that differ are written into the file.
    ///
    /// # Errors
    /// The case is invalid, or no host can start for it.
    pub fn test(&self, path: &Path, update: bool) -> anyhow::Result<CaseVerdict> {
        let case = TestCase::read(path)?;
        let played = self.play(&case)?;
        let outcome = CaseOutcome::of(&played.flows);
        let compared = CaseDiff::new(&case, &played, &outcome);
        let attempts = played.flows.iter().map(|flow| flow.attempts.len()).sum();
        let unanswered = !played.unexpected.is_empty();
        let (status, diff, failed_flows) = match (compared.is_equal(), update) {
            (true, _) => (CaseStatus::Passed, Vec::new(), Vec::new()),
            // A call without a stub has no result that could be written into the case.
            (false, true) if !unanswered && !played.stuck => {
                write::update(&case, &played, &outcome)?;
                // The updated file decides whether the case passes now.
                let again = self.test(path, false)?;
                let status = match again.status {
                    CaseStatus::Passed => CaseStatus::Updated,
                    status => status,
                };
                let mut diff = compared.lines();
                diff.extend(again.diff);
                (status, diff, again.failed_flows)
            }
            (false, _) => (CaseStatus::Failed, compared.lines(), played.flows),
        };
        Ok(CaseVerdict {
            about: case.about,
            status,
            events: outcome.events.len(),
            attempts,
            diff,
            failed_flows,
            unanswered,
        })
    }
}
