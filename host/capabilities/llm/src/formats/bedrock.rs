//! The answers of Bedrock's ConverseStream and Converse. The binary frames become Anthropic's events, as which the host handles Converse.

use super::{count, list, present, text};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use manes_engine::content::json_text::{protected, repaired, restored};
use serde_json::{Value as Json, json};

/// The size of a frame's lengths and their checksum.
const PRELUDE: usize = 12;
/// The size of a frame's checksum. TLS has already protected the bytes.
const CHECKSUM: usize = 4;

/// A stream while it arrives.
#[derive(Debug, Default)]
pub(crate) struct BedrockStream {
    bytes: Vec<u8>,
    /// The number of blocks that have begun, and Bedrock's index of the last one.
    blocks: usize,
    last: Option<u64>,
    /// The hidden reasoning of the current block. Anthropic's events carry it in one piece.
    hidden: Vec<u8>,
}

impl BedrockStream {
    /// The events of the frames that end in this part of the body, one in each line.
    pub(crate) fn push(&mut self, bytes: &[u8]) -> String {
        self.bytes.extend_from_slice(bytes);
        let (mut lines, mut frames) = (String::new(), self.frames_of_document());
        while let Some((size, kind, data)) = first_frame(&self.bytes) {
            self.bytes.drain(..size);
            frames.push((kind, data));
        }
        for (kind, data) in frames {
            let hidden = text(&data, "/delta/reasoningContent/redactedContent");
            if !hidden.is_empty() {
                self.hidden
                    .extend(STANDARD.decode(hidden).unwrap_or_else(|_| hidden.into()));
                continue;
            }
            let events = self
                .hidden_block()
                .into_iter()
                .chain(self.events(&kind, &data));
            lines.extend(events.map(|event| format!("{event}\n")));
        }
        lines
    }

    /// The frames that stand for an answer which was not streamed, once it is whole. No frame is so large that it begins with a brace.
    fn frames_of_document(&mut self) -> Vec<(String, Json)> {
        let may_be_whole =
            self.bytes.starts_with(b"{") && self.bytes.trim_ascii_end().ends_with(b"}");
        let document =
            may_be_whole.then(|| serde_json::from_str::<Json>(&protected(&repaired(&self.bytes))));
        let Some(Ok(document)) = document else {
            return Vec::new();
        };
        self.bytes.clear();
        let mut frames = Vec::new();
        for (index, block) in list(&document, "/output/message/content")
            .iter()
            .enumerate()
        {
            let mut add = |kind: &str, field: &str, value: Json| {
                frames.push((
                    kind.to_owned(),
                    json!({ "contentBlockIndex": index, field: value }),
                ))
            };
            if let Some(input) = block.pointer("/toolUse/input") {
                add("contentBlockStart", "start", block.clone());
                add(
                    "contentBlockDelta",
                    "delta",
                    json!({ "toolUse": { "input": restored(&input.to_string()) } }),
                );
            } else if let Some(Json::Object(thought)) =
                block.pointer("/reasoningContent/reasoningText")
            {
                for (field, value) in thought {
                    add(
                        "contentBlockDelta",
                        "delta",
                        json!({ "reasoningContent": { field: value } }),
                    );
                }
            } else {
                add("contentBlockDelta", "delta", block.clone());
            }
            add("contentBlockStop", "delta", Json::Null);
        }
        frames.extend(["messageStop", "metadata"].map(|kind| (kind.to_owned(), document.clone())));
        frames
    }

    fn hidden_block(&mut self) -> Option<Json> {
        let data = Some(std::mem::take(&mut self.hidden)).filter(|data| !data.is_empty())?;
        let block = json!({ "type": "redacted_thinking", "data": STANDARD.encode(data) });
        (self.blocks, self.last) = (self.blocks + 1, None);
        Some(
            json!({ "type": "content_block_start", "index": self.blocks - 1, "content_block": block }),
        )
    }

    fn events(&mut self, kind: &str, data: &Json) -> Vec<Json> {
        let tokens = |name| count(data, &format!("/usage/{name}Tokens"));
        match kind {
            // A part of the answer would be missing.
            "contentBlockStart" | "contentBlockDelta" if data.is_null() => {
                vec![json!({ "error": "the answer is not readable" })]
            }
            "contentBlockStart" | "contentBlockDelta" => self.content(data),
            "contentBlockStop" => vec![json!({ "type": "content_block_stop" })],
            "messageStop" => vec![
                json!({ "type": "message_delta", "delta": { "stop_reason": text(data, "/stopReason") } }),
            ],
            "metadata" => {
                let long = list(data, "/usage/cacheDetails")
                    .iter()
                    .find(|part| text(part, "/ttl") == "1h");
                let usage = json!({
                    "cache_creation": { "ephemeral_1h_input_tokens": long.map(|part| count(part, "/inputTokens")) },
                    "input_tokens": tokens("input"), "output_tokens": tokens("output"),
                    "cache_read_input_tokens": tokens("cacheReadInput"), "cache_creation_input_tokens": tokens("cacheWriteInput"),
                });
                vec![
                    json!({ "type": "message_delta", "usage": usage }),
                    json!({ "type": "message_stop" }),
                ]
            }
            _ if ["Exception", "Error", "Failure"]
                .iter()
                .any(|end| kind.ends_with(end)) =>
            {
                let message = format!(
                    "{kind}: {}{}",
                    text(data, "/message"),
                    text(data, "/Message")
                );
                vec![json!({ "error": { "type": kind, "message": message } })]
            }
            _ => Vec::new(),
        }
    }

    /// Only a call has an event for its beginning.
    fn content(&mut self, data: &Json) -> Vec<Json> {
        let thought = json!({ "type": "thinking", "thinking": "", "signature": "" });
        let call = present(json!({
            "type": "tool_use", "id": data.pointer("/start/toolUse/toolUseId"), "name": data.pointer("/start/toolUse/name"), "input": {},
        }));
        let kinds = [
            (
                "/delta/text",
                json!({ "type": "text", "text": "" }),
                Some(("text_delta", "text")),
            ),
            ("/start/toolUse", call.clone(), None),
            (
                "/delta/toolUse/input",
                call,
                Some(("input_json_delta", "partial_json")),
            ),
            (
                "/delta/reasoningContent/text",
                thought.clone(),
                Some(("thinking_delta", "thinking")),
            ),
            (
                "/delta/reasoningContent/signature",
                thought,
                Some(("signature_delta", "signature")),
            ),
        ];
        let Some((path, block, delta)) = kinds
            .into_iter()
            .find(|(path, ..)| data.pointer(path).is_some())
        else {
            return Vec::new();
        };
        let own = Some(count(data, "/contentBlockIndex"));
        let begins = std::mem::replace(&mut self.last, own) != own;
        self.blocks += usize::from(begins);
        let index = self.blocks - 1;
        let start = begins.then(
            || json!({ "type": "content_block_start", "index": index, "content_block": block }),
        );
        let delta = delta.map(|(kind, field)| json!({ "type": "content_block_delta", "index": index, "delta": { "type": kind, field: text(data, path) } }));
        start.into_iter().chain(delta).collect()
    }
}

/// The size, the kind and the data of the first frame. `None` until it is whole.
fn first_frame(bytes: &[u8]) -> Option<(usize, String, Json)> {
    let number =
        |at: usize| usize::try_from(u32::from_be_bytes(*bytes.get(at..)?.first_chunk()?)).ok();
    let size = number(0)?;
    let content = bytes
        .get(..size)?
        .get(PRELUDE..size.checked_sub(CHECKSUM)?)?;
    let (headers, data) = content.split_at_checked(number(4)?)?;
    Some((
        size,
        kind_in(headers).unwrap_or_default(),
        serde_json::from_str(&repaired(data)).unwrap_or_default(),
    ))
}

/// Each header has a name after its length in one byte, a type, and a text after its length in two bytes.
fn kind_in(mut headers: &[u8]) -> Option<String> {
    loop {
        let (length, rest) = headers.split_first()?;
        let (name, rest) = rest.split_at_checked((*length).into())?;
        let (length, rest) = rest.get(1..)?.split_first_chunk()?;
        let (value, rest) = rest.split_at_checked(u16::from_be_bytes(*length).into())?;
        if name == b":event-type" || name == b":exception-type" || name == b":error-code" {
            return Some(String::from_utf8_lossy(value).into_owned());
        }
        headers = rest;
    }
}
