//! The subjects `in` and `out` carry many events at a time, and keep their order through failures.

use super::server::{NatsClient, NatsCluster, NatsServer, NatsVersion};
use super::{manes, manifest};
use crate::cli::cmd::until;
use crate::cli::desk::{Desk, Up};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::{Value, json};
use std::ops::Range;

const VERSIONS: [NatsVersion; 2] = [NatsVersion::Current, NatsVersion::Oldest];

/// A ledger, and a program that sends it numbered events in one thread.
struct Exchange {
    desk: Desk,
    ledger: String,
    client: NatsClient,
}

impl Exchange {
    /// Starts a host that publishes in batches.
    fn start(server: &NatsServer, ledger: String, settings: &str) -> (Self, Up) {
        let settings = format!("{settings}\n[nats]\nout_batch = 256\n");
        Self::without_batches(server, ledger, &settings)
    }

    fn without_batches(server: &NatsServer, ledger: String, settings: &str) -> (Self, Up) {
        let mut exchange = Self {
            desk: Desk::new(&format!("cloudevents = [\"a.>\"]\n{}", manifest(settings))),
            ledger,
            client: server.client(),
        };
        let up = exchange.up();
        until("the streams", || {
            exchange.consumer().get("config")?;
            exchange.stream("_out").get("config").map(drop)
        });
        drop(server.writer("orders"));
        (exchange, up)
    }

    fn up(&self) -> Up {
        Up::ready(manes(&self.desk, &self.ledger).args(["up", "--wait"]))
    }

    fn api(&mut self, subject: &str, request: &Value) -> Value {
        self.client.insist(&format!("$JS.API.{subject}"), request)
    }

    fn stream(&mut self, end: &str) -> Value {
        self.client
            .inquire(&format!("$JS.API.STREAM.INFO.MANES_orders{end}"))
    }

    fn consumer(&mut self) -> Value {
        self.client
            .inquire("$JS.API.CONSUMER.INFO.MANES_orders_in.leader")
    }

    fn last_sequence(&mut self, end: &str) -> u64 {
        until("the stream", || {
            self.stream(end)["state"]["last_seq"].as_u64()
        })
    }

    fn send(&mut self, topic: &str, numbers: Range<u64>, data: &[String]) {
        let subject = format!("manes.orders.in.{topic}");
        for number in numbers {
            let event = json!({
                "specversion": "1.0", "id": number.to_string(), "source": "/shop", "type": "order",
                "partitionkey": "t", "data": data,
            });
            self.client.publish(&subject, &event.to_string());
        }
    }

    fn await_published(&mut self, count: u64) {
        until("the published events", || {
            (self.last_sequence("_out") >= count).then_some(())
        });
    }

    fn await_confirmed(&mut self, count: u64) {
        until("the confirmation of all messages", || {
            let state = &self.stream("_in")["state"];
            (state["last_seq"] == count && state["messages"] == 0).then_some(())
        });
    }

    /// The numbers of the events in the stream `out`, as soon as it has the number `last`.
    fn published(&mut self, last: u64) -> Vec<u64> {
        let (mut numbers, mut read) = (Vec::new(), 0);
        while !numbers.contains(&last) {
            self.await_published(read + 1);
            let end = self.last_sequence("_out");
            numbers.extend((read + 1..=end).filter_map(|sequence| self.number_at(sequence)));
            read = end;
        }
        numbers
    }

    fn number_at(&mut self, sequence: u64) -> Option<u64> {
        let found = self.api(
            "STREAM.MSG.GET.MANES_orders_out",
            &json!({ "seq": sequence }),
        );
        let event = BASE64_STANDARD
            .decode(found["message"]["data"].as_str()?)
            .ok()?;
        let event: Value = serde_json::from_slice(&event).ok()?;
        event["ceid"].as_str()?.parse().ok()
    }

    #[track_caller]
    fn assert_each_once_and_in_order(&mut self, count: u64) {
        self.await_confirmed(count);
        assert_eq!(self.published(count - 1), Vec::from_iter(0..count));
    }
}

fn kill_hosts(server: &NatsServer, ledger: String) {
    let (mut exchange, mut up) = Exchange::start(server, ledger, "");
    for first in [0, 300] {
        exchange.send("a.out", first..first + 300, &[]);
        exchange.await_published(first + 1);
        up.kill();
        up = exchange.up();
    }
    exchange.assert_each_once_and_in_order(600);
    assert!(exchange.last_sequence("") < 600, "events share blocks");
}

#[test]
fn killed_hosts_pass_each_event_on_once_and_in_order() {
    let server = NatsServer::start("");
    kill_hosts(&server, server.ledger("", "orders"));
}

#[test]
fn killed_hosts_keep_the_order_on_three_of_the_oldest_servers() {
    let cluster = NatsCluster::of_version(NatsVersion::Oldest);
    kill_hosts(&cluster.nodes[0], cluster.ledger("orders"));
}

#[test]
fn no_message_overtakes_those_that_a_former_leader_still_receives() {
    for version in VERSIONS {
        let server = NatsServer::of_version(version, "");
        let (mut exchange, _up) =
            Exchange::without_batches(&server, server.ledger("", "orders"), "");
        let mut former = server.client();
        former.subscribe("former");
        former.publish(
            "$JS.API.CONSUMER.MSG.NEXT.MANES_orders_in.leader former",
            "3",
        );
        until("both to wait", || {
            (exchange.consumer()["num_waiting"] == 2).then_some(())
        });
        exchange.send("a.out", 0..20, &[]);
        assert_eq!(former.next().0, "manes.orders.in.a.out");
        exchange.assert_each_once_and_in_order(20);
    }
}

#[test]
fn messages_that_a_full_queue_has_delayed_keep_their_place_after_a_kill() {
    let server = NatsServer::start("");
    let (mut exchange, up) = Exchange::without_batches(
        &server,
        server.ledger("", "orders"),
        "limits = { queue_max = 2 }",
    );
    manes(&exchange.desk, &exchange.ledger)
        .args(["pause", "a"])
        .ok();
    exchange.send("a.do", 0..2, &[]);
    exchange.await_published(2);
    // The router has seen all earlier events when it answers.
    manes(&exchange.desk, &exchange.ledger).arg("agents").ok();
    exchange.send("a.do", 2..4, &[]);
    exchange.send("a.out", 4..10, &[]);
    until("the delay", || {
        (exchange.consumer()["num_redelivered"] == 8).then_some(())
    });
    up.kill();
    exchange.send("a.out", 10..20, &[]);
    let _up = exchange.up();
    manes(&exchange.desk, &exchange.ledger)
        .args(["resume", "a"])
        .ok();
    exchange.assert_each_once_and_in_order(20);
}

#[test]
fn an_event_that_the_stream_refuses_leaves_no_gap() {
    for version in VERSIONS {
        let server = NatsServer::of_version(version, "");
        let (mut exchange, up) = Exchange::start(&server, server.ledger("", "orders"), "");
        let mut settings = exchange.stream("_out")["config"].take();
        settings["discard"] = json!("new");
        let mut limit = |exchange: &mut Exchange, bytes: i32| {
            settings["max_bytes"] = json!(bytes);
            let updated = exchange.api("STREAM.UPDATE.MANES_orders_out", &settings);
            assert_eq!(updated["error"], Value::Null);
        };
        // All events wait at first, so that the large one is in the middle of a batch.
        limit(&mut exchange, 1);
        exchange.send("a.out", 0..10, &[]);
        exchange.send("a.out", 10..11, &["x".repeat(40_000)]);
        exchange.send("a.out", 11..20, &[]);
        exchange.await_confirmed(20);
        limit(&mut exchange, 41_000);
        exchange.await_published(10);
        up.kill();
        limit(&mut exchange, -1);
        let _up = exchange.up();
        exchange.assert_each_once_and_in_order(20);
    }
}

#[test]
fn publishing_continues_after_deleted_and_foreign_messages() {
    let server = NatsServer::start("");
    let (mut exchange, _up) = Exchange::start(&server, server.ledger("", "orders"), "");
    exchange.send("a.out", 0..4, &[]);
    exchange.await_published(4);
    for sequence in [3, 4] {
        exchange.api(
            "STREAM.MSG.DELETE.MANES_orders_out",
            &json!({ "seq": sequence }),
        );
    }
    exchange.client.publish("manes.orders.out.foreign", "{}");
    exchange.await_published(5);
    exchange.send("a.out", 4..8, &[]);
    assert_eq!(exchange.published(7), [0, 1, 4, 5, 6, 7]);
}

#[test]
fn a_reader_can_pass_all_headers_on_unless_batches_are_turned_on() {
    for has_batches in [false, true] {
        let server = NatsServer::start("");
        let mut reader = server.client();
        reader.subscribe("manes.orders.out.>");
        reader.await_server();
        let start = match has_batches {
            true => Exchange::start,
            false => Exchange::without_batches,
        };
        let (mut exchange, _up) = start(&server, server.ledger("", "orders"), "");
        exchange.send("a.out", 0..20, &[]);
        exchange.assert_each_once_and_in_order(20);
        for _ in 0..20 {
            assert_eq!(
                reader.message().headers.contains("Nats-Expected"),
                has_batches
            );
        }
    }
}
