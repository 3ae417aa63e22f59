//! Reads what earlier versions have recorded.

use manes_engine::provider::is_draft;
use manes_format::ids::Digest;
use manes_format::record::Envelope;
use manes_policy::classifier::{CallFacts, ENCODED_SLASH};
use manes_policy::function::FunctionId;
use manes_policy::grants::{NEVER, UsedValue};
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

/// True for a recorded denial that its version gave whatever the grants said. Version 0.2 did not provide the drafts of WASI, and
/// version 0.5 refused each path with an encoded slash.
pub(crate) fn was_always_denied(
    envelope: &Envelope,
    function: &FunctionId,
    facts: &CallFacts,
) -> bool {
    let was_missing = is_draft(&function.interface) && envelope.provider.as_deref() == Some("none");
    let has_slash = matches!(facts, CallFacts::Http { path, .. }
        if path.split('?').next().is_some_and(|path| path.contains(ENCODED_SLASH)));
    envelope.is_denied() && (was_missing || (has_slash && envelope.rule.as_deref() == Some(NEVER)))
}

/// True if the recorded event is due after 30 days, and a replay asks for a later time. Up to version 0.6, hosts cut longer delays.
pub(crate) fn has_cut_delay(recorded: &Envelope, not_before_ns: Option<u64>) -> bool {
    const MONTH_NS: u64 = 30 * 86_400 * 1_000_000_000;
    let cut = Some(recorded.time_ns.saturating_add(MONTH_NS));
    recorded.not_before_ns == cut && not_before_ns > cut
}
