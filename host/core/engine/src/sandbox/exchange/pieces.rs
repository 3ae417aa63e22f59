//! Records a response in pieces while the server is still running. The front door sends each piece when its record is durable.
//!
//! Only the server's own calls decide where a piece ends, so a replay records the same ones. A response that is written without a wait
//! needs no piece.

use super::{BodyState, Exchange};
use crate::call_path::CallPath;
use crate::content::http::{HEAD, PIECE, RESPONSE};
use crate::interface::{Interface, InterfaceFunction};
use crate::provider::is_draft;
use manes_format::value::{FunctionType, Shape, Value};
use manes_policy::function::FunctionId;
use manes_policy::host_package::HostPackage;
use wasmtime::Result;

/// The largest piece, unless `call_kib` demands smaller ones.
const PIECE_BYTES_MAX: usize = 256 << 10;

#[derive(Debug, Default)]
pub(super) struct Stream {
    has_head: bool,
    /// The number of the body's bytes that are in pieces.
    recorded: usize,
}

fn function(name: &str) -> InterfaceFunction {
    let shape = if name == HEAD {
        Shape::String
    } else {
        Shape::Bytes
    };
    InterfaceFunction {
        id: FunctionId::new(RESPONSE, name),
        signature: FunctionType {
            params: vec![(name.to_owned(), shape)],
            result: None,
        },
    }
}

/// The interface of the recorded calls.
pub(crate) fn interface() -> Interface {
    Interface {
        name: RESPONSE.to_owned(),
        functions: [HEAD, PIECE]
            .map(|name| (name.to_owned(), function(name)))
            .into(),
        ..Interface::default()
    }
}

/// True if a guest can wait in this function for something outside.
fn can_wait(function: &FunctionId) -> bool {
    match HostPackage::of(&function.interface) {
        Some(HostPackage::Io) => ["poll", ".block", ".blocking-read", ".blocking-skip"]
            .iter()
            .any(|ending| function.name.ends_with(ending)),
        Some(package) => package == HostPackage::Calls,
        None => !is_draft(&function.interface),
    }
}

impl Exchange {
    /// The position of the response that is sent, if it may leave in pieces.
    pub(super) fn streamed(&self) -> Option<usize> {
        let draft = *self.sent.as_ref()?.as_ref().ok()?;
        let status = self.drafts.get(draft)?.response.status;
        let has_body = status >= 200 && ![204, 304].contains(&status);
        (self.stream.is_some() && has_body).then_some(draft)
    }

    /// Records what the server has written, if it may now have to wait.
    pub(super) async fn before_call(
        &mut self,
        path: &mut CallPath,
        called: &FunctionId,
    ) -> Result<()> {
        let draft = self.streamed().and_then(|draft| self.drafts.get(draft));
        match draft.filter(|_| can_wait(called)) {
            Some(draft) if draft.body == BodyState::Open => Box::pin(self.record(path)).await,
            Some(_) => self.record_rest(path).await,
            None => Ok(()),
        }
    }

    /// Records the body if it has grown too large for an event.
    pub(super) async fn after_write(&mut self, path: &mut CallPath) -> Result<()> {
        let draft = self.streamed().and_then(|draft| self.drafts.get(draft));
        let recorded = self.stream.as_ref().map_or(0, |stream| stream.recorded);
        match draft {
            Some(draft)
                if draft.length() > self.whole_bytes_max()
                    && (draft.discarded == 0 || draft.length() - recorded >= PIECE_BYTES_MAX) =>
            {
                Box::pin(self.record(path)).await
            }
            _ => Ok(()),
        }
    }

    /// Records the rest of a response whose beginning has left.
    pub(crate) async fn record_rest(&mut self, path: &mut CallPath) -> Result<()> {
        match self.stream.as_ref().is_some_and(|stream| stream.has_head) {
            true => Box::pin(self.record(path)).await,
            false => Ok(()),
        }
    }

    fn whole_bytes_max(&self) -> usize {
        usize::try_from(self.limits.call_kib << 10).unwrap_or(usize::MAX)
    }

    async fn record(&mut self, path: &mut CallPath) -> Result<()> {
        let whole_bytes_max = self.whole_bytes_max();
        let draft = self.streamed().and_then(|draft| self.drafts.get_mut(draft));
        let (Some(draft), Some(stream)) = (draft, &mut self.stream) else {
            return Ok(());
        };
        if !std::mem::replace(&mut stream.has_head, true) {
            let head = Value::String(serde_json::to_string(&draft.response)?);
            path.pass_piece(&function(HEAD), head).await?;
        }
        let new = draft.bytes.get(stream.recorded - draft.discarded..);
        let bytes_max = PIECE_BYTES_MAX.min(whole_bytes_max / 2).max(1);
        for piece in new.unwrap_or_default().chunks(bytes_max) {
            path.pass_piece(&function(PIECE), Value::Bytes(piece.to_vec()))
                .await?;
        }
        stream.recorded = draft.length();
        if draft.length() > whole_bytes_max {
            (draft.discarded, draft.bytes) = (draft.length(), Vec::new());
        }
        Ok(())
    }
}
