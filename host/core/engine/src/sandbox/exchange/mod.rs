//! The request and the response of a `wasi:http` server.
//!
//! An agent gets its event as an argument, and returns its results. A server reads and writes the same things through the resources
//! of `wasi:http`. These resources live here, in the memory of the attempt, and their functions depend on nothing but the event. So they
//! need no records, and they survive whatever an attempt survives: a crash, an approval, a retry, a fork, another component. Everything
//! else that a server does takes the call path.
//!
//! Invariant: replays execute these functions again, so their results must not change between versions. That is why they do not come
//! from `wasmtime-wasi-http`.

mod crossing;
mod fields;
mod messages;
mod pieces;

pub(crate) use crossing::NEEDED;
pub(crate) use pieces::interface as response_interface;

use crate::abort::AbortReason;
use crate::content::event::Event;
use crate::content::http::{CONNECTION_HEADERS, Octets, Request, Response, USER_HEADER};
use crate::interface::Interface;
use crate::limits::Limits;
use crate::provider::EXCHANGE;
use fields::Fields;
use manes_format::value::{Handle, Origin, Value};
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

/// The result of a function. `None` for a function without a result.
type Answer = Result<Option<Value>, AbortReason>;

/// One request with its response.
#[derive(Debug)]
pub(crate) struct Exchange {
    request: Request,
    /// The number of bytes of its body that the guest has read.
    read: usize,
    resources: HashMap<u64, Resource>,
    /// The responses that the guest has begun.
    drafts: Vec<Draft>,
    /// The position of the response that it has sent, or its error.
    sent: Option<Result<usize, String>>,
    /// The number of its calls of these resources. It also names the handle that a call returns.
    calls: u64,
    /// The size of their arguments and results.
    copied: u64,
    /// The size of all drafts.
    written: usize,
    /// Present if the response may leave in pieces.
    stream: Option<pieces::Stream>,
    limits: Limits,
    section: String,
    /// The functions that are called for the guest.
    needed: Arc<BTreeMap<String, Interface>>,
}

/// A body and its stream can each be taken once. The parts of a response know the position of their draft.
#[derive(Debug)]
enum Resource {
    Fields(Fields),
    Request { is_taken: bool },
    RequestBody { is_taken: bool },
    Input,
    Trailers { is_taken: bool },
    Pollable,
    Outparam,
    Response { draft: usize },
    ResponseBody { draft: usize, is_taken: bool },
    Output { draft: usize },
}

impl Resource {
    const fn name(&self) -> &'static str {
        match self {
            Self::Fields(_) => "wasi:http/types@0.2/fields",
            Self::Request { .. } => "wasi:http/types@0.2/incoming-request",
            Self::RequestBody { .. } => "wasi:http/types@0.2/incoming-body",
            Self::Input => "wasi:io/streams@0.2/input-stream",
            Self::Trailers { .. } => "wasi:http/types@0.2/future-trailers",
            Self::Pollable => "wasi:io/poll@0.2/pollable",
            Self::Outparam => "wasi:http/types@0.2/response-outparam",
            Self::Response { .. } => "wasi:http/types@0.2/outgoing-response",
            Self::ResponseBody { .. } => "wasi:http/types@0.2/outgoing-body",
            Self::Output { .. } => "wasi:io/streams@0.2/output-stream",
        }
    }
}

#[derive(Debug)]
struct Draft {
    /// Its body is still in `bytes`.
    response: Response,
    body: BodyState,
    bytes: Vec<u8>,
    /// The number of bytes before those, which only the pieces contain.
    discarded: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum BodyState {
    Untaken,
    Open,
    Finished,
    /// Dropped without `finish`, which is how a server says that the body is incomplete.
    Dropped,
}

impl Draft {
    const fn length(&self) -> usize {
        self.discarded + self.bytes.len()
    }

    fn announced_length(&self) -> Option<usize> {
        let (_, Octets(length)) = self
            .response
            .headers
            .iter()
            .find(|(name, _)| name == "content-length")?;
        str::from_utf8(length).ok()?.parse().ok()
    }
}

/// The number of a resource, if the value is a handle of an exchange.
fn own(value: &Value) -> Option<u64> {
    value
        .as_handle()
        .filter(|handle| handle.provider == EXCHANGE)
        .map(|handle| handle.origin.call)
}

fn misuse(what: &str) -> AbortReason {
    AbortReason::Guest(format!(
        "the server has used {what} in a way that wasi:http does not allow"
    ))
}

impl Exchange {
    /// The exchange for an event, with the two arguments of the server's handler.
    pub(crate) fn new(
        event: &Event,
        may_stream: bool,
        limits: Limits,
        section: String,
        needed: Arc<BTreeMap<String, Interface>>,
    ) -> Result<(Self, [Handle; 2]), String> {
        let mut request: Request =
            serde_json::from_slice(event.content.data.as_bytes()).map_err(|error| {
                format!(
                    r#"the data is no request such as {{"method": "GET", "path": "/"}}: {error}"#
                )
            })?;
        request.headers.retain_mut(|(name, _)| {
            name.make_ascii_lowercase();
            name != USER_HEADER && !CONNECTION_HEADERS.contains(&name.as_str())
        });
        request.headers.extend(
            event
                .audience()
                .user
                .map(|user| (USER_HEADER.to_owned(), Octets(user.name.into_bytes()))),
        );
        fields::check_size(&request.headers).map_err(|error| error.to_string())?;
        let streams = may_stream && request.stream && request.method != "HEAD";
        let mut exchange = Self {
            stream: streams.then(pieces::Stream::default),
            request,
            read: 0,
            resources: HashMap::new(),
            drafts: Vec::new(),
            sent: None,
            calls: 0,
            copied: 0,
            written: 0,
            limits,
            section,
            needed,
        };
        let arguments =
            [Resource::Request { is_taken: false }, Resource::Outparam].map(|resource| {
                exchange.calls += 1;
                exchange.handle(resource)
            });
        Ok((exchange, arguments))
    }

    fn handle(&mut self, resource: Resource) -> Handle {
        let handle = Handle {
            provider: EXCHANGE.to_owned(),
            resource: resource.name().to_owned(),
            origin: Origin {
                call: self.calls,
                index: 0,
            },
        };
        self.resources.insert(self.calls, resource);
        handle
    }

    /// The response after the handler has returned, or why there is none. In WASI 0.3, an open body is incomplete.
    pub(crate) fn response(mut self, is_wasi_3: bool) -> Result<Response, String> {
        let sent = self
            .sent
            .ok_or("the server has returned without a response")?;
        let mut draft = self.drafts.swap_remove(
            sent.map_err(|error| format!("the server has answered with the error {error}"))?,
        );
        let (status, length) = (draft.response.status, draft.length());
        let announced = draft.announced_length();
        match draft.discarded {
            0 => draft.response.body = Some(Octets(std::mem::take(&mut draft.bytes))),
            _ => draft.response.length = Some(length as u64),
        }
        // Tests and comparisons should find no difference between responses that mean the same.
        draft
            .response
            .headers
            .retain(|(name, _)| name != "content-length" || self.request.method == "HEAD");
        draft
            .response
            .headers
            .sort_by(|(one, _), (other, _)| one.cmp(other));
        match announced {
            _ if status < 200 => Err(format!("the status {status} is no final response")),
            _ if self.request.method == "HEAD" || [204, 304].contains(&status) => {
                Ok(draft.response)
            }
            Some(announced) if announced != length => Err(format!(
                "the server has announced a body of {announced} bytes, but has written {length}"
            )),
            None if draft.body == BodyState::Dropped && is_wasi_3 => {
                Err("the body of the response has ended with an error, perhaps that of a body which the server passes on".to_owned())
            }
            None if draft.body == BodyState::Dropped => {
                Err("the server has dropped the body of its response without `finish`".to_owned())
            }
            None if draft.body == BodyState::Open && is_wasi_3 => Err(
                "the body of the response has not ended, and no task of the server can continue"
                    .to_owned(),
            ),
            _ => Ok(draft.response),
        }
    }
}
