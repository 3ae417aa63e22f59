//! Budgets: the most that agents may use in a flow or in a period, and the amounts that they have used.
//!
//! `"$0.50 per flow"` limits money, and `"3 calls of bank/pay per flow"` limits the calls of one tool.
//! `"1000 amount of bank/pay per day"` limits the sum of that tool's argument `amount`.

mod periods;

pub use periods::Periods;

use crate::wildcard::matches_text;
use manes_format::ids::{ActivationId, Digest, FlowId, UserId};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::collections::{BTreeMap, HashMap};
use std::fmt;
use std::str::FromStr;
use thiserror::Error;

/// One US dollar in the unit of [`Amounts::cost`].
const DOLLAR: u64 = 1_000_000;
const MINUTE_MS: u64 = 60_000;
/// Number of tools and models that are counted separately for an agent. An agent can invent names.
const TARGETS_MAX: usize = 1_000;

/// The values of the arguments that budgets add up, in millionths, by the path of the argument.
pub type Sums = BTreeMap<String, u64>;

/// A limit, such as `"$0.50 per flow"`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Budget {
    /// The amount in the unit of [`Amounts`].
    amount: u64,
    unit: Unit,
    /// The path of the argument, for [`Unit::Sum`].
    argument: Option<String>,
    /// The tools or models that count, with wildcards. `None`: all of them.
    target: Option<String>,
    period: Period,
    /// True if each user has this amount. The events without a user share one amount.
    is_per_user: bool,
}

/// The refusal of a budget.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{reason}")]
pub struct Exceeded {
    /// The budget that has no room.
    pub budget: Budget,
    /// True if it counts for all agents together.
    pub is_shared: bool,
    /// The text for the agent: the budget, and the used amount.
    reason: String,
}

/// The quantity that a budget limits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unit {
    /// Millionths of a US dollar.
    Money,
    /// Tokens of models.
    Tokens,
    /// Calls of tools and models.
    Calls,
    /// Emitted events.
    Events,
    /// The time of calls.
    Minutes,
    /// Millionths in an argument of tools.
    Sum,
}

/// The time after which a budget begins again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Period {
    Activation,
    Flow,
    Hour,
    Day,
    Month,
}

const UNITS: [(&str, Unit); 4] = [
    ("tokens", Unit::Tokens),
    ("calls", Unit::Calls),
    ("events", Unit::Events),
    ("minutes", Unit::Minutes),
];

const PERIODS: [(&str, Period); 5] = [
    ("activation", Period::Activation),
    ("flow", Period::Flow),
    ("hour", Period::Hour),
    ("day", Period::Day),
    ("month", Period::Month),
];

/// Text that is not a budget.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error(
    "{0:?} is not a budget; write for example \"$0.50 per flow\", \"100000 tokens per day\" or \
     \"3 calls of bank/pay per flow\"; units: $, tokens, calls, events, minutes, or an argument as in \
     \"1000 amount of bank/pay per day\"; periods: activation, flow, \
     hour, day, month; \"$1 per user per day\" gives each user an amount per hour, day or month"
)]
pub struct BudgetError(String);

impl FromStr for Budget {
    type Err = BudgetError;

    fn from_str(text: &str) -> Result<Self, BudgetError> {
        let parse = || {
            let (what, period) = text.split_once(" per ")?;
            let of_user = period.trim().strip_prefix("user per ");
            let period = of_user.unwrap_or(period).trim();
            let period = PERIODS.iter().find(|(name, _)| *name == period)?.1;
            if of_user.is_some() && matches!(period, Period::Activation | Period::Flow) {
                return None;
            }
            let (what, target) = match what.split_once(" of ") {
                Some((what, target)) => (what, Some(target.trim())),
                None => (what, None),
            };
            let is_name = |name: &str| !name.is_empty() && !name.contains(char::is_whitespace);
            if !target.is_none_or(is_name) {
                return None;
            }
            let mut argument = None;
            let (amount, unit) = match what.trim().strip_prefix('$') {
                Some(dollars) => (millionths(dollars)?, Unit::Money),
                None => {
                    let (amount, unit) = what.trim().split_once(' ')?;
                    let named = |(name, _): &&(&str, Unit)| {
                        *name == unit.trim() || name.strip_suffix('s') == Some(unit.trim())
                    };
                    match UNITS.iter().find(named) {
                        Some(&(_, unit)) => {
                            let amount: u64 = amount.parse().ok()?;
                            (amount.checked_mul(unit.step())?, unit)
                        }
                        None if is_path(unit.trim()) && target?.contains('/') => {
                            argument = Some(unit.trim().to_owned());
                            (millionths(amount)?, Unit::Sum)
                        }
                        None => return None,
                    }
                }
            };
            // Events have no tool or model.
            (unit != Unit::Events || target.is_none()).then(|| Self {
                amount,
                unit,
                argument,
                target: target.map(str::to_owned),
                period,
                is_per_user: of_user.is_some(),
            })
        };
        parse().ok_or_else(|| BudgetError(text.to_owned()))
    }
}

fn is_path(text: &str) -> bool {
    let is_plain = |c: char| c.is_alphanumeric() || matches!(c, '_' | '-' | '$');
    text.split('.')
        .all(|name| !name.is_empty() && name.chars().all(is_plain))
}

/// An amount of dollars in millionths.
#[must_use]
pub fn millionths(dollars: &str) -> Option<u64> {
    let (whole, fraction) = dollars.split_once('.').unwrap_or((dollars, ""));
    let is_number = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
    if whole.is_empty() || fraction.len() > 6 || !is_number(whole) || !is_number(fraction) {
        return None;
    }
    let fraction: u64 = format!("{fraction:0<6}").parse().ok()?;
    whole
        .parse::<u64>()
        .ok()?
        .checked_mul(DOLLAR)?
        .checked_add(fraction)
}

/// Dollars as text, without needless digits.
#[must_use]
pub fn dollars(millionths: u64) -> String {
    let text = format!("{}.{:06}", millionths / DOLLAR, millionths % DOLLAR);
    let cut = text.trim_end_matches('0');
    // Money usually has two digits after the point.
    let digits = cut.len().max(text.len() - 4);
    format!("${}", text.get(..digits).unwrap_or(&text))
}

fn name<T: PartialEq>(names: &[(&'static str, T)], value: &T) -> &'static str {
    let found = names.iter().find(|(_, other)| other == value);
    found.map_or("", |(name, _)| name)
}

impl Unit {
    /// The smallest amount that a budget can name.
    const fn step(self) -> u64 {
        match self {
            Self::Minutes => MINUTE_MS,
            _ => 1,
        }
    }

    fn text(self, amount: u64) -> String {
        match self {
            Self::Money => dollars(amount),
            Self::Sum if amount.is_multiple_of(DOLLAR) => (amount / DOLLAR).to_string(),
            Self::Sum => dollars(amount).replace('$', ""),
            Self::Minutes if amount == MINUTE_MS => "1 minute".to_owned(),
            Self::Minutes => format!("{} minutes", amount / MINUTE_MS),
            unit => {
                let name = name(&UNITS, &unit);
                let name = if amount == 1 {
                    name.trim_end_matches('s')
                } else {
                    name
                };
                format!("{amount} {name}")
            }
        }
    }
}

impl fmt::Display for Budget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.unit.text(self.amount))?;
        if let Some(argument) = &self.argument {
            write!(f, " {argument}")?;
        }
        if let Some(target) = &self.target {
            write!(f, " of {target}")?;
        }
        if self.is_per_user {
            f.write_str(" per user")?;
        }
        write!(f, " per {}", name(&PERIODS, &self.period))
    }
}

impl Serialize for Budget {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Budget {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        text.parse().map_err(serde::de::Error::custom)
    }
}

/// Used or reserved amounts.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Amounts {
    /// Calls of tools and models.
    pub calls: u64,
    /// Emitted events.
    pub events: u64,
    /// Tokens of models, of requests and answers.
    pub tokens: u64,
    /// Money in millionths of a US dollar.
    pub cost: u64,
    /// Time of calls in milliseconds.
    pub time_ms: u64,
    /// The number of calls whose [sums](Charge::sums) count.
    pub summed: u64,
}

impl Amounts {
    /// The amounts with `after` in the place of `before`.
    const fn replace(self, before: Self, after: Self) -> Self {
        const fn one(now: u64, before: u64, after: u64) -> u64 {
            now.saturating_add(after).saturating_sub(before)
        }
        Self {
            calls: one(self.calls, before.calls, after.calls),
            events: one(self.events, before.events, after.events),
            tokens: one(self.tokens, before.tokens, after.tokens),
            cost: one(self.cost, before.cost, after.cost),
            time_ms: one(self.time_ms, before.time_ms, after.time_ms),
            summed: one(self.summed, before.summed, after.summed),
        }
    }

    const fn of(&self, unit: Unit) -> u64 {
        match unit {
            Unit::Money => self.cost,
            Unit::Tokens => self.tokens,
            Unit::Calls => self.calls,
            Unit::Events => self.events,
            Unit::Minutes => self.time_ms,
            Unit::Sum => self.summed,
        }
    }
}

/// The amounts that an agent has used of one tool or model.
#[derive(Debug, Serialize, Deserialize)]
struct Used {
    agent: Box<str>,
    /// Empty for events.
    target: Box<str>,
    amounts: Amounts,
    sums: Sums,
}

/// Used amounts, ordered by agent and target. A list takes little memory: a host keeps one for each open activation,
/// and most of them have one or two entries.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Usage(Vec<Used>);

impl Usage {
    /// Adds `after` and subtracts `before`.
    fn add(&mut self, charge: &Charge, before: Amounts, after: Amounts) {
        let Some(used) = self.entry(&charge.agent, &charge.target) else {
            return;
        };
        used.amounts = used.amounts.replace(before, after);
        for (argument, value) in &charge.sums {
            let sum = used.sums.entry(argument.clone()).or_default();
            *sum = sum
                .saturating_add(value.saturating_mul(after.summed))
                .saturating_sub(value.saturating_mul(before.summed));
        }
    }

    fn merge(&mut self, other: Used) {
        let Some(used) = self.entry(&other.agent, &other.target) else {
            return;
        };
        used.amounts = used.amounts.replace(Amounts::default(), other.amounts);
        for (argument, value) in other.sums {
            let sum = used.sums.entry(argument).or_default();
            *sum = sum.saturating_add(value);
        }
    }

    fn entry(&mut self, agent: &str, target: &str) -> Option<&mut Used> {
        let target = self.counted_as(agent, target);
        let place = self.find(agent, target).unwrap_or_else(|place| {
            let used = Used {
                agent: agent.into(),
                target: target.into(),
                amounts: Amounts::default(),
                sums: Sums::new(),
            };
            if self.0.is_empty() {
                self.0.reserve_exact(1);
            }
            self.0.insert(place, used);
            place
        });
        self.0.get_mut(place)
    }

    /// The entry in which a target counts: `files/new` is a part of `files/` if the agent has used too many names.
    fn counted_as<'a>(&self, agent: &str, target: &'a str) -> &'a str {
        if self.find(agent, target).is_ok() {
            return target;
        }
        let count = self.0.partition_point(|used| &*used.agent <= agent)
            - self.0.partition_point(|used| &*used.agent < agent);
        let server = target.find('/').and_then(|end| target.get(..=end));
        let server = server.unwrap_or_default();
        if count < TARGETS_MAX {
            target
        } else if count < 2 * TARGETS_MAX || self.find(agent, server).is_ok() {
            server
        } else {
            ""
        }
    }

    /// The place of an entry, or the place where it belongs.
    fn find(&self, agent: &str, target: &str) -> Result<usize, usize> {
        // Most targets are empty, and glibc's `memcmp` is slow for the dangling pointer of an empty text.
        let by_target = |used: &str| used.bytes().cmp(target.bytes());
        self.0.binary_search_by(|used| {
            (*used.agent)
                .cmp(agent)
                .then_with(|| by_target(&used.target))
        })
    }

    /// The used amount for a budget of one agent, or of all agents.
    fn used(&self, budget: &Budget, agent: Option<&str>) -> u64 {
        self.0
            .iter()
            .filter(|used| agent.is_none_or(|agent| agent == &*used.agent))
            .filter(|used| budget.may_cover(&used.target))
            .map(|used| {
                let sum = budget.sum_in(&used.sums);
                sum.unwrap_or_else(|| used.amounts.of(budget.unit))
            })
            .fold(0, u64::saturating_add)
    }
}

impl Budget {
    /// The tools or models that count, with wildcards. `None`: all of them.
    #[must_use]
    pub fn target(&self) -> Option<&str> {
        self.target.as_deref()
    }

    /// The path of the argument that it adds up.
    #[must_use]
    pub fn argument(&self) -> Option<&str> {
        self.argument.as_deref()
    }

    /// `None` unless this budget adds up an argument.
    fn sum_in(&self, sums: &Sums) -> Option<u64> {
        Some(sums.get(self.argument()?).copied().unwrap_or_default())
    }

    /// What each of `count` partitions may use, rounded down. `None` if the division leaves nothing.
    #[must_use]
    pub fn share(&self, count: u32) -> Option<Self> {
        // One partition has all work of a user, and partition 0 has all work without one.
        if self.is_per_user || matches!(self.period, Period::Flow | Period::Activation) {
            return Some(self.clone());
        }
        let step = self.unit.step();
        let amount = (self.amount / step).checked_div(count.into())? * step;
        (amount > 0 || self.amount == 0).then(|| Self {
            amount,
            ..self.clone()
        })
    }

    /// Whether this budget counts the same as another one, and allows no more.
    pub(crate) fn is_within(&self, other: &Self) -> bool {
        self.amount <= other.amount
            && Self {
                amount: other.amount,
                ..self.clone()
            } == *other
    }

    /// True for a budget of events.
    #[must_use]
    pub const fn counts_events(&self) -> bool {
        matches!(self.unit, Unit::Events)
    }

    /// True for money and tokens, which only calls of models use.
    #[must_use]
    pub const fn is_for_models(&self) -> bool {
        matches!(self.unit, Unit::Money | Unit::Tokens)
    }

    /// An amount for this budget, as a number without its unit. Dollars keep their sign.
    #[must_use]
    pub fn amount_text(&self, amount: u64) -> String {
        let text = self.unit.text(amount);
        let number = text.split(' ').next();
        number.unwrap_or_default().to_owned()
    }

    /// The part of this budget that an amount uses, in percent.
    #[must_use]
    pub fn percent(&self, amount: u64) -> u64 {
        let percent = u128::from(amount) * 100 / u128::from(self.amount.max(1));
        u64::try_from(percent).unwrap_or(u64::MAX)
    }

    fn covers(&self, target: &str) -> bool {
        let matches = |pattern: &String| matches_text(pattern, target);
        self.target.as_ref().is_none_or(matches)
    }

    /// Whether an entry can have calls that count for this budget. `files/` and `` have the calls of many targets. They count
    /// for each budget that covers one of them, so that an agent cannot escape a budget with invented names.
    fn may_cover(&self, entry: &str) -> bool {
        let is_exact = !(entry.is_empty() || entry.ends_with('/'));
        let may_match = |pattern: &String| {
            let start = pattern.split('*').next().unwrap_or_default();
            start.starts_with(entry) || (pattern.contains('*') && entry.starts_with(start))
        };
        match is_exact {
            true => self.covers(entry),
            false => self.target.as_ref().is_none_or(may_match),
        }
    }
}

/// The attempt and the tool or model that use something.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Charge {
    /// The flow.
    pub flow: FlowId,
    /// The activation.
    pub activation: ActivationId,
    /// The user of the flow.
    pub user: Option<UserId>,
    /// The agent.
    pub agent: String,
    /// `SERVER/TOOL`, or the name of a model. Empty for events.
    pub target: String,
    /// The time at which the call began. It counts in the hour, day and month of this time.
    pub time_ns: u64,
    /// The arguments of the call that budgets add up.
    pub sums: Sums,
}

/// The budgets that apply to an agent.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Budgets {
    /// The budgets of this agent.
    pub own: Vec<Budget>,
    /// The budgets that all agents share.
    pub shared: Vec<Budget>,
}

impl Budgets {
    /// True without any budget.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.own.is_empty() && self.shared.is_empty()
    }

    /// The agent's own budgets, and the shared ones.
    pub fn all(&self) -> impl Iterator<Item = &Budget> {
        self.own.iter().chain(&self.shared)
    }

    /// The budgets that add up an argument of this tool, each with the path of its argument.
    pub fn sums_of<'a>(&'a self, tool: &'a str) -> impl Iterator<Item = (&'a Budget, &'a str)> {
        let sums = self
            .all()
            .filter_map(|budget| Some((budget, budget.argument()?)));
        sums.filter(|(budget, _)| budget.covers(tool))
    }

    /// Divides the budgets into those that each user has, and the others.
    #[must_use]
    pub fn by_user(&self) -> [Self; 2] {
        [true, false].map(|wanted| {
            let part = |all: &[Budget]| {
                all.iter()
                    .filter(|budget| budget.is_per_user == wanted)
                    .cloned()
                    .collect()
            };
            Self {
                own: part(&self.own),
                shared: part(&self.shared),
            }
        })
    }

    /// The earliest time whose calls count now for a budget of a user. `None` without such a budget.
    #[must_use]
    pub fn count_users_since(&self, now_ns: u64) -> Option<u64> {
        let of_users = self.all().filter(|budget| budget.is_per_user);
        of_users.map(|budget| budget.period.beginning(now_ns)).min()
    }

    /// True if a budget counts the calls of this model, or what they use.
    #[must_use]
    pub fn limit_model(&self, target: &str) -> bool {
        let counts = |budget: &&Budget| !matches!(budget.unit, Unit::Events | Unit::Sum);
        self.all()
            .filter(counts)
            .any(|budget| budget.covers(target))
    }

    /// True if a budget limits the money for this model. Its price has to be known then.
    #[must_use]
    pub fn need_price(&self, target: &str) -> bool {
        self.all()
            .any(|budget| budget.unit == Unit::Money && budget.covers(target))
    }
}

/// A budget, and the amount that counts for it now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BudgetUse<'a> {
    /// The budget.
    pub budget: &'a Budget,
    /// True if all agents share it.
    pub is_shared: bool,
    /// The amount, in the unit of the budget.
    pub used: u64,
}

/// The amounts that agents have used: in open flows, and in the current hour, day and month (UTC).
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Spending {
    /// The amounts of open activations.
    activations: BTreeMap<(FlowId, ActivationId), Usage>,
    /// The amounts of the other activations of open flows.
    flows: HashMap<FlowId, Usage>,
    periods: Periods,
    /// The part of `periods` that flows without a user have used.
    without_user: Periods,
    /// The amounts of the users who are being counted. Those of the others are only in the ledger.
    #[serde(skip)]
    users: HashMap<UserId, UserPeriods>,
    /// Recorded calls without an outcome, by the leaf hash of their intent.
    open: HashMap<Digest, (Charge, Amounts)>,
}

#[derive(Debug, Default)]
struct UserPeriods {
    /// The amounts from before the counting began.
    recorded: Periods,
    counted: Periods,
}

impl Spending {
    /// Counts the amounts of a user from now on.
    pub fn count_user(&mut self, user: UserId) {
        self.users.entry(user).or_default();
    }

    /// Sets the amounts that a user had used before [`Spending::count_user`].
    pub fn set_recorded(&mut self, user: &UserId, recorded: Periods) {
        if let Some(periods) = self.users.get_mut(user) {
            periods.recorded = recorded;
        }
    }

    /// Stops counting the amounts of a user.
    pub fn drop_user(&mut self, user: &UserId) {
        self.users.remove(user);
    }

    /// All amounts by hour, day and month.
    #[must_use]
    pub fn into_periods(self) -> Periods {
        self.periods
    }

    /// Reserves `amounts`, unless a budget would then be exceeded.
    ///
    /// # Errors
    /// The first budget that would be exceeded.
    pub fn reserve(
        &mut self,
        budgets: &Budgets,
        charge: &Charge,
        amounts: Amounts,
    ) -> Result<(), Exceeded> {
        self.check(None, budgets, charge, amounts)?;
        self.replace(charge, Amounts::default(), amounts);
        Ok(())
    }

    /// Checks whether the budgets have room for `amounts`, if the amounts in `without` do not count.
    ///
    /// # Errors
    /// As for [`Spending::reserve`].
    pub fn check(
        &self,
        without: Option<&Self>,
        budgets: &Budgets,
        charge: &Charge,
        amounts: Amounts,
    ) -> Result<(), Exceeded> {
        let own = budgets
            .own
            .iter()
            .map(|budget| (budget, Some(charge.agent.as_str())));
        let shared = budgets.shared.iter().map(|budget| (budget, None));
        for (budget, agent) in own
            .chain(shared)
            .filter(|(budget, _)| budget.covers(&charge.target))
        {
            let each = budget.sum_in(&charge.sums).unwrap_or(1);
            let wanted = amounts.of(budget.unit).saturating_mul(each);
            let uncounted = without.map_or(0, |without| without.used(budget, charge, agent));
            let used = self.used(budget, charge, agent).saturating_sub(uncounted);
            // The time of a call is not known in advance.
            let is_within = match budget.unit {
                Unit::Minutes => charge.target.is_empty() || used < budget.amount,
                _ => wanted == 0 || used.saturating_add(wanted) <= budget.amount,
            };
            if !is_within {
                let who = match (budget.is_per_user, charge.user, agent) {
                    (true, None, _) => " for all events without a user",
                    (false, _, None) => " for all agents",
                    _ => "",
                };
                let most = match budget.unit {
                    Unit::Tokens | Unit::Money => {
                        " at most; a lower `max_tokens` of the model makes it less"
                    }
                    _ => "",
                };
                let reason = format!(
                    "the budget \"{budget}\"{who} does not allow this: {} used, and this needs {}{most}",
                    budget.unit.text(used),
                    budget.unit.text(wanted)
                );
                return Err(Exceeded {
                    budget: budget.clone(),
                    is_shared: agent.is_none(),
                    reason,
                });
            }
        }
        Ok(())
    }

    /// The amount in `unit` that the tightest budget has left for `charge`. `None` if no budget limits it.
    #[must_use]
    pub fn left(&self, budgets: &Budgets, charge: &Charge, unit: Unit) -> Option<u64> {
        let own = budgets.own.iter();
        let own = own.map(|budget| (budget, Some(charge.agent.as_str())));
        let shared = budgets.shared.iter().map(|budget| (budget, None));
        own.chain(shared)
            .filter(|(budget, _)| budget.unit == unit && budget.covers(&charge.target))
            .map(|(budget, agent)| {
                budget
                    .amount
                    .saturating_sub(self.used(budget, charge, agent))
            })
            .min()
    }

    /// The amounts that count now for the budgets per hour, day and month of an agent, without the budgets of users.
    pub fn of_periods<'a>(
        &'a self,
        budgets: &'a Budgets,
        agent: &'a str,
        now_ns: u64,
    ) -> impl Iterator<Item = BudgetUse<'a>> {
        let own = budgets.own.iter().map(|budget| (budget, false));
        let shared = budgets.shared.iter().map(|budget| (budget, true));
        own.chain(shared).filter_map(move |(budget, is_shared)| {
            let usage = self
                .periods
                .at(budget.period, now_ns)
                .filter(|_| !budget.is_per_user)?;
            let agent = (!is_shared).then_some(agent);
            Some(BudgetUse {
                budget,
                is_shared,
                used: usage.map_or(0, |usage| usage.used(budget, agent)),
            })
        })
    }

    /// Puts the real amounts of a call in the place of the reserved ones.
    pub fn replace(&mut self, charge: &Charge, reserved: Amounts, used: Amounts) {
        let activation = (charge.flow, charge.activation);
        let activation = self.activations.entry(activation).or_default();
        activation.add(charge, reserved, used);
        self.periods.replace(charge, reserved, used);
        let own = match &charge.user {
            Some(user) => self.users.get_mut(user).map(|user| &mut user.counted),
            None => Some(&mut self.without_user),
        };
        if let Some(own) = own {
            own.replace(charge, reserved, used);
        }
    }

    /// Adds the recorded intent `leaf` of a call.
    pub fn add_intent(&mut self, leaf: Digest, charge: Charge, reserved: Amounts) {
        self.replace(&charge, Amounts::default(), reserved);
        self.open.insert(leaf, (charge, reserved));
    }

    /// Adds the recorded outcome of a call. `cause` is the leaf hash of its intent, if it has one. Without
    /// `used`, the outcome is unknown, and the reserved amounts stay.
    pub fn add_outcome(&mut self, cause: &Digest, charge: Charge, used: Option<Amounts>) {
        let (charge, reserved) = self
            .open
            .remove(cause)
            .unwrap_or((charge, Amounts::default()));
        if let Some(used) = used {
            self.replace(&charge, reserved, used);
        }
    }

    /// True if the call with the intent `leaf` has no recorded outcome.
    #[must_use]
    pub fn is_open(&self, leaf: &Digest) -> bool {
        self.open.contains_key(leaf)
    }

    /// Adds the amounts of an activation that has ended to those of its flow.
    pub fn end_activation(&mut self, flow: FlowId, activation: ActivationId) {
        if let Some(usage) = self.activations.remove(&(flow, activation)) {
            let sum = self.flows.entry(flow).or_default();
            usage.0.into_iter().for_each(|used| sum.merge(used));
        }
    }

    /// Removes the amounts of a flow that has ended.
    pub fn end_flow(&mut self, flow: &FlowId) {
        self.flows.remove(flow);
        let open: Vec<_> = self.of_flow(flow).map(|(open, _)| *open).collect();
        for activation in open {
            self.activations.remove(&activation);
        }
    }

    /// Frees the room of the flows that have ended.
    pub fn shrink(&mut self) {
        self.flows.shrink_to_fit();
    }

    /// The open activations of a flow.
    fn of_flow(
        &self,
        flow: &FlowId,
    ) -> impl Iterator<Item = (&(FlowId, ActivationId), &Usage)> + use<'_> {
        let first = (*flow, ActivationId([0; 32]));
        let last = (*flow, ActivationId([u8::MAX; 32]));
        self.activations.range(first..=last)
    }

    /// The amount that counts for a budget, of one agent or of all agents.
    fn used(&self, budget: &Budget, charge: &Charge, agent: Option<&str>) -> u64 {
        let used = |usage: &Usage| usage.used(budget, agent);
        match budget.period {
            Period::Activation => {
                let activation = (charge.flow, charge.activation);
                self.activations.get(&activation).map_or(0, used)
            }
            Period::Flow => {
                let open = self.of_flow(&charge.flow).map(|(_, usage)| usage);
                let all = open.chain(self.flows.get(&charge.flow));
                all.map(used).fold(0, u64::saturating_add)
            }
            Period::Hour | Period::Day | Period::Month => {
                let used = |periods: &Periods| {
                    periods
                        .at(budget.period, charge.time_ns)
                        .flatten()
                        .map_or(0, used)
                };
                let of_user =
                    |user: &UserPeriods| used(&user.recorded).saturating_add(used(&user.counted));
                match &charge.user {
                    _ if !budget.is_per_user => used(&self.periods),
                    Some(user) => self.users.get(user).map_or(0, of_user),
                    None => used(&self.without_user),
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::periods::*;
    use super::*;

    fn budget(text: &str) -> Budget {
        text.parse().unwrap()
    }

    fn charge(target: &str, time_ns: u64) -> Charge {
        Charge {
            sums: Sums::new(),
            flow: FlowId([1; 16]),
            activation: ActivationId([2; 32]),
            user: None,
            agent: "desk".to_owned(),
            target: target.to_owned(),
            time_ns,
        }
    }

    const fn cost(cost: u64) -> Amounts {
        Amounts {
            calls: 1,
            events: 0,
            tokens: 0,
            cost,
            time_ms: 0,
            summed: 0,
        }
    }

    #[test]
    fn budgets_read_back_as_written() {
        for text in [
            "$0.50 per flow",
            "$20.00 per day",
            "$0.000001 per activation",
            "100000 tokens of default per hour",
            "3 calls of bank/pay per flow",
            "500 events per month",
            "10 minutes per flow",
        ] {
            assert_eq!(budget(text).to_string(), text);
        }
        assert_eq!(budget("1 call per flow"), budget("1 calls per flow"));
        for text in [
            "",
            "$ per flow",
            "$1",
            "1 per flow",
            "$1 per week",
            "-1 calls per day",
            "5 events of a/b per day",
            "$1.0000001 per day",
            "1 calls of a b per day",
        ] {
            assert!(text.parse::<Budget>().is_err(), "{text}");
        }
    }

    #[test]
    fn a_reservation_holds_until_the_real_cost_is_known() {
        let budgets = Budgets {
            own: vec![budget("$1 per flow")],
            shared: Vec::new(),
        };
        let mut spending = Spending::default();
        let call = charge("default", 0);
        assert_eq!(spending.reserve(&budgets, &call, cost(600_000)), Ok(()));
        let refused = spending
            .reserve(&budgets, &call, cost(600_000))
            .unwrap_err();
        assert_eq!(
            refused.to_string(),
            "the budget \"$1.00 per flow\" does not allow this: $0.60 used, and this needs $0.60 at most; a lower \
             `max_tokens` of the model makes it less"
        );
        spending.replace(&call, cost(600_000), cost(100_000));
        assert_eq!(spending.reserve(&budgets, &call, cost(900_000)), Ok(()));
        spending.end_flow(&call.flow);
        assert_eq!(spending.reserve(&budgets, &call, cost(1_000_000)), Ok(()));
    }

    #[test]
    fn periods_begin_again_and_late_outcomes_count_in_their_own() {
        let budgets = Budgets {
            own: vec![budget("$1 per day")],
            shared: vec![budget("3 calls per hour")],
        };
        let mut spending = Spending::default();
        let late = charge("default", DAY_NS - 1);
        assert_eq!(spending.reserve(&budgets, &late, cost(1_000_000)), Ok(()));
        let next = charge("default", DAY_NS);
        assert_eq!(spending.reserve(&budgets, &next, cost(900_000)), Ok(()));
        spending.replace(&late, cost(1_000_000), cost(0));
        assert!(spending.reserve(&budgets, &next, cost(200_000)).is_err());
        assert_eq!(spending.reserve(&budgets, &next, cost(0)), Ok(()));
        let other = Charge {
            agent: "other".to_owned(),
            ..next.clone()
        };
        assert_eq!(spending.reserve(&budgets, &other, cost(1_000_000)), Ok(()));
        assert!(
            spending
                .reserve(&budgets, &other, cost(0))
                .unwrap_err()
                .to_string()
                .contains("for all agents")
        );
    }

    #[test]
    fn invented_names_do_not_escape_a_budget() {
        for budget_text in ["2 calls of bank/pay per flow", "2 calls of b*/p* per day"] {
            let budgets = Budgets {
                own: vec![budget(budget_text)],
                shared: Vec::new(),
            };
            let mut spending = Spending::default();
            let call = Amounts {
                calls: 1,
                ..Amounts::default()
            };
            for number in 0..3 * TARGETS_MAX {
                let names = [format!("files/x{number}"), format!("server{number}/x")];
                for name in names {
                    spending.reserve(&budgets, &charge(&name, 0), call).unwrap();
                }
            }
            let paid = (0..5).filter(|_| {
                spending
                    .reserve(&budgets, &charge("bank/pay", 0), call)
                    .is_ok()
            });
            assert!(paid.count() <= 2, "{budget_text}");
            let entries = spending.activations.values().map(|usage| usage.0.len());
            assert!(entries.sum::<usize>() <= 2 * TARGETS_MAX + 1);
        }
    }

    #[test]
    fn an_unknown_outcome_keeps_its_reservation() {
        let budgets = Budgets {
            own: vec![budget("$1 per flow"), budget("1 minutes per flow")],
            shared: Vec::new(),
        };
        let mut spending = Spending::default();
        let [first, second] = [Digest([1; 32]), Digest([2; 32])];
        spending.add_intent(first, charge("default", 0), cost(500_000));
        spending.add_intent(second, charge("default", 0), cost(500_000));
        spending.add_outcome(&first, charge("default", 9), None);
        spending.add_outcome(&second, charge("default", 9), Some(cost(100_000)));
        let call = charge("default", 0);
        assert!(spending.reserve(&budgets, &call, cost(500_000)).is_err());
        assert_eq!(spending.reserve(&budgets, &call, cost(400_000)), Ok(()));
        spending.replace(
            &call,
            cost(0),
            Amounts {
                time_ms: MINUTE_MS,
                ..Amounts::default()
            },
        );
        assert!(
            spending
                .reserve(&budgets, &call, cost(0))
                .unwrap_err()
                .to_string()
                .contains("1 minute")
        );
    }

    #[test]
    fn months_follow_the_calendar() {
        let march_2000 = 11_017;
        assert_eq!(month(march_2000 - 1) + 1, month(march_2000));
        assert_eq!(month(march_2000), month(march_2000 + 30));
        assert_eq!(month(march_2000) + 1, month(march_2000 + 31));
        assert_eq!(month(march_2000) + 12, month(march_2000 + 365));
        // The 29th of February 2024.
        assert_eq!(month(19_782) + 1, month(19_783));
    }
}
