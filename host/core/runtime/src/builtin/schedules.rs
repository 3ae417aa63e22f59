//! Answers the calls of `manes:schedule/schedules`. The schedules of agents are entries of the memory.

use crate::manifest::ScheduleSection;
use manes_engine::interface::{WitError, parse_wit};
use manes_engine::provider::{
    BoxFuture, BuiltinCapability, BuiltinInterfaces, GuestContext, Provider, ProviderAnswer,
    ProviderCall, ProviderFailure,
};
use manes_format::value::Value;
use manes_memory::{Memory, MemoryError};
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The contract.
const WIT: &str = include_str!("../../../../../wit/schedule/schedule.wit");
/// The name of the provider in records.
const NAME: &str = "schedules";
/// The most schedules of one agent.
const SCHEDULES_MAX: usize = 100;
/// The most schedules that one attempt can set.
const CHECKED_MAX: usize = 200;
/// The largest data of an event, in bytes.
const DATA_BYTES_MAX: usize = 16 << 10;
/// The largest name, in bytes.
const NAME_BYTES_MAX: usize = 64;

/// A schedule as agents see it, and as the memory has it.
#[derive(Debug, Clone, Serialize, Deserialize)]
struct AgentSchedule {
    name: String,
    at: String,
    #[serde(default)]
    zone: String,
    topic: String,
    data: String,
    /// If it replaces a schedule of the manifest, the time up to which that one has submitted its events.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    since_ns: Option<u64>,
}

/// Reads the value of an entry.
pub(crate) fn read(value: &str) -> Result<ScheduleSection, String> {
    let schedule: AgentSchedule = serde_json::from_str(value).map_err(|error| error.to_string())?;
    let AgentSchedule {
        at, topic, data, ..
    } = schedule;
    let zone = match schedule.zone.as_str() {
        "" => "UTC",
        zone => zone,
    };
    let data: Json = serde_json::from_str(&data)
        .map_err(|error| format!("the data is not JSON: {error}; a text needs quotes"))?;
    let section = json!({ "at": at, "zone": zone, "topic": topic, "data": data });
    serde_json::from_value(section).map_err(|error| error.to_string())
}

/// The time at which the schedule in the value of an entry has taken over from an earlier one.
pub(crate) fn taken_over_ns(value: &str) -> Option<u64> {
    serde_json::from_str::<AgentSchedule>(value).ok()?.since_ns
}

/// The value of the entry for a section of the manifest.
pub(crate) fn write(name: &str, section: &ScheduleSection, since_ns: Option<u64>) -> String {
    let schedule = AgentSchedule {
        name: name.to_owned(),
        at: section.at.as_str().to_owned(),
        zone: section.zone.iana_name().unwrap_or_default().to_owned(),
        topic: section.topic.to_string(),
        data: section.data.to_string(),
        since_ns,
    };
    manes_format::json::text(&schedule)
}

/// The schedules of agents as a capability. They are entries of this memory.
///
/// # Errors
/// The contract of Manes cannot be read.
pub(crate) fn capability(memory: Arc<Memory>) -> Result<BuiltinCapability, WitError> {
    let interfaces = BuiltinInterfaces::from(parse_wit(WIT)?);
    let create = move |guest: &GuestContext, interfaces| ScheduleInstance {
        interfaces,
        memory: memory.clone(),
        guest: guest.clone(),
        checked: 0,
    };
    // The ledger can delay a call, if another attempt commits its changes.
    Ok(BuiltinCapability::new(NAME, interfaces, create)
        .with_own_deadline()
        .only_on_leader())
}

#[derive(Debug)]
struct ScheduleInstance {
    interfaces: BuiltinInterfaces,
    memory: Arc<Memory>,
    guest: GuestContext,
    /// Number of schedules that the attempt has set.
    checked: usize,
}

impl ScheduleInstance {
    /// The schedules of this agent by their keys, with the changes of this attempt.
    async fn all(&self) -> Result<BTreeMap<String, String>, MemoryError> {
        let attempt = self.guest.journal.subject();
        let prefix = attempt.schedule_key("");
        let known = self
            .memory
            .scan(&prefix, "", SCHEDULES_MAX, usize::MAX)
            .await?;
        let mut all: BTreeMap<String, String> = known
            .into_iter()
            .map(|entry| (entry.key, entry.value))
            .collect();
        attempt.memory.with(|changes| {
            for (key, change) in changes.iter().filter(|(key, _)| key.starts_with(&prefix)) {
                match &change.value {
                    Some(value) => all.insert(key.clone(), value.clone()),
                    None => all.remove(key),
                };
            }
        });
        Ok(all)
    }

    async fn set(&mut self, schedule: &Value) -> Result<Json, MemoryError> {
        let value = schedule.to_json();
        let name = schedule.field("name").and_then(Value::as_str);
        let name = name.unwrap_or_default();
        let invalid = |why: String| Ok(json!({ "err": { "invalid": why } }));
        if name.is_empty() || name.len() > NAME_BYTES_MAX || name.contains(char::is_control) {
            return invalid(format!(
                "{name:?} is not a name; it needs 1 to {NAME_BYTES_MAX} bytes"
            ));
        }
        let text = value.to_string();
        if text.len() > DATA_BYTES_MAX {
            return invalid(format!(
                "the schedule has {} bytes; at most {DATA_BYTES_MAX} are possible",
                text.len()
            ));
        }
        // Searching for a date that never comes takes long.
        self.checked += 1;
        if self.checked > CHECKED_MAX {
            return invalid(format!(
                "an attempt can set at most {CHECKED_MAX} schedules"
            ));
        }
        let now = self.guest.journal.system().clock.now_ns();
        match read(&text) {
            Err(why) => return invalid(why),
            Ok(section) if section.next(now).is_none() => {
                return invalid(format!("{} never comes", section.at.as_str()));
            }
            Ok(_) => {}
        }
        let key = self.guest.journal.subject().schedule_key(name);
        let all = self.all().await?;
        if all.len() >= SCHEDULES_MAX && !all.contains_key(&key) {
            return invalid(format!(
                "an agent can have at most {SCHEDULES_MAX} schedules"
            ));
        }
        Ok(json!({ "ok": null }))
    }

    async fn answer(&mut self, call: ProviderCall<'_>) -> Result<Option<Value>, ProviderFailure> {
        let trap = |why: &str| ProviderFailure::Trap(why.to_owned());
        let failed = |error: MemoryError| ProviderFailure::Trap(error.to_string());
        let answer = match (call.function.name.as_str(), call.args.as_slice()) {
            ("set", [schedule]) => self.set(schedule).await.map_err(failed)?,
            ("remove", _) => json!({ "ok": null }),
            ("all", _) => {
                let all = self.all().await.map_err(failed)?;
                let parsed = all
                    .values()
                    .map(|value| serde_json::from_str::<Json>(value));
                parsed.filter_map(Result::ok).collect()
            }
            _ => return Err(trap("the function does not exist")),
        };
        self.interfaces.answer(call.function, &answer)
    }
}

impl Provider for ScheduleInstance {
    fn call<'a>(&'a mut self, call: ProviderCall<'a>) -> BoxFuture<'a, ProviderAnswer> {
        ProviderAnswer::free(self.answer(call))
    }
}
