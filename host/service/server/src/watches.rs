//! Wakes the tasks that wait for certain records. One task reads the new records for all of them, so thousands of streams
//! cost nothing while their flows have no news.

use manes_format::ids::{ActivationId, FlowId};
use manes_format::record::{Envelope, RecordKind};
use manes_ledger::{Ledger, LedgerError, RecordQuery};
use parking_lot::{Mutex, MutexGuard};
use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Once};
use tokio::sync::{Notify, watch};

/// Number of records that are read together.
const WINDOW: usize = 1024;

/// The records that a task waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Subject {
    /// The records of a flow, without those of its calls.
    Flow(FlowId),
    /// The records of an activation, with those of its calls.
    Activation(ActivationId),
    Questions,
}

impl Subject {
    fn of(record: &Envelope) -> impl Iterator<Item = Self> {
        let question = (record.kind() == RecordKind::Question).then_some(Self::Questions);
        [
            record.flow.map(Self::Flow),
            record.activation.map(Self::Activation),
            question,
        ]
        .into_iter()
        .flatten()
    }
}

/// The positions of a flow's records from `next` on. The index names a record before it can be read, and a reader must not skip it then.
pub(crate) fn durable_positions(
    ledger: &Arc<dyn Ledger>,
    flow: FlowId,
    next: u64,
) -> Result<Vec<u64>, LedgerError> {
    let end = *ledger.durable().borrow();
    let mut positions = Ledger::positions(&**ledger, &RecordQuery::Flow(flow))?;
    positions.retain(|position| (next..end).contains(position));
    Ok(positions)
}

type Waiting = HashMap<Subject, Vec<Arc<Notify>>>;

/// The watches on one ledger.
#[derive(Debug, Clone)]
pub(crate) struct Watches(Arc<SharedWatches>);

#[derive(Debug)]
struct SharedWatches {
    ledger: Arc<dyn Ledger>,
    waiting: Mutex<Waiting>,
    started: Once,
}

impl Watches {
    pub(crate) fn new(ledger: Arc<dyn Ledger>) -> Self {
        Self(Arc::new(SharedWatches {
            ledger,
            waiting: Mutex::default(),
            started: Once::new(),
        }))
    }

    fn waiting(&self) -> MutexGuard<'_, Waiting> {
        self.0.waiting.lock()
    }

    /// Begins to watch. The caller has to read the records that are durable by now itself.
    pub(crate) fn watch(&self, subject: Subject) -> Watch {
        self.0.started.call_once(|| {
            let durable = self.0.ledger.durable();
            let next = *durable.borrow();
            tokio::spawn(self.clone().run(durable, next));
        });
        let mut watch = Watch {
            all: self.clone(),
            subjects: HashSet::new(),
            wake: Arc::default(),
        };
        watch.add(subject);
        watch
    }

    /// Runs until the ledger is closed, and then wakes everybody.
    async fn run(self, mut durable: watch::Receiver<u64>, mut next: u64) {
        let wake_all = || {
            self.waiting()
                .values()
                .flatten()
                .for_each(|wake| wake.notify_one())
        };
        while let Ok(end) = durable.wait_for(|end| *end > next).await.map(|end| *end) {
            if self.waiting().is_empty() {
                next = end;
                continue;
            }
            let Ok(entries) = self.0.ledger.read_durable(next, WINDOW) else {
                // Those whose records are unreadable get the error themselves.
                next = end;
                wake_all();
                continue;
            };
            next += entries.len() as u64;
            let waiting = self.waiting();
            let subjects = entries
                .iter()
                .flat_map(|entry| Subject::of(&entry.envelope));
            subjects
                .filter_map(|subject| waiting.get(&subject))
                .flatten()
                .for_each(|wake| wake.notify_one());
        }
        wake_all();
    }
}

/// The subjects of one task.
#[derive(Debug)]
pub(crate) struct Watch {
    all: Watches,
    subjects: HashSet<Subject>,
    wake: Arc<Notify>,
}

impl Watch {
    /// Adds a subject. Returns true if it is new.
    pub(crate) fn add(&mut self, subject: Subject) -> bool {
        let is_new = self.subjects.insert(subject);
        if is_new {
            self.all
                .waiting()
                .entry(subject)
                .or_default()
                .push(self.wake.clone());
        }
        is_new
    }

    /// Waits until a record about a subject has become durable since the last wait, or the ledger is closed.
    pub(crate) async fn woken(&self) {
        self.wake.notified().await;
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        let mut waiting = self.all.waiting();
        for subject in &self.subjects {
            let wakes = waiting.entry(*subject).or_default();
            wakes.retain(|wake| !Arc::ptr_eq(wake, &self.wake));
            if wakes.is_empty() {
                waiting.remove(subject);
            }
        }
    }
}
