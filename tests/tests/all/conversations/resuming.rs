//! Clients of Responses and `useChat` come back for an answer, and for what they have sent.

use super::shop::{Shop, counts, messages};
use crate::front_door::start;
use crate::models::mock::{Mock, Reply, clerk};
use crate::waiting::Counter;
use manes_tests::door::DoorClient;
use serde_json::{Value, json};

fn text(events: &[Value]) -> String {
    events
        .iter()
        .filter_map(|event| event["delta"].as_str())
        .collect()
}

fn path(response: &Value) -> String {
    format!("/v1/responses/{}", response["id"].as_str().unwrap())
}

fn in_background() -> Value {
    json!({ "model": "clerk", "input": "Hello", "background": true, "stream": true })
}

#[test]
fn a_response_resumes_after_each_of_its_events() {
    let go = Counter::default();
    let gate = go.clone();
    let model = Mock::new(move |_| Reply::say_slowly(["Good mor", "ning, Zoë"], &gate, 1));
    let desk = clerk(&[&model.section("")]);
    let (_up, app) = start(&desk);
    let mut stream = app.post("/v1/responses", &in_background());
    let mut live: Vec<_> = stream.by_ref().take(4).collect();
    go.add();
    live.extend(stream);
    assert_eq!(text(&live), "Good morning, Zoë");
    let path = path(&live[0]["response"]);
    for last in 0..live.len() {
        let rest: Vec<_> = app
            .get(&format!("{path}?stream=true&starting_after={last}"))
            .collect();
        assert_eq!(
            (rest.len(), text(&rest)),
            (live.len() - last - 1, text(&live[last + 1..]))
        );
    }
}

#[test]
fn a_resumed_response_withdraws_the_text_of_a_failed_request() {
    let model = Mock::new(|request| match request.number {
        0 => Reply::break_off("We will "),
        _ => Reply::say("We cannot pay."),
    });
    let desk = clerk(&[&model.section("")]);
    let (_up, app) = start(&desk);
    let end = app.post("/v1/responses", &in_background()).last().unwrap();
    let rest: Vec<_> = app
        .get(&format!(
            "{}?stream=true&starting_after=4",
            path(&end["response"])
        ))
        .collect();
    assert_eq!(rest[0]["sequence_number"], 5);
    assert_eq!(
        text(&rest),
        "\n\n[The text above is withdrawn.]\n\nWe cannot pay."
    );
}

#[test]
fn a_resumed_response_withdraws_the_text_before_a_crash() {
    let go = Counter::default();
    let gate = go.clone();
    let model = Mock::new(move |request| match request.number {
        0 => Reply::say_slowly(["Yes ", "we pay."], &gate, 1),
        _ => Reply::say("No refund."),
    });
    let desk = clerk(&[&model.section("")]);
    let (up, app) = start(&desk);
    let live: Vec<_> = app
        .post("/v1/responses", &in_background())
        .take(4)
        .collect();
    up.kill();
    go.add();
    let up = desk.up_with(&["--listen", "127.0.0.1:0"]);
    let path = path(&live[0]["response"]) + "?stream=true&starting_after=3";
    let rest: Vec<_> = DoorClient::new(&up.ready, &app.token).get(&path).collect();
    counts(&text(&rest), &[("withdrawn.]\n\nNo refund.", 1)]);
}

#[test]
fn a_response_keeps_its_metadata_and_does_not_pass_its_instructions_on() {
    let shop = Shop::new("", "");
    let mut request = json!({
        "model": "clerk", "metadata": { "ticket": "T7" }, "input": [{ "role": "system", "content": "Lasting" }, { "role": "user", "content": "Hi" }],
    });
    for instructions in ["French", "French", "Dutch", ""] {
        request["instructions"] = json!(instructions);
        let response = shop.ada.post("/v1/responses", &request).json(200);
        assert_eq!(response["metadata"], request["metadata"]);
        assert_eq!(
            shop.ada.get(&path(&response)).json(200)["metadata"],
            request["metadata"]
        );
        counts(
            &shop.prompt(),
            &["French", "Dutch"].map(|word| (word, usize::from(word == instructions))),
        );
        (request["input"], request["previous_response_id"]) =
            (json!("More"), response["id"].clone());
    }
    counts(
        &shop.prompt(),
        &[
            ("Lasting", 1),
            ("T7", 0),
            ("for this answer", 0),
            ("cannot see", 0),
        ],
    );
}

#[test]
fn a_page_gets_the_answer_that_ends_between_its_two_requests() {
    let shop = Shop::new("", "");
    let parts =
        json!([{ "type": "text", "text": "slowly" }, { "type": "data-cart", "data": "socks" }]);
    let sent = json!([{ "id": "m", "role": "user", "parts": parts }]);
    drop(shop.ada.post(
        "/v1/use-chat/clerk",
        &json!({ "id": "t", "messages": sent, "resumable": true }),
    ));
    let get = |rest: &str| shop.ada.get(&format!("/v1/use-chat/clerk/t{rest}"));
    // One of these pages never asks for the stream.
    for _ in 0..2 {
        assert_eq!(get("").json(200), sent);
    }
    shop.go.add();
    shop.until_idle();
    for rest in ["/stream", ""] {
        counts(&get(rest).text(), &[("Answer 0.", 1)]);
    }
    assert_eq!(get("/stream").status, 204);
    counts(&shop.prompt(), &[("socks", 0), ("attachment", 0)]);
}

#[test]
fn a_page_that_has_joined_an_answer_does_not_get_it_again() {
    let shop = Shop::new("", "");
    let request = json!({ "id": "t", "messages": messages(&["slowly"]), "resumable": true });
    drop(shop.ada.post("/v1/use-chat/clerk", &request));
    shop.ada.get("/v1/use-chat/clerk/t").json(200);
    let resume = || shop.ada.get("/v1/use-chat/clerk/t/stream");
    let joined = resume();
    shop.go.add();
    counts(&joined.text(), &[("Answer 0.", 1)]);
    shop.until_idle();
    assert_eq!(resume().status, 204);
}
