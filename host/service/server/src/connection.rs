//! One connection of a client. It serves one request, so that an idle client holds no place.
//!
//! The listeners on this machine use this module, and it accepts any stream. It limits the size of a request,
//! the time for a request to arrive, and the time in which a client reads nothing.

use crate::error::RouteError;
use axum::Router;
use axum::body::Body;
use axum::response::IntoResponse as _;
use bytes::Bytes;
use http::{Request, Response};
use http_body_util::{BodyExt as _, Full, LengthLimitError, Limited};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use manes_api::{ApiError, ErrorCode};
use manes_engine::limits::EVENT_BYTES_MAX;
use std::cell::Cell;
use std::convert::Infallible;
use std::io::{self, ErrorKind};
use std::pin::{Pin, pin};
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::oneshot;
use tokio::task::JoinError;
use tokio::time::{Sleep, sleep, timeout};
use tower_service::Service as _;

/// Largest body of a request. It contains the event's data as JSON text, which has up to six bytes
/// per byte.
pub const REQUEST_BYTES_MAX: usize = 6 * EVENT_BYTES_MAX + 4096;
/// Largest head of a request: its first line and its headers.
pub(crate) const HEAD_BYTES_MAX: usize = 64 << 10;
/// Time limit for a client to send its request, and longest time in which it reads nothing of the
/// answer.
const TRANSFER: Duration = Duration::from_secs(5);

/// Serves the client of a connection. Drops `place` when its request has arrived.
pub(crate) async fn serve(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    api: Router,
    place: impl Send + 'static,
) {
    let (arriving, arrived) = oneshot::channel::<Infallible>();
    let arriving = Cell::new(Some((arriving, place)));
    // `answer` runs in a task that starts before hyper continues. Hyper drops the future of a service
    // when the client disconnects, also before its first poll, and the work must be finished anyway.
    let service = service_fn(move |request| {
        let answer = tokio::spawn(answer(api.clone(), request, arriving.take()));
        async { Ok::<_, Infallible>(answer.await.unwrap_or_else(|panic| failed(&panic))) }
    });
    let connection = http1::Builder::new()
        .keep_alive(false)
        .max_buf_size(HEAD_BYTES_MAX)
        .serve_connection(TokioIo::new(ReadingClient::new(stream, TRANSFER)), service);
    let mut connection = pin!(connection);
    tokio::select! {
        _ended = &mut connection => return,
        // The request has arrived when the sender is dropped.
        arrived = timeout(TRANSFER, arrived) => if arrived.is_err() { return },
    }
    let _disconnected = connection.await;
}

/// Answers one request. Drops `arriving` when all of it has arrived.
async fn answer(api: Router, request: Request<Incoming>, arriving: impl Send) -> Response<Body> {
    let (head, body) = request.into_parts();
    let body = match Limited::new(body, REQUEST_BYTES_MAX).collect().await {
        Ok(body) => body.to_bytes(),
        Err(error) => {
            let (code, message) = if error.is::<LengthLimitError>() {
                let message = format!("the request is larger than {REQUEST_BYTES_MAX} bytes");
                (ErrorCode::TooLarge, message)
            } else {
                (ErrorCode::Malformed, format!("malformed request: {error}"))
            };
            return RouteError(ApiError::new(code, message)).into_response();
        }
    };
    drop(arriving);
    call(&api, Request::from_parts(head, body)).await
}

/// The answer to a request whose work panicked.
pub(crate) fn failed(panic: &JoinError) -> Response<Body> {
    let message = format!("the host failed: {panic}");
    RouteError(ApiError::new(ErrorCode::Failed, message)).into_response()
}

/// Sends a request to the routes in this process.
pub async fn call(api: &Router, request: Request<Bytes>) -> Response<Body> {
    let Ok(response) = api.clone().call(request.map(Full::new)).await;
    response
}

/// A stream whose writes fail if the client reads nothing for a while.
pub(crate) struct ReadingClient<S> {
    stream: S,
    patience: Duration,
    /// Ends when the client has read nothing for too long. `None` while writes succeed.
    limit: Option<Pin<Box<Sleep>>>,
}

impl<S> ReadingClient<S> {
    pub(crate) const fn new(stream: S, patience: Duration) -> Self {
        Self {
            stream,
            patience,
            limit: None,
        }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for ReadingClient<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for ReadingClient<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &[u8],
    ) -> Poll<io::Result<usize>> {
        if let Poll::Ready(written) = Pin::new(&mut self.stream).poll_write(context, buffer) {
            self.limit = None;
            return Poll::Ready(written);
        }
        let patience = self.patience;
        let limit = self.limit.get_or_insert_with(|| Box::pin(sleep(patience)));
        ready!(limit.as_mut().poll(context));
        Poll::Ready(Err(ErrorKind::TimedOut.into()))
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::routing::post;
    use tokio::io::AsyncWriteExt as _;
    use tokio::sync::mpsc;

    #[tokio::test]
    async fn a_request_of_a_client_that_has_disconnected_is_handled() {
        let (handled, mut requests) = mpsc::unbounded_channel();
        let api = Router::new().route(
            "/",
            post(async move |body: String| handled.send(body).expect("the test waits")),
        );
        let (mut client, host) = tokio::io::duplex(1024);
        client
            .write_all(b"POST / HTTP/1.1\r\nhost: host\r\ncontent-length: 4\r\n\r\nwork")
            .await
            .expect("sent");
        drop(client);
        serve(host, api, ()).await;
        assert_eq!(requests.recv().await.as_deref(), Some("work"));
    }
}
