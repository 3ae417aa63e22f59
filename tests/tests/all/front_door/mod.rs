//! The front door: tokens, runs, three protocols, webhooks, notifications and limits.
//!
//! Goal: a client gets its whole answer and nothing of others, whatever the model, the host and other clients do. Method: real hosts
//! listen on the loopback. Their models pause, break off and never answer the same twice.

mod approvals;
mod clients;
mod finding;
mod limits;
pub(crate) mod pages;
mod privacy;
mod protocols;
mod retries;
mod review;
mod runs;
pub(crate) mod served;
pub(crate) mod streams;
mod tokens;
mod transcripts;
mod unread;
pub(crate) mod wasi3;
mod webhooks;

use crate::cli::desk::{Desk, Up};
use crate::models::mock::{Mock, Reply, clerk};
use crate::users::manes;
use manes_tests::door::DoorClient;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use serde_json::{Value, json};

const LISTEN: [&str; 2] = ["--listen", "127.0.0.1:0"];

/// Creates a token. `options` begins with its name.
fn token(desk: &Desk, options: &str) -> String {
    manes(desk, &format!("token create {options}"))
        .ok()
        .stdout
        .trim_end()
        .to_owned()
}

pub(crate) fn client(desk: &Desk, up: &Up, options: &str) -> DoorClient {
    DoorClient::new(&up.ready, &token(desk, options))
}

/// Starts a host, and returns it with a client that may use all topics.
pub(crate) fn start(desk: &Desk) -> (Up, DoorClient) {
    let up = desk.up_with(&LISTEN);
    let app = client(desk, &up, "app --topics >");
    (up, app)
}

/// Lets this process open as many files as it may. If that is less than `least`, the test is skipped, and the result is false.
fn allow_open_files(least: u64) -> bool {
    let maximum = getrlimit(Resource::Nofile).maximum;
    if maximum.is_some_and(|maximum| maximum < least) {
        manes_tests::skip(&format!("raise the hard limit of open files to {least}"));
        return false;
    }
    let current = maximum;
    setrlimit(Resource::Nofile, Rlimit { current, maximum }).unwrap();
    true
}

/// A run of the role `clerk` for the user ada.
fn run(text: &str) -> Value {
    json!({ "topic": "clerk", "data": text, "user": "ada" })
}

/// The workflow `team`, in which a judge votes before the clerk answers.
fn team() -> (Mock, Desk) {
    let model = Mock::new(|request| {
        Reply::say(if request.text.contains("Judge") {
            "secret vote"
        } else {
            "Hello"
        })
    });
    let steps = "[role.judge]\nprompt = \"Judge.\"\n[workflow.team]\nsteps = [{ do = \"judge\" }, { do = \"clerk\" }]";
    let desk = clerk(&[steps, &model.section("")]);
    (model, desk)
}

/// A role whose model asks for a refund, which the group `leads` has to approve. `more` continues the section of the group.
struct Refunds {
    desk: Desk,
    shop: Mock,
    _model: Mock,
}

impl Refunds {
    fn new(more: &str) -> Self {
        let model = Mock::calling(
            "shop__refund",
            r#"{"order":"A7 <b>&<!channel>","amount":49}"#,
        );
        let shop = Mock::obliging(&["refund"]);
        let price = model.section("price = { input = 1000, output = 1000 }");
        let desk = clerk(&[
            "tools = [\"shop/refund ask leads\"]",
            &price,
            &shop.server("shop"),
            "[people.other]\n[people.leads]",
            more,
        ]);
        Self {
            desk,
            shop,
            _model: model,
        }
    }
}

/// The text of each message that counts after these events, as a client puts it together.
pub(crate) fn texts(events: &[Value]) -> Vec<String> {
    let mut messages = std::collections::BTreeMap::<u64, String>::new();
    for event in events {
        if let Some(text) = event["text"].as_str().filter(|_| event["type"] == "text") {
            messages
                .entry(event["message"].as_u64().unwrap())
                .or_default()
                .push_str(text);
        }
        messages.retain(|message, _| {
            !event["messages"]
                .as_array()
                .is_some_and(|withdrawn| withdrawn.contains(&json!(message)))
        });
    }
    messages.into_values().collect()
}

/// The types of the events, each once in a row.
fn types(events: &[Value]) -> String {
    let mut types: Vec<&str> = events
        .iter()
        .map(|event| event["type"].as_str().unwrap_or("?"))
        .collect();
    types.dedup();
    types.join(" ")
}

/// Reads the events up to the first one of this type.
#[track_caller]
pub(crate) fn until_type(stream: &mut impl Iterator<Item = Value>, wanted: &str) -> Vec<Value> {
    let mut events = Vec::new();
    for event in stream {
        events.push(event);
        if events.last().unwrap()["type"] == wanted {
            return events;
        }
    }
    panic!("no {wanted} in {events:?}");
}

/// Answers a question.
fn decide(client: &DoorClient, letter: &Value, mut answer: Value) -> manes_tests::door::DoorReply {
    answer["question"] = letter["id"].clone();
    client.post(
        &format!("/v1/decisions/{}", letter["activation"].as_str().unwrap()),
        &answer,
    )
}
