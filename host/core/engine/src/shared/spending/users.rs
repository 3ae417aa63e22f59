//! The users whose amounts the host has in its memory: those with a running attempt, and a few who had one lately.
//!
//! Invariant: each call of a user counts once. The host counts all calls from one position of the ledger on, at which the user
//! had no running attempt. The calls before that position are read from the ledger.

use super::SharedSpending;
use manes_format::ids::UserId;
use manes_policy::budget::Periods;
use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use tokio::sync::Mutex;

/// The number of users without a running attempt whose records need not be read again.
const RECENT_MAX: usize = 1024;

#[derive(Debug, Default)]
pub(super) struct CountedUsers {
    all: HashMap<UserId, CountedUser>,
    recent: VecDeque<UserId>,
}

#[derive(Debug, Default)]
struct CountedUser {
    /// One for each running attempt, and one for a place among the recent users.
    holders: u64,
    /// The position from which the host counts.
    from: u64,
    /// The time from which the earlier records were read.
    read_since: Option<u64>,
    line: Arc<Mutex<()>>,
}

impl CountedUsers {
    /// The line in which the calls of a user wait for budgets.
    pub(super) fn line(&self, user: &UserId) -> Option<Arc<Mutex<()>>> {
        Some(self.all.get(user)?.line.clone())
    }
}

impl SharedSpending {
    /// Counts the amounts of a user until the result is dropped. By then, the records of the attempt must have their positions.
    /// `records` returns the length of the ledger.
    #[must_use]
    pub fn activate(&self, user: UserId, records: impl FnOnce() -> u64) -> ActiveUser {
        let mut state = self.state();
        state.spending.count_user(user);
        state.reserved.count_user(user);
        let new = || CountedUser {
            from: records(),
            ..CountedUser::default()
        };
        state.users.all.entry(user).or_insert_with(new).holders += 1;
        ActiveUser(self.clone(), user)
    }

    fn release(&self, user: &UserId) {
        let mut state = self.state();
        match state.users.all.get_mut(user) {
            Some(CountedUser {
                holders: holders @ 2..,
                ..
            }) => *holders -= 1,
            _ => {
                state.users.all.remove(user);
                state.spending.drop_user(user);
                state.reserved.drop_user(user);
            }
        }
    }
}

/// A user for whom an attempt runs.
#[derive(Debug)]
pub struct ActiveUser(SharedSpending, UserId);

impl ActiveUser {
    /// The position before which the user's records since `since_ns` have to be read. `None` if that was done.
    #[must_use]
    pub fn unread(&self, since_ns: u64) -> Option<u64> {
        let state = self.0.state();
        let user = state.users.all.get(&self.1)?;
        user.read_since
            .is_none_or(|read| since_ns < read)
            .then_some(user.from)
    }

    /// Sets the amounts in these records.
    pub fn set_recorded(&self, since_ns: u64, recorded: Periods) {
        let mut state = self.0.state();
        let CountedUsers { all, recent } = &mut state.users;
        // Another attempt may have read more meanwhile.
        let Some(user) = all
            .get_mut(&self.1)
            .filter(|user| user.read_since.is_none_or(|read| since_ns < read))
        else {
            return;
        };
        if user.read_since.replace(since_ns).is_none() {
            user.holders += 1;
            recent.push_back(self.1);
        }
        let oldest = (recent.len() > RECENT_MAX).then(|| recent.pop_front());
        state.spending.set_recorded(&self.1, recorded);
        drop(state);
        if let Some(oldest) = oldest.flatten() {
            self.0.release(&oldest);
        }
    }
}

impl Drop for ActiveUser {
    fn drop(&mut self) {
        self.0.release(&self.1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_active_and_recent_users_take_memory() {
        let spending = SharedSpending::default();
        let visit = |number: u64| {
            let user = spending.activate(UserId(u128::from(number).to_le_bytes()), || number);
            assert_eq!(user.unread(5), Some(number));
            user.set_recorded(5, Periods::default());
            user
        };
        let active = visit(0);
        (1..10_000).for_each(|number| drop(visit(number)));
        assert_eq!(spending.state().users.all.len(), RECENT_MAX + 1);
        assert_eq!((active.unread(5), active.unread(4)), (None, Some(0)));
        drop((active, visit(1)));
        assert_eq!(spending.state().users.all.len(), RECENT_MAX);
    }
}
