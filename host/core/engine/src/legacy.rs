//! Reads the records of earlier versions.

pub mod logins;

use crate::content::LOST_ANSWERS_SETTING;
use manes_policy::marks::OLD_BUDGET_REFUSAL;
use std::collections::BTreeMap;

/// True if the text of a refusal tells of a budget. Up to version 0.3, no note did.
pub(crate) fn is_budget_refusal(why: &str) -> bool {
    why.starts_with(OLD_BUDGET_REFUSAL)
}

/// The `attempts` of a deployment without that field. The first hosts made one attempt for each event.
pub(crate) const fn attempts() -> u64 {
    1
}

/// True for a workflow of 0.6 or earlier, whose code takes every error of a tool for a step that has not happened.
pub(crate) fn misreads_lost_answers(settings: &BTreeMap<String, String>) -> bool {
    !settings.contains_key(LOST_ANSWERS_SETTING)
}
