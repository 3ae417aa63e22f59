//! The signed snapshot, and why a host believes it.
//!
//! The first block names the root key, the root key has signed the enrolment of the leader, and the leader signs the
//! snapshot with a challenge. A revoked key can leave out its revocation, so the revocations in all answers count.

use super::deployments;
use crate::identity::{HostIdentity, is_signed_by, term_number};
use crate::message;
use crate::server::{LedgerServer, ServerError};
use bytes::Bytes;
use manes_format::ids::{Digest, LedgerId, PublicKey, hex, unhex};
use manes_format::keys;
use manes_format::record::Envelope;
use manes_format::verify::{ChainVerifier, KEY_REVOKED, key_statement};
use manes_ledger::{Ledger, RecordQuery, Tag};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Payload type for the signature of a snapshot.
const SNAPSHOT: &str = "application/vnd.manes.snapshot";

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Snapshot {
    pub(super) leader: PublicKey,
    pub(super) term: u64,
    /// The hash of the [`deployments`].
    pub(super) deployments: Digest,
    /// The envelopes of all key records, in hex digits. Each has a signature of the root key.
    keys: Vec<String>,
    signature: String,
}

impl Snapshot {
    fn content(&self, challenge: [u8; 16]) -> Vec<u8> {
        [
            &challenge[..],
            &self.term.to_be_bytes(),
            &self.deployments.0,
        ]
        .concat()
    }
}

/// The leader's side.
pub(crate) struct SnapshotSource {
    server: Arc<dyn LedgerServer>,
    ledger: Arc<dyn Ledger>,
    own: HostIdentity,
    /// The encoded deployments, with the number of records that they were made from.
    encoded: Option<(usize, Vec<u8>)>,
}

impl SnapshotSource {
    pub(crate) fn new(
        server: Arc<dyn LedgerServer>,
        ledger: Arc<dyn Ledger>,
        own: HostIdentity,
    ) -> Self {
        Self {
            server,
            ledger,
            own,
            encoded: None,
        }
    }

    /// The signed snapshot. This waits for the disk and the server.
    pub(crate) fn answer(&mut self, challenge: &[u8]) -> Result<Bytes, ServerError> {
        let challenge = challenge.try_into().map_err(ServerError::new)?;
        let key_records = self
            .ledger
            .positions(&RecordQuery::Tagged(Tag::Keys))
            .and_then(|positions| self.ledger.read_each(&positions))
            .map_err(ServerError::new)?;
        let mut snapshot = Snapshot {
            leader: keys::public(&self.own.key().map_err(ServerError::new)?),
            term: term_number(&self.ledger).map_err(ServerError::new)?,
            deployments: self.store_deployments()?,
            keys: key_records
                .iter()
                .map(|entry| hex(&entry.envelope.encode()))
                .collect(),
            signature: String::new(),
        };
        snapshot.signature = self
            .own
            .sign(SNAPSHOT, &snapshot.content(challenge))
            .map_err(ServerError::new)?;
        Ok(serde_json::to_vec(&snapshot)
            .map_err(ServerError::new)?
            .into())
    }

    fn store_deployments(&mut self) -> Result<Digest, ServerError> {
        let positions = self
            .ledger
            .positions(&RecordQuery::Deployments)
            .map_err(ServerError::new)?;
        let encoded = match self.encoded.take() {
            Some(known) if known.0 == positions.len() => known,
            _ => (
                positions.len(),
                deployments::encode(&self.ledger, &positions)?,
            ),
        };
        let (_, content) = self.encoded.insert(encoded);
        let digest = Digest::of(content);
        // An erasure may have removed it from the server.
        message::put_content(&*self.server, &digest, content)?;
        Ok(digest)
    }
}

/// All that the root key is known to have said about host keys.
pub(super) struct KnownKeys {
    pub(super) ledger: LedgerId,
    root: PublicKey,
    is_revoked: BTreeMap<PublicKey, bool>,
}

impl KnownKeys {
    pub(super) fn of(chain: &ChainVerifier) -> Self {
        Self {
            ledger: chain.ledger().unwrap_or_default(),
            root: chain.root_key().unwrap_or_default(),
            is_revoked: chain
                .keys()
                .map(|(key, is_revoked)| (*key, is_revoked))
                .collect(),
        }
    }

    pub(super) fn is_enrolled(&self, key: &PublicKey) -> bool {
        self.is_revoked.get(key) == Some(&false)
    }

    /// The newest of the answers that an enrolled key has signed.
    pub(super) fn choose(&mut self, answers: &[Bytes], challenge: [u8; 16]) -> Option<Snapshot> {
        let snapshots: Vec<Snapshot> = answers
            .iter()
            .filter_map(|answer| serde_json::from_slice(answer).ok())
            .collect();
        for snapshot in &snapshots {
            let _forged = snapshot
                .keys
                .iter()
                .try_for_each(|record| self.learn(record));
        }
        let is_signed = |snapshot: &Snapshot| {
            self.is_enrolled(&snapshot.leader)
                && is_signed_by(
                    &snapshot.leader,
                    &self.ledger,
                    SNAPSHOT,
                    &snapshot.content(challenge),
                    &snapshot.signature,
                )
        };
        snapshots
            .into_iter()
            .filter(is_signed)
            .max_by_key(|snapshot| snapshot.term)
    }

    /// `None` if the record is news, and the root key has not signed it.
    fn learn(&mut self, record: &str) -> Option<()> {
        let record = Envelope::decode(&unhex(record)?).ok()?;
        let (key, status) = (record.key?, record.status?);
        let revokes = status == KEY_REVOKED;
        if self.is_revoked.get(&key) < Some(&revokes) {
            let statement = key_statement(&self.ledger, status, &key);
            keys::verify(&self.root, keys::KEY, &statement, &record.signature?).then_some(())?;
            self.is_revoked.insert(key, revokes);
        }
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ed25519_dalek::SigningKey;
    use manes_format::record::RecordKind;
    use manes_format::verify::KEY_ENROLLED;

    #[test]
    fn only_a_fresh_snapshot_of_an_enrolled_key_counts() {
        let [root, old, new, stranger] =
            [1, 2, 3, 4].map(|seed| SigningKey::from_bytes(&[seed; 32]));
        let (ledger, challenge) = (LedgerId([5; 32]), [6; 16]);
        let record = |signer, status, key| {
            let key = keys::public(key);
            let signature = Some(keys::sign(
                signer,
                keys::KEY,
                &key_statement(&ledger, status, &key),
            ));
            hex(&Envelope {
                key: Some(key),
                status: Some(status),
                signature,
                ..Envelope::new(RecordKind::Key, 0)
            }
            .encode())
        };
        let answer = |signer, leader, term, keys| {
            let mut snapshot = Snapshot {
                leader: keys::public(leader),
                term,
                deployments: Digest::default(),
                keys,
                signature: String::new(),
            };
            snapshot.signature = hex(&keys::sign(
                signer,
                SNAPSHOT,
                &[&ledger.0[..], &snapshot.content(challenge)].concat(),
            ));
            Bytes::from(serde_json::to_vec(&snapshot).unwrap())
        };
        let answers = [
            answer(
                &stranger,
                &stranger,
                9,
                vec![record(&stranger, KEY_ENROLLED, &stranger)],
            ),
            answer(
                &stranger,
                &new,
                8,
                vec![record(&stranger, KEY_REVOKED, &new)],
            ),
            answer(&old, &old, 7, vec![record(&root, KEY_ENROLLED, &old)]),
            Bytes::from("noise"),
            answer(
                &new,
                &new,
                2,
                vec![
                    record(&root, KEY_ENROLLED, &new),
                    record(&root, KEY_REVOKED, &old),
                ],
            ),
        ];
        let mut known = KnownKeys {
            ledger,
            root: keys::public(&root),
            is_revoked: BTreeMap::new(),
        };
        assert_eq!(known.choose(&answers, challenge).unwrap().term, 2);
        assert!(known.choose(&answers[..4], challenge).is_none());
        assert!(known.choose(&answers, [0; 16]).is_none());
    }
}
