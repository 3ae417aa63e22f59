//! Sends a response in the pieces that one attempt has recorded.
//!
//! Only durable records are read, so a client never has a byte that the ledger could lose. The ledger is also the buffer for a slow client.

use super::reader::Reader;
use crate::error::RouteError;
use crate::principal::Principal;
use crate::state::HostState;
use crate::watches::{Subject, Watch, durable_positions};
use axum::body::Body;
use futures_util::stream;
use manes_api::ErrorCode;
use manes_engine::content::http::{HEAD, QUIET_MAX, RESPONSE, Response};
use manes_engine::recorded::bodies::CallBody;
use manes_format::cbor::Item;
use manes_format::ids::ActivationId;
use manes_format::record::{EndStatus, Envelope, RecordKind};
use manes_ledger::records::Records as _;
use manes_ledger::{Entry, Ledger};
use manes_runtime::host::SubmissionReceipt;
use manes_runtime::query;
use std::collections::VecDeque;
use std::future::pending;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::time::timeout;

/// One read ends after the piece that exceeds this size, because a slow client keeps its part in memory.
const PART_BYTES_MAX: usize = 256 << 10;
/// Many clients leave as soon as they have seen their protocol's last line. The attempt gets this time to end by itself.
const GRACE: Duration = Duration::from_secs(1);

/// The activation and the number of an attempt.
pub(super) type Attempt = (Option<ActivationId>, Option<u64>);

pub(super) const fn attempt_of(record: &Envelope) -> Attempt {
    (record.activation, record.attempt)
}

#[derive(Debug)]
enum News {
    Head(Response),
    Piece(Vec<u8>),
    /// The attempt is committed.
    Done,
    /// The attempt has failed, or a piece is missing.
    Broken,
}

/// The place of a reader in the records of a flow.
#[derive(Debug, Clone)]
struct Cursor {
    receipt: SubmissionReceipt,
    agent: String,
    /// `None` until the first attempt has begun.
    attempt: Option<Attempt>,
    next: u64,
    is_behind: bool,
}

impl Cursor {
    fn is_start(&self, record: &Envelope) -> bool {
        record.kind() == RecordKind::Start
            && record.agent.as_ref() == Some(&self.agent)
            && record.event == Some(self.receipt.key)
    }

    fn news(&mut self, entry: &Entry) -> Option<News> {
        let record = &entry.envelope;
        if self.attempt.is_none() && self.is_start(record) {
            self.attempt = Some(attempt_of(record));
        }
        if self.attempt != Some(attempt_of(record)) || record.parent.is_some() {
            return None;
        }
        if record.kind() == RecordKind::End {
            let is_done = record.status == Some(EndStatus::Done.number());
            return Some(if is_done { News::Done } else { News::Broken });
        }
        let name = record
            .function
            .as_ref()?
            .strip_prefix(RESPONSE)?
            .strip_prefix('#')?;
        let read = || {
            let Item::Array(mut args) =
                Item::decode(&CallBody::decode(&entry.clear_body()?).ok()?.args?).ok()?
            else {
                return None;
            };
            match args.pop()? {
                Item::Text(json) if name == HEAD => {
                    serde_json::from_str(&json).ok().map(News::Head)
                }
                Item::Bytes(bytes) => Some(News::Piece(bytes)),
                _ => None,
            }
        };
        Some(read().unwrap_or(News::Broken))
    }

    fn read(mut self, ledger: &Arc<dyn Ledger>) -> Result<(Self, Vec<News>), RouteError> {
        let positions = durable_positions(ledger, self.receipt.flow, self.next)?;
        let (mut found, mut bytes) = (Vec::new(), 0);
        for position in positions {
            if bytes > PART_BYTES_MAX {
                break;
            }
            self.next = position + 1;
            ledger.each_at(&[position], |entry| {
                bytes += entry.body.as_deref().map_or(0, <[u8]>::len);
                found.extend(self.news(&entry));
            })?;
        }
        self.is_behind = bytes > PART_BYTES_MAX;
        Ok((self, found))
    }
}

pub(super) struct Pieces {
    state: HostState,
    client: Principal,
    watch: Watch,
    cursor: Cursor,
    unsent: VecDeque<News>,
}

impl Pieces {
    /// Follows the first attempt of an agent for an event.
    pub(super) fn new(
        state: HostState,
        client: Principal,
        receipt: SubmissionReceipt,
        agent: String,
    ) -> Self {
        Self {
            watch: state.watches.watch(Subject::Flow(receipt.flow)),
            cursor: Cursor {
                receipt,
                agent,
                attempt: None,
                next: receipt.index,
                is_behind: true,
            },
            unsent: VecDeque::new(),
            state,
            client,
        }
    }

    /// Follows this attempt instead.
    pub(super) const fn of(mut self, attempt: Attempt) -> Self {
        self.cursor.attempt = Some(attempt);
        self
    }

    /// Resolves when the first attempt has recorded the head of its response, unless that attempt has already ended. A later one
    /// streams only after its commit, because its results may be withheld if it departs from an earlier one.
    pub(super) async fn begun(mut self) -> Result<(Response, Self), RouteError> {
        if self.cursor.receipt.new || !self.has_ended().await? {
            let first = self.next().await?;
            let has_ended = matches!(self.unsent.back(), Some(News::Done | News::Broken));
            if let (News::Head(head), false) = (first, has_ended) {
                return Ok((head, self));
            }
        }
        drop(self);
        pending().await
    }

    async fn has_ended(&self) -> Result<bool, RouteError> {
        let cursor = self.cursor.clone();
        let read = move |ledger: &Arc<dyn Ledger>| {
            let attempts = query::gather(ledger, cursor.receipt.flow)?.attempts;
            let mut own = attempts
                .iter()
                .filter(|one| cursor.is_start(&one.start.envelope));
            Ok(own.any(|attempt| attempt.end.is_some()))
        };
        self.state.ledger.run(read).await
    }

    async fn next(&mut self) -> Result<News, RouteError> {
        loop {
            if let Some(news) = self.unsent.pop_front() {
                return Ok(news);
            }
            if !self.cursor.is_behind {
                if self.state.ledger.ledger.durable().has_changed().is_err() {
                    return Err(RouteError::new(ErrorCode::Stopping, "the host has stopped"));
                }
                self.watch.woken().await;
                // A caller that gives up during the next step must not lose this wake.
                self.cursor.is_behind = true;
            }
            let (cursor, state) = (self.cursor.clone(), &self.state);
            let read = move |ledger: &Arc<dyn Ledger>| cursor.read(ledger);
            let (cursor, found) = (state.ledger)
                .run_in_turn(&self.client, &state.run_turns, read)
                .await?;
            (self.cursor, self.unsent) = (cursor, found.into());
            // The calls of an attempt may have become durable before its watch began.
            if let Some((Some(activation), _)) = self.cursor.attempt {
                self.cursor.is_behind |= self.watch.add(Subject::Activation(activation));
            }
        }
    }

    /// The next bytes, or `None` after the commit.
    async fn next_piece(&mut self) -> io::Result<Option<Vec<u8>>> {
        loop {
            match timeout(QUIET_MAX, self.next()).await {
                Ok(Ok(News::Head(_))) => {}
                Ok(Ok(News::Piece(bytes))) => return Ok(Some(bytes)),
                Ok(Ok(News::Done)) => return Ok(None),
                _ => {
                    return Err(io::Error::other(
                        "the response of a component has broken off",
                    ));
                }
            }
        }
    }

    /// A body that ends only after the commit, and otherwise breaks off. A `reader` that leaves cancels the flow.
    pub(super) fn body(self, reader: Option<Reader>) -> Body {
        let sending = Sending(Some(self), reader);
        Body::from_stream(stream::unfold(sending, async |mut sending| {
            let piece = sending.0.as_mut()?.next_piece().await;
            if !matches!(piece, Ok(Some(_))) {
                sending.0 = None;
                // After a failure, nobody can read the response of a retry.
                if let Some(reader) = sending.1.take()
                    && piece.is_ok()
                {
                    reader.finish();
                }
                // The connection gets the earlier pieces before an error closes it.
                tokio::task::yield_now().await;
            }
            Some((piece.transpose()?, sending))
        }))
    }

    /// If the flow outlives its client for now, the reader ends the stream later.
    async fn cancel(mut self, _reader: Reader) {
        let flow = self.cursor.receipt.flow;
        let rest = async { while let Ok(Some(_)) = self.next_piece().await {} };
        if timeout(GRACE, rest).await.is_err()
            && let Err(error) = self
                .state
                .host
                .client_has_left(flow, &self.client.name)
                .await
        {
            tracing::warn!(%flow, "a client has left, and its flow cannot be cancelled: {error}");
        }
    }
}

/// The pieces until the last one is sent, and the client whose leaving cancels the flow.
struct Sending(Option<Pieces>, Option<Reader>);

impl Drop for Sending {
    fn drop(&mut self) {
        if let (Some(pieces), Some(reader), Ok(runtime)) =
            (self.0.take(), self.1.take(), Handle::try_current())
        {
            runtime.spawn(pieces.cancel(reader));
        }
    }
}
