//! The checks between two lives of a host and at the end of a run.

use super::run::{HOME, LEDGER, Sim};
use super::world::ServerEffect;
use crate::host::engine;
use anyhow::{Context as _, Result, bail, ensure};
use manes_format::block::BlockHeader;
use manes_format::cbor::CborReader;
use manes_format::ids::{Digest, EventKey};
use manes_format::packed;
use manes_format::record::RecordKind;
use manes_format::segment::FRAME_HEAD_BYTES;
use manes_ledger::keystore::Keystore;
use manes_ledger::{Entry, LedgerReader, OpenError};
use manes_runtime::query::{self, FlowRecord};
use manes_runtime::replay::Replayer;
use manes_system::System;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

impl Sim {
    /// Checks that everything that was confirmed to a client has survived.
    pub(super) fn judge_between(&self) -> Result<()> {
        self.machine.start(None);
        let clients = self.clients();
        let reader =
            match LedgerReader::open_on(Path::new(LEDGER), Arc::new(self.disk.clone()), None) {
                Err(OpenError::NoLedger { .. }) if clients.acked.is_empty() => return Ok(()),
                reader => reader?,
            };
        let entries = entries(&reader)?;
        let keys = roots(&entries);
        for id in &clients.acked {
            ensure!(
                keys.contains(&key(&reader, id)),
                "the event of {id} was acknowledged, but is lost"
            );
        }
        let flows = query::flows(&reader)?;
        for id in &clients.ended {
            let flow = key(&reader, id).flow();
            let status = flows
                .iter()
                .find(|summary| summary.flow == flow)
                .map(|summary| summary.status.clone());
            ensure!(
                status.is_some_and(|status| status != "open"),
                "a client saw the end of {id}, but the ledger has no end of its flow"
            );
        }
        for entry in entries
            .iter()
            .filter(|entry| entry.envelope.kind() == RecordKind::Deployment)
        {
            if let Some(component) = entry.envelope.component {
                ensure!(
                    reader.artifact(&component)?.is_some(),
                    "the component of record {} is lost",
                    entry.index
                );
            }
        }
        let store = Keystore::new(Path::new(HOME), Arc::new(self.disk.clone()));
        if self.shared.is_some() {
            // The machine that led before has the root key and the clients' checkpoints.
            return Ok(());
        }
        ensure!(store.root(&reader.id())?.is_some(), "the root key is lost");
        let in_key_store = store.head(&reader.id())?;
        let in_folder = reader.checkpoint()?;
        for (place, note) in [("key store", in_key_store), ("ledger's folder", in_folder)] {
            let verified = note
                .map(|note| reader.verified(|verifier| verifier.extends(&note)))
                .transpose()?;
            let size = verified.map_or(0, |head| head.size);
            ensure!(
                size >= clients.head,
                "a client has a checkpoint of {} blocks, but the checkpoint in the {place} has {size}",
                clients.head
            );
        }
        Ok(())
    }

    /// Checks the ledger after the last life, when all work is done.
    pub(super) fn check(&self, replayed: bool) -> Result<()> {
        self.judge_between()?;
        ensure!(
            self.clients().ended.len() == self.jobs.len(),
            "not every flow has ended"
        );
        let reader = LedgerReader::open_on(Path::new(LEDGER), Arc::new(self.disk.clone()), None)?;
        let entries = entries(&reader)?;
        ensure!(
            roots(&entries).len() == self.jobs.len(),
            "the ledger has a duplicate event, or an event that no client sent"
        );
        let answered: BTreeSet<Digest> = causes(&entries, RecordKind::Outcome);
        for intent in entries
            .iter()
            .filter(|entry| entry.envelope.kind() == RecordKind::Intent)
        {
            ensure!(
                answered.contains(&intent.leaf),
                "the intent in record {} has no outcome",
                intent.index
            );
        }
        let ended = causes(&entries, RecordKind::End);
        for start in entries
            .iter()
            .filter(|entry| entry.envelope.kind() == RecordKind::Start)
        {
            ensure!(
                ended.contains(&start.leaf),
                "the attempt in record {} has no end",
                start.index
            );
        }
        self.judge_effects(&reader, &entries)?;
        self.judge_blocks()?;
        if replayed {
            self.replay(&reader)
        } else {
            Ok(())
        }
    }

    fn judge_effects(&self, reader: &LedgerReader, entries: &[Entry]) -> Result<()> {
        let effects = self.network.effects();
        let flows = query::flows(reader)?;
        let cancelled = self.clients().cancelled.clone();
        let mut keys: BTreeMap<&str, BTreeSet<&Option<String>>> = BTreeMap::new();
        for ServerEffect { line, key } in &effects {
            ensure!(key.is_some(), "{line} has no idempotency key");
            keys.entry(line).or_default().insert(key);
        }
        for (line, keys) in &keys {
            ensure!(
                keys.len() == 1,
                "{line} has several idempotency keys: {keys:?}"
            );
            let times = effects.iter().filter(|effect| effect.line == *line).count();
            ensure!(
                times == 1 || !line.starts_with("POST"),
                "{line} was carried out {times} times"
            );
        }
        let distinct: BTreeSet<_> = keys.values().flatten().collect();
        ensure!(
            distinct.len() == keys.len(),
            "two different requests have the same idempotency key"
        );
        for job in &self.jobs {
            let flow = key(reader, &job.id).flow();
            let outs = entries
                .iter()
                .filter(|entry| {
                    entry.envelope.flow == Some(flow)
                        && entry.envelope.topic.as_deref() == Some("a.out")
                })
                .count();
            let status = flows
                .iter()
                .find(|f| f.flow == flow)
                .map(|f| f.status.as_str());
            match status {
                Some("done") => {
                    ensure!(
                        outs == job.outs,
                        "{}: {outs} events are visible, expected {}",
                        job.id,
                        job.outs
                    );
                    for line in &job.requests {
                        ensure!(
                            keys.contains_key(line.as_str()),
                            "the flow of {} is done, but the server never got {line}",
                            job.id
                        );
                    }
                }
                // A flow may fail only if it was cancelled or sends requests, which can fail.
                Some("failed") if !job.requests.is_empty() || cancelled.contains(&job.id) => {
                    ensure!(
                        outs <= job.outs,
                        "{}: {outs} events are visible, at most {} may be",
                        job.id,
                        job.outs
                    );
                }
                other => bail!("the flow of {} has the status {other:?}", job.id),
            }
        }
        Ok(())
    }

    /// Checks that no start of the host signed two different blocks for the same position. This
    /// includes blocks that were lost in a cut.
    fn judge_blocks(&self) -> Result<()> {
        let mut places = BTreeMap::new();
        let other = self.shared.iter().flat_map(|shared| shared.other.blocks());
        for frame in self.disk.blocks().into_iter().chain(other) {
            let payload = frame
                .get(FRAME_HEAD_BYTES..)
                .context("a frame is shorter than its head")?;
            let mut block = CborReader::new(packed::beginning(payload));
            block.array()?;
            let encoded = block.bytes()?;
            let (header, hash) = (BlockHeader::decode(encoded)?, Digest::of(encoded));
            let place = (
                header.ledger,
                header.host,
                header.incarnation,
                header.number,
            );
            let other = places.insert(place, hash);
            ensure!(
                other.is_none_or(|other| other == hash),
                "two different blocks were signed for {place:?}"
            );
        }
        Ok(())
    }

    fn replay(&self, reader: &LedgerReader) -> Result<()> {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_time()
            .build()?;
        let mut replayer = Replayer::new(engine().clone(), System::real(), None)?;
        for job in &self.jobs {
            let record: FlowRecord = query::gather(reader, key(reader, &job.id).flow())?;
            for attempt in &record.attempts {
                let verdict = runtime.block_on(replayer.replay(reader, attempt))?;
                ensure!(
                    verdict.identical,
                    "the replay of {} attempt {:?} differs: {verdict:?}",
                    job.id,
                    attempt.start.envelope.attempt
                );
            }
        }
        Ok(())
    }
}

fn key(reader: &LedgerReader, id: &str) -> EventKey {
    EventKey::external(&reader.id(), "client/sim", "client/sim", id)
}

fn entries(reader: &LedgerReader) -> Result<Vec<Entry>> {
    let mut entries: Vec<Entry> = Vec::new();
    loop {
        let more = reader.read(entries.len() as u64, 1_000)?;
        if more.is_empty() {
            return Ok(entries);
        }
        entries.extend(more);
    }
}

/// Returns the keys of all submitted events. Each event must appear once.
fn roots(entries: &[Entry]) -> Vec<EventKey> {
    let root = |entry: &&Entry| {
        entry.envelope.kind() == RecordKind::Event && entry.envelope.cause.is_none()
    };
    entries
        .iter()
        .filter(root)
        .filter_map(|entry| entry.envelope.event)
        .collect()
}

fn causes(entries: &[Entry], kind: RecordKind) -> BTreeSet<Digest> {
    entries
        .iter()
        .filter(|entry| entry.envelope.kind() == kind)
        .filter_map(|entry| entry.envelope.cause)
        .collect()
}
