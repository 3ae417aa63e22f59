//! The tools that a request offers to a model, in any format.

use super::at;
use crate::formats::list;
use serde_json::{Value as Json, json};

/// The fields in which a request describes tools, or groups of them.
const LISTS: [&str; 8] = [
    "tools",
    "functions",
    "function",
    "custom",
    "toolConfig",
    "toolSpec",
    "functionDeclarations",
    "function_declarations",
];
const SCHEMAS: [&str; 4] = [
    "/parameters",
    "/input_schema",
    "/inputSchema/json",
    "/parametersJsonSchema",
];

/// The name and the description of each tool.
pub(super) fn tools(request: &Json) -> Vec<(&str, &Json)> {
    let mut found = Vec::new();
    // A request to another service may have such a list too.
    if ["model", "messages", "contents", "input"]
        .iter()
        .any(|field| request.get(field).is_some())
    {
        add(request, &mut found);
    }
    found
}

fn add<'a>(holder: &'a Json, found: &mut Vec<(&'a str, &'a Json)>) {
    for item in LISTS
        .iter()
        .filter_map(|field| holder.get(field))
        .flat_map(super::items)
    {
        found.extend(at(item, "/name").as_str().map(|name| (name, item)));
        add(item, found);
    }
}

/// The arguments that the schema of a tool demands.
pub(super) fn required(tool: &Json) -> impl Iterator<Item = &Json> + Clone {
    SCHEMAS
        .iter()
        .flat_map(|path| list(at(tool, path), "/required"))
}

/// Lets the model answer without a call. Otherwise it would have to repeat the refused one.
pub(super) fn drop_compulsion(request: &mut Json) {
    let is_anthropic = ["any", "tool"]
        .iter()
        .any(|kind| at(request, "/tool_choice/type") == kind);
    for (path, free) in [
        (
            "/tool_choice",
            if is_anthropic {
                json!({ "type": "auto" })
            } else {
                json!("auto")
            },
        ),
        ("/function_call", json!("auto")),
        ("/toolConfig/toolChoice", json!({ "auto": {} })),
        (
            "/toolConfig/functionCallingConfig",
            json!({ "mode": "AUTO" }),
        ),
        (
            "/tool_config/function_calling_config",
            json!({ "mode": "AUTO" }),
        ),
    ] {
        if let Some(choice) = request
            .pointer_mut(path)
            .filter(|choice| !choice.is_null() && *at(choice, "/type") != "auto")
        {
            *choice = free;
        }
    }
}
