//! Which servers a shared ledger can use: credentials, encryption, permissions, settings and space.

use super::credentials::{certificates, nkey, operator};
use super::server::{NatsClient, NatsServer};
use super::{manes, manifest, run, two_machines};
use crate::cli::cmd::{Cmd, until};
use crate::cli::desk::{Desk, Up, repository};
use serde_json::{Value, json};

#[test]
fn wrong_servers_and_settings_are_refused_with_advice() {
    let desk = Desk::new(&manifest(""));
    let refuses = |ledger: &str, words: &[&str]| {
        manes(&desk, ledger).arg("up").refuses(1, words);
    };
    manes(&desk, "nats://127.0.0.1")
        .arg("up")
        .refuses(2, &["nats://HOST:PORT/NAME"]);
    let locked = NatsServer::start("authorization { user: ada, password: secret }");
    refuses(
        &locked.ledger("", "orders"),
        &["refused the credentials", "NATS_CREDS"],
    );
    refuses(
        &locked.ledger("ada:wrong@", "orders"),
        &["refused the credentials"],
    );
    let small = NatsServer::start("max_payload: 1024");
    refuses(&small.ledger("", "orders"), &["max_payload"]);
    let restricted = "authorization { users: [{ user: ada, password: secret, permissions: { publish: \
                      [\"_INBOX.>\"] } }] }";
    let restricted = NatsServer::start(restricted);
    refuses(
        &restricted.ledger("ada:secret@", "orders"),
        &["permissions", "docs/cluster.md"],
    );
}

#[test]
fn hosts_need_only_the_documented_permissions() {
    let page = repository().join("docs/cluster.md");
    let page = std::fs::read_to_string(page).expect("the page");
    let (_, config) = page
        .split_once("```conf\nauthorization")
        .expect("a template");
    let (config, _) = config.split_once("```").expect("its end");
    let server = NatsServer::start(&format!("authorization{config}"));
    let ledger = server.ledger("manes:change-me@", "orders");
    let (first, leader, second) = two_machines(&ledger, "");
    let steps = json!([["emit", "a.out", "hello"]]);
    assert_eq!(run(&second, &ledger, &steps).json()["status"], "done");
    let standby = manes(&second, &ledger).args(["up", "--json"]).start();
    leader.terminate();
    until("the new leader", || {
        let hosts = manes(&first, &ledger).arg("hosts").json();
        (hosts[0]["leads"] == true).then_some(())
    });
    drop(standby);
    // The password is not repeated in the advice after a run.
    let ran = run(&second, &ledger, &steps).ok();
    assert!(!ran.stderr.contains("change-me"), "{}", ran.stderr);
}

#[test]
fn hosts_use_all_kinds_of_credentials() {
    let desk = Desk::new(&manifest(""));
    let connects = |settings: &str, variables: &[(&str, &str)]| {
        let server = NatsServer::start(settings);
        let ledger = server.ledger("", "orders");
        let emit = || manes(&desk, &ledger).args(["emit", "a.do", "[]"]);
        emit().refuses(1, &["refused the credentials"]);
        let emit = variables
            .iter()
            .fold(emit(), |emit, (name, value)| emit.env(name, value));
        emit.ok();
        std::fs::remove_dir_all(desk.home().join("copies")).expect("a copy");
    };
    let (nkey_settings, nkey) = nkey(desk.folder());
    let (operator_settings, credentials) = operator(desk.folder());
    let text = |path: &std::path::Path| path.display().to_string();
    connects(
        "authorization { token: secret }",
        &[("NATS_USER", "secret")],
    );
    connects(
        "authorization { user: ada, password: secret }",
        &[("NATS_USER", "ada"), ("NATS_PASSWORD", "secret")],
    );
    connects(&nkey_settings, &[("NATS_NKEY", &text(&nkey))]);
    connects(&operator_settings, &[("NATS_CREDS", &text(&credentials))]);
}

#[test]
fn connections_are_encrypted_with_known_certificates() {
    let desk = Desk::new(&manifest(""));
    let files = certificates(desk.folder());
    let server = NatsServer::start(&format!(
        "tls {{ cert_file: {:?}, key_file: {:?}, ca_file: {:?}, verify: true }}",
        files.certificate, files.key, files.authority
    ));
    let ledger = server.ledger("", "orders").replace("nats://", "tls://");
    let emit = || manes(&desk, &ledger).args(["emit", "a.do", "[]"]);
    emit().refuses(1, &["certificate", "NATS_CA"]);
    let trusting = || emit().env("NATS_CA", &files.authority);
    trusting().refuses(1, &["certificate", "NATS_CERT"]);
    let known = trusting()
        .env("NATS_CERT", &files.certificate)
        .env("NATS_KEY", &files.key);
    known.ok();
}

/// The settings of the stream of the ledger `orders`.
fn stream_settings(client: &mut NatsClient) -> (Value, u64) {
    let info = client.request("$JS.API.STREAM.INFO.MANES_orders", &json!({}));
    let bytes = info["state"]["bytes"].as_u64().expect("a number");
    (info["config"].clone(), bytes)
}

#[test]
fn work_waits_while_the_server_has_no_space() {
    let server = NatsServer::start("");
    let ledger = server.ledger("", "orders");
    let desk = Desk::new(&manifest(""));
    let up = Up::ready(manes(&desk, &ledger).arg("up"));
    let mut client = server.client();
    let (mut settings, bytes) = stream_settings(&mut client);
    let mut limit = |bytes: Value| {
        settings["max_bytes"] = bytes;
        let updated = client.request("$JS.API.STREAM.UPDATE.MANES_orders", &settings);
        assert!(updated["error"].is_null(), "{updated}");
    };
    limit(json!(bytes + 20_000));
    let steps = json!([["emit", "a.out", "large", { "size": 50_000 }]]);
    let waiting = run(&desk, &ledger, &steps)
        .args(["--timeout", "600"])
        .start();
    until("the report of the host", || {
        up.errors().contains("no space").then_some(())
    });
    limit(json!(-1));
    assert_eq!(waiting.end("a run that waits for space").code, Some(0));
    up.terminate();
    manes(&desk, &ledger).arg("verify").ok();
}

#[test]
fn a_server_in_the_manifest_gets_credentials_only_after_the_user_has_named_it() {
    let server = NatsServer::start("authorization { user: ada, password: secret }");
    let ledger = server.ledger("", "orders");
    let desk = Desk::new(&format!("ledger = {ledger:?}\n{}", manifest("")));
    let run = || {
        let manes = Cmd::bare(&desk)
            .env("NATS_USER", "ada")
            .env("NATS_PASSWORD", "secret");
        manes.args(["run", "a.do", "[]"])
    };
    run().refuses(2, &["name it once"]);
    run().args(["--ledger", &ledger]).ok();
    run().ok();
}

#[test]
fn a_failed_copy_to_a_server_does_not_change_which_folder_is_written() {
    // The space is enough for the component, but not for all blocks.
    let server = NatsServer::start(
        "accounts { A { jetstream { max_file: 1MB }, users: [{ user: a, password: b }] } }",
    );
    let ledger = server.ledger("a:b@", "orders");
    let desk = Desk::new(&manifest(""));
    let steps = json!([["emit", "a.out", "large", { "size": 50_000 }]]).to_string();
    let work = || Cmd::manes(&desk).args(["run", "a.do", &steps]).ok();
    for _ in 0..20 {
        work();
    }
    let copy = |ledger: &str| Cmd::manes(&desk).args(["copy", ledger]);
    let fails = || copy(&ledger).refuses(1, &["the server of the shared ledger failed"]);
    fails();
    work();

    let large = NatsServer::start("");
    let moved = large.ledger("", "orders");
    copy(&moved).ok();
    fails();
    let in_backup = Cmd::manes(&desk).args(["emit", "a.do", "[]"]);
    in_backup.refuses(2, &["was copied to a server"]);
    run(&desk, &moved, &json!([])).ok();
}
