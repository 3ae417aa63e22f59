//! Sends spans to a collector with the OpenTelemetry protocol.

use crate::follow::RecordFollower;
use crate::spans;
use manes_format::ids::{Digest, FlowId};
use manes_format::record::RecordKind;
use manes_ledger::{Entry, Ledger, LedgerError};
use manes_runtime::host::{Host, SectionStates};
use manes_runtime::query;
use opentelemetry::Key;
use opentelemetry_otlp::{
    ExporterBuildError, SpanExporter, WithExportConfig as _, WithHttpConfig as _,
};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::resource::{ResourceDetector as _, SdkProvidedResourceDetector};
use opentelemetry_sdk::trace::{SpanData, SpanExporter as _};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use thiserror::Error;

/// The path of a collector for traces.
const PATH: &str = "/v1/traces";
/// The name under which the host lists a problem.
const DUTY: &str = "traces";
/// Number of spans in one request.
const BATCH: usize = 512;
/// Time limit for one request.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Number of attempts to send a request.
const RETRIES: u32 = 6;
/// Time until a failed request is repeated. It doubles after each failure.
const RETRY: Duration = Duration::from_secs(1);
/// Time between two further attempts with the last request that has failed for good.
const PROBE_EVERY: Duration = Duration::from_secs(10);

/// The exporter cannot be created.
#[derive(Debug, Error)]
pub enum TraceError {
    /// The HTTP client cannot be created.
    #[error("cannot create an HTTP client for traces: {0}")]
    Client(#[from] reqwest::Error),
    /// The address or a variable of the environment is not valid.
    #[error("cannot send traces to {url}: {source}")]
    Exporter {
        url: String,
        /// The reason.
        source: ExporterBuildError,
    },
}

/// Sends the spans of all flows to a collector.
#[derive(Debug)]
pub struct TraceExporter {
    exporter: SpanExporter,
    url: String,
}

impl TraceExporter {
    /// An exporter for the collector at `url`, such as `http://localhost:4318`.
    ///
    /// # Errors
    /// The address is not valid.
    pub fn new(url: &str) -> Result<Self, TraceError> {
        let base = url.trim_end_matches('/').trim_end_matches(PATH);
        let url = format!("{base}{PATH}");
        let client = manes_tls::ordinary_http_client().timeout(TIMEOUT).build()?;
        let exporter = SpanExporter::builder()
            .with_http()
            .with_http_client(client)
            .with_endpoint(&url)
            .build();
        let mut exporter = exporter.map_err(|source| TraceError::Exporter {
            url: url.clone(),
            source,
        })?;
        exporter.set_resource(&resource());
        Ok(Self { exporter, url })
    }

    /// Sends the spans of the records after this call until the ledger is closed. If the collector does not answer, new
    /// records wait in the ledger for about a minute.
    pub fn follow(self, host: Arc<Host>) -> impl Future<Output = ()> + Send + 'static {
        let records = RecordFollower::new(host.ledger().clone());
        async move { self.send_all(records, &host).await }
    }

    async fn send_all(&self, mut records: RecordFollower, host: &Host) {
        let (ledger, states) = (host.ledger(), host.sections());
        let mut refused: Vec<SpanData> = Vec::new();
        let mut probe_at = tokio::time::Instant::now();
        loop {
            let next = tokio::select! {
                next = records.next() => next,
                // An idle host has no other spans with which it could notice a repair.
                () = tokio::time::sleep_until(probe_at), if !refused.is_empty() => {
                    if self.exporter.export(refused.clone()).await.is_ok() {
                        refused.clear();
                        states.remove(DUTY);
                    }
                    probe_at = tokio::time::Instant::now() + PROBE_EVERY;
                    continue;
                }
            };
            let entries = match next {
                Ok(Some(entries)) => entries,
                Ok(None) => return,
                Err(error) => {
                    let why = format!("no more traces are sent: {error}; restart the host");
                    tracing::warn!("{why}");
                    states.report(DUTY, Some(why));
                    return;
                }
            };
            let mut spans = Vec::new();
            for (flow, ended) in ended_attempts(&entries) {
                let ledger = ledger.clone();
                let read = move || spans_of(&ledger, flow, &ended);
                match tokio::task::spawn_blocking(read).await {
                    Ok(Ok(of_flow)) => spans.extend(of_flow),
                    Ok(Err(error)) => tracing::warn!("cannot read the records of a trace: {error}"),
                    Err(_stopping) => return,
                }
                if spans.len() >= BATCH {
                    self.send(std::mem::take(&mut spans), states, &mut refused)
                        .await;
                }
            }
            self.send(spans, states, &mut refused).await;
        }
    }

    /// Sends spans. Repeats a failed request, and drops its spans after the last repetition. `refused` has them while the problem lasts.
    async fn send(
        &self,
        spans: Vec<SpanData>,
        states: &SectionStates,
        refused: &mut Vec<SpanData>,
    ) {
        'batches: for batch in spans.chunks(BATCH) {
            for retry in 0..RETRIES {
                let Err(error) = self.exporter.export(batch.to_vec()).await else {
                    refused.clear();
                    states.remove(DUTY);
                    continue 'batches;
                };
                tracing::warn!("cannot send traces to {}: {error}", self.url);
                tokio::time::sleep(RETRY * (1 << retry)).await;
            }
            tracing::warn!("dropped {} spans", batch.len());
            *refused = batch.to_vec();
            let why = "the collector has not taken the latest spans; the log gives the reason";
            states.report(DUTY, Some(why.to_owned()));
        }
    }
}

/// What the variables of OpenTelemetry say about this service. Unless they name it, it is `manes`.
fn resource() -> Resource {
    // Only this detector prefers OTEL_SERVICE_NAME to OTEL_RESOURCE_ATTRIBUTES.
    let detected = SdkProvidedResourceDetector.detect();
    let name = detected
        .get(&Key::from_static_str("service.name"))
        .map(|name| name.to_string())
        .filter(|name| !name.starts_with("unknown_service"))
        .unwrap_or_else(|| "manes".to_owned());
    Resource::builder().with_service_name(name).build()
}

/// The attempts that ended in these records, by flow. Each attempt is named by the hash of its start record. A new
/// flow has the hash of its first event.
fn ended_attempts(entries: &[Entry]) -> BTreeMap<FlowId, BTreeSet<Digest>> {
    let mut ended: BTreeMap<FlowId, BTreeSet<Digest>> = BTreeMap::new();
    for entry in entries {
        let envelope = &entry.envelope;
        let leaf = match (envelope.kind(), envelope.cause) {
            (RecordKind::End, start) => start,
            (RecordKind::Event, None) => Some(entry.leaf),
            _ => None,
        };
        if let (Some(flow), Some(leaf)) = (envelope.flow, leaf) {
            ended.entry(flow).or_default().insert(leaf);
        }
    }
    ended
}

/// The spans of attempts that have ended, and of the first event of a flow.
fn spans_of(
    ledger: &Arc<dyn Ledger>,
    flow: FlowId,
    ended: &BTreeSet<Digest>,
) -> Result<Vec<SpanData>, LedgerError> {
    let record = query::gather(ledger, flow)?;
    let root = record
        .events
        .first()
        .filter(|root| ended.contains(&root.leaf));
    let attempts = record.attempts.iter();
    let attempts = attempts.filter(|attempt| ended.contains(&attempt.start.leaf));
    let root = root.and_then(spans::root).into_iter();
    Ok(root.chain(attempts.flat_map(spans::attempt)).collect())
}
