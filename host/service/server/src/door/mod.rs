//! The front door: the listener for clients on the network.
//!
//! | module | responsibility |
//! |---|---|
//! | `places` | the number of connections, and which one gives way to a new one |
//! | `tls` | the certificate |
//! | `gateway` | which host answers, and whether this one is ready |
//! | `forward` | a request on its way to another host |
//! | `request` | one request: its token, and its way to the routes |
//! | `reset` | the end of a broken answer over HTTP/1.0 |
//! | `limits` | the rate, the open requests and the bodies of each client |
//!
//! The routes are those of the Unix socket. Each of them says which tokens it admits.

mod forward;
mod gateway;
pub(crate) mod limits;
mod places;
mod request;
mod reset;
mod sign_in;
mod tls;

pub use gateway::{Gateway, LeaderDoor, StandbyDoor};
pub use tls::TlsFiles;

use crate::connection::{HEAD_BYTES_MAX, ReadingClient};
use crate::handlers::webhooks;
use axum::body::Body;
use axum::response::Response;
use futures_util::future::{BoxFuture, FutureExt as _};
use gateway::Destination;
use http::Request;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use manes_engine::scheduling::quota::Quota;
use manes_runtime::manifest::Manifest;
use places::{Place, Places};
use reset::Resetting;
use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::time::sleep;
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;

/// The connections that the operating system keeps until the host accepts them.
const BACKLOG: u32 = 4096;
/// Time limit for the handshake and the head of the first request.
const GREETING: Duration = Duration::from_secs(10);
/// Time limit for the head of each further request. Load balancers keep idle connections for a minute.
const IDLE: Duration = Duration::from_secs(75);
/// Longest time in which a client reads nothing of an answer.
const UNREAD: Duration = Duration::from_secs(30);
/// Delay after a failure to accept a client.
const PAUSE: Duration = Duration::from_millis(100);
const FULL: &str = "HTTP/1.1 429 Too Many Requests\r\ncontent-type: application/json\r\nretry-after: 1\r\nconnection: close\r\n\r\n\
                    {\"code\":\"busy\",\"message\":\"the host has no room for another connection\"}";

/// The settings of a front door.
#[derive(Debug, Clone)]
pub struct DoorOptions {
    pub address: SocketAddr,
    pub tls: Option<TlsFiles>,
    /// The most connections.
    pub connections: u32,
}

/// A listener that has its port, and serves nobody yet.
pub struct FrontDoor {
    listener: TcpListener,
    url: String,
    tls: Option<tls::Certificate>,
    places: Places,
}

impl FrontDoor {
    /// Opens the port.
    ///
    /// # Errors
    /// The port is in use, or the certificate cannot be read.
    pub fn open(options: DoorOptions, descriptors: &Quota) -> Result<Self, String> {
        let DoorOptions {
            address,
            tls,
            connections,
        } = options;
        let tls = tls.map(tls::Certificate::read).transpose()?;
        let (listener, own) =
            listen(address).map_err(|error| format!("cannot listen at {address}: {error}"))?;
        let url = format!("{}://{own}", if tls.is_some() { "https" } else { "http" });
        Ok(Self {
            listener,
            url,
            tls,
            places: Places::new(
                Self::capacity(connections, descriptors),
                descriptors.clone(),
            ),
        })
    }

    /// How many of the wanted connections this process can have.
    #[must_use]
    pub fn capacity(connections: u32, descriptors: &Quota) -> u64 {
        // Requests to models and MCP servers can take the other two thirds.
        u64::from(connections).min(descriptors.total() / 3)
    }

    /// Checks that this host can verify the deliveries of all webhooks.
    ///
    /// # Errors
    /// A secret cannot be read.
    pub fn check_webhooks(manifest: &Manifest) -> Result<(), String> {
        manifest
            .webhook
            .iter()
            .try_for_each(|(name, section)| webhooks::read_key(manifest, name, section).map(drop))
    }

    /// The address of the listener, with its scheme.
    #[must_use]
    pub fn url(&self) -> &str {
        &self.url
    }

    /// Serves clients until `stop`. Then it finishes their requests.
    pub fn serve(
        mut self,
        gateway: Gateway,
        mut stop: oneshot::Receiver<()>,
    ) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let stopping = CancellationToken::new();
            let mut clients = JoinSet::new();
            loop {
                let accepted = tokio::select! {
                    // A message and a dropped sender both mean: stop.
                    _ = &mut stop => break,
                    Some(_) = clients.join_next() => continue,
                    accepted = self.listener.accept() => accepted,
                };
                match accepted.map(|accepted| (accepted, self.places.take())) {
                    Ok(((stream, _), Some(place))) => {
                        let connection = Connection {
                            gateway: gateway.clone(),
                            place,
                            stopping: stopping.child_token(),
                            is_secure: self.tls.is_some(),
                            lacks_chunks: Arc::default(),
                        };
                        clients.spawn(
                            connection
                                .serve(stream, self.tls.as_mut().map(tls::Certificate::acceptor)),
                        );
                        // A connection that has given way closes its descriptor now.
                        tokio::task::yield_now().await;
                    }
                    Ok(((stream, _), None)) if self.tls.is_none() => refuse(stream),
                    Ok(_) => {}
                    Err(error) => {
                        tracing::warn!(%error, "cannot accept a client");
                        sleep(PAUSE).await;
                    }
                }
            }
            drop(self.listener);
            stopping.cancel();
            while clients.join_next().await.is_some() {}
        })
    }
}

fn listen(address: SocketAddr) -> io::Result<(TcpListener, SocketAddr)> {
    let socket = if address.is_ipv4() {
        TcpSocket::new_v4()
    } else {
        TcpSocket::new_v6()
    }?;
    socket.set_reuseaddr(true)?;
    // Connections inherit this. Without it, the operating system delays small parts of a stream by 40 ms.
    socket.set_nodelay(true)?;
    socket.bind(address)?;
    let own = socket.local_addr()?;
    Ok((socket.listen(BACKLOG)?, own))
}

fn refuse(stream: TcpStream) {
    let _gone = stream
        .into_std()
        .and_then(|mut stream| io::Write::write(&mut stream, FULL.as_bytes()));
}

/// The connection of one client.
struct Connection {
    gateway: Gateway,
    place: Arc<Place>,
    stopping: CancellationToken,
    is_secure: bool,
    /// True once a request of HTTP/1.0 has arrived.
    lacks_chunks: Arc<AtomicBool>,
}

impl Connection {
    async fn serve(self, stream: TcpStream, tls: Option<TlsAcceptor>) {
        let has_greeted = CancellationToken::new();
        let stream = Resetting::new(stream, self.lacks_chunks.clone());
        let stream = ReadingClient::new(stream, UNREAD);
        let served = async {
            match tls {
                None => self.answer(stream, &has_greeted).await,
                Some(tls) => {
                    if let Some(Ok(stream)) = self
                        .stopping
                        .run_until_cancelled(Box::pin(tls.accept(stream)))
                        .await
                    {
                        self.answer(Box::new(stream), &has_greeted).await;
                    }
                }
            }
        };
        let mut served = pin!(served);
        tokio::select! {
            () = &mut served => {}
            () = self.place.lost() => {}
            Some(()) = has_greeted.run_until_cancelled(sleep(GREETING)) => {}
        }
    }

    fn dispatch(&self, mut request: Request<Body>) -> BoxFuture<'static, Response> {
        if self.is_secure {
            // A component learns its scheme from this, also behind the leader of another machine.
            request
                .headers_mut()
                .insert("x-forwarded-proto", http::HeaderValue::from_static("https"));
        }
        if request.version() < http::Version::HTTP_11 {
            self.lacks_chunks.store(true, Ordering::Relaxed);
            // Hosts pass a request on in another version.
            let mark = http::HeaderValue::from_static("true");
            request
                .headers_mut()
                .insert(crate::handlers::served::WHOLE, mark);
        }
        let probed = self.gateway.probe(request.uri().path());
        if let Some(answer) = probed.or_else(|| request::constant_answer(&request)) {
            return std::future::ready(answer).boxed();
        }
        let place = self.place.clone();
        match &*self.gateway.destination.borrow() {
            Destination::Own(own) => own.clone().answer(request, Some(place)).boxed(),
            _ => forward::answer(self.gateway.clone(), request, place).boxed(),
        }
    }

    async fn answer(
        &self,
        stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
        has_greeted: &CancellationToken,
    ) {
        let service = service_fn(|request: Request<Incoming>| {
            has_greeted.cancel();
            let answer = self.dispatch(request.map(Body::new));
            async { Ok::<_, Infallible>(answer.await) }
        });
        let connection = http1::Builder::new()
            .timer(TokioTimer::new())
            .header_read_timeout(IDLE)
            .max_buf_size(HEAD_BYTES_MAX)
            .serve_connection(TokioIo::new(stream), service);
        let mut connection = pin!(connection);
        if self
            .stopping
            .run_until_cancelled(connection.as_mut())
            .await
            .is_none()
        {
            connection.as_mut().graceful_shutdown();
            let _disconnected = connection.await;
        }
    }
}
