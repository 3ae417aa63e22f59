//! The routes that run an event again repeat a write only if their request says so.

use super::Service;
use crate::cli::cmd::until;
use crate::users::listed;
use serde_json::{Value, json};
use std::io::{Read as _, Write as _};
use std::os::unix::net::UnixStream;
use std::path::Path;

/// The whole response.
fn post(socket: &Path, path: &str, body: &Value) -> String {
    let (mut socket, body) = (UnixStream::connect(socket).unwrap(), body.to_string());
    let head = format!("POST {path} HTTP/1.1\r\nhost: manes\r\nconnection: close");
    write!(
        socket,
        "{head}\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    )
    .unwrap();
    let mut response = String::new();
    socket.read_to_string(&mut response).unwrap();
    response
}

#[test]
fn a_requeue_and_a_fork_are_refused_after_a_write_unless_they_ask_for_it() {
    let service = Service::new("shop/refund");
    let up = service.desk.up();
    let letter = |message: &str| {
        service.ended(&service.emit(message));
        listed(&service.desk, "dead", "activation").pop().unwrap()
    };
    let requeue = |letter: &str| format!("/v1/dead-letters/{letter}/requeue");
    service.after_refund.set(400);
    let written = letter("A7");
    service.after_refund.set(0);
    let fork = (format!("/v1/forks/{written}"), json!({ "call": 1 }));
    for (path, body) in [(requeue(&written), json!({})), fork] {
        let refused = post(&up.control, &path, &body);
        assert!(
            refused.starts_with("HTTP/1.1 409") && refused.contains("repeat_writes"),
            "{refused}"
        );
    }
    assert_eq!(service.refunds(), 1);
    post(
        &up.control,
        &requeue(&written),
        &json!({ "repeat_writes": true }),
    );
    until("the second refund", || {
        (service.refunds() == 2).then_some(())
    });

    let accepted = post(&up.control, &requeue(&letter("forbidden")), &json!({}));
    assert!(accepted.starts_with("HTTP/1.1 200"), "{accepted}");
    up.terminate();
}
