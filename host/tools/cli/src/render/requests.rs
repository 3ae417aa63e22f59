//! Folds the calls of `wasi:http` and `wasi:io` that belong to one request into one line.

use super::{Style, count, excerpt, plain};
use manes_api::CallView;
use manes_policy::function::WASI;
use serde_json::Value as Json;
use std::collections::{BTreeMap, HashMap};

const HANDLE: &str = "handle";

/// The line that replaces a call, by the index of its record. The other calls of its request have none.
pub(super) type Folded = HashMap<u64, Option<String>>;

/// A call by its number, and by that of the agent's call which it serves.
type Place = (Option<u64>, u64);

fn name(call: &CallView) -> &str {
    let function = call.function.rsplit(['#', ']']).next();
    function.unwrap_or_default()
}

/// The numbers of the calls that have returned the handles in a value.
fn origins(value: &Json, found: &mut Vec<u64>) {
    match value {
        Json::Object(fields) if let Some(handle) = fields.get("@") => {
            found.extend(handle.get(2).and_then(Json::as_u64));
        }
        Json::Object(fields) => fields.values().for_each(|field| origins(field, found)),
        Json::Array(items) => items.iter().for_each(|item| origins(item, found)),
        _ => {}
    }
}

/// Calls that share handles. Each one refers to an earlier call of its group, except the first.
#[derive(Default)]
struct Groups(HashMap<Place, Place>);

impl Groups {
    fn first(&self, mut place: Place) -> Place {
        while let Some(earlier) = self.0.get(&place) {
            place = *earlier;
        }
        place
    }

    fn join(&mut self, one: Place, other: Place) {
        let (one, other) = (self.first(one), self.first(other));
        if one != other {
            self.0.insert(one.max(other), one.min(other));
        }
    }
}

pub(super) fn fold(calls: &[CallView], style: Style) -> Folded {
    let of_wasi = || calls.iter().filter(|call| call.provider == WASI);
    let used = |call: &CallView| {
        let mut numbers = Vec::new();
        call.args
            .iter()
            .for_each(|args| origins(args, &mut numbers));
        Vec::from_iter(numbers.into_iter().map(|number| (call.parent, number)))
    };
    let mut groups = Groups::default();
    for call in of_wasi().filter(|call| name(call) != "poll") {
        for origin in used(call) {
            groups.join((call.parent, call.call), origin);
        }
    }
    let sent = of_wasi().filter(|call| name(call) == HANDLE);
    let requests = Vec::from_iter(sent.map(|call| groups.first((call.parent, call.call))));
    // A poll can wait for several requests. It counts for the first, and so do the timers in it.
    let is_timer = |place: &Place| {
        of_wasi().any(|call| {
            (call.parent, call.call) == *place && call.function.starts_with("wasi:clocks/")
        })
    };
    for call in of_wasi().filter(|call| name(call) == "poll") {
        let polled = Vec::from_iter(used(call).into_iter().map(|place| groups.first(place)));
        if let Some(request) = polled.iter().find(|first| requests.contains(first)) {
            let timers = polled.iter().copied().filter(is_timer);
            for place in timers.chain([(call.parent, call.call)]) {
                // The first call of the request must stay the first of its group.
                groups.0.insert(place, *request);
            }
        }
    }
    let mut members: BTreeMap<Place, Vec<&CallView>> = BTreeMap::new();
    for call in of_wasi() {
        let first = groups.first((call.parent, call.call));
        members.entry(first).or_default().push(call);
    }
    let mut folded = Folded::new();
    for calls in members.values() {
        let sent = Vec::from_iter(calls.iter().filter(|call| name(call) == HANDLE));
        // Without these calls, the line would show the defaults as the request's address.
        let is_known = calls.iter().all(|call| call.args.is_some())
            && (calls.iter()).any(|call| call.function.ends_with("[constructor]outgoing-request"));
        if let ([sent], true) = (&sent[..], is_known) {
            folded.extend(calls.iter().map(|call| (call.record, None)));
            folded.insert(sent.record, Some(line(sent, calls, style)));
        }
    }
    folded
}

/// The text in an argument such as `["/a"]`, `"get"` or `{"other": "PATCH"}`.
fn text(value: &Json) -> Option<&str> {
    match value {
        Json::Array(items) => text(items.first()?),
        Json::Object(fields) => {
            let (case, payload) = fields.iter().next()?;
            payload.as_str().or(Some(case))
        }
        other => other.as_str(),
    }
}

/// The error in an outcome, at any depth of `option` and `result`.
fn error(outcome: &Json) -> Option<&Json> {
    let inner = || error(outcome.get("ok").or_else(|| outcome.get(0))?);
    outcome.get("err").or_else(inner)
}

fn failure(call: &CallView) -> Option<String> {
    if call.denied {
        let why = call.denial.as_deref().or(call.ended.as_deref());
        return Some(format!("denied: {}", why.unwrap_or_default()));
    }
    if let Some(ended) = &call.ended {
        return Some(format!("ended: {ended}"));
    }
    let error = error(call.outcome.as_ref()?)?;
    // A body ends with this error.
    let has_ended = text(error) == Some("closed") && name(call).starts_with("input-stream.");
    (!has_ended).then(|| format!("{} failed: {error}", name(call)))
}

fn line(sent: &CallView, calls: &[&CallView], style: Style) -> String {
    let last = |wanted: &str| calls.iter().rfind(|call| name(call) == wanted);
    let part = |setter: &str| {
        let call = last(&format!("outgoing-request.set-{setter}"))?;
        text(call.args.as_ref()?.get(1)?)
    };
    let address = format!(
        "{} {}://{}{}",
        part("method").unwrap_or("get").to_uppercase(),
        part("scheme").unwrap_or("https").to_lowercase(),
        part("authority").unwrap_or_default(),
        part("path-with-query").unwrap_or("/")
    );
    let status = last("incoming-response.status").and_then(|call| call.outcome.as_ref());
    let failure = calls.iter().find_map(|call| failure(call));
    let is_open = calls.iter().any(|call| call.status == "open");
    let mut ends = Vec::from_iter(status.map(|status| format!("→ {status}")));
    ends.extend(failure.map(|why| style.bad(&plain(&why))));
    if ends.is_empty() {
        ends.push(style.dim(if is_open { "running" } else { "no status read" }));
    }
    let served = sent.parent.map(|parent| format!("{parent}."));
    let size = format!("({})", count(calls.len() as u64, "call"));
    format!(
        "{}{}  {}  {}  {}",
        served.unwrap_or_default(),
        sent.call,
        excerpt(&address),
        ends.join("  "),
        style.dim(&size)
    )
}
