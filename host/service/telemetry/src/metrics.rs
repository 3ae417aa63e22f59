//! Metrics of a host, in the text format of Prometheus.
//!
//! Counters begin at zero when the host starts, as Prometheus expects. `docs/monitoring.md` describes each
//! metric.

use crate::follow::RecordFollower;
use manes_format::ids::{ActivationId, Digest};
use manes_format::next_step::ActivationState;
use manes_format::record::{CallStatus, EndStatus, Envelope, RecordKind};
use manes_ledger::{Entry, Ledger, RecordQuery};
use manes_policy::classifier::Effect;
use manes_runtime::host::Host;
use manes_runtime::query;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::{Registry, Unit};
use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

/// Number of events and intents whose times are kept, to measure how long they waited.
const TIMES_MAX: usize = 10_000;
const NS_PER_SECOND: f64 = 1e9;
/// Costs are recorded in millionths of a US dollar.
const COST_PER_DOLLAR: f64 = 1e6;

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct HostLabels {
    version: String,
    ledger: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct AgentLabels {
    agent: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct WaitLabels {
    agent: String,
    reason: &'static str,
    endpoint: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct AttemptLabels {
    agent: String,
    status: &'static str,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct CallLabels {
    agent: String,
    provider: String,
    effect: String,
    status: &'static str,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ProviderLabels {
    provider: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ModelLabels {
    agent: String,
    /// The name of a model, or `SERVER/TOOL`.
    model: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct WitnessLabels {
    witness: String,
}

type Durations<L> = Family<L, Histogram, fn() -> Histogram>;

/// From 0.1 ms to about 7 minutes.
fn durations() -> Histogram {
    Histogram::new(exponential_buckets(0.0001, 4.0, 12))
}

/// The metrics of a running host.
#[derive(Debug)]
pub struct Metrics {
    host: Arc<Host>,
    registry: Registry,
    counters: Counters,
    gauges: Gauges,
}

/// Metrics that follow from records.
#[derive(Debug, Clone)]
struct Counters {
    events: Counter,
    unrouted: Counter,
    attempts: Family<AttemptLabels, Counter>,
    attempt_time: Durations<AgentLabels>,
    queue_time: Durations<AgentLabels>,
    dead: Family<AgentLabels, Counter>,
    calls: Family<CallLabels, Counter>,
    denied: Family<AgentLabels, Counter>,
    write_time: Durations<ProviderLabels>,
    tokens: Family<ModelLabels, Counter>,
    cost: Family<ModelLabels, Counter<f64, AtomicU64>>,
}

/// Values that are read when Prometheus asks.
#[derive(Debug, Default)]
struct Gauges {
    queued: Family<AgentLabels, Gauge>,
    running: Family<AgentLabels, Gauge>,
    parked: Family<AgentLabels, Gauge>,
    asking: Family<AgentLabels, Gauge>,
    ready: Family<AgentLabels, Gauge>,
    held_back: Family<AgentLabels, Gauge>,
    waiting: Family<WaitLabels, Gauge>,
    witness_age: Family<WitnessLabels, Gauge>,
    witness_lag: Family<WitnessLabels, Gauge>,
    witness_conflict: Family<WitnessLabels, Gauge>,
    records: Gauge,
    stuck: Gauge,
    dead: Gauge,
    /// The number of records about dead letters when they were counted.
    letter_records: AtomicUsize,
}

impl Metrics {
    /// The metrics of `host`. They count records only while [`Metrics::follow`] runs.
    #[must_use]
    pub fn new(host: Arc<Host>) -> Self {
        let mut registry = Registry::default();
        let counters = Counters::new(registry.sub_registry_with_prefix("manes"));
        let gauges = Gauges::new(registry.sub_registry_with_prefix("manes"));
        let labels = HostLabels {
            version: env!("CARGO_PKG_VERSION").to_owned(),
            ledger: host.ledger().id().to_string(),
        };
        let info: Family<HostLabels, Gauge> = Family::default();
        info.get_or_create(&labels).set(1);
        registry.register("manes_host_info", "The host and its ledger", info);
        Self {
            host,
            registry,
            counters,
            gauges,
        }
    }

    /// Counts the records after this call, until the ledger is closed.
    pub fn follow(self: Arc<Self>) -> impl Future<Output = ()> + Send + 'static {
        let mut records = RecordFollower::new(self.host.ledger().clone());
        let mut open = OpenCalls::new(self.host.ledger().clone());
        async move {
            loop {
                match records.next().await {
                    Ok(Some(entries)) => entries
                        .iter()
                        .for_each(|entry| self.counters.count(entry, &mut open)),
                    Ok(None) => return,
                    Err(error) => {
                        tracing::warn!("the metrics do not count new records any more: {error}");
                        return;
                    }
                }
            }
        }
    }

    pub(crate) fn host(&self) -> &Host {
        &self.host
    }

    /// All metrics, with their present values.
    pub(crate) async fn read(&self) -> &Registry {
        self.gauges.read(&self.host).await;
        &self.registry
    }
}

impl Counters {
    fn new(registry: &mut Registry) -> Self {
        let counters = Self {
            events: Counter::default(),
            unrouted: Counter::default(),
            attempts: Family::default(),
            attempt_time: Family::new_with_constructor(durations),
            queue_time: Family::new_with_constructor(durations),
            dead: Family::default(),
            calls: Family::default(),
            denied: Family::default(),
            write_time: Family::new_with_constructor(durations),
            tokens: Family::default(),
            cost: Family::default(),
        };
        let Self {
            events,
            unrouted,
            attempts,
            attempt_time,
            queue_time,
            dead,
            calls,
            denied,
            write_time,
            tokens,
            cost,
        } = counters.clone();
        registry.register("events", "Recorded events", events);
        registry.register("unrouted_events", "Events without a subscriber", unrouted);
        registry.register("attempts", "Ended attempts", attempts);
        let help = "Duration of attempts";
        registry.register_with_unit("attempt_duration", help, Unit::Seconds, attempt_time);
        let help = "Time from an event to the start of its attempt";
        registry.register_with_unit("queue_duration", help, Unit::Seconds, queue_time);
        registry.register("dead_letters", "Events that became dead letters", dead);
        registry.register("calls", "Calls of agents", calls);
        registry.register("denied_calls", "Denied calls of agents", denied);
        let help = "Duration of calls that write, including requests and models";
        registry.register_with_unit("write_duration", help, Unit::Seconds, write_time);
        registry.register("tokens", "Tokens of language models", tokens);
        let help = "Costs of models and tools in US dollars";
        registry.register("cost_dollars", help, cost);
        counters
    }

    fn count(&self, entry: &Entry, open: &mut OpenCalls) {
        let envelope = &*entry.envelope;
        match envelope.kind() {
            RecordKind::Event => {
                self.events.inc();
                open.times.insert(entry.leaf, envelope.time_ns);
            }
            RecordKind::Unrouted => {
                self.unrouted.inc();
            }
            RecordKind::Start => {
                let agent = envelope.agent.clone().unwrap_or_default();
                // The time before a retry or a requeue is not a time in the queue.
                let is_first = envelope.attempt == Some(1) && envelope.generation.is_none();
                let waited = open
                    .since(envelope)
                    .unwrap_or_else(|| open.longest(envelope));
                if is_first {
                    let labels = AgentLabels {
                        agent: agent.clone(),
                    };
                    self.queue_time.get_or_create(&labels).observe(waited);
                }
                open.agents
                    .extend(envelope.activation.map(|activation| (activation, agent)));
            }
            RecordKind::End => self.count_end(envelope, open),
            RecordKind::Intent => open.times.insert(entry.leaf, envelope.time_ns),
            RecordKind::Outcome => self.count_call(envelope, open),
            _ => {}
        }
        if ActivationState::after(envelope) == Some(ActivationState::DeadLetter) {
            let agent = envelope.agent.clone().unwrap_or_default();
            self.dead.get_or_create(&AgentLabels { agent }).inc();
        }
    }

    fn count_end(&self, envelope: &Envelope, open: &mut OpenCalls) {
        if let Some(activation) = envelope.activation {
            open.agents.remove(&activation);
        }
        let agent = envelope.agent.clone().unwrap_or_default();
        let status = envelope.end_status();
        let labels = AttemptLabels {
            agent: agent.clone(),
            status: status.map_or("", EndStatus::name),
        };
        self.attempts.get_or_create(&labels).inc();
        let labels = AgentLabels { agent };
        if let Some(elapsed) = envelope.elapsed_ns {
            let seconds = elapsed as f64 / NS_PER_SECOND;
            self.attempt_time.get_or_create(&labels).observe(seconds);
        }
    }

    fn count_call(&self, envelope: &Envelope, open: &mut OpenCalls) {
        let duration = open.since(envelope);
        let agent = open.agent(envelope);
        if envelope.is_denied() {
            let labels = AgentLabels {
                agent: agent.clone(),
            };
            self.denied.get_or_create(&labels).inc();
        }
        // The calls of a capability are a part of the agent's call.
        if envelope.parent.is_some() {
            return;
        }
        let provider = envelope.provider.clone().unwrap_or_default();
        let effect = envelope.effect.and_then(Effect::from_u64);
        let status = envelope.call_status();
        if let Some(seconds) = duration {
            let labels = ProviderLabels {
                provider: provider.clone(),
            };
            self.write_time.get_or_create(&labels).observe(seconds);
        }
        if let Some(model) = &envelope.target {
            let labels = ModelLabels {
                agent: agent.clone(),
                model: model.clone(),
            };
            if let Some(tokens) = envelope.tokens {
                self.tokens.get_or_create(&labels).inc_by(tokens);
            }
            if let Some(cost) = envelope.cost {
                let dollars = cost as f64 / COST_PER_DOLLAR;
                self.cost.get_or_create(&labels).inc_by(dollars);
            }
        }
        let labels = CallLabels {
            agent,
            provider,
            effect: effect.map(|effect| effect.to_string()).unwrap_or_default(),
            status: status.map_or("", CallStatus::name),
        };
        self.calls.get_or_create(&labels).inc();
    }
}

impl Gauges {
    fn new(registry: &mut Registry) -> Self {
        let gauges = Self::default();
        let agents = [
            (
                "queued_events",
                "Events that wait for an agent",
                &gauges.queued,
            ),
            ("running_attempts", "Attempts that run now", &gauges.running),
            (
                "parked_activations",
                "Activations that wait for their time or an answer",
                &gauges.parked,
            ),
            (
                "open_decisions",
                "Activations that wait for a person",
                &gauges.asking,
            ),
            (
                "agent_ready",
                "1 if the agent is ready, 0 if it is paused or waits",
                &gauges.ready,
            ),
        ];
        for (name, help, family) in agents {
            registry.register(name, help, family.clone());
        }
        let help = "Calls and events that wait, by reason and by model or MCP server";
        registry.register("waiting", help, gauges.waiting.clone());
        let help =
            "1 if the host begins none of the agent's queued events; `manes agents` has the reason";
        registry.register("agent_held_back", help, gauges.held_back.clone());
        let records = gauges.records.clone();
        registry.register("ledger_records", "Durable records of the ledger", records);
        let help = "1 if records cannot become durable, for example because the disk is full";
        registry.register("ledger_stuck", help, gauges.stuck.clone());
        let help = "Dead letters that nobody has retried, requeued or dismissed";
        registry.register("open_dead_letters", help, gauges.dead.clone());
        let help = "Age of the last cosignature of a witness";
        registry.register("witness_age_seconds", help, gauges.witness_age.clone());
        let help = "Age of the oldest record that a witness has not seen";
        registry.register("witness_lag_seconds", help, gauges.witness_lag.clone());
        let help = "1 if a witness knows a tree that this ledger does not extend";
        registry.register("witness_conflict", help, gauges.witness_conflict.clone());
        gauges
    }

    fn read_witnesses(&self, host: &Host) {
        let families = [&self.witness_age, &self.witness_lag, &self.witness_conflict];
        families.into_iter().for_each(Family::clear);
        let age =
            |time_ns: u64| (host.now_ns().saturating_sub(time_ns) / 1_000_000_000).cast_signed();
        for (name, section) in &host.manifest().witness {
            let Ok(state) = query::WitnessState::read(host.ledger(), section.key.key) else {
                continue;
            };
            let values = [
                state.cosigned.map(|(time_ns, _)| age(time_ns)),
                Some(state.unseen_since_ns.map_or(0, age)),
                Some(state.conflict.is_some().into()),
            ];
            let labels = WitnessLabels {
                witness: name.clone(),
            };
            for (family, value) in families.into_iter().zip(values) {
                if let Some(value) = value {
                    family.get_or_create(&labels).set(value);
                }
            }
        }
    }

    async fn read(&self, host: &Host) {
        let number = |value: u64| i64::try_from(value).unwrap_or(i64::MAX);
        // A stopping host has no agents any more.
        let agents = host.agents().await.unwrap_or_default();
        for family in [
            &self.queued,
            &self.running,
            &self.parked,
            &self.asking,
            &self.ready,
            &self.held_back,
        ] {
            family.clear();
        }
        self.waiting.clear();
        for agent in agents {
            let values = [
                (&self.queued, agent.queued),
                (&self.running, agent.running),
                (&self.parked, agent.parked),
                (&self.asking, agent.asking),
                (&self.ready, u64::from(agent.state == "ready")),
                (&self.held_back, agent.held_back.is_some().into()),
            ];
            for wait in agent.waits {
                let labels = WaitLabels {
                    agent: agent.name.clone(),
                    reason: wait.reason.name(),
                    endpoint: wait.endpoint.unwrap_or_default(),
                };
                self.waiting.get_or_create(&labels).set(number(wait.count));
            }
            let labels = AgentLabels { agent: agent.name };
            for (family, value) in values {
                family.get_or_create(&labels).set(number(value));
            }
        }
        self.read_witnesses(host);
        let ledger = host.ledger();
        self.records.set(number(*ledger.durable().borrow()));
        self.stuck.set(i64::from(ledger.is_stuck()));
        if let Ok(records) = ledger
            .positions(&RecordQuery::DeadLetters)
            .map(|all| all.len())
            && records != self.letter_records.load(Ordering::Relaxed)
            && let Ok(count) = query::dead_count(ledger)
        {
            self.dead.set(number(count as u64));
            self.letter_records.store(records, Ordering::Relaxed);
        }
    }
}

/// The parts of earlier records that later records refer to.
#[derive(Debug)]
struct OpenCalls {
    ledger: Arc<dyn Ledger>,
    /// The agents of running attempts. The records of calls do not name the agent.
    agents: HashMap<ActivationId, String>,
    times: RecordTimes,
}

impl OpenCalls {
    fn new(ledger: Arc<dyn Ledger>) -> Self {
        Self {
            ledger,
            agents: HashMap::new(),
            times: RecordTimes::default(),
        }
    }

    /// The agent of a call.
    fn agent(&mut self, call: &Envelope) -> String {
        let Some(activation) = call.activation else {
            return String::new();
        };
        // An attempt that another host began has its start in the ledger.
        let agent = self.agents.entry(activation).or_insert_with(|| {
            let record = query::gather_activation(&self.ledger, activation).unwrap_or_default();
            let agent = record
                .attempts
                .first()
                .map(|attempt| attempt.agent().to_owned());
            agent.unwrap_or_default()
        });
        agent.clone()
    }

    /// Seconds since the oldest record whose time is kept. An event without a time has waited longer.
    fn longest(&self, envelope: &Envelope) -> f64 {
        let oldest = self.times.order.front();
        let oldest = oldest.and_then(|leaf| self.times.by_leaf.get(leaf));
        let oldest = oldest.copied().unwrap_or(envelope.time_ns);
        envelope.time_ns.saturating_sub(oldest) as f64 / NS_PER_SECOND
    }

    /// Seconds since the record that caused this one.
    fn since(&self, envelope: &Envelope) -> Option<f64> {
        let cause = self.times.by_leaf.get(&envelope.cause?)?;
        Some(envelope.time_ns.saturating_sub(*cause) as f64 / NS_PER_SECOND)
    }
}

/// The times of the newest records.
#[derive(Debug, Default)]
struct RecordTimes {
    by_leaf: HashMap<Digest, u64>,
    order: VecDeque<Digest>,
}

impl RecordTimes {
    fn insert(&mut self, leaf: Digest, time_ns: u64) {
        self.by_leaf.insert(leaf, time_ns);
        self.order.push_back(leaf);
        if self.order.len() > TIMES_MAX
            && let Some(oldest) = self.order.pop_front()
        {
            self.by_leaf.remove(&oldest);
        }
    }
}
