//! The key `partitions`. The partitions of a service count separately, so each gets an equal share of the limits that hold for all users.

mod shared_state;

use crate::{Invalid, MCP_CONCURRENCY_DEFAULT, Manifest, place};
use manes_engine::content::shares::{self, Undivided};
use manes_format::ids::hash;
use manes_policy::budget::{Budget, Budgets};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

pub(super) const PARTITIONS_MAX: u32 = 64;

/// One of the ledgers among which a service divides its users.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Partition {
    /// Counts from 0.
    pub number: u32,
    /// The number of partitions in the service.
    pub count: u32,
}

impl Partition {
    /// The whole of a service that is not divided.
    pub const ONLY: Self = Self {
        number: 0,
        count: 1,
    };

    #[must_use]
    pub const fn is_divided(self) -> bool {
        self.count > 1
    }
}

/// The partition of a user. Events without a user belong to partition 0.
#[must_use]
pub fn home_of(user: Option<&str>, count: u32) -> u32 {
    user.map_or(0, |user| {
        let [a, b, c, d, ..] = hash("partition", &[user.as_bytes()]);
        u32::from_be_bytes([a, b, c, d]) % count.max(1)
    })
}

impl Manifest {
    /// The manifest that this partition runs, with its share of each limit.
    ///
    /// # Errors
    /// The manifest is written for another number of partitions.
    pub fn for_partition(mut self, partition: Partition) -> Result<Self, String> {
        if self.partition == Some(partition) {
            return Ok(self);
        }
        let (written, count) = (self.partitions.unwrap_or(1), partition.count);
        if written != count {
            let why = format!(
                "the number of partitions is {count} in this service and {written} in the manifest, and it is fixed when a service is \
                 created; write partitions = {count} at the top of the manifest, or create a service with another name"
            );
            return Err(place::at(&self.text, &["partitions"], &why));
        }
        if partition.is_divided() {
            let whole = self.whole.take().unwrap_or_else(|| Arc::new(self));
            self = whole.share(count).map_err(|invalid| invalid.message)?;
            self.whole = Some(whole);
        }
        if partition.number > 0 {
            self.schedule.clear();
        }
        self.partition = Some(partition);
        Ok(self)
    }

    /// This manifest for the partition that runs `other`, if there is one.
    ///
    /// # Errors
    /// As [`Manifest::for_partition`].
    pub fn for_partition_of(self, other: &Self) -> Result<Self, String> {
        match other.partition {
            Some(partition) => self.for_partition(partition),
            None => Ok(self),
        }
    }

    /// A deployed manifest with the limits that the leader has. The leader has checked the number of partitions, and all shares are equal.
    ///
    /// # Errors
    /// As [`Manifest::for_partition`].
    pub fn for_worker(self) -> Result<Self, String> {
        let count = self.partitions.unwrap_or(1);
        self.for_partition(Partition { number: 0, count })
    }

    /// The manifest with its limits as they were written.
    #[must_use]
    pub fn undivided(&self) -> &Self {
        self.whole.as_deref().unwrap_or(self)
    }

    pub(super) fn check_partitions(&self) -> Result<(), Invalid> {
        match self.partitions {
            None | Some(1) => Ok(()),
            Some(count @ 2..=PARTITIONS_MAX) => {
                self.refuse_shared_state()?;
                self.share(count).map(drop)
            }
            Some(_) => Err(Invalid::at(
                &["partitions"],
                format!("partitions must be from 1 to {PARTITIONS_MAX}"),
            )),
        }
    }

    fn share(&self, count: u32) -> Result<Self, Invalid> {
        let divide = |path @ [_, _, key]: [&str; 3], limit: u32| {
            let share = limit.checked_div(count).filter(|share| *share > 0);
            share.ok_or_else(|| {
                let why = format!(
                    "a {key} of {limit} cannot be divided among {count} partitions, because each needs at least 1; \
                     write {key} = {count} or more"
                );
                Invalid::at(&path, why)
            })
        };
        let concurrency = |kind: &str, name: &str, limit: Option<u32>| {
            limit
                .map(|limit| divide([kind, name, "concurrency"], limit))
                .transpose()
        };
        let mut share = self.clone();
        share.budget = budgets(&["budget"], &self.budget, count)?;
        for (name, agent) in &mut share.agent {
            let kind = self.kind_of(name);
            let own = budgets(&[kind, name, "budget"], &agent.budget, count)?;
            if own != agent.budget || share.budget != self.budget || agent.concurrency.is_some() {
                let whole = serde_json::json!(Undivided {
                    partitions: count,
                    budgets: Budgets {
                        own: agent.budget.clone(),
                        shared: self.budget.clone(),
                    },
                    concurrency: agent.concurrency,
                });
                Arc::make_mut(&mut agent.config).insert(shares::SETTING.into(), whole.to_string());
            }
            agent.budget = own;
            agent.concurrency = concurrency(kind, name, agent.concurrency)?;
        }
        for (name, model) in &mut share.model {
            model.concurrency = concurrency("model", name, model.fixed_concurrency())?;
        }
        let usual = Some(MCP_CONCURRENCY_DEFAULT);
        for (name, server) in &mut share.mcp {
            server.concurrency = concurrency("mcp", name, server.concurrency.or(usual))?;
        }
        for (name, api) in &mut share.openapi {
            api.concurrency = concurrency("openapi", name, api.concurrency.or(usual))?;
        }
        for (name, section) in &mut share.workspace {
            section.concurrency = divide(["workspace", name, "concurrency"], section.concurrency)?;
        }
        // The front door divides all rates itself.
        for (name, section) in &self.sign_in {
            divide(["sign_in", name, "rate"], section.rate)?;
        }
        Ok(share)
    }
}

fn budgets(path: &[&str], written: &[Budget], count: u32) -> Result<Vec<Budget>, Invalid> {
    let share = |(index, budget): (usize, &Budget)| {
        budget.share(count).ok_or_else(|| {
            let why = format!(
                "the budget \"{budget}\" is too small to be divided among {count} partitions, which count separately; \
                 raise it, or use a budget per user or per flow"
            );
            Invalid::at(&[path, &[&index.to_string()]].concat(), why)
        })
    };
    written.iter().enumerate().map(share).collect()
}
