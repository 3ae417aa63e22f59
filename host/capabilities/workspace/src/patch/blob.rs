//! One side of a changed file, as git sees it. A folder counts as absent.

use crate::error::Result;
use crate::history::State;
use crate::tree::{Node, WORKSPACE};
use manes_ledger::records::Records;
use sha1::Digest;
use std::collections::HashSet;
use std::io;
use std::path::Path;

/// A larger text is treated like a binary file, which never has to fit into the memory.
const TEXT_BYTES_MAX: u64 = 8 << 20;
const TEXT_LINES_MAX: usize = 1_000_000;

pub(super) struct Blob<'a, R> {
    records: &'a R,
    state: &'a State,
    node: Option<&'a Node>,
}

impl<'a, R: Records> Blob<'a, R> {
    pub(super) fn new(records: &'a R, state: &'a State, path: &Path) -> Self {
        let node = state.tree.get(&Path::new(WORKSPACE).join(path));
        Self {
            records,
            state,
            node,
        }
    }

    pub(super) const fn absent(&self) -> Self {
        Self {
            node: None,
            ..*self
        }
    }

    pub(super) fn mode(&self) -> Option<&'static str> {
        match self.node? {
            Node::Folder { .. } => None,
            Node::Link { .. } => Some("120000"),
            Node::File { mode, .. } if mode & 0o100 == 0 => Some("100644"),
            Node::File { .. } => Some("100755"),
        }
    }

    pub(super) const fn is_link(&self) -> bool {
        matches!(self.node, Some(Node::Link { .. }))
    }

    pub(super) fn is_large(&self) -> bool {
        self.size() > TEXT_BYTES_MAX
    }

    pub(super) fn has_content_of(&self, other: &Self) -> bool {
        match (self.node, other.node) {
            (Some(Node::File { chunks: own, .. }), Some(Node::File { chunks, .. })) => {
                own == chunks
            }
            (own, other) => own == other,
        }
    }

    pub(super) fn size(&self) -> u64 {
        match self.node {
            Some(Node::File { size, .. }) => *size,
            Some(Node::Link { target }) => target.len() as u64,
            _ => 0,
        }
    }

    /// Passes on its content in pieces.
    pub(super) fn read(&self, mut take: impl FnMut(&[u8]) -> io::Result<()>) -> Result<()> {
        if let Some(Node::Link { target }) = self.node {
            take(target.as_encoded_bytes())?;
        }
        for digest in self.node.into_iter().flat_map(Node::chunks) {
            take(&self.state.chunk(self.records, digest)?)?;
        }
        Ok(())
    }

    /// `None` if it is binary or large.
    pub(super) fn text(&self) -> Result<Option<Vec<u8>>> {
        let mut text = Vec::new();
        if let Some(Node::Link { target }) = self.node {
            text.extend_from_slice(target.as_encoded_bytes());
        }
        for digest in self.node.into_iter().flat_map(Node::chunks) {
            let chunk = self.state.chunk(self.records, digest)?;
            if self.size().max(text.len() as u64) > TEXT_BYTES_MAX || chunk.contains(&0) {
                return Ok(None);
            }
            text.extend_from_slice(&chunk);
        }
        Ok((memchr::memchr_iter(b'\n', &text).count() <= TEXT_LINES_MAX).then_some(text))
    }

    /// True if at least half of its lines are in the other text. Git recognises a renamed file in much the same way.
    pub(super) fn resembles(&self, other: &Self) -> Result<bool> {
        let (Some(own), Some(theirs)) = (self.text()?, other.text()?) else {
            return Ok(self.has_content_of(other));
        };
        let [own, theirs] = [&own, &theirs]
            .map(|text| HashSet::<_>::from_iter(text.split_inclusive(|byte| *byte == b'\n')));
        Ok(own.intersection(&theirs).count() * 2 >= own.len())
    }

    /// The name of its object in git.
    pub(super) fn id<Hash: Digest>(&self) -> Result<String> {
        if self.mode().is_none() {
            return Ok("0".repeat(2 * <Hash as Digest>::output_size()));
        }
        let mut hash = Hash::new();
        hash.update(format!("blob {}\0", self.size()));
        self.read(|piece| {
            hash.update(piece);
            Ok(())
        })?;
        Ok(hash
            .finalize()
            .iter()
            .map(|byte| format!("{byte:02x}"))
            .collect())
    }
}
