//! `manes up`: a host in the foreground.

use crate::args::{Global, UpArgs};
use crate::client::{self, HostClient};
use crate::exit::{CommandExit, coded};
use crate::observers::{ObserverLinks, Observers};
use crate::output::{self, print_note};
use crate::shared::{StandbyHistory, StandbyRole};
use crate::{build, context, daily_verification, front_door, nats_events, paths, render, shared};
use anyhow::Context as _;
use manes_cluster::{LeaderService, RemoteListener, SharedLedger};
use manes_ledger::{LedgerError, SharedLogError};
use manes_runtime::activation;
use manes_runtime::host::{Host, HostError};
use manes_runtime::router::RouterError;
use manes_runtime::schedules;
use manes_runtime::workers::LeaderError;
use manes_server::socket::{self, ClientListener};
use manes_server::{Router, notify};
use std::io;
use std::path::Path;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::DuplexStream;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::{oneshot, watch};
use tokio::task::{JoinHandle, JoinSet};

/// Time between two checks of the router.
const WATCH: Duration = Duration::from_millis(250);
/// Time limit for telling clients that the host has stopped.
const FAREWELL: Duration = Duration::from_secs(1);

/// Reasons to stop that are not errors.
enum ServeEnd {
    /// The host was interrupted.
    Interrupted,
    /// The router ended.
    Failed,
    /// The reader of standard output closed it.
    OutputClosed(std::io::Error),
}

const STOPPING: &str =
    "stopping: running attempts finish first; a second Ctrl-C leaves them to the next host";

/// Runs until interrupted. If several hosts share the ledger, this host stands by until it leads.
pub(crate) async fn up(global: &Global, args: UpArgs) -> anyhow::Result<CommandExit> {
    if HostClient::find_here(global).await?.is_some() {
        let ledger = paths::ledger(global);
        return Err(coded(
            CommandExit::Failed,
            format!(
                "a host is already running on the ledger in {}; stop it first, or use another \
                 ledger with --ledger",
                ledger.display()
            ),
        ));
    }
    front_door::options(&args.door)?;
    if args.wait {
        shared::wait_for_server(global).await?;
    }
    build::refresh(&context::manifest(global)?).await?;
    let mut signals = Signals::new()?;
    let history = Arc::new(StandbyHistory::default());
    let mut is_first = true;
    loop {
        let connected = shared::connect_or_create(global);
        // The server can fail again right after it has answered.
        let is_away = |error| !is_first && shared::is_temporary(error);
        if !connected.as_ref().is_err_and(is_away) {
            let shared = connected?;
            let starting = start(global, &mut signals, shared.clone(), history.clone());
            match Box::pin(starting).await {
                Ok(None) => break,
                Ok(Some(host)) => {
                    history.note_leader();
                    let ended = Box::pin(run(global, &args, host, shared, &mut signals)).await?;
                    if let Some(exit) = ended {
                        return Ok(exit);
                    }
                    print_note!("this host does not lead the ledger any more");
                }
                Err(error) if has_lost_server(&error) => {
                    print_note!("{error}; this host will try to lead again");
                }
                Err(error) => return Err(error),
            }
        }
        is_first = false;
        tokio::select! {
            reached = shared::wait_for_server(global) => reached?,
            () = signals.next() => break,
        }
    }
    Ok(CommandExit::Done)
}

/// Starts a host. If another host leads the ledger, this waits until this host leads it. `None` if this
/// host was interrupted before that.
async fn start(
    global: &Global,
    signals: &mut Signals,
    shared: Option<SharedLedger>,
    history: Arc<StandbyHistory>,
) -> anyhow::Result<Option<Host>> {
    let (leave, leaving) = watch::channel(false);
    let role = StandbyRole {
        shared,
        leaving,
        history,
    };
    let mut starting = pin!(context::idle_host(global, Some(role)));
    tokio::select! {
        host = &mut starting => return host.map(Some),
        () = signals.next() => {}
    }
    if activation::running() > 0 {
        print_note!("{STOPPING}");
    }
    leave.send_replace(true);
    while activation::running() > 0 {
        tokio::select! {
            _ = &mut starting => break,
            () = signals.next() => break,
            () = tokio::time::sleep(WATCH) => {}
        }
    }
    // The worker needs this time to tell the leader that it has left.
    tokio::time::sleep(WATCH).await;
    Ok(None)
}

/// Runs a host until it is interrupted or fails. `None` if another host leads its ledger now.
async fn run(
    global: &Global,
    args: &UpArgs,
    host: Host,
    shared: Option<SharedLedger>,
    signals: &mut Signals,
) -> anyhow::Result<Option<CommandExit>> {
    let host = Arc::new(host);
    let path = paths::control_socket(&paths::ledger(global))?
        .context("the ledger's folder was removed")?;
    // This needs the ledger's lock, and must come before the first event is handled.
    let listener = socket::listen(&path)?;
    let observers = Observers::open(args, &host).await?;
    let door = front_door::open(&args.door, &host)?;
    let links = ObserverLinks {
        listen: door.as_ref().map(|door| door.url().to_owned()),
        ..observers.links()
    };
    let routes = client::routes(global, host.clone())?;
    let api = client::for_commands(observers.add_links(routes.clone()));
    let (remote, workers) = match &shared {
        Some(shared) => (
            Some(RemoteClients(shared.listen(LeaderService::Api).await?)),
            Some(shared.listen(LeaderService::Attempts).await?),
        ),
        None => (None, None),
    };
    // The observers must see the first record of this host.
    let (observing, listeners) = observers.start(&host, routes.clone());
    // Another host may have taken over already. The steps below then stop this host.
    let begun = host.begin().await;
    let mut servers = vec![ClientServer::start(listener, &api)];
    let listeners = listeners.into_iter();
    servers.extend(listeners.map(|(listener, routes)| ClientServer::start(listener, &routes)));
    servers.extend(door.map(|door| ClientServer::spawn(|stop| door.serve(routes, stop))));
    let public_url = args
        .door
        .public_url
        .clone()
        .or_else(|| links.listen.clone());
    servers.extend(remote.map(|listener| ClientServer::start(listener, &api)));
    let workers = workers.map(|workers| tokio::spawn(lead_workers(workers, host.clone())));
    let watching = args.watch.then(|| HostClient::Own(api, host.clone()));
    let ended = match begun {
        Ok(()) => tokio::select! {
            served = serve(global, &host, &path, &links, signals) => served,
            never = background_work(global, &host, watching.as_ref(), shared.as_ref(), public_url) => match never {},
        },
        Err(error) => Err(error.into()),
    };
    // This must happen while the ledger is locked. Later the socket may belong to another host.
    let _missing = std::fs::remove_file(&path);
    if !is_superseded(&host) {
        // If nothing reads standard error, this write blocks. It must not keep the host from stopping.
        let message = tokio::task::spawn_blocking(|| print_note!("{STOPPING}"));
        let _timeout = tokio::time::timeout(FAREWELL, message).await;
    }
    // From here on the host accepts no new clients. It tells clients that wait for a flow that it
    // has stopped.
    let servers = servers.into_iter().map(ClientServer::stop);
    let servers: Vec<JoinHandle<()>> = servers.chain(observing).collect();
    if let Some(workers) = workers {
        workers.abort();
    }
    let stopped = tokio::select! {
        stopped = host.stop() => stopped,
        () = signals.next() => host.leave().await,
    };
    for mut server in servers {
        if tokio::time::timeout(FAREWELL, &mut server).await.is_err() {
            // This closes the connections, so that no client waits for an answer of this host.
            server.abort();
        }
    }
    if matches!(ended, Ok(ServeEnd::Failed) | Err(_)) && is_superseded(&host) {
        return Ok(None);
    }
    // If the host failed, this is the reason. Later errors are only consequences.
    stopped.map_err(|error| coded(CommandExit::Failed, format!("the host stopped: {error}")))?;
    match ended? {
        ServeEnd::Interrupted | ServeEnd::Failed => Ok(Some(CommandExit::Done)),
        ServeEnd::OutputClosed(error) => output::exit_on_write_error(&error),
    }
}

/// True if a host could not start, because the server of its shared ledger did not answer, or because another host was
/// faster.
fn has_lost_server(error: &anyhow::Error) -> bool {
    matches!(
        error.downcast_ref(),
        Some(
            HostError::Ledger(LedgerError::SharedLog(_))
                | HostError::Router(RouterError::Ledger(LedgerError::SharedLog(_)))
        )
    )
}

/// True if this host does not write its shared ledger any more, because another host leads or because
/// the server has lost records. This host must then follow the ledger again.
fn is_superseded(host: &Host) -> bool {
    matches!(
        host.ledger().stop_reason(),
        LedgerError::SharedLog(SharedLogError::Superseded | SharedLogError::Lost)
    )
}

/// Serves the clients of one listener.
struct ClientServer {
    stop: oneshot::Sender<()>,
    task: JoinHandle<()>,
}

impl ClientServer {
    fn start(listener: impl ClientListener + 'static, api: &Router) -> Self {
        Self::spawn(|stop| socket::serve(listener, api.clone(), stop))
    }

    fn spawn<F: Future<Output = ()> + Send + 'static>(
        serve: impl FnOnce(oneshot::Receiver<()>) -> F,
    ) -> Self {
        let (stop, stopping) = oneshot::channel();
        let task = tokio::spawn(serve(stopping));
        Self { stop, task }
    }

    /// Accepts no new clients. The task ends when the requests of the others are finished.
    fn stop(self) -> JoinHandle<()> {
        drop(self.stop);
        self.task
    }
}

/// Clients on other machines. They reach this host through the server of the shared ledger.
struct RemoteClients(RemoteListener);

impl ClientListener for RemoteClients {
    type Stream = DuplexStream;

    async fn accept(&mut self) -> io::Result<DuplexStream> {
        self.0.accept().await
    }
}

/// Lets other hosts run attempts for this host.
async fn lead_workers(mut workers: RemoteListener, host: Arc<Host>) {
    while let Ok(stream) = workers.accept().await {
        let host = host.clone();
        tokio::spawn(async move {
            match host.lead_worker(stream).await {
                // The other host has stopped, or connects again.
                Ok(()) | Err(LeaderError::Silent) => {}
                Err(error) => {
                    tracing::warn!("another host cannot run attempts for this host: {error}");
                }
            }
        });
    }
}

/// Background work of the host: verifies the ledger, notifies people, applies changes of the sources if there is a
/// client for that, and exchanges events with other programs if the ledger is shared. Never returns.
async fn background_work(
    global: &Global,
    host: &Arc<Host>,
    watching: Option<&HostClient>,
    shared: Option<&SharedLedger>,
    public_url: Option<String>,
) -> std::convert::Infallible {
    let watched = async {
        if let Some(client) = watching {
            crate::watch::watch(global, host, client).await;
        }
        std::future::pending().await
    };
    let exchanged = async {
        match shared {
            Some(shared) => nats_events::exchange(shared, host).await,
            None => std::future::pending().await,
        }
    };
    // In a task of its own, so that signals never wait for it.
    let mut tasks = JoinSet::new();
    let submitting = host.clone();
    tasks.spawn(async move { schedules::run(&submitting).await });
    tasks.spawn(notify::run(host.clone(), public_url));
    let scheduled = async {
        let _stopped = tasks.join_next().await;
        std::future::pending().await
    };
    tokio::select! {
        never = scheduled => never,
        never = watched => never,
        never = exchanged => never,
        never = daily_verification::daily(global, host.ledger().id()) => never,
    }
}

/// Prints that the host is ready, and waits until it is interrupted or fails.
async fn serve(
    global: &Global,
    host: &Host,
    control: &Path,
    links: &ObserverLinks,
    signals: &mut Signals,
) -> anyhow::Result<ServeEnd> {
    if let Err(error) = announce(global, host, control, links).await? {
        return Ok(ServeEnd::OutputClosed(error));
    }
    tokio::select! {
        () = signals.next() => Ok(ServeEnd::Interrupted),
        () = failed(host) => Ok(ServeEnd::Failed),
    }
}

/// Prints the agents and capabilities of the host. The inner result is an error of standard output.
async fn announce(
    global: &Global,
    host: &Host,
    control: &Path,
    links: &ObserverLinks,
) -> anyhow::Result<std::io::Result<()>> {
    let agents = host.agents().await?;
    let capabilities = host.capabilities().await;
    if global.json {
        let ledger = host.ledger().id();
        let dashboard = links
            .dashboard
            .as_ref()
            .filter(|_| !output::is_system_log(io::stdout()));
        let shape = serde_json::json!({
            "ledger": ledger,
            "control": control,
            "dashboard": dashboard,
            "metrics": links.metrics,
            "listen": links.listen,
            "agents": agents,
            "capabilities": capabilities,
        });
        return Ok(output::try_line(format_args!("{shape}")));
    }
    print_note!(
        "ledger   {} ({})",
        paths::ledger(global).display(),
        host.ledger().id().short()
    );
    let agents = agents.iter().map(|agent| {
        let cells = ["agent", &agent.name, &agent.state].map(str::to_owned);
        (cells.to_vec(), agent.subscribe.join(", "))
    });
    let capabilities = capabilities.iter().map(|capability| {
        let waits = if capability.waits_for.is_empty() {
            String::new()
        } else {
            format!(" waits for {}", capability.waits_for.join(", "))
        };
        let cells = ["provides", &capability.name, &capability.state].map(str::to_owned);
        let exports = capability.exports.join(", ");
        (cells.to_vec(), format!("{exports}{waits}"))
    });
    for line in render::table(" ", [8, 16, 8], agents.chain(capabilities)) {
        print_note!("{line}");
    }
    if let Some(listen) = &links.listen {
        print_note!("listen   {listen}");
    }
    if let Some(metrics) = &links.metrics {
        print_note!("metrics  {metrics}");
    }
    match &links.dashboard {
        // Other users can read the system log, and the link would sign them in.
        Some(_) if output::is_system_log(io::stderr()) => {
            print_note!("browser  `manes dashboard` prints a link")
        }
        Some(dashboard) => print_note!("browser  {dashboard}"),
        None => {}
    }
    print_note!("ready    stop with Ctrl-C");
    Ok(Ok(()))
}

/// The signals that stop a host. Once this exists, they no longer end the process directly.
struct Signals {
    interrupt: Signal,
    terminate: Signal,
}

impl Signals {
    fn new() -> anyhow::Result<Self> {
        let listen = |kind| signal(kind).context("cannot receive signals");
        Ok(Self {
            interrupt: listen(SignalKind::interrupt())?,
            terminate: listen(SignalKind::terminate())?,
        })
    }

    /// Waits for the next signal.
    async fn next(&mut self) {
        tokio::select! {
            _ = self.interrupt.recv() => {}
            _ = self.terminate.recv() => {}
        }
    }
}

/// Resolves when the router has failed.
async fn failed(host: &Host) {
    while !host.has_failed() {
        tokio::time::sleep(WATCH).await;
    }
}
