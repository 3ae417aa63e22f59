//! Collects the answers of all partitions, and decides which failures an answer can do without.

use crate::call::{Call, parse, read, successful, with_missing};
use crate::member::Member;
use axum::response::{IntoResponse as _, Response};
use futures_util::future::join_all;
use http::header::CONTENT_TYPE;
use manes_api::{ApiError, ErrorCode};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// One place for each partition. At least one has answered.
pub(super) struct Answers<T>(pub(super) Vec<Option<T>>);

impl<T> Answers<T> {
    /// Fails if the request is at fault, or if no partition has answered.
    pub(super) fn new(results: Vec<Result<T, ApiError>>) -> Result<Self, ApiError> {
        let is_empty = results.iter().all(Result::is_err);
        let place = |(number, result): (usize, Result<T, ApiError>)| match result {
            Err(error) if is_empty || error.code.status() < 500 => Err(error),
            Err(error) if error.code != ErrorCode::Stopping => {
                tracing::warn!("a list lacks partition {number}: {error}");
                Ok(None)
            }
            result => Ok(result.ok()),
        };
        results
            .into_iter()
            .enumerate()
            .map(place)
            .collect::<Result<_, _>>()
            .map(Self)
    }

    pub(super) fn missing(&self) -> Vec<u32> {
        (0..)
            .zip(&self.0)
            .filter_map(|(number, answer)| answer.is_none().then_some(number))
            .collect()
    }

    pub(super) fn join<U: Serialize>(self, join: impl FnOnce(Vec<T>) -> U) -> Response {
        let missing = self.missing();
        with_missing(
            json(&join(self.0.into_iter().flatten().collect())),
            &missing,
        )
    }
}

impl<T: DeserializeOwned> Answers<T> {
    pub(super) async fn to(member: &Member, call: impl Fn(u32) -> Call) -> Result<Self, ApiError> {
        Self::new(results(member, call).await)
    }
}

pub(super) async fn results<T: DeserializeOwned>(
    member: &Member,
    call: impl Fn(u32) -> Call,
) -> Vec<Result<T, ApiError>> {
    join_all(member.ask_all(call).await.into_iter().map(content)).await
}

pub(super) async fn content<T: DeserializeOwned>(
    answer: Result<Response, ApiError>,
) -> Result<T, ApiError> {
    parse(&read(successful(answer?)?.into_body()).await?)
}

pub(super) fn json(content: &impl Serialize) -> Response {
    (
        [(CONTENT_TYPE, "application/json")],
        serde_json::json!(content).to_string(),
    )
        .into_response()
}
