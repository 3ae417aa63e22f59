//! The Unix socket of a running host, in a folder that only this user can enter.
//!
//! The host and the client ask the operating system which user is at the other end. The host serves
//! no other user, and the client trusts no other user.

use crate::connection;
use axum::Router;
use manes_system::os::SocketPath;
use manes_system::private::{self, PrivateError};
use std::fs::{self, Permissions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use thiserror::Error;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream, UnixListener, UnixStream};
use tokio::sync::{Semaphore, oneshot};
use tokio::task::JoinSet;

/// Clients that are sending their request at the same time. Further clients wait, at no cost.
const ARRIVING_MAX: usize = 32;
/// Clients at the same time, including clients that wait for the end of a flow or read a stream.
const CLIENTS_MAX: usize = 256;
/// Delay after a failure to accept a client.
const PAUSE: Duration = Duration::from_secs(1);

/// The reason why the socket cannot be used.
#[derive(Debug, Error)]
pub enum SocketError {
    /// The folder of the socket cannot be used.
    #[error(transparent)]
    Folder(#[from] PrivateError),
    /// The host cannot listen at the socket.
    #[error("failed to create the control interface {}: {source}", socket.display())]
    Listen {
        socket: PathBuf,
        /// The error of the operating system.
        source: io::Error,
    },
    /// The client cannot connect to the socket.
    #[error("failed to reach the running host at {}: {source}", socket.display())]
    Connect {
        socket: PathBuf,
        /// The error of the operating system.
        source: io::Error,
    },
    /// Another user listens at the socket.
    #[error(
        "{} belongs to another user, not to your host: remove that file",
        socket.display()
    )]
    OtherUser { socket: PathBuf },
}

/// Listens at `socket`. The caller holds the ledger's lock, so no other host can be listening
/// there.
///
/// # Errors
/// The folder of the socket cannot be used, or the operating system refused the socket.
pub fn listen(socket: &Path) -> Result<UnixListener, SocketError> {
    let failed = |source| SocketError::Listen {
        socket: socket.to_owned(),
        source,
    };
    private::create(folder(socket)).map_err(failed)?;
    let folder =
        private::open(folder(socket))?.ok_or_else(|| failed(ErrorKind::NotFound.into()))?;
    let path = SocketPath::new(folder, socket).map_err(failed)?;
    match fs::remove_file(&path) {
        Err(error) if error.kind() != ErrorKind::NotFound => return Err(failed(error)),
        Ok(()) | Err(_) => {}
    }
    let listener = UnixListener::bind(&path).map_err(failed)?;
    fs::set_permissions(&path, Permissions::from_mode(0o600)).map_err(failed)?;
    Ok(listener)
}

/// Connects to the host at `socket`; `None` if no host is running.
///
/// # Errors
/// The folder of the socket cannot be used, another user listens there, or the operating system
/// refused the connection.
pub async fn connect(socket: &Path) -> Result<Option<UnixStream>, SocketError> {
    let failed = |source| SocketError::Connect {
        socket: socket.to_owned(),
        source,
    };
    let Some(folder) = private::open(folder(socket))? else {
        return Ok(None);
    };
    let path = SocketPath::new(folder, socket).map_err(failed)?;
    let stream = match UnixStream::connect(&path).await {
        // A killed host leaves its socket behind. The connection is reset if the host is killed just now.
        Err(error)
            if matches!(
                error.kind(),
                ErrorKind::NotFound | ErrorKind::ConnectionRefused | ErrorKind::ConnectionReset
            ) =>
        {
            return Ok(None);
        }
        stream => stream.map_err(failed)?,
    };
    if !is_trusted(&stream).map_err(failed)? {
        return Err(SocketError::OtherUser {
            socket: socket.to_owned(),
        });
    }
    Ok(Some(stream))
}

fn folder(socket: &Path) -> &Path {
    socket.parent().unwrap_or(Path::new("."))
}

fn is_trusted(stream: &UnixStream) -> io::Result<bool> {
    Ok(private::is_trusted(stream.peer_cred()?.uid()))
}

/// Accepts the connections of clients.
pub trait ClientListener: Send {
    /// The connection to a client.
    type Stream: AsyncRead + AsyncWrite + Unpin + Send + 'static;

    /// The next client.
    fn accept(&mut self) -> impl Future<Output = io::Result<Self::Stream>> + Send;
}

impl ClientListener for UnixListener {
    type Stream = UnixStream;

    async fn accept(&mut self) -> io::Result<UnixStream> {
        loop {
            let (stream, _) = Self::accept(self).await?;
            // This comes before anything is read.
            if matches!(is_trusted(&stream), Ok(true)) {
                return Ok(stream);
            }
        }
    }
}

impl ClientListener for TcpListener {
    type Stream = TcpStream;

    async fn accept(&mut self) -> io::Result<TcpStream> {
        let (stream, _) = Self::accept(self).await?;
        // Otherwise the operating system delays the end of an answer by 40 ms. A client that has gone away is
        // noticed later.
        let _disconnected = stream.set_nodelay(true);
        Ok(stream)
    }
}

/// Serves clients until `stop`. Then it finishes the requests of the connected clients.
///
/// `api` has the routes with the authentication for clients of this listener.
pub async fn serve(
    mut listener: impl ClientListener,
    api: Router,
    mut stop: oneshot::Receiver<()>,
) {
    let arriving = Arc::new(Semaphore::new(ARRIVING_MAX));
    let mut clients = JoinSet::new();
    loop {
        let (place, accepted) = tokio::select! {
            // A message and a dropped sender both mean: stop.
            _ = &mut stop => break,
            // Only a stop may interrupt this, because a listener can be halfway through accepting a client.
            next = async {
                while clients.try_join_next().is_some() {}
                if clients.len() >= CLIENTS_MAX {
                    clients.join_next().await;
                }
                (arriving.clone().acquire_owned().await, listener.accept().await)
            } => next,
        };
        match accepted {
            Ok(stream) => {
                clients.spawn(connection::serve(stream, api.clone(), place));
            }
            // Usually too many files are open. The client keeps waiting until some are closed.
            Err(error) => {
                tracing::warn!(%error, "cannot accept a client; the host repeats this in a second");
                tokio::time::sleep(PAUSE).await;
            }
        }
    }
    drop(listener);
    while clients.join_next().await.is_some() {}
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream, duplex};
    use tokio::sync::mpsc;

    /// Needs a moment between taking a client and returning it, like a listener on NATS.
    struct Slow(mpsc::UnboundedReceiver<DuplexStream>);

    impl ClientListener for Slow {
        type Stream = DuplexStream;

        async fn accept(&mut self) -> io::Result<DuplexStream> {
            let Some(stream) = self.0.recv().await else {
                return std::future::pending().await;
            };
            tokio::time::sleep(Duration::from_millis(20)).await;
            Ok(stream)
        }
    }

    #[tokio::test]
    async fn a_client_that_leaves_does_not_cut_off_one_that_arrives() {
        let (arrive, arrivals) = mpsc::unbounded_channel();
        let (_stop, stop) = oneshot::channel();
        tokio::spawn(serve(Slow(arrivals), Router::new(), stop));
        let [(leaving, first), (mut arriving, second)] = [duplex(1024), duplex(1024)];
        drop(leaving);
        arrive.send(first).unwrap();
        arrive.send(second).unwrap();
        let request = b"GET / HTTP/1.1\r\nhost: manes\r\nconnection: close\r\n\r\n";
        arriving.write_all(request).await.unwrap();
        let mut answer = String::new();
        arriving.read_to_string(&mut answer).await.unwrap();
        assert!(answer.starts_with("HTTP/1.1 404"), "{answer}");
    }
}
