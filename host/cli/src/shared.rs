//! A ledger that several hosts share: the connection to its server, and this host's copy.

use crate::args::Global;
use crate::exit::{ledger_failure, usage};
use crate::output::print_note;
use crate::{files, paths, private};
use anyhow::Context as _;
use manes_cluster::{
    ClusterError, ConnectError, CopyPlace, Credentials, HostInfo, LeaderService, SharedAddress,
    SharedLedger, StandbyObserver, StandbyStatus,
};
use manes_format::ids::LedgerId;
use manes_ledger::{EmbeddedLedger, LedgerCopy, LedgerOptions};
use manes_runtime::activation;
use manes_runtime::router::RouterSnapshot;
use manes_runtime::workers::{Worker, WorkerEnd};
use manes_system::System;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::{oneshot, watch};

/// Number of records after which a standby stores a snapshot for a faster takeover.
const SNAPSHOT_INTERVAL: u64 = 100_000;
/// The servers that may have the user's credentials, in `MANES_HOME`.
const SERVERS: &str = "servers";
/// Time between two attempts to reach the server.
const RETRY: Duration = Duration::from_secs(1);
/// Time until a worker that the leader has refused asks again. Another leader may accept it.
const REFUSED_RETRY: Duration = Duration::from_secs(30);

/// Number of failures of the server after which a single command stops trying to lead.
const COMMAND_FAILURES_MAX: u32 = 3;

/// Connects to the server of the ledger. `None` if the ledger is in a folder.
pub(crate) fn connect(global: &Global) -> anyhow::Result<Option<SharedLedger>> {
    Ok(try_connect(global, false)?.transpose()?)
}

/// Like [`connect`], but a missing ledger is created.
pub(crate) fn connect_or_create(global: &Global) -> anyhow::Result<Option<SharedLedger>> {
    Ok(try_connect(global, true)?.transpose()?)
}

fn try_connect(
    global: &Global,
    creates: bool,
) -> anyhow::Result<Option<Result<SharedLedger, ConnectError>>> {
    let Some(address) = paths::shared_ledger(global)? else {
        return Ok(None);
    };
    let credentials = credentials(global, &address)?;
    let connected = SharedLedger::connect(&address, &credentials, activation::running, creates);
    Ok(Some(connected))
}

/// The credentials in the variables of this process.
///
/// A manifest may come from a stranger. So its server gets them only if the user has named this server
/// before, in `--ledger` or `MANES_LEDGER`.
fn credentials(global: &Global, address: &SharedAddress) -> anyhow::Result<Credentials> {
    let credentials = Credentials::from_variables(|name| std::env::var(name).ok());
    if !credentials.are_secret() {
        return Ok(credentials);
    }
    let servers = address.servers();
    let file = paths::home()?.join(SERVERS);
    let known = std::fs::read_to_string(&file).unwrap_or_default();
    if known.lines().any(|known| known == servers) {
        return Ok(credentials);
    }
    if global.ledger.is_none() {
        return Err(usage(format!(
            "the manifest names a server that has not had the credentials in NATS_USER, NATS_CREDS or \
             NATS_NKEY before: {servers}. If you trust it, name it once: --ledger {address}"
        )));
    }
    files::write(&file, &format!("{known}{servers}\n"))?;
    Ok(credentials)
}

/// True if the server of the ledger may answer later.
pub(crate) fn is_temporary(error: &anyhow::Error) -> bool {
    let error = error.downcast_ref::<ConnectError>();
    error.is_some_and(ConnectError::is_temporary)
}

/// Waits until the server of the ledger can be reached.
pub(crate) async fn wait_for_server(global: &Global) -> anyhow::Result<()> {
    let mut has_said = false;
    while let Some(Err(error)) = try_connect(global, true)? {
        if !error.is_temporary() {
            return Err(error.into());
        }
        if !std::mem::replace(&mut has_said, true) {
            match error {
                ConnectError::Unreachable { address, reason } => {
                    print_note!("waiting for the NATS server of {address}: {reason}");
                }
                error => print_note!("waiting for the NATS server: {error}"),
            }
        }
        tokio::time::sleep(RETRY).await;
    }
    Ok(())
}

pub(crate) fn place(global: &Global) -> anyhow::Result<CopyPlace> {
    Ok(CopyPlace {
        folder: paths::ledger(global),
        home: paths::home()?,
        system: System::real(),
        options: LedgerOptions::default(),
    })
}

/// Adds the latest records to this host's copy, before a command reads it. Returns the ledger's id and
/// the number of its records. `None` if the ledger is in a folder, or if its server does not answer.
///
/// A running host keeps the copy up to date. The copy may then lack the latest records for a moment.
pub(crate) fn update_copy(global: &Global) -> anyhow::Result<Option<(LedgerId, u64)>> {
    let shared = match try_connect(global, false)? {
        None => return Ok(None),
        Some(Err(error)) if error.is_temporary() && paths::ledger(global).exists() => {
            print_note!("{error}; this command uses the copy on this machine");
            return Ok(None);
        }
        Some(shared) => shared?,
    };
    match shared.update_copy(&place(global)?) {
        Err(error @ ClusterError::Server(_)) if paths::ledger(global).exists() => {
            print_note!("{error}; this command uses the copy on this machine");
            Ok(None)
        }
        updated => updated.map_err(|error| failure(global, error)),
    }
}

/// This host, as other hosts see it.
pub(crate) fn this_host() -> HostInfo {
    let machine = std::fs::read_to_string("/proc/sys/kernel/hostname");
    HostInfo {
        machine: machine.map_or_else(|_| "unknown".to_owned(), |name| name.trim().to_owned()),
        process: std::process::id(),
    }
}

/// The work of this process while another host leads.
pub(crate) struct StandbyRole {
    /// The connection for everything that this process does with the ledger. If the server is cut off
    /// from the others of its cluster, failed appends make the client change to another server. A second
    /// connection would stay. `None` if the ledger is in a folder.
    pub(crate) shared: Option<SharedLedger>,
    /// The process runs attempts for that host. When this is true, it accepts no new ones.
    pub(crate) leaving: watch::Receiver<bool>,
    pub(crate) history: Arc<StandbyHistory>,
}

/// The state that a process keeps between the starts of its host, for example after a failure of the server.
#[derive(Default)]
pub(crate) struct StandbyHistory {
    /// True after this process has seen a running leader: another host, or its own.
    has_seen_leader: AtomicBool,
    /// True after this process has had the copy open.
    has_used_copy: AtomicBool,
}

impl StandbyHistory {
    pub(crate) fn note_leader(&self) {
        self.has_seen_leader.store(true, Ordering::Relaxed);
    }

    pub(crate) fn has_seen_leader(&self) -> bool {
        self.has_seen_leader.load(Ordering::Relaxed)
    }

    fn note_use_of_copy(&self) {
        self.has_used_copy.store(true, Ordering::Relaxed);
    }

    fn has_used_copy(&self) -> bool {
        self.has_used_copy.load(Ordering::Relaxed)
    }
}

/// Keeps a copy of the ledger until this host leads it. Meanwhile, `worker` runs attempts for the host
/// that leads.
pub(crate) async fn lead(
    global: &Global,
    shared: SharedLedger,
    worker: Option<Arc<Worker>>,
    history: Arc<StandbyHistory>,
) -> anyhow::Result<EmbeddedLedger> {
    let place = place(global)?;
    let folder = place.folder.clone();
    let address = paths::shared_ledger(global)?.map(|address| address.to_string());
    let host = this_host();
    let is_command = worker.is_none();
    let (obstacle, cannot_lead) = oneshot::channel();
    let attempts = worker.clone();
    let attempts = attempts.map(|worker| tokio::spawn(run_attempts(shared.clone(), worker)));
    // This thread may wait forever. The process does not wait for it at its end.
    let standby = tokio::task::spawn_blocking(move || {
        let mut notes = StandbyNotes {
            worker,
            obstacle: Some(obstacle),
            address: address.unwrap_or_default(),
            history,
            ..StandbyNotes::default()
        };
        let ledger = shared.lead(&place, &host, &mut notes)?;
        notes.history.note_use_of_copy();
        Ok::<_, ClusterError>(ledger)
    });
    let led = tokio::select! {
        led = standby => led,
        Ok(obstacle) = cannot_lead, if is_command => anyhow::bail!("{obstacle}"),
    };
    if let Some(attempts) = attempts {
        // The host that led has gone, so this host continues these attempts as the leader.
        attempts.abort();
    }
    let led = led
        .context("the standby failed")?
        .map_err(|error| failure(global, error))?;
    private::remove_access_of_others(&folder);
    Ok(led)
}

/// Runs attempts for the host that leads, one leader after the other.
async fn run_attempts(shared: SharedLedger, worker: Arc<Worker>) {
    let mut is_refused = false;
    loop {
        let leader = shared.connect_to_leader(LeaderService::Attempts).await;
        let end = match leader {
            Ok(Some(stream)) => worker.work(stream).await,
            Ok(None) | Err(_) => WorkerEnd::Disconnected,
        };
        let pause = match end {
            WorkerEnd::Left => return,
            WorkerEnd::Refused => REFUSED_RETRY,
            WorkerEnd::Disconnected => RETRY,
        };
        if end == WorkerEnd::Refused && !std::mem::replace(&mut is_refused, true) {
            print_note!(
                "this host runs no attempts for the leader, because the leader has another version of \
                 Manes or another kind of processor"
            );
        }
        tokio::time::sleep(pause).await;
    }
}

pub(crate) fn failure(global: &Global, error: ClusterError) -> anyhow::Error {
    match error {
        ClusterError::Open(error) => ledger_failure(&paths::ledger(global), error),
        error => error.into(),
    }
}

/// Prints what a standby does, once for each change, and keeps its worker up to date.
#[derive(Default)]
struct StandbyNotes {
    worker: Option<Arc<Worker>>,
    /// Reports why this process cannot lead at the moment. A single command then ends.
    obstacle: Option<oneshot::Sender<&'static str>>,
    /// The address of the ledger.
    address: String,
    last: Option<StandbyStatus>,
    /// Number of failures of the server since this host last stood by.
    failures: u32,
    history: Arc<StandbyHistory>,
    /// True while another process has the copy open.
    is_waiting: bool,
    /// Number of records in the last snapshot.
    stored: u64,
}

impl StandbyNotes {
    fn report(&mut self, obstacle: &'static str) {
        if let Some(report) = self.obstacle.take() {
            // `manes up` does not wait for this.
            let _ = report.send(obstacle);
        }
    }
}

impl StandbyObserver for StandbyNotes {
    fn stands_by(&mut self, status: &StandbyStatus) {
        let obstacle = match (&status.leader, status.may_lead) {
            (Some(_), _) => Some("another host leads this ledger now; repeat the command"),
            (None, false) => Some("no host leads this ledger, and this machine may not lead it"),
            (None, true) => None,
        };
        if let Some(obstacle) = obstacle {
            self.report(obstacle);
        }
        if std::mem::take(&mut self.failures) > 0 {
            print_note!("the server answers again");
        }
        if self.last.as_ref() == Some(status) {
            return;
        }
        let StandbyStatus {
            leader,
            key,
            may_lead,
        } = status;
        let last = self.last.replace(status.clone());
        if leader.is_some() {
            self.history.note_leader();
        }
        if let Some(leader) = leader
            && last.as_ref().and_then(|last| last.leader.as_ref()) != Some(leader)
        {
            print_note!("standing by: the host on {leader} leads this ledger");
        }
        match (may_lead, last.map(|last| last.may_lead)) {
            (false, None | Some(true)) => print_note!(
                "this host cannot take over yet, because its key is not enrolled. Where the ledger was \
                 created, run: manes key add {key} --ledger {}",
                self.address
            ),
            (true, Some(false)) => {
                print_note!("the key of this host is enrolled; it can take over")
            }
            (true, _) | (false, Some(false)) => {}
        }
    }

    fn is_cut_off(&mut self, error: &ClusterError) {
        self.failures = self.failures.saturating_add(1);
        match self.failures {
            1 => print_note!("{error}; this host retries"),
            COMMAND_FAILURES_MAX => {
                self.report(
                    "several requests to the server of the ledger failed; repeat the command",
                );
            }
            _ => {}
        }
    }

    /// A running host releases its copy after a failure of the server, and a command can then take it.
    fn waits_for_copy(&mut self) -> bool {
        let waits = self.worker.is_some() && self.history.has_used_copy();
        if waits && !std::mem::replace(&mut self.is_waiting, true) {
            print_note!(
                "another process has this machine's copy of the ledger open; this host waits"
            );
        }
        waits
    }

    fn has_grown(&mut self, copy: &LedgerCopy) {
        self.history.note_use_of_copy();
        self.is_waiting = false;
        if let Some(worker) = &self.worker
            && let Err(error) = worker.read_deployments(copy)
        {
            tracing::warn!(%error, "this host cannot run new agents for the leader");
        }
        if copy.records() < self.stored + SNAPSHOT_INTERVAL {
            return;
        }
        self.stored = copy.records();
        match RouterSnapshot::read(copy) {
            Ok(past) => past.store(copy),
            Err(error) => tracing::debug!(%error, "cannot store the snapshot for a takeover"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use manes_engine::engine::WasmEngine;
    use manes_format::ids::PublicKey;

    fn worker() -> Arc<Worker> {
        let wasm = WasmEngine::with_small_pool(None).unwrap();
        let providers = crate::context::providers(&wasm);
        let (_, leaving) = watch::channel(false);
        Arc::new(Worker::new("test".to_owned(), wasm, providers, leaving).unwrap())
    }

    #[test]
    fn a_leader_is_remembered_after_it_has_gone() {
        let mut notes = StandbyNotes::default();
        let history = notes.history.clone();
        for (leader, has_seen_leader) in [(None, false), (Some(this_host()), true), (None, true)] {
            notes.stands_by(&StandbyStatus {
                leader,
                key: PublicKey([7; 32]),
                may_lead: true,
            });
            assert_eq!(history.has_seen_leader(), has_seen_leader);
        }
    }

    #[tokio::test]
    async fn only_a_host_that_has_used_its_copy_waits_for_it() {
        let history = Arc::new(StandbyHistory::default());
        let start = |worker| StandbyNotes {
            worker,
            history: history.clone(),
            ..StandbyNotes::default()
        };
        assert!(!start(Some(worker())).waits_for_copy());
        history.note_use_of_copy();
        assert!(start(Some(worker())).waits_for_copy());
        assert!(!start(None).waits_for_copy(), "a command must not wait");
    }
}
