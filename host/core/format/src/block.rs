//! Blocks: records that are appended together, with one Merkle root, one link to the previous block
//! and one signature.
//!
//! A block is stored as one canonical CBOR array `[header, seal, envelopes, bodies]`. The header is
//! stored as encoded bytes, because exactly these bytes are signed and hashed.

use crate::cbor::{CborError, CborReader, CborWriter};
use crate::checkpoint::TreeHead;
use crate::ids::{Digest, LedgerId, PublicKey};
use crate::keys;
use crate::record::{Record, Salt};
use crate::tree;
use ed25519_dalek::SigningKey;

/// Version of the block format.
pub const FORMAT: u64 = 1;
/// Suite 1: SHA-256 and ed25519.
pub const SUITE: u64 = 1;

/// The signed part of a block. It binds the records through their Merkle root.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BlockHeader {
    /// The ledger.
    pub ledger: LedgerId,
    /// Public key of the host that sealed the block.
    pub host: PublicKey,
    /// Number of this start of the host. The host stores it, and increments it at each start.
    pub incarnation: u64,
    /// Position in this host's chain, from 0.
    pub number: u64,
    /// Hash of this host's previous block; zeros for number 0.
    pub previous: Digest,
    /// Ledger-wide index of the first record.
    pub first: u64,
    /// Number of records.
    pub count: u64,
    /// Merkle root over the envelopes.
    pub root: Digest,
    /// The host's clock, nanoseconds since 1970.
    pub time_ns: u64,
    /// The latest head of the ledger's tree that this host knew.
    pub head: TreeHead,
}

impl BlockHeader {
    /// The canonical encoding. These bytes are hashed and signed.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let mut w = CborWriter::new();
        w.map(12);
        w.uint(0);
        w.uint(FORMAT);
        w.uint(1);
        w.uint(SUITE);
        w.uint(2);
        w.bytes(&self.ledger.0);
        w.uint(3);
        w.bytes(&self.host.0);
        for (key, value) in [(4, self.incarnation), (5, self.number)] {
            w.uint(key);
            w.uint(value);
        }
        w.uint(6);
        w.bytes(&self.previous.0);
        for (key, value) in [(7, self.first), (8, self.count)] {
            w.uint(key);
            w.uint(value);
        }
        w.uint(9);
        w.bytes(&self.root.0);
        w.uint(10);
        w.uint(self.time_ns);
        w.uint(11);
        w.array(2);
        w.uint(self.head.size);
        w.bytes(&self.head.root.0);
        w.finish()
    }

    /// Decodes a header of this format and suite.
    ///
    /// # Errors
    /// The bytes are not exactly one canonical header of this format and suite.
    pub fn decode(bytes: &[u8]) -> Result<Self, CborError> {
        let mut r = CborReader::new(bytes);
        let wrong = |at, expected| CborError::Type { at, expected };
        if r.map()? != 12 {
            return Err(wrong(0, "a header of twelve fields"));
        }
        let mut next = 0;
        let mut key = |r: &mut CborReader<'_>| {
            let at = r.position();
            let found = r.uint()?;
            next += 1;
            if found == next - 1 {
                Ok(())
            } else {
                Err(wrong(at, "the header's keys in order"))
            }
        };
        for expected in [FORMAT, SUITE] {
            key(&mut r)?;
            let at = r.position();
            if r.uint()? != expected {
                return Err(wrong(at, "a supported format and suite (1, 1)"));
            }
        }
        key(&mut r)?;
        let ledger = LedgerId(r.fixed()?);
        key(&mut r)?;
        let host = PublicKey(r.fixed()?);
        key(&mut r)?;
        let incarnation = r.uint()?;
        key(&mut r)?;
        let number = r.uint()?;
        key(&mut r)?;
        let previous = Digest(r.fixed()?);
        key(&mut r)?;
        let first = r.uint()?;
        key(&mut r)?;
        let count = r.uint()?;
        key(&mut r)?;
        let root = Digest(r.fixed()?);
        key(&mut r)?;
        let time_ns = r.uint()?;
        key(&mut r)?;
        let at = r.position();
        if r.array()? != 2 {
            return Err(wrong(at, "a tree head [size, root]"));
        }
        let head = TreeHead {
            size: r.uint()?,
            root: Digest(r.fixed()?),
        };
        r.expect_end()?;
        Ok(Self {
            ledger,
            host,
            incarnation,
            number,
            previous,
            first,
            count,
            root,
            time_ns,
            head,
        })
    }
}

/// One signature in a seal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BlockSignature {
    /// Suite of this signature.
    pub suite: u64,
    /// Public key of the signer.
    pub key: PublicKey,
    /// The signature of the header, with payload type [`keys::BLOCK`].
    pub bytes: [u8; 64],
}

/// A record's body as a block stores it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StoredBody {
    /// The record has no body, or the block stores only its commitment.
    Absent,
    /// The body is stored in the block.
    Inline {
        /// Salt of the commitment.
        salt: Salt,
        /// The body.
        bytes: Vec<u8>,
    },
    /// The body is stored in a separate blob, which is named by its SHA-256.
    Blob {
        /// Salt of the commitment.
        salt: Salt,
        /// Name of the blob.
        digest: Digest,
    },
}

/// Estimated bytes for a byte string in addition to its content, including a body's salt.
const HEAD_BYTES: usize = 32;

/// A block as it is stored and verified.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Block {
    /// The encoded [`BlockHeader`].
    pub header: Vec<u8>,
    /// Signatures of the header. The host's own signature comes first.
    pub seal: Vec<BlockSignature>,
    /// Encoded envelopes, in order.
    pub envelopes: Vec<Vec<u8>>,
    /// One body for each envelope.
    pub bodies: Vec<StoredBody>,
}

/// The state of a host's chain, to which the next block links.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChainLink {
    /// The ledger.
    pub ledger: LedgerId,
    /// Number of this start of the host.
    pub incarnation: u64,
    /// The next block's number.
    pub number: u64,
    /// The last block's hash.
    pub previous: Digest,
    /// Index of the next record.
    pub first: u64,
    /// The last known head of the tree.
    pub head: TreeHead,
}

impl Block {
    /// Seals `records` as the next block after `link`. `store` decides where each body is stored.
    #[must_use]
    pub fn seal(
        link: &ChainLink,
        time_ns: u64,
        records: Vec<Record>,
        key: &SigningKey,
        mut store: impl FnMut(Salt, Vec<u8>) -> StoredBody,
    ) -> Self {
        let leaves: Vec<Digest> = records.iter().map(Record::leaf).collect();
        let header = BlockHeader {
            ledger: link.ledger,
            host: keys::public(key),
            incarnation: link.incarnation,
            number: link.number,
            previous: link.previous,
            first: link.first,
            count: records.len() as u64,
            root: tree::root(&leaves),
            time_ns,
            head: link.head,
        }
        .encode();
        let signature = keys::sign(key, keys::BLOCK, &header);
        let (envelopes, bodies) = records
            .into_iter()
            .map(|record| {
                let body = record
                    .body
                    .map_or(StoredBody::Absent, |(salt, bytes)| store(salt, bytes));
                (record.envelope, body)
            })
            .unzip();
        let seal = vec![BlockSignature {
            suite: SUITE,
            key: keys::public(key),
            bytes: signature,
        }];
        Self {
            header,
            seal,
            envelopes,
            bodies,
        }
    }

    /// The block's hash: SHA-256 of its header.
    #[must_use]
    pub fn hash(&self) -> Digest {
        Digest::of(&self.header)
    }

    /// Leaf hashes of the envelopes.
    #[must_use]
    pub fn leaves(&self) -> Vec<Digest> {
        self.envelopes
            .iter()
            .map(|envelope| tree::leaf_hash(envelope))
            .collect()
    }

    /// The stored form.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let body_bytes = |body: &StoredBody| match body {
            StoredBody::Inline { bytes, .. } => bytes.len(),
            StoredBody::Absent | StoredBody::Blob { .. } => 0,
        };
        let content: usize = self
            .envelopes
            .iter()
            .map(Vec::len)
            .chain(self.bodies.iter().map(body_bytes))
            .sum();
        let mut w = CborWriter::with_capacity(content + HEAD_BYTES * (1 + self.envelopes.len()));
        w.array(4);
        w.bytes(&self.header);
        w.array(self.seal.len());
        for signature in &self.seal {
            w.array(3);
            w.uint(signature.suite);
            w.bytes(&signature.key.0);
            w.bytes(&signature.bytes);
        }
        w.array(self.envelopes.len());
        self.envelopes.iter().for_each(|envelope| w.bytes(envelope));
        w.array(self.bodies.len());
        self.bodies.iter().for_each(|body| body.encode(&mut w));
        w.finish()
    }

    /// Decodes the stored form. This does not verify the content: use
    /// [`crate::verify::ChainVerifier`] for that.
    ///
    /// # Errors
    /// The bytes are not canonical, or are not a block.
    pub fn decode(bytes: &[u8]) -> Result<Self, CborError> {
        let mut r = CborReader::new(bytes);
        let wrong = |expected| CborError::Type { at: 0, expected };
        if r.array()? != 4 {
            return Err(wrong("a block of four parts"));
        }
        let header = r.bytes()?.to_vec();
        let mut seal = Vec::new();
        for _ in 0..r.array()? {
            if r.array()? != 3 {
                return Err(wrong("a signature [suite, key, bytes]"));
            }
            seal.push(BlockSignature {
                suite: r.uint()?,
                key: PublicKey(r.fixed()?),
                bytes: r.fixed()?,
            });
        }
        let mut envelopes = Vec::new();
        for _ in 0..r.array()? {
            envelopes.push(r.bytes()?.to_vec());
        }
        let mut bodies = Vec::new();
        for _ in 0..r.array()? {
            bodies.push(StoredBody::decode(&mut r)?);
        }
        r.expect_end()?;
        if bodies.len() != envelopes.len() {
            return Err(wrong("one body for each envelope"));
        }
        Ok(Self {
            header,
            seal,
            envelopes,
            bodies,
        })
    }
}

impl StoredBody {
    fn encode(&self, w: &mut CborWriter) {
        match self {
            Self::Absent => w.null(),
            Self::Inline { salt, bytes } => {
                w.array(2);
                w.bytes(salt);
                w.bytes(bytes);
            }
            Self::Blob { salt, digest } => {
                w.array(3);
                w.bytes(salt);
                w.bytes(&digest.0);
                // The kind of storage, so that later versions can add other kinds.
                w.uint(0);
            }
        }
    }

    fn decode(r: &mut CborReader<'_>) -> Result<Self, CborError> {
        let at = r.position();
        if r.null()? {
            return Ok(Self::Absent);
        }
        let wrong = CborError::Type {
            at,
            expected: "a body: null, [salt, bytes] or [salt, digest, 0]",
        };
        match r.array()? {
            2 => Ok(Self::Inline {
                salt: r.fixed()?,
                bytes: r.bytes()?.to_vec(),
            }),
            3 => {
                let body = Self::Blob {
                    salt: r.fixed()?,
                    digest: Digest(r.fixed()?),
                };
                if r.uint()? == 0 { Ok(body) } else { Err(wrong) }
            }
            _ => Err(wrong),
        }
    }
}
