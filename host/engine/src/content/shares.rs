//! The share of a budget that one partition of a service gets. A deployment record has the shares in its usual fields, and the
//! amounts of the manifest in a setting.

use manes_policy::budget::{Budget, Budgets, dollars, millionths};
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
            of_budget(whole, count)
                .is_some_and(|share| share != **whole && share.to_string() == refusing)
        })?;
        Some(format!(
            "this budget is the share of \"{whole}\" that each of the {count} partitions gets"
        ))
    }
}

/// What each of `count` partitions may use, rounded down. `None` if the division leaves nothing.
#[must_use]
pub fn of_budget(budget: &Budget, count: u32) -> Option<Budget> {
    let text = budget.to_string();
    let (amount, rest) = text.split_once(' ')?;
    // One partition has all work of a user, and partition 0 has all work without one.
    if text.contains(" per user per ")
        || text.ends_with(" per flow")
        || text.ends_with(" per activation")
    {
        return Some(budget.clone());
    }
    let divide = |whole: u64| {
        let share = whole.checked_div(count.into())?;
        (share > 0 || whole == 0).then_some(share)
    };
    let share = match amount.strip_prefix('$') {
        Some(money) => dollars(divide(millionths(money)?)?),
        None => divide(amount.parse().ok()?)?.to_string(),
    };
    format!("{share} {rest}").parse().ok()
}
