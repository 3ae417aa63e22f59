//! Keeps a proxy from giving up on a slow answer. JSON may begin with any amount of white space.

use crate::handlers::served::WHOLE;
use axum::body::{Body, Bytes};
use axum::response::{IntoResponse as _, Response};
use futures_util::stream::unfold;
use http::HeaderMap;
use std::io;
use std::time::Duration;
use tokio::time::timeout;

/// The interval for a request. A client of HTTP/1.0 gets none, because it would take a broken connection for the end of the body.
pub(super) fn interval(wanted: Option<Duration>, headers: &HeaderMap) -> Option<Duration> {
    wanted.filter(|_| !headers.contains_key(WHOLE))
}

/// The response of `answer`. If it takes longer than `interval`, it gets status 200, and a space after each interval.
pub(super) async fn respond(
    interval: Option<Duration>,
    answer: impl Future<Output = Response> + Send + 'static,
) -> Response {
    let mut answer = Box::pin(answer);
    let Some(interval) = interval else {
        return answer.await;
    };
    if let Ok(response) = timeout(interval, &mut answer).await {
        return response;
    }
    let pieces = unfold(Some((answer, Duration::ZERO)), move |open| async move {
        let (mut answer, pause) = open?;
        Some(match timeout(pause, &mut answer).await {
            Ok(response) => (rest(response).await, None),
            Err(_) => (Ok(Bytes::from_static(b" ")), Some((answer, interval))),
        })
    });
    let headers = [
        ("content-type", "application/json"),
        ("x-accel-buffering", "no"),
    ];
    (headers, Body::from_stream(pieces)).into_response()
}

/// The body of a response whose status can no longer be sent. A broken connection is then the only failure that each client notices.
async fn rest(response: Response) -> io::Result<Bytes> {
    if !response.status().is_success() {
        return Err(io::ErrorKind::ConnectionAborted.into());
    }
    axum::body::to_bytes(response.into_body(), usize::MAX)
        .await
        .map_err(io::Error::other)
}
