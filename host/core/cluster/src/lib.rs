//! A ledger that several hosts share, on a NATS server with JetStream.
//!
//! The blocks are messages of one stream, the log. One host leads: it seals the blocks and runs the
//! agents. The other hosts stand by. They keep a copy of the ledger, and one of them takes over when
//! the leader has gone.
//!
//! | module | responsibility |
//! |---|---|
//! | `shared_ledger` | the interface of this crate |
//! | `address` | the address of a shared ledger, and the credentials for its server |
//! | `server` | the few operations that this crate needs from a server |
//! | `connect` | connects to a NATS server, and opens the stream of a ledger |
//! | `login` | credentials and TLS, for each new connection |
//! | `settings`, `sizes` | the settings of that stream, and which of them endanger records |
//! | `nats`, `stored` | the operations on that stream |
//! | `raw` | the connection on which the messages of other programs arrive |
//! | `rivals` | another ledger on the same subjects |
//! | `problems` | the states that need a person |
//! | `message` | blocks and artifacts as messages; large ones in parts |
//! | `log` | the commit protocol: how the leader appends a block |
//! | `follower` | reading the log into this host's copy |
//! | `evidence` | what proves that a copy lacks confirmed blocks |
//! | `comparison` | what the log lacks of a copy |
//! | `cut` | removing erased bodies from the server |
//! | `archive`, `piece` | the blocks that have left the log then |
//! | `position` | where reading the log continues after a restart |
//! | `join` | working for the leader before the copy is complete |
//! | `standby` | when this host takes over |
//! | `connection` | connections from other machines to the leader |
//! | `identity` | the key of this host, and the leader according to its copy |
//! | `presence` | which hosts are there, and whether the leader lives |
//! | `handshake`, `peers` | authenticated and encrypted connections between hosts |
//! | `events` | events as messages, on the subjects of a ledger or on those of its user |
//! | `requests`, `reply_subject` | requests of other programs, and where their answers may go |
//! | `partitions` | connections to the other ledgers of a service, and the notice that they all read |
//! | `legacy` | what earlier versions have stored or announce |
//! | `simulated` | a server in memory, for tests |
//!
//! Invariants:
//! - The log is the truth. A block exists when the server has stored it.
//! - A host appends a block only after the last message that it knows. The server checks this, so two
//!   hosts cannot lead at the same time.
//! - A host with evidence that its copy is incomplete does not lead.

mod address;
mod archive;
mod comparison;
mod connect;
mod connection;
mod cut;
mod error;
mod events;
mod evidence;
mod follower;
mod forbidden;
mod genesis;
mod handshake;
mod identity;
mod join;
mod legacy;
mod log;
mod login;
mod message;
mod nats;
mod partitions;
mod peers;
mod piece;
mod place;
mod position;
mod presence;
mod problems;
mod published;
mod raw;
mod reply_subject;
mod requests;
mod rivals;
mod server;
mod settings;
mod shared_ledger;
pub mod simulated;
mod sizes;
mod standby;
mod stored;
#[cfg(test)]
mod tests;

pub use address::{AddressError, Credentials, SharedAddress};
pub use connect::ConnectError;
pub use connection::RemoteListener;
pub use error::ClusterError;
pub use events::{
    FailedBatch, IncomingEvent, IncomingEvents, OutgoingEvents, OutgoingMessage, Publisher,
    StreamReader, StreamReading, UserServer,
};
pub use events::{
    LastRestore, LossCause, LostMessages, SourcePosition, SourceProgress, StreamLook, StreamStart,
    StreamSurvey,
};
pub use evidence::Loss;
pub use identity::{HostIdentity, Term};
pub use join::{JoinSnapshot, SnapshotDeployments};
pub use peers::{PeerListener, PeerService};
pub use place::CopyPlace;
pub use problems::Problem;
pub use reply_subject::ReplyPrefix;
pub use requests::{IncomingRequest, IncomingRequests, Requester};
pub use server::{DistantHost, HostInfo, HostObstacles, HostStatus, ServerError};
pub use settings::UnfitStream;
pub use shared_ledger::SharedLedger;
pub use standby::{StandbyObserver, StandbyStatus};
