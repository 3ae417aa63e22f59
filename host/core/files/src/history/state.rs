//! The files after a step.

use super::step::{Step, content, record};
use crate::error::{Result, WorkspaceError};
use crate::tree::{Change, Node, Tree, WORKSPACE};
use bytes::Bytes;
use manes_format::cbor::Item;
use manes_format::ids::{Digest, FlowId};
use manes_format::record::WorkspacePart;
use manes_ledger::RecordQuery;
use manes_ledger::records::Records;
use std::cmp::Reverse;
use std::collections::{HashMap, HashSet, VecDeque};
use std::path::{Path, PathBuf};

/// Among more new files with one name, none is taken for a moved one.
const NAMESAKES_MAX: usize = 256;

#[derive(Debug, Default)]
pub struct State {
    pub tree: Tree,
    /// The step before its own.
    pub parent: Option<u64>,
    /// The step of the template with which its workspace began.
    pub template: u64,
    /// The flow of its step, and what that flow has recorded.
    pub recorded: (Option<FlowId>, u64),
    /// The first path of each file that was moved since the template.
    pub origins: HashMap<PathBuf, PathBuf>,
    /// The origins that only a name connects with their files.
    pub guessed: HashSet<PathBuf>,
    /// The steps that lead to it, its own first.
    steps: Vec<u64>,
    chunks: HashMap<Digest, u64>,
}

/// What a file or a link keeps when it moves.
fn identity(node: &Node) -> Option<Node> {
    let mut node = Some(node.clone()).filter(|node| !node.is_folder())?;
    if let Node::File { mode, .. } = &mut node {
        *mode = 0;
    }
    Some(node)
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
            steps.push((step, entry.envelope.flow.is_some()));
        }
        for (step, is_own) in steps.into_iter().rev() {
            if is_own {
                state.follow_moves(&step.changes);
            }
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

    /// A file has moved if one step removes it, and puts the same content with the same time elsewhere. If the step has changed it too,
    /// the new file with the most similar path is a guess.
    fn follow_moves(&mut self, changes: &[Change]) {
        let mut gone = HashMap::<_, VecDeque<_>>::new();
        for (path, _) in changes
            .iter()
            .filter(|(_, node)| node.as_ref().is_none_or(Node::is_folder))
        {
            let path = Path::new(path);
            if let Some(old) = self.tree.get(path).and_then(identity) {
                let origin = self.origins.remove(path).unwrap_or_else(|| path.to_owned());
                gone.entry(old).or_default().push_back((path, origin));
            }
        }
        let mut added = HashMap::<_, Vec<_>>::new();
        for (path, node) in changes
            .iter()
            .take(if gone.is_empty() { 0 } else { usize::MAX })
        {
            let (path, Some(own)) = (Path::new(path), node.as_ref().and_then(identity)) else {
                continue;
            };
            match gone.get_mut(&own).and_then(VecDeque::pop_front) {
                Some((_, origin)) => drop(self.origins.insert(path.to_owned(), origin)),
                None if !self.tree.contains_key(path) => {
                    added.entry(path.file_name()).or_default().push(path)
                }
                None => {}
            }
        }
        let mut left = Vec::from_iter(gone.into_values().flatten());
        // The deepest paths choose first, because they can share the most.
        left.sort_by_key(|(old, _)| (Reverse(old.iter().count()), *old));
        for (old, origin) in left {
            let Some(named) = added
                .get_mut(&old.file_name())
                .filter(|named| named.len() <= NAMESAKES_MAX)
            else {
                continue;
            };
            let shared = |path: &Path| {
                path.iter()
                    .rev()
                    .zip(old.iter().rev())
                    .take_while(|(one, other)| one == other)
                    .count()
            };
            named.sort_by_key(|path| (path.starts_with(WORKSPACE), shared(path)));
            if let Some(path) = named.pop() {
                self.guessed.insert(origin.clone());
                self.origins.insert(path.to_owned(), origin);
            }
        }
    }

    /// The agent whose call has last changed a file, if the records say so.
    pub fn author(&self, records: &impl Records, file: &str) -> Result<Option<String>> {
        for at in &self.steps {
            let entry = record(records, *at, WorkspacePart::Step)?;
            if Step::of(&entry)?
                .changes
                .iter()
                .all(|(path, _)| path != file)
            {
                continue;
            }
            let (flow, activation) = (entry.envelope.flow, entry.envelope.activation);
            let positions = flow
                .map(|flow| records.positions(&RecordQuery::Flow(flow)))
                .transpose()?;
            for position in positions
                .into_iter()
                .flatten()
                .filter(|_| activation.is_some())
            {
                let mut same = records
                    .window(position, 1)?
                    .into_iter()
                    .filter(|other| other.envelope.activation == activation);
                if let Some(agent) = same.find_map(|other| other.envelope.agent.clone()) {
                    return Ok(Some(agent));
                }
            }
            break;
        }
        Ok(None)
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
