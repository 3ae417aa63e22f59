//! Runs ended tasks again from their records.
//!
//! The leader asks a worker to replay the attempts of a task from the worker's own copy, and to sign the result.
//! If no worker can confirm it, the leader replays the task itself.

use crate::attempt_record::attempts_of;
use crate::proof::{self, ProofError, ProvenTasks, SignedProof, TaskProver};
use crate::query;
use crate::replay::{ReplayError, Replayer};
use manes_engine::sandbox::engine::WasmEngine;
use manes_format::keys;
use manes_ledger::keystore::Keystore;
use manes_ledger::records::Records;
use manes_ledger::{LedgerError, LedgerReader};
use manes_system::System;
use manes_system::disk::RealDisk;
use parking_lot::Mutex;
use std::fmt::Display;
use std::path::PathBuf;
use std::sync::Arc;
use std::thread;
use std::time::Duration;
use tokio::runtime::Handle;

/// The longest time until the records of a task arrive in the copy of another host.
const ARRIVAL_MAX: Duration = Duration::from_secs(10);
/// The time between two looks at the copy.
const ARRIVAL_PAUSE: Duration = Duration::from_millis(20);

impl From<LedgerError> for ProofError {
    fn from(error: LedgerError) -> Self {
        Self::Impossible(error.to_string())
    }
}

impl From<ReplayError> for ProofError {
    fn from(error: ReplayError) -> Self {
        Self::Impossible(error.to_string())
    }
}

/// Runs tasks again from their records, one at a time. It keeps the compiled components.
#[derive(Debug)]
pub struct TaskReplayer {
    wasm: WasmEngine,
    /// `None` until the first proof.
    replayer: Mutex<Option<Replayer>>,
}

impl TaskReplayer {
    /// Creates a replayer. It compiles nothing before the first proof.
    #[must_use]
    pub const fn new(wasm: WasmEngine) -> Self {
        Self {
            wasm,
            replayer: Mutex::new(None),
        }
    }

    /// Runs the attempts of tasks again, and returns their number. This blocks the thread.
    ///
    /// # Errors
    /// See [`ProofError`].
    pub(crate) fn prove(
        &self,
        records: &impl Records,
        ProvenTasks { flow, tasks, .. }: &ProvenTasks,
    ) -> Result<u32, ProofError> {
        let attempts = attempts_of(
            query::gather_without_bodies(records, *flow)?.attempts,
            tasks,
        );
        if attempts.is_empty() {
            return Err(impossible(&"the records have no attempt of these tasks"));
        }
        let mut kept = self.replayer.lock();
        let replayer = match &mut *kept {
            Some(replayer) => replayer,
            None => {
                let replayer = Replayer::new(self.wasm.clone(), System::real(), None);
                kept.insert(replayer.map_err(|error| impossible(&error))?)
            }
        };
        let count = u32::try_from(attempts.len()).unwrap_or(u32::MAX);
        for mut attempt in attempts {
            attempt.read_bodies(records)?;
            let report = Handle::current().block_on(replayer.replay(records, &attempt))?;
            if !report.identical {
                let difference = report.difference.unwrap_or_default();
                let agent = report.agent;
                return Err(ProofError::Different(format!("{agent}: {difference}")));
            }
        }
        Ok(count)
    }
}

fn impossible(why: &dyn Display) -> ProofError {
    ProofError::Impossible(why.to_string())
}

/// Proves tasks from the copy of the ledger on a host that does not lead.
#[derive(Debug)]
pub struct CopyProver {
    folder: PathBuf,
    /// The folder with the keys of this host.
    home: PathBuf,
    replayer: TaskReplayer,
    /// The verified copy, after the first proof.
    copy: Mutex<Option<LedgerReader>>,
}

impl CopyProver {
    /// Uses the copy in `folder`, and the keys in `home`.
    #[must_use]
    pub const fn new(folder: PathBuf, home: PathBuf, wasm: WasmEngine) -> Self {
        Self {
            folder,
            home,
            replayer: TaskReplayer::new(wasm),
            copy: Mutex::new(None),
        }
    }

    /// Waits until the copy has this number of records.
    fn wait(copy: &LedgerReader, records: u64) -> Result<(), ProofError> {
        let mut waited = Duration::ZERO;
        while copy.refresh().map_err(|error| impossible(&error))? < records {
            if waited >= ARRIVAL_MAX {
                return Err(impossible(&"the records did not arrive on the other host"));
            }
            thread::sleep(ARRIVAL_PAUSE);
            waited += ARRIVAL_PAUSE;
        }
        Ok(())
    }
}

impl TaskProver for CopyProver {
    fn prove(&self, tasks: &ProvenTasks) -> Result<SignedProof, ProofError> {
        let mut kept = self.copy.lock();
        let copy = match &mut *kept {
            Some(copy) => copy,
            None => {
                let copy = LedgerReader::open_after(&self.folder, &self.home);
                kept.insert(copy.map_err(|error| impossible(&error))?)
            }
        };
        Self::wait(copy, tasks.records)?;
        let attempts = self.replayer.prove(copy, tasks)?;
        let own = Keystore::new(&self.home, Arc::new(RealDisk)).host(&copy.id());
        let own = own.map_err(|error| impossible(&error))?;
        let own = own.ok_or_else(|| impossible(&"the other host has no key"))?;
        let key = keys::public(&own);
        if !copy.verified(|chain| chain.hosts().any(|host| *host == key)) {
            return Err(impossible(&"the key of the other host is not enrolled"));
        }
        let statement = proof::statement(&copy.id(), &tasks.tasks, attempts);
        Ok(SignedProof {
            attempts,
            key,
            signature: keys::sign(&own, keys::PROOF, &statement).to_vec(),
        })
    }
}
