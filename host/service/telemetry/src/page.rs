//! The page with the metrics of a process. Only the leader adds those of the ledger, so a sum over all hosts is right.

use crate::metrics::Metrics;
use axum::Router;
use axum::http::header::CONTENT_TYPE;
use axum::routing::get;
use manes_runtime::activation;
use manes_runtime::host::Host;
use manes_system::os::resident_bytes;
use parking_lot::Mutex;
use prometheus_client::encoding::text;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::{ConstGauge, Gauge};
use prometheus_client::registry::Registry;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

const OPEN_METRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";
/// The first part of a duty's name, and the kind of its problem.
const DUTIES: [(&str, &str); 8] = [
    ("nats", "subjects"),
    ("notify", "notify"),
    ("retain", "retention"),
    ("retain_threads", "retention"),
    ("schedule", "schedule"),
    ("traces", "traces"),
    ("verification", "verification"),
    ("verifier", "verifier"),
];

/// What a host knows of the ledger that it shares with others.
#[derive(Debug)]
pub struct SharedState {
    pub partition: u32,
    /// Each kind of problem, and whether the host has it.
    pub problems: Vec<(&'static str, bool)>,
    pub lag: u64,
    /// Known only to the leader.
    pub backlog: Option<u64>,
}

type SharedSource = Arc<dyn Fn() -> SharedState + Send + Sync>;

/// The metrics of this process, whether it leads or stands by.
#[derive(Clone, Default)]
pub struct MetricsPage {
    of_leader: Arc<Mutex<Weak<Metrics>>>,
    shared: Arc<Mutex<Option<SharedSource>>>,
}

impl std::fmt::Debug for MetricsPage {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("MetricsPage").finish_non_exhaustive()
    }
}

impl SharedState {
    fn register(self, registry: &mut Registry) {
        let partition = Family::<[(&str, u32); 1], Gauge>::default();
        partition
            .get_or_create(&[("partition", self.partition)])
            .set(1);
        registry.register(
            "manes_partition_info",
            "The partition of this host",
            partition,
        );
        for (name, help, value) in [
            (
                "manes_standby_lag_messages",
                "Messages of the log that the leader has and this host lacks",
                Some(self.lag),
            ),
            (
                "manes_incoming_messages",
                "Messages on NATS that wait to become events",
                self.backlog,
            ),
        ] {
            if let Some(value) = value {
                registry.register(
                    name,
                    help,
                    ConstGauge::new(i64::try_from(value).unwrap_or(i64::MAX)),
                );
            }
        }
    }
}

/// Adds the problems that the leader finds in itself to those of a shared ledger.
fn register_problems(leader: Option<&Host>, shared: Option<&SharedState>, registry: &mut Registry) {
    let mut all: BTreeMap<&'static str, bool> = BTreeMap::new();
    if let Some(shared) = shared {
        all.extend(shared.problems.iter().copied());
    }
    if let Some(host) = leader {
        let sections = host.sections().all();
        for (duty, kind) in DUTIES {
            let mut own = sections.iter().filter(|section| section.kind() == duty);
            *all.entry(kind).or_default() |= own.any(|section| section.problem.is_some());
        }
        all.entry("erasure")
            .or_insert_with(|| host.has_unfinished_erasure());
    }
    let problems = Family::<[(&str, &str); 1], Gauge>::default();
    for (kind, is_present) in all {
        problems
            .get_or_create(&[("kind", kind)])
            .set(is_present.into());
    }
    let help = "1 while this host has a problem of this kind; `manes doctor` describes it";
    registry.register("manes_problem", help, problems);
}

/// Adds the backlogs of the sections of `[nats]`.
fn register_sections(host: &Host, registry: &mut Registry) {
    let sections = host.sections().all();
    if sections.is_empty() {
        return;
    }
    let backlogs = Family::<[(&str, String); 1], Gauge>::default();
    for section in sections {
        if let Some(backlog) = section.backlog {
            backlogs
                .get_or_create(&[("section", section.name)])
                .set(i64::try_from(backlog).unwrap_or(i64::MAX));
        }
    }
    let help = "Messages or events that wait for a section of [nats]";
    registry.register("manes_section_backlog", help, backlogs);
}

impl MetricsPage {
    /// Also shows these metrics, for as long as they exist.
    pub fn show(&self, metrics: &Arc<Metrics>) {
        *self.of_leader.lock() = Arc::downgrade(metrics);
    }

    /// Also shows the state of a shared ledger, in the place of an earlier source.
    pub fn show_shared(&self, source: impl Fn() -> SharedState + Send + Sync + 'static) {
        *self.shared.lock() = Some(Arc::new(source));
    }

    /// Answers requests for `/metrics`.
    pub fn routes(self) -> Router {
        let answer = async move || ([(CONTENT_TYPE, OPEN_METRICS)], self.text().await);
        Router::new().route("/metrics", get(answer))
    }

    async fn text(&self) -> String {
        let of_leader = self.of_leader.lock().upgrade();
        let mut own = Registry::default();
        for (name, help, value) in [
            (
                "manes_leader",
                "1 if this host writes the ledger",
                u64::from(of_leader.is_some()),
            ),
            (
                "manes_host_attempts",
                "Attempts that run in this process",
                activation::running(),
            ),
            (
                "process_resident_memory_bytes",
                "Memory of the host process",
                resident_bytes().unwrap_or_default(),
            ),
        ] {
            own.register(
                name,
                help,
                ConstGauge::new(i64::try_from(value).unwrap_or(i64::MAX)),
            );
        }
        let shared = self.shared.lock().clone();
        let shared = shared.map(|state| state());
        let leader = of_leader.as_deref().map(Metrics::host);
        register_problems(leader, shared.as_ref(), &mut own);
        if let Some(host) = leader {
            register_sections(host, &mut own);
        }
        if let Some(state) = shared {
            state.register(&mut own);
        }
        // Writing into a String cannot fail.
        let mut page = String::new();
        if let Some(metrics) = of_leader {
            let registry = metrics.read().await;
            let _ = text::encode_registry(&mut page, registry);
        }
        let _ = text::encode(&mut page, &own);
        page
    }
}
