//! Admits at most `concurrency` turns to the sandboxes of a section. A turn keeps its claim between its calls, and others wait in their order.
//!
//! The records of its flow tell when a turn is over. They are read only while another turn waits.

use crate::history::{Line, Owner};
use manes_engine::scheduling::gate::{Turn, Usher};
use manes_engine::scheduling::lease::Lease;
use manes_format::ids::{ActivationId, EventKey, ThreadId};
use manes_format::record::RecordKind;
use manes_ledger::records::Records as _;
use manes_ledger::{Ledger, LedgerError, RecordQuery};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;

const ROUND: Duration = Duration::from_millis(50);
/// A turn in which nothing runs keeps its claim for five seconds. That bridges the steps of a workflow, but not a wait for people.
const PARKED_ROUNDS: u32 = 100;
/// After ten minutes without a call, its sandbox has ended anyway.
const IDLE_ROUNDS: u32 = 12_000;

/// A turn, and the name of a section.
type Key = (Turn, String);

struct Claim {
    key: Key,
    /// Each running call holds a copy.
    calls: Arc<()>,
    idle_rounds: u32,
}

struct Waiting {
    key: Key,
    most: usize,
    seated: oneshot::Sender<Lease>,
}

#[derive(Default)]
struct Queue {
    /// The most recently used one comes last.
    claims: Vec<Claim>,
    waiting: Vec<Waiting>,
    is_watched: bool,
}

pub(crate) struct Turns {
    ledger: Arc<dyn Ledger>,
    queue: Mutex<Queue>,
}

impl Queue {
    fn admit(&mut self) {
        for call in std::mem::take(&mut self.waiting)
            .into_iter()
            .filter(|call| !call.seated.is_closed())
        {
            let known = self
                .claims
                .extract_if(.., |claim| claim.key == call.key)
                .next();
            if known.is_none()
                && self
                    .claims
                    .iter()
                    .filter(|claim| claim.key.1 == call.key.1)
                    .count()
                    >= call.most
            {
                self.waiting.push(call);
                continue;
            }
            let calls = known.map(|claim| claim.calls).unwrap_or_default();
            let held = calls.clone();
            let _may_be_cancelled = call.seated.send(Lease::new(|| drop(held)));
            self.claims.push(Claim {
                key: call.key,
                calls,
                idle_rounds: 0,
            });
        }
    }

    /// The claims without a running call in the sections for which turns wait.
    fn contested(&mut self) -> Vec<Key> {
        let is_wanted = |claim: &&mut Claim| {
            Arc::strong_count(&claim.calls) == 1
                && self.waiting.iter().any(|call| call.key.1 == claim.key.1)
        };
        let claims = self.claims.iter_mut().filter(is_wanted).map(|claim| {
            claim.idle_rounds += 1;
            claim.key.clone()
        });
        claims.collect()
    }

    fn release(&mut self, key: &Key, is_at_work: bool) {
        // Two turns could otherwise wait for each other's sections.
        let is_waiting = self.waiting.iter().any(|call| call.key.0 == key.0);
        let is_wanted = self.waiting.iter().any(|call| call.key.1 == key.1);
        let is_over = |claim: &Claim| {
            claim.idle_rounds
                > if is_at_work && !is_waiting {
                    IDLE_ROUNDS
                } else {
                    0
                }
        };
        self.claims
            .retain(|claim| !(is_wanted && claim.key == *key && is_over(claim)));
        self.admit();
    }
}

impl Turns {
    pub(crate) fn new(ledger: Arc<dyn Ledger>) -> Self {
        Self {
            ledger,
            queue: Mutex::default(),
        }
    }

    pub(crate) fn usher(self: &Arc<Self>, name: &str, most: u32) -> Box<dyn Usher> {
        Box::new(OfSection {
            turns: self.clone(),
            name: name.to_owned(),
            most: most as usize,
        })
    }

    /// True if an admitted turn may be using this workspace.
    pub(crate) fn is_claimed(&self, line: &Line) -> bool {
        self.queue.lock().claims.iter().any(
            |Claim {
                 key: ((flow, thread), name),
                 ..
             }| {
                *name == line.name
                    && (line.owner == Owner::Flow(*flow)
                        || thread.map(Owner::Thread) == Some(line.owner))
            },
        )
    }

    /// Runs until no turn waits. A timer of tokio would make the virtual clock of a test jump.
    fn watch(&self) {
        let mut known = HashMap::<Key, Progress>::new();
        loop {
            let contested = self.queue.lock().contested();
            for key in contested {
                let is_at_work = known
                    .entry(key.clone())
                    .or_default()
                    .is_at_work(&self.ledger, key.0);
                self.queue.lock().release(&key, is_at_work.unwrap_or(false));
            }
            let mut queue = self.queue.lock();
            queue.admit();
            known.retain(|key, _| queue.claims.iter().any(|claim| claim.key == *key));
            queue.is_watched = !queue.waiting.is_empty();
            if !queue.is_watched {
                return;
            }
            drop(queue);
            std::thread::sleep(ROUND);
        }
    }
}

/// What the records of a flow have said so far.
#[derive(Default)]
struct Progress {
    records: usize,
    /// The rounds since the last new record.
    quiet_rounds: u32,
    threads: HashMap<EventKey, ThreadId>,
    /// The thread of each open attempt, and whether it runs. A task names no thread.
    open: HashMap<ActivationId, (Option<ThreadId>, bool)>,
}

impl Progress {
    fn is_at_work(
        &mut self,
        ledger: &Arc<dyn Ledger>,
        (flow, thread): Turn,
    ) -> Result<bool, LedgerError> {
        let positions = ledger.positions(&RecordQuery::Flow(flow))?;
        let new = positions.get(self.records..).unwrap_or_default();
        self.quiet_rounds = if new.is_empty() {
            self.quiet_rounds + 1
        } else {
            0
        };
        self.records = positions.len();
        ledger.each_at(new, |entry| {
            let record = &entry.envelope;
            match (record.kind(), record.activation) {
                (RecordKind::Event, _) => self.threads.extend(record.event.zip(record.thread)),
                (RecordKind::Start, Some(id)) => {
                    let thread = record
                        .event
                        .and_then(|event| self.threads.get(&event).copied());
                    self.open.insert(id, (thread, true));
                }
                (RecordKind::End, Some(id)) => drop(self.open.remove(&id)),
                (kind, Some(id)) if let Some((_, runs)) = self.open.get_mut(&id) => {
                    *runs = !matches!(kind, RecordKind::Question | RecordKind::Wait);
                }
                _ => {}
            }
        })?;
        let mut open = self.open.values();
        let runs = open
            .clone()
            .any(|(own, runs)| *runs && (own.is_none() || *own == thread));
        Ok(open.any(|(own, _)| *own == thread) && (runs || self.quiet_rounds < PARKED_ROUNDS))
    }
}

struct OfSection {
    turns: Arc<Turns>,
    name: String,
    most: usize,
}

impl fmt::Debug for OfSection {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.name)
    }
}

impl Usher for OfSection {
    fn seat(&self, turn: Turn) -> oneshot::Receiver<Lease> {
        let (seated, lease) = oneshot::channel();
        let mut queue = self.turns.queue.lock();
        queue.waiting.push(Waiting {
            key: (turn, self.name.clone()),
            most: self.most,
            seated,
        });
        queue.admit();
        if !queue.waiting.is_empty() && !std::mem::replace(&mut queue.is_watched, true) {
            let turns = self.turns.clone();
            tokio::task::spawn_blocking(move || turns.watch());
        }
        lease
    }
}
