//! Receipts: a JSON text with one record and its complete proof.
//!
//! The proof is a chain without gaps:
//!
//! 1. The ledger's id is the leaf hash of the genesis envelope, which contains the root key.
//! 2. The root key signed the host key, and the host key signed the block's header.
//! 3. The record's path leads to the Merkle root in that header.
//! 4. The block's path leads to the root of a checkpoint, which an enrolled host key signed.
//!
//! Every field is checked: it is either proved or compared with a proved value. A receipt that is
//! not in canonical form is refused. A receipt shows the statement about a key that the root key
//! signed, not the key record, because the signature does not cover the other fields of that
//! record.
//!
//! **Limits**: a receipt does not show when the root key enrolled the host key, or whether it revoked
//! that key. So a thief of the host key can create receipts. To exclude this, compare the receipt
//! with a checkpoint that another party has held since before the theft ([`Proven::expect_checkpoint`]), or
//! verify the ledger itself, where revocations are records. A receipt also does not prove that the
//! record follows from other records, because it does not contain them.

mod build;

use crate::block::BlockHeader;
use crate::cbor::CborError;
use crate::checkpoint::{self, CheckpointError, TreeHead};
use crate::ids::{self, Digest, LedgerId, PublicKey};
use crate::keys;
use crate::record::{Commitment, Envelope, RecordKind, Salt};
use crate::tree;
use crate::verify::{KEY_ENROLLED, key_statement};
use crate::witness::Witnessed;
use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use thiserror::Error;

pub use build::{BuildError, ReceiptParts};

/// The value of the field `format` in receipts that this version writes and reads.
pub const FORMAT: &str = "manes-receipt/1";
/// The value in a receipt that carries cosignatures.
pub const FORMAT_WITH_WITNESSES: &str = "manes-receipt/2";

/// Bytes that are lower-case hex in JSON.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hex(pub Vec<u8>);

/// Bytes that are base64 in JSON (RFC 4648 §4, padded).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Base64(pub Vec<u8>);

impl Serialize for Hex {
    fn serialize<S: Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
        s.serialize_str(&ids::hex(&self.0))
    }
}

impl<'de> Deserialize<'de> for Hex {
    fn deserialize<D: Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        let bytes = ids::unhex(&String::deserialize(d)?);
        bytes
            .map(Self)
            .ok_or_else(|| serde::de::Error::custom("expected hex digits in pairs"))
    }
}

impl Serialize for Base64 {
    fn serialize<S: Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
        s.serialize_str(&STANDARD.encode(&self.0))
    }
}

impl<'de> Deserialize<'de> for Base64 {
    fn deserialize<D: Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        STANDARD
            .decode(String::deserialize(d)?)
            .map(Self)
            .map_err(serde::de::Error::custom)
    }
}

/// A record with its proof. The fields are unverified claims until [`Receipt::verify`] succeeds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Receipt {
    /// [`FORMAT`].
    pub format: String,
    /// The id of the ledger.
    pub ledger: LedgerId,
    /// The encoded genesis envelope. Its leaf hash is the ledger's id.
    pub genesis: Hex,
    /// The key that signed the block. If another key signed the checkpoint, that key follows.
    pub keys: Vec<Enrolment>,
    /// The record and its position in the block.
    pub record: RecordProof,
    /// The block and its position in the ledger.
    pub block: BlockProof,
    /// A checkpoint that covers the block.
    pub checkpoint: String,
    /// The record's body, if the receipt contains it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub body: Option<BodyProof>,
    /// Checkpoints that witnesses have cosigned.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub witnessed: Vec<Witnessed>,
}

/// The enrolment of a host key: the root key's signature of the [`key_statement`] for it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Enrolment {
    /// The host key.
    pub key: PublicKey,
    /// The root key's signature, 64 bytes.
    pub signature: Hex,
}

impl Enrolment {
    /// Returns the enrolment in a key record. Returns `None` for revocations and for other records.
    #[must_use]
    pub fn of(envelope: &Envelope) -> Option<Self> {
        let enrols = envelope.kind() == RecordKind::Key && envelope.status == Some(KEY_ENROLLED);
        let key = envelope.key?;
        let signature = envelope.signature?;
        enrols.then(|| Self {
            key,
            signature: Hex(signature.to_vec()),
        })
    }
}

/// A record and its path to the root in the block's header.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordProof {
    /// Index of the record in the ledger, from 0.
    pub index: u64,
    /// The encoded envelope.
    pub envelope: Hex,
    /// The inclusion path: siblings from the leaf up.
    pub path: Vec<Digest>,
}

/// A block and its path to the root in the checkpoint.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BlockProof {
    /// Position of the block in the ledger, from 0.
    pub place: u64,
    /// The encoded header.
    pub header: Hex,
    /// The host's signature of the header, 64 bytes.
    pub signature: Hex,
    /// The inclusion path: siblings from the leaf up.
    pub path: Vec<Digest>,
}

/// A body and the salt of its commitment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BodyProof {
    /// Salt of the commitment, 16 bytes.
    pub salt: Hex,
    /// The body.
    pub bytes: Base64,
}

impl BodyProof {
    fn new((salt, bytes): (Salt, Vec<u8>)) -> Self {
        Self {
            salt: Hex(salt.to_vec()),
            bytes: Base64(bytes),
        }
    }
}

/// The content of a verified receipt.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Proven {
    /// The enrolled keys in the receipt: the signer of the block, then the signer of the checkpoint
    /// if it is another key.
    pub keys: Vec<PublicKey>,
    /// The ledger. Compare it with the ledger that you expect: [`Proven::expect_ledger`].
    pub ledger: LedgerId,
    /// Index of the record in the ledger.
    pub index: u64,
    /// Leaf hash of the record.
    pub leaf: Digest,
    /// Envelope of the record.
    pub envelope: Envelope,
    /// Position of the record's block in the ledger.
    pub place: u64,
    /// Header of the record's block.
    pub header: BlockHeader,
    /// The tree head in the checkpoint.
    pub checkpoint: TreeHead,
    /// The result for the record's body.
    pub body: ProvenBody,
    /// The notes of witnesses. Their trees agree with the checkpoint, but their signatures are not checked.
    pub witnessed: Vec<String>,
}

/// The result of a verified receipt for its record's body.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ProvenBody {
    /// The record has no body.
    None,
    /// The record commits to a body that the receipt does not contain.
    Withheld,
    /// These bytes are the record's body.
    Verified(Vec<u8>),
}

/// Why a receipt was rejected.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum ReceiptError {
    /// The text is not JSON, or has other fields than a receipt.
    #[error("not a receipt: {why}")]
    Json {
        /// The message of the JSON parser.
        why: String,
    },
    /// A value is not in the form in which it would be written.
    #[error(
        "not a receipt in canonical form: use lower-case hex and padded base64, and omit an absent body"
    )]
    NotCanonical,
    /// The receipt has the format of another version.
    #[error(
        "unsupported receipt format {found:?}: this version reads only {FORMAT:?}, and {FORMAT_WITH_WITNESSES:?} with cosignatures"
    )]
    Format {
        /// The field `format` of the receipt.
        found: String,
    },
    /// The genesis envelope is invalid, or its leaf hash is not the ledger's id.
    #[error("the genesis record does not match the ledger id {ledger}")]
    Genesis {
        /// The ledger id in the receipt.
        ledger: LedgerId,
    },
    /// The receipt belongs to another ledger than expected.
    #[error("the receipt belongs to ledger {found}, not to {expected}")]
    Ledger {
        /// The expected ledger.
        expected: LedgerId,
        /// The receipt's ledger.
        found: LedgerId,
    },
    /// The receipt does not contain exactly the needed keys, or the root key did not enrol one of
    /// them.
    #[error(
        "wrong host keys: expected the enrolled signers of the block and the checkpoint, and no others"
    )]
    Keys,
    /// The block's header is malformed.
    #[error("the block's header is malformed: {0}")]
    Header(CborError),
    /// The header names another ledger or host, or the host key did not sign it.
    #[error("the enrolled host key did not sign the block for this ledger")]
    Signature,
    /// The envelope is malformed.
    #[error("the record is malformed: {0}")]
    Record(CborError),
    /// The block does not contain the record at this index.
    #[error("the block does not contain this record at index {index}")]
    RecordPath {
        /// The index in the receipt.
        index: u64,
    },
    /// The checkpoint's tree does not contain the block at this position.
    #[error("the checkpoint does not cover this block at position {place}")]
    BlockPath {
        /// The position in the receipt.
        place: u64,
    },
    /// The numbers in the header or the kind of the record are impossible at this position.
    #[error(
        "record {index} cannot be in block {place}: the header's numbers or the record's kind contradict it"
    )]
    Place {
        /// Index of the record.
        index: u64,
        /// Position of the block.
        place: u64,
    },
    /// The checkpoint is invalid.
    #[error(transparent)]
    Checkpoint(#[from] CheckpointError),
    /// The body does not match the record's commitment.
    #[error("the body does not match the record's commitment")]
    Body,
    /// A cosigned checkpoint is not one of this ledger's tree.
    #[error("a cosigned checkpoint does not belong to the tree that proves the record")]
    Witnessed,
    /// The held checkpoint has another size, so it cannot be compared with the receipt.
    #[error(
        "not comparable: the held checkpoint covers {held} blocks, the receipt's checkpoint covers {found}; request a \
         receipt under the held checkpoint"
    )]
    NotComparable {
        /// Blocks that the held checkpoint covers.
        held: u64,
        /// Blocks that the receipt's checkpoint covers.
        found: u64,
    },
    /// The held checkpoint contradicts the receipt.
    #[error(
        "the held checkpoint of {size} blocks has another root: one of the two ledgers was rewritten"
    )]
    Rewritten {
        /// Size of both checkpoints.
        size: u64,
    },
}

impl Receipt {
    /// Parses the JSON form. Call [`Receipt::verify`] before you trust the content.
    ///
    /// # Errors
    /// The text is not a receipt in canonical form. White space and the order of keys are free.
    pub fn from_json(text: &str) -> Result<Self, ReceiptError> {
        let json = |error: serde_json::Error| ReceiptError::Json {
            why: error.to_string(),
        };
        let receipt: Self = serde_json::from_str(text).map_err(json)?;
        let read: serde_json::Value = serde_json::from_str(text).map_err(json)?;
        let written = serde_json::to_value(&receipt).map_err(json)?;
        if read == written {
            Ok(receipt)
        } else {
            Err(ReceiptError::NotCanonical)
        }
    }

    /// Returns the JSON form, indented, with a line break at the end.
    #[must_use]
    pub fn to_json(&self) -> String {
        crate::json::indented(self) + "\n"
    }

    /// Checks the whole proof, from the genesis record to the checkpoint.
    ///
    /// # Errors
    /// The first check that fails.
    pub fn verify(&self) -> Result<Proven, ReceiptError> {
        if self.format != self.needed_format() {
            return Err(ReceiptError::Format {
                found: self.format.clone(),
            });
        }
        let root = self.root_key()?;
        let host = self.check_keys(&root)?;
        let header = self.check_header(host)?;
        let (leaf, envelope) = self.check_record(&header)?;
        let checkpoint = self.check_tree()?;
        self.check_place(&header, &envelope)?;
        let body = self.check_body(&envelope)?;
        Ok(Proven {
            witnessed: linked_notes(&self.witnessed, &self.ledger, &checkpoint)?,
            keys: self.keys.iter().map(|enrolment| enrolment.key).collect(),
            ledger: self.ledger,
            index: self.record.index,
            leaf,
            envelope,
            place: self.block.place,
            header,
            checkpoint,
            body,
        })
    }

    /// Adds cosignatures. A receipt without any keeps the format that all versions read.
    #[must_use]
    pub fn with_witnessed(mut self, witnessed: Vec<Witnessed>) -> Self {
        self.witnessed = witnessed;
        self.format = self.needed_format().to_owned();
        self
    }

    const fn needed_format(&self) -> &'static str {
        match self.witnessed.is_empty() {
            true => FORMAT,
            false => FORMAT_WITH_WITNESSES,
        }
    }

    /// Returns the root key, after checking that the genesis envelope matches the ledger's id.
    fn root_key(&self) -> Result<PublicKey, ReceiptError> {
        let wrong = ReceiptError::Genesis {
            ledger: self.ledger,
        };
        let Ok(genesis) = Envelope::decode(&self.genesis.0) else {
            return Err(wrong);
        };
        let matches_id = tree::leaf_hash(&self.genesis.0).0 == self.ledger.0;
        match (genesis.kind(), genesis.key, genesis.nonce) {
            (RecordKind::Genesis, Some(root), Some(_)) if matches_id => Ok(root),
            _ => Err(wrong),
        }
    }

    /// Returns the key that signed the block, after checking that the root key enrolled all keys.
    fn check_keys(&self, root: &PublicKey) -> Result<PublicKey, ReceiptError> {
        let is_enrolled = |enrolment: &Enrolment| {
            let statement = key_statement(&self.ledger, KEY_ENROLLED, &enrolment.key);
            let signature = enrolment.signature.0.as_slice().try_into();
            signature.is_ok_and(|signature| keys::verify(root, keys::KEY, &statement, signature))
        };
        match self.keys.as_slice() {
            [host] if is_enrolled(host) => Ok(host.key),
            [host, signer]
                if host.key != signer.key && is_enrolled(host) && is_enrolled(signer) =>
            {
                Ok(host.key)
            }
            _ => Err(ReceiptError::Keys),
        }
    }

    fn check_header(&self, host: PublicKey) -> Result<BlockHeader, ReceiptError> {
        let bytes = &self.block.header.0;
        let header = BlockHeader::decode(bytes).map_err(ReceiptError::Header)?;
        let signature = self.block.signature.0.as_slice().try_into();
        let signed =
            signature.is_ok_and(|signature| keys::verify(&host, keys::BLOCK, bytes, signature));
        let own = header.ledger == self.ledger && header.host == host;
        if own && signed {
            Ok(header)
        } else {
            Err(ReceiptError::Signature)
        }
    }

    fn check_record(&self, header: &BlockHeader) -> Result<(Digest, Envelope), ReceiptError> {
        let RecordProof {
            index,
            envelope,
            path,
        } = &self.record;
        let leaf = tree::leaf_hash(&envelope.0);
        let place = index.checked_sub(header.first);
        let root =
            place.and_then(|place| tree::root_from_inclusion(leaf, place, header.count, path));
        if root != Some(header.root) {
            return Err(ReceiptError::RecordPath { index: *index });
        }
        Envelope::decode(&envelope.0)
            .map(|envelope| (leaf, envelope))
            .map_err(ReceiptError::Record)
    }

    fn check_tree(&self) -> Result<TreeHead, ReceiptError> {
        let signer = self.keys.last().map(|enrolment| &enrolment.key);
        let head = checkpoint::verify_single_signature(&self.checkpoint, &self.ledger, signer)?;
        let BlockProof {
            place,
            header,
            path,
            ..
        } = &self.block;
        let leaf = tree::leaf_hash(&Digest::of(&header.0).0);
        let root = tree::root_from_inclusion(leaf, *place, head.size, path);
        if root == Some(head.root) {
            Ok(head)
        } else {
            Err(ReceiptError::BlockPath { place: *place })
        }
    }

    /// Checks the numbers in a receipt against the rules that every valid ledger follows.
    fn check_place(&self, header: &BlockHeader, envelope: &Envelope) -> Result<(), ReceiptError> {
        let index = self.record.index;
        let place = self.block.place;
        let genesis = envelope.kind() == RecordKind::Genesis;
        let rules = [
            // Each earlier block contains at least one record, and may come from another host.
            header.first >= place && (header.first == 0) == (place == 0),
            header.number <= place
                && (header.number == 0) == (header.previous == Digest::default()),
            header.incarnation > 0,
            header.head.size <= place
                && (header.head.size > 0 || header.head.root == tree::empty_root()),
            genesis == (index == 0) && (!genesis || self.record.envelope == self.genesis),
        ];
        if rules.iter().all(|holds| *holds) {
            Ok(())
        } else {
            Err(ReceiptError::Place { index, place })
        }
    }

    fn check_body(&self, envelope: &Envelope) -> Result<ProvenBody, ReceiptError> {
        let Some(BodyProof { salt, bytes }) = &self.body else {
            return Ok(if envelope.body.is_some() {
                ProvenBody::Withheld
            } else {
                ProvenBody::None
            });
        };
        let salt: &Salt = salt
            .0
            .as_slice()
            .try_into()
            .map_err(|_| ReceiptError::Body)?;
        let matches = envelope.body == Some(Commitment::new(salt, &bytes.0));
        if matches {
            Ok(ProvenBody::Verified(bytes.0.clone()))
        } else {
            Err(ReceiptError::Body)
        }
    }
}

/// Returns the notes, after checking that each belongs to the tree `head`.
pub(crate) fn linked_notes(
    witnessed: &[Witnessed],
    ledger: &LedgerId,
    head: &TreeHead,
) -> Result<Vec<String>, ReceiptError> {
    let check = |each: &Witnessed| each.belongs_to(ledger, head).then(|| each.note.clone());
    let notes: Option<_> = witnessed.iter().map(check).collect();
    notes.ok_or(ReceiptError::Witnessed)
}

impl Proven {
    /// Checks that the receipt belongs to the ledger `expected`. Without this check, a receipt
    /// proves a record of *some* ledger.
    ///
    /// # Errors
    /// [`ReceiptError::Ledger`] if the receipt belongs to another ledger.
    pub fn expect_ledger(self, expected: &LedgerId) -> Result<Self, ReceiptError> {
        let found = self.ledger;
        if found == *expected {
            Ok(self)
        } else {
            Err(ReceiptError::Ledger {
                expected: *expected,
                found,
            })
        }
    }

    /// Checks that the receipt's tree is exactly the tree of `note`, a checkpoint that the reader
    /// holds. This excludes receipts by a key that was stolen after that checkpoint. One of the
    /// receipt's own keys must have signed the note.
    ///
    /// # Errors
    /// The note is invalid, belongs to another ledger, or is not signed by one of these keys; or
    /// its tree has another size or root.
    pub fn expect_checkpoint(self, note: &str) -> Result<Self, ReceiptError> {
        let (ledger, held) = checkpoint::parse(note)?;
        let this = self.expect_ledger(&ledger)?;
        checkpoint::verify(note, &ledger, &this.keys)?;
        if held.size != this.checkpoint.size {
            return Err(ReceiptError::NotComparable {
                held: held.size,
                found: this.checkpoint.size,
            });
        }
        if this.checkpoint == held {
            Ok(this)
        } else {
            Err(ReceiptError::Rewritten { size: held.size })
        }
    }
}
