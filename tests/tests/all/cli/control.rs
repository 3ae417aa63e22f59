//! The API of a running host on its Unix socket: no request and no caller can stop the host.
//!
//! Method: the tests write HTTP to the socket, as another program of the same user could. They
//! count the ledger's records before and after. Tests in [`super::private`] check that other users
//! cannot reach the socket.

use super::cmd::{Cmd, until};
use super::desk::{Desk, Up, question_data};
use manes_tests::running::WAIT_TIMEOUT;
use serde_json::{Value, json};
use std::io::{BufRead, BufReader, ErrorKind, Read as _, Write as _};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::Command;

/// The answer to a request.
struct Answer {
    status: u16,
    body: Value,
}

#[track_caller]
fn connect(socket: &Path) -> UnixStream {
    let stream = UnixStream::connect(socket).expect("the host listens");
    stream
        .set_read_timeout(Some(WAIT_TIMEOUT))
        .expect("a timeout");
    stream
}

/// Reads everything that the host sends until it closes the connection.
#[track_caller]
fn read_reply(mut stream: UnixStream) -> String {
    let mut text = String::new();
    match stream.read_to_string(&mut text) {
        // The host closed the connection before it had read the whole request.
        Err(error) if error.kind() == ErrorKind::ConnectionReset => {}
        read => drop(read.expect("the host closes the connection")),
    }
    text
}

/// The text of a request.
fn request(method: &str, path: &str, body: &str) -> String {
    let length = body.len();
    format!("{method} {path} HTTP/1.1\r\nhost: manes\r\ncontent-length: {length}\r\n\r\n{body}")
}

/// Sends a request and returns the answer.
#[track_caller]
fn send(socket: &Path, method: &str, path: &str, body: &str) -> Answer {
    let mut stream = connect(socket);
    let sent = stream.write_all(request(method, path, body).as_bytes());
    sent.expect("sent");
    let text = read_reply(stream);
    let (head, body) = text
        .split_once("\r\n\r\n")
        .unwrap_or_else(|| panic!("not an answer: {text:?}"));
    let status = head
        .split(' ')
        .nth(1)
        .and_then(|status| status.parse().ok());
    Answer {
        status: status.unwrap_or_else(|| panic!("no status: {head:?}")),
        body: serde_json::from_str(body).unwrap_or_else(|error| panic!("{error}: {body:?}")),
    }
}

/// The body of a request that submits an event and waits for the end of its flow.
fn question(id: &str) -> String {
    let data = question_data("how many rows?", "penguins.csv");
    json!({ "id": id, "topic": "csv.question", "data": data, "wait_ms": 600_000 }).to_string()
}

/// Submits an event, which the host must handle.
#[track_caller]
fn submit(socket: &Path, id: &str) -> Value {
    let Answer { status, body } = send(socket, "POST", "/v1/events", &question(id));
    assert_eq!((status, &body["outcome"]["ended"]), (201, &json!(true)));
    body
}

fn records(desk: &Desk) -> usize {
    Cmd::reading(desk)
        .args(["log", "--json"])
        .ok()
        .stdout
        .lines()
        .count()
}

/// Numbers of the files that a process has open.
fn open_files(process: u32) -> Vec<usize> {
    let entries = std::fs::read_dir(format!("/proc/{process}/fd")).expect("the process runs");
    entries
        .filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok())
        .collect()
}

#[test]
fn any_http_client_of_the_user_can_submit_an_event() {
    let desk = Desk::csv();
    let up = desk.up();
    let submitted = submit(&up.control, "by hand");
    assert_eq!(submitted["outcome"]["flow"]["status"], "done");
    // The same event is not handled twice.
    let repeated = send(&up.control, "POST", "/v1/events", &question("by hand"));
    assert_eq!(
        (repeated.status, &repeated.body["new"]),
        (200, &json!(false))
    );
    assert_eq!(repeated.body["flow"], submitted["flow"]);
}

#[test]
fn a_malformed_request_is_refused_and_the_host_lives_on() {
    let desk = Desk::csv();
    let up = desk.up();
    let before = records(&desk);
    let deep = "[".repeat(100_000);
    let unknown_key = question("unknown key").replace("\"id\"", "\"as\":\"root\",\"id\"");
    for (method, path, body, status, code) in [
        ("POST", "/v1/events", "", 400, "malformed"),
        ("POST", "/v1/events", "null", 400, "malformed"),
        ("POST", "/v1/events", "{\"topic\":7}", 400, "malformed"),
        ("POST", "/v1/events", &deep, 400, "malformed"),
        ("POST", "/v1/events", &unknown_key, 400, "malformed"),
        (
            "DELETE",
            "/v1/deployments/table?forced=true",
            "",
            400,
            "malformed",
        ),
        ("GET", "/v1/flows?last=all", "", 400, "malformed"),
        ("GET", "/v1/flows/7a7a7a7a", "", 404, "not-found"),
        ("GET", "/", "", 404, "not-found"),
        ("DELETE", "/v1/events", "", 405, "wrong-method"),
    ] {
        let answer = send(&up.control, method, path, body);
        assert_eq!(
            (answer.status, &answer.body["code"]),
            (status, &json!(code)),
            "{method} {path} {body:.40}: {}",
            answer.body
        );
    }
    // This is not HTTP.
    for line in ["\n", "{\"do\":\"ping\"}\n", "\0\0\0\0\r\n\r\n"] {
        let mut stream = connect(&up.control);
        stream.write_all(line.as_bytes()).expect("sent");
        let reply = read_reply(stream);
        assert!(
            reply.is_empty() || reply.starts_with("HTTP/1.1 400 "),
            "{reply}"
        );
    }
    assert_eq!(
        records(&desk),
        before,
        "a refused request must not add records"
    );
    submit(&up.control, "after");
}

#[test]
fn a_request_that_is_too_large_is_refused() {
    let desk = Desk::csv();
    let up = desk.up();
    let before = records(&desk);
    let large = "x".repeat(7 << 20);
    let body = question(&large);
    let head = format!("GET /{large} HTTP/1.1\r\n\r\n");
    // The host may close the connection before it has read all of the request.
    for (text, status) in [(request("POST", "/v1/events", &body), "413"), (head, "4")] {
        let mut stream = connect(&up.control);
        let _sent = stream.write_all(text.as_bytes());
        let reply = read_reply(stream);
        let refused = format!("HTTP/1.1 {status}");
        assert!(reply.is_empty() || reply.starts_with(&refused), "{reply}");
    }
    assert_eq!(
        records(&desk),
        before,
        "a refused request must not add records"
    );
    submit(&up.control, "after");
}

#[test]
fn a_caller_that_does_not_send_its_whole_request_is_not_waited_for() {
    let desk = Desk::csv();
    let up = desk.up();
    let before = records(&desk);
    let whole = request("POST", "/v1/events", &question("half"));
    // Nothing, a part of the head, and a part of the body.
    for sent in ["", &whole[..20], &whole[..whole.len() - 10]] {
        let mut stream = connect(&up.control);
        stream.write_all(sent.as_bytes()).expect("sent");
        assert_eq!(read_reply(stream), "");
    }
    assert_eq!(
        records(&desk),
        before,
        "a refused request must not add records"
    );
}

#[test]
fn the_work_for_a_caller_that_disconnects_is_finished() {
    let desk = Desk::csv();
    let up = desk.up();
    let mut stream = connect(&up.control);
    let whole = request("POST", "/v1/events", &question("gone"));
    stream.write_all(whole.as_bytes()).expect("sent");
    drop(stream);
    until("the end of the flow", || {
        let flows = Cmd::reading(&desk).arg("flows").json();
        (flows[0]["status"] == "done").then_some(())
    });
}

/// The ids and records of the next events in a stream.
fn next_events(reader: &mut impl BufRead, count: usize) -> Vec<(u64, Value)> {
    let mut events = Vec::new();
    let mut id = 0;
    let mut line = String::new();
    while events.len() < count {
        line.clear();
        assert_ne!(reader.read_line(&mut line).expect("a line"), 0, "the end");
        if let Some(number) = line.strip_prefix("id: ") {
            id = number.trim_end().parse().expect("a number");
        } else if let Some(record) = line.strip_prefix("data: ") {
            events.push((id, serde_json::from_str(record).expect("a record")));
        }
    }
    events
}

#[test]
fn a_stream_of_records_continues_after_a_lost_connection() {
    let desk = Desk::csv();
    let up = desk.up();
    // In HTTP 1.0 the body of an answer has no parts of its own.
    let stream = |more: &str| {
        let path = "/v1/records/stream?kind=event&from=0";
        let mut stream = connect(&up.control);
        let request = format!("GET {path} HTTP/1.0\r\n{more}\r\n");
        stream.write_all(request.as_bytes()).expect("sent");
        BufReader::new(stream)
    };
    let mut first = stream("");
    submit(&up.control, "one");
    let seen = next_events(&mut first, 3);
    drop(first);
    let all = Cmd::reading(&desk).args(["log", "--kind", "event", "--json"]);
    let all = all.ok().json_lines();
    let rest = all.len() - seen.len();
    let mut second = stream(&format!("last-event-id: {}\r\n", seen[2].0));
    let events = [seen, next_events(&mut second, rest)].concat();
    for ((id, event), logged) in events.iter().zip(&all) {
        assert_eq!(
            (id, event),
            (&logged["record"].as_u64().expect("a number"), logged)
        );
    }
    // The stream continues with new records, and ends with the host.
    submit(&up.control, "two");
    assert_eq!(next_events(&mut second, 1)[0].1["topic"], "csv.question");
    assert_eq!(up.terminate().code, Some(0));
    let mut left = String::new();
    let ended = second.read_to_string(&mut left);
    assert!(ended.is_ok(), "{ended:?}");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "reads /proc")]
fn hundreds_of_callers_that_say_nothing_do_not_stop_the_host() {
    let desk = Desk::csv();
    // The host can open fewer files than there are callers.
    let up = Up::ready(Cmd::manes(&desk).arg("up").after_script("ulimit -n 300"));
    let mut callers: Vec<UnixStream> = (0..500).map(|_| connect(&up.control)).collect();
    // The host closes the first connection at its time limit. By then it has accepted as many
    // callers as it can.
    assert_eq!(read_reply(callers.remove(0)), "");
    let open = open_files(up.process()).len();
    assert!(open < 200, "{open} files are open");
    drop(callers);
    submit(&up.control, "after");
    let stopped = up.terminate();
    assert_eq!(stopped.code, Some(0), "{}", stopped.stderr);
    Cmd::reading(&desk).arg("verify").ok();
}

#[test]
fn a_host_that_can_open_no_more_files_accepts_callers_again_when_it_can() {
    if Command::new("prlimit").arg("--version").output().is_err() {
        manes_tests::skip("install prlimit, for example with `sudo apt-get install util-linux`");
        return;
    }
    let desk = Desk::csv();
    let up = Up::ready(Cmd::manes(&desk).arg("up").after_script("exec 2>up.log"));
    // After this the host writes nothing until the next request.
    until("the signed head", || {
        (Cmd::reading(&desk).arg("verify").json()["tail"] == 0).then_some(())
    });
    let process = up.process().to_string();
    let limit = |files: usize| {
        let soft = format!("--nofile={files}:");
        assert!(
            Command::new("prlimit")
                .args(["--pid", &process, &soft])
                .status()
                .expect("prlimit runs")
                .success()
        );
    };
    let open = open_files(up.process());
    limit(
        (0..)
            .find(|number| !open.contains(number))
            .expect("a free number"),
    );
    let mut stream = connect(&up.control);
    let ping = request("GET", "/v1/host", "");
    stream.write_all(ping.as_bytes()).expect("sent");
    let log = desk.folder().join("up.log");
    until("a caller that is not accepted", || {
        std::fs::read_to_string(&log)
            .expect("a log")
            .contains("cannot accept a client")
            .then_some(())
    });
    limit(1_000);
    let reply = read_reply(stream);
    assert!(reply.starts_with("HTTP/1.1 200 OK"), "{reply}");
}
