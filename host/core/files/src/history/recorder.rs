//! Appends the records of a workspace.

use super::line::{Line, Owner};
use super::state::State;
use super::step::{Step, map};
use crate::error::Result;
use crate::tree::Node;
use manes_format::cbor::Item;
use manes_format::ids::{Digest, FlowId};
use manes_format::record::{Envelope, Record, RecordKind, WorkspacePart};
use manes_ledger::Ledger;
use manes_ledger::records::Records;
use manes_system::System;
use std::collections::HashSet;

/// Chunks go into blocks of this size, so that the records of other attempts get in between.
const BATCH_BYTES: usize = 1 << 20;
const BATCH_RECORDS: usize = 1024;

pub struct Recorder<'a> {
    ledger: &'a dyn Ledger,
    system: &'a System,
    /// What all records but chunks say about their workspace and their call.
    pub envelope: Envelope,
    batch: Vec<(Digest, Record)>,
    batch_bytes: usize,
    chunks: Vec<(Digest, u64)>,
}

impl<'a> Recorder<'a> {
    pub fn new(ledger: &'a dyn Ledger, system: &'a System, line: &Line) -> Self {
        let mut envelope = Envelope {
            provider: Some(line.name.clone()),
            ..Envelope::default()
        };
        match line.owner {
            Owner::Thread(thread) => envelope.thread = Some(thread),
            Owner::Flow(flow) => envelope.flow = Some(flow),
            Owner::Template => {}
        }
        Self {
            ledger,
            system,
            envelope,
            batch: Vec::new(),
            batch_bytes: 0,
            chunks: Vec::new(),
        }
    }

    fn record(&self, part: WorkspacePart, body: &Item) -> Record {
        let about = match part {
            WorkspacePart::Chunk => Envelope {
                flow: self.envelope.flow,
                ..Envelope::default()
            },
            _ => self.envelope.clone(),
        };
        let envelope = Envelope {
            kind: RecordKind::Workspace.number(),
            time_ns: self.system.clock.now_ns(),
            status: Some(part.number()),
            ..about
        };
        Record::new(envelope, Some((self.system.salt(), body.to_bytes())), true)
    }

    /// Adds a chunk for the next step. Each is a record of its own, so it can be erased when no file needs it any more.
    pub async fn chunk(&mut self, chunk: &[u8]) -> Result<()> {
        self.batch.push((
            Digest::of(chunk),
            self.record(WorkspacePart::Chunk, &Item::Bytes(chunk.into())),
        ));
        self.batch_bytes += chunk.len();
        if self.batch_bytes >= BATCH_BYTES || self.batch.len() >= BATCH_RECORDS {
            self.flush().await?;
        }
        Ok(())
    }

    async fn flush(&mut self) -> Result<()> {
        if std::mem::take(&mut self.batch_bytes) > 0 {
            let (digests, records): (Vec<_>, _) = self.batch.drain(..).unzip();
            let first = self.ledger.append_when_room(records).await?.first;
            self.chunks.extend(digests.into_iter().zip(first..));
        }
        Ok(())
    }

    /// Appends a step together with the key and the result of its call, and returns its position when it is durable.
    pub async fn step(&mut self, step: Step, result: Option<(&str, String)>) -> Result<u64> {
        self.flush().await?;
        let step = Step {
            chunks: std::mem::take(&mut self.chunks),
            ..step
        };
        let mut records = vec![self.record(WorkspacePart::Step, &step.encode())];
        if let Some((key, result)) = result {
            records.push(self.record(
                WorkspacePart::Result,
                &map([
                    ("key", Item::Text(key.to_owned())),
                    ("result", Item::Text(result)),
                ]),
            ));
        }
        Ok(self.ledger.append_when_room(records).await?.first)
    }

    /// Returns when it is durable that the call uses a connection.
    pub async fn connection(&self, address: &str) -> Result<()> {
        let record = self.record(
            WorkspacePart::Connection,
            &map([("address", Item::Text(address.to_owned()))]),
        );
        Ok(self.ledger.append_when_room(vec![record]).await.map(drop)?)
    }
}

/// Gives a flow in another ledger a workspace with the files, and the template, of the step at `position`.
///
/// # Errors
/// These files were erased, or one of the ledgers fails.
pub async fn transplant(
    (from, position): (&impl Records, u64),
    (to, system): (&dyn Ledger, &System),
    name: &str,
    flow: FlowId,
) -> Result<()> {
    let state = State::read(from, position)?;
    let (template, empty) = (State::read(from, state.template)?, State::default());
    let (mut parent, mut copied) = (None, HashSet::new());
    for (owner, old, new) in [
        (Owner::Template, &empty, &template),
        (Owner::Flow(flow), &template, &state),
    ] {
        let mut recorder = Recorder::new(
            to,
            system,
            &Line {
                name: name.to_owned(),
                owner,
            },
        );
        for digest in new.tree.values().flat_map(Node::chunks) {
            if copied.insert(*digest) {
                recorder.chunk(&new.chunk(from, digest)?).await?;
            }
        }
        let removed = old.tree.keys().filter(|path| !new.tree.contains_key(*path));
        let changed = new
            .tree
            .keys()
            .filter(|path| old.tree.get(*path) != new.tree.get(*path));
        let changes = removed
            .chain(changed)
            .map(|path| (path.into(), new.tree.get(path).cloned()))
            .collect();
        parent = Some(
            recorder
                .step(
                    Step {
                        parent,
                        changes,
                        ..Step::default()
                    },
                    None,
                )
                .await?,
        );
    }
    Ok(())
}
