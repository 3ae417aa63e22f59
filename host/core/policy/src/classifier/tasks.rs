//! `manes:flow/tasks`: events whose results come back to the agent. `manes:flow/peers`: the agents that handle a topic.

use super::facts::{CallFacts, Classification, Effect};
use crate::function::FunctionId;
use manes_format::value::Value;

/// The interface for tasks.
pub const TASKS: &str = "manes:flow/tasks";

/// The interface to find other agents.
pub const PEERS: &str = "manes:flow/peers";

/// The interface to run tasks again.
pub const PROOFS: &str = "manes:flow/proofs";

/// Classifies a call of the package `manes:flow`. An agent needs the same grants as for emitting the events itself.
///
/// All functions count as reads: they change only the ledger, together with the outcome of the call.
pub(super) fn classify(function: &FunctionId, args: &[Value]) -> Option<Classification> {
    if ![TASKS, PEERS, PROOFS].contains(&function.unversioned()) {
        return None;
    }
    let facts = match function.name.as_str() {
        "who" => CallFacts::event(args.first()?.as_str()?, b"{}"),
        "start" => {
            let Value::List(events) = args.first()? else {
                return None;
            };
            let event = |event: &Value| {
                let data = match event.field("data")? {
                    Value::Variant(_, Some(data)) => data.as_ref(),
                    _ => return None,
                };
                let data = match data {
                    Value::String(text) => text.as_bytes(),
                    Value::Bytes(bytes) => bytes,
                    _ => return None,
                };
                Some(CallFacts::event(event.field("topic")?.as_str()?, data))
            };
            let events: Vec<CallFacts> = events.iter().map(event).collect::<Option<_>>()?;
            events.into_iter().fold(CallFacts::Base, CallFacts::and)
        }
        "wait" | "cancel" | "replay" => CallFacts::Base,
        _ => return None,
    };
    Some(Classification {
        effect: Effect::Read,
        facts,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::classifier::CallClassifier;
    use crate::grants::{Evidence, Grants};

    #[test]
    fn each_event_needs_a_grant() {
        let grants: Grants = serde_json::from_str(r#"{"publish": ["a.*", "b"]}"#).unwrap();
        let allows = |topics: &[&str]| {
            let function = FunctionId::new("manes:flow/tasks@0.1.0", "start");
            let text = |text: &str| Value::String(text.to_owned());
            let event = |topic: &&str| {
                let data = Value::Variant("text".to_owned(), Some(Box::new(text("{}"))));
                Value::Record(vec![
                    ("topic".to_owned(), text(topic)),
                    ("data".to_owned(), data),
                ])
            };
            let events = Value::List(topics.iter().map(event).collect());
            let call = CallClassifier::new().classify(&function, &[events]);
            grants.decide(&call, &Evidence::default()).is_allowed()
        };
        assert!(allows(&["a.x", "b"]) && allows(&[]) && allows(&["b", "b"]));
        assert!(!allows(&["a.x", "c"]) && !allows(&["c"]));
        assert!(!Grants::default().grants_interface("manes:flow/tasks@0.1"));
    }
}
