//! The functions of the request, the response and their bodies. The whole request is in memory, so nothing here waits.

use super::fields::{self, Entries, Fields};
use super::{Answer, BodyState, Draft, Exchange, Resource, misuse, own};
use crate::abort::AbortReason;
use crate::content::http::{Response, fields_bytes};
use crate::limits::LimitKey;
use manes_format::value::Value;
use std::mem::replace;

/// The most bytes that one call reads, and that `check-write` allows.
const CHUNK_BYTES: usize = 64 << 10;
const METHODS: [&str; 9] = [
    "GET", "HEAD", "POST", "PUT", "DELETE", "CONNECT", "OPTIONS", "TRACE", "PATCH",
];

fn some(value: Value) -> Value {
    Value::Option(Some(Box::new(value)))
}

fn case(name: &str, payload: Option<Value>) -> Value {
    Value::Variant(name.to_owned(), payload.map(Box::new))
}

fn closed() -> Value {
    Value::err(Some(case("closed", None)))
}

fn length(count: u64) -> usize {
    usize::try_from(count).unwrap_or(usize::MAX)
}

impl Exchange {
    /// Answers a function that creates a resource of the exchange, or whose handles all belong to it.
    pub(super) fn answer(&mut self, function: &str, args: &[Value]) -> Answer {
        self.calls += 1;
        self.count_work(args)?;
        let result = self.dispatch(function, args)?;
        self.count_work(result.as_slice())?;
        Ok(result)
    }

    fn dispatch(&mut self, function: &str, args: &[Value]) -> Answer {
        Ok(Some(match (function, args) {
            ("[constructor]fields", []) => self.fields(Entries::new(), true),
            ("[static]fields.from-list", [Value::List(list)]) => match fields::from_list(list) {
                Ok(entries) => fields::check_size(&entries)
                    .map(|()| Value::ok(Some(self.fields(entries, true))))?,
                Err(case) => fields::error(case),
            },
            ("[constructor]outgoing-response", [headers]) => {
                let headers = self.take_fields(headers)?;
                self.count_written(fields_bytes(&headers))?;
                let response = Response {
                    status: 200,
                    headers,
                    body: None,
                    length: None,
                    trailers: Entries::new(),
                };
                self.drafts.push(Draft {
                    response,
                    body: BodyState::Untaken,
                    bytes: Vec::new(),
                    discarded: 0,
                });
                self.open(Resource::Response {
                    draft: self.drafts.len() - 1,
                })
            }
            (_, [this, args @ ..]) if function.starts_with("[method]") => {
                return self.method(this, function.rsplit('.').next().unwrap_or_default(), args);
            }
            (_, [this, args @ ..]) => return self.consume(this, function, args),
            _ => return Err(misuse(function)),
        }))
    }

    fn method(&mut self, this: &Value, method: &str, args: &[Value]) -> Answer {
        let text = |text: &str| Value::String(text.to_owned());
        let request = &self.request;
        let resource = own(this).and_then(|number| self.resources.get_mut(&number));
        Ok(Some(
            match (resource.ok_or_else(|| misuse(method))?, method, args) {
                (Resource::Fields(fields), "clone", _) => {
                    let entries = fields.entries.clone();
                    self.fields(entries, true)
                }
                (Resource::Fields(fields), ..) => return fields.answer(method, args),
                (Resource::Request { .. }, "method", _) => match request.method.as_str() {
                    known if METHODS.contains(&known) => case(&known.to_ascii_lowercase(), None),
                    other => case("other", Some(text(other))),
                },
                (Resource::Request { .. }, "scheme", _) => some(match request.scheme.as_str() {
                    known @ ("http" | "https") => case(&known.to_ascii_uppercase(), None),
                    other => case("other", Some(text(other))),
                }),
                (Resource::Request { .. }, "path-with-query", _) => some(text(&request.path)),
                (Resource::Request { .. }, "authority", _) => some(text(&request.authority)),
                (Resource::Request { .. }, "headers", _) => {
                    self.fields(request.headers.clone(), false)
                }
                (Resource::Request { is_taken }, "consume", _) => {
                    let was_taken = replace(is_taken, true);
                    self.open_once(was_taken, Resource::RequestBody { is_taken: false })
                }
                (Resource::RequestBody { is_taken }, "stream", _) => {
                    let was_taken = replace(is_taken, true);
                    self.open_once(was_taken, Resource::Input)
                }
                (Resource::ResponseBody { draft, is_taken }, "write", _) => {
                    let (was_taken, draft) = (replace(is_taken, true), *draft);
                    self.open_once(was_taken, Resource::Output { draft })
                }
                (Resource::Trailers { is_taken }, "get", _) => {
                    some(match replace(is_taken, true) {
                        false => Value::ok(Some(Value::ok(Some(Value::Option(None))))),
                        true => Value::err(None),
                    })
                }
                (_, "subscribe", _) => self.open(Resource::Pollable),
                (Resource::Pollable, "ready", _) => Value::Bool(true),
                (Resource::Pollable, "block", _) => return Ok(None),
                (Resource::Input, _, [Value::U64(count)]) => match self.read(length(*count)) {
                    Some(bytes) if method.ends_with("skip") => {
                        Value::ok(Some(Value::U64(bytes.len() as u64)))
                    }
                    Some(bytes) => Value::ok(Some(Value::Bytes(bytes))),
                    None => closed(),
                },
                (&mut Resource::Response { draft }, ..) => self.of_response(draft, method, args)?,
                (&mut Resource::Output { draft }, ..) => self.write(draft, method, args)?,
                _ => return Err(misuse(method)),
            },
        ))
    }

    fn of_response(
        &mut self,
        draft: usize,
        method: &str,
        args: &[Value],
    ) -> Result<Value, AbortReason> {
        let Draft { response, body, .. } = self.draft(draft)?;
        Ok(match (method, args) {
            ("status-code", []) => Value::U16(response.status),
            ("set-status-code", [Value::U16(status @ 100..1000)]) => {
                response.status = *status;
                Value::ok(None)
            }
            ("headers", []) => {
                let headers = response.headers.clone();
                self.fields(headers, false)
            }
            ("body", []) if *body == BodyState::Untaken => {
                *body = BodyState::Open;
                self.open_once(
                    false,
                    Resource::ResponseBody {
                        draft,
                        is_taken: false,
                    },
                )
            }
            ("set-status-code" | "body", _) => Value::err(None),
            _ => return Err(misuse(method)),
        })
    }

    /// Answers a function that ends the resource in its first argument.
    fn consume(&mut self, this: &Value, function: &str, args: &[Value]) -> Answer {
        match (function, self.take(this)?, args) {
            ("[static]incoming-body.finish", ..) => {
                return Ok(Some(self.open(Resource::Trailers { is_taken: false })));
            }
            (
                "[static]outgoing-body.finish",
                Resource::ResponseBody { draft, .. },
                [Value::Option(trailers)],
            ) => {
                return self.finish(draft, trailers.as_deref()).map(Some);
            }
            ("[static]response-outparam.set", _, [Value::Result(Ok(Some(response)))]) => {
                match self.take(response)? {
                    Resource::Response { draft } => self.sent = Some(Ok(draft)),
                    _ => return Err(misuse(function)),
                }
            }
            ("[static]response-outparam.set", _, [Value::Result(Err(Some(error)))]) => {
                self.sent = Some(Err(error.to_string()))
            }
            ("[resource-drop]outgoing-body", Resource::ResponseBody { draft, .. }, []) => {
                self.draft(draft)?.body = BodyState::Dropped
            }
            _ if function.starts_with("[resource-drop]") => {}
            _ => return Err(misuse(function)),
        }
        Ok(None)
    }

    /// The next bytes of the request's body, or `None` at its end.
    fn read(&mut self, count: usize) -> Option<Vec<u8>> {
        let rest = self
            .request
            .body
            .0
            .get(self.read..)
            .filter(|rest| !rest.is_empty())?;
        let bytes = rest.get(..count.min(CHUNK_BYTES)).unwrap_or(rest);
        self.read += bytes.len();
        Some(bytes.to_vec())
    }

    fn write(&mut self, draft: usize, method: &str, args: &[Value]) -> Result<Value, AbortReason> {
        match args {
            _ if self.draft(draft)?.body != BodyState::Open => return Ok(closed()),
            [] if method == "check-write" => {
                return Ok(Value::ok(Some(Value::U64(CHUNK_BYTES as u64))));
            }
            [] => {}
            [Value::Bytes(bytes)] => {
                self.count_body(draft, bytes.len())?;
                self.draft(draft)?.bytes.extend_from_slice(bytes);
            }
            [Value::U64(zeroes)] => {
                self.count_body(draft, length(*zeroes))?;
                let zeroes = std::iter::repeat_n(0, length(*zeroes));
                self.draft(draft)?.bytes.extend(zeroes);
            }
            _ => return Err(misuse(method)),
        }
        Ok(Value::ok(None))
    }

    fn finish(&mut self, draft: usize, trailers: Option<&Value>) -> Result<Value, AbortReason> {
        let trailers = trailers
            .map(|trailers| self.take_fields(trailers))
            .transpose()?
            .unwrap_or_default();
        self.count_written(fields_bytes(&trailers))?;
        let is_head = self.request.method == "HEAD";
        let draft = self.draft(draft)?;
        (draft.body, draft.response.trailers) = (BodyState::Finished, trailers);
        let length = draft.length();
        Ok(match draft.announced_length() {
            Some(announced) if announced != length && !is_head && draft.response.status != 304 => {
                Value::err(Some(case(
                    "HTTP-response-body-size",
                    Some(some(Value::U64(length as u64))),
                )))
            }
            _ => Value::ok(None),
        })
    }

    fn open(&mut self, resource: Resource) -> Value {
        Value::Handle(self.handle(resource))
    }

    fn open_once(&mut self, was_taken: bool, resource: Resource) -> Value {
        match was_taken {
            true => Value::err(None),
            false => Value::ok(Some(self.open(resource))),
        }
    }

    fn fields(&mut self, entries: Entries, is_mutable: bool) -> Value {
        self.open(Resource::Fields(Fields {
            entries,
            is_mutable,
        }))
    }

    fn take(&mut self, handle: &Value) -> Result<Resource, AbortReason> {
        own(handle)
            .and_then(|number| self.resources.remove(&number))
            .ok_or_else(|| misuse("a handle"))
    }

    pub(super) fn take_fields(&mut self, handle: &Value) -> Result<Entries, AbortReason> {
        match self.take(handle)? {
            Resource::Fields(fields) => Ok(fields.entries),
            other => Err(misuse(other.name())),
        }
    }

    fn draft(&mut self, draft: usize) -> Result<&mut Draft, AbortReason> {
        self.drafts
            .get_mut(draft)
            .ok_or_else(|| misuse("a response"))
    }

    /// Fuel does not count the work of these functions. So the limits of recorded calls apply to them, in a replay too.
    fn count_work(&mut self, values: &[Value]) -> Result<(), AbortReason> {
        self.copied += values.iter().map(Value::memory_bytes).sum::<usize>() as u64;
        for (what, limit, used) in [
            (
                "the number of local calls",
                LimitKey::LocalCallsMax,
                self.calls,
            ),
            (
                "the data of the server's calls in MiB",
                LimitKey::RecordedMib,
                self.copied >> 20,
            ),
        ] {
            let max = limit.of(&self.limits);
            if used > max {
                return Err(AbortReason::Limit {
                    what: format!("{what} ({max})"),
                    advice: limit.advice(&self.section, max, used),
                });
            }
        }
        Ok(())
    }

    /// A body that is streamed can grow beyond the limit, so only each write has to fit.
    fn count_body(&mut self, draft: usize, bytes: usize) -> Result<(), AbortReason> {
        let before = self.written;
        self.count_written(bytes)?;
        if self.streamed() == Some(draft) {
            self.written = before;
        }
        Ok(())
    }

    fn count_written(&mut self, bytes: usize) -> Result<(), AbortReason> {
        self.written = self.written.saturating_add(bytes);
        AbortReason::check_call_size("response", self.written, self.limits.call_kib, || {
            self.section.clone()
        })
    }
}
