//! Proofs of tasks: the attempts of ended tasks run again from their records, and must do the same.

use manes_format::cbor::CborWriter;
use manes_format::ids::{EventKey, FlowId, LedgerId, PublicKey};
use manes_format::keys;
use serde::{Deserialize, Serialize};
use std::fmt::Debug;

/// The tasks to prove.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProvenTasks {
    pub flow: FlowId,
    /// The first events of the tasks.
    pub tasks: Vec<EventKey>,
    /// Number of records of the ledger that have the complete tasks.
    pub records: u64,
}

/// The statement of a host that tasks did the same again.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedProof {
    /// Number of attempts that ran again.
    pub attempts: u32,
    /// The key of the host.
    pub key: PublicKey,
    /// 64 bytes.
    pub signature: Vec<u8>,
}

/// Why tasks have no proof.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ProofError {
    /// An attempt did something else than in its records.
    Different(String),
    /// The tasks cannot run again.
    Impossible(String),
}

/// Proves tasks on a host that does not lead.
pub trait TaskProver: Debug + Send + Sync {
    /// Runs tasks again from their records, and signs the proof. This blocks the thread.
    ///
    /// # Errors
    /// See [`ProofError`].
    fn prove(&self, tasks: &ProvenTasks) -> Result<SignedProof, ProofError>;
}

/// The statement that a host signs.
#[must_use]
pub fn statement(ledger: &LedgerId, tasks: &[EventKey], attempts: u32) -> Vec<u8> {
    let mut w = CborWriter::new();
    w.array(3);
    w.bytes(&ledger.0);
    w.array(tasks.len());
    tasks.iter().for_each(|task| w.bytes(&task.0));
    w.uint(attempts.into());
    w.finish()
}

impl SignedProof {
    /// True if the signature is valid, and its key is one of `hosts`.
    #[must_use]
    pub fn is_signed_by(&self, hosts: &[PublicKey], ledger: &LedgerId, tasks: &[EventKey]) -> bool {
        let signature = self.signature.as_slice().try_into();
        let statement = statement(ledger, tasks, self.attempts);
        hosts.contains(&self.key)
            && signature
                .is_ok_and(|signature| keys::verify(&self.key, keys::PROOF, &statement, signature))
    }
}
