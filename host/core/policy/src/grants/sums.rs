//! Reads what a call adds to the budgets over its arguments.

use super::conditions::{Argument, Form, decimal, other_case, values};
use super::set::Grants;
use crate::budget::{Budget, Budgets, Sums, millionths};
use crate::classifier::{CallFacts, excerpt};
use serde_json::Value as Json;

impl Grants {
    /// The value of each argument that one of `budgets` adds up.
    ///
    /// # Errors
    /// An argument is missing, negative or no number, so its budget could not count the call.
    pub fn sums(&self, budgets: &Budgets, facts: &CallFacts) -> Result<Sums, String> {
        let CallFacts::Tool { name, arguments } = facts else {
            return Ok(Sums::new());
        };
        let sum = |(budget, argument): (&Budget, &str)| {
            let path = Vec::from_iter(argument.split('.').map(str::to_owned));
            let form = self.declared.form(facts, &path);
            values(&self.declared.with_defaults(facts, arguments), &path)
                .into_iter()
                .try_fold(0_u64, |sum, value| {
                    Ok(sum.saturating_add(amount(value, argument, &form)?))
                })
                .map(|sum| (argument.to_owned(), sum))
                .map_err(|why: String| {
                    format!("the budget \"{budget}\" cannot count this call: {why}")
                })
        };
        budgets.sums_of(name).map(sum).collect()
    }
}

/// One value in millionths, rounded up.
fn amount(argument: Argument<'_>, name: &str, form: &Form) -> Result<u64, String> {
    let value = match argument {
        Argument::Value(value) => value,
        Argument::OtherCase(other) => return Err(other_case(other, name)),
        _ => return Err(format!("{name} is missing")),
    };
    let number = match value {
        Json::String(text) if *form == Form::Decimal => decimal(text),
        value => value.as_f64(),
    };
    let shown = excerpt(&value.to_string());
    let number = number.ok_or_else(|| format!("{name} is {shown}, and not a plain number"))?;
    if number < 0.0 {
        return Err(format!("{name} is {shown}, and must not be negative"));
    }
    // The shortest text of a float is the decimal number that it was read from.
    let text = number.abs().to_string();
    let end = text.find('.').map_or(text.len(), |point| point + 7);
    let (kept, rest) = text.split_at(end.min(text.len()));
    Ok(millionths(kept).map_or(u64::MAX, |kept| {
        kept.saturating_add((!rest.is_empty()).into())
    }))
}
