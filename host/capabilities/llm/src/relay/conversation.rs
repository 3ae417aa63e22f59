//! Reads the messages and tools of a relayed request. The three formats give different names to different things, so one
//! reader serves all of them.

use super::{GuestFormat, Losses, at, items};
use crate::formats::{list, text};
use crate::received::arguments;
use crate::types::{Attachment, Message, Request, Tool, ToolCall, ToolResult, Turn};
use serde_json::{Value as Json, json};

/// Fields of messages and their parts that only their own provider reads.
const HINTS: [&str; 8] = [
    "cache_control",
    "citations",
    "detail",
    "filename",
    "phase",
    "title",
    "reasoning_content",
    "reasoning_details",
];
/// The fields of a tool. The host checks the arguments of calls itself, which makes each tool `strict`.
const TOOL_FIELDS: [&str; 8] = [
    "type",
    "name",
    "description",
    "parameters",
    "input_schema",
    "strict",
    "cache_control",
    "eager_input_streaming",
];

struct Reader<'a> {
    messages: &'a mut Vec<Message>,
    losses: &'a mut Losses,
}

/// Reads the conversation and the tools of `body` into `request`. Returns its other fields.
pub(super) fn read(
    format: GuestFormat,
    body: &Json,
    request: &mut Request,
    losses: &mut Losses,
) -> Json {
    let refused_before = losses.refused.len();
    let mut reader = Reader {
        messages: &mut request.messages,
        losses,
    };
    let (instructions, messages) = match format {
        GuestFormat::Responses => ("instructions", "input"),
        _ => ("system", "messages"),
    };
    let field = |name| body.get(name).unwrap_or(&Json::Null);
    reader.content("system", field(instructions));
    match field(messages) {
        Json::Array(items) => items.iter().for_each(|item| reader.item(item)),
        question => reader.content("user", question),
    }
    reader.losses.has_refused_content |= reader.losses.refused.len() > refused_before;
    if format == GuestFormat::Messages
        && matches!(reader.messages.last(), Some(Message::Assistant(_)))
    {
        reader
            .losses
            .refused
            .insert("the given beginning of an answer".to_owned());
    }
    let tools = list(body, "/tools").iter();
    request.tools = tools.map(|tool| reader.tool(tool)).collect();
    let is_read = |name: &str, value: &Json| {
        name == instructions || name == messages || (name == "tools" && value.is_array())
    };
    let fields = body.as_object().into_iter().flatten();
    fields
        .filter(|(name, value)| !is_read(name, value))
        .map(|(name, value)| (name, value.clone()))
        .collect()
}

impl Reader<'_> {
    fn refuse(&mut self, what: &str, name: &str) {
        self.losses.refused.insert(format!("{what} `{name}`"));
    }

    fn note_losses(&mut self, object: &Json) {
        let has = |name: &&str| {
            object
                .get(name)
                .is_some_and(|value| !value.is_null() && value != "auto")
        };
        self.losses.left_out.extend(HINTS.into_iter().filter(has));
        for name in ["audio", "context", "function_call"]
            .into_iter()
            .filter(has)
        {
            self.refuse("content with", name);
        }
    }

    fn tool(&mut self, tool: &Json) -> Tool {
        let function = tool.get("function").unwrap_or(tool);
        if text(tool, "/type") != "function" && tool.get("input_schema").is_none() {
            self.refuse("a tool of the type", text(tool, "/type"));
        } else if let Some(fields) = function.as_object() {
            let others = fields.iter().filter(|(name, value)| {
                !TOOL_FIELDS.contains(&name.as_str())
                    && !matches!(value, Json::Null | Json::Bool(false))
            });
            others.for_each(|(name, _)| self.refuse("a tool with", name));
        }
        self.note_losses(tool);
        let schema = ["/parameters", "/input_schema"]
            .into_iter()
            .map(|path| at(function, path))
            .find(|schema| !schema.is_null());
        Tool {
            name: text(function, "/name").to_owned(),
            description: text(function, "/description").to_owned(),
            parameters: schema.unwrap_or(&json!({ "type": "object" })).to_string(),
        }
    }

    fn item(&mut self, item: &Json) {
        self.note_losses(item);
        match (text(item, "/type"), text(item, "/role")) {
            ("function_call", _) => self.call(text(item, "/call_id"), item, "arguments"),
            ("function_call_output", _) => {
                self.result(text(item, "/call_id"), at(item, "/output"), "")
            }
            ("reasoning", _) => self.losses.left_out.extend(["reasoning"]),
            ("" | "message", "tool") => {
                self.result(text(item, "/tool_call_id"), at(item, "/content"), "")
            }
            ("" | "message", role @ ("system" | "developer" | "user" | "assistant")) => {
                self.losses
                    .left_out
                    .extend(at(item, "/name").as_str().map(|_| "name"));
                self.content(role, at(item, "/content"));
                self.content(role, at(item, "/refusal"));
                for call in list(item, "/tool_calls") {
                    self.call(text(call, "/id"), at(call, "/function"), "arguments");
                }
            }
            ("" | "message", role) => self.refuse("a message with the role", role),
            (kind, _) => self.refuse("an item of the type", kind),
        }
    }

    fn content(&mut self, role: &str, content: &Json) {
        let first = self.messages.len();
        for part in items(content) {
            self.note_losses(part);
            match (text(part, "/type"), text_in(part)) {
                (_, Some(words)) if role == "assistant" => self.answer(words, None),
                (_, Some(words)) => {
                    match self.messages.get_mut(first..).and_then(<[_]>::last_mut) {
                        Some(Message::User(known) | Message::System(known)) => {
                            known.extend(["\n\n", words])
                        }
                        _ if role == "user" => self.messages.push(Message::User(words.to_owned())),
                        _ => self.messages.push(Message::System(words.to_owned())),
                    }
                }
                ("tool_use", _) => self.call(text(part, "/id"), part, "input"),
                ("tool_result", _) => {
                    let mark = if *at(part, "/is_error") == true {
                        "The tool has failed."
                    } else {
                        ""
                    };
                    self.result(text(part, "/tool_use_id"), at(part, "/content"), mark);
                }
                ("thinking" | "redacted_thinking", _) => self.losses.left_out.extend(["reasoning"]),
                (kind, _) => match file_in(part).filter(|_| role == "user") {
                    Some(file) => self.messages.push(Message::Attachment(file)),
                    None => self.refuse("this content of the type", kind),
                },
            }
        }
    }

    /// Adds to the model's last turn, which can consist of several items.
    fn answer(&mut self, words: &str, call: Option<ToolCall>) {
        if !matches!(self.messages.last(), Some(Message::Assistant(_))) {
            self.messages.push(Message::Assistant(Turn::default()));
        }
        if let Some(Message::Assistant(turn)) = self.messages.last_mut() {
            add_paragraph(&mut turn.text, words);
            turn.calls.extend(call);
        }
    }

    fn call(&mut self, id: &str, function: &Json, field: &str) {
        let call = ToolCall {
            id: id.to_owned(),
            name: text(function, "/name").to_owned(),
            arguments: arguments(function.get(field)),
        };
        self.answer("", Some(call));
    }

    fn result(&mut self, id: &str, content: &Json, mark: &str) {
        let mut result = ToolResult {
            id: id.to_owned(),
            text: mark.to_owned(),
            pictures: Vec::new(),
        };
        for part in items(content) {
            match (text_in(part), file_in(part).filter(Attachment::is_picture)) {
                (Some(words), _) => add_paragraph(&mut result.text, words),
                (_, Some(picture)) => result.pictures.push(picture),
                _ => self.refuse("a result of the type", text(part, "/type")),
            }
        }
        self.messages.push(Message::Tool(result));
    }
}

fn add_paragraph(text: &mut String, more: &str) {
    let gap = if text.is_empty() || more.is_empty() {
        ""
    } else {
        "\n\n"
    };
    text.extend([gap, more]);
}

fn text_in(part: &Json) -> Option<&str> {
    match text(part, "/type") {
        "text" | "input_text" | "output_text" => Some(text(part, "/text")),
        "refusal" => Some(text(part, "/refusal")),
        "document" if text(part, "/source/type") == "text" => Some(text(part, "/source/data")),
        _ => part.as_str(),
    }
}

/// The file in a part, if the request has its content.
fn file_in(part: &Json) -> Option<Attachment> {
    let (media_type, data) = if text(part, "/source/type") == "base64" {
        (text(part, "/source/media_type"), text(part, "/source/data"))
    } else {
        let places = [
            "/image_url/url",
            "/image_url",
            "/file/file_data",
            "/file_data",
        ];
        places.iter().find_map(|path| {
            text(part, path)
                .strip_prefix("data:")?
                .split_once(";base64,")
        })?
    };
    Some(Attachment {
        media_type: media_type.to_owned(),
        data: data.to_owned(),
    })
}
