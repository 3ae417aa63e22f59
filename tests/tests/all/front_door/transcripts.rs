//! Threads as transcripts, and the reasons for which their messages wait.

use super::{Refunds, client, decide, start, team, texts, until_type};
use crate::cli::cmd::until;
use crate::models::mock::{Mock, Reply, clerk};
use crate::users::manes;
use crate::waiting::juggler;
use manes_tests::door::DoorClient;
use serde_json::{Value, json};

/// Sends a message in ada's thread `t`, waits for an event of its run, and returns its flow.
pub(super) fn say(client: &DoorClient, text: &str, until: &str) -> String {
    send(
        client,
        json!({ "topic": "clerk", "data": text, "thread": "t" }),
        until,
    )
}

fn send(client: &DoorClient, mut run: Value, until: &str) -> String {
    run["user"] = json!("ada");
    let events = until_type(&mut client.post("/v1/runs", &run), until);
    events[0]["flow"].as_str().unwrap().to_owned()
}

fn transcript(client: &DoorClient, more: &str) -> Value {
    client
        .get(&format!("/v1/transcript?thread=t&user=ada{more}"))
        .json(200)
}

fn each(list: &Value, field: &str) -> Value {
    let items = list.as_array().unwrap().iter();
    items.filter_map(|item| item.get(field).cloned()).collect()
}

#[track_caller]
fn waits_for(client: &DoorClient, flow: &str, reasons: &[&str]) {
    let read = || {
        each(
            &client.get(&format!("/v1/flows/{flow}/waits")).json(200),
            "reason",
        )
    };
    until(&format!("a flow that waits for {reasons:?}"), || {
        (read() == json!(reasons)).then_some(())
    });
}

#[test]
fn a_customer_reads_only_their_own_side_of_a_thread() {
    let refunds = Refunds::new("");
    let (up, app) = start(&refunds.desk);
    let staff = client(&refunds.desk, &up, "staff --read --approve leads");
    let page = client(&refunds.desk, &up, "page --chat --topics clerk --users ada");
    let (first, second) = (say(&page, "one", "approval"), say(&page, "two", "start"));
    for reader in [&staff, &page] {
        waits_for(reader, &first, &["approval"]);
        waits_for(reader, &second, &["turn"]);
    }
    decide(
        &staff,
        &staff.get("/v1/decisions").json(200)[0],
        json!({ "decision": "approve" }),
    );
    waits_for(&staff, &second, &["approval"]);
    let [all, own] = [&staff, &page].map(|reader| transcript(reader, ""));
    for secret in ["shop/refund", "A7", "token/staff", "\"cost\":30000"] {
        assert!(all.to_string().contains(secret), "{secret}: {all}");
        assert!(!own.to_string().contains(secret), "{secret}: {own}");
    }
    assert_eq!(each(&own["turns"], "message"), json!(["one", "two"]));
    assert_eq!(
        transcript(&app, "&last=1"),
        json!({ "turns": [], "earlier": null, "later": null })
    );
    app.get(&format!("/v1/flows/{second}/waits")).json(404);
}

#[test]
fn an_approved_call_says_that_it_waits_for_a_budget() {
    let (model, shop) = (
        Mock::calling("shop__refund", "{}"),
        Mock::obliging(&["refund"]),
    );
    let rules =
        "tools = [\"shop/refund ask\"]\nbudget = [\"1 call of shop/refund per user per month\"]";
    let desk = clerk(&[rules, &model.section(""), &shop.server("shop")]);
    let (up, app) = start(&desk);
    let staff = client(&desk, &up, "staff --read --approve *");
    let flows = ["a", "b"].map(|thread| {
        send(
            &app,
            json!({ "topic": "clerk", "data": "hi", "thread": thread }),
            "approval",
        )
    });
    let letters = staff.get("/v1/decisions").json(200);
    for (flow, reasons) in flows.iter().zip([&[][..], &["budget"]]) {
        let letter = letters
            .as_array()
            .unwrap()
            .iter()
            .find(|letter| letter["flow"] == *flow);
        decide(&staff, letter.unwrap(), json!({ "decision": "approve" }));
        if reasons.is_empty() {
            until_type(&mut app.get(&format!("/v1/runs/{flow}")), "end");
        }
        waits_for(&staff, flow, reasons);
    }
}

#[test]
fn a_message_says_that_it_waits_for_a_retry() {
    let model = Mock::new(|_| Reply::error(503, "down"));
    let desk = clerk(&[&model.section("timeout_s = 1")]);
    let (_up, app) = start(&desk);
    let flow = say(&app, "hi", "retry");
    manes(&desk, "pause clerk").ok();
    waits_for(&app, &flow, &["retry", "paused"]);
}

#[test]
fn a_workflow_waits_for_its_paused_step_and_shows_the_text_of_each() {
    let (_model, desk) = team();
    let (_up, app) = start(&desk);
    manes(&desk, "pause clerk").ok();
    let flow = send(
        &app,
        json!({ "topic": "team", "data": "hi", "thread": "t" }),
        "start",
    );
    waits_for(&app, &flow, &["paused"]);
    manes(&desk, "resume clerk").ok();
    until_type(&mut app.get(&format!("/v1/runs/{flow}")), "end");
    let turns = &transcript(&app, "")["turns"];
    assert_eq!(each(turns, "waits"), json!([[]]));
    assert_eq!(
        texts(turns[0]["events"].as_array().unwrap()),
        ["secret vote", "Hello"]
    );
}

#[test]
fn the_requests_of_a_program_are_calls_for_those_who_read_all() {
    let web = Mock::new(|_| Reply::json(200, "booked"));
    let url = |path| format!("http://{}/{path}", web.address);
    let desk = juggler(&[
        &format!("http = [\"POST {}\"]", url("open")),
        &web.section(""),
    ]);
    let (up, app) = start(&desk);
    let steps = json!([
        ["http", "POST", url("open")],
        ["first"],
        ["http", "POST", url("closed")],
        ["first"]
    ]);
    send(
        &app,
        json!({ "topic": "go", "data": steps, "thread": "t" }),
        "end",
    );
    let events = &transcript(&client(&desk, &up, "staff --read"), "")["turns"][0]["events"];
    assert_eq!(
        each(events, "name"),
        json!(["open", "closed"].map(|path| format!("POST {}", url(path)))),
        "{events}"
    );
    assert_eq!(each(events, "status"), json!(["done", "failed"]));
    assert_eq!(each(events, "result")[0], "HTTP 200 booked");
    assert_eq!(
        each(&transcript(&app, "")["turns"][0]["events"], "name"),
        json!([])
    );
}

/// Sends three messages in ada's thread `t`, and then edits the second one.
pub(super) fn edit(app: &DoorClient) {
    for history in ["a", "ab", "abc", "ad"] {
        let messages: Vec<_> = history
            .chars()
            .flat_map(|text| {
                [
                    json!({ "role": "assistant", "content": "ok" }),
                    json!({ "role": "user", "content": text }),
                ]
            })
            .skip(1)
            .collect();
        let chat = json!({ "model": "clerk", "user": "ada", "metadata": { "thread": "t" }, "messages": messages });
        app.post("/v1/chat/completions", &chat).json(200);
    }
}

#[test]
fn each_page_of_a_thread_knows_later_edits_and_erasures() {
    let model = Mock::new(|_| Reply::say("ok"));
    let desk = clerk(&[&model.section("")]);
    let (_up, app) = start(&desk);
    edit(&app);
    let page = |before: &Value| transcript(&app, &format!("&last=2&before={before}"));
    let shown =
        |page: &Value| json!(["message", "replaced"].map(|field| each(&page["turns"], field)));
    let newest = transcript(&app, "&last=2");
    let oldest = page(&newest["earlier"]);
    assert_eq!(shown(&newest), json!([["c", "d"], [true, false]]));
    assert_eq!(shown(&oldest), json!([["a", "b"], [false, true]]));
    assert!(oldest["earlier"].is_null() && newest["later"].is_null());
    assert_eq!(page(&oldest["later"]), newest);
    manes(&desk, "compact --older-than 0s").ok();
    assert_eq!(shown(&page(&newest["earlier"]))[0], json!([null, null]));
    manes(&desk, "forget ada --yes").ok();
    assert_eq!(transcript(&app, "")["turns"], json!([]));
}
