//! `wasi:http`: tracks a request from its setters to the last part of its response.
//!
//! Only successful setters are remembered. `handle` is the only write. It covers the body, because
//! the stream of the body reaches the network in no other way. All data that arrives later (status,
//! body, trailers) is a read from the same host with the same facts, so that revoking the grant in
//! between stops it. All other functions only work in the memory of the host.

use super::authority::authority_of;
use super::call::{
    ClassifiedCall, HandleUpdate, UNKNOWN_HANDLE, WRONG_ARGUMENT_TYPE, is_ok,
    same_facts_for_handles,
};
use super::facts::{CallFacts, Classification, Effect, Sending};
use super::handle::{HandleFacts, RequestFacts, RequestPart};
use super::overrides::overriding_methods;
use super::target::{method_of, path_of, scheme_of};
use manes_format::value::Value;
use std::collections::BTreeSet;

/// Begins the text that a recorded request has in place of a credential.
pub const STAND_IN: &str = "manes-hidden-";

/// The facts of a request that is described by text, for callers without a tracked handle. `None`
/// means unset, with the defaults of WASI: `https`, no authority, the root path.
#[must_use]
pub fn request_facts(
    method: &str,
    scheme: Option<&str>,
    authority: Option<&str>,
    path: Option<&str>,
) -> CallFacts {
    request_facts_of(&RequestFacts {
        method: method_of(method),
        scheme: scheme_of(scheme.unwrap_or("https")),
        authority: authority_parts(authority.unwrap_or_default()),
        path: path_of(path.unwrap_or_default()),
    })
}

/// The facts of a request, from the setters that were called so far.
pub(super) fn request_facts_of(request: &RequestFacts) -> CallFacts {
    plain_facts(request).unwrap_or_else(|why| CallFacts::Refused { why })
}

fn plain_facts(request: &RequestFacts) -> RequestPart<CallFacts> {
    let method = request.method.clone()?;
    let scheme = request.scheme.clone()?;
    let (host, port) = request.authority.clone()?;
    let path = request.path.clone()?;
    let port = port.unwrap_or(if scheme == "http" { 80 } else { 443 });
    let named = overriding_methods(&[], &path, &[]);
    let facts = CallFacts::Http {
        method,
        scheme,
        host,
        port,
        path,
        body: None,
        overrides: BTreeSet::new(),
        sending: Sending::Whole,
    };
    Ok(facts.overridden_by(named))
}

fn authority_parts(text: &str) -> RequestPart<(String, Option<u16>)> {
    authority_of(text).map(|(host, port)| (host.to_string(), port))
}

/// Classifies a call; `None` if the function has no entry.
pub(super) fn classify(call: &ClassifiedCall<'_>) -> Option<Classification> {
    match (call.interface, call.name) {
        ("outgoing-handler", "handle") => Some(send(call)),
        ("incoming-handler", "handle") => Some(Classification::refused(
            "a server's entry point cannot be imported",
        )),
        ("types", "[method]future-incoming-response.get" | "[method]future-trailers.get") => {
            Some(call.classify_response_read(0))
        }
        ("types", name) => (is_message(name) || is_fields(name)).then(Classification::local),
        _ => None,
    }
}

fn send(call: &ClassifiedCall<'_>) -> Classification {
    match call.facts(0) {
        Some(HandleFacts::Request(request)) => Classification {
            effect: Effect::Write,
            facts: request_facts_of(request),
        },
        Some(
            HandleFacts::Response { .. }
            | HandleFacts::Descriptor { .. }
            | HandleFacts::Input { .. }
            | HandleFacts::Output { .. },
        )
        | None => Classification::refused(UNKNOWN_HANDLE),
    }
}

/// Whether the function builds or reads a message in the memory of the host.
fn is_message(name: &str) -> bool {
    matches!(
        name,
        "[method]incoming-request.method"
            | "[method]incoming-request.path-with-query"
            | "[method]incoming-request.scheme"
            | "[method]incoming-request.authority"
            | "[method]incoming-request.headers"
            | "[method]incoming-request.consume"
            | "[constructor]outgoing-request"
            | "[method]outgoing-request.body"
            | "[method]outgoing-request.method"
            | "[method]outgoing-request.set-method"
            | "[method]outgoing-request.path-with-query"
            | "[method]outgoing-request.set-path-with-query"
            | "[method]outgoing-request.scheme"
            | "[method]outgoing-request.set-scheme"
            | "[method]outgoing-request.authority"
            | "[method]outgoing-request.set-authority"
            | "[method]outgoing-request.headers"
            | "[method]response-outparam.send-informational"
            | "[static]response-outparam.set"
            | "[method]incoming-response.status"
            | "[method]incoming-response.headers"
            | "[method]incoming-response.consume"
            | "[method]incoming-body.stream"
            | "[static]incoming-body.finish"
            | "[method]future-trailers.subscribe"
            | "[constructor]outgoing-response"
            | "[method]outgoing-response.status-code"
            | "[method]outgoing-response.set-status-code"
            | "[method]outgoing-response.headers"
            | "[method]outgoing-response.body"
            | "[method]outgoing-body.write"
            | "[static]outgoing-body.finish"
            | "[method]future-incoming-response.subscribe"
            | "http-error-code"
    )
}

/// Whether the function works on header fields or on the options of a request.
fn is_fields(name: &str) -> bool {
    matches!(
        name,
        "[constructor]fields"
            | "[static]fields.from-list"
            | "[method]fields.get"
            | "[method]fields.has"
            | "[method]fields.set"
            | "[method]fields.delete"
            | "[method]fields.append"
            | "[method]fields.entries"
            | "[method]fields.clone"
            | "[constructor]request-options"
            | "[method]request-options.connect-timeout"
            | "[method]request-options.set-connect-timeout"
            | "[method]request-options.first-byte-timeout"
            | "[method]request-options.set-first-byte-timeout"
            | "[method]request-options.between-bytes-timeout"
            | "[method]request-options.set-between-bytes-timeout"
    )
}

/// Tracks a request from its constructor to the last part of its response.
pub(super) fn handle_updates(call: &ClassifiedCall<'_>, outcome: &Value) -> Vec<HandleUpdate> {
    match (call.interface, call.name) {
        ("outgoing-handler", "handle") => request_sent(call, outcome),
        ("types", "[constructor]outgoing-request") => {
            same_facts_for_handles(outcome, &HandleFacts::Request(new_request()))
        }
        (
            "types",
            "[method]outgoing-request.set-method"
            | "[method]outgoing-request.set-scheme"
            | "[method]outgoing-request.set-authority"
            | "[method]outgoing-request.set-path-with-query",
        ) if is_ok(outcome) => setter_called(call),
        ("types", "[method]outgoing-body.write") => same_facts_for_handles(
            outcome,
            &HandleFacts::Output {
                to: CallFacts::Base,
            },
        ),
        ("types", "[static]incoming-body.finish") => body_finished(call, outcome),
        ("types", "[method]future-incoming-response.get" | "[method]incoming-response.consume") => {
            answered_request(call)
                .map(|of| same_facts_for_handles(outcome, &HandleFacts::Response { request: of }))
                .unwrap_or_default()
        }
        ("types", "[method]incoming-body.stream") => answered_request(call)
            .map(|from| same_facts_for_handles(outcome, &HandleFacts::Input { from }))
            .unwrap_or_default(),
        _ => Vec::new(),
    }
}

/// A request before its first setter is called.
fn new_request() -> RequestFacts {
    RequestFacts {
        method: method_of("GET"),
        scheme: scheme_of("https"),
        authority: authority_parts(""),
        path: path_of(""),
    }
}

/// `handle` consumes the request, whether it succeeds or fails.
fn request_sent(call: &ClassifiedCall<'_>, outcome: &Value) -> Vec<HandleUpdate> {
    let Classification { mut facts, .. } = send(call);
    if let CallFacts::Http { sending, .. } = &mut facts {
        *sending = Sending::Response;
    }
    let mut updates = same_facts_for_handles(outcome, &HandleFacts::Response { request: facts });
    updates.extend(call.handle(0).map(|request| (request.clone(), None)));
    updates
}

/// `finish` consumes the body and returns its trailers.
fn body_finished(call: &ClassifiedCall<'_>, outcome: &Value) -> Vec<HandleUpdate> {
    let Some(of) = answered_request(call) else {
        return Vec::new();
    };
    let mut updates = same_facts_for_handles(outcome, &HandleFacts::Response { request: of });
    updates.extend(call.handle(0).map(|body| (body.clone(), None)));
    updates
}

/// Updates the request after a successful setter.
fn setter_called(call: &ClassifiedCall<'_>) -> Vec<HandleUpdate> {
    let Some(handle) = call.handle(0) else {
        return Vec::new();
    };
    let Some(HandleFacts::Request(request)) = call.facts(0) else {
        return Vec::new();
    };
    let mut request = request.clone();
    match call.name {
        "[method]outgoing-request.set-method" => request.method = set_method(call.args.get(1)),
        "[method]outgoing-request.set-scheme" => request.scheme = set_scheme(call.args.get(1)),
        "[method]outgoing-request.set-authority" => {
            request.authority = optional_text(call.args.get(1)).and_then(authority_parts);
        }
        _ => request.path = optional_text(call.args.get(1)).and_then(path_of),
    }
    vec![(handle.clone(), Some(HandleFacts::Request(request)))]
}

fn set_method(argument: Option<&Value>) -> RequestPart<String> {
    match argument {
        Some(Value::Variant(case, None)) => method_of(&case.to_ascii_uppercase()),
        Some(Value::Variant(case, Some(name))) if case == "other" => {
            method_of(name.as_str().ok_or(WRONG_ARGUMENT_TYPE)?)
        }
        _ => Err(WRONG_ARGUMENT_TYPE),
    }
}

fn set_scheme(argument: Option<&Value>) -> RequestPart<String> {
    let Some(Value::Option(scheme)) = argument else {
        return Err(WRONG_ARGUMENT_TYPE);
    };
    match scheme.as_deref() {
        None => scheme_of("https"),
        Some(Value::Variant(case, None)) => scheme_of(&case.to_ascii_lowercase()),
        Some(Value::Variant(case, Some(name))) if case == "other" => {
            scheme_of(name.as_str().ok_or(WRONG_ARGUMENT_TYPE)?)
        }
        Some(_) => Err(WRONG_ARGUMENT_TYPE),
    }
}

/// Reads an `option<string>`. An unset option is the empty text.
fn optional_text(argument: Option<&Value>) -> RequestPart<&str> {
    match argument {
        Some(Value::Option(None)) => Ok(""),
        Some(Value::Option(Some(text))) => text.as_str().ok_or(WRONG_ARGUMENT_TYPE),
        _ => Err(WRONG_ARGUMENT_TYPE),
    }
}

/// The facts of the request, if the first argument belongs to the response of a request.
fn answered_request(call: &ClassifiedCall<'_>) -> Option<CallFacts> {
    match call.facts(0)? {
        HandleFacts::Response { request: of } => Some(of.clone()),
        HandleFacts::Request(_)
        | HandleFacts::Descriptor { .. }
        | HandleFacts::Input { .. }
        | HandleFacts::Output { .. } => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::classifier::script::{Guest, handle, some, text};
    use std::slice::from_ref;

    const TYPES: &str = "wasi:http/types";

    fn case(name: &str) -> Value {
        Value::Variant(name.into(), None)
    }

    fn other(name: &str) -> Value {
        Value::Variant("other".into(), Some(Box::new(text(name))))
    }

    /// A request to which the setters are applied in order.
    fn request(guest: &mut Guest, setters: &[(&str, Value)]) -> Value {
        let (_, fields) = guest.new_handle(TYPES, "[constructor]fields", &[]);
        let (_, request) = guest.new_handle(TYPES, "[constructor]outgoing-request", &[fields]);
        for (name, value) in setters {
            let name = format!("[method]outgoing-request.set-{name}");
            assert_eq!(
                guest.call(
                    TYPES,
                    &name,
                    &[request.clone(), value.clone()],
                    Some(Value::ok(None))
                ),
                Classification::local()
            );
        }
        request
    }

    fn send(guest: &mut Guest, request: &Value) -> (Classification, Value) {
        guest.ok(
            "wasi:http/outgoing-handler",
            "handle",
            &[request.clone(), Value::Option(None)],
        )
    }

    fn http(method: &str, scheme: &str, host: &str, port: u16, path: &str) -> CallFacts {
        CallFacts::Http {
            body: None,
            overrides: BTreeSet::new(),
            sending: Sending::Streamed,
            method: method.into(),
            scheme: scheme.into(),
            host: host.into(),
            port,
            path: path.into(),
        }
    }

    fn facts(setters: &[(&str, Value)]) -> CallFacts {
        let mut guest = Guest::default();
        let request = request(&mut guest, setters);
        let (classification, _) = send(&mut guest, &request);
        assert_eq!(classification.effect, Effect::Write);
        classification.facts
    }

    fn authority(name: &str) -> (&'static str, Value) {
        ("authority", some(text(name)))
    }

    #[test]
    fn a_request_is_what_its_setters_said() {
        assert_eq!(
            facts(&[authority("Example.com")]),
            http("GET", "https", "example.com", 443, "/")
        );
        let all = [
            ("method", case("post")),
            ("scheme", some(case("HTTP"))),
            authority("127.0.0.1:8080"),
            ("path-with-query", some(text("/v1/x?q=1"))),
        ];
        assert_eq!(
            facts(&all),
            http("POST", "http", "127.0.0.1", 8080, "/v1/x?q=1")
        );
        let plain_http = [
            ("scheme", some(other("http"))),
            authority("a.b"),
            ("method", other("GET")),
        ];
        assert_eq!(facts(&plain_http), http("GET", "http", "a.b", 80, "/"));
        let reset = [
            ("scheme", some(case("HTTP"))),
            ("scheme", Value::Option(None)),
            authority("a.b"),
        ];
        assert_eq!(facts(&reset), http("GET", "https", "a.b", 443, "/"));
    }

    #[test]
    fn what_is_not_plain_is_refused_when_it_is_sent() {
        let assert_refused = |setter: (&'static str, Value)| {
            let facts = facts(&[authority("example.com"), setter]);
            assert!(matches!(facts, CallFacts::Refused { .. }), "{facts:?}");
        };
        assert!(
            matches!(facts(&[]), CallFacts::Refused { .. }),
            "no authority"
        );
        assert_refused(("authority", Value::Option(None)));
        assert_refused(authority("example.com@evil.com"));
        assert_refused(authority("127.1"));
        assert_refused(("method", case("connect")));
        assert_refused(("method", other("get")));
        assert_refused(("scheme", some(other("ftp"))));
        assert_refused(("scheme", some(other("HTTPS"))));
        assert_refused(("path-with-query", some(text("//evil.com/"))));
        assert_refused(("path-with-query", some(text("/a/%2e%2e/b"))));
        assert_refused(("path-with-query", Value::U8(1)));
    }

    #[test]
    fn a_setter_that_failed_changes_nothing() {
        let mut guest = Guest::default();
        let request = request(&mut guest, &[authority("example.com")]);
        let args = [request.clone(), some(text("evil.com"))];
        guest.call(
            TYPES,
            "[method]outgoing-request.set-authority",
            &args,
            Some(Value::err(None)),
        );
        assert_eq!(
            send(&mut guest, &request).0.facts,
            http("GET", "https", "example.com", 443, "/")
        );
    }

    #[test]
    fn an_answer_is_read_from_the_host_that_was_asked() {
        let mut guest = Guest::default();
        let request = request(&mut guest, &[authority("example.com")]);
        let (_, future) = send(&mut guest, &request);
        let mut read = Classification {
            effect: Effect::Read,
            facts: http("GET", "https", "example.com", 443, "/"),
        };
        if let CallFacts::Http { sending, .. } = &mut read.facts {
            *sending = Sending::Response;
        }

        let response = handle("incoming-response", 50);
        let ready = some(Value::ok(Some(Value::ok(Some(response.clone())))));
        assert_eq!(
            guest.call(
                TYPES,
                "[method]future-incoming-response.get",
                &[future],
                Some(ready)
            ),
            read
        );
        assert_eq!(
            guest.call(
                TYPES,
                "[method]incoming-response.status",
                from_ref(&response),
                None
            ),
            Classification::local()
        );
        let (_, body) = guest.ok(TYPES, "[method]incoming-response.consume", &[response]);
        let (_, stream) = guest.ok(TYPES, "[method]incoming-body.stream", from_ref(&body));
        let classification = guest.call(
            "wasi:io/streams",
            "[method]input-stream.blocking-read",
            &[stream, Value::U64(1)],
            None,
        );
        assert_eq!(classification, read);
        let (_, trailers) = guest.new_handle(TYPES, "[static]incoming-body.finish", &[body]);
        assert_eq!(
            guest.call(TYPES, "[method]future-trailers.get", &[trailers], None),
            read
        );
    }

    #[test]
    fn a_body_is_local_because_handle_covers_it() {
        let mut guest = Guest::default();
        let request = request(&mut guest, &[authority("example.com")]);
        let (_, body) = guest.ok(TYPES, "[method]outgoing-request.body", from_ref(&request));
        let (_, stream) = guest.ok(TYPES, "[method]outgoing-body.write", from_ref(&body));
        let write = "[method]output-stream.blocking-write-and-flush";
        assert_eq!(
            guest.call(
                "wasi:io/streams",
                write,
                &[stream, Value::Bytes(vec![1])],
                None
            ),
            Classification::local()
        );
        assert_eq!(
            guest.call(
                TYPES,
                "[static]outgoing-body.finish",
                &[body, Value::Option(None)],
                None
            ),
            Classification::local()
        );
    }

    #[test]
    fn a_request_is_gone_once_it_was_handed_over() {
        let mut guest = Guest::default();
        let request = request(&mut guest, &[authority("example.com")]);
        send(&mut guest, &request);
        assert!(matches!(
            send(&mut guest, &request).0.facts,
            CallFacts::Refused {
                why: UNKNOWN_HANDLE
            }
        ));
    }

    #[test]
    fn a_hook_sees_the_same_facts() {
        assert_eq!(
            request_facts("GET", None, Some("example.com"), None).to_value(),
            facts(&[authority("example.com")]).to_value()
        );
        assert!(matches!(
            request_facts("GET", None, None, None),
            CallFacts::Refused { .. }
        ));
    }
}
