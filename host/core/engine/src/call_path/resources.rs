//! The resources that a guest holds while its attempt waits for people.
//!
//! A waiting attempt keeps no instance, and neither do its providers. When it continues, each capability component gets the agent's
//! recorded calls again, while the records answer its own calls. So it arrives at the same state and repeats no write. WASI builds the
//! granted folders and an unsent request again. For any other resource, the event needs a new attempt, which has to create it anew.

use super::approval::change_arguments;
use super::call::CallPath;
use crate::abort::AbortReason;
use crate::interface::InterfaceFunction;
use crate::journal::scope::CallScope;
use crate::journal::{CallRecord, Journal};
use crate::provider::restore::{FOLDERS, PastCall};
use crate::provider::{BASE, WASI};
use crate::recorded::served::ServedCall;
use manes_format::value::{Handle, Value};
use manes_policy::classifier::{CallFacts, Classification, Effect};
use manes_policy::function::FunctionId;
use manes_policy::grants::OnUnknown;
use std::collections::{BTreeMap, HashSet};

#[derive(Debug, Default)]
pub(super) struct Resources {
    /// The handles that recorded calls can bring back.
    restorable: HashSet<Handle>,
    /// The handles that a new attempt could get only by repeating a write.
    written: HashSet<Handle>,
    /// The recorded calls that each provider has to get again before the first live call.
    past: BTreeMap<String, Vec<PastCall>>,
}

/// The handles in some values, without those of the base world, which need no instance.
fn handles<'a>(values: impl IntoIterator<Item = &'a Value>) -> Vec<&'a Handle> {
    let mut found = Vec::new();
    for value in values {
        value.handles(&mut |handle| found.extend((handle.provider != BASE).then_some(handle)));
    }
    found
}

fn is_file(handle: &Handle) -> bool {
    handle.resource == "descriptor"
}

impl Resources {
    /// Whether WASI can get a call again without touching anything outside.
    fn is_harmless(
        &self,
        function: &FunctionId,
        call: &Classification,
        passed: &[&Handle],
    ) -> bool {
        let is_of_request =
            |handle: &&Handle| self.restorable.contains(*handle) && !is_file(handle);
        let builds_request = passed.iter().all(is_of_request)
            && (!passed.is_empty() || function.unversioned() == "wasi:http/types");
        function.name == FOLDERS || (call.effect == Effect::Local && builds_request)
    }

    /// A request has left, so its parts cannot be built again.
    fn forget_requests(&mut self) {
        self.restorable
            .retain(|handle| handle.provider != WASI || is_file(handle));
        if let Some(calls) = self.past.get_mut(WASI) {
            calls.retain(|call| call.function.name == FOLDERS);
        }
    }
}

impl CallPath {
    /// Keeps a recorded call for its provider. Returns false if no provider has served it, or if none will be restored.
    pub(super) fn keep_for_restoring(
        &mut self,
        function: &InterfaceFunction,
        call: &CallRecord<'_>,
        classification: &Classification,
        args: &[Value],
        outcome: Option<&Value>,
    ) -> bool {
        let served = match self.scope {
            CallScope::Agent => self.journal.take_served(call.number),
            CallScope::Capability { .. } => (call.provider == WASI).then(ServedCall::default),
        };
        let Some(ServedCall { changed, inner }) = served else {
            return false;
        };
        if call.component.is_some()
            || (call.provider == WASI
                && self
                    .resources
                    .is_harmless(&function.id, classification, &handles(args)))
        {
            let mut args = args.to_vec();
            if changed.is_some_and(|changed| {
                change_arguments(function, false, &changed, &mut args).is_err()
            }) {
                self.journal.note_gap(&call.provider);
            }
            let past = PastCall {
                function: function.id.clone(),
                number: call.number,
                args,
                outcome: outcome.cloned(),
                inner,
            };
            self.resources
                .past
                .entry(call.provider.clone())
                .or_default()
                .push(past);
        }
        true
    }

    /// Notes what a call that has reached its provider means for the handles in it.
    pub(super) fn track_resources(
        &mut self,
        function: &FunctionId,
        call: &Classification,
        args: &[Value],
        outcome: Option<&Value>,
    ) {
        let (passed, returned) = (handles(args), handles(outcome));
        let Some(any) = passed.first().or(returned.first()) else {
            return;
        };
        let is_restorable = match &*any.provider {
            WASI => self.resources.is_harmless(function, call, &passed),
            provider => {
                self.scope == CallScope::Agent && self.providers.component(provider).is_some()
            }
        };
        let has_written = call.effect == Effect::Write
            && !matches!(outcome, Some(Value::Result(Err(_))))
            && self
                .grants()
                .any(|grants| grants.on_unknown(&call.facts) == OnUnknown::Fail);
        let resources = &mut self.resources;
        if function.name.starts_with("[resource-drop]") {
            resources.restorable.remove(*any);
            resources.written.remove(*any);
            return;
        }
        if has_written
            || passed
                .iter()
                .any(|handle| resources.written.contains(*handle))
        {
            resources
                .written
                .extend(passed.iter().chain(&returned).copied().cloned());
        }
        if is_restorable {
            resources.restorable.extend(returned.into_iter().cloned());
        } else if matches!(call.facts, CallFacts::Http { .. }) && call.effect == Effect::Write {
            resources.forget_requests();
        }
    }

    /// The handles that the guest holds or passes in `args`.
    fn held(&self, args: &[Value]) -> Vec<Handle> {
        self.handles
            .all()
            .filter(|handle| handle.provider != BASE)
            .chain(handles(args))
            .cloned()
            .collect()
    }

    /// A handle of the guest that would not exist after a wait.
    pub(crate) fn unrestorable(&mut self, args: &[Value]) -> Option<Handle> {
        self.held(args).into_iter().find(|handle| {
            !self.resources.restorable.contains(handle)
                || self.journal.has_gap(&handle.provider)
                || !self.providers.is_restorable(&handle.provider)
        })
    }

    /// The reason why the guest could not continue after a wait, neither in this attempt nor in a new one.
    pub(super) fn obstacle_to_waiting(&mut self, args: &[Value]) -> Option<String> {
        let written = self
            .held(args)
            .into_iter()
            .find(|handle| self.resources.written.contains(handle))?;
        let lost = self.unrestorable(args)?;
        Some(format!(
            "its {} of {} cannot be restored from the records, and creating the {} anew would repeat a write; drop the resource before this call",
            lost.resource, lost.provider, written.resource
        ))
    }

    /// Brings the providers back to their recorded state, before the first live call.
    ///
    /// # Errors
    /// The guest holds a handle that has ended with its provider.
    pub(super) async fn restore_resources(&mut self, args: &[Value]) -> Result<(), AbortReason> {
        for (provider, calls) in std::mem::take(&mut self.resources.past) {
            if self.journal.has_gap(&provider) || !self.providers.restore(&provider, calls).await {
                tracing::warn!(target: "manes::manifest", "the records cannot restore {provider}, so it has forgotten the earlier calls of {}", self.journal.subject().agent);
                self.journal.note_gap(&provider);
                self.resources
                    .restorable
                    .retain(|handle| handle.provider != provider);
            }
        }
        match self
            .held(args)
            .iter()
            .find(|handle| !self.resources.restorable.contains(*handle))
        {
            None => Ok(()),
            Some(handle) => Err(AbortReason::Interrupted(format!(
                "cannot continue the attempt from its records: {handle} no longer exists"
            ))),
        }
    }

    /// Lets the records in `journal` answer the calls of a capability, until [`CallPath::go_live`].
    pub(crate) fn answer_from(&mut self, journal: Journal) {
        self.journal = journal;
    }

    /// Returns false if the capability has not arrived at its recorded state.
    pub(crate) async fn go_live(&mut self) -> bool {
        let has_followed = self.journal.next_unmatched_call().is_none();
        self.journal = self.providers.guest().journal.clone();
        has_followed && self.restore_resources(&[]).await.is_ok()
    }
}
