//! The calls that a guest has started, until it takes their results.

use super::pieces::Pieces;
use crate::abort::AbortReason;
use crate::interface::InterfaceFunction;
use crate::journal::CallRecord;
use crate::scheduling::quota::QuotaShare;
use manes_format::ids::Digest;
use manes_format::value::Value;
use manes_policy::classifier::{CallFacts, Classification, Effect, RELAY};
use manes_policy::grants::Decision;
use std::collections::{BTreeMap, VecDeque};
use tokio::sync::{mpsc, oneshot};

/// The result of a started call, with its part of the quota for copies, or the reason why it ends the attempt.
pub(super) type CallResult = Result<(Option<Value>, Option<QuotaShare>), AbortReason>;

/// A call whose result the guest has not taken.
#[derive(Debug)]
pub(super) struct OpenCall {
    pub(super) function: &'static InterfaceFunction,
    pub(super) classification: Classification,
    /// Identifies equal calls.
    pub(super) digest: Option<Digest>,
    pub(super) state: CallState,
    /// True if the guest does not want the result.
    pub(super) is_cancelled: bool,
    pub(super) pieces: Pieces,
}

#[derive(Debug)]
pub(super) enum CallState {
    Running {
        /// Stops the call. `None` if it has to run to its end.
        stop: Option<oneshot::Sender<()>>,
        /// True if an endpoint with a gate and a deadline of its own answers it.
        is_at_endpoint: bool,
        /// The size of its encoded arguments.
        bytes: usize,
    },
    /// The records have its start, and no result. It is made again when the attempt continues live.
    Lost(Box<LostCall>),
    Ended(
        Option<Value>,
        #[expect(dead_code, reason = "it is held until the guest takes the result")]
        Option<QuotaShare>,
    ),
}

#[derive(Debug)]
pub(super) struct LostCall {
    pub(super) record: CallRecord<'static>,
    pub(super) decision: Decision,
    pub(super) args: Vec<Value>,
    /// The leaf hash of its intent, if that has no outcome.
    pub(super) intent: Option<Digest>,
}

/// The open calls of one guest, by id.
#[derive(Debug, Default)]
pub(super) struct OpenCalls {
    last_id: u64,
    calls: BTreeMap<u64, OpenCall>,
    /// The calls that have ended and that `next` has not returned, in the order of their ends. Each has the position of its
    /// outcome in the ledger, if it comes from there.
    unreported: VecDeque<(u64, u64)>,
    /// The calls that end the attempt.
    failures: BTreeMap<u64, AbortReason>,
    ends: Option<(EndSender, mpsc::UnboundedReceiver<(u64, CallNews)>)>,
}

/// Takes the results of running calls.
pub(super) type EndSender = mpsc::UnboundedSender<(u64, CallNews)>;

/// What a running call reports.
#[derive(Debug)]
pub(super) enum CallNews {
    Piece(String),
    End(CallResult),
}

/// The server of a tool.
fn server(facts: &CallFacts) -> Option<&str> {
    match facts {
        CallFacts::Tool { name, .. } => name.split('/').next(),
        _ => None,
    }
}

impl OpenCall {
    pub(super) const fn is_running(&self) -> bool {
        matches!(self.state, CallState::Running { .. })
    }

    /// True if `next` can return its id before its end, and several times.
    pub(super) fn may_have_pieces(&self) -> bool {
        self.function.id.name == RELAY
    }

    pub(super) const fn is_at_endpoint(&self) -> bool {
        matches!(
            self.state,
            CallState::Running {
                is_at_endpoint: true,
                ..
            }
        )
    }

    /// True if `later` has to wait for the end of this call. A write overlaps with no other call of its server, so these
    /// calls have the same results as if each had waited for the one before.
    pub(super) fn comes_before(&self, later: &Classification) -> bool {
        let Classification { effect, facts } = &self.classification;
        (*effect == Effect::Write || later.effect == Effect::Write)
            && server(facts).is_some_and(|own| Some(own) == server(&later.facts))
    }
}

impl OpenCalls {
    pub(super) const fn new_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    pub(super) fn len(&self) -> usize {
        self.calls.len()
    }

    /// True if there is no call and no failure.
    pub(super) fn is_idle(&self) -> bool {
        self.calls.is_empty() && self.failures.is_empty()
    }

    pub(super) fn ids(&self) -> Vec<u64> {
        self.calls.keys().copied().collect()
    }

    pub(super) fn running(&self) -> impl Iterator<Item = (u64, &OpenCall)> {
        let calls = self.calls.iter().map(|(id, call)| (*id, call));
        calls.filter(|(_, call)| call.is_running())
    }

    /// The results of the calls with this digest that have ended, in the order of their starts.
    pub(super) fn results_of(&self, digest: Digest) -> impl Iterator<Item = &Value> {
        self.calls
            .values()
            .filter_map(move |call| match &call.state {
                CallState::Ended(outcome, _) if call.digest == Some(digest) => outcome.as_ref(),
                _ => None,
            })
    }

    /// The number of running calls, and the size of their arguments.
    pub(super) fn load(&self) -> (usize, usize) {
        let sizes = self.calls.values().filter_map(|call| match call.state {
            CallState::Running { bytes, .. } => Some(bytes),
            _ => None,
        });
        sizes.fold((0, 0), |(count, all), bytes| (count + 1, all + bytes))
    }

    /// The call with this id, unless the guest has given it up.
    pub(super) fn get(&self, id: u64) -> Option<&OpenCall> {
        self.calls.get(&id).filter(|call| !call.is_cancelled)
    }

    pub(super) fn get_mut(&mut self, id: u64) -> Option<&mut OpenCall> {
        self.calls.get_mut(&id)
    }

    /// Adds a call. `ended_at` is the position of its outcome, if that comes from the ledger.
    pub(super) fn insert(&mut self, id: u64, call: OpenCall, ended_at: Option<u64>) {
        if let CallState::Ended(..) = call.state {
            if call.is_cancelled {
                return;
            }
            let at = ended_at.unwrap_or(u64::MAX);
            let place = self
                .unreported
                .partition_point(|(earlier, _)| *earlier <= at);
            self.unreported.insert(place, (at, id));
        }
        self.calls.insert(id, call);
    }

    pub(super) fn remove(&mut self, id: u64) -> Option<OpenCall> {
        self.report(id);
        self.calls.remove(&id)
    }

    /// Removes the first call that is lost.
    pub(super) fn take_lost(&mut self) -> Option<(u64, OpenCall)> {
        let mut calls = self.calls.iter();
        let (&id, _) = calls.find(|(_, call)| matches!(call.state, CallState::Lost(_)))?;
        Some((id, self.calls.remove(&id)?))
    }

    /// The first call that has ended and that `next` has not returned.
    pub(super) fn first_unreported(&self) -> Option<u64> {
        self.unreported.front().map(|(_, id)| *id)
    }

    /// Notes that `next` has returned this id. Returns false if it cannot: the call has not ended, or was returned before.
    pub(super) fn report(&mut self, id: u64) -> bool {
        let place = self.unreported.iter().position(|(_, known)| *known == id);
        place
            .and_then(|place| self.unreported.remove(place))
            .is_some()
    }

    /// Notes a `read`. After a piece, `next` still has to tell the guest of an end that has already happened.
    pub(super) fn has_read(&mut self, id: u64, is_piece: bool) {
        self.report(id);
        if is_piece
            && self
                .get(id)
                .is_some_and(|call| matches!(call.state, CallState::Ended(..)))
        {
            self.unreported.push_back((u64::MAX, id));
        }
    }

    pub(super) fn fail(&mut self, id: u64, reason: AbortReason) {
        self.failures.insert(id, reason);
    }

    /// The reason with which the first failed call ends the attempt.
    pub(super) fn failure(&self) -> Result<(), AbortReason> {
        self.failures.values().next().cloned().map_or(Ok(()), Err)
    }

    pub(super) fn sender(&mut self) -> EndSender {
        self.ends
            .get_or_insert_with(mpsc::unbounded_channel)
            .0
            .clone()
    }

    /// Takes the results that have arrived.
    pub(super) fn collect(&mut self) {
        while let Some(Ok(end)) = self.ends.as_mut().map(|(_, ends)| ends.try_recv()) {
            self.take_news(end);
        }
    }

    /// Waits for the next result or piece. Without a running call, it waits forever.
    pub(super) async fn next_end(&mut self) {
        let (_, ends) = self.ends.get_or_insert_with(mpsc::unbounded_channel);
        if let Some(end) = ends.recv().await {
            self.take_news(end);
        }
    }

    fn take_news(&mut self, (id, news): (u64, CallNews)) {
        match news {
            CallNews::End(result) => self.ended(id, result),
            CallNews::Piece(piece) => {
                if self
                    .get_mut(id)
                    .is_some_and(|call| !call.is_cancelled && call.pieces.add(&piece))
                {
                    self.unreported.push_back((u64::MAX, id));
                }
            }
        }
    }

    fn ended(&mut self, id: u64, result: CallResult) {
        match (self.remove(id), result) {
            (Some(call), Ok((outcome, share))) => {
                let state = CallState::Ended(outcome, share);
                self.insert(id, OpenCall { state, ..call }, None);
            }
            (_, Err(reason)) if !reason.is_cancellation() => self.fail(id, reason),
            _ => {}
        }
    }
}
