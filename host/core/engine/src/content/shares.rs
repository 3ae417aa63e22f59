//! The share of a budget that one partition of a service gets. A deployment record has the shares in its usual fields, and the
//! amounts of the manifest in a setting.

use manes_policy::budget::{Budgets, Exceeded};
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

    /// Where a budget that has no room comes from, if it is a share.
    pub(crate) fn origin(&self, exceeded: &Exceeded) -> Option<String> {
        let written = if exceeded.is_shared {
            &self.budgets.shared
        } else {
            &self.budgets.own
        };
        let count = self.partitions;
        let whole = written.iter().find(|whole| {
            whole
                .share(count)
                .is_some_and(|share| share != **whole && share == exceeded.budget)
        })?;
        Some(format!(
            "this budget is the share of \"{whole}\" that each of the {count} partitions gets"
        ))
    }
}
