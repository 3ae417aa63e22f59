//! The key `retain`.

use serde::de::Error as _;
use serde::{Deserialize as _, Deserializer};
use std::time::Duration;

/// Reads the time for which flows keep their content. Zero is refused, because it often means "no limit".
pub(crate) fn parse<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<Duration>, D::Error> {
    let text = String::deserialize(deserializer)?;
    match humantime::parse_duration(&text) {
        Ok(time) if time >= Duration::from_secs(1) => Ok(Some(time)),
        _ => Err(D::Error::custom(format!(
            "{text:?} is not a time of a second or more, such as \"30d\"; without `retain`, nothing is erased"
        ))),
    }
}
