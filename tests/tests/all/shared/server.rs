//! NATS servers of a test's own: one server, or three that can be paused and cut off.

use crate::cli::cmd::{Cmd, until};
use crate::cli::desk::{copy, repository};
use serde_json::{Value, json};
use std::fs;
use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::thread;
use std::time::Duration;
use tempfile::TempDir;

/// A version of the server. `tests/nats` pins both.
#[derive(Clone, Copy)]
pub(crate) enum NatsVersion {
    Current,
    /// The oldest one that Manes accepts.
    Oldest,
}

/// A running server on loopback. Dropping it kills the server.
pub(crate) struct NatsServer {
    version: NatsVersion,
    process: Child,
    folder: TempDir,
    settings: String,
    port: u16,
}

impl NatsServer {
    /// Starts a server with JetStream and these further settings.
    pub(crate) fn start(settings: &str) -> Self {
        Self::of_version(NatsVersion::Current, settings)
    }

    pub(crate) fn of_version(version: NatsVersion, settings: &str) -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        Self::start_in(version, folder, settings)
    }

    /// Starts a server with a copy of the messages in `store`.
    pub(crate) fn with_store(store: &Path) -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        copy(store, &folder.path().join("jetstream"));
        Self::start_in(NatsVersion::Current, folder, "")
    }

    fn start_in(version: NatsVersion, folder: TempDir, settings: &str) -> Self {
        let process = start(version, folder.path(), settings, 0);
        let mut server = Self {
            version,
            process,
            folder,
            settings: settings.to_owned(),
            port: 0,
        };
        server.port = server.port_for("nats");
        server
    }

    /// The address of a ledger on this server. `user` is empty, or `NAME:PASSWORD@`.
    pub(crate) fn ledger(&self, user: &str, name: &str) -> String {
        format!("nats://{user}127.0.0.1:{}/{name}", self.port)
    }

    /// Connects a program that is not Manes.
    pub(crate) fn client(&self) -> NatsClient {
        let stream = TcpStream::connect(("127.0.0.1", self.port)).expect("the server listens");
        let mut client = NatsClient(BufReader::new(stream));
        client.send("CONNECT {\"verbose\":false,\"headers\":true}");
        client
    }

    /// Connects a program that sends events to the ledger `name`. They would be lost until their stream listens.
    ///
    /// A cluster describes a new stream and names its leader before then, so this waits until the stream refuses a message.
    pub(crate) fn writer(&self, name: &str) -> NatsClient {
        const WRONG_STREAM: u64 = 10060;
        let subject = format!("manes.{name}.in.probe answers.probe");
        until("the stream for messages", || {
            let mut probe = self.client();
            probe.subscribe("answers.probe");
            probe.publish_with(&[("Nats-Expected-Stream", "another")], &subject, "");
            let answer = probe.message_within(Duration::from_secs(1))?;
            let answer: Value = serde_json::from_slice(&answer.payload).ok()?;
            (answer["error"]["err_code"] == WRONG_STREAM).then_some(())
        });
        self.client()
    }

    /// The folder with the messages.
    pub(crate) fn store(&self) -> PathBuf {
        self.folder.path().join("jetstream")
    }

    /// Kills the server.
    pub(crate) fn kill(&mut self) {
        self.process.kill().expect("the server is running");
        self.process.wait().expect("a child can be waited for");
    }

    /// Lets the server end cleanly, and waits for it.
    pub(crate) fn stop(&mut self) {
        self.signal("TERM");
        self.process.wait().expect("a child can be waited for");
    }

    /// Starts the server again, with the same port and data.
    pub(crate) fn restart(&mut self) {
        self.process = start(self.version, self.folder.path(), &self.settings, self.port);
        self.port_for("nats");
    }

    /// Stops the server, and starts it with other settings.
    pub(crate) fn restart_with(&mut self, settings: &str) {
        self.stop();
        settings.clone_into(&mut self.settings);
        self.restart();
    }

    /// Sends a signal, given by its name.
    pub(crate) fn signal(&self, name: &str) {
        let kill = format!("kill -{name} {}", self.process.id());
        let status = Command::new("sh").args(["-c", &kill]).status();
        assert!(status.expect("sh runs").success(), "{kill}");
    }

    /// Waits until the server listens. Returns its port for clients (`nats`) or for other servers
    /// (`cluster`).
    fn port_for(&self, users: &str) -> u16 {
        let file = format!("nats-server_{}.ports", self.process.id());
        let path = self.folder.path().join(file);
        until("the port of the NATS server", || {
            let ports: Value = serde_json::from_slice(&fs::read(&path).ok()?).ok()?;
            ports[users][0].as_str()?.rsplit(':').next()?.parse().ok()
        })
    }
}

impl Drop for NatsServer {
    fn drop(&mut self) {
        let _ended = self.process.kill();
        let _reaped = self.process.wait();
    }
}

/// Three servers that replicate each stream. They sync each message, as the manual advises, which also changes how they recover.
pub(crate) struct NatsCluster {
    pub(crate) nodes: Vec<NatsServer>,
    /// The connections from each server to the two others.
    links: Vec<Vec<Link>>,
}

impl NatsCluster {
    pub(crate) fn start() -> Self {
        Self::of_version(NatsVersion::Current)
    }

    pub(crate) fn of_version(version: NatsVersion) -> Self {
        let links: Vec<Vec<Link>> = (0..3).map(|_| vec![Link::new(), Link::new()]).collect();
        let nodes = links.iter().enumerate().map(|(node, links)| {
            let routes = links
                .iter()
                .map(|link| format!("nats://127.0.0.1:{}", link.port));
            // Servers tell each other about further servers. Port 1 refuses connections, so that they use
            // only the links.
            NatsServer::of_version(
                version,
                &format!(
                    "SYNC: always\nserver_name: node{node}\ncluster {{ name: manes, listen: \"127.0.0.1:-1\", \
                 advertise: \"127.0.0.1:1\", routes: [{}] }}",
                    routes.collect::<Vec<String>>().join(", ")
                ),
            )
        });
        let cluster = Self {
            nodes: nodes.collect(),
            links,
        };
        cluster.connect();
        // Without `--wait`, a host gives the first election only ten seconds.
        until("the first election", || {
            let info = cluster.nodes[0].client().inquire("$JS.API.INFO");
            info["error"].is_null().then_some(())
        });
        cluster
    }

    /// The address of a ledger on these servers.
    pub(crate) fn ledger(&self, name: &str) -> String {
        let servers = self
            .nodes
            .iter()
            .map(|node| format!("127.0.0.1:{}", node.port));
        let servers = servers.collect::<Vec<String>>().join(",");
        format!("nats://{servers}/{name}")
    }

    /// Points each link to the present port of its server.
    pub(crate) fn connect(&self) {
        for (node, links) in self.links.iter().enumerate() {
            let others = (0..3).filter(|other| *other != node);
            for (link, other) in links.iter().zip(others) {
                link.set_target(Some(self.nodes[other].port_for("cluster")));
            }
        }
    }

    /// Cuts all connections between a server and the others, but not those to its clients.
    pub(crate) fn cut_off(&self, isolated: usize) {
        for (node, links) in self.links.iter().enumerate() {
            let others = (0..3).filter(|other| *other != node);
            for (link, other) in links.iter().zip(others) {
                if node == isolated || other == isolated {
                    link.set_target(None);
                }
            }
        }
    }

    /// The server that leads a stream.
    pub(crate) fn leader(&self, stream: &str) -> usize {
        until("the leader of the stream", || {
            let subject = format!("$JS.API.STREAM.INFO.{stream}");
            let info = self.nodes[0].client().inquire(&subject);
            let leader = info["cluster"]["leader"].as_str()?;
            leader.strip_prefix("node")?.parse().ok()
        })
    }
}

/// A TCP connection that can be cut.
struct Link {
    port: u16,
    state: Arc<Mutex<LinkState>>,
}

#[derive(Default)]
struct LinkState {
    /// The port at the other end. `None` if the connection is cut.
    target: Option<u16>,
    streams: Vec<TcpStream>,
}

impl Link {
    fn new() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let port = listener.local_addr().expect("an address").port();
        let state = Arc::<Mutex<LinkState>>::default();
        let accepted = state.clone();
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                // If this server has stopped, the other one connects again.
                let _ = forward(&stream, &accepted);
            }
        });
        Self { port, state }
    }

    fn set_target(&self, target: Option<u16>) {
        let mut state = self.state.lock().expect("no thread has panicked");
        state.target = target;
        if target.is_none() {
            for stream in state.streams.drain(..) {
                // The other end may have closed it already.
                let _ = stream.shutdown(Shutdown::Both);
            }
        }
    }
}

fn forward(near: &TcpStream, state: &Mutex<LinkState>) -> io::Result<()> {
    let mut state = state.lock().expect("no thread has panicked");
    let Some(target) = state.target else {
        return Ok(());
    };
    let far = TcpStream::connect(("127.0.0.1", target))?;
    for (from, to) in [(near, &far), (&far, near)] {
        let (mut from, mut to) = (from.try_clone()?, to.try_clone()?);
        state.streams.push(from.try_clone()?);
        thread::spawn(move || {
            // Both ends notice an error, because the connection is closed then.
            let _ = io::copy(&mut from, &mut to);
            let _ = to.shutdown(Shutdown::Both);
        });
    }
    Ok(())
}

pub(crate) struct NatsMessage {
    pub(crate) subject: String,
    pub(crate) reply: Option<String>,
    pub(crate) payload: Vec<u8>,
    pub(crate) headers: String,
}

/// A client that uses the protocol of NATS directly.
pub(crate) struct NatsClient(BufReader<TcpStream>);

impl NatsClient {
    fn send(&mut self, line: &str) {
        let stream = self.0.get_mut();
        stream
            .write_all(format!("{line}\r\n").as_bytes())
            .expect("the server reads");
    }

    pub(crate) fn publish(&mut self, subject: &str, payload: &str) {
        self.send(&format!("PUB {subject} {}\r\n{payload}", payload.len()));
    }

    /// Publishes a message with an id.
    pub(crate) fn publish_as(&mut self, id: &str, subject: &str, payload: &str) {
        self.publish_with(&[("Nats-Msg-Id", id)], subject, payload);
    }

    /// A reply subject can follow the `subject`, after a space.
    pub(crate) fn publish_with(&mut self, headers: &[(&str, &str)], subject: &str, payload: &str) {
        let lines: Vec<String> = headers
            .iter()
            .map(|(name, value)| format!("{name}: {value}\r\n"))
            .collect();
        let headers = format!("NATS/1.0\r\n{}\r\n", lines.concat());
        self.publish_bytes(headers.as_bytes(), subject.as_bytes(), payload.as_bytes());
    }

    pub(crate) fn publish_bytes(&mut self, head: &[u8], subject: &[u8], payload: &[u8]) {
        let sizes = format!(" {} {}\r\n", head.len(), head.len() + payload.len());
        let message = [b"HPUB ", subject, sizes.as_bytes(), head, payload, b"\r\n"].concat();
        self.0
            .get_mut()
            .write_all(&message)
            .expect("the server reads");
    }

    pub(crate) fn subscribe(&mut self, subject: &str) {
        self.send(&format!("SUB {subject} 1"));
    }

    /// Waits until the server has handled all lines so far. Messages that arrive meanwhile are lost.
    pub(crate) fn await_server(&mut self) {
        self.send("PING");
        let mut lines = (&mut self.0).split(b'\n');
        assert!(lines.any(|line| line.expect("the server answers") == b"PONG\r"));
    }

    /// Sends a request and waits for its answer. The client must not have other subscriptions.
    pub(crate) fn request(&mut self, subject: &str, payload: &Value) -> Value {
        let payload = payload.to_string();
        self.subscribe("answers");
        self.send(&format!(
            "PUB {subject} answers {}\r\n{payload}",
            payload.len()
        ));
        self.next().1
    }

    /// Like [`Self::request`], for a question that is safe to repeat. A cluster drops those that arrive during an election.
    pub(crate) fn inquire(&mut self, subject: &str) -> Value {
        self.insist(subject, &json!({}))
    }

    /// Like [`Self::inquire`], with a payload.
    pub(crate) fn insist(&mut self, subject: &str, payload: &Value) -> Value {
        // The server can answer before it has ended the last subscription, and would ignore a new one with the same id.
        static INQUIRIES: AtomicU64 = AtomicU64::new(0);
        let id = INQUIRIES.fetch_add(1, Ordering::Relaxed);
        self.send(&format!(
            "SUB answers.{id} inquiry{id}\r\nUNSUB inquiry{id} 1"
        ));
        let answer = until("an answer of the server", || {
            self.publish(&format!("{subject} answers.{id}"), &payload.to_string());
            self.message_within(Duration::from_secs(5))
        });
        serde_json::from_slice(&answer.payload).unwrap_or_default()
    }

    /// The subject and the payload of the next message. Headers are skipped.
    pub(crate) fn next(&mut self) -> (String, Value) {
        let message = self.message();
        // An answer without content means that no program has received the request.
        (
            message.subject,
            serde_json::from_slice(&message.payload).unwrap_or_default(),
        )
    }

    pub(crate) fn message(&mut self) -> NatsMessage {
        until("a message", || self.message_within(Duration::from_secs(5)))
    }

    fn message_within(&mut self, time: Duration) -> Option<NatsMessage> {
        loop {
            self.0.get_ref().set_read_timeout(Some(time)).unwrap();
            let is_silent = self
                .0
                .fill_buf()
                .is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock);
            self.0.get_ref().set_read_timeout(None).unwrap();
            if is_silent {
                return None;
            }
            let mut line = String::new();
            let read = self.0.read_line(&mut line).expect("the server answers");
            assert_ne!(read, 0, "the server has closed the connection");
            let words: Vec<&str> = line.split_whitespace().collect();
            if line.starts_with("PING") {
                self.send("PONG");
            }
            if !line.starts_with("MSG") && !line.starts_with("HMSG") {
                continue;
            }
            let length = words.last().and_then(|length| length.parse().ok());
            let mut message = vec![0; length.expect("a length")];
            self.0.read_exact(&mut message).expect("a message");
            let headers = match words.as_slice() {
                ["HMSG", .., headers, _] => headers.parse().expect("a length"),
                _ => 0,
            };
            let reply = match words.as_slice() {
                ["MSG", _, _, reply, _] | ["HMSG", _, _, reply, _, _] => Some((*reply).to_owned()),
                _ => None,
            };
            return Some(NatsMessage {
                subject: words[1].to_owned(),
                reply,
                payload: message.split_off(headers),
                headers: String::from_utf8_lossy(&message).into_owned(),
            });
        }
    }
}

/// The server program. It is installed if this machine has none.
pub(crate) fn program(version: NatsVersion) -> &'static PathBuf {
    static CURRENT: OnceLock<PathBuf> = OnceLock::new();
    static OLDEST: OnceLock<PathBuf> = OnceLock::new();
    let (program, options) = match version {
        NatsVersion::Current => (&CURRENT, "--install"),
        NatsVersion::Oldest => (&OLDEST, "--install --oldest"),
    };
    program.get_or_init(|| {
        // Tests in other processes must not install it at the same time.
        let lock = fs::File::create(repository().join("target/nats.lock")).expect("a file");
        lock.lock().expect("a lock");
        let script = repository().join("tests/nats/server.py");
        let found = Cmd::program("python3")
            .arg(script)
            .args(options.split(' '))
            .ok();
        found.stdout.trim().into()
    })
}

/// Starts a server. Port 0 stands for any free port. The settings can replace the variables `SYNC` and `DOMAIN`.
fn start(version: NatsVersion, path: &Path, settings: &str, port: u16) -> Child {
    let listen = if port == 0 { -1 } else { i32::from(port) };
    let config = format!(
        "listen: \"127.0.0.1:{listen}\"\nports_file_dir: {path:?}\nSYNC: \"2m\"\nDOMAIN: \"\"\n{settings}\n\
         jetstream {{ store_dir: {path:?}, sync_interval: $SYNC, domain: $DOMAIN }}\n"
    );
    fs::write(path.join("server.conf"), config).expect("the settings are written");
    let log = fs::File::create(path.join("server.log")).expect("a file for the log");
    Command::new(program(version))
        .arg("--config")
        .arg(path.join("server.conf"))
        .stdout(Stdio::null())
        .stderr(log)
        .spawn()
        .expect("the server starts")
}
