//! The host's functions, with arguments and results as JSON.

use crate::bindings::manes::agent::context;
use crate::bindings::manes::calls::{http_calls, model_calls, relay_calls, tool_calls};
use crate::bindings::manes::flow::{peers, proofs, tasks};
use crate::bindings::manes::llm::chat;
use crate::bindings::manes::memory::memory;
use crate::bindings::manes::schedule::schedules;
use crate::bindings::manes::tools::tools;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde::de::Error as _;
use serde::{Deserialize, Serialize};
use serde_json::{Error, Value as Json, json};

/// A call after its first step.
pub(crate) enum Call {
    Ended(Json),
    Started(Started, u64),
}

/// The interface of a started call.
#[derive(Clone, Copy)]
pub(crate) enum Started {
    Http,
    Model,
    Relay,
    Tool,
}

/// Makes or starts a call. `args` is a JSON array.
pub(crate) fn call(name: &str, args: &str) -> Result<Call, Error> {
    macro_rules! with {
        ($($name:ident: $kind:ty),+ => $call:expr) => {{
            let ($($name,)+): ($($kind,)+) = serde_json::from_str(args)?;
            $call
        }};
    }
    Ok(match name {
        "chat.ask" => with!(model: String, prompt: String => ended(chat::ask(&model, &prompt))),
        "chat.complete" => {
            with!(request: _ => Call::Started(Started::Model, model_calls::start(&request)))
        }
        "context.config" => with!(key: String => ended(context::config(&key))),
        "http.send" => with!(request: Request => Call::Started(Started::Http, request.start()?)),
        "memory.add" => with!(key: String, amount: _ => ended(memory::add(&key, amount))),
        "memory.add-member" => {
            with!(set: String, member: String => ended(memory::add_member(&set, &member)))
        }
        "memory.append" => {
            with!(list: String, value: String => ended(memory::append(&list, &value)))
        }
        "memory.get" => with!(key: String => ended(memory::get(&key))),
        "memory.put" => {
            with!(key: String, value: String, old: _ => ended(memory::put(&key, &value, old)))
        }
        "memory.remove" => with!(key: String, old: _ => ended(memory::remove(&key, old))),
        "memory.remove-member" => {
            with!(set: String, member: String => ended(memory::remove_member(&set, &member)))
        }
        "memory.scan" => {
            with!(key: String, after: String, max: _ => ended(memory::scan(&key, &after, max)))
        }
        "memory.search" => {
            with!(key: String, words: String, max: _ => ended(memory::search(&key, &words, max)))
        }
        "peers.who" => with!(topic: String => ended(peers::who(&topic))),
        "proofs.replay" => with!(ids: Vec<_> => ended(proofs::replay(&ids))),
        "relay.send" => {
            with!(request: _ => Call::Started(Started::Relay, relay_calls::start(&request)))
        }
        "schedules.all" => ended(schedules::all()),
        "schedules.remove" => with!(name: String => ended(schedules::remove(&name))),
        "schedules.set" => with!(schedule: _ => ended(schedules::set(&schedule))),
        "tasks.cancel" => with!(ids: Vec<_> => ended(tasks::cancel(&ids))),
        "tasks.start" => with!(events: Vec<_> => ended(tasks::start(&events))),
        "tasks.wait" => {
            with!(ids: Vec<_>, need: _, within: _ => ended(tasks::wait(&ids, need, within)))
        }
        "tools.available" => ended(tools::available()),
        "tools.call" => {
            with!(tool: String, json: String => Call::Started(Started::Tool, tool_calls::start(&tool, &json)))
        }
        _ => return Err(Error::custom("the host has no such function")),
    })
}

fn ended(result: impl Serialize) -> Call {
    Call::Ended(json!(result))
}

impl Started {
    /// The next piece of a call that `next` has reported. `None` if the call has ended.
    pub(crate) fn read(self, id: u64) -> Option<String> {
        matches!(self, Self::Relay).then(|| relay_calls::read(id))?
    }

    pub(crate) fn finish(self, id: u64) -> Json {
        match self {
            Self::Http => json!(http_calls::finish(id).map(response)),
            Self::Model => json!(model_calls::finish(id)),
            Self::Relay => json!(relay_calls::finish(id)),
            Self::Tool => json!(tool_calls::finish(id)),
        }
    }
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Body {
    Text(String),
    Base64(String),
}

#[derive(Deserialize)]
struct Request {
    method: String,
    url: String,
    headers: Vec<(String, String)>,
    body: Body,
}

impl Request {
    fn start(self) -> Result<u64, Error> {
        Ok(http_calls::start(&http_calls::Request {
            method: self.method,
            url: self.url,
            headers: self.headers,
            body: match self.body {
                Body::Text(text) => text.into_bytes(),
                Body::Base64(text) => BASE64_STANDARD.decode(text).map_err(Error::custom)?,
            },
        }))
    }
}

fn response(response: http_calls::Response) -> Json {
    // A control character takes six bytes in JSON.
    let is_control = |byte: u8| byte < b' ' && !byte.is_ascii_whitespace();
    let body = match String::from_utf8(response.body) {
        Ok(text) if text.len() > 64 << 10 && text.bytes().any(is_control) => {
            Body::Base64(BASE64_STANDARD.encode(text))
        }
        Ok(text) => Body::Text(text),
        Err(other) => Body::Base64(BASE64_STANDARD.encode(other.as_bytes())),
    };
    json!({ "status": response.status, "headers": response.headers, "body": body })
}
