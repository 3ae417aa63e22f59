//! The limit for what all runs of a comparison spend together.

use manes_engine::shared::spending::CostRange;
use tokio::sync::watch;

pub(super) const EMPTY: &str = "--budget is used up";

/// Amounts are millionths of a US dollar.
#[derive(Debug, Default)]
pub(super) struct Purse {
    limit: Option<u64>,
    state: watch::Sender<Spent>,
}

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Spent {
    pub(super) money: u64,
    /// The requests that models have really got.
    pub(super) requests: u64,
    reserved: u64,
}

/// The money for one call. It counts in full unless `cost` is set.
pub(super) struct Hold<'a> {
    purse: &'a Purse,
    pub(super) amount: u64,
    pub(super) cost: Option<u64>,
}

impl Purse {
    #[must_use]
    pub(super) fn new(limit: Option<u64>) -> Self {
        Self {
            limit,
            ..Self::default()
        }
    }

    #[must_use]
    pub(super) fn spent(&self) -> Spent {
        *self.state.borrow()
    }

    /// Reserves the most that a call can cost. If less is left, the call waits until it is the only one, and gets the rest.
    pub(super) async fn hold(&self, cost: CostRange) -> Result<Hold<'_>, &'static str> {
        let price = cost
            .needed
            .money
            .zip(cost.most.money)
            .or(self.limit.is_none().then_some((0, 0)));
        let (needed, most) = price.ok_or("--budget needs the `price` of each model")?;
        let mut changes = self.state.subscribe();
        loop {
            let mut granted = None;
            self.state.send_if_modified(|state| {
                let left = self.limit.map_or(most, |limit| {
                    limit.saturating_sub(state.money + state.reserved)
                });
                if left >= most || state.reserved == 0 {
                    let amount = *granted
                        .insert(Some(left.min(most)).filter(|amount| *amount >= needed.min(most)));
                    state.reserved += amount.unwrap_or(0);
                }
                false
            });
            match granted {
                Some(amount) => {
                    return Ok(Hold {
                        purse: self,
                        amount: amount.ok_or(EMPTY)?,
                        cost: None,
                    });
                }
                None => changes.changed().await.map_err(|_| EMPTY)?,
            }
        }
    }
}

impl Drop for Hold<'_> {
    fn drop(&mut self) {
        self.purse.state.send_modify(|state| {
            state.reserved -= self.amount;
            state.money += self.cost.unwrap_or(self.amount);
            state.requests += 1;
        });
    }
}
