//! New records as server-sent events.
//!
//! The id of each event is the number of its record. A client that lost its connection sends the
//! last id, and gets the records after it.

use crate::error::RouteError;
use crate::json::Query;
use crate::principal::Principal;
use crate::select::RecordSelector;
use crate::state::LedgerState;
use axum::body::Body;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures_util::stream::{Stream, unfold};
use http::HeaderMap;
use http::header::{CACHE_CONTROL, CONTENT_TYPE};
use manes_api::{ErrorCode, RecordView, RecordsQuery};
use std::convert::Infallible;
use std::fmt::Write as _;
use std::marker::PhantomData;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::timeout;

/// Longest time without an event. Then the stream sends the number of the last record that it
/// looked at, so that a client with a filter continues there, and a lost client is noticed.
pub(crate) const PULSE: Duration = Duration::from_secs(15);
/// Number of records that become one part of the stream.
const PART: u64 = 256;
/// A part ends after the record that exceeds this size. Records with bodies can be large.
const PART_BYTES_MAX: usize = 1 << 20;

/// The state of a stream between two parts.
struct RecordEventStream {
    state: LedgerState,
    client: Principal,
    selector: RecordSelector,
    durable: watch::Receiver<u64>,
    /// Number of the next record.
    next: u64,
}

pub(crate) async fn follow(
    State(state): State<LedgerState>,
    client: Principal,
    Query(query): Query<RecordsQuery>,
    headers: HeaderMap,
) -> Result<Events<RecordView>, RouteError> {
    let malformed = |message: &str| RouteError::new(ErrorCode::Malformed, message);
    if query.before.is_some() || query.limit.is_some() {
        return Err(malformed("a stream has neither `before` nor `limit`"));
    }
    let durable = state.ledger.durable();
    let next = first_record(&headers, query.from)?.unwrap_or(*durable.borrow());
    let selector = state
        .run(move |ledger| Ok(RecordSelector::new(ledger, &query)?))
        .await?;
    let stream = RecordEventStream {
        state,
        client,
        selector,
        durable,
        next,
    };
    let parts = unfold(stream, |stream| async {
        let (part, stream) = stream.part().await?;
        Some((Ok::<_, Infallible>(part), stream))
    });
    Ok(Events::new(parts))
}

/// The first record of a stream: the one after `Last-Event-ID`, or `from`.
pub(crate) fn first_record(
    headers: &HeaderMap,
    from: Option<u64>,
) -> Result<Option<u64>, RouteError> {
    let Some(last) = headers.get("last-event-id") else {
        return Ok(from);
    };
    let number = last.to_str().ok().and_then(|id| id.parse::<u64>().ok());
    let message = "Last-Event-ID is not the number of a record";
    let number = number.ok_or_else(|| RouteError::new(ErrorCode::Malformed, message))?;
    Ok(Some(number.saturating_add(1)))
}

/// An answer with server-sent events, whose data is a `T`.
pub struct Events<T>(Body, PhantomData<fn() -> T>);

impl<T> Events<T> {
    pub fn new(parts: impl Stream<Item = Result<Bytes, Infallible>> + Send + 'static) -> Self {
        Self(Body::from_stream(parts), PhantomData)
    }
}

impl<T> IntoResponse for Events<T> {
    fn into_response(self) -> Response {
        let headers = [
            (CONTENT_TYPE, "text/event-stream"),
            (CACHE_CONTROL, "no-store"),
        ];
        // Without this header, nginx holds the events back.
        (headers, [("x-accel-buffering", "no")], self.0).into_response()
    }
}

impl RecordEventStream {
    /// The next part of the stream. `None` ends it: the ledger is closed or cannot be read.
    async fn part(mut self) -> Option<(Bytes, Self)> {
        loop {
            let end = *self.durable.borrow_and_update();
            if self.next < end {
                let text;
                (text, self) = self.read(end).await?;
                if !text.is_empty() {
                    return Some((text.into(), self));
                }
                continue;
            }
            match timeout(PULSE, self.durable.changed()).await {
                Ok(Ok(())) => {}
                Ok(Err(_closed)) => return None,
                Err(_) => {
                    let pulse = match self.next.checked_sub(1) {
                        Some(last) => format!("id: {last}\n\n"),
                        None => ":\n\n".to_owned(),
                    };
                    return Some((pulse.into(), self));
                }
            }
        }
    }

    /// Reads the next records before `end`, and writes the selected ones as events.
    async fn read(mut self, end: u64) -> Option<(String, Self)> {
        let (state, client) = (self.state.clone(), self.client.clone());
        let read = move |ledger: &_| {
            let mut events = String::new();
            let range = self.next..end.min(self.next.saturating_add(PART));
            self.next = self.selector.each(ledger, range, |record| {
                if let Ok(json) = serde_json::to_string(&record) {
                    // Writing into a String cannot fail.
                    let _ = write!(events, "id: {}\ndata: {json}\n\n", record.record);
                }
                events.len() < PART_BYTES_MAX
            })?;
            Ok((events, self))
        };
        state
            .run_in_turn(&client, &state.stream_turns, read)
            .await
            .inspect_err(|error| tracing::warn!("a stream of records ended: {}", error.0))
            .ok()
    }
}
