//! A response streams through the door of a standby, also from an attempt that runs there.

use super::server::NatsServer;
use super::{manes, two_machines};
use crate::cli::cmd::until;
use crate::cli::desk::Up;
use crate::front_door::streams::{held, section};
use manes_tests::door::DoorClient;

#[test]
fn a_response_streams_through_a_standby_and_from_a_worker() {
    let (server, (peer, release)) = (NatsServer::start(""), held());
    let ledger = server.ledger("", "orders");
    let (first, leader, second) = two_machines(&ledger, "");
    leader.terminate();
    let desks = [first, second];
    for desk in &desks {
        desk.write_manifest(&section("racer", &peer, "hosts = 'all'"));
    }
    let command = |desk: usize, words: &str| manes(&desks[desk], &ledger).args(words.split(' '));
    let _leader = Up::ready(command(0, "up --listen 127.0.0.1:0"));
    let address = format!("127.0.0.1:{}", crate::dashboard::free_port());
    let _standby = command(1, "up --json --listen").arg(&address).start();
    until("the standby", || {
        command(0, "hosts").json().get(1).map(drop)
    });
    let token = command(0, "token create app --topics web").ok().stdout;
    let app = DoorClient::new(&serde_json::json!({ "listen": address }), token.trim());
    let (path, mut replies) = (format!("/v1/http/web/proxy?{peer}"), Vec::new());
    until("an attempt on each host", || {
        let mut reply = app.stream(&path, &[]);
        assert_eq!(reply.chunk().unwrap(), b"first ");
        replies.push(reply);
        let hosts = command(0, "hosts").json();
        let is_busy = |host: usize| hosts[host]["attempts"].as_u64() > Some(0);
        (is_busy(0) && is_busy(1)).then_some(())
    });
    release.add();
    for mut reply in replies {
        assert_eq!(reply.rest(), (b"second".to_vec(), true));
        command(0, "replay").arg(&reply.headers["manes-flow"]).ok();
    }
    // HTTP/1.0 cannot tell a broken body from a whole one.
    assert_eq!(app.get(&path).text(), "first second");
    assert_eq!(app.get(&path).headers["content-length"], "12");
}
