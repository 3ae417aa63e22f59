//! Flows that change, as server-sent events.
//!
//! Each event has the new summary of a flow. Its id is the number of the last record that the summary covers. So
//! a client that lost its connection continues without a gap.

use crate::error::RouteError;
use crate::handlers::stream::{Events, PULSE, first_record};
use crate::json::Query;
use crate::principal::Principal;
use crate::state::LedgerState;
use axum::extract::State;
use bytes::Bytes;
use futures_util::stream::unfold;
use http::HeaderMap;
use manes_api::{FlowStreamQuery, FlowSummary};
use manes_format::ids::{ActivationId, FlowId};
use manes_format::record::RecordKind;
use manes_ledger::{Entry, Ledger, LedgerError};
use manes_runtime::query;
use std::collections::HashMap;
use std::convert::Infallible;
use std::fmt::Write as _;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

/// Time between two parts of the stream, in which changes are collected.
const INTERVAL: Duration = Duration::from_millis(100);
/// The pause after a part, as a multiple of the time that the part took.
const PAUSE_FACTOR: u32 = 10;
/// Largest number of records that a part covers. A client that missed more has to read the list again.
const RECORDS_MAX: u64 = 20_000;
/// Largest number of flows in a part.
const FLOWS_MAX: usize = 200;
/// Number of records that are read together.
const WINDOW: usize = 1024;

struct FlowStream {
    state: LedgerState,
    durable: watch::Receiver<u64>,
    client: Principal,
    /// Number of the next record.
    next: u64,
    /// Time until the next part. It is longer for large flows, so that they do not keep the host busy.
    pause: Duration,
    /// The flows of running attempts. The records of calls name only the activation.
    running: HashMap<ActivationId, FlowId>,
}

pub(crate) async fn follow(
    State(state): State<LedgerState>,
    client: Principal,
    Query(FlowStreamQuery { from }): Query<FlowStreamQuery>,
    headers: HeaderMap,
) -> Result<Events<FlowSummary>, RouteError> {
    client.check_user_of_list(None)?;
    let durable = state.ledger.durable();
    let next = first_record(&headers, from)?.unwrap_or(*durable.borrow());
    let stream = FlowStream {
        state,
        durable,
        next,
        client,
        pause: INTERVAL,
        running: HashMap::new(),
    };
    let parts = unfold(stream, |stream| async {
        let (part, stream) = stream.part().await?;
        Some((Ok::<_, Infallible>(part), stream))
    });
    Ok(Events::new(parts))
}

impl FlowStream {
    /// The next part of the stream. `None` ends it: the ledger is closed or cannot be read.
    async fn part(mut self) -> Option<(Bytes, Self)> {
        while *self.durable.borrow_and_update() <= self.next {
            match timeout(PULSE, self.durable.changed()).await {
                Ok(changed) => changed.ok()?,
                // A comment, which shows whether the client is still there.
                Err(_) => return Some((":\n\n".into(), self)),
            }
        }
        sleep(self.pause).await;
        let end = *self.durable.borrow_and_update();
        if end - self.next > RECORDS_MAX {
            self.next = end;
            let reset = format!("id: {}\nevent: reset\ndata: {{}}\n\n", end - 1);
            return Some((reset.into(), self));
        }
        let (state, client) = (self.state.clone(), self.client.clone());
        let read = move |ledger: &_| {
            let begin = Instant::now();
            let events = self.read(ledger, end)?;
            self.pause = INTERVAL.max(begin.elapsed() * PAUSE_FACTOR);
            Ok((Bytes::from(events), self))
        };
        let part = state.run_in_turn(&client, &state.stream_turns, read).await;
        part.inspect_err(|error| tracing::warn!("a stream of flows ended: {}", error.0))
            .ok()
    }

    /// Reads the records before `end`, and writes the summaries of their flows as events.
    fn read(&mut self, ledger: &Arc<dyn Ledger>, end: u64) -> Result<String, LedgerError> {
        // In the order of their last change.
        let mut changed: Vec<FlowId> = Vec::new();
        while self.next < end && changed.len() < FLOWS_MAX {
            let entries = ledger.read_durable(self.next, WINDOW)?;
            for entry in &entries {
                if let Some(flow) = self.flow(ledger, entry)?
                    && !changed.contains(&flow)
                {
                    changed.push(flow);
                }
            }
            self.next += entries.len() as u64;
        }
        let last = self.next.saturating_sub(1);
        let mut events = String::new();
        for flow in changed {
            let is_seen = |flow: &FlowSummary| self.client.sees(&flow.source, flow.user.as_deref());
            let mut summary = query::flow_summary(ledger, flow)?.filter(is_seen);
            summary
                .iter_mut()
                .for_each(|flow| self.client.sight.summary(flow));
            let json = summary.and_then(|summary| serde_json::to_string(&summary).ok());
            if let Some(json) = json {
                // Writing into a String cannot fail.
                let _ = write!(events, "data: {json}\n\n");
            }
        }
        // The id comes last. A client that got only a part of the events reads all of them again.
        let _ = write!(events, "id: {last}\n\n");
        Ok(events)
    }

    /// The flow that a record belongs to.
    fn flow(
        &mut self,
        ledger: &Arc<dyn Ledger>,
        entry: &Entry,
    ) -> Result<Option<FlowId>, LedgerError> {
        let envelope = &entry.envelope;
        let Some(activation) = envelope.activation else {
            return Ok(envelope.flow);
        };
        if envelope.kind() == RecordKind::End {
            self.running.remove(&activation);
        }
        if let Some(flow) = envelope
            .flow
            .or_else(|| self.running.get(&activation).copied())
        {
            if envelope.kind() == RecordKind::Start {
                self.running.insert(activation, flow);
            }
            return Ok(Some(flow));
        }
        // The attempt began before the stream.
        let record = query::gather_activation(ledger, activation)?;
        let flow = record.attempts.first();
        let flow = flow.and_then(|attempt| attempt.start.envelope.flow);
        self.running.extend(flow.map(|flow| (activation, flow)));
        Ok(flow)
    }
}
