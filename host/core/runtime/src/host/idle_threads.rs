//! Erases the threads that nobody has used for a time: their memory, and the content of their flows.
//!
//! One append removes all entries of a thread while no event can arrive, so a turn finds all of its memory or none. Bodies are
//! erased afterwards. The bodies that name the thread go last, so the next round finds what a crash has left.

use super::{Host, HostError};
use crate::query;
use manes_engine::content::event::Event;
use manes_engine::recorded::bodies::MemoryBody;
use manes_format::ids::{FlowId, UserId};
use manes_format::record::{Envelope, Record, RecordKind};
use manes_ledger::records::Records as _;
use manes_ledger::{LedgerError, RecordQuery, RecordRanges, Tag};
use manes_memory::{StoredThread, ThreadPrefix, current_records};
use std::collections::{BTreeMap, BTreeSet};

const PRINCIPAL: &str = "host";
/// The threads that share one append. New events wait meanwhile.
const THREADS_AT_ONCE: usize = 32;

/// The moment since which an idle thread has not been used.
#[derive(Clone, Copy)]
struct Since {
    time_ns: u64,
    position: u64,
}

/// The content of threads whose entries were removed.
#[derive(Default)]
struct Ended {
    /// The length of the ledger at the end of each thread. Later records belong to a new thread with the same name.
    threads: BTreeMap<ThreadPrefix, u64>,
    records: BTreeSet<u64>,
}

impl Host {
    /// Erases the threads that were last used before this time, and returns their number. It blocks, and the caller must not drop
    /// the future. The servers of a shared ledger keep the content until they are scrubbed.
    pub(crate) async fn erase_idle_threads(&self, time_ns: u64) -> Result<u64, HostError> {
        let _one = self.forgetting.lock().await;
        let position = self.ledger().first_since(time_ns)?;
        let since = Since { time_ns, position };
        let unpublished = self.unpublished().await?;
        let waiting = BTreeSet::from_iter(unpublished.into_iter().map(|event| event.flow));
        let mut idle = Vec::new();
        for prefix in self.threads_with_content(position).await? {
            let thread = self.memory().entries().await?.thread(&prefix)?;
            let flows = self.flows_if_idle(&thread, since).await?;
            if flows.is_some_and(|flows| flows.is_disjoint(&waiting)) {
                idle.push(prefix);
            }
        }
        if idle.is_empty() {
            return Ok(0);
        }
        // A ledger that cannot erase refuses here, before anything has changed.
        self.erase(0, Vec::new(), PRINCIPAL).await?;
        let mut ended = Ended::default();
        for threads in idle.chunks(THREADS_AT_ONCE) {
            self.end_threads(threads, since, &mut ended).await?;
        }
        // This also makes the removals durable in the file, which cannot learn them from erased records.
        self.memory().scrub().await?;
        let count = ended.threads.len() as u64;
        self.erase_ended(ended).await?;
        Ok(count)
    }

    async fn threads_with_content(&self, before: u64) -> Result<BTreeSet<ThreadPrefix>, HostError> {
        let mut threads = self.memory().entries().await?.threads()?;
        self.each_change_of_thread(|prefix, _| threads.extend([prefix]))?;
        for (user, thread) in manes_files::history::threads(self.ledger())? {
            threads.extend(ThreadPrefix::of_names(user.as_deref(), &thread));
        }
        let roots = self.ledger().positions(&RecordQuery::Roots {
            last: usize::MAX,
            before,
        })?;
        self.ledger().each_at(&roots, |root| {
            threads.extend(root.envelope.thread.and_then(|_| {
                let audience =
                    Event::from_record(&root.envelope, root.body.as_deref()?)?.audience();
                let user = audience.user.map(|user| user.name);
                ThreadPrefix::of_names(user.as_deref(), &audience.thread?.name)
            }));
        })?;
        Ok(threads)
    }

    fn each_change_of_thread(
        &self,
        mut visit: impl FnMut(ThreadPrefix, u64),
    ) -> Result<(), LedgerError> {
        let ledger = self.ledger();
        ledger.each_at(&ledger.positions(&RecordQuery::Memory)?, |entry| {
            if entry.envelope.kind() == RecordKind::Memory
                && let Some(body) = entry.body.as_deref().and_then(MemoryBody::decode)
                && let Some(prefix) = ThreadPrefix::of_key(&body.key)
            {
                visit(prefix, entry.index);
            }
        })
    }

    /// The flows of a thread, including forks. `None` if the thread is in use.
    async fn flows_if_idle(
        &self,
        thread: &StoredThread,
        since: Since,
    ) -> Result<Option<BTreeSet<FlowId>>, HostError> {
        let ledger = self.ledger();
        let roots = match thread.id {
            Some(id) => ledger.positions(&RecordQuery::Tagged(Tag::Thread(id)))?,
            None => Vec::new(),
        };
        if thread.changed_ns >= since.time_ns || roots.last() >= Some(&since.position) {
            return Ok(None);
        }
        let mut flows = BTreeSet::new();
        ledger.each_at(&roots, |root| flows.extend(root.envelope.flow))?;
        // The answer comes when the records of the flows that have just ended are in the index.
        let mut is_used = !self.open_among(flows.clone()).await?.0.is_empty();
        for flow in &flows {
            let mut recent = ledger.positions(&RecordQuery::Flow(*flow))?;
            recent.retain(|position| *position >= since.position);
            ledger.each_at(&recent, |entry| {
                is_used |= entry.envelope.kind() != RecordKind::Dismiss
            })?;
        }
        Ok((!is_used).then_some(flows))
    }

    /// Removes the entries, and dismisses the dead letters, of those threads that are still idle.
    async fn end_threads(
        &self,
        threads: &[ThreadPrefix],
        since: Since,
        ended: &mut Ended,
    ) -> Result<(), HostError> {
        let ledger = self.ledger();
        let _no_decision = self.decisions.lock().await;
        let _no_arrival = self.arrivals.write().await;
        let mut idle = Vec::new();
        for prefix in threads {
            let thread = self.memory().entries().await?.thread(prefix)?;
            let flows = self.flows_if_idle(&thread, since).await?;
            idle.extend(flows.map(|flows| (prefix, flows)));
        }
        let locked = self.memory().prepare(BTreeMap::new(), None).await?;
        let (mut records, mut prefixes, mut all_flows) = (Vec::new(), Vec::new(), Vec::new());
        for (prefix, flows) in idle {
            // An operator may have changed an entry meanwhile.
            let thread = locked.entries().thread(prefix)?;
            if thread.changed_ns >= since.time_ns {
                continue;
            }
            for key in thread.keys {
                let version = locked.entries().version(&key)?.0 + 1;
                records.push(self.removal(key, version, thread.user));
            }
            if let Some(id) = thread.id {
                records.extend(manes_files::history::ends(ledger, id, self.now_ns())?);
            }
            prefixes.push(prefix);
            all_flows.extend(flows);
        }
        for flow in &all_flows {
            ended
                .records
                .extend(ledger.positions(&RecordQuery::Flow(*flow))?);
            for letter in query::dead_letters_of(ledger, *flow)?.0 {
                tracing::warn!(%flow, "`retain_threads` dismisses a dead letter of an idle thread");
                records.push(self.dismissal(letter, PRINCIPAL));
            }
        }
        if !records.is_empty() {
            ledger.append(records.clone()).await?;
        }
        let end = *ledger.ordered().borrow();
        locked.apply(&records);
        let mut entries = self.memory().entries().await?;
        for prefix in prefixes {
            entries.forget_removed(prefix)?;
            ended.threads.insert(prefix.clone(), end);
        }
        Ok(entries.forget_flows(&all_flows)?)
    }

    fn removal(&self, key: String, version: u64, user: Option<UserId>) -> Record {
        let system = &self.context.system;
        let envelope = Envelope {
            flow: Some(FlowId(system.salt())),
            user,
            ..self.command_envelope(RecordKind::Memory, PRINCIPAL)
        };
        let body = MemoryBody {
            key,
            value: None,
            version,
        };
        Record::new(envelope, Some((system.salt(), body.encode())), true)
    }

    async fn erase_ended(
        &self,
        Ended {
            threads,
            mut records,
        }: Ended,
    ) -> Result<(), LedgerError> {
        // The flows may have written entries outside of their threads.
        let current = current_records(self.ledger())?;
        records.retain(|position| !current.contains(position));
        let mut removals = BTreeSet::new();
        self.each_change_of_thread(|prefix, position| {
            if threads.get(&prefix).is_some_and(|end| position < *end) {
                match current.contains(&position) {
                    true => removals.insert(position),
                    false => records.insert(position),
                };
            }
        })?;
        // A value whose removal was erased before it would be current again.
        self.erase_backwards(&records).await?;
        self.erase_backwards(&removals).await
    }

    /// Begins with the last segment, so that a root event outlasts the rest of its flow.
    async fn erase_backwards(&self, positions: &BTreeSet<u64>) -> Result<(), LedgerError> {
        let segments: Vec<_> = (0..).zip(self.ledger().segments()).collect();
        for (segment, records) in segments.into_iter().rev() {
            let own: RecordRanges = positions.range(records).map(|at| *at..at + 1).collect();
            if !own.is_empty() {
                self.erase(segment, own.as_slice().to_vec(), PRINCIPAL)
                    .await?;
            }
        }
        Ok(())
    }
}
