//! The text of models, as server-sent events.

use crate::error::RouteError;
use crate::principal::Principal;
use crate::state::HostState;
use crate::stream::{Events, PULSE};
use axum::extract::{Path, State};
use bytes::Bytes;
use futures_util::stream::unfold;
use manes_api::{ErrorCode, TextChunk};
use manes_engine::shared::live_text::{Draft, DraftReader, DraftSource};
use manes_format::ids::FlowId;
use serde_json::json;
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
        sent: Vec::new(),
        flow,
        durable: ledger.ledger.durable(),
    };
    let parts = unfold(stream, |mut stream| async {
        let part = stream.part().await?;
        Some((Ok::<_, Infallible>(part), stream))
    });
    Ok(Events::new(parts))
}

struct ModelTextStream {
    drafts: DraftReader,
    /// The request of each call, and the number of its bytes that were sent.
    sent: Vec<(DraftSource, u64, usize)>,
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
        let send = |Draft {
                        source,
                        request,
                        text,
                        ..
                    }: &Draft| {
            let known = self.sent.iter().find(|(call, ..)| call == source);
            let (number, bytes) = known.map_or((*request, 0), |known| (known.1, known.2));
            let start = if number == *request { bytes } else { 0 };
            let Some(new) = text.get(start..).filter(|new| !new.is_empty()) else {
                return (source.clone(), number, bytes);
            };
            // A chunk does not name its attempt, so the text of an earlier attempt counts too.
            let is_replaced = |(other, _, bytes): &(DraftSource, u64, usize)| {
                *bytes > 0 && (other.activation, other.call) == (source.activation, source.call)
            };
            let chunk = TextChunk {
                flow: self.flow,
                agent: source.agent.clone(),
                call: source.call,
                text: new.to_owned(),
                restarts: start == 0 && self.sent.iter().any(is_replaced),
            };
            // Writing into a String cannot fail.
            let _ = write!(events, "data: {}\n\n", json!(chunk));
            (source.clone(), *request, text.len())
        };
        self.sent = self.drafts.read(|drafts| drafts.iter().map(send).collect());
        events
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use manes_engine::shared::live_text::{DraftWriter, LiveText};
    use manes_format::ids::ActivationId;

    #[test]
    fn the_first_text_of_a_repeated_request_says_that_it_restarts() {
        let (live, flow) = (LiveText::default(), FlowId([0; 16]));
        let mut stream = ModelTextStream {
            drafts: live.reader(flow),
            sent: Vec::new(),
            flow,
            durable: watch::channel(0).1,
        };
        let writer = |attempt| {
            let source = DraftSource {
                agent: "a".to_owned(),
                activation: ActivationId([0; 32]),
                attempt,
                call: 1,
            };
            live.writer(flow, source)
        };
        let mut restarts = |draft: &DraftWriter, text: &str| {
            draft.push(text);
            let events = stream.events();
            let chunk: TextChunk = serde_json::from_str(events.strip_prefix("data: ")?).unwrap();
            assert_eq!(chunk.text, text);
            Some(chunk.restarts)
        };
        let first = writer(1);
        assert_eq!(restarts(&first, "Yes"), Some(false));
        first.restart();
        assert_eq!(restarts(&first, ""), None);
        assert_eq!(restarts(&first, "No, "), Some(true));
        assert_eq!(restarts(&first, "sorry"), Some(false));
        drop(first);
        let second = writer(2);
        assert_eq!(restarts(&second, "Maybe"), Some(true));
        assert_eq!(restarts(&second, " later"), Some(false));
    }
}
