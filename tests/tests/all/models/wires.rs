//! The same answers in the format of each provider.

use super::mock::{Reply, call};
use serde_json::{Value, json};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Wire {
    Chat,
    Responses,
    Anthropic,
    Gemini,
    Ollama,
    Converse,
    Interactions,
    Cohere,
}

impl Wire {
    /// A text that took 20 fresh, 1,000 cached and 10 written tokens. Ollama counts no cached ones.
    pub(crate) fn say(self, text: &str) -> Reply {
        self.stream([self.text(text), self.end(0)].concat())
    }

    /// A call. A format whose arguments are an object reports broken ones in its own way.
    pub(crate) fn call(self, name: &str, arguments: &str) -> Reply {
        let object = serde_json::from_str::<Value>(arguments);
        let events = match (self, object) {
            (Self::Chat, _) => vec![json!({ "choices": [{ "delta": call(0, name, arguments) }] })],
            (Self::Responses, _) => vec![
                json!({ "type": "response.output_item.done", "item": { "type": "function_call", "call_id": "c", "name": name, "arguments": arguments } }),
            ],
            (Self::Anthropic, _) => vec![
                json!({ "type": "content_block_start", "index": 0, "content_block": { "type": "tool_use", "id": "c", "name": name, "input": {} } }),
                json!({ "type": "content_block_delta", "index": 0, "delta": { "type": "input_json_delta", "partial_json": arguments } }),
            ],
            (Self::Gemini, Ok(args)) => vec![
                json!({ "candidates": [{ "content": { "parts": [{ "functionCall": { "name": name, "args": args } }] } }] }),
            ],
            (Self::Gemini, Err(_)) => {
                vec![json!({ "candidates": [{ "finishReason": "MALFORMED_FUNCTION_CALL" }] })]
            }
            (Self::Ollama, Ok(args)) => vec![
                json!({ "message": { "tool_calls": [{ "function": { "name": name, "arguments": args } }] } }),
            ],
            (Self::Ollama, Err(_)) => {
                vec![json!({ "error": "error parsing tool call: unexpected end of JSON input" })]
            }
            (Self::Converse, _) => vec![
                json!(["contentBlockStart", { "contentBlockIndex": 9, "start": { "toolUse": { "toolUseId": "c", "name": name } } }]),
                json!(["contentBlockDelta", { "contentBlockIndex": 9, "delta": { "toolUse": { "input": arguments } } }]),
            ],
            (Self::Interactions, _) => vec![
                json!({ "event_type": "step.start", "index": 0, "step": { "type": "function_call", "id": "c", "name": name, "arguments": {} } }),
                json!({ "event_type": "step.delta", "index": 0, "delta": { "type": "arguments_delta", "arguments": arguments } }),
            ],
            (Self::Cohere, args) => vec![
                json!({ "event_type": "tool-calls-generation", "tool_calls": [{ "name": name, "parameters": args.unwrap_or(json!(arguments)) }] }),
            ],
        };
        self.stream([events, self.end(1)].concat())
    }

    /// A stream that ends cleanly in the middle of the answer.
    pub(crate) fn cut(self) -> Reply {
        self.stream(self.text("Half"))
    }

    pub(crate) fn too_long(self) -> Reply {
        self.stream([self.text("Half"), self.end(2)].concat())
    }

    pub(crate) fn refusal(self) -> Reply {
        match self {
            Self::Gemini => self.stream(vec![
                json!({ "promptFeedback": { "blockReason": "PROHIBITED_CONTENT" } }),
            ]),
            Self::Interactions => self.error("safety"),
            _ => self.stream(self.end(3)),
        }
    }

    pub(crate) fn rate_limit(self) -> Reply {
        let mut reply = self.error(match self {
            Self::Anthropic => "rate_limit_error",
            Self::Gemini => "RESOURCE_EXHAUSTED",
            Self::Converse => "throttlingException",
            _ => "rate_limit_exceeded",
        });
        reply.headers += "retry-after-ms: 70\r\n";
        reply
    }

    pub(crate) fn lasting_error(self) -> Reply {
        self.error(match self {
            Self::Anthropic => "billing_error",
            Self::Gemini => "FAILED_PRECONDITION",
            Self::Converse => "validationException",
            _ => "data_residency_mismatch",
        })
    }

    /// An error after status 200.
    fn error(self, code: &str) -> Reply {
        let message = "no service";
        self.stream(match self {
            Self::Responses => vec![
                json!({ "type": "response.failed", "response": { "error": null } }),
                json!({ "type": "error", "code": code, "message": message }),
            ],
            Self::Anthropic => {
                vec![json!({ "type": "error", "error": { "type": code, "message": message } })]
            }
            Self::Gemini => vec![json!({ "error": { "status": code, "message": message } })],
            Self::Converse => vec![json!([code, { "message": message }])],
            _ => vec![json!({ "error": { "code": code, "message": message } })],
        })
    }

    fn text(self, text: &str) -> Vec<Value> {
        let piece = |text| match self {
            Self::Chat => json!({ "choices": [{ "delta": { "content": text } }] }),
            Self::Responses => json!({ "type": "response.output_text.delta", "delta": text }),
            Self::Anthropic => {
                json!({ "type": "content_block_delta", "index": 0, "delta": { "type": "text_delta", "text": text } })
            }
            Self::Gemini => {
                json!({ "candidates": [{ "content": { "parts": [{ "text": text }] } }] })
            }
            Self::Ollama => json!({ "message": { "content": text } }),
            Self::Converse => {
                json!(["contentBlockDelta", { "contentBlockIndex": 0, "delta": { "text": text } }])
            }
            Self::Interactions => {
                json!({ "event_type": "step.delta", "delta": { "type": "text", "text": text } })
            }
            Self::Cohere => json!({ "event_type": "text-generation", "text": text }),
        };
        <[&str; 2]>::from(text.split_at(2)).map(piece).into()
    }

    /// `reason` selects the end of a text, of a call, at the limit, or by a filter.
    fn end(self, reason: usize) -> Vec<Value> {
        let reason = match self {
            Self::Chat | Self::Ollama => ["stop", "tool_calls", "length", "content_filter"],
            Self::Responses => ["", "", "max_output_tokens", "content_filter"],
            Self::Anthropic => ["end_turn", "tool_use", "max_tokens", "refusal"],
            Self::Gemini => ["STOP", "STOP", "MAX_TOKENS", "SAFETY"],
            Self::Converse => ["end_turn", "tool_use", "max_tokens", "guardrail_intervened"],
            Self::Interactions => ["completed", "requires_action", "incomplete", "failed"],
            Self::Cohere => ["COMPLETE", "COMPLETE", "MAX_TOKENS", "ERROR_TOXIC"],
        }[reason];
        let cached = json!({ "cached_tokens": 1000 });
        vec![match self {
            Self::Chat => {
                json!({ "choices": [{ "finish_reason": reason }], "usage": { "prompt_tokens": 1020, "prompt_tokens_details": cached, "completion_tokens": 10 } })
            }
            Self::Responses => json!({ "type": "response.completed", "response": {
                "status": "completed", "incomplete_details": { "reason": reason },
                "usage": { "input_tokens": 1020, "input_tokens_details": cached, "output_tokens": 10 },
            } }),
            Self::Anthropic => {
                json!({ "type": "message_delta", "delta": { "stop_reason": reason }, "usage": { "input_tokens": 20, "cache_read_input_tokens": 1000, "output_tokens": 10 } })
            }
            Self::Gemini => {
                json!({ "candidates": [{ "finishReason": reason }], "usageMetadata": { "promptTokenCount": 1020, "cachedContentTokenCount": 1000, "totalTokenCount": 1030 } })
            }
            Self::Ollama => {
                json!({ "done": true, "done_reason": reason, "prompt_eval_count": 20, "eval_count": 10 })
            }
            Self::Converse => {
                let usage = json!({ "inputTokens": 20, "cacheReadInputTokens": 1000, "outputTokens": 10, "totalTokens": 1030 });
                return vec![
                    json!(["messageStop", { "stopReason": reason }]),
                    json!(["metadata", { "usage": usage }]),
                ];
            }
            Self::Interactions => json!({ "event_type": "interaction.completed", "interaction": {
                "status": reason, "usage": { "total_input_tokens": 1020, "total_cached_tokens": 1000, "total_output_tokens": 10 },
            } }),
            Self::Cohere => {
                json!({ "event_type": "stream-end", "finish_reason": reason, "response": {
                "meta": { "cached_tokens": 1000, "tokens": { "input_tokens": 1020, "output_tokens": 10 } },
            } })
            }
        }]
    }

    /// An event of Converse is a list of its kind and its data.
    pub(crate) fn stream(self, events: Vec<Value>) -> Reply {
        let written = |event: Value| match self {
            Self::Converse => frame(event[0].as_str().expect("a kind"), &event[1]),
            Self::Ollama | Self::Cohere => format!("{event}\n").into(),
            _ => format!("data: {event}\n\n").into(),
        };
        Reply {
            body: events.into_iter().flat_map(written).collect(),
            ..Reply::events(&[""])
        }
    }
}

/// A frame of Bedrock, without its checksums.
pub(crate) fn frame(kind: &str, data: &Value) -> Vec<u8> {
    let name = if kind.ends_with("Exception") {
        ":exception-type"
    } else {
        ":event-type"
    };
    let headers = [
        &[name.len() as u8],
        name.as_bytes(),
        &[7, 0, kind.len() as u8],
        kind.as_bytes(),
    ]
    .concat();
    let data = data.to_string().into_bytes();
    let sizes =
        [16 + headers.len() + data.len(), headers.len(), 0].map(|size| (size as u32).to_be_bytes());
    [sizes.concat(), headers, data, vec![0; 4]].concat()
}
