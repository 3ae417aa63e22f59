//! The changing flows of all partitions as one stream. It outlasts the leaders of the other partitions, and continues without a gap.

use super::answers::{Answers, content};
use super::positions::Positions;
use crate::call::{Call, successful, with_missing};
use crate::member::Member;
use axum::body::BodyDataStream;
use axum::response::{IntoResponse as _, Response};
use futures_util::future::join_all;
use futures_util::stream::{self, StreamExt as _};
use manes_api::{ApiError, ErrorCode, FlowSummary, HostView};
use manes_server::Events;
use serde_json::json;
use std::collections::BTreeSet;
use std::future::ready;
use std::time::Duration;
use tokio::time::sleep;

const LAST_ID: &str = "last-event-id";
const RESET: &str = "event: reset\ndata: {}\n\n";
/// Time between two tries to reach a partition.
const RECONNECT: Duration = Duration::from_secs(1);

pub(super) async fn answer(member: &Member, call: &Call) -> Result<Response, ApiError> {
    let own = member.peers.own;
    let mut last = beginning(call, own.count).ok_or_else(|| {
        let message = "each partition numbers its own records, so this stream begins now, with `from=0`, or after one of its own ids \
                       in Last-Event-ID; a single number needs the header Manes-Partition";
        ApiError::new(ErrorCode::Malformed, message)
    })?;
    let mut feeds = Vec::from_iter((0..own.count).map(|number| Feed {
        member: member.clone(),
        call: call.clone(),
        number,
        last: last.get(number),
        body: None,
        unread: Vec::new(),
    }));
    let opened = Answers::new(join_all(feeds.iter_mut().map(Feed::open)).await)?;
    let (missing, mut has_gap) = (opened.missing(), false);
    for (number, record) in (0..).zip(opened.0) {
        if let Some(record) = record {
            has_gap |= last.get(number).is_none() && call.head.headers.contains_key(LAST_ID);
            last.set(number, record);
        }
    }
    let all = Progress {
        own: own.number,
        last,
        missing: missing.iter().copied().collect(),
    };
    let first = all.events(!missing.is_empty(), has_gap, "");
    let parts = feeds.into_iter().map(|feed| {
        Box::pin(stream::unfold(feed, |mut feed| async move {
            Some(((feed.number, feed.next().await), feed))
        }))
    });
    let later =
        stream::select_all(parts).scan(all, |all, (number, part)| ready(all.add(number, part)));
    let events = stream::iter([first])
        .chain(later)
        .map(|text| Ok(text.into()));
    Ok(with_missing(
        Events::<FlowSummary>::new(events).into_response(),
        &missing,
    ))
}

/// The last records that the client knows.
fn beginning(call: &Call, count: u32) -> Option<Positions> {
    match (call.head.headers.get(LAST_ID), call.parameter("from")) {
        (Some(id), _) => Positions::parse(id.to_str().ok()?, count),
        // Record 0 belongs to no flow.
        (None, Some(from)) => (from == "0").then(|| Positions::all(Some(0), count)),
        (None, None) => Some(Positions::all(None, count)),
    }
}

/// What a partition adds to the stream.
enum Part {
    /// Events without ids, and the last record that they cover.
    Events(String, u64),
    /// A comment, which shows whether the client is still there.
    Pulse,
    Lost,
}

/// What the client has been told.
struct Progress {
    own: u32,
    last: Positions,
    missing: BTreeSet<u32>,
}

impl Progress {
    /// `None` ends the stream, because this host stops.
    fn add(&mut self, number: u32, part: Part) -> Option<String> {
        Some(match part {
            Part::Pulse => ":\n\n".to_owned(),
            Part::Lost if number == self.own => return None,
            Part::Lost => {
                self.missing.insert(number);
                self.events(true, false, "")
            }
            Part::Events(events, last) => {
                let (is_back, has_gap) = (
                    self.missing.remove(&number),
                    self.last.get(number).is_none(),
                );
                self.last.set(number, last);
                self.events(is_back, has_gap, &events)
            }
        })
    }

    fn events(&self, names_missing: bool, has_gap: bool, events: &str) -> String {
        let missing = names_missing.then(|| {
            format!(
                "event: missing\ndata: {}\n\n",
                json!({ "partitions": self.missing })
            )
        });
        let (missing, reset) = (
            missing.unwrap_or_default(),
            if has_gap { RESET } else { "" },
        );
        format!("{missing}{reset}{events}id: {}\n\n", self.last)
    }
}

/// The stream of one partition, across its leaders.
struct Feed {
    member: Member,
    call: Call,
    number: u32,
    last: Option<u64>,
    body: Option<BodyDataStream>,
    unread: Vec<u8>,
}

impl Feed {
    /// Returns the record after which the stream begins.
    async fn open(&mut self) -> Result<u64, ApiError> {
        let (member, number) = (&self.member, self.number);
        let ask = |call| member.send(number, call, Duration::ZERO);
        let last = match self.last {
            Some(last) => last,
            None => {
                let host: HostView = content(ask(self.call.get("/v1/host")).await).await?;
                host.records.saturating_sub(1)
            }
        };
        let mut call = self.call.clone();
        call.head.headers.insert(LAST_ID, last.into());
        let body = successful(ask(call).await?)?.into_body();
        (self.body, self.last) = (Some(body.into_data_stream()), Some(last));
        self.unread.clear();
        Ok(last)
    }

    async fn next(&mut self) -> Part {
        while self.body.is_none() {
            if self.number == self.member.peers.own.number {
                return Part::Lost;
            }
            sleep(RECONNECT).await;
            if let Ok(last) = self.open().await {
                return Part::Events(String::new(), last);
            }
        }
        self.read().await.unwrap_or_else(|| {
            self.body = None;
            Part::Lost
        })
    }

    /// Holds events back until their id has arrived, because the next leader would send them again.
    async fn read(&mut self) -> Option<Part> {
        let mut events = String::new();
        loop {
            let event = self.event().await?;
            if let Some(rest) = event.strip_prefix("id: ") {
                let (id, rest) = rest.split_once('\n')?;
                let last = *self.last.insert(id.parse().ok()?);
                return Some(Part::Events(events + rest.trim_start(), last));
            }
            if event.starts_with(':') && events.is_empty() {
                return Some(Part::Pulse);
            }
            events += &event;
        }
    }

    async fn event(&mut self) -> Option<String> {
        loop {
            if let Some(end) = self.unread.windows(2).position(|pair| pair == b"\n\n") {
                return String::from_utf8(self.unread.drain(..end + 2).collect()).ok();
            }
            let bytes = self.body.as_mut()?.next().await?.ok()?;
            self.unread.extend_from_slice(&bytes);
        }
    }
}
