//! Models that fail, and the money that their answers cost.

use super::mock::{Mock, Reply, ask, clerk};
use crate::cli::cmd::{Cmd, until};
use crate::cli::desk::Desk;
use serde_json::{Value, json};
use std::sync::Barrier;

const PRICE: &str = "price = { input = 0, output = 10 }";

fn flow(desk: &Desk, ran: &Value) -> Value {
    Cmd::reading(desk)
        .args(["flow", ran["flow"].as_str().expect("a flow")])
        .json()
}

#[test]
fn a_fallback_has_its_own_time_and_reservation() {
    let silent = Reply {
        hangs: true,
        ..Reply::events(&[json!({ "type": "ping" })])
    };
    let overloaded = Reply::events(&[
        json!({ "type": "error", "error": { "type": "invalid_request_error", "message": "No credit" } }),
    ]);
    for (reply, setting, reason) in [
        (silent.clone(), "stall_s = 1", "`stall_s`"),
        (silent, "timeout_s = 1", "`timeout_s` in [model.default]"),
        (overloaded, "", "No credit"),
        (
            Reply::error(400, "Your credit balance is too low"),
            "",
            "too low",
        ),
    ] {
        let (first, spare) = (
            Mock::new(move |_| reply.clone()),
            Mock::new(|_| Reply::say("Hello.")),
        );
        let first = first.model(
            "default",
            "anthropic/m",
            &format!("fallback = [\"spare\"]\n{PRICE}\n{setting}"),
        );
        // The budget has room for only one request.
        let desk = clerk(&[
            "budget = [\"$0.05 per flow\"]",
            &first,
            &spare.model("spare", "openai/m", PRICE),
        ]);
        let view = flow(&desk, &ask(&desk, "x").json());
        let calls = view["activations"][0]["calls"].as_array().expect("calls");
        let failed = &calls
            .iter()
            .find(|call| call["provider"] == "llm")
            .expect("a call")["notes"]["failed"];
        assert_eq!(view["status"], "done", "{view}");
        assert!(
            failed[0]["reason"].to_string().contains(reason) && failed.get(1).is_none(),
            "{failed}"
        );
    }
}

#[test]
fn an_error_that_stays_is_shown_at_once_and_not_retried() {
    let unpaid =
        json!({ "error": { "message": "You exceeded your quota", "code": "insufficient_quota" } });
    for (reply, words) in [
        (
            Reply::json(200, json!({ "status": "ok" })),
            ["other data", "`url`"],
        ),
        (
            Reply::error(402, "No tokens are left"),
            ["No tokens", "account"],
        ),
        (
            Reply::error(401, "Incorrect API key"),
            ["Incorrect API key", "credential"],
        ),
        (
            Reply::error(404, "No such model"),
            ["No such model", "`uses` and `url`"],
        ),
        (Reply::json(429, unpaid), ["exceeded your quota", "account"]),
        (
            Reply::json(200, "<html>Welcome</html>"),
            ["a web page", "`url`"],
        ),
    ] {
        let model = Mock::new(move |_| reply.clone());
        ask(&clerk(&[&model.section("")]), "x").refuses(3, &words);
        assert_eq!(model.requests().len(), 1);
    }
}

#[test]
fn a_fallback_does_not_hide_a_wrong_key_or_proxy() {
    let refusing = Mock::new(|request| match request.line.starts_with("CONNECT") {
        true => Reply::error(407, "Who are you?"),
        false => Reply::error(401, "Incorrect API key"),
    });
    let spare = Mock::new(|_| Reply::say("Hello."));
    let address = &refusing.address;
    for (keys, words) in [
        (format!("url = \"http://{address}\""), "Incorrect API key"),
        (
            format!("url = \"https://{address}\"\nproxy = \"http://{address}\""),
            "check `proxy`",
        ),
    ] {
        let first = format!("[model.default]\nuses = \"openai/m\"\nfallback = [\"spare\"]\n{keys}");
        let ran = ask(
            &clerk(&[&first, &spare.model("spare", "openai/m", "")]),
            "x",
        )
        .ok();
        assert!(ran.stderr.contains(words), "{}", ran.stderr);
    }
    assert_eq!(refusing.requests().len(), 2);
}

#[test]
fn an_error_that_may_pass_is_shown_before_the_next_attempt() {
    // Gemini's stream ends without a reason.
    let model = Mock::new(|_| {
        Reply::events(&[
            json!({ "candidates": [{ "content": { "parts": [{ "text": "half" }] } }] }),
        ])
    });
    let desk = clerk(&[&model.model("default", "gemini/m", "")]);
    let running = ask(&desk, "x").start();
    let line = "clerk will try again: gemini/m: the answer ended early";
    until("the reason", || {
        running.errors().contains(line).then_some(())
    });
    assert_eq!(
        model.requests().len(),
        2,
        "each request that breaks off can cost money"
    );
}

#[test]
fn reasoning_and_writes_to_the_cache_cost_money() {
    let usage = json!({ "input_tokens": 1, "cache_creation_input_tokens": 1000, "cache_read_input_tokens": 100, "output_tokens": 10 });
    let claude = Reply::events(&[
        json!({ "type": "message_start", "message": { "usage": usage } }),
        json!({ "type": "content_block_start", "content_block": { "type": "text", "text": "Hi" } }),
        json!({ "type": "message_delta", "delta": { "stop_reason": "end_turn" }, "usage": { "output_tokens": 20 } }),
    ]);
    let usage =
        json!({ "promptTokenCount": 10, "thoughtsTokenCount": 4000, "totalTokenCount": 4010 });
    let gemini = Reply::events(&[
        json!({ "candidates": [{ "finishReason": "MAX_TOKENS" }], "usageMetadata": usage }),
    ]);
    let usage = json!({ "prompt_tokens": 500, "completion_tokens": 900 });
    let groq = Reply::events(&[
        json!({ "choices": [{ "finish_reason": "length" }], "x_groq": { "usage": usage } }),
    ]);
    for (uses, reply, more, cost) in [
        ("anthropic/m", claude.clone(), "", 4 + 5000 + 100 + 200),
        (
            "anthropic/m",
            claude,
            ", cache_write = 8",
            4 + 8000 + 100 + 200,
        ),
        ("gemini/m", gemini, "", 40 + 40_000),
        ("groq/m", groq, "", 2_000 + 9_000),
    ] {
        let model = Mock::new(move |_| reply.clone());
        let price = format!("price = {{ input = 4, cached = 1, output = 10{more} }}");
        let desk = clerk(&[&model.model("default", uses, &price)]);
        let view = flow(&desk, &ask(&desk, "x").arg("--json").run().json());
        assert_eq!(view["cost"], cost, "{uses}");
    }
}

#[test]
fn a_budget_lowers_the_default_limit_of_an_answer() {
    let model = Mock::new(|_| Reply::say("Hello."));
    for (budget, more, limit) in [
        ("$9", "", 32_000),
        ("$0.10", "", 10_000),
        ("$0.10", "max_tokens = 50", 50),
    ] {
        let desk = clerk(&[
            &format!("budget = [\"{budget} per flow\"]"),
            &model.section(&format!("{PRICE}\n{more}")),
        ]);
        ask(&desk, "x").ok();
        assert_eq!(
            model.requests().last().expect("a request").body["max_tokens"],
            limit
        );
    }
}

#[test]
fn a_higher_limit_does_not_take_the_budget_from_concurrent_calls() {
    // The first request has the whole budget, and is answered only after all attempts have begun.
    let begun = std::sync::Arc::new(Barrier::new(2));
    let waits = begun.clone();
    let model = Mock::new(move |request| {
        if request.number == 0 {
            waits.wait();
        }
        Reply::say("Hello.")
    });
    let desk = clerk(&["budget = [\"$0.20 per day\"]", &model.section(PRICE)]);
    let up = desk.up();
    let emitted: Vec<Value> = (0..4)
        .map(|_| Cmd::manes(&desk).args(["emit", "clerk", "x"]).json())
        .collect();
    until("four attempts", || {
        let agents = Cmd::manes(&desk).arg("agents").json();
        (agents["agents"][0]["running"] == 4).then_some(())
    });
    begun.wait();
    for emitted in &emitted {
        assert_eq!(super::ended(&desk, emitted)["status"], "done");
    }
    up.terminate();
}

#[test]
fn a_budget_in_dollars_needs_the_price_of_each_model_that_it_counts() {
    let model = Mock::new(|_| Reply::say("Hello."));
    let (free, spare) = (
        "price = { input = 0, output = 0 }",
        model.model("spare", "openai/m", ""),
    );
    let desk = |section: &str| clerk(&["budget = ['$1 per day']", section, &spare]);
    ask(&desk(&model.section("")), "x").refuses(2, &["[model.default]", "has no `price`", free]);
    let with_spare = model.section(&format!("{free}\nfallback = ['spare']"));
    ask(&desk(&with_spare), "x").refuses(2, &["[model.spare]", free]);
    assert!(model.requests().is_empty());
    ask(&desk(&model.section(free)), "x").ok();
    ask(&desk("[model.default]\nuses = 'script'"), "x").ok();
}

#[test]
fn ollama_refuses_a_conversation_instead_of_cutting_it() {
    let full = serde_json::json!({ "error": "the input length exceeds the context length" });
    for status in [400, 413, 200] {
        let body = format!("{full}\n");
        let model = Mock::new(move |_| Reply {
            headers: "content-type: application/x-ndjson\r\n".to_owned(),
            ..Reply::json(status, &body)
        });
        ask(&clerk(&[&model.model("default", "ollama/m", "")]), "x").refuses(3, &["num_ctx"]);
        let sent = &model.requests()[0].body;
        assert_eq!([&sent["truncate"], &sent["shift"]], [false, false]);
    }
    let copy = clerk(&["[model.default]\nuses = 'openai/m'\nurl = 'http://localhost:11434/v1'"]);
    let refusal = manes_runtime::manifest::Manifest::read(&copy.manifest())
        .unwrap()
        .check_rules(&manes_policy::grants::Catalog::new())
        .unwrap_err();
    assert!(refusal.contains("uses = \"ollama/m\""), "{refusal}");
}

#[test]
fn clients_reach_no_model_that_the_manifest_does_not_name() {
    Cmd::manes(&clerk(&[]))
        .args(["up", "--listen", "127.0.0.1:0"])
        .refuses(2, &["clerk", "[model.default]"]);
    Cmd::manes(&clerk(&[
        "[nats.in.orders]\nsubject = 'orders.*'\ntopic = 'clerk'",
    ]))
    .args(["up"])
    .refuses(2, &["clerk", "[model.default]"]);
}
