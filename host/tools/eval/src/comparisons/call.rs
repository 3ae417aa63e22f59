//! Describes a recorded call and a new one in the same way, so that they can be compared.

use crate::legacy;
use manes_engine::content::{own, snippet};
use manes_engine::interface::find_function;
use manes_engine::provider::is_draft;
use manes_engine::recorded::bodies::QuestionBody;
use manes_engine::recorded::ends::is_safe;
use manes_engine::sandbox::component::CompiledComponent;
use manes_format::value::Value;
use manes_policy::classifier::{Effect, MEMORY, MODELS, PEERS, PROOFS, SCHEDULES, TASKS, TOOLS};
use manes_policy::function::FunctionId;
use manes_policy::grants::PEOPLE;
use manes_policy::likeness;
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;

/// What a new run does with a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// The new host answers it. This includes the parts of HTTP requests, which are compared when they are complete.
    Host,
    Clock,
    Random,
    /// The list of tools.
    Tools,
    /// The list of granted folders.
    Folders,
    /// It stays inside the host, so a new one can be made.
    Inner,
    Model,
    Read,
    /// A read that only the record can answer.
    Sealed,
    Write,
    /// A tool of the program that a rule names. Its code runs in the sandbox, where each of its requests is another call.
    Own,
    Recall,
    /// A change of the memory that outlasts the conversation, or of a schedule.
    Remember,
    /// A change of the memory of the thread or the flow.
    Note,
    Question,
    /// A wait for tasks.
    Wait,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Call {
    pub(super) kind: Kind,
    pub(super) target: String,
    pub(super) args: Json,
    /// True if its arguments mean something only within their attempt.
    pub(super) has_handles: bool,
}

/// An agent, as far as it decides what its calls mean.
#[derive(Clone, Copy)]
pub(super) struct Caller<'a> {
    pub(super) component: &'a CompiledComponent,
    pub(super) config: &'a BTreeMap<String, String>,
}

impl Call {
    pub(super) fn new(kind: Kind, target: impl Into<String>, args: Json) -> Self {
        Self {
            kind,
            target: target.into(),
            args,
            has_handles: false,
        }
    }

    /// Requests for `/orders/7` and `/orders/8` get one target, and differ in their arguments.
    pub(super) fn request(method: &str, url: &str, body: &[u8]) -> Self {
        let url = url.split('#').next().unwrap_or(url);
        let (address, query) = url.split_once('?').unwrap_or((url, ""));
        let place = address
            .split_once("://")
            .map_or(address, |(_, place)| place);
        let (server, path) = place.split_once('/').unwrap_or((place, ""));
        let is_id = |part: &str| {
            part.contains(|c: char| c.is_ascii_digit())
                && !(part.starts_with('v') && part.len() == 2)
        };
        let pattern: Vec<&str> = path
            .split('/')
            .map(|part| if is_id(part) { "*" } else { part })
            .collect();
        let args = json!({ "path": format!("/{path}"), "query": likeness::form(query), "data": likeness::body(body) });
        Self::new(
            if is_safe(method) {
                Kind::Read
            } else {
                Kind::Write
            },
            format!("{method} {server}/{}", pattern.join("/")),
            args,
        )
    }

    pub(super) fn question(asked: QuestionBody) -> Self {
        let target = legacy::question_target(&asked.about);
        Self::new(Kind::Question, target, asked.arguments)
    }

    /// The key of the memory that the call touches, or the beginning of its keys.
    pub(super) fn key(&self) -> &str {
        self.args
            .get("key")
            .or(self.args.get("prefix"))
            .and_then(Json::as_str)
            .unwrap_or_default()
    }
}

impl Caller<'_> {
    /// `has_handles` is true if an argument is a handle that came from the record.
    pub(super) fn describe(
        self,
        function: &FunctionId,
        effect: Effect,
        args: &[Value],
        has_handles: bool,
    ) -> Call {
        if let (TOOLS, [Value::String(tool), Value::String(arguments)]) =
            (function.unversioned(), args)
        {
            let arguments = serde_json::from_str(arguments).unwrap_or_else(|_| json!(arguments));
            return Call::new(self.kind_of_tool(tool, effect), tool, arguments);
        }
        let kind = kind(function, effect, args, has_handles);
        if kind == Kind::Host {
            return Call::new(kind, "", Json::Null);
        }
        let names = find_function(self.component.callable(), function)
            .map(|found| found.signature.params)
            .unwrap_or_default();
        let named = args.iter().enumerate().map(|(place, value)| {
            let json = match value {
                Value::Bytes(bytes) => likeness::body(bytes),
                value => value.to_json(),
            };
            (
                names
                    .get(place)
                    .map_or_else(|| place.to_string(), |(name, _)| name.clone()),
                json,
            )
        });
        Call {
            kind,
            target: format!("{}#{}", function.unversioned(), function.name),
            args: named
                .filter(|(name, _)| kind != Kind::Wait || name != "within-ms")
                .collect(),
            has_handles,
        }
    }

    fn kind_of_tool(self, tool: &str, effect: Effect) -> Kind {
        let is_outside = |name| {
            self.component
                .own_tools()
                .is_some_and(|tools| tools.is_outside(name))
        };
        match own::tool(tool, self.config) {
            Some(name) if own::is_pure_step(name) => Kind::Host,
            Some(_) if own::is_step(tool) => Kind::Sealed,
            Some(name) if !is_outside(name) => Kind::Own,
            // A snippet continues from its transcript, and each of its requests is a call of the agent.
            None if snippet::is_snippet(tool, self.config) => {
                if tool == snippet::CONTINUE {
                    Kind::Host
                } else {
                    Kind::Inner
                }
            }
            _ if effect == Effect::Write => Kind::Write,
            _ if tool.starts_with(PEOPLE) => Kind::Host,
            _ => Kind::Read,
        }
    }
}

fn kind(function: &FunctionId, effect: Effect, args: &[Value], has_handles: bool) -> Kind {
    const OF_HOST: [&str; 7] = [
        "manes:agent",
        "manes:calls",
        "manes:native",
        "wasi:cli",
        "wasi:clocks",
        "wasi:http",
        "wasi:io",
    ];
    let interface = function.unversioned();
    let package = interface.split('/').next().unwrap_or_default();
    let key = args.first().and_then(Value::as_str).unwrap_or_default();
    match (interface, function.name.as_str()) {
        (_, name) if name.starts_with("[resource-drop]") => Kind::Host,
        ("wasi:clocks/wall-clock", "now") => Kind::Clock,
        ("wasi:filesystem/preopens", _) => Kind::Folders,
        ("manes:agent/context", "attempt") | (PEERS, _) | (SCHEDULES, "all") => Kind::Inner,
        (TOOLS, "available") => Kind::Tools,
        (MODELS, _) => Kind::Model,
        (TASKS, "wait") => Kind::Wait,
        (TASKS, _) => Kind::Host,
        (PROOFS, _) => Kind::Sealed,
        (MEMORY, "get" | "scan" | "search") => Kind::Recall,
        (MEMORY, _) if key.starts_with("thread/") || key.starts_with("flow/") => Kind::Note,
        (MEMORY | SCHEDULES, _) => Kind::Remember,
        _ if package == "wasi:random" => Kind::Random,
        _ if !has_handles && (OF_HOST.contains(&package) || is_draft(interface)) => Kind::Host,
        _ if effect == Effect::Write => Kind::Write,
        _ if has_handles || package == "wasi:filesystem" => Kind::Sealed,
        _ => Kind::Read,
    }
}
