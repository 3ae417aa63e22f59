//! Adds numbers by their decimal digits, so that a sum of prices is exact.

use serde_json::{Number, Value as Json};

/// The digits of a number, and how many of them follow the point.
fn digits(number: &Number) -> Option<(i128, u32)> {
    let text = number.to_string().to_ascii_lowercase();
    let (plain, exponent) = text.split_once('e').unwrap_or((&text, "0"));
    let (whole, fraction) = plain.split_once('.').unwrap_or((plain, ""));
    let digits: i128 = format!("{whole}{fraction}").parse().ok()?;
    let scale = i32::try_from(fraction.len())
        .ok()?
        .checked_sub(exponent.parse().ok()?)?;
    match u32::try_from(scale) {
        Ok(scale) => Some((digits, scale)),
        Err(_) => Some((
            digits.checked_mul(10_i128.checked_pow(scale.unsigned_abs())?)?,
            0,
        )),
    }
}

fn exact(numbers: &[Number]) -> Option<Json> {
    let all: Vec<(i128, u32)> = numbers.iter().map(digits).collect::<Option<_>>()?;
    let scale = all
        .iter()
        .map(|(_, scale)| *scale)
        .max()
        .unwrap_or_default();
    let total = all.iter().try_fold(0_i128, |total, (digits, own)| {
        total.checked_add(digits.checked_mul(10_i128.checked_pow(scale - own)?)?)
    })?;
    let (unit, width) = (10_u128.checked_pow(scale)?, usize::try_from(scale).ok()?);
    let (sign, size) = (if total < 0 { "-" } else { "" }, total.unsigned_abs());
    let text = format!("{sign}{}.{:0width$}", size / unit, size % unit);
    serde_json::from_str(text.trim_end_matches('0').trim_end_matches('.')).ok()
}

/// A sum that needs more than 38 digits is rounded.
pub(crate) fn sum(numbers: &[Number]) -> Result<Json, String> {
    let rounded =
        || Number::from_f64(numbers.iter().filter_map(Number::as_f64).sum()).map(Json::Number);
    exact(numbers)
        .or_else(rounded)
        .ok_or_else(|| "the sum is too large".to_owned())
}

#[cfg(test)]
mod tests {
    #[test]
    fn sums_keep_their_decimal_digits() {
        for (numbers, total) in [
            ("[0.1, 0.2, 19.99, 5.01, 1100.1]", "1125.4"),
            ("[0.1, -0.15]", "-0.05"),
            ("[1e2, 2.5E-1, 99.75]", "200"),
            ("[9007199254740993, 7]", "9007199254741000"),
            ("[]", "0"),
        ] {
            let numbers: Vec<_> = serde_json::from_str(numbers).unwrap();
            assert_eq!(super::sum(&numbers).unwrap().to_string(), total);
        }
    }
}
