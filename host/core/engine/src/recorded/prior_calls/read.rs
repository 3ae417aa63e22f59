//! Reads the recorded calls of an attempt as values, with their facts and keys.

use super::{digest, is_effect, starts_tasks};
use crate::interface::{Interface, InterfaceFunction, find_function};
use crate::recorded::ends::{has_changed_nothing, status_in, was_not_made};
use manes_format::ids::{ActivationId, Digest};
use manes_format::value::{Handle, Value};
use manes_policy::classifier::{CallClassifier, CallFacts, Effect, MEMORY};
use manes_policy::cursor::{RecordedCall, RecordedOutcome};
use manes_policy::function::BASE;
use manes_policy::host_package::HostPackage;
use manes_policy::idempotency::WriteCounter;
use std::collections::{BTreeMap, HashSet};

/// A recorded call, read with the types of the component that runs now.
pub(super) struct ReadCall {
    pub(super) recorded: RecordedCall,
    /// `None` if the component does not import the function with these types.
    pub(super) function: Option<InterfaceFunction>,
    pub(super) args: Vec<Value>,
    pub(super) returned: Option<Value>,
    pub(super) facts: CallFacts,
    pub(super) key: Option<Digest>,
    /// The key that the call path has computed, which it does for every call of a capability.
    pub(super) identity: Option<Digest>,
    /// Finds the call in a later attempt.
    pub(super) digest: Digest,
}

impl ReadCall {
    /// Reads the calls of one attempt in the same way as the call path did, so that they get the same facts and keys.
    pub(super) fn all(
        calls: Vec<RecordedCall>,
        activation: &ActivationId,
        imports: &BTreeMap<String, Interface>,
    ) -> Vec<Self> {
        let mut classifier = CallClassifier::new();
        let mut occurrences = WriteCounter::default();
        let mut folders = HashSet::new();
        let read = |recorded: RecordedCall| {
            let id = &recorded.function;
            let typed = find_function(imports, id).and_then(|function| {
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
            let identity =
                (!is_denied).then(|| occurrences.key(activation, "", id, &args, &classifier));
            // Only an intent has its key.
            let key = identity
                .filter(|_| is_keyed)
                .map(|key| recorded.key.unwrap_or(key));
            // Each attempt gets the granted folders and the handles of the base world from their providers.
            let is_recorded =
                |handle: &&Handle| handle.provider != BASE && !folders.contains(*handle);
            let digest = digest(id, &args, &classifier, &|handle| {
                Some(handle).filter(is_recorded).cloned()
            });
            if let (CallFacts::Preopens, Some(listed)) = (&facts, &returned) {
                listed.handles(&mut |handle| folders.extend([handle.clone()]));
            }
            classifier.observe_outcome(id, &args, returned.as_ref());
            Self {
                recorded,
                function,
                args,
                returned,
                facts,
                key,
                identity,
                digest,
            }
        };
        calls.into_iter().map(read).collect()
    }

    pub(super) fn may_have_taken_effect(&self) -> bool {
        let call = &self.recorded;
        let was_made = match &call.outcome {
            RecordedOutcome::Returned(_) => {
                !has_changed_nothing(&self.facts, self.returned.as_ref())
            }
            RecordedOutcome::Ended(why) => call.key.is_some() && !was_not_made(status_in(why)),
            RecordedOutcome::Unknown => true,
            RecordedOutcome::Denied(_) => false,
        };
        was_made && is_effect(&call.function, call.effect, &self.facts)
    }

    pub(super) fn target(&self) -> String {
        match self.function {
            Some(_) => self.facts.to_string(),
            None => self.recorded.function.to_string(),
        }
    }

    /// The key of the entry of the memory, if the call changes it and names the version that it expects.
    pub(super) fn versioned_entry(&self) -> Option<String> {
        let is_memory = self.recorded.function.unversioned() == MEMORY;
        let has_version = matches!(self.args.last(), Some(Value::Option(Some(_))));
        let key = self.args.first()?.as_str()?;
        (is_memory && has_version).then(|| key.to_owned())
    }

    /// True if the call reads a setting of a role, except the name of its model, which the role may no longer use.
    pub(super) fn reads_instructions(&self) -> bool {
        self.recorded.function.name == "config"
            && self.args.first().and_then(Value::as_str) != Some("model")
    }

    /// True if the recorded result can answer the call without its provider. Settings, the number of the attempt and the
    /// log belong to the new attempt.
    pub(super) fn is_answered_alone(&self, versioned: &HashSet<String>) -> bool {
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
            None | Some(HostPackage::Calls | HostPackage::Clocks | HostPackage::Random)
        );
        self.function.is_some() && varies && !has_handles
    }
}
