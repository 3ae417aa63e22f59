//! One suite of behaviours for every format, so that no provider lacks one unnoticed.

use super::mock::{Mock, Reply, Request, ask, clerk};
use super::notes;
use super::wires::Wire;
use crate::cli::cmd::Cmd;
use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

const ANSWER: &str = r#"{"refundable":true}"#;
const SECTION: &str = "key = 'secret:key'\nprice = { input = 3, cached = 0.3, output = 15 }\nreasoning_effort = 'low'\ntemperature = 0.25\n\
    max_tokens = 7777\nheaders = { x-team = 'support' }\nextra_body.requestMetadata = { z = '1', a = '2' }\n[secret.key]\ncommand = ['echo', 'sesame']";

macro_rules! providers {
    ($($name:ident: $wire:ident, $uses:literal, $path:literal, $header:literal;)*) => {$(
        #[test]
        fn $name() {
            behaves(Wire::$wire, $uses, $path, $header);
        }
    )*};
}

providers! {
    openai: Chat, "openai/gpt-5", "chat/completions", "authorization";
    github: Chat, "github_copilot/m", "chat/completions", "authorization";
    responses: Responses, "openai_resp/m", "responses", "authorization";
    anthropic: Anthropic, "anthropic/claude-sonnet-5", "messages", "x-api-key";
    gemini: Gemini, "gemini/m", "models/m:streamGenerateContent?alt=sse", "x-goog-api-key";
    interactions: Interactions, "gemini_ix/m", "interactions", "x-goog-api-key";
    ollama: Ollama, "ollama/m", "api/chat", "authorization";
    cohere: Cohere, "cohere/m", "chat", "authorization";
    claude_at_bedrock: Converse, "bedrock/eu.anthropic.claude-sonnet-5", "model/eu.anthropic.claude-sonnet-5/converse-stream", "authorization";
    gpt_at_bedrock: Converse, "bedrock_api/openai.gpt-oss-20b-1:0", "model/openai.gpt-oss-20b-1%3A0/converse-stream", "authorization";
    claude_at_vertex: Anthropic, "vertex/claude-sonnet-5", "publishers/anthropic/models/claude-sonnet-5:streamRawPredict", "authorization";
    gemini_at_vertex: Gemini, "vertex/gemini-3", "publishers/google/models/gemini-3:streamGenerateContent?alt=sse", "authorization";
}

fn behaves(wire: Wire, uses: &str, path: &str, header: &str) {
    let replies = Arc::new(Mutex::new(VecDeque::new()));
    let (next, tools) = (replies.clone(), Mock::obliging(&["cancel"]));
    let model = Mock::new(move |_| {
        next.lock()
            .expect("a lock")
            .pop_front()
            .unwrap_or_else(|| Reply::error(401, "one request too many"))
    });
    let desk = clerk(&[
        "tools = ['x/*']\nanswer = { refundable = 'bool' }",
        &model.model("default", uses, SECTION),
        &tools.server("x"),
    ]);
    let up = desk.up();
    // Runs a turn that has to ask for exactly these replies.
    let turn = |given: Vec<Reply>, code| {
        let requests = model.requests().len() + given.len();
        *replies.lock().expect("a lock") = given.into();
        let ran = ask(&desk, "Cancel A7.").arg("--json").exits(code).json();
        assert_eq!(model.requests().len(), requests, "{ran}");
        if matches!(wire, Wire::Responses | Wire::Interactions) {
            assert!(
                model
                    .requests()
                    .iter()
                    .all(|request| request.body["store"] == false)
            );
        }
        ran
    };

    let ran = turn(vec![wire.say(ANSWER)], 0);
    assert_eq!(ran["results"][0]["data"], ANSWER);
    assert_eq!(
        notes(&desk, &ran)["usage"]["cost"],
        if wire == Wire::Ollama { 210 } else { 510 }
    );
    let first = &model.requests()[0];
    assert!(first.line.contains(&format!("/{path} ")), "{}", first.line);
    assert!(first.headers[header].ends_with("sesame"));
    carries_every_setting(first, uses, &up.errors());

    let calls = [r#"{"order":"A7}"#, r#"{"order":9007199254740993}"#]
        .map(|arguments| wire.call("x__cancel", arguments));
    let ran = turn([&calls[..], &[wire.say(ANSWER)]].concat(), 0);
    assert_eq!(tools.calls(), [r#"cancel {"order":9007199254740993}"#]);
    let requests = model.requests();
    assert!(requests[2].text.contains("None of these calls was made"));
    assert!(requests[3].text.contains("9007199254740993") && requests[3].text.contains(r#""ok""#));
    Cmd::reading(&desk)
        .args(["replay", ran["flow"].as_str().expect("a flow")])
        .ok();

    let lasting = [
        (wire.lasting_error(), "no service"),
        (wire.too_long(), "cut off"),
    ];
    // Five failures of the server would pause the model.
    for (reply, words) in std::iter::repeat_n((wire.refusal(), "refused"), 5).chain(lasting) {
        let ran = turn(vec![reply], 3);
        assert!(ran.to_string().contains(words), "{ran}");
    }

    let ran = turn(vec![wire.rate_limit(), wire.cut(), wire.say(ANSWER)], 0);
    assert_eq!(ran["results"][0]["data"], ANSWER);
    let failed = &notes(&desk, &ran)["failed"];
    assert!(
        failed[0]["reason"].to_string().contains("status 429") && failed[0]["wait_ms"] == 70,
        "{failed}"
    );
    assert_eq!(failed[1]["reason"], "the answer ended early");
}

fn carries_every_setting(request: &Request, uses: &str, log: &str) {
    let body = request.text.to_lowercase();
    for setting in [
        "help.",
        "x__cancel",
        "refundable",
        "0.25",
        "7777",
        r#"{"z":"1","a":"2"}"#,
    ] {
        assert!(body.contains(setting), "{setting}: {body}");
    }
    assert_ne!(
        body.contains(r#""low""#),
        log.contains("takes no `reasoning_effort`"),
        "{body}"
    );
    assert_eq!(body.contains("cache"), uses.contains("claude"), "{body}");
    assert_eq!(request.headers["x-team"], "support");
}
