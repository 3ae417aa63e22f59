//! What `retain` does not erase.

use crate::void_limits::{Placed, problem};
use crate::{Manifest, WorkspaceScope};
use manes_policy::grants::ProblemKind;
use manes_policy::wildcard::overlap;
use std::time::Duration;

pub(crate) const RETAIN: &str = "retain";
const DAY_S: u64 = 24 * 60 * 60;

/// The value of `retain_threads`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ThreadRetention {
    /// `"never"`: no thread is erased.
    Unlimited,
    /// A thread is erased when it has been idle for this time.
    Idle(Duration),
}

impl Manifest {
    /// A manifest with `retain` has to say how long its threads stay. A default that erases them would lose data at an upgrade.
    pub(crate) fn undecided_threads(&self) -> Option<Placed<'_>> {
        let period = self.retain.filter(|_| self.retain_threads.is_none())?;
        let mut rules = self.agent.values().flat_map(|agent| &agent.memory);
        let is_of_threads = |key: &str| overlap(key, "thread/*") || overlap(key, "threads/*");
        let mut workspaces = self.workspace.values();
        let has_threads = rules.any(|rule| is_of_threads(rule.name()))
            || workspaces.any(|workspace| workspace.per == WorkspaceScope::Thread);
        has_threads.then(|| {
            let same = match period.as_secs() {
                seconds if seconds.is_multiple_of(DAY_S) => format!("{}d", seconds / DAY_S),
                _ => humantime::format_duration(period).to_string(),
            };
            let correction = format!(
                "add retain_threads = \"{same}\" to erase idle threads too, or retain_threads = \"never\" to keep them"
            );
            let fault = "does not erase the conversations in threads";
            let kept = problem(ProblemKind::Misleading, (RETAIN, RETAIN), fault, correction);
            ("", "", vec![kept])
        })
    }
}
