//! [`CallClassifier`] tracks the facts of all handles of one attempt, and passes each call to the rules of
//! its package.

use super::call::{ClassifiedCall, HandleUpdate, KnownHandles};
use super::drafts::Drafts;
use super::facts::{CallFacts, Classification, Effect};
use super::handle::HandleFacts;
use super::{
    calls, cli, clocks, filesystem, http, io, manes, memory, random, sockets, tasks, tools,
};
use crate::function::{FunctionId, plain_name, unversioned};
use crate::host_package::HostPackage;
use manes_format::value::{Handle, Value};
use serde_json::Value as Json;

/// Prefix of the functions that drop a resource.
const DROP_PREFIX: &str = "[resource-drop]";

/// The call classifier of one attempt, with the facts of its handles.
///
/// Call [`classify`](Self::classify) before each call of the guest, and
/// [`observe_outcome`](Self::observe_outcome) after it, with the outcome that the guest receives,
/// including the error of a denied call. Both must follow the order of the calls, live and in replay.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CallClassifier {
    handles: KnownHandles,
    drafts: Drafts,
}

/// The rules of one package: its entries, and the handle facts that follow from outcomes.
struct PackageRules {
    classify: fn(&ClassifiedCall<'_>) -> Option<Classification>,
    handle_updates: fn(&ClassifiedCall<'_>, &Value) -> Vec<HandleUpdate>,
}

impl CallClassifier {
    /// A classifier without known handles.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// A classifier that collects the requests of `wasi:http` in `drafts`.
    #[must_use]
    pub fn with_drafts(drafts: Drafts) -> Self {
        Self {
            handles: KnownHandles::new(),
            drafts,
        }
    }

    /// The requests of `wasi:http` that are not sent yet.
    #[must_use]
    pub const fn drafts(&self) -> &Drafts {
        &self.drafts
    }

    /// Classifies a call before it is made. This never fails: a function without an entry is a
    /// write, and input without a single clear reading is refused.
    #[must_use]
    pub fn classify(&self, function: &FunctionId, args: &[Value]) -> Classification {
        let described = |entry: Classification| match args.first() {
            Some(Value::Handle(request)) if function.name == "handle" => Classification {
                facts: self.drafts.describe(request, entry.facts),
                effect: entry.effect,
            },
            _ => entry,
        };
        self.entry(function, args)
            .map(described)
            .unwrap_or_else(|| match owner_of(function) {
                FunctionOwner::Known { .. } => {
                    Classification::refused("this function of the interface is not supported")
                }
                FunctionOwner::UnsupportedVersion => {
                    Classification::refused("this version of the interface is not supported")
                }
                FunctionOwner::Capability => {
                    let own = memory::classify(function, args)
                        .or_else(|| memory::classify_schedule(function, args))
                        .or_else(|| tasks::classify(function, args))
                        .or_else(|| tools::classify(function, args));
                    own.unwrap_or_else(|| Classification {
                        effect: Effect::Write,
                        facts: CallFacts::Capability {
                            interface: function.interface.clone(),
                            function: plain_name(&function.name).to_owned(),
                            arguments: Json::Null,
                        },
                    })
                }
            })
    }

    /// Updates the facts of handles from the outcome of a call; `None` for a function without a
    /// result.
    pub fn observe_outcome(
        &mut self,
        function: &FunctionId,
        args: &[Value],
        outcome: Option<&Value>,
    ) {
        self.drafts.observe(function, args, outcome);
        if function.name.starts_with(DROP_PREFIX) {
            if let Some(handle) = args.first().and_then(Value::as_handle) {
                self.forget(handle);
            }
            return;
        }
        let FunctionOwner::Known { package, interface } = owner_of(function) else {
            return;
        };
        let no_result = Value::Tuple(Vec::new());
        let call = ClassifiedCall {
            known: &self.handles,
            interface,
            name: &function.name,
            args,
        };
        for (handle, facts) in (package.handle_updates)(&call, outcome.unwrap_or(&no_result)) {
            match facts {
                Some(facts) => self.handles.insert(handle, facts),
                None => self.handles.remove(&handle),
            };
        }
    }

    /// Forgets a handle that the guest dropped.
    pub fn forget(&mut self, handle: &Handle) {
        self.handles.remove(handle);
    }

    /// The facts of a handle, if it is known.
    #[must_use]
    pub fn facts(&self, handle: &Handle) -> Option<&HandleFacts> {
        self.handles.get(handle)
    }

    /// `value` with each handle replaced by its facts. Two attempts that do the same with different
    /// handles then have equal values. A handle without known facts is replaced by the name of its
    /// resource.
    #[must_use]
    pub fn replace_handles(&self, value: &Value) -> Value {
        let inner = |v: &Value| Box::new(self.replace_handles(v));
        match value {
            Value::Handle(handle) => match self.handles.get(handle) {
                Some(facts) => facts.to_value(),
                None => Value::String(handle.resource.clone()),
            },
            Value::List(items) => {
                Value::List(items.iter().map(|v| self.replace_handles(v)).collect())
            }
            Value::Tuple(items) => {
                Value::Tuple(items.iter().map(|v| self.replace_handles(v)).collect())
            }
            Value::Record(fields) => Value::Record(
                fields
                    .iter()
                    .map(|(name, v)| (name.clone(), self.replace_handles(v)))
                    .collect(),
            ),
            Value::Variant(case, Some(v)) => Value::Variant(case.clone(), Some(inner(v))),
            Value::Option(Some(v)) => Value::Option(Some(inner(v))),
            Value::Result(Ok(Some(v))) => Value::Result(Ok(Some(inner(v)))),
            Value::Result(Err(Some(v))) => Value::Result(Err(Some(inner(v)))),
            plain => plain.clone(),
        }
    }

    fn entry(&self, function: &FunctionId, args: &[Value]) -> Option<Classification> {
        if function.name.starts_with(DROP_PREFIX) {
            return Some(Classification::local());
        }
        match owner_of(function) {
            FunctionOwner::Known { package, interface } => (package.classify)(&ClassifiedCall {
                known: &self.handles,
                interface,
                name: &function.name,
                args,
            }),
            FunctionOwner::UnsupportedVersion | FunctionOwner::Capability => None,
        }
    }
}

/// Whether a function of WASI 0.2 or of the Manes interfaces has an entry.
#[must_use]
pub fn has_entry(function: &FunctionId) -> bool {
    CallClassifier::new().entry(function, &[]).is_some()
}

/// Which rules apply to a function.
enum FunctionOwner<'a> {
    /// A package with entries.
    Known {
        package: PackageRules,
        interface: &'a str,
    },
    /// A package with entries, in a version without entries.
    UnsupportedVersion,
    /// An interface of a capability component.
    Capability,
}

fn owner_of(function: &FunctionId) -> FunctionOwner<'_> {
    let name = unversioned(&function.interface);
    let package = HostPackage::of(name);
    let (Some(package), Some((_, interface))) = (package, name.split_once('/')) else {
        return FunctionOwner::Capability;
    };
    match function.interface.split_once('@') {
        Some((_, version)) if version != package.version() => FunctionOwner::UnsupportedVersion,
        Some(_) | None => FunctionOwner::Known {
            package: rules(package),
            interface,
        },
    }
}

fn rules(package: HostPackage) -> PackageRules {
    let rules = |classify, handle_updates| PackageRules {
        classify,
        handle_updates,
    };
    match package {
        HostPackage::Agent => rules(manes::classify, no_updates),
        HostPackage::Calls => rules(calls::classify, no_updates),
        HostPackage::Cli => rules(cli::classify, cli::handle_updates),
        HostPackage::Clocks => rules(clocks::classify, no_updates),
        HostPackage::Filesystem => rules(filesystem::classify, filesystem::handle_updates),
        HostPackage::Http => rules(http::classify, http::handle_updates),
        HostPackage::Io => rules(io::classify, no_updates),
        HostPackage::Native => rules(super::native::classify, no_updates),
        HostPackage::Random => rules(random::classify, no_updates),
        HostPackage::Sockets => rules(sockets::classify, no_updates),
    }
}

/// For packages whose outcomes give no facts about handles.
fn no_updates(_: &ClassifiedCall<'_>, _: &Value) -> Vec<HandleUpdate> {
    Vec::new()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::classifier::script::{handle, id};
    use std::slice::from_ref;

    #[test]
    fn an_unknown_function_is_a_write_that_is_refused_or_needs_a_grant() {
        let lens = CallClassifier::new();
        let classify =
            |interface: &str, name: &str| lens.classify(&FunctionId::new(interface, name), &[]);
        assert_eq!(
            classify("wasi:io/streams@0.2.3", "brand-new").effect,
            Effect::Write
        );
        for interface in [
            "wasi:io/streams@0.2.3",
            "wasi:http/types@0.3.0",
            "wasi:io/streams@0.2.0-rc-1",
            "manes:agent/handler@0.1.0",
        ] {
            assert!(
                matches!(
                    classify(interface, "brand-new").facts,
                    CallFacts::Refused { .. }
                ),
                "{interface}"
            );
        }
        for interface in ["manes:table/table@0.1", "wasi:keyvalue/store@0.2", "odd"] {
            let facts = CallFacts::Capability {
                function: "get".into(),
                interface: interface.into(),
                arguments: Json::Null,
            };
            assert_eq!(
                classify(interface, "get"),
                Classification {
                    effect: Effect::Write,
                    facts
                }
            );
        }
        assert_eq!(
            classify("wasi:io/poll@0.3.0", "poll").effect,
            Effect::Write,
            "an unsupported version has no entries"
        );
    }

    #[test]
    fn a_drop_is_local_and_forgets() {
        let mut lens = CallClassifier::new();
        let stdin = handle("wasi:io/streams@0.2/input-stream", 1);
        lens.observe_outcome(&id("wasi:cli/stdin", "get-stdin"), &[], Some(&stdin));
        assert_eq!(
            lens.classify(
                &id("wasi:io/streams", "[method]input-stream.read"),
                from_ref(&stdin)
            ),
            Classification::local()
        );
        let drop = id("wasi:io/streams", "[resource-drop]input-stream");
        assert_eq!(
            lens.classify(&drop, from_ref(&stdin)),
            Classification::local()
        );
        lens.observe_outcome(&drop, from_ref(&stdin), None);
        assert_eq!(lens, CallClassifier::new());
        assert_eq!(
            lens.classify(
                &id("wasi:io/streams", "[method]input-stream.read"),
                &[stdin]
            )
            .effect,
            Effect::Write
        );
    }

    #[test]
    fn portable_arguments_do_not_depend_on_call_numbers() {
        let portable = |call: u64| {
            let mut lens = CallClassifier::new();
            let stdout = handle("wasi:io/streams@0.2/output-stream", call);
            lens.observe_outcome(&id("wasi:cli/stdout", "get-stdout"), &[], Some(&stdout));
            let poll = handle("wasi:io/poll@0.2/pollable", call + 1);
            lens.replace_handles(&Value::List(vec![
                Value::Option(Some(Box::new(stdout))),
                poll,
            ]))
        };
        assert_eq!(portable(1), portable(7));
    }
}
