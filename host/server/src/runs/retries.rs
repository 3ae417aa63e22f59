//! Lets the retry of a client without an `Idempotency-Key` join the flow of its first try.
//!
//! The official clients of OpenAI count their tries in a header. A first try always starts a flow, so a person can say the same
//! twice. A later try joins the newest flow with the same sender and content, if that flow is open or has just ended. The
//! ledger gets nothing new: after a crash or a takeover, the recent events show the same.

use crate::error::RouteError;
use crate::events::{Checked, Submitted};
use crate::state::HostState;
use http::HeaderMap;
use manes_engine::event::{Event, EventContent, EventData};
use manes_format::ids::Digest;
use manes_ledger::{Ledger, RecordQuery};
use manes_runtime::host::SubmissionReceipt;
use serde_json::json;
use std::collections::hash_map::Entry;
use std::collections::{HashMap, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::OnceCell;
use tokio::time::timeout;

/// The beginning of the key that a host gives to a request without one, before it passes the request to the leader.
pub(crate) const FORWARDED: &str = "forwarded-";
const COUNT: &str = "x-stainless-retry-count";
/// How long after its first try a request is recognised. Three tries of ten minutes are the clients' default.
const REMEMBERED: Duration = Duration::from_secs(3600);
/// How long after the end of its flow a try can still arrive.
const LATE_MAX: Duration = Duration::from_secs(60);
/// The most requests that are remembered.
const REQUESTS_MAX: usize = 50_000;
/// A flow is open if the router has not reported its end in this time.
const END_CHECK: Duration = Duration::from_secs(1);

/// Whether the request is a retry. `None` if its client does not say so, or has a key of its own.
pub(super) fn is_retry(headers: &HeaderMap) -> Option<bool> {
    let key = headers.get("idempotency-key");
    if key.is_some_and(|key| !key.as_bytes().starts_with(FORWARDED.as_bytes())) {
        return None;
    }
    let count: u32 = headers.get(COUNT)?.to_str().ok()?.parse().ok()?;
    Some(count > 0)
}

/// The recent requests that a retry could belong to.
#[derive(Debug, Default)]
pub(crate) struct Requests {
    recent: Mutex<Recent>,
    /// Set when those of earlier hosts have been read.
    loaded: OnceCell<()>,
}

#[derive(Debug, Default)]
struct Recent {
    /// The newest try with each content, with its time. It has no receipt if the host has refused it.
    newest: HashMap<Digest, (u64, Option<SubmissionReceipt>)>,
    /// The oldest first.
    order: VecDeque<(u64, Digest)>,
}

impl Requests {
    fn recent(&self) -> MutexGuard<'_, Recent> {
        self.recent.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn note(&self, content: Digest, now_ns: u64, receipt: Option<SubmissionReceipt>) {
        let mut recent = self.recent();
        recent.newest.insert(content, (now_ns, receipt));
        recent.order.push_back((now_ns, content));
        while let Some(&(at_ns, old)) = recent.order.front()
            && (recent.order.len() > REQUESTS_MAX || !is_within(REMEMBERED, at_ns, now_ns))
        {
            recent.order.pop_front();
            if recent
                .newest
                .get(&old)
                .is_some_and(|(newest_ns, _)| *newest_ns == at_ns)
            {
                recent.newest.remove(&old);
            }
        }
    }

    async fn load(&self, state: &HostState) -> Result<(), RouteError> {
        let now_ns = state.host.now_ns();
        let found = state
            .ledger
            .run(move |ledger| recorded(&**ledger, now_ns))
            .await?;
        let mut recent = self.recent();
        for (at_ns, content, receipt) in found {
            if let Entry::Vacant(unknown) = recent.newest.entry(content) {
                unknown.insert((at_ns, Some(receipt)));
                recent.order.push_front((at_ns, content));
            }
        }
        Ok(())
    }
}

/// Records an event, unless it is the retry of one that is recorded.
pub(super) async fn record(
    state: &HostState,
    event: Checked,
    is_retry: bool,
) -> Result<Submitted, RouteError> {
    let sent = &event.submission;
    let content = digest(&sent.submitter, &sent.topic, &sent.content);
    if is_retry && let Some(first) = first_try(state, content).await? {
        let receipt = SubmissionReceipt {
            new: false,
            ..first
        };
        return Ok(Submitted {
            receipt,
            known: None,
        });
    }
    let state = state.clone();
    // A client that disconnects now has to find its event.
    let work = tokio::spawn(async move {
        let submitted = event.record(&state.host).await;
        let receipt = submitted.as_ref().ok().map(|submitted| submitted.receipt);
        state.requests.note(content, state.host.now_ns(), receipt);
        submitted
    });
    work.await
        .map_err(|_| manes_runtime::host::HostError::Stopped)?
}

async fn first_try(
    state: &HostState,
    content: Digest,
) -> Result<Option<SubmissionReceipt>, RouteError> {
    let requests = &state.requests;
    requests
        .loaded
        .get_or_try_init(|| requests.load(state))
        .await?;
    let Some((at_ns, Some(receipt))) = requests.recent().newest.get(&content).copied() else {
        return Ok(None);
    };
    if !is_within(REMEMBERED, at_ns, state.host.now_ns()) {
        return Ok(None);
    }
    let Ok(ended) = timeout(END_CHECK, state.host.flow_ended(&receipt)).await else {
        return Ok(Some(receipt));
    };
    ended?;
    let end_ns = state.ledger.run(move |ledger| {
        let last = ledger.positions(&RecordQuery::Flow(receipt.flow))?.pop();
        let last = ledger.read(last.unwrap_or(receipt.index), 1)?.pop();
        Ok(last.map_or(0, |entry| entry.envelope.time_ns))
    });
    Ok(is_within(LATE_MAX, end_ns.await?, state.host.now_ns()).then_some(receipt))
}

/// The time, the content and the receipt of the recent root events, the newest first.
fn recorded(
    ledger: &dyn Ledger,
    now_ns: u64,
) -> Result<Vec<(u64, Digest, SubmissionReceipt)>, RouteError> {
    let mut positions = ledger.positions(&RecordQuery::Roots {
        last: REQUESTS_MAX,
        before: u64::MAX,
    })?;
    positions.sort_unstable();
    let mut found = Vec::new();
    for index in positions.into_iter().rev() {
        let Some(entry) = ledger.read(index, 1)?.pop() else {
            continue;
        };
        if !is_within(REMEMBERED, entry.envelope.time_ns, now_ns) {
            break;
        }
        let body = entry.body.as_deref();
        if let Some(event) = body.and_then(|body| Event::from_record(&entry.envelope, body)) {
            let receipt = SubmissionReceipt {
                key: event.key,
                flow: event.flow,
                index,
                new: false,
            };
            found.push((
                event.time_ns,
                digest(&event.source, &event.topic, &event.content),
                receipt,
            ));
        }
    }
    Ok(found)
}

/// The attributes have the user, the thread and the earlier messages.
fn digest(sender: &str, topic: &str, content: &EventContent) -> Digest {
    let text = match &content.data {
        EventData::Text(text) => Some(text),
        _ => None,
    };
    Digest::of(
        json!([sender, topic, text, content.extensions])
            .to_string()
            .as_bytes(),
    )
}

fn is_within(time: Duration, then_ns: u64, now_ns: u64) -> bool {
    Duration::from_nanos(now_ns.saturating_sub(then_ns)) <= time
}
