//! Requests to models in the format of a provider: their settings, and the extras that need a grant of their own.
//!
//! Such a request can make the provider search the web, call a server, load an address, read stored data or ask another
//! model. Providers and gateways keep adding fields for this. So the lists here name what is harmless, and all else is an extra.

mod further;

pub use further::{FurtherFormat, camel_case};

use super::Effect;
use serde_json::{Map, Value as Json, json};
use std::collections::BTreeSet;

/// The argument of a model's rules that lists the extras.
const EXTRAS: &str = "extras";
/// The extra of a request that makes the provider load an address.
const URLS: &str = "urls";
/// The extra of a request that refers to data at the provider.
const STORED: &str = "stored";
/// The field with which a guest announces that it will have the calls in a streamed answer judged. No provider gets it.
pub const JUDGED_FIELD: &str = "$judged";
/// The fields that limit the tokens of an answer.
pub const TOKEN_LIMITS: [&str; 3] = ["max_tokens", "max_completion_tokens", "max_output_tokens"];
/// The fields with the conversation.
const CONTENT: [&str; 6] = [
    "messages",
    "input",
    "system",
    "instructions",
    "prediction",
    "prefill",
];
/// The other fields that only shape the answer, or label the request.
const SETTINGS: &str = "cache_control enable_thinking frequency_penalty function_call functions include logit_bias logprobs \
    max_tool_calls metadata min_p model n output_config output_format parallel_tool_calls presence_penalty prompt_cache_key \
    prompt_cache_retention reasoning reasoning_effort repetition_penalty response_format safety_identifier seed stop \
    stop_sequences store stream stream_options temperature text thinking tool_choice top_k top_logprobs top_p truncation user \
    verbosity modalities prompt_cache_options";
/// The types of tools that the agent runs itself.
const OWN_TOOLS: &str = "apply_patch bash computer computer_use_preview custom function local_shell memory namespace text_editor";

fn is_in(list: &str, word: &str) -> bool {
    list.split(' ').any(|known| known == word)
}

/// The arguments for the rules of a model. The limit of the answer has the same name as in `complete`.
pub(super) fn arguments(model: &str, betas: &str, body: &str) -> Json {
    // The provider of models refuses a body that is no object.
    let mut fields: Map<String, Json> = serde_json::from_str(body).unwrap_or_default();
    fields.shift_remove(JUDGED_FIELD);
    let further = FurtherFormat::take(&mut fields);
    let betas = further.map_or_else(|| betas.to_owned(), |format| format.betas(&fields));
    let mut extras = BTreeSet::new();
    for (name, value) in fields.iter().filter(|(_, value)| !value.is_null()) {
        if further.is_some_and(|format| format.add_extras(name, value, &mut extras)) {
            continue;
        }
        match name.as_str() {
            "tools" => add_tools(value, &mut extras),
            "previous_response_id" | "conversation" => extras.extend([STORED.to_owned()]),
            "service_tier"
                if value
                    .as_str()
                    .is_some_and(|tier| is_in("auto default flex standard_only", tier)) => {}
            "background" if *value == false => {}
            name if CONTENT.contains(&name) => add_references(value, &mut extras),
            name if is_in(SETTINGS, name) || TOKEN_LIMITS.contains(&name) => {}
            name => extras.extend([name.to_owned()]),
        }
    }
    if let Some(format) = further {
        format.add_usual_names(&mut fields);
    }
    let limit = TOKEN_LIMITS
        .iter()
        .filter_map(|name| fields.get(*name)?.as_u64())
        .min();
    fields.retain(|name, _| !CONTENT.contains(&name.as_str()));
    let own = [
        ("model", json!(model)),
        ("betas", json!(betas)),
        ("max-tokens", json!(limit)),
        (EXTRAS, json!(extras)),
    ];
    fields.extend(own.map(|(name, value)| (name.to_owned(), value)));
    fields.into()
}

/// The names that rules must allow besides the model, such as `default/web_search`.
pub(crate) fn extras<'a>(model: &'a str, arguments: &'a Json) -> impl Iterator<Item = String> + 'a {
    let extras = arguments
        .get(EXTRAS)
        .and_then(Json::as_array)
        .into_iter()
        .flatten();
    extras.filter_map(move |extra| Some(format!("{model}/{}", extra.as_str()?)))
}

/// The extras that only choose a server, or shape the answer.
const LOCAL_EXTRAS: &str = "chat_template_kwargs generationConfig keep_alive options provider safetySettings serviceTier service_tier \
    stored think transforms usage";
/// The tools of a provider, beside its searches, that change nothing which outlasts the request.
const READING_TOOLS: &str = "codeExecution code_execution code_interpreter googleMaps image_generation urlContext urls web_fetch";
/// The fields with which a request changes something at the provider.
const WRITING_FIELDS: &str = "background container conversation";

/// What a request lets the provider do beside answering. An unknown tool may write, and an unknown field may read.
#[must_use]
pub fn effect_at_provider(body: &str) -> Effect {
    let arguments = arguments("", "", body);
    let is_set = |field: &str| {
        let value = arguments.get(field);
        value.is_some_and(|value| !value.is_null() && *value != false)
    };
    let mut tools = arguments
        .get("tools")
        .and_then(Json::as_array)
        .into_iter()
        .flatten();
    let has_container = tools.any(|tool| tool.get("container").is_some_and(Json::is_string));
    if has_container || WRITING_FIELDS.split(' ').any(is_set) {
        return Effect::Write;
    }
    let effects = extras("", &arguments).map(|extra| match extra.trim_start_matches('/') {
        extra if extra == "tools" || extra.to_lowercase().contains("mcp") => Effect::Write,
        extra if is_in(LOCAL_EXTRAS, extra) => Effect::Local,
        extra if extra.to_lowercase().contains("search") => Effect::Read,
        extra if is_in(READING_TOOLS, extra) || arguments.get(extra).is_some() => Effect::Read,
        _ => Effect::Write,
    });
    effects.max().unwrap_or(Effect::Local)
}

fn add_tools(tools: &Json, extras: &mut BTreeSet<String>) {
    for tool in tools
        .as_array()
        .map_or(std::slice::from_ref(tools), Vec::as_slice)
    {
        let kind = match tool.get("type").and_then(Json::as_str) {
            // Some types end with a date.
            Some(kind) => kind.trim_end_matches(|c: char| c.is_ascii_digit() || c == '_'),
            None if tool.get("input_schema").is_some() => "custom",
            None => "tools",
        };
        if !is_in(OWN_TOOLS, kind) {
            extras.insert(kind.to_owned());
        }
        tool.get("tools")
            .into_iter()
            .for_each(|inner| add_tools(inner, extras));
    }
}

/// Finds the parts of a conversation that point to something outside the request.
fn add_references(content: &Json, extras: &mut BTreeSet<String>) {
    for item in content.as_array().into_iter().flatten() {
        add_references(item, extras);
    }
    let Some(fields) = content.as_object() else {
        return;
    };
    let kind = fields
        .get("type")
        .and_then(Json::as_str)
        .unwrap_or_default();
    let is_only_id =
        fields.contains_key("id") && fields.values().filter(|value| !value.is_null()).count() == 1;
    if kind == "item_reference" || is_only_id {
        extras.insert(STORED.to_owned());
    }
    for (name, value) in fields.iter().filter(|(_, value)| !value.is_null()) {
        match (name.to_ascii_lowercase().as_str(), value.as_str()) {
            // Earlier answers can mention addresses and files, which nobody loads.
            ("annotations" | "citations" | "action", _) => {}
            ("input", _) if kind.ends_with("tool_use") => {}
            ("url", _) if kind.starts_with("web_") => {}
            ("tools", _) if kind != "mcp_list_tools" => add_tools(value, extras),
            ("file_id", _) => extras.extend([STORED.to_owned()]),
            (_, Some(text)) if text.starts_with("data:") => {}
            (name, Some(text))
                if name.ends_with("url") || (name == "file_data" && text.contains(':')) =>
            {
                extras.extend([URLS.to_owned()])
            }
            _ => add_references(value, extras),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tools_of_the_provider_read_or_write() {
        use crate::classifier::Effect::{Local, Read, Write};
        let effect = |kind| effect_at_provider(&json!({ "tools": [{ "type": kind }] }).to_string());
        assert_eq!(
            ["function", "web_search_20250305", "mcp", "send_mail"].map(effect),
            [Local, Read, Write, Write]
        );
        for (body, effect) in [
            (
                r#"{"provider": {"sort": "price"}, "background": false}"#,
                Local,
            ),
            (r#"{"plugins": [{"id": "web"}]}"#, Read),
            (r#"{"conversation": "c1"}"#, Write),
            (r#"{"background": true}"#, Write),
            (r#"{"mcpServers": []}"#, Write),
            (r#"{"tools": [{"name": "pay"}]}"#, Write),
            (
                r#"{"tools": [{"type": "code_interpreter", "container": "c1"}]}"#,
                Write,
            ),
        ] {
            assert_eq!(effect_at_provider(body), effect, "{body}");
        }
    }

    #[test]
    fn all_that_reaches_beyond_the_request_is_an_extra() {
        let part = |part: Json| json!({ "messages": [{ "role": "user", "content": [part] }] });
        for (body, expected) in [
            (
                json!({ "temperature": 0, "tools": [{ "type": "function" }, { "input_schema": {} }], "plugins": null }),
                "",
            ),
            (
                json!({ "tools": [{ "type": "bash_20250124" }, { "type": "web_search_20250305" }] }),
                "m/web_search",
            ),
            (
                json!({ "tools": [{ "type": "namespace", "tools": [{ "type": "mcp" }] }] }),
                "m/mcp",
            ),
            (json!({ "tools": [{ "googleSearch": {} }] }), "m/tools"),
            (
                json!({ "input": [{ "type": "additional_tools", "tools": [{ "type": "mcp" }] }] }),
                "m/mcp",
            ),
            (
                json!({ "api_base": "http://a.test", "Model": "large", "extras": [] }),
                "m/Model m/api_base m/extras",
            ),
            (json!({ "service_tier": "priority" }), "m/service_tier"),
            (json!({ "previous_response_id": "resp_1" }), "m/stored"),
            (json!({ "input": [{ "id": "msg_1" }] }), "m/stored"),
            (
                part(json!({ "type": "file", "file": { "file_id": "f" } })),
                "m/stored",
            ),
            (
                part(json!({ "image_url": { "url": "https://a.test/?secret" } })),
                "m/urls",
            ),
            (
                part(json!({ "source": { "type": "url", "url": "https://a.test" } })),
                "m/urls",
            ),
            (
                part(json!({ "image_url": "data:image/png;base64,AA==" })),
                "",
            ),
            (
                part(json!({ "type": "tool_use", "input": { "url": "https://a.test" } })),
                "",
            ),
        ] {
            let arguments = arguments("m", "", &body.to_string());
            assert_eq!(
                extras("m", &arguments).collect::<Vec<_>>().join(" "),
                expected,
                "{body}"
            );
        }
    }
}
