//! Outgoing HTTP. The policy has already checked method, host and path, and `connect` checks the address.
//!
//! Only HTTP/1.1 is supported. Redirects are not followed: a guest that wants to follow one sends a
//! new request, which the policy checks too.

use super::connect::{authorize, open};
use crate::journal::Journal;
use crate::provider::past::Past;
use crate::provider::per_user::ActingUser;
use crate::provider::secrets::{UserTokens, WholeBody, hide};
use crate::provider::user_secret::NoCredential;
use crate::provider::{GuestContext, SendableSecrets};
use crate::scheduling::quota::{QuotaShare, Quotas};
use bytes::{Bytes, BytesMut};
use futures_util::future::{BoxFuture, FutureExt as _, Shared};
use futures_util::stream;
use http::header::CONTENT_LENGTH;
use http::{HeaderMap, HeaderValue};
use http_body::{Body as _, Frame};
use http_body_util::Full;
use http_body_util::{BodyExt as _, StreamBody};
use hyper_util::rt::TokioIo;
use manes_format::ids::Digest;
use manes_format::value::Value;
use manes_policy::classifier::{normal_path, writing_method};
use manes_policy::grants::Grants;
use manes_system::Network;
use std::sync::Arc;
use std::time::Duration;
use wasmtime_wasi_http::{Error, RequestOptions, WasiBody, WasiHttpHooks};

/// The time to resolve the name, connect and complete the handshake, if the guest sets none.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// The time to the first byte, if the guest sets none. The attempt's deadline is usually shorter.
const FIRST_BYTE_TIMEOUT: Duration = Duration::from_secs(60);

/// The host's implementation of outgoing requests for wasi:http.
#[derive(Clone)]
pub(super) struct Dialler {
    /// The idempotency key of the call that sends the next request.
    pub(super) key: Option<Digest>,
    /// The network that is used.
    pub(super) network: Arc<dyn Network>,
    /// The agent that sends the requests.
    pub(super) agent: String,
    /// The quotas that each connection uses.
    pub(super) quotas: Quotas,
    /// Delays the data of a request's body until the records of this data are durable.
    pub(super) journal: Journal,
    /// The grants of the guest.
    pub(super) grants: Arc<Grants>,
    /// The credentials that requests can contain.
    pub(super) secrets: SendableSecrets,
    /// The fetch for which the last request of `wasi:http` waits, and whether that request may change something.
    pub(super) fetching: Option<(Fetch, bool)>,
    past: Option<Arc<dyn Past>>,
    /// The largest body that is collected for a credential.
    body_bytes_max: usize,
}

/// An extension of a request with a [`WholeBody`]: the trailers that follow it.
#[derive(Clone)]
struct Trailers(HeaderMap);

type Fetch = Shared<BoxFuture<'static, Result<UserTokens, NoCredential>>>;

/// The number of pieces of a request's body that may wait to be sent. The guest can continue to
/// write while earlier pieces become durable.
const BODY_PIECES: usize = 15;
/// The same if a request may be held until its body is whole. Each piece is recorded, so the limits of the records bound their size.
const HELD_BODY_PIECES: usize = 1 << 24;
/// The size of one piece in bytes.
const BODY_PIECE_BYTES: usize = 16 << 10;
/// Collected data is sent at this size. Collecting lets one sync of the ledger serve many small
/// writes.
const BODY_GATHERED_BYTES: usize = 64 << 10;

/// The largest body that is collected for the comparison with a recorded request. The records of an attempt hold less.
const COMPARED_BODY_BYTES_MAX: usize = 128 << 20;

/// Lets a server recognise a request that it has already answered.
const IDEMPOTENCY_KEY: http::HeaderName = http::HeaderName::from_static("idempotency-key");

type Connection = Box<dyn Future<Output = Result<(), Error>> + Send>;
type Exchange =
    Box<dyn Future<Output = Result<(http::Response<WasiBody>, Connection), Error>> + Send>;

/// The method by which a request with this body may change something.
pub(super) fn writes_by<B>(request: &http::Request<B>, body: &[u8]) -> Option<String> {
    let headers = request.headers().iter();
    let headers = headers.filter_map(|(name, value)| Some((name.as_str(), value.to_str().ok()?)));
    let (method, address) = (request.method().as_str(), request.uri().to_string());
    writing_method(method, &Vec::from_iter(headers), &address, body)
}

impl Dialler {
    pub(super) fn new(guest: &GuestContext, key: Option<Digest>) -> Self {
        Self {
            key,
            network: guest.journal.system().network.clone(),
            agent: guest.journal.subject().agent.clone(),
            quotas: guest.host.quotas.clone(),
            journal: guest.journal.clone(),
            grants: guest.grants.clone(),
            secrets: guest.host.secrets.clone(),
            fetching: None,
            past: guest.host.past.clone(),
            body_bytes_max: guest.environment.call_bytes_max,
        }
    }

    fn user(&self) -> Option<ActingUser> {
        ActingUser::of(&self.journal.subject().audience)
    }

    /// The fetch of the user's credentials, if a request needs one. It has a time limit of its own.
    pub(super) fn fetch(&self, request: &http::Request<WasiBody>) -> Option<Fetch> {
        let fetch = self.secrets.fetch(request, &self.grants, self.user())?;
        let journal = self.journal.clone();
        Some(
            async move { journal.without_deadline(fetch).await }
                .boxed()
                .shared(),
        )
    }

    /// Takes back the effect that the call path has counted for a request which was not sent.
    pub(super) fn take_back(&self, is_write: bool, agent_call: u64) {
        if self.key.is_some() && is_write {
            self.journal.subject().effects.take_back(agent_call);
        }
    }

    /// Adds the idempotency key and the credentials. Returns the credentials that the response must not show.
    ///
    /// # Errors
    /// The guest may not send a credential with this request.
    pub(super) fn prepare(
        &self,
        request: &mut http::Request<WasiBody>,
        tokens: &UserTokens,
    ) -> Result<Vec<Bytes>, String> {
        // The key is the same in every attempt. A key that the guest sets itself is kept. Requests
        // that only read need no key.
        if let Some(key) = self.key.filter(|_| writes_by(request, &[]).is_some())
            && let Ok(value) = http::HeaderValue::from_str(&key.to_string())
        {
            request
                .headers_mut()
                .entry(IDEMPOTENCY_KEY)
                .or_insert(value);
        }
        let revealed = self.secrets.reveal(request, &self.grants, tokens);
        put_whole_body(request);
        revealed
            .inspect_err(|why| tracing::warn!(agent = self.agent, "a request was not sent: {why}"))
    }

    /// Sends a prepared request over a connection that has the descriptor `connection`. The response hides `secrets`.
    pub(super) fn send(
        &self,
        request: http::Request<WasiBody>,
        options: RequestOptions,
        (connection, secrets): (QuotaShare, Vec<Bytes>),
    ) -> impl Future<Output = Result<(http::Response<WasiBody>, Connection), Error>> + Send + use<>
    {
        let (network, lookups, agent) = (
            self.network.clone(),
            self.quotas.lookups.clone(),
            self.agent.clone(),
        );
        let (credentials, user) = (self.secrets.clone(), self.user());
        async move {
            let lookup = tokio::time::timeout(CONNECT_TIMEOUT, lookups.wait_for_one(&agent)).await;
            let lookup = lookup.map_err(|_| Error::ConnectionLimitReached)?;
            let (response, connection) =
                send(network, request, options, (lookup, connection)).await?;
            if response.status() == http::StatusCode::UNAUTHORIZED {
                credentials.renew(&secrets, user.as_ref()).await;
            }
            Ok((hide(response, secrets), connection))
        }
    }

    /// Sends a request of `wasi:http`, after fetching the user's credentials if it needs them.
    fn exchange(
        &mut self,
        request: http::Request<WasiBody>,
        options: Option<RequestOptions>,
    ) -> Exchange {
        if self.secrets.need_body(&request, &self.grants) {
            let mut dialler = self.clone();
            return Box::new(async move {
                let request = with_whole_body(request, dialler.body_bytes_max).await?;
                Box::into_pin(dialler.exchange(request, options)).await
            });
        }
        let Some(fetch) = self.fetch(&request) else {
            return self.start(request, options, &UserTokens::new());
        };
        let dialler = self.clone();
        self.fetching = Some((fetch.clone(), writes_by(&request, &[]).is_some()));
        Box::new(async move {
            let tokens = fetch
                .await
                .map_err(|lack| Error::InternalError(Some(internal_error(lack))))?;
            Box::into_pin(dialler.start(request, options, &tokens)).await
        })
    }

    /// Prepares and sends a request of `wasi:http`.
    fn start(
        &self,
        mut request: http::Request<WasiBody>,
        options: Option<RequestOptions>,
        tokens: &UserTokens,
    ) -> Exchange {
        let secrets = match self.prepare(&mut request, tokens) {
            Ok(secrets) => secrets,
            Err(why) => {
                let denied = Error::InternalError(Some(internal_error(NoCredential::Denied(why))));
                return Box::new(std::future::ready(Err(denied)));
            }
        };
        let request = request.map(|body| delay_until_recorded(body, self.journal.clone()));
        let Ok(connection) = self.quotas.descriptors.take(&self.agent, 1) else {
            return Box::new(std::future::ready(Err(Error::ConnectionLimitReached)));
        };
        Box::new(self.send(request, options.unwrap_or_default(), (connection, secrets)))
    }
}

fn whole(body: Bytes) -> WasiBody {
    Full::new(body)
        .map_err(|never| match never {})
        .boxed_unsync()
}

fn with_trailers(body: Bytes, trailers: Option<HeaderMap>) -> WasiBody {
    let Some(trailers) = trailers else {
        return whole(body);
    };
    let frames = [Frame::data(body), Frame::trailers(trailers)];
    StreamBody::new(stream::iter(frames.map(Ok::<_, Error>))).boxed_unsync()
}

/// The whole body of a request and its trailers, for the comparison with a recorded one.
async fn collect_body(mut body: WasiBody) -> Result<(Bytes, Option<HeaderMap>), Error> {
    let (mut all, mut trailers) = (BytesMut::new(), None);
    while let Some(frame) = body.frame().await {
        match frame?.into_data() {
            Ok(data) if all.len() + data.len() > COMPARED_BODY_BYTES_MAX => {
                return Err(Error::InternalError(Some(format!(
                    "the body of this request is larger than {} MiB, so it cannot be compared with the recorded ones",
                    COMPARED_BODY_BYTES_MAX >> 20
                ))));
            }
            Ok(data) => all.extend_from_slice(&data),
            Err(frame) => trailers = frame.into_trailers().ok(),
        }
    }
    Ok((all.freeze(), trailers))
}

/// Waits for the body of a request. A guest that has announced its length may wait for the response before it finishes the body.
/// HTTP/1.1 has no trailers after such a body.
async fn with_whole_body(
    request: http::Request<WasiBody>,
    bytes_max: usize,
) -> Result<http::Request<WasiBody>, Error> {
    let (mut head, mut body) = request.into_parts();
    let length = head.headers.get(CONTENT_LENGTH);
    let length = length.and_then(|length| length.to_str().ok()?.parse::<usize>().ok());
    let (mut all, mut trailers) = (BytesMut::new(), None);
    while length.is_none_or(|length| all.len() < length)
        && let Some(frame) = body.frame().await
    {
        match frame?.into_data() {
            Ok(data) if all.len() + data.len() > bytes_max => {
                let why = format!(
                    "a secret with `field` needs the whole body of this request, which is larger than the limit call_kib = {}; raise that limit",
                    bytes_max >> 10
                );
                let denied = internal_error(NoCredential::Denied(why));
                return Err(Error::InternalError(Some(denied)));
            }
            Ok(data) => all.extend_from_slice(&data),
            Err(frame) => trailers = frame.into_trailers().ok(),
        }
    }
    let all = all.freeze();
    head.extensions.insert(WholeBody(all.clone()));
    if let Some(trailers) = trailers.clone() {
        head.extensions.insert(Trailers(trailers));
    }
    Ok(http::Request::from_parts(
        head,
        with_trailers(all, trailers),
    ))
}

/// Makes the [`WholeBody`] of a request its body, because a credential may have changed it.
fn put_whole_body(request: &mut http::Request<WasiBody>) {
    let trailers = request.extensions_mut().remove::<Trailers>();
    if let Some(WholeBody(body)) = request.extensions_mut().remove::<WholeBody>()
        && !body.is_empty()
    {
        // Only a body without a length is sent in chunks, which trailers can follow.
        if trailers.is_none() || request.headers().contains_key(CONTENT_LENGTH) {
            request
                .headers_mut()
                .insert(CONTENT_LENGTH, body.len().into());
        }
        *request.body_mut() = with_trailers(body, trailers.map(|trailers| trailers.0));
    }
}

/// The response in a result of `http-calls`.
fn response(result: Value) -> Option<http::Response<WasiBody>> {
    let Value::Result(Ok(Some(value))) = result else {
        return None;
    };
    let (Value::U16(status), Value::List(headers), Value::Bytes(body)) = (
        value.field("status")?,
        value.field("headers")?,
        value.field("body")?,
    ) else {
        return None;
    };
    let mut response = http::Response::builder().status(*status);
    for header in headers {
        if let Value::Tuple(pair) = header
            && let [name, value] = pair.as_slice()
        {
            response = response.header(name.as_str()?, value.as_str()?);
        }
    }
    response.body(whole(body.clone().into())).ok()
}

/// The text of the error in `wasi:http`. The HTTP client of the SDKs knows its beginning.
pub(super) fn internal_error(lack: NoCredential) -> String {
    match lack {
        NoCredential::Denied(why) => format!("denied: {why}"),
        NoCredential::Unavailable(why) => why,
    }
}

impl WasiHttpHooks for Dialler {
    fn send_request(
        &mut self,
        request: http::Request<WasiBody>,
        options: Option<RequestOptions>,
        _sent: Connection,
    ) -> Exchange {
        if let Some(past) = self.past.clone() {
            let mut real = self.clone();
            return Box::new(async move {
                let (head, body) = request.into_parts();
                let (body, trailers) = collect_body(body).await?;
                let request =
                    http::Request::from_parts(head, with_trailers(body.clone(), trailers));
                let method = writes_by(&request, &body);
                let method = method.unwrap_or_else(|| request.method().to_string());
                let address = request.uri().to_string();
                match past.respond(real.journal.subject(), &method, &address, &body) {
                    None => Box::into_pin(real.exchange(request, options)).await,
                    Some(recorded) => {
                        let response = recorded
                            .ok()
                            .flatten()
                            .and_then(response)
                            .ok_or(Error::DestinationNotFound)?;
                        Ok((response, Box::new(std::future::ready(Ok(()))) as Connection))
                    }
                }
            });
        }
        self.exchange(request, options)
    }

    fn p2_outgoing_body_buffer_chunks(&mut self) -> usize {
        match self.grants.may_await_bodies() {
            true => HELD_BODY_PIECES,
            false => BODY_PIECES,
        }
    }

    fn p2_outgoing_body_chunk_size(&mut self) -> usize {
        BODY_PIECE_BYTES
    }
}

/// The same body, but each part is sent only after the call that wrote it is durable in the ledger.
fn delay_until_recorded(body: WasiBody, journal: Journal) -> WasiBody {
    if body.is_end_stream() {
        return body;
    }
    let parts = stream::unfold(
        (body, journal, None),
        |(mut body, journal, mut held)| async move {
            let first = match held.take() {
                Some(frame) => frame,
                None => body.frame().await?,
            };
            let part = match first.map(Frame::into_data) {
                Ok(Ok(data)) => {
                    let (data, next) = collect_available(&mut body, data).await;
                    held = next;
                    Ok(Frame::data(data))
                }
                Ok(Err(trailers)) => Ok(trailers),
                Err(error) => Err(error),
            };
            let part = match journal.durable_before_sending().await {
                Ok(()) => part,
                Err(error) => Err(Error::InternalError(Some(error.to_string()))),
            };
            Some((part, (body, journal, held)))
        },
    );
    StreamBody::new(parts).boxed_unsync()
}

/// Adds the data that is already available to `data`, up to a maximum size. Returns the frame that
/// ended the collection too, if there was one.
async fn collect_available(
    body: &mut WasiBody,
    data: Bytes,
) -> (Bytes, Option<Result<Frame<Bytes>, Error>>) {
    let mut gathered = BytesMut::from(data);
    while gathered.len() < BODY_GATHERED_BYTES {
        // Polled once, to take only the data that is already available.
        let next = tokio::select! {
            biased;
            frame = body.frame() => frame,
            () = std::future::ready(()) => break,
        };
        match next {
            Some(Ok(frame)) => match frame.into_data() {
                Ok(more) => gathered.extend_from_slice(&more),
                Err(trailers) => return (gathered.freeze(), Some(Ok(trailers))),
            },
            Some(Err(error)) => return (gathered.freeze(), Some(Err(error))),
            None => break,
        }
    }
    (gathered.freeze(), None)
}

async fn send(
    network: Arc<dyn Network>,
    mut request: http::Request<WasiBody>,
    options: RequestOptions,
    (lookup, connection): (QuotaShare, QuotaShare),
) -> Result<(http::Response<WasiBody>, Connection), Error> {
    let connect = options.connect_timeout.unwrap_or(CONNECT_TIMEOUT);
    let stream = tokio::time::timeout(connect, open(&network, request.uri(), lookup)).await;
    let (stream, proxy) = stream.map_err(|_| Error::ConnectionTimeout)??;
    let (mut sender, driver) = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await?;
    // A path that has only a query is completed to `/?query`, as the policy reads it.
    let path = request
        .uri()
        .path_and_query()
        .map_or("", http::uri::PathAndQuery::as_str);
    let path = if path.starts_with('/') {
        path.to_owned()
    } else {
        format!("/{path}")
    };
    // The server gets exactly the address on which the policy decided. Otherwise the spelling could carry other
    // data.
    let mut path = normal_path(&path).ok_or(Error::HttpRequestUriInvalid)?;
    if let (Some(proxy), Some(server)) = (proxy, request.uri().authority()) {
        path = format!("http://{}{path}", server.as_str().to_ascii_lowercase());
        authorize(&mut request, &proxy);
    }
    *request.uri_mut() = path.parse().map_err(|_| Error::HttpRequestUriInvalid)?;
    if let Some(host) = request.headers_mut().get_mut(http::header::HOST) {
        let lower = host.as_bytes().to_ascii_lowercase();
        *host = HeaderValue::from_bytes(&lower).map_err(|_| Error::HttpRequestUriInvalid)?;
    }
    // This comes first, because a request that is queued while its connection ends may get neither an answer nor an error.
    let response = sender.send_request(request);
    // The task is aborted when its handle is dropped. wasi:http drops it together with the
    // response.
    let driver = wasmtime_wasi::runtime::spawn(async move {
        let ended = driver.await;
        drop(connection);
        ended
    });
    let first_byte = options.first_byte_timeout.unwrap_or(FIRST_BYTE_TIMEOUT);
    let response = tokio::time::timeout(first_byte, response).await;
    let response = response.map_err(|_| Error::ConnectionReadTimeout)??;
    let wait: Connection = Box::new(async move { driver.await.map_err(Error::from) });
    Ok((
        response.map(|body| body.map_err(Error::from).boxed_unsync()),
        wait,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(trailers: Option<HeaderMap>) -> http::Request<WasiBody> {
        http::Request::new(with_trailers(Bytes::from(vec![b'a'; 2048]), trailers))
    }

    #[tokio::test]
    async fn a_body_that_gets_a_credential_keeps_its_trailers() {
        let mut sum = HeaderMap::new();
        sum.insert("x-sum", HeaderValue::from_static("7"));
        for trailers in [Some(sum), None] {
            let held = with_whole_body(request(trailers.clone()), 2048).await;
            let mut held = held.unwrap();
            held.extensions_mut()
                .insert(WholeBody(Bytes::from_static(b"revealed")));
            put_whole_body(&mut held);
            let length = held.headers().get(CONTENT_LENGTH).cloned();
            assert_eq!(
                length,
                trailers.is_none().then(|| HeaderValue::from(8_usize))
            );
            let sent = held.into_body().collect().await.unwrap();
            assert_eq!(sent.trailers(), trailers.as_ref());
            assert_eq!(sent.to_bytes(), "revealed");
        }
    }

    #[tokio::test]
    async fn a_body_over_the_limit_is_not_collected() {
        let refused = with_whole_body(request(None), 1024).await;
        let Err(Error::InternalError(Some(why))) = refused else {
            panic!("the body was collected");
        };
        assert!(why.contains("call_kib = 1;"), "{why}");
    }
}
