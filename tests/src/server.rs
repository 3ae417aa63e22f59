//! An HTTP/1.1 server on the loopback. The path of a request selects the answer, and some
//! answers are those of a broken server.
//!
//! | path | answer |
//! |---|---|
//! | `/echo` | method, path, headers and body as JSON |
//! | `/chunked/N` | N chunks of a hundred bytes |
//! | `/large/N` | N bytes |
//! | `/headers/N` | a header of N bytes |
//! | `/redirect` | 302 to `/echo` |
//! | `/endless` | chunks without end |
//! | `/drip` | a byte every 50 ms, without end |
//! | `/endless-headers` | headers without end |
//! | `/hang` | nothing, until the server stops |
//! | `/half` | half of the announced body, then the connection is closed |
//! | `/drop` | the connection is closed without an answer |
//! | `/together/N` | an answer as soon as N requests wait on this path at the same time |

use crate::running::WAIT_TIMEOUT;
use anyhow::{Context as _, Result};
use parking_lot::Mutex;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinHandle;

/// The delay between two bytes of `/drip`.
const DRIP: Duration = Duration::from_millis(50);

/// The state that all connections share.
#[derive(Debug)]
struct ServerState {
    seen: Mutex<Vec<String>>,
    keys: Mutex<Vec<Option<String>>>,
    waiting: watch::Sender<usize>,
    connections: AtomicUsize,
}

/// A running server. Dropping it closes all connections.
#[derive(Debug)]
pub struct TestServer {
    address: SocketAddr,
    shared: Arc<ServerState>,
    task: JoinHandle<()>,
}

/// A received request.
#[derive(Debug, Default)]
struct ReceivedRequest {
    method: String,
    path: String,
    headers: Vec<(String, String)>,
    body: Vec<u8>,
}

impl TestServer {
    /// Starts a server on a free port of 127.0.0.1.
    ///
    /// # Errors
    /// Fails if no port is free.
    pub async fn start() -> Result<Self> {
        Self::start_at("127.0.0.1:0").await
    }

    /// Starts a server at `address`.
    ///
    /// # Errors
    /// Fails if the machine does not have this address, or if the port is in use.
    pub async fn start_at(address: &str) -> Result<Self> {
        let listener = TcpListener::bind(address)
            .await
            .with_context(|| format!("cannot listen on {address}"))?;
        let address = listener.local_addr()?;
        let shared = Arc::new(ServerState {
            seen: Mutex::new(Vec::new()),
            keys: Mutex::new(Vec::new()),
            waiting: watch::Sender::new(0),
            connections: AtomicUsize::new(0),
        });
        let task = tokio::spawn(accept(listener, shared.clone()));
        Ok(Self {
            address,
            shared,
            task,
        })
    }

    /// Returns the address and port, for example `127.0.0.1:8080`.
    #[must_use]
    pub fn authority(&self) -> String {
        self.address.to_string()
    }

    /// Returns the port.
    #[must_use]
    pub const fn port(&self) -> u16 {
        self.address.port()
    }

    /// Returns the URL of `path` on this server.
    #[must_use]
    pub fn url(&self, path: &str) -> String {
        format!("http://{}{path}", self.address)
    }

    /// Returns all requests so far, as `METHOD path`.
    #[must_use]
    pub fn requests(&self) -> Vec<String> {
        self.shared.seen.lock().clone()
    }

    /// Waits until the server has received `count` requests. A record of the request in the ledger
    /// does not show this, because the host writes it before it sends the request.
    ///
    /// # Errors
    /// Fails if the requests do not arrive in time.
    pub async fn wait_for_requests(&self, count: usize) -> Result<()> {
        let arrived = async {
            while self.requests().len() < count {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
        };
        let missing = || {
            format!(
                "expected {count} requests, after {WAIT_TIMEOUT:?} there are only {:?}",
                self.requests()
            )
        };
        tokio::time::timeout(WAIT_TIMEOUT, arrived)
            .await
            .with_context(missing)
    }

    /// Returns the idempotency key of each request so far.
    #[must_use]
    pub fn keys(&self) -> Vec<Option<String>> {
        self.shared.keys.lock().clone()
    }

    /// Returns the number of connections so far, including connections without a request.
    #[must_use]
    pub fn connections(&self) -> usize {
        self.shared.connections.load(Ordering::Relaxed)
    }

    /// Stops the server and closes all connections. From then on the port refuses connections.
    pub async fn stop(mut self) {
        self.task.abort();
        // The task always ends with the error of the abort, so its result is ignored.
        let _ = (&mut self.task).await;
    }
}

impl Drop for TestServer {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn accept(listener: TcpListener, shared: Arc<ServerState>) {
    // Dropping the set, when this task is aborted, aborts the connections.
    let mut connections = tokio::task::JoinSet::new();
    while let Ok((stream, _)) = listener.accept().await {
        shared.connections.fetch_add(1, Ordering::Relaxed);
        let shared = shared.clone();
        connections.spawn(async move {
            // An error here means that the client closed the connection. `seen` has its requests.
            let _ = serve(stream, &shared).await;
        });
    }
}

async fn serve(stream: TcpStream, shared: &ServerState) -> Result<()> {
    let mut stream = BufReader::new(stream);
    while let Some(request) = read(&mut stream).await? {
        let line = format!("{} {}", request.method, request.path);
        let key = request
            .headers
            .iter()
            .find(|(name, _)| name.eq_ignore_ascii_case("idempotency-key"));
        shared.keys.lock().push(key.map(|(_, key)| key.clone()));
        shared.seen.lock().push(line);
        if !answer(&mut stream, &request, shared).await? {
            return Ok(());
        }
    }
    Ok(())
}

async fn line(stream: &mut BufReader<TcpStream>) -> Result<Option<String>> {
    let mut line = Vec::new();
    loop {
        let mut byte = [0];
        if stream.read(&mut byte).await? == 0 {
            return Ok(None);
        }
        match byte[0] {
            b'\n' => return Ok(Some(String::from_utf8_lossy(&line).trim_end().to_owned())),
            byte => line.push(byte),
        }
    }
}

async fn read(stream: &mut BufReader<TcpStream>) -> Result<Option<ReceivedRequest>> {
    let Some(first) = line(stream).await? else {
        return Ok(None);
    };
    let mut words = first.split(' ').map(str::to_owned);
    let mut request = ReceivedRequest {
        method: words.next().unwrap_or_default(),
        path: words.next().unwrap_or_default(),
        ..ReceivedRequest::default()
    };
    while let Some(header) = line(stream).await?.filter(|header| !header.is_empty()) {
        let (name, value) = header.split_once(':').unwrap_or((&header, ""));
        request
            .headers
            .push((name.to_ascii_lowercase(), value.trim().to_owned()));
    }
    let header = |name: &str| {
        request
            .headers
            .iter()
            .find(|(n, _)| n == name)
            .map(|(_, value)| value.clone())
    };
    if header("transfer-encoding").is_some_and(|encoding| encoding.contains("chunked")) {
        while let Some(size) = line(stream)
            .await?
            .and_then(|size| usize::from_str_radix(&size, 16).ok())
        {
            let mut chunk = vec![0; size];
            stream.read_exact(&mut chunk).await?;
            line(stream).await?;
            request.body.extend(chunk);
            if size == 0 {
                break;
            }
        }
    } else if let Some(length) = header("content-length").and_then(|length| length.parse().ok()) {
        request.body = vec![0; length];
        stream.read_exact(&mut request.body).await?;
    }
    Ok(Some(request))
}

/// Answers a request. Returns false if the connection must be closed.
async fn answer(
    stream: &mut BufReader<TcpStream>,
    request: &ReceivedRequest,
    shared: &ServerState,
) -> Result<bool> {
    let path = request.path.split('?').next().unwrap_or_default();
    let (name, number) = path
        .trim_start_matches('/')
        .split_once('/')
        .unwrap_or((path.trim_start_matches('/'), ""));
    let number: usize = number.parse().unwrap_or_default();
    match name {
        "chunked" => {
            stream
                .write_all(b"HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n")
                .await?;
            for place in 0..number {
                let chunk = format!("{:x}\r\n{:0100}\r\n", 100, place);
                stream.write_all(chunk.as_bytes()).await?;
                stream.flush().await?;
            }
            stream.write_all(b"0\r\n\r\n").await?;
        }
        "endless" => {
            stream
                .write_all(b"HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n")
                .await?;
            let chunk = format!("{:x}\r\n{}\r\n", 64 * 1024, "E".repeat(64 * 1024));
            loop {
                stream.write_all(chunk.as_bytes()).await?;
            }
        }
        "drip" => {
            stream
                .write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 1000000\r\n\r\n")
                .await?;
            loop {
                stream.write_all(b"d").await?;
                stream.flush().await?;
                tokio::time::sleep(DRIP).await;
            }
        }
        "endless-headers" => {
            stream.write_all(b"HTTP/1.1 200 OK\r\n").await?;
            loop {
                stream.write_all(b"x-endless: header\r\n").await?;
            }
        }
        "large" => plain(stream, "200 OK", "", &vec![b'L'; number]).await?,
        "headers" => {
            plain(
                stream,
                "200 OK",
                &format!("x-long: {}\r\n", "h".repeat(number)),
                b"",
            )
            .await?
        }
        "redirect" => plain(stream, "302 Found", "location: /echo\r\n", b"elsewhere").await?,
        "hang" => std::future::pending().await,
        "drop" => return Ok(false),
        "half" => {
            stream
                .write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 100\r\n\r\nhalf")
                .await?;
            stream.flush().await?;
            return Ok(false);
        }
        "together" => {
            shared.waiting.send_modify(|waiting| *waiting += 1);
            shared
                .waiting
                .subscribe()
                .wait_for(|waiting| *waiting >= number)
                .await?;
            plain(stream, "200 OK", "", b"together").await?;
        }
        _ => {
            let body = serde_json::json!({
                "method": request.method,
                "path": request.path,
                "headers": request.headers,
                "body": String::from_utf8_lossy(&request.body),
            });
            plain(stream, "200 OK", "", body.to_string().as_bytes()).await?;
        }
    }
    stream.flush().await?;
    Ok(true)
}

async fn plain(
    stream: &mut BufReader<TcpStream>,
    status: &str,
    headers: &str,
    body: &[u8],
) -> Result<()> {
    let head = format!(
        "HTTP/1.1 {status}\r\n{headers}content-length: {}\r\n\r\n",
        body.len()
    );
    stream.write_all(head.as_bytes()).await?;
    Ok(stream.write_all(body).await?)
}
