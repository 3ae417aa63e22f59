//! Requests that providers accept. Each mock has the rules of a real server.

use super::mock::{Mock, Reply, Request, ask, clerk};
use crate::cli::cmd::Cmd;
use serde_json::{Value, json};

const ROLE: &str = "tools = [\"x/*\"]\nanswer = { ok = \"bool\" }";
const ANSWER: &str = r#"{"ok":true}"#;

/// Runs a role with a tool and a structured answer. Returns the requests.
#[track_caller]
fn round(uses: &str, answer: impl Fn(&Request) -> Reply + Send + Sync + 'static) -> Vec<Request> {
    let (model, tools) = (Mock::new(answer), Mock::obliging(&["stock"]));
    let desk = clerk(&[ROLE, &model.model("default", uses, ""), &tools.server("x")]);
    assert_eq!(ask(&desk, "Chairs?").ok().stdout.trim(), ANSWER);
    assert_eq!(tools.calls(), [r#"stock {"n":1}"#]);
    model.requests()
}

#[test]
fn openai_gets_tools_through_the_responses_api_with_its_reasoning() {
    let requests = round("openai/gpt-5.6-sol", |request| {
        if request.line.contains("/chat/completions") {
            return Reply::error(
                400,
                "Function tools with reasoning_effort are not supported. Use /v1/responses.",
            );
        }
        let output = match request.text.contains("function_call_output") {
            true => {
                json!([{ "type": "message", "content": [{ "type": "output_text", "text": ANSWER }] }])
            }
            false => json!([
                { "type": "reasoning", "id": "rs", "encrypted_content": "sealed" },
                { "type": "function_call", "call_id": "c", "name": "x__stock", "arguments": "{\"n\":1}" },
            ]),
        };
        Reply::events(&[
            json!({ "type": "response.completed", "response": { "status": "completed", "output": output } }),
        ])
    });
    assert_eq!(
        requests.len(),
        3,
        "the host remembers which API the server takes"
    );
    assert_eq!(requests[2].body["input"][2]["encrypted_content"], "sealed");
    assert!(
        requests[2].body.get("reasoning").is_none()
            && !requests[2].text.contains("prompt_cache_options")
    );
}

#[test]
fn anthropic_gets_its_signed_thinking_back_and_caches_the_prompt() {
    let requests = round("anthropic/claude-haiku-4-5-high", |request| {
        let start = |index, block| json!({ "type": "content_block_start", "index": index, "content_block": block });
        let delta =
            |index, delta| json!({ "type": "content_block_delta", "index": index, "delta": delta });
        let end = |reason| json!({ "type": "message_delta", "delta": { "stop_reason": reason } });
        match request.text.contains("tool_result") {
            true => Reply::events(&[
                delta(0, json!({ "type": "text_delta", "text": ANSWER })),
                end("end_turn"),
            ]),
            false => Reply::events(&[
                start(0, json!({ "type": "thinking", "thinking": "" })),
                delta(0, json!({ "type": "thinking_delta", "thinking": "Hm." })),
                delta(
                    0,
                    json!({ "type": "signature_delta", "signature": "signed" }),
                ),
                start(
                    1,
                    json!({ "type": "tool_use", "id": "t", "name": "x__stock", "input": {} }),
                ),
                delta(
                    1,
                    json!({ "type": "input_json_delta", "partial_json": "{\"n\":1}" }),
                ),
                end("tool_use"),
            ]),
        }
    });
    let body = &requests[1].body;
    assert_eq!(
        (&body["model"], body.get("thinking")),
        (&json!("claude-haiku-4-5-high"), None)
    );
    assert_eq!(
        body["messages"][1]["content"][0],
        json!({ "type": "thinking", "thinking": "Hm.", "signature": "signed" })
    );
    for block in [&body["system"][0], &body["messages"][2]["content"][0]] {
        assert_eq!(block["cache_control"]["type"], "ephemeral", "{body}");
    }
}

/// An answer of Anthropic with these blocks.
fn blocks(blocks: &[Value]) -> Reply {
    let start = |(index, block)| json!({ "type": "content_block_start", "index": index, "content_block": block });
    let has_call = blocks.iter().any(|block| block["type"] == "tool_use");
    let reason = if has_call { "tool_use" } else { "end_turn" };
    let end = json!({ "type": "message_delta", "delta": { "stop_reason": reason } });
    Reply::events(&Vec::from_iter(
        blocks.iter().enumerate().map(start).chain([end]),
    ))
}

fn thinking_turn() -> [Value; 4] {
    let thinking =
        |signature| json!({ "type": "thinking", "thinking": "", "signature": signature });
    [
        thinking("one"),
        json!({ "type": "text", "text": "Één moment." }),
        thinking("two"),
        json!({ "type": "tool_use", "id": "t", "name": "x__stock", "input": { "n": 1 } }),
    ]
}

#[test]
fn anthropic_gets_its_thinking_in_order_and_none_once_it_refuses_that() {
    let requests = round("anthropic/claude-sonnet-5-5", |request| {
        match request.number {
            0 => blocks(&thinking_turn()),
            1 => Reply::error(
                400,
                "messages.1.content.0: Invalid `signature` in `thinking` block.",
            ),
            _ => blocks(&[json!({ "type": "text", "text": ANSWER })]),
        }
    });
    let [_, text, _, call] = thinking_turn();
    assert_eq!(
        requests[1].body["messages"][1]["content"],
        json!(thinking_turn())
    );
    assert_eq!(
        requests[2].body["messages"][1]["content"],
        json!([text, call])
    );
}

#[test]
fn a_model_that_always_thinks_gets_its_lowest_effort_for_none() {
    let model = Mock::new(|request| match request.body.get("thinking") {
        Some(_) => Reply::error(
            400,
            "\"thinking.type.disabled\" is not supported for this model.",
        ),
        None => blocks(&[json!({ "type": "text", "text": "Hello." })]),
    });
    let desk = clerk(&[&model.model(
        "default",
        "anthropic/claude-sonnet-5-5",
        "reasoning_effort = \"none\"",
    )]);
    assert_eq!(ask(&desk, "Hi.").ok().stdout.trim(), "Hello.");
    assert_eq!(model.requests()[1].body["output_config"]["effort"], "low");
}

#[test]
fn commentary_is_not_the_answer_and_goes_back_with_its_phase() {
    let requests = round("openai_resp/gpt-5.6-sol", |request| {
        let (mut events, mut said) = (Vec::new(), vec![("commentary", "One moment.")]);
        said.extend((request.number > 0).then_some(("final_answer", ANSWER)));
        for (phase, text) in said {
            let item = json!({ "type": "message", "phase": phase, "content": [{ "type": "output_text", "text": text }] });
            events.extend([
                json!({ "type": "response.output_item.added", "item": item }),
                json!({ "type": "response.output_text.delta", "delta": text }),
                json!({ "type": "response.output_item.done", "item": item }),
            ]);
        }
        let call = json!({ "type": "function_call", "call_id": "c", "name": "x__stock", "arguments": "{\"n\":1}" });
        events.extend(
            (request.number == 0)
                .then(|| json!({ "type": "response.output_item.done", "item": call })),
        );
        events.push(json!({ "type": "response.completed", "response": { "status": "completed" } }));
        Reply::events(&events)
    });
    assert_eq!(requests.len(), 2, "the answer needs no correction");
    assert_eq!(
        requests[1].body["input"][2],
        json!({ "role": "assistant", "content": "One moment.", "phase": "commentary" })
    );
}

#[test]
fn gemini_gets_the_ids_of_its_calls_back() {
    for id in [json!("k3v9"), Value::Null] {
        let call = json!({ "functionCall": { "id": id, "name": "x__stock", "args": { "n": 1 } }, "thoughtSignature": "s" });
        let requests = round("gemini/gemini-3.5-flash", move |request| {
            let part = if request.number == 0 {
                call.clone()
            } else {
                json!({ "text": ANSWER })
            };
            Reply::events(&[
                json!({ "candidates": [{ "content": { "parts": [part] }, "finishReason": "STOP" }] }),
            ])
        });
        let turns = &requests[1].body["contents"];
        assert_eq!(turns[1]["parts"][0]["functionCall"]["id"], id);
        assert_eq!(turns[2]["parts"][0]["functionResponse"]["id"], id);
    }
}

#[test]
fn gemini_gets_a_schema_beside_tools_in_its_instructions() {
    let requests = round("gemini/gemini-2.5-pro", |request| {
        let is_enforced = request.body["generationConfig"]
            .get("responseMimeType")
            .is_some();
        let part = match (
            request.body.get("tools"),
            request.text.contains("functionResponse"),
        ) {
            (Some(_), _) if is_enforced => {
                return Reply::error(401, "function calling with a response mime type");
            }
            (_, false) => {
                json!({ "functionCall": { "name": "x__stock", "args": { "n": 1 } }, "thoughtSignature": "signed" })
            }
            // The model ignores its instructions.
            _ => json!({ "text": if is_enforced { ANSWER } else { "Yes." } }),
        };
        Reply::events(&[
            json!({ "candidates": [{ "content": { "parts": [part] }, "finishReason": "STOP" }] }),
        ])
    });
    assert!(
        requests[0].body["systemInstruction"]
            .to_string()
            .contains("boolean")
    );
    assert!(!requests[0].text.contains("includeThoughts"));
    assert_eq!(
        requests[1].body["contents"][1]["parts"][0]["thoughtSignature"],
        "signed"
    );
}

#[test]
fn ollama_sees_the_schema() {
    let requests = round("ollama/qwen3", |request| {
        let message = match request.results().is_empty() {
            true => {
                json!({ "tool_calls": [{ "function": { "name": "x__stock", "arguments": { "n": 1 } } }] })
            }
            false => json!({ "content": ANSWER }),
        };
        Reply::json(
            200,
            json!({ "message": message, "done": true, "done_reason": "stop" }),
        )
    });
    assert!(
        requests[0].line.starts_with("POST /api/chat"),
        "{}",
        requests[0].line
    );
    // An enforced schema would keep the model from calling its tools.
    assert!(requests[0].body.get("format").is_none());
    assert!(
        requests[0].body["messages"][0]
            .to_string()
            .contains("boolean")
    );
}

#[test]
fn a_server_with_other_rules_gets_requests_that_it_takes() {
    let requests = round("openai/gpt-4", |request| match &request.body {
        body if body.get("max_tokens").is_some() => Reply::error(
            400,
            "'max_tokens' is not supported. Use 'max_completion_tokens' instead.",
        ),
        body if body["max_completion_tokens"].as_u64() > Some(8192) => {
            Reply::error(400, "max tokens must be in [1, 8192], not 32000")
        }
        body if body.get("response_format").is_some() => {
            Reply::error(400, "This response_format type is unavailable")
        }
        _ if request.results().is_empty() => Reply::call("x__stock", r#"{"n":1}"#),
        // It cannot stream either.
        _ => Reply::json(
            200,
            format!(
                "{:#}",
                json!({ "choices": [{ "message": { "content": ANSWER }, "finish_reason": "stop" }] })
            ),
        ),
    });
    assert_eq!(
        requests.last().expect("a request").body["max_completion_tokens"],
        8192
    );
}

#[test]
fn the_default_limit_is_lowered_for_a_rate_limit_but_not_after_a_passing_error() {
    let model = Mock::new(
        |request| match (request.number, request.body["max_tokens"].as_u64()) {
            (0, _) => Reply::error(500, "failed to refresh upstream token"),
            (_, Some(30_000..)) => Reply::error(
                429,
                "Request too large on tokens per min (TPM): Limit 30000",
            ),
            _ => Reply::say("Hello."),
        },
    );
    ask(&clerk(&[&model.section("")]), "x").ok();
    let limits: Value = model
        .requests()
        .iter()
        .map(|request| request.body["max_tokens"].clone())
        .collect();
    assert_eq!(limits, json!([32_000, 32_000, 4096]));
}

#[test]
fn a_section_sets_the_query_headers_proxy_effort_and_further_fields() {
    let proxy = Mock::new(|_| Reply::say("Hello."));
    let section = format!(
        "[model.default]\nuses = \"openai/qwen3-max\"\nurl = \"http://127.0.0.1:9/deployments/d?api-version=1\"\n\
         proxy = \"http://{}\"\nheaders = {{ api-key = \"secret:key\", X-Team = \"support\" }}\nreasoning_effort = \"low\"\n\
         temperature = 0.2\nextra_body = {{ stream_options = {{ more = true }}, top_p = 0.9 }}\n{}",
        proxy.address,
        super::SECRET
    );
    let desk = clerk(&[&section]);
    ask(&desk, "x").env("KEY", super::CANARY).ok();
    let Request {
        line,
        headers,
        body,
        ..
    } = &proxy.requests()[0];
    assert!(
        line.starts_with("POST http://127.0.0.1:9/deployments/d/chat/completions?api-version=1 "),
        "{line}"
    );
    assert_eq!(
        (&*headers["api-key"], &*headers["x-team"]),
        (super::CANARY, "support")
    );
    let fields: Value = [
        "model",
        "reasoning_effort",
        "temperature",
        "top_p",
        "stream_options",
    ]
    .map(|name| body[name].clone())
    .into();
    assert_eq!(
        fields,
        json!(["qwen3-max", "low", 0.2, 0.9, { "include_usage": true, "more": true }])
    );
    let mut found = Vec::new();
    super::files_with(desk.folder(), super::CANARY.as_bytes(), &mut found);
    assert!(found.is_empty(), "the credential is in {found:?}");

    for (line, words) in [
        (
            "extra_body = { max_tokens = 9 }",
            "the host sets the field max_tokens",
        ),
        ("reasoning_effort = \"some\"", "is not an effort"),
        ("proxy = \"proxy:3128\"", "`proxy` is not an address"),
        ("headers = { \"a b\" = \"c\" }", "is not a valid header"),
    ] {
        let ran = Cmd::manes(&clerk(&[&proxy.section(line)]))
            .args(["run", "clerk", "x"])
            .run();
        assert!(
            ran.code != Some(0) && ran.stderr.contains(words),
            "{}",
            ran.stderr
        );
    }
}
