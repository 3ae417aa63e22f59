//! Requests that one host passes on to another, over a single connection in HTTP/2.

use crate::connection::{HEAD_BYTES_MAX, failed};
use crate::departure::HAS_LEFT;
use crate::handlers::served::{self, TokenFollowsRedirects};
use crate::handlers::webhooks;
use crate::principal::{PassedClient, Principal};
use crate::runs::protocols::{openai, responses};
use crate::runs::retries::FORWARDED;
use axum::body::Body;
use axum::response::Response;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use http::request::Parts;
use http::{HeaderMap, HeaderValue, Method, Request};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper::{client, server};
use hyper_util::rt::{TokioExecutor, TokioIo};
use manes_runtime::host::Host;
use manes_runtime::host::clients::random_id;
use std::convert::Infallible;
use std::pin::pin;
use std::time::Duration;
use tokio::io::DuplexStream;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

/// The bytes of one body that are under way between two hosts.
const STREAM_WINDOW: u32 = 64 << 10;
/// The same for all bodies. This is the maximum of HTTP/2.
const CONNECTION_WINDOW: u32 = u32::MAX / 2;
/// HTTP/2 adds 32 bytes to the size of each header.
const HEADERS_BYTES_MAX: u32 = 2 * HEAD_BYTES_MAX as u32;
/// The time for which the work of a request goes on after its client has left. Only waiting takes longer.
const GRACE: Duration = Duration::from_secs(5);
/// The header with a client that another host has authenticated.
const CLIENT: &str = "manes-client";
/// The routes that record one event for each `Idempotency-Key`.
const SUBMISSIONS: [&str; 4] = [
    "/v1/events",
    "/v1/runs",
    openai::COMPLETIONS,
    responses::PATH,
];

/// The end of a connection that sends requests.
pub type Sender = client::conn::http2::SendRequest<Body>;

/// Opens a connection. The task ends with it.
pub async fn connect(stream: DuplexStream) -> Option<(Sender, JoinHandle<hyper::Result<()>>)> {
    let connected = client::conn::http2::Builder::new(TokioExecutor::new())
        .initial_stream_window_size(STREAM_WINDOW)
        .initial_connection_window_size(CONNECTION_WINDOW)
        .max_header_list_size(HEADERS_BYTES_MAX)
        .handshake(TokioIo::new(stream));
    let (sender, connection) = connected.await.ok()?;
    Some((sender, tokio::spawn(connection)))
}

/// Answers the requests of a connection. When `closing` is true, it only finishes the open ones.
pub async fn serve<F: Future<Output = Response> + Send + 'static>(
    stream: DuplexStream,
    mut closing: watch::Receiver<bool>,
    answer: impl Fn(Request<Body>) -> F + Send + 'static,
) {
    let service = service_fn(move |request: Request<Incoming>| {
        let answer = answer(request.map(Body::new));
        async { Ok::<_, Infallible>(answer.await) }
    });
    let connection = server::conn::http2::Builder::new(TokioExecutor::new())
        .initial_stream_window_size(STREAM_WINDOW)
        .initial_connection_window_size(CONNECTION_WINDOW)
        .max_header_list_size(HEADERS_BYTES_MAX)
        // The other host limits its clients, and none of them may end the connection of all.
        .max_concurrent_streams(None)
        .max_pending_accept_reset_streams(usize::MAX)
        .max_local_error_reset_streams(None)
        .serve_connection(TokioIo::new(stream), service);
    let mut connection = pin!(connection);
    tokio::select! {
        _ended = &mut connection => return,
        _ = closing.wait_for(|closing| *closing) => {}
    }
    connection.as_mut().graceful_shutdown();
    let _ended = connection.await;
}

/// Begins the work at once, because hyper drops the result when the client disconnects, also before its first poll.
pub fn with_grace(
    work: impl Future<Output = Response> + Send + 'static,
) -> impl Future<Output = Response> {
    let has_left = CancellationToken::new();
    let waits = has_left.clone().drop_guard();
    let work = tokio::spawn(async move {
        tokio::select! {
            response = HAS_LEFT.scope(has_left.clone(), work) => response,
            () = async { has_left.cancelled().await; sleep(GRACE).await } => Response::default(),
        }
    });
    async move {
        let response = work.await.unwrap_or_else(|panic| failed(&panic));
        waits.disarm();
        response
    }
}

/// True if the request has one effect however often it arrives. An event without an id gets its random one here.
pub fn make_repeatable(head: &mut Parts) -> bool {
    let path = head.uri.path();
    // A component can write with any method, and can answer with the status 503 itself.
    if path.starts_with(served::PATH) {
        return false;
    }
    if head.method != Method::POST || !SUBMISSIONS.contains(&path) {
        return head.method.is_safe() || path.starts_with(webhooks::PATH);
    }
    // The leader refuses to resume a run without its key, and must not start a new one instead.
    if !head.headers.contains_key("last-event-id")
        && let Ok(id) = HeaderValue::try_from(format!("{FORWARDED}{}", random_id()))
    {
        head.headers.entry("idempotency-key").or_insert(id);
    }
    head.headers.contains_key("idempotency-key")
}

/// Returns a function that tells OpenAI's clients not to repeat a failed request. Its flow may have begun, and a retry that the
/// other host cannot recognise would begin another one.
pub fn advice_on_retries(
    path: &str,
    headers: &HeaderMap,
) -> impl FnOnce(Response) -> Response + use<> {
    let is_unkeyed =
        [openai::COMPLETIONS, responses::PATH].contains(&path) && !openai::may_retry(headers);
    move |mut response| {
        if is_unkeyed && response.status().is_server_error() {
            response
                .headers_mut()
                .insert("x-should-retry", HeaderValue::from_static("false"));
        }
        response
    }
}

/// Replaces the credentials of a request by its authenticated client.
pub fn vouch_for(client: &Principal, head: &mut Parts) {
    let follows = head.extensions.get::<TokenFollowsRedirects>().is_some();
    let text = BASE64_STANDARD.encode(serde_json::json!((client.passed(), follows)).to_string());
    for name in served::CREDENTIALS.into_iter().chain([CLIENT]) {
        head.headers.remove(name);
    }
    if let Ok(value) = HeaderValue::try_from(text) {
        head.headers.insert(CLIENT, value);
    }
}

/// Takes the word of [`vouch_for`]. The sender must be trusted like the user of the host.
pub fn vouched(host: &Host, head: &mut Parts) -> Option<Principal> {
    let json = BASE64_STANDARD.decode(head.headers.remove(CLIENT)?).ok()?;
    let (client, follows): (PassedClient, bool) = serde_json::from_slice(&json).ok()?;
    if follows {
        head.extensions.insert(TokenFollowsRedirects);
    }
    let client = client.principal(host.manifest());
    head.extensions.insert(client.clone());
    Some(client)
}
