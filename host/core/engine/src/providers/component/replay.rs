//! Runs a capability again. It gets the calls that it has served in an attempt, and its own records answer the calls that it makes.

use super::ComponentCapability;
use crate::abort::AbortReason;
use crate::call_path::change_arguments;
use crate::content::tool_result::crash_in;
use crate::interface::{InterfaceFunction, find_function};
use crate::journal::Journal;
use crate::provider::{
    GuestContext, GuestEnvironment, HostProviders, Provider, ProviderCall, ProviderFactory,
    ProviderFailure,
};
use crate::providers::{ToolCapability, component_servers};
use crate::recorded::bodies::{CallBody, REFUSED};
use crate::recorded::calls::{self, MissingRecord};
use crate::recorded::served::maker;
use crate::sandbox::component::host_function;
use manes_format::absent::CHILD_BODY_BYTES_MAX;
use manes_format::cbor::Item;
use manes_format::record::{CallStatus, RecordKind};
use manes_format::value::Value;
use manes_ledger::Entry;
use manes_policy::classifier::{CallClassifier, TOOLS};
use manes_policy::cursor::{Divergence, RecordedCall, RecordedOutcome};
use manes_policy::diff::{first_difference, show};
use manes_policy::grants::Grants;
use manes_policy::idempotency::WriteCounter;
use serde_json::Value as Json;
use std::collections::BTreeMap;
use std::sync::Arc;
use thiserror::Error;

/// What the records lack for such a replay.
#[derive(Debug, Error)]
pub enum Incomplete {
    #[error(transparent)]
    Missing(#[from] MissingRecord),
    #[error(
        "the record lacks the {bytes} bytes of call {call} ({function}), because a ledger does not always keep more than {CHILD_BODY_BYTES_MAX} bytes of a capability's own call"
    )]
    Large {
        call: String,
        function: String,
        bytes: u64,
    },
    #[error("the capability has continued with the state that it had in another attempt")]
    Continued,
    #[error("the recorded call {0} does not fit the functions of this component")]
    Type(String),
}

/// The calls that one instance of a capability has served for one caller.
#[derive(Debug, Default)]
pub struct ServedInstance {
    served: Vec<Served>,
    /// The calls that it has made for them.
    pub own: Vec<RecordedCall>,
}

#[derive(Debug)]
struct Served {
    call: RecordedCall,
    /// The number of the agent's call, if another capability has made this one for it.
    parent: Option<u64>,
    /// The arguments that a person has set instead.
    changed: Option<Json>,
}

/// The result of running an instance again.
#[derive(Debug, Default)]
pub struct CapabilityRun {
    /// The number of calls that it has got.
    pub calls: u64,
    /// `None` if each of them has returned its recorded result.
    pub end: Option<RunEnd>,
}

#[derive(Debug)]
pub enum RunEnd {
    Diverged(Divergence),
    /// It fails where the recorded one has failed.
    FailsAgain(String),
    /// The recorded one has failed with this message, and this one goes on as described.
    Fixed {
        was: String,
        now: String,
    },
    /// The recorded call has no result, for this reason.
    Unknown(String),
}

fn check_kept(entry: &Entry) -> Result<(), Incomplete> {
    let call = &entry.envelope;
    match (call.body, call.parent.zip(call.call), &entry.body) {
        (Some(body), Some((parent, number)), None) if body.length > CHILD_BODY_BYTES_MAX as u64 => {
            Err(Incomplete::Large {
                call: format!("{parent}.{number}"),
                function: call.function.clone().unwrap_or_default(),
                bytes: body.length,
            })
        }
        _ => Ok(()),
    }
}

fn is_tool_of(call: &RecordedCall, server: &str) -> bool {
    let Ok(Item::Array(args)) = Item::decode(&call.args) else {
        return false;
    };
    let name = args.first().and_then(Item::as_text);
    let name = name.and_then(|name| name.split_once('/'));
    call.function.unversioned() == TOOLS && name.is_some_and(|(own, _)| own == server)
}

/// The instances of the capability `name` in the intents and outcomes of an attempt.
///
/// # Errors
/// The records lack a call of that capability.
pub fn served_instances(records: &[Entry], name: &str) -> Result<Vec<ServedInstance>, Incomplete> {
    let mut calls = calls::whole(records)?;
    let mut nested: BTreeMap<_, Vec<&Entry>> = BTreeMap::new();
    let mut own: Vec<&Entry> = Vec::new();
    for entry in records {
        let call = &entry.envelope;
        match maker(call) {
            Some(capability) if capability == name => own.push(entry),
            Some(caller) if call.provider.as_deref() == Some(name) => {
                nested.entry((caller, call.parent)).or_default().push(entry)
            }
            _ => continue,
        }
        check_kept(entry)?;
    }
    for entries in nested.into_values() {
        calls.extend(calls::paired(entries)?);
    }
    calls.sort_by_key(|call| call.position);
    // Each caller has an instance of its own, and so have the tools.
    let mut callers: BTreeMap<_, Vec<ServedInstance>> = BTreeMap::new();
    for call in calls {
        let Some(entry) = records.iter().find(|entry| entry.index == call.position) else {
            continue;
        };
        let envelope = &entry.envelope;
        let is_tool = call.function.unversioned() == TOOLS;
        let is_served = envelope.provider.as_deref() == Some(name) || is_tool_of(&call, name);
        if !is_served && !is_tool {
            continue;
        }
        let agent_call = envelope.parent.or(envelope.call);
        let is_for_it = |made: &mut &Entry| {
            let is_earlier = made.index < entry.index || envelope.kind() == RecordKind::Intent;
            made.envelope.parent == agent_call && is_earlier
        };
        // The list of tools, and the tool of another capability, can also cause calls. Those of that tool belong to a nested call.
        if !is_served && call.function.name != "available" {
            continue;
        }
        let made = calls::paired(Vec::from_iter(own.extract_if(.., is_for_it)))?;
        let instances = callers.entry((maker(envelope), is_tool)).or_default();
        // The numbers begin again in a new instance.
        let last = instances.last().and_then(|instance| instance.own.last());
        if instances.is_empty()
            || last
                .zip(made.first())
                .is_some_and(|(old, new)| new.number <= old.number)
        {
            instances.push(ServedInstance::default());
        }
        let is_new = instances.last().is_some_and(|last| last.own.is_empty());
        if is_new && made.first().is_some_and(|first| first.number > 1) {
            return Err(Incomplete::Continued);
        }
        let notes = CallBody::of(entry).and_then(|body| body.notes);
        let note = |name| notes.as_ref()?.get(name);
        let is_answered_elsewhere = envelope.is_denied()
            || envelope.origin.is_some()
            || envelope.call_status() == Some(CallStatus::Reused)
            || note(REFUSED).or(note("chosen")).is_some();
        let changed =
            note("approved").and_then(|approval| Some(approval.get("arguments")?.to_json()));
        if let Some(instance) = instances.last_mut() {
            instance.own.extend(made);
            let parent = envelope.parent;
            let is_made = is_served && !is_answered_elsewhere;
            instance.served.extend(is_made.then_some(Served {
                call,
                parent,
                changed,
            }));
        }
    }
    let instances = callers.into_values().flatten();
    Ok(instances
        .filter(|instance| !instance.served.is_empty())
        .collect())
}

impl ServedInstance {
    /// Runs `capability` until its first failure or difference. `journal` must answer from [`Self::own`].
    ///
    /// # Errors
    /// The component lacks a function, or gives it another type.
    pub async fn run(
        &self,
        capability: &Arc<ComponentCapability>,
        journal: &Journal,
        (grants, host): (Arc<Grants>, Arc<HostProviders>),
    ) -> Result<CapabilityRun, Incomplete> {
        let caller = GuestContext::new(GuestEnvironment::default(), grants, journal.clone(), host);
        let (mut instance, mut keys) = (None, WriteCounter::default());
        let mut run = CapabilityRun::default();
        for served in &self.served {
            let Served {
                call,
                parent,
                changed,
            } = served;
            let unfit = || Incomplete::Type(served.name());
            let function = find_function(capability.interfaces(), &call.function);
            let function = function
                .or_else(|| host_function(&call.function))
                .ok_or_else(unfit)?;
            let mut args = call.arguments(&function.signature).ok_or_else(unfit)?;
            // Only the record of a write contains its key.
            let activation = &journal.subject().activation;
            let key = keys.key(
                activation,
                "",
                &call.function,
                &args,
                &CallClassifier::new(),
            );
            let is_tool = call.function.unversioned() == TOOLS;
            if let Some(changed) = changed {
                change_arguments(&function, is_tool, changed, &mut args).map_err(|_| unfit())?;
            }
            let agent_call = parent.unwrap_or(call.number);
            let made = ProviderCall {
                agent_call,
                key: call.key.or(Some(key)),
                ..ProviderCall::local(&call.function, call.number, args)
            };
            let outcome = async {
                let instance = match &mut instance {
                    Some(instance) => instance,
                    none => none.insert(start(capability, &caller, is_tool, agent_call).await?),
                };
                instance.call(made).await.outcome
            };
            run.end = served.compare(&function, outcome.await, journal);
            run.calls += 1;
            if run.end.is_some() {
                return Ok(run);
            }
        }
        run.end = journal.next_unmatched_call().map(RunEnd::Diverged);
        Ok(run)
    }
}

async fn start(
    capability: &Arc<ComponentCapability>,
    caller: &GuestContext,
    is_tool: bool,
    agent_call: u64,
) -> Result<Box<dyn Provider>, ProviderFailure> {
    if !is_tool {
        return capability.instantiate(caller, agent_call).await;
    }
    let tools = component_servers([capability.clone()], |_| true).and_then(ToolCapability::new);
    let tools = tools.map_err(|error| ProviderFailure::Trap(error.to_string()))?;
    tools.instantiate(caller, agent_call).await
}

impl Served {
    fn name(&self) -> String {
        let parent = self.parent.map(|parent| format!("{parent}."));
        let RecordedCall {
            number, function, ..
        } = &self.call;
        format!("{}{number} ({function})", parent.unwrap_or_default())
    }

    fn compare(
        &self,
        function: &InterfaceFunction,
        outcome: Result<Option<Value>, ProviderFailure>,
        journal: &Journal,
    ) -> Option<RunEnd> {
        let (name, recorded) = (self.name(), self.call.returned(&function.signature));
        let was = match &self.call.outcome {
            RecordedOutcome::Ended(why) => Some(why.as_str()),
            RecordedOutcome::Unknown => {
                return Some(RunEnd::Unknown(format!(
                    "call {name} has no recorded outcome"
                )));
            }
            _ => crash_in(recorded.as_ref()),
        };
        let fixed = |now| {
            let was = was.filter(|_| journal.is_what_if())?.to_owned();
            Some(RunEnd::Fixed { was, now })
        };
        let differs = |path: &str, expected: &str, actual: &str| {
            RunEnd::Diverged(Divergence::End {
                expected: format!("call {name} with {path} {expected}"),
                actual: actual.to_owned(),
            })
        };
        let shown = |value: Option<&Value>| value.map_or_else(|| "nothing".to_owned(), show);
        let failure = match outcome {
            Err(ProviderFailure::Ended(AbortReason::Diverged(divergence))) => {
                let next = match &*divergence {
                    Divergence::Extra { actual, .. } => fixed(format!(
                        "For call {name}, it would next call {actual}, which the record lacks."
                    )),
                    _ => None,
                };
                return next.or(Some(RunEnd::Diverged(*divergence)));
            }
            Err(ProviderFailure::Ended(reason)) => reason.to_string(),
            Err(ProviderFailure::Trap(why) | ProviderFailure::Unknown(why)) => why,
            Ok(ref value) if let Some(why) = crash_in(value.as_ref()) => why.to_owned(),
            Ok(value) if let Some(was) = was => {
                let value = value.map_or(Json::Null, |value| value.to_json());
                let differs = differs("the failure", was, &value.to_string());
                return fixed(format!("Call {name} now returns {value}.")).or(Some(differs));
            }
            // The caller has also been told about the change.
            Ok(_) if self.changed.is_some() => return None,
            Ok(value) => {
                let found = first_difference("result", recorded.as_ref()?, value.as_ref()?)?;
                return Some(differs(&found.path, &found.expected, &found.actual));
            }
        };
        Some(match was {
            Some(_) => RunEnd::FailsAgain(format!("call {name}: {failure}")),
            None => differs("result", &shown(recorded.as_ref()), &failure),
        })
    }
}
