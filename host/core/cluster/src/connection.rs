//! Connections from other machines to the host that leads, over its server.
//!
//! A connection carries bytes in both directions, like a socket. So a command uses the same API of the
//! leader on every machine, and other hosts run attempts for the leader. Each direction is a subject, and its messages are numbered, because the
//! server may drop messages for a slow reader.

use crate::nats::NatsServer;
use crate::server::ServerError;
use async_nats::{Client, RequestErrorKind, Subscriber};
use bytes::{BufMut as _, Bytes, BytesMut};
use futures_util::StreamExt as _;
use std::io::{self, ErrorKind};
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream, ReadHalf, WriteHalf};
use tokio::time::{Instant, timeout};

/// Bytes that wait in each direction of a connection.
pub(crate) const BUFFER_BYTES: usize = 64 << 10;
/// Longest time without a message in an open connection. Each side sends one more often.
const SILENCE_MAX: Duration = Duration::from_secs(3);
/// Time after which an idle side sends an empty message.
const IDLE_MAX: Duration = Duration::from_millis(500);
/// Longest name of a connection. The server disconnects a client that uses a very long subject.
const NAME_BYTES_MAX: usize = 64;
/// Bytes of a message before its data: its number, and whether it is the last one.
const HEAD_BYTES: usize = 9;

/// Accepts the connections of other machines for one service.
#[derive(Debug)]
pub struct RemoteListener {
    client: Client,
    requests: Subscriber,
}

impl RemoteListener {
    /// The next connection.
    ///
    /// # Errors
    /// The client has stopped.
    pub async fn accept(&mut self) -> io::Result<DuplexStream> {
        while let Some(request) = self.requests.next().await {
            let Ok(connection) = std::str::from_utf8(&request.payload) else {
                continue;
            };
            let Some(reply) = request.reply else { continue };
            // Only subjects below the one of the request belong to this ledger.
            let prefix = format!("{}.", request.subject);
            let name = connection.strip_prefix(&prefix).unwrap_or_default();
            if !(1..=NAME_BYTES_MAX).contains(&name.len())
                || !name.bytes().all(|byte| byte.is_ascii_alphanumeric())
            {
                continue;
            }
            let incoming = self.client.subscribe(format!("{connection}.up")).await;
            let answered = self.client.publish(reply, Bytes::new()).await;
            if let (Ok(incoming), Ok(())) = (incoming, answered) {
                let outgoing = format!("{connection}.down");
                return Ok(open(self.client.clone(), outgoing, incoming));
            }
        }
        Err(ErrorKind::NotConnected.into())
    }
}

impl NatsServer {
    /// Accepts connections to this host, which leads the ledger.
    ///
    /// # Errors
    /// The client has stopped.
    pub(crate) async fn listen(&self, service: &str) -> Result<RemoteListener, ServerError> {
        let client = self.client().clone();
        let requests = client.subscribe(self.subject(service)).await;
        Ok(RemoteListener {
            client,
            requests: requests.map_err(ServerError::new)?,
        })
    }

    /// Connects to the host that leads the ledger. `None` if no host accepts connections.
    ///
    /// # Errors
    /// The server or the host did not answer.
    pub(crate) async fn connect_to_leader(
        &self,
        service: &str,
    ) -> Result<Option<DuplexStream>, ServerError> {
        self.connect_at(self.subject(service)).await
    }

    /// Connects to the host that listens at this subject.
    pub(crate) async fn connect_at(
        &self,
        connect: String,
    ) -> Result<Option<DuplexStream>, ServerError> {
        let client = self.client().clone();
        let unique = client.new_inbox();
        let unique = unique.rsplit('.').next().unwrap_or_default();
        let connection = format!("{connect}.{unique}");
        let incoming = client.subscribe(format!("{connection}.down")).await;
        let incoming = incoming.map_err(ServerError::new)?;
        match client.request(connect, connection.clone().into()).await {
            Ok(_) => Ok(Some(open(client, format!("{connection}.up"), incoming))),
            Err(error) if error.kind() == RequestErrorKind::NoResponders => Ok(None),
            Err(error) => Err(ServerError::new(error)),
        }
    }
}

/// The near end of a connection.
fn open(client: Client, outgoing: String, incoming: Subscriber) -> DuplexStream {
    let (near, far) = tokio::io::duplex(BUFFER_BYTES);
    let (read, write) = tokio::io::split(far);
    tokio::spawn(send(client, outgoing, read));
    tokio::spawn(receive(incoming, write));
    near
}

/// Sends what the near end writes, until it is closed.
async fn send(client: Client, subject: String, mut from: ReadHalf<DuplexStream>) {
    for number in 0_u64.. {
        let mut message = BytesMut::with_capacity(HEAD_BYTES + BUFFER_BYTES);
        message.put_u64(number);
        message.put_u8(0);
        let read = timeout(IDLE_MAX, from.read_buf(&mut message)).await;
        let is_last = matches!(read, Ok(Ok(0) | Err(_)));
        if let Some(flag) = message.get_mut(HEAD_BYTES - 1) {
            *flag = u8::from(is_last);
        }
        let sent = client.publish(subject.clone(), message.freeze()).await;
        if is_last || sent.is_err() {
            return;
        }
    }
}

/// Passes what the other side sends to the near end. Closes the connection if a message is missing, or
/// if the other side is silent.
///
/// If this process was frozen, old messages may be waiting. They do not count, because the other side has
/// closed the connection in the meantime.
async fn receive(mut incoming: Subscriber, mut to: WriteHalf<DuplexStream>) {
    let mut next = 0_u64;
    let mut last = Instant::now();
    while let Ok(Some(message)) = timeout(SILENCE_MAX, incoming.next()).await {
        if last.elapsed() > SILENCE_MAX {
            break;
        }
        let Some((head, data)) = message.payload.split_at_checked(HEAD_BYTES) else {
            break;
        };
        let (number, flag) = head.split_at(HEAD_BYTES - 1);
        if number != next.to_be_bytes() || to.write_all(data).await.is_err() {
            break;
        }
        if flag == [1] {
            break;
        }
        next += 1;
        // The near end may have been slow to read. This does not count as silence.
        last = Instant::now();
    }
    // The near end may be closed already.
    let _ = to.shutdown().await;
}
