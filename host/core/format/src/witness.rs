//! Witnesses: other parties that cosign a checkpoint only if it extends the last one that they have seen.
//!
//! Their keys and signatures follow C2SP's `tlog-cosignature`. A host keeps their answers as records of the kind
//! [`Witness`](crate::record::RecordKind::Witness), whose field `key` names the witness.

use crate::cbor::{CborReader, CborWriter};
use crate::checkpoint::{self, ED25519, TreeHead, key_id};
use crate::ids::{Digest, LedgerId, PublicKey, hex};
use crate::{keys, tree};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde::{Deserialize, Serialize};
use std::str::FromStr;
use thiserror::Error;

/// The status of a record with a cosignature.
pub const COSIGNED: u64 = 0;
/// The status of a record which says that the witness knows a larger or another tree.
pub const CONFLICT: u64 = 1;

/// The algorithm byte of cosignatures with ed25519.
const COSIGNATURE: u8 = 4;

/// The name and the public key of a witness.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WitnessKey {
    /// The name in its signature lines.
    pub name: String,
    /// Its ed25519 key.
    pub key: PublicKey,
}

/// Why a text is not the key of a witness.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("not the key of a witness: {0}")]
pub struct WitnessKeyError(&'static str);

/// A line names a witness, but is not its signature of the checkpoint.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("a cosignature of {0} is invalid")]
pub struct InvalidCosignature(String);

/// A valid cosignature.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Cosignature<'a> {
    /// The clock of the witness, in seconds since 1970.
    pub time: u64,
    /// The signature line, without its line break.
    pub line: &'a str,
}

impl FromStr for WitnessKey {
    type Err = WitnessKeyError;

    /// Reads a `vkey`. Older witnesses publish theirs with the algorithm byte of plain signatures.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let form = WitnessKeyError("expected NAME+ID+KEY, as its operator publishes it");
        let (name, rest) = text.split_once('+').ok_or(form)?;
        let (id, typed) = rest.split_once('+').ok_or(form)?;
        let typed = STANDARD.decode(typed).map_err(|_| form)?;
        let (&algorithm, key) = typed.split_first().ok_or(form)?;
        if name.is_empty() || name.contains(|c: char| c.is_whitespace() || c.is_control()) {
            return Err(form);
        }
        if ![ED25519, COSIGNATURE].contains(&algorithm) {
            return Err(WitnessKeyError("only ed25519 keys are supported"));
        }
        let key = PublicKey(key.try_into().map_err(|_| form)?);
        if hex(&key_id(name, algorithm, &key)) != id {
            return Err(WitnessKeyError(
                "its id does not match its name and key, so it was not copied correctly",
            ));
        }
        let name = name.to_owned();
        Ok(Self { name, key })
    }
}

impl WitnessKey {
    /// The first cosignature of this witness in a note. Lines of other keys are ignored.
    ///
    /// # Errors
    /// That line is not a valid signature.
    pub fn cosignature_in<'a>(
        &self,
        note: &'a str,
    ) -> Result<Option<Cosignature<'a>>, InvalidCosignature> {
        let (text, lines) = note.split_once("\n\n").unwrap_or_default();
        let (start, id) = (
            format!("— {} ", self.name),
            key_id(&self.name, COSIGNATURE, &self.key),
        );
        let own = lines.split('\n').find_map(|line| {
            let bytes = STANDARD.decode(line.strip_prefix(&start)?).ok()?;
            Some((line, bytes.strip_prefix(&id)?.to_vec()))
        });
        let check = |line, bytes: &[u8]| {
            let (time, signature) = bytes.split_first_chunk()?;
            let time = u64::from_be_bytes(*time);
            let message = format!("cosignature/v1\ntime {time}\n{text}\n");
            let is_signed =
                keys::verify_raw(&self.key, message.as_bytes(), signature.try_into().ok()?);
            (is_signed && time > 0).then_some(Cosignature { time, line })
        };
        own.map(|(line, bytes)| {
            check(line, &bytes).ok_or_else(|| InvalidCosignature(self.name.clone()))
        })
        .transpose()
    }
}

/// The body of a witness's record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WitnessBody {
    /// The checkpoint that the host has sent, with the cosignature if there is one.
    pub note: String,
    /// The number of blocks in the tree that the witness knew before.
    pub known: u64,
    /// The number of records that the checkpoint covers.
    pub records: u64,
}

impl WitnessBody {
    /// The canonical encoding.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let mut w = CborWriter::new();
        w.map(3);
        w.text("note");
        w.text(&self.note);
        w.text("known");
        w.uint(self.known);
        w.text("records");
        w.uint(self.records);
        w.finish()
    }

    /// Decodes a body. `None` if it has another form.
    #[must_use]
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        fn key<'a, 'b>(r: &'a mut CborReader<'b>, name: &str) -> Option<&'a mut CborReader<'b>> {
            (r.text().ok()? == name).then_some(r)
        }
        let mut r = CborReader::new(bytes);
        r.map().ok().filter(|keys| *keys == 3)?;
        let body = Self {
            note: key(&mut r, "note")?.text().ok()?.to_owned(),
            known: key(&mut r, "known")?.uint().ok()?,
            records: key(&mut r, "records")?.uint().ok()?,
        };
        r.expect_end().ok().map(|()| body)
    }
}

/// A cosigned checkpoint in a receipt or a flow file, with its link to the file's own checkpoint.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Witnessed {
    /// The checkpoint with its signature lines.
    pub note: String,
    /// The proof that the larger of the two trees extends the smaller one.
    pub path: Vec<Digest>,
}

impl Witnessed {
    /// Links a note to the tree of `size` blocks. `leaves` are those of the ledger's tree. `None` if they are too few.
    #[must_use]
    pub fn new(note: String, size: u64, leaves: &[Digest]) -> Option<Self> {
        let (_, head) = checkpoint::parse(&note).ok()?;
        let smaller = usize::try_from(size.min(head.size)).ok()?;
        let larger = usize::try_from(size.max(head.size)).ok()?;
        let path = tree::consistency_path(leaves.get(..larger)?, smaller)?;
        Some(Self { note, path })
    }

    /// True if the note is a checkpoint of `ledger`, and one of its tree and `own` extends the other. This checks no signature.
    #[must_use]
    pub fn belongs_to(&self, ledger: &LedgerId, own: &TreeHead) -> bool {
        checkpoint::parse(&self.note).is_ok_and(|(named, head)| {
            let mut trees = [(head.size, head.root), (own.size, own.root)];
            trees.sort_by_key(|(size, _)| *size);
            let [smaller, larger] = trees;
            named == *ledger && tree::verify_consistency(smaller, larger, &self.path)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `litewitness` of Torchwood 0.9.0 has printed this key, and cosigned this note.
    const KEY: &str = "witness.example.org+d5d71102+BDcsP3H3UCMUGTGq4eXXBWgGUHzS1ue+TRSm+A5DDRPv";
    const NOTE: &str = "\
manes.ledger/d58ce8442b8c2d06bdaf5f17f2466f89a628937c1647923f9618dd85edd914f4
42
xS8YUpBpNXl+iUSBusc6Wa/U3u+puIDrzYKh6g16jdE=

— manes.ledger/d58ce8442b8c2d06bdaf5f17f2466f89a628937c1647923f9618dd85edd914f4 8xl9gK04ShEG+G+rBZLxQ9q3Z9zvL5XiTxh7bzArjOrS1qhKK+C+zRPoksE3YRFBBfIbPgf4tDNW6dYoapcoR9mF/wQ=
— witness.example.org 1dcRAgAAAABrPUvxy13Ab2rcToN3ufHALhzSM5/04Pbk9wzkbjgNptoyJ8lpjXslmZKXIQHS7DWcUwxvKQ7KqD4a2uGg3FlR88zTAQ==
";

    #[test]
    fn a_cosignature_of_another_implementation_holds_only_unchanged() {
        let key: WitnessKey = KEY.parse().unwrap();
        let time_in = |note: &str| Some(key.cosignature_in(note).ok()??.time);
        assert_eq!(time_in(NOTE), Some(1_799_179_249));
        let hosts_line = NOTE.find('—').unwrap()..NOTE.rfind('—').unwrap();
        for at in (0..NOTE.len()).filter(|at| !hosts_line.contains(at)) {
            let mut bytes = NOTE.as_bytes().to_vec();
            bytes[at] ^= 1;
            assert_eq!(time_in(&String::from_utf8_lossy(&bytes)), None, "byte {at}");
        }
    }
}
