//! A request at a host that does not lead. It waits for a leader, and goes to the next one if repeating it is safe.

use super::gateway::{Destination, Gateway};
use super::limits::read_body;
use super::places::Place;
use super::request::{finish, is_for_strangers};
use crate::error::RouteError;
use crate::passing::{self, make_repeatable};
use axum::body::Body;
use axum::response::Response;
use http::{Request, StatusCode, Version, header};
use http_body_util::BodyExt as _;
use hyper::body::Body as _;
use manes_api::ErrorCode;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout};

/// Time limit for a leader to appear.
const LEADER_MAX: Duration = Duration::from_secs(30);
/// Time between two tries with the same leader.
const RETRY: Duration = Duration::from_secs(1);
/// Largest body that is kept for another try. Its token is unchecked, so it gets no more memory than a head.
const KEPT_BYTES_MAX: usize = crate::connection::HEAD_BYTES_MAX;

pub(super) async fn answer(
    gateway: Gateway,
    request: Request<Body>,
    place: Arc<Place>,
) -> Response {
    let uri = request.uri().clone();
    let advise = passing::advice_on_retries(uri.path(), request.headers());
    let answered = forward(&gateway, request, place).await;
    advise(answered.unwrap_or_else(|error| finish(uri.path(), Err(error))))
}

async fn forward(
    gateway: &Gateway,
    request: Request<Body>,
    place: Arc<Place>,
) -> Result<Response, RouteError> {
    let (mut head, mut body) = request.into_parts();
    head.headers.remove(header::EXPECT);
    let is_small = body
        .size_hint()
        .upper()
        .is_some_and(|bytes| bytes <= KEPT_BYTES_MAX as u64);
    let mut copy = None;
    if is_small && make_repeatable(&mut head) {
        let (bytes, _) = read_body(&mut body, KEPT_BYTES_MAX, || Some(())).await?;
        body = bytes.clone().into();
        copy = Some(Request::from_parts(head.clone(), bytes));
    }
    let mut request = Request::from_parts(head, body);
    let mut destinations = gateway.destination.subscribe();
    let mut waited = Duration::ZERO;
    while waited < LEADER_MAX {
        let destination = destinations.borrow_and_update().clone();
        request = match send(destination, request, &place).await {
            Sent::Answered(answer)
                if copy.is_none() || answer.status() != StatusCode::SERVICE_UNAVAILABLE =>
            {
                return Ok(answer);
            }
            Sent::Returned(request) => request,
            Sent::Answered(_) | Sent::Lost => {
                let lost = || {
                    RouteError::new(
                        ErrorCode::Stopping,
                        "the leader has not answered, but may have executed this request",
                    )
                };
                copy.clone().ok_or_else(lost)?.map(Body::from)
            }
        };
        let began = Instant::now();
        let _unchanged = timeout(RETRY, destinations.changed()).await;
        waited += began.elapsed();
    }
    Err(RouteError::new(
        ErrorCode::Stopping,
        "this host cannot reach a leader; `manes hosts` shows the state of all hosts",
    ))
}

/// The result of one try.
enum Sent {
    Answered(Response),
    /// The request has not left this host.
    Returned(Request<Body>),
    /// The request may have reached the leader.
    Lost,
}

async fn send(destination: Destination, request: Request<Body>, place: &Arc<Place>) -> Sent {
    let mut leader = match destination {
        Destination::Nobody(_) => return Sent::Returned(request),
        Destination::Own(own) => {
            return Sent::Answered(own.answer(request, Some(place.clone())).await);
        }
        Destination::Leader(leader) => leader,
    };
    // The leader refuses a wrong token at once, so a stranger keeps no place for long.
    let kept = (!is_for_strangers(request.uri().path())).then(|| place.clone().keep());
    match leader.try_send_request(request).await {
        Err(mut error) => error.take_message().map_or(Sent::Lost, Sent::Returned),
        Ok(answer) => {
            let (mut head, body) = answer.into_parts();
            head.version = Version::HTTP_11;
            let kept = kept.filter(|_| head.status != StatusCode::UNAUTHORIZED);
            let body = body.map_err(move |error| {
                let _until_the_last_part = &kept;
                error
            });
            Sent::Answered(Response::from_parts(head, Body::new(body)))
        }
    }
}
