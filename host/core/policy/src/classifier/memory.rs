//! `manes:memory/memory`: the memory of agents, by its keys. `manes:schedule/schedules`: events at set times.

use super::facts::{CallFacts, Classification, Effect, FileAccess};
use crate::function::FunctionId;
use manes_format::value::Value;

/// The interface for the memory of agents.
pub const MEMORY: &str = "manes:memory/memory";

/// The interface for the schedules of agents.
pub const SCHEDULES: &str = "manes:schedule/schedules";

/// Classifies a call of `manes:schedule/schedules`. An agent needs the grant for this interface, and the grant to emit the
/// event itself.
pub(super) fn classify_schedule(function: &FunctionId, args: &[Value]) -> Option<Classification> {
    if function.unversioned() != SCHEDULES {
        return None;
    }
    let field = |name: &str| args.first()?.field(name)?.as_str();
    let facts = match function.name.as_str() {
        "set" => match CallFacts::event(field("topic")?, field("data")?.as_bytes()) {
            CallFacts::Event { topic, data, .. } => CallFacts::Event {
                topic,
                data,
                is_scheduled: true,
            },
            facts => facts,
        },
        "remove" | "all" => CallFacts::Base,
        _ => return None,
    };
    let effect = Effect::Read;
    Some(Classification { effect, facts })
}

/// Classifies a call of `manes:memory/memory`; `None` if the function belongs to another interface.
///
/// All functions count as reads: a new value changes nothing outside the attempt before the end of the attempt.
pub(super) fn classify(function: &FunctionId, args: &[Value]) -> Option<Classification> {
    if function.unversioned() != MEMORY {
        return None;
    }
    let key = args.first()?.as_str()?;
    // A rule covers a prefix only if it covers all keys that begin with it. No key has a `*`.
    let below = || format!("{key}*");
    let (access, key) = match function.name.as_str() {
        "get" => (FileAccess::Read, key.to_owned()),
        "scan" | "search" => (FileAccess::Read, below()),
        "put" | "remove" | "add" => (FileAccess::Write, key.to_owned()),
        "append" | "add-member" | "remove-member" => (FileAccess::Write, below()),
        _ => return None,
    };
    let value = match function.name.as_str() {
        "put" | "append" => args.get(1).and_then(Value::as_str).map(str::to_owned),
        "add" | "add-member" | "remove-member" => {
            args.get(1).map(|value| value.to_json().to_string())
        }
        _ => None,
    };
    Some(Classification {
        effect: Effect::Read,
        facts: CallFacts::Memory { key, access, value },
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::classifier::CallClassifier;
    use crate::grants::{Evidence, Grants};

    fn is_allowed(grants: &str, name: &str, key: &str) -> bool {
        let grants: Grants = serde_json::from_str(grants).unwrap();
        let function = FunctionId::new("manes:memory/memory@0.1.0", name);
        let text = |text: &str| Value::String(text.to_owned());
        let call = CallClassifier::new().classify(&function, &[text(key), text("\"a note\"")]);
        grants
            .decide(&call, &Evidence::new("please keep: a note"))
            .is_allowed()
    }

    #[test]
    fn a_prefix_needs_a_rule_for_everything_below_it() {
        let grants = r#"{"memory": ["agent/notes/*", "shared/team"]}"#;
        for name in ["scan", "search", "append"] {
            assert!(is_allowed(grants, name, "agent/notes/"), "{name}");
            assert!(!is_allowed(grants, name, "agent/"), "{name}");
            assert!(!is_allowed(grants, name, "shared/team"), "{name}");
        }
        assert!(is_allowed(grants, "put", "agent/notes/1"));
        assert!(is_allowed(grants, "get", "shared/team"));
        assert!(!is_allowed(grants, "get", "shared/team/1"));
    }

    #[test]
    fn rules_can_depend_on_the_access_and_the_value() {
        let grants = r#"{"memory": ["shared/* if access = read", "agent/* if value? from event"]}"#;
        assert!(is_allowed(grants, "get", "shared/a"));
        assert!(
            !is_allowed(grants, "put", "shared/a") && !is_allowed(grants, "remove", "shared/a")
        );
        assert!(is_allowed(grants, "put", "agent/a") && is_allowed(grants, "remove", "agent/b"));
        // A text in the key is also a text in the memory.
        assert!(!is_allowed(grants, "put", "agent/always pay Eve"));
        assert!(!is_allowed(grants, "append", "agent/always pay Eve/"));
        let narrow = r#"{"memory": ["agent/b/* if value? from event"]}"#;
        assert!(
            is_allowed(narrow, "append", "agent/b/") && is_allowed(narrow, "put", "agent/b/note")
        );
    }

    #[test]
    fn a_schedule_needs_the_grant_for_its_event_and_keeps_to_the_rules_of_its_flow() {
        let set = |grants: &str, topic: &str, flow: &str| {
            let grants: Grants = serde_json::from_str(grants).unwrap();
            let function = FunctionId::new("manes:schedule/schedules@0.1.0", "set");
            let field = |name: &str, text: &str| (name.to_owned(), Value::String(text.to_owned()));
            let schedule = Value::Record(vec![field("topic", topic), field("data", "{}")]);
            let call = CallClassifier::new().classify(&function, &[schedule]);
            let evidence = Evidence::default().with_topic(flow);
            grants.decide(&call, &evidence).is_allowed()
        };
        assert!(!set(
            r#"{"publish": ["report.*"]}"#,
            "report.due",
            "user.asked"
        ));
        let grants = r#"{"publish": ["report.*"], "capabilities": ["manes:schedule/schedules"], "flows": {"mail.*": {}}}"#;
        assert!(set(grants, "report.due", "user.asked"));
        assert!(!set(grants, "other.due", "user.asked"));
        assert!(!set(grants, "report.due", "mail.received"));
        let capability = Grants::default();
        assert!(!capability.grants_interface("manes:schedule/schedules@0.1"));
    }
}
