//! Sums of cost, flows, failures and waiting times for each five minutes, by agent and by user.

use manes_api::{Usage, UsageView};
use manes_format::ids::{ActivationId, Digest, UserId};
use manes_format::next_step::ActivationState;
use manes_format::record::{AnswerStatus, EndStatus, Envelope, RecordKind};
use manes_ledger::Entry;
use std::collections::{BTreeMap, HashMap};
use std::hash::Hash;

/// The length of a slot, in minutes.
pub const SLOT_MIN: u64 = 5;
const SLOT_NS: u64 = SLOT_MIN * 60_000_000_000;
/// The most agents and users that a past slot keeps, so that the sums do not grow with the number of users.
const KEPT_MAX: usize = 100;
/// The number of recent events whose waiting time can still be counted. No record says that an event has no further subscriber.
const EVENTS_MAX: usize = 200_000;

/// Adds up records, in the order of the ledger.
#[derive(Debug, Default)]
pub struct UsageCounter {
    /// By the time of their beginning.
    slots: BTreeMap<u64, Slot>,
    /// The recent events, and those before them, by their leaves.
    events: [HashMap<Digest, Since>; 2],
    /// The open questions.
    questions: HashMap<ActivationId, Since>,
    /// The users of the activations that have begun and not ended.
    users: HashMap<ActivationId, UserId>,
}

/// The beginning of a wait.
#[derive(Debug, Clone, Copy)]
struct Since {
    time_ns: u64,
    user: Option<UserId>,
}

impl Since {
    const fn until(self, record: &Envelope) -> u64 {
        record.time_ns.saturating_sub(self.time_ns) / 1_000_000
    }
}

#[derive(Debug, Default)]
struct Slot {
    total: Usage,
    agents: HashMap<String, Usage>,
    users: HashMap<UserId, Usage>,
    is_trimmed: bool,
}

/// The usage in each step of a period.
#[derive(Debug)]
pub struct UsageSums {
    pub total: Vec<Usage>,
    pub agents: Vec<(String, Vec<Usage>)>,
    pub users: Vec<(UserId, Vec<Usage>)>,
    /// False if the sums of some agents or users lack a part.
    pub is_exact: bool,
}

/// The largest entries, the largest first.
fn largest<K: Ord>(all: impl IntoIterator<Item = (K, Usage)>, count: usize) -> Vec<(K, Usage)> {
    let mut all: Vec<_> = all.into_iter().collect();
    all.sort_unstable_by(|(one, a), (other, b)| (a.rank(), one).cmp(&(b.rank(), other)));
    all.truncate(count);
    all
}

/// Returns true if entries were removed.
fn trim<K: Ord + Hash>(all: &mut HashMap<K, Usage>) -> bool {
    let has_more = all.len() > KEPT_MAX;
    if has_more {
        *all = largest(all.drain(), KEPT_MAX).into_iter().collect();
    }
    has_more
}

impl UsageCounter {
    /// Counts the next record.
    pub fn add(&mut self, entry: &Entry) {
        let record = &*entry.envelope;
        let mut user = record
            .user
            .or_else(|| self.users.get(&record.activation?).copied());
        let mut usage = Usage::default();
        match (record.kind(), record.activation) {
            (RecordKind::Event, _) => {
                let [recent, older] = &mut self.events;
                if recent.len() >= EVENTS_MAX {
                    *older = std::mem::take(recent);
                }
                recent.insert(
                    entry.leaf,
                    Since {
                        time_ns: record.not_before_ns.unwrap_or(record.time_ns),
                        user,
                    },
                );
                usage.flows = u64::from(record.cause.is_none());
            }
            (RecordKind::Start, Some(activation)) => {
                let event = self
                    .events
                    .iter()
                    .find_map(|events| events.get(&record.cause?));
                user = event.and_then(|event| event.user);
                self.users.extend(user.map(|user| (activation, user)));
                if record.attempt <= Some(1) && record.generation.is_none() {
                    usage.starts = 1;
                    usage.queued_ms = event.map_or(0, |event| event.until(record));
                }
            }
            (RecordKind::Outcome, _) => {
                usage.cost = record.cost.unwrap_or_default();
                usage.tokens = record.tokens.unwrap_or_default();
            }
            (RecordKind::Question, Some(activation)) => {
                self.questions.insert(
                    activation,
                    Since {
                        time_ns: record.time_ns,
                        user,
                    },
                );
            }
            (RecordKind::Answer, Some(activation))
                if record.status != Some(AnswerStatus::Counted.number()) =>
            {
                if let Some(asked) = self.questions.remove(&activation) {
                    (usage.answers, usage.asked_ms, user) = (1, asked.until(record), asked.user);
                }
            }
            (RecordKind::End, Some(activation)) => {
                self.users.remove(&activation);
                self.questions.remove(&activation);
            }
            _ => return,
        }
        let is_cancelled = record.kind() == RecordKind::End
            && record.status == Some(EndStatus::Cancelled.number());
        usage.failures = u64::from(
            !is_cancelled && ActivationState::after(record) == Some(ActivationState::DeadLetter),
        );
        if usage != Usage::default() {
            self.count(record, user, usage);
        }
    }

    fn count(&mut self, record: &Envelope, user: Option<UserId>, usage: Usage) {
        let begin = record.time_ns - record.time_ns % SLOT_NS;
        if !self.slots.contains_key(&begin)
            && let Some(last) = self.slots.values_mut().next_back()
        {
            last.is_trimmed |= trim(&mut last.agents) | trim(&mut last.users);
        }
        let slot = self.slots.entry(begin).or_default();
        slot.total += usage;
        if let Some(user) = user {
            *slot.users.entry(user).or_default() += usage;
        }
        // In an event, the field names the recipient.
        if let Some(agent) = record
            .agent
            .as_ref()
            .filter(|_| record.kind() != RecordKind::Event)
        {
            *slot.agents.entry(agent.clone()).or_default() += Usage {
                flows: usage.starts,
                ..usage
            };
        }
    }

    /// Drops the sums before this time.
    pub fn drop_before(&mut self, time_ns: u64) {
        self.slots = self.slots.split_off(&time_ns);
    }

    /// The sums in steps of `step_ns`. `since_ns` is the beginning of a slot.
    #[must_use]
    pub fn sums(&self, since_ns: u64, until_ns: u64, step_ns: u64) -> UsageSums {
        let step = |duration: u64| usize::try_from(duration / step_ns).unwrap_or_default();
        let slots = self.slots.range(since_ns..until_ns);
        let slots: Vec<(usize, &Slot)> = slots
            .map(|(begin, slot)| (step(begin - since_ns), slot))
            .collect();
        let period = Period {
            slots,
            steps: step(until_ns - since_ns + step_ns - 1),
        };
        UsageSums {
            total: period.series(|slot| Some(&slot.total)),
            agents: period.largest(|slot| &slot.agents),
            users: period.largest(|slot| &slot.users),
            is_exact: !period.slots.iter().any(|(_, slot)| slot.is_trimmed),
        }
    }
}

/// The slots of a period, each with the number of its step.
struct Period<'a> {
    slots: Vec<(usize, &'a Slot)>,
    steps: usize,
}

impl<'a> Period<'a> {
    fn series(&self, of: impl Fn(&'a Slot) -> Option<&'a Usage>) -> Vec<Usage> {
        let mut series = vec![Usage::default(); self.steps];
        for (step, slot) in &self.slots {
            if let (Some(sum), Some(usage)) = (series.get_mut(*step), of(slot)) {
                *sum += *usage;
            }
        }
        series
    }

    fn largest<K: Ord + Hash + Clone + 'a>(
        &self,
        of: impl Fn(&'a Slot) -> &'a HashMap<K, Usage>,
    ) -> Vec<(K, Vec<Usage>)> {
        let mut sums = HashMap::<&K, Usage>::new();
        for (key, usage) in self.slots.iter().flat_map(|(_, slot)| of(slot)) {
            *sums.entry(key).or_default() += *usage;
        }
        let shown = largest(sums, UsageView::SERIES_MAX).into_iter();
        shown
            .map(|(key, _)| (key.clone(), self.series(|slot| of(slot).get(key))))
            .collect()
    }
}
