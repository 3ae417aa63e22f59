//! A customer stops an answer, or takes a request back.

use super::customers::submissions;
use super::shop::{Shop, counts, messages};
use crate::cli::cmd::until;
use crate::front_door::client;
use crate::users::manes;
use serde_json::json;
use std::time::Duration;

/// No record shows that a host has ignored a closed stream.
const NOTICING: Duration = Duration::from_millis(500);

pub(super) fn until_asked(shop: &Shop, count: usize) {
    until("a request to the model", || {
        (shop.model.requests().len() >= count).then_some(())
    });
}

#[test]
fn closing_a_stream_cancels_its_turn_unless_it_can_be_resumed() {
    let shop = Shop::new("", "");
    let [native, chats @ ..] = submissions("clerk", "pay slowly");
    for (count, (path, body)) in chats.iter().enumerate() {
        let stream = shop.ada.post(path, body);
        until_asked(&shop, count + 1);
        drop(stream);
        shop.until_idle();
    }
    let (path, body) = &chats[0];
    drop(shop.ada.post(&native.0, &native.1));
    drop(shop.ada.send(
        &format!("POST {path}"),
        &[("Idempotency-Key", "k")],
        &body.to_string(),
    ));
    drop(client(&shop.desk, &shop.up, "old --topics clerk").post(path, body));
    until_asked(&shop, chats.len() + 3);
    shop.go.add();
    shop.until_idle();
    assert_eq!(shop.tools.calls().len(), 3);
}

#[test]
fn closing_a_stream_cancels_no_workflow_that_has_written() {
    let steps = r#"[workflow.faq]
steps = [
  { name = "first", do = "shop/refund", input = { order = "A" } },
  { do = "clerk", with = "event" },
  { name = "second", do = "shop/refund", input = { order = "B" } },
]"#;
    let shop = Shop::new("", steps);
    let [_, chats @ ..] = submissions("faq", "slowly");
    for (count, (path, body)) in chats.iter().enumerate() {
        let stream = shop.ada.post(path, body);
        until("the write", || {
            (shop.tools.calls().len() > count).then_some(())
        });
        drop(stream);
    }
    std::thread::sleep(NOTICING);
    shop.go.add();
    shop.until_idle();
    assert_eq!(shop.tools.calls().len(), 2 * chats.len());
}

#[test]
fn closing_a_stream_cancels_no_turn_that_waits_for_people() {
    let shop = Shop::new(" ask leads", "[chat]\ncancel_on_close = true");
    let questions = || {
        shop.staff
            .get("/v1/decisions")
            .json(200)
            .as_array()
            .unwrap()
            .len()
    };
    let [_, chats @ ..] = submissions("clerk", "pay");
    for (count, (path, body)) in chats.iter().enumerate() {
        let stream = shop.ada.post(path, body);
        until("the question", || (questions() > count).then_some(()));
        drop(stream);
    }
    std::thread::sleep(NOTICING);
    assert_eq!(questions(), chats.len());
}

#[test]
fn a_notification_cancels_a_call_of_mcp() {
    let shop = Shop::new("", "");
    let headers = [
        ("Accept", "application/json, text/event-stream"),
        ("Content-Type", "application/json"),
        ("MCP-Protocol-Version", "2025-11-25"),
    ];
    let call = json!({ "jsonrpc": "2.0", "id": 7, "method": "tools/call", "params": { "name": "clerk", "arguments": { "text": "pay slowly" } } });
    let _open = shop.ada.begin("POST /v1/mcp", &headers, &call.to_string());
    until_asked(&shop, 1);
    let cancel = json!({ "jsonrpc": "2.0", "method": "notifications/cancelled", "params": { "requestId": 7 } });
    assert_eq!(
        shop.ada
            .send("POST /v1/mcp", &headers, &cancel.to_string())
            .status,
        202
    );
    shop.until_idle();
    shop.go.add();
    assert!(shop.tools.calls().is_empty());
}

#[test]
fn a_stream_that_its_token_cuts_off_ends_with_an_error() {
    let shop = Shop::new("", "");
    let streams = submissions("clerk", "slowly").map(|(path, body)| shop.ada.post(&path, &body));
    manes(&shop.desk, "token revoke page").ok();
    for stream in streams {
        let text = stream.text();
        assert!(
            text.trim_end()
                .lines()
                .last()
                .unwrap()
                .contains("was revoked"),
            "{text}"
        );
    }
    shop.go.add();
}

#[test]
fn the_approver_reads_later_messages_and_the_customer_can_cancel() {
    let shop = Shop::new(" ask leads", "");
    let texts = ["hello", "pay A7", "no, wait"];
    for count in 1..=3 {
        shop.say(&texts[..count]);
    }
    let letter = client(&shop.desk, &shop.up, "tom --approve leads")
        .get("/v1/decisions")
        .json(200)[0]
        .take();
    let said = |role, text, later| json!({ "role": role, "text": text, "later": later });
    assert_eq!(
        letter["conversation"],
        json!([
            said("user", "hello", false),
            said("assistant", "Answer 0.", false),
            said("user", "pay A7", false),
            said("user", "no, wait", true)
        ])
    );
    counts(
        &manes(
            &shop.desk,
            &format!("answer {}", letter["id"].as_str().unwrap()),
        )
        .ok()
        .stdout,
        &[("said LATER  no, wait", 1)],
    );
    assert_eq!(
        shop.ada
            .post(
                &format!("/v1/flows/{}/cancel", letter["flow"].as_str().unwrap()),
                &json!({})
            )
            .status,
        204
    );
    shop.until_idle();
    counts(&shop.prompt(), &[("was cancelled", 1), ("no, wait", 1)]);
    assert!(shop.tools.calls().is_empty());
}

#[test]
fn a_new_message_withdraws_a_question_even_one_that_opens_later() {
    let shop = Shop::new(" ask leads", "[chat]\nwithdraw = true");
    shop.say(&["pay A7"]);
    let _second = shop.post(&messages(&["pay A7", "pay B9 slowly"]), true);
    let third = shop.post(&messages(&["pay A7", "pay B9 slowly", "no, wait"]), true);
    shop.go.add();
    counts(&third.text(), &[("Answer 2.", 1), ("waits", 0)]);
    counts(&shop.prompt(), &[("was cancelled", 2)]);
    assert_eq!(shop.staff.get("/v1/decisions").json(200), json!([]));
    assert!(shop.tools.calls().is_empty());
}

#[test]
fn the_manifest_lets_a_resumable_stream_cancel_too() {
    let shop = Shop::new("", "[chat]\ncancel_on_close = true");
    let [.., (path, mut body)] = submissions("clerk", "pay slowly");
    body["on_disconnect"] = json!("continue");
    drop(shop.ada.post(&path, &body));
    shop.until_idle();
    shop.go.add();
    assert!(shop.tools.calls().is_empty());
}
