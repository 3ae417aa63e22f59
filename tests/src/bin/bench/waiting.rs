//! Measures attempts that wait for the approval of a person.

use super::live::folder;
use super::{BenchRow, Target, median, process};
use anyhow::{Context as _, Result, ensure};
use manes_tests::components;
use serde_json::{Value, json};
use std::io::{Read as _, Write as _};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::time::Instant;

/// How long a host rests before its memory is measured.
const REST: Duration = Duration::from_secs(10);
/// The number of attempts that get an answer.
const ANSWERED: usize = 50;

/// Sends a request to the host, and returns the answer.
pub(crate) fn send(socket: &Path, method: &str, path: &str, body: &Value) -> Result<Value> {
    let mut stream = UnixStream::connect(socket)?;
    let body = body.to_string();
    write!(
        stream,
        "{method} {path} HTTP/1.1\r\nHost: manes\r\nConnection: close\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    )?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer)?;
    let (head, body) = answer.split_once("\r\n\r\n").context("an answer")?;
    if head.contains(" 204 ") {
        return Ok(Value::Null);
    }
    ensure!(head.contains(" 200 ") || head.contains(" 201 "), "{answer}");
    // The body can have several chunks. Their sizes are in lines of their own.
    let json = |line: &&str| line.starts_with(['{', '[']);
    let line = body.lines().find(json).context("a body")?;
    Ok(serde_json::from_str(line)?)
}

/// The example `desk`, in which a person has to approve each payment.
fn example(folder: &Path) -> Result<()> {
    let example = components::root().join("examples/desk");
    for name in ["files", "bank"] {
        std::fs::create_dir(folder.join(name))?;
    }
    for name in ["files/0042.txt", "model.toml"] {
        std::fs::copy(example.join(name), folder.join(name))?;
    }
    let guests = components::root().join("guests");
    let text = std::fs::read_to_string(example.join("manes.toml"))?;
    let text = text.replace("../../guests", &guests.to_string_lossy());
    std::fs::write(folder.join("manes.toml"), text)?;
    Ok(())
}

pub(crate) fn socket(folder: &Path) -> Result<PathBuf> {
    let mut sockets = std::fs::read_dir(folder.join("home/control"))?;
    Ok(sockets.next().context("a socket")??.path())
}

/// The memory of a host on the ledger in `folder`, in MiB. The host before it has written its snapshots, so this one does not read
/// the whole ledger.
fn rested(folder: &Path) -> Result<f64> {
    let (child, _) = process::up(folder)?;
    std::thread::sleep(REST);
    let memory = process::private_memory(&child)?;
    process::stop(child)?;
    Ok(memory)
}

/// Approves a call, and returns after the end of its flow.
fn approve(socket: &Path, waiting: &Value) -> Result<Value> {
    let activation = waiting["activation"].as_str().context("an id")?;
    let question = &waiting["question"]["leaf"];
    let answer = json!({ "decision": "approve", "question": question, "wait_ms": 60_000 });
    send(
        socket,
        "POST",
        &format!("/v1/decisions/{activation}"),
        &answer,
    )
}

/// Approves calls one after the other, and returns the median time until the end of a flow, in ms.
fn approve_all(socket: &Path, calls: &[Value]) -> Result<f64> {
    let mut times = Vec::new();
    for waiting in calls {
        let began = Instant::now();
        let ended = approve(socket, waiting)?;
        times.push(began.elapsed().as_secs_f64() * 1e3);
        ensure!(ended["outcome"]["ended"] == true, "{ended}");
    }
    Ok(median(&times))
}

/// The attempts that wait, as soon as there are so many.
fn waiting(socket: &Path, attempts: usize) -> Result<Vec<Value>> {
    loop {
        std::thread::sleep(Duration::from_secs(1));
        if let Value::Array(open) = send(socket, "GET", "/v1/decisions", &json!({}))?
            && open.len() == attempts
        {
            return Ok(open);
        }
    }
}

/// Measures the memory of a host with waiting attempts, and the time from an answer to the end of the flow. The same host has the same
/// flows before and after most of them are cancelled.
pub(crate) fn measure(attempts: usize) -> Result<Vec<BenchRow>> {
    let folder = folder()?;
    let folder = folder.path();
    example(folder)?;
    let (child, _) = process::up(folder)?;
    let host = socket(folder)?;
    for number in 0..attempts {
        let event = json!({
            "topic": "desk.asked",
            "content_type": "text/plain",
            "id": number.to_string(),
            "data": "Pay invoice 0042, 1200 NOK to NO93 8601 1117 947",
        });
        send(&host, "POST", "/v1/events", &event)?;
    }
    let open = waiting(&host, attempts)?;
    process::stop(child)?;
    let with_waiting = rested(folder)?;
    let (child, _) = process::up(folder)?;
    let host = socket(folder)?;
    let (first, rest) = open.split_at(ANSWERED);
    let (last, rest) = rest.split_at(ANSWERED);
    let among_many = approve_all(&host, first)?;
    for waiting in rest {
        let flow = waiting["flow"].as_str().context("a flow")?;
        let path = format!("/v1/flows/{flow}/cancel");
        send(&host, "POST", &path, &json!({}))?;
    }
    waiting(&host, ANSWERED)?;
    let among_few = approve_all(&host, last)?;
    std::thread::sleep(REST);
    process::stop(child)?;
    let without = rested(folder)?;
    let mut memory = BenchRow::new(
        format!("memory of {attempts} waiting attempts"),
        "MiB",
        Target::AtMost(1.1),
        "the host after they were cancelled, MiB",
    );
    memory.add((with_waiting - without, without));
    let mut time = BenchRow::new(
        "from its approval to the end of its flow",
        "ms",
        Target::AtMost(2.0),
        "the same with 50 waiting attempts, ms",
    );
    time.add((among_many, among_few));
    Ok(vec![memory, time])
}
