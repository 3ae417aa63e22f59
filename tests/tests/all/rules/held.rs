//! Rules and people see the whole body of a request that a component streams through `wasi:http`.

use super::{answer, edit, question, replays, run, scripted};
use crate::cli::desk::{Desk, component};
use crate::models::mock::{Mock, Reply};
use crate::users::{listed, manes};
use serde_json::{Value, json};

fn shop() -> (Mock, String) {
    let shop = Mock::new(|_| Reply::json(200, "{}"));
    let url = format!("http://{}", shop.address);
    (shop, url)
}

fn post(url: &str, body: &str) -> Value {
    let headers = [["content-type", "application/json"], ["x-key", "canary"]];
    json!(["http", "POST", format!("{url}/refunds"), body, headers])
}

fn bodies(shop: &Mock) -> Vec<String> {
    let requests = shop.requests().into_iter();
    requests.map(|request| request.text).collect()
}

#[test]
fn each_question_shows_the_body_that_its_answer_lets_through() {
    let (shop, url) = shop();
    let desk = scripted(&format!("http = ['POST {url}/refunds ask']"));
    let with_length = json!([
        "http",
        "POST",
        format!("{url}/refunds"),
        "1",
        [["content-length", "1"]]
    ]);
    // More pieces than the buffer of a streamed request has.
    let long = "3".repeat(100_000);
    run(
        &desk,
        json!([with_length, post(&url, "2"), post(&url, &long)]),
    )
    .exits(6);
    for (body, words, code) in [("1", "yes", 6), ("2", "no", 6), (&long, "yes", 0)] {
        let shown = question(&desk)["arguments"].clone();
        assert_eq!(shown["body"], body);
        assert!(!shown.to_string().contains("canary"), "{shown}");
        assert!(answer(&desk, "").ok().stdout.contains(body));
        assert!(!bodies(&shop).iter().any(|sent| sent == body));
        answer(&desk, words).exits(code);
    }
    assert_eq!(bodies(&shop), ["1", &long]);
    replays(&desk);
}

#[test]
fn restrictions_judge_the_fields_of_a_streamed_body() {
    let (shop, url) = shop();
    let restrict = [
        "only if body.amount > 0",
        "ask if body.amount > 50",
        "once per body.order",
    ]
    .map(|demand| format!("POST {url}/refunds {demand}"));
    let desk = scripted(&format!("http = ['POST {url}/']\nrestrict = {restrict:?}"));
    let refund = |order: &str, amount: i32| {
        let body = json!({ "order": order, "amount": amount }).to_string();
        run(&desk, json!([post(&url, &body), ["report", "out"]]))
    };
    assert_eq!(refund("A", 20).ok().json()[0]["status"], 200);
    for (order, amount) in [("A", 30), ("B", -5)] {
        assert!(refund(order, amount).ok().stdout.contains("request-denied"));
    }
    refund("B", 9000).exits(6);
    assert_eq!(question(&desk)["arguments"]["body"]["amount"], 9000);
    assert_eq!(shop.requests().len(), 1);
    answer(&desk, "yes").ok();
    assert_eq!(shop.requests()[1].body["amount"], 9000);
    replays(&desk);
}

#[test]
fn a_body_that_cannot_be_held_is_denied_with_its_cure() {
    let (shop, url) = shop();
    let desk = scripted(&format!(
        "http = ['POST {url}/']\nrestrict = ['POST {url}/refunds ask']\nlimits = {{ call_kib = 8 }}"
    ));
    let long = "x".repeat(9000);
    for (body, cure) in [
        (&*long, "call_kib = 16"),
        ("late:x", "has not finished its body"),
    ] {
        run(&desk, json!([post(&url, body)])).ok();
        let flow = listed(&desk, "flows", "flow").pop().unwrap();
        let told = manes(&desk, "flow").arg(flow).ok().stdout;
        assert!(
            told.contains(cure) && told.contains("narrow the rule's path"),
            "{told}"
        );
    }
    assert!(shop.requests().is_empty() && question(&desk).is_null());
    run(
        &desk,
        json!([["http", "POST", format!("{url}/files"), long]]),
    )
    .ok();
    assert_eq!(bodies(&shop), [long]);
    replays(&desk);
}

#[test]
fn an_answer_does_not_count_for_another_body_in_a_later_attempt() {
    let shop = Mock::new(|_| Reply::json(422, "{}"));
    let url = format!("http://{}", shop.address);
    let desk = scripted(&format!(
        "http = [{{ request = 'POST {url}/ ask', on-unknown = 'repeat' }}]"
    ));
    let first =
        [post(&url, "5"), json!(["retry", "again"])].map(|step| json!(["while-attempt", 1, step]));
    run(&desk, json!([first[0], first[1], post(&url, "9000")])).exits(6);
    answer(&desk, "yes").exits(6);
    assert_eq!(question(&desk)["arguments"]["body"], "9000");
    assert_eq!(bodies(&shop), ["5"]);
}

#[test]
fn a_replay_under_another_policy_judges_the_body_as_the_host_would() {
    let (_shop, url) = shop();
    let desk = scripted(&format!("http = ['POST {url}/']\nrestrict = []"));
    run(
        &desk,
        json!([
            post(&url, r#"{"amount":20}"#),
            post(&url, r#"{"amount":90}"#)
        ]),
    )
    .ok();
    let flow = listed(&desk, "flows", "flow").remove(0);
    let rule = format!("['POST {url}/refunds never if body.amount > 50']");
    edit(&desk, "[]", &rule);
    let compared = manes(&desk, &format!("replay {flow} --json --policy")).arg(desk.manifest());
    let compared = compared.run().json();
    assert_eq!(
        compared["denied"].as_array().unwrap().len(),
        1,
        "{compared}"
    );
}

#[test]
fn servers_for_both_versions_of_wasi_show_their_bodies() {
    for (fixture, more, path, body) in [
        ("site", "", "/proxy", "lamp"),
        ("racer", "wasi = '0.3'", "/race", "tea"),
    ] {
        let (shop, url) = shop();
        let desk = Desk::new(&format!(
            "[agent.a]\ncomponent = {:?}\nsubscribe = ['a']\nserve = true\n{more}\n\
             http = ['* {url}/']\nrestrict = ['POST {url}/ ask']",
            component(fixture)
        ));
        let path = format!("{path}?{}", shop.address);
        run(
            &desk,
            json!({ "method": "POST", "path": path, "body": "lamp" }),
        )
        .exits(6);
        assert_eq!(
            question(&desk)["arguments"]["body"],
            body,
            "{fixture} {path}"
        );
        assert!(bodies(&shop).iter().all(String::is_empty));
        answer(&desk, "yes").ok();
        assert_eq!(bodies(&shop).concat(), body);
        for flow in listed(&desk, "flows", "flow") {
            manes(&desk, "replay").arg(flow).ok();
        }
    }
}
