//! The headers and the body of each request that a guest builds with `wasi:http`, collected from its successful calls.

use super::call::is_ok;
use super::facts::{CallFacts, Sending};
use super::overrides::{is_form, overriding_methods};
use crate::function::FunctionId;
use manes_format::value::{Handle, Value};
use std::collections::BTreeMap;

type Headers = Vec<(String, String)>;

/// The requests that a guest has not sent yet.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Drafts {
    /// The longest body that is collected.
    bytes_max: Option<usize>,
    /// True if a body is also collected after its request has left.
    keeps_sent: bool,
    /// The fields whose content is known. Those of a response are not, until the guest has read them.
    fields: BTreeMap<Handle, Headers>,
    requests: BTreeMap<Handle, Draft>,
    /// The request of each body, and of each stream of a body.
    parts: BTreeMap<Handle, Handle>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Draft {
    /// With the trailers. `None` if they are not known.
    headers: Option<Headers>,
    /// The value of `content-length`.
    announced: Option<usize>,
    body: Vec<u8>,
    state: State,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Open,
    /// Also the state of a request without a body.
    Finished,
    /// The body was dropped, or `finish` has failed.
    Broken,
    /// It has at least this number of bytes.
    TooLong(usize),
}

fn header(name: &str, value: &Value) -> Option<(String, String)> {
    let Value::Bytes(bytes) = value else {
        return None;
    };
    let text = str::from_utf8(bytes);
    let text = text.map_or_else(|_| bytes.escape_ascii().to_string(), str::to_owned);
    Some((name.to_ascii_lowercase(), text))
}

fn listed(list: &Value) -> Option<Headers> {
    let Value::List(pairs) = list else {
        return None;
    };
    let pair = |pair: &Value| match pair {
        Value::Tuple(pair) => header(pair.first()?.as_str()?, pair.last()?),
        _ => None,
    };
    pairs.iter().map(pair).collect()
}

impl Draft {
    /// True if the guest can add nothing that the server would get.
    fn is_whole(&self) -> bool {
        self.state == State::Finished || self.announced == Some(self.body.len())
    }
}

impl Drafts {
    /// Collects bodies up to `bytes_max`. With `keeps_sent`, also those that follow their request.
    #[must_use]
    pub fn limited(bytes_max: usize, keeps_sent: bool) -> Self {
        Self {
            bytes_max: Some(bytes_max),
            keeps_sent,
            ..Self::default()
        }
    }

    /// True if further calls can still make the request whole.
    #[must_use]
    pub fn is_open(&self, request: &Handle) -> bool {
        self.requests.get(request).is_some_and(|draft| {
            draft.state == State::Open && draft.headers.is_some() && !draft.is_whole()
        })
    }

    /// The `headers` and the `body` of a request so far, as in a request of `http-calls`.
    #[must_use]
    pub fn message(&self, request: &Handle) -> Option<Value> {
        let draft = self.requests.get(request)?;
        let pair = |(name, value): &(String, String)| {
            Value::Tuple([name, value].map(|text| Value::String(text.clone())).into())
        };
        let headers = draft.headers.as_ref()?.iter().map(pair).collect();
        Some(Value::Record(vec![
            ("headers".to_owned(), Value::List(headers)),
            ("body".to_owned(), Value::Bytes(draft.body.clone())),
        ]))
    }

    /// Adds to the facts of a request what its headers and its body say.
    #[must_use]
    pub fn describe(&self, request: &Handle, mut facts: CallFacts) -> CallFacts {
        let CallFacts::Http {
            method, sending, ..
        } = &mut facts
        else {
            return facts;
        };
        let draft = self.requests.get(request);
        let Some((draft, headers)) = draft.and_then(|draft| Some((draft, draft.headers.as_ref()?)))
        else {
            *sending = Sending::Unfinished {
                may_override: true,
                too_long: None,
            };
            return facts;
        };
        let headers = Vec::from_iter(headers.iter().map(|(name, value)| (&**name, &**value)));
        // The connection sends the body of these methods only if it has a length.
        let has_none = draft.announced.is_none() && ["GET", "HEAD"].contains(&method.as_str());
        let is_whole = has_none || draft.is_whole();
        *sending = match is_whole {
            true => Sending::Streamed,
            false => Sending::Unfinished {
                may_override: method == "POST" && is_form(&headers),
                too_long: match draft.state {
                    State::TooLong(bytes) => Some(bytes),
                    _ => None,
                },
            },
        };
        let body: &[u8] = if is_whole { &draft.body } else { &[] };
        facts.overridden_by(overriding_methods(&headers, "", body))
    }

    /// Learns from a call. `None` if it says nothing about a request.
    pub(super) fn observe(
        &mut self,
        function: &FunctionId,
        args: &[Value],
        outcome: Option<&Value>,
    ) -> Option<()> {
        let name = function.name.as_str();
        let subject = args.first().and_then(Value::as_handle);
        if function.interface.starts_with("wasi:io/streams") {
            return self.observe_stream(name, subject?, args.last()?, outcome);
        }
        function.interface.starts_with("wasi:http/").then_some(())?;
        let mut returned = None;
        if let Some(outcome) = outcome {
            outcome.handles(&mut |handle| returned = Some(handle.clone()));
        }
        match name {
            "[constructor]outgoing-request" => {
                let headers = self.fields.remove(subject?);
                let mut all = headers.iter().flatten();
                let length = all.find(|(name, _)| name == "content-length");
                let draft = Draft {
                    announced: length.and_then(|(_, bytes)| bytes.parse().ok()),
                    headers,
                    body: Vec::new(),
                    state: State::Finished,
                };
                self.requests.insert(returned?, draft);
            }
            "[method]outgoing-request.body" => {
                self.parts.insert(returned?, subject?.clone());
                let (max, draft) = (self.bytes_max, self.requests.get_mut(subject?)?);
                let too_long = draft
                    .announced
                    .filter(|bytes| max.is_some_and(|max| *bytes > max));
                draft.state = too_long.map_or(State::Open, State::TooLong);
            }
            "[method]outgoing-body.write" => {
                let request = self.parts.get(subject?)?.clone();
                self.parts.insert(returned?, request);
            }
            "[static]outgoing-body.finish" | "[resource-drop]outgoing-body" => {
                self.end_body(subject?, args.get(1), outcome.is_some_and(is_ok))?;
            }
            "handle" if self.keeps_sent => {}
            "handle" | "[resource-drop]outgoing-request" => drop(self.requests.remove(subject?)),
            _ => self.observe_fields(name, args, outcome, returned)?,
        }
        Some(())
    }

    fn end_body(&mut self, body: &Handle, trailers: Option<&Value>, is_ok: bool) -> Option<()> {
        let request = self.parts.remove(body)?;
        let draft = self.requests.get_mut(&request)?;
        if let Some(Value::Option(Some(trailers))) = trailers {
            let both = draft
                .headers
                .take()
                .zip(self.fields.remove(trailers.as_handle()?));
            draft.headers = both.map(|(headers, trailers)| [headers, trailers].concat());
        }
        if draft.state == State::Open {
            draft.state = if is_ok {
                State::Finished
            } else {
                State::Broken
            };
        }
        Some(())
    }

    fn observe_stream(
        &mut self,
        name: &str,
        stream: &Handle,
        data: &Value,
        outcome: Option<&Value>,
    ) -> Option<()> {
        if name.starts_with("[resource-drop]") {
            return self.parts.remove(stream).map(drop);
        }
        let draft = self.requests.get_mut(self.parts.get(stream)?)?;
        let (bytes, zeroes): (&[u8], _) = match data {
            _ if draft.state != State::Open || !outcome.is_some_and(is_ok) => return None,
            Value::Bytes(bytes) => (bytes, 0),
            Value::U64(count) if name.contains("zeroes") => (&[], usize::try_from(*count).ok()?),
            _ => return None,
        };
        let length = (draft.body.len() + bytes.len()).saturating_add(zeroes);
        if self.bytes_max.is_some_and(|max| length > max) {
            draft.state = State::TooLong(length);
        } else {
            draft.body.extend_from_slice(bytes);
            draft.body.resize(length, 0);
        }
        Some(())
    }

    fn observe_fields(
        &mut self,
        name: &str,
        args: &[Value],
        outcome: Option<&Value>,
        returned: Option<Handle>,
    ) -> Option<()> {
        let (fields, headers) = match (name, args) {
            ("[constructor]fields", []) => (returned?, Headers::new()),
            ("[static]fields.from-list", [list]) => (returned?, listed(list)?),
            ("[method]fields.entries", [Value::Handle(own)]) => (own.clone(), listed(outcome?)?),
            ("[method]fields.clone", [Value::Handle(own)]) => {
                (returned?, self.fields.get(own)?.clone())
            }
            ("[method]outgoing-request.headers", [Value::Handle(request)]) => {
                (returned?, self.requests.get(request)?.headers.clone()?)
            }
            ("[resource-drop]fields" | "[constructor]outgoing-response", [Value::Handle(own)]) => {
                return self.fields.remove(own).map(drop);
            }
            (
                "[method]fields.set" | "[method]fields.append" | "[method]fields.delete",
                [Value::Handle(own), Value::String(changed), values @ ..],
            ) if is_ok(outcome?) => {
                let mut headers = self.fields.remove(own)?;
                if !name.ends_with("append") {
                    headers.retain(|(known, _)| !known.eq_ignore_ascii_case(changed));
                }
                let values = match values {
                    [Value::List(several)] => several.as_slice(),
                    single => single,
                };
                for value in values {
                    headers.push(header(changed, value)?);
                }
                (own.clone(), headers)
            }
            _ => return None,
        };
        self.fields.insert(fields, headers);
        Some(())
    }
}
