//! Connections between enrolled hosts. Other users of the server can interrupt them, but not read or change them.

use crate::connection::{BUFFER_BYTES, RemoteListener};
use crate::handshake::Handshake;
use crate::identity::HostIdentity;
use crate::nats::NatsServer;
use crate::server::ServerError;
use manes_format::ids::PublicKey;
use manes_ledger::Ledger;
use std::future::pending;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt as _, DuplexStream};
use tokio::sync::{Semaphore, watch};
use tokio::time::{sleep, timeout};

/// Time limit for a handshake.
const HANDSHAKE_MAX: Duration = Duration::from_secs(3);
/// Number of handshakes that a listener performs at the same time.
const HANDSHAKES_MAX: usize = 256;
/// Time between two readings of the enrolled keys, while the ledger grows.
const KEYS_EVERY: Duration = Duration::from_millis(100);

/// The purpose of a connection from a standby to the leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PeerService {
    /// The standby runs attempts.
    Work,
    /// The standby passes on the requests at its front door.
    Door,
    /// The standby reports the outcomes of writes that it could not record.
    Outcomes,
}

impl PeerService {
    /// The last part of the subject for new connections.
    const fn subject(self) -> &'static str {
        match self {
            Self::Work => "work",
            Self::Door => "door",
            Self::Outcomes => "outcomes",
        }
    }

    fn handshake(self, own: &HostIdentity, accepted: Vec<PublicKey>) -> io::Result<Handshake> {
        let purpose = format!("manes/{}/{}", own.ledger, self.subject());
        Ok(Handshake {
            own: own.key()?,
            accepted,
            purpose,
        })
    }
}

/// Accepts the connections of enrolled hosts for one service.
#[derive(Debug)]
pub struct PeerListener {
    requests: RemoteListener,
    service: PeerService,
    own: HostIdentity,
}

impl PeerListener {
    pub(crate) async fn open(
        server: &NatsServer,
        service: PeerService,
        own: HostIdentity,
    ) -> Result<Self, ServerError> {
        let requests = server.listen(service.subject()).await?;
        Ok(Self {
            requests,
            service,
            own,
        })
    }

    /// Runs `serve` for each host that proves a key of `ledger`. Each connection has its own task, which outlives this
    /// future. The connection ends when its key is revoked.
    pub async fn serve<F: Future<Output = ()> + Send>(
        mut self,
        ledger: Arc<dyn Ledger>,
        serve: impl FnOnce(PublicKey, DuplexStream) -> F + Clone + Send + 'static,
    ) {
        let (keys, enrolled) = watch::channel(ledger.other_hosts().await.unwrap_or_default());
        tokio::spawn(follow_keys(ledger, keys));
        let handshakes = Arc::new(Semaphore::new(HANDSHAKES_MAX));
        while let Ok(stream) = self.requests.accept().await {
            let Ok(turn) = handshakes.clone().try_acquire_owned() else {
                continue;
            };
            let handshake = self.service.handshake(&self.own, enrolled.borrow().clone());
            let (enrolled, serve) = (enrolled.clone(), serve.clone());
            tokio::spawn(async move {
                let secured =
                    async { timeout(HANDSHAKE_MAX, Box::pin(handshake?.accept(stream))).await? }
                        .await;
                drop(turn);
                match secured {
                    Ok((stream, key)) => serve(key, relay(stream, revoked(key, enrolled))).await,
                    Err(error) => tracing::debug!(%error, "the leader has refused a connection"),
                }
            });
        }
    }
}

/// Keeps `keys` up to date until the ledger is closed.
async fn follow_keys(ledger: Arc<dyn Ledger>, keys: watch::Sender<Vec<PublicKey>>) {
    let mut durable = ledger.durable();
    durable.mark_changed();
    while durable.changed().await.is_ok()
        && let Ok(enrolled) = ledger.other_hosts().await
    {
        keys.send_replace(enrolled);
        sleep(KEYS_EVERY).await;
    }
}

async fn revoked(key: PublicKey, mut enrolled: watch::Receiver<Vec<PublicKey>>) {
    let is_closed = enrolled
        .wait_for(|keys| !keys.contains(&key))
        .await
        .is_err();
    if is_closed {
        // The last answers of this host still have to arrive.
        pending::<()>().await;
    }
}

/// Connects to the host with the key `leader`, until `end` resolves. `None` if no host accepts connections.
pub(crate) async fn connect(
    server: &NatsServer,
    service: PeerService,
    own: &HostIdentity,
    leader: PublicKey,
    end: impl Future<Output = ()> + Send + 'static,
) -> io::Result<Option<DuplexStream>> {
    let stream = server.connect_to_leader(service.subject()).await;
    let Some(stream) = stream.map_err(io::Error::other)? else {
        return Ok(None);
    };
    let handshake = service.handshake(own, vec![leader])?;
    let (stream, _) = timeout(HANDSHAKE_MAX, Box::pin(handshake.connect(stream))).await??;
    Ok(Some(relay(stream, end)))
}

/// The same stream, which is cut when `end` resolves, whichever task holds it then.
fn relay(
    stream: impl AsyncRead + AsyncWrite + Send + 'static,
    end: impl Future<Output = ()> + Send + 'static,
) -> DuplexStream {
    let (near, far) = tokio::io::duplex(BUFFER_BYTES);
    let ((from_peer, to_peer), (from_near, to_near)) =
        (tokio::io::split(stream), tokio::io::split(far));
    tokio::spawn(async move {
        tokio::select! {
            biased;
            () = end => {}
            _ = async { tokio::join!(pass(from_peer, to_near), pass(from_near, to_peer)) } => {}
        }
    });
    near
}

/// An error ends only this direction, so that the last bytes in the other one arrive.
async fn pass(mut from: impl AsyncRead + Unpin, mut to: impl AsyncWrite + Unpin) {
    let _broken = tokio::io::copy(&mut from, &mut to).await;
    let _closed = to.shutdown().await;
}
