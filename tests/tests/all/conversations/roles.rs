//! What a model gets of a conversation: earlier calls, attachments, and as much as fits.

use crate::cli::desk::Desk;
use crate::front_door::start;
use crate::models::mock::{Mock, Reply, Request, ask, call, clerk, mcp};
use crate::users::manes;
use crate::waiting::overlap::{results, run};
use crate::waiting::{juggler, replays};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use manes_engine::content::pictures::Picture;
use manes_tests::door::DoorClient;
use serde_json::{Value, json};

const FULL: &str = "This model's maximum context length is 8192 tokens.";

fn last(model: &Mock) -> Request {
    model.requests().pop().unwrap()
}

/// A server whose tool `find` returns this text.
fn shop(text: String) -> Mock {
    Mock::tools(&["find"], move |_| {
        json!({ "content": [{ "type": "text", "text": text }] }).to_string()
    })
}

fn say(desk: &Desk, text: &str) {
    ask(desk, text).args(["--thread", "t"]).ok();
}

/// Sends a message with files, each as its type and its Base64. Returns the status.
fn send(app: &DoorClient, thread: &str, files: &[(&str, &str)]) -> u16 {
    let mut content = vec![json!({ "type": "text", "text": "Look." })];
    content.extend(files.iter().map(|(kind, data)| json!({ "type": "file", "file": { "file_data": format!("data:{kind};base64,{data}") } })));
    let body = json!({ "model": "clerk", "metadata": { "thread": thread }, "messages": [{ "role": "user", "content": content }] });
    app.post("/v1/chat/completions", &body).status
}

#[test]
fn a_thread_keeps_calls_without_their_reasoning_and_outlives_their_tool() {
    let model = Mock::new(|request| {
        let turn = &request.body["messages"][2];
        match request.number {
            0 => Reply::chat(
                &[
                    json!({ "reasoning_content": "Hm." }),
                    call(0, "shop__find", "{}"),
                ],
                "tool_calls",
            ),
            _ if turn["tool_calls"].is_array() && turn["reasoning_content"].is_null() => {
                Reply::error(
                    400,
                    "reasoning_content is missing in assistant tool call message",
                )
            }
            _ => Reply::say("ok"),
        }
    });
    let shop = shop("OF-7781".to_owned());
    let desk = clerk(&[
        "tools = ['shop/find']",
        &model.section(""),
        &shop.server("shop"),
    ]);
    say(&desk, "Find a train.");
    say(&desk, "Book it.");
    let sent = last(&model).body["messages"].take();
    let results = sent
        .as_array()
        .unwrap()
        .iter()
        .filter(|message| message["role"] == "tool");
    assert_eq!(
        Vec::from_iter(results.map(|message| &message["content"])),
        ["OF-7781"]
    );
    assert!(!last(&model).text.contains("Hm."));
    desk.write_manifest(
        &std::fs::read_to_string(desk.manifest())
            .unwrap()
            .replace("'shop/find'", ""),
    );
    say(&desk, "Which one?");
    let text = last(&model).text;
    assert!(
        text.contains("OF-7781") && !text.contains("tool_call"),
        "{text}"
    );
}

#[test]
fn the_model_is_told_of_lost_turns_and_files() {
    let model = Mock::new(|_| Reply::say("ok"));
    let desk = clerk(&["history_kib = 1", &model.section("")]);
    for number in 0..6 {
        say(&desk, "(a file, #0123456789abcdef) (a picture, #2)");
        let text = last(&model).text;
        assert_eq!(text.contains("are left out"), number == 5);
        assert_eq!(text.matches("no longer stored").count(), 1);
    }
}

#[test]
fn a_full_context_shortens_older_results_more_and_is_found_once() {
    let model = Mock::new(|request| match request.results().len() {
        _ if request.text.len() > 30_000 => Reply::error(400, FULL),
        3 => Reply::say("ok"),
        count => Reply::call("shop__find", json!({ "page": count })),
    });
    let shop = shop("é".repeat(50_000));
    let desk = clerk(&[
        "tools = ['shop/find']",
        &model.section(""),
        &shop.server("shop"),
    ]);
    let ran = ask(&desk, "List them.").arg("--json").ok().json();
    assert!(
        model
            .requests()
            .iter()
            .all(|request| request.text.len() <= 30_000 || request.results().len() == 1)
    );
    let sent = last(&model);
    assert!(sent.results().is_sorted_by(|a, b| a.len() < b.len()));
    assert_eq!(sent.text.matches("the context is full").count(), 3);
    assert_eq!(sent.body["max_tokens"], 32_000);
    assert!(
        replays(&desk, ran["flow"].as_str().unwrap())
            .to_string()
            .contains("\"shortened\":{\"bytes\"")
    );
    ask(&desk, &"x".repeat(40_000)).refuses(3, &[FULL]);
}

#[test]
fn a_fallback_gets_the_whole_conversation_before_it_is_shortened() {
    for is_up in [true, false] {
        let model = Mock::new(|request| match request.results().len() {
            _ if request.text.len() > 30_000 => Reply::error(400, FULL),
            0 => Reply::call("shop__find", "{}"),
            _ => Reply::say("false"),
        });
        let large = Mock::new(move |_| {
            if is_up {
                Reply::say("true")
            } else {
                Reply::error(404, "no such model")
            }
        });
        let shop = shop("x".repeat(50_000));
        let desk = clerk(&[
            "tools = ['shop/find']",
            &model.section("fallback = ['large']"),
            &large.model("large", "openai/l", ""),
            &shop.server("shop"),
        ]);
        assert_eq!(ask(&desk, "List.").ok().stdout.trim(), is_up.to_string());
        assert_eq!(last(&large).results()[0].len(), 50_000);
    }
}

#[test]
fn a_model_hears_of_all_wrong_arguments_and_has_three_more_tries() {
    let model = Mock::new(|_| {
        Reply::chat(
            &[
                call(0, "shop__find", r#"{"a":1,"b":2}"#),
                call(1, "other", "{}"),
            ],
            "tool_calls",
        )
    });
    let text = json!({ "type": "string" });
    let tools = json!([{ "name": "find", "inputSchema": { "type": "object", "properties": { "a": text, "b": text } } }]);
    let shop = Mock::new(move |request| mcp(request, &tools, &|_| String::new()));
    let desk = clerk(&[
        "tools = ['shop/find']",
        &model.section(""),
        &shop.server("shop"),
    ]);
    let words = ["/a: 1", "/b: 2", "other does not exist"];
    ask(&desk, "Find.").refuses(3, &words);
    assert!(
        words
            .iter()
            .all(|words| model.requests()[1].text.contains(words))
    );
    assert_eq!((model.requests().len(), shop.calls().len()), (4, 0));
}

#[test]
fn a_refused_picture_costs_no_other_picture_and_no_thread() {
    for (status, why) in [
        (400, "Bad request"),
        (413, ""),
        (500, "failed to process image"),
    ] {
        let model = Mock::new(move |request| match request.text.contains(",BAAD") {
            true => Reply::error(status, why),
            false => Reply::say("ok"),
        });
        let desk = clerk(&[&model.section("")]);
        let (up, app) = start(&desk);
        let (good, bad) = (("image/png", "GOOD"), ("image/png", "BAAD"));
        for (thread, files, expected) in [
            ("a", &[bad][..], [0, 1]),
            ("b", &[good], [1, 0]),
            ("a", &[good], [1, 1]),
            ("b", &[good], [1, 0]),
            ("b", &[bad], [1, 1]),
            ("c", &[good, ("image/heic", "BAAD")], [1, 1]),
        ] {
            assert_eq!(send(&app, thread, files), 200);
            let Request { text, body, .. } = last(&model);
            assert_eq!(
                [",GOOD", "has refused it"].map(|part| text.matches(part).count()),
                expected,
                "{text}"
            );
            assert_eq!(body["max_tokens"], 32_000);
        }
        up.terminate();
    }
}

#[test]
fn a_file_counts_for_the_budget_and_does_not_block_its_thread() {
    let model = Mock::new(|_| Reply::say("ok"));
    let desk = clerk(&["budget = ['20000 tokens per flow']", &model.section("")]);
    let (up, app) = start(&desk);
    assert_ne!(
        send(
            &app,
            "t",
            &[("text/plain", &STANDARD.encode("x".repeat(100_000)))]
        ),
        200
    );
    assert!(model.requests().is_empty());
    assert_eq!(
        send(&app, "t", &[("text/plain", &STANDARD.encode("940 euros"))]),
        200
    );
    let Request { text, body, .. } = last(&model);
    assert!(
        text.contains("a budget has no room") && text.contains("940 euros"),
        "{text}"
    );
    assert_eq!(body["messages"][0]["content"], "Help.");
    up.terminate();
}

/// For each format: its provider, a step of the juggler with many turns, and how a picture looks there.
fn conversations(question: &str, result: &str) -> [(&'static str, Value, &'static str); 6] {
    let step = |format: &str, list: &str, turn: Value| {
        let mut body = json!({ list: vec![turn.as_array().unwrap().clone(); 30].concat() });
        if ["gemini", "converse"].contains(&format) {
            body["$format"] = json!(format);
        }
        json!(["relay", format, body])
    };
    let user = json!({ "role": "user", "content": question });
    let chat = json!([user,
        { "role": "assistant", "tool_calls": [{ "id": "t", "function": { "name": "look", "arguments": "{}" } }] },
        { "role": "tool", "tool_call_id": "t", "content": result }]);
    let responses = json!([user,
        { "type": "function_call", "call_id": "t", "name": "look", "arguments": "{}" },
        { "type": "function_call_output", "call_id": "t", "output": result }]);
    let messages = json!([user,
        { "role": "assistant", "content": [{ "type": "tool_use", "id": "t", "name": "look", "input": {} }] },
        { "role": "user", "content": [{ "type": "tool_result", "tool_use_id": "t", "content": result }] }]);
    let gemini = json!([{ "parts": [{ "text": question }] },
        { "role": "model", "parts": [{ "functionCall": { "name": "look" } }] },
        { "role": "user", "parts": [{ "functionResponse": { "name": "look", "response": { "all": result } } }] }]);
    let converse = json!([{ "role": "user", "content": [{ "text": question }] },
        { "role": "assistant", "content": [{ "toolUse": { "toolUseId": "t", "name": "look", "input": {} } }] },
        { "role": "user", "content": [{ "toolResult": { "toolUseId": "t", "content": [{ "json": { "all": result } }] } }] }]);
    let converse = step("converse", "messages", converse);
    [
        (
            "openai",
            step("chat", "messages", chat),
            r#""url":"data:image/png"#,
        ),
        (
            "openai_resp",
            step("responses", "input", responses),
            "input_image",
        ),
        (
            "anthropic",
            step("messages", "messages", messages),
            r#""media_type":"image/png""#,
        ),
        ("gemini", step("gemini", "contents", gemini), "inlineData"),
        ("anthropic", converse.clone(), r#""media_type":"image/png""#),
        ("bedrock_api", converse, r#""format":"png""#),
    ]
}

#[test]
fn a_program_sends_a_picture_once_in_each_format_and_can_be_shortened() {
    let picture = Picture::new("image/png", "GOOD");
    let camera = Mock::tools(&["look"], |_| {
        json!({ "content": [{ "type": "image", "mimeType": "image/png", "data": "GOOD" }] })
            .to_string()
    });
    for (provider, step, form) in conversations(&picture.reference(), &"x".repeat(2_000)) {
        for (provider, form) in [(provider, form), ("ollama", "\"images\"")] {
            let model = Mock::new(|request| match request.text.len() > 15_000 {
                true => Reply::error(400, FULL),
                false => Reply::error(402, "it fits"),
            });
            let section = model.model("default", &format!("{provider}/m"), "shorten = true");
            let desk = juggler(&[&section, &camera.server("camera")]);
            let ran = run(
                &desk,
                &json!([["blocking-tool", "camera/look", {}], step, ["all"]]),
            )
            .json();
            assert!(ran.to_string().contains("it fits"), "{ran}");
            let first = &model.requests()[0].text;
            assert_eq!(
                [form, "GOOD"].map(|part| first.matches(part).count()),
                [1, 1],
                "{provider}"
            );
            let body = last(&model).body;
            let sent = ["messages", "input", "contents"]
                .iter()
                .find_map(|list| body[list].as_array())
                .unwrap();
            assert!(
                sent.len() % 3 == 0
                    && sent[0]
                        .to_string()
                        .contains("Earlier messages are left out"),
                "{body}"
            );
            assert!(sent[2].to_string().contains("left out here"), "{body}");
        }
    }
}

#[test]
fn a_program_gets_the_error_of_a_full_context() {
    let model = Mock::new(|_| Reply::error(400, FULL));
    let desk = juggler(&[&model.section("max_tokens = 100")]);
    let [(_, step, _), ..] = conversations("Why?", &"x".repeat(1_000));
    assert!(results(&desk, &run(&desk, &json!([step, ["all"]])).json())[0].contains(FULL));
    assert_eq!(model.requests().len(), 1);
}

#[test]
fn a_role_makes_as_many_rounds_of_calls_as_its_manifest_allows() {
    let shop = Mock::obliging(&["look"]);
    for (key, code, requests) in [("", 3, 50), ("answers_max = 53", 0, 53)] {
        let model = Mock::new(|request| match request.results().len() {
            52 => Reply::say("done"),
            round => Reply::call("shop__look", format!(r#"{{"order":"{round}"}}"#)),
        });
        let desk = clerk(&[
            key,
            "tools = [\"shop/look\"]",
            &model.section(""),
            &shop.server("shop"),
        ]);
        manes(&desk, "run clerk go").exits(code);
        assert_eq!(model.requests().len(), requests);
    }
}
