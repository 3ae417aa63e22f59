//! Used amounts by hour, day and month, in UTC.

use super::{Amounts, Charge, Period, Usage};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

pub(super) const HOUR_NS: u64 = 3_600_000_000_000;
pub(super) const DAY_NS: u64 = 24 * HOUR_NS;
/// Number of hours, days and months whose amounts are kept, because the clock of a host can be wrong for a while.
const PERIODS_MAX: usize = 3;

/// The amounts of the latest hours, days and months.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Periods([BTreeMap<u64, Usage>; 3]);

impl Periods {
    pub(super) fn replace(&mut self, charge: &Charge, reserved: Amounts, used: Amounts) {
        for (periods, number) in self.0.iter_mut().zip(periods(charge.time_ns)) {
            let usage = periods.entry(number).or_default();
            usage.add(charge, reserved, used);
            if periods.len() > PERIODS_MAX
                && let Some(farthest) = periods
                    .keys()
                    .copied()
                    .max_by_key(|other| other.abs_diff(number))
            {
                periods.remove(&farthest);
            }
        }
    }

    /// The usage in the hour, day or month of a time. `None` for other periods.
    pub(super) fn at(&self, period: Period, time_ns: u64) -> Option<Option<&Usage>> {
        let ([hours, days, months], [hour, day, month]) = (&self.0, periods(time_ns));
        match period {
            Period::Activation | Period::Flow => None,
            Period::Hour => Some(hours.get(&hour)),
            Period::Day => Some(days.get(&day)),
            Period::Month => Some(months.get(&month)),
        }
    }
}

impl Period {
    /// The beginning of the hour, day or month of a time.
    pub(super) fn beginning(self, time_ns: u64) -> u64 {
        let [hour, day, now] = periods(time_ns);
        match self {
            Self::Activation | Self::Flow => time_ns,
            Self::Hour => hour * HOUR_NS,
            Self::Day => day * DAY_NS,
            Self::Month => {
                (day.saturating_sub(30)..day)
                    .find(|day| month(*day) == now)
                    .unwrap_or(day)
                    * DAY_NS
            }
        }
    }
}

/// The numbers of the hour, the day and the month of a time, in UTC.
pub(super) const fn periods(time_ns: u64) -> [u64; 3] {
    let day = time_ns / DAY_NS;
    [time_ns / HOUR_NS, day, month(day)]
}

/// The number of months from March of the year 0 to this day after 1970, in the Gregorian calendar. Years
/// begin in March here, so the leap day is the last day of a year.
pub(super) const fn month(day: u64) -> u64 {
    const DAYS_IN_400_YEARS: u64 = 146_097;
    const DAYS_BEFORE_1970: u64 = 719_468;
    let day = day + DAYS_BEFORE_1970;
    let (era, day) = (day / DAYS_IN_400_YEARS, day % DAYS_IN_400_YEARS);
    let year = (day - day / 1_460 + day / 36_524 - day / 146_096) / 365;
    let day_of_year = day - (365 * year + year / 4 - year / 100);
    (era * 400 + year) * 12 + (5 * day_of_year + 2) / 153
}
