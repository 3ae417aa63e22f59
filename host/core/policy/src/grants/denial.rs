//! The message of a denial, and the value that a denied call returns to the guest.

use super::decision::{Decision, MISSING, NEVER};
use crate::function::FunctionId;
use manes_format::value::{Shape, Value};

/// The case that means a denial in the interfaces of Manes.
const DENIED: &str = "denied";

/// Cases of error types that mean a denial, the clearest first.
const DENIED_CASES: [&str; 5] = [
    "access-denied",
    "not-permitted",
    "access",
    "denied",
    "HTTP-request-denied",
];

/// The message of a denial. It names the missing grant and the manifest line that would add it, or
/// the refused function and the reason. Empty if the call is allowed.
#[must_use]
pub fn denial_message(function: &FunctionId, decision: &Decision) -> String {
    denial_message_in(None, function, decision)
}

/// Like [`denial_message`], and names the section of the manifest to which the suggested line belongs.
#[must_use]
pub fn denial_message_in(
    section: Option<&str>,
    function: &FunctionId,
    decision: &Decision,
) -> String {
    match decision {
        Decision::Allow { .. } => String::new(),
        Decision::Deny {
            rule,
            action: what,
            allow_with: Some(line),
        } => {
            // A rule that does not allow the call has a reason.
            let missing = if rule.ends_with(MISSING) {
                " is not granted"
            } else {
                ""
            };
            let place = section
                .map(|name| format!(" in {name}"))
                .unwrap_or_default();
            format!("{what}{missing}; allow{place} with: {line}")
        }
        Decision::Deny {
            rule,
            action: what,
            allow_with: None,
        } if rule != NEVER => format!("{what} (rule: {rule})"),
        Decision::Deny {
            action: what,
            allow_with: None,
            ..
        } => format!("{function} is refused: {what}"),
    }
}

/// The value that a denied call returns, depending on its result type: `err(message)` if the error
/// is a string, otherwise the case of the error type that means a denial. `None` if the type has no
/// such case. The attempt then ends as denied.
#[must_use]
pub fn denied_value(result: Option<&Shape>, message: &str) -> Option<Value> {
    let Some(Shape::Result(_, Some(error))) = result else {
        return None;
    };
    let error = match error.as_ref() {
        Shape::String => Value::String(message.to_owned()),
        Shape::Enum(names) => {
            Value::Enum(denied_case(|case| names.iter().any(|name| name == case))?.to_owned())
        }
        Shape::Variant(cases) if cases.contains(&explained_denial()) => {
            let message = Box::new(Value::String(message.to_owned()));
            Value::Variant(DENIED.to_owned(), Some(message))
        }
        Shape::Variant(cases) => {
            let bare = |case: &str| {
                cases
                    .iter()
                    .any(|(name, payload)| name == case && payload.is_none())
            };
            Value::Variant(denied_case(bare)?.to_owned(), None)
        }
        _ => return None,
    };
    Some(Value::err(Some(error)))
}

/// The value that a call returns if a budget does not allow it: the case `budget` of the error type, or the
/// value of a denied call.
#[must_use]
pub fn budget_value(result: Option<&Shape>, message: &str) -> Option<Value> {
    const BUDGET: &str = "budget";
    if let Some(Shape::Result(_, Some(error))) = result
        && let Shape::Variant(cases) = error.as_ref()
        && cases.contains(&(BUDGET.to_owned(), Some(Shape::String)))
    {
        let message = Box::new(Value::String(message.to_owned()));
        return Some(Value::err(Some(Value::Variant(
            BUDGET.to_owned(),
            Some(message),
        ))));
    }
    denied_value(result, message)
}

/// The case of an error type that takes the message of a denial.
fn explained_denial() -> (String, Option<Shape>) {
    (DENIED.to_owned(), Some(Shape::String))
}

fn denied_case(has: impl Fn(&str) -> bool) -> Option<&'static str> {
    DENIED_CASES.into_iter().find(|case| has(case))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::classifier::{CallClassifier, Classification, request_facts};
    use crate::grants::{Evidence, Grants};

    fn result(error: Shape) -> Shape {
        Shape::Result(Some(Box::new(Shape::U8)), Some(Box::new(error)))
    }

    fn denied(error: Shape) -> Option<Value> {
        denied_value(Some(&result(error)), "no")
    }

    #[test]
    fn a_denial_speaks_the_errors_own_language() {
        assert_eq!(
            denied(Shape::String),
            Some(Value::err(Some(Value::String("no".into()))))
        );
        let sockets = Shape::Enum(vec!["unknown".into(), "access-denied".into()]);
        assert_eq!(
            denied(sockets),
            Some(Value::err(Some(Value::Enum("access-denied".into()))))
        );
        let files = Shape::Enum(vec!["access".into(), "not-permitted".into()]);
        assert_eq!(
            denied(files),
            Some(Value::err(Some(Value::Enum("not-permitted".into()))))
        );
        let explained = Shape::Variant(vec![("denied".into(), Some(Shape::String))]);
        let message = Some(Box::new(Value::String("no".into())));
        assert_eq!(
            denied(explained),
            Some(Value::err(Some(Value::Variant("denied".into(), message))))
        );
        let http = Shape::Variant(vec![
            ("DNS-timeout".into(), None),
            ("HTTP-request-denied".into(), None),
        ]);
        assert_eq!(
            denied(http),
            Some(Value::err(Some(Value::Variant(
                "HTTP-request-denied".into(),
                None
            ))))
        );
    }

    #[test]
    fn a_type_that_cannot_say_so_ends_the_attempt() {
        let loaded = Shape::Variant(vec![("denied".into(), Some(Shape::U8))]);
        assert_eq!(denied(loaded), None, "the message is text");
        assert_eq!(denied(Shape::Enum(vec!["io".into()])), None);
        assert_eq!(denied(Shape::U8), None);
        assert_eq!(denied_value(Some(&Shape::Result(None, None)), "no"), None);
        assert_eq!(denied_value(Some(&Shape::String), "no"), None);
        assert_eq!(denied_value(None, "no"), None);
    }

    #[test]
    fn a_message_names_the_line_or_the_reason() {
        let function = FunctionId::new("wasi:http/outgoing-handler@0.2.6", "handle");
        let facts = request_facts("GET", None, Some("example.com"), Some("/?token=secret"));
        let message = |classification: &Classification| {
            denial_message(
                &function,
                &Grants::default().decide(classification, &Evidence::default()),
            )
        };
        let classification = Classification {
            facts,
            ..Classification::local()
        };
        assert_eq!(
            message(&classification),
            r#"GET example.com/ is not granted; allow with: http = ["GET https://example.com/"]"#
        );
        let unknown = CallClassifier::new().classify(&function, &[]);
        let expected = "wasi:http/outgoing-handler@0.2#handle is refused: the handle was not returned by an earlier call";
        assert_eq!(message(&unknown), expected);
        assert_eq!(message(&Classification::local()), "");
    }
}
