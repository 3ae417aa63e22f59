//! An edit or a regeneration continues from the earlier turn, and the model still learns of all writes.

use super::shop::{Shop, counts, messages};
use crate::users::{listed, manes};
use serde_json::json;

#[test]
fn an_edit_drops_later_messages_and_keeps_their_writes() {
    let shop = Shop::new("", "");
    shop.say(&["ticket"]);
    shop.say(&["ticket", "pay Oslo"]);
    let edited = [("ticket", 1), ("Oslo", 0), ("order-1", 1), ("Bergen", 1)];
    counts(&shop.say(&["ticket", "Bergen"]), &edited);
    // A regeneration, and the turn after it.
    counts(&shop.say(&["ticket", "Bergen"]), &edited);
    counts(&shop.say(&["ticket", "Bergen", "pay more"]), &edited);
    // The user returns to the first line.
    counts(
        &shop.say(&["ticket", "pay Oslo", "thanks"]),
        &[("Oslo", 1), ("Bergen", 0), ("order-5", 1)],
    );
    counts(
        &shop.say(&["hotel"]),
        &[("ticket", 0), ("order-1", 1), ("order-5", 1)],
    );
    for flow in listed(&shop.desk, "flows", "flow") {
        manes(&shop.desk, &format!("replay {flow}")).ok();
    }
    manes(&shop.desk, "verify").ok();
}

#[test]
fn no_write_is_forgotten_around_failed_turns() {
    let shop = Shop::new("", "");
    shop.say(&["pay and fail"]);
    shop.say(&["pay and fail", "Oslo"]);
    counts(
        &shop.say(&["pay and fail", "Bergen"]),
        &[("pay and fail", 1), ("order-0", 1), ("Oslo", 0)],
    );
    shop.say(&["fail again"]);
    counts(
        &shop.say(&["fail again", "well?"]),
        &[("pay and", 0), ("fail again", 1), ("order-0", 1)],
    );
}

#[test]
fn other_requests_replace_nothing() {
    let shop = Shop::new("", "");
    let user = |text| json!({ "role": "user", "content": text });
    shop.say(&["yes"]);
    shop.say(&["yes", "yes"]);
    manes(&shop.desk, "run clerk reminder --user ada --thread t").ok();
    let two = [messages(&["yes", "yes", "4411"]), vec![user("Where?")]].concat();
    let request = json!({ "model": "clerk", "messages": two }).to_string();
    let send = || {
        shop.ada
            .send(
                "POST /v1/chat/completions",
                &[("Idempotency-Key", "k"), ("Manes-Thread", "t")],
                &request,
            )
            .json(200)
    };
    assert_eq!(send()["id"], send()["id"]);
    for _ in 0..2 {
        shop.post(&[user("alone")], false).json(200);
    }
    counts(
        &shop.prompt(),
        &[
            ("\"yes\"", 2),
            ("reminder", 1),
            ("4411", 1),
            ("Where?", 1),
            ("alone", 2),
        ],
    );
}

#[test]
fn an_edit_closes_the_question_of_the_replaced_turn() {
    let shop = Shop::new(" ask leads", "");
    shop.say(&["pay A7"]);
    counts(&shop.say(&["keep it"]), &[("A7", 0), ("keep it", 1)]);
    assert_eq!(shop.staff.get("/v1/decisions").json(200), json!([]));
}

#[test]
fn a_header_lets_a_page_without_ids_edit_its_first_message() {
    let shop = Shop::new("", "");
    for text in ["Oslo", "Bergen"] {
        let request =
            json!({ "model": "clerk", "messages": [{ "role": "user", "content": text }] });
        shop.ada
            .send(
                "POST /v1/chat/completions",
                &[("Manes-History", "whole"), ("Manes-Thread", "t")],
                &request.to_string(),
            )
            .json(200);
    }
    counts(&shop.prompt(), &[("Oslo", 0), ("Bergen", 1)]);
}

#[test]
fn an_agent_learns_of_its_writes_whenever_it_next_succeeds() {
    let shop = Shop::new("", "[role.faq]\nprompt = \"Explain.\"");
    shop.say(&["hi"]);
    shop.say(&["hi", "pay"]);
    let mut texts = vec!["hi", "hours?"];
    shop.ada
        .post(
            "/v1/chat/completions",
            &json!({ "model": "faq", "metadata": { "thread": "t" }, "messages": messages(&texts) }),
        )
        .json(200);
    for text in ["fail"; 12].into_iter().chain(["done?", "bye"]) {
        texts.push(text);
        counts(&shop.say(&texts), &[("order-1", 1)]);
    }
}

#[test]
fn a_client_that_sends_only_its_last_messages_edits_nothing() {
    let shop = Shop::new("", "");
    shop.say(&["hi"]);
    for window in ["hi", "Ada", "4411", "hi", "which?"].windows(2) {
        let sent = [
            json!({ "role": "user", "content": window[0] }),
            json!({ "role": "assistant", "content": "Yes." }),
            json!({ "role": "user", "content": window[1] }),
        ];
        shop.post(&sent, false).json(200);
    }
    counts(&shop.prompt(), &[("Ada", 1), ("4411", 1)]);
}

#[test]
fn the_writes_of_other_branches_displace_no_failed_turn() {
    let shop = Shop::new("", "");
    shop.say(&["fail Oslo"]);
    for _ in 0..11 {
        counts(&shop.say(&["fail Oslo", "pay"]), &[("Oslo", 1)]);
    }
}
