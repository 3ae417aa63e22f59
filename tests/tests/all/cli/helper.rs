//! Watches a process that a host has started for itself, through `/proc`.

use super::cmd::until;
use super::desk::Up;
use std::time::Duration;

/// The processor time that a helper may still use after its host has ended.
const GRACE: Duration = Duration::from_secs(3);

pub(super) struct Helper {
    id: u32,
    command: &'static str,
}

impl Helper {
    /// Waits until `host` runs `manes COMMAND`.
    pub(super) fn of(host: &Up, command: &'static str) -> Self {
        until(&format!("the process of `manes {command}`"), || {
            let processes = std::fs::read_dir("/proc").expect("a list of processes");
            processes
                .flatten()
                .filter_map(|entry| entry.file_name().to_str()?.parse().ok())
                .map(|id| Self { id, command })
                .find(|helper| helper.parent() == Some(host.process()) && helper.runs())
        })
    }

    /// Waits for the end of the process, and fails if it keeps computing.
    pub(super) fn must_end(&self, cause: &str) {
        let allowed = self.computed() + GRACE;
        until(&format!("the end of `manes {}`", self.command), || {
            let is_in_time = self.computed() < allowed;
            assert!(is_in_time, "{cause}: `manes {}` continues", self.command);
            (!self.runs()).then_some(())
        });
    }

    /// A process that has ended has no arguments.
    fn runs(&self) -> bool {
        let arguments = std::fs::read_to_string(format!("/proc/{}/cmdline", self.id));
        arguments.is_ok_and(|arguments| arguments.split('\0').nth(1) == Some(self.command))
    }

    fn parent(&self) -> Option<u32> {
        self.field(4)
    }

    /// The processor time of all threads so far.
    fn computed(&self) -> Duration {
        let ticks = [14, 15].into_iter().filter_map(|number| self.field(number));
        Duration::from_millis(10) * ticks.sum()
    }

    fn field(&self, number: usize) -> Option<u32> {
        let text = std::fs::read_to_string(format!("/proc/{}/stat", self.id)).ok()?;
        // The process name ends at the last bracket and can contain spaces. proc(5) counts it as field 2.
        let after_name = text.rsplit(')').next()?;
        after_name.split_whitespace().nth(number - 3)?.parse().ok()
    }
}
