//! The results of tools in a request to a model. A tool that runs inside its program leaves no other trace.

use serde_json::Value as Json;

/// The results after the model's last message, in any format. Earlier ones are history.
///
/// Results before a message of the user are left over from a failed turn, unless a model `has_called` tools in this one.
pub(super) fn new_results(request: &Json, has_called: bool) -> Vec<String> {
    let messages = ["messages", "input", "contents"]
        .iter()
        .find_map(|name| request.get(name)?.as_array());
    let mut texts = Vec::new();
    for message in messages.into_iter().flatten().rev() {
        let parts = ["content", "parts"]
            .iter()
            .find_map(|name| message.get(name)?.as_array());
        let parts = match (word(message, "role"), parts) {
            ("assistant" | "model", _) => break,
            ("system" | "developer", _) => continue,
            _ if word(message, "type").ends_with("_call") || message.get("assistant").is_some() => {
                break;
            }
            ("user" | "function" | "", Some(parts)) => parts.as_slice(),
            _ => std::slice::from_ref(message),
        };
        for part in parts.iter().rev() {
            match result(part) {
                Some(result) => add(result, &mut texts),
                None if has_called => {}
                None => return texts,
            }
        }
    }
    texts
}

fn word<'a>(value: &'a Json, name: &str) -> &'a str {
    value.get(name).and_then(Json::as_str).unwrap_or_default()
}

fn result(part: &Json) -> Option<&Json> {
    match (word(part, "role"), word(part, "type")) {
        ("tool" | "function", _) | (_, "tool_result") => part.get("content"),
        (_, kind) if kind.ends_with("_call_output") => part.get("output"),
        _ => [
            "/functionResponse/response",
            "/function_response/response",
            "/toolResult/content",
            "/tool/text",
        ]
        .iter()
        .find_map(|path| part.pointer(path)),
    }
}

/// A list has blocks, of which pictures and files are left out.
fn add(result: &Json, texts: &mut Vec<String>) {
    match result {
        Json::String(text) => texts.push(text.clone()),
        Json::Array(blocks) => blocks
            .iter()
            .filter_map(|block| {
                block
                    .get("text")
                    .or(block.get("json"))
                    .or(block.is_string().then_some(block))
            })
            .for_each(|block| add(block, texts)),
        data => texts.push(data.to_string()),
    }
}
