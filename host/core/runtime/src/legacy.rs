//! Reads what earlier versions have recorded.

use manes_format::ids::Digest;
use manes_policy::grants::UsedValue;
use serde_json::Value as Json;

/// A further hash under which a value of `once` may be stored. Version 0.4.0 knew only its spelling.
pub(crate) fn once_spelling(value: &UsedValue) -> Option<Digest> {
    Some(value.spelling).filter(|spelling| *spelling != value.identity)
}

/// True for the entry that versions 0.5 and 0.6 have added under that hash. It does not count, so that removing one entry frees a value.
pub(crate) fn is_once_copy(entry: &str) -> bool {
    serde_json::from_str::<Json>(entry)
        .is_ok_and(|entry| entry.get("is_copy") == Some(&true.into()))
}
