//! Two hosts take turns to write and erase a shared ledger, and are cut off at any message or change of the disk.

use super::disk::SimDisk;
use super::machine::{CutPoint, Machine};
use super::run::LEDGER;
use super::shared::SharedMachines;
use crate::Seed;
use anyhow::{Context as _, Result, ensure};
use manes_format::record::{Envelope, Record, RecordKind};
use manes_ledger::{
    EmbeddedLedger, EraseRequest, Ledger as _, LedgerError, LedgerReader, SharedLogError,
};
use manes_system::System;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

/// Number of hosts that may be cut off in one run.
const LIVES: usize = 8;

/// What the hosts have confirmed.
#[derive(Default)]
struct Promises {
    written: BTreeMap<u64, String>,
    /// The records whose erasure has begun.
    doomed: BTreeSet<u64>,
    erased: BTreeSet<u64>,
}

impl Promises {
    async fn work(&mut self, ledger: &EmbeddedLedger, seed: &mut Seed) -> Result<()> {
        for _ in 0..3 {
            let text = format!("<{}>", seed.number());
            let body = Some(([0; 16], text.repeat(1 + seed.below(200)).into_bytes()));
            let record = Record::new(Envelope::new(RecordKind::Unknown(900), 1), body, true);
            self.written
                .insert(ledger.append(vec![record]).await?.first, text);
        }
        for (segment, records) in (0..).zip(ledger.segments()) {
            let positions = self.written.range(records).map(|(position, _)| *position);
            let chosen: Vec<u64> = positions.filter(|_| seed.below(5) == 0).collect();
            self.doomed.extend(&chosen);
            let records = chosen
                .iter()
                .map(|position| *position..position + 1)
                .collect();
            ledger
                .erase(EraseRequest {
                    segment,
                    records,
                    principal: "host".to_owned(),
                    dry_run: false,
                })
                .await?;
            self.erased.extend(chosen);
        }
        Ok(())
    }

    /// Returns the records that are erased in the copy on `disk`.
    fn check(&self, shared: &SharedMachines, disk: &SimDisk) -> Result<BTreeSet<u64>> {
        shared.update_copy(disk, System::real(), 0)?;
        let reader = LedgerReader::open_on(Path::new(LEDGER), Arc::new(disk.clone()), None)?;
        ensure!(reader.verified(|chain| chain.absent_bodies().missing()) == 0);
        let files = disk.files();
        let mut erased = BTreeSet::new();
        for (position, text) in &self.written {
            match reader
                .read(*position, 1)?
                .pop()
                .context("a record is lost")?
                .body
            {
                Some(body) => ensure!(body.starts_with(text.as_bytes())),
                None => {
                    ensure!(
                        !shared.server.has(text.as_bytes()),
                        "the server has record {position}"
                    );
                    for (path, file) in &files {
                        ensure!(
                            !String::from_utf8_lossy(file).contains(text),
                            "{path:?} has record {position}"
                        );
                    }
                    erased.insert(*position);
                }
            }
        }
        ensure!(self.erased.is_subset(&erased) && erased.is_subset(&self.doomed));
        Ok(erased)
    }
}

/// Scrubs until no lost message has ended the attempt.
async fn scrub(ledger: &EmbeddedLedger, machine: &Machine) -> Result<()> {
    loop {
        match ledger.scrub().await {
            Err(
                LedgerError::SharedErasure { .. }
                | LedgerError::SharedLog(SharedLogError::Unavailable { .. }),
            ) if !machine.is_off() => {}
            result => return Ok(result?),
        }
    }
}

/// Runs one simulation, and returns the number of erased bodies.
///
/// # Errors
/// A body was lost, an erased one has stayed, or a copy cannot be opened.
pub fn simulate_erasure(mut seed: Seed) -> Result<usize> {
    let machine = Machine::default();
    let mut disk = SimDisk::new(machine.clone());
    let mut shared = SharedMachines::new(&machine, &disk, System::real)?;
    let mut promises = Promises::default();
    for life in 0..=LIVES {
        let cut = match seed.below(4) {
            0 => (CutPoint::PublishBefore, seed.below(16) as u64),
            1 => (CutPoint::PublishAfter, seed.below(16) as u64),
            _ => (CutPoint::Recovery, seed.below(150) as u64),
        };
        machine.start(Some(cut).filter(|_| life < LIVES));
        machine.recovering(true);
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_time()
            .start_paused(true)
            .build()?;
        runtime.block_on(machine.run_until_cut(async {
            let ledger = shared.lead(&machine, &disk, System::real(), Seed::new(seed.number()))?;
            // The last host only finishes the erasures of the others.
            if life < LIVES {
                promises.work(&ledger, &mut seed).await?;
            }
            scrub(&ledger, &machine).await?;
            anyhow::Ok(ledger.close().await?)
        }))?;
        drop(runtime);
        machine.start(None);
        if seed.below(2) == 0 {
            disk.cut(&mut seed);
        } else {
            disk.kill();
            shared.update_copy(&disk, System::real(), 0)?;
            shared.update_copy(&disk, System::real(), seed.below(4))?;
        }
        if seed.below(2) == 0 {
            std::mem::swap(&mut disk, &mut shared.other);
        }
    }
    let erased = promises.check(&shared, &disk)?;
    for other in [&shared.other, &SimDisk::new(machine)] {
        ensure!(promises.check(&shared, other)? == erased);
    }
    Ok(erased.len())
}
