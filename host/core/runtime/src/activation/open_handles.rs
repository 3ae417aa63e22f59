//! The handles that an agent holds between its recorded calls. They exist only in the instances of their providers, so an
//! attempt that begins with these records cannot use them.

use manes_engine::interface::{Interface, InterfaceFunction, find_function};
use manes_format::cbor::CborReader;
use manes_format::value::{Handle, Shape, Value};
use manes_policy::cursor::{RecordedCall, RecordedOutcome};
use manes_policy::function::BASE;
use std::collections::{BTreeMap, BTreeSet};

/// A sequence of calls at each of which the agent holds a handle.
#[derive(Debug)]
pub(crate) struct Holding {
    /// One of the handles at the call in question.
    pub(crate) handle: Handle,
    /// The last call before the sequence.
    pub(crate) before: u64,
    /// The first call after it.
    pub(crate) after: Option<u64>,
}

/// `None` if the agent holds no handle when it makes the call `number`. The `calls` need their whole arguments.
pub(crate) fn at_call(
    calls: &[RecordedCall],
    imports: &BTreeMap<String, Interface>,
    number: u64,
) -> Option<Holding> {
    let (mut open, mut before) = (BTreeSet::new(), 1);
    // Returns true if the agent held nothing when it made the call.
    let step = |open: &mut BTreeSet<Handle>, call: &RecordedCall| {
        let was_free = open.is_empty();
        if let Some(function) = find_function(imports, &call.function) {
            follow(open, call, &function);
        }
        was_free
    };
    for call in calls.iter().filter(|call| call.number < number) {
        if step(&mut open, call) {
            before = call.number;
        }
    }
    let handle = open.first()?.clone();
    let after = calls
        .iter()
        .find(|call| call.number >= number && step(&mut open, call));
    Some(Holding {
        handle,
        before,
        after: after.map(|call| call.number),
    })
}

/// Removes the handles that a call takes from the agent, and adds those that it returns.
fn follow(open: &mut BTreeSet<Handle>, call: &RecordedCall, function: &InterfaceFunction) {
    let mut args = CborReader::new(&call.args);
    if !open.is_empty() && args.array().is_ok() {
        for (_, shape) in &function.signature.params {
            let Ok(arg) = Value::decode(shape, &mut args) else {
                break;
            };
            arg.handles(&mut |handle| {
                if owns(shape, &handle.resource) {
                    open.remove(handle);
                }
            });
        }
    }
    if let (RecordedOutcome::Returned(bytes), Some(shape)) =
        (&call.outcome, &function.signature.result)
        && let Ok(outcome) = Value::decode(shape, &mut CborReader::new(bytes))
    {
        // The handles of the base world need no instance.
        outcome
            .handles(&mut |handle| open.extend((handle.provider != BASE).then(|| handle.clone())));
    }
}

/// True if a value of this type can contain an owned handle of the resource.
fn owns(shape: &Shape, resource: &str) -> bool {
    let inner = |shape: &Shape| owns(shape, resource);
    match shape {
        Shape::Own(name) => name == resource,
        Shape::List(item) | Shape::Option(item) => inner(item),
        Shape::Record(fields) => fields.iter().any(|(_, field)| inner(field)),
        Shape::Tuple(items) => items.iter().any(inner),
        Shape::Variant(cases) => cases.iter().flat_map(|(_, case)| case).any(inner),
        Shape::Result(ok, error) => ok.iter().chain(error).any(|side| inner(side)),
        _ => false,
    }
}
