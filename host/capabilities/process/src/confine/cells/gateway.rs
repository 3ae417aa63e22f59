//! The host's side of a cell's network: its name server, and the connections that it opens.

use crate::cell::{Arrival, Layout};
use manes_connect::PrivateNetwork;
use std::io;
use std::os::fd::OwnedFd;
use std::sync::Arc;
use tokio::net::{TcpListener, TcpStream, UdpSocket};
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;

/// The most direct connections on one port. Each takes two descriptors of the host.
const CONNECTIONS_MAX: usize = 128;

/// What happens to a connection to an allowed address.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Passage {
    Open,
    WithPermit,
    Sealed,
}

/// Serves the sockets that a runner has opened, until the result is dropped.
pub(super) fn serve(
    mut sockets: impl Iterator<Item = OwnedFd>,
    network: &Arc<PrivateNetwork>,
    layout: &Layout,
    arrived: &mpsc::Sender<Arrival>,
) -> io::Result<JoinSet<io::Result<()>>> {
    let passage = match layout.attended {
        _ if layout.is_sealed => Passage::Sealed,
        Some(_) => Passage::WithPermit,
        None => Passage::Open,
    };
    let mut tasks = JoinSet::new();
    if let Some(names) = sockets.next().map(std::net::UdpSocket::from) {
        names.set_nonblocking(true)?;
        tasks.spawn(resolve(names.try_into()?, network.clone()));
    }
    for listener in sockets.map(std::net::TcpListener::from) {
        listener.set_nonblocking(true)?;
        tasks.spawn(accept(
            listener.try_into()?,
            network.clone(),
            passage,
            arrived.clone(),
        ));
    }
    Ok(tasks)
}

async fn resolve(socket: UdpSocket, network: Arc<PrivateNetwork>) -> io::Result<()> {
    let mut query = Vec::with_capacity(512);
    loop {
        query.clear();
        let (_, client) = socket.recv_buf_from(&mut query).await?;
        if let Some(reply) = network.reply(&query) {
            socket.send_to(&reply, client).await?;
        }
    }
}

async fn accept(
    listener: TcpListener,
    network: Arc<PrivateNetwork>,
    passage: Passage,
    arrived: mpsc::Sender<Arrival>,
) -> io::Result<()> {
    let mut open = JoinSet::new();
    loop {
        if open.len() >= CONNECTIONS_MAX {
            open.join_next().await;
        }
        let (inner, _) = listener.accept().await?;
        inner.set_nodelay(true)?;
        let arrival = match network.destination(inner.local_addr()?) {
            None => Arrival::Intercepted(inner),
            Some(address) => {
                open.spawn(forward(
                    inner,
                    address.to_string(),
                    passage,
                    arrived.clone(),
                ));
                continue;
            }
        };
        arrived.send(arrival).await.map_err(io::Error::other)?;
    }
}

async fn forward(
    mut inner: TcpStream,
    address: String,
    passage: Passage,
    arrived: mpsc::Sender<Arrival>,
) -> io::Result<()> {
    let _permit = match passage {
        Passage::WithPermit => {
            let ((permit, given), address) = (oneshot::channel(), address.clone());
            arrived
                .send(Arrival::Leaving { address, permit })
                .await
                .map_err(io::Error::other)?;
            Some(given.await.map_err(io::Error::other)?)
        }
        Passage::Open | Passage::Sealed => None,
    };
    let outer = match passage == Passage::Sealed {
        true => Err(io::ErrorKind::PermissionDenied.into()),
        false => TcpStream::connect(&address).await,
    };
    match outer {
        Ok(mut outer) => {
            outer.set_nodelay(true)?;
            tokio::io::copy_bidirectional(&mut inner, &mut outer)
                .await
                .map(drop)
        }
        Err(error) => {
            let why = error.to_string();
            arrived
                .send(Arrival::Failed {
                    address,
                    why,
                    stream: inner,
                })
                .await
                .map_err(io::Error::other)
        }
    }
}
