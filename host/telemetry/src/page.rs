//! The page with the metrics of a process. Only the leader adds those of the ledger, so a sum over all hosts is right.

use crate::metrics::Metrics;
use axum::Router;
use axum::http::header::CONTENT_TYPE;
use axum::routing::get;
use manes_runtime::activation;
use manes_system::os::resident_bytes;
use parking_lot::Mutex;
use prometheus_client::encoding::text;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Registry;
use std::sync::{Arc, Weak};

const OPEN_METRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// The metrics of this process, whether it leads or stands by.
#[derive(Debug, Clone, Default)]
pub struct MetricsPage {
    of_leader: Arc<Mutex<Weak<Metrics>>>,
}

impl MetricsPage {
    /// Also shows these metrics, for as long as they exist.
    pub fn show(&self, metrics: &Arc<Metrics>) {
        *self.of_leader.lock() = Arc::downgrade(metrics);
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
