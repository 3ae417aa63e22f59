//! Gemini's `generateContent`. For a translation, its request is first written as one of Chat Completions.

mod schema;

use super::{Losses, at, is_empty, items, set, take};
use crate::formats::{list, present, text};
use serde_json::{Value as Json, json};

/// The settings in `generationConfig` that Chat Completions has too, with their names there.
const SETTINGS: [(&str, &str); 9] = [
    ("frequencyPenalty", "frequency_penalty"),
    ("maxOutputTokens", "max_tokens"),
    ("presencePenalty", "presence_penalty"),
    ("responseLogprobs", "logprobs"),
    ("seed", "seed"),
    ("stopSequences", "stop"),
    ("temperature", "temperature"),
    ("topK", "top_k"),
    ("topP", "top_p"),
];
/// Settings that tune Gemini's own filters, reasoning and billing.
const HINTS: [(&str, &str); 5] = [
    ("", "labels"),
    ("", "safetySettings"),
    ("", "serviceTier"),
    ("/generationConfig", "mediaResolution"),
    ("/generationConfig", "thinkingConfig"),
];

/// Writes a request as one of Chat Completions. What that format lacks goes to `losses`.
///
/// # Errors
/// No server could answer the request.
pub(super) fn as_chat(body: &Json, losses: &mut Losses) -> Result<Json, String> {
    let rest = &mut body.clone();
    let candidates = take(rest, "/generationConfig/candidateCount");
    if !candidates.is_null() && candidates != 1 {
        return Err("`candidateCount` is not supported; send a request for each answer".to_owned());
    }
    let mut history = History {
        messages: Vec::new(),
        open: Vec::new(),
        calls: 0,
        losses,
    };
    history.add("system", &take(rest, "/systemInstruction"));
    for content in items(&take(rest, "/contents")) {
        let is_answer = text(content, "/role") == "model";
        history.add(if is_answer { "assistant" } else { "user" }, content);
    }
    let mut chat = json!({ "messages": history.messages, "store": take(rest, "/store") });
    losses.has_refused_content = !losses.refused.is_empty();
    take_tools(rest, &mut chat, losses);
    set(&mut chat, "/response_format", take_answer_format(rest));
    for (own, name) in SETTINGS {
        set(
            &mut chat,
            &format!("/{name}"),
            take(rest, &format!("/generationConfig/{own}")),
        );
    }
    // The SDK for Python writes this whole number as 40.0, which other providers refuse.
    if let Some(top_k) = at(&chat, "/top_k").as_f64() {
        set(&mut chat, "/top_k", json!(top_k as i64));
    }
    // Another provider would answer without the filter.
    let blocks = |setting: &Json| {
        let threshold = text(setting, "/threshold").to_ascii_uppercase();
        threshold.starts_with("BLOCK_") && threshold != "BLOCK_NONE"
    };
    if list(rest, "/safetySettings").iter().any(blocks) {
        losses.refused.insert("safetySettings".to_owned());
    }
    for (parent, name) in HINTS {
        if !is_empty(&take(rest, &format!("{parent}/{name}"))) {
            losses.left_out.insert(name);
        }
    }
    let modalities = list(rest, "/generationConfig/responseModalities");
    if modalities
        .iter()
        .all(|kind| text(kind, "").eq_ignore_ascii_case("text"))
    {
        take(rest, "/generationConfig/responseModalities");
    }
    for path in ["/model", "/stream"] {
        take(rest, path);
    }
    for path in ["/generationConfig", "/toolConfig", ""] {
        losses.refuse_fields(at(rest, path));
        take(rest, path);
    }
    Ok(present(chat))
}

/// The messages so far.
struct History<'a> {
    messages: Vec<Json>,
    /// The names and ids of the calls in the last answer that have no result yet.
    open: Vec<(String, String)>,
    calls: usize,
    losses: &'a mut Losses,
}

impl History<'_> {
    fn add(&mut self, role: &str, content: &Json) {
        let (mut parts, mut calls) = (Vec::new(), Vec::new());
        if role == "assistant" {
            self.open.clear();
        }
        for part in items(at(content, "/parts")) {
            let is_thought = *at(part, "/thought") == true;
            if is_thought || !at(part, "/thoughtSignature").is_null() {
                self.losses.left_out.insert("reasoning");
            }
            match (at(part, "/functionCall"), at(part, "/functionResponse")) {
                _ if is_thought => {}
                (call @ Json::Object(_), _) => calls.push(self.call(call)),
                (_, result @ Json::Object(_)) => self.result(result),
                _ => parts.extend(self.part(part)),
            }
        }
        if !parts.is_empty() || !calls.is_empty() {
            self.messages
                .push(json!({ "role": role, "content": parts, "tool_calls": calls }));
        }
    }

    fn part(&mut self, part: &Json) -> Option<Json> {
        let mut rest = part.clone();
        let [words, file, ..] = [
            "/text",
            "/inlineData",
            "/thought",
            "/thoughtSignature",
            "/partMetadata",
        ]
        .map(|path| take(&mut rest, path));
        if !take(&mut rest, "/mediaResolution").is_null() {
            self.losses.left_out.insert("mediaResolution");
        }
        self.losses.refuse_fields(&rest);
        if file.is_null() {
            return Some(json!({ "type": "text", "text": words.as_str()? }));
        }
        // The SDK for Python uses the alphabet for addresses.
        let data = text(&file, "/data").replace('-', "+").replace('_', "/");
        Some(
            json!({ "type": "file", "file_data": format!("data:{};base64,{data}", text(&file, "/mimeType")) }),
        )
    }

    fn call(&mut self, call: &Json) -> Json {
        self.calls += 1;
        let id = match text(call, "/id") {
            // Mistral takes only ids of nine letters and digits.
            "" => format!("g{:08}", self.calls),
            id => id.to_owned(),
        };
        let name = text(call, "/name");
        self.open.push((name.to_owned(), id.clone()));
        let arguments = call.get("args").filter(|args| !args.is_null());
        json!({ "id": id, "function": { "name": name, "arguments": arguments.unwrap_or(&json!({})) } })
    }

    /// Ids are optional, so a result may belong to the first open call of its tool.
    fn result(&mut self, result: &Json) {
        let (name, id) = (text(result, "/name"), text(result, "/id"));
        let by_id = self.open.iter().position(|(_, known)| known == id);
        let place = by_id.or_else(|| self.open.iter().position(|(known, _)| known == name));
        let Some((_, id)) = place.map(|place| self.open.remove(place)) else {
            self.losses
                .refused
                .insert(format!("a result of `{name}` without its call"));
            return;
        };
        let mut content = vec![json!(at(result, "/response").to_string())];
        content.extend(
            list(result, "/parts")
                .iter()
                .filter_map(|part| self.part(part)),
        );
        self.messages
            .push(json!({ "role": "tool", "tool_call_id": id, "content": content }));
    }
}

fn take_tools(rest: &mut Json, chat: &mut Json, losses: &mut Losses) {
    let config = take(rest, "/toolConfig/functionCallingConfig");
    let mode = text(&config, "/mode").to_ascii_uppercase();
    let allowed = list(&config, "/allowedFunctionNames");
    let mut functions = Vec::new();
    for tool in items(&take(rest, "/tools")) {
        // Gemini's own tools have no settings, as in `"googleSearch": {}`.
        let kinds = tool.as_object().into_iter().flatten();
        let kinds =
            kinds.filter(|(kind, settings)| *kind != "functionDeclarations" && !settings.is_null());
        losses
            .refused
            .extend(kinds.map(|(kind, _)| format!("the tool `{kind}`")));
        let declared = items(at(tool, "/functionDeclarations")).iter();
        for function in declared
            .filter(|function| allowed.is_empty() || allowed.contains(at(function, "/name")))
        {
            let parameters = schema::either(
                at(function, "/parametersJsonSchema"),
                at(function, "/parameters"),
            );
            let function = json!({ "name": at(function, "/name"), "description": at(function, "/description"), "parameters": parameters });
            functions.push(json!({ "type": "function", "function": function }));
        }
    }
    let choice = match mode.as_str() {
        "ANY" => "required",
        "NONE" => "none",
        _ => "auto",
    };
    set(chat, "/tools", functions.into());
    set(chat, "/tool_choice", choice.into());
}

fn take_answer_format(rest: &mut Json) -> Json {
    let [standard, own] = ["responseJsonSchema", "responseSchema"]
        .map(|name| take(rest, &format!("/generationConfig/{name}")));
    let path = "/generationConfig/responseMimeType";
    let schema = match (text(rest, path), schema::either(&standard, &own)) {
        ("application/json", Json::Null) => json!({ "type": ["object", "array"] }),
        ("application/json" | "text/plain" | "", schema) => schema,
        // The type stays in the request, and prevents its translation.
        _ => return Json::Null,
    };
    take(rest, path);
    match schema {
        Json::Null => Json::Null,
        schema => json!({ "type": "json_schema", "schema": schema }),
    }
}
