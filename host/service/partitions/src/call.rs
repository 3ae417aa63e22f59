//! The request of a client, in a form that can be sent several times, and the parts of its answer.

use axum::body::{Body, to_bytes};
use axum::response::{IntoResponse as _, Response};
use bytes::Bytes;
use http::request::Parts;
use http::{HeaderValue, Method, Request};
use manes_api::{ApiError, ErrorCode};
use manes_server::{Principal, RouteError};
use serde::de::DeserializeOwned;

/// The header with which a client asks a single partition, and with which an answer names the only one that it comes from.
pub const PARTITION_HEADER: &str = "manes-partition";
/// The header that lists the partitions which an answer does not cover, as in `1, 3`.
pub const MISSING_HEADER: &str = "manes-missing-partitions";

#[derive(Debug, Clone)]
pub(crate) struct Call {
    pub(crate) head: Parts,
    pub(crate) body: Bytes,
    pub(crate) client: Principal,
}

impl Call {
    pub(crate) fn request(&self) -> Request<Bytes> {
        Request::from_parts(self.head.clone(), self.body.clone())
    }

    /// `None` if the body has another form. The route then says what is wrong.
    pub(crate) fn json<T: DeserializeOwned>(&self) -> Option<T> {
        serde_json::from_slice(if self.body.is_empty() {
            b"{}"
        } else {
            &self.body
        })
        .ok()
    }

    pub(crate) fn parameter(&self, name: &str) -> Option<String> {
        let all: Vec<(String, String)> = serde_urlencoded::from_str(self.head.uri.query()?).ok()?;
        all.into_iter()
            .find_map(|(key, value)| (key == name).then_some(value))
    }

    /// All parameters, or their defaults if they have another form. The route then says what is wrong.
    pub(crate) fn query<T: DeserializeOwned + Default>(&self) -> T {
        serde_urlencoded::from_str(self.head.uri.query().unwrap_or_default()).unwrap_or_default()
    }

    /// This call with another value of one parameter, or without it.
    pub(crate) fn with_parameter(&self, name: &str, value: Option<u64>) -> Self {
        let mut all: Vec<(String, String)> = self.query();
        if let Some(place) = all.iter().position(|(key, _)| key == name) {
            all.remove(place);
        }
        all.extend(value.map(|value| (name.to_owned(), value.to_string())));
        let query = serde_urlencoded::to_string(all).unwrap_or_default();
        self.get(&format!("{}?{query}", self.head.uri.path()))
    }

    /// A GET request of the same client. An address that is too long leads to no route.
    pub(crate) fn get(&self, address: &str) -> Self {
        let mut call = self.clone();
        (call.head.method, call.body) = (Method::GET, Bytes::new());
        call.head.uri = address.parse().unwrap_or_default();
        call
    }
}

/// A whole body. The listener of a client has limited its size.
pub(crate) async fn read(body: Body) -> Result<Bytes, ApiError> {
    let lost = |_| unavailable("the connection to another partition has ended");
    to_bytes(body, usize::MAX).await.map_err(lost)
}

pub(crate) fn parse<T: DeserializeOwned>(json: &[u8]) -> Result<T, ApiError> {
    serde_json::from_slice(json).map_err(|error| {
        let message = format!("another partition runs an incompatible version of Manes: {error}");
        ApiError::new(ErrorCode::Failed, message)
    })
}

/// An error after which the same request can succeed.
pub(crate) fn unavailable(why: impl ToString) -> ApiError {
    ApiError::new(ErrorCode::Stopping, why.to_string())
}

pub(crate) fn api_error(error: impl Into<RouteError>) -> ApiError {
    error.into().into()
}

pub(crate) fn error_response(error: ApiError) -> Response {
    RouteError::from(error).into_response()
}

/// The answer, unless it is an error.
pub(crate) fn successful(mut response: Response) -> Result<Response, ApiError> {
    response.extensions_mut().remove().map_or(Ok(response), Err)
}

/// Names the partitions that an answer does not cover.
pub(crate) fn with_missing(mut response: Response, missing: &[u32]) -> Response {
    let list = Vec::from_iter(missing.iter().map(u32::to_string)).join(", ");
    if let (false, Ok(list)) = (missing.is_empty(), HeaderValue::try_from(list)) {
        response.headers_mut().insert(MISSING_HEADER, list);
    }
    response
}
