//! The values of `manes:tools/tool-types`.

use manes_format::value::Value;
use manes_policy::marks;
use serde_json::Value as Json;

/// The description of a tool.
pub(crate) fn tool(name: &str, description: &str, parameters: &Json) -> Value {
    let fields = [
        ("name", name),
        ("description", description),
        ("parameters", &parameters.to_string()),
    ];
    Value::Record(
        fields
            .map(|(name, text)| (name.to_owned(), Value::String(text.to_owned())))
            .into(),
    )
}

/// The result of a call that has succeeded.
#[must_use]
pub fn output(text: String, data: Option<String>) -> Value {
    let data = Value::Option(data.map(|data| Box::new(Value::String(data))));
    Value::ok(Some(Value::Record(vec![
        ("text".to_owned(), Value::String(text)),
        ("data".to_owned(), data),
    ])))
}

/// The result of a call with this case of `error`.
#[must_use]
pub fn error(case: &str, message: String) -> Value {
    Value::err(Some(Value::Variant(
        case.to_owned(),
        Some(Box::new(Value::String(message))),
    )))
}

/// The case and the message of a result that is an error.
pub(crate) fn as_error(result: &Value) -> Option<(&str, &str)> {
    let Value::Result(Err(Some(error))) = result else {
        return None;
    };
    let Value::Variant(case, Some(message)) = &**error else {
        return None;
    };
    Some((case, message.as_str()?))
}

/// The reason why a tool has crashed, if that is what its error says.
pub(crate) fn crash_in(outcome: Option<&Value>) -> Option<&str> {
    let (_, why) = as_error(outcome?)?;
    let (tool, _) = why.strip_prefix("the tool ")?.split_once(marks::CRASHED)?;
    (!tool.contains(' ')).then_some(why)
}

/// The text of a result that a model reads.
pub(crate) fn text_mut(result: &mut Value) -> Option<&mut String> {
    match result {
        Value::String(text) => Some(text),
        Value::Result(Ok(Some(inner)) | Err(Some(inner))) | Value::Variant(_, Some(inner)) => {
            text_mut(inner)
        }
        Value::Record(fields) => {
            text_mut(&mut fields.iter_mut().find(|(name, _)| name == "text")?.1)
        }
        _ => None,
    }
}
