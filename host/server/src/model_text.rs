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
    sent: Vec<(DraftSource, u32, usize)>,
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
            let known = self
                .sent
                .iter()
                .find(|(call, number, _)| call == source && number == request);
            if let Some(new) = text
                .get(known.map_or(0, |(.., bytes)| *bytes)..)
                .filter(|new| !new.is_empty())
            {
                let chunk = TextChunk {
                    flow: self.flow,
                    agent: source.agent.clone(),
                    call: source.call,
                    text: new.to_owned(),
                };
                // Writing into a String cannot fail.
                let _ = write!(events, "data: {}\n\n", json!(chunk));
            }
            (source.clone(), *request, text.len())
        };
        self.sent = self.drafts.read(|drafts| drafts.iter().map(send).collect());
        events
    }
}
