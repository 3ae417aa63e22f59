//! One worker, through all of its connections to this leader.

use super::counterpart::{Counterpart, Route, Stay};
use super::{RETURN_MAX, WorkerEvent, WorkerHandle, WorkerOrder, WorkerSessions, providers};
use crate::activation::ActivationError;
use crate::proof::{ProofError, SignedProof};
use crate::workers::message::{
    Adoption, AttemptMessage, FromWorker, Offer, Ticket, ToWorker, WorkerInfo,
};
use crate::workers::wire::{Incoming, Outgoing};
use futures_util::FutureExt as _;
use std::collections::{BTreeMap, HashMap};
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use tokio::sync::mpsc::{self, UnboundedReceiver, UnboundedSender};
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::time::timeout;

/// A connection after its first messages.
#[derive(Debug)]
pub(super) struct Connection {
    pub(super) incoming: Incoming<FromWorker>,
    pub(super) outgoing: Outgoing<ToWorker>,
    pub(super) offers: Vec<Offer>,
    /// The connection ends with either side of this channel.
    pub(super) caller: oneshot::Sender<()>,
}

pub(super) struct Session {
    sessions: Arc<WorkerSessions>,
    worker: WorkerInfo,
    is_own: bool,
    connections: UnboundedReceiver<Connection>,
    inboxes: HashMap<Ticket, UnboundedSender<AttemptMessage>>,
    counterparts: JoinSet<(Ticket, Result<Stay, ActivationError>)>,
    /// They keep their budgets and places while the worker may come back.
    cut_off: HashMap<Ticket, Box<Counterpart>>,
    /// The receivers of proofs, by the numbers of the orders.
    proofs: HashMap<u64, oneshot::Sender<Result<SignedProof, ProofError>>>,
    ordered_proofs: u64,
}

impl Session {
    pub(super) fn new(
        sessions: Arc<WorkerSessions>,
        worker: WorkerInfo,
        is_own: bool,
        connections: UnboundedReceiver<Connection>,
    ) -> Self {
        Self {
            sessions,
            worker,
            is_own,
            connections,
            inboxes: HashMap::new(),
            counterparts: JoinSet::new(),
            cut_off: HashMap::new(),
            proofs: HashMap::new(),
            ordered_proofs: 0,
        }
    }

    pub(super) async fn run(mut self) {
        let mut next = self.connections.recv().await;
        while let Some(mut connection) = next {
            next = self.serve(&mut connection).await;
            connection.outgoing.close();
            drop(connection);
            self.tell(WorkerEvent::Leaving);
            self.proofs.clear();
            self.inboxes.clear();
            // The records that have arrived must be in the ledger before any host continues these attempts.
            while let Some(Ok(ended)) = self.counterparts.join_next().await {
                self.ended(ended);
            }
            if next.is_none() && self.cut_off.values().any(|attempt| attempt.has_begun) {
                next = self.await_return().await;
            }
        }
        self.tell(WorkerEvent::Left);
        self.sessions
            .all
            .send_modify(|all| drop(all.remove(&self.worker.id)));
    }

    /// The next connection of the worker, if it comes soon. Time in which this host cannot reach the server does not count.
    async fn await_return(&mut self) -> Option<Connection> {
        let WorkerSessions {
            context, events, ..
        } = &*self.sessions;
        loop {
            let was_stuck = context.ledger.is_stuck();
            tokio::select! {
                biased;
                () = events.closed() => return None,
                next = timeout(RETURN_MAX, self.connections.recv()) => if next.is_ok() || !(was_stuck || context.ledger.is_stuck()) {
                    return next.ok().flatten();
                }
            }
        }
    }

    fn tell(&self, event: WorkerEvent) {
        // The router may have ended.
        let _ = self.sessions.events.send((self.worker.id, event));
    }

    /// Serves a connection to its end. Returns the next one, if that is the reason.
    async fn serve(&mut self, connection: &mut Connection) -> Option<Connection> {
        let Connection {
            incoming,
            outgoing,
            offers,
            caller,
        } = connection;
        let (orders, mut inbox) = mpsc::unbounded_channel();
        let adopted = self.adopt(std::mem::take(offers), orders, outgoing).await?;
        let mut all = self.sessions.all.subscribe();
        self.sessions.all.send_modify(|all| {
            all.get_mut(&self.worker.id)
                .into_iter()
                .for_each(|own| own.has_offered = true)
        });
        tokio::select! {
            biased;
            () = self.sessions.begun.wait() => self.welcome(adopted, &mut inbox, outgoing),
            () = self.sessions.events.closed() => return None,
        }
        loop {
            tokio::select! {
                biased;
                next = self.connections.recv() => return next,
                () = caller.closed() => return None,
                Ok(()) = all.changed() => {
                    let peers = all.borrow().iter().filter(|(id, other)| **id != self.worker.id && !other.is_own).map(|(id, _)| *id).collect();
                    if !self.sessions.is_ending() {
                        outgoing.send(ToWorker::Peers(peers));
                    }
                }
                Some(Ok(ended)) = self.counterparts.join_next() => self.ended(ended),
                // Without an order, the router has ended.
                order = inbox.recv() => self.pass_on(order?, outgoing),
                message = incoming.recv() => self.handle(message?),
            }
        }
    }

    /// Introduces the worker to the router, and takes up the attempts that it may continue. `None` if the router has ended.
    async fn adopt(
        &mut self,
        offers: Vec<Offer>,
        orders: UnboundedSender<WorkerOrder>,
        outgoing: &Outgoing<ToWorker>,
    ) -> Option<BTreeMap<Ticket, Adoption>> {
        let (adopted, answer) = oneshot::channel();
        self.tell(WorkerEvent::Joined {
            handle: WorkerHandle {
                name: self.worker.name.clone(),
                cores: self.worker.cores,
                is_own: self.is_own,
                orders,
            },
            offers: offers
                .iter()
                .map(|offer| {
                    (
                        offer.ticket,
                        offer.attempt,
                        [offer.confirmed.last, offer.sent.last],
                    )
                })
                .collect(),
            adopted,
        });
        let mut orders = answer.await.ok()?;
        let mut adopted = BTreeMap::new();
        for Offer {
            ticket,
            confirmed,
            sent,
            ..
        } in offers
        {
            let Some((order, last)) = orders.remove(&ticket) else {
                continue;
            };
            let has_arrived = confirmed.last != Some(last);
            let holds = if has_arrived {
                sent.holds
            } else {
                confirmed.holds
            };
            match Counterpart::adopt(self.route(ticket, outgoing), order, holds).await {
                Ok(counterpart) => {
                    let adoption = Adoption {
                        has_arrived,
                        cancelled: None,
                    };
                    adopted.insert(ticket, adoption);
                    self.spawn(ticket, std::future::ready(Ok(counterpart)));
                }
                Err(error) => self.tell(WorkerEvent::Ended(ticket, Err(error))),
            }
            self.cut_off.remove(&ticket);
        }
        self.cut_off.clear();
        Some(adopted)
    }

    /// Lets the adopted attempts go on, with the cancellations among the orders so far.
    fn welcome(
        &mut self,
        mut adopted: BTreeMap<Ticket, Adoption>,
        inbox: &mut UnboundedReceiver<WorkerOrder>,
        outgoing: &Outgoing<ToWorker>,
    ) {
        let mut others = Vec::new();
        while let Ok(order) = inbox.try_recv() {
            match order {
                WorkerOrder::Cancel(ticket, after)
                    if let Some(adoption) = adopted.get_mut(&ticket) =>
                {
                    adoption.cancelled = Some(after);
                }
                order => others.push(order),
            }
        }
        outgoing.send(ToWorker::Welcome(adopted));
        for order in others {
            self.pass_on(order, outgoing);
        }
    }

    fn route(&self, ticket: Ticket, outgoing: &Outgoing<ToWorker>) -> Route {
        Route {
            sessions: self.sessions.clone(),
            outgoing: outgoing.clone(),
            ticket,
            is_own: self.is_own,
        }
    }

    fn spawn(
        &mut self,
        ticket: Ticket,
        opening: impl Future<Output = Result<Box<Counterpart>, ActivationError>> + Send + 'static,
    ) {
        let (inbox, messages) = mpsc::unbounded_channel();
        self.inboxes.insert(ticket, inbox);
        let serving =
            AssertUnwindSafe(async { opening.await?.serve(messages).await }).catch_unwind();
        let panicked = |_| Err(ActivationError::Attempt("its task panicked".to_owned()));
        self.counterparts
            .spawn(async move { (ticket, serving.await.unwrap_or_else(panicked)) });
    }

    fn ended(&mut self, (ticket, stay): (Ticket, Result<Stay, ActivationError>)) {
        self.inboxes.remove(&ticket);
        match stay {
            Ok(Stay::CutOff(counterpart)) => drop(self.cut_off.insert(ticket, counterpart)),
            Ok(Stay::Ended(executed)) => self.tell(WorkerEvent::Ended(ticket, Ok(executed))),
            Err(error) => self.tell(WorkerEvent::Ended(ticket, Err(error))),
        }
    }

    fn pass_on(&mut self, order: WorkerOrder, outgoing: &Outgoing<ToWorker>) {
        match order {
            WorkerOrder::Prepare(deployment) => {
                outgoing.send(ToWorker::Prepare(providers::describe(&deployment)))
            }
            WorkerOrder::Run(ticket, order) => self.spawn(
                ticket,
                Counterpart::send(self.route(ticket, outgoing), *order),
            ),
            WorkerOrder::Cancel(ticket, after) => {
                self.handle(FromWorker::Attempt(ticket, AttemptMessage::Cancel(after)))
            }
            WorkerOrder::Prove(tasks, reply) => {
                self.ordered_proofs += 1;
                self.proofs.insert(self.ordered_proofs, reply);
                outgoing.send(ToWorker::Prove {
                    number: self.ordered_proofs,
                    tasks,
                });
            }
        }
    }

    fn handle(&mut self, message: FromWorker) {
        match message {
            FromWorker::Hello(_) | FromWorker::Offers(_) => {}
            FromWorker::Attempt(ticket, message) => {
                if let Some(inbox) = self.inboxes.get(&ticket) {
                    drop(inbox.send(message));
                }
            }
            FromWorker::Proved { number, result } => {
                drop(self.proofs.remove(&number).map(|reply| reply.send(result)))
            }
            FromWorker::Began(ticket) => self.tell(WorkerEvent::Began(ticket)),
            FromWorker::Leaving => self.tell(WorkerEvent::Leaving),
            FromWorker::Prepared {
                deployment,
                is_ready,
            } => self.tell(WorkerEvent::Prepared {
                deployment,
                is_ready,
            }),
        }
    }
}
