//! Checks answers against a JSON schema.

use crate::received::EndpointAnswer;
use crate::schema::{FIELD, is_wrapped};
use crate::types::{Request, Stop, ToolCall, Turn};
use manes_engine::content::json_text::{compact, inexact_number, repaired};
use manes_engine::content::tool_schema;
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
/// The differences, in words for the model.
pub(crate) fn check_turn(
    request: &Request,
    schema: Option<&Json>,
    answer: &mut EndpointAnswer,
) -> Result<Stop, String> {
    let turn = &mut answer.turn;
    if turn.is_empty() {
        return Err("the answer is empty; if the model has used its tokens for reasoning, raise `max_tokens`".to_owned());
    }
    let wrong: Vec<String> = turn
        .calls
        .iter_mut()
        .filter_map(|call| check_call(request, call).err())
        .collect();
    if !wrong.is_empty() {
        return Err(wrong.join("; "));
    }
    if !turn.calls.is_empty() {
        return Ok(Stop::Calls);
    }
    if let Some(schema) = schema {
        turn.text = check(schema, &turn.text)?;
    }
    Ok(Stop::Done)
}

/// Describes a call that cannot be read, in words for the model. A correction needs a turn to refer to, so an empty one gets a text.
pub(crate) fn of_broken_call(reason: &str, turn: &mut Turn) -> String {
    if turn.is_empty() {
        "(a call of a tool)".clone_into(&mut turn.text);
    }
    format!(
        "the call of a tool is malformed ({reason}); it must name an offered tool, and its arguments must be one JSON object"
    )
}

fn check_call(request: &Request, call: &mut ToolCall) -> Result<(), String> {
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
    Ok(())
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
    match parse(&text) {
        Ok(_) => matching(&text),
        Err(why) => matching(answer_in(&text, is_wrapped(schema)).ok_or(why)?),
    }
}

/// The JSON that a text presents as its answer: the last one on lines of its own, or at the end after a colon, or else the
/// only one in its sentences. `None` if that is not clear.
fn answer_in(text: &str, may_be_list: bool) -> Option<&str> {
    let mut values = values(text);
    values.retain(|(_, value, _)| may_be_list || value.starts_with('{'));
    let is_presented = |(before, _, after): &&(&str, &str, &str)| {
        let begins = before.is_empty()
            || before.ends_with('\n')
            || before.trim_end_matches("json").ends_with("```");
        let ends = after
            .lines()
            .next()
            .is_none_or(|rest| ["", "```"].contains(&rest.trim()));
        (begins && ends) || (before.trim_end().ends_with(':') && ["", "."].contains(&after.trim()))
    };
    if let Some((_, value, _)) = values.iter().rfind(is_presented) {
        return Some(value);
    }
    let (_, first, _) = values.first()?;
    let is_clear = first.len() > 2 && values.iter().all(|(_, value, _)| value == first);
    is_clear.then_some(first)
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

/// The objects and lists in a text that are not a part of another one, even of a broken one. Each comes with the text before
/// and after it.
fn values(text: &str) -> Vec<(&str, &str, &str)> {
    let (mut found, mut at) = (Vec::new(), 0);
    while let Some(start) = text.get(at..).and_then(|rest| rest.find(['{', '['])) {
        let (before, from) = text.split_at(at + start);
        let mut stream = serde_json::Deserializer::from_str(from).into_iter::<IgnoredAny>();
        let length = match stream.next() {
            Some(Err(error)) if error.is_eof() => break,
            // Everything up to the mistake belongs to the broken value.
            Some(Err(error)) => {
                let lines: usize = from
                    .split_inclusive('\n')
                    .take(error.line().saturating_sub(1))
                    .map(str::len)
                    .sum();
                from.ceil_char_boundary((lines + error.column().saturating_sub(1)).max(1))
            }
            _ => {
                let (value, after) = from.split_at(stream.byte_offset());
                found.push((before, value, after));
                value.len()
            }
        };
        at = before.len() + length.max(1);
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
            "I need {\"ok\": true or false}.\n{\"ok\":1}",
            "Draft: {\"ok\":0}. No. Final: {\"ok\":1}.",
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
        for unclear in [
            "They are [1, 2]. I left out [3]",
            "I cannot, so I do not return [] here.",
        ] {
            assert!(
                check(&json!({ "type": "array" }), unclear).is_err(),
                "{unclear}"
            );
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
