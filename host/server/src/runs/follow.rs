//! Follows one flow to its end. All protocols are views of this stream.

use crate::error::RouteError;
use crate::events::Submitted;
use crate::principal::Principal;
use crate::state::HostState;
use crate::stream::PULSE;
use crate::watches::{Subject, Watch};
use manes_api::{ErrorCode, RunEnd, RunEvent, RunResult};
use manes_engine::content::event::{Event, EventContent};
use manes_engine::provider::BoxFuture;
use manes_engine::recorded::ends::was_over_budget;
use manes_engine::shared::live_text::DraftReader;
use manes_format::ids::FlowId;
use manes_format::record::EndStatus;
use manes_ledger::records::Records as _;
use manes_ledger::{Entry, Ledger, RecordQuery};
use manes_runtime::attempt_record::AttemptRecord;
use manes_runtime::host::{HostError, SubmissionReceipt};
use manes_runtime::query::{self, Cursor, FlowProgress, FlowRecord, Subscriptions};
use std::future::pending;
use std::pin::pin;
use std::sync::Arc;
use tokio::time::sleep;

/// A part of the stream ends after the record that exceeds this size, because a slow client keeps its part in memory.
const PART_BYTES_MAX: usize = 256 << 10;
/// The size with which a record counts beside its body.
const RECORD_BYTES: usize = 64;

/// A part of the stream.
#[derive(Debug)]
pub(super) enum Part {
    /// New events, or none after a long silence. [`RunEvent::End`] is the last one.
    Events(Vec<(Cursor, RunEvent)>),
    /// The flow cannot continue without people. Only a run that [stops for people](Run::stop_for_people) has this part.
    WaitsForPeople,
}

/// A flow that a client follows.
pub(super) struct Run {
    state: HostState,
    client: Principal,
    receipt: SubmissionReceipt,
    known: Option<Subscriptions>,
    progress: FlowProgress,
    watch: Watch,
    drafts: Option<DraftReader>,
    /// Resolves when the router has no work of the flow any more. It stays pending if the host stops first.
    ended: BoxFuture<'static, ()>,
    has_ended: bool,
    /// True if the ledger may have further records of the flow.
    is_behind: bool,
    stops_for_people: bool,
}

impl Run {
    /// Follows the flow of an event, for a client that has the events up to `cursor`.
    pub(super) fn new(
        state: HostState,
        client: Principal,
        Submitted { receipt, known }: Submitted,
        cursor: Option<Cursor>,
    ) -> Self {
        let host = state.host.clone();
        Self {
            progress: FlowProgress::new(cursor, host.manifest().unstreamed.clone()),
            watch: state.watches.watch(Subject::Flow(receipt.flow)),
            drafts: host.text().map(|text| text.reader(receipt.flow)),
            ended: Box::pin(async move {
                // A host that stops lets its attempts end, and their clients still get the answers.
                if host.flow_ended(&receipt).await.is_err() {
                    pending::<()>().await;
                }
            }),
            has_ended: false,
            is_behind: true,
            stops_for_people: false,
            state,
            client,
            receipt,
            known,
        }
    }

    /// For clients that cannot wait for days.
    pub(super) const fn stop_for_people(mut self) -> Self {
        self.stops_for_people = true;
        self
    }

    pub(super) const fn flow(&self) -> FlowId {
        self.receipt.flow
    }

    /// The message with which a model has ended the reply to the user, and its text.
    pub(super) fn reply(&self) -> Option<(u64, &str)> {
        self.progress.reply()
    }

    /// Waits for the next part.
    pub(super) async fn next(&mut self) -> Result<Part, RouteError> {
        let mut pulse = pin!(sleep(PULSE));
        loop {
            let is_closed = self.state.ledger.ledger.durable().has_changed().is_err();
            if self.is_behind || is_closed {
                self.read().await?;
            }
            if !self.is_behind {
                match &mut self.drafts {
                    Some(drafts) => drafts.read(|drafts| self.progress.apply_drafts(drafts)),
                    None => self.progress.apply_drafts(&[]),
                }
            }
            let mut events = self.progress.take();
            if events.is_empty() && !self.is_behind && (self.has_ended || is_closed) {
                events.push((self.progress.cursor(), RunEvent::End(self.end().await?)));
            }
            if !events.is_empty() {
                return Ok(Part::Events(events));
            }
            if self.is_behind {
                continue;
            }
            let drafts = async {
                match &mut self.drafts {
                    Some(drafts) => drafts.changed().await,
                    None => pending().await,
                }
            };
            let asks = self.stops_for_people && self.progress.may_wait_for_people();
            tokio::select! {
                () = drafts => {}
                () = self.watch.woken() => self.is_behind = true,
                () = &mut self.ended => (self.has_ended, self.is_behind) = (true, true),
                Ok(()) = self.state.host.flow_needs_answer(&self.receipt), if asks => return Ok(Part::WaitsForPeople),
                () = &mut pulse => return Ok(Part::Events(Vec::new())),
            }
        }
    }

    /// Waits for the end of the flow. Returns `None` if it waits for people.
    pub(super) async fn finish(mut self) -> Result<Option<RunEnd>, RouteError> {
        (self.drafts, self.stops_for_people) = (None, true);
        while let Part::Events(mut events) = self.next().await? {
            if let Some((_, RunEvent::End(end))) = events.pop() {
                return Ok(Some(end));
            }
        }
        Ok(None)
    }

    /// Applies the next records.
    async fn read(&mut self) -> Result<(), RouteError> {
        let (flow, mut progress) = (self.receipt.flow, std::mem::take(&mut self.progress));
        let read = move |ledger: &Arc<dyn Ledger>| {
            let mut positions = ledger.positions(&RecordQuery::Flow(flow))?;
            positions.retain(|position| *position >= progress.next());
            let mut bytes = 0;
            for position in positions {
                if bytes > PART_BYTES_MAX {
                    return Ok((progress, true));
                }
                ledger.each_at(&[position], |entry| {
                    bytes += RECORD_BYTES + entry.body.as_deref().map_or(0, <[u8]>::len);
                    progress.apply(&entry);
                })?;
            }
            Ok((progress, false))
        };
        (self.progress, self.is_behind) = self
            .state
            .ledger
            .run_in_turn(&self.client, &self.state.run_turns, read)
            .await?;
        // The calls of a new attempt may have become durable before its watch began.
        for activation in self.progress.activations() {
            self.is_behind |= self.watch.add(Subject::Activation(activation));
        }
        Ok(())
    }

    async fn end(&mut self) -> Result<RunEnd, RouteError> {
        let SubmissionReceipt { flow, index, .. } = self.receipt;
        let (known, tokens, has_ended) =
            (self.known.take(), self.progress.tokens(), self.has_ended);
        let read = move |ledger: &Arc<dyn Ledger>| {
            let record = match known {
                Some(known) => query::gather_from(ledger, flow, index, known)?,
                None => query::gather(ledger, flow)?,
            };
            if record.open && !has_ended {
                let message = format!(
                    "{}; the next host continues the flow {flow}",
                    HostError::Stopped
                );
                return Err(RouteError::new(ErrorCode::Stopping, message));
            }
            Ok(end(flow, record, tokens))
        };
        self.state
            .ledger
            .run_in_turn(&self.client, &self.state.run_turns, read)
            .await
    }
}

fn end(flow: FlowId, mut record: FlowRecord, [input_tokens, output_tokens]: [u64; 2]) -> RunEnd {
    let [_, cost] = query::used(&record);
    let without_budget = record
        .attempts
        .iter()
        .filter(|attempt| has_lacked_budget(attempt));
    let without_budget: Vec<u64> = without_budget.map(|attempt| attempt.start.index).collect();
    record
        .attempts
        .iter_mut()
        .for_each(|attempt| attempt.calls.clear());
    let view = query::view(flow, &record);
    let results = record
        .events
        .iter()
        .filter(|event| record.answers.contains(&event.leaf));
    let texts: Vec<String> = results.filter_map(text).collect();
    let unrouted = || {
        let (event, why) = view.unrouted().next().filter(|_| texts.is_empty())?;
        Some(format!(
            "the flow has no result, and its event on {} is unrouted: {why}",
            event.topic
        ))
    };
    let erased = || {
        view.results()
            .any(|result| result.erased)
            .then(|| "the results were erased".to_owned())
    };
    let code = match view
        .failures()
        .any(|failed| without_budget.contains(&failed.record))
    {
        true => ErrorCode::OverBudget,
        false => ErrorCode::Refused,
    };
    let error = view.failure().or_else(unrouted).or_else(erased);
    RunEnd {
        code: error.is_some().then_some(code),
        error,
        text: texts.join("\n\n"),
        results: view
            .results()
            .map(|event| RunResult {
                topic: event.topic.clone(),
                data: event.data.clone(),
            })
            .collect(),
        input_tokens,
        output_tokens,
        cost,
    }
}

/// True if an attempt has failed after a budget had refused one of its calls.
fn has_lacked_budget(attempt: &AttemptRecord) -> bool {
    attempt.status() != Some(EndStatus::Done) && attempt.calls.iter().any(was_over_budget)
}

/// A result as a text for people.
fn text(result: &Entry) -> Option<String> {
    let EventContent {
        content_type, data, ..
    } = Event::from_record(&result.envelope, result.body.as_deref()?)?.content;
    let data = std::str::from_utf8(data.as_bytes()).ok()?;
    let unquoted = serde_json::from_str(data)
        .ok()
        .filter(|_| content_type.contains("json"));
    Some(unquoted.unwrap_or_else(|| data.to_owned()))
}
