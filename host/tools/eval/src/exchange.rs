//! Reconstructs HTTP requests and their answers from recorded calls. One `[[http]]` with four lines
//! replaces about forty lines of calls.

use manes_format::value::{Origin, Value};
use manes_policy::cursor::{RecordedCall, RecordedOutcome};
use std::collections::{BTreeMap, HashMap};

/// Headers that a server sets automatically.
const SENDERS: [&str; 4] = [
    "connection",
    "content-length",
    "keep-alive",
    "transfer-encoding",
];

/// A request and its answer, as far as the agent read it.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub(crate) struct HttpExchange<Body = String> {
    pub(crate) method: String,
    pub(crate) url: String,
    pub(crate) body: Body,
    pub(crate) status: Option<u16>,
    pub(crate) headers: BTreeMap<String, String>,
    pub(crate) answer: Body,
}

/// The calls cannot be written as requests and answers. For example, a request ended with an error,
/// or its bytes are not text.
#[derive(Debug)]
pub(crate) struct NotRepresentable;

/// True for calls that belong to a request or its answer.
#[must_use]
pub(crate) fn is_http(call: &RecordedCall) -> bool {
    call.function.interface.starts_with("wasi:http/")
}

#[derive(Debug, Default)]
struct OutgoingRequest {
    method: String,
    scheme: String,
    authority: String,
    path: String,
    body: Vec<u8>,
}

/// The requests of an attempt so far. Calls are assigned to them by the handles that they returned.
#[derive(Debug, Default)]
pub(crate) struct ExchangeTracker {
    requests: HashMap<Origin, OutgoingRequest>,
    /// Request for each body and stream of a request.
    sent: HashMap<Origin, Origin>,
    /// Position in `made` for each future, answer, header list, body and stream of an answer.
    answers: HashMap<Origin, usize>,
    /// The sent requests with their answers.
    exchanges: Vec<SentRequest>,
}

#[derive(Debug)]
struct SentRequest {
    call: u64,
    request: Origin,
    answered: bool,
    status: Option<u16>,
    headers: BTreeMap<String, String>,
    bytes: Vec<u8>,
}

impl ExchangeTracker {
    /// Processes the next call of the attempt. `returned` is its result, if it has one.
    ///
    /// # Errors
    /// The call belongs to a request that failed.
    pub(crate) fn take(
        &mut self,
        call: &RecordedCall,
        args: &[Value],
        returned: Option<&Value>,
    ) -> Result<(), NotRepresentable> {
        let name = call.function.name.as_str();
        let interface = call.function.interface.as_str();
        let subject = args.iter().find_map(origin);
        if interface.starts_with("wasi:http/outgoing-handler") {
            return match &call.outcome {
                // In a test the same grants deny this call, too.
                RecordedOutcome::Denied(_) => Ok(()),
                RecordedOutcome::Returned(_) => {
                    self.handed(subject.ok_or(NotRepresentable)?, returned)
                }
                RecordedOutcome::Ended(_) | RecordedOutcome::Unknown => Err(NotRepresentable),
            };
        }
        if interface.starts_with("wasi:http/types") {
            return match name
                .strip_prefix("[constructor]")
                .or(name.strip_prefix("[method]"))
                .unwrap_or(name)
            {
                "outgoing-request" => {
                    let request = OutgoingRequest {
                        method: "GET".into(),
                        scheme: "https".into(),
                        ..OutgoingRequest::default()
                    };
                    self.requests
                        .insert(returned.and_then(origin).ok_or(NotRepresentable)?, request);
                    Ok(())
                }
                setter if setter.starts_with("outgoing-request.set-") => {
                    self.set(setter, subject, args, returned)
                }
                "outgoing-request.body" | "outgoing-body.write" => {
                    let from = subject.ok_or(NotRepresentable)?;
                    let to = succeeded(returned)
                        .and_then(origin)
                        .ok_or(NotRepresentable)?;
                    let request = self.sent.get(&from).copied().unwrap_or(from);
                    self.sent.insert(to, request);
                    Ok(())
                }
                getter => self.answered(getter, subject, args, returned),
            };
        }
        match subject {
            Some(subject) if interface.starts_with("wasi:io/streams") => {
                self.streamed(name, subject, args, returned)
            }
            _ => Ok(()),
        }
    }

    /// The requests with their answers, in the order in which they were sent.
    ///
    /// # Errors
    /// A request got no answer, or a body is not text.
    pub(crate) fn finish(self) -> Result<Vec<HttpExchange>, NotRepresentable> {
        let text = |bytes| String::from_utf8(bytes).map_err(|_| NotRepresentable);
        let exchange = |sent: HttpExchange<Vec<u8>>| {
            Ok(HttpExchange {
                method: sent.method,
                url: sent.url,
                body: text(sent.body)?,
                status: sent.status,
                headers: sent.headers,
                answer: text(sent.answer)?,
            })
        };
        self.by_call()?.into_values().map(exchange).collect()
    }

    /// The same with any bodies, by the number of the call that has sent each request.
    pub(crate) fn by_call(self) -> Result<BTreeMap<u64, HttpExchange<Vec<u8>>>, NotRepresentable> {
        let exchange = |made: SentRequest| {
            let request = self
                .requests
                .get(&made.request)
                .filter(|_| made.answered)
                .ok_or(NotRepresentable)?;
            let path = if request.path.is_empty() {
                "/"
            } else {
                &request.path
            };
            Ok((
                made.call,
                HttpExchange {
                    method: request.method.clone(),
                    url: format!("{}://{}{path}", request.scheme, request.authority),
                    body: request.body.clone(),
                    status: made.status,
                    headers: made.headers,
                    answer: made.bytes,
                },
            ))
        };
        self.exchanges.into_iter().map(exchange).collect()
    }

    fn handed(
        &mut self,
        request: Origin,
        returned: Option<&Value>,
    ) -> Result<(), NotRepresentable> {
        let future = succeeded(returned)
            .and_then(origin)
            .ok_or(NotRepresentable)?;
        self.answers.insert(future, self.exchanges.len());
        self.exchanges.push(SentRequest {
            call: future.call,
            request,
            answered: false,
            status: None,
            headers: BTreeMap::new(),
            bytes: Vec::new(),
        });
        Ok(())
    }

    fn set(
        &mut self,
        setter: &str,
        subject: Option<Origin>,
        args: &[Value],
        done: Option<&Value>,
    ) -> Result<(), NotRepresentable> {
        let request = subject
            .and_then(|subject| self.requests.get_mut(&subject))
            .ok_or(NotRepresentable)?;
        if !matches!(done, Some(Value::Result(Ok(_)))) {
            return Ok(());
        }
        let to = args.get(1).and_then(word);
        match setter.trim_start_matches("outgoing-request.set-") {
            "method" => request.method = to.ok_or(NotRepresentable)?.to_ascii_uppercase(),
            "scheme" => {
                request.scheme =
                    to.map_or_else(|| "https".into(), |scheme| scheme.to_ascii_lowercase())
            }
            "authority" => request.authority = to.unwrap_or_default(),
            "path-with-query" => request.path = to.unwrap_or_default(),
            _ => return Err(NotRepresentable),
        }
        Ok(())
    }

    /// Processes a call on a future, an answer, its headers or its body.
    fn answered(
        &mut self,
        getter: &str,
        subject: Option<Origin>,
        args: &[Value],
        result: Option<&Value>,
    ) -> Result<(), NotRepresentable> {
        let Some(place) = subject.and_then(|subject| self.answers.get(&subject).copied()) else {
            return Ok(());
        };
        let made = self.exchanges.get_mut(place).ok_or(NotRepresentable)?;
        match getter {
            "future-incoming-response.get" => match result {
                // The answer has not arrived yet.
                Some(Value::Option(None)) => {}
                Some(Value::Option(Some(inner))) => {
                    let answer = succeeded(succeeded(Some(inner)))
                        .and_then(origin)
                        .ok_or(NotRepresentable)?;
                    made.answered = true;
                    self.answers.insert(answer, place);
                }
                _ => return Err(NotRepresentable),
            },
            "incoming-response.status" => match result {
                Some(Value::U16(status)) => made.status = Some(*status),
                _ => return Err(NotRepresentable),
            },
            "incoming-response.headers" | "fields.clone" => {
                self.answers
                    .insert(result.and_then(origin).ok_or(NotRepresentable)?, place);
            }
            "incoming-response.consume" | "incoming-body.stream" => {
                // A second call is an error. In a test it is an error, too.
                self.answers.extend(
                    succeeded(result)
                        .and_then(origin)
                        .map(|stream| (stream, place)),
                );
            }
            "fields.get" => {
                let (Some(Value::String(name)), Some(Value::List(values))) = (args.get(1), result)
                else {
                    return Err(NotRepresentable);
                };
                for value in values {
                    header(&mut made.headers, name, value)?;
                }
            }
            "fields.entries" => {
                let Some(Value::List(entries)) = result else {
                    return Err(NotRepresentable);
                };
                for entry in entries {
                    let Value::Tuple(pair) = entry else {
                        return Err(NotRepresentable);
                    };
                    let [Value::String(name), value] = pair.as_slice() else {
                        return Err(NotRepresentable);
                    };
                    header(&mut made.headers, name, value)?;
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// Processes a call on a stream of a request or an answer.
    fn streamed(
        &mut self,
        name: &str,
        stream: Origin,
        args: &[Value],
        done: Option<&Value>,
    ) -> Result<(), NotRepresentable> {
        let written = self.sent.get(&stream).copied();
        if let Some(request) = written.and_then(|request| self.requests.get_mut(&request)) {
            if name.contains("write") && !name.contains("check-write") {
                let (Some(Value::Bytes(bytes)), Some(_)) =
                    (args.get(1), succeeded_or_nothing(done))
                else {
                    return Err(NotRepresentable);
                };
                request.body.extend(bytes);
            }
            return if name.contains("splice") {
                Err(NotRepresentable)
            } else {
                Ok(())
            };
        }
        let Some(made) = self
            .answers
            .get(&stream)
            .and_then(|place| self.exchanges.get_mut(*place))
        else {
            return Ok(());
        };
        match name.trim_start_matches("[method]input-stream.") {
            "read" | "blocking-read" => match done {
                Some(Value::Result(Ok(Some(bytes)))) => match bytes.as_ref() {
                    Value::Bytes(bytes) => made.bytes.extend(bytes),
                    _ => return Err(NotRepresentable),
                },
                Some(Value::Result(Err(Some(why)))) if word(why).as_deref() == Some("closed") => {}
                _ => return Err(NotRepresentable),
            },
            "subscribe" | "[resource-drop]input-stream" => {}
            _ => return Err(NotRepresentable),
        }
        Ok(())
    }
}

/// Adds a header that the agent read. Different values of one name become a list.
fn header(
    headers: &mut BTreeMap<String, String>,
    name: &str,
    value: &Value,
) -> Result<(), NotRepresentable> {
    let name = name.to_ascii_lowercase();
    let Value::Bytes(bytes) = value else {
        return Err(NotRepresentable);
    };
    let text = String::from_utf8(bytes.clone()).map_err(|_| NotRepresentable)?;
    if SENDERS.contains(&name.as_str()) {
        return Ok(());
    }
    let all = headers.entry(name).or_insert_with(|| text.clone());
    if !format!(", {all}, ").contains(&format!(", {text}, ")) {
        *all = format!("{all}, {text}");
    }
    Ok(())
}

fn origin(value: &Value) -> Option<Origin> {
    let mut first = None;
    value.handles(&mut |handle| first = first.or(Some(handle.origin)));
    first
}

/// The value inside `ok`.
fn succeeded(value: Option<&Value>) -> Option<&Value> {
    match value? {
        Value::Result(Ok(Some(inner))) => Some(inner),
        _ => None,
    }
}

fn succeeded_or_nothing(value: Option<&Value>) -> Option<()> {
    matches!(value?, Value::Result(Ok(_))).then_some(())
}

/// The text of a string or an enum, of the name or value of a variant, or of the value in an
/// option.
fn word(value: &Value) -> Option<String> {
    match value {
        Value::String(text) | Value::Enum(text) => Some(text.clone()),
        Value::Variant(_, Some(inner)) | Value::Option(Some(inner)) => word(inner),
        Value::Variant(case, None) => Some(case.clone()),
        _ => None,
    }
}
