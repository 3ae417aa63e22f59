use super::{parsed, question, relay, thoughtful};
use crate::models::mock::{Mock, Reply, call};
use crate::users::manes;
use crate::waiting::overlap::{results, run};
use crate::waiting::{juggler, replays};
use serde_json::{Value, json};

fn look() -> Value {
    json!([{ "type": "function", "function": { "name": "look", "parameters": { "type": "object" } } }])
}

#[test]
fn a_server_with_the_same_format_gets_the_body_with_the_model_and_the_limit_of_the_host() {
    let model = Mock::new(|request| match request.number {
        0 => Reply::error(429, "slow down"),
        _ => Reply::chat(
            &[
                json!({ "reasoning_content": "Hm." }),
                call(0, "look", "{}"),
                json!({ "mood": "new" }),
            ],
            "stop",
        ),
    });
    let desk = juggler(&[&model.section("max_tokens = 100\ntemperature = 0.5")]);
    let mut body = question(
        "chat",
        json!({ "model": "large", "max_completion_tokens": 900, "logit_bias": { "7": 1 }, "tools": look() }),
    );
    let answer = parsed(&relay(&desk, "chat", &body));
    let fields = body.as_object_mut().unwrap();
    fields.remove("max_completion_tokens");
    let imposed = json!({ "model": "m", "max_tokens": 100, "temperature": 0.5, "stream": true, "stream_options": { "include_usage": true } });
    fields.extend(imposed.as_object().cloned().unwrap());
    assert_eq!(model.requests()[1].body, body);
    let message = &answer["choices"][0]["message"];
    assert_eq!(
        json!([
            message["reasoning_content"],
            message["mood"],
            message["tool_calls"][0]["function"]["name"],
            answer["choices"][0]["finish_reason"],
            answer["usage"]["total_tokens"]
        ]),
        json!(["Hm.", "new", "look", "tool_calls", 15])
    );
}

#[test]
fn calls_without_ids_get_another_id_in_each_step() {
    let model = Mock::new(|_| {
        let call = json!({ "index": 0, "function": { "name": "look", "arguments": "{}" } });
        Reply::chat(&[json!({ "tool_calls": [call] })], "tool_calls")
    });
    let desk = juggler(&[&model.section("")]);
    let mut body = question("chat", json!({ "tools": look() }));
    for id in ["c00010000", "c00020000"] {
        let message = parsed(&relay(&desk, "chat", &body))["choices"][0]["message"].take();
        assert_eq!(message["tool_calls"][0]["id"], id);
        let result = json!({ "role": "tool", "tool_call_id": id, "content": "found" });
        body["messages"]
            .as_array_mut()
            .unwrap()
            .extend([message, result]);
    }
}

#[test]
fn an_answer_keeps_its_signed_reasoning_and_all_digits() {
    let model = Mock::new(|_| thoughtful());
    let desk = juggler(&[&model.model("default", "anthropic/m", "")]);
    for stream in [false, true] {
        let answer = relay(
            &desk,
            "messages",
            &question("messages", json!({ "stream": stream })),
        );
        for part in [
            "\"msg_1\"",
            "\"Hm.\"",
            "\"sealed\"",
            ":12345678901234567890123}",
            "\"stop_reason\":\"tool_use\"",
        ] {
            assert!(answer.contains(part), "{part} is not in {answer}");
        }
    }
}

#[test]
fn a_fallback_with_another_format_gets_a_translation_with_its_own_reasoning() {
    let (down, other) = (
        Mock::new(|_| Reply::error(401, "no")),
        Mock::new(|_| thoughtful()),
    );
    let shop = Mock::obliging(&["pay"]);
    let desk = juggler(&[
        &shop.server("shop"),
        &down.section("fallback = [\"other\"]"),
        &other.model("other", "anthropic/m", ""),
    ]);
    let choice = json!({ "type": "function", "function": { "name": "look" } });
    let settings = json!({ "tools": look(), "tool_choice": choice, "parallel_tool_calls": false, "stop": "END", "top_p": 0.9, "user": "ada", "n": 1 });
    let first = question("chat", settings);
    let mut second = first.clone();
    second["messages"].as_array_mut().unwrap().extend([
        json!({ "role": "assistant", "tool_calls": [{ "id": "t1", "function": { "name": "look", "arguments": "{\"n\": 12345678901234567890123}" } }] }),
        json!({ "role": "tool", "tool_call_id": "t1", "content": "found" }),
        json!({ "role": "user", "content": [{ "type": "image_url", "image_url": { "url": "data:image/png;base64,AA==" } }] }),
    ]);
    let ran = run(
        &desk,
        &json!([
            ["relay", "chat", first],
            ["all"],
            // The next attempt has the first answer only from the records.
            ["blocking-tool", "shop/pay"],
            ["retry-once"],
            ["relay", "chat", second],
            ["all"]
        ]),
    )
    .json();
    let answers = Vec::from_iter(
        results(&desk, &ran)
            .iter()
            .step_by(2)
            .map(|body| parsed(body)),
    );
    assert_eq!(
        answers[0]["choices"][0]["message"]["content"],
        "One moment."
    );
    assert_ne!(answers[0]["id"], answers[1]["id"]);
    let sent = &other.requests()[1].body;
    let block = |message: usize| &sent["messages"][message]["content"][0];
    assert_eq!(
        json!([
            sent["tool_choice"],
            sent["stop_sequences"],
            sent["top_p"],
            block(1)["signature"],
            block(2)["content"],
            block(3)["source"]["data"]
        ]),
        json!([{ "type": "tool", "name": "look", "disable_parallel_tool_use": true }, ["END"], 0.9, "sealed", "found", "AA=="])
    );
    let view = replays(&desk, ran["flow"].as_str().unwrap()).to_string();
    assert!(
        view.contains(r#""left_out":["user"]"#)
            && view.contains(r#""said":{"text":"One moment.","tools":["look"]}"#),
        "{view}"
    );
}

#[test]
fn what_cannot_be_expressed_is_refused_by_its_name() {
    let model = Mock::new(|_| thoughtful());
    let desk = juggler(&[&model.model("default", "anthropic/m", "")]);
    let sound = json!({ "messages": [{ "role": "user", "content": [{ "type": "input_audio" }] }] });
    for (format, body, name) in [
        (
            "chat",
            question("chat", json!({ "seed": 1, "logprobs": true })),
            "logprobs, seed",
        ),
        ("chat", question("chat", json!({ "n": 2 })), "`n`"),
        ("chat", sound, "input_audio"),
        (
            "responses",
            question(
                "responses",
                json!({ "tools": [{ "type": "custom", "name": "a" }] }),
            ),
            "custom",
        ),
        (
            "responses",
            question(
                "responses",
                json!({ "tool_choice": { "type": "allowed_tools" } }),
            ),
            "tool_choice",
        ),
        (
            "messages",
            question("messages", json!({ "max_tokens": "9" })),
            "max_tokens",
        ),
        ("messages", json!([]), "not a JSON object"),
    ] {
        let error = relay(&desk, format, &body);
        assert!(error.contains("Invalid") && error.contains(name), "{error}");
    }
    assert!(model.requests().is_empty());
}

#[test]
fn an_untranslatable_tool_or_setting_is_no_refusal_of_the_messages() {
    let model = Mock::new(|_| thoughtful());
    let desk = juggler(&[&model.model("default", "anthropic/m", "")]);
    let tools = json!({ "tools": [{ "type": "custom", "name": "a" }] });
    let sound = json!({ "messages": [{ "role": "user", "content": [{ "type": "input_audio" }] }] });
    for (format, body, is_refusal) in [
        ("responses", question("responses", tools), false),
        ("chat", question("chat", json!({ "seed": 1 })), false),
        ("chat", sound, true),
    ] {
        let ran = run(&desk, &json!([["relay", format, body], ["all"]])).json();
        let view = replays(&desk, ran["flow"].as_str().unwrap()).to_string();
        assert!(view.contains("cannot express"), "{view}");
        assert_eq!(view.contains("content_refused"), is_refusal, "{view}");
    }
}

#[test]
fn a_tool_of_the_provider_needs_the_grant_that_suggest_names() {
    let model = Mock::new(|_| thoughtful());
    let desk = juggler(&[&model.model("default", "anthropic/m", "")]);
    let manifest = std::fs::read_to_string(desk.manifest()).unwrap();
    let body = question(
        "messages",
        json!({ "max_tokens": 50, "tools": [{ "type": "web_search_20250305", "name": "web_search" }] }),
    );
    let with = |rules: &str| {
        desk.write_manifest(&manifest.replace("[\"default\"]", rules));
        relay(&desk, "messages", &body)
    };
    assert!(with(r#"["default if max-tokens <= 49", "default/*"]"#).contains("Denied"));
    assert!(with(r#"["*"]"#).contains("Denied"));
    assert!(model.requests().is_empty());
    assert_eq!(
        manes(&desk, "grants suggest").json()["denied"],
        json!({ "juggler": ["models = [\"default/web_search\"]"] })
    );
    let advice = manes(&desk, "grants suggest").ok().stdout;
    let pasted = r#"["*", "default/web_search"]"#;
    assert!(advice.contains(&format!("# models = {pasted}")), "{advice}");
    assert!(with(pasted).contains("One moment."));
    assert!(
        with(r#"["default if max-tokens <= 50", "default/web_search"]"#).contains("One moment.")
    );
    let least = manes(&desk, "grants suggest").ok().stdout;
    assert!(!least.contains("timeout_s"), "{least}");
    desk.write_manifest(&least);
    assert!(relay(&desk, "messages", &body).contains("One moment."));
}

#[test]
fn a_conversation_is_stored_once_and_ends_with_its_budget() {
    let words = |turn: usize| format!("answer{turn}-").repeat(300);
    let model = Mock::new(move |request| Reply::say(&words(request.number)));
    let desk = juggler(&[
        "budget = [\"4 calls of default per flow\"]",
        &model.section(""),
    ]);
    let mut body =
        json!({ "messages": [{ "role": "system", "content": words(9) }], "tools": look() });
    let mut steps = Vec::new();
    for turn in 0..5 {
        steps.extend([json!(["relay", "chat", body]), json!(["all"])]);
        body["messages"]
            .as_array_mut()
            .unwrap()
            .push(json!({ "role": "assistant", "content": words(turn) }));
    }
    let ran = run(&desk, &json!(steps)).json();
    assert!(results(&desk, &ran)[4].contains("Budget"));
    let stored = std::fs::read(desk.ledger().join("segments/00000000.seg")).unwrap();
    let in_events = format!("{}{}", json!(steps), ran["results"]);
    for word in ["answer9-", "answer0-", "answer3-"] {
        let in_calls = String::from_utf8_lossy(&stored).matches(word).count()
            - in_events.matches(word).count();
        assert!((300..330).contains(&in_calls), "{word} {in_calls}");
    }
    assert!(
        replays(&desk, ran["flow"].as_str().unwrap())
            .to_string()
            .contains("bytes as before")
    );
}

#[test]
fn refusals_and_the_older_form_of_calls_stay_as_the_provider_has_sent_them() {
    let called = json!({ "name": "look", "arguments": "{}" });
    for (field, value, reason) in [
        ("refusal", json!("No."), "stop"),
        ("function_call", called, "function_call"),
    ] {
        let reply = Reply::chat(&[json!({ field: value })], reason);
        let model = Mock::new(move |_| reply.clone());
        let body = question("chat", json!({ "functions": [{ "name": "look" }] }));
        let answer = parsed(&relay(&juggler(&[&model.section("")]), "chat", &body));
        let message = json!({ "role": "assistant", "content": null, field: value });
        assert_eq!(
            answer["choices"][0],
            json!({ "index": 0, "message": message, "finish_reason": reason })
        );
    }
}

#[test]
fn budgets_count_reasoning_summaries_and_the_long_cache() {
    let usage = json!({
        "input_tokens": 1, "output_tokens": 20, "cache_creation_input_tokens": 200, "cache_creation": { "ephemeral_1h_input_tokens": 200 },
        "iterations": [{ "type": "compaction", "input_tokens": 3000 }, { "type": "message", "input_tokens": 1 }],
    });
    let model = Mock::new(move |_| {
        Reply::events(&[
            json!({ "type": "message_delta", "delta": { "stop_reason": "end_turn" }, "usage": usage }),
        ])
    });
    let section = model.model(
        "default",
        "anthropic/m",
        "temperature = 0.5\nprice = { input = 1, output = 1 }",
    );
    let desk = juggler(&["budget = [\"8000 tokens per flow\"]", &section]);
    let body = |tokens| {
        question(
            "messages",
            json!({ "max_tokens": 16_000, "thinking": { "type": "enabled", "budget_tokens": tokens } }),
        )
    };
    assert!(relay(&desk, "messages", &body(10_000)).contains("Budget"));
    let ran = run(&desk, &json!([["relay", "messages", body(2000)], ["all"]])).json();
    assert_eq!(replays(&desk, ran["flow"].as_str().unwrap())["cost"], 3421);
    assert!(model.requests()[0].body.get("temperature").is_none());
}

#[test]
fn a_provider_stores_a_response_only_if_the_program_asks_for_that() {
    let model = Mock::new(|_| Reply::error(400, "enough"));
    let desk = juggler(&[&model.model("default", "openai_resp/gpt-5", "")]);
    for (settings, is_stored) in [(json!({}), false), (json!({ "store": true }), true)] {
        relay(&desk, "responses", &question("responses", settings));
        let requests = model.requests();
        let sent = &requests.last().unwrap().body;
        assert_eq!(sent["store"], is_stored);
        assert_eq!(
            sent["include"][0] == "reasoning.encrypted_content",
            !is_stored
        );
    }
}
