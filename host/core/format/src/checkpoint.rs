//! Checkpoints: the head of the ledger's tree as a signed note, in the C2SP formats
//! `tlog-checkpoint` and `signed-note`.
//!
//! A checkpoint is a few lines of text that fit into a mail. With a checkpoint, its holder detects
//! a ledger that was cut or rolled back to an earlier state.

use crate::ids::{Digest, LedgerId, PublicKey, sha256};
use crate::keys;
use base64::{Engine as _, engine::general_purpose::STANDARD};
use ed25519_dalek::{Signer as _, SigningKey};
use thiserror::Error;

/// Maximum size of a note in bytes. A note has about 300 bytes, and each witness adds a line.
pub const NOTE_BYTES_MAX: usize = 64 << 10;

/// Signature algorithm byte of ed25519 in signed notes.
pub(crate) const ED25519: u8 = 1;

/// A head of the ledger's tree: the number of blocks and the root over them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TreeHead {
    /// Number of blocks in the tree.
    pub size: u64,
    /// Merkle root over the hashes of these blocks.
    pub root: Digest,
}

/// Why a checkpoint was rejected.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum CheckpointError {
    /// The text is not a signed note with three lines of text.
    #[error("not a checkpoint: {0}")]
    Format(&'static str),
    /// The checkpoint belongs to another ledger.
    #[error("the checkpoint belongs to {found}, not to {expected}")]
    Origin {
        /// The first line of the checkpoint.
        found: String,
        /// The expected first line.
        expected: String,
    },
    /// The note has no valid signature by a trusted key.
    #[error("the checkpoint has no valid signature by a host key of this ledger")]
    Signature,
}

/// The first line of a ledger's checkpoints. Its host keys sign under the same name.
#[must_use]
pub fn origin(ledger: &LedgerId) -> String {
    format!("manes.ledger/{ledger}")
}

/// A host key as the `vkey` of signed notes, which is the form that witnesses take.
#[must_use]
pub fn verifier_key(ledger: &LedgerId, key: &PublicKey) -> String {
    let name = origin(ledger);
    let id = crate::ids::hex(&key_id(&name, ED25519, key));
    let typed = STANDARD.encode([&[ED25519][..], &key.0].concat());
    format!("{name}+{id}+{typed}")
}

pub(crate) fn key_id(name: &str, algorithm: u8, key: &PublicKey) -> [u8; 4] {
    let mut input = name.as_bytes().to_vec();
    input.extend([b'\n', algorithm]);
    input.extend(key.0);
    sha256(&input)
        .first_chunk::<4>()
        .copied()
        .unwrap_or_default()
}

fn signed_text(ledger: &LedgerId, head: &TreeHead) -> String {
    format!(
        "{}\n{}\n{}\n",
        origin(ledger),
        head.size,
        STANDARD.encode(head.root.0)
    )
}

/// Creates the signed note for `head`.
#[must_use]
pub fn sign(ledger: &LedgerId, head: &TreeHead, key: &SigningKey) -> String {
    let name = origin(ledger);
    let text = signed_text(ledger, head);
    let mut signature = key_id(&name, ED25519, &keys::public(key)).to_vec();
    signature.extend(key.sign(text.as_bytes()).to_bytes());
    format!("{text}\n— {name} {}\n", STANDARD.encode(signature))
}

/// Converts the bytes of a note to text.
///
/// # Errors
/// The bytes are not UTF-8.
pub fn text(bytes: Vec<u8>) -> Result<String, CheckpointError> {
    String::from_utf8(bytes).map_err(|_| CheckpointError::Format("not UTF-8"))
}

/// Reads the ledger and the head from a note. This does not check any signature.
///
/// # Errors
/// The text is not a checkpoint of a Manes ledger.
pub fn parse(note: &str) -> Result<(LedgerId, TreeHead), CheckpointError> {
    let format = CheckpointError::Format;
    if note.len() > NOTE_BYTES_MAX {
        return Err(format("larger than 64 KiB"));
    }
    let (text, _) = note
        .split_once("\n\n")
        .ok_or(format("no blank line before the signatures"))?;
    let mut lines = text.lines();
    let ledger = lines
        .next()
        .and_then(|line| line.strip_prefix("manes.ledger/"))
        .and_then(|hex| hex.parse().ok())
        .ok_or(format("the first line does not name a ledger"))?;
    let size = lines.next().ok_or(format("no tree size"))?;
    let size: u64 = size
        .parse()
        .ok()
        .filter(|n: &u64| n.to_string() == size)
        .ok_or(format("bad tree size"))?;
    let root = lines
        .next()
        .and_then(|line| STANDARD.decode(line).ok())
        .and_then(|b| b.try_into().ok());
    let head = TreeHead {
        size,
        root: Digest(root.ok_or(format("bad root"))?),
    };
    // One text has one meaning: a note is refused if it would be written differently.
    if format!("{text}\n") == signed_text(&ledger, &head) {
        Ok((ledger, head))
    } else {
        Err(format("not in canonical form"))
    }
}

/// Reads a note and checks that one of the `trusted` keys signed it for `ledger`.
///
/// # Errors
/// The note belongs to another ledger, is malformed, or has no valid signature.
pub fn verify<'k>(
    note: &str,
    ledger: &LedgerId,
    trusted: impl IntoIterator<Item = &'k PublicKey>,
) -> Result<TreeHead, CheckpointError> {
    let (claimed, head) = parse(note)?;
    let name = origin(ledger);
    if claimed != *ledger {
        return Err(CheckpointError::Origin {
            found: origin(&claimed),
            expected: name,
        });
    }
    let (text, signatures) = note.split_once("\n\n").ok_or(CheckpointError::Signature)?;
    if !signatures.ends_with('\n') {
        return Err(CheckpointError::Format("no line break at the end"));
    }
    let message = format!("{text}\n");
    let trusted: Vec<_> = trusted.into_iter().collect();
    let valid = |line: &str| {
        let signature = line
            .strip_prefix("— ")
            .and_then(|rest| rest.strip_prefix(&name))
            .and_then(|r| r.strip_prefix(' '));
        let bytes = signature.and_then(|base64| STANDARD.decode(base64).ok());
        let Some((id, signature)) = bytes.as_deref().and_then(<[u8]>::split_first_chunk::<4>)
        else {
            return false;
        };
        let Ok(signature) = <&[u8; 64]>::try_from(signature) else {
            return false;
        };
        trusted.iter().any(|key| {
            key_id(&name, ED25519, key) == *id
                && keys::verify_raw(key, message.as_bytes(), signature)
        })
    };
    // `split_terminator`, not `lines`: `lines` would accept a carriage return, and a signed note
    // does not allow it.
    let mut lines = signatures.split_terminator('\n');
    if lines.clone().any(|line| !line.starts_with("— ")) {
        return Err(CheckpointError::Format(
            "a line after the blank line is not a signature",
        ));
    }
    if lines.any(valid) {
        Ok(head)
    } else {
        Err(CheckpointError::Signature)
    }
}

/// Like [`verify`], but accepts only a note with exactly one signature, so that every byte of the
/// note is checked. Ledger folders and receipts contain such notes. A note from a witness may have
/// more signatures, by keys that the reader does not know.
///
/// # Errors
/// The errors of [`verify`], and a note with more than one signature.
pub fn verify_single_signature<'k>(
    note: &str,
    ledger: &LedgerId,
    trusted: impl IntoIterator<Item = &'k PublicKey>,
) -> Result<TreeHead, CheckpointError> {
    let head = verify(note, ledger, trusted)?;
    check_single_signature(note).map(|()| head)
}

/// Checks that a verified note has exactly one signature.
///
/// # Errors
/// The note has more than one signature.
pub fn check_single_signature(note: &str) -> Result<(), CheckpointError> {
    // Three lines of text, a blank line and the signature.
    if note.matches('\n').count() == 5 {
        Ok(())
    } else {
        Err(CheckpointError::Format("more than one signature"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_flipped_bit_of_a_checkpoint_is_refused() {
        let key = SigningKey::from_bytes(&[7; 32]);
        let ledger = LedgerId([3; 32]);
        let head = TreeHead {
            size: 12,
            root: Digest([9; 32]),
        };
        let note = sign(&ledger, &head, &key);
        let public = keys::public(&key);
        assert_eq!(verify(&note, &ledger, [&public]), Ok(head));
        for at in 0..note.len() {
            for bit in 0..8 {
                let mut bytes = note.clone().into_bytes();
                bytes[at] ^= 1 << bit;
                if let Ok(text) = String::from_utf8(bytes) {
                    assert!(
                        verify(&text, &ledger, [&public]).is_err(),
                        "byte {at} bit {bit}"
                    );
                }
            }
        }
        assert!(verify(&note, &LedgerId([4; 32]), [&public]).is_err());
        assert!(verify(&note, &ledger, [&PublicKey([1; 32])]).is_err());
    }
}
