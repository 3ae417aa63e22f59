//! Two simulated machines whose hosts share a ledger on a server.
//!
//! One host runs at a time. The next life is on either machine, so that a host often continues the work
//! of the other one.

use super::disk::SimDisk;
use super::machine::{CutPoint, Machine};
use super::run::{HOME, LEDGER, options};
use crate::Seed;
use anyhow::{Context as _, Result};
use manes_cluster::simulated::{Connection, Fate, SimulatedServer};
use manes_cluster::{ClusterError, CopyPlace};
use manes_format::keys;
use manes_format::verify::KEY_ENROLLED;
use manes_ledger::keystore::Keystore;
use manes_ledger::{EmbeddedLedger, KeyChange, Ledger as _};
use manes_system::System;
use parking_lot::Mutex;
use std::path::Path;
use std::sync::Arc;

/// The percentage of messages that are lost, and the percentage of lost answers.
const LOST: usize = 5;

/// The server, and the machine on which no host runs at the moment.
#[derive(Debug)]
pub struct SharedMachines {
    pub server: SimulatedServer,
    pub other: SimDisk,
}

/// The connection of a host. The machine may be cut off before or after each message.
#[derive(Debug)]
struct SimConnection {
    machine: Machine,
    /// The connection ends with its host, and does not come back with the machine.
    start: u64,
    seed: Mutex<Seed>,
}

impl Connection for SimConnection {
    fn fate(&self) -> Fate {
        if self.machine.visit(CutPoint::PublishBefore) {
            return Fate::Lost;
        }
        if self.machine.visit(CutPoint::PublishAfter) {
            return Fate::AnswerLost;
        }
        let mut seed = self.seed.lock();
        match seed.below(100) {
            lost if lost < LOST => Fate::Lost,
            lost if lost < 2 * LOST => Fate::AnswerLost,
            _ => Fate::Stored,
        }
    }

    fn is_cut_off(&self) -> bool {
        self.machine.is_off() || self.machine.starts() != self.start
    }
}

/// The place of the copy on a simulated disk.
#[must_use]
pub fn place(disk: &SimDisk, system: System) -> CopyPlace {
    CopyPlace {
        folder: LEDGER.into(),
        home: HOME.into(),
        system,
        options: options(disk),
    }
}

impl SharedMachines {
    /// Creates a ledger on the machine with `disk`, and enrols the key of a second machine.
    ///
    /// # Errors
    /// Fails if the ledger fails.
    pub fn new(machine: &Machine, disk: &SimDisk, system: impl FnMut() -> System) -> Result<Self> {
        let shared = Self {
            server: SimulatedServer::default(),
            other: SimDisk::new(machine.clone()),
        };
        shared.enrol(disk, &shared.other, system)?;
        Ok(shared)
    }

    /// Lets the first machine, which has `disk`, enrol the key of the machine with `other`.
    ///
    /// # Errors
    /// Fails if the ledger fails.
    pub fn enrol(
        &self,
        disk: &SimDisk,
        other: &SimDisk,
        mut system: impl FnMut() -> System,
    ) -> Result<()> {
        let server = &self.server;
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_time()
            .start_paused(true)
            .build()?;
        runtime.block_on(async {
            // Their clocks begin on the paused one of this runtime.
            let (first, second) = (place(disk, system()), place(other, system()));
            let ledger = server.lead(&first)?;
            server.update_copy(&second)?;
            let keystore = |disk: &SimDisk| Keystore::new(Path::new(HOME), Arc::new(disk.clone()));
            let key = keystore(other).host(&ledger.id())?;
            let key = keys::public(&key.context("the second machine has no key")?);
            let signature = keystore(disk).sign_key(&ledger.id(), KEY_ENROLLED, &key)?;
            let signature = signature.context("the first machine has no root key")?;
            let enrolment = KeyChange::Enrol { key, signature };
            ledger.change_keys(enrolment).await?;
            anyhow::Ok(ledger.close().await?)
        })
    }

    /// Starts to lead on the machine with `disk`. `seed` decides which messages are lost.
    ///
    /// # Errors
    /// The machine was cut off, or another host leads.
    pub fn lead(
        &self,
        machine: &Machine,
        disk: &SimDisk,
        system: System,
        seed: Seed,
    ) -> Result<EmbeddedLedger, ClusterError> {
        let connection = SimConnection {
            machine: machine.clone(),
            start: machine.starts(),
            seed: Mutex::new(seed),
        };
        let server = self.server.connect(Arc::new(connection));
        server.lead(&place(disk, system))
    }

    /// Brings the copy on `disk` up to date. With `loses`, the server has lost its latest messages
    /// before, and the copy restores them.
    pub(super) fn update_copy(
        &self,
        disk: &SimDisk,
        system: System,
        loses: usize,
    ) -> Result<u64, ClusterError> {
        self.server.lose_last(loses);
        self.server.update_copy(&place(disk, system))
    }
}
