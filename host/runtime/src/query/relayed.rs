//! What a model has said in a relayed call, whose record has the body of a response in the format of a provider.

use manes_api::SaidView;
use manes_engine::content::thoughts::without_thoughts;
use manes_policy::classifier::{MODELS, RELAY};
use manes_policy::function::unversioned;
use serde_json::Value as Json;

/// True if a record with this function is about a relayed call.
pub(super) fn is_relayed(function: &str) -> bool {
    function
        .split_once('#')
        .is_some_and(|(interface, name)| name == RELAY && unversioned(interface) == MODELS)
}

/// Reads the outcome of a call. `None` for errors and for other functions.
pub(super) fn said(function: &str, outcome: &Json) -> Option<SaidView> {
    let body = outcome
        .get("ok")
        .filter(|_| is_relayed(function))?
        .as_str()?;
    let mut said = SaidView::default();
    // The host writes a document, and the data of each event, in one line.
    let lines = body.lines().map(|line| line.trim_start_matches("data: "));
    lines
        .filter_map(|line| serde_json::from_str(line).ok())
        .for_each(|data| add(&mut said, &data));
    said.text = without_thoughts(&said.text).to_owned();
    Some(said)
}

fn add(said: &mut SaidView, data: &Json) {
    let text = |path| {
        data.pointer(path)
            .and_then(Json::as_str)
            .unwrap_or_default()
    };
    let called = [text("/functionCall/name"), text("/toolUse/name")].concat();
    match (data, text("/type")) {
        (Json::String(words), _) => said.text += words,
        (Json::Array(items), _) => items.iter().for_each(|item| add(said, item)),
        (_, "function") => said.tools.push(text("/function/name").to_owned()),
        (_, "function_call" | "tool_use") => said.tools.push(text("/name").to_owned()),
        (_, "text" | "text_delta" | "output_text") => said.text += text("/text"),
        // The parts of Gemini and Converse have no type.
        (_, "") if data.get("thought") == Some(&Json::Bool(true)) => {}
        (_, "") if data.get("text").is_some_and(Json::is_string) => said.text += text("/text"),
        (_, "") if !called.is_empty() => said.tools.push(called),
        // The last event of a response repeats all earlier ones.
        (
            _,
            ""
            | "message"
            | "refusal"
            | "content_block_start"
            | "content_block_delta"
            | "response.completed"
            | "response.incomplete",
        ) => {
            let parts = [
                "choices",
                "message",
                "delta",
                "response",
                "output",
                "content_block",
                "content",
                "refusal",
                "tool_calls",
                "candidates",
                "parts",
                "start",
            ];
            parts
                .iter()
                .filter_map(|name| data.get(name))
                .for_each(|part| add(said, part));
        }
        _ => {}
    }
}
