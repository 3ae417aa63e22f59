//! A chat token sees its own messages, the answers, and that something waits.

use super::shop::{Shop, counts, messages};
use crate::cli::cmd::until;
use crate::cli::desk::Desk;
use crate::front_door::{client, start};
use crate::models::mock::{Mock, Reply, clerk};
use crate::users::manes;
use manes_tests::door::DoorClient;
use serde_json::{Value, json};
use std::io::Read as _;
use std::time::Duration;

/// A streamed message in each protocol, each in its own thread.
pub(super) fn submissions(topic: &str, text: &str) -> [(String, Value); 6] {
    let messages = messages(&[text]);
    let modes = ["values", "updates", "custom", "messages", "messages-tuple"];
    [
        (
            "/v1/runs".to_owned(),
            json!({ "topic": topic, "data": text }),
        ),
        (
            "/v1/chat/completions".to_owned(),
            json!({ "model": topic, "messages": messages, "stream": true }),
        ),
        (
            "/v1/responses".to_owned(),
            json!({ "model": topic, "input": text, "stream": true }),
        ),
        (
            format!("/v1/ag-ui/{topic}"),
            json!({ "threadId": format!("a-{topic}"), "runId": "1", "messages": messages }),
        ),
        (
            format!("/v1/use-chat/{topic}"),
            json!({ "id": format!("u-{topic}"), "messages": messages }),
        ),
        (
            format!("/v1/langgraph/threads/{topic}/runs/stream"),
            json!({ "assistant_id": topic, "input": { "messages": messages }, "stream_mode": modes }),
        ),
    ]
}

/// What all routes answer about the flow in the thread `topic`. A stream is read until it falls silent.
fn everything(client: &DoorClient, staff: &DoorClient, topic: &str) -> String {
    let flows = staff
        .get(&format!("/v1/flows?user=ada&thread={topic}"))
        .json(200);
    let flow = flows[0]["flow"].as_str().unwrap();
    let mut all = Vec::new();
    for (method, path) in manes_server::routes()
        .into_iter()
        .filter(|(_, path)| !path.ends_with("/cancel") && !path.ends_with(".json"))
    {
        let path = path
            .replace("{topic}", topic)
            .replace("{thread}", topic)
            .replace("{response}", "resp_{flow}")
            .replace("{flow}", flow)
            .replace(['{', '}'], "");
        let mut stream = client.begin(
            &format!("{method} {path}"),
            &[(
                "Last-Event-ID",
                if path == "/v1/flows/stream" { "0" } else { "" },
            )],
            "",
        );
        if path.ends_with("/stream")
            || path.ends_with("/join")
            || path.ends_with("/text")
            || path.starts_with("/v1/runs/")
        {
            stream
                .set_read_timeout(Some(Duration::from_millis(500)))
                .unwrap();
        }
        let _is_silent = stream.read_to_end(&mut all);
    }
    String::from_utf8(all).unwrap()
}

#[test]
fn no_route_shows_a_customer_anything_internal() {
    let model =
        Mock::new(
            |request| match request.body["messages"][0]["content"].as_str().unwrap() {
                "CANARY broken" => Reply::error(400, "CANARY provider"),
                "CANARY judge" if request.results().is_empty() => {
                    Reply::call("shop__note", r#"{"text":"CANARY argument"}"#)
                }
                "CANARY judge" | "CANARY draft" => Reply::say("CANARY opinion"),
                _ => Reply::say("We will write to you."),
            },
        );
    let shop = Mock::tools(&["note"], |_| {
        json!({ "content": [{ "type": "text", "text": "CANARY result" }] }).to_string()
    });
    let agents = r#"
        [role.judge]
        prompt = "CANARY judge"
        tools = ["shop/note"]
        [role.first]
        prompt = "CANARY draft"
        [role.second]
        prompt = "Reply."
        subscribe = ["first.done"]
        [role.broken]
        prompt = "CANARY broken"
        [role.shaped]
        prompt = "CANARY draft"
        answer = { sum = "number" }
        [workflow.team]
        steps = [{ do = "judge" }, { do = "shop/note", with = ["judge"] }, { do = "people/CANARY", with = ["judge"] }, { do = "clerk", with = "event" }]
        [chat]
        answered_by = ["team", "second", "broken", "shaped"]
        [people.CANARY]"#;
    let desk = clerk(&[agents, &model.section(""), &shop.server("shop")]);
    let (up, _) = start(&desk);
    let ada = client(
        &desk,
        &up,
        "page --chat --topics team,first,broken,shaped --users ada",
    );
    let staff = client(&desk, &up, "lena --approve * --operate");
    manes(&desk, "run clerk CANARY --user bob --thread team").ok();
    let mut seen = String::new();
    for topic in ["team", "first", "broken", "shaped"] {
        let streams = submissions(topic, "my question").map(|(path, body)| ada.post(&path, &body));
        seen += &ada.post("/v1/events", &json!({ "topic": topic, "content_type": "text/plain", "data": "hi", "wait_ms": 600_000 })).json(201).to_string();
        let call = json!({ "jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": { "name": topic, "arguments": { "text": "hi" } } });
        seen += &ada
            .send(
                "POST /v1/mcp",
                &[
                    ("Accept", "application/json, text/event-stream"),
                    ("Content-Type", "application/json"),
                ],
                &call.to_string(),
            )
            .text();
        if topic == "team" {
            let letters = until("all questions", || {
                staff
                    .get("/v1/decisions")
                    .json(200)
                    .as_array()
                    .filter(|open| open.len() == 8)
                    .cloned()
            });
            seen += &everything(&ada, &staff, topic);
            ada.post(
                "/v1/langgraph/threads/team/runs/wait",
                &json!({ "assistant_id": topic, "command": { "resume": true } }),
            )
            .json(403);
            for letter in letters {
                let path = format!("/v1/decisions/{}", letter["activation"].as_str().unwrap());
                let answer = json!({ "decision": "approve", "question": letter["id"], "by": "CANARY", "reason": "CANARY reason", "wait_ms": 600_000 });
                ada.post(&path, &answer).json(403);
                staff.post(&path, &answer).json(200);
                let score = staff.post(
                    &format!("/v1/flows/{}/score", letter["flow"].as_str().unwrap()),
                    &json!({ "score": 0, "by": "lena", "reason": "CANARY score" }),
                );
                assert_eq!(score.status, 204);
            }
        }
        seen.extend(streams.map(|stream| stream.text()));
        manes(
            &desk,
            &format!("run clerk CANARY --user ada --thread {topic}"),
        )
        .ok();
        seen += &everything(&ada, &staff, topic);
    }
    assert_eq!(seen.lines().find(|line| line.contains("CANARY")), None);
    for text in [
        "my question",
        "We will write to you.",
        "waits for a person",
        "could not be completed",
    ] {
        assert!(seen.contains(text), "{text}");
    }
    let flows = staff.get("/v1/flows").json(200);
    let inside: String = flows
        .as_array()
        .unwrap()
        .iter()
        .map(|flow| {
            staff
                .get(&format!("/v1/flows/{}", flow["flow"].as_str().unwrap()))
                .text()
        })
        .collect();
    for place in ["provider", "argument", "opinion", "result", "score"] {
        assert!(inside.contains(&format!("CANARY {place}")), "{place}");
    }
}

#[test]
fn the_manifest_shows_tools_and_a_token_names_only_its_users() {
    let shop = Shop::new("", "[chat]\nshow_tools = [\"shop/*\"]");
    let request = json!({ "topic": "clerk", "data": "pay", "user": "ada" });
    counts(
        &shop.ada.post("/v1/runs", &request).text(),
        &[("order-0", 2), ("\"type\":\"text\"", 1)],
    );
    client(&shop.desk, &shop.up, "guest --chat --topics clerk")
        .post("/v1/runs", &request)
        .json(403);
    manes(&shop.desk, "token create both --chat --topics clerk --read").exits(2);
}

#[test]
fn a_workflow_passes_unstreamed_text_to_no_token() {
    let model = Mock::new(|_| Reply::say("CANARY"));
    let shop = Mock::obliging(&["note"]);
    let steps = r#"steps = [{ do = "clerk" }, { do = "shop/note", with = ["clerk"] }, { do = "people/leads", with = ["clerk"] }]"#;
    let desk = clerk(&[
        "[workflow.team]",
        steps,
        "[people.leads]",
        &model.section(""),
        &shop.server("shop"),
    ]);
    desk.write_manifest(&format!(
        "unstreamed = [\"clerk\"]\n{}",
        std::fs::read_to_string(desk.manifest()).unwrap()
    ));
    let (_up, app) = start(&desk);
    let mut stream = app.post(
        "/v1/runs",
        &json!({ "topic": "team", "data": "hi", "user": "ada", "thread": "team" }),
    );
    let seen = json!(crate::front_door::until_type(&mut stream, "approval")).to_string()
        + &everything(&app, &app, "team");
    assert!(seen.contains("shop/note") && seen.contains("people/leads"));
    assert_eq!(seen.lines().find(|line| line.contains("CANARY")), None);
}

#[test]
fn the_result_of_an_agent_that_listens_is_no_answer() {
    let model = Mock::new(|request| {
        Reply::say(if request.text.contains("Audit.") {
            "CANARY"
        } else {
            "Hello"
        })
    });
    for more in [
        "subscribe = [\"clerk\"]",
        "subscribe = [\"clerk.done\"]\n[chat]\nanswered_by = [\"clerk\"]",
    ] {
        let desk = clerk(&[
            "[role.audit]\nprompt = \"Audit.\"",
            more,
            &model.section(""),
        ]);
        let (up, _) = start(&desk);
        let ada = client(&desk, &up, "page --chat --topics clerk --users ada");
        let streams = submissions("clerk", "hi").map(|(path, body)| ada.post(&path, &body).text());
        for seen in streams.into_iter().chain([everything(&ada, &ada, "clerk")]) {
            assert!(seen.contains("Hello") && !seen.contains("CANARY"), "{seen}");
        }
    }
}

/// A host on which `checker` subscribes to the answers of `clerk`. Only the one that `speaker` names says nothing internal.
fn checked_clerk(speaker: &'static str, more: &str) -> (Mock, Desk) {
    let model = Mock::new(move |request| {
        let is_checker = request.text.contains("Check.");
        Reply::say(if is_checker == (speaker == "checker") {
            "Hello"
        } else {
            "CANARY"
        })
    });
    let checker = "[role.checker]\nprompt = \"Check.\"\nsubscribe = [\"clerk.done\"]";
    let desk = clerk(&[checker, more, &model.section("")]);
    (model, desk)
}

#[test]
fn no_token_can_chat_while_it_is_unclear_which_agent_answers() {
    let (model, desk) = checked_clerk("clerk", "");
    let (up, app) = start(&desk);
    let ada = client(&desk, &up, "page --chat --topics clerk --users ada");
    // An application may still follow the whole flow on the first route, which is no chat.
    for (token, skipped) in [(&ada, 0), (&app, 1)] {
        for (path, body) in submissions("clerk", "hi").into_iter().skip(skipped) {
            let refusal = token.post(&path, &body).text();
            assert!(refusal.contains("answered_by"), "{path}: {refusal}");
            assert_eq!(refusal.contains("checker"), skipped == 1, "{refusal}");
        }
    }
    assert!(model.requests().is_empty());
    manes(&desk, "run clerk hi").ok();
}

#[test]
fn every_token_chats_only_with_the_answering_agent() {
    for speaker in ["clerk", "checker"] {
        let more =
            format!("[role.other]\nprompt = \"Help.\"\n[chat]\nanswered_by = [\"{speaker}\"]");
        let (_model, desk) = checked_clerk(speaker, &more);
        let (up, app) = start(&desk);
        let reader = client(&desk, &up, "reader --read --topics clerk");
        for token in [&app, &reader] {
            let chats = submissions("clerk", "hi").into_iter().skip(1);
            let mut seen =
                Vec::from_iter(chats.map(|(path, body)| token.post(&path, &body).text()));
            seen.push(token.get("/v1/use-chat/clerk/u-clerk").text());
            seen.push(token.get("/v1/langgraph/threads/clerk/state").text());
            for seen in seen {
                assert!(seen.contains("Hello") && !seen.contains("CANARY"), "{seen}");
            }
        }
        // `answered_by` does not silence an agent that has nothing to do with those that it names.
        let request = json!({ "model": "other", "messages": messages(&["hi"]) });
        let answer = app.post("/v1/chat/completions", &request).json(200);
        assert_ne!(answer["choices"][0]["message"]["content"], "");
    }
}
