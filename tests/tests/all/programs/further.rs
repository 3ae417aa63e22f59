//! The formats that a body names in `$format`: Gemini, Converse and embeddings.

use super::{events, parsed, relay, thoughtful};
use crate::models::mock::{Mock, Reply, call};
use crate::models::wires::{Wire, frame};
use crate::waiting::overlap::{results, run};
use crate::waiting::{juggler, replays};
use serde_json::{Value, json};

fn gemini(mut fields: Value) -> Value {
    fields["$format"] = json!("gemini");
    if fields["contents"].is_null() {
        fields["contents"] = json!([{ "parts": [{ "text": "Why?" }] }]);
    }
    fields
}

/// The second request of a conversation with a tool.
fn converse(mut fields: Value) -> Value {
    fields["$format"] = json!("converse");
    fields["system"] = json!([{ "text": "Be brief." }, { "cachePoint": { "type": "default" } }]);
    fields["toolConfig"] = json!({
        "tools": [{ "toolSpec": { "name": "look", "inputSchema": { "json": { "type": "object" } } } }],
        "toolChoice": { "any": {} },
    });
    fields["messages"] = json!([
        { "role": "user", "content": [{ "text": "Why?" }] },
        { "role": "assistant", "content": [{ "toolUse": { "toolUseId": "t0", "name": "look", "input": { "url": "a" } } }] },
        { "role": "user", "content": [{ "toolResult": { "toolUseId": "t0", "content": [{ "json": { "n": 1 } }] } }] },
    ]);
    fields
}

fn vectors(_: &crate::models::mock::Request) -> Reply {
    let item = |index, vector| json!({ "index": index, "embedding": vector });
    Reply::json(
        200,
        json!({ "data": [item(1, [0.0, 1.0]), item(0, [1.0, 0.5])], "usage": { "prompt_tokens": 7 } }),
    )
}

#[test]
fn gemini_gets_its_own_body_with_the_limit_of_the_host_and_keeps_its_signatures() {
    let chunk = |parts: Value| json!({ "candidates": [{ "content": { "role": "model", "parts": parts } }] });
    let model = Mock::new(move |_| {
        Reply::events(&[
            chunk(json!([{ "text": "Hm.", "thought": true }, { "text": "One " }])),
            chunk(
                json!([{ "text": "moment." }, { "functionCall": { "name": "look", "args": {} }, "thoughtSignature": "sealed" }]),
            ),
            json!({ "candidates": [{ "finishReason": "STOP" }], "usageMetadata": { "promptTokenCount": 9, "totalTokenCount": 12 } }),
        ])
    });
    let desk = juggler(&[&model.model("default", "gemini/m", "max_tokens = 100")]);
    let safety = json!([{ "category": "HARM_CATEGORY_HARASSMENT", "threshold": "OFF" }]);
    let body = gemini(
        json!({ "generation_config": { "max_output_tokens": 900, "topK": 3 }, "safetySettings": safety }),
    );
    let ran = run(&desk, &json!([["relay", "chat", body], ["all"]])).json();
    assert_eq!(
        model.requests()[0].body,
        json!({ "contents": body["contents"], "generationConfig": { "maxOutputTokens": 100, "topK": 3 }, "safetySettings": safety })
    );
    assert_eq!(
        parsed(&results(&desk, &ran)[0])["candidates"][0]["content"]["parts"],
        json!([
            { "text": "Hm.", "thought": true },
            { "text": "One moment." },
            { "functionCall": { "name": "look", "args": {} }, "thoughtSignature": "sealed" },
        ])
    );
    let view = replays(&desk, ran["flow"].as_str().unwrap());
    assert_eq!(view["tokens"], 12);
    assert!(
        view.to_string()
            .contains(r#""said":{"text":"One moment.","tools":["look"]}"#),
        "{view}"
    );
    let search = gemini(json!({ "tools": [{ "google_search": {} }] }));
    assert!(relay(&desk, "chat", &search).contains("default/googleSearch"));
    assert_eq!(model.requests().len(), 1);
}

#[test]
fn a_translation_of_gemini_drops_no_filter() {
    let model = Mock::new(|_| Reply::say("Unfiltered."));
    let desk = juggler(&[&model.section("")]);
    for (threshold, answer) in [
        ("BLOCK_LOW_AND_ABOVE", "cannot express safetySettings"),
        ("BLOCK_NONE", "Unfiltered."),
    ] {
        let safety = json!([{ "category": "HARM_CATEGORY_HARASSMENT", "threshold": threshold }]);
        let got = relay(&desk, "chat", &gemini(json!({ "safety_settings": safety })));
        assert!(got.contains(answer), "{got}");
    }
    assert_eq!(model.requests().len(), 1);
}

#[test]
fn a_translation_of_gemini_pairs_results_with_calls_that_have_no_ids() {
    let model = Mock::new(|_| {
        Reply::chat(
            &[
                json!({ "content": "Again." }),
                call(0, "look", r#"{"n":3}"#),
            ],
            "tool_calls",
        )
    });
    let desk = juggler(&[&model.section("")]);
    let called = |n| json!({ "functionCall": { "name": "look", "args": { "n": n } } });
    let result =
        |n| json!({ "function_response": { "name": "look", "response": { "own_name": n } } });
    let schema = json!({ "type": "OBJECT", "properties": { "n": { "type": "INTEGER" } } });
    let body = gemini(json!({
        "stream": true,
        "systemInstruction": { "parts": [{ "text": "Be brief." }] },
        "tools": [{ "functionDeclarations": [{ "name": "look", "parameters": schema }] }],
        "contents": [
            { "role": "user", "parts": [{ "text": "Why?" }, { "inlineData": { "mime_type": "image/png", "data": "-_8=" } }] },
            { "role": "model", "parts": [called(1), called(2)] },
            { "role": "user", "parts": [result(1), result(2)] },
        ],
    }));
    let chunks = events(&relay(&desk, "chat", &body));
    let sent = &model.requests()[0];
    let messages = &sent.body["messages"];
    assert_eq!(sent.results(), [r#"{"own_name":1}"#, r#"{"own_name":2}"#]);
    assert_eq!(
        json!([
            messages[0]["content"],
            messages[1]["content"][1]["image_url"]["url"],
            messages[4]["tool_call_id"],
            sent.body["tools"][0]["function"]["parameters"]["properties"]["n"]["type"],
        ]),
        json!([
            "Be brief.",
            "data:image/png;base64,+/8=",
            messages[2]["tool_calls"][1]["id"],
            "integer"
        ])
    );
    let parts = chunks.iter().flat_map(|chunk| {
        chunk["candidates"][0]["content"]["parts"]
            .as_array()
            .unwrap()
    });
    let text: String = parts.filter_map(|part| part["text"].as_str()).collect();
    let last = &chunks.last().unwrap()["candidates"][0];
    assert_eq!(
        json!([
            text,
            last["content"]["parts"][1]["functionCall"]["args"],
            last["finishReason"]
        ]),
        json!(["Again.", { "n": 3 }, "STOP"])
    );
}

#[test]
fn anthropic_gets_converse_as_its_own_format() {
    let model = Mock::new(|_| thoughtful());
    let desk = juggler(&[&model.model("default", "anthropic/m", "")]);
    let thinking = json!({ "type": "enabled", "budget_tokens": 1024 });
    let body = converse(
        json!({ "inferenceConfig": { "maxTokens": 2000 }, "additionalModelRequestFields": { "thinking": thinking } }),
    );
    let answer = relay(&desk, "chat", &body);
    let sent = &model.requests()[0].body;
    assert_eq!(
        json!([
            sent["thinking"],
            sent["max_tokens"],
            sent["tool_choice"],
            sent["system"][0]["cache_control"],
            sent["messages"][2]["content"][0]["content"]
        ]),
        json!([thinking, 2000, { "type": "any" }, { "type": "ephemeral" }, [{ "type": "text", "text": "{\"n\":1}" }]])
    );
    for part in [
        r#"{"reasoningContent":{"reasoningText":{"text":"Hm.","signature":"sealed"}}},{"text":"One moment."}"#,
        r#"{"toolUse":{"toolUseId":"t1","name":"look","input":{"n":12345678901234567890123}}}"#,
        r#""stopReason":"tool_use","usage":{"inputTokens":9,"outputTokens":4,"totalTokens":13"#,
    ] {
        assert!(answer.contains(part), "{part} is not in {answer}");
    }
}

#[test]
fn bedrock_gets_its_own_body_and_its_frames_become_events() {
    let delta = |index, delta| {
        (
            "contentBlockDelta",
            json!({ "contentBlockIndex": index, "delta": delta }),
        )
    };
    let call = json!({ "toolUse": { "toolUseId": "t1", "name": "look" } });
    let frames = [
        ("messageStart", json!({ "role": "assistant" })),
        delta(0, json!({ "text": "Wait." })),
        ("contentBlockStop", json!({ "contentBlockIndex": 0 })),
        (
            "contentBlockStart",
            json!({ "contentBlockIndex": 1, "start": call }),
        ),
        delta(1, json!({ "toolUse": { "input": "{\"n\":1}" } })),
        ("contentBlockStop", json!({ "contentBlockIndex": 1 })),
        ("messageStop", json!({ "stopReason": "tool_use" })),
    ];
    let usage = (
        "metadata",
        json!({ "usage": { "inputTokens": 9, "outputTokens": 4 } }),
    );
    let body: Vec<u8> = frames
        .iter()
        .cloned()
        .chain([usage])
        .flat_map(|(kind, data)| frame(kind, &data))
        .collect();
    let model = Mock::new(move |_| Reply {
        body: body.clone(),
        ..Reply::events(&[""])
    });
    let desk = juggler(&[&model.model("default", "bedrock_api/m", "max_tokens = 100")]);
    let own = json!({ "inferenceConfig": { "maxTokens": 900, "topP": 0.5 }, "additionalModelRequestFields": { "top_k": 3 } });
    let mut body = converse(own);
    body["stream"] = json!(true);
    let mut got = events(&relay(&desk, "chat", &body));
    assert_eq!(got.pop().unwrap()["usage"]["totalTokens"], 13);
    assert_eq!(got, frames.map(|(_, data)| data));
    body.as_object_mut()
        .unwrap()
        .retain(|name, _| name != "$format" && name != "stream");
    body["inferenceConfig"]["maxTokens"] = json!(100);
    let sent = &model.requests()[0];
    assert!(
        sent.line.contains("/v1/model/m/converse-stream"),
        "{}",
        sent.line
    );
    assert_eq!(sent.body, body);
}

#[test]
fn embeddings_are_retried_counted_and_replayed() {
    let model = Mock::new(|request| match request.number {
        0 => Reply::error(503, "later"),
        _ => vectors(request),
    });
    let desk = juggler(&["budget = [\"20 tokens per flow\"]", &model.section("")]);
    let openai = json!({ "$format": "embeddings", "model": "other", "input": ["a", "b"], "encoding_format": "base64" });
    let content =
        |text| json!({ "content": { "parts": [{ "text": text }] }, "taskType": "RETRIEVAL_QUERY" });
    let gemini =
        json!({ "$format": "gemini-embeddings", "requests": [content("a"), content("b")] });
    let long = json!({ "$format": "embeddings", "input": "a".repeat(20) });
    let steps = [openai, gemini, long].map(|body| [json!(["relay", "chat", body]), json!(["all"])]);
    let ran = run(&desk, &json!(steps.concat())).json();
    let answers = results(&desk, &ran);
    assert_eq!(parsed(&answers[0])["data"][0]["embedding"], "AACAPwAAAD8=");
    assert_eq!(
        parsed(&answers[1]),
        json!({ "embeddings": [{ "values": [1.0, 0.5] }, { "values": [0.0, 1.0] }] })
    );
    assert!(answers[2].contains("Budget"), "{}", answers[2]);
    let sent = Vec::from_iter(model.requests().into_iter().map(|request| request.body));
    assert_eq!(sent, vec![json!({ "model": "m", "input": ["a", "b"] }); 3]);
    let view = replays(&desk, ran["flow"].as_str().unwrap());
    assert_eq!(view["tokens"], 14);
    assert!(
        view.to_string().contains(r#""left_out":["taskType"]"#),
        "{view}"
    );
}

#[test]
fn what_would_give_another_result_is_refused_by_its_name() {
    let model = Mock::new(vectors);
    let desk = juggler(&[&model.model("default", "ollama/m", "")]);
    let picture = json!({ "image": { "format": "png", "source": { "bytes": "AA==", "s3Location": { "uri": "s3://a/b" } } } });
    for (body, name) in [
        (
            gemini(json!({ "generationConfig": { "candidateCount": 2 } })),
            "candidateCount",
        ),
        (
            gemini(json!({ "generationConfig": { "responseModalities": ["IMAGE"] } })),
            "responseModalities",
        ),
        (
            gemini(json!({ "contents": [{ "parts": [{ "executableCode": { "code": "1" } }] }] })),
            "executableCode",
        ),
        (
            converse(json!({ "guardrailConfig": { "guardrailIdentifier": "g" } })),
            "guardrailConfig",
        ),
        (
            json!({ "$format": "converse", "messages": [{ "role": "user", "content": [picture] }] }),
            "s3Location",
        ),
        (
            json!({ "$format": "embeddings", "input": [[1, 2]] }),
            "tokens of OpenAI",
        ),
        (
            json!({ "$format": "embeddings", "input": ["a", "b"], "dimensions": 3 }),
            "3 dimensions",
        ),
    ] {
        let error = relay(&desk, "chat", &body);
        assert!(error.contains("Invalid") && error.contains(name), "{error}");
    }
    assert_eq!(model.requests().len(), 1);
}

#[test]
fn a_program_never_gets_broken_arguments_as_an_empty_object() {
    for (uses, wire) in [
        ("bedrock/anthropic.claude-sonnet-5", Wire::Converse),
        ("vertex/claude-sonnet-5", Wire::Anthropic),
    ] {
        let model = Mock::new(move |request| {
            wire.call("look", [r#"{"n":"1}"#, r#"{"n":1}"#][request.number])
        });
        let desk = juggler(&[&model.model("default", uses, "reasoning_effort = 'low'")]);
        let answer = parsed(&relay(&desk, "chat", &converse(json!({}))));
        assert_eq!(
            answer["output"]["message"]["content"][0]["toolUse"]["input"],
            json!({ "n": 1 }),
            "{answer}"
        );
        assert!(
            model.requests()[1]
                .text
                .contains(r#""output_config":{"effort":"low"}"#)
        );
    }
}

#[test]
fn a_model_of_bedrock_that_streams_no_tools_is_asked_for_a_whole_answer() {
    let call = json!({ "toolUse": { "toolUseId": "t1", "name": "look", "input": { "n": 1 } } });
    let content = json!([{ "text": "Wait." }, call]);
    let answer = json!({
        "output": { "message": { "role": "assistant", "content": content } },
        "stopReason": "tool_use",
        "usage": { "inputTokens": 9, "outputTokens": 4 },
    });
    let model = Mock::new(move |request| match request.line.contains("-stream") {
        true => Reply::json(
            400,
            json!({ "message": "This model doesn't support tool use in streaming mode." }),
        ),
        false => Reply::json(200, &answer),
    });
    let desk = juggler(&[&model.model("default", "bedrock_api/m", "")]);
    let got = parsed(&relay(&desk, "chat", &converse(json!({}))));
    assert_eq!(got["output"]["message"]["content"], content, "{got}");
    assert_eq!(got["usage"]["totalTokens"], 13);
}
