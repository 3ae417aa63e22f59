//! Helpers for the tests of the entries: ids, handles, and a guest that makes calls in order.

use super::{CallClassifier, Classification};
use crate::function::FunctionId;
use manes_format::value::{Handle, Origin, Value};

/// A function of WASI 0.2.
pub(super) fn id(interface: &str, name: &str) -> FunctionId {
    FunctionId::new(&format!("{interface}@0.2.6"), name)
}

/// A handle that call number `call` returned.
pub(super) fn handle(resource: &str, call: u64) -> Value {
    Value::Handle(Handle {
        provider: "wasi".into(),
        resource: resource.into(),
        origin: Origin { call, index: 0 },
    })
}

/// A string.
pub(super) fn text(text: &str) -> Value {
    Value::String(text.into())
}

/// `some(inner)`.
pub(super) fn some(inner: Value) -> Value {
    Value::Option(Some(Box::new(inner)))
}

/// Flags.
pub(super) fn flags(set: &[&str]) -> Value {
    Value::Flags(set.iter().map(|s| (*s).to_owned()).collect())
}

/// A test guest. The classifier gets each call and then its outcome.
#[derive(Default)]
pub(super) struct Guest {
    pub(super) lens: CallClassifier,
    calls: u64,
}

impl Guest {
    /// Makes a call with this outcome and returns its classification.
    pub(super) fn call(
        &mut self,
        interface: &str,
        name: &str,
        args: &[Value],
        outcome: Option<Value>,
    ) -> Classification {
        let classification = self.lens.classify(&id(interface, name), args);
        self.lens
            .observe_outcome(&id(interface, name), args, outcome.as_ref());
        self.calls += 1;
        classification
    }

    /// Makes a call that returns `ok` with a new handle.
    pub(super) fn ok(
        &mut self,
        interface: &str,
        name: &str,
        args: &[Value],
    ) -> (Classification, Value) {
        let new = handle("resource", self.calls + 1);
        (
            self.call(interface, name, args, Some(Value::ok(Some(new.clone())))),
            new,
        )
    }

    /// Makes a call that returns a new handle.
    pub(super) fn new_handle(
        &mut self,
        interface: &str,
        name: &str,
        args: &[Value],
    ) -> (Classification, Value) {
        let new = handle("resource", self.calls + 1);
        (self.call(interface, name, args, Some(new.clone())), new)
    }
}
