//! A ledger on a server, as the commands use it.

use crate::address::{Credentials, SharedAddress};
use crate::archive::Anchor;
use crate::comparison;
use crate::connect::ConnectError;
use crate::connection::RemoteListener;
use crate::error::ClusterError;
use crate::events::{IncomingEvents, OutgoingEvents, StreamSurvey};
use crate::evidence::{self, CopyView, Loss};
use crate::follower::{self, Follower};
use crate::identity::{HostIdentity, Resignation};
use crate::join::SnapshotSource;
use crate::message;
use crate::nats::NatsServer;
use crate::peers::{self, PeerListener, PeerService};
use crate::place::CopyPlace;
use crate::problems::Problem;
use crate::reply_subject::ReplyPrefix;
use crate::requests::IncomingRequests;
use crate::server::{
    HostInfo, HostObstacles, HostStatus, LOST_BEGINNING, LedgerServer, ServerError, check_protocols,
};
use crate::settings;
use crate::standby::{self, StandbyObserver};
use manes_format::ids::{LedgerId, PublicKey};
use manes_format::verify::ChainVerifier;
use manes_ledger::{EmbeddedLedger, Ledger, LedgerError, LedgerReader, OpenError};
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::DuplexStream;

/// The last part of the subject at which commands reach the API of the leader.
const API: &str = "connect";
/// Time between two looks at a copy that another process writes.
const COPY_INTERVAL: Duration = Duration::from_millis(20);

/// A ledger that several hosts share.
#[derive(Debug, Clone)]
pub struct SharedLedger {
    pub(crate) server: Arc<NatsServer>,
}

impl SharedLedger {
    /// Connects to the server of the ledger. With `creates`, creates the ledger's stream if it does not
    /// exist. `attempts` returns the number of attempts that are running in this process, for
    /// [`SharedLedger::hosts`].
    ///
    /// # Errors
    /// See [`ConnectError`].
    pub fn connect(
        address: &SharedAddress,
        credentials: &Credentials,
        attempts: fn() -> u64,
        creates: bool,
    ) -> Result<Self, ConnectError> {
        let server = NatsServer::connect(address, credentials, attempts, creates)?;
        let server = Arc::new(server);
        Ok(Self { server })
    }

    /// Keeps a copy of the ledger until this host leads it. This may take forever. `host` is what
    /// other hosts learn about this host.
    ///
    /// A host that finds no other host at the start takes over at once.
    ///
    /// # Errors
    /// The copy cannot be used, or a running host has a distant protocol. While the server does not answer, this function waits.
    pub fn lead(
        &self,
        place: &CopyPlace,
        host: &HostInfo,
        observer: &mut dyn StandbyObserver,
    ) -> Result<EmbeddedLedger, ClusterError> {
        let server: Arc<dyn LedgerServer> = self.server.clone();
        self.server.copy.get_or_init(|| place.folder.clone());
        let hosts = loop {
            match self.server.hosts() {
                Ok(hosts) => break hosts,
                Err(error) => observer.is_cut_off(&error.into()),
            }
            if observer.has_given_up() {
                return Err(LedgerError::Closed.into());
            }
            std::thread::sleep(standby::ASK_EVERY);
        };
        check_protocols(&hosts)?;
        if hosts.iter().any(HostStatus::is_older) {
            observer.meets_older_host();
        }
        let is_alone = hosts.is_empty();
        let ledger = standby::lead(&server, place, host, observer, is_alone)?;
        let identity = Some(HostIdentity {
            ledger: ledger.id(),
            home: place.home.clone(),
        });
        self.server.roster.own().identity = identity;
        self.server.begin_to_lead(ledger.id());
        Ok(ledger)
    }

    /// Tells `successor` that this host has closed the ledger with this number of records, so that it takes over at once.
    ///
    /// # Errors
    /// The key cannot be read, or the client has stopped.
    pub async fn resign(
        &self,
        own: &HostIdentity,
        records: u64,
        successor: PublicKey,
    ) -> io::Result<()> {
        let notice = serde_json::to_vec(&Resignation::new(own, records, successor)?)?;
        self.server
            .roster
            .notify(notice.into())
            .await
            .map_err(io::Error::other)
    }

    /// Lets hosts with incomplete copies join this host, which leads `ledger`, until the future is dropped.
    pub async fn offer_snapshots(self, ledger: Arc<dyn Ledger>, own: HostIdentity) {
        let source = SnapshotSource::new(self.server.clone(), ledger, own);
        if let Err(error) = self.server.roster.offer(source).await {
            tracing::warn!(%error, "new hosts have to copy the ledger before they can work");
        }
    }

    /// Sets the obstacles of this host in [`SharedLedger::hosts`].
    pub fn report(&self, obstacles: HostObstacles) {
        self.server.roster.own().obstacles = obstacles;
    }

    /// Notes or ends a problem of this host. Returns true if it is new.
    pub fn set_problem(&self, kind: Problem, why: Option<String>) -> bool {
        let problems = &mut self.server.roster.own().problems;
        match why {
            Some(why) => problems.insert(kind.name().to_owned(), why).is_none(),
            None => {
                problems.remove(kind.name());
                false
            }
        }
    }

    /// The problems of this host, by the names of their kinds.
    #[must_use]
    pub fn problems(&self) -> BTreeMap<String, String> {
        let mut problems = self.server.roster.own().problems.clone();
        problems.extend(
            self.server
                .disconnection()
                .map(|why| (Problem::Server.name().to_owned(), why)),
        );
        problems
    }

    /// The number of messages by which this host's copy is behind the leader.
    #[must_use]
    pub fn lag(&self) -> u64 {
        self.server.roster.own().lag()
    }

    /// Says so if another ledger receives the same messages. Only the leader may ask.
    pub async fn rival(&self) -> Option<&'static str> {
        self.server
            .has_rival()
            .await
            .then_some(crate::rivals::RIVAL)
    }

    /// Why no host writes to the stream of the log, if its settings are the reason.
    #[must_use]
    pub fn unfit_settings(&self) -> Option<String> {
        let found = self.server.log_info().ok()?.config;
        Some(settings::check_keeps_records(&found).err()?.to_string())
    }

    /// Says which stream is nearly full, or deletes messages that wait to become events. Only the leader may ask.
    pub async fn check_space(&self) -> Option<String> {
        let (messages, danger) = self.server.backlog().await.ok().unzip();
        self.server.roster.own().backlog = messages;
        self.server.shortage().or(danger.flatten())
    }

    /// The number of these messages at the last check, if the server has told it.
    #[must_use]
    pub fn backlog(&self) -> Option<u64> {
        self.server.roster.own().backlog
    }

    /// The names of the ledger's servers that do not follow their leader.
    ///
    /// # Errors
    /// The server did not answer, for example during an election.
    pub fn absent_servers(&self) -> Result<Vec<String>, ServerError> {
        self.server.absent_servers()
    }

    /// Adds all new records to this host's copy. If a host on this machine keeps the copy up to date,
    /// this changes nothing. Returns the ledger's id and the number of its records, if they are known.
    ///
    /// # Errors
    /// See [`ClusterError`].
    pub fn update_copy(&self, place: &CopyPlace) -> Result<Option<(LedgerId, u64)>, ClusterError> {
        let server: Arc<dyn LedgerServer> = self.server.clone();
        let end = match follower::update_copy(&server, place) {
            Err(ClusterError::Open(OpenError::Locked { .. })) => follower::end(&*server)?,
            // If the settings have emptied the log, the server counts as failed, so that the copy can be saved.
            Err(empty @ ClusterError::EmptyLog { .. }) => {
                let found = self.server.log_info()?.config;
                settings::check_keeps_records(&found).map_err(ServerError::new)?;
                return Err(empty);
            }
            updated => updated?,
        };
        if follower::lacks_beginning(&*server)? {
            tracing::error!("{LOST_BEGINNING}");
        }
        Ok(end)
    }

    /// Reads the whole log and the archive, and compares them with a copy.
    ///
    /// # Errors
    /// The server did not answer, or the copy cannot be read.
    pub fn audit(&self, copy: &LedgerReader) -> Result<Option<Loss>, ClusterError> {
        let view = CopyView {
            chain: &copy.verified(ChainVerifier::end),
            block_of: &|record| Ok(copy.block_of(record)?.map(|(_, block)| block)),
        };
        comparison::audit(&*self.server, &view)
    }

    /// Waits until another process has brought a copy up to the present end of the log. False if that takes longer than `time`.
    ///
    /// # Errors
    /// The server did not answer, or the copy cannot be read.
    pub fn await_copy(&self, copy: &LedgerReader, time: Duration) -> Result<bool, ClusterError> {
        let Some(last) = self.server.last()? else {
            return Ok(true);
        };
        let chain = copy.verified(ChainVerifier::end);
        // The last messages may be a stranger's, or signed by a key that the copy does not know yet.
        let (mut end, mut until, mut back) = (None, last.sequence, 8);
        while end.is_none() && until > 0 {
            let from = until.saturating_sub(back);
            let mut after = from;
            while let Some(found) = self
                .server
                .next(after)?
                .filter(|found| found.sequence <= until)
            {
                let sealed = message::sealed(&found.payload)
                    .filter(|(header, block)| evidence::is_sealed(&chain, header, block));
                let anchor = Anchor::valid_in(&*self.server, &found, copy.id())?;
                end = end
                    .max(sealed.map(|(header, _)| header.first + header.count))
                    .max(anchor.map(|anchor| anchor.records));
                after = found.sequence;
            }
            (until, back) = (from, back * 2);
        }
        for _ in 0..time.as_millis() / COPY_INTERVAL.as_millis() {
            if Some(copy.refresh()?) >= end {
                return Ok(true);
            }
            std::thread::sleep(COPY_INTERVAL);
        }
        Ok(false)
    }

    /// Goes on showing what this process has shown through an `earlier` connection, so that no other host takes over without its
    /// last blocks meanwhile.
    pub fn continue_from(&self, earlier: &Self) {
        let end = earlier.server.roster.own().copy.clone();
        end.into_iter().for_each(|end| self.server.show_copy(end));
    }

    /// Copies the ledger in `place` to the server, with all proofs. If this was interrupted before, it
    /// continues. Returns the number of records.
    ///
    /// # Errors
    /// See [`ClusterError`]. `OtherHistory`: the server has another ledger under this name.
    pub fn upload(&self, place: &CopyPlace) -> Result<u64, ClusterError> {
        let server: Arc<dyn LedgerServer> = self.server.clone();
        Follower::upload(&server, place)
    }

    /// Asks all hosts of the ledger for their state. The leader comes first.
    ///
    /// # Errors
    /// The server did not answer.
    pub fn hosts(&self) -> Result<Vec<HostStatus>, ServerError> {
        let mut hosts = self.server.hosts()?;
        hosts.sort_by_key(|status| (!status.leads, status.host.clone()));
        Ok(hosts)
    }

    /// Accepts the connections of commands to this host, which leads the ledger. They need no key.
    ///
    /// # Errors
    /// The client has stopped.
    pub async fn listen(&self) -> Result<RemoteListener, ServerError> {
        self.server.listen(API).await
    }

    /// Connects a command to the host that leads the ledger. `None` if no host accepts connections.
    ///
    /// # Errors
    /// The server or the host did not answer.
    pub async fn connect_to_leader(&self) -> Result<Option<DuplexStream>, ServerError> {
        self.server.connect_to_leader(API).await
    }

    /// Accepts the connections of enrolled hosts to this host, which leads the ledger.
    ///
    /// # Errors
    /// The client has stopped.
    pub async fn listen_to_peers(
        &self,
        service: PeerService,
        own: HostIdentity,
    ) -> Result<PeerListener, ServerError> {
        PeerListener::open(&self.server, service, own).await
    }

    /// Connects this host to the one with the key `leader`, until `end` resolves. `None` if no host accepts connections.
    ///
    /// # Errors
    /// Nobody answered, or one side does not accept the key of the other.
    pub async fn connect_to_peer(
        &self,
        service: PeerService,
        own: &HostIdentity,
        leader: PublicKey,
        end: impl Future<Output = ()> + Send + 'static,
    ) -> io::Result<Option<DuplexStream>> {
        peers::connect(&self.server, service, own, leader, end).await
    }

    /// Receives the messages of other programs that become events. Only the leader may call this.
    ///
    /// # Errors
    /// The server did not answer, or this user may not use the stream of these messages.
    pub async fn incoming_events(&self) -> Result<IncomingEvents, ServerError> {
        IncomingEvents::open(self.server.clone()).await
    }

    /// Finds the stream of these messages, and its consumer.
    ///
    /// # Errors
    /// Like [`Self::incoming_events`].
    pub async fn survey_incoming(&self) -> Result<Box<StreamSurvey>, ServerError> {
        self.server.survey_incoming().await
    }

    /// Receives the requests whose answers go below `_INBOX` or one of `reply_prefixes`. Only the leader may call this.
    pub async fn incoming_requests(&self, reply_prefixes: Vec<ReplyPrefix>) -> IncomingRequests {
        IncomingRequests::open(self.server.clone(), reply_prefixes).await
    }

    /// Publishes events for other programs. Returns the number of the record from which the leader must
    /// continue.
    ///
    /// # Errors
    /// The server did not answer, or this user may not use the stream of these messages.
    pub async fn outgoing_events(
        &self,
        ledger: &dyn Ledger,
        batch: Option<usize>,
    ) -> Result<(OutgoingEvents, u64), ServerError> {
        OutgoingEvents::open(self.server.clone(), ledger, batch).await
    }
}
