//! Reads the records of earlier versions.

use manes_policy::marks::OLD_BUDGET_REFUSAL;

/// True if the text of a refusal tells of a budget. Up to version 0.3, no note did.
pub(crate) fn is_budget_refusal(why: &str) -> bool {
    why.starts_with(OLD_BUDGET_REFUSAL)
}

/// The `attempts` of a deployment without that field. The first hosts made one attempt for each event.
pub(crate) const fn attempts() -> u64 {
    1
}
