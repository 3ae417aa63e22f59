//! The share of a budget that one partition of a service gets. A deployment record has the shares in its usual fields, and the
//! amounts of the manifest in a setting.

use manes_policy::budget::Budgets;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The setting of an agent that has shares, with [`Undivided`] as JSON.
pub const SETTING: &str = "manes.undivided";

/// The limits of an agent for all partitions together.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Undivided {
    pub partitions: u32,
    pub budgets: Budgets,
    pub concurrency: Option<u32>,
}

impl Undivided {
    #[must_use]
    pub fn in_settings(config: &BTreeMap<String, String>) -> Option<Self> {
        serde_json::from_str(config.get(SETTING)?).ok()
    }

    /// Where the budget that has refused a call comes from, if it is a share.
    pub(crate) fn origin(&self, refusal: &str) -> Option<String> {
        let (refusing, rest) = refusal.strip_prefix("the budget \"")?.split_once('"')?;
        let written = match rest.starts_with(" for all agents") {
            true => &self.budgets.shared,
            false => &self.budgets.own,
        };
        let count = self.partitions;
        let whole = written.iter().find(|whole| {
            whole
                .share(count)
                .is_some_and(|share| share != **whole && share.to_string() == refusing)
        })?;
        Some(format!(
            "this budget is the share of \"{whole}\" that each of the {count} partitions gets"
        ))
    }
}
