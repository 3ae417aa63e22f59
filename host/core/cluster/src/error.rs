//! Why a host cannot use a shared ledger whose server it has reached.

use crate::evidence::Loss;
use crate::server::{DistantHost, LOST_BEGINNING, ServerError};
use crate::settings::UnfitStream;
use manes_ledger::{LedgerError, OpenError};
use std::path::PathBuf;
use thiserror::Error;

/// Why this host cannot follow a shared ledger.
#[derive(Debug, Error)]
pub enum ClusterError {
    /// The server failed or did not answer.
    #[error("the server of the shared ledger failed: {0}")]
    Server(#[from] ServerError),
    /// The copy cannot be opened.
    #[error(transparent)]
    Open(#[from] OpenError),
    /// The copy cannot be written or read.
    #[error(transparent)]
    Ledger(#[from] LedgerError),
    /// The copy and the log have different blocks at the same place.
    #[error(
        "the copy in {} does not belong to the ledger on the server: their blocks differ from record \
         {record} on. Unless the server has a new ledger under the old name, that is a fork, and this copy has records that no \
         other may have: follow \"If a fork is reported\" in docs/reference/cluster.md. Otherwise move the folder away, and the \
         host fetches a new copy",
        folder.display()
    )]
    OtherHistory {
        folder: PathBuf,
        /// The first record that differs.
        record: u64,
    },
    #[error(transparent)]
    Loss(#[from] Loss),
    /// The log is empty, but a running host has a copy.
    #[error(
        "this server has no records of the ledger, but a running host has a ledger of this name. If this server \
         has lost its data, restore them from that host's copy with `manes copy ADDRESS --ledger ADDRESS`. If the \
         ledger is behind a leaf node, name its JetStream domain in NATS_JS_DOMAIN. Otherwise choose another name"
    )]
    Elsewhere,
    #[error(transparent)]
    Protocol(#[from] DistantHost),
    /// The settings of a stream delete records.
    #[error(transparent)]
    Settings(#[from] UnfitStream),
    /// The server has deleted records, and this host needs them or cannot send them again.
    #[error("{}", LOST_BEGINNING)]
    LostBeginning,
    /// The log is empty, but this host has a copy.
    #[error(
        "the server has no records of this ledger, but the copy in {} has {records}. Check the \
         address. If the server has lost its data, restore them from this copy: `manes copy ADDRESS \
         --ledger ADDRESS`. To create a new ledger on the server, move the folder away",
        folder.display()
    )]
    EmptyLog { folder: PathBuf, records: u64 },
}
