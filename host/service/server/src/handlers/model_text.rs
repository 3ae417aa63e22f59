//! The text of models, as server-sent events.

use crate::error::RouteError;
use crate::handlers::stream::{Events, PULSE};
use crate::principal::Principal;
use crate::state::HostState;
use axum::extract::{Path, State};
use bytes::Bytes;
use futures_util::stream::unfold;
use manes_api::{ErrorCode, TextChunk};
use manes_engine::shared::live_text::{Draft, DraftReader};
use manes_format::ids::{ActivationId, FlowId};
use serde_json::json;
use std::collections::HashMap;
use std::convert::Infallible;
use std::fmt::Write as _;
use std::pin::pin;
use tokio::sync::watch;
use tokio::time::sleep;

/// Sends the text that models write in one flow.
pub(crate) async fn follow(
    State(HostState { host, ledger, .. }): State<HostState>,
    client: Principal,
    Path(id): Path<String>,
) -> Result<Events<TextChunk>, RouteError> {
    let missing = || RouteError::new(ErrorCode::NotFound, "this host has no models");
    let text = host.text().ok_or_else(missing)?;
    let (flow, _) = ledger
        .run(move |ledger| client.find_flow(ledger, &id))
        .await?;
    let stream = ModelTextStream {
        drafts: text.reader(flow),
        sent: HashMap::new(),
        flow,
        durable: ledger.ledger.durable(),
    };
    let parts = unfold(stream, |mut stream| async {
        let part = stream.part().await?;
        Some((Ok::<_, Infallible>(part), stream))
    });
    Ok(Events::new(parts))
}

/// An activation and the number of one of its calls. A chunk does not name its attempt, so all attempts share this key.
type Call = (ActivationId, u64);

struct ModelTextStream {
    drafts: DraftReader,
    /// The request of each call, and the number of its bytes that were sent.
    sent: HashMap<Call, (u64, usize)>,
    flow: FlowId,
    durable: watch::Receiver<u64>,
}

impl ModelTextStream {
    /// The next part of the stream. `None` ends it, because the host has stopped.
    async fn part(&mut self) -> Option<Bytes> {
        let mut pulse = pin!(sleep(PULSE));
        loop {
            let events = self.events();
            if !events.is_empty() {
                return Some(events.into());
            }
            tokio::select! {
                () = self.drafts.changed() => {}
                open = self.durable.changed() => open.ok()?,
                // A comment, which shows whether the client is still there.
                () = &mut pulse => return Some(":\n\n".into()),
            }
        }
    }

    fn events(&mut self) -> String {
        let mut events = String::new();
        let sent = std::mem::take(&mut self.sent);
        self.drafts.read(|drafts| {
            for draft in drafts.iter().filter(|draft| is_latest(draft, drafts)) {
                let (call, now) = (call_of(draft), (draft.request, draft.text.len()));
                let (request, bytes) = sent.get(&call).copied().unwrap_or_default();
                let start = if request == draft.request { bytes } else { 0 };
                let chunk = TextChunk {
                    flow: self.flow,
                    agent: draft.source.agent.clone(),
                    call: draft.source.call,
                    text: draft.text.get(start..).unwrap_or_default().to_owned(),
                    restarts: start < bytes,
                };
                if chunk.restarts || !chunk.text.is_empty() {
                    // Writing into a String cannot fail.
                    let _ = write!(events, "data: {}\n\n", json!(chunk));
                }
                self.sent.insert(call, now);
            }
        });
        events
    }
}

const fn call_of(draft: &Draft) -> Call {
    (draft.source.activation, draft.source.call)
}

/// True unless a later attempt has made the same call.
fn is_latest(draft: &Draft, all: &[Draft]) -> bool {
    !all.iter().any(|other| {
        call_of(other) == call_of(draft) && other.source.attempt > draft.source.attempt
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use manes_engine::shared::live_text::{DraftSource, DraftWriter, LiveText};

    const FLOW: FlowId = FlowId([0; 16]);

    fn stream(live: &LiveText) -> ModelTextStream {
        ModelTextStream {
            drafts: live.reader(FLOW),
            sent: HashMap::new(),
            flow: FLOW,
            durable: watch::channel(0).1,
        }
    }

    fn writer(live: &LiveText, attempt: u64, text: &str) -> DraftWriter {
        let source = DraftSource {
            agent: "a".to_owned(),
            activation: ActivationId([0; 32]),
            attempt,
            call: 1,
        };
        let writer = live.writer(FLOW, source);
        writer.push(text);
        writer
    }

    /// The texts of the next chunks. A chunk that restarts begins with `!`.
    fn next(stream: &mut ModelTextStream) -> Vec<String> {
        let events = stream.events();
        let chunks = events
            .lines()
            .filter_map(|line| line.strip_prefix("data: "));
        chunks
            .map(|json| serde_json::from_str::<TextChunk>(json).unwrap())
            .map(|chunk| format!("{}{}", if chunk.restarts { "!" } else { "" }, chunk.text))
            .collect()
    }

    #[test]
    fn a_repeated_request_replaces_the_text_that_was_sent() {
        let live = LiveText::default();
        let mut stream = stream(&live);
        let first = writer(&live, 1, "Yes");
        assert_eq!(next(&mut stream), ["Yes"]);
        first.restart();
        first.push("No, ");
        assert_eq!(next(&mut stream), ["!No, "]);
        first.push("sorry");
        assert_eq!(next(&mut stream), ["sorry"]);
        drop(first);
        let second = writer(&live, 2, "Maybe");
        assert_eq!(next(&mut stream), ["!Maybe"]);
        second.push(" later");
        assert_eq!(next(&mut stream), [" later"]);
        assert!(next(&mut stream).is_empty());
    }

    #[test]
    fn abandoned_text_is_withdrawn_even_if_no_other_text_follows() {
        let live = LiveText::default();
        let mut stream = stream(&live);
        let writer = writer(&live, 1, "We will pay");
        assert_eq!(next(&mut stream), ["We will pay"]);
        writer.restart();
        assert_eq!(next(&mut stream), ["!"]);
        writer.restart();
        assert!(next(&mut stream).is_empty());
    }

    #[test]
    fn a_late_client_gets_only_the_text_of_the_latest_attempt() {
        let live = LiveText::default();
        let mut stream = stream(&live);
        drop(writer(&live, 1, "Yes"));
        let _second = writer(&live, 2, "Maybe");
        assert_eq!(next(&mut stream), ["Maybe"]);
    }
}
