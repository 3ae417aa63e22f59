//! Outgoing connections.

use futures_util::future::BoxFuture;
use std::fmt::Debug;
use std::io;
use std::net::SocketAddr;
use tokio::io::{AsyncRead, AsyncWrite};

/// A bidirectional byte stream.
pub trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

/// The future result of a network operation.
pub type NetworkFuture<'a, T> = BoxFuture<'a, io::Result<T>>;

/// Opens outgoing connections. It enforces no policy: the host has already checked the request.
pub trait Network: Send + Sync + Debug {
    /// The addresses of a host name. An IP address resolves to itself.
    fn resolve<'a>(&'a self, host: &'a str, port: u16) -> NetworkFuture<'a, Vec<SocketAddr>>;
    /// True if connections need no TLS, because no data leaves the process, as in a test.
    fn is_secured(&self) -> bool {
        false
    }
    /// Opens a connection.
    fn connect(&self, address: SocketAddr) -> NetworkFuture<'_, Box<dyn Stream>>;
}

/// The operating system's network.
#[derive(Debug)]
pub struct SystemNetwork;

impl Network for SystemNetwork {
    fn resolve<'a>(&'a self, host: &'a str, port: u16) -> NetworkFuture<'a, Vec<SocketAddr>> {
        Box::pin(async move { Ok(tokio::net::lookup_host((host, port)).await?.collect()) })
    }

    fn connect(&self, address: SocketAddr) -> NetworkFuture<'_, Box<dyn Stream>> {
        Box::pin(async move {
            Ok(Box::new(tokio::net::TcpStream::connect(address).await?) as Box<dyn Stream>)
        })
    }
}
