//! The parameters of requests in the protocols of other parties, whose clients spell lists and flags in several ways.

use crate::error::RouteError;
use axum::extract::FromRequestParts;
use http::request::Parts;
use manes_api::ErrorCode;
use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize as _, Deserializer};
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
