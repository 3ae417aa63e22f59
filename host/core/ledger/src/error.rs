//! Errors of a ledger, and the state in which each error leaves the ledger.

use crate::keystore::KeystoreError;
use manes_format::absent::AbsentBodies;
use manes_format::ids::{LedgerId, PublicKey};
use manes_format::record::RecordKind;
use manes_format::verify::{ExtendsError, Violation};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use thiserror::Error;

/// An error of an open ledger.
#[derive(Debug, Clone, Error)]
pub enum LedgerError {
    /// The batch has no records. Nothing was written.
    #[error("cannot append an empty batch")]
    Empty,
    /// The batch is larger than the limit for a block. Nothing was written.
    #[error("cannot append a batch of {bytes} bytes: the limit is {bytes_max} bytes")]
    TooLarge {
        /// Envelopes and bodies of the batch, plus 64 bytes for each record.
        bytes: u64,
        /// [`crate::BATCH_BYTES_MAX`].
        bytes_max: u64,
    },
    /// The disk is full, or too many files are open. Nothing was written and nothing was
    /// acknowledged. The ledger stays readable, and accepts appends again when there is room.
    #[error(
        "cannot write {}: the disk is full or too many files are open; free some space, for example \
         with `manes compact --older-than 30d`, or close some files, then retry",
        path.display()
    )]
    NoSpace {
        /// The file that could not be written.
        path: PathBuf,
    },
    /// A write or sync failed earlier, or the host's own verifier refused a block that the host
    /// made. The content of the disk after the last durable record is unknown. Reads still work,
    /// but every append fails. The host must stop. Opening the ledger again shows which records
    /// survived.
    #[error("the ledger accepts no more appends: {why}")]
    Poisoned {
        /// The first failure.
        why: Arc<str>,
    },
    /// The requested key change is not possible. Nothing was changed.
    #[error("cannot change the keys: {why}")]
    Keys {
        /// The reason.
        why: String,
    },
    /// A record has sealed credentials, and this machine has not got their key.
    #[error(
        "this host lacks the key for the credentials in record {record}; restore MANES_HOME/keys, and start the host again"
    )]
    Locked {
        /// The position of the record.
        record: u64,
    },
    /// The server of a shared ledger, or one of its hosts, would keep erased content.
    #[error("cannot erase content of the shared ledger: {why}")]
    SharedErasure {
        /// The reason, and what to do about it.
        why: String,
    },
    /// The log that several hosts share did not store an artifact, or this host does not lead any
    /// more. In the second case, every append fails from then on. A host that opens its copy again
    /// follows the host that leads.
    #[error(transparent)]
    SharedLog(#[from] SharedLogError),
    /// The ledger was closed. All acknowledged records are durable.
    #[error("the ledger is closed")]
    Closed,
    /// The stored content differs from the written content. Nothing was changed.
    #[error("{} is damaged at byte {offset}: {what}", path.display())]
    Damaged {
        /// The file.
        path: PathBuf,
        /// Byte offset of the damage.
        offset: u64,
        /// Description of the damage.
        what: Arc<str>,
    },
    /// A record is intact, but its body has an unknown form.
    #[error(
        "this version of Manes cannot read record {index}: {why}; use the version that wrote the ledger last"
    )]
    Unreadable {
        /// Index of the record.
        index: u64,
        /// What was expected, and what does not fit.
        why: String,
    },
    /// Reading failed. Nothing was changed.
    #[error("failed to read {}: {source}", path.display())]
    Read {
        /// The file.
        path: PathBuf,
        /// The error of the operating system.
        source: Arc<io::Error>,
    },
    /// The checkpoint was signed, but could not be stored outside of the folder.
    #[error(transparent)]
    Keystore(#[from] KeystoreError),
}

impl LedgerError {
    pub(super) fn read(path: &Path) -> impl FnOnce(io::Error) -> Self {
        move |source| Self::Read {
            path: path.to_owned(),
            source: Arc::new(source),
        }
    }

    pub(super) fn damaged(path: PathBuf, offset: u64, what: &str) -> Self {
        Self::Damaged {
            path,
            offset,
            what: what.into(),
        }
    }
}

fn in_parentheses(folder: &Option<PathBuf>) -> String {
    folder
        .as_ref()
        .map_or_else(String::new, |folder| format!(" ({})", folder.display()))
}

/// Why a ledger could not be opened. Nothing was changed, unless a variant says otherwise.
#[derive(Debug, Error)]
pub enum OpenError {
    /// The disk failed.
    #[error("failed to open the ledger: {}: {source}", path.display())]
    Io {
        /// The file.
        path: PathBuf,
        /// The error of the operating system.
        source: io::Error,
    },
    /// Another process writes this ledger.
    #[error(
        "the ledger in {} is in use by another process; commands that only read still work, and \
         the others work if that process is `manes up`",
        folder.display()
    )]
    Locked { folder: PathBuf },
    /// Another process on this machine writes another copy of this ledger.
    #[error(
        "cannot write the ledger in {}: another copy of this ledger is being written on this \
         machine{}; stop that process first",
        folder.display(),
        in_parentheses(other)
    )]
    LockedElsewhere {
        folder: PathBuf,
        /// The folder of the other copy, if it is known.
        other: Option<PathBuf>,
    },
    /// This machine writes the same ledger in another folder.
    #[error(
        "{} is a copy: this machine writes this ledger in {}, and two copies that diverge prove \
         nothing; work in that folder, or move it away first if this copy is to replace it. If you cannot \
         read that folder, and nobody uses it any more, run `manes restore --accept-head`",
        folder.display(),
        other.display()
    )]
    Copy {
        folder: PathBuf,
        /// The folder where this machine writes the ledger.
        other: PathBuf,
    },
    /// The folder contains another ledger than the ledger that this machine wrote there.
    #[error(
        "{} holds ledger {found}, but this machine wrote ledger {written} there. If you did not \
         put it there, do not trust it: restore the folder from a copy. If you did, move it to \
         its own folder, or accept it here with `manes restore --accept-head`; the ledger records \
         this",
        folder.display()
    )]
    Replaced {
        folder: PathBuf,
        /// The ledger that is in the folder now.
        found: LedgerId,
        /// The ledger that this machine wrote there.
        written: LedgerId,
    },
    /// The folder contains other files, but not a ledger.
    #[error(
        "{} is not a ledger and not empty; name an empty or new folder to create a ledger",
        folder.display()
    )]
    NotALedger { folder: PathBuf },
    /// The folder does not contain a ledger.
    #[error("no ledger in {}", folder.display())]
    NoLedger { folder: PathBuf },
    /// A block is damaged, but valid blocks follow it. A crash cannot cause this.
    #[error(
        "{} is damaged at byte {offset}: {what}; restore the folder from a copy",
        path.display()
    )]
    Damaged {
        /// The segment.
        path: PathBuf,
        /// Byte offset of the damage.
        offset: u64,
        /// Description of the damage.
        what: String,
    },
    /// Bodies are absent that no erasure names. A host would forget what they say, such as the revocation of a token.
    #[error(
        "the content of {count} of its records is missing, such as that of record {first}, but was not erased; {}",
        if *can_be_accepted {
            "restore the folder from a copy, or accept the loss with `manes restore --accept-head --rewritten`"
        } else {
            "restore the ledger from a copy"
        }
    )]
    MissingBodies {
        count: u64,
        /// Index of one of these records.
        first: u64,
        /// True if [`RollbackPolicy::AllowRewritten`](crate::RollbackPolicy::AllowRewritten) opens the ledger.
        can_be_accepted: bool,
    },
    /// A block is complete, but the verifier refuses it.
    #[error("{} was altered: the block at byte {offset} is not valid: {violation}", path.display())]
    Violation {
        /// The segment.
        path: PathBuf,
        /// Byte offset of the block.
        offset: u64,
        /// The rule that the block violates.
        violation: Violation,
    },
    /// The folder does not contain all blocks that a checkpoint covers: it was cut, rolled back or
    /// rewritten, or replaced by an older copy.
    #[error(
        "the ledger does not extend the checkpoint in {}: {source}; restore the newer copy of the \
         folder, or accept this copy with `manes restore --accept-head{}`; the ledger records \
         this",
        path.display(),
        if matches!(source, ExtendsError::Rewritten { .. }) { " --rewritten" } else { "" }
    )]
    CheckpointMismatch {
        /// The checkpoint: the file in the key store, or the file in the ledger's folder.
        path: PathBuf,
        /// The difference.
        source: ExtendsError,
    },
    /// The checkpoint is malformed, or its signature is not from a key of this ledger.
    #[error("{} is not a checkpoint of this ledger: {source}", path.display())]
    Checkpoint {
        /// The checkpoint's file.
        path: PathBuf,
        /// The error in the checkpoint.
        source: ExtendsError,
    },
    /// The host's private key is not on this machine.
    #[error(
        "cannot write ledger {ledger}: its key {} is missing; restore the file from a copy of \
         MANES_HOME. Without the key you can still read, verify and replay the ledger",
        path.display()
    )]
    NoKey {
        ledger: LedgerId,
        /// The file where the key should be.
        path: PathBuf,
    },
    /// The first block of a shared ledger is not valid.
    #[error("the shared ledger does not begin with a valid block")]
    NoGenesis,
    /// The host's key may not sign blocks of this ledger.
    #[error(
        "the host key {key} is not enrolled in ledger {ledger}, or was revoked; if this machine has \
         the root key, `manes restore --accept-head` enrols a key for it"
    )]
    NotEnrolled { ledger: LedgerId, key: PublicKey },
    /// The keys or the checkpoint in the key store could not be read or stored.
    #[error(transparent)]
    Keystore(#[from] KeystoreError),
    /// The ledger was opened or created, and its first write failed.
    #[error(transparent)]
    Ledger(#[from] LedgerError),
}

impl OpenError {
    pub(super) fn io(path: &Path) -> impl FnOnce(io::Error) -> Self {
        move |source| Self::Io {
            path: path.to_owned(),
            source,
        }
    }

    /// The error for a ledger that lacks bodies, if it does.
    pub(super) fn missing_bodies(absent: &AbsentBodies, can_be_accepted: bool) -> Option<Self> {
        // Up to 0.6, a host left out the large intent of a read that a capability had started. A lost intent hides
        // nothing, because it counts as any write of its function.
        let mut missing = absent.all_missing().iter();
        let first = missing.find(|body| body.kind != RecordKind::Intent)?;
        Some(Self::MissingBodies {
            count: absent.missing(),
            first: first.record,
            can_be_accepted,
        })
    }

    /// The error for a checkpoint in `path` that the ledger does not extend.
    pub(super) fn extends(path: PathBuf, source: ExtendsError) -> Self {
        match source {
            ExtendsError::Note(_) => Self::Checkpoint { path, source },
            ExtendsError::Empty | ExtendsError::Shorter { .. } | ExtendsError::Rewritten { .. } => {
                Self::CheckpointMismatch { path, source }
            }
        }
    }
}

/// Why a block is not known to be in the log.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum SharedLogError {
    /// The log has not confirmed the block. The block may be in the log or not. The caller repeats
    /// the call with the same block until the result is known.
    #[error("the shared ledger is not available: {reason}")]
    Unavailable {
        /// The last error, and what to do about it.
        reason: Arc<str>,
    },
    /// Another host has appended a block, or this host could not begin to lead. It must read the log
    /// again.
    #[error("another host leads this ledger now")]
    Superseded,
    /// The log has lost messages that it had confirmed. This host must restore them from its copy.
    #[error("the server has lost the end of this ledger, and this host restores it from its copy")]
    Lost,
}
