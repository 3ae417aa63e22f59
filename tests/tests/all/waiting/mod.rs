//! Agents that wait: limits of endpoints, threads, slots, and calls that overlap.
//!
//! Goal: many attempts and calls wait at the same time, and load makes no dead letters. Method: real hosts run against
//! servers that hold their answers until the test releases them. So no test measures a time.

mod limits;
pub(crate) mod overlap;
mod progress;
mod slots;
mod threads;

use crate::cli::cmd::{Cmd, until};
use crate::cli::desk::{Desk, component};
use crate::models::mock::Request;
use manes_tests::running::WAIT_TIMEOUT;
use serde_json::Value;
use std::io::{Read as _, Write as _};
use std::os::unix::net::UnixStream;
use std::sync::{Arc, Condvar, Mutex};

/// Lets the threads of a server wait until a count is reached.
#[derive(Debug, Clone, Default)]
pub(crate) struct Counter(Arc<(Mutex<usize>, Condvar)>);

impl Counter {
    pub(crate) fn add(&self) -> &Self {
        *self.0.0.lock().unwrap() += 1;
        self.0.1.notify_all();
        self
    }

    pub(crate) fn reach(&self, count: usize) {
        let (now, changed) = &*self.0;
        let waited =
            changed.wait_timeout_while(now.lock().unwrap(), WAIT_TIMEOUT, |now| *now < count);
        assert!(
            !waited.unwrap().1.timed_out(),
            "the count has not reached {count}"
        );
    }
}

/// A desk with the agent `juggler` on the topic `go`. `sections` continues its section.
pub(crate) fn juggler(sections: &[&str]) -> Desk {
    let component = component("juggler");
    Desk::new(&format!(
        "results = [\"juggled\"]\n[agent.juggler]\ncomponent = {component:?}\nsubscribe = [\"go\"]\n\
         publish = [\"juggled\"]\nmodels = [\"default\"]\ntools = [\"*\"]\n{}",
        sections.join("\n")
    ))
}

/// The last text that a model got.
fn prompt(request: &Request) -> &str {
    let last = request.body["messages"]
        .as_array()
        .and_then(|messages| messages.last());
    last.and_then(|message| message["content"].as_str())
        .unwrap_or_default()
}

/// Sends a request to the API, which is faster than a command.
pub(crate) fn reply_to(socket: &std::path::Path, path: &str, body: &Value) -> Value {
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
    serde_json::from_str(response.split_once("\r\n\r\n").unwrap().1).unwrap()
}

/// The same for a request whose reply has a flow, which it returns.
fn post(socket: &std::path::Path, path: &str, body: &Value) -> String {
    let reply = reply_to(socket, path, body);
    reply["flow"]
        .as_str()
        .unwrap_or_else(|| panic!("{reply}"))
        .to_owned()
}

/// Submits an event, and returns its flow.
pub(crate) fn submit(socket: &std::path::Path, event: &Value) -> String {
    post(socket, "/v1/events", event)
}

/// Waits until the state of the first agent fulfils a condition, and returns this state.
fn agent_until(desk: &Desk, what: &str, holds: impl Fn(&Value) -> bool) -> Value {
    until(what, || {
        Some(Cmd::manes(desk).args(["agents"]).json()["agents"][0].take()).filter(&holds)
    })
}

/// The number of calls or events of an agent that wait for this reason.
fn waiting(agent: &Value, reason: &str) -> u64 {
    let waits = agent["waits"].as_array().unwrap().iter();
    waits
        .filter(|wait| wait["reason"] == reason)
        .map(|wait| wait["count"].as_u64().unwrap())
        .sum()
}

/// Waits for the end of all work, and returns the number of dead letters.
pub(crate) fn dead_letters(desk: &Desk) -> usize {
    agent_until(desk, "the agent is idle", |agent| {
        ["queued", "running", "parked"]
            .iter()
            .all(|key| agent[key] == 0)
    });
    let flows = until("all flows have ended", || {
        let flows = Cmd::manes(desk)
            .args(["flows", "--last", "10000"])
            .json()
            .as_array()
            .unwrap()
            .clone();
        flows
            .iter()
            .all(|flow| flow["status"] != "open")
            .then_some(flows)
    });
    flows.iter().filter(|flow| flow["status"] != "done").count()
}

/// Checks that a flow replays identically, and returns its view.
pub(crate) fn replays(desk: &Desk, flow: &str) -> Value {
    let replayed = Cmd::reading(desk).args(["replay", flow]).ok().stdout;
    assert!(replayed.starts_with("identical"), "{replayed}");
    Cmd::reading(desk).args(["flow", flow]).json()
}
