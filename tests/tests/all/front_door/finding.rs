//! The search, the scores of customers, and the erasure of the index and of comparisons.

use super::{client, start, team, until_type};
use crate::cli::cmd::Cmd;
use crate::cli::desk::Desk;
use crate::models::mock::{Mock, Reply, clerk};
use crate::users::{listed, manes};
use crate::waiting::juggler;
use manes_api::{ComparedTurn, ComparisonView};
use manes_ledger::LedgerReader;
use manes_runtime::comparisons;
use manes_tests::door::DoorClient;
use serde_json::{Value, json};

/// A word that the index stores whole.
const CANARY: &str = "退款";

fn say(client: &DoorClient, topic: &str, user: &str, data: impl Into<Value>) -> String {
    let run = json!({ "topic": topic, "user": user, "thread": "t", "data": data.into() });
    let events = until_type(&mut client.post("/v1/runs", &run), "end");
    events[0]["flow"].as_str().unwrap().to_owned()
}

fn found(desk: &Desk, options: &str) -> String {
    listed(desk, &format!("flows {options}"), "flow").join(" ")
}

fn count(client: &DoorClient, query: &str) -> usize {
    client
        .get(&format!("/v1/flows?{query}"))
        .json(200)
        .as_array()
        .unwrap()
        .len()
}

#[test]
fn a_turn_is_found_by_its_own_message_answer_and_results() {
    let model = Mock::new(|request| match request.results().len() {
        _ if request.text.contains("Thanks") => Reply::say("Welcome"),
        0 => Reply::call("shop__order", "{}"),
        _ => Reply::say("Извините"),
    });
    let shop = Mock::tools(&["order"], |_| {
        json!({ "content": [{ "type": "text", "text": r#"{"in":"K\u00f6ln"}"# }] }).to_string()
    });
    let desk = clerk(&[
        "tools = [\"shop/order\"]",
        &model.section(""),
        &shop.server("shop"),
    ]);
    let (up, app) = start(&desk);
    assert_eq!(found(&desk, "--text lawyer"), "");
    let first = say(&app, "clerk", "ada", "Hello. ".repeat(99) + "Lawyers!");
    let second = say(&app, "clerk", "ada", "Thanks");
    let check = || {
        for text in ["awyer", "ИЗВИН", "köln", "!", &first[5..20]] {
            assert_eq!(found(&desk, &format!("--text {text}")), first, "{text}");
        }
        assert_eq!(found(&desk, "--text lerk --last 1"), second);
        assert_eq!(found(&desk, "--text lawyer --user bob"), "");
        assert_eq!(found(&desk, "--text lawyer --topic other"), "");
    };
    check();
    assert_eq!(
        [count(&app, "text=lawyer"), count(&app, "text=koln")],
        [1, 0]
    );
    assert!(!up.terminate().stderr.contains("cannot use its index"));
    check();
}

#[test]
fn a_result_inside_a_relayed_request_is_found_but_its_history_is_not() {
    let model = Mock::new(|_| Reply::say("ok"));
    let desk = juggler(&[&model.section("")]);
    let (_up, app) = start(&desk);
    // So many levels of escapes hide the word in the event, whose text has one level more than the result in the request.
    let hidden = |word: &str| format!(r"\\\\u0078{word}");
    let call = json!({ "role": "assistant", "tool_calls": [{ "id": "c", "type": "function", "function": { "name": "f", "arguments": "{}" } }] });
    let result = |word| json!({ "role": "tool", "tool_call_id": "c", "content": hidden(word) });
    let user = json!({ "role": "user", "content": "Hello. ".repeat(999) });
    let request = |messages: Value| json!(["relay", "chat", { "messages": messages }]);
    let steps = json!([
        request(json!([user, call, result("old"), user])),
        ["all"],
        request(json!([
            user,
            call,
            result("old"),
            user,
            call,
            result("new")
        ])),
        ["all"],
    ]);
    let flow = say(&app, "go", "ada", steps);
    assert_eq!(model.requests().len(), 2);
    assert_eq!(found(&desk, "--text xnew"), flow);
    assert_eq!(found(&desk, "--text xold"), "");
}

#[test]
fn a_customer_searches_and_rates_only_their_own_side() {
    let (_model, desk) = team();
    let (up, app) = start(&desk);
    let page = client(&desk, &up, "page --chat --topics team --users ada");
    let other = say(&app, "team", "bob", "private");
    manes(&desk, "deploy").ok();
    let own = say(&page, "team", "ada", "mine");
    assert_eq!(found(&desk, "--text vote --version 1"), own);
    for (text, flows) in [("mine", 1), ("hello", 1), ("vote", 0), ("private", 0)] {
        assert_eq!(count(&page, &format!("text={text}")), flows, "{text}");
    }
    let rate = |flow, score| {
        page.post(
            &format!("/v1/flows/{flow}/score"),
            &json!({ "score": score, "by": "eve" }),
        )
    };
    manes(&desk, &format!("score {own} 0.5 rude --by eve")).ok();
    rate(&other, 0).json(404);
    assert_eq!(rate(&own, 0).text(), "");
    assert_eq!(found(&desk, "--score bad --text mine"), own);
    assert_eq!(rate(&own, 1).text(), "");
    for (score, flow) in [("bad", ""), ("good", &own), ("any", &own), ("none", &other)] {
        assert_eq!(found(&desk, &format!("--score {score}")), flow);
    }
    assert!(
        manes(&desk, "flows")
            .ok()
            .stdout
            .contains("version 1  score 0.5")
    );
    let seen = page.get(&format!("/v1/flows/{own}")).text();
    assert!(
        seen.contains("(customer)") && !seen.contains("rude"),
        "{seen}"
    );
    assert!(page.get("/v1/flows").json(200)[0]["score"].is_null());
    page.get("/v1/flows?score=bad").json(403);
    app.get("/v1/flows?score=awful").json(400);
}

#[test]
fn an_erasure_reaches_the_index_and_the_comparisons_and_no_writer_undoes_it() {
    for (erase, kept) in [
        ("forget ada --yes", "tea"),
        ("compact --older-than 0s", "(erased)"),
    ] {
        let model = Mock::new(|_| Reply::say("ok"));
        let desk = clerk(&[&model.section("")]);
        let turns = [("ada", CANARY), ("bob", "tea")].map(|(user, text)| ComparedTurn {
            flow: manes(&desk, &format!("run clerk {text} --user {user}")).json()["flow"]
                .as_str()
                .unwrap()
                .parse()
                .unwrap(),
            message: text.to_owned(),
            ..ComparedTurn::default()
        });
        let (up, _) = start(&desk);
        let staff = client(&desk, &up, "staff --read");
        let reader = || LedgerReader::open_after(&desk.ledger(), &desk.home()).unwrap();
        let store = |reader: &LedgerReader, id: u32| {
            let view = ComparisonView {
                id: id.to_string(),
                time: id.to_string(),
                turns: turns.to_vec(),
                ..ComparisonView::default()
            };
            comparisons::store(reader, &view)
        };
        let files = || {
            Cmd::program("grep")
                .args(["-rlF", "-Dskip", CANARY])
                .args([desk.home().join("derived")])
                .run()
                .stdout
        };
        let search = || found(&desk, &format!("--text {CANARY}"));
        let early = reader();
        (10..50).for_each(|id| store(&early, id).unwrap());
        assert_ne!(search(), "");
        assert!(files().contains("/search/") && files().contains("/comparison-"));

        std::thread::scope(|scope| {
            let erasing = scope.spawn(|| drop(manes(&desk, erase).ok()));
            while !erasing.is_finished() {
                search();
            }
        });
        assert!(store(&early, 50).is_err());
        store(&reader(), 51).unwrap();
        assert_eq!([search(), files()], ["", ""]);
        assert_eq!(count(&staff, "text=clerk"), 2);
        let list = staff.get("/v1/comparisons").json(200);
        assert_eq!(
            json!([
                list.as_array().unwrap().len(),
                list[0]["id"],
                list[0]["unjudged"]
            ]),
            json!([30, "51", 2])
        );
        let turns = &staff.get("/v1/comparisons/49").json(200)["turns"];
        assert_eq!(
            [&turns[0]["message"], &turns[1]["message"]],
            ["(erased)", kept]
        );
        staff.get("/v1/comparisons/10").json(404);
    }
}
