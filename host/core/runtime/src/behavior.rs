//! How agents behave. The last attempts of an agent are compared with its baseline, which an operator has set.
//!
//! Each attempt has four traits, see [`Trait`]. They come from the ledger alone, without a model. A model behind the same
//! name, the memory, a tool or the inputs of an agent can change. Then the frequencies of its traits change too.

use crate::router::RecentAttempts;
use manes_api::{BehaviorView, TraitView};
use manes_engine::content::event::{Event, EventData};
use manes_engine::content::time::rfc3339;
use manes_format::ids::{Digest, FlowId};
use manes_format::record::{EndStatus, RecordKind};
use manes_ledger::records::Records;
use manes_ledger::{Entry, Ledger, LedgerError, RecordQuery};
use manes_memory::{BASELINES, Memory, MemoryError};
use manes_policy::function::FunctionId;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

/// Number of attempts that are compared with the baseline.
const WINDOW: usize = 50;
/// Number of random comparisons inside the baseline. They show which distance is usual.
const SAMPLES: usize = 1_000;
/// Only this part of the usual distances, in percent, counts as usual.
const USUAL_PERCENT: usize = 99;
/// The longest value of a trait, in characters.
const VALUE_CHARS_MAX: usize = 200;
/// The number of levels of an answer that count for its form.
const DEPTH_MAX: u32 = 3;

/// A property of an attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Trait {
    /// How it ended.
    End,
    /// The topics of its events.
    Events,
    /// The tools, models and interfaces that it called.
    Calls,
    /// The names and types in its answers, and their yes or no.
    Answers,
}

impl Trait {
    const ALL: [Self; 4] = [Self::End, Self::Events, Self::Calls, Self::Answers];

    const fn name(self) -> &'static str {
        match self {
            Self::End => "end",
            Self::Events => "events",
            Self::Calls => "calls",
            Self::Answers => "answers",
        }
    }
}

/// The traits of one attempt.
type Traits = BTreeMap<Trait, String>;

/// How often each value of a trait occurs.
type Counts = BTreeMap<String, u32>;

/// The usual behavior of an agent.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct Baseline {
    /// Number of attempts.
    attempts: usize,
    traits: BTreeMap<Trait, UsualTrait>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct UsualTrait {
    counts: Counts,
    /// The largest usual distance.
    usual: f64,
}

/// Chooses places in a list, always the same ones.
struct Sampler(u64);

impl Sampler {
    /// A number below `below`, from the generator SplitMix64.
    fn next(&mut self, below: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        let mixed = usize::try_from((mixed ^ (mixed >> 31)) >> 1).unwrap_or_default();
        mixed % below.max(1)
    }
}

fn count<'a>(values: impl Iterator<Item = &'a str>) -> Counts {
    let mut counts = Counts::new();
    for value in values {
        match counts.get_mut(value) {
            Some(count) => *count += 1,
            None => drop(counts.insert(value.to_owned(), 1)),
        }
    }
    counts
}

/// The part of all attempts that has this value, from 0 to 1.
fn share(counts: &Counts, value: &str) -> f64 {
    let all: u32 = counts.values().sum();
    f64::from(counts.get(value).copied().unwrap_or_default()) / f64::from(all.max(1))
}

/// The Jensen-Shannon divergence of two distributions, from 0 (equal) to 1 (no common value).
fn distance(a: &Counts, b: &Counts) -> f64 {
    let values: BTreeSet<&String> = a.keys().chain(b.keys()).collect();
    let part = |own: f64, mean: f64| match own > 0.0 {
        true => own * (own / mean).log2(),
        false => 0.0,
    };
    let of_value = |value: &&String| {
        let (a, b) = (share(a, value), share(b, value));
        let mean = f64::midpoint(a, b);
        f64::midpoint(part(a, mean), part(b, mean))
    };
    values.iter().map(of_value).sum()
}

impl UsualTrait {
    fn new(values: &[&str]) -> Self {
        let counts = count(values.iter().copied());
        let mut sampler = Sampler(1);
        let mut sample = |size: usize| {
            let chosen = (0..size).filter_map(|_| values.get(sampler.next(values.len())).copied());
            count(chosen)
        };
        let mut distances: Vec<f64> = (0..SAMPLES)
            .map(|_| distance(&sample(values.len()), &sample(WINDOW)))
            .collect();
        distances.sort_unstable_by(f64::total_cmp);
        let usual = distances.get(SAMPLES * USUAL_PERCENT / 100).copied();
        // Two attempts with a new value are usual, also if the baseline has only one value.
        let rest = values.iter().copied().cycle().take(WINDOW - 2);
        let two_new = count(rest.chain(["\0", "\0"]));
        let least = distance(&count(values.iter().copied()), &two_new);
        Self {
            counts,
            usual: usual.unwrap_or_default().max(least),
        }
    }
}

impl Baseline {
    /// `None` if there are too few attempts.
    fn new(attempts: &[Traits]) -> Option<Self> {
        let usual = |one: Trait| {
            let values: Vec<&str> = values(attempts, one).collect();
            (one, UsualTrait::new(&values))
        };
        (attempts.len() >= WINDOW).then(|| Self {
            attempts: attempts.len(),
            traits: Trait::ALL.into_iter().map(usual).collect(),
        })
    }

    /// Compares the baseline with other attempts.
    fn compare(&self, attempts: &[Traits]) -> Vec<TraitView> {
        let compare = |(one, usual): (&Trait, &UsualTrait)| {
            let now = count(values(attempts, *one));
            let known: u32 = now.values().sum();
            let change = |value: &&String| (share(&now, value) - share(&usual.counts, value)).abs();
            let all: BTreeSet<&String> = usual.counts.keys().chain(now.keys()).collect();
            let changed = all.into_iter();
            let changed = changed.max_by(|a, b| change(a).total_cmp(&change(b)));
            let value = changed.cloned().unwrap_or_default();
            TraitView {
                name: one.name().to_owned(),
                // Erased answers say nothing.
                deviation: match known as usize >= WINDOW / 2 {
                    true => distance(&usual.counts, &now) / usual.usual,
                    false => 0.0,
                },
                before: share(&usual.counts, &value),
                now: share(&now, &value),
                value,
            }
        };
        self.traits.iter().map(compare).collect()
    }
}

fn values(attempts: &[Traits], one: Trait) -> impl Iterator<Item = &str> {
    let traits = attempts.iter();
    traits.filter_map(move |traits| traits.get(&one).map(String::as_str))
}

/// The behavior of the agents of one host.
#[derive(Debug)]
pub(crate) struct Behaviors {
    ledger: Arc<dyn Ledger>,
    memory: Arc<Memory>,
    /// The traits of the last attempts of each agent, by the positions of their ends.
    known: Mutex<HashMap<String, BTreeMap<u64, Traits>>>,
}

impl Behaviors {
    pub(crate) fn new(ledger: Arc<dyn Ledger>, memory: Arc<Memory>) -> Self {
        Self {
            ledger,
            memory,
            known: Mutex::default(),
        }
    }

    /// The usual behavior of an agent, from its last attempts, as JSON. The inner error tells why it has none.
    pub(crate) async fn baseline(
        &self,
        agent: &str,
        recent: &RecentAttempts,
    ) -> Result<Result<String, String>, LedgerError> {
        let attempts = self.traits(agent, recent.ends()).await?;
        let baseline = Baseline::new(&attempts).ok_or_else(|| {
            let count = attempts.len();
            format!("has handled {count} of the {WINDOW} events that a baseline needs")
        });
        Ok(baseline.and_then(|baseline| {
            serde_json::to_string(&baseline).map_err(|error| error.to_string())
        }))
    }

    /// The names of the agents that have a baseline.
    pub(crate) async fn agents(&self) -> Result<BTreeSet<String>, MemoryError> {
        if !self.memory.is_used().await? {
            return Ok(BTreeSet::new());
        }
        let found = self
            .memory
            .scan(BASELINES, "", usize::MAX, usize::MAX)
            .await?;
        let names = found
            .iter()
            .filter_map(|entry| entry.key.strip_prefix(BASELINES));
        Ok(names.map(str::to_owned).collect())
    }

    /// Compares the last attempts of an agent with its baseline. `None` if it has no baseline.
    pub(crate) async fn compare(
        &self,
        agent: &str,
        recent: &RecentAttempts,
    ) -> Result<Option<BehaviorView>, MemoryError> {
        if !self.memory.is_used().await? {
            return Ok(None);
        }
        let key = format!("{BASELINES}{agent}");
        let found = self.memory.scan(&key, "", 1, usize::MAX).await?;
        let Some(entry) = found.into_iter().find(|entry| entry.key == key) else {
            return Ok(None);
        };
        let Ok(baseline) = serde_json::from_str::<Baseline>(&entry.value) else {
            return Ok(None);
        };
        let attempts = self.traits(agent, recent.ends()).await?;
        let last = attempts.len().saturating_sub(WINDOW);
        let traits = baseline.compare(attempts.get(last..).unwrap_or_default());
        let deviations = traits.iter().map(|one| one.deviation);
        Ok(Some(BehaviorView {
            agent: agent.to_owned(),
            attempts: baseline.attempts as u64,
            since: rfc3339(entry.changed_ns),
            deviation: deviations.fold(0.0, f64::max),
            traits,
        }))
    }

    /// The traits of the attempts with these ends. Only new ones are read from the ledger.
    async fn traits(&self, agent: &str, ends: Vec<u64>) -> Result<Vec<Traits>, LedgerError> {
        let lock = || self.known.lock();
        let mut known = lock().get(agent).cloned().unwrap_or_default();
        known.retain(|end, _| ends.contains(end));
        let missing = ends.iter().copied().filter(|end| !known.contains_key(end));
        let missing: Vec<u64> = missing.collect();
        if !missing.is_empty() {
            let ledger = self.ledger.clone();
            let read = tokio::task::spawn_blocking(move || read_traits(&ledger, &missing));
            known.extend(read.await.unwrap_or(Err(LedgerError::Closed))?);
            lock().insert(agent.to_owned(), known.clone());
        }
        Ok(known.into_values().collect())
    }
}

/// Reads the traits of attempts from the records of their flows.
fn read_traits(
    records: &Arc<dyn Ledger>,
    ends: &[u64],
) -> Result<HashMap<u64, Traits>, LedgerError> {
    let mut flows: HashMap<FlowId, HashMap<Digest, u64>> = HashMap::new();
    let mut found: HashMap<u64, ReadTraits> = HashMap::new();
    records.each_at(ends, |end| {
        let envelope = &end.envelope;
        let status = envelope.end_status();
        if let (Some(flow), Some(start)) = (envelope.flow, envelope.cause) {
            flows.entry(flow).or_default().insert(start, end.index);
            let traits = found.entry(end.index).or_default();
            traits.end = status.map_or("", EndStatus::name);
        }
    })?;
    for (flow, starts) in flows {
        // The records of a call name its attempt, and the events of an attempt name its start.
        let mut attempts: HashMap<_, u64> = HashMap::new();
        let positions = records.positions(&RecordQuery::Flow(flow))?;
        Records::each_at(records, &positions, |entry| {
            let envelope = &entry.envelope;
            let attempt = (envelope.activation, envelope.attempt);
            let end = match envelope.kind() {
                RecordKind::Start => {
                    if let Some(end) = starts.get(&entry.leaf) {
                        attempts.insert(attempt, *end);
                    }
                    None
                }
                RecordKind::Outcome if envelope.parent.is_none() => attempts.get(&attempt),
                RecordKind::Event if envelope.activation.is_none() => {
                    envelope.cause.and_then(|start| starts.get(&start))
                }
                _ => None,
            };
            if let Some(traits) = end.and_then(|end| found.get_mut(end)) {
                traits.add(&entry);
            }
        })?;
    }
    let traits = found.into_iter();
    Ok(traits.map(|(end, traits)| (end, traits.finish())).collect())
}

/// The traits of an attempt, while its records are read.
#[derive(Debug, Default)]
struct ReadTraits {
    end: &'static str,
    topics: BTreeSet<String>,
    calls: BTreeSet<String>,
    answers: BTreeSet<String>,
    /// True if the content of an event was erased.
    is_erased: bool,
}

impl ReadTraits {
    fn add(&mut self, entry: &Entry) {
        let envelope = &entry.envelope;
        if envelope.kind() == RecordKind::Event {
            self.topics.extend(envelope.topic.clone());
            self.is_erased |= entry.body.is_none();
            let event = entry.body.as_deref();
            let event = event.and_then(|body| Event::from_record(envelope, body));
            self.answers.extend(event.map(|event| form_of(&event)));
            return;
        }
        let function = envelope.function.as_deref().and_then(FunctionId::parse);
        let interface = function.map(|function| function.unversioned().to_owned());
        self.calls.extend(envelope.target.clone().or(interface));
    }

    fn finish(self) -> Traits {
        let joined = |values: BTreeSet<String>| {
            let text = values.into_iter().collect::<Vec<_>>().join(", ");
            match text.is_empty() {
                true => "none".to_owned(),
                false => text.chars().take(VALUE_CHARS_MAX).collect(),
            }
        };
        let answers = (!self.is_erased).then(|| (Trait::Answers, joined(self.answers)));
        let known = [
            (Trait::End, self.end.to_owned()),
            (Trait::Events, joined(self.topics)),
            (Trait::Calls, joined(self.calls)),
        ];
        known.into_iter().chain(answers).collect()
    }
}

fn form_of(event: &Event) -> String {
    match &event.content.data {
        EventData::Text(text) => match serde_json::from_str(text) {
            Ok(json) => form(&json, DEPTH_MAX),
            Err(_) => "text".to_owned(),
        },
        EventData::Bytes(_) => "bytes".to_owned(),
    }
}

/// The names and types in a value. Yes and no are different forms, so that a voter is found that changes its mind.
fn form(value: &Json, depth: u32) -> String {
    match value {
        Json::Null => "null".to_owned(),
        Json::Bool(value) => value.to_string(),
        Json::Number(_) => "number".to_owned(),
        Json::String(_) => "text".to_owned(),
        Json::Array(_) | Json::Object(_) if depth == 0 => "…".to_owned(),
        Json::Array(items) => {
            let forms: BTreeSet<String> = items.iter().map(|item| form(item, depth - 1)).collect();
            format!("[{}]", forms.into_iter().collect::<Vec<_>>().join(" or "))
        }
        Json::Object(fields) => {
            let fields: BTreeMap<&String, &Json> = fields.iter().collect();
            let field =
                |(name, value): (&String, &Json)| format!("{name}: {}", form(value, depth - 1));
            let fields: Vec<String> = fields.into_iter().map(field).collect();
            format!("{{ {} }}", fields.join(", "))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Attempts that end as often in each way as `shares` says, in a random order.
    fn attempts(sampler: &mut Sampler, count: usize, shares: &[(&str, usize)]) -> Vec<Traits> {
        let all = shares
            .iter()
            .flat_map(|(end, share)| std::iter::repeat_n(*end, *share));
        let all: Vec<&str> = all.collect();
        let attempt = |_| {
            let end = all[sampler.next(all.len())].to_owned();
            Traits::from(Trait::ALL.map(|one| (one, end.clone())))
        };
        (0..count).map(attempt).collect()
    }

    /// How often of 100 times another behavior counts as unusual.
    fn alarms(before: &[(&str, usize)], now: &[(&str, usize)]) -> usize {
        let mut sampler = Sampler(7);
        let is_unusual = |_: &usize| {
            let baseline = Baseline::new(&attempts(&mut sampler, 200, before)).unwrap();
            let compared = baseline.compare(&attempts(&mut sampler, WINDOW, now));
            compared.iter().any(|one| one.deviation > 1.0)
        };
        (0..100).filter(is_unusual).count()
    }

    #[test]
    fn a_clear_change_is_unusual_and_chance_is_not() {
        let tools = [("search", 50), ("read", 30), ("none", 20)];
        let same = alarms(&tools, &tools);
        assert!(same <= 6, "{same} false alarms");
        let without_one = alarms(&tools, &[("search", 62), ("read", 38)]);
        assert!(without_one >= 90, "{without_one} of 100 found");
        let ends = [("done", 97), ("rejected", 3)];
        let failing = alarms(&ends, &[("done", 70), ("rejected", 30)]);
        assert!(failing >= 90, "{failing} of 100 found");
    }

    #[test]
    fn an_agent_that_always_did_the_same_may_do_something_else_twice() {
        let mut sampler = Sampler(1);
        let baseline = Baseline::new(&attempts(&mut sampler, 60, &[("done", 1)])).unwrap();
        let deviation = |failures: usize| {
            let mut now = attempts(&mut sampler, WINDOW - failures, &[("done", 1)]);
            now.extend(attempts(&mut sampler, failures, &[("failed", 1)]));
            baseline.compare(&now)[0].deviation
        };
        let deviations = [0, 1, 2, 3].map(deviation);
        assert!(
            deviations[2] <= 1.0 && deviations[3] > 1.0,
            "{deviations:?}"
        );
        assert!(Baseline::new(&attempts(&mut Sampler(1), WINDOW - 1, &[("done", 1)])).is_none());
    }

    #[test]
    fn the_form_of_an_answer_has_names_and_types() {
        let answer = serde_json::json!({ "why": "x", "ok": true, "parts": [1, 2, "a"], "a": { "b": { "c": {} } } });
        assert_eq!(
            form(&answer, DEPTH_MAX),
            "{ a: { b: { c: … } }, ok: true, parts: [number or text], why: text }"
        );
    }
}
