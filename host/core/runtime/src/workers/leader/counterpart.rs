//! The leader's part of an attempt that runs on a worker. It has a task of its own, and takes the attempt's messages in order.

use super::WorkerSessions;
use super::providers::LentProviders;
use crate::activation::recorded_spending::{activate_user, count};
use crate::activation::{
    ActivationError, AttemptOrder, AttemptTask, EndRules, Executed, commit_for_worker,
};
use crate::workers::message::{AttemptMessage, Hold, Reply, Request, Ticket, ToWorker};
use crate::workers::task::{RecordMessage, TaskMessage, own_call};
use crate::workers::wire::Outgoing;
use futures_util::future::OptionFuture;
use manes_engine::deploy::Deployment;
use manes_engine::journal::AttemptContext;
use manes_engine::scheduling::gate::{Gate, LentPlace};
use manes_engine::shared::leader::BudgetRequest;
use manes_engine::shared::live_text::{DraftSource, DraftWriter};
use manes_engine::shared::spending::{ActiveUser, Reservation, RunningSpender};
use manes_format::record::{Envelope, Record, RecordKind};
use manes_format::value::Value;
use manes_ledger::{Entry, LedgerError};
use manes_policy::budget::Charge;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::task::{AbortHandle, JoinSet};

/// The way to an attempt.
pub(super) struct Route {
    pub(super) sessions: Arc<WorkerSessions>,
    pub(super) outgoing: Outgoing<ToWorker>,
    pub(super) ticket: Ticket,
    /// True if it runs in this process, where it uses the leader's gates and texts directly.
    pub(super) is_own: bool,
}

/// How the task of a counterpart has ended.
pub(super) enum Stay {
    Ended(Executed),
    /// The connection has ended first.
    CutOff(Box<Counterpart>),
}

enum Held {
    /// For the call with this number.
    Budget(u64, Reservation),
    Place(#[expect(dead_code, reason = "dropping it frees the place")] LentPlace),
}

pub(super) struct Counterpart {
    route: Route,
    deployment: Arc<Deployment>,
    subject: Arc<AttemptContext>,
    rules: EndRules,
    /// False until its first request. Another host can take such an attempt without any loss.
    pub(super) has_begun: bool,
    providers: Arc<LentProviders>,
    /// The requests that wait, and what the answered ones hold, by their numbers.
    waiting: HashMap<u64, AbortHandle>,
    answers: JoinSet<(u64, Reply, Option<Held>)>,
    held: HashMap<u64, Held>,
    /// The texts of models, by call.
    drafts: HashMap<u64, DraftWriter>,
    _counted: (Option<ActiveUser>, Option<RunningSpender>),
}

impl Counterpart {
    /// Gives an attempt to a worker.
    pub(super) async fn send(
        route: Route,
        order: AttemptOrder,
    ) -> Result<Box<Self>, ActivationError> {
        let context = &route.sessions.context;
        let task = AttemptTask::read(context, &order)?;
        let last = order.work.last_record(&*context.ledger)?;
        let message = Box::new(TaskMessage::new(&order, &task, last));
        let counterpart = Self::new(route, order.deployment, task).await?;
        counterpart
            .route
            .outgoing
            .send(ToWorker::Run(counterpart.route.ticket, message));
        Ok(counterpart)
    }

    /// Takes up an attempt that a worker already runs.
    pub(super) async fn adopt(
        route: Route,
        mut order: AttemptOrder,
        holds: BTreeMap<u64, Hold>,
    ) -> Result<Box<Self>, ActivationError> {
        // Only a new instance would need them. The calls tell which credentials the attempt has met.
        order.work.writes.clear();
        let task = AttemptTask::read(&route.sessions.context, &order)?;
        let spending = task.shared.spending.clone();
        let mut counterpart = Self::new(route, order.deployment, task).await?;
        counterpart.has_begun = true;
        for (number, hold) in holds {
            let held = match hold {
                Hold::Budget {
                    call,
                    grant,
                    is_recorded,
                } => Some(Held::Budget(call, spending.restore(*grant, is_recorded))),
                Hold::Place(name) => counterpart
                    .gate(&name)
                    .map(|gate| Held::Place(gate.lend_now())),
            };
            counterpart.held.extend(held.map(|held| (number, held)));
        }
        Ok(counterpart)
    }

    async fn new(
        route: Route,
        deployment: Arc<Deployment>,
        mut task: AttemptTask,
    ) -> Result<Box<Self>, ActivationError> {
        let context = &route.sessions.context;
        let (credentials, task) = (task.open()?, &task);
        let subject = Arc::new(AttemptContext {
            credentials,
            ..task.subject(&deployment, &task.read_event()?)
        });
        let user = activate_user(context, task, &subject.budgets).await?;
        let sharing =
            (!subject.budgets.is_empty()).then(|| subject.shared.spending.share(subject.flow));
        Ok(Box::new(Self {
            rules: EndRules::of(task, &deployment),
            providers: Arc::new(LentProviders::new(
                context.system.clone(),
                deployment.clone(),
                subject.clone(),
            )),
            route,
            deployment,
            subject,
            has_begun: false,
            waiting: HashMap::new(),
            answers: JoinSet::new(),
            held: HashMap::new(),
            drafts: HashMap::new(),
            _counted: (user, sharing),
        }))
    }

    /// Serves the attempt until it leaves the worker, or until `messages` ends.
    pub(super) async fn serve(
        mut self: Box<Self>,
        mut messages: UnboundedReceiver<AttemptMessage>,
    ) -> Result<Stay, ActivationError> {
        loop {
            let message = tokio::select! {
                biased;
                Some(answer) = self.answers.join_next() => {
                    match answer {
                        Ok((number, reply, held)) if self.waiting.remove(&number).is_some() => {
                            self.held.extend(held.map(|held| (number, held)));
                            if !self.route.sessions.is_ending() {
                                self.reply(number, reply);
                            }
                        }
                        Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
                        Ok(_) | Err(_) => {}
                    }
                    continue;
                }
                message = messages.recv() => message,
            };
            match message {
                None => {
                    self.answers.shutdown().await;
                    self.drafts.clear();
                    return Ok(Stay::CutOff(self));
                }
                Some(AttemptMessage::Request(number, request)) => {
                    self.has_begun = true;
                    let is_last = self.answer(number, request).await;
                    if is_last.is_err() {
                        let _had_failed = self.route.sessions.failed.set(());
                    }
                    if is_last? {
                        return Ok(Stay::Ended(Executed::Recorded));
                    }
                }
                Some(AttemptMessage::Release(number)) => {
                    self.held.remove(&number);
                    self.waiting.remove(&number).inspect(AbortHandle::abort);
                }
                Some(AttemptMessage::Changes(new)) => {
                    self.subject.memory.with(|changes| changes.extend(new))
                }
                Some(AttemptMessage::Text {
                    call,
                    restarts,
                    text,
                }) => self.show(call, restarts, &text),
                Some(AttemptMessage::Cancel(after)) => self
                    .route
                    .outgoing
                    .send(ToWorker::Cancel(self.route.ticket, after)),
                Some(AttemptMessage::Dropped) => return Ok(Stay::Ended(Executed::Dropped)),
                Some(AttemptMessage::Failed(why)) => return Err(ActivationError::Attempt(why)),
            }
        }
    }

    fn reply(&self, number: u64, reply: Reply) {
        self.route
            .outgoing
            .send(ToWorker::Reply(self.route.ticket, number, reply));
    }

    fn reply_later(
        &mut self,
        number: u64,
        answer: impl Future<Output = (Reply, Option<Held>)> + Send + 'static,
    ) {
        let waiting = self.answers.spawn(async move {
            let (reply, held) = answer.await;
            (number, reply, held)
        });
        self.waiting.insert(number, waiting);
    }

    /// Returns true if the request was the last one of the attempt's stay.
    async fn answer(&mut self, number: u64, request: Request) -> Result<bool, LedgerError> {
        let (subject, sessions) = (self.subject.clone(), self.route.sessions.clone());
        match request {
            Request::Append(records) => return self.append(number, records).await,
            Request::Reserve(call, request) => {
                let BudgetRequest {
                    mut needed,
                    most,
                    reserves_time,
                } = *request;
                // The periods of budgets follow one clock.
                needed.charge.time_ns = sessions.context.system.clock.now_ns();
                self.reply_later(number, async move {
                    let shared = &subject.shared;
                    match shared
                        .spending
                        .reserve(&subject.budgets, &needed, most, reserves_time, &shared.slot)
                        .await
                    {
                        Ok(reservation) => {
                            let hold = |grant| {
                                Reply::Held(Hold::Budget {
                                    call,
                                    grant: Box::new(grant),
                                    is_recorded: false,
                                })
                            };
                            (
                                reservation.grant().map_or(Reply::Done, hold),
                                Some(Held::Budget(call, reservation)),
                            )
                        }
                        Err(why) => (Reply::Refused(subject.refusal(&why)), None),
                    }
                });
            }
            Request::CheckBudgets(choice, call) => {
                let checked = subject.check_budgets(choice, &call).await;
                self.reply(
                    number,
                    checked.map_or_else(Reply::Refused, |()| Reply::Done),
                );
            }
            Request::Place(name) => match self.gate(&name) {
                Some(gate) => self.reply_later(number, async move {
                    (
                        Reply::Held(Hold::Place(name)),
                        Some(Held::Place(gate.lend(&subject.agent).await)),
                    )
                }),
                None => self.reply(number, Reply::Held(Hold::Place(name))),
            },
            Request::Cost(target) => self.reply(number, Reply::Cost(self.providers.cost(&target))),
            Request::NewerGrants => {
                let newer = OptionFuture::from(
                    subject
                        .shared
                        .arbiter
                        .as_ref()
                        .map(|arbiter| arbiter.newer_grants()),
                );
                let reply = |grants: Arc<_>| Reply::Grants(serde_json::json!(*grants).to_string());
                self.reply(number, newer.await.flatten().map_or(Reply::Done, reply));
            }
            Request::Once(step, claim) => self.reply_later(number, async move {
                let stepped = OptionFuture::from(
                    subject
                        .shared
                        .arbiter
                        .as_ref()
                        .map(|arbiter| arbiter.once(step, claim)),
                );
                (stepped.await.map_or(Reply::Done, Reply::Once), None)
            }),
            Request::Provide(caller, call) => {
                let providers = self.providers.clone();
                self.reply_later(number, async move {
                    let answer = providers.answer(caller, call).await;
                    // The attempt may outlive this host. So it must learn nothing that the ledger can still lose.
                    if sessions.context.memory.written().await.is_err() {
                        std::future::pending::<()>().await;
                    }
                    (Reply::Answer(Box::new(answer)), None)
                });
            }
        }
        Ok(false)
    }

    /// The gate of a section such as `model.default`, unless the attempt passes that gate itself.
    fn gate(&self, name: &str) -> Option<Gate> {
        let (_, section) = name.split_once('.').filter(|_| !self.route.is_own)?;
        let calls =
            [section.to_owned(), format!("{section}/")].map(|target| [Value::String(target)]);
        let providers = self.deployment.capabilities.values();
        providers
            .flat_map(|provider| calls.iter().filter_map(|args| provider.gate(args)))
            .find(|gate| gate.name() == name)
    }

    fn show(&mut self, call: u64, restarts: bool, text: &str) {
        let Some(live) = self
            .route
            .sessions
            .text
            .as_ref()
            .filter(|_| !self.route.is_own)
        else {
            return;
        };
        let AttemptContext {
            agent,
            flow,
            activation,
            attempt,
            ..
        } = &*self.subject;
        let new = || {
            live.writer(
                *flow,
                DraftSource {
                    agent: agent.clone(),
                    activation: *activation,
                    attempt: *attempt,
                    call,
                },
            )
        };
        let draft = self.drafts.entry(call).or_insert_with(new);
        if restarts {
            draft.restart();
        }
        draft.push(text);
    }

    /// Returns true if the attempt has ended with these records, or waits.
    async fn append(
        &mut self,
        number: u64,
        records: Vec<RecordMessage>,
    ) -> Result<bool, LedgerError> {
        let records: Vec<Record> = records.into_iter().map(RecordMessage::record).collect();
        let own = |record: &Record| {
            Envelope::decode(&record.envelope)
                .ok()
                .filter(|envelope| self.is_own(envelope))
        };
        let Some(envelopes) = records.iter().map(own).collect::<Option<Vec<_>>>() else {
            self.reply(
                number,
                Reply::Refused("the records do not belong to the attempt".to_owned()),
            );
            return Ok(false);
        };
        let last = envelopes.last().cloned();
        records
            .iter()
            .zip(envelopes)
            .for_each(|(record, envelope)| self.note(record, envelope));
        let context = &self.route.sessions.context;
        match &last {
            Some(end) if end.kind() == RecordKind::End => {
                commit_for_worker(
                    context,
                    &self.deployment,
                    &self.subject,
                    self.rules,
                    records,
                    end,
                )
                .await?
            }
            _ => drop(context.ledger.append_when_room(records).await?),
        }
        self.reply(number, Reply::Done);
        Ok(last.is_some_and(|last| {
            matches!(
                last.kind(),
                RecordKind::End | RecordKind::Question | RecordKind::Wait
            )
        }))
    }

    fn is_own(&self, envelope: &Envelope) -> bool {
        let subject = &self.subject;
        match envelope.kind() {
            RecordKind::Event | RecordKind::Cancel => {
                envelope.cause.is_some() && envelope.flow == Some(subject.flow)
            }
            RecordKind::Start
            | RecordKind::Resumed
            | RecordKind::Intent
            | RecordKind::Outcome
            | RecordKind::Question
            | RecordKind::Wait
            | RecordKind::End => {
                envelope.activation == Some(subject.activation)
                    && envelope.attempt == Some(subject.attempt)
            }
            _ => false,
        }
    }

    /// Counts a record for the budgets, and ends what its call holds.
    fn note(&mut self, record: &Record, envelope: Envelope) {
        let (subject, kind) = (&self.subject, envelope.kind());
        // The leader writes the changes of the memory and the events of tasks, which can repeat the worker's credentials.
        let keys = self.route.sessions.context.ledger.keyring();
        if let Some(hidden) = record.body.as_ref().and_then(|(_, body)| keys.hidden(body)) {
            subject.credentials.learn(&hidden);
        }
        // An earlier leader may have answered the call that starts a task.
        let is_new_task = match (kind, envelope.task, envelope.activation) {
            (RecordKind::Event, Some(task), Some(owner)) => subject.shared.tasks.with(|tasks| {
                let is_new = !tasks.are_of(&owner, &[task]);
                tasks.announce(task, owner, envelope.time_ns);
                is_new
            }),
            _ => false,
        };
        let call = own_call(&envelope);
        if call.is_none() && !is_new_task {
            return;
        }
        let reservation = self.held.values_mut().find_map(|held| match held {
            Held::Budget(own, reservation) if Some(*own) == call => Some(reservation),
            _ => None,
        });
        let entry = Entry {
            index: 0,
            leaf: record.leaf(),
            envelope: Arc::new(envelope),
            body: None,
            hidden: None,
        };
        let time_ns = self.route.sessions.context.system.clock.now_ns();
        let complete = |charge| Charge {
            flow: subject.flow,
            activation: subject.activation,
            agent: subject.agent.clone(),
            time_ns,
            ..charge
        };
        subject
            .shared
            .spending
            .count_record(reservation, |spending| count(spending, &entry, complete));
        if let (RecordKind::Outcome, Some(call)) = (kind, call) {
            self.held
                .retain(|_, held| !matches!(held, Held::Budget(own, _) if *own == call));
            self.drafts.remove(&call);
        }
    }
}
