//! Server-sent events of a host: new records, and the text of models.

use http_body_util::BodyExt as _;
use manes_server::Body;
use serde::de::DeserializeOwned;
use std::marker::PhantomData;

/// A stream of values. Each event has one line `data:` with the JSON of a value.
pub(crate) struct EventStream<T> {
    body: Body,
    /// The part of the last event that has arrived.
    buffer: Vec<u8>,
    values: PhantomData<fn() -> T>,
}

impl<T: DeserializeOwned> EventStream<T> {
    pub(super) const fn new(body: Body) -> Self {
        Self {
            body,
            buffer: Vec::new(),
            values: PhantomData,
        }
    }

    /// The next values. `None` if the host has ended the stream or stopped.
    ///
    /// Nothing is lost if the future is dropped.
    pub(crate) async fn next(&mut self) -> Option<Vec<T>> {
        let frame = self.body.frame().await?.ok()?;
        self.buffer.extend_from_slice(frame.data_ref()?);
        let last = self.buffer.iter().rposition(|byte| *byte == b'\n');
        let lines: Vec<u8> = self
            .buffer
            .drain(..last.map_or(0, |last| last + 1))
            .collect();
        let value = |line: &[u8]| serde_json::from_slice(line.strip_prefix(b"data: ")?).ok();
        Some(
            lines
                .split(|byte| *byte == b'\n')
                .filter_map(value)
                .collect(),
        )
    }
}
