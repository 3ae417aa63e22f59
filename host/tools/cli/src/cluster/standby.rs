//! What a process does until it leads a shared ledger.

use crate::args::Global;
use crate::cluster::peers::ToLeader;
use crate::cluster::shared::{ELECTION_MAX, failure, place, this_host};
use crate::output::print_note;
use crate::{paths, private};
use anyhow::Context as _;
use manes_cluster::{
    ClusterError, HostObstacles, JoinSnapshot, Loss, Problem, SharedLedger, StandbyObserver,
    StandbyStatus, Term,
};
use manes_engine::journal::LateOutcomes;
use manes_format::ids::PublicKey;
use manes_ledger::records::Records;
use manes_ledger::{DatabaseEraser, EmbeddedLedger, LedgerCopy};
use manes_memory::StandbyMemory;
use manes_runtime::router::RouterSnapshot;
use manes_runtime::workers::Worker;
use manes_server::Gateway;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::sync::{oneshot, watch};
use tokio::task::JoinSet;
use tokio::time::Instant;

/// Number of records after which a standby stores a snapshot. A takeover has to read the records after the last one.
const SNAPSHOT_RECORDS: u64 = 2_000;
/// The pause after a snapshot, as a multiple of the time that storing it took. That time grows with the open work.
const SNAPSHOT_PAUSE_FACTOR: u32 = 40;

/// The work of `manes up` while another host leads. It lasts as long as the process.
#[derive(Clone)]
pub(crate) struct StandbyRole {
    pub(crate) worker: Arc<Worker>,
    pub(crate) gateway: Gateway,
    /// True when the process is about to stop.
    pub(crate) leaving: watch::Receiver<bool>,
    pub(crate) history: Arc<StandbyHistory>,
    pub(crate) outcomes: LateOutcomes,
}

/// The reason why a single command does not wait for the lead.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct CannotLead(String);

/// The state that a process keeps between the starts of its host, for example after a failure of the server.
#[derive(Default)]
pub(crate) struct StandbyHistory {
    /// True after this process has seen a running leader, which may be its own host, or a host with an earlier protocol.
    has_seen_leader: AtomicBool,
    /// True after this process has had the copy open.
    has_used_copy: AtomicBool,
    /// True if the leader that this process is replacing may only be paused.
    pub(crate) replaces_silent: AtomicBool,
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

/// Keeps a copy of the ledger until this host leads it. With a `role`, it meanwhile works for the host
/// that leads.
pub(crate) async fn lead(
    global: &Global,
    shared: SharedLedger,
    role: Option<StandbyRole>,
    history: Arc<StandbyHistory>,
) -> anyhow::Result<EmbeddedLedger> {
    let place = place(global)?;
    let folder = place.folder.clone();
    let partition = paths::partition(global);
    let address = paths::service(global)?.map(|address| match partition.is_divided() {
        true => format!("{address} --partition {}", partition.number),
        false => address.to_string(),
    });
    let host = this_host();
    let is_command = role.is_none();
    let (obstacle, cannot_lead) = oneshot::channel();
    let terms = watch::Sender::new(Term::default());
    let mut connections = JoinSet::new();
    if let Some(StandbyRole {
        worker,
        gateway,
        outcomes,
        ..
    }) = role.clone()
    {
        let to_leader = ToLeader {
            shared: shared.clone(),
            home: place.home.clone(),
            terms: terms.subscribe(),
            worker,
            gateway,
            outcomes,
        };
        connections.spawn(to_leader.run());
    }
    let (server, new_terms) = (shared.clone(), terms.clone());
    // This thread may wait forever. The process does not wait for it at its end.
    let standby = tokio::task::spawn_blocking(move || {
        let mut notes = StandbyNotes {
            leaving: role.as_ref().map(|role| role.leaving.clone()),
            worker: role.map(|role| role.worker),
            terms: new_terms,
            obstacle: Some(obstacle),
            address: address.unwrap_or_default(),
            history,
            shared: Some(server.clone()),
            ..StandbyNotes::default()
        };
        let ledger = server.lead(&place, &host, &mut notes)?;
        notes.history.note_use_of_copy();
        Ok::<_, ClusterError>(ledger)
    });
    // After an obstacle, the thread ends with an error that does not name it. Without one, its end closes this channel.
    if is_command && let Ok(obstacle) = cannot_lead.await {
        return Err(CannotLead(obstacle).into());
    }
    let led = standby.await;
    // The worker keeps its attempts, and offers them to the host of this process.
    connections.shutdown().await;
    shared.report(HostObstacles::default());
    for kind in [Problem::MissingRecords, Problem::Fork, Problem::Server] {
        shared.set_problem(kind, None);
    }
    let led = led
        .context("the standby failed")?
        .map_err(|error| failure(global, error))?;
    private::remove_access_of_others(&folder);
    Ok(led)
}

/// Prints what a standby does, once for each change, and keeps its worker up to date.
#[derive(Default)]
struct StandbyNotes {
    shared: Option<SharedLedger>,
    worker: Option<Arc<Worker>>,
    leaving: Option<watch::Receiver<bool>>,
    terms: watch::Sender<Term>,
    /// Reports why this process cannot lead at the moment. A single command then ends.
    obstacle: Option<oneshot::Sender<String>>,
    /// The address of the ledger.
    address: String,
    last: Option<StandbyStatus>,
    /// The first failure of the server since this host last stood by.
    cut_off_since: Option<Instant>,
    history: Arc<StandbyHistory>,
    /// True while another process has the copy open.
    is_waiting: bool,
    /// True while this host works with an incomplete copy.
    is_joining: bool,
    /// Number of records in the last snapshot.
    stored: u64,
    /// The earliest time for the next snapshot.
    next_snapshot: Option<Instant>,
    memory: StandbyMemory,
}

impl StandbyNotes {
    fn set_problem(&self, kind: Problem, why: Option<String>) {
        self.shared
            .as_ref()
            .map(|shared| shared.set_problem(kind, why));
    }

    fn ask_for_enrolment(&self, key: &PublicKey) {
        print_note!(
            "this host cannot take over yet, because its key is not enrolled. Where the ledger was \
             created, run: manes key add {key} --ledger {}",
            self.address
        );
    }

    fn read_deployments(&self, ledger: &impl Records) {
        if let Some(worker) = &self.worker
            && let Err(error) = worker.read_deployments(ledger)
        {
            tracing::warn!(%error, "this host cannot run new agents for the leader");
        }
    }

    fn report(&mut self, obstacle: &str) {
        if let Some(report) = self.obstacle.take() {
            // `manes up` does not wait for this.
            let _ = report.send(obstacle.to_owned());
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
        let loss = status.loss.map(|loss| loss.to_string());
        let is_fork = matches!(status.loss, Some(Loss::Fork { .. }));
        self.set_problem(Problem::Fork, loss.clone().filter(|_| is_fork));
        self.set_problem(Problem::MissingRecords, loss.clone().filter(|_| !is_fork));
        self.set_problem(Problem::Server, None);
        self.history.replaces_silent.store(false, Ordering::Relaxed);
        if let Some(obstacle) = loss.as_deref().or(obstacle) {
            self.report(obstacle);
        }
        if self.cut_off_since.take().is_some() {
            print_note!("the server answers again");
        }
        if self.last.as_ref() == Some(status) {
            return;
        }
        let StandbyStatus {
            leader,
            key,
            may_lead,
            ..
        } = status;
        let last = self.last.replace(status.clone());
        match (loss, last.as_ref().and_then(|last| last.loss)) {
            (Some(loss), None) => tracing::error!("this host does not take over, because {loss}"),
            (None, Some(_)) => print_note!("this host's copy has the missing records now"),
            _ => {}
        }
        if leader.is_some() {
            self.history.note_leader();
        }
        if let Some(leader) = leader
            && last.as_ref().and_then(|last| last.leader.as_ref()) != Some(leader)
        {
            print_note!("standing by: the host on {leader} leads this ledger");
        }
        match (may_lead, last.map(|last| last.may_lead)) {
            (false, None | Some(true)) => self.ask_for_enrolment(key),
            (true, Some(false)) => {
                print_note!("the key of this host is enrolled; it can take over")
            }
            (true, _) | (false, Some(false)) => {}
        }
    }

    fn is_cut_off(&mut self, error: &ClusterError) {
        self.set_problem(Problem::Server, Some(error.to_string()));
        match self.cut_off_since {
            None => {
                self.cut_off_since = Some(Instant::now());
                print_note!("{error}; this host retries");
            }
            Some(since) if since.elapsed() > ELECTION_MAX => {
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

    fn has_term(&mut self, term: &Term) {
        self.terms.send_replace(term.clone());
    }

    fn works_for_leader(&self) -> bool {
        self.worker.is_some()
    }

    fn joins(&mut self, snapshot: &JoinSnapshot<'_>) {
        if !std::mem::replace(&mut self.is_joining, true) {
            print_note!("joining: this host works for the leader while it copies the ledger");
            if !snapshot.term.is_enrolled {
                self.ask_for_enrolment(&snapshot.key);
            }
        } else if snapshot.term.is_enrolled && !self.terms.borrow().is_enrolled {
            print_note!("the key of this host is enrolled");
        }
        self.history.note_leader();
        self.read_deployments(snapshot.deployments);
        self.has_term(&snapshot.term);
    }

    /// This host then keeps the recorded agents, instead of applying files that the other one might misread.
    fn meets_older_host(&mut self) {
        self.history.note_leader();
    }

    fn replaces_silent_leader(&mut self) {
        self.history.replaces_silent.store(true, Ordering::Relaxed);
    }

    fn is_last_resort(&self) -> bool {
        self.worker
            .as_ref()
            .is_some_and(|worker| worker.lacks_something())
    }

    fn has_given_up(&self) -> bool {
        self.worker.is_none() && self.obstacle.is_none()
    }

    /// A host that stops takes over only because its attempts cannot end without a leader.
    fn wants_to_lead(&self) -> bool {
        let is_leaving = self
            .leaving
            .as_ref()
            .is_some_and(|leaving| *leaving.borrow());
        !is_leaving || self.worker.as_ref().is_some_and(|worker| !worker.is_idle())
    }

    fn eraser(&self) -> Option<DatabaseEraser> {
        Some(StandbyMemory::erase)
    }

    fn has_grown(&mut self, copy: &LedgerCopy) {
        self.history.note_use_of_copy();
        self.is_waiting = false;
        if std::mem::take(&mut self.is_joining) {
            print_note!("this host's copy of the ledger is complete");
        }
        self.read_deployments(copy);
        if self.worker.is_some() {
            self.memory.follow(copy);
        }
        if copy.records() < self.stored + SNAPSHOT_RECORDS
            || Some(Instant::now()) < self.next_snapshot
        {
            return;
        }
        self.stored = copy.records();
        match RouterSnapshot::read(copy) {
            Ok(past) => {
                let began = Instant::now();
                past.store(copy);
                self.next_snapshot = Some(began + began.elapsed() * SNAPSHOT_PAUSE_FACTOR);
            }
            Err(error) => tracing::debug!(%error, "cannot store the snapshot for a takeover"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use manes_engine::sandbox::engine::WasmEngine;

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
                loss: None,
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
