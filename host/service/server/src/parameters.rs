//! The parameters of requests in the protocols of other parties, whose clients spell lists and flags in several ways.
//!
//! These clients change independently of the host, so an option with an unknown value counts as absent, unless it decides
//! what the request changes.

use crate::error::RouteError;
use axum::extract::FromRequestParts;
use http::request::Parts;
use manes_api::ErrorCode;
use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize as _, Deserializer};
use serde_json::Value;
use std::collections::BTreeMap;
use std::error::Error;

/// The parameters behind the `?`. An empty one is absent, and the values of a repeated one are joined with commas.
#[derive(Debug)]
pub(crate) struct Parameters<T>(pub(crate) T);

fn parse<T: DeserializeOwned>(query: &str) -> Result<T, Box<dyn Error>> {
    let pairs: Vec<(String, String)> = serde_urlencoded::from_str(query)?;
    let mut joined = BTreeMap::<String, String>::new();
    for (name, value) in pairs.into_iter().filter(|(_, value)| !value.is_empty()) {
        joined
            .entry(name)
            .and_modify(|earlier| earlier.extend([",", &value]))
            .or_insert(value);
    }
    joined.retain(|name, value| {
        serde_urlencoded::to_string([(name, &*value)])
            .is_ok_and(|alone| usable(name, serde_urlencoded::from_str::<T>(&alone).ok()).is_some())
    });
    Ok(serde_urlencoded::from_str(&serde_urlencoded::to_string(
        joined,
    )?)?)
}

impl<T: DeserializeOwned, S: Sync> FromRequestParts<S> for Parameters<T> {
    type Rejection = RouteError;

    async fn from_request_parts(parts: &mut Parts, _state: &S) -> Result<Self, RouteError> {
        parse(parts.uri.query().unwrap_or_default())
            .map(Self)
            .map_err(|error| {
                RouteError::new(
                    ErrorCode::Malformed,
                    format!("malformed parameters: {error}"),
                )
            })
    }
}

/// Warns if the value of an option could not be read. The log omits the value, because nothing erases it there.
pub(crate) fn usable<T>(name: &str, read: Option<T>) -> Option<T> {
    if read.is_none() {
        tracing::warn!("a client has sent an unsupported value for {name}, which the host ignores");
    }
    read
}

/// The value of an option, if it is among the known ones.
pub(crate) fn one_of<'a>(name: &str, given: Option<&'a str>, known: &[&str]) -> Option<&'a str> {
    usable(name, Some(given?).filter(|given| known.contains(given)))
}

/// Like [`one_of`], for an option that decides what a request changes.
pub(crate) fn exactly_one_of<'a>(
    name: &str,
    given: Option<&'a str>,
    known: &[&str],
) -> Result<Option<&'a str>, RouteError> {
    if given.is_some_and(|given| !known.contains(&given)) {
        let why = format!("`{name}` must be {}", known.join(" or "));
        return Err(RouteError::new(ErrorCode::Malformed, why));
    }
    Ok(given)
}

/// Reads an option in a body, whatever its type is.
pub(crate) fn option<'de, D: Deserializer<'de>, T: DeserializeOwned>(
    given: D,
) -> Result<Option<T>, D::Error> {
    let read = serde_json::from_value::<Option<T>>(Value::deserialize(given)?);
    Ok(usable("an option in a body", read.ok()).flatten())
}

pub(crate) fn flag<'de, D: Deserializer<'de>>(parameter: D) -> Result<bool, D::Error> {
    match String::deserialize(parameter)?
        .to_ascii_lowercase()
        .as_str()
    {
        "true" | "1" => Ok(true),
        "false" | "0" => Ok(false),
        other => Err(D::Error::custom(format!(
            "{other:?} is neither true nor false"
        ))),
    }
}

/// The names in a parameter, which is a JSON list or has commas between them.
pub(crate) fn names(parameter: Option<&str>) -> Vec<String> {
    parameter.map_or_else(Vec::new, |text| {
        serde_json::from_str(text).unwrap_or_else(|_| text.split(',').map(str::to_owned).collect())
    })
}
