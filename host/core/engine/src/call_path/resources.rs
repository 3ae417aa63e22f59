//! The resources that a guest holds while its attempt waits for people.
//!
//! A waiting attempt keeps no instance, and neither do its providers. When it continues, [components](super::components) get their
//! recorded calls again, and WASI builds the granted folders and an unsent request again. For any other resource, the event needs a new
//! attempt, which has to create it anew.

use super::boxed::boxed;
use super::call::CallPath;
use crate::abort::AbortReason;
use crate::interface::InterfaceFunction;
use crate::journal::CallRecord;
use crate::journal::scope::CallScope;
use crate::provider::restore::{FOLDERS, PastCall};
use crate::provider::{BASE, WASI};
use crate::recorded::served::Source;
use manes_format::value::{Handle, Value};
use manes_policy::classifier::{CallFacts, Classification, Effect, HandleFacts};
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
    /// Present while records answer the calls of a capability: the handles that it has got from their providers before.
    real: Option<HashSet<Handle>>,
    /// The handles that a restored capability holds, and that no provider knows.
    lost: HashSet<Handle>,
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
    handle.resource.ends_with("/descriptor")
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
    /// True if a provider in native code can get a call again, and then returns the same handles.
    fn can_redo(
        &self,
        provider: &str,
        (function, call): (&FunctionId, &Classification),
        (passed, returned): (&[&Handle], &[&Handle]),
    ) -> bool {
        if provider == WASI {
            return self.resources.is_harmless(function, call, passed);
        }
        // A component may open a bucket once, and use it in all of its calls.
        let opens = passed.is_empty() && !returned.is_empty() && call.effect != Effect::Write;
        opens && self.scope != CallScope::Agent && self.providers.component(provider).is_none()
    }

    /// Keeps the recorded call whose outcome lies at `position` for its provider. Returns false if its handles will not be restored.
    pub(super) fn keep_for_restoring(
        &mut self,
        function: &InterfaceFunction,
        (call, position): (&CallRecord<'_>, u64),
        classification: &Classification,
        args: &[Value],
        outcome: Option<&Value>,
    ) -> bool {
        let is_kept = self.scope != CallScope::Agent
            || self.journal.served(|served| {
                served.keeps_handles && matches!(served.at(position), Some(Source::Made(_)))
            }) == Some(true);
        let classified = (&function.id, classification);
        if is_kept
            && self.can_redo(
                &call.provider,
                classified,
                (&handles(args), &handles(outcome)),
            )
        {
            let past = self.resources.past.entry(call.provider.clone());
            past.or_default().push(PastCall {
                function: function.id.clone(),
                number: call.number,
                args: args.to_vec(),
                outcome: outcome.cloned(),
            });
        }
        is_kept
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
        let is_restorable = self.providers.component(&any.provider).is_some()
            || self.can_redo(&any.provider, (function, call), (&passed, &returned));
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

    /// Brings the providers in native code back to their recorded state.
    async fn redo_past(&mut self) {
        for (provider, calls) in std::mem::take(&mut self.resources.past) {
            if !self.providers.restore(&provider, calls).await {
                self.resources
                    .restorable
                    .retain(|handle| handle.provider != provider);
            }
        }
    }

    /// Restores the resources of an agent, before its first live call.
    ///
    /// # Errors
    /// The agent holds a handle that has ended with its provider.
    pub(super) async fn restore_resources(&mut self, args: &[Value]) -> Result<(), AbortReason> {
        if self.scope != CallScope::Agent {
            return Ok(());
        }
        self.redo_past().await;
        let mut held = self.held(args).into_iter();
        held.find(|handle| !self.resources.restorable.contains(handle))
            .map_or(Ok(()), |handle| Err(gone(&handle)))
    }

    /// Lets the records answer the calls of a capability if it is being restored from them, and returns true then.
    pub(crate) fn follow_restoration(&mut self) -> bool {
        let CallScope::Capability { name, parent, .. } = &self.scope else {
            return false;
        };
        let Some(replay) = self.providers.guest().journal.replay_for(*parent, name) else {
            return false;
        };
        if self.resources.real.is_none() {
            let mut held = self.held(&[]);
            held.retain(|handle| !self.resources.lost.contains(handle));
            self.resources.real = Some(held.into_iter().collect());
        }
        self.journal = replay;
        true
    }

    /// The handles that a capability has only from records, and that will not come back.
    fn only_recorded(&self) -> Vec<Handle> {
        let Some(real) = &self.resources.real else {
            return Vec::new();
        };
        let mut held = self.held(&[]);
        held.retain(|handle| !real.contains(handle) && !self.resources.restorable.contains(handle));
        held
    }

    /// Tells the journal whether a capability that is being restored would miss a resource. A language with a garbage collector drops
    /// timers and finished requests late, so these count only if `is_held`: its caller has a resource that may depend on them.
    pub(crate) fn report_losses(&self, is_held: bool) {
        let (CallScope::Capability { name, parent, .. }, Some(_)) =
            (&self.scope, &self.resources.real)
        else {
            return;
        };
        let is_of_file = |handle: &Handle| {
            matches!(
                self.classifier.facts(handle),
                Some(
                    HandleFacts::Descriptor { .. }
                        | HandleFacts::Input {
                            from: CallFacts::File { .. }
                        }
                        | HandleFacts::Output {
                            to: CallFacts::File { .. }
                        }
                )
            )
        };
        let lost = self.only_recorded();
        let has_lost = lost.iter().any(|handle| is_held || is_of_file(handle));
        let journal = &self.providers.guest().journal;
        journal.note_loss(*parent, name, has_lost);
    }

    /// Lets a capability that was restored from its records make its calls again.
    pub(crate) async fn go_live(&mut self) {
        if self.resources.real.is_none() {
            return;
        }
        self.journal = self.providers.guest().journal.clone();
        boxed(|| self.redo_past()).await;
        let lost = self.only_recorded();
        self.resources.lost.extend(lost);
        self.resources.real = None;
    }

    /// Checks that a restored capability does nothing with a lost handle but drop it.
    pub(super) fn check_not_lost(
        &self,
        function: &FunctionId,
        args: &[Value],
    ) -> Result<(), AbortReason> {
        if self.resources.lost.is_empty() || function.name.starts_with("[resource-drop]") {
            return Ok(());
        }
        let mut passed = handles(args).into_iter();
        passed
            .find(|handle| self.resources.lost.contains(*handle))
            .map_or(Ok(()), |handle| Err(gone(handle)))
    }
}

fn gone(handle: &Handle) -> AbortReason {
    AbortReason::Interrupted(format!(
        "cannot continue the attempt from its records: {handle} no longer exists"
    ))
}
