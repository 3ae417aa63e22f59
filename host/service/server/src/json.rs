//! Reads requests and writes answers. A part of a request that the host does not know is an error,
//! so that a misspelled parameter is never ignored.

use crate::error::RouteError;
use axum::Extension;
use axum::extract::{FromRequest, FromRequestParts, Request};
use axum::response::{IntoResponse, Response};
use http::header::CONTENT_TYPE;
use http::request::Parts;
use http::{HeaderMap, StatusCode};
use http_body_util::BodyExt as _;
use manes_api::ErrorCode;
use manes_engine::content::trace::{self, TraceParent};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// The JSON body of a request or an answer. An empty body of a request is an empty object.
#[derive(Debug)]
pub(crate) struct Json<T>(pub(crate) T);

impl<T: DeserializeOwned, S: Sync> FromRequest<S> for Json<T> {
    type Rejection = RouteError;

    async fn from_request(request: Request, _state: &S) -> Result<Self, RouteError> {
        let malformed = |why: String| {
            RouteError::new(ErrorCode::Malformed, format!("malformed request: {why}"))
        };
        // The listener has limited the size.
        let body = request.into_body().collect().await;
        let body = body
            .map_err(|error| malformed(error.to_string()))?
            .to_bytes();
        let json = if body.is_empty() { b"{}" } else { &*body };
        serde_json::from_slice(json)
            .map(Self)
            .map_err(|error| malformed(error.to_string()))
    }
}

impl<T: Serialize> IntoResponse for Json<T> {
    fn into_response(self) -> Response {
        match serde_json::to_vec(&self.0) {
            Ok(json) => ([(CONTENT_TYPE, "application/json")], json).into_response(),
            Err(error) => (
                StatusCode::INTERNAL_SERVER_ERROR,
                format!("cannot write the answer: {error}"),
            )
                .into_response(),
        }
    }
}

impl IntoResponse for RouteError {
    fn into_response(self) -> Response {
        let status = StatusCode::from_u16(self.0.code.status());
        let status = status.unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        (status, Extension(self.0.clone()), Json(self.0)).into_response()
    }
}

/// The parameters behind the `?` of a request.
#[derive(Debug)]
pub(crate) struct Query<T>(pub(crate) T);

impl<T: DeserializeOwned, S: Sync> FromRequestParts<S> for Query<T> {
    type Rejection = RouteError;

    async fn from_request_parts(parts: &mut Parts, _state: &S) -> Result<Self, RouteError> {
        serde_urlencoded::from_str(parts.uri.query().unwrap_or_default())
            .map(Self)
            .map_err(|error| {
                let message = format!("malformed parameters: {error}");
                RouteError::new(ErrorCode::Malformed, message)
            })
    }
}

/// The value of a header as text.
pub(crate) fn header(headers: &HeaderMap, name: &str) -> Result<Option<String>, RouteError> {
    let text = headers
        .get(name)
        .map(|value| String::from_utf8(value.as_bytes().to_vec()));
    text.transpose().map_err(|_| {
        RouteError::new(
            ErrorCode::Malformed,
            format!("the header {name} is not UTF-8"),
        )
    })
}

/// The caller's span, as the value of an attribute. The standard says to ignore an invalid or repeated header.
pub(crate) fn trace_parent(headers: &HeaderMap) -> Option<String> {
    let mut values = headers.get_all(trace::PARENT).iter();
    let parent = TraceParent::parse(values.next()?.to_str().ok()?)?;
    values.next().is_none().then(|| parent.to_string())
}
