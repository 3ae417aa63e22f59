//! What the host and an attendant tell each other. Each message follows its length.
//!
//! The host sends a [`Setup`], then each entry of the tree with its chunks, and then `None`. The attendant confirms that. From then on,
//! it answers each [`Order`] with a [`Report`] and the new chunks.

use crate::scan::CHANGES_BYTES_MAX;
use crate::tree::{Change, Fate};
use bytes::Bytes;
use manes_manifest::WorkspaceLimits;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::ffi::OsString;
use std::io;

/// The line below the text of a file that has invalid bytes.
pub(crate) const NOT_UTF8: &str =
    "[the file is not in UTF-8, so \u{fffd} stands for some of its bytes]";

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Setup {
    pub(crate) limits: WorkspaceLimits,
    pub(crate) skip: Vec<String>,
    /// Where commands find the copy.
    pub(crate) place: String,
    /// The names of the files that were moved out of the copy.
    pub(crate) departed: Vec<OsString>,
    /// The agent that continues a [shell that all agents have shared](crate::legacy::SHELL).
    pub(crate) heir: Option<String>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Order {
    pub(crate) action: Action,
    pub(crate) agent: String,
    /// The most that its changes may add to the ledger.
    pub(crate) room_bytes: u64,
    /// If not, a path that leads through a link gets [`Done::Link`].
    pub(crate) follows_links: bool,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Action {
    Run {
        command: String,
        timeout_s: u32,
    },
    Read {
        path: String,
        line: usize,
        lines: usize,
    },
    Write {
        path: String,
        content: Bytes,
    },
    Edit {
        path: String,
        old: String,
        new: String,
    },
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Report {
    pub(crate) done: Done,
    /// After an error, the sandbox ends, and the call has changed nothing.
    pub(crate) changes: Result<Changes, Stop>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Done {
    Command(Ran),
    File(Result<String, String>),
    /// Nothing was done, because the path is a link to this file.
    Link(String),
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Ran {
    /// `None` if it was stopped.
    pub(crate) exit_code: Option<i32>,
    pub(crate) output: String,
    pub(crate) cut_bytes: u64,
    pub(crate) stopped: Option<Stop>,
    pub(crate) remarks: Vec<String>,
}

/// Why a command was ended or undone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Stop {
    Time(u32),
    Output,
    Memory,
    Processes,
    Disk,
    Recorded,
    Failure(String),
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Changes {
    pub(crate) entries: Vec<Change>,
    /// The changed files in `/workspace`, for people.
    pub(crate) fates: Vec<(String, Fate)>,
    /// The number of chunks that follow.
    pub(crate) chunks: usize,
    pub(crate) bytes: u64,
}

pub(crate) fn encode(message: &impl Serialize) -> io::Result<Vec<u8>> {
    let body = postcard::to_allocvec(message).map_err(io::Error::other)?;
    Ok([&(body.len() as u64).to_le_bytes(), &body[..]].concat())
}

/// The buffer for the message after this length.
pub(crate) fn buffer(length: [u8; 8]) -> io::Result<Vec<u8>> {
    match u64::from_le_bytes(length) {
        length if length <= 2 * CHANGES_BYTES_MAX => Ok(vec![0; length as usize]),
        _ => Err(io::ErrorKind::InvalidData.into()),
    }
}

pub(crate) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> io::Result<T> {
    postcard::from_bytes(bytes).map_err(io::Error::other)
}

pub(crate) fn mib(mib: u32) -> u64 {
    u64::from(mib) << 20
}
