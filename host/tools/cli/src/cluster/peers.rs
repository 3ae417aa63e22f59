//! The connections between the hosts of a shared ledger: for attempts, for the front door, and for late outcomes.

use super::outcomes;
use crate::output::print_note;
use manes_cluster::{HostIdentity, HostObstacles, PeerService, SharedLedger, Term};
use manes_engine::journal::LateOutcomes;
use manes_format::ids::PublicKey;
use manes_ledger::Ledger;
use manes_policy::grants::Edition;
use manes_runtime::host::{Host, OtherHosts};
use manes_runtime::query;
use manes_runtime::workers::{LeaderError, Worker, WorkerEnd};
use manes_server::{Gateway, StandbyDoor};
use std::convert::Infallible;
use std::future::pending;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::DuplexStream;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

/// Time between two tries to connect. A new leader waits only briefly for the attempts of its workers.
const RETRY: Duration = Duration::from_millis(50);
/// Time between two updates of what `manes hosts` shows.
const REPORT_EVERY: Duration = Duration::from_millis(250);
/// Time in which the last answers of a leader still count after a takeover.
const LAST_ANSWERS: Duration = Duration::from_secs(1);
/// Time limit for telling the standbys that the lead is free. Without that, they notice it themselves.
const RESIGN_MAX: Duration = Duration::from_millis(500);

const NOT_ENROLLED: &str = "its key is not enrolled, or was revoked";
const NO_LEADER: &str = "no leader accepts its connection";
const OTHER_VERSION: &str = "the leader has another version of Manes or another kind of processor";

/// A standby's end of the connections.
pub(crate) struct ToLeader {
    pub(crate) shared: SharedLedger,
    pub(crate) home: PathBuf,
    pub(crate) terms: watch::Receiver<Term>,
    pub(crate) worker: Arc<Worker>,
    pub(crate) gateway: Gateway,
    pub(crate) outcomes: LateOutcomes,
}

impl ToLeader {
    /// Works for one leader after the other.
    pub(crate) async fn run(self) -> Infallible {
        loop {
            let term = self.terms.borrow().number;
            tokio::select! {
                () = end_of(term, self.terms.clone()) => {}
                never = self.run_attempts(term) => match never {},
                never = self.pass_requests(term) => match never {},
                never = outcomes::offer(&self.outcomes, || self.connect(PeerService::Outcomes, term)) => match never {},
            }
        }
    }

    /// The error says why there is no connection.
    async fn connect(&self, service: PeerService, number: u64) -> Result<DuplexStream, String> {
        let term = self.terms.borrow().clone();
        if term == Term::default() {
            return Err("it is starting".to_owned());
        }
        if !term.is_enrolled {
            return Err(NOT_ENROLLED.to_owned());
        }
        let own = HostIdentity {
            ledger: term.ledger,
            home: self.home.clone(),
        };
        let replaced = end_of(number, self.terms.clone());
        let end = async {
            replaced.await;
            sleep(LAST_ANSWERS).await;
        };
        let stream = self
            .shared
            .connect_to_peer(service, &own, term.leader, end)
            .await;
        stream
            .map_err(|error| format!("it cannot connect to the leader: {error}"))?
            .ok_or_else(|| NO_LEADER.to_owned())
    }

    async fn pass_requests(&self, term: u64) -> Infallible {
        loop {
            if let Ok(stream) = self.connect(PeerService::Door, term).await {
                tokio::select! {
                    biased;
                    never = self.await_correction() => match never {},
                    () = self.gateway.follow(stream) => {}
                }
            }
            sleep(RETRY).await;
        }
    }

    /// Keeps this host from being ready until the deployed version passes its checks.
    async fn await_correction(&self) -> Infallible {
        if let Some(lines) = self.worker.void_lines() {
            self.gateway.set_void_version(true);
            print_note!(
                "this host is not ready until `manes deploy` has corrected the deployed version: {lines}"
            );
            while self.worker.void_lines().is_some() {
                sleep(REPORT_EVERY).await;
            }
        }
        self.gateway.set_void_version(false);
        pending().await
    }

    async fn run_attempts(&self, term: u64) -> Infallible {
        loop {
            match self.connect(PeerService::Work, term).await {
                Err(why) => self.report(Some(why)),
                Ok(stream) => match self.work(stream).await {
                    WorkerEnd::Disconnected => {}
                    WorkerEnd::Left => break self.report(Some("it is stopping".to_owned())),
                    WorkerEnd::Refused => {
                        print_note!(
                            "this host runs no attempts for the leader, because {OTHER_VERSION}"
                        );
                        break self.report(Some(OTHER_VERSION.to_owned()));
                    }
                },
            }
            sleep(RETRY).await;
        }
        pending().await
    }

    async fn work(&self, stream: DuplexStream) -> WorkerEnd {
        self.report(None);
        let mut work = self.worker.work(stream);
        loop {
            match timeout(REPORT_EVERY, &mut work).await {
                Ok(end) => return end,
                Err(_) => self.report(None),
            }
        }
    }

    fn report(&self, all: Option<String>) {
        self.shared.report(HostObstacles {
            all,
            agents: self.worker.refusals(),
            cannot_lead: self.worker.lacks_something(),
        });
    }
}

/// Resolves when another host has taken over, or this one.
async fn end_of(term: u64, mut terms: watch::Receiver<Term>) {
    let _leads = terms.wait_for(|now| now.number != term).await;
}

/// The hosts that answer on the server of a ledger.
#[derive(Debug)]
pub(crate) struct RunningHosts(pub(crate) SharedLedger);

impl RunningHosts {
    /// The edition in which a new leader records rules. An older host would resume its attempts with their earlier meaning.
    pub(crate) async fn edition(self, ledger: &Arc<dyn Ledger>) -> anyhow::Result<Edition> {
        let recorded = query::edition(ledger)?.unwrap_or_default();
        if recorded == Edition::Current {
            return Ok(recorded);
        }
        let older = tokio::task::spawn_blocking(move || self.older()).await?;
        let older = older.map_err(anyhow::Error::msg)?;
        Ok(older.map_or(Edition::Current, |_| recorded))
    }
}

impl OtherHosts for RunningHosts {
    fn older(&self) -> Result<Option<String>, String> {
        let hosts = self.0.hosts().map_err(|error| error.to_string())?;
        let older = hosts.iter().find(|status| status.is_older());
        Ok(older.map(|status| status.host.to_string()))
    }
}

/// The leader's end of the connections.
pub(crate) struct Standbys {
    shared: SharedLedger,
    own: HostIdentity,
    listeners: JoinSet<()>,
    /// The hosts that are connected, in the order of their arrival.
    connected: watch::Sender<Vec<PublicKey>>,
    successor: Option<PublicKey>,
}

impl Standbys {
    /// Lets enrolled hosts run attempts for `host`, and pass requests to it.
    pub(crate) async fn accept(
        shared: SharedLedger,
        home: PathBuf,
        host: Arc<Host>,
        door: StandbyDoor,
    ) -> anyhow::Result<Self> {
        let ledger = host.ledger().clone();
        let own = HostIdentity {
            ledger: ledger.id(),
            home,
        };
        let connected = watch::Sender::new(Vec::new());
        let mut listeners = JoinSet::new();
        listeners.spawn(shared.clone().offer_snapshots(ledger.clone(), own.clone()));
        let (reports, leader) = (
            shared
                .listen_to_peers(PeerService::Outcomes, own.clone())
                .await?,
            host.clone(),
        );
        listeners.spawn(reports.serve(ledger.clone(), move |_, stream| async move {
            outcomes::receive(&leader, stream).await
        }));
        let workers = shared
            .listen_to_peers(PeerService::Work, own.clone())
            .await?;
        listeners.spawn(workers.serve(ledger.clone(), move |_, stream| lead_worker(host, stream)));
        let doors = shared
            .listen_to_peers(PeerService::Door, own.clone())
            .await?;
        let keys = connected.clone();
        listeners.spawn(doors.serve(ledger, move |key, stream| async move {
            keys.send_modify(|keys| keys.push(key));
            Box::pin(door.serve(stream)).await;
            keys.send_modify(|keys| {
                // A host that has restarted can be in the list twice.
                if let Some(place) = keys.iter().position(|known| *known == key) {
                    keys.remove(place);
                }
            });
        }));
        Ok(Self {
            shared,
            own,
            listeners,
            connected,
            successor: None,
        })
    }

    /// Accepts no more hosts, and chooses the successor. In a rolling upgrade, the last host to arrive is a new one.
    /// True if there is a successor.
    pub(crate) fn close(&mut self) -> bool {
        self.listeners.abort_all();
        self.successor = self.connected.borrow().last().copied();
        self.successor.is_some()
    }

    /// Tells the successor that the ledger is closed with this number of records.
    pub(crate) async fn resign(self, records: u64) {
        if let Some(successor) = self.successor {
            let _unheard = timeout(
                RESIGN_MAX,
                self.shared.resign(&self.own, records, successor),
            )
            .await;
        }
    }
}

async fn lead_worker(host: Arc<Host>, stream: DuplexStream) {
    match host.lead_worker(stream).await {
        // The other host has stopped, or connects again.
        Ok(()) | Err(LeaderError::Silent) => {}
        Err(error) => tracing::warn!("another host cannot run attempts for this host: {error}"),
    }
}
