//! A leader writes nothing that a running host of version 0.4.0 would misread.

use super::server::NatsServer;
use super::{manes, manifest};
use crate::cli::desk::{Desk, Up};
use crate::models::mock::{Mock, Reply, clerk};
use manes_tests::door::DoorClient;
use serde_json::json;

const HOSTS: &str = "manes.orders.hosts";

/// Answers as a standby of version 0.4.0 does, while `action` runs.
fn beside_an_older_host(server: &NatsServer, action: impl FnOnce()) {
    let mut older = server.client();
    older.subscribe(HOSTS);
    older.await_server();
    let status = json!({ "host": { "machine": "elder", "process": 1 }, "leads": false, "last": 0, "erases": true });
    let answering = std::thread::spawn(move || {
        while let Some(reply) = older.message().reply {
            older.publish(&reply, &status.to_string());
        }
    });
    action();
    let mut client = server.client();
    client.publish(HOSTS, "");
    answering.join().unwrap();
}

#[test]
fn new_rules_wait_for_the_last_upgrade() {
    let server = NatsServer::start("");
    let (desk, ledger) = (Desk::new(&manifest("")), server.ledger("", "orders"));
    let _up = Up::ready(manes(&desk, &ledger).arg("up"));
    std::fs::write(desk.folder().join("model.toml"), "[[reply]]\ntext = 'Hi.'").unwrap();
    beside_an_older_host(&server, || {
        desk.write_manifest(&manifest("http = [\"POST example.com/\"]"));
        manes(&desk, &ledger).arg("apply").ok();
        for (line, feature) in [
            (
                "http = ['POST example.com/']\nrestrict = ['POST example.com/ never']",
                "restrict",
            ),
            (
                "[role.r]\nprompt = 'Hi.'\nhistory_steps = true\n[model.default]\nuses = 'script:model.toml'",
                "history_steps",
            ),
            (
                "http = ['POST example.com/ if url like https://example.com/*']",
                "like",
            ),
            ("capabilities = [\"my:shop/orders#buy\"]", "one function"),
            ("http = [\"POST example.com/ ask\"]", "approval"),
        ] {
            desk.write_manifest(&manifest(line));
            for command in ["apply", "deploy"] {
                manes(&desk, &ledger)
                    .arg(command)
                    .refuses(1, &["elder", feature]);
            }
        }
    });
    manes(&desk, &ledger).arg("apply").ok();
}

#[test]
fn a_removal_waits_for_the_last_upgrade() {
    let server = NatsServer::start("");
    let model = Mock::new(|request| Reply::say(&format!("Answer {}.", request.number)));
    let (desk, ledger) = (clerk(&[&model.section("")]), server.ledger("", "orders"));
    let command = |words: &str| manes(&desk, &ledger).args(words.split(' '));
    let up = Up::ready(command("up --listen 127.0.0.1:0"));
    let page = DoorClient::new(
        &up.ready,
        command("token create page --topics clerk")
            .ok()
            .stdout
            .trim(),
    );
    let send = |texts: &str| {
        let messages = texts.split('|').zip(["user", "assistant"].iter().cycle());
        let messages: Vec<_> = messages
            .map(|(text, role)| json!({ "role": role, "content": text }))
            .collect();
        let body = json!({ "model": "clerk", "user": "ada", "metadata": { "thread": "t" }, "messages": messages });
        page.send(
            "POST /v1/chat/completions",
            &[("Manes-History", "whole")],
            &body.to_string(),
        )
        .json(200);
        let prompt = model.requests().pop().unwrap().text;
        ["Oslo", "Bergen"].map(|town| prompt.contains(town))
    };
    for texts in ["a", "a|Answer 0.|Oslo", "a|Answer 0.|Oslo|Answer 1.|Bergen"] {
        send(texts);
    }
    let removed = "a|Answer 0.|Bergen|Answer 2.|well?";
    beside_an_older_host(&server, || assert_eq!(send(removed), [true, true]));
    assert_eq!(send(&format!("{removed}|Answer 3.|bye")), [false, true]);
    assert!(up.terminate().stderr.contains("an earlier version"));
}
