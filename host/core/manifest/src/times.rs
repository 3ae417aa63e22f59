//! The keys whose values are times.

use crate::ThreadRetention;
use serde::de::Error as _;
use serde::{Deserialize as _, Deserializer};
use std::time::Duration;

type Parsed<'de, D> = Result<Option<Duration>, <D as Deserializer<'de>>::Error>;

pub(crate) fn retain<'de, D: Deserializer<'de>>(deserializer: D) -> Parsed<'de, D> {
    parse(deserializer, "\"30d\"; without `retain`, nothing is erased")
}

pub(crate) fn retain_threads<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<ThreadRetention>, D::Error> {
    match &*String::deserialize(deserializer)? {
        "never" => Ok(Some(ThreadRetention::Unlimited)),
        text => Ok(time::<D>(text, "\"90d\", or \"never\"")?.map(ThreadRetention::Idle)),
    }
}

pub(crate) fn retry_for<'de, D: Deserializer<'de>>(deserializer: D) -> Parsed<'de, D> {
    parse_or_off(deserializer, "\"1h\", or \"off\"")
}

pub(crate) fn keep_alive<'de, D: Deserializer<'de>>(deserializer: D) -> Parsed<'de, D> {
    parse_or_off(deserializer, "\"15s\", or \"off\"")
}

/// The default of a key that can be `"off"`.
#[expect(
    clippy::unnecessary_wraps,
    reason = "serde needs the type of the field"
)]
pub(crate) const fn seconds<const SECONDS: u64>() -> Option<Duration> {
    Some(Duration::from_secs(SECONDS))
}

pub(crate) fn every<'de, D: Deserializer<'de>>(deserializer: D) -> Parsed<'de, D> {
    parse(deserializer, "\"1m\"")
}

fn parse<'de, D: Deserializer<'de>>(deserializer: D, example: &str) -> Parsed<'de, D> {
    time::<D>(&String::deserialize(deserializer)?, example)
}

fn parse_or_off<'de, D: Deserializer<'de>>(deserializer: D, example: &str) -> Parsed<'de, D> {
    match &*String::deserialize(deserializer)? {
        "off" => Ok(None),
        text => time::<D>(text, example),
    }
}

/// Zero is refused, because it often means "no limit".
fn time<'de, D: Deserializer<'de>>(text: &str, example: &str) -> Parsed<'de, D> {
    match humantime::parse_duration(text) {
        Ok(time) if time >= Duration::from_secs(1) => Ok(Some(time)),
        _ => Err(D::Error::custom(format!(
            "{text:?} is not a time of a second or more, such as {example}"
        ))),
    }
}
