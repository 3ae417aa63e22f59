//! A client of the host's API. The API is the same for a running host, for a host in this process,
//! and for a ledger without a host. So each command sends its request once, to any of them.

mod drift;
mod event_stream;
mod leader;
mod open_flows;
mod requests;
mod socket;

pub(crate) use drift::{Changing, warn_of};

use crate::args::Global;
use crate::cluster::shared;
use crate::cluster::standby::CannotLead;
use crate::context::HostProject;
use crate::exit::usage;
use crate::output::print_note;
use crate::{build, context, paths, service};
use bytes::Bytes;
use http::{Request, Response};
use manes_api::{ApiError, ErrorCode, HostView};
use manes_cluster::{ConnectError, SharedLedger};
use manes_ledger::{Ledger, OpenError, RollbackPolicy};
use manes_partitions::PARTITION_HEADER;
use manes_runtime::host::Host;
use manes_server::{Body, LedgerFolders, Router, authenticated_as, host_api, ledger_api};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

pub(crate) use event_stream::EventStream;
pub(crate) use open_flows::announce_open_flows;
pub(crate) use socket::HostGone;

/// The principal of requests from the command line.
const PRINCIPAL: &str = "client/cli";
/// Time limit for the comparison of the files with the running host.
const DRIFT_TIMEOUT: Duration = Duration::from_secs(2);

/// A client of a host or a ledger.
pub(crate) enum HostClient {
    /// A running host.
    Running(Box<RunningHost>),
    /// A host in this process.
    Own(Router, Arc<Host>),
    /// A ledger that this process writes without a host.
    Ledger(Router, Arc<dyn Ledger>),
}

pub(crate) struct RunningHost {
    address: HostAddress,
    /// The options of the command. They name the ledger, which another host may take over.
    global: Global,
    /// The number of partitions in the host's service.
    partitions: u32,
    /// The file with which the host was started, on its machine.
    manifest: Option<PathBuf>,
}

/// Where a running host listens.
enum HostAddress {
    /// At a socket on this machine.
    Socket(PathBuf),
    /// On the machine that leads this shared ledger.
    Leader(SharedLedger),
}

/// The API of a host in this process, for clients on the command line.
fn api(global: &Global, host: Arc<Host>) -> anyhow::Result<Router> {
    Ok(for_commands(host_api(host, folders(global)?)))
}

/// These routes, for clients on the command line.
pub(crate) fn for_commands(routes: Router) -> Router {
    routes.layer(authenticated_as(PRINCIPAL))
}

pub(crate) fn folders(global: &Global) -> anyhow::Result<LedgerFolders> {
    Ok(LedgerFolders {
        ledger: paths::ledger(global),
        home: paths::home()?,
    })
}

impl HostClient {
    /// Connects to the running host on the ledger. Without one, starts a host in this process.
    pub(crate) async fn open(global: &Global) -> anyhow::Result<Self> {
        if let Some(running) = Self::running(global, Changing::Nothing).await? {
            return Ok(running);
        }
        service::check_may_lead(global)?;
        build::refresh(&context::manifest_of_host(global)?).await?;
        let host = match context::idle_host(global, None, HostProject::Deployed).await {
            Ok(opened) => Arc::new(opened),
            Err(error) => return Self::of_late_leader(global, error).await,
        };
        announce_open_flows(global, &host).await;
        host.begin().await?;
        if let Err(error) = check_capabilities(&host).await {
            host.stop().await?;
            return Err(error);
        }
        Ok(Self::Own(api(global, host.clone())?, host))
    }

    /// Connects to the running host on the ledger. Without one, opens a host in this process that
    /// starts no attempts.
    pub(crate) async fn open_idle(global: &Global) -> anyhow::Result<Self> {
        if let Some(running) = Self::running(global, Changing::Nothing).await? {
            return Ok(running);
        }
        service::check_may_lead(global)?;
        // This command must not create a ledger.
        drop(context::reader(global)?);
        Self::idle(global).await
    }

    /// Connects to the running host. Without one, opens an idle host from the files, because the active version may be unable to start.
    pub(crate) async fn for_versions(global: &Global) -> anyhow::Result<Self> {
        if let Some(running) = Self::running(global, Changing::Version).await? {
            if global.partition.is_some() {
                return Err(usage(
                    "all running partitions have the same version; repeat this command without --partition",
                ));
            }
            return Ok(running);
        }
        match global.partition {
            // Only `manes up` creates a partition.
            Some(_) => drop(context::reader(global)?),
            None => service::check_may_lead(global)?,
        }
        Self::idle_with(global, HostProject::Files).await
    }

    /// Opens a host in this process that starts no attempts: it records the request, and the next
    /// host executes it. The caller checked that no host is running.
    pub(crate) async fn idle(global: &Global) -> anyhow::Result<Self> {
        service::check_may_lead(global)?;
        Self::idle_with(global, HostProject::Deployed).await
    }

    async fn idle_with(global: &Global, project: HostProject) -> anyhow::Result<Self> {
        let host = match context::idle_host(global, None, project).await {
            Ok(opened) => Arc::new(opened),
            Err(error) => return Self::of_late_leader(global, error).await,
        };
        Ok(Self::Own(api(global, host.clone())?, host))
    }

    /// Connects to the running host on the ledger. Without one, opens the ledger for writing, which
    /// needs no manifest and no agent.
    pub(crate) async fn open_ledger(global: &Global) -> anyhow::Result<Self> {
        if let Some(running) = Self::running(global, Changing::Nothing).await? {
            return Ok(running);
        }
        // This command must not create a ledger.
        drop(context::reader(global)?);
        let ledger: Arc<dyn Ledger> = match context::ledger(global, RollbackPolicy::Refuse).await {
            Ok(opened) => Arc::new(opened),
            Err(error) => return Self::of_late_leader(global, error).await,
        };
        let api = ledger_api(ledger.clone(), folders(global)?);
        Ok(Self::Ledger(api.layer(authenticated_as(PRINCIPAL)), ledger))
    }

    /// Connects to the running host on the ledger, if there is one. Prints where its files have
    /// changes that it has not applied, except for the part that is about to change.
    pub(crate) async fn running(
        global: &Global,
        changing: Changing<'_>,
    ) -> anyhow::Result<Option<Self>> {
        let Some((running, host)) = Self::find(global).await? else {
            return Ok(None);
        };
        if running.is_on_another_machine() {
            // The files on the other machine are not those of this user.
            return Ok(Some(running));
        }
        if let (Some(theirs), Ok(ours)) = (host.manifest, global.manifest.canonicalize())
            && theirs != ours
            // A deployment sends the manifest of the command.
            && changing != Changing::Version
        {
            print_note!(
                "the running host uses the manifest {}; {} is ignored",
                theirs.display(),
                ours.display()
            );
        }
        if paths::shared_ledger(global)?.is_some() {
            // The agents of a shared ledger need not be those in the files of this machine.
            return Ok(Some(running));
        }
        // This comparison is only a service for the user. If it fails, the host can still be used.
        if let Ok(Ok(drift)) = tokio::time::timeout(DRIFT_TIMEOUT, running.drift()).await {
            drift::print(&drift, changing);
        }
        Ok(Some(running))
    }

    /// Refuses a running host with another manifest of the same folder. Such variants share their ledger by default, so work
    /// that is meant for one would run with the servers and rules of the other.
    pub(crate) fn check_manifest(self) -> anyhow::Result<Self> {
        if let Self::Running(host) = &self
            && !self.is_on_another_machine()
            && let (Some(theirs), Ok(ours)) = (&host.manifest, host.global.manifest.canonicalize())
            && *theirs != ours
            && theirs.parent() == ours.parent()
        {
            let (theirs, ours) = (theirs.display(), ours.display());
            return Err(usage(format!(
                "nothing was sent; to use that host, write --manifest {theirs}; to run {ours}, give it a ledger of its own with --ledger DIR"
            )));
        }
        Ok(self)
    }

    /// Connects to a leader that has appeared while this command tried to lead. Without one, returns `error`.
    async fn of_late_leader(global: &Global, error: anyhow::Error) -> anyhow::Result<Self> {
        // A standby on this machine has the copy open. After a failure of the server, its takeover can be slow.
        let is_locked = matches!(error.downcast_ref(), Some(OpenError::Locked { .. }));
        let has_standby = is_locked && paths::shared_ledger(global)?.is_some();
        if has_standby {
            print_note!("waiting for a host to take over the ledger");
        } else if !error.is::<CannotLead>() {
            return Err(error);
        }
        let end = Instant::now() + shared::ELECTION_MAX;
        loop {
            match Box::pin(Self::find(global)).await? {
                Some((client, _)) => return Ok(client),
                // Such a standby never takes over.
                None if has_standby && let Some(loss) = shared::place(global)?.loss()? => {
                    return Err(loss.into());
                }
                None if has_standby && Instant::now() < end => {
                    tokio::time::sleep(leader::TAKEOVER_INTERVAL).await;
                }
                None => return Err(error),
            }
        }
    }

    /// True if the host runs on another machine, and so cannot read files of this one.
    pub(crate) fn is_on_another_machine(&self) -> bool {
        matches!(self, Self::Running(host) if matches!(host.address, HostAddress::Leader(_)))
    }

    /// The number of partitions that the requests of this client can reach.
    pub(crate) fn partitions(&self) -> u32 {
        match self {
            Self::Running(host) => host.partitions,
            Self::Own(..) | Self::Ledger(..) => 1,
        }
    }

    fn at(address: HostAddress, global: &Global, host: HostView) -> (Self, HostView) {
        let running = RunningHost {
            address,
            global: global.clone(),
            partitions: host.partitions,
            manifest: host.manifest.clone(),
        };
        (Self::Running(Box::new(running)), host)
    }

    /// Connects to the running host on the ledger, if there is one. The host that leads a shared ledger
    /// may run on another machine. For the whole of a divided service, it is the leader of the first partition that has one.
    pub(crate) async fn find(global: &Global) -> anyhow::Result<Option<(Self, HostView)>> {
        let first = Box::pin(Self::find_leader(global)).await;
        let parts = match &first {
            Ok(Some(_)) => return first,
            Ok(None) => service::parts(global)?,
            Err(_) => service::parts_of(global, service::count_here(global).unwrap_or(1)),
        };
        for part in parts.iter().skip(1) {
            if let Ok(Some((Self::Running(other), host))) = Box::pin(Self::find_leader(part)).await
            {
                return Ok(Some(Self::at(other.address, global, host)));
            }
        }
        first
    }

    async fn find_leader(global: &Global) -> anyhow::Result<Option<(Self, HostView)>> {
        if let Some(here) = Self::find_here(global).await? {
            return Ok(Some(here));
        }
        let shared = match shared::connect(global) {
            Ok(Some(shared)) => shared,
            Ok(None) => return Ok(None),
            // The first command creates the ledger.
            Err(error) if matches!(error.downcast_ref(), Some(ConnectError::Missing { .. })) => {
                return Ok(None);
            }
            Err(error) => return Err(error),
        };
        let host = leader::find(&shared).await?;
        Ok(host.map(|host| Self::at(HostAddress::Leader(shared), global, host)))
    }

    /// Connects to the host on this machine that writes the ledger, if there is one.
    pub(crate) async fn find_here(global: &Global) -> anyhow::Result<Option<(Self, HostView)>> {
        let Some(path) = paths::control_socket(&paths::ledger(global))? else {
            return Ok(None);
        };
        let Some(stream) = manes_server::socket::connect(&path).await? else {
            return Ok(None);
        };
        let process = stream.peer_cred().ok().and_then(|peer| peer.pid());
        let process = format!("process {}", process.unwrap_or_default());
        let host = socket::ping(stream, &process).await?;
        Ok(host.map(|host| Self::at(HostAddress::Socket(path), global, host)))
    }

    /// Ends the work of a host or ledger in this process.
    pub(crate) async fn close(self) -> anyhow::Result<()> {
        match self {
            Self::Running(_) => Ok(()),
            Self::Own(_, host) => Ok(host.stop().await?),
            Self::Ledger(_, ledger) => Ok(ledger.close().await?),
        }
    }

    /// A client of the next leader, if `error` says that the leader of a shared ledger has gone.
    async fn successor(&self, error: &anyhow::Error) -> Option<Self> {
        let is_stopping = error
            .downcast_ref::<ApiError>()
            .is_some_and(|error| error.code == ErrorCode::Stopping);
        let gone = match self {
            Self::Running(host) if is_stopping || error.is::<HostGone>() => host,
            _ => return None,
        };
        // A leader that was replaced still listens for a moment.
        tokio::time::sleep(leader::TAKEOVER_INTERVAL).await;
        let shared = match &gone.address {
            _ if gone.partitions > 1 => return Some(Self::find(&gone.global).await.ok()??.0),
            HostAddress::Socket(_) => shared::connect(&gone.global).ok()??,
            HostAddress::Leader(shared) => shared.clone(),
        };
        let host = leader::find(&shared).await.ok()??;
        Some(Self::at(HostAddress::Leader(shared), &gone.global, host).0)
    }

    async fn send(&self, mut request: Request<Bytes>) -> anyhow::Result<Response<Body>> {
        let host = match self {
            Self::Running(host) => host,
            Self::Own(api, _) | Self::Ledger(api, _) => {
                return Ok(manes_server::call(api, request).await);
            }
        };
        if let Some(number) = host.global.partition {
            request
                .headers_mut()
                .entry(PARTITION_HEADER)
                .or_insert(number.into());
        }
        match &host.address {
            HostAddress::Socket(path) => {
                let stream = manes_server::socket::connect(path).await?;
                socket::exchange(stream.ok_or(HostGone)?, request).await
            }
            HostAddress::Leader(shared) => {
                let stream = leader::connect(shared).await?;
                socket::exchange(stream.ok_or(HostGone)?, request).await
            }
        }
    }
}

/// Finds an agent that needs a capability which the manifest does not have. Nothing can be loaded into
/// the host of a single command, so this agent could never start.
async fn check_capabilities(host: &Host) -> anyhow::Result<()> {
    let capabilities = host.capabilities().await;
    if capabilities.iter().any(|one| one.state == "unloaded") {
        return Ok(());
    }
    for agent in host.agents().await? {
        let waits_for = host.waits_for(&agent.name).await;
        if !waits_for.is_empty() {
            return Err(usage(format!(
                "{} cannot start: it needs {}; add a section [capability.NAME] for what is missing, or remove a grant \
                 that is never used",
                agent.name,
                manes_runtime::host::lacks::explain(&waits_for, &capabilities)
            )));
        }
    }
    Ok(())
}
