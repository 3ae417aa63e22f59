//! The parts of `manes up` that stay when it takes or loses the lead: its ports, its engine and its worker.

use crate::args::{Global, UpArgs};
use crate::cluster::standby::StandbyRole;
use crate::context::{self, LastingParts};
use crate::observers::ObserverLinks;
use crate::watch::StartingFiles;
use crate::{front_door, paths};
use anyhow::Context as _;
use manes_engine::journal::LateOutcomes;
use manes_server::socket::{self, ClientListener};
use manes_server::{FrontDoor, Gateway, Router};
use manes_telemetry::MetricsPage;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::{oneshot, watch};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep_until};

/// Time between two checks of the router, or of the running attempts.
pub(super) const WATCH: Duration = Duration::from_millis(250);
/// The time after which a host that stops leaves its attempts to the next one. A model has as long for an answer.
const STOP_MAX: Duration = Duration::from_secs(600);
pub(super) const STOPPING: &str =
    "stopping: running attempts finish first; a second Ctrl-C leaves them to the next host";

pub(super) struct Process {
    pub(super) parts: LastingParts,
    pub(super) gateway: Gateway,
    /// True after the first signal.
    pub(super) leaving: watch::Sender<bool>,
    pub(super) links: ObserverLinks,
    pub(super) metrics: Option<(MetricsPage, ClientServer)>,
    /// With `--watch`, until the host begins to watch.
    pub(super) starting: Option<StartingFiles>,
    door: Option<ClientServer>,
}

impl Process {
    /// Opens the ports. Requests wait there until a host leads.
    pub(super) async fn open(global: &Global, args: &UpArgs) -> anyhow::Result<Self> {
        let door = front_door::options(&args.door)?;
        front_door::check(&args.door, &context::manifest_of_host(global)?)?;
        let wasm = context::wasm()?;
        let (is_shared, outcomes) = (
            paths::shared_ledger(global)?.is_some(),
            LateOutcomes::default(),
        );
        let mut providers = context::providers(&wasm);
        Arc::make_mut(&mut providers).late = is_shared.then(|| outcomes.clone());
        let leaving = watch::Sender::new(false);
        let gateway = Gateway::new(leaving.subscribe());
        let role = match is_shared {
            false => None,
            true => Some(StandbyRole {
                worker: context::worker(global, &wasm, &providers, leaving.subscribe())?,
                gateway: gateway.clone(),
                leaving: leaving.subscribe(),
                history: Arc::default(),
                outcomes,
            }),
        };
        let door = door.map(|options| FrontDoor::open(options, &wasm.quotas().descriptors));
        let door = door.transpose().map_err(anyhow::Error::msg)?;
        let mut links = ObserverLinks {
            listen: door.as_ref().map(|door| door.url().to_owned()),
            ..ObserverLinks::default()
        };
        let mut metrics = None;
        if let Some(address) = args.metrics {
            let listener = TcpListener::bind(address).await;
            let listener =
                listener.with_context(|| format!("cannot serve metrics at {address}"))?;
            links.metrics = Some(format!("http://{}/metrics", listener.local_addr()?));
            let page = MetricsPage::default();
            let routes = page.clone().routes().merge(gateway.probes());
            metrics = Some((page, ClientServer::start(listener, &routes)));
        }
        let door = door.map(|door| ClientServer::spawn(|stop| door.serve(gateway.clone(), stop)));
        let parts = LastingParts {
            wasm,
            providers,
            shared: None,
            role,
        };
        Ok(Self {
            parts,
            gateway,
            leaving,
            links,
            metrics,
            starting: None,
            door,
        })
    }

    /// Accepts no new clients at the front door. The task ends when the requests of the others are finished.
    pub(super) fn close_door(&mut self) -> Option<JoinHandle<()>> {
        self.door.take().map(ClientServer::stop)
    }

    /// True while the worker has attempts.
    pub(super) fn is_working(&self) -> bool {
        self.parts
            .role
            .as_ref()
            .is_some_and(|role| !role.worker.is_idle())
    }
}

/// Serves the clients of one listener.
pub(super) struct ClientServer {
    stop: oneshot::Sender<()>,
    task: JoinHandle<()>,
}

impl ClientServer {
    pub(super) fn start(listener: impl ClientListener + 'static, api: &Router) -> Self {
        Self::spawn(|stop| socket::serve(listener, api.clone(), stop))
    }

    pub(super) fn spawn<F: Future<Output = ()> + Send + 'static>(
        serve: impl FnOnce(oneshot::Receiver<()>) -> F,
    ) -> Self {
        let (stop, stopping) = oneshot::channel();
        let task = tokio::spawn(serve(stopping));
        Self { stop, task }
    }

    /// Accepts no new clients. The task ends when the requests of the others are finished.
    pub(super) fn stop(self) -> JoinHandle<()> {
        drop(self.stop);
        self.task
    }
}

/// The signals that stop a host. Once this exists, they no longer end the process directly.
pub(super) struct Signals {
    interrupt: Signal,
    terminate: Signal,
    /// The time of the first signal.
    first: Option<Instant>,
}

impl Signals {
    pub(super) fn new() -> anyhow::Result<Self> {
        let listen = |kind| signal(kind).context("cannot receive signals");
        Ok(Self {
            interrupt: listen(SignalKind::interrupt())?,
            terminate: listen(SignalKind::terminate())?,
            first: None,
        })
    }

    /// Waits for the next signal. After the first one, the end of the time for a stop counts as another.
    pub(super) async fn next(&mut self) {
        let end = self.first.unwrap_or_else(Instant::now) + STOP_MAX;
        tokio::select! {
            _ = self.interrupt.recv() => {}
            _ = self.terminate.recv() => {}
            () = sleep_until(end), if self.first.is_some() => {}
        }
        self.first.get_or_insert_with(Instant::now);
    }
}
