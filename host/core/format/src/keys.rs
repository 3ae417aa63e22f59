//! Signatures: ed25519 (RFC 8032) over the pre-authentication encoding of DSSE.
//!
//! The encoding binds the signature to a type, so a signature for one purpose proves nothing for
//! another purpose. Verification is strict. It refuses keys of small order, keys in a non-canonical
//! encoding and malleable signatures.

use crate::cbor::CborWriter;
use crate::ids::{Digest, PublicKey};
use ed25519_dalek::{Signature, Signer as _, SigningKey, VerifyingKey};

/// Payload type for the signature of a block header.
pub const BLOCK: &str = "application/vnd.manes.block+cbor";
/// Payload type for the signature of a key record.
pub const KEY: &str = "application/vnd.manes.key+cbor";

/// Payload type for the signature of an answer to a question.
pub const ANSWER: &str = "application/vnd.manes.answer+cbor";

/// Payload type for the signature of a proof of a task.
pub const PROOF: &str = "application/vnd.manes.proof+cbor";

/// The signed content of an answer: the leaf hash of the question, whether the person approves the call, and the
/// digest of changed arguments.
#[must_use]
pub fn answer_payload(question: &Digest, approves: bool, arguments: Option<&Digest>) -> Vec<u8> {
    let mut w = CborWriter::new();
    w.array(3);
    w.bytes(&question.0);
    w.bool(approves);
    w.bytes(arguments.map_or(&[], |digest| &digest.0));
    w.finish()
}

/// The pre-authentication encoding of DSSE: `"DSSEv1" SP len SP type SP len SP payload`.
#[must_use]
pub fn pae(payload_type: &str, payload: &[u8]) -> Vec<u8> {
    let mut out = format!(
        "DSSEv1 {} {payload_type} {} ",
        payload_type.len(),
        payload.len()
    )
    .into_bytes();
    out.extend_from_slice(payload);
    out
}

/// Signs `payload` with the type `payload_type`.
#[must_use]
pub fn sign(key: &SigningKey, payload_type: &str, payload: &[u8]) -> [u8; 64] {
    key.sign(&pae(payload_type, payload)).to_bytes()
}

/// Returns the public key of a signing key.
#[must_use]
pub fn public(key: &SigningKey) -> PublicKey {
    PublicKey(key.verifying_key().to_bytes())
}

/// True if `signature` is a valid signature by `key` of `payload` with the type `payload_type`.
#[must_use]
pub fn verify(key: &PublicKey, payload_type: &str, payload: &[u8], signature: &[u8; 64]) -> bool {
    verify_raw(key, &pae(payload_type, payload), signature)
}

/// True if `signature` is a valid signature by `key` of exactly `message`, without the
/// pre-authentication encoding.
#[must_use]
pub fn verify_raw(key: &PublicKey, message: &[u8], signature: &[u8; 64]) -> bool {
    is_canonical(key)
        && VerifyingKey::from_bytes(&key.0).is_ok_and(|key| {
            key.verify_strict(message, &Signature::from_bytes(signature))
                .is_ok()
        })
}

/// True if the key is in its canonical encoding: y, the low 255 bits, is below p = 2^255 − 19. The
/// library does not check this, because it reduces y modulo p.
fn is_canonical(key: &PublicKey) -> bool {
    let [first, middle @ .., last] = &key.0;
    *first < 0xed || last | 0x80 != 0xff || middle.iter().any(|byte| *byte != 0xff)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_has_one_spelling() {
        let accepts = |first: u8, last: u8| {
            let mut key = [0xff; 32];
            (key[0], key[31]) = (first, last);
            is_canonical(&PublicKey(key))
        };
        assert!(accepts(0xec, 0x7f) && accepts(0xec, 0xff));
        assert!(accepts(0xed, 0x7e) && accepts(0xff, 0xfe));
        assert!(!accepts(0xed, 0x7f) && !accepts(0xed, 0xff));
        assert!(!accepts(0xff, 0x7f) && !accepts(0xff, 0xff));
        // y = p + 3 is the same point as y = 3. The library alone would accept it as the same key.
        let three =
            VerifyingKey::from_bytes(&[&[3][..], &[0; 31]].concat().try_into().unwrap_or_default());
        assert!(three.is_ok() == VerifyingKey::from_bytes(&spelling_of_three()).is_ok());
        assert!(!is_canonical(&PublicKey(spelling_of_three())));
    }

    /// The key y = p + 3, a second encoding of y = 3.
    fn spelling_of_three() -> [u8; 32] {
        let mut key = [0xff; 32];
        (key[0], key[31]) = (0xf0, 0x7f);
        key
    }
}
