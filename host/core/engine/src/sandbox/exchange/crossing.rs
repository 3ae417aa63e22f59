//! Divides the calls of a server between its exchange and the call path.
//!
//! A few functions combine the resources of both, for example when a proxy passes on headers and a body. Each of them is made of
//! simpler calls, so everything that enters or leaves the attempt is in the record, and no handle of an exchange is.

use super::{Answer, Exchange, fields, misuse, own};
use crate::abort::AbortReason;
use crate::call_path::CallPath;
use crate::content::http::RESPONSE;
use crate::interface::{InterfaceFunction, find_function};
use crate::provider::EXCHANGE;
use manes_format::value::Value;
use manes_policy::function::FunctionId;
use wasmtime::Result;

const TYPES: &str = "wasi:http/types@0.2";
const STREAMS: &str = "wasi:io/streams@0.2";
const POLL: &str = "wasi:io/poll@0.2";
const FROM_LIST: &str = "[static]fields.from-list";
/// The interfaces whose functions are called for a server, whether it imports these functions or not.
pub(crate) const NEEDED: [&str; 3] = [TYPES, STREAMS, POLL];
/// The most bytes that one `splice` moves.
const SPLICE_BYTES_MAX: u64 = 64 << 10;

/// The value in an `ok`. Any other outcome is the error.
fn ok(outcome: Option<Value>) -> Result<Value, Option<Value>> {
    match outcome {
        Some(Value::Result(Ok(Some(value)))) => Ok(*value),
        other => Err(other),
    }
}

impl Exchange {
    /// Answers any import of a server.
    pub(crate) async fn call(
        &mut self,
        path: &mut CallPath,
        function: &InterfaceFunction,
        mut args: Vec<Value>,
    ) -> Result<Option<Value>> {
        let name = function.id.name.as_str();
        let is_own = args.first().and_then(own).is_some();
        match (function.id.interface.as_str(), name, args.as_mut_slice()) {
            (RESPONSE, ..) => return Err(misuse(RESPONSE).into()),
            (TYPES, "[constructor]fields" | FROM_LIST, _) => return Ok(self.answer(name, &args)?),
            (TYPES, "[constructor]outgoing-response", [headers]) => {
                self.move_fields(path, headers, true).await?
            }
            (TYPES, "[constructor]outgoing-request", [headers]) => {
                self.move_fields(path, headers, false).await?
            }
            (TYPES, "[static]outgoing-body.finish", [_, Value::Option(Some(trailers))]) => {
                self.move_fields(path, trailers, is_own).await?
            }
            (POLL, "poll", [Value::List(pollables)])
                if pollables.iter().any(|pollable| own(pollable).is_some()) =>
            {
                return self.poll(path, pollables).await;
            }
            (STREAMS, _, [to, from, Value::U64(count)]) => {
                return self
                    .splice(path, (to, from, *count), name.ends_with("blocking-splice"))
                    .await;
            }
            _ => {}
        }
        self.pass(path, function, args).await
    }

    /// Passes a call to the owner of its handles.
    async fn pass(
        &mut self,
        path: &mut CallPath,
        function: &InterfaceFunction,
        args: Vec<Value>,
    ) -> Result<Option<Value>> {
        match self.answer_own(&function.id, &args) {
            Some(answer) => {
                let answer = answer?;
                self.after_write(path).await?;
                Ok(answer)
            }
            None => {
                self.before_call(path, &function.id).await?;
                path.call(function, args).await
            }
        }
    }

    fn answer_own(&mut self, function: &FunctionId, args: &[Value]) -> Option<Answer> {
        let mut is_own = false;
        args.iter()
            .for_each(|arg| arg.handles(&mut |handle| is_own |= handle.provider == EXCHANGE));
        is_own.then(|| match NEEDED.contains(&function.interface.as_str()) {
            true => self.answer(&function.name, args),
            false => Err(AbortReason::Guest(format!("{function} cannot take a part of the server's request or response; pass its content"))),
        })
    }

    async fn make(
        &mut self,
        path: &mut CallPath,
        (interface, name): (&str, &str),
        args: Vec<Value>,
    ) -> Result<Option<Value>> {
        let id = FunctionId {
            interface: interface.to_owned(),
            name: name.to_owned(),
        };
        let function = find_function(&self.needed, &id).ok_or_else(|| misuse(name))?;
        Box::pin(self.pass(path, &function, args)).await
    }

    /// Replaces fields by equal ones that belong to the exchange, or else to WASI.
    async fn move_fields(
        &mut self,
        path: &mut CallPath,
        handle: &mut Value,
        to_exchange: bool,
    ) -> Result<()> {
        let copy = match (own(handle), to_exchange) {
            (Some(_), false) => {
                let list = fields::to_list(&self.take_fields(handle)?);
                self.make(path, (TYPES, FROM_LIST), vec![list]).await?
            }
            (None, true) => {
                let list = self
                    .make(
                        path,
                        (TYPES, "[method]fields.entries"),
                        vec![handle.clone()],
                    )
                    .await?;
                self.make(path, (TYPES, "[resource-drop]fields"), vec![handle.clone()])
                    .await?;
                self.answer(FROM_LIST, list.as_slice())?
            }
            _ => return Ok(()),
        };
        *handle = ok(copy).map_err(|_| misuse("a header"))?;
        Ok(())
    }

    /// The pollables of an exchange are always ready, so nothing has to be awaited.
    async fn poll(&mut self, path: &mut CallPath, pollables: &[Value]) -> Result<Option<Value>> {
        let mut ready = Vec::new();
        for (position, pollable) in (0..).zip(pollables) {
            if self
                .make(
                    path,
                    (POLL, "[method]pollable.ready"),
                    vec![pollable.clone()],
                )
                .await?
                == Some(Value::Bool(true))
            {
                ready.push(Value::U32(position));
            }
        }
        Ok(Some(Value::List(ready)))
    }

    /// WASI defines `splice` as `check-write`, `read` and `write`.
    async fn splice(
        &mut self,
        path: &mut CallPath,
        (to, from, count): (&Value, &Value, u64),
        blocks: bool,
    ) -> Result<Option<Value>> {
        if blocks
            && let failed @ Some(Value::Result(Err(_))) = self
                .make(
                    path,
                    (STREAMS, "[method]output-stream.blocking-flush"),
                    vec![to.clone()],
                )
                .await?
        {
            return Ok(failed);
        }
        let count = match ok(self
            .make(
                path,
                (STREAMS, "[method]output-stream.check-write"),
                vec![to.clone()],
            )
            .await?)
        {
            Ok(Value::U64(room)) => room.min(count).min(SPLICE_BYTES_MAX),
            other => return Ok(other.err().flatten()),
        };
        let read = if blocks {
            "[method]input-stream.blocking-read"
        } else {
            "[method]input-stream.read"
        };
        let bytes = match ok(self
            .make(path, (STREAMS, read), vec![from.clone(), Value::U64(count)])
            .await?)
        {
            Ok(Value::Bytes(bytes)) => bytes,
            other => return Ok(other.err().flatten()),
        };
        let moved = Value::ok(Some(Value::U64(bytes.len() as u64)));
        let written = self
            .make(
                path,
                (STREAMS, "[method]output-stream.write"),
                vec![to.clone(), Value::Bytes(bytes)],
            )
            .await?;
        Ok(written
            .filter(|written| matches!(written, Value::Result(Err(_))))
            .or(Some(moved)))
    }
}
