//! All limits, each with its unit and its reason. A manifest can lower or raise the limits in
//! [`Limits`]. The constants are fixed by the format or by the host.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Fuel that one CPU core of the 2020s uses in about one second. Measured: the table capability
/// scans 100 MB for 10 G of fuel in 2.7 s.
pub const FUEL_PER_SECOND: u64 = 3_500_000_000;
/// Most events between a root event and its last descendant. This stops two agents that answer each
/// other forever.
pub const HOPS_MAX: u64 = 64;
/// Bytes from the end of a stdio stream that the end record of an attempt keeps. This is enough for
/// a panic message with its backtrace.
pub const STDERR_TAIL_BYTES: usize = 4 * 1024;
/// Largest data of one event. One message of a message bus can carry this size by default.
pub const EVENT_BYTES_MAX: usize = 1024 * 1024;
/// Most bytes that one `get-random-bytes` call may request. No program needs more entropy at once.
pub const RANDOM_BYTES_MAX: u64 = 64 * 1024;
/// Most bytes in the header fields of one HTTP message.
pub const HTTP_FIELDS_BYTES_MAX: usize = 32 * 1024;
/// Most memory in bytes that the arguments of one call may take when wasmtime copies them out of a
/// guest. Text and byte lists count with their length, up to [`Limits::call_kib`]. Each element of
/// another list takes 40 bytes, so a list can have about 600,000 elements. Copying that many takes
/// about 100 ms, and the guest cannot be interrupted in that time.
pub const COPIED_ARGUMENT_BYTES_MAX: usize = 24 * 1024 * 1024;
/// Most memory in bytes that the emitted events of one attempt may take when wasmtime copies them
/// out of the guest. This is more than the largest [`Limits::recorded_mib`], so users reach
/// `recorded_mib` first.
pub const COPIED_EVENTS_BYTES_MAX: usize = 128 * 1024 * 1024;
/// Fuel between two yields of a guest whose clock is simulated: about 10 ms.
pub const FUEL_YIELD_INTERVAL: u64 = FUEL_PER_SECOND / 100;
/// Fuel that a replay may use after the point at which the host ended the recorded attempt. This is
/// enough to reach the call that was running at that point, which may have no record.
pub const FUEL_AFTER_END: u64 = FUEL_PER_SECOND;
/// The least time for making the image of a program, in milliseconds. The deadline of its first attempt begins afterwards.
pub const START_MS_MIN: u64 = 30_000;
/// Most table elements in one instance. Toolchains emit far fewer than 20,000.
pub const TABLE_ELEMENTS_MAX: usize = 100_000;

/// The number of times that progress renews the limits of one attempt. So an agent that never finishes still ends.
pub const RENEWALS_MAX: u64 = 2_000;

/// The limits that begin anew when an agent makes progress: when a model or a tool gives it a result that it has not had for the
/// same call. These are the limits that its manifest does not set.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Renewed {
    pub fuel: bool,
    pub deadline: bool,
    pub local_calls: bool,
}

impl Renewed {
    /// True if all limits hold for the whole attempt.
    #[must_use]
    pub fn is_none(&self) -> bool {
        *self == Self::default()
    }
}

/// The limits of one attempt. All values are whole numbers, so that the record of a deployment is
/// exact.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct Limits {
    /// Linear memory of one instance in MiB. An attempt that needs more ends. If the component of an agent has more than 24 MiB, the
    /// default grows by its size.
    pub memory_mib: u64,
    /// Fuel of one attempt. About 3,500,000,000 units are one second of computing. The default begins anew with each new result of a model or tool.
    pub fuel: u64,
    /// Wall-clock time of one attempt in ms, including waiting for files, requests and timers. Waiting for models, MCP
    /// servers, people, tasks or a full disk does not count. The default begins anew like that of `fuel`.
    pub deadline_ms: u64,
    /// Number of resource handles that are open at the same time.
    pub handles_max: u64,
    /// Encoded size of the arguments or of the outcome of one call in KiB.
    pub call_kib: u64,
    /// Number of calls, without local calls.
    pub calls_max: u64,
    /// Number of local calls, such as reading a clock or writing a log line. Each of them is recorded. The default begins anew like that of `fuel`.
    pub local_calls_max: u64,
    /// Size of all records of one attempt in MiB, including their content.
    pub recorded_mib: u64,
    /// Number of events that one attempt may emit.
    pub drafts_max: u64,
    /// Size of the logged text in KiB. Further text is dropped.
    pub log_kib: u64,
    /// Number of events in one flow, including the first one. An attempt that would exceed this number ends.
    pub flow_events_max: u64,
    /// Number of equal calls of a tool or model with equal results. Further ones get an error, and twice as many end
    /// the attempt.
    pub repeats_max: u64,
    /// Number of events that may wait for the agent. If the queue is full, submitted events are refused, unless another
    /// subscriber of the topic has room.
    pub queue_max: u64,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            memory_mib: 64,
            fuel: 5 * FUEL_PER_SECOND,
            deadline_ms: 30_000,
            handles_max: 1_000,
            call_kib: 4 * 1024,
            calls_max: 10_000,
            local_calls_max: 100_000,
            recorded_mib: 64,
            drafts_max: 500,
            log_kib: 1024,
            flow_events_max: 10_000,
            repeats_max: 5,
            queue_max: 100_000,
        }
    }
}

/// A limit of the manifest, identified by its key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum LimitKey {
    /// `memory_mib`
    MemoryMib,
    /// `fuel`
    Fuel,
    /// `deadline_ms`
    DeadlineMs,
    /// `handles_max`
    HandlesMax,
    /// `call_kib`
    CallKib,
    /// `calls_max`
    CallsMax,
    /// `local_calls_max`
    LocalCallsMax,
    /// `recorded_mib`
    RecordedMib,
    /// `drafts_max`
    DraftsMax,
    /// `log_kib`
    LogKib,
    /// `flow_events_max`
    FlowEventsMax,
    /// `repeats_max`
    RepeatsMax,
    /// `queue_max`
    QueueMax,
}

impl LimitKey {
    /// All limits.
    pub const ALL: [Self; 13] = [
        Self::MemoryMib,
        Self::Fuel,
        Self::DeadlineMs,
        Self::HandlesMax,
        Self::CallKib,
        Self::CallsMax,
        Self::LocalCallsMax,
        Self::RecordedMib,
        Self::DraftsMax,
        Self::LogKib,
        Self::FlowEventsMax,
        Self::RepeatsMax,
        Self::QueueMax,
    ];

    /// The key in the `limits` table of a manifest.
    #[must_use]
    pub const fn key(self) -> &'static str {
        self.row().0
    }

    /// The largest value that a manifest may set. With a larger value, another part of the host
    /// would fail first.
    #[must_use]
    pub const fn max(self) -> u64 {
        self.row().1
    }

    /// The value of this limit in `limits`.
    #[must_use]
    pub const fn of(self, limits: &Limits) -> u64 {
        match self {
            Self::MemoryMib => limits.memory_mib,
            Self::Fuel => limits.fuel,
            Self::DeadlineMs => limits.deadline_ms,
            Self::HandlesMax => limits.handles_max,
            Self::CallKib => limits.call_kib,
            Self::CallsMax => limits.calls_max,
            Self::LocalCallsMax => limits.local_calls_max,
            Self::RecordedMib => limits.recorded_mib,
            Self::DraftsMax => limits.drafts_max,
            Self::LogKib => limits.log_kib,
            Self::FlowEventsMax => limits.flow_events_max,
            Self::RepeatsMax => limits.repeats_max,
            Self::QueueMax => limits.queue_max,
        }
    }

    /// Whether this limit also applies to a capability. The other limits apply to an agent's
    /// attempt as a whole, or to its events.
    #[must_use]
    pub const fn applies_to_capability(self) -> bool {
        !matches!(
            self,
            Self::DeadlineMs
                | Self::RecordedMib
                | Self::DraftsMax
                | Self::FlowEventsMax
                | Self::RepeatsMax
                | Self::QueueMax
        )
    }

    /// True if the recorded message of an end names this limit, as each [`Self::advice`] does. The record has no other field for it.
    #[must_use]
    pub fn is_named_in(self, message: &str) -> bool {
        message.contains(self.key())
    }

    /// Advice if the limit `value` was too low and at least `needed` was necessary: the manifest
    /// line that raises the limit in `section`. If the maximum is too low as well, the advice names
    /// another solution.
    #[must_use]
    pub fn advice(self, section: &str, value: u64, needed: u64) -> String {
        let (key, max, instead) = self.row();
        if value >= max || needed > max {
            return format!("{key} = {max} is the most that a manifest may allow: {instead}");
        }
        // `needed` is only a lower bound, because the attempt stopped there. Doubling the old value
        // makes it unlikely that the limit must soon be raised again.
        let enough = needed.max(value.saturating_mul(2)).min(max);
        format!("raise it in {section} with: limits = {{ {key} = {enough} }}")
    }

    /// The key, the maximum, and the advice for work that needs more than the maximum.
    const fn row(self) -> (&'static str, u64, &'static str) {
        match self {
            // The instance pool reserves this much for one memory.
            Self::MemoryMib => (
                "memory_mib",
                1024,
                "read and keep less at a time, or split the work over several events",
            ),
            // Half of the largest integer in TOML.
            Self::Fuel => ("fuel", u64::MAX / 4, "split the work over several events"),
            Self::DeadlineMs => (
                "deadline_ms",
                24 * 3600 * 1000,
                "split the work over several events",
            ),
            Self::HandlesMax => ("handles_max", 100_000, "drop unused handles"),
            // `COPIED_ARGUMENT_BYTES_MAX` has room for text and byte lists of this size, both
            // encoded and unencoded.
            Self::CallKib => ("call_kib", 8 * 1024, "split the data over several calls"),
            Self::CallsMax => (
                "calls_max",
                1_000_000,
                "request more data with each call, or split the work over several events",
            ),
            // Each local call is a record of about 300 bytes.
            Self::LocalCallsMax => (
                "local_calls_max",
                10_000_000,
                "make fewer calls, or split the work over several events",
            ),
            // All events of an attempt are written in one append, which can hold at most 128 MiB.
            Self::RecordedMib => (
                "recorded_mib",
                96,
                "read less in one attempt, let a capability read the data, or split the work over several events",
            ),
            Self::DraftsMax => (
                "drafts_max",
                10_000,
                "emit fewer and larger events, or emit them in several steps",
            ),
            Self::LogKib => ("log_kib", 64 * 1024, "log less"),
            // A starting host reads this many events again within seconds.
            Self::FlowEventsMax => ("flow_events_max", 1_000_000, "start several flows"),
            Self::RepeatsMax => (
                "repeats_max",
                1_000_000,
                "wait between the calls with a delayed event",
            ),
            Self::QueueMax => ("queue_max", 10_000_000, "submit events more slowly"),
        }
    }
}

impl Limits {
    /// Those that differ from their defaults, by key.
    #[must_use]
    pub fn changed(&self) -> std::collections::BTreeMap<&'static str, u64> {
        let changed = LimitKey::ALL
            .into_iter()
            .filter(|limit| limit.of(self) != limit.of(&Self::default()));
        changed.map(|limit| (limit.key(), limit.of(self))).collect()
    }

    /// The limits for undoing a workflow that has reached one of these limits. Undoing first repeats the attempt from its records, so
    /// it needs more: twice as much, and at least the default.
    #[must_use]
    pub fn for_undoing(&self) -> Self {
        let raised = |limit: LimitKey| {
            let doubled = limit.of(self).saturating_mul(2);
            doubled.clamp(limit.of(&Self::default()), limit.max())
        };
        Self {
            memory_mib: raised(LimitKey::MemoryMib),
            fuel: raised(LimitKey::Fuel),
            deadline_ms: raised(LimitKey::DeadlineMs),
            call_kib: raised(LimitKey::CallKib),
            calls_max: raised(LimitKey::CallsMax),
            local_calls_max: raised(LimitKey::LocalCallsMax),
            recorded_mib: raised(LimitKey::RecordedMib),
            repeats_max: raised(LimitKey::RepeatsMax),
            ..self.clone()
        }
    }

    /// Checks that every limit is between 1 and its maximum.
    ///
    /// # Errors
    /// The first limit that is out of range, with its range.
    pub fn check(&self) -> Result<(), String> {
        match LimitKey::ALL
            .into_iter()
            .find(|limit| limit.of(self) == 0 || limit.of(self) > limit.max())
        {
            Some(limit) => {
                let key = limit.key();
                let value = limit.of(self);
                let max = limit.max();
                Err(format!(
                    "limits.{key} = {value} is out of range: write a value from 1 to {max}"
                ))
            }
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_advice_names_its_limit() {
        for needed in [2, u64::MAX] {
            let advice = LimitKey::MemoryMib.advice("[agent.a]", 1, needed);
            assert!(LimitKey::MemoryMib.is_named_in(&advice), "{advice}");
        }
    }

    #[test]
    fn every_limit_has_a_row() {
        let written = serde_json::to_value(Limits::default()).unwrap();
        let mut written: Vec<&str> = written
            .as_object()
            .unwrap()
            .keys()
            .map(String::as_str)
            .collect();
        let mut rows: Vec<&str> = LimitKey::ALL.iter().map(|limit| limit.key()).collect();
        rows.sort_unstable();
        written.sort_unstable();
        assert_eq!(rows, written);
        assert_eq!(Limits::default().check(), Ok(()));
        for limit in LimitKey::ALL {
            let json = |value: u64| format!("{{\"{}\":{value}}}", limit.key());
            let read = |value| serde_json::from_str::<Limits>(&json(value)).unwrap();
            assert_eq!(limit.of(&read(7)), 7, "{limit:?}");
            assert_eq!(read(limit.max()).check(), Ok(()), "{limit:?}");
            let over = read(limit.max() + 1).check().unwrap_err();
            assert!(
                over.contains(limit.key()) && over.contains(&limit.max().to_string()),
                "{over}"
            );
            assert!(read(0).check().is_err(), "{limit:?}");
        }
    }

    #[test]
    fn advice_raises_as_far_as_a_manifest_may_and_no_further() {
        let advice = |value, needed| LimitKey::RecordedMib.advice("[agent.a]", value, needed);
        assert_eq!(
            advice(1, 2),
            "raise it in [agent.a] with: limits = { recorded_mib = 2 }"
        );
        assert_eq!(
            advice(1, 40),
            "raise it in [agent.a] with: limits = { recorded_mib = 40 }"
        );
        assert_eq!(
            advice(64, 65),
            "raise it in [agent.a] with: limits = { recorded_mib = 96 }"
        );
        for (value, needed) in [(96, 97), (64, 97)] {
            let most = advice(value, needed);
            assert!(
                most.starts_with("recorded_mib = 96 is the most that a manifest may allow: "),
                "{most}"
            );
            assert!(!most.contains("raise it"), "{most}");
        }
    }
}
