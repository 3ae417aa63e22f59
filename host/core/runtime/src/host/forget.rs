//! Erases everything about one user.
//!
//! One append forgets the name and cancels the open flows, without undoing them. From then on nothing new gets the user's id, and the rest follows from
//! this id alone. So any later host can finish the erasure, and a new event with the same name belongs to a new user.

use super::{Host, HostError, check_name};
use crate::query;
use crate::router::RouterCommand;
use manes_api::{DeadLetter, ForgetReply, WriteView};
use manes_engine::recorded::bodies::MemoryBody;
use manes_format::ids::{FlowId, UserId};
use manes_format::record::{Envelope, Record, RecordKind};
use manes_ledger::records::Records as _;
use manes_ledger::{EraseRequest, LedgerError, RecordQuery, Tag};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;
use tokio::runtime::{Handle, RuntimeFlavor};

/// The time between two looks at the cancelled attempts.
const CHECK_INTERVAL: Duration = Duration::from_millis(10);

/// The records of one user.
#[derive(Debug, Default)]
struct UserRecords {
    /// The positions of the records that have a body.
    bodies: BTreeSet<u64>,
    /// The keys of the current entries that the user's flows have written for everybody. Their records are not among `bodies`.
    shared: Vec<String>,
    dead: Vec<DeadLetter>,
    questions: usize,
}

/// Runs work that reads or writes much, while other threads take over the tasks of this one.
async fn blocking<T>(work: impl Future<Output = T>) -> T {
    let runtime = Handle::current();
    match runtime.runtime_flavor() {
        RuntimeFlavor::CurrentThread => work.await,
        _ => tokio::task::block_in_place(|| runtime.block_on(work)),
    }
}

impl Host {
    /// Erases a user, and returns what the ledger had about them. With `dry_run`, it only finishes an earlier erasure. The caller
    /// must not drop the future.
    ///
    /// # Errors
    /// The disk or the server of a shared ledger has failed or is full. The next call, or the next host, finishes an erasure that has begun.
    pub async fn forget(
        &self,
        name: &str,
        dry_run: bool,
        principal: &str,
    ) -> Result<ForgetReply, HostError> {
        check_name(name)?;
        let _one = self.forgetting.lock().await;
        self.finish_forgetting().await?;
        let found = self.memory().entries().await?.user(name)?;
        let Some(user) = found.map(|user| user.id()) else {
            return Ok(ForgetReply::default());
        };
        let flows = blocking(async { self.flows_of(user) }).await?;
        let records = blocking(self.records_of(user, &flows)).await?;
        let entries = self.memory().entries().await?.count(user)?;
        let count = flows.len() as u64;
        let mut unpublished = self.unpublished().await?;
        unpublished.retain(|event| flows.contains(&event.flow));
        let (open, _) = self.open_among(flows).await?;
        let mut reply = ForgetReply {
            known: true,
            flows: count,
            open_flows: open.len() as u64,
            effects: Vec::new(),
            dead_letters: records.dead.len() as u64,
            questions: records.questions as u64,
            unpublished: unpublished.len() as u64,
            entries,
            bodies: records.bodies.len() as u64,
            shared_keys: records.shared,
            record: None,
        };
        if dry_run {
            reply.effects = blocking(async { self.effects_of(&open) }).await?;
        } else {
            // A ledger that cannot erase refuses here, before anything has changed.
            blocking(self.erase(0, Vec::new(), principal)).await?;
            let mut cancelled = BTreeSet::new();
            let begin = async {
                cancelled = self.begin_forgetting(user, principal).await?;
                Ok::<_, HostError>(())
            };
            self.end_tokens_after(name, blocking(begin)).await?;
            self.attempts_have_ended(&cancelled).await?;
            reply.effects = blocking(async { self.effects_of(&cancelled) }).await?;
            reply.record = self.finish_forgetting().await?;
        }
        Ok(reply)
    }

    fn effects_of(&self, flows: &BTreeSet<FlowId>) -> Result<Vec<WriteView>, HostError> {
        let mut effects = Vec::new();
        for flow in flows {
            effects.extend(query::left_behind(&query::gather(self.ledger(), *flow)?));
        }
        Ok(effects)
    }

    /// Resolves when the records of the ended attempts are durable, and so in the index.
    async fn attempts_have_ended(&self, flows: &BTreeSet<FlowId>) -> Result<(), HostError> {
        while self.open_among(flows.clone()).await?.1 {
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
        Ok(())
    }

    /// Returns the flows that it has cancelled.
    async fn begin_forgetting(
        &self,
        user: UserId,
        principal: &str,
    ) -> Result<BTreeSet<FlowId>, HostError> {
        let _no_decision = self.decisions.lock().await;
        let _no_arrival = self.arrivals.write().await;
        let (open, _) = self.open_among(self.flows_of(user)?).await?;
        let cancel = |flow| Envelope {
            flow: Some(flow),
            ..self.command_envelope(RecordKind::Cancel, principal)
        };
        let forget = Envelope {
            user: Some(user),
            ..self.command_envelope(RecordKind::Forget, principal)
        };
        let envelopes = open.iter().copied().map(cancel).chain([forget]);
        let records: Vec<Record> = envelopes
            .map(|envelope| Record::new(envelope, None, true))
            .collect();
        let locked = self.memory().prepare(BTreeMap::new(), None).await?;
        self.ledger().append(records.clone()).await?;
        locked.apply(&records);
        Ok(open)
    }

    /// Finishes the last erasure if it is unfinished, and returns the position of the record that says so.
    pub(super) async fn finish_forgetting(&self) -> Result<Option<u64>, HostError> {
        let ledger = self.ledger();
        match query::unfinished_forgetting(ledger)? {
            Some(last) => {
                let user = last.envelope.user.unwrap_or_default();
                let principal = last.envelope.principal.as_deref().unwrap_or_default();
                blocking(self.erase_user(user, principal)).await?;
                let done = Envelope {
                    user: Some(user),
                    cause: Some(last.leaf),
                    ..self.command_envelope(RecordKind::Forgotten, principal)
                };
                Ok(Some(
                    ledger
                        .append(vec![Record::new(done, None, true)])
                        .await?
                        .first,
                ))
            }
            None => Ok(None),
        }
    }

    /// True while erased content may still be in the ledger or on its server.
    #[must_use]
    pub fn has_unfinished_erasure(&self) -> bool {
        self.ledger().needs_scrub()
            || matches!(query::unfinished_forgetting(self.ledger()), Ok(Some(_)))
    }

    /// Finishes all erasures that have begun.
    pub(super) async fn finish_erasures(&self) -> Result<(), HostError> {
        let _one = self.forgetting.lock().await;
        self.finish_forgetting().await?;
        Ok(self.ledger().scrub().await?)
    }

    async fn erase_user(&self, user: UserId, principal: &str) -> Result<(), HostError> {
        let flows = self.flows_of(user)?;
        // Events far back in a queue are closed later, with records that have nothing of the user.
        self.attempts_have_ended(&flows).await?;
        for builtin in &self.builtin {
            builtin.forget(user).await;
        }
        let UserRecords { bodies, dead, .. } = self.records_of(user, &flows).await?;
        if !dead.is_empty() {
            let dismissals = dead
                .into_iter()
                .map(|letter| self.dismissal(letter, principal));
            self.ledger().append(dismissals.collect()).await?;
        }
        for (segment, records) in (0..).zip(self.ledger().segments()) {
            let own = bodies
                .range(records)
                .map(|position| *position..position + 1);
            let own: Vec<_> = own.collect();
            if !own.is_empty() {
                self.erase(segment, own, principal).await?;
            }
        }
        self.memory().scrub().await?;
        Ok(self.ledger().scrub().await?)
    }

    pub(super) async fn erase(
        &self,
        segment: u32,
        records: Vec<Range<u64>>,
        principal: &str,
    ) -> Result<(), LedgerError> {
        let request = EraseRequest {
            segment,
            records,
            principal: principal.to_owned(),
            dry_run: false,
        };
        self.ledger().erase(request).await.map(drop)
    }

    pub(super) async fn open_among(
        &self,
        flows: BTreeSet<FlowId>,
    ) -> Result<(BTreeSet<FlowId>, bool), HostError> {
        self.ask(|reply| RouterCommand::OpenAmong { flows, reply })
            .await
    }

    fn flows_of(&self, user: UserId) -> Result<BTreeSet<FlowId>, LedgerError> {
        let mut flows = BTreeSet::new();
        let roots = self
            .ledger()
            .positions(&RecordQuery::Tagged(Tag::Flows(user)))?;
        self.ledger()
            .each_at(&roots, |root| flows.extend(root.envelope.flow))?;
        Ok(flows)
    }

    async fn records_of(
        &self,
        user: UserId,
        flows: &BTreeSet<FlowId>,
    ) -> Result<UserRecords, HostError> {
        let ledger = self.ledger();
        let mut found = UserRecords::default();
        let mut positions = ledger.positions(&RecordQuery::Tagged(Tag::User(user)))?;
        for flow in flows {
            positions.extend(ledger.positions(&RecordQuery::Flow(*flow))?);
            let (dead, waiting) = query::dead_letters_of(ledger, *flow)?;
            found.dead.extend(dead);
            found.questions += waiting.len();
        }
        positions.sort_unstable();
        let mut shared = Vec::new();
        ledger.each_at(&positions, |entry| {
            let Some(body) = &entry.body else { return };
            found.bodies.insert(entry.index);
            if entry.envelope.kind() == RecordKind::Memory && entry.envelope.user.is_none() {
                shared.extend(
                    MemoryBody::decode(body).map(|body| (entry.index, body.key, body.version)),
                );
            }
        })?;
        let entries = self.memory().entries().await?;
        for (position, key, version) in shared {
            if entries.version(&key)?.0 == version {
                found.bodies.remove(&position);
                found.shared.push(key);
            }
        }
        Ok(found)
    }
}
