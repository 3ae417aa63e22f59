//! Goal: async code in Python and TypeScript overlaps tools, models, requests and timers, and replays identically.
//!
//! Method: the servers answer a request only when all requests of its group have arrived. The agents are in
//! `tests/languages/overlap`.

use super::tools;
use crate::cli::cmd::Cmd;
use crate::cli::desk::{Desk, repository};
use crate::models::mock::{Mock, Reply, call};
use manes_tests::running::WAIT_TIMEOUT;
use serde_json::{Value, json};
use std::sync::{Arc, Condvar, Mutex};

/// The groups of the requests that have arrived.
#[derive(Default)]
struct Meeting {
    arrived: Mutex<Vec<String>>,
    changed: Condvar,
}

impl Meeting {
    /// Waits for the rest of a group. Returns `who` if it has come.
    fn join(&self, group: &str, who: &str) -> String {
        let size = match group {
            "blocking" => 2,
            "awaited" => 3,
            _ => 4,
        };
        let mut arrived = self.arrived.lock().expect("no panic");
        arrived.push(group.to_owned());
        self.changed.notify_all();
        let is_incomplete =
            |arrived: &mut Vec<String>| arrived.iter().filter(|each| *each == group).count() < size;
        let waited = self
            .changed
            .wait_timeout_while(arrived, WAIT_TIMEOUT, is_incomplete);
        if waited.expect("no panic").1.timed_out() {
            return format!("{who} was alone");
        }
        who.to_owned()
    }
}

fn tool_server(meeting: Arc<Meeting>, name: &'static str) -> Mock {
    Mock::tools(&["meet", "secret"], move |call| {
        let text = meeting.join(call["arguments"]["group"].as_str().expect("a group"), name);
        json!({ "content": [{ "type": "text", "text": text }] }).to_string()
    })
}

/// A model that gets the name of a group. It joins the group itself, or calls two tools that do.
fn model(meeting: Arc<Meeting>) -> Mock {
    Mock::new(move |request| {
        if !request.results().is_empty() {
            return Reply::say(&request.results().join(" "));
        }
        let messages = request.body["messages"].as_array().expect("messages");
        let group = &messages.last().expect("a message")["content"];
        if group == "all" {
            return Reply::say(&meeting.join("all", "model"));
        }
        let arguments = json!({ "group": group });
        let calls = [
            call(0, "b__meet", &arguments),
            call(1, "a__meet", &arguments),
        ];
        Reply::chat(&calls, "tool_calls")
    })
}

/// A server whose paths are the names of groups. The answer for `/never` has no end.
fn web(meeting: Arc<Meeting>) -> Mock {
    Mock::new(move |request| match request.line.split([' ', '/']).nth(2) {
        Some("never") | None => Reply {
            hangs: true,
            ..Reply::json(200, "")
        },
        Some(group) => Reply::json(200, meeting.join(group, "web")),
    })
}

fn calls_overlap_and_replay(source: &str) {
    let meeting = Arc::new(Meeting::default());
    let [a, b] = ["a", "b"].map(|name| tool_server(meeting.clone(), name));
    let (model, web) = (model(meeting.clone()), web(meeting));
    let url = format!("http://{}", web.address);
    let sections = [model.section(""), a.server("a"), b.server("b")].concat();
    let desk = Desk::new(&format!(
        "results = [\"overlap.done\"]\n[agent.overlap]\nsource = \"{source}\"\nattempts = 1\n\
         subscribe = [\"overlap.all\", \"overlap.late\", \"overlap.turn\"]\npublish = [\"overlap.done\"]\n\
         models = [\"default\"]\ntools = [\"a/meet\", \"b/meet\"]\nhttp = [\"GET {url}/\"]\n\
         config = {{ web = \"{url}\" }}\n{sections}"
    ));
    if !tools::install(&desk) {
        return;
    }
    let program = repository().join("tests/languages/overlap").join(source);
    std::fs::copy(program, desk.folder().join(source)).expect("a copy");

    for (topic, expected) in [
        ("overlap.all", json!(["a", "model", "web", "web", "denied"])),
        ("overlap.late", json!("late")),
        ("overlap.turn", json!(["b a", "b a", "web"])),
    ] {
        let ran = Cmd::manes(&desk).args(["run", topic, "{}"]).json();
        let data = ran["results"][0]["data"].as_str().unwrap_or_default();
        let result: Value = serde_json::from_str(data).unwrap_or_default();
        assert_eq!(result, expected, "{ran}");

        let flow = ran["flow"].as_str().expect("a flow");
        let verdict = &Cmd::reading(&desk).args(["replay", flow]).json()[0];
        assert_eq!(
            (&verdict["identical"], &verdict["fuel"]),
            (&json!(true), &json!("equal")),
            "{verdict}"
        );
    }
}

#[test]
fn python() {
    calls_overlap_and_replay("main.py");
}

#[test]
fn typescript() {
    calls_overlap_and_replay("main.ts");
}
