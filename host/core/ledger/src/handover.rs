//! Hands the sealing keys to each enrolled host and to the holder of the root key, as `age` hands a file key to an X25519 recipient.
//!
//! Invariant: the block that changes the host keys also hands over all sealing keys. So no host is ever enrolled without them, and
//! a backup needs no further file. A revocation begins a new key, which the revoked host never gets.

mod receive;

use crate::api::Appended;
use crate::error::LedgerError;
use crate::sealing::SealingKey;
use crate::writer::LedgerWriter;
use curve25519_dalek::MontgomeryPoint;
use ed25519_dalek::{SigningKey, VerifyingKey};
use manes_format::cbor::{CborError, CborReader, CborWriter};
use manes_format::ids::{LedgerId, PublicKey};
use manes_format::keys;
use manes_format::record::{Envelope, Record, RecordKind};
use manes_format::verify::KEY_REVOKED;
use manes_system::System;
use std::collections::{BTreeMap, BTreeSet};

/// The only key in the body.
const RECIPIENTS: &str = "recipients";

/// The body of a record with keys. Each recipient has an ephemeral public key, and the ciphertext of all sealing keys.
#[derive(Debug, Default)]
struct Handover(BTreeMap<PublicKey, ([u8; 32], Vec<u8>)>);

/// The key on which two parties agree. `None` for a point of low order, for which everybody would know that key.
fn agreed(own: [u8; 32], other: MontgomeryPoint) -> Option<SealingKey> {
    let shared = other.mul_clamped(own).to_bytes();
    (shared != [0; 32]).then_some(SealingKey(shared))
}

impl Handover {
    /// A recipient whose key is no point of the curve can never sign either, and gets an empty entry.
    fn new(
        system: &System,
        ledger: &LedgerId,
        to: &BTreeSet<PublicKey>,
        keys: &[SealingKey],
    ) -> Self {
        let plain = Vec::from_iter(keys.iter().flat_map(|key| key.0));
        let encrypt = |recipient: &PublicKey| {
            let point = VerifyingKey::from_bytes(&recipient.0).ok()?.to_montgomery();
            let mut secret = [0; 32];
            system.entropy.fill(&mut secret);
            let ephemeral = MontgomeryPoint::mul_base_clamped(secret).to_bytes();
            let salt = [ephemeral, recipient.0].concat();
            let ciphertext = agreed(secret, point)?.encrypt(&salt, &ledger.0, plain.clone());
            Some((ephemeral, ciphertext))
        };
        let entry = |recipient| (recipient, encrypt(&recipient).unwrap_or_default());
        Self(to.iter().copied().map(entry).collect())
    }

    /// The sealing keys, the newest first. `None` unless `own` is a recipient.
    fn open(&self, ledger: &LedgerId, own: &SigningKey) -> Option<Vec<SealingKey>> {
        let recipient = keys::public(own);
        let (ephemeral, ciphertext) = self.0.get(&recipient)?;
        let key = agreed(own.to_scalar_bytes(), MontgomeryPoint(*ephemeral))?;
        let plain = key.decrypt(&[*ephemeral, recipient.0].concat(), &ledger.0, ciphertext)?;
        let (keys, _) = plain.as_chunks();
        Some(keys.iter().copied().map(SealingKey).collect())
    }

    fn recipients(&self) -> BTreeSet<PublicKey> {
        self.0.keys().copied().collect()
    }

    fn encode(&self) -> Vec<u8> {
        let mut w = CborWriter::new();
        w.map(1);
        w.text(RECIPIENTS);
        w.array(self.0.len());
        for (recipient, (ephemeral, ciphertext)) in &self.0 {
            w.array(3);
            w.bytes(&recipient.0);
            w.bytes(ephemeral);
            w.bytes(ciphertext);
        }
        w.finish()
    }

    fn decode(body: &[u8]) -> Result<Self, CborError> {
        let mut r = CborReader::new(body);
        let (_entries, _name) = (r.map()?, r.text()?);
        let mut recipients = BTreeMap::new();
        for _ in 0..r.array()? {
            r.array()?;
            recipients.insert(PublicKey(r.fixed()?), (r.fixed()?, r.bytes()?.to_vec()));
        }
        Ok(Self(recipients))
    }
}

impl LedgerWriter {
    /// The root key, and the hosts that are enrolled after these records.
    fn recipients_after(&self, records: &[Record]) -> BTreeSet<PublicKey> {
        let verifier = self.chain.verifier();
        let mut all = BTreeSet::from_iter(verifier.hosts().copied().chain(verifier.root_key()));
        for envelope in records.iter().filter_map(Record::decoded) {
            match (envelope.kind(), envelope.key) {
                (RecordKind::Key, Some(key)) if envelope.status == Some(KEY_REVOKED) => {
                    all.retain(|own| *own != key)
                }
                (RecordKind::Genesis | RecordKind::Key, key) => all.extend(key),
                _ => {}
            }
        }
        all
    }

    /// Adds the sealing keys to `records`, unless every recipient has them all. The last record about a host key carries them, if there is one.
    fn with_keys(&self, mut records: Vec<Record>) -> Result<Vec<Record>, LedgerError> {
        let (last, recipients) = (self.store.read_keys()?, self.recipients_after(&records));
        let mut keys = self.store.keys.ring().0.to_vec();
        if last.recipients == recipients && last.keys == keys && !keys.is_empty() {
            return Ok(records);
        }
        let system = self.chain.system();
        if last.keys.is_empty() || !last.recipients.is_subset(&recipients) {
            let mut key = SealingKey([0; 32]);
            system.entropy.fill(&mut key.0);
            keys.insert(0, key);
        }
        let body = Handover::new(system, &self.store.id, &recipients, &keys).encode();
        let carrying = |envelope| Record::new(envelope, Some((system.salt(), body)), true);
        let about_key = records.iter_mut().rev().find_map(|record| {
            let envelope = Envelope::clone(record.decoded()?);
            (envelope.kind() == RecordKind::Key).then_some((record, envelope))
        });
        match about_key {
            Some((record, envelope)) => *record = carrying(envelope),
            None => records.push(carrying(Envelope::new(
                RecordKind::Keyring,
                system.clock.now_ns(),
            ))),
        }
        Ok(records)
    }

    /// Writes the block with which a host begins to write, or changes the host keys. `None` if there is nothing to write.
    pub(crate) fn write_with_keys(
        &mut self,
        records: Vec<Record>,
    ) -> Result<Option<Appended>, LedgerError> {
        let records = self.with_keys(records)?;
        if records.is_empty() {
            return Ok(None);
        }
        let appended = self.write_block(records)?;
        self.store.read_keys()?;
        if self.store.keys.ring().current().is_none() {
            let why =
                "this host cannot read its own key in MANES_HOME, so it could not seal credentials"
                    .to_owned();
            return Err(LedgerError::Keys { why });
        }
        Ok(Some(appended))
    }
}
