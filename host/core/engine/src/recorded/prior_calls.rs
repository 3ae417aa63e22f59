//! The calls that led to the effects of an earlier attempt. A later attempt gets their recorded results, so it does not
//! decide again what it has already acted on.
//!
//! Results are found by function and arguments, not by position. So an attempt may log other lines than before, and a
//! corrected component can follow the record too. An attempt that departs from the record gets live results, but it
//! may cause no new effect until it has reached each earlier one again.
//!
//! An *effect* is a write that has not returned an error, or the start of a task; requests to models and safe
//! HTTP methods are none. A new attempt follows the last one that reached all earlier effects. Results are
//! recorded again as reused, so each attempt replays alone. Calls that share handles are answered all together or
//! not at all.

mod read;
mod resources;

use crate::interface::Interface;
use manes_format::ids::{ActivationId, Digest, hash};
use manes_format::value::{Handle, Origin, Value};
use manes_policy::classifier::{CallClassifier, CallFacts, Effect, MODELS, TASKS};
use manes_policy::cursor::{RecordedCall, RecordedOutcome, encode_args};
use manes_policy::function::FunctionId;
use manes_policy::grants::Grants;
use read::ReadCall;
use std::collections::{BTreeMap, HashMap, HashSet, VecDeque};

/// The agent's own calls in an attempt that has ended.
#[derive(Debug)]
pub struct PriorAttempt {
    pub number: u64,
    /// The leaf hash of its start. A question about the attempt names this record.
    pub start: Digest,
    /// The calls with their whole arguments.
    pub calls: Vec<RecordedCall>,
    /// The numbers of the calls whose errors are in doubt, see [`super::ends::doubts_error`].
    pub have_written: HashSet<u64>,
}

/// What a new attempt has to follow. The default has nothing.
#[derive(Debug, Default)]
pub struct PriorCalls {
    /// The number and the start of the attempt that is followed.
    attempt: (u64, Digest),
    /// The results by function and arguments, in order.
    results: HashMap<Digest, VecDeque<PriorResult>>,
    /// The handles that the guest has from recorded results, with their names in the record. No provider knows them.
    handles: HashMap<Handle, Handle>,
    /// The idempotency keys of all writes in the followed attempt.
    keys: HashSet<Digest>,
    /// The effects that the new attempt has not reached yet, by key: the number and the target of the call.
    pending: HashMap<Digest, (u64, String)>,
    /// The positions of the outcomes in the followed attempt, and in those that it has followed, by the key of the call.
    positions: HashMap<Digest, Vec<u64>>,
    /// The keys of the requests that a server has refused, or has not received, when they were last sent.
    refused: HashSet<Digest>,
    /// True if a model has answered anew while an effect was pending.
    has_asked_again: bool,
}

#[derive(Debug)]
struct PriorResult {
    /// `None` if the call is made again. It keeps its place, so that an equal call after it gets the right result.
    outcome: Option<Vec<u8>>,
    /// True if the call finishes the request or file of the last effect.
    is_after_last: bool,
}

/// True if a call changes something that must not be changed twice. A request to a model only costs money. Starting a
/// task writes nothing but the ledger, but it makes other agents act.
pub(crate) fn is_effect(function: &FunctionId, effect: Effect, facts: &CallFacts) -> bool {
    match facts {
        CallFacts::Model { .. } => false,
        CallFacts::Http { .. } if facts.is_safe_request() => false,
        _ => effect == Effect::Write || starts_tasks(function),
    }
}

/// True for the function that starts tasks.
#[must_use]
pub fn starts_tasks(function: &FunctionId) -> bool {
    function.name == "start" && function.unversioned() == TASKS
}

/// Identifies a call in each attempt. A handle stands for the one that `recorded` returns, or else for its facts.
fn digest(
    function: &FunctionId,
    args: &[Value],
    classifier: &CallClassifier,
    recorded: &dyn Fn(&Handle) -> Option<Handle>,
) -> Digest {
    let leaf = |leaf: &Value| {
        let handle = leaf.as_handle().and_then(recorded);
        Some(handle.map_or_else(|| classifier.replace_handles(leaf), Value::Handle))
    };
    let mut args: Vec<Value> = args
        .iter()
        .filter_map(|arg| arg.with_leaves(&leaf))
        .collect();
    if let (MODELS, [Value::Record(request)]) = (function.unversioned(), &mut *args) {
        // The answer that has led to an effect counts, even if an operator has chosen another model since.
        request.retain(|(field, _)| field != "model");
    }
    Digest(hash(
        "call",
        &[function.to_string().as_bytes(), &encode_args(&args)],
    ))
}

impl PriorCalls {
    /// Finds the attempt that a new one has to follow: the last one that has reached all effects of those before it. A role
    /// also gets the prompt of that attempt, because it could not follow the record with a newer one.
    #[must_use]
    pub fn new(
        attempts: Vec<PriorAttempt>,
        activation: &ActivationId,
        imports: &BTreeMap<String, Interface>,
        grants: &Grants,
        is_role: bool,
    ) -> Self {
        let mut followed = Self::default();
        let mut calls = Vec::new();
        // A changed entry of the memory would conflict again and again if the agent got its old version.
        let mut versioned = HashSet::new();
        for attempt in attempts {
            let read = ReadCall::all(attempt.calls, activation, imports);
            versioned.extend(read.iter().filter_map(ReadCall::versioned_entry));
            let refused = resources::refused_requests(&read);
            for RecordedCall { number, key, .. } in read.iter().map(|call| &call.recorded) {
                match key {
                    Some(key) if refused.contains(number) => followed.refused.insert(*key),
                    Some(key) => followed.refused.remove(key),
                    None => continue,
                };
            }
            let keys: HashSet<Digest> = read.iter().filter_map(|call| call.key).collect();
            if !followed.pending.keys().all(|key| keys.contains(key)) {
                continue;
            }
            let effect = |call: &ReadCall| {
                let (key, number) = (call.key?, call.recorded.number);
                let counts = (call.may_have_taken_effect() && !refused.contains(&number))
                    || attempt.have_written.contains(&number)
                    || followed.pending.contains_key(&key);
                counts.then(|| (key, (number, call.target())))
            };
            followed.pending = read.iter().filter_map(effect).collect();
            followed.attempt = (attempt.number, attempt.start);
            followed.keys = keys;
            for call in &read {
                if let Some(key) = call.identity {
                    let positions = followed.positions.entry(key).or_default();
                    positions.push(call.recorded.position);
                }
            }
            calls = read;
        }
        if let Some((_, last)) = followed.last_effect() {
            followed.keep_results(calls, last, &versioned, grants, is_role);
        }
        followed
    }

    /// Keeps the results up to the effect with the number `last`. If this last write has no handles, it is the business
    /// of [`crate::recorded::prior_writes`], which reuses or repeats it.
    fn keep_results(
        &mut self,
        calls: Vec<ReadCall>,
        last: u64,
        versioned: &HashSet<String>,
        grants: &Grants,
        is_role: bool,
    ) {
        let with_handles = resources::answered(&calls, last, grants);
        for call in calls {
            let number = call.recorded.number;
            let is_answered = with_handles.contains(&number)
                || (number < last
                    && (call.is_answered_alone(versioned)
                        || (is_role && call.reads_instructions())));
            let outcome = match call.recorded.outcome {
                RecordedOutcome::Returned(outcome) if is_answered => Some(outcome),
                _ if number > last => continue,
                _ => None,
            };
            let is_after_last = number > last;
            let results = self.results.entry(call.digest).or_default();
            results.push_back(PriorResult {
                outcome,
                is_after_last,
            });
        }
    }

    /// Takes the recorded result of a call, if there is one.
    pub(crate) fn take(
        &mut self,
        function: &FunctionId,
        args: &[Value],
        (classifier, facts): (&CallClassifier, &CallFacts),
    ) -> Option<Vec<u8>> {
        if self.results.is_empty() && self.handles.is_empty() {
            return None;
        }
        let digest = digest(function, args, classifier, &|handle| {
            self.handles.get(handle).cloned()
        });
        let result = self.results.get_mut(&digest).and_then(VecDeque::pop_front);
        let mut outcome = result.and_then(|result| result.outcome);
        // No provider knows such a handle, and the earlier attempt may have ended before it dropped it.
        let is_lost = |handle: &Handle| self.handles.contains_key(handle);
        if function.name.starts_with("[resource-drop]")
            && args.first().and_then(Value::as_handle).is_some_and(is_lost)
        {
            outcome.get_or_insert_default();
        }
        self.has_asked_again |= matches!(facts, CallFacts::Model { .. }) && outcome.is_none();
        outcome
    }

    /// Names the handles in a recorded result after the call that returns them now.
    pub(crate) fn adopt(&mut self, outcome: Value, call: u64) -> Value {
        let renamed = |handle: &Handle| Handle {
            origin: Origin {
                call,
                ..handle.origin
            },
            ..handle.clone()
        };
        outcome.handles(&mut |handle| self.handles.extend([(renamed(handle), handle.clone())]));
        outcome
            .with_handles(&|handle| Some(renamed(handle)))
            .unwrap_or(outcome)
    }

    /// Notes that the attempt has reached the call with this key.
    pub(crate) fn reach(&mut self, key: &Digest) {
        if self.pending.remove(key).is_some() && self.pending.is_empty() {
            self.results.retain(|_, results| {
                results.retain(|result| result.is_after_last);
                !results.is_empty()
            });
        }
    }

    /// The reason why a call must not be made live, if there is one. `effect` is its key if it has an effect.
    pub(crate) fn objection(&self, effect: Option<&Digest>, args: &[Value]) -> Option<String> {
        if self.pending.is_empty() && self.handles.is_empty() {
            return None;
        }
        let mut is_lost = false;
        let mut visit = |handle: &Handle| is_lost |= self.handles.contains_key(handle);
        args.iter().for_each(|arg| arg.handles(&mut visit));
        if is_lost {
            let (number, _) = self.attempt;
            return Some(format!(
                "attempt {number} has already changed something, and this attempt uses one of its requests or files in another way"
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

    /// The numbers of the followed attempt and of its last call with an effect.
    #[must_use]
    pub fn last_effect(&self) -> Option<(u64, u64)> {
        let last = self.pending.values().map(|(number, _)| *number).max()?;
        Some((self.attempt.0, last))
    }

    /// True if the request with this key is known to have changed nothing.
    pub(crate) fn was_refused(&self, key: &Digest) -> bool {
        self.refused.contains(key)
    }

    /// The positions of the outcomes that the call with this key has had in the followed attempts, in order.
    pub(crate) fn positions(&self, key: &Digest) -> &[u64] {
        self.positions.get(key).map_or(&[], Vec::as_slice)
    }

    /// The leaf hash of the start of the followed attempt.
    pub(crate) const fn start(&self) -> Digest {
        self.attempt.1
    }
}
