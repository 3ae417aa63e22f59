//! Checks answers against a JSON schema.

use crate::received::EndpointAnswer;
use crate::schema::{FIELD, is_wrapped};
use crate::types::{Request, Stop};
use manes_engine::json_text::{compact, inexact_number, repaired};
use manes_engine::tool_schema;
use serde::de::IgnoredAny;
use serde_json::{Map, Value as Json, json};

/// Deepest nesting of an example. Schemas can refer to themselves.
const DEPTH_MAX: usize = 8;

/// Parses a schema.
///
/// # Errors
/// The text is not a JSON schema.
pub(crate) fn schema(text: &str) -> Result<Json, String> {
    let schema: Json = serde_json::from_str(text).map_err(|error| error.to_string())?;
    jsonschema::validator_for(&schema).map_err(|error| error.to_string())?;
    Ok(schema)
}

/// Checks a complete answer: its calls against the schemas of their tools, or else its text against `schema`. Leaves only
/// the JSON in both.
///
/// # Errors
/// The first difference, in words for the model.
pub(crate) fn check_turn(
    request: &Request,
    schema: Option<&Json>,
    answer: &mut EndpointAnswer,
) -> Result<Stop, String> {
    let turn = &mut answer.turn;
    if turn.is_empty() {
        return Err("the answer is empty; if the model has used its tokens for reasoning, raise `max_tokens`".to_owned());
    }
    for call in &mut turn.calls {
        let Some(tool) = request.tools.iter().find(|tool| tool.name == call.name) else {
            return Err(format!("the tool {} does not exist", call.name));
        };
        let wrong = |why| format!("the arguments of {} are wrong: {why}", call.name);
        let (value, text) = parse(&call.arguments).map_err(wrong)?;
        tool_schema::check(&tool.parameters, &value).map_err(wrong)?;
        // The host would refuse the call of its tool, but an SDK may have rounded the number by then.
        if let Some(number) = inexact_number(&text).filter(|_| call.name.contains('/')) {
            return Err(wrong(format!(
                "the number {number} would lose digits; pass it as a text"
            )));
        }
        call.arguments = text;
    }
    if !turn.calls.is_empty() {
        return Ok(Stop::Calls);
    }
    if let Some(schema) = schema {
        turn.text = check(schema, &turn.text)?;
    }
    Ok(Stop::Done)
}

/// Parses JSON that may be in a code block. Returns the value, and its text with all digits of its numbers.
fn parse(text: &str) -> Result<(Json, String), String> {
    let text = repaired(text.trim().as_bytes());
    let inner = text
        .strip_prefix("```json")
        .or_else(|| text.strip_prefix("```"));
    let text = inner
        .and_then(|inner| inner.strip_suffix("```"))
        .unwrap_or(&text);
    let value: Json =
        serde_json::from_str(text).map_err(|error| format!("the answer is not JSON: {error}"))?;
    let exact = match inexact_number(text) {
        Some(_) => compact(text),
        None => value.to_string(),
    };
    Ok((value, exact))
}

/// Finds the JSON in a text that matches the schema. Models put thoughts, a code block or a sentence around it.
///
/// # Errors
/// The first difference.
fn check(schema: &Json, text: &str) -> Result<String, String> {
    let validator = jsonschema::validator_for(schema).map_err(|error| error.to_string())?;
    let matching = |text: &str| {
        let whole = parse(text)?;
        let inner = whole
            .1
            .strip_prefix(&format!("{{\"{FIELD}\":"))
            .filter(|_| is_wrapped(schema));
        let inner = inner.and_then(|inner| parse(inner.strip_suffix('}')?).ok());
        let (value, text) = inner.unwrap_or(whole);
        let checked = validator.validate(&value);
        checked.map_err(|error| format!("{}: {error}", error.instance_path()))?;
        Ok(text)
    };
    let text = without_thoughts(text);
    let parts = values(&text);
    let Some(last) = parts.last().filter(|_| parse(&text).is_err()) else {
        return matching(&text);
    };
    let mut found: Vec<String> = parts
        .iter()
        .filter_map(|part| matching(part).ok())
        .collect();
    found.dedup();
    // A value at the end of the text is the answer, and those before it are drafts.
    let is_at_end = text
        .trim_end_matches(|c: char| c.is_whitespace() || c == '`')
        .ends_with(last);
    match found.as_slice() {
        [only] if !is_at_end => Ok(only.clone()),
        [_, _, ..] if !is_at_end => Err("the answer has several different JSON values".to_owned()),
        _ => matching(last),
    }
}

/// The text without reasoning in tags. A tag inside the JSON stays.
fn without_thoughts(text: &str) -> String {
    let mut text = text.to_owned();
    for tag in ["think", "thinking", "thought", "reasoning"] {
        let (open, close) = (format!("<{tag}>"), format!("</{tag}>"));
        while text.contains(&close) && parse(&text).is_err() {
            let (before, after) = text.split_once(&close).unwrap_or_default();
            // Some servers put the opening tag into the prompt.
            let before = before.split_once(&open).map_or("", |(before, _)| before);
            text = format!("{before}{after}");
        }
    }
    text
}

/// The objects and lists in a text that are not a part of another one, even of a broken one.
fn values(text: &str) -> Vec<&str> {
    let (mut found, mut rest) = (Vec::new(), text);
    while let Some(from) = rest.find(['{', '[']).and_then(|at| rest.get(at..)) {
        let mut stream = serde_json::Deserializer::from_str(from).into_iter::<IgnoredAny>();
        let length = match stream.next() {
            Some(Ok(_)) => {
                found.extend(from.get(..stream.byte_offset()));
                stream.byte_offset()
            }
            _ if from
                .trim_start_matches(['{', '[', ' ', '\n'])
                .starts_with('"') =>
            {
                return Vec::new();
            }
            _ => from.len() - from.trim_start_matches(['{', '[']).len(),
        };
        rest = from.get(length..).unwrap_or_default();
    }
    found
}

/// A value that matches a simple schema.
pub(crate) fn example(schema: &Json) -> Json {
    example_at(schema, 0)
}

fn example_at(schema: &Json, depth: usize) -> Json {
    let inner = |schema: &Json| example_at(schema, depth + 1);
    if let Some(first) = schema.get("enum").and_then(|values| values.get(0)) {
        return first.clone();
    }
    if let Some(constant) = schema.get("const") {
        return constant.clone();
    }
    let kind = schema.get("type");
    let kind = kind.and_then(|kind| kind.as_str().or_else(|| kind.get(0)?.as_str()));
    match kind {
        _ if depth > DEPTH_MAX => Json::Null,
        Some("object") | None => {
            let properties = schema.get("properties").and_then(Json::as_object);
            let required = schema.get("required").and_then(Json::as_array);
            let mut object = Map::new();
            for name in required.into_iter().flatten().filter_map(Json::as_str) {
                let property = properties.and_then(|properties| properties.get(name));
                object.insert(name.to_owned(), property.map_or(Json::Null, inner));
            }
            Json::Object(object)
        }
        Some("array") => {
            let count = schema.get("minItems").and_then(Json::as_u64);
            let item = schema.get("items").map_or(Json::Null, inner);
            (0..count.unwrap_or_default().min(8))
                .map(|_| item.clone())
                .collect()
        }
        Some("integer" | "number") => schema.get("minimum").cloned().unwrap_or(json!(0)),
        Some("boolean") => json!(false),
        Some("string") => json!("text"),
        Some(_) => Json::Null,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_answer_is_found_between_thoughts_and_sentences() {
        let schema = json!({ "type": "object", "required": ["ok"] });
        for text in [
            "<thinking>maybe {\"ok\":0}</thinking>\n{\"ok\": 1}",
            "so {\"ok\":0} is wrong</think>```json\n{\"ok\":1}\n```",
            "Here it is [1]: {\"ok\":1}. Anything {else}?",
            "First {\"ok\":0}, but in the end:\n```\n{\"ok\":1}\n```",
            "{\"ok\":1}<think>or {\"ok\":0}</think>",
        ] {
            assert_eq!(check(&schema, text).as_deref(), Ok(r#"{"ok":1}"#), "{text}");
        }
        for unclear in [
            "{\"ok\":0} or {\"ok\":1}, who knows",
            "{\"a\": {\"ok\":1}, \"b",
        ] {
            assert!(check(&schema, unclear).is_err(), "{unclear}");
        }
        for exact in [r#"{"ok":"a </think> b"}"#, r#"{"ok":25000000000000000001}"#] {
            assert_eq!(check(&schema, exact).as_deref(), Ok(exact));
        }
        for text in ["{\"answer\": [true]}", "[true]"] {
            assert_eq!(
                check(&json!({ "type": "array" }), text).as_deref(),
                Ok("[true]")
            );
        }
    }

    #[test]
    fn answers_are_checked_and_examples_match() {
        let schema = schema(
            r#"{"type":"object","required":["city","tags"],"properties":{
                "city":{"type":"string"},"tags":{"type":"array","items":{"enum":["a"]},"minItems":1}}}"#,
        )
        .unwrap();
        let text = "```json\n{\"city\": \"Oslo\", \"tags\": [\"a\"]}\n```";
        assert_eq!(
            check(&schema, text).as_deref(),
            Ok(r#"{"city":"Oslo","tags":["a"]}"#)
        );
        assert!(check(&schema, "Oslo").unwrap_err().contains("not JSON"));
        let error = check(&schema, r#"{"city":1,"tags":["a"]}"#).unwrap_err();
        assert!(error.starts_with("/city"), "{error}");
        assert!(check(&schema, &example(&schema).to_string()).is_ok());
        assert!(super::schema("{").is_err() && super::schema(r#"{"type":"x"}"#).is_err());
    }
}
