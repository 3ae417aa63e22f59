//! Envelopes and bodies of records.
//!
//! An accepted item must have exactly this encoding. The decoder for envelopes must agree with the
//! decoder for arbitrary items.

use crate::golden::{golden, last_key, vectors};
use manes_format::block::StoredBody;
use manes_format::cbor::CborError;
use manes_format::cbor::Item;
use manes_format::record::Envelope;
use std::sync::LazyLock;

/// The last envelope key that this version knows.
static KEY_LAST: LazyLock<u64> = LazyLock::new(last_key);

/// Reads the input as an item and as an envelope.
///
/// # Panics
/// On a finding.
pub fn check(data: &[u8]) {
    let item = Item::decode(data);
    if let Ok(item) = &item {
        assert_eq!(
            item.to_bytes(),
            data,
            "the decoded item has another encoding"
        );
        let _for_people = item.to_json();
    }
    let is_unknown = |key: &Item| matches!(key, Item::Uint(n) if *n > *KEY_LAST);
    match (Envelope::decode(data), item) {
        (Ok(envelope), Ok(Item::Map(pairs))) => {
            let Ok(Item::Map(known)) = Item::decode(&envelope.encode()) else {
                panic!("an envelope is a map")
            };
            let rest: Vec<_> = pairs
                .into_iter()
                .filter(|(key, _)| !is_unknown(key))
                .collect();
            assert_eq!(rest, known, "a known field was lost or changed");
        }
        // For the value of an unknown key, the envelope decoder starts to count levels at 1.
        (Ok(_), Err(CborError::Deep { .. })) => {}
        (Ok(envelope), other) => panic!("{envelope:?} was read from {other:?}"),
        (Err(error), Ok(Item::Map(pairs))) => {
            let least = matches!(
                pairs.get(..2),
                Some([
                    (Item::Uint(0), Item::Uint(_)),
                    (Item::Uint(1), Item::Uint(_))
                ])
            );
            let known = pairs.iter().skip(2).any(|(key, _)| !is_unknown(key));
            assert!(known || !least, "a valid envelope was refused: {error}");
        }
        (Err(_), _) => {}
    }
}

/// Envelopes and bodies from the golden ledger and from the vectors.
#[must_use]
pub fn seeds() -> Vec<Vec<u8>> {
    let blocks = &golden().blocks;
    let envelopes = blocks.iter().flat_map(|block| block.envelopes.clone());
    let bodies = blocks
        .iter()
        .flat_map(|block| &block.bodies)
        .filter_map(|body| match body {
            StoredBody::Inline { bytes, .. } => Some(bytes.clone()),
            StoredBody::Absent | StoredBody::Blob { .. } => None,
        });
    let more = vectors("Records of kinds and with fields that the golden ledger does not have");
    envelopes.chain(bodies).chain(more).collect()
}
