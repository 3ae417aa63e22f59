//! A second connection of the leader, on which it receives the messages of other programs.
//!
//! NATS passes on any bytes in a subject or a header. The client library ends its connection at bytes that it cannot read, and
//! accepts no other parser. So one message would stop all others, and the ledger with them. This connection reads everything.
//!
//! It does not reconnect: its subscriptions end with it, and their owners ask for a new one.

mod frames;

pub(crate) use frames::RawMessage;

use crate::forbidden::ForbiddenSubjects;
use crate::login::Login;
use async_nats::{Client, ServerAddr, ServerInfo};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use frames::Frame;
use parking_lot::Mutex;
use rustls::pki_types::ServerName;
use serde_json::json;
use std::collections::{HashMap, VecDeque};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::time::{MissedTickBehavior, interval, timeout};
use tokio_rustls::TlsConnector;

const CONNECT_MAX: Duration = Duration::from_secs(3);
const PING_EVERY: Duration = Duration::from_millis(500);
/// The longest time without a frame.
const SILENCE_MAX: Duration = Duration::from_secs(8);
/// The number of messages that wait in a subscription. Further ones are dropped.
const WAITING_MAX: usize = 1 << 16;
/// The same in bytes, unless the server allows messages of more than a quarter of this size.
const WAITING_BYTES_MAX: usize = 64 << 20;

trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}
type Connection = BufReader<Box<dyn Stream>>;

#[derive(Debug, Default)]
struct Subscriptions {
    last: u64,
    /// With the bytes that each can still take.
    by_id: HashMap<u64, (mpsc::Sender<RawMessage>, Arc<Semaphore>)>,
    has_ended: bool,
    /// For each ping without an answer, the caller that waits for it.
    pings: VecDeque<Option<oneshot::Sender<()>>>,
    /// The last thing that the server has refused.
    refusal: Option<String>,
    /// If it is set, it gets the forbidden messages instead.
    forbidden: Option<ForbiddenSubjects>,
    /// The number of messages for which a subscription had no room.
    dropped: Arc<AtomicU64>,
}

/// The connection does not receive what it publishes itself.
#[derive(Debug, Clone)]
pub(crate) struct RawClient {
    outgoing: mpsc::UnboundedSender<Vec<u8>>,
    subscriptions: Arc<Mutex<Subscriptions>>,
    waiting_bytes_max: usize,
}

#[derive(Debug)]
pub(crate) struct RawSubscription {
    client: RawClient,
    id: u64,
    pub(crate) messages: mpsc::Receiver<RawMessage>,
    room: Arc<Semaphore>,
}

impl RawClient {
    /// Connects to the server of `main` if it can, and stays for as long as `main` does. That client leaves a server which is cut
    /// off from its cluster.
    pub(crate) async fn connect(login: &Login, main: Client) -> io::Result<Self> {
        let wanted = main.server_info();
        let discovered = wanted
            .connect_urls
            .iter()
            .filter_map(|url| url.parse::<ServerAddr>().ok());
        let named = login
            .servers
            .iter()
            .map(|server| (server.clone(), server.host()));
        // A cluster announces addresses, for which its certificates may not be valid.
        let first = login.servers.first().map_or("", ServerAddr::host);
        let mut tries = tokio::task::JoinSet::new();
        for (server, name) in named.chain(discovered.map(|server| (server, first))) {
            let (login, name) = (login.clone(), name.to_owned());
            tries.spawn(async move { timeout(CONNECT_MAX, greeted(&login, &server, name)).await? });
        }
        let mut best = Err(io::Error::other("the address names no server"));
        while let Some(greeted) = tries.join_next().await {
            match greeted? {
                Ok(found) if found.1.server_id == wanted.server_id => {
                    best = Ok(found);
                    break;
                }
                other if best.is_err() => best = other,
                _ => {}
            }
        }
        let (mut connection, info) = best?;
        timeout(CONNECT_MAX, log_in(&mut connection, login, &info)).await??;
        let (outgoing, queued) = mpsc::unbounded_channel();
        let client = Self {
            outgoing,
            subscriptions: Arc::default(),
            waiting_bytes_max: WAITING_BYTES_MAX.max(4 * info.max_payload),
        };
        let has_moved = move || main.server_info().server_id != wanted.server_id;
        tokio::spawn(client.clone().run(connection, queued, has_moved));
        Ok(client)
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.subscriptions.lock().has_ended
    }

    fn send(&self, bytes: impl Into<Vec<u8>>) {
        let _has_ended = self.outgoing.send(bytes.into());
    }

    pub(crate) fn subscribe(&self, subject: &str) -> RawSubscription {
        let (sender, messages) = mpsc::channel(WAITING_MAX);
        let mut subscriptions = self.subscriptions.lock();
        subscriptions.last += 1;
        let id = subscriptions.last;
        let room = Arc::new(Semaphore::new(self.waiting_bytes_max));
        if !subscriptions.has_ended {
            subscriptions.by_id.insert(id, (sender, room.clone()));
            self.send(format!("SUB {subject} {id}\r\n"));
        }
        RawSubscription {
            client: self.clone(),
            id,
            messages,
            room,
        }
    }

    /// Neither subject may contain white space. `reply` may be empty.
    pub(crate) fn publish(&self, subject: &str, reply: &str, payload: &str) {
        let subjects = [subject, reply].join(" ");
        self.send(format!(
            "PUB {} {}\r\n{payload}\r\n",
            subjects.trim_end(),
            payload.len()
        ));
    }

    /// `head` has the headers as the protocol writes them.
    pub(crate) fn publish_with_head(&self, subject: &str, head: &str, payload: &[u8]) {
        let sizes = format!("{} {}", head.len(), head.len() + payload.len());
        let line = format!("HPUB {subject} {sizes}\r\n{head}");
        self.send([line.as_bytes(), payload, b"\r\n"].concat());
    }

    fn ping(&self, waiting: Option<oneshot::Sender<()>>) {
        let mut subscriptions = self.subscriptions.lock();
        if !subscriptions.has_ended {
            subscriptions.pings.push_back(waiting);
            self.send("PING\r\n");
        }
    }

    /// Waits until the server has handled all that was sent. The error says what it has refused.
    pub(crate) async fn round_trip(&self) -> Result<(), String> {
        let (waiting, answered) = oneshot::channel();
        self.ping(Some(waiting));
        let answered = answered.await;
        self.check()?;
        answered.map_err(|_| crate::connect::NO_ANSWER.to_owned())
    }

    /// From now on, a forbidden message is no error.
    pub(crate) fn report_to(&self, forbidden: ForbiddenSubjects) {
        self.subscriptions.lock().forbidden = Some(forbidden);
    }

    /// The error says what the server has refused.
    pub(crate) fn check(&self) -> Result<(), String> {
        self.subscriptions.lock().refusal.take().map_or(Ok(()), Err)
    }

    /// True if the server has refused something with this text. Other refusals stay for [`Self::check`].
    pub(crate) fn has_refused(&self, text: &str) -> bool {
        let mut subscriptions = self.subscriptions.lock();
        let refusal = subscriptions
            .refusal
            .take_if(|refusal| refusal.contains(text));
        refusal.is_some()
    }

    /// Counts further messages as dropped. Returns the number of all that nobody has reported yet.
    pub(crate) fn add_dropped(&self, count: u64) -> u64 {
        self.subscriptions
            .lock()
            .dropped
            .fetch_add(count, Ordering::Relaxed)
            + count
    }

    /// Moves the number of dropped messages into a counter that outlasts this connection.
    pub(crate) fn count_dropped_in(&self, counter: &Arc<AtomicU64>) {
        let earlier = std::mem::replace(&mut self.subscriptions.lock().dropped, counter.clone());
        counter.fetch_add(earlier.swap(0, Ordering::Relaxed), Ordering::Relaxed);
    }

    /// Ends the connection.
    pub(crate) fn close(&self) {
        self.send([]);
    }

    async fn run(
        self,
        connection: Connection,
        mut queued: mpsc::UnboundedReceiver<Vec<u8>>,
        has_moved: impl Fn() -> bool,
    ) {
        let (reader, mut writer) = tokio::io::split(connection);
        let writing = async {
            let mut pings = interval(PING_EVERY);
            pings.set_missed_tick_behavior(MissedTickBehavior::Delay);
            loop {
                let bytes = tokio::select! {
                    Some(bytes) = queued.recv() => bytes,
                    _ = pings.tick() => match has_moved() {
                        true => return Ok(()),
                        false => {
                            self.ping(None);
                            continue;
                        }
                    },
                };
                if bytes.is_empty() {
                    return Ok(());
                }
                writer.write_all(&bytes).await?;
                writer.flush().await?;
            }
        };
        let ended: io::Result<()> = tokio::select! {
            ended = self.read(BufReader::new(reader)) => ended,
            ended = writing => ended,
        };
        tracing::debug!(
            ?ended,
            "the connection for the messages of other programs has ended"
        );
        let mut subscriptions = self.subscriptions.lock();
        subscriptions.has_ended = true;
        subscriptions.by_id.clear();
        subscriptions.pings.clear();
    }

    async fn read(&self, mut reader: BufReader<impl AsyncRead + Unpin>) -> io::Result<()> {
        loop {
            match timeout(
                SILENCE_MAX,
                Frame::read(&mut reader, self.waiting_bytes_max),
            )
            .await??
            {
                Frame::Message(id, message) => {
                    let subscriptions = self.subscriptions.lock();
                    if let Some((sender, room)) = subscriptions.by_id.get(&id)
                        && (message.within(room)).is_none_or(|fit| sender.try_send(fit).is_err())
                    {
                        subscriptions.dropped.fetch_add(1, Ordering::Relaxed);
                    }
                }
                Frame::Ping => self.send("PONG\r\n"),
                // The server closes the connection after any error except a missing permission.
                Frame::Error(error) => {
                    tracing::debug!(error, "the NATS server has refused something");
                    let mut subscriptions = self.subscriptions.lock();
                    let forbidden = subscriptions.forbidden.as_ref();
                    if !forbidden.is_some_and(|subjects| subjects.note(&error)) {
                        subscriptions.refusal = Some(error);
                    }
                }
                Frame::Pong => {
                    if let Some(Some(waiting)) = self.subscriptions.lock().pings.pop_front() {
                        let _has_left = waiting.send(());
                    }
                }
                Frame::Info(_) | Frame::Other => {}
            }
        }
    }
}

impl RawSubscription {
    /// Waits until so many of its messages are dropped that further ones with this size in all fit.
    pub(crate) async fn await_room(&self, bytes: usize) {
        let bytes = bytes.min(self.client.waiting_bytes_max);
        let wanted = u32::try_from(bytes).unwrap_or(u32::MAX);
        drop(self.room.acquire_many(wanted).await);
    }

    /// Accepts no further messages. Those that have arrived can still be received.
    pub(crate) fn close(&self) {
        if self
            .client
            .subscriptions
            .lock()
            .by_id
            .remove(&self.id)
            .is_some()
        {
            self.client.send(format!("UNSUB {}\r\n", self.id));
        }
    }
}

impl Drop for RawSubscription {
    fn drop(&mut self) {
        self.close();
    }
}

/// A connection with the server's greeting. It is encrypted if either side asks for that.
async fn greeted(
    login: &Login,
    server: &ServerAddr,
    name: String,
) -> io::Result<(Connection, ServerInfo)> {
    let plain = TcpStream::connect((server.host(), server.port())).await?;
    plain.set_nodelay(true)?;
    let mut connection: Connection = BufReader::new(Box::new(plain));
    let encrypt = async |connection: Connection| {
        let name = ServerName::try_from(name.clone()).map_err(io::Error::other)?;
        let connector = TlsConnector::from(Arc::new(login.tls()?));
        let encrypted = connector.connect(name, connection.into_inner()).await?;
        Ok::<Connection, io::Error>(BufReader::new(Box::new(encrypted)))
    };
    let is_first = login.credentials.is_tls_first();
    if is_first {
        connection = encrypt(connection).await?;
    }
    let Frame::Info(info) = Frame::read(&mut connection, 0).await? else {
        return Err(io::Error::other("the server has sent no greeting"));
    };
    if !is_first && (info.tls_required || login.requires_tls()) {
        connection = encrypt(connection).await?;
    }
    Ok((connection, *info))
}

async fn log_in(connection: &mut Connection, login: &Login, info: &ServerInfo) -> io::Result<()> {
    let auth = login
        .auth(info.nonce.as_bytes())
        .map_err(|(_, error)| error)?;
    let options = json!({
        "name": "manes", "lang": "rust", "version": env!("CARGO_PKG_VERSION"), "protocol": 1,
        "verbose": false, "pedantic": false, "headers": true, "no_responders": true, "echo": false,
        "user": auth.username, "pass": auth.password, "auth_token": auth.token, "jwt": auth.jwt, "nkey": auth.nkey,
        "sig": auth.signature.map(|signature| URL_SAFE_NO_PAD.encode(signature)),
    });
    connection
        .write_all(format!("CONNECT {options}\r\nPING\r\n").as_bytes())
        .await?;
    connection.flush().await?;
    loop {
        match Frame::read(connection, 0).await? {
            Frame::Pong => return Ok(()),
            Frame::Error(error) => return Err(io::Error::other(error)),
            _ => {}
        }
    }
}
