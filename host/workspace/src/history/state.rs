//! The files after a step.

use super::step::{Step, content, record};
use crate::error::{Result, WorkspaceError};
use crate::tree::{Node, Tree};
use bytes::Bytes;
use manes_format::cbor::Item;
use manes_format::ids::{Digest, FlowId};
use manes_format::record::WorkspacePart;
use manes_ledger::records::Records;
use std::collections::HashMap;
use std::path::Path;

#[derive(Debug, Default)]
pub struct State {
    pub tree: Tree,
    /// The step before its own.
    pub parent: Option<u64>,
    /// The step of the template with which its workspace began.
    pub template: u64,
    /// The flow of its step, and what that flow has recorded.
    pub(crate) recorded: (Option<FlowId>, u64),
    /// The steps that lead to it, its own first.
    steps: Vec<u64>,
    chunks: HashMap<Digest, u64>,
}

impl State {
    /// The state after the step at a position.
    ///
    /// # Errors
    /// One of the steps was erased, or cannot be read.
    pub fn read(records: &impl Records, position: u64) -> Result<Self> {
        Self::collect(records, position, true)
    }

    /// The positions of the records from which a state is restored, except those of its template.
    pub(super) fn records(records: &impl Records, position: u64) -> Result<Vec<u64>> {
        let Self {
            tree,
            steps,
            chunks,
            ..
        } = Self::collect(records, position, false)?;
        let used = tree
            .values()
            .flat_map(Node::chunks)
            .filter_map(|digest| chunks.get(digest));
        Ok(used.copied().chain(steps).collect())
    }

    fn collect(records: &impl Records, position: u64, with_template: bool) -> Result<Self> {
        let (mut state, mut steps, mut next) = (Self::default(), Vec::new(), Some(position));
        while let Some(at) = next {
            let entry = record(records, at, WorkspacePart::Step)?;
            if entry.envelope.flow.is_none() {
                state.template = state.template.max(at);
                if !with_template {
                    break;
                }
            }
            let step = Step::of(&entry)?;
            if at == position {
                (state.parent, state.recorded) =
                    (step.parent, (entry.envelope.flow, step.flow_bytes));
            }
            next = step.parent;
            state.steps.push(at);
            steps.push(step);
        }
        for step in steps.into_iter().rev() {
            state.chunks.extend(step.chunks);
            for (path, node) in step.changes {
                match node {
                    Some(node) => state.tree.insert(path.into(), node),
                    None => state.tree.remove(Path::new(&path)),
                };
            }
        }
        Ok(state)
    }

    /// A piece of one of its files.
    ///
    /// # Errors
    /// It was erased, or cannot be read.
    pub fn chunk(&self, records: &impl Records, digest: &Digest) -> Result<Bytes> {
        let own = self.steps.first().copied().unwrap_or_default();
        let position = *self
            .chunks
            .get(digest)
            .ok_or(WorkspaceError::Malformed(own))?;
        match content(&record(records, position, WorkspacePart::Chunk)?)? {
            Item::Bytes(chunk) => Ok(chunk.into()),
            _ => Err(WorkspaceError::Malformed(position)),
        }
    }
}
