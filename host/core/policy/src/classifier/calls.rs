//! `manes:calls`. A started call is classified as a call of its own function, so only the functions that wait for one
//! have entries here, and the request that `http-calls` starts.

use super::body::header_pairs;
use super::call::{ClassifiedCall, WRONG_ARGUMENT_TYPE};
use super::facts::{Classification, Effect};
use super::http::request_facts;
use super::overrides::overriding_methods;
use manes_format::value::Value;

/// The interface of started HTTP requests.
pub const REQUESTS: &str = "manes:calls/http-calls";

/// Classifies a call; `None` if the function has no entry.
pub(super) fn classify(call: &ClassifiedCall<'_>) -> Option<Classification> {
    match (call.interface, call.name) {
        ("calls", "next" | "cancel") | (_, "finish" | "read") => Some(Classification::local()),
        ("http-calls", "send") => Some(send(call.args.first())),
        _ => None,
    }
}

fn send(request: Option<&Value>) -> Classification {
    let text = |name: &str| request?.field(name)?.as_str();
    let (Some(method), Some(url)) = (text("method"), text("url")) else {
        return Classification::refused(WRONG_ARGUMENT_TYPE);
    };
    let Some((scheme, authority, path)) = url_parts(url) else {
        return Classification::refused("the address does not begin with https:// or http://");
    };
    let field = |name| request?.field(name);
    let named = match (field("headers"), field("body")) {
        (Some(Value::List(headers)), Some(Value::Bytes(body))) => {
            overriding_methods(&header_pairs(headers), "", body)
        }
        _ => Default::default(),
    };
    let facts = request_facts(method, Some(scheme), Some(authority), Some(path));
    Classification {
        effect: Effect::Write,
        facts: facts.overridden_by(named),
    }
}

/// The scheme, the authority, and the path with the query of an address. `None` unless the scheme is HTTP or HTTPS.
#[must_use]
pub fn url_parts(url: &str) -> Option<(&'static str, &str, &str)> {
    let (name, rest) = url.split_once("://")?;
    let scheme = ["http", "https"]
        .into_iter()
        .find(|known| name.eq_ignore_ascii_case(known))?;
    // Servers do not get the part after `#`.
    let rest = rest.split('#').next()?;
    let (authority, path) = rest.split_at_checked(rest.find(['/', '?']).unwrap_or(rest.len()))?;
    Some((scheme, authority, path))
}
