//! The body of a step.

use crate::error::{Result, WorkspaceError};
use crate::tree::{Change, Node};
use manes_format::cbor::Item::{self, Array, Bytes, Null, Text, Uint};
use manes_format::ids::Digest;
use manes_format::record::{RecordKind, WorkspacePart};
use manes_ledger::Entry;
use manes_ledger::records::Records;
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;

#[derive(Debug, Default, PartialEq, Eq)]
pub struct Step {
    pub parent: Option<u64>,
    pub changes: Vec<Change>,
    /// The position of each chunk that the files of the parent lack.
    pub chunks: Vec<(Digest, u64)>,
    /// What its flow has added to this workspace so far.
    pub flow_bytes: u64,
    /// In the first step of a thread, the names by which `retain_threads` finds it when its events are erased.
    pub thread: Option<String>,
    pub user: Option<String>,
}

pub(super) fn is(entry: &Entry, part: WorkspacePart) -> bool {
    entry.envelope.kind() == RecordKind::Workspace && entry.envelope.status == Some(part.number())
}

pub(super) fn record(records: &impl Records, position: u64, part: WorkspacePart) -> Result<Entry> {
    let found = records.window(position, 1)?.pop();
    found
        .filter(|entry| entry.index == position && is(entry, part))
        .ok_or(WorkspaceError::Malformed(position))
}

pub(super) fn content(entry: &Entry) -> Result<Item> {
    let body = entry.body.as_deref().ok_or(WorkspaceError::Erased)?;
    Item::decode(body).map_err(|_| WorkspaceError::Malformed(entry.index))
}

pub(super) fn map<const N: usize>(pairs: [(&str, Item); N]) -> Item {
    Item::Map(
        pairs
            .map(|(key, value)| (Text(key.to_owned()), value))
            .into(),
    )
}

impl Step {
    pub(super) fn encode(self) -> Item {
        let chunk =
            |(digest, position): (Digest, u64)| Array(vec![Bytes(digest.0.into()), Uint(position)]);
        map([
            ("parent", self.parent.map_or(Null, Uint)),
            (
                "changes",
                Array(self.changes.into_iter().map(encode_change).collect()),
            ),
            (
                "chunks",
                Array(self.chunks.into_iter().map(chunk).collect()),
            ),
            ("bytes", Uint(self.flow_bytes)),
            ("thread", self.thread.map_or(Null, Text)),
            ("user", self.user.map_or(Null, Text)),
        ])
    }

    pub(super) fn of(entry: &Entry) -> Result<Self> {
        let step = Self::decode(&content(entry)?);
        step.filter(|step| step.parent < Some(entry.index))
            .ok_or(WorkspaceError::Malformed(entry.index))
    }

    fn decode(body: &Item) -> Option<Self> {
        let number = |key| match body.get(key)? {
            Uint(number) => Some(*number),
            _ => None,
        };
        let text = |key| body.get(key)?.as_text().map(str::to_owned);
        let chunk = |item| match list(item)? {
            [Bytes(digest), Uint(position)] => {
                Some((Digest(digest.as_slice().try_into().ok()?), *position))
            }
            _ => None,
        };
        Some(Self {
            parent: number("parent"),
            changes: list(body.get("changes")?)?
                .iter()
                .map(decode_change)
                .collect::<Option<_>>()?,
            chunks: list(body.get("chunks")?)?
                .iter()
                .map(chunk)
                .collect::<Option<_>>()?,
            flow_bytes: number("bytes")?,
            thread: text("thread"),
            user: text("user"),
        })
    }
}

fn list(item: &Item) -> Option<&[Item]> {
    match item {
        Array(items) => Some(items),
        _ => None,
    }
}

fn encode_change((path, node): Change) -> Item {
    let path = Bytes(path.into_encoded_bytes());
    Array(match node {
        None => vec![path],
        Some(Node::Folder { mode }) => vec![path, Uint(mode.into())],
        Some(Node::Link { target }) => vec![path, Bytes(target.into_encoded_bytes())],
        Some(Node::File {
            mode,
            modified_ns,
            size,
            chunks,
        }) => {
            vec![
                path,
                Uint(mode.into()),
                Uint(modified_ns),
                Uint(size),
                Bytes(chunks.iter().flat_map(|digest| digest.0).collect()),
            ]
        }
    })
}

fn decode_change(item: &Item) -> Option<Change> {
    let [Bytes(path), rest @ ..] = list(item)? else {
        return None;
    };
    let mut names = path.strip_prefix(b"/")?.split(|byte| *byte == b'/');
    if names.any(|name| matches!(name, b"" | b"." | b"..")) {
        return None;
    }
    let node = match rest {
        [] => None,
        [Uint(mode)] => Some(Node::Folder {
            mode: (*mode).try_into().ok()?,
        }),
        [Bytes(target)] => Some(Node::Link {
            target: OsStr::from_bytes(target).into(),
        }),
        [Uint(mode), Uint(modified_ns), Uint(size), Bytes(digests)]
            if let (digests, []) = digests.as_chunks() =>
        {
            Some(Node::File {
                mode: (*mode).try_into().ok()?,
                modified_ns: *modified_ns,
                size: *size,
                chunks: digests.iter().copied().map(Digest).collect(),
            })
        }
        _ => return None,
    };
    Some((OsStr::from_bytes(path).into(), node))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_plain_absolute_paths_are_read() {
        for (path, is_valid) in [
            ("/tmp/..a", true),
            ("/tmp/../a", false),
            ("tmp/a", false),
            ("/tmp//a", false),
            ("/tmp/.", false),
        ] {
            assert_eq!(
                decode_change(&encode_change((path.into(), None))).is_some(),
                is_valid,
                "{path}"
            );
        }
    }
}
