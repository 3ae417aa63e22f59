//! What a component and the record get of a request.

use super::PATH;
use crate::error::RouteError;
use axum::body::{Body, to_bytes};
use http::request::Parts;
use http::{HeaderName, header};
use manes_api::ErrorCode;
use manes_engine::content::http::{
    CONNECTION_HEADERS, Octets, PREFIX_HEADER, REQUEST_BODY_BYTES_MAX, Request, USER_HEADER,
    fields_bytes,
};
use manes_engine::limits::HTTP_FIELDS_BYTES_MAX;
use manes_policy::topic::Topic;

/// The headers in which the front door accepts a token.
pub(crate) const CREDENTIALS: [&str; 2] = ["authorization", "x-api-key"];
/// The beginnings of the headers that proxies and clients change with each try. They would make a repeated request a conflict.
const OF_ONE_TRY: [&str; 9] = [
    "x-request-id",
    "traceparent",
    "tracestate",
    "baggage",
    "sentry-trace",
    "x-amzn-trace-id",
    "x-b3-",
    "cf-ray",
    "x-stainless-retry",
];
/// The room for the header with the user, which the host adds later.
const USER_BYTES: usize = 1024;

/// Marks a request whose token was in `X-Api-Key`. Unlike `Authorization`, clients send that header on after a redirect to another site.
#[derive(Clone, Copy)]
pub(crate) struct TokenFollowsRedirects;

/// The address of a request, as its component sees it.
pub(super) struct Address {
    pub(super) topic: Topic,
    /// The part of the client's path that the component does not see.
    pub(super) prefix: String,
    pub(super) scheme: &'static str,
    pub(super) authority: String,
    /// The rest of the path, with the query.
    pub(super) path: String,
}

impl Address {
    pub(super) fn of(head: &Parts) -> Result<Self, RouteError> {
        let below = head.uri.path().strip_prefix(PATH).unwrap_or_default();
        let (topic, path) = below.split_once('/').unwrap_or((below, ""));
        let text = |name: &str| head.headers.get(name)?.to_str().ok();
        Ok(Self {
            topic: topic.parse().map_err(|error| {
                RouteError::new(
                    ErrorCode::NotFound,
                    format!("invalid topic {topic:?}: {error}"),
                )
            })?,
            prefix: format!("{PATH}{topic}"),
            scheme: if text("x-forwarded-proto") == Some("https") {
                "https"
            } else {
                "http"
            },
            authority: text("host").unwrap_or("localhost").to_owned(),
            path: head
                .uri
                .query()
                .map_or_else(|| format!("/{path}"), |query| format!("/{path}?{query}")),
        })
    }
}

/// Removes every header that contains the client's token. A proxy may have copied it into others.
///
/// # Errors
/// The token is in the address or the body too, which cannot be changed.
pub(crate) fn remove_credentials(
    head: &mut Parts,
    body: &[u8],
    token: &str,
) -> Result<(), RouteError> {
    let has_token = |bytes: &[u8]| String::from_utf8_lossy(bytes).contains(token);
    if has_token(head.uri.to_string().as_bytes()) || has_token(body) {
        let why = "the address or the body contains the token of this request, which the component would get and the ledger would keep";
        return Err(RouteError::new(ErrorCode::Malformed, why));
    }
    remove_headers_with(head, token);
    Ok(())
}

pub(crate) fn remove_headers_with(head: &mut Parts, token: &str) {
    let names: Vec<HeaderName> = head
        .headers
        .iter()
        .filter(|(_, value)| String::from_utf8_lossy(value.as_bytes()).contains(token))
        .map(|(name, _)| name.clone())
        .collect();
    for name in names {
        if name == "x-api-key" {
            head.extensions.insert(TokenFollowsRedirects);
        }
        head.headers.remove(name);
    }
}

/// The data of the request's event.
pub(super) async fn data(
    address: &Address,
    head: &Parts,
    body: Body,
    stream: bool,
) -> Result<String, RouteError> {
    let too_large = |what: &str, most: usize| {
        RouteError::new(
            ErrorCode::TooLarge,
            format!("a component gets at most {most} bytes of {what}"),
        )
    };
    let is_withheld = |name: &HeaderName| {
        name == header::EXPECT
            || CREDENTIALS
                .iter()
                .chain(&CONNECTION_HEADERS)
                .chain(&[USER_HEADER, PREFIX_HEADER, super::WHOLE])
                .any(|withheld| name == withheld)
    };
    let headers = head
        .headers
        .iter()
        .filter(|(name, _)| !is_withheld(name))
        .map(|(name, value)| (name.as_str(), value.as_bytes()));
    let mut headers: Vec<_> = headers
        .chain([(PREFIX_HEADER, address.prefix.as_bytes())])
        .map(|(name, value)| (name.to_owned(), Octets(value.to_vec())))
        .collect();
    if head.headers.contains_key("idempotency-key") {
        headers.retain(|(name, _)| !OF_ONE_TRY.iter().any(|start| name.starts_with(start)));
    }
    // So a repeated request is the same event, also if it has come through another host.
    headers.sort_by(|(one, _), (other, _)| one.cmp(other));
    if fields_bytes(&headers) > HTTP_FIELDS_BYTES_MAX - USER_BYTES {
        return Err(too_large("headers", HTTP_FIELDS_BYTES_MAX - USER_BYTES));
    }
    let body = to_bytes(body, REQUEST_BODY_BYTES_MAX)
        .await
        .map_err(|_| too_large("body", REQUEST_BODY_BYTES_MAX))?;
    let request = Request {
        method: head.method.to_string(),
        path: address.path.clone(),
        scheme: address.scheme.to_owned(),
        authority: address.authority.clone(),
        headers,
        body: Octets(body.into()),
        stream,
    };
    serde_json::to_string(&request)
        .map_err(|error| RouteError::new(ErrorCode::Failed, error.to_string()))
}
