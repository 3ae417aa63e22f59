//! The calls that streams leave out, in the form of tools. A program reaches the world with HTTP requests, and a transcript has to show them.

use manes_api::{CallView, FlowView, RunEvent};
use manes_policy::classifier::{MODELS, REQUESTS, TOOLS};
use manes_policy::function::unversioned;
use serde_json::Value;
use std::collections::HashMap;

/// The HTTP requests, calls of capabilities and denied calls of a flow, by the positions of their records.
pub(super) fn of(flow: &FlowView) -> HashMap<u64, RunEvent> {
    let mut events = HashMap::new();
    for attempt in &flow.activations {
        let mut request = HashMap::new();
        for call in attempt.calls.iter().filter(|call| call.parent.is_none()) {
            let Some((name, arguments, result)) =
                describe(call, &mut request).filter(|_| call.status != "reused")
            else {
                continue;
            };
            let error = call.denial.clone().or_else(|| call.ended.clone());
            let error = error.or_else(|| part(call.outcome.as_ref(), "/err"));
            let status = match call.status.as_str() {
                "open" => "running",
                "returned" if error.is_none() && !is_refused(call) => "done",
                _ => "failed",
            };
            let unknown = (call.status == "unknown").then(|| "its outcome is unknown".to_owned());
            let event = RunEvent::Tool {
                call: call.record,
                agent: attempt.agent.clone(),
                name,
                arguments,
                status: status.to_owned(),
                result: error.or(unknown).or(result),
            };
            events.insert(call.record, event);
        }
    }
    events
}

/// True if a server has answered a request with an error.
fn is_refused(call: &CallView) -> bool {
    let status = call
        .outcome
        .as_ref()
        .and_then(|outcome| outcome.pointer("/ok/status")?.as_u64());
    call.function.starts_with(REQUESTS) && status >= Some(400)
}

fn part(value: Option<&Value>, pointer: &str) -> Option<String> {
    let part = value?.pointer(pointer).filter(|part| !part.is_null())?;
    // A view has only the size and the beginning of bytes.
    if let Some(bytes) = part.get("bytes").and_then(Value::as_u64) {
        let text = part.get("text").and_then(Value::as_str).unwrap_or_default();
        return Some(match text.len() as u64 == bytes {
            true => text.to_owned(),
            false => format!("{text}… ({bytes} bytes)"),
        });
    }
    Some(
        part.as_str()
            .map_or_else(|| part.to_string(), str::to_owned),
    )
}

/// The name, the arguments and the result. `request` collects the parts of each request of `wasi:http`, which takes many calls.
fn describe<'a>(
    call: &'a CallView,
    request: &mut HashMap<(String, &'a str), String>,
) -> Option<(String, String, Option<String>)> {
    let (interface, function) = call.function.split_once('#')?;
    let argument = |pointer| part(call.args.as_ref(), pointer).unwrap_or_default();
    let result = |pointer| part(call.outcome.as_ref(), pointer);
    if let Some(name) = function.strip_prefix("[method]outgoing-request.set-") {
        let value = call.args.as_ref()?.get(1)?;
        let case = value
            .as_object()
            .and_then(|cases| cases.keys().next().cloned());
        request.insert(
            (argument("/0"), name),
            case.or_else(|| part(value.get(0).or(Some(value)), ""))?,
        );
        return None;
    }
    match unversioned(interface) {
        TOOLS => None,
        MODELS => call
            .denied
            .then(|| ("model".to_owned(), String::new(), None)),
        REQUESTS if function == "send" => Some((
            format!(
                "{} {}",
                part(call.args.as_ref(), "/0/method")
                    .unwrap_or_else(|| "an HTTP request".to_owned()),
                argument("/0/url")
            ),
            argument("/0/body"),
            result("/ok/status")
                .map(|status| format!("HTTP {status} {}", result("/ok/body").unwrap_or_default())),
        )),
        "wasi:http/outgoing-handler" => {
            let method = request.remove(&(argument("/0"), "method"));
            let method = method.unwrap_or_else(|| "get".to_owned());
            let url = ["authority", "path-with-query"]
                .map(|name| request.remove(&(argument("/0"), name)).unwrap_or_default());
            let name = format!("{} {}", method.to_uppercase(), url.concat());
            Some((
                name,
                String::new(),
                Some("started; its outcome is among the calls of the flow".to_owned()),
            ))
        }
        other => {
            let is_of_host = [
                "wasi:",
                "manes:agent/",
                "manes:memory/",
                "manes:flow/",
                "manes:calls/",
                "manes:program/",
            ]
            .iter()
            .any(|prefix| other.starts_with(prefix));
            (call.denied || (!is_of_host && call.effect != "local"))
                .then(|| (format!("{other}#{function}"), argument(""), result("")))
        }
    }
}
