//! One request at the front door. Its token is checked before its body is read, and its answer ends with the token.

use super::limits::{CHAT_BYTES_MAX, Limits, check_shape};
use super::places::Place;
use super::sign_in::{Issuers, SignedIn};
use crate::connection::{REQUEST_BYTES_MAX, call};
use crate::dashboard::{self, SignIn};
use crate::error::RouteError;
use crate::handlers::served::BreaksOff;
use crate::handlers::{served, webhooks};
use crate::principal::Principal;
use crate::runs::Dialect;
use crate::runs::protocols::openai;
use crate::{openapi, passing};
use axum::Router;
use axum::body::Body;
use axum::response::{IntoResponse as _, Response};
use futures_util::{StreamExt as _, stream};
use http::header::{self, HeaderMap, HeaderValue};
use http::request::Parts;
use http::{Method, Request, StatusCode};
use http_body_util::BodyExt as _;
use hyper::body::Body as _;
use manes_api::{ApiError, ErrorCode, Scopes, TokenView};
use manes_engine::content::http::REQUEST_BODY_BYTES_MAX;
use manes_engine::content::time::rfc3339;
use manes_runtime::host::{Host, Token};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// The time for which the rest of a refused body is discarded, so that its client gets to read the refusal.
const DISCARDING: Duration = Duration::from_secs(2);
/// The time for which an answer goes on after its JWT has expired. Some providers issue them for one minute.
const OVERTIME_NS: u64 = 15 * 60 * 1_000_000_000;
const ENDED: &str = "the token was revoked or has expired";

/// What all requests share.
pub(super) struct Entrance {
    pub(super) host: Arc<Host>,
    pub(super) api: Router,
    pub(super) limits: Limits,
    pub(super) issuers: Issuers,
}

impl Entrance {
    /// A request that a standby has passed on has its `place` there.
    pub(super) fn answer(
        self: Arc<Self>,
        request: Request<Body>,
        place: Option<Arc<Place>>,
    ) -> impl Future<Output = Response> + use<> {
        passing::with_grace(Box::pin(async move { self.respond(request, place).await }))
    }

    async fn respond(&self, request: Request<Body>, place: Option<Arc<Place>>) -> Response {
        let (head, mut body) = request.into_parts();
        let uri = head.uri.clone();
        let has_sent_body = !head.headers.contains_key(header::EXPECT);
        let answered = match is_for_strangers(uri.path()) {
            // Its tokens may be out of date.
            _ if self.host.obstacle().is_some() => Err(RouteError::new(
                ErrorCode::Stopping,
                "this partition has not caught up with partition 0; the log of its leader says why",
            )),
            true => Box::pin(self.of_stranger(head, &mut body)).await,
            false => self.of_token(head, &mut body, place).await,
        };
        if has_sent_body && !body.is_end_stream() {
            tokio::spawn(timeout(DISCARDING, async move {
                while let Some(Ok(_)) = body.frame().await {}
            }));
        }
        finish(uri.path(), answered)
    }

    async fn of_stranger(&self, mut head: Parts, body: &mut Body) -> Result<Response, RouteError> {
        let (body, _memory) = self.limits.read_of_stranger(body).await?;
        head.extensions.insert(Principal::stranger());
        Ok(call(&self.api, Request::from_parts(head, body)).await)
    }

    async fn of_token(
        &self,
        mut head: Parts,
        body: &mut Body,
        place: Option<Arc<Place>>,
    ) -> Result<Response, RouteError> {
        let dialect = Dialect::of(head.uri.path());
        let secret = &secret(&head.headers)?.to_owned();
        let hidden_from_guest = head.uri.path().starts_with(served::PATH).then_some(secret);
        let partitions = self.host.manifest().partition.map_or(1, |own| own.count);
        // No token of the host has a dot.
        let signed_in = match secret.contains('.') && !self.host.manifest().sign_in.is_empty() {
            true => Some(Box::pin(self.issuers.check(&self.host, secret)).await?),
            false => None,
        };
        let token = match &signed_in {
            Some(user) => chat_token(user, self.host.now_ns()),
            None => self.token(secret).await?,
        };
        let open = match self.limits.admit(&token.view, partitions) {
            Ok(admitted) => admitted,
            Err((error, wait)) => {
                return Ok(([(header::RETRY_AFTER, wait.as_secs() + 1)], error).into_response());
            }
        };
        let place = place.map(Place::keep);
        let client = Principal::of_token(token.clone(), self.host.manifest());
        let sight = client.sight.clone();
        head.extensions.insert(match signed_in {
            Some(SignedIn { section, user, .. }) => client.signed_in(&section, user),
            None => client,
        });
        let most = match dialect {
            _ if hidden_from_guest.is_some() => REQUEST_BODY_BYTES_MAX,
            None | Some(Dialect::Runs) => REQUEST_BYTES_MAX,
            Some(_) => CHAT_BYTES_MAX,
        };
        let answer = async {
            let (body, memory) = self.limits.read_of_token(body, &token.view, most).await?;
            match &hidden_from_guest {
                Some(secret) => served::remove_credentials(&mut head, &body, secret)?,
                None => {
                    if partitions > 1 {
                        served::remove_headers_with(&mut head, secret);
                    }
                    check_shape(&body).map_err(|why| RouteError::new(ErrorCode::TooLarge, why))?
                }
            }
            Ok::<_, RouteError>((
                call(&self.api, Request::from_parts(head, body)).await,
                memory,
            ))
        };
        let mut ended = Box::pin(ended(token.clone(), self.host.now_ns()));
        let (response, memory) = tokio::select! {
            answer = answer => answer?,
            () = &mut ended => return Err(unauthenticated(ENDED)),
        };
        let (mut head, mut body) = response.into_parts();
        if sight.is_customer()
            && let Some(error) = head.extensions.remove::<ApiError>()
        {
            let error = sight.error(error);
            body = serde_json::json!(error).to_string().into();
            head.headers.remove(header::CONTENT_LENGTH);
            head.extensions.insert(error);
        }
        if let Some(bytes) = body
            .size_hint()
            .exact()
            .filter(|_| head.status != StatusCode::NO_CONTENT)
        {
            head.headers
                .entry(header::CONTENT_LENGTH)
                .or_insert(bytes.into());
        }
        // Many clients take a stream that just ends for a whole answer.
        let is_stream = head
            .headers
            .get(header::CONTENT_TYPE)
            .is_some_and(|kind| kind == "text/event-stream");
        let breaks_off = head.extensions.get::<BreaksOff>().is_some();
        let rest = (
            body.into_data_stream().take_until(ended),
            (open, place, memory),
        );
        let parts = stream::unfold(rest, move |(mut parts, held)| async move {
            let part = parts.next().await.or_else(|| {
                parts.take_result()?;
                if breaks_off {
                    return Some(Err(axum::Error::new(ENDED)));
                }
                let dialect = dialect.filter(|_| is_stream)?;
                Some(Ok(dialect.error_frame(&unauthenticated(ENDED).0).into()))
            });
            Some((part?, (parts, held)))
        });
        Ok(Response::from_parts(head, Body::from_stream(parts)))
    }

    async fn token(&self, secret: &str) -> Result<Arc<Token>, RouteError> {
        let token = self
            .host
            .token(secret)
            .await?
            .ok_or_else(|| unauthenticated("the token is unknown, or was revoked"))?;
        match token.view.expires_ns {
            end if end <= self.host.now_ns() => Err(unauthenticated(format!(
                "the token has expired at {}",
                rfc3339(end)
            ))),
            _ => Ok(token),
        }
    }
}

/// The token of a request. LangGraph's clients send it as `X-Api-Key`.
fn secret(headers: &HeaderMap) -> Result<&str, RouteError> {
    let text = |name| headers.get(name)?.to_str().ok();
    let bearer = text("authorization")
        .and_then(|value| value.split_once(' '))
        .filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer"));
    let secret = bearer
        .map(|(_, secret)| secret)
        .or_else(|| text("x-api-key"));
    secret.map(str::trim).ok_or_else(|| {
        unauthenticated(
            "send the header `Authorization: Bearer TOKEN`; `manes token create` prints a token",
        )
    })
}

/// The rights and limits of a user who has signed in. [`Principal::signed_in`] narrows them to that user.
fn chat_token(user: &SignedIn, now_ns: u64) -> Arc<Token> {
    Token::new(TokenView {
        name: format!("{}:{}", user.section, user.user),
        scopes: Scopes {
            topics: user.topics.clone(),
            users: vec!["*".to_owned()],
            chat: true,
            ..Scopes::default()
        },
        rate: user.rate,
        created_ns: now_ns,
        expires_ns: user.expires_ns.saturating_add(OVERTIME_NS),
    })
}

/// The answer to a request that needs no host.
pub(super) fn constant_answer(request: &Request<Body>) -> Option<Response> {
    let path = request.uri().path();
    if !path.starts_with("/v1/") {
        return Some(dashboard::page(path, SignIn::Token));
    }
    let is_for_guest = path.starts_with(served::PATH)
        && !request
            .headers()
            .contains_key(header::ACCESS_CONTROL_REQUEST_METHOD);
    (request.method() == Method::OPTIONS && !is_for_guest).then(|| preflight(request.headers()))
}

/// True if the route needs no token.
pub(super) fn is_for_strangers(path: &str) -> bool {
    path == openapi::PATH || path.starts_with(webhooks::PATH)
}

/// Adds the headers of the front door, and gives an error the form that the clients of this route expect.
pub(super) fn finish(path: &str, answered: Result<Response, RouteError>) -> Response {
    let is_openai = Dialect::of(path).is_some_and(Dialect::is_openai);
    let response = answered.unwrap_or_else(RouteError::into_response);
    with_headers(if is_openai {
        openai::with_error_body(response)
    } else {
        response
    })
}

fn unauthenticated(message: impl Into<String>) -> RouteError {
    RouteError::new(ErrorCode::Unauthenticated, message)
}

/// Resolves when the token is revoked or expires.
async fn ended(token: Arc<Token>, now_ns: u64) {
    let left = Duration::from_nanos(token.view.expires_ns.saturating_sub(now_ns));
    let _expired = timeout(left, token.revoked()).await;
}

/// Pages on any origin may use the API. That gives them nothing without a token, because there are no cookies.
fn preflight(request: &HeaderMap) -> Response {
    let allowed = [
        (header::ACCESS_CONTROL_ALLOW_ORIGIN, "*"),
        (
            header::ACCESS_CONTROL_ALLOW_METHODS,
            "GET, POST, PUT, PATCH, DELETE",
        ),
        (header::ACCESS_CONTROL_MAX_AGE, "7200"),
    ];
    let wanted = request.get(header::ACCESS_CONTROL_REQUEST_HEADERS);
    let wanted = wanted.map(|names| [(header::ACCESS_CONTROL_ALLOW_HEADERS, names.clone())]);
    (StatusCode::NO_CONTENT, allowed, wanted, ()).into_response()
}

fn with_headers(mut response: Response) -> Response {
    let of_status = match response.status() {
        StatusCode::UNAUTHORIZED => Some((header::WWW_AUTHENTICATE, "Bearer")),
        StatusCode::TOO_MANY_REQUESTS
        | StatusCode::SERVICE_UNAVAILABLE
        | StatusCode::INSUFFICIENT_STORAGE => Some((header::RETRY_AFTER, "1")),
        _ => None,
    };
    let always = [
        (header::ACCESS_CONTROL_ALLOW_ORIGIN, "*"),
        (header::ACCESS_CONTROL_EXPOSE_HEADERS, "*"),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::CACHE_CONTROL, "no-store"),
    ];
    for (name, value) in always.into_iter().chain(of_status) {
        response
            .headers_mut()
            .entry(name)
            .or_insert(HeaderValue::from_static(value));
    }
    response
}
