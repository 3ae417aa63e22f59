//! The NATS subjects of a divided service behave as those of one ledger.

use super::{CLERK, Service};
use crate::cli::cmd::until;
use crate::cli::desk::Desk;
use crate::models::mock::{Mock, Reply};
use crate::shared::erasing::{canary_leaves, documented, with_canary};
use crate::shared::manifest;
use crate::shared::server::{NatsClient, NatsCluster, NatsServer, NatsVersion};
use serde_json::{Value, json};

/// A service whose hosts have not started yet.
fn service_on(server: NatsServer, user: &str, count: usize) -> Service {
    let manifest = format!("partitions = {count}\n{}", manifest(""));
    Service {
        hosts: (0..count).map(|_| None).collect(),
        desks: (0..count).map(|_| Desk::new(&manifest)).collect(),
        ledger: server.ledger(user, "shop"),
        server,
    }
}

fn state(service: &Service, stream: &str) -> Value {
    let info = format!("$JS.API.STREAM.INFO.MANES_shop{stream}");
    service.server.client().inquire(&info)["state"].take()
}

fn await_messages(service: &Service, stream: &str, count: usize) {
    until(&format!("{count} messages in {stream}"), || {
        (state(service, stream)["messages"] == count).then_some(())
    });
}

fn await_confirmations(service: &Service) {
    await_messages(service, "_in", 0);
    await_messages(service, "~1_in", 0);
}

fn subscriber(service: &Service, subject: &str) -> NatsClient {
    let mut client = service.server.client();
    client.subscribe(subject);
    client.await_server();
    client
}

fn send(client: &mut NatsClient, user: &str, text: &str) {
    let headers = [
        ("ce-manesuser", user),
        ("Nats-Expected-Stream", "MANES_shop_in"),
    ];
    client.publish_with(&headers, "manes.shop.in.a.out", text);
}

#[test]
fn events_reach_their_partitions_once_and_in_order_through_kills() {
    let mut service = service_on(NatsServer::of_version(NatsVersion::Oldest, ""), "", 2);
    service.start(0);
    let mut out = subscriber(&service, "manes.shop.out.>");
    let mut writer = service.server.writer("shop");
    let users = [service.user(0), service.user(1)];
    writer.publish_with(
        &[("ce-manesuser", &users[1])],
        &format!("manes.shop.in.{}", "x".repeat(4050)),
        "no topic",
    );
    let mut send_all = |first: usize| {
        for number in first..first + 100 {
            for user in &users {
                send(&mut writer, user, &format!("n{number}"));
            }
        }
    };
    // A partition that has never run holds up nobody.
    send_all(0);
    await_messages(&service, "~0_out", 101);
    await_messages(&service, "_in", 0);
    service.start(1);
    for (killed, first) in [(0, 100), (1, 200)] {
        let moved = state(&service, "~1_in")["last_seq"].take();
        send_all(first);
        until("a move", || {
            (state(&service, "~1_in")["last_seq"] != moved).then_some(())
        });
        service.kill(killed);
        service.start(killed);
    }
    for (stream, count) in [("_in", 0), ("~1_in", 0), ("~0_out", 301), ("~1_out", 300)] {
        await_messages(&service, stream, count);
    }
    let letter = out.message().subject;
    assert!(letter.starts_with("manes.shop.out.refused.x"), "{letter}");
    let mut next = [0, 0];
    while next != [300, 300] {
        let message = out.message();
        let home = (0..2)
            .find(|number| {
                message
                    .headers
                    .contains(&format!("Manes-Partition: {number}"))
            })
            .unwrap();
        let event: Value = serde_json::from_slice(&message.payload).unwrap();
        assert_eq!(message.subject, "manes.shop.out.a.out");
        assert_eq!(event["data"], format!("n{}", next[home]));
        next[home] += 1;
    }
    assert_eq!(state(&service, "_out"), Value::Null);

    // Partition 0 keeps the message without a valid topic, although its user belongs to partition 1.
    let letters = || service.manes(0, "dead").json().as_array().unwrap().len();
    assert_eq!(letters(), 1);
    service.manes(0, &format!("forget {} --yes", users[1])).ok();
    assert_eq!(letters(), 0);
}

#[test]
fn each_request_gets_one_answer_with_the_documented_permissions() {
    let basic = documented("cluster.md", "```conf\nauthorization");
    let (_, list) = basic.split_once("publish: [").unwrap();
    let list = list.split_once(']').unwrap().0.to_owned() + &documented("retention.md", "```conf");
    let names = ["shop", "shop~0", "shop~1", "shop~2"];
    let publish = names.map(|name| list.replace("orders", name)).concat();
    let subscribe = names.map(|name| format!("\"manes.{name}.>\", ")).concat();
    let server = NatsServer::start(&format!(
        "no_auth_user: app\nauthorization {{ users: [{{ user: app, password: a }}, {{ user: manes, password: m, \
         permissions: {{ publish: [{publish}], subscribe: [{subscribe}\"_INBOX.>\"] }} }}] }}"
    ));
    let mut service = service_on(server, "manes:m@", 3);
    for (number, stream) in ["_in", "~1_in", "~2_in"].into_iter().enumerate() {
        service.start(number);
        await_messages(&service, stream, 0);
    }
    let users = [0, 1, 2].map(|number| service.user(number));
    let mut client = subscriber(&service, "_INBOX.me");
    let mut ask = |number: usize| {
        let headers = [
            ("ce-manesuser", users[number].as_str()),
            ("Nats-Msg-Id", "7"),
        ];
        let steps = json!([["emit", "a.out", users[number]]]).to_string();
        client.publish_with(&headers, "manes.shop.request.a.do _INBOX.me", &steps);
        client.next().1
    };
    for (number, user) in users.iter().enumerate() {
        assert_eq!(ask(number)["results"][0]["data"], *user);
    }
    send(&mut service.server.client(), &users[1], "canary42");
    await_messages(&service, "~0_out", 2);
    await_messages(&service, "~1_out", 3);
    await_confirmations(&service);
    service.manes(0, &format!("forget {} --yes", users[1])).ok();
    canary_leaves(&[service.server.store()]);

    for lost in [0, 1] {
        service.kill(lost);
        for number in 0..=lost {
            let answer = ask(number);
            assert!(
                answer["status"] == "open" && answer["error"]["code"] == "stopping",
                "{answer}"
            );
            assert!(
                answer.to_string().contains(&format!("partition {number}")),
                "{answer}"
            );
        }
        let answer = ask(2);
        assert!(
            answer["status"] == "done" && answer["new"] == false,
            "{answer}"
        );
    }
}

#[test]
fn a_forgotten_user_is_in_no_stream_through_which_their_events_passed() {
    let mut cluster = NatsCluster::start();
    let stores = Vec::from_iter(cluster.nodes.iter().map(NatsServer::store));
    let mut service = service_on(cluster.nodes.pop().unwrap(), "", 2);
    let mut out = subscriber(&service, "manes.shop.out.>");
    (0..2).for_each(|number| service.start(number));
    let mut writer = service.server.writer("shop");
    for number in [1, 0] {
        let user = service.user(number);
        send(&mut writer, &user, "canary42");
        assert_eq!(out.next().1["data"], "canary42");
        assert!(
            with_canary(&stores).contains("$SYS"),
            "the Raft logs have the canary"
        );
        await_confirmations(&service);
        service.manes(0, &format!("forget {user} --yes")).ok();
        canary_leaves(&stores);
    }
}

/// Stores a message for a user in a stream of the service, such as `shop` or `shop~1`.
fn store(service: &Service, name: &str, headers: &[(&str, &str)], topic: &str) {
    let mut client = service.server.writer(name);
    client.subscribe("answers");
    client.publish_with(headers, &format!("manes.{name}.in.{topic} answers"), "hi");
    assert!(client.next().1["seq"].is_u64());
}

fn await_letter(service: &Service, text: &str) {
    until(text, || {
        let letters = service.manes(0, "dead").json().to_string();
        letters.contains(text).then_some(())
    });
}

#[test]
fn each_partition_reports_the_messages_that_a_restore_has_lost() {
    let mut service = service_on(NatsServer::start(""), "", 2);
    (0..2).for_each(|number| service.start(number));
    let send_to = |service: &Service, numbers: &[usize]| {
        for number in numbers {
            let user = service.user(*number);
            store(service, "shop", &[("ce-manesuser", &user)], "a.out");
        }
        await_confirmations(service);
    };
    send_to(&service, &[0, 1]);
    assert_eq!(service.manes(0, "dead").json(), json!([]));
    let backup = service.desks[0].data("backup");
    service.manes(0, "backup").arg(&backup).ok();
    send_to(&service, &[1, 0, 1]);
    let _lost = service.restore(&backup);
    await_letter(&service, "3 messages have left the stream MANES_shop_in");
    await_letter(&service, "2 messages have left the stream MANES_shop~1_in");
}

#[test]
fn a_message_that_is_moved_again_after_a_restore_asks_before_it_writes() {
    let model = Mock::new(|request| match request.results().is_empty() {
        true => Reply::call("shop__refund", json!({ "order": "A1" })),
        false => Reply::say("Done."),
    });
    let shop = Mock::obliging(&["refund"]);
    let sections = [
        CLERK,
        "tools = ['shop/refund']",
        &model.section(""),
        &shop.server("shop"),
    ];
    let mut service = Service::new(2, &sections);
    let (user, backup) = (service.user(1), service.desks[0].data("backup"));
    service.manes(0, "backup").arg(&backup).ok();
    drop(service.server.writer("shop"));
    service.kill(0);
    // The message is still in its stream, and without the consumer nobody knows whether it was moved.
    store(&service, "shop", &[("ce-manesuser", &user)], "clerk");
    let mut client = service.server.client();
    client.inquire("$JS.API.CONSUMER.DELETE.MANES_shop_in.leader");
    let _lost = service.restore(&backup);
    until("the question", || {
        let questions = service.manes(0, "answer").json();
        (questions != json!([])).then_some(())
    });
    assert!(shop.calls().is_empty());
    store(&service, "shop", &[("ce-manesuser", &user)], "clerk");
    until("the refund for a new message", || {
        (shop.calls().len() == 1).then_some(())
    });
}
