//! Requests to a running host, over a connection to it.

use crate::exit::usage;
use anyhow::Context as _;
use bytes::Bytes;
use http::{Request, Response};
use http_body_util::{BodyExt as _, Full};
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use manes_api::HostView;
use manes_server::{Body, REQUEST_BYTES_MAX};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::timeout;

/// Time limit for a running host to answer a ping.
const PING: Duration = Duration::from_secs(10);

/// A connection to a host.
pub(super) trait HostStream: AsyncRead + AsyncWrite + Unpin + Send + 'static {}

impl<S: AsyncRead + AsyncWrite + Unpin + Send + 'static> HostStream for S {}

/// The running host stopped before it answered.
#[derive(Debug, thiserror::Error)]
#[error("the running host stopped before it answered")]
pub(crate) struct HostGone;

/// The error for an answer that this version cannot read.
pub(super) const OTHER_VERSION: &str = "the running host has another version; restart it";

/// Asks a connected host for its description. `None` if it has stopped. `place` tells the user which
/// host this is.
pub(super) async fn ping(stream: impl HostStream, place: &str) -> anyhow::Result<Option<HostView>> {
    let ask = async {
        let request = Request::get("/v1/host").body(Bytes::new())?;
        let body = exchange(stream, request).await?.into_body();
        let json = body.collect().await.map_err(|_| HostGone)?.to_bytes();
        serde_json::from_slice(&json).context(OTHER_VERSION)
    };
    match timeout(PING, ask).await {
        Ok(Err(error)) if error.is::<HostGone>() => Ok(None),
        Ok(host) => host.map(Some),
        Err(_) => anyhow::bail!(
            "the running host ({place}) did not answer within {} seconds; retry later, or stop it",
            PING.as_secs()
        ),
    }
}

/// Sends a request to a connected host, and returns the head of its answer.
pub(super) async fn exchange(
    stream: impl HostStream,
    request: Request<Bytes>,
) -> anyhow::Result<Response<Body>> {
    let length = request.body().len();
    if length > REQUEST_BYTES_MAX {
        return Err(usage(format!(
            "the request is too large: {length} bytes; a running host accepts at most \
             {REQUEST_BYTES_MAX}"
        )));
    }
    let failed = |error: hyper::Error| {
        if error.is_parse() {
            anyhow::Error::new(error).context(OTHER_VERSION)
        } else {
            HostGone.into()
        }
    };
    let (mut host, connection) = http1::handshake(TokioIo::new(stream))
        .await
        .map_err(failed)?;
    // This comes first, because a request that is queued while its connection ends may get neither an answer nor an error.
    let answer = host.send_request(request.map(Full::new));
    // An error of the connection is also the error of the request or of the answer's body.
    tokio::spawn(connection);
    Ok(answer.await.map_err(failed)?.map(Body::new))
}
