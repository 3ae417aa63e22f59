//! Credentials that change while the host runs.

use super::files_with;
use super::mock::{Mock, Reply, ask, clerk};
use super::outside::{all_are_served, answer, own_request, project, result};
use crate::cli::cmd::{Cmd, until};
use serde_json::json;
use std::fs;
use std::sync::{Arc, Mutex};

#[test]
fn a_refused_credential_is_read_again_from_each_source() {
    for source in [
        "file = 'key'",
        "env = 'ROTATED'",
        "command = ['cat', 'key']",
    ] {
        let valid = Arc::new(Mutex::new("canary-0"));
        let accepted = valid.clone();
        let server = Mock::new(move |request| match request.headers.get("authorization") {
            Some(key) if key.ends_with(*accepted.lock().unwrap()) => answer(request),
            key => Reply::error(401, &format!("wrong key {key:?}")),
        });
        let url = format!("http://{}", server.address);
        let desk = project(&url, source);
        fs::write(desk.folder().join(".env"), "ROTATED=canary-0").unwrap();
        let up = desk.up();
        all_are_served(&desk, &url);

        fs::write(desk.folder().join(".env"), "ROTATED=canary-1").unwrap();
        fs::write(desk.folder().join("key"), "canary-1").unwrap();
        *valid.lock().unwrap() = "canary-1";
        // The host does not repeat a request of an agent.
        let first = result(&desk, &own_request(&url));
        assert!(
            first.contains("401") || !source.starts_with("command"),
            "{first}"
        );
        all_are_served(&desk, &url);

        assert!(!up.terminate().stderr.contains("canary"));
        let mut found = Vec::new();
        files_with(&desk.ledger(), b"canary-", &mut found);
        assert!(found.is_empty(), "{source}: {found:?}");
    }
}

#[test]
fn a_file_is_followed_without_a_refusal_and_its_last_value_outlasts_it() {
    let server = Mock::new(|request| match request.text.contains("Refuse") {
        true => Reply::error(401, "wrong key"),
        false => answer(request),
    });
    let desk = project(&format!("http://{}", server.address), "file = 'key'");
    let _up = desk.up();
    let sends_new_key = |question| {
        result(&desk, &json!(["ask", question]));
        let last = server
            .requests()
            .into_iter()
            .rfind(|request| request.text.contains(question));
        last.unwrap().headers["authorization"] == "Bearer canary-1"
    };
    fs::write(desk.folder().join("key"), "canary-1").unwrap();
    until("the new key", || sends_new_key("Why?").then_some(()));
    fs::remove_file(desk.folder().join("key")).unwrap();
    assert!(sends_new_key("Refuse") && sends_new_key("And now?"));
}

#[test]
fn a_request_is_repeated_once_and_only_with_another_credential() {
    for (source, requests) in [
        ("command = ['echo', 'same']", 1),
        ("command = ['sh', '-c', 'echo new-$$']", 2),
        ("file = 'pipe'", 1),
    ] {
        let model = Mock::new(|_| Reply::error(401, "wrong key"));
        let desk = clerk(&[&model.section("key = 'secret:key'"), "[secret.key]", source]);
        let pipe = desk.folder().join("pipe");
        Cmd::program("mkfifo").arg(&pipe).ok();
        let _writer = Cmd::program("sh")
            .args(["-c", "echo piped > \"$0\""])
            .arg(&pipe)
            .start();
        let _up = desk.up();
        ask(&desk, "x").refuses(3, &["wrong key"]);
        assert_eq!(model.requests().len(), requests, "{source}");
    }
}
