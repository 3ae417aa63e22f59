//! Goal: each message of a stream becomes one event or a reported loss, whatever happens to the consumer, the stream or the ledger.

use super::server::NatsServer;
use super::subjects::{create, desk, listed};
use crate::cli::cmd::until;
use crate::cli::desk::{Desk, Up};
use crate::users::manes;
use serde_json::{Value, json};

const SECTION: &str = "[nats.in.jobs]\nstream = 'JOBS'\n";

fn jobs() -> Value {
    json!({ "name": "JOBS", "subjects": ["a.do"] })
}

fn store(server: &NatsServer, count: usize) {
    let mut client = server.client();
    for _ in 0..count {
        assert!(client.request("a.do", &json!([]))["seq"].is_u64());
    }
}

fn consumer(server: &NatsServer) -> Value {
    server.client().inquire("$JS.API.CONSUMER.LIST.JOBS")["consumers"][0].take()
}

#[track_caller]
fn assert_flows(server: &NatsServer, desk: &Desk, count: usize) {
    listed(desk, "flows", count);
    until("the confirmation of all messages", || {
        let consumer = consumer(server);
        (consumer["num_pending"] == 0 && consumer["num_ack_pending"] == 0).then_some(())
    });
    assert_eq!(listed(desk, "flows", count).len(), count);
}

#[test]
fn a_new_source_names_its_start_and_outlives_its_consumer_and_its_stream() {
    let server = NatsServer::start("");
    create(&server, &jobs());
    store(&server, 2);
    let desk = desk(&server, SECTION);
    assert!(
        manes(&desk, "doctor")
            .ok()
            .stdout
            .contains("already has 2 messages")
    );
    let up = desk.up();
    until("the refusal", || {
        up.errors()
            .contains("must say where it starts")
            .then_some(())
    });
    up.terminate();
    let text = std::fs::read_to_string(desk.manifest()).unwrap();
    desk.write_manifest(&format!("{text}start = 'new'"));
    let up = desk.up();
    store(&server, 1);
    assert_flows(&server, &desk, 1);
    up.terminate();

    let name = consumer(&server)["name"].take();
    let subject = format!("$JS.API.CONSUMER.DELETE.JOBS.{}", name.as_str().unwrap());
    server.client().inquire(&subject);
    store(&server, 2);
    let up = desk.up();
    assert_flows(&server, &desk, 3);
    up.terminate();

    server.client().inquire("$JS.API.STREAM.DELETE.JOBS");
    create(&server, &jobs());
    store(&server, 2);
    let _up = desk.up();
    // One of the flows is the letter.
    assert_flows(&server, &desk, 6);
    let letters = json!(listed(&desk, "dead", 1)).to_string();
    assert!(letters.contains("an unknown number"), "{letters}");
}

#[test]
fn a_source_reports_how_many_messages_a_limit_has_removed() {
    let server = NatsServer::start("");
    create(
        &server,
        &json!({ "name": "JOBS", "subjects": ["a.do"], "max_msgs": 2 }),
    );
    let desk = desk(&server, SECTION);
    desk.up().terminate();
    store(&server, 5);
    let _up = desk.up();
    assert_flows(&server, &desk, 3);
    let letters = json!(listed(&desk, "dead", 1)).to_string();
    assert!(
        letters.contains("3 messages have left the stream JOBS"),
        "{letters}"
    );
}

#[test]
fn doctor_names_the_consumer_that_keeps_a_source_out_of_a_work_queue() {
    let server = NatsServer::start("");
    create(
        &server,
        &json!({ "name": "JOBS", "subjects": ["a.do"], "retention": "workqueue" }),
    );
    let desk = desk(&server, &format!("{SECTION}start = 'new'"));
    assert!(
        manes(&desk, "doctor")
            .ok()
            .stdout
            .contains("lets no reader skip")
    );
    let config = json!({ "durable_name": "shop", "ack_policy": "explicit" });
    server.client().insist(
        "$JS.API.CONSUMER.CREATE.JOBS.shop",
        &json!({ "stream_name": "JOBS", "config": config }),
    );
    assert!(
        manes(&desk, "doctor")
            .ok()
            .stdout
            .contains("whose consumer shop")
    );
}

#[test]
fn a_shared_ledger_reports_the_messages_that_have_left_its_source() {
    let server = NatsServer::start("");
    let (desk, ledger) = (Desk::new(&super::manifest("")), server.ledger("", "orders"));
    let start = || Up::ready(super::manes(&desk, &ledger).args(["up", "--wait"]));
    let up = start();
    drop(server.writer("orders"));
    let mut client = server.client();
    client.request("manes.orders.in.a.do", &json!([]));
    until("the confirmation", || {
        let info = client.inquire("$JS.API.STREAM.INFO.MANES_orders_in");
        (info["state"]["messages"] == 0).then_some(())
    });
    up.terminate();
    for _ in 0..2 {
        client.request("manes.orders.in.a.do", &json!([]));
    }
    client.inquire("$JS.API.STREAM.PURGE.MANES_orders_in");
    let up = start();
    until("the report", || {
        up.errors()
            .contains("2 messages have left the stream")
            .then_some(())
    });
}

fn delete_consumer(server: &NatsServer) {
    let name = consumer(server)["name"].take();
    let subject = format!("$JS.API.CONSUMER.DELETE.JOBS.{}", name.as_str().unwrap());
    server.client().inquire(&subject);
}

#[test]
fn a_source_that_was_removed_with_its_consumer_starts_anew() {
    let server = NatsServer::start("");
    create(&server, &jobs());
    let desk = desk(&server, &format!("{SECTION}start = 'new'"));
    let text = std::fs::read_to_string(desk.manifest()).unwrap();
    desk.up().terminate();
    for (is_deleted, flows) in [(false, 3), (true, 4)] {
        desk.write_manifest(&super::manifest(""));
        desk.up().terminate();
        if is_deleted {
            delete_consumer(&server);
        }
        store(&server, 2);
        desk.write_manifest(&text);
        let up = desk.up();
        store(&server, 1);
        assert_flows(&server, &desk, flows);
        up.terminate();
    }
}

#[test]
fn doctor_asks_no_source_for_its_start_whose_position_is_in_the_ledger() {
    let server = NatsServer::start("");
    create(&server, &jobs());
    let desk = desk(&server, SECTION);
    desk.up().terminate();
    delete_consumer(&server);
    store(&server, 2);
    let said = manes(&desk, "doctor").ok().stdout;
    assert!(said.contains("[nats.in.jobs] reaches its server"), "{said}");
}

#[test]
fn a_takeover_keeps_the_order_of_more_messages_than_it_can_hold() {
    let server = NatsServer::start("");
    create(&server, &jobs());
    let desk = desk(&server, SECTION);
    desk.up().terminate();
    store(&server, 1);
    let (mut client, large) = (server.client(), format!("[]{}", " ".repeat(900_000)));
    client.subscribe("answers");
    for _ in 0..20 {
        client.publish("a.do answers", &large);
        assert!(client.next().1["seq"].is_u64());
    }
    // The last leader has received the first message, and has not confirmed it.
    let name = consumer(&server)["name"].take();
    let next = format!("$JS.API.CONSUMER.MSG.NEXT.JOBS.{}", name.as_str().unwrap());
    server.client().request(&next, &json!({ "batch": 1 }));
    let _up = desk.up();
    // A message that overtook others would report them as lost, with one more flow.
    assert_flows(&server, &desk, 21);
}

#[track_caller]
fn await_error(up: &Up, text: &str) {
    until(text, || up.errors().contains(text).then_some(()));
}

fn edit(desk: &Desk, old: &str, new: &str) {
    let text = std::fs::read_to_string(desk.manifest()).unwrap();
    desk.write_manifest(&text.replace(old, new));
}

#[test]
fn a_renamed_source_waits_until_it_has_its_old_name_or_the_old_consumer_is_gone() {
    let server = NatsServer::start("");
    create(&server, &jobs());
    let desk = desk(&server, &format!("{SECTION}start = 'new'"));
    desk.up().terminate();
    store(&server, 2);
    let name = consumer(&server)["name"].take();
    let cure = format!("nats consumer rm JOBS {}", name.as_str().unwrap());
    edit(&desk, "in.jobs", "in.tasks");
    let said = manes(&desk, "doctor").ok().stdout;
    assert!(said.contains(&cure), "{said}");
    let up = desk.up();
    await_error(&up, &cure);
    up.terminate();

    edit(&desk, "in.tasks", "in.jobs");
    let up = desk.up();
    assert_flows(&server, &desk, 2);
    up.terminate();

    edit(&desk, "in.jobs", "in.tasks");
    delete_consumer(&server);
    let _up = desk.up();
    until("the new consumer", || {
        consumer(&server).is_object().then_some(())
    });
    store(&server, 1);
    assert_flows(&server, &desk, 3);
}

#[test]
fn a_source_goes_on_when_one_beside_it_is_removed() {
    let server = NatsServer::start("");
    create(&server, &jobs());
    let second = "[nats.in.tasks]\nstream = 'JOBS'\n";
    let desk = desk(&server, &format!("{SECTION}{second}"));
    desk.up().terminate();
    edit(&desk, second, "");
    store(&server, 1);
    let _up = desk.up();
    listed(&desk, "flows", 1);
}

#[test]
fn a_filtered_source_reports_once_what_was_deleted_unread_from_the_middle() {
    let server = NatsServer::start("");
    create(
        &server,
        &json!({ "name": "JOBS", "subjects": ["a.do", "other"], "max_msgs_per_subject": 1 }),
    );
    server.client().request("other", &json!([]));
    let desk = desk(&server, &format!("{SECTION}subject = 'a.do'"));
    desk.up().terminate();
    // The second round only replaces a message that was read.
    for (stored, flows) in [(3, 2), (1, 3)] {
        store(&server, stored);
        let up = desk.up();
        assert_flows(&server, &desk, flows);
        let letters = listed(&desk, "dead", 1);
        assert_eq!(letters.len(), 1);
        assert!(
            letters[0]
                .to_string()
                .contains("up to 2 messages have left")
        );
        up.terminate();
    }
}

#[test]
fn a_source_reports_the_backlog_that_its_new_subject_leaves_out() {
    let server = NatsServer::start("");
    create(
        &server,
        &json!({ "name": "JOBS", "subjects": ["a.do", "other"] }),
    );
    let desk = desk(
        &server,
        &format!("{SECTION}topic = 'a.do'\nsubject = 'a.do'"),
    );
    desk.up().terminate();
    store(&server, 2);
    edit(&desk, "subject = 'a.do'", "subject = 'other'");
    let _up = desk.up();
    let letters = json!(listed(&desk, "dead", 1)).to_string();
    assert!(
        letters.contains("up to 2 messages in the stream JOBS stay unread"),
        "{letters}"
    );
}

#[test]
fn a_source_says_that_a_transform_has_taken_its_subject_away() {
    let server = NatsServer::start("");
    let mut settings = json!({ "name": "JOBS", "subjects": ["a.>"] });
    create(&server, &settings);
    let desk = desk(&server, &format!("{SECTION}subject = 'a.do'"));
    let up = desk.up();
    settings["subject_transform"] = json!({ "src": "a.>", "dest": "v2.>" });
    server
        .client()
        .insist("$JS.API.STREAM.UPDATE.JOBS", &settings);
    await_error(&up, "does not store a.do, but only v2.>");
}
