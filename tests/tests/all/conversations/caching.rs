//! The price of a long thread at a provider with a cache.

use crate::front_door::start;
use crate::models::mock::{Mock, Reply, ask, call, clerk};
use crate::users::manes;
use serde_json::{Value, json};
use std::sync::atomic::{AtomicUsize, Ordering};

/// A text of about this size, which differs with the number.
fn text(number: usize, bytes: usize) -> String {
    format!("{number} {}", "x".repeat(bytes / 2 + number * 7919 % bytes))
}

/// The price of the input in percent of its price without a cache. As at Anthropic, the longest earlier request with which a
/// request begins costs a tenth, the rest costs a quarter more, and less than about 4 KiB is not cached.
fn percent(requests: &[Vec<Value>]) -> usize {
    let bytes = |messages: &Vec<Value>| json!(messages).to_string().len();
    let (mut paid, mut whole) = (0, 0);
    for (place, request) in requests.iter().enumerate() {
        let known = requests[..place]
            .iter()
            .rfind(|earlier| request.starts_with(earlier));
        let read = known.map(bytes).filter(|read| *read >= 4096).unwrap_or(0);
        paid += read * 10 + (bytes(request) - read) * 125;
        whole += bytes(request);
    }
    paid.div_ceil(whole)
}

/// The price of 40 turns in percent. Each one makes two calls at once, and the server refuses more than `context` bytes.
fn price_of_chat(keys: &str, context: usize, thread: Option<&str>) -> usize {
    let model = Mock::new(move |request| match request.results().len() {
        _ if request.text.len() > context => Reply::error(400, "prompt is too long"),
        0 => {
            let calls = [0, 1].map(|page| {
                let mut call = call(page, "shop__find", json!({ "page": page }));
                call["tool_calls"][0]["id"] = json!(format!("call_{}_{page}", request.number));
                call
            });
            Reply::chat(&calls, "tool_calls")
        }
        _ => Reply::say(&text(request.number, 800)),
    });
    let count = AtomicUsize::new(0);
    let shop = Mock::tools(&["find"], move |_| {
        let text = text(count.fetch_add(1, Ordering::SeqCst) / 2, 500);
        json!({ "content": [{ "type": "text", "text": text }] }).to_string()
    });
    let desk = clerk(&[
        keys,
        "tools = ['shop/find']",
        &model.section("max_tokens = 999"),
        &shop.server("shop"),
    ]);
    let (up, app) = start(&desk);
    let metadata = thread.map_or_else(|| json!({}), |name| json!({ "thread": name }));
    let mut messages = Vec::new();
    for number in 0..40 {
        messages.push(json!({ "role": "user", "content": text(number, 150) }));
        let body = json!({ "model": "clerk", "metadata": metadata, "messages": messages });
        let mut answer = app.post("/v1/chat/completions", &body).json(200);
        messages.push(answer["choices"][0]["message"].take());
    }
    up.terminate();
    let answered = model
        .requests()
        .into_iter()
        .filter(|request| request.text.len() <= context);
    let sent = answered.map(|request| request.body["messages"].as_array().unwrap().clone());
    percent(&sent.collect::<Vec<_>>())
}

#[test]
fn a_long_thread_is_cheap() {
    let price = price_of_chat("", usize::MAX, Some("t"));
    println!("the input costs {price} % of its price without a cache");
    assert!(price <= 35);
}

#[test]
fn a_long_chat_without_a_thread_is_cheap() {
    let price = price_of_chat("", usize::MAX, None);
    assert!(price <= 35, "{price}");
}

#[test]
fn a_thread_that_exceeds_the_context_is_cheap() {
    let price = price_of_chat("history_kib = 256", 30_000, Some("t"));
    assert!(price <= 35, "{price}");
}

#[test]
fn a_server_that_refuses_the_ids_in_a_thread_gets_others() {
    let model = Mock::new(|request| match request.number {
        0 => Reply::call("shop__find", "{}"),
        2.. if request.text.contains("\"same\"") => Reply::error(
            400,
            "Tool call id was same but must be a-z, A-Z, 0-9, with a length of 9.",
        ),
        _ => Reply::say("ok"),
    });
    let shop = Mock::obliging(&["find"]);
    let desk = clerk(&[
        "tools = ['shop/find']",
        &model.section(""),
        &shop.server("shop"),
    ]);
    for question in ["Find it.", "Book it."] {
        ask(&desk, question).args(["--thread", "t"]).ok();
    }
    let last = model.requests().pop().unwrap();
    assert_eq!(last.text.matches("h00000001").count(), 2);
}

#[test]
fn without_steps_a_thread_retells_each_call_by_itself() {
    let model = Mock::new(|request| match request.number {
        0 => {
            let calls = [0, 1].map(|page| {
                let mut call = call(page, "shop__find", json!({ "page": page }));
                call["tool_calls"][0]["id"] = json!(format!("call_{page}"));
                call
            });
            Reply::chat(&calls, "tool_calls")
        }
        _ => Reply::say("ok"),
    });
    let shop = Mock::obliging(&["find"]);
    let desk = clerk(&[
        "history_steps = false",
        "tools = ['shop/find']",
        &model.section(""),
        &shop.server("shop"),
    ]);
    for question in ["Find it.", "Book it."] {
        ask(&desk, question).args(["--thread", "t"]).ok();
    }
    let last = model.requests().pop().unwrap();
    let messages = last.body["messages"].as_array().unwrap();
    let first_ids = messages
        .iter()
        .filter_map(|message| message["tool_calls"][0]["id"].as_str());
    assert_eq!(Vec::from_iter(first_ids), ["h00000001", "h00000003"]);
}

#[test]
fn a_flow_shows_its_cached_share_and_its_case_ignores_how_the_thread_is_stored() {
    let usage = json!({ "prompt_tokens": 2000, "completion_tokens": 5, "prompt_tokens_details": { "cached_tokens": 1500 } });
    let model = Mock::new(move |_| {
        Reply::events(&[
            json!({ "choices": [{ "delta": { "content": "ok" }, "finish_reason": "stop" }], "usage": usage }),
        ])
    });
    let desk = clerk(&[&model.section("")]);
    let ran = ask(&desk, "Hi.")
        .args(["--thread", "t", "--json"])
        .ok()
        .json();
    let flow = ran["flow"].as_str().unwrap();
    let view = manes(&desk, &format!("flow {flow} --json")).ok().json();
    assert_eq!(
        [&view["input_tokens"], &view["cached_tokens"]],
        [2000, 1500]
    );
    let shown = manes(&desk, &format!("flow {flow}")).ok().stdout;
    assert!(
        shown.contains("2005 tokens  75 % of the input cached"),
        "{shown}"
    );

    manes(&desk, &format!("test --from {flow}")).ok();
    let case = desk
        .manifest()
        .with_file_name(format!("cases/clerk-{flow:.8}.toml"));
    let text = std::fs::read_to_string(&case).unwrap();
    assert!(text.contains("question"));
    std::fs::write(&case, text.replace("question", "older")).unwrap();
    manes(&desk, "test").ok();
}

#[test]
fn a_server_that_takes_one_call_in_a_message_gets_them_one_by_one() {
    for (status, refusal) in [
        (500, "This model only supports single tool-calls at once!"),
        (400, "invalid messages"),
    ] {
        let model = Mock::new(move |request| {
            let mut messages = request.body["messages"].as_array().unwrap().iter();
            match request.number {
                0 => Reply::chat(
                    &[0, 1].map(|page| call(page, "shop__find", json!({ "page": page }))),
                    "tool_calls",
                ),
                _ if messages.any(|message| message["tool_calls"][1].is_object()) => {
                    Reply::error(status, refusal)
                }
                _ => Reply::say("ok"),
            }
        });
        let shop = Mock::obliging(&["find"]);
        let desk = clerk(&[
            "tools = ['shop/find']",
            &model.section(""),
            &shop.server("shop"),
        ]);
        let _up = desk.up();
        for question in ["Find it.", "Book it."] {
            ask(&desk, question).args(["--thread", "t"]).ok();
        }
        let requests = model.requests();
        let roles = requests[3].body["messages"].as_array().unwrap().iter();
        let roles = Vec::from_iter(roles.map(|message| message["role"].as_str().unwrap()));
        assert_eq!(
            roles.join(" "),
            "system user assistant tool assistant tool assistant user"
        );
        assert_eq!(requests.len(), 4);
    }
}
