//! The parameters of LangGraph's clients.

use super::shop::{Shop, counts};
use super::stopping::until_asked;
use crate::front_door::client;
use crate::users::manes;
use manes_engine::recorded::bodies::MemoryBody;
use manes_format::ids::{ActivationId, Digest, FlowId};
use manes_format::record::{Envelope, RecordKind};
use manes_ledger::Entry;
use manes_runtime::turns::is_rolled_back;
use manes_tests::door::DoorClient;
use serde_json::{Value, json};

const THREADS: &str = "/v1/langgraph/threads";
const THREAD: &str = "/v1/langgraph/threads/t";
const RUNS: &str = "/v1/langgraph/threads/t/runs";

fn request(text: &str) -> Value {
    json!({ "assistant_id": "clerk", "input": { "messages": [text] }, "metadata": { "said": text } })
}

/// Starts a run in the background, and returns its path.
fn begin(client: &DoorClient, request: &Value) -> String {
    format!(
        "/v1/langgraph{}",
        client.post(RUNS, request).headers["content-location"]
    )
}

fn finish(client: &DoorClient, request: &Value) -> String {
    let run = begin(client, request);
    client.get(&format!("{run}/join")).json(200);
    run
}

fn roll_back(client: &DoorClient, run: &str) -> u16 {
    client
        .post(&format!("{run}/cancel?wait=1&action=rollback"), &json!({}))
        .status
}

fn column(list: &Value, place: &str) -> Vec<Value> {
    list.as_array()
        .unwrap()
        .iter()
        .map(|item| item.pointer(place).unwrap().clone())
        .collect()
}

fn listed(client: &DoorClient, query: &str) -> Vec<Value> {
    column(
        &client.get(&format!("{RUNS}?{query}")).json(200),
        "/metadata/said",
    )
}

#[test]
fn a_queued_run_does_not_see_the_one_that_was_rolled_back() {
    let shop = Shop::new("", "");
    let ada = &shop.ada;
    let first = finish(ada, &request("one"));
    let [open, queued] = ["slowly", "three"].map(|text| begin(ada, &request(text)));
    until_asked(&shop, 2);
    assert_eq!(listed(ada, "status=running"), ["slowly"]);
    assert_eq!(listed(ada, "status=pending"), ["three"]);
    assert_eq!(listed(ada, "limit=1&offset=1"), ["slowly"]);
    assert!(listed(ada, "status=done").is_empty());
    let reader = client(&shop.desk, &shop.up, "reader --read --topics clerk");
    for (line, status) in [
        (format!("GET {open}/stream?cancel_on_disconnect=1"), 200),
        (format!("POST {open}/cancel?action=rollback"), 403),
    ] {
        assert_eq!(
            reader.send(&line, &[("Manes-User", "ada")], "").status,
            status
        );
    }
    assert_eq!(listed(ada, "status=running"), ["slowly"]);
    assert_eq!(
        [&first, &open, &open].map(|run| roll_back(ada, run)),
        [409, 204, 404]
    );
    let joined = ada
        .get(&format!(
            "{queued}/stream?stream_mode=messages-tuple&stream_mode=updates"
        ))
        .text();
    counts(
        &joined,
        &[
            ("event: messages", 1),
            ("event: updates", 1),
            ("event: values", 0),
        ],
    );
    counts(
        &shop.prompt(),
        &[("Answer 0.", 1), ("slowly", 0), ("cancelled", 0)],
    );
    let left = begin(ada, &request("slowly again"));
    drop(ada.get(&format!(
        "{left}/stream?stream_mode=&cancel_on_disconnect=true"
    )));
    shop.until_idle();
    assert_eq!(listed(ada, "status=interrupted"), ["slowly again"]);
    shop.go.add();
}

#[test]
fn a_rollback_restores_the_conversation_keeps_writes_and_outlasts_the_host() {
    let mut shop = Shop::new("", "");
    finish(&shop.ada, &request("hello"));
    let paid = finish(&shop.ada, &request("pay B9"));
    let mut edit = request("edited");
    edit["checkpoint_id"] = json!("0000000000000000-0");
    for run in [finish(&shop.ada, &edit), paid] {
        assert_eq!(roll_back(&shop.ada, &run), 204);
    }
    shop.up.kill();
    shop.up = shop.desk.up_with(&["--listen", "127.0.0.1:0"]);
    let ada = DoorClient::new(&shop.up.ready, &shop.ada.token);
    for text in ["next", "last"] {
        finish(&ada, &request(text));
        let expected = [("hello", 1), ("pay B9", 0), ("edited", 0)];
        counts(&shop.prompt(), &expected);
        counts(&shop.prompt(), &[("order-1", 1)]);
        counts(&ada.get(&format!("{THREAD}/state")).text(), &expected);
    }
    assert_eq!(listed(&ada, ""), ["last", "next", "hello"]);
}

#[test]
fn threads_are_searched_and_their_states_are_read() {
    let shop = Shop::new("", "");
    let ada = &shop.ada;
    let mut strict = request("one");
    strict["if_not_exists"] = json!("reject");
    assert_eq!(ada.post(RUNS, &strict).status, 404);
    for name in ["t", "z", "a/b"] {
        ada.post(THREADS, &json!({ "thread_id": name })).json(200);
    }
    finish(ada, &strict);
    for line in [format!("POST {RUNS}"), format!("POST {RUNS}/wait")] {
        ada.send(
            &line,
            &[("Idempotency-Key", "k")],
            &request("two").to_string(),
        )
        .json(200);
    }
    let search =
        |client: &DoorClient, body| client.post(&format!("{THREADS}/search"), &body).json(200);
    for (body, names) in [
        (json!({}), ["t", "a/b", "z"]),
        (json!({ "sort_by": "thread_id" }), ["z", "t", "a/b"]),
        (
            json!({ "sort_by": "created_at", "sort_order": "asc" }),
            ["t", "z", "a/b"],
        ),
    ] {
        assert_eq!(column(&search(ada, body), "/thread_id"), names);
    }
    assert_eq!(
        search(
            ada,
            json!({ "limit": 1, "select": ["status"], "extract": { "last": "values.messages[-2].content" } })
        ),
        json!([{ "status": "idle", "extracted": { "last": "two" } }])
    );
    for options in [
        "bob --chat --topics clerk --users bob",
        "other --chat --topics clerk --users ada",
    ] {
        assert_eq!(
            search(&client(&shop.desk, &shop.up, options), json!({})),
            json!([])
        );
    }
    let earlier = ada
        .post(
            &format!("{THREAD}/history"),
            &json!({ "metadata": { "said": "one" } }),
        )
        .json(200)[0]
        .take();
    let at = |checkpoint: &Value| {
        ada.post(
            &format!("{THREAD}/state/checkpoint"),
            &json!({ "checkpoint": checkpoint }),
        )
    };
    assert_eq!(at(&earlier["checkpoint"]).json(200), earlier);
    assert_eq!(
        at(&json!({ "thread_id": "t" })).json(200)["metadata"]["said"],
        "two"
    );
    assert_eq!(at(&json!({ "checkpoint_id": "7" })).status, 404);
    let id = earlier["checkpoint_id"].as_str().unwrap();
    assert_eq!(
        ada.get(&format!("{THREAD}/state/{id}?select=values.messages"))
            .json(200),
        json!({ "values": earlier["values"] })
    );
    manes(&shop.desk, "forget ada --yes").ok();
    assert_eq!(
        shop.staff
            .get("/v1/memory")
            .text()
            .matches("threads/")
            .count(),
        0
    );
}

#[test]
fn unsupported_options_and_large_metadata_fail_no_request() {
    let shop = Shop::new("", "[role.clerks]\nprompt = \"Help.\"");
    let app = &client(
        &shop.desk,
        &shop.up,
        "both --chat --topics clerk,clerks --users ada",
    );
    let mut large = request("one");
    large["metadata"]["page"] = json!("x".repeat(300_000));
    let run = finish(app, &large);
    for query in ["limit=-1&offset=null", "limit=1e%2B21"] {
        counts(
            &app.get(&format!("{RUNS}?{query}")).text(),
            &[("manes_left_out", 1)],
        );
    }
    let joined = app.get(&format!(
        "{run}/stream?stream_mode=debug&cancel_on_disconnect=None"
    ));
    assert!(joined.text().contains("Answer 0."));
    let odd = json!({ "sort_by": "rank", "sort_order": "", "select": "all", "extract": [], "name": null });
    let found = app.post(&format!("{THREADS}/search"), &odd).json(200);
    assert_eq!(column(&found, "/thread_id"), ["t"]);
    for (body, names) in [
        (odd, &["clerk", "clerks"][..]),
        (json!({ "name": "LERK" }), &["clerk", "clerks"]),
        (json!({ "name": "clerk", "limit": -1 }), &["clerk"]),
    ] {
        let found = app.post("/v1/langgraph/assistants/search", &body).json(200);
        assert_eq!(column(&found, "/name"), names);
    }
}

#[test]
fn an_unknown_value_is_refused_if_it_decides_what_changes() {
    let shop = Shop::new("", "");
    let app = &client(
        &shop.desk,
        &shop.up,
        "sloppy --chat --topics clerk --users ada",
    );
    let mut misspelt = request("one");
    misspelt["if_not_exists"] = json!("rejct");
    let refused = app.post(RUNS, &misspelt).json(400).to_string();
    assert!(refused.contains("create or reject"), "{refused}");
    let run = finish(app, &request("one"));
    let refused = app.post(&format!("{run}/cancel?action=rolback"), &json!({}));
    let refused = refused.json(400).to_string();
    assert!(refused.contains("interrupt or rollback"), "{refused}");
}

#[test]
fn a_turn_that_outlives_its_rollback_stays_visible() {
    let flow = FlowId::default();
    let stored = |index, name: &str, activation| {
        let body = MemoryBody {
            key: format!("threads/ada/t/{name}"),
            value: Some(flow.to_string()),
            version: 1,
        };
        let envelope = Envelope {
            flow: Some(flow),
            activation,
            ..Envelope::new(RecordKind::Memory, 0)
        };
        Entry {
            hidden: None,
            index,
            envelope: envelope.into(),
            leaf: Digest::default(),
            body: Some(body.encode().into()),
        }
    };
    let records = [
        stored(0, ".rolled-back", None),
        stored(1, "roles/clerk", Some(ActivationId::default())),
        stored(2, ".rolled-back", None),
    ];
    assert_eq!(
        [1, 2, 3].map(|count| is_rolled_back(flow, &records[..count])),
        [true, false, true]
    );
}
