//! A ledger on a server, as the commands use it.

use crate::address::{Credentials, SharedAddress};
use crate::connect::ConnectError;
use crate::connection::RemoteListener;
use crate::events::{IncomingEvents, OutgoingEvents};
use crate::follower::{self, ClusterError, CopyPlace, Follower};
use crate::identity::{HostIdentity, Resignation};
use crate::join::SnapshotSource;
use crate::nats::NatsServer;
use crate::peers::{self, PeerListener, PeerService};
use crate::reply_subject::ReplyPrefix;
use crate::requests::IncomingRequests;
use crate::server::{
    HostInfo, HostObstacles, HostStatus, LOST_BEGINNING, LedgerServer, ServerError,
};
use crate::settings;
use crate::standby::{self, StandbyObserver};
use manes_format::ids::{LedgerId, PublicKey};
use manes_ledger::{EmbeddedLedger, Ledger, OpenError};
use std::io;
use std::sync::Arc;
use tokio::io::DuplexStream;

/// The last part of the subject at which commands reach the API of the leader.
const API: &str = "connect";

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
    /// The copy cannot be used. While the server does not answer, this function waits.
    pub fn lead(
        &self,
        place: &CopyPlace,
        host: &HostInfo,
        observer: &mut dyn StandbyObserver,
    ) -> Result<EmbeddedLedger, ClusterError> {
        let server: Arc<dyn LedgerServer> = self.server.clone();
        self.server.copy.get_or_init(|| place.folder.clone());
        let is_alone = self.server.hosts().is_ok_and(|hosts| hosts.is_empty());
        let ledger = standby::lead(&server, place, host, observer, is_alone)?;
        let identity = Some(HostIdentity {
            ledger: ledger.id(),
            home: place.home.clone(),
        });
        self.server.roster.own().identity = identity;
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

    /// True if all servers of the ledger follow their leader.
    ///
    /// # Errors
    /// The server did not answer, for example during an election.
    pub fn has_all_servers(&self) -> Result<bool, ServerError> {
        self.server.is_whole()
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
        IncomingEvents::open(&self.server).await
    }

    /// Receives the requests whose answers go below `_INBOX` or one of `reply_prefixes`. Only the leader may call this.
    ///
    /// # Errors
    /// The client has stopped.
    pub async fn incoming_requests(
        &self,
        reply_prefixes: Vec<ReplyPrefix>,
    ) -> Result<IncomingRequests, ServerError> {
        IncomingRequests::open(&self.server, reply_prefixes).await
    }

    /// Publishes events for other programs. Returns the number of the record from which the leader must
    /// continue.
    ///
    /// # Errors
    /// The server did not answer, or this user may not use the stream of these messages.
    pub async fn outgoing_events(&self) -> Result<(OutgoingEvents, u64), ServerError> {
        OutgoingEvents::open(self.server.clone()).await
    }
}
