//! A response streams through the door of a standby, also from an attempt that runs there.

use super::server::NatsServer;
use super::{manes, two_machines};
use crate::cli::cmd::{Running, until};
use crate::cli::desk::{Desk, Up};
use crate::front_door::streams::{held, section};
use manes_tests::door::{DoorClient, DoorReply};
use std::time::{Duration, Instant};

/// A leader and a standby, both of which run streams that have sent their first piece.
struct Streaming {
    leader: Up,
    standby: Running,
    /// A client of the standby's door.
    app: DoorClient,
    replies: Vec<DoorReply>,
    desks: [Desk; 2],
}

fn stream_on_two_hosts(ledger: &str, peer: &str, has_keys: bool) -> Streaming {
    let (first, leader, second) = two_machines(ledger, "");
    leader.terminate();
    let desks = [first, second];
    for desk in &desks {
        let more = "hosts = 'all'\nlimits = { deadline_ms = 900000 }";
        desk.write_manifest(&section("racer", peer, more));
    }
    let command = |desk: usize, words: &str| manes(&desks[desk], ledger).args(words.split(' '));
    let leader = Up::ready(command(0, "up --listen 127.0.0.1:0"));
    let address = format!("127.0.0.1:{}", crate::dashboard::free_port());
    let standby = command(1, "up --json --listen").arg(&address).start();
    until("the standby", || {
        command(0, "hosts").json().get(1).map(drop)
    });
    let token = command(0, "token create app --topics web").ok().stdout;
    let app = DoorClient::new(&serde_json::json!({ "listen": address }), token.trim());
    let (path, mut replies) = (format!("/v1/http/web/proxy?{peer}"), Vec::new());
    until("an attempt on each host", || {
        let key = replies.len().to_string();
        let key = has_keys.then_some(("idempotency-key", key.as_str()));
        let mut reply = app.stream(&path, key.as_slice());
        assert_eq!(reply.chunk().unwrap(), b"first ");
        replies.push(reply);
        let hosts = command(0, "hosts").json();
        let is_busy = |host: usize| hosts[host]["attempts"].as_u64() > Some(0);
        (is_busy(0) && is_busy(1)).then_some(())
    });
    Streaming {
        leader,
        standby,
        app,
        replies,
        desks,
    }
}

#[test]
fn a_response_streams_through_a_standby_and_from_a_worker() {
    let (server, (peer, release)) = (NatsServer::start(""), held());
    let ledger = server.ledger("", "orders");
    let mut hosts = stream_on_two_hosts(&ledger, &peer, false);
    release.add();
    for reply in &mut hosts.replies {
        assert_eq!(reply.rest(), (b"second".to_vec(), true));
        let flow = reply.headers["manes-flow"].as_str();
        manes(&hosts.desks[0], &ledger).args(["replay", flow]).ok();
    }
    // HTTP/1.0 cannot tell a broken body from a whole one.
    let (app, path) = (&hosts.app, format!("/v1/http/web/proxy?{peer}"));
    assert_eq!(app.get(&path).text(), "first second");
    assert_eq!(app.get(&path).headers["content-length"], "12");
}

/// Stops a host, which must take far less than the ten minutes that other attempts have.
#[expect(clippy::disallowed_methods, reason = "the host is a real process")]
fn stop(host: Running) {
    let began = Instant::now();
    host.signal("TERM");
    assert_eq!(host.end("up, after SIGTERM").code, Some(0));
    assert!(began.elapsed() < Duration::from_secs(300));
}

#[test]
fn streams_with_keys_do_not_keep_a_worker_from_stopping() {
    let (server, (peer, _never)) = (NatsServer::start(""), held());
    let ledger = server.ledger("", "orders");
    let hosts = stream_on_two_hosts(&ledger, &peer, true);
    stop(hosts.standby);
    assert_eq!(hosts.leader.terminate().code, Some(0));
}

#[test]
fn streams_from_before_its_takeover_do_not_keep_a_leader_from_stopping() {
    let (server, (peer, _never)) = (NatsServer::start(""), held());
    let ledger = server.ledger("", "orders");
    let mut hosts = stream_on_two_hosts(&ledger, &peer, true);
    assert_eq!(hosts.leader.terminate().code, Some(0));
    let ready = hosts.standby.line();
    assert!(ready.contains("control"), "{ready}");
    stop(hosts.standby);
}
