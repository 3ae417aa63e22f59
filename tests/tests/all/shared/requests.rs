//! A NATS client sends a request, and gets the results of its flow.

use super::server::{NatsClient, NatsServer, NatsVersion};
use super::{manes, manifest, run, two_machines};
use crate::cli::cmd::until;
use crate::cli::desk::{Desk, Up};
use manes_tests::TestServer;
use serde_json::{Value, json};

const SUBJECT: &str = "manes.orders.request.a.do _INBOX.me";
const ID: (&str, &str) = ("Nats-Msg-Id", "7");
const AT_ONCE: (&str, &str) = ("Manes-Wait-Ms", "0");

/// A client, once the server knows the subscription of the leader, which comes before its stream of events.
fn client(server: &NatsServer) -> NatsClient {
    let mut client = server.writer("orders");
    client.subscribe("_INBOX.me");
    client
}

fn ask(client: &mut NatsClient, headers: &[(&str, &str)], steps: &str) -> Value {
    client.publish_with(headers, SUBJECT, steps);
    client.next().1
}

fn emit(text: &str) -> String {
    json!([["emit", "a.out", text]]).to_string()
}

#[test]
fn a_request_gets_its_results_or_a_reason() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let shop = runtime.block_on(TestServer::start()).unwrap();
    let url = shop.url("/echo");
    let server = NatsServer::of_version(NatsVersion::Oldest, "max_payload: 614400");
    let ledger = server.ledger("", "orders");
    let desk = Desk::new(&manifest(&format!("http = ['POST {url} ask']")));
    let _up = Up::ready(manes(&desk, &ledger).arg("up"));
    let client = &mut client(&server);
    let mut first = ask(client, &[ID], &emit("secret"));
    assert_eq!(first["status"], "done", "{first}");
    assert_eq!(first["results"][0]["data"], "secret");
    first["new"] = json!(false);
    assert_eq!(ask(client, &[ID, AT_ONCE], &emit("secret")), first);
    let of_ada = ask(client, &[ID, ("ce-manesuser", "ada")], &emit("secret"));
    assert!(of_ada["new"] == true && of_ada["flow"] != first["flow"]);

    for (topic, header, code) in [
        ("a.do", ID, "conflict"),
        ("a.do", ("Nats-Msg-Id", ""), "malformed"),
        ("a.do", ("Manes-Wait-Ms", "soon"), "malformed"),
        ("a.*", ID, "malformed"),
        ("nobody", ID, "refused"),
    ] {
        client.publish_with(&[header], &SUBJECT.replace("a.do", topic), "[]");
        let mut answer = client.next().1;
        assert_eq!(answer["error"].take()["code"], code, "{topic} {header:?}");
        assert_eq!(
            answer,
            json!({ "status": "refused", "flow": null, "new": false, "results": [], "error": null })
        );
    }

    client.publish(SUBJECT, r#"[["reject", "no\r\nForged: 1"]]"#);
    let failed = client.message();
    assert!(
        failed.headers.contains("Nats-Service-Error-Code: 422")
            && !failed.headers.contains("Forged")
    );
    let failed: Value = serde_json::from_slice(&failed.payload).unwrap();
    assert_eq!(failed["status"], "failed");
    assert!(failed["error"]["message"].to_string().contains("a: no"));

    let large = ask(client, &[], &emit(&"x".repeat(614_000)));
    assert_eq!(large["error"]["code"], "too-large", "{large}");
    assert!(large["flow"].is_string());

    let (id, post) = (
        [("Nats-Msg-Id", "8")],
        json!([["http", "POST", url]]).to_string(),
    );
    let asking = ask(client, &id, &post);
    assert_eq!(asking["status"], "waiting", "{asking}");
    manes(&desk, &ledger)
        .args(["cancel", asking["flow"].as_str().unwrap()])
        .ok();
    assert_eq!(ask(client, &id, &post)["status"], "failed");
}

#[test]
fn waiting_requests_are_bounded_and_join_their_flow_after_a_takeover() {
    let server = NatsServer::start("");
    let ledger = server.ledger("", "orders");
    let (first, leader, second) = two_machines(&ledger, "");
    manes(&first, &ledger).args(["pause", "a"]).ok();
    let (client, steps) = (&mut client(&server), emit("late"));
    let open = ask(client, &[ID, AT_ONCE], &steps);
    assert_eq!(open["status"], "open");
    (0..1024).for_each(|_| client.publish_with(&[ID], SUBJECT, &steps));
    assert_eq!(ask(client, &[], &steps)["error"]["code"], "busy");
    leader.terminate();
    until("the farewell", || {
        (client.next().1["error"]["code"] == "stopping").then_some(())
    });

    let _next = Up::ready(manes(&second, &ledger).arg("up"));
    manes(&second, &ledger).args(["resume", "a"]).ok();
    let joined = ask(&mut self::client(&server), &[ID], &steps);
    assert_eq!(joined["flow"], open["flow"]);
    assert_eq!(joined["results"][0]["data"], "late");
}

#[test]
fn answers_go_only_to_the_inboxes_of_clients() {
    let server = NatsServer::start("");
    let ledger = server.ledger("", "orders");
    let desk = Desk::new(&manifest(""));
    let up = |prefix| manes(&desk, &ledger).args(["up", "--nats-reply-prefix", prefix]);
    for prefix in ["", "shop.>", "a b", "manes", "manes.other.in", "$JS"] {
        up(prefix).refuses(2, &["such as _INBOX_shop"]);
    }
    let up = Up::ready(up("shop."));
    let mut client = server.writer("orders");
    client.subscribe("shop.me");
    let long = format!("_INBOX.{}", "x".repeat(600));
    for reply in [
        "",
        "manes.orders.in.a.do",
        "$JS.API.INFO",
        "_INBOX.manes-host.a",
        "_INBOX.>",
        "_INBOX..a",
        "shopping.me",
        &long,
        "shop.me",
    ] {
        client.publish(&SUBJECT.replace("_INBOX.me", reply), "[]");
    }
    assert_eq!(client.next().1["status"], "done");
    let flows = manes(&desk, &ledger).arg("flows").json();
    assert_eq!(flows.as_array().unwrap().len(), 1, "{flows}");
    assert!(up.terminate().stderr.contains("ignored=8"));
}

#[test]
fn the_requests_of_a_thread_keep_their_order() {
    let server = NatsServer::start("");
    let desk = Desk::new(&manifest(""));
    let _up = Up::ready(manes(&desk, &server.ledger("", "orders")).arg("up"));
    let mut client = server.writer("orders");
    client.subscribe("manes.orders.out.a.out");
    let ids = (0..20).map(|n| format!("n{n}"));
    for id in ids.clone() {
        let headers = [
            ("ce-specversion", "1.0"),
            ("ce-id", &id),
            ("ce-source", "shop"),
            ("ce-type", "order"),
            ("ce-partitionkey", "cart"),
        ];
        client.publish_with(&headers, SUBJECT, &emit(&id));
    }
    ids.for_each(|id| assert_eq!(client.next().1["data"], id));
}

#[test]
fn a_host_works_without_the_permission_for_requests() {
    let server = NatsServer::start(
        r#"authorization { users: [{ user: a, password: b, permissions: { subscribe: { deny: "manes.orders.request.>" } } }] }"#,
    );
    let (desk, ledger) = (Desk::new(&manifest("")), server.ledger("a:b@", "orders"));
    let up = Up::ready(manes(&desk, &ledger).arg("up"));
    run(&desk, &ledger, &json!([])).ok();
    assert_eq!(up.terminate().code, Some(0));
}
