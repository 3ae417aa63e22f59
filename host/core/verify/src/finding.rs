//! A problem that an audit found, with its location.

use crate::report::escape_control;
use manes_format::cbor::CborError;
use manes_format::ids::{Digest, LedgerId};
use manes_format::segment::FrameError;
use manes_format::verify::{ExtendsError, Violation, ViolationKind};
use serde_json::{Value, json};
use std::fmt;
use thiserror::Error;

/// The first problem in a ledger folder. The audit did not change the folder.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub struct AuditFinding {
    /// Path of the file or folder, relative to the ledger folder, with `/`. Empty for the ledger
    /// folder itself, and for a checkpoint that the auditor holds.
    pub file: String,
    /// Offset in the file, if it is known.
    pub offset: Option<u64>,
    /// Position of the block in the ledger, if the problem is in a block.
    pub block: Option<u64>,
    /// Index of the record in the ledger, if the problem is in a record.
    pub record: Option<u64>,
    #[source]
    pub problem: Box<Problem>,
}

/// The kinds of problems in a ledger folder.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum Problem {
    /// The operating system refused to read the file.
    #[error("cannot be read: {why}")]
    Unreadable {
        /// The message of the operating system.
        why: String,
    },
    /// The file or folder does not belong in a ledger folder.
    #[error("does not belong in a ledger folder: find out where it comes from, and move it away")]
    Unexpected,
    /// A symbolic link, a folder in the place of a file, or a file in the place of a folder.
    #[error("not a plain {expected}")]
    NotPlain {
        /// `file` or `folder`.
        expected: &'static str,
    },
    /// A required file or folder is missing.
    #[error("missing: restore it from a copy of this ledger")]
    Missing,
    /// A file has content, but must be empty.
    #[error("must be empty, but has {bytes} bytes")]
    NotEmpty {
        /// Size of the file.
        bytes: u64,
    },
    /// A file is larger than the format allows.
    #[error("too large: {bytes} bytes, but the format allows at most {bytes_max}")]
    TooLarge {
        /// Size of the file.
        bytes: u64,
        /// Maximum size.
        bytes_max: u64,
    },
    /// The head of a segment is wrong, or its bytes are neither a frame nor zeros.
    #[error(
        "{0}; if this is the last segment and the host crashed, open the ledger once with `manes`, which \
         repairs a torn write; otherwise restore the folder from a copy"
    )]
    Frame(FrameError),
    /// A segment has no blocks, and is not the last segment.
    #[error("no blocks, although another segment follows")]
    NoBlocks,
    /// The payload of a frame is not a block.
    #[error("the frame does not contain a valid block: {0}")]
    Block(CborError),
    /// A block breaks a rule of the chain.
    #[error(transparent)]
    Chain(ViolationKind),
    /// The content of a blob or artifact does not match the digest in its name.
    #[error("its content was altered: the SHA-256 is {found}")]
    Digest {
        /// Digest of the content.
        found: Digest,
    },
    /// The ledger has no blocks.
    #[error("the ledger has no blocks")]
    Empty,
    /// The check of the folder's own checkpoint failed.
    #[error("the check of the folder's own checkpoint failed: {0}")]
    Checkpoint(ExtendsError),
    /// The check of a checkpoint that the auditor holds failed.
    #[error("the check of the given checkpoint {number} failed: {why}")]
    Held {
        /// Number of the checkpoint in the command line, from 1.
        number: usize,
        /// The reason.
        why: ExtendsError,
    },
    /// The folder contains another ledger than expected.
    #[error("this is ledger {found}, not {expected}")]
    OtherLedger {
        expected: LedgerId,
        /// The ledger in the folder.
        found: LedgerId,
    },
}

impl Problem {
    /// A stable code for programs. It never changes.
    #[must_use]
    pub const fn code(&self) -> &'static str {
        match self {
            Self::Unreadable { .. } => "unreadable",
            Self::Unexpected | Self::NotPlain { .. } => "unexpected",
            Self::Missing => "missing",
            Self::NotEmpty { .. } | Self::TooLarge { .. } => "size",
            // A block whose header or envelope does not decode is damaged too.
            Self::Frame(_)
            | Self::NoBlocks
            | Self::Block(_)
            | Self::Chain(ViolationKind::Header(_) | ViolationKind::Record { .. }) => "damaged",
            Self::Chain(_) | Self::Empty => "chain",
            Self::Digest { .. } => "digest",
            Self::Checkpoint(_) => "checkpoint",
            Self::Held { .. } => "held-checkpoint",
            Self::OtherLedger { .. } => "other-ledger",
        }
    }
}

impl AuditFinding {
    /// Creates a finding about a whole file.
    #[must_use]
    pub fn of(file: impl Into<String>, problem: Problem) -> Self {
        Self {
            file: file.into(),
            offset: None,
            block: None,
            record: None,
            problem: Box::new(problem),
        }
    }

    /// Creates a finding about a file that the operating system refused to read.
    #[must_use]
    pub fn io(file: impl Into<String>, error: &std::io::Error) -> Self {
        let missing = error.kind() == std::io::ErrorKind::NotFound;
        Self::of(
            file,
            if missing {
                Problem::Missing
            } else {
                Problem::Unreadable {
                    why: error.to_string(),
                }
            },
        )
    }

    /// Creates a finding about a checkpoint that the auditor holds. `number` counts from 1.
    #[must_use]
    pub fn held(number: usize, why: ExtendsError) -> Self {
        Self::of("", Problem::Held { number, why })
    }

    /// Creates a finding about a block that breaks a rule of the chain.
    #[must_use]
    pub fn chain(file: &str, offset: u64, violation: Violation) -> Self {
        let Violation { block, kind: what } = violation;
        let record = record(&what);
        Self {
            record,
            ..Self::of(file, Problem::Chain(what)).at(offset, block)
        }
    }

    /// Adds the offset in the file and the position of the block.
    #[must_use]
    pub fn at(self, offset: u64, block: u64) -> Self {
        Self {
            offset: Some(offset),
            block: Some(block),
            ..self
        }
    }

    /// Returns the path, unless the finding is about a checkpoint that the auditor holds.
    fn place(&self) -> Option<&str> {
        (!matches!(*self.problem, Problem::Held { .. })).then_some(&self.file)
    }

    /// Returns the stable JSON form.
    #[must_use]
    pub fn to_json(&self) -> Value {
        json!({
            "verified": false,
            "finding": {
                "code": self.problem.code(),
                "file": self.place(),
                "offset": self.offset,
                "block": self.block,
                "record": self.record,
                "message": self.to_string(),
            },
        })
    }
}

/// Returns the record of a violation, if it is about one record.
const fn record(wrong: &ViolationKind) -> Option<u64> {
    match wrong {
        ViolationKind::Record { record, .. }
        | ViolationKind::Body { record }
        | ViolationKind::NoCommitment { record }
        | ViolationKind::InvalidRecord { record, .. } => Some(*record),
        ViolationKind::Header(_)
        | ViolationKind::NoGenesis
        | ViolationKind::OtherLedger(_)
        | ViolationKind::UnknownKey(_)
        | ViolationKind::RevokedKey(_)
        | ViolationKind::Signature
        | ViolationKind::Link
        | ViolationKind::Incarnation { .. }
        | ViolationKind::Index { .. }
        | ViolationKind::Count { .. }
        | ViolationKind::Root
        | ViolationKind::Head => None,
    }
}

impl fmt::Display for AuditFinding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.place() {
            // The message contains the number of the checkpoint.
            None => return write!(f, "{}", self.problem),
            Some("") => f.write_str("the ledger folder")?,
            Some(file) => f.write_str(&escape_control(file))?,
        }
        if let Some(offset) = self.offset {
            write!(f, ", byte {offset}")?;
        }
        if let Some(block) = self.block {
            write!(f, ", block {block}")?;
        }
        write!(f, ": {}", self.problem)
    }
}
