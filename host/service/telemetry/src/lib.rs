//! Metrics for Prometheus, and traces for OpenTelemetry.
//!
//! Both follow from the durable records of the ledger. So agents cannot influence them in any other way, and
//! the host does no additional work while an agent runs.

mod follow;
mod metrics;
mod page;
mod spans;
mod traces;

pub use metrics::Metrics;
pub use page::{MetricsPage, SharedState};
pub use traces::{TraceError, TraceExporter};
