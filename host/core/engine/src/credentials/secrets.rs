//! The values of the secrets that this process has read. No record shows one, however it gets there.
//!
//! They belong to the process instead of a host, because sections read and renew their secrets without knowing a host.

use super::values::{Search, VALUE_BYTES_MIN};
use parking_lot::RwLock;
use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, LazyLock};

/// The number of values of a rotating secret that stay known.
const VALUES_MAX: usize = 4;

#[derive(Default)]
struct Secrets {
    /// By name, the newest last.
    values: BTreeMap<String, VecDeque<String>>,
    search: Arc<Search>,
}

static SECRETS: LazyLock<RwLock<Secrets>> = LazyLock::new(RwLock::default);

/// Notes the current value of a secret.
pub fn note_secret(name: &str, value: &str) {
    let is_known = |secrets: &Secrets| {
        secrets
            .values
            .get(name)
            .is_some_and(|values| values.iter().any(|known| known == value))
    };
    if value.len() < VALUE_BYTES_MIN || is_known(&SECRETS.read()) {
        return;
    }
    let mut secrets = SECRETS.write();
    let values = secrets.values.entry(name.to_owned()).or_default();
    values.push_back(value.to_owned());
    values.drain(..values.len().saturating_sub(VALUES_MAX));
    // A server may repeat only the token of `Bearer TOKEN`.
    let all = secrets.values.values().flatten().flat_map(|value| {
        [
            value.as_str(),
            value.strip_prefix("Bearer ").unwrap_or(value),
        ]
    });
    secrets.search = Arc::new(Search::new(all.map(|value| ("secret", value))));
}

pub(super) fn search() -> Arc<Search> {
    SECRETS.read().search.clone()
}
