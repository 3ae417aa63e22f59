//! Answers of sloppy models: exactly the calls that they ask for are made, and an incomplete answer is never used.

use super::mock::{Mock, Reply, ask, call, clerk};
use crate::cli::cmd::Cmd;
use crate::cli::desk::Desk;
use serde_json::{Value, json};

#[test]
fn exactly_the_calls_of_the_model_are_made() {
    let model = Mock::new(|request| {
        let tools = request.body["tools"].as_array().expect("tools");
        let named = |wanted: &str| {
            let tool = tools
                .iter()
                .find(|tool| tool["function"]["description"] == wanted);
            tool.and_then(|tool| tool["function"]["name"].as_str())
                .expect("a tool")
        };
        if !request.results().is_empty() {
            return Reply::say("Done.");
        }
        let thought = json!({ "reasoning_content": "I need three calls." });
        let calls = [
            call(1, named("查询"), ""),
            call(2, named("a.b"), r#"{"n":18446744073709551615}"#),
            call(3, named("a_b"), "{}"),
        ];
        Reply::chat(&[&[thought][..], &calls].concat(), "tool_calls")
    });
    let tools = Mock::obliging(&["查询", "销毁", "a.b", "a_b"]);
    ask(
        &clerk(&["tools = [\"x/*\"]", &model.section(""), &tools.server("x")]),
        "Go",
    )
    .ok();
    assert_eq!(
        tools.calls(),
        ["查询 {}", r#"a.b {"n":18446744073709551615}"#, "a_b {}"]
    );
    let messages = &model.requests()[1].body["messages"];
    assert_eq!(messages[2]["reasoning_content"], "I need three calls.");
    let ids: Vec<&Value> = (0..3)
        .map(|place| &messages[2]["tool_calls"][place]["id"])
        .collect();
    assert!(
        ids[0] != ids[1] && ids[1] != ids[2] && *ids[2] == messages[5]["tool_call_id"],
        "{messages}"
    );
}

#[test]
fn a_number_keeps_its_digits_or_is_refused() {
    const LARGE: &str = "25000000000000000001";
    let model = Mock::new(|request| match request.text.contains("Pay") {
        true => Reply::call("x__pay", format!(r#"{{"n":{LARGE}}}"#)),
        false => Reply::say(&format!(r#"{{"n":{LARGE}}}"#)),
    });
    let tools = Mock::obliging(&["pay"]);
    let workflow = "[workflow.pay]\nsteps = [{ do = \"x/pay\", with = [\"event.n\"] }]";
    let role = "tools = [\"x/*\"]\nanswer = { n = \"number\" }";
    let desk = clerk(&[role, workflow, &model.section(""), &tools.server("x")]);
    let event = format!(r#"{{"n":{LARGE}}}"#);
    assert_eq!(ask(&desk, &event).ok().stdout.trim(), event);
    assert!(model.requests()[0].text.contains(LARGE));
    ask(&desk, "Pay").refuses(3, &[LARGE, "would lose digits"]);
    Cmd::manes(&desk)
        .args(["run", "pay", &event])
        .refuses(3, &[LARGE, "would lose digits"]);
    assert_eq!(tools.calls(), [""; 0]);
}

#[test]
fn an_incomplete_answer_is_an_error_that_names_its_cause() {
    let half = || json!({ "content": "Dear customer, we will" });
    let gemini = |reason: Value| {
        let content = json!({ "parts": [{ "text": "Dear customer" }] });
        Reply::events(&[json!({ "candidates": [{ "content": content, "finishReason": reason }] })])
    };
    let claude = |reason| {
        Reply::events(&[json!({ "type": "message_delta", "delta": { "stop_reason": reason } })])
    };
    let response =
        json!({ "status": "incomplete", "incomplete_details": { "reason": "max_output_tokens" } });
    let cases = [
        (
            "openai",
            Reply::chat(&[half()], "tool_calls"),
            "it has none",
            1,
        ),
        (
            "github_copilot",
            Reply::events(&[
                json!({ "choices": [{ "delta": half() }] }).to_string(),
                "[DONE]".to_owned(),
            ]),
            "without a reason",
            1,
        ),
        ("openai", Reply::chat(&[half()], "length"), "max_tokens", 1),
        (
            "openai",
            Reply::chat(&[call(0, "x__send", "{}")], "length"),
            "max_tokens",
            1,
        ),
        (
            "openai",
            Reply::chat(&[json!({ "refusal": "Not this." })], "stop"),
            "Not this.",
            1,
        ),
        (
            "openai",
            Reply::chat(&[half()], "content_filter"),
            "filtered",
            1,
        ),
        ("openai", Reply::chat(&[half()], "abort"), "\"abort\"", 1),
        ("openai", Reply::chat(&[half()], ""), "without a reason", 1),
        ("openai", Reply::say("<think>Hm.</think> "), "is empty", 2),
        (
            "openai_resp",
            Reply::events(&[json!({ "type": "response.incomplete", "response": response })]),
            "max_tokens",
            1,
        ),
        ("anthropic", claude("refusal"), "refused", 1),
        ("anthropic", claude("pause_turn"), "pause_turn", 1),
        (
            "gemini",
            gemini(json!("MALFORMED_FUNCTION_CALL")),
            "MALFORMED_FUNCTION_CALL",
            4,
        ),
        (
            "gemini",
            Reply::events(&[json!({ "promptFeedback": { "blockReason": "OTHER" } })]),
            "filtered",
            1,
        ),
        (
            "ollama",
            Reply::json(
                200,
                json!({ "message": half(), "done": true, "done_reason": "length" }),
            ),
            "max_tokens",
            1,
        ),
    ];
    let tools = Mock::obliging(&["send"]);
    let mut manifest = tools.server("x");
    let mut models = Vec::new();
    for (number, (provider, reply, ..)) in cases.iter().cloned().enumerate() {
        let model = Mock::new(move |_| reply.clone());
        manifest += &model.model(&format!("m{number}"), &format!("{provider}/m"), "");
        manifest += &format!(
            "[role.r{number}]\nprompt = \"Write.\"\nmodel = \"m{number}\"\ntools = [\"x/*\"]\n"
        );
        models.push(model);
    }
    let desk = Desk::new(&(manifest + "[model.default]\nuses = \"script\""));
    let up = desk.up();
    for (number, (_, _, words, requests)) in cases.into_iter().enumerate() {
        Cmd::manes(&desk)
            .args(["run", &format!("r{number}"), "x"])
            .refuses(3, &[words]);
        assert_eq!(models[number].requests().len(), requests, "{words}");
    }
    assert_eq!(tools.calls(), [""; 0]);
    up.terminate();
}

#[test]
fn a_structured_answer_has_any_root_and_its_fields_in_the_declared_order() {
    let model = Mock::new(|_| {
        Reply::say("<think>Which?</think>Here: {\"answer\":[{\"why\":\"x\",\"ok\":true}]}")
    });
    let desk = clerk(&[
        "answer = [{ why = \"text\", ok = \"bool\" }]",
        &model.section(""),
    ]);
    assert_eq!(
        ask(&desk, "{}").ok().stdout.trim(),
        r#"[{"why":"x","ok":true}]"#
    );
    let request = &model.requests()[0];
    let schema = &request.body["response_format"]["json_schema"]["schema"];
    let fields = schema["properties"]["answer"]["items"]["properties"]
        .as_object()
        .expect("fields");
    assert_eq!(fields.keys().collect::<Vec<_>>(), ["why", "ok"]);
    assert_eq!(request.body["messages"][1]["content"], "(empty)");
}

#[test]
fn the_advice_for_a_limit_names_the_section_of_a_role() {
    let (model, tools) = (
        Mock::new(|_| Reply::call("x__status", "{}")),
        Mock::obliging(&["status"]),
    );
    let desk = clerk(&["tools = [\"x/*\"]", &model.section(""), &tools.server("x")]);
    let ran = ask(&desk, "Wait").refuses(3, &["raise it in [role.clerk]"]);
    assert!(!ran.stderr.contains("[agent."), "{}", ran.stderr);
}
