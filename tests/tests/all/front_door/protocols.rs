use super::{Refunds, client, decide, start, team};
use crate::models::mock::{Mock, Reply, clerk};
use crate::users::{listed, manes};
use crate::waiting::Counter;
use serde_json::{Value, json};

const PATH: &str = "/v1/chat/completions";

fn chat(text: &str, is_streamed: bool) -> Value {
    json!({ "model": "clerk", "user": "ada", "stream": is_streamed, "messages": [{ "role": "user", "content": text }] })
}

fn content(chunks: impl IntoIterator<Item = Value>) -> String {
    chunks
        .into_iter()
        .filter_map(|chunk| {
            chunk["choices"][0]["delta"]["content"]
                .as_str()
                .map(str::to_owned)
        })
        .collect()
}

#[test]
fn system_messages_reach_a_role_in_each_protocol_and_replace_no_prompt() {
    let model = Mock::new(|_| Reply::say("ok"));
    let desk = clerk(&[
        "[workflow.team]\nsteps = [{ do = 'clerk' }]",
        &model.section(""),
    ]);
    let (_up, app) = start(&desk);
    for (topic, role) in [
        ("clerk", "system"),
        ("clerk", "developer"),
        ("team", "system"),
    ] {
        let messages = json!([{ "role": role, "content": "No peanuts." }, { "role": "user", "content": "Dinner?" }]);
        let id = format!("{topic}-{role}");
        for (path, body) in [
            (
                PATH.to_owned(),
                json!({ "model": topic, "messages": messages }),
            ),
            (
                "/v1/responses".to_owned(),
                json!({ "model": topic, "input": messages }),
            ),
            (
                format!("/v1/ag-ui/{topic}"),
                json!({ "threadId": id, "runId": "r", "messages": messages }),
            ),
            (
                format!("/v1/use-chat/{topic}"),
                json!({ "id": format!("{id}-page"), "messages": messages }),
            ),
            (
                "/v1/langgraph/runs/wait".to_owned(),
                json!({ "assistant_id": topic, "input": { "messages": messages } }),
            ),
        ] {
            let before = model.requests().len();
            let answer = app.post(&path, &body).text();
            let asked = model.requests().get(before).cloned();
            let asked = asked.unwrap_or_else(|| panic!("{path}: {answer}"));
            assert_eq!(asked.body["messages"][0]["content"], "Help.");
            assert!(
                asked.text.contains("No peanuts."),
                "{path} {id}: {}",
                asked.text
            );
        }
    }
}

#[test]
fn a_failure_keeps_its_status_where_a_broken_body_would_look_whole() {
    let model = Mock::new(|_| {
        std::thread::sleep(std::time::Duration::from_millis(1500));
        Reply::error(400, "no")
    });
    let desk = crate::cli::desk::Desk::new(&format!(
        "keep_alive = '1s'\n[role.clerk]\nprompt = 'Help.'\n{}",
        model.section("")
    ));
    let (_up, app) = start(&desk);
    app.post(PATH, &chat("Hi", false)).json(422);
    let run = json!({ "assistant_id": "clerk", "input": { "messages": "Hi" } });
    assert_eq!(
        app.post_for_chunks("/v1/langgraph/runs/wait", &run).status,
        422
    );
}

#[test]
fn the_side_tasks_of_open_webui_start_no_flow() {
    let model = Mock::new(|_| Reply::say("ok"));
    let desk = clerk(&[&model.section("")]);
    let (_up, app) = start(&desk);
    let title = "### Task:\nGenerate a title.\n### Chat History:\n<chat_history>\nUSER: Refund A1.\n</chat_history>";
    let refusal = app.post(PATH, &chat(title, false)).json(400).to_string();
    assert!(
        refusal.contains("TASK_MODEL_EXTERNAL") && model.requests().is_empty(),
        "{refusal}"
    );
    let with_document =
        "### Task:\nRespond to the user query.\n<context>Terms</context>\nRefund A1.";
    app.post(PATH, &chat(with_document, false)).json(200);
}

#[test]
fn a_role_gets_the_earlier_messages_from_the_client_or_from_its_thread() {
    let model = Mock::new(|_| Reply::say("ok"));
    let desk = clerk(&[&model.section("")]);
    let (_up, app) = start(&desk);
    let mut request = chat("", false);
    request["messages"] = json!([
        { "role": "assistant", "content": "Welcome" },
        { "role": "user", "content": "q1" },
        { "role": "user", "content": "please" },
        { "role": "assistant", "content": "wrong\n\n[The text above is withdrawn.]\n\na1" },
        { "role": "user", "content": [{ "type": "text", "text": "{\"a\": 1}" }] },
    ]);
    let seen = |request: &Value| {
        assert_eq!(
            app.post(PATH, request).json(200)["choices"][0]["message"]["content"],
            "ok"
        );
        Value::from_iter(
            model.requests().pop().unwrap().body["messages"]
                .as_array()
                .unwrap()
                .iter()
                .map(|message| message["content"].clone()),
        )
    };
    let first = [
        "Help.",
        "(no text)",
        "Welcome",
        "q1\n\nplease",
        "a1",
        "{\"a\": 1}",
    ];
    assert_eq!(seen(&request), json!(first));
    request["metadata"] = json!({ "thread": "t" });
    request["tools"] = json!([{}]);
    assert_eq!(seen(&request), json!(first));
    assert_eq!(
        seen(&request),
        json!([&first[..], &["ok", "{\"a\": 1}"]].concat())
    );
    for (key, value) in [
        ("n", json!(2)),
        ("tool_choice", json!("required")),
        ("response_format", json!({ "type": "json_object" })),
        ("messages", json!([])),
        (
            "messages",
            json!([{ "role": "user", "content": [{ "type": "image_url" }] }]),
        ),
    ] {
        let mut request = chat("hi", true);
        request["tools"] = json!([{}]);
        request[key] = value;
        assert_eq!(
            app.post(PATH, &request).json(400)["error"]["code"],
            "malformed"
        );
    }
}

#[test]
fn a_chat_shows_the_reply_and_no_text_that_is_meant_for_others() {
    let (_model, desk) = team();
    let (_up, app) = start(&desk);
    for topic in ["clerk", "team"] {
        let mut request = chat("hi", true);
        request["model"] = json!(topic);
        let chunks: Vec<Value> = app.post(PATH, &request).collect();
        assert_eq!(
            (
                chunks.last().unwrap(),
                &chunks[chunks.len() - 2]["choices"][0]["finish_reason"]
            ),
            (&json!("[DONE]"), &json!("stop"))
        );
        assert_eq!(content(chunks), "Hello", "{topic}");
    }
}

#[test]
fn a_chat_marks_withdrawn_text_and_a_repeated_request_gets_a_clean_answer() {
    let go = Counter::default();
    let held = go.clone();
    let model = Mock::new(move |request| match request.number {
        0 => Reply {
            pause: Some((Reply::break_off("Yes").body.len(), held.clone(), 1)),
            ..Reply::break_off("Yes")
        },
        _ => Reply::say("No."),
    });
    let desk = clerk(&[&model.section("")]);
    let (_up, app) = start(&desk);
    let send = || {
        app.send(
            &format!("POST {PATH}"),
            &[("idempotency-key", "k")],
            &chat("hi", true).to_string(),
        )
    };
    let mut stream = send();
    assert_eq!(content(stream.by_ref().take(2)), "Yes");
    go.add();
    assert_eq!(content(stream), "\n\n[The text above is withdrawn.]\n\nNo.");
    assert_eq!(content(send()), "No.");
}

#[test]
fn a_chat_ends_while_people_decide_and_its_key_gets_the_answer_later() {
    let Refunds { desk, shop, _model } = Refunds::new("");
    let (up, app) = start(&desk);
    let send = |is_streamed| {
        app.send(
            &format!("POST {PATH}"),
            &[("idempotency-key", "k")],
            &chat("refund", is_streamed).to_string(),
        )
    };
    assert_eq!(send(false).json(200)["manes"]["status"], "waiting");
    assert_eq!(content(send(true)), "[This request waits for a person.]");
    let lena = client(&desk, &up, "lena --approve leads");
    decide(
        &lena,
        &lena.get("/v1/decisions").json(200)[0],
        json!({ "decision": "approve" }),
    )
    .json(200);
    assert_eq!(
        send(false).json(200)["choices"][0]["message"]["content"],
        "ok"
    );
    assert_eq!(
        (shop.calls().len(), listed(&desk, "flows", "status")),
        (1, vec!["done".to_owned()])
    );
}

#[test]
fn a_message_behind_a_question_in_its_thread_does_not_hang() {
    let Refunds {
        desk,
        shop: _shop,
        _model,
    } = Refunds::new("");
    let (_up, app) = start(&desk);
    let send = |text, is_streamed| {
        app.send(
            &format!("POST {PATH}"),
            &[("manes-thread", "t")],
            &chat(text, is_streamed).to_string(),
        )
    };
    for text in ["refund", "any news?"] {
        assert_eq!(send(text, false).json(200)["manes"]["status"], "waiting");
    }
    assert_eq!(
        content(send("hello?", true)),
        "[This request waits for a person.]"
    );
    manes(&desk, "run clerk again --user ada --thread t")
        .refuses(6, &["an earlier event of this thread"]);
}

#[test]
fn a_chat_gets_no_commentary_before_the_final_answer() {
    let model = Mock::new(|_| {
        let message = |(phase, text)| {
            [
                json!({ "type": "response.output_item.added", "item": { "type": "message", "phase": phase } }),
                json!({ "type": "response.output_text.delta", "delta": text }),
            ]
        };
        let mut events = [("commentary", "One moment."), ("final_answer", "42")]
            .map(message)
            .concat();
        events.push(json!({ "type": "response.completed", "response": { "status": "completed" } }));
        Reply::events(&events)
    });
    let desk = clerk(&[&model.model("default", "openai_resp/m", "")]);
    let (_up, app) = start(&desk);
    assert_eq!(content(app.post(PATH, &chat("hi", true))), "42");
}

#[test]
fn a_chat_gets_no_reasoning_and_its_answer_once() {
    let go = Counter::default();
    let held = go.clone();
    let model =
        Mock::new(move |_| Reply::say_slowly(["<think>A fraud?</think>\nHel", "lo"], &held, 1));
    let desk = clerk(&[&model.section("")]);
    let (_up, app) = start(&desk);
    let mut stream = app.post(PATH, &chat("hi", true));
    assert_eq!(content(stream.by_ref().take(2)), "Hel");
    go.add();
    assert_eq!(content(stream), "lo");
}

#[test]
fn a_script_begins_again_at_each_message_of_a_chat() {
    let desk = clerk(&["[model.default]\nuses = \"script:model.toml\""]);
    std::fs::write(desk.folder().join("model.toml"), "[[reply]]\ntext = \"ok\"").unwrap();
    let (_up, app) = start(&desk);
    let mut request = chat("", true);
    request["messages"] = ["user", "assistant", "user"]
        .iter()
        .map(|role| json!({ "role": role, "content": "hi" }))
        .collect();
    assert_eq!(content(app.post(PATH, &request)), "ok");
}

#[test]
fn a_spent_budget_has_its_own_error() {
    let model = Mock::new(|request| {
        if request.text.contains("bad") {
            Reply::error(400, "too long")
        } else {
            Reply::say("ok")
        }
    });
    let desk = clerk(&[
        "budget = [\"1 call per user per month\"]",
        &model.section(""),
    ]);
    let (_up, app) = start(&desk);
    app.post(PATH, &chat("hi", false)).json(200);
    assert_eq!(
        app.post(PATH, &chat("hi", false)).json(402)["error"]["code"],
        "over-budget"
    );
    for (user, code) in [("ada", "over-budget"), ("bob", "refused")] {
        let end = app
            .post(
                "/v1/runs",
                &json!({ "topic": "clerk", "data": "bad", "user": user }),
            )
            .last();
        assert_eq!(end.unwrap()["code"], code);
    }
}
