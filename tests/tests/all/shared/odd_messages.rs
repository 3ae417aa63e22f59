//! Each message that a stream has confirmed becomes an event or a dead letter, and none stops the others.

use super::server::{NatsServer, NatsVersion};
use super::{manes, manifest};
use crate::cli::cmd::until;
use crate::cli::desk::{Desk, Up};
use serde_json::Value;

const IN: &[u8] = b"manes.orders.in.a.do";
const LATIN: &[u8] = b"NATS/1.0\r\nCustomer: M\xfcller\r\n\r\n";
const PLAIN: &[u8] = b"NATS/1.0\r\n\r\n";
const LATIN_USER: &[u8] = b"NATS/1.0\r\nce-manesuser: M\xfcller\r\n\r\n";

#[test]
fn odd_messages_become_events_or_are_kept_with_their_reasons() {
    for version in [NatsVersion::Current, NatsVersion::Oldest] {
        let server = NatsServer::of_version(version, "");
        let (desk, ledger) = (Desk::new(&manifest("")), server.ledger("", "orders"));
        let command = |words: &str| manes(&desk, &ledger).args(words.split(' '));
        let up = Up::ready(command("up"));
        let mut client = server.writer("orders");
        let usable: [&[u8]; 4] = [
            LATIN,
            b"NATS/1.0\r\nA name: with a space\r\nno colon\r\n\r\n",
            b"NATS/1.0 503\r\n\r\n",
            b"NATS/1.0\r\nNats-Msg-Id: \xff\r\n\r\n",
        ];
        for head in usable {
            client.publish_bytes(head, IN, b"[]");
        }
        let kept: [(&[u8], &[u8]); 3] = [
            (LATIN_USER, IN),
            (PLAIN, b"manes.orders.in.m\xfcnchen"),
            (PLAIN, "manes.orders.in.order.münchen".as_bytes()),
        ];
        for (head, subject) in kept {
            client.publish_bytes(head, subject, b"keep me");
        }
        // The same CloudEvent twice, and its id again with other content.
        for steps in ["[]", "[]", "[ ]", "[ ]"] {
            let headers = [
                ("ce-specversion", "1.0"),
                ("ce-id", "7"),
                ("ce-source", "/shop"),
                ("ce-type", "order"),
            ];
            client.publish_with(&headers, "manes.orders.in.a.do", steps);
        }
        for subject in ["log", "part.x", "out.a.do", "copies", "rivals", "outcomes"] {
            client.publish_bytes(LATIN, format!("manes.orders.{subject}").as_bytes(), b"odd");
        }
        client.publish("manes.orders.in.a.do", "[]");
        client.await_server();
        until("an empty stream", || {
            let info = server
                .client()
                .inquire("$JS.API.STREAM.INFO.MANES_orders_in");
            (info["state"]["last_seq"] == 12 && info["state"]["messages"] == 0).then_some(())
        });
        let statuses = until("the end of all flows", || {
            let flows = command("flows").json();
            let count = |status| {
                flows
                    .as_array()
                    .unwrap()
                    .iter()
                    .filter(|flow| flow["status"] == status)
                    .count()
            };
            (count("open") == 0).then(|| (count("done"), count("failed")))
        });
        assert_eq!(statuses, (7, 3));
        up.kill();

        let _up = Up::ready(command("up"));
        let letters = command("dead").json();
        let text = |letter: usize, key: &str| letters[letter][key].as_str().unwrap();
        assert!(text(0, "message").contains("ce-manesuser"), "{letters}");
        assert_eq!(text(2, "topic"), "refused.order.m%C3%BCnchen");
        assert!(
            command("flow --json")
                .arg(text(0, "flow"))
                .run()
                .stdout
                .contains("keep me")
        );
        let refusal = command("retry").arg(text(0, "id")).run();
        assert!(
            refusal.code != Some(0) && (refusal.stdout + &refusal.stderr).contains("manes dismiss")
        );
        command("dismiss").arg(text(0, "id")).ok();
        assert_eq!(command("dead").json().as_array().unwrap().len(), 2);
        command("verify").ok();
        let other = Desk::new(&manifest(""));
        assert_eq!(
            manes(&other, &ledger).arg("dead").json(),
            command("dead").json()
        );
    }
}

#[test]
fn a_request_with_odd_headers_gets_an_answer() {
    let server = NatsServer::start("");
    let (desk, ledger) = (Desk::new(&manifest("")), server.ledger("", "orders"));
    let _up = Up::ready(manes(&desk, &ledger).arg("up"));
    let mut client = server.writer("orders");
    client.subscribe("_INBOX.me");
    let mut ask = |head| -> Value {
        client.publish_bytes(head, b"manes.orders.request.a.do _INBOX.me", b"[]");
        client.next().1
    };
    assert_eq!(ask(LATIN_USER)["error"]["code"], "malformed");
    assert_eq!(ask(LATIN)["status"], "done");
}
