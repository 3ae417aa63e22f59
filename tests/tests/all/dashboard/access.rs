//! Other programs, web pages and users of the machine can reach the port of the dashboard, and get nothing.

use super::{address, free_port, link, open};
use crate::cli::cmd::Cmd;
use crate::cli::desk::{Desk, Up};
use serde_json::{Value, json};
use std::io::{Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::mpsc;

/// Sends a request, and returns the status and the body.
fn send(
    host: &str,
    method: &str,
    path: &str,
    headers: &[(&str, &str)],
    body: &str,
) -> (u16, String) {
    let mut stream = TcpStream::connect(host).expect("the dashboard listens");
    let headers: String = headers
        .iter()
        .map(|(name, value)| format!("{name}: {value}\r\n"))
        .collect();
    let length = body.len();
    let request =
        format!("{method} {path} HTTP/1.1\r\n{headers}content-length: {length}\r\n\r\n{body}");
    stream.write_all(request.as_bytes()).expect("sent");
    let mut answer = String::new();
    stream.read_to_string(&mut answer).expect("an answer");
    let (head, body) = answer.split_once("\r\n\r\n").expect("an answer");
    for header in [
        "content-security-policy: default-src 'none'",
        "x-content-type-options: nosniff",
    ] {
        assert!(head.contains(header), "{header} is not in {head}");
    }
    assert!(!head.contains("access-control-"), "{head}");
    let status = head.split(' ').nth(1).expect("a status");
    (status.parse().expect("a number"), body.to_owned())
}

fn host(up: &Up) -> String {
    address(up)
        .trim_start_matches("http://")
        .trim_end_matches('/')
        .to_owned()
}

/// Opens a link, and returns the token.
fn token(host: &str, link: &str) -> Option<String> {
    let code = json!({ "code": link.split('#').nth(1).expect("a code") }).to_string();
    let origin = format!("http://{host}");
    let page = [
        ("host", host),
        ("origin", &origin),
        ("content-type", "application/json"),
    ];
    let (status, body) = send(host, "POST", "/v1/session", &page, &code);
    let body: Value = serde_json::from_str(&body).expect("JSON");
    (status == 200).then(|| body["token"].as_str().expect("a token").to_owned())
}

#[test]
fn every_route_needs_a_token_and_the_address_of_the_dashboard() {
    let desk = Desk::csv();
    let up = desk.up();
    let host = host(&up);
    let token = token(&host, &link(&up)).expect("a token");
    let bearer = format!("Bearer {token}");
    let origin = format!("http://{host}");
    let authorized = |host, origin| {
        [
            ("host", host),
            ("origin", origin),
            ("authorization", bearer.as_str()),
            ("content-type", "application/json"),
        ]
    };
    for (method, path) in manes_server::routes() {
        let path = path
            .replace("{flow}", "4bf9")
            .replace("{activation}", "4bf9")
            .replace("{name}", "critic")
            .replace("{topic}", "csv.question")
            .replace("{key}", "00");
        let without = [
            ("host", host.as_str()),
            ("origin", &origin),
            ("content-type", "application/json"),
        ];
        let (status, _) = send(&host, method, &path, &without, "");
        assert_eq!(status, 401, "{method} {path} without a token");
        // A web page of an attacker, whose name points to this machine.
        let (status, _) = send(
            &host,
            method,
            &path,
            &authorized("evil.example", &origin),
            "",
        );
        assert_eq!(status, 422, "{method} {path} for another host");
        if method == "GET" {
            continue;
        }
        let (status, _) = send(
            &host,
            method,
            &path,
            &authorized(&host, "http://evil.example"),
            "",
        );
        assert_eq!(status, 422, "{method} {path} from another page");
        // The page itself may only replay, chat, answer questions and handle dead letters.
        let (status, body) = send(&host, method, &path, &authorized(&host, &origin), "{}");
        let is_allowed = path.ends_with("/replay")
            || path.ends_with("/policy")
            || path.ends_with("/case")
            || path.ends_with("/score")
            || path.starts_with("/v1/dead-letters/")
            || path == "/v1/runs"
            || path.starts_with("/v1/decisions/");
        assert_eq!(
            body.contains("only reads, replays"),
            !is_allowed,
            "{method} {path}: {status} {body}"
        );
    }
    assert_eq!(
        send(&host, "GET", "/v1/host", &authorized(&host, ""), "").0,
        200
    );
    // Nothing was recorded but the start of the host.
    assert_eq!(
        Cmd::reading(&desk).args(["flows", "--json"]).ok().json(),
        json!([])
    );
    up.terminate();
}

/// True if the host accepts this token.
fn knows(host: &str, token: &str) -> bool {
    let bearer = format!("Bearer {token}");
    let headers = [("host", host), ("authorization", bearer.as_str())];
    send(host, "GET", "/v1/host", &headers, "").0 == 200
}

#[test]
fn a_link_works_once_and_its_token_ends_with_the_host() {
    let desk = Desk::csv();
    let port = free_port();
    let up = desk.up_with(&["--dashboard", &port]);
    let host = host(&up);
    let first = link(&up);
    let known = token(&host, &first).expect("a token");
    assert_eq!(token(&host, &first), None, "the link was used");
    let wrong = "http://x/#00112233445566778899aabbccddeeff";
    assert_eq!(token(&host, wrong), None);
    let printed = Cmd::manes(&desk).arg("dashboard").ok().stdout;
    assert_ne!(printed.trim(), first);
    assert!(token(&host, printed.trim()).is_some());
    up.terminate();
    // With a fixed port, pages continue after a restart. The token itself is in no file.
    let up = desk.up_with(&["--dashboard", &port]);
    assert!(knows(&host, &known));
    let stored = std::fs::read_dir(desk.home().join("dashboard")).expect("a folder");
    for file in stored {
        let text = std::fs::read_to_string(file.expect("a file").path()).expect("text");
        assert!(!text.contains(&known), "{text}");
    }
    up.terminate();
    // Without one, a token is of no use to a program that saw it.
    let up = desk.up();
    assert!(!knows(&self::host(&up), &known));
    up.terminate();
    Cmd::manes(&desk)
        .arg("dashboard")
        .refuses(2, &["no host is running", "manes up"]);
    let up = desk.up_with(&["--no-dashboard"]);
    assert_eq!(up.ready["dashboard"], Value::Null);
    Cmd::manes(&desk)
        .arg("dashboard")
        .refuses(2, &["without a dashboard"]);
    up.terminate();
}

#[test]
fn a_page_sends_its_token_to_no_other_program_at_the_same_port() {
    let desk = Desk::csv();
    let port = free_port();
    let up = desk.up_with(&["--dashboard", &port]);
    let Some(mut browser) = open(&up) else { return };
    browser.until("document.querySelector('.top')");
    up.terminate();
    let listener = TcpListener::bind(format!("127.0.0.1:{port}")).expect("the port is free");
    let (sender, requests) = mpsc::channel();
    std::thread::spawn(move || {
        for stream in listener.incoming() {
            let mut stream = stream.expect("a connection");
            let mut request = [0; 4096];
            let length = stream.read(&mut request).expect("a request");
            let request = String::from_utf8_lossy(&request[..length]).to_lowercase();
            let answer =
                "HTTP/1.1 200 OK\r\ncontent-length: 13\r\nconnection: close\r\n\r\n{\"proofs\":[]}";
            let _closed = stream.write_all(answer.as_bytes());
            if sender.send(request).is_err() {
                return;
            }
        }
    });
    browser.until("document.querySelector('main').textContent.includes('needs a new link')");
    let requests: Vec<String> = requests.try_iter().collect();
    assert!(!requests.is_empty());
    for request in requests {
        assert!(!request.contains("bearer"), "{request}");
    }
    assert_eq!(browser.js("sessionStorage.length"), 0);
}

#[test]
fn a_log_gets_no_link_that_signs_in() {
    let desk = crate::models::mock::clerk(&[]);
    let up = desk.up();
    assert_eq!(up.ready["dashboard"], Value::Null);
    up.terminate();
    let running = Cmd::manes(&desk).arg("up").start();
    let line = crate::cli::cmd::until("the address", || {
        let log = running.errors();
        log.lines()
            .find(|line| line.starts_with("browser"))
            .map(str::to_owned)
    });
    assert!(
        line.contains("manes dashboard") && !line.contains('#'),
        "{line}"
    );
    running.signal("TERM");
    running.end("up, after SIGTERM");
}
