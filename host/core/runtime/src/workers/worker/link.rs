//! The link between an attempt on a worker and the host that leads at the moment. It keeps all that a later leader has to learn.

use crate::activation::AttemptTask;
use crate::activation::open_activations::{begins_write, is_streamed};
use crate::workers::message::{
    AttemptId, AttemptMessage, CallTarget, FromWorker, Hold, Offer, Progress, Reply, Request,
    Ticket,
};
use crate::workers::task::{RecordMessage, own_call};
use crate::workers::wire::Outgoing;
use manes_engine::journal::{MemoryChanges, may_be_late};
use manes_engine::scheduling::lease::Lease;
use manes_engine::shared::arbiter::{Arbiter, OnceClaim, OnceError, OnceStep};
use manes_engine::shared::leader::{BudgetChoice, BudgetRequest, Leader};
use manes_engine::shared::live_text::DraftReader;
use manes_engine::shared::spending::{CallCharge, CostRange, Reservation};
use manes_format::ids::Digest;
use manes_format::record::{Envelope, Record, RecordKind};
use manes_ledger::{Appended, BoxFuture, LedgerError, RecordSink};
use manes_policy::function::FunctionId;
use manes_policy::grants::Grants;
use parking_lot::{Mutex, MutexGuard};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::task::AbortHandle;

/// The least time between two messages with the text of models.
const TEXT_PAUSE: Duration = Duration::from_millis(40);
/// The same for each other flow of this worker, so that its text takes a bounded share of the leader.
const TEXT_PAUSE_EACH: Duration = Duration::from_millis(2);

#[derive(Debug, Clone)]
pub(super) struct AttemptLink(Arc<Mutex<LinkState>>);

#[derive(Debug)]
struct LinkState {
    ticket: Ticket,
    attempt: AttemptId,
    /// `None` while no leader has the attempt.
    leader: Option<Outgoing<FromWorker>>,
    last_request: u64,
    /// The requests without a reply.
    open: BTreeMap<u64, (Request, oneshot::Sender<Reply>)>,
    progress: Progress,
    /// The requests that were given up since the last offer, while no leader could be told.
    released: Vec<u64>,
    changes: MemoryChanges,
    /// The leader has the changes of the memory up to this call.
    changes_sent: u64,
    /// For each call of a model, the request and the length of the text that the leader has.
    texts_sent: HashMap<u64, (u64, usize)>,
    /// True if the leader has state for the attempt that no other leader could rebuild.
    is_bound: bool,
    is_closed: bool,
    /// The intents of the writes that are under way, if their outcomes could still reach a leader.
    open_writes: BTreeSet<Digest>,
    /// The task of an attempt that was given up during such a write.
    finishing: Option<AbortHandle>,
    /// `None` unless its agent is a server that streams.
    response: Option<ResponseProgress>,
}

/// How far a server has come with a response.
#[derive(Debug)]
struct ResponseProgress {
    has_streamed: bool,
    /// True if it has written or asked.
    has_acted: bool,
}

impl ResponseProgress {
    fn add(&mut self, record: &Envelope) {
        self.has_streamed |= is_streamed(record);
        self.has_acted |= begins_write(record);
    }
}

impl Progress {
    /// Follows records that have reached the ledger, as the leader does.
    fn add(&mut self, records: &[RecordMessage]) {
        for (leaf, envelope) in records.iter().filter_map(RecordMessage::head) {
            if let RecordKind::Start | RecordKind::Intent | RecordKind::Outcome = envelope.kind() {
                self.last = Some(leaf);
            }
            self.holds.retain(|_, hold| match hold {
                Hold::Budget {
                    call, is_recorded, ..
                } if own_call(&envelope) == Some(*call) => {
                    *is_recorded = true;
                    envelope.kind() == RecordKind::Intent
                }
                _ => true,
            });
        }
    }
}

impl LinkState {
    fn send(&self, message: AttemptMessage) {
        if let Some(leader) = &self.leader {
            leader.send(FromWorker::Attempt(self.ticket, message));
        }
    }

    fn send_changes(&mut self) {
        let sent = self.changes_sent;
        let new: BTreeMap<_, _> = self.changes.with(|all| {
            all.iter()
                .filter(|(_, change)| change.calls.1 > sent)
                .map(|(key, change)| (key.clone(), change.clone()))
                .collect()
        });
        if let Some(last) = new.values().map(|change| change.calls.1).max() {
            self.changes_sent = last;
            self.send(AttemptMessage::Changes(new));
        }
    }

    fn open_append(&self) -> Option<(u64, &[RecordMessage])> {
        self.open
            .iter()
            .find_map(|(number, (request, _))| match request {
                Request::Append(records) => Some((*number, &records[..])),
                _ => None,
            })
    }

    fn take_reply(&mut self, number: u64, reply: Reply) {
        let Some((request, waiting)) = self.open.remove(&number) else {
            return;
        };
        match (&request, &reply) {
            (Request::Append(records), Reply::Done) => {
                self.progress.add(records);
                let heads = records.iter().filter_map(RecordMessage::head);
                let begun = heads
                    .filter(|(_, call)| call.kind() == RecordKind::Intent && may_be_late(call));
                self.open_writes.extend(begun.map(|(leaf, _)| leaf));
            }
            (_, Reply::Held(hold)) => drop(self.progress.holds.insert(number, hold.clone())),
            _ => {}
        }
        drop(waiting.send(reply));
    }

    fn release(&mut self, number: u64) {
        if self.open.remove(&number).is_some() || self.progress.holds.remove(&number).is_some() {
            match self.leader {
                Some(_) => self.send(AttemptMessage::Release(number)),
                None => self.released.push(number),
            }
        }
    }
}

impl AttemptLink {
    /// `last` is the leaf hash of the attempt's last record, if it continues.
    pub(super) fn new(
        ticket: Ticket,
        attempt: AttemptId,
        last: Option<Digest>,
        changes: MemoryChanges,
        leader: Outgoing<FromWorker>,
    ) -> Self {
        Self(Arc::new(Mutex::new(LinkState {
            ticket,
            attempt,
            leader: Some(leader),
            last_request: 0,
            open: BTreeMap::new(),
            progress: Progress {
                last,
                holds: BTreeMap::new(),
            },
            released: Vec::new(),
            changes,
            changes_sent: 0,
            texts_sent: HashMap::new(),
            is_bound: false,
            is_closed: false,
            open_writes: BTreeSet::new(),
            finishing: None,
            response: None,
        })))
    }

    fn state(&self) -> MutexGuard<'_, LinkState> {
        self.0.lock()
    }

    /// Notes that the agent of `task` is a server that streams.
    pub(super) fn expect_stream(&self, task: &AttemptTask) {
        let mut response = ResponseProgress {
            has_streamed: false,
            has_acted: !task.earlier.is_empty(),
        };
        let calls = task.begun.iter().flat_map(|begun| &begun.calls);
        for entry in task.earlier.iter().chain(calls) {
            response.add(&entry.envelope);
        }
        self.state().response = Some(response);
    }

    /// True for a stream whose end abandons nothing halfway: its response has begun, or it has neither written nor asked.
    pub(super) fn only_streams(&self) -> bool {
        let state = self.state();
        let response = state.response.as_ref();
        response.is_some_and(|response| response.has_streamed || !response.has_acted)
    }

    /// Sends a message that a later leader does not need.
    pub(super) fn tell(&self, message: AttemptMessage) {
        self.state().send(message);
    }

    pub(super) fn take_reply(&self, number: u64, reply: Reply) {
        self.state().take_reply(number, reply);
    }

    /// Lets the attempt end with its connection. The next host then continues it from its records.
    pub(super) fn bind(&self) {
        self.state().is_bound = true;
    }

    /// Leaves the last leader, and describes the attempt for the next one.
    pub(super) fn offer(&self) -> Option<Offer> {
        let mut state = self.state();
        state.leader = None;
        state.released.clear();
        let mut sent = state.progress.clone();
        sent.add(state.open_append().unwrap_or_default().1);
        // No leader could tell whether such an append has arrived. The attempt does nothing before the reply, so nothing is lost.
        let is_unclear = state.open_append().is_some_and(|(_, records)| {
            records
                .iter()
                .filter_map(RecordMessage::head)
                .all(|(_, envelope)| envelope.kind() == RecordKind::Resumed)
        });
        (!state.is_bound && !is_unclear).then(|| Offer {
            ticket: state.ticket,
            attempt: state.attempt,
            confirmed: state.progress.clone(),
            sent,
        })
    }

    /// Goes on with the leader that has adopted the attempt. With `has_arrived`, the ledger has the open append.
    pub(super) fn attach(&self, leader: Outgoing<FromWorker>, has_arrived: bool) {
        let mut state = self.state();
        (state.leader, state.changes_sent) = (Some(leader), 0);
        state.texts_sent.clear();
        if let Some((number, _)) = state.open_append().filter(|_| has_arrived) {
            state.take_reply(number, Reply::Done);
        }
        state.send_changes();
        state
            .released
            .iter()
            .for_each(|number| state.send(AttemptMessage::Release(*number)));
        state.open.iter().for_each(|(number, (request, _))| {
            state.send(AttemptMessage::Request(*number, request.clone()))
        });
    }

    /// Lets all appends fail after the worker has given up the attempt, and ends its `task`. During a write, that waits until the
    /// attempt next needs a leader, so that the outcome becomes known.
    pub(super) fn close(&self, task: AbortHandle) {
        let mut state = self.state();
        (state.leader, state.is_closed) = (None, true);
        match state.open_writes.is_empty() || !state.open.is_empty() {
            true => task.abort(),
            false => state.finishing = Some(task),
        }
        state.open.clear();
    }

    /// Sends a request. The lease gives it up, with all that it holds. No reply comes after [`Self::close`].
    fn ask(&self, request: Request) -> (oneshot::Receiver<Reply>, Lease) {
        let (waiting, reply) = oneshot::channel();
        let mut state = self.state();
        state.last_request += 1;
        let (number, link) = (state.last_request, self.clone());
        if let Request::Append(records) = &request {
            for (_, record) in records.iter().filter_map(RecordMessage::head) {
                state.open_writes.remove(&record.cause.unwrap_or_default());
                if let Some(response) = &mut state.response {
                    response.add(&record);
                }
            }
        }
        state.finishing.take().inspect(AbortHandle::abort);
        if !state.is_closed {
            state.send_changes();
            state.send(AttemptMessage::Request(number, request.clone()));
            state.open.insert(number, (request, waiting));
        }
        (reply, Lease::new(move || link.state().release(number)))
    }

    /// The reply to a request. If the worker gives up the attempt, it ends the task that waits here.
    pub(super) async fn request(&self, request: Request) -> (Reply, Lease) {
        let (reply, lease) = self.ask(request);
        match reply.await {
            Ok(reply) => (reply, lease),
            Err(_) => std::future::pending().await,
        }
    }

    /// Passes the text of the attempt's models to the leader, for the clients that follow its flow.
    pub(super) async fn forward_text(self, flow: Option<DraftReader>) -> Infallible {
        let Some(mut flow) = flow else {
            return std::future::pending().await;
        };
        loop {
            flow.changed().await;
            flow.read(|drafts| {
                let mut state = self.state();
                let own = (state.attempt.activation, state.attempt.number);
                for draft in drafts.iter().filter(|draft| {
                    !draft.has_ended && (draft.source.activation, draft.source.attempt) == own
                }) {
                    let (call, now) = (draft.source.call, (draft.request, draft.text.len()));
                    let (request, sent) = state
                        .texts_sent
                        .insert(call, now)
                        .unwrap_or((draft.request, 0));
                    let restarts = request != draft.request;
                    if (request, sent) != now {
                        let text = draft
                            .text
                            .get(if restarts { 0 } else { sent }..)
                            .unwrap_or_default()
                            .to_owned();
                        state.send(AttemptMessage::Text {
                            call,
                            restarts,
                            text,
                        });
                    }
                }
            });
            tokio::time::sleep(flow.pause(TEXT_PAUSE_EACH).max(TEXT_PAUSE)).await;
        }
    }
}

impl Reply {
    /// The reason in a reply that does not grant its request.
    pub(super) fn refusal(self) -> String {
        match self {
            Self::Refused(why) => why,
            _ => "the leader has answered another request".to_owned(),
        }
    }
}

impl RecordSink for AttemptLink {
    fn append_when_room(&self, batch: Vec<Record>) -> BoxFuture<'_, Result<Appended, LedgerError>> {
        let (reply, mut lease) = self.ask(Request::Append(
            batch.into_iter().map(RecordMessage::new).collect(),
        ));
        lease.keep();
        Box::pin(async move {
            match reply.await.map_err(|_| LedgerError::Closed)? {
                // An attempt does not use the places of its records.
                Reply::Done => Ok(Appended {
                    first: 0,
                    block: Digest::default(),
                }),
                other => Err(LedgerError::Poisoned {
                    why: other.refusal().into(),
                }),
            }
        })
    }
}

impl Leader for AttemptLink {
    fn reserve(
        &self,
        call: u64,
        request: BudgetRequest,
    ) -> BoxFuture<'_, Result<Reservation, String>> {
        Box::pin(async move {
            match self
                .request(Request::Reserve(call, Box::new(request)))
                .await
            {
                (Reply::Held(Hold::Budget { grant, .. }), lease) => {
                    Ok(Reservation::granted(*grant, lease))
                }
                (other, _) => Err(other.refusal()),
            }
        })
    }

    fn check(&self, budgets: BudgetChoice, call: CallCharge) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async move {
            match self
                .request(Request::CheckBudgets(budgets, Box::new(call)))
                .await
                .0
            {
                Reply::Done => Ok(()),
                other => Err(other.refusal()),
            }
        })
    }

    fn place(&self, gate: &str) -> BoxFuture<'_, Lease> {
        let placed = self.request(Request::Place(gate.to_owned()));
        Box::pin(async { placed.await.1 })
    }

    fn cost(&self, provider: &str, function: &FunctionId, args: &[u8]) -> BoxFuture<'_, CostRange> {
        let asked = self.request(Request::Cost(CallTarget {
            provider: provider.to_owned(),
            function: function.to_string(),
            args: args.to_vec(),
        }));
        Box::pin(async {
            match asked.await.0 {
                Reply::Cost(cost) => cost,
                _ => CostRange::NOTHING,
            }
        })
    }
}

impl Arbiter for AttemptLink {
    fn newer_grants(&self) -> BoxFuture<'_, Option<Arc<Grants>>> {
        Box::pin(async {
            match self.request(Request::NewerGrants).await.0 {
                // Grants that this host cannot read allow nothing.
                Reply::Grants(json) => {
                    Some(Arc::new(serde_json::from_str(&json).unwrap_or_default()))
                }
                _ => None,
            }
        })
    }

    fn once(&self, step: OnceStep, claim: OnceClaim) -> BoxFuture<'_, Result<(), OnceError>> {
        Box::pin(async move {
            match self.request(Request::Once(step, claim)).await.0 {
                Reply::Once(stepped) => stepped,
                other => Err(OnceError::Failed(other.refusal())),
            }
        })
    }
}
