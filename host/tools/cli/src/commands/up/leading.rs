//! The time in which the host of this process writes the ledger.

use super::announce::announce;
use super::partition;
use super::process::{ClientServer, Process, STOPPING, Signals, WATCH};
use crate::args::{Global, UpArgs};
use crate::client::{self, HostClient};
use crate::cluster::peers::Standbys;
use crate::cluster::{health, outcomes};
use crate::exit::{CommandExit, coded};
use crate::observers::{ObserverLinks, Observers};
use crate::output::{self, print_note};
use crate::watch::StartingFiles;
use crate::{daily_verification, paths};
use anyhow::Context as _;
use manes_cluster::{RemoteListener, SharedLedger};
use manes_ledger::{LedgerError, SharedLogError};
use manes_nats::sections::{SUBSCRIBING_MAX, UnreportedLosses};
use manes_partitions::Member;
use manes_runtime::host::Host;
use manes_server::FrontDoor;
use manes_server::socket::{self, ClientListener};
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::io::DuplexStream;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;

/// Time limit for telling clients that the host has stopped.
const FAREWELL: Duration = Duration::from_secs(1);
/// Time limit for recording the messages that a stop loses.
const LAST_LETTERS: Duration = Duration::from_secs(5);

/// Reasons to stop that are not errors.
enum ServeEnd {
    /// The host was interrupted.
    Interrupted,
    /// It was interrupted again while it waited for its attempts.
    InterruptedTwice,
    /// The router ended.
    Failed,
    /// The reader of standard output closed it.
    OutputClosed(std::io::Error),
}

/// Runs a host until it is interrupted or fails. `None` if another host leads its ledger now.
#[expect(clippy::too_many_lines, reason = "split it before it grows")]
pub(super) async fn run(
    global: &Global,
    args: &UpArgs,
    host: Host,
    process: &mut Process,
    signals: &mut Signals,
) -> anyhow::Result<Option<CommandExit>> {
    let host = Arc::new(host);
    let path = paths::control_socket(&paths::ledger(global))?
        .context("the ledger's folder was removed")?;
    // This needs the ledger's lock, and must come before the first event is handled.
    let listener = socket::listen(&path)?;
    let (shared, address) = (process.parts.shared.clone(), paths::shared_ledger(global)?);
    let metrics = process.metrics.as_ref().map(|(page, _)| page.clone());
    let observers = Observers::open(args, &host, metrics).await?;
    let links = ObserverLinks {
        dashboard: observers.dashboard_link(),
        ..process.links.clone()
    };
    let cases = Some(crate::commands::test::lasting_case as _);
    let routes = manes_server::host_api_with_cases(host.clone(), client::folders(global)?, cases);
    let (member, partitions) = Box::pin(partition::join(global, &host, &routes, shared.as_ref()))
        .await?
        .unzip();
    let routes = member.as_ref().map_or(routes, Member::routes);
    let api = client::for_commands(observers.add_links(routes.clone()));
    // The observers must see the first record of this host.
    let (observing, listeners) = observers.start(&host, routes.clone());
    let requests = FrontDoor::capacity(args.door.connections, &host.engine().quotas().descriptors);
    let has_inputs = !host.manifest().nats.inputs.is_empty();
    process.gateway.set_subscribing(has_inputs);
    let door = process.gateway.lead(host.clone(), routes, requests);
    let (remote, mut standbys) = match &shared {
        Some(shared) => (
            Some(RemoteClients(shared.listen().await?, shared.clone())),
            Some(
                Standbys::accept(
                    shared.clone(),
                    paths::home()?,
                    host.clone(),
                    door.standbys.clone(),
                )
                .await?,
            ),
        ),
        None => (None, None),
    };
    let mut servers = Vec::from_iter(partitions);
    if let Some(shared) = &shared {
        let mut incoming = shared
            .incoming_requests(args.nats_reply_prefix.clone())
            .await;
        if member.is_some() {
            shared.show_presence(&mut incoming).await?;
        }
        servers.push(ClientServer::spawn(|stop| {
            manes_nats::requests::serve(host.clone(), shared.clone(), incoming, stop)
        }));
    }
    // Another host may have taken over already. The steps below then stop this host.
    let begun = match &process.parts.role {
        Some(_) => Ok(()),
        None => {
            crate::client::announce_open_flows(global, &host).await;
            host.begin().await
        }
    };
    servers.push(ClientServer::start(listener, &api));
    let listeners = listeners.into_iter();
    servers.extend(listeners.map(|(listener, routes)| ClientServer::start(listener, &routes)));
    let public_url = args
        .door
        .public_url
        .clone()
        .or_else(|| links.listen.clone());
    servers.extend(remote.map(|listener| ClientServer::start(listener, &api)));
    let watching = args
        .watch
        .then(|| (HostClient::Own(api, host.clone()), process.starting.take()));
    let late = process.parts.providers.late.clone().unwrap_or_default();
    let (starting, subscribed) = mpsc::channel(1);
    let unreported = UnreportedLosses::default();
    let ended = match begun {
        Ok(()) => tokio::select! {
            served = serve(global, &host, (&path, &links), subscribed, process, signals) => served,
            never = Box::pin(manes_nats::sections::exchange(address.as_ref(), &host, shared.as_ref(), starting, &unreported)) => match never {},
            never = background_work(global, &host, watching, shared.as_ref().map(|shared| (shared, member.as_ref())), public_url) => match never {},
            never = outcomes::take_own(&host, &late), if shared.is_some() => match never {},
        },
        Err(error) => Err(error.into()),
    };
    if matches!(ended, Ok(ServeEnd::Interrupted)) {
        // The log has the numbers too, so a stuck ledger need not hold up the stop.
        let _is_stuck =
            tokio::time::timeout(LAST_LETTERS, Box::pin(unreported.report(&host))).await;
    }
    // This must happen while the ledger is locked. Later the socket may belong to another host.
    let _missing = std::fs::remove_file(&path);
    // From here on the host accepts no new clients. It tells clients that wait for a flow that it
    // has stopped.
    let servers = servers.into_iter().map(ClientServer::stop);
    let mut servers: Vec<JoinHandle<()>> = servers.chain(observing).collect();
    let has_successor = standbys.as_mut().is_some_and(Standbys::close);
    servers.push(tokio::spawn(door.standbys.clone().close()));
    drop(door);
    if *process.leaving.borrow() {
        servers.extend(process.close_door());
    }
    let stopped = match ended {
        Ok(ServeEnd::InterruptedTwice) => host.leave().await,
        _ => tokio::select! {
            stopped = host.stop_for_successor(), if has_successor => stopped,
            stopped = host.stop(), if !has_successor => stopped,
            () = signals.next() => host.leave().await,
        },
    };
    if let Some(standbys) = standbys {
        let records = *host.ledger().durable().borrow();
        standbys.resign(records).await;
    }
    let stands_by = matches!(ended, Ok(ServeEnd::Failed) | Err(_))
        && is_superseded(&host)
        && !*process.leaving.borrow();
    if !stands_by {
        servers.extend(process.close_door());
    }
    for mut server in servers {
        if tokio::time::timeout(FAREWELL, &mut server).await.is_err() {
            // This closes the connections, so that no client waits for an answer of this host.
            server.abort();
        }
    }
    if stands_by {
        return Ok(None);
    }
    // If the host failed, this is the reason. Later errors are only consequences.
    stopped.map_err(|error| coded(CommandExit::Failed, format!("the host stopped: {error}")))?;
    match ended? {
        ServeEnd::Interrupted | ServeEnd::InterruptedTwice | ServeEnd::Failed => {
            Ok(Some(CommandExit::Done))
        }
        ServeEnd::OutputClosed(error) => output::exit_on_write_error(&error),
    }
}

/// True if this host does not write its shared ledger any more, because another host leads or because
/// the server has lost records. This host must then follow the ledger again.
fn is_superseded(host: &Host) -> bool {
    matches!(
        host.ledger().stop_reason(),
        LedgerError::SharedLog(SharedLogError::Superseded | SharedLogError::Lost)
    )
}

/// Clients on other machines. They reach this host through the server of the shared ledger.
struct RemoteClients(RemoteListener, SharedLedger);

impl ClientListener for RemoteClients {
    type Stream = DuplexStream;

    async fn accept(&mut self) -> io::Result<DuplexStream> {
        loop {
            let stream = self.0.accept().await?;
            // The command may have reached both ledgers.
            if self.1.rival().await.is_none() {
                return Ok(stream);
            }
        }
    }
}

/// Background work of the host: verifies the ledger, notifies people, applies changes of the sources if there is a
/// client for that, and exchanges events with other programs if the ledger is shared. Never returns.
async fn background_work(
    global: &Global,
    host: &Arc<Host>,
    watching: Option<(HostClient, Option<StartingFiles>)>,
    shared: Option<(&SharedLedger, Option<&Member>)>,
    public_url: Option<String>,
) -> std::convert::Infallible {
    let watched = async {
        if let Some((client, starting)) = watching {
            crate::watch::watch(global, host, &client, starting).await;
        }
        std::future::pending().await
    };
    let exchanged = async {
        match shared {
            Some((shared, member)) => tokio::select! {
                never = manes_nats::exchange(shared, host) => never,
                never = health::watch(shared, host) => never,
                never = partition::keep_recalling(global, member) => never,
            },
            None => std::future::pending().await,
        }
    };
    // In a task of its own, so that signals never wait for it.
    let mut tasks = manes_wiring::duties(host, paths::ledger(global), public_url);
    let scheduled = async {
        let _stopped = tasks.join_next().await;
        std::future::pending().await
    };
    tokio::select! {
        never = scheduled => never,
        never = watched => never,
        never = exchanged => never,
        never = daily_verification::daily(global, host) => never,
    }
}

/// Prints that the host is ready, and waits until it fails, or is interrupted and has handed over its work.
async fn serve(
    global: &Global,
    host: &Host,
    (control, links): (&Path, &ObserverLinks),
    mut subscribed: mpsc::Receiver<()>,
    process: &Process,
    signals: &mut Signals,
) -> anyhow::Result<ServeEnd> {
    if let Some(role) = &process.parts.role {
        if role.history.replaces_silent.swap(false, Ordering::Relaxed) {
            host.await_late_outcomes().await;
        }
        tokio::select! {
            biased;
            () = partition::caught_up(host) => host.take_over(&role.worker),
            () = signals.next() => return Ok(ServeEnd::InterruptedTwice),
            () = std::future::ready(()), if *process.leaving.borrow() => return Ok(ServeEnd::InterruptedTwice),
            () = failed(host) => return Ok(ServeEnd::Failed),
        }
    }
    // A script may publish on a plain subject as soon as it reads the next line.
    let _is_slow = tokio::time::timeout(SUBSCRIBING_MAX, subscribed.recv()).await;
    process.gateway.set_subscribing(false);
    if let Err(error) = announce(global, host, control, links).await? {
        return Ok(ServeEnd::OutputClosed(error));
    }
    // A standby that stops takes over if its attempts have no other leader.
    if !*process.leaving.borrow() {
        tokio::select! {
            () = signals.next() => {}
            () = failed(host) => return Ok(ServeEnd::Failed),
        }
        process.leaving.send_replace(true);
        // If nothing reads standard error, this write blocks. It must not keep the host from stopping.
        let message = tokio::task::spawn_blocking(|| print_note!("{STOPPING}"));
        let _timeout = tokio::time::timeout(FAREWELL, message).await;
    }
    tokio::select! {
        () = host.hand_over() => Ok(ServeEnd::Interrupted),
        () = signals.next() => Ok(ServeEnd::InterruptedTwice),
        () = failed(host) => Ok(ServeEnd::Failed),
    }
}

/// Resolves when the router has failed.
async fn failed(host: &Host) {
    while !host.has_failed() {
        tokio::time::sleep(WATCH).await;
    }
}
