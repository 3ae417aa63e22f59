//! Holds a request of `wasi:http` back until its body is whole, if a rule has to see the body.
//!
//! A guest calls `handle` first, and writes the body afterwards. For a held request, the host makes that call later, after the guest's
//! last write. WASI allows this order too, so the records are those of an ordinary request. Meanwhile the guest has a stand-in for the
//! future of the response, which is never ready. If the guest waits for nothing else, or its body grows too long, `handle` is called
//! at once, and the rule denies it.
//!
//! Invariant: the stand-ins depend only on the guest's calls and its recorded grants, so they need no records.

use super::call::CallPath;
use crate::abort::AbortReason;
use crate::interface::{InterfaceFunction, drop_function};
use crate::limits::LimitKey;
use crate::provider::HELD;
use manes_format::value::{Handle, Origin, Value};
use manes_policy::classifier::{CallFacts, Sending, body_fields};
use manes_policy::grants::Decision;
use std::borrow::Cow;
use std::collections::BTreeMap;
use wasmtime::Result;

const FUTURE: &str = "wasi:http/types@0.2/future-incoming-response";
const POLLABLE: &str = "wasi:io/poll@0.2/pollable";

#[derive(Debug, Default)]
pub(super) struct HeldRequests {
    /// The number of the last stand-in.
    last: u64,
    /// By the number of the future.
    requests: BTreeMap<u64, Held>,
    /// The future of each pollable, and the function that has returned it.
    pollables: BTreeMap<u64, (u64, InterfaceFunction)>,
    /// In a replay, the calls that have sent a request before its body. Other grants would have held them.
    observed: Vec<(u64, Handle, CallFacts)>,
}

#[derive(Debug)]
enum Held {
    /// The call of `handle` that is not made yet.
    Waiting(Box<InterfaceFunction>, Vec<Value>),
    /// Its error, until the guest takes it.
    Failed(Option<Value>),
}

fn stand_in(resource: &str, number: u64) -> Handle {
    Handle {
        provider: HELD.to_owned(),
        resource: resource.to_owned(),
        origin: Origin {
            call: number,
            index: 0,
        },
    }
}

/// The number of a stand-in.
fn number_of(value: &Value) -> Option<u64> {
    let handle = value.as_handle().filter(|handle| handle.provider == HELD)?;
    Some(handle.origin.call)
}

fn sends(function: &InterfaceFunction) -> bool {
    function.id.name == "handle" && function.id.unversioned() == "wasi:http/outgoing-handler"
}

impl HeldRequests {
    pub(super) fn may_concern(&self, function: &InterfaceFunction) -> bool {
        sends(function)
            || !(self.requests.is_empty() && self.pollables.is_empty() && self.observed.is_empty())
    }

    fn new_handle(&mut self, resource: &str) -> (u64, Value) {
        self.last += 1;
        (self.last, Value::Handle(stand_in(resource, self.last)))
    }

    /// The future of a pollable, if its request is still held.
    fn awaited(&self, pollable: &Value) -> Option<u64> {
        let (future, _) = self.pollables.get(&number_of(pollable)?)?;
        matches!(self.requests.get(future), Some(Held::Waiting(..))).then_some(*future)
    }
}

impl CallPath {
    /// Answers a call that may send a request, use a stand-in, or finish a body.
    pub(super) async fn call_beside_held(
        &mut self,
        function: &InterfaceFunction,
        mut args: Vec<Value>,
    ) -> Result<Option<Value>> {
        let waited_for = match (function.id.name.as_str(), args.as_slice()) {
            ("poll", [Value::List(all)]) => all.iter().map(|one| self.held.awaited(one)).collect(),
            ("[method]pollable.block", [one]) => self.held.awaited(one).map(|future| vec![future]),
            _ => None,
        };
        for future in waited_for.into_iter().flatten() {
            let real = self.release(future).await?;
            let current = |handle: &Handle| Some(real.get(handle).unwrap_or(handle).clone());
            args = Vec::from_iter(args.iter().filter_map(|arg| arg.with_handles(&current)));
        }
        let outcome = match args.as_slice() {
            [Value::Handle(request), ..]
                if sends(function) && self.holds(function, &args, request) =>
            {
                let (number, future) = self.held.new_handle(FUTURE);
                let waiting = Held::Waiting(Box::new(function.clone()), args);
                self.held.requests.insert(number, waiting);
                Some(Value::ok(Some(future)))
            }
            [Value::List(all)]
                if function.id.name == "poll" && all.iter().any(|one| number_of(one).is_some()) =>
            {
                self.poll_beside_held(function, all).await?
            }
            [this] if let Some(number) = number_of(this) => {
                self.answer_for_held(function, this, number).await?
            }
            _ => self.call_directly(function, args).await?,
        };
        while let Some(future) = self.first_to_release() {
            self.release(future).await?;
        }
        self.observe_bodies();
        Ok(outcome)
    }

    /// True if a rule needs the body that the guest is still writing.
    fn holds(&mut self, function: &InterfaceFunction, args: &[Value], request: &Handle) -> bool {
        if !self.classifier.drafts().is_open(request) {
            return false;
        }
        let facts = self.classify(function, args).facts;
        let holds = self.grants.awaited_body(&facts, &self.evidence()).is_some();
        if !holds && self.journal.is_observed() {
            let call = (self.number + 1, request.clone(), facts);
            self.held.observed.push(call);
        }
        holds
    }

    /// A held request whose body is whole, or never will be.
    fn first_to_release(&self) -> Option<u64> {
        let is_due = |held: &Held| match held {
            Held::Waiting(_, args) => {
                let request = args.first().and_then(Value::as_handle);
                !request.is_some_and(|request| self.classifier.drafts().is_open(request))
            }
            Held::Failed(_) => false,
        };
        let mut requests = self.held.requests.iter();
        requests.find_map(|(future, held)| is_due(held).then_some(*future))
    }

    /// Calls `handle`. The guest gets the real handles in the place of its stand-ins, and the result contains both.
    async fn release(&mut self, future: u64) -> Result<BTreeMap<Handle, Handle>> {
        let mut real = BTreeMap::new();
        let (function, args) = match self.held.requests.remove(&future) {
            Some(Held::Waiting(function, args)) => (function, args),
            other => {
                self.held.requests.extend(other.map(|held| (future, held)));
                return Ok(real);
            }
        };
        let sent = match self.call_directly(&function, args).await? {
            Some(Value::Result(Ok(Some(sent)))) => *sent,
            error => {
                self.held.requests.insert(future, Held::Failed(error));
                return Ok(real);
            }
        };
        let mut replaced = vec![(stand_in(FUTURE, future), Some(sent.clone()))];
        let pollables = self
            .held
            .pollables
            .extract_if(.., |_, (own, _)| *own == future);
        for (number, (_, subscribe)) in Vec::from_iter(pollables) {
            let pollable = self.call_directly(&subscribe, vec![sent.clone()]).await?;
            replaced.push((stand_in(POLLABLE, number), pollable));
        }
        for (old, new) in replaced {
            let Some(Value::Handle(new)) = new else {
                let why = "a held request has not returned its handles";
                return Err(AbortReason::Interrupted(why.to_owned()).into());
            };
            self.handles.replace(&old, &new);
            real.insert(old, new);
        }
        Ok(real)
    }

    /// Answers a function of a stand-in.
    async fn answer_for_held(
        &mut self,
        function: &InterfaceFunction,
        this: &Value,
        number: u64,
    ) -> Result<Option<Value>> {
        let held = &mut self.held;
        Ok(match function.id.name.as_str() {
            "[method]future-incoming-response.subscribe" => {
                let (own, pollable) = held.new_handle(POLLABLE);
                held.pollables.insert(own, (number, function.clone()));
                Some(pollable)
            }
            "[method]future-incoming-response.get" => {
                let got = match held.requests.get_mut(&number) {
                    Some(Held::Failed(error)) => Some(match error.take() {
                        None => Value::err(None),
                        error => Value::ok(error),
                    }),
                    _ => None,
                };
                Some(Value::Option(got.map(Box::new)))
            }
            "[method]pollable.ready" => Some(Value::Bool(held.awaited(this).is_none())),
            "[method]pollable.block" => None,
            "[resource-drop]pollable" | "[resource-drop]future-incoming-response" => {
                held.pollables.remove(&number);
                // Dropping its future cancels a request.
                if let Some(Held::Waiting(_, args)) = held.requests.remove(&number) {
                    let mut unsent = Vec::new();
                    Value::List(args).handles(&mut |handle| unsent.push(handle.clone()));
                    for handle in unsent {
                        let function = drop_function(&handle.resource);
                        self.call_directly(&function, vec![Value::Handle(handle)])
                            .await?;
                    }
                }
                None
            }
            _ => {
                let why = format!("{} cannot take the response of a request", function.id);
                return Err(AbortReason::Guest(why).into());
            }
        })
    }

    /// Reports the requests that have failed, or else waits for the real pollables.
    async fn poll_beside_held(
        &mut self,
        function: &InterfaceFunction,
        all: &[Value],
    ) -> Result<Option<Value>> {
        let (own, real): (Vec<(u32, &Value)>, Vec<_>) = (0..)
            .zip(all)
            .partition(|(_, one)| number_of(one).is_some());
        let failed = own
            .iter()
            .filter(|(_, one)| self.held.awaited(one).is_none());
        let mut ready = Vec::from_iter(failed.map(|(place, _)| *place));
        if ready.is_empty() {
            let list = Value::List(real.iter().map(|(_, one)| (*one).clone()).collect());
            if let Some(Value::List(places)) = self.call_directly(function, vec![list]).await? {
                ready.extend(places.iter().filter_map(|place| match place {
                    Value::U32(place) => Some(real.get(*place as usize)?.0),
                    _ => None,
                }));
            }
        }
        Ok(Some(Value::List(
            ready.into_iter().map(Value::U32).collect(),
        )))
    }

    /// Tells the observer of a replay how the requests have ended that left before their bodies.
    fn observe_bodies(&mut self) {
        let drafts = self.classifier.drafts();
        let ended = |(_, request, _): &mut (u64, Handle, CallFacts)| !drafts.is_open(request);
        for (call, request, facts) in self.held.observed.extract_if(.., ended) {
            let mut facts = drafts.describe(&request, facts);
            if let CallFacts::Http {
                body,
                sending: Sending::Streamed,
                ..
            } = &mut facts
            {
                let message = drafts.message(&request);
                *body = message.as_ref().and_then(body_fields).map(Box::new);
            }
            self.journal.observe_finished(call, facts);
        }
    }

    /// The headers and the body of the request that a call sends, if the host has all of them.
    pub(super) fn whole_request<'a>(
        &self,
        sending: Sending,
        args: &'a [Value],
    ) -> Option<Cow<'a, Value>> {
        let request = args.first()?;
        match sending {
            Sending::Whole => Some(Cow::Borrowed(request)),
            Sending::Streamed => {
                let message = self.classifier.drafts().message(request.as_handle()?);
                message.map(Cow::Owned)
            }
            Sending::Unfinished { .. } | Sending::Response => None,
        }
    }

    /// The denial of a request whose body a rule needs, and which can be held no longer.
    pub(super) fn deny_unfinished(&self, facts: &CallFacts) -> Option<Decision> {
        let CallFacts::Http {
            sending: Sending::Unfinished { too_long, .. },
            ..
        } = facts
        else {
            return None;
        };
        let mut denial = self.grants.awaited_body(facts, &self.evidence())?;
        if let (Decision::Deny { action, .. }, Some(bytes)) = (&mut denial, too_long) {
            let (kib, needed) = (self.limits().call_kib, (*bytes as u64).div_ceil(1024));
            let advice = LimitKey::CallKib.advice(&self.section(), kib, needed);
            *action = format!("{action}, or {advice}");
        }
        Some(denial)
    }
}
