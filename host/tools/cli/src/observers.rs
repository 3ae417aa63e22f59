//! Lets people and other programs observe a running host: the dashboard, metrics and traces.

use crate::args::UpArgs;
use crate::exit::usage;
use crate::output::print_note;
use crate::paths;
use anyhow::Context as _;
use manes_runtime::host::Host;
use manes_server::{Dashboard, Router};
use manes_telemetry::{Metrics, MetricsPage, TraceExporter};
use std::sync::Arc;
use tokio::net::TcpListener;
use tokio::task::JoinHandle;

/// The listeners for observers of a host.
pub(crate) struct Observers {
    dashboard: Option<(Dashboard, TcpListener)>,
    metrics: Option<MetricsPage>,
    traces: Option<TraceExporter>,
}

/// Where the observers of a host find it.
#[derive(Clone, Default)]
pub(crate) struct ObserverLinks {
    /// The dashboard. The link works once.
    pub(crate) dashboard: Option<String>,
    /// The metrics.
    pub(crate) metrics: Option<String>,
    /// The front door.
    pub(crate) listen: Option<String>,
}

impl Observers {
    /// Opens the port of the dashboard.
    pub(crate) async fn open(
        args: &UpArgs,
        host: &Host,
        metrics: Option<MetricsPage>,
    ) -> anyhow::Result<Self> {
        let traces = args.traces.as_deref().map(TraceExporter::new).transpose();
        Ok(Self {
            dashboard: dashboard(args, host).await?,
            metrics,
            traces: traces.map_err(|error| usage(error.to_string()))?,
        })
    }

    /// Adds the request for a link to the dashboard to `api`.
    pub(crate) fn add_links(&self, api: Router) -> Router {
        match &self.dashboard {
            Some((dashboard, _)) => dashboard.add_links(api),
            None => api,
        }
    }

    pub(crate) fn dashboard_link(&self) -> Option<String> {
        self.dashboard
            .as_ref()
            .map(|(dashboard, _)| dashboard.link())
    }

    /// Starts to follow the records of the host. Returns the tasks, which end with the host, and the listeners
    /// with their routes.
    pub(crate) fn start(
        self,
        host: &Arc<Host>,
        api: Router,
    ) -> (Vec<JoinHandle<()>>, Vec<(TcpListener, Router)>) {
        let mut tasks = Vec::new();
        let mut listeners = Vec::new();
        if let Some((dashboard, listener)) = self.dashboard {
            listeners.push((listener, dashboard.routes(api)));
        }
        if let Some(page) = self.metrics {
            let metrics = Arc::new(Metrics::new(host.clone()));
            tasks.push(tokio::spawn(metrics.clone().follow()));
            page.show(&metrics);
        }
        if let Some(traces) = self.traces {
            tasks.push(tokio::spawn(traces.follow(host.clone())));
        }
        (tasks, listeners)
    }
}

/// The dashboard. If its port was not chosen by the user, a host also runs without it.
async fn dashboard(args: &UpArgs, host: &Host) -> anyhow::Result<Option<(Dashboard, TcpListener)>> {
    if args.no_dashboard {
        return Ok(None);
    }
    let folder = paths::home()?.join("dashboard");
    let file = |_port| folder.join(format!("{}.json", host.ledger().id()));
    let sessions = args.dashboard.map(file);
    let opened = Dashboard::listen(args.dashboard.unwrap_or_default(), sessions);
    match (opened.await, args.dashboard) {
        (Ok(dashboard), _) => Ok(Some(dashboard)),
        (Err(error), Some(port)) => {
            Err(error).with_context(|| format!("cannot serve the dashboard on port {port}"))
        }
        (Err(error), None) => {
            print_note!("this host has no dashboard: {error}");
            Ok(None)
        }
    }
}
