//! A call in the form that the entries of a package need: names, arguments, and the facts of the
//! handles among the arguments.
//!
//! Every accessor returns `None` for an argument that is missing or has another type. The entries
//! turn this into a refusal, so that no input can make the classifier fail or guess.

use super::facts::{CallFacts, Classification, Effect};
use super::handle::HandleFacts;
use crate::function::is_capability;
use manes_format::value::{Handle, Value};
use std::collections::BTreeMap;

/// Why a call is refused if no earlier call of this attempt returned its handle.
pub(super) const UNKNOWN_HANDLE: &str = "the handle was not returned by an earlier call";
/// Why a call is refused if its arguments do not fit its entry.
pub(super) const WRONG_ARGUMENT_TYPE: &str =
    "an argument does not have the type that the interface declares";

/// The facts of all known handles.
pub(super) type KnownHandles = BTreeMap<Handle, HandleFacts>;

/// A change to the known handles after a call: the facts of a new handle, or `None` for a handle
/// that no longer exists.
pub(super) type HandleUpdate = (Handle, Option<HandleFacts>);

/// One call.
pub(super) struct ClassifiedCall<'a> {
    /// The handles that are known from earlier calls.
    pub(super) known: &'a KnownHandles,
    /// The interface without its package, for example `streams`.
    pub(super) interface: &'a str,
    /// The component-model name of the function.
    pub(super) name: &'a str,
    /// The arguments. The handle of a method comes first.
    pub(super) args: &'a [Value],
}

impl<'a> ClassifiedCall<'a> {
    /// The handle at `place`.
    pub(super) fn handle(&self, place: usize) -> Option<&'a Handle> {
        self.args.get(place)?.as_handle()
    }

    /// The facts of the handle at `place`.
    pub(super) fn facts(&self, place: usize) -> Option<&'a HandleFacts> {
        self.known.get(self.handle(place)?)
    }

    /// The string at `place`.
    pub(super) fn text(&self, place: usize) -> Option<&'a str> {
        match self.args.get(place)? {
            Value::String(text) => Some(text),
            _ => None,
        }
    }

    /// The flags at `place`.
    pub(super) fn flags(&self, place: usize) -> Option<&'a [String]> {
        match self.args.get(place)? {
            Value::Flags(set) => Some(set),
            _ => None,
        }
    }

    /// A stream that a granted call of a capability has returned needs no further grant. The capability's own grants decide about its source.
    fn of_capability(&self, place: usize, effect: Effect) -> Option<Classification> {
        let facts = CallFacts::Base;
        is_capability(&self.handle(place)?.provider).then_some(Classification { effect, facts })
    }

    /// Classifies a read from the stream at `place`. Standard input is part of the base world. All
    /// other streams read from outside the attempt.
    pub(super) fn classify_read(&self, place: usize) -> Classification {
        match self.facts(place) {
            None if let Some(read) = self.of_capability(place, Effect::Read) => read,
            Some(HandleFacts::Input {
                from: CallFacts::Base,
            }) => Classification::local(),
            Some(HandleFacts::Input { from }) => Classification {
                effect: Effect::Read,
                facts: from.clone(),
            },
            Some(
                HandleFacts::Output { .. }
                | HandleFacts::Request(_)
                | HandleFacts::Response { .. }
                | HandleFacts::Descriptor { .. },
            )
            | None => Classification::refused(UNKNOWN_HANDLE),
        }
    }

    /// Classifies a write to the stream at `place`. Writes to the log and to the body of a request
    /// are local: a body reaches the network only through the `handle` call of its request, which
    /// is checked as a write.
    pub(super) fn classify_write(&self, place: usize) -> Classification {
        match self.facts(place) {
            None if let Some(write) = self.of_capability(place, Effect::Write) => write,
            Some(HandleFacts::Output {
                to: CallFacts::Base,
            }) => Classification::local(),
            Some(HandleFacts::Output { to }) => Classification {
                effect: Effect::Write,
                facts: to.clone(),
            },
            Some(
                HandleFacts::Input { .. }
                | HandleFacts::Request(_)
                | HandleFacts::Response { .. }
                | HandleFacts::Descriptor { .. },
            )
            | None => Classification::refused(UNKNOWN_HANDLE),
        }
    }

    /// Classifies a read of a response, through the handle at `place`.
    pub(super) fn classify_response_read(&self, place: usize) -> Classification {
        match self.facts(place) {
            Some(HandleFacts::Response { request: of }) => Classification {
                effect: Effect::Read,
                facts: of.clone(),
            },
            Some(
                HandleFacts::Input { .. }
                | HandleFacts::Output { .. }
                | HandleFacts::Request(_)
                | HandleFacts::Descriptor { .. },
            )
            | None => Classification::refused(UNKNOWN_HANDLE),
        }
    }
}

/// Gives the same facts to each handle in an outcome. An error contains no relevant handles.
pub(super) fn same_facts_for_handles(outcome: &Value, facts: &HandleFacts) -> Vec<HandleUpdate> {
    let mut updates = Vec::new();
    if !matches!(outcome, Value::Result(Err(_))) {
        outcome.handles(&mut |handle| updates.push((handle.clone(), Some(facts.clone()))));
    }
    updates
}

/// Whether an outcome is `ok`.
pub(super) const fn is_ok(outcome: &Value) -> bool {
    matches!(outcome, Value::Result(Ok(_)))
}
