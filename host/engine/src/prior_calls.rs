//! The calls that led to the effects of an earlier attempt. A later attempt gets their recorded results, so it does not
//! decide again what it has already acted on.
//!
//! Results are found by function and arguments, not by position. So an attempt may log other lines than before, and a
//! corrected component can follow the record too. An attempt that departs from the record gets live results, but it
//! may cause no new effect until it has reached each earlier one again.

mod resources;

use crate::interface::{Interface, InterfaceFunction};
use crate::interpose::drop_function;
use manes_format::ids::{ActivationId, Digest, hash};
use manes_format::value::{Handle, Value};
use manes_policy::classifier::{CallClassifier, CallFacts, Classification, Effect, MEMORY, TASKS};
use manes_policy::cursor::{RecordedCall, RecordedOutcome};
use manes_policy::function::FunctionId;
use manes_policy::grants::Grants;
use manes_policy::host_package::HostPackage;
use manes_policy::idempotency::WriteCounter;
use std::collections::{BTreeMap, HashMap, HashSet, VecDeque};

/// The agent's own calls in an attempt that has ended.
#[derive(Debug)]
pub struct PriorAttempt {
    pub number: u64,
    /// The leaf hash of its start. A question about the attempt names this record.
    pub start: Digest,
    /// The calls with their whole arguments.
    pub calls: Vec<RecordedCall>,
    /// True if a person has decided that later attempts need not follow this one.
    pub is_released: bool,
}

/// What a new attempt has to follow. The default has nothing.
#[derive(Debug, Default)]
pub struct PriorCalls {
    /// The number and the start of the attempt that is followed.
    attempt: (u64, Digest),
    /// The results of calls without handles, by function and arguments, in order.
    results: HashMap<Digest, VecDeque<Vec<u8>>>,
    /// The results of calls with handles, by number, because a handle is named after the call that returned it.
    of_resources: HashMap<u64, ResourceCall>,
    /// The groups in `of_resources` whose first call was answered.
    begun: HashSet<u64>,
    /// The handles that the guest has from recorded results. No provider knows them.
    handles: HashSet<Handle>,
    /// The idempotency keys of all calls in the followed attempt.
    keys: HashSet<Digest>,
    /// The effects that the new attempt has not reached yet, by key: the number and the target of the call.
    pending: HashMap<Digest, (u64, String)>,
    /// True if a model has answered anew while an effect was pending.
    has_asked_again: bool,
}

#[derive(Debug)]
struct ResourceCall {
    digest: Digest,
    /// The number of the first call that belongs to the same request, file or other resource.
    group: u64,
    outcome: Vec<u8>,
}

/// A recorded call, read with the types of the component that runs now.
struct ReadCall {
    recorded: RecordedCall,
    /// `None` if the component does not import the function with these types.
    function: Option<InterfaceFunction>,
    args: Vec<Value>,
    returned: Option<Value>,
    facts: CallFacts,
    key: Option<Digest>,
}

/// True if a call changes something that must not be changed twice. A request to a model only costs money. Starting a
/// task writes nothing but the ledger, but it makes other agents act.
pub(crate) fn is_effect(function: &FunctionId, effect: Effect, facts: &CallFacts) -> bool {
    match facts {
        CallFacts::Model { .. } => false,
        CallFacts::Http { method, .. }
            if ["GET", "HEAD", "OPTIONS", "TRACE"].contains(&method.as_str()) =>
        {
            false
        }
        _ => effect == Effect::Write || starts_tasks(function),
    }
}

/// True for the function that starts tasks.
#[must_use]
pub fn starts_tasks(function: &FunctionId) -> bool {
    function.name == "start" && function.unversioned() == TASKS
}

fn digest(function: &FunctionId, args: &[u8]) -> Digest {
    Digest(hash("call", &[function.to_string().as_bytes(), args]))
}

impl PriorCalls {
    /// Finds the attempt that a new one has to follow: the last one that has reached all effects of those before it.
    #[must_use]
    pub fn new(
        attempts: Vec<PriorAttempt>,
        activation: &ActivationId,
        imports: &BTreeMap<String, Interface>,
        grants: &Grants,
    ) -> Self {
        let mut followed = Self::default();
        let mut calls = Vec::new();
        // A changed entry of the memory would conflict again and again if the agent got its old version.
        let mut versioned = HashSet::new();
        for attempt in attempts {
            let read = ReadCall::all(attempt.calls, activation, imports);
            versioned.extend(read.iter().filter_map(ReadCall::versioned_entry));
            let keys: HashSet<Digest> = read.iter().filter_map(|call| call.key).collect();
            if attempt.is_released {
                followed = Self::default();
            } else if followed.pending.keys().all(|key| keys.contains(key)) {
                let effect = |call: &ReadCall| {
                    let key = call.key?;
                    let counts =
                        call.may_have_taken_effect() || followed.pending.contains_key(&key);
                    counts.then(|| (key, (call.recorded.number, call.target())))
                };
                followed.pending = read.iter().filter_map(effect).collect();
                followed.attempt = (attempt.number, attempt.start);
                followed.keys = keys;
                calls = read;
            }
        }
        if let Some(last) = followed.pending.values().map(|(number, _)| *number).max() {
            followed.keep_results(calls, last, &versioned, grants);
        }
        followed
    }

    /// Keeps the results up to the effect with the number `last`. Whether this last write is reused or repeated is the
    /// business of [`crate::prior_writes`], unless it belongs to a resource that the attempt has closed.
    fn keep_results(
        &mut self,
        calls: Vec<ReadCall>,
        last: u64,
        versioned: &HashSet<String>,
        grants: &Grants,
    ) {
        let groups = resources::groups(&calls, last, grants);
        for call in calls {
            let is_plain = call.is_answered_alone(versioned);
            let RecordedCall {
                number,
                function,
                args,
                outcome: RecordedOutcome::Returned(outcome),
                ..
            } = call.recorded
            else {
                continue;
            };
            let digest = digest(&function, &args);
            if let Some(&group) = groups.get(&number) {
                let call = ResourceCall {
                    digest,
                    group,
                    outcome,
                };
                self.of_resources.insert(number, call);
            } else if is_plain && number < last {
                self.results.entry(digest).or_default().push_back(outcome);
            }
        }
    }

    /// Takes the recorded result of a call, if there is one.
    pub(crate) fn take(
        &mut self,
        number: u64,
        function: &FunctionId,
        classification: &Classification,
        args: &[u8],
    ) -> Option<Vec<u8>> {
        let is_following = !self.pending.is_empty();
        if !is_following && self.of_resources.is_empty() {
            return None;
        }
        let digest = digest(function, args);
        if let Some(call) = self.of_resources.remove(&number)
            && call.digest == digest
            && (self.begun.contains(&call.group) || (is_following && call.group == number))
        {
            self.begun.insert(call.group);
            return Some(call.outcome);
        }
        let results = self.results.get_mut(&digest).filter(|_| is_following);
        let result = results.and_then(VecDeque::pop_front);
        let is_model = matches!(classification.facts, CallFacts::Model { .. });
        self.has_asked_again |= is_following && is_model && result.is_none();
        result
    }

    /// Notes the handles in a recorded result that the guest gets.
    pub(crate) fn observe(&mut self, outcome: Option<&Value>) {
        let mut add = |handle: &Handle| self.handles.extend([handle.clone()]);
        outcome
            .into_iter()
            .for_each(|value| value.handles(&mut add));
    }

    /// Notes that the attempt has reached the call with this key.
    pub(crate) fn reach(&mut self, key: &Digest) {
        self.pending.remove(key);
    }

    /// The reason why a call must not be made live, if there is one. `effect` is its key if it has an effect.
    pub(crate) fn objection(&self, effect: Option<&Digest>, args: &[Value]) -> Option<String> {
        if self.pending.is_empty() && self.handles.is_empty() {
            return None;
        }
        let mut is_lost = false;
        let mut visit = |handle: &Handle| is_lost |= self.handles.contains(handle);
        args.iter().for_each(|arg| arg.handles(&mut visit));
        if is_lost {
            let (number, _) = self.attempt;
            return Some(format!(
                "it needs a handle of attempt {number}, which has ended"
            ));
        }
        effect.filter(|key| !self.keys.contains(key))?;
        self.skipped()
    }

    /// The reason why the attempt must not end successfully, if there is one: its results would rest on other answers
    /// of a model than the effects do.
    pub(crate) fn objection_to_end(&self) -> Option<String> {
        self.skipped().filter(|_| self.has_asked_again)
    }

    fn skipped(&self) -> Option<String> {
        let (call, target) = self.pending.values().min()?;
        let (number, _) = self.attempt;
        Some(format!(
            "attempt {number} may already have changed something with its call {call} ({target}), and this attempt \
             has not made the same call"
        ))
    }

    /// The leaf hash of the start of the followed attempt.
    pub(crate) const fn start(&self) -> Digest {
        self.attempt.1
    }
}

impl ReadCall {
    /// Reads the calls of one attempt in the same way as the call path did, so that they get the same facts and keys.
    fn all(
        calls: Vec<RecordedCall>,
        activation: &ActivationId,
        imports: &BTreeMap<String, Interface>,
    ) -> Vec<Self> {
        let mut classifier = CallClassifier::new();
        let mut occurrences = WriteCounter::default();
        let read = |recorded: RecordedCall| {
            let id = &recorded.function;
            let function = match id.name.strip_prefix("[resource-drop]") {
                Some(name) => Some(drop_function(&format!("{}/{name}", id.interface))),
                None => {
                    let interface = imports.get(&id.interface);
                    interface.and_then(|interface| interface.functions.get(&id.name).cloned())
                }
            };
            let typed = function.and_then(|function| {
                let args = recorded.arguments(&function.signature)?;
                Some((function, args))
            });
            let (function, args) = typed.unzip();
            let args = args.unwrap_or_default();
            let signature = function.as_ref().map(|function| &function.signature);
            let returned = signature.and_then(|signature| recorded.returned(signature));
            let facts = classifier.classify(id, &args).facts;
            let is_keyed = recorded.effect == Effect::Write || starts_tasks(id);
            let is_denied = matches!(recorded.outcome, RecordedOutcome::Denied(_));
            // Only an intent has its key.
            let key = (is_keyed && !is_denied).then(|| {
                let key = occurrences.key(activation, "", id, &args, &classifier);
                recorded.key.unwrap_or(key)
            });
            classifier.observe_outcome(id, &args, returned.as_ref());
            Self {
                recorded,
                function,
                args,
                returned,
                facts,
                key,
            }
        };
        calls.into_iter().map(read).collect()
    }

    fn may_have_taken_effect(&self) -> bool {
        let call = &self.recorded;
        let was_made = match &call.outcome {
            // An error says that the call did nothing.
            RecordedOutcome::Returned(_) => !matches!(self.returned, Some(Value::Result(Err(_)))),
            RecordedOutcome::Ended(why) => {
                call.key.is_some() && !crate::prior_writes::was_not_made(Some(why))
            }
            RecordedOutcome::Unknown => true,
            RecordedOutcome::Denied(_) => false,
        };
        was_made && is_effect(&call.function, call.effect, &self.facts)
    }

    fn target(&self) -> String {
        match self.function {
            Some(_) => self.facts.to_string(),
            None => self.recorded.function.to_string(),
        }
    }

    /// The key of the entry of the memory, if the call changes it and names the version that it expects.
    fn versioned_entry(&self) -> Option<String> {
        let is_memory = self.recorded.function.unversioned() == MEMORY;
        let has_version = matches!(self.args.last(), Some(Value::Option(Some(_))));
        let key = self.args.first()?.as_str()?;
        (is_memory && has_version).then(|| key.to_owned())
    }

    /// True if the recorded result can answer the call without its provider. Settings, the number of the attempt and the
    /// log belong to the new attempt.
    fn is_answered_alone(&self, versioned: &HashSet<String>) -> bool {
        let function = &self.recorded.function;
        if function.unversioned() == MEMORY && function.name != "append" {
            let key = self.args.first().and_then(Value::as_str);
            let key = key.unwrap_or_default();
            return match function.name.as_str() {
                "scan" | "search" => !versioned.iter().any(|entry| entry.starts_with(key)),
                _ => !versioned.contains(key),
            };
        }
        let mut has_handles = false;
        let values = self.args.iter().chain(&self.returned);
        values.for_each(|value| value.handles(&mut |_| has_handles = true));
        let package = HostPackage::of(&function.interface);
        let varies = matches!(
            package,
            None | Some(HostPackage::Clocks | HostPackage::Random)
        );
        self.function.is_some() && varies && !has_handles
    }
}
