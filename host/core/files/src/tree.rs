//! Files as values.

use manes_format::ids::Digest;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::PathBuf;

pub use manes_policy::grants::WORKSPACE;

/// The current folder and the variables of each agent, in a file with its name. Commands cannot reach this folder.
pub const SHELLS: &str = "/shells";
/// The folders of a sandbox whose content is recorded. The first keeps its name, wherever commands find it.
pub const ROOTS: [&str; 4] = [WORKSPACE, manes_policy::grants::HOME, SHELLS, "/tmp"];
/// Files are stored in pieces of this size, so a line at the end of a long log does not store the log again.
pub const CHUNK_BYTES: u64 = 128 << 10;

/// Entries by their absolute paths in the sandbox. In this order, each folder comes right before its content.
pub type Tree = BTreeMap<PathBuf, Node>;
/// A path with its new entry, or with `None` if it was removed.
pub type Change = (OsString, Option<Node>);

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Node {
    Folder {
        mode: u16,
    },
    File {
        mode: u16,
        modified_ns: u64,
        size: u64,
        chunks: Vec<Digest>,
    },
    Link {
        target: OsString,
    },
}

impl Node {
    /// The SHA-256 of each piece of a file.
    #[must_use]
    pub fn chunks(&self) -> &[Digest] {
        match self {
            Self::File { chunks, .. } => chunks,
            _ => &[],
        }
    }

    #[must_use]
    pub const fn is_folder(&self) -> bool {
        matches!(self, Self::Folder { .. })
    }
}

/// What has happened to a file or a link.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Fate {
    Added,
    Changed,
    Removed,
}

impl Fate {
    /// `None` for a folder, and for a file of which only the time differs.
    #[must_use]
    pub fn of(old: Option<&Node>, new: Option<&Node>) -> Option<Self> {
        match [old, new].map(|node| node.filter(|node| !node.is_folder())) {
            [None, None] => None,
            [None, Some(_)] => Some(Self::Added),
            [Some(_), None] => Some(Self::Removed),
            [
                Some(old @ Node::File { mode: was, .. }),
                Some(new @ Node::File { mode, .. }),
            ] => (was != mode || old.chunks() != new.chunks()).then_some(Self::Changed),
            [old, new] => (old != new).then_some(Self::Changed),
        }
    }
}
