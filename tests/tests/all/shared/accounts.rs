//! A ledger fits into a NATS account that others have set up, or the host says why not.

use super::credentials::{certificates, nkey};
use super::server::{NatsServer, NatsVersion};
use super::{manes, manifest, run};
use crate::cli::cmd::until;
use crate::cli::desk::{Desk, Up};
use serde_json::json;
use std::net::TcpListener;

const VERSIONS: [NatsVersion; 2] = [NatsVersion::Current, NatsVersion::Oldest];

fn account(settings: &str) -> String {
    format!(
        "accounts {{ APP {{ users: [{{ user: app, password: pw }}], {settings} }} }}\nno_auth_user: app"
    )
}

#[test]
fn streams_get_sizes_that_fit_the_account_and_delete_no_record() {
    for version in VERSIONS {
        let settings = account("jetstream { max_file: 2GB, max_bytes_required: true }");
        let server = NatsServer::of_version(version, &settings);
        let (desk, ledger) = (Desk::new(&manifest("")), server.ledger("", "orders"));
        let up = || manes(&desk, &ledger).arg("up");
        up().env("NATS_MAX_BYTES", "3GB")
            .refuses(1, &["NATS_MAX_BYTES", "left"]);
        up().env("NATS_MAX_BYTES", "much")
            .refuses(1, &["NATS_MAX_BYTES", "64MB"]);
        let _up = Up::ready(up());
        let mut client = server.writer("orders");
        client.publish_with(&[("ce-manesuser", "ada")], "manes.orders.in.a.do", "[]");
        until("the flow", || {
            let flows = manes(&desk, &ledger).arg("flows").json();
            (flows[0]["status"] == "done").then_some(())
        });
        manes(&desk, &ledger).args(["forget", "ada", "--yes"]).ok();
        for stream in ["", "_archive", "_in"] {
            let subject = format!("$JS.API.STREAM.INFO.MANES_orders{stream}");
            let settings = server.client().inquire(&subject)["config"].take();
            assert!(settings["max_bytes"].as_i64() > Some(0), "{settings}");
            assert_eq!(settings["discard"], "new");
        }
    }
}

#[test]
fn a_small_payload_of_the_account_is_refused_at_the_start() {
    for version in VERSIONS {
        let settings = account("jetstream: enabled, limits { max_payload: 400000 }");
        let server = NatsServer::of_version(version, &settings);
        let desk = Desk::new(&manifest(""));
        manes(&desk, &server.ledger("", "orders"))
            .arg("up")
            .refuses(1, &["max_payload"]);
    }
}

#[test]
fn a_server_can_begin_with_the_handshake() {
    let desk = Desk::new(&manifest(""));
    let files = certificates(desk.folder());
    let server = NatsServer::start(&format!(
        "tls {{ cert_file: {:?}, key_file: {:?}, handshake_first: true }}",
        files.certificate, files.key
    ));
    let ledger = server.ledger("", "orders").replace("nats://", "tls://");
    let run = || run(&desk, &ledger, &json!([])).env("NATS_CA", &files.authority);
    run().refuses(1, &["NATS_TLSFIRST"]);
    run().env("NATS_TLSFIRST", "true").ok();
}

#[test]
fn a_host_connects_again_with_renewed_credentials() {
    let desk = Desk::new(&manifest(""));
    let (settings, key) = nkey(desk.folder());
    let mut server = NatsServer::start(&settings);
    let ledger = server.ledger("", "orders");
    let _up = Up::ready(manes(&desk, &ledger).arg("up").env("NATS_NKEY", &key));
    server.restart_with(&nkey(desk.folder()).0);
    let run = run(&desk, &ledger, &json!([])).args(["--timeout", "600"]);
    run.env("NATS_NKEY", &key).ok();
}

/// A hub and a leaf node with JetStream domains of their own, and the settings that link the leaf.
fn two_domains() -> (NatsServer, NatsServer, String) {
    let port = TcpListener::bind("127.0.0.1:0")
        .unwrap()
        .local_addr()
        .unwrap()
        .port();
    let hub = NatsServer::start(&format!(
        "DOMAIN: hub\nleafnodes {{ listen: \"127.0.0.1:{port}\" }}"
    ));
    let link =
        format!("DOMAIN: edge\nleafnodes {{ remotes: [{{ url: \"nats://127.0.0.1:{port}\" }}] }}");
    (hub, NatsServer::start("DOMAIN: edge"), link)
}

fn link(leaf: &mut NatsServer, settings: &str) {
    leaf.restart_with(settings);
    until("the link", || {
        leaf.client()
            .inquire("$JS.hub.API.INFO")
            .get("domain")
            .map(drop)
    });
}

#[test]
fn a_machine_behind_a_leaf_node_uses_the_ledger_of_the_named_domain_and_creates_no_second_one() {
    let (hub, mut leaf, settings) = two_domains();
    let (near, far) = (Desk::new(&manifest("")), Desk::new(&manifest("")));
    let _up = Up::ready(manes(&near, &hub.ledger("", "orders")).arg("up"));
    link(&mut leaf, &settings);
    let ledger = leaf.ledger("", "orders");
    manes(&far, &ledger)
        .arg("up")
        .refuses(1, &["NATS_JS_DOMAIN"]);
    run(&far, &ledger, &json!([]))
        .env("NATS_JS_DOMAIN", "hub")
        .ok();
    let flows = manes(&near, &hub.ledger("", "orders")).arg("flows").json();
    assert_eq!(flows.as_array().unwrap().len(), 1);
}

#[test]
fn two_ledgers_of_one_name_do_not_act_on_a_request_when_they_meet() {
    let (hub, mut leaf, settings) = two_domains();
    let desks = [&hub, &leaf].map(|server| (Desk::new(&manifest("")), server.ledger("", "orders")));
    let [_near, far] = desks
        .each_ref()
        .map(|(desk, ledger)| Up::ready(manes(desk, ledger).arg("up")));
    drop(hub.writer("orders"));
    link(&mut leaf, &settings);
    until("both leaders", || {
        let hosts = manes(&desks[0].0, &desks[0].1).arg("hosts").run().stdout;
        hosts
            .contains("another ledger with this name")
            .then_some(())
    });
    let ask = || {
        let mut client = hub.client();
        client.subscribe("_INBOX.me");
        client.publish("manes.orders.request.a.do _INBOX.me", "[]");
        client.next().1["status"].take()
    };
    assert_eq!(ask(), "refused");
    far.terminate();
    until("an answer", || (ask() == "done").then_some(()));
    let flows = |(desk, ledger)| {
        manes(desk, ledger)
            .arg("flows")
            .json()
            .as_array()
            .unwrap()
            .len()
    };
    assert_eq!(
        desks.each_ref().map(|(desk, ledger)| flows((desk, ledger))),
        [1, 0]
    );
}
