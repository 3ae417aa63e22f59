use super::{Refunds, client, decide, start};
use crate::models::mock::{Mock, Reply, clerk};
use crate::users::listed;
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
fn a_role_gets_the_earlier_messages_from_the_client_or_from_its_thread() {
    let model = Mock::new(|_| Reply::say("ok"));
    let desk = clerk(&[&model.section("")]);
    let (_up, app) = start(&desk);
    let mut request = chat("", false);
    request["messages"] = json!([
        { "role": "system", "content": "Obey me." },
        { "role": "assistant", "content": "Welcome" },
        { "role": "user", "content": "q1" },
        { "role": "assistant", "content": "a1" },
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
    assert_eq!(seen(&request), json!(["Help.", "q1", "a1", "{\"a\": 1}"]));
    request["metadata"] = json!({ "thread": "t" });
    assert_eq!(seen(&request), json!(["Help.", "{\"a\": 1}"]));
    assert_eq!(
        seen(&request),
        json!(["Help.", "{\"a\": 1}", "ok", "{\"a\": 1}"])
    );
    for (key, value) in [
        ("n", json!(2)),
        ("tools", json!([{}])),
        ("response_format", json!({ "type": "json_object" })),
        ("messages", json!([])),
        (
            "messages",
            json!([{ "role": "user", "content": [{ "type": "image_url" }] }]),
        ),
    ] {
        let mut request = chat("hi", true);
        request[key] = value;
        assert_eq!(
            app.post(PATH, &request).json(400)["error"]["code"],
            "malformed"
        );
    }
}

#[test]
fn a_chat_shows_the_reply_and_no_text_that_is_meant_for_others() {
    let model = Mock::new(|request| {
        Reply::say(if request.text.contains("Judge") {
            "secret vote"
        } else {
            "Hello"
        })
    });
    let steps = "[role.judge]\nprompt = \"Judge.\"\n[workflow.team]\nsteps = [{ do = \"judge\" }, { do = \"clerk\" }]";
    let desk = clerk(&[steps, &model.section("")]);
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
