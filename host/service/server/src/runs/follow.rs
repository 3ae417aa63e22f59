//! Follows one flow to its end. All protocols are views of this stream.

use crate::answers::ChatView;
use crate::departure::client_left;
use crate::error::RouteError;
use crate::handlers::events::Submitted;
use crate::handlers::stream::PULSE;
use crate::principal::Principal;
use crate::state::HostState;
use crate::watches::{Subject, Watch, durable_positions};
use manes_api::{ErrorCode, InputView, RunEnd, RunEvent};
use manes_engine::content::event::Event;
use manes_engine::provider::BoxFuture;
use manes_engine::shared::live_text::DraftReader;
use manes_format::ids::{Digest, FlowId};
use manes_ledger::records::Records as _;
use manes_ledger::{Entry, Ledger};
use manes_runtime::host::{Host, HostError, SubmissionReceipt};
use manes_runtime::query::{self, Cursor, FlowProgress, FlowRecord, Subscriptions};
use serde_json::Value;
use std::collections::BTreeMap;
use std::future::pending;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::time::{Instant, sleep, sleep_until};

/// A part of the stream ends after the record that exceeds this size, because a slow client keeps its part in memory.
const PART_BYTES_MAX: usize = 256 << 10;
/// The size with which a record counts beside its body.
const RECORD_BYTES: usize = 64;
/// After a write, text gathers for this time for each other open run. So all streams together need a few thousand writes a second.
const GATHERING: Duration = Duration::from_micros(250);

/// A part of the stream.
#[derive(Debug)]
pub(super) enum Part {
    /// New events, or none after a long silence. [`RunEvent::End`] is the last one.
    Events(Vec<(Cursor, RunEvent)>),
    /// The flow cannot continue without people. Only a run that [stops for people](Run::stop_for_people) has this part.
    WaitsForPeople,
}

impl Part {
    /// True after an error, a wait for people, and the end.
    pub(super) fn is_last(part: &Result<Self, RouteError>) -> bool {
        !matches!(part, Ok(Self::Events(events)) if !matches!(events.last(), Some((_, RunEvent::End(_)))))
    }
}

/// A flow that a client follows.
pub(super) struct Run {
    state: HostState,
    client: Principal,
    /// Present in a chat protocol.
    chat: Option<ChatView>,
    receipt: SubmissionReceipt,
    known: Option<Subscriptions>,
    progress: FlowProgress,
    watch: Watch,
    drafts: Option<DraftReader>,
    /// Resolves when the router has no work of the flow any more. It stays pending if the host stops first.
    ended: BoxFuture<'static, ()>,
    has_ended: bool,
    /// False if another client has started the flow.
    is_own: bool,
    /// True if the ledger may have further records of the flow.
    is_behind: bool,
    stops_for_people: bool,
    /// The open questions of tools.
    inputs: BTreeMap<Digest, InputView>,
    /// True while dropping this value cancels the flow.
    cancels: bool,
    /// The content of a request whose client would send it again without saying so.
    retried_as: Option<Digest>,
    /// See [`graph_state`]. It is known at the end.
    graph_state: Value,
    /// The time until which new text gathers.
    gathers_until: Instant,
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
            progress: FlowProgress::new(cursor, &host.manifest()),
            watch: state.watches.watch(Subject::Flow(receipt.flow)),
            drafts: host.text().map(|text| text.reader(receipt.flow)),
            ended: Box::pin(async move {
                // A host that stops lets its attempts end, and their clients still get the answers.
                if host.flow_ended(&receipt).await.is_err() {
                    pending::<()>().await;
                }
            }),
            chat: None,
            has_ended: false,
            is_own: true,
            is_behind: true,
            stops_for_people: false,
            inputs: BTreeMap::new(),
            cancels: false,
            retried_as: None,
            graph_state: Value::Null,
            gathers_until: Instant::now(),
            state,
            client,
            receipt,
            known,
        }
    }

    /// Shows only what is meant for the person who has asked.
    pub(super) fn in_chat(mut self, view: Option<ChatView>) -> Self {
        self.chat = view;
        self
    }

    /// Unless the client has started the flow, it gets stand-ins for the credentials in its records.
    pub(super) fn begun_with(mut self, root: &Entry) -> Self {
        self.is_own = self.client.has_submitted(root);
        self
    }

    /// For clients that cannot wait for days.
    pub(super) const fn stop_for_people(mut self) -> Self {
        self.stops_for_people = true;
        self
    }

    /// With `cancels`, or if the manifest says so, a client that leaves before the last part [may cancel the flow](Host::client_has_left).
    pub(super) fn cancel_on_leaving(mut self, cancels: bool) -> Self {
        self.cancels = cancels
            || (self.client.sight.is_customer() && self.state.host.manifest().chat.cancel_on_close);
        self
    }

    /// Lets a request with this content join the flow, if the client leaves while it waits for the whole answer.
    pub(super) const fn retried_as(mut self, content: Option<Digest>) -> Self {
        self.retried_as = content;
        self
    }

    /// Lets the flow go on without its client.
    pub(super) fn leave(mut self) {
        self.cancels = false;
    }

    pub(super) const fn graph_state(&self) -> &Value {
        &self.graph_state
    }

    pub(super) const fn flow(&self) -> FlowId {
        self.receipt.flow
    }

    /// The message with which a model has ended the reply to the user, and its text.
    pub(super) fn reply(&self) -> Option<(u64, &str)> {
        self.progress.reply()
    }

    /// See [`FlowProgress::is_repeatable`].
    pub(super) const fn is_repeatable(&self) -> bool {
        self.progress.is_repeatable()
    }

    /// What a chat shows for [`Part::WaitsForPeople`].
    pub(super) fn waiting(&self) -> String {
        super::chat::waiting(self.inputs.values().find(|input| input.url.is_some()))
    }

    /// Waits for the next part.
    pub(super) async fn next(&mut self) -> Result<Part, RouteError> {
        let mut part = self.next_of_all().await;
        self.cancels &= !Part::is_last(&part);
        let sight = &self.client.sight;
        if let Ok(Part::Events(events)) = &mut part {
            let chat = self.chat.as_ref();
            events.retain_mut(|(_, event)| {
                sight.event(event) && chat.is_none_or(|chat| chat.shows(event))
            });
            for (_, event) in events {
                match event {
                    RunEvent::Approval {
                        question,
                        input: Some(input),
                        ..
                    } => drop(self.inputs.insert(*question, InputView::clone(input))),
                    RunEvent::Answer { question, .. } => drop(self.inputs.remove(question)),
                    _ => {}
                }
            }
        }
        part.map_err(|RouteError(error)| sight.error(error).into())
    }

    async fn next_of_all(&mut self) -> Result<Part, RouteError> {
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
            if let Some((_, last)) = events.last() {
                if let (RunEvent::Text { .. }, Some(drafts)) = (last, &self.drafts) {
                    self.gathers_until = Instant::now() + drafts.pause(GATHERING);
                }
                return Ok(Part::Events(events));
            }
            if self.is_behind {
                continue;
            }
            let drafts = async {
                match &mut self.drafts {
                    Some(drafts) => {
                        if Instant::now() < self.gathers_until {
                            sleep_until(self.gathers_until).await;
                        }
                        drafts.changed().await;
                    }
                    None => pending().await,
                }
            };
            let asks = self.stops_for_people && self.progress.may_wait_for_people();
            tokio::select! {
                () = drafts => {}
                () = self.watch.woken() => self.is_behind = true,
                () = &mut self.ended => (self.has_ended, self.is_behind) = (true, true),
                Ok(()) = needs_people(&self.state.host, &self.receipt), if asks => {
                    // The router can learn of a question before this run has read it.
                    let before = self.progress.next();
                    self.read().await?;
                    if self.progress.next() == before {
                        return Ok(Part::WaitsForPeople);
                    }
                }
                () = &mut pulse => return Ok(Part::Events(Vec::new())),
            }
        }
    }

    /// Waits for the end of the flow. Returns `None` if it waits for people.
    pub(super) async fn finish(&mut self) -> Result<Option<RunEnd>, RouteError> {
        let mut unanswered = Unanswered {
            state: self.state.clone(),
            content: self.retried_as.take().filter(|_| !self.cancels),
            receipt: self.receipt,
        };
        let (host, begun_ns) = (self.state.host.clone(), self.state.host.now_ns());
        let mut end = pin!(self.read_to_end());
        tokio::select! {
            biased;
            () = client_left() => drop(unanswered),
            end = &mut end => {
                // A failure after the status has left breaks the connection, and the client's retry must join this flow.
                let waited = std::time::Duration::from_nanos(host.now_ns().saturating_sub(begun_ns));
                let has_failed = matches!(&end, Err(_) | Ok(Some(RunEnd { error: Some(_), .. })));
                if !has_failed || host.manifest().keep_alive.is_none_or(|after| waited < after) {
                    unanswered.content = None;
                }
                return end;
            }
        }
        end.await
    }

    async fn read_to_end(&mut self) -> Result<Option<RunEnd>, RouteError> {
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
        let is_own = self.is_own;
        let read = move |ledger: &Arc<dyn Ledger>| {
            let positions = durable_positions(ledger, flow, progress.next())?;
            let mut bytes = 0;
            for position in positions {
                if bytes > PART_BYTES_MAX {
                    return Ok((progress, true));
                }
                ledger.each_at(&[position], |mut entry| {
                    if !is_own {
                        entry.keep_stand_ins();
                    }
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
        let (sight, chat, is_own) = (self.client.sight.clone(), self.chat.clone(), self.is_own);
        let (known, tokens, has_ended) =
            (self.known.take(), self.progress.tokens(), self.has_ended);
        let read = move |ledger: &Arc<dyn Ledger>| {
            let mut record = match known {
                Some(known) => query::gather_from(ledger, flow, index, known)?,
                None => query::gather(ledger, flow)?,
            };
            if !is_own {
                record.keep_stand_ins();
            }
            let topic = record
                .events
                .first()
                .and_then(|root| root.envelope.topic.clone());
            let chat = chat.or_else(|| sight.of_customer(topic.as_deref()?));
            let doubt = chat.and_then(|chat| chat.choose(&mut record));
            if record.open && !has_ended {
                let message = format!(
                    "{}; the next host continues the flow {flow}",
                    HostError::Stopped
                );
                return Err(RouteError::new(ErrorCode::Stopping, message));
            }
            let (state, mut end) = (graph_state(&record), query::end(flow, record, tokens));
            if let Some(doubt) = doubt.filter(|_| end.error.is_none()) {
                tracing::warn!(%flow, "a chat gets no answer, because {doubt}");
                (end.code, end.error) = (Some(ErrorCode::Refused), Some(doubt));
            }
            Ok((state, end))
        };
        let (graph_state, end) = self
            .state
            .ledger
            .run_in_turn(&self.client, &self.state.run_turns, read)
            .await?;
        self.graph_state = graph_state;
        Ok(end)
    }
}

/// A request that waits for its whole answer. Dropping it lets an equal request join its flow.
struct Unanswered {
    state: HostState,
    content: Option<Digest>,
    receipt: SubmissionReceipt,
}

impl Drop for Unanswered {
    fn drop(&mut self) {
        if let Some(content) = self.content {
            let now_ns = self.state.host.now_ns();
            self.state
                .requests
                .note_unanswered(content, self.receipt, now_ns);
        }
    }
}

impl Drop for Run {
    fn drop(&mut self) {
        if self.cancels
            && let Ok(runtime) = Handle::try_current()
        {
            let (host, flow, name) = (
                self.state.host.clone(),
                self.flow(),
                self.client.name.clone(),
            );
            runtime.spawn(async move {
                if let Err(error) = host.client_has_left(flow, &name).await {
                    tracing::warn!(%flow, "a client has left, and its flow cannot be cancelled: {error}");
                }
            });
        }
    }
}

/// Resolves when a flow waits for people, and not just behind a question that it withdraws.
async fn needs_people(host: &Host, receipt: &SubmissionReceipt) -> Result<(), HostError> {
    while host.manifest().chat.withdraw {
        host.flow_needs_answer(receipt).await?;
        if !host.withdraw_before(receipt.flow).await? {
            break;
        }
    }
    // Another request may just have withdrawn the question.
    host.flow_needs_answer(receipt).await
}

/// The state that a graph has attached to its result, if its client has asked for it. Otherwise null.
pub(super) fn graph_state(flow: &FlowRecord) -> Value {
    let mut results = flow
        .events
        .iter()
        .filter(|event| flow.answers.contains(&event.leaf));
    let state = results.find_map(|result| {
        let event = Event::delivered(result)?;
        serde_json::from_str(event.content.extensions.get("manesstate")?).ok()
    });
    state.unwrap_or_default()
}
