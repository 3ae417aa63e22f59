//! Lets the retry of a client without an `Idempotency-Key` join the flow of its first try.
//!
//! The official clients of OpenAI count their tries in a header. A first try always starts a flow, so a person can say the same
//! twice. A later try joins the newest flow with the same sender and content, if that flow is open or has just ended. The
//! ledger gets nothing new: after a crash or a takeover, the recent events show the same.
//!
//! Other clients do not mark a retry. Their request joins an equal one that has just lost its connection without any answer.

use crate::error::RouteError;
use crate::handlers::events::{Checked, Submitted};
use crate::recent_requests::{FirstTry, LATE_MAX, Outcome, age, digest};
use crate::state::HostState;
use http::HeaderMap;
use manes_engine::content::event::USER;
use manes_engine::content::turn::TurnMark;
use manes_format::ids::{Digest, FlowId};
use manes_ledger::RecordQuery;
use manes_runtime::host::{HostError, SubmissionReceipt};
use manes_runtime::turns::Turn;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::SetOnce;
use tokio::time::timeout;

/// The beginning of the key that a host gives to a request without one, before it passes the request to the leader.
pub(crate) const FORWARDED: &str = "forwarded-";
const COUNT: &str = "x-stainless-retry-count";
/// The headers with the seconds for one try, in Python and in JavaScript.
const TIMEOUTS: [&str; 2] = ["x-stainless-read-timeout", "x-stainless-timeout"];
const USUAL_TIMEOUT: Duration = Duration::from_secs(600);
/// A flow is open if the router has not reported its end in this time.
const END_CHECK: Duration = Duration::from_secs(1);

/// True if the client has chosen an `Idempotency-Key`, with which it can come back for its answer.
pub(super) fn has_key(headers: &HeaderMap) -> bool {
    let key = headers.get("idempotency-key");
    key.is_some_and(|key| !key.as_bytes().starts_with(FORWARDED.as_bytes()))
}

/// What a client says about its try.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Try {
    is_retry: bool,
    /// The time after which it gives a try up.
    timeout: Duration,
}

impl Try {
    /// `None` if the client does not count its tries, or has a key of its own.
    pub(crate) fn of(headers: &HeaderMap) -> Option<Self> {
        if has_key(headers) {
            return None;
        }
        let number = |name| headers.get(name)?.to_str().ok()?.parse::<f64>().ok();
        let timeout = TIMEOUTS.into_iter().find_map(number);
        let timeout = timeout.and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
        Some(Self {
            is_retry: number(COUNT)? > 0.0,
            timeout: timeout.unwrap_or(USUAL_TIMEOUT),
        })
    }

    /// True if a try of this age has just run into the timeout, as one does whose connection is lost without a sign.
    fn has_timed_out(self, age: Duration) -> bool {
        (1..=3).any(|tries| {
            let late = age.checked_sub(self.timeout.saturating_mul(tries));
            late.is_some_and(|late| late <= LATE_MAX)
        })
    }
}

/// Records an event, unless it is the retry of one that is recorded.
async fn record(state: &HostState, event: Checked, this: Try) -> Result<Submitted, RouteError> {
    let sent = &event.submission;
    let content = digest(&sent.submitter, &sent.topic, &sent.content);
    let user = sent.content.extensions.get(USER).map(String::as_str);
    if this.is_retry
        && let Some(first) = flow_of(state, content, user, this).await?
        && !has_other_answers(state, &event, first.flow).await?
    {
        let receipt = SubmissionReceipt {
            new: false,
            ..first
        };
        return Ok(Submitted {
            receipt,
            known: None,
        });
    }
    let (host, outcome) = (state.host.clone(), Arc::new(SetOnce::new()));
    let first = FirstTry {
        at_ns: host.now_ns(),
        outcome: outcome.clone(),
    };
    let earlier = state.requests.note(content, first);
    // A client that disconnects now has to find its event.
    let work = tokio::spawn(async move {
        let submitted = event.record(&host).await;
        let _is_the_only_writer = outcome.set(match &submitted {
            Ok(submitted) => Outcome::Recorded(submitted.receipt),
            Err(_) => {
                Outcome::Refused(earlier.and_then(|earlier| earlier.outcome.get()?.receipt()))
            }
        });
        submitted
    });
    work.await.map_err(|_| HostError::Stopped)?
}

/// Like [`record`], for any client. If it neither counts its tries nor names its event by a key or an id, the result also has the
/// content by which its retry is recognised.
pub(super) async fn record_once(
    state: &HostState,
    event: Checked,
    headers: &HeaderMap,
    has_id: bool,
) -> Result<(Submitted, Option<Digest>), RouteError> {
    if let Some(this) = Try::of(headers) {
        return Ok((record(state, event, this).await?, None));
    }
    if has_id || has_key(headers) {
        return Ok((event.record(&state.host).await?, None));
    }
    let sent = &event.submission;
    let content = digest(&sent.submitter, &sent.topic, &sent.content);
    if let Some(first) = state.requests.take_unanswered(content, state.host.now_ns())
        && !has_other_answers(state, &event, first.flow).await?
    {
        let receipt = SubmissionReceipt {
            new: false,
            ..first
        };
        return Ok((
            Submitted {
                receipt,
                known: None,
            },
            Some(content),
        ));
    }
    Ok((event.record(&state.host).await?, Some(content)))
}

/// True if the user has said the same in that flow, but to another version of an answer.
async fn has_other_answers(
    state: &HostState,
    event: &Checked,
    flow: FlowId,
) -> Result<bool, RouteError> {
    let first = state
        .ledger
        .run(move |ledger| Ok(Turn::of_flow(ledger, flow)?))
        .await?;
    let marks = [
        first.and_then(|turn| turn.mark),
        TurnMark::of(&event.submission.content.extensions),
    ];
    Ok(matches!(marks.map(|mark| mark?.page), [Some(first), Some(this)] if first != this))
}

/// The flow that a retry joins.
async fn flow_of(
    state: &HostState,
    content: Digest,
    user: Option<&str>,
    this: Try,
) -> Result<Option<SubmissionReceipt>, RouteError> {
    let newest = state.requests.newest(content, user, &state.host);
    let Some(first) = newest.await? else {
        return Ok(None);
    };
    let outcome = *first.outcome.wait().await;
    let waited = age(first.at_ns, state.host.now_ns());
    let Some(receipt) = outcome.receipt() else {
        return Ok(None);
    };
    let Ok(ended) = timeout(END_CHECK, state.host.flow_ended(&receipt)).await else {
        return Ok(Some(receipt));
    };
    ended?;
    if matches!(outcome, Outcome::Refused(_)) {
        return Ok(None);
    }
    let end_ns = state.ledger.run(move |ledger| {
        let last = ledger.positions(&RecordQuery::Flow(receipt.flow))?.pop();
        let last = ledger.read(last.unwrap_or(receipt.index), 1)?.pop();
        Ok(last.map_or(0, |entry| entry.envelope.time_ns))
    });
    let is_recent = age(end_ns.await?, state.host.now_ns()) <= LATE_MAX;
    Ok((is_recent || this.has_timed_out(waited)).then_some(receipt))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_retry_is_expected_just_after_the_timeout_of_its_client() {
        let mut headers = HeaderMap::new();
        assert!(Try::of(&headers).is_none());
        headers.insert(COUNT, 1.into());
        let timed_out = |headers: &HeaderMap, seconds| {
            Try::of(headers)
                .unwrap()
                .has_timed_out(Duration::from_secs(seconds))
        };
        assert_eq!(
            [300, 601, 900, 1202].map(|age| timed_out(&headers, age)),
            [false, true, false, true]
        );
        headers.insert("x-stainless-read-timeout", 290.into());
        assert!(timed_out(&headers, 300));
    }
}
