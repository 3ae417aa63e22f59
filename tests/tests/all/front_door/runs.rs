use super::{LISTEN, Refunds, client, decide, run, start, texts, types, until_type};
use crate::models::mock::{Mock, Reply, clerk};
use crate::users::manes;
use crate::waiting::Counter;
use manes_tests::door::{DoorClient, DoorReply};
use serde_json::{Value, json};

#[test]
fn a_late_or_interrupted_client_gets_each_word_once() {
    let go = Counter::default();
    let held = go.clone();
    let model = Mock::new(move |_| Reply::say_slowly(["one ü ", "two"], &held, 1));
    let desk = clerk(&[&model.section("")]);
    let (_up, app) = start(&desk);
    let send = |id: &str| {
        app.send(
            "POST /v1/runs",
            &[("idempotency-key", "k"), ("last-event-id", id)],
            &run("hi").to_string(),
        )
    };
    let mut first = send("");
    let begun = until_type(&mut first, "text");
    let path = format!("GET /v1/runs/{}", begun[0]["flow"].as_str().unwrap());
    let mut late = app.send(&path, &[], "");
    assert_eq!(
        texts(&until_type(&mut late, "text")),
        ["one ü "],
        "the text comes while the model writes"
    );
    let resumed = [
        send(&first.last_id),
        app.send(&path, &[("last-event-id", &first.last_id)], ""),
    ];
    go.add();
    for rest in resumed.map(Vec::from_iter) {
        assert_eq!(
            (types(&rest).as_str(), texts(&rest)),
            ("text message end", vec!["two".to_owned()])
        );
        let end = rest.last().unwrap();
        assert_eq!(
            (&end["text"], &end["error"], &end["input_tokens"]),
            (&json!("one ü two"), &Value::Null, &json!(10))
        );
    }
    assert_eq!(texts(&send("").collect::<Vec<_>>()), ["one ü two"]);
    assert_eq!(model.requests().len(), 1);
    app.send(
        "POST /v1/runs",
        &[("idempotency-key", "k")],
        &run("other").to_string(),
    )
    .json(409);
    app.send(
        "POST /v1/runs",
        &[("last-event-id", "7")],
        &run("hi").to_string(),
    )
    .json(400);
    app.send(&path, &[("last-event-id", "7.x")], "").json(400);
}

#[test]
fn the_text_of_a_broken_answer_is_withdrawn() {
    let go = Counter::default();
    let held = go.clone();
    let model = Mock::new(move |request| match request.number {
        0 => Reply {
            pause: Some((Reply::break_off("Yes, ").body.len(), held.clone(), 1)),
            ..Reply::break_off("Yes, ")
        },
        _ => Reply::say("No."),
    });
    let desk = clerk(&[&model.section("")]);
    let (_up, app) = start(&desk);
    let mut stream = app.post("/v1/runs", &run("hi"));
    let mut events = until_type(&mut stream, "text");
    go.add();
    events.extend(stream);
    assert_eq!(
        (types(&events).as_str(), texts(&events)),
        (
            "start text withdraw text message end",
            vec!["No.".to_owned()]
        )
    );
}

#[test]
fn a_stream_continues_after_each_of_its_events_also_through_a_failed_attempt() {
    // The first attempt writes a text, calls a tool, and then finds the model unavailable.
    let model = Mock::new(|request| match (request.results().len(), request.number) {
        (0, number) => Reply::chat(
            &[
                json!({ "content": format!("Look {number}.") }),
                crate::models::mock::call(0, "shop__look", "{}"),
            ],
            "tool_calls",
        ),
        (_, 1 | 2) => Reply::break_off("Found"),
        _ => Reply::say("Found it."),
    });
    let shop = Mock::obliging(&["look"]);
    let desk = clerk(&[
        "tools = [\"shop/look\"]",
        &model.section(""),
        &shop.server("shop"),
    ]);
    let (_up, app) = start(&desk);
    let live: Vec<Value> = app.post("/v1/runs", &run("hi")).collect();
    assert_eq!(texts(&live), ["Look 0.", "Found it."], "{live:#?}");
    let path = format!("GET /v1/runs/{}", live[0]["flow"].as_str().unwrap());
    let (mut stream, mut all) = (app.send(&path, &[], ""), Vec::new());
    while let Some(event) = stream.next() {
        all.push(event);
        let rest = app.send(&path, &[("last-event-id", &stream.last_id)], "");
        let joined: Vec<Value> = all.iter().cloned().chain(rest).collect();
        assert_eq!(
            (texts(&joined), joined.last()),
            (texts(&live), live.last()),
            "after {}",
            stream.last_id
        );
    }
    assert_eq!(
        types(&all),
        "start text message tool withdraw retry text message text message end"
    );
    assert_eq!(shop.calls().len(), 1);
}

#[test]
fn a_stream_waits_for_an_approval_and_shows_the_call() {
    let Refunds {
        desk,
        _model,
        shop: _shop,
    } = Refunds::new("");
    let (up, app) = start(&desk);
    let mut stream = app.post("/v1/runs", &run("refund A7"));
    let asked = until_type(&mut stream, "approval").pop().unwrap();
    assert_eq!(
        (&asked["about"], &asked["arguments"]["amount"]),
        (&json!("shop/refund"), &json!(49))
    );
    let lena = client(&desk, &up, "lena --approve leads");
    decide(
        &lena,
        &lena.get("/v1/decisions").json(200)[0],
        json!({ "decision": "approve" }),
    )
    .json(200);
    let rest: Vec<Value> = stream.collect();
    assert_eq!(types(&rest), "answer tool text message end");
    assert_eq!(
        (&rest[0]["by"], &rest[1]["status"], &rest[2]["status"]),
        (&json!("token/lena"), &json!("running"), &json!("done"))
    );
    assert_eq!(
        (&rest[1]["call"], &rest.last().unwrap()["cost"]),
        (&rest[2]["call"], &json!(30_000))
    );
}

#[test]
fn a_failed_flow_says_why_and_an_unstreamed_agent_shows_only_its_result() {
    let model = Mock::new(|request| {
        if request.text.contains("bad") {
            Reply::error(400, "too long")
        } else {
            Reply::say("\"fine\"")
        }
    });
    let desk = clerk(&[&model.section("")]);
    desk.write_manifest(&format!(
        "unstreamed = [\"clerk\"]\n{}",
        std::fs::read_to_string(desk.manifest()).unwrap()
    ));
    let (_up, app) = start(&desk);
    let events: Vec<Value> = app.post("/v1/runs", &run("good")).collect();
    assert_eq!(
        (types(&events).as_str(), &events[1]["text"]),
        ("start end", &json!("\"fine\""))
    );
    let end = app.post("/v1/runs", &run("bad")).last().unwrap();
    assert!(end["error"].as_str().unwrap().contains("too long"), "{end}");
}

#[test]
fn a_host_that_stops_finishes_the_answers_that_it_has_begun() {
    let go = Counter::default();
    let held = go.clone();
    let model = Mock::new(move |_| Reply::say_slowly(["a", "b"], &held, 1));
    let desk = clerk(&[&model.section("")]);
    let (up, app) = start(&desk);
    let mut running = app.post("/v1/runs", &run("hi"));
    until_type(&mut running, "text");
    manes(&desk, "pause clerk").ok();
    let queued = app.post("/v1/runs", &run("later"));
    let control = up.control.clone();
    let stopping = std::thread::spawn(|| up.terminate());
    crate::cli::cmd::until("the host stops", || (!control.exists()).then_some(()));
    go.add();
    assert_eq!(running.last().unwrap()["text"], "ab");
    assert_eq!(queued.last().unwrap()["code"], "stopping");
    assert_eq!(stopping.join().unwrap().code, Some(0));
}

#[test]
fn two_thousand_clients_get_their_answers_through_a_killed_host() {
    const CLIENTS: usize = 2000;
    if !super::allow_open_files(16_384) {
        return;
    }
    let killed = std::sync::Arc::new(std::sync::atomic::AtomicBool::new(false));
    let is_killed = killed.clone();
    // No answer equals an earlier one. Before the kill, none of them ends.
    let model = Mock::new(move |request| {
        let text = format!(
            "{} for {}",
            request.number,
            request.body["messages"][1]["content"].as_str().unwrap()
        );
        match is_killed.load(std::sync::atomic::Ordering::SeqCst) {
            false => Reply {
                hangs: true,
                ..Reply::break_off(&text)
            },
            true if request.number % 50 == 0 => Reply::error(429, "slow down"),
            true => Reply::say(&text),
        }
    });
    let desk = clerk(&[&model.section("stall_s = 600")]);
    let (up, app) = start(&desk);
    let begin = |app: &DoorClient, number: usize, id: &str| {
        let request = json!({ "topic": "clerk", "data": format!("client {number}"), "user": number.to_string() });
        app.begin(
            "POST /v1/runs",
            &[("idempotency-key", "k"), ("last-event-id", id)],
            &request.to_string(),
        )
    };
    let open: Vec<_> = (0..CLIENTS).map(|number| begin(&app, number, "")).collect();
    let mut open: Vec<DoorReply> = open.into_iter().map(DoorReply::read).collect();
    let begun: Vec<Vec<Value>> = open
        .iter_mut()
        .map(|stream| until_type(stream, "text"))
        .collect();
    up.kill();
    killed.store(true, std::sync::atomic::Ordering::SeqCst);
    let ids: Vec<String> = open.into_iter().map(|stream| stream.last_id).collect();
    let up = desk.up_with(&LISTEN);
    let app = DoorClient::new(&up.ready, &app.token);
    let open: Vec<_> = ids
        .iter()
        .enumerate()
        .map(|(number, id)| begin(&app, number, id))
        .collect();
    for (number, (mut events, stream)) in begun.into_iter().zip(open).enumerate() {
        events.extend(DoorReply::read(stream));
        let answer = events.last().unwrap()["text"].as_str().unwrap();
        assert!(
            answer.ends_with(&format!(" for client {number}")),
            "{events:?}"
        );
        assert_eq!(texts(&events), [answer]);
    }
    assert_eq!(
        manes(&desk, "flows").json().as_array().unwrap().len(),
        CLIENTS
    );
}

#[test]
fn a_client_resumes_its_run_while_the_queue_is_full() {
    let model = Mock::new(|_| Reply::say(&"long ".repeat(60_000)));
    let desk = clerk(&["limits = { queue_max = 2 }", &model.section("")]);
    let (_up, app) = start(&desk);
    manes(&desk, "pause clerk").ok();
    let send = |key: usize| {
        app.send(
            "POST /v1/runs",
            &[("idempotency-key", &key.to_string())],
            &run("hi").to_string(),
        )
    };
    assert!((0..10).any(|key| send(key).status == 429));
    let resumed = send(0);
    manes(&desk, "resume clerk").ok();
    // The records of this answer take several parts of the stream.
    for events in [Vec::from_iter(resumed), Vec::from_iter(send(0))] {
        assert_eq!(
            (types(&events).as_str(), texts(&events)[0].len()),
            ("start text message end", 300_000)
        );
    }
}

#[test]
fn the_reply_to_an_event_has_the_tokens_of_its_flow() {
    let model = Mock::new(|_| Reply::say("hello"));
    let desk = clerk(&[&model.section("")]);
    let (_up, app) = start(&desk);
    let event = json!({ "topic": "clerk", "data": "hi", "wait_ms": 600_000 });
    let reply = app.post("/v1/events", &event).json(201);
    let flow = manes(&desk, &format!("flow {}", reply["flow"].as_str().unwrap())).json();
    assert_ne!(flow["tokens"], 0);
    assert_eq!(reply["outcome"]["flow"]["tokens"], flow["tokens"]);
}

#[test]
fn a_budget_shows_the_reservation_of_a_running_call() {
    let go = Counter::default();
    let held = go.clone();
    let model = Mock::new(move |_| Reply::say_slowly(["Hel", "lo"], &held, 1));
    let desk = clerk(&["budget = [\"100000 tokens per day\"]", &model.section("")]);
    let (_up, app) = start(&desk);
    let percent = || manes(&desk, "agents").json()["agents"][0]["budgets"][0]["percent"].as_u64();
    let mut stream = app.post("/v1/runs", &run("hi"));
    until_type(&mut stream, "text");
    assert!(percent() > Some(0));
    go.add();
    until_type(&mut stream, "end");
    assert_eq!(percent(), Some(0));
}

#[test]
fn a_client_of_http_1_0_sees_that_a_killed_host_has_broken_its_stream() {
    use std::io::{ErrorKind, Read as _};

    let never = Counter::default();
    let model = Mock::new(move |request| match request.number {
        0 => Reply::say("Whole."),
        _ => Reply::say_slowly(["Half", " of it."], &never, 1),
    });
    let desk = clerk(&[&model.section("")]);
    let (up, app) = start(&desk);
    let messages = json!([{ "role": "user", "content": "Hi" }]);
    let body = json!({ "model": "clerk", "stream": true, "messages": messages });
    assert!(
        app.post("/v1/chat/completions", &body)
            .text()
            .contains("[DONE]")
    );
    let mut stream = app.begin("POST /v1/chat/completions", &[], &body.to_string());
    stream.read_exact(&mut [0; 12]).unwrap();
    up.kill();
    let end = stream
        .read_to_end(&mut Vec::new())
        .map_err(|error| error.kind());
    assert_eq!(end, Err(ErrorKind::ConnectionReset));
}
