//! Finds the steps of one workspace.

use super::step::record;
use crate::error::Result;
use manes_format::ids::{FlowId, ThreadId};
use manes_format::record::WorkspacePart;
use manes_ledger::records::Records;
use manes_ledger::{Entry, RecordQuery, Tag};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Owner {
    Thread(ThreadId),
    Flow(FlowId),
    Template,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Line {
    /// The name of its section.
    pub name: String,
    pub owner: Owner,
}

impl Owner {
    /// The steps of all its workspaces.
    pub(super) fn steps<R: Records>(
        self,
        records: &R,
    ) -> Result<impl DoubleEndedIterator<Item = Result<Entry>>> {
        let tag = match self {
            Self::Thread(thread) => Tag::ThreadSteps(thread),
            Self::Flow(flow) => Tag::FlowSteps(flow),
            Self::Template => Tag::Templates,
        };
        let positions = records.positions(&RecordQuery::Tagged(tag))?;
        Ok(positions
            .into_iter()
            .map(|position| record(records, position, WorkspacePart::Step)))
    }
}

impl Line {
    /// The position of its last step. `None` also if its thread has ended, whose name then begins a new one.
    pub fn head(&self, records: &impl Records) -> Result<Option<u64>> {
        for step in self.owner.steps(records)?.rev() {
            let step = step?;
            if step.envelope.provider.as_ref() == Some(&self.name) {
                return Ok(step.body.map(|_| step.index));
            }
        }
        Ok(None)
    }
}
