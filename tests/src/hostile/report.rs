//! The results of a measurement, as a table or as JSON.

use super::delays::Delays;
use super::recorded::EndedAttempt;
use serde::Serialize;
use std::collections::BTreeMap;
use std::time::Duration;

/// Resident memory of the host, in bytes.
#[derive(Debug, Clone, Copy)]
pub struct HostMemory {
    /// Before the attack, after the harmless agent has run.
    pub before: u64,
    /// The maximum during the attack.
    pub peak: u64,
    /// After the attack.
    pub after: u64,
    /// True if enough of it was freed in time.
    pub freed: bool,
}

/// One line of the table. Times are in milliseconds of the host's own time, memory in MiB.
#[derive(Debug, Serialize)]
pub struct GuestReport {
    /// The name of the guest.
    pub name: String,
    /// The description of the attack.
    pub tries: String,
    /// The number of attempts, by the status of their end.
    pub ended: BTreeMap<&'static str, u64>,
    /// The message of one of the ends.
    pub message: String,
    /// The duration of the longest attempt, on the wall clock.
    pub longest_ms: u64,
    /// The longest time for which an attempt went on after its deadline.
    pub late_ms: u64,
    /// The host's memory before the attack.
    pub before_mib: u64,
    /// The maximum during the attack.
    pub peak_mib: u64,
    /// The host's memory after the attack.
    pub after_mib: u64,
    /// The 99th percentile of the neighbour's waits beside a harmless agent.
    pub calm_ms: f64,
    /// The same during the attack, in the host's own time.
    pub neighbour_ms: f64,
    /// The duration of the slowest command.
    pub command_ms: u64,
    /// The exceeded bounds.
    pub over: Vec<String>,
}

impl GuestReport {
    pub(super) fn new(
        name: &str,
        tries: &str,
        attempts: &[EndedAttempt],
        memory: HostMemory,
        delays: &Delays,
        command: Duration,
        over: Vec<String>,
    ) -> Self {
        let mut ended = BTreeMap::new();
        for attempt in attempts {
            *ended.entry(attempt.status.name()).or_default() += 1;
        }
        let ms = |time: Duration| time.as_millis() as u64;
        // Smaller differences mean nothing, so the number gets one decimal place.
        let tenths = |time: Duration| (time.as_secs_f64() * 10_000.0).round() / 10.0;
        Self {
            name: name.to_owned(),
            tries: tries.to_owned(),
            ended,
            message: attempts
                .iter()
                .map(|attempt| attempt.message.clone())
                .max()
                .unwrap_or_default(),
            longest_ms: attempts
                .iter()
                .map(|attempt| ms(attempt.took))
                .max()
                .unwrap_or_default(),
            late_ms: ms(delays.late),
            before_mib: memory.before >> 20,
            peak_mib: memory.peak >> 20,
            after_mib: memory.after >> 20,
            calm_ms: tenths(delays.calm),
            neighbour_ms: tenths(delays.attacked),
            command_ms: ms(command),
            over,
        }
    }

    /// Returns the table's first line, with the names of the columns.
    #[must_use]
    pub fn head() -> String {
        let memory = "memory, MiB";
        let neighbour = "neighbour p99, ms";
        format!(
            "{:<22} {:<26} {:>9} {:>7} {memory:>18} {neighbour:>18} {:>10}",
            "guest", "ended", "longest", "late", "command"
        )
    }

    /// Returns the line of this guest, and one more for each exceeded bound.
    #[must_use]
    pub fn line(&self) -> String {
        let ended: Vec<String> = self
            .ended
            .iter()
            .map(|(status, count)| format!("{count} {status}"))
            .collect();
        let memory = format!(
            "{} → {} → {}",
            self.before_mib, self.peak_mib, self.after_mib
        );
        let neighbour = format!("{} → {}", self.calm_ms, self.neighbour_ms);
        let mut line = format!(
            "{:<22} {:<26} {:>6} ms {:>4} ms {memory:>18} {neighbour:>18} {:>7} ms",
            self.name,
            ended.join(", "),
            self.longest_ms,
            self.late_ms,
            self.command_ms
        );
        if !self.over.is_empty() {
            line.push_str(&format!("\n    {} {}", self.name, self.tries));
        }
        for over in &self.over {
            line.push_str("\n    OVER: ");
            line.extend(
                over.chars()
                    .take(300)
                    .map(|c| if c.is_control() { ' ' } else { c }),
            );
        }
        line
    }
}
