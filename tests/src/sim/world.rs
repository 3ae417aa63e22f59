//! The clock, the randomness and the network of a simulated machine.

use super::machine::{CutPoint, Machine};
use crate::Seed;
use manes_system::{Entropy, Network, NetworkFuture, StillClock, Stream, System};
use parking_lot::{Mutex, MutexGuard};
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, BufReader, DuplexStream};

#[derive(Debug)]
struct SimEntropy(Mutex<Seed>);

impl Entropy for SimEntropy {
    fn fill(&self, out: &mut [u8]) {
        let mut seed = self.0.lock();
        for piece in out.chunks_mut(8) {
            piece.copy_from_slice(&seed.number().to_le_bytes()[..piece.len()]);
        }
    }
}

/// A request that the server has carried out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ServerEffect {
    /// The request, as `METHOD path`.
    pub line: String,
    /// The idempotency key of the request.
    pub key: Option<String>,
}

#[derive(Debug)]
struct SimServer {
    machine: Machine,
    seed: Mutex<Seed>,
    effects: Mutex<Vec<ServerEffect>>,
    /// The percentage of requests for each of three failures: the request has no effect and no
    /// answer, it has an effect but no answer, or the answer comes too late.
    failing: usize,
}

/// A network with one server. Its answers are slow, and some requests fail, before or after their
/// effect.
#[derive(Debug, Clone)]
pub struct SimNet(Arc<SimServer>);

impl SimNet {
    /// Creates a network. `seed` decides the delays and the failures.
    #[must_use]
    pub fn new(machine: Machine, seed: Seed) -> Self {
        Self(Arc::new(SimServer {
            machine,
            seed: Mutex::new(seed),
            effects: Mutex::default(),
            failing: 8,
        }))
    }

    /// Creates a network without failures.
    #[must_use]
    pub fn reliable(machine: Machine) -> Self {
        Self(Arc::new(SimServer {
            machine,
            seed: Mutex::new(Seed::new(1)),
            effects: Mutex::default(),
            failing: 0,
        }))
    }

    /// Returns the requests that the server has carried out, in order.
    #[must_use]
    pub fn effects(&self) -> Vec<ServerEffect> {
        self.0.effects.lock().clone()
    }
}

impl SimServer {
    fn draw(&self, below: usize) -> usize {
        let mut seed: MutexGuard<'_, Seed> = self.seed.lock();
        seed.below(below)
    }

    async fn serve(&self, stream: DuplexStream) -> io::Result<()> {
        let mut stream = BufReader::new(stream);
        let mut head = Vec::new();
        let mut byte = [0];
        while !head.ends_with(b"\r\n\r\n") {
            if stream.read(&mut byte).await? == 0 {
                return Ok(());
            }
            head.push(byte[0]);
        }
        tokio::time::sleep(Duration::from_millis(self.draw(50) as u64)).await;
        self.machine.visit_or_hang(CutPoint::EffectBefore).await;
        let fate = self.draw(100);
        if fate < self.failing {
            return Ok(());
        }
        let head = String::from_utf8_lossy(&head).into_owned();
        let line = head
            .lines()
            .next()
            .unwrap_or_default()
            .trim_end_matches(" HTTP/1.1")
            .to_owned();
        let key = head
            .lines()
            .find_map(|line| line.strip_prefix("idempotency-key: "))
            .map(str::to_owned);
        self.effects.lock().push(ServerEffect { line, key });
        self.machine.visit_or_hang(CutPoint::EffectAfter).await;
        if fate < 2 * self.failing {
            return Ok(());
        }
        if fate < 3 * self.failing {
            tokio::time::sleep(Duration::from_secs(20)).await;
        }
        stream
            .write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 2\r\nconnection: close\r\n\r\nok")
            .await?;
        stream.flush().await
    }
}

impl Network for SimNet {
    fn resolve<'a>(&'a self, host: &'a str, port: u16) -> NetworkFuture<'a, Vec<SocketAddr>> {
        let address = format!("{host}:{port}").parse().map_err(io::Error::other);
        Box::pin(std::future::ready(address.map(|address| vec![address])))
    }

    fn connect(&self, _address: SocketAddr) -> NetworkFuture<'_, Box<dyn Stream>> {
        let (here, there) = tokio::io::duplex(64 << 10);
        let sink = self.0.clone();
        tokio::spawn(async move {
            // An error means that the client closed the connection. `effects` has its requests.
            let _ = sink.serve(there).await;
        });
        Box::pin(std::future::ready(Ok(Box::new(here) as Box<dyn Stream>)))
    }
}

/// Returns the system for one life of a machine. Its clock shows `wall_ns` at the start.
#[must_use]
pub fn system(network: &SimNet, wall_ns: u64, entropy: Seed) -> System {
    System {
        clock: Arc::new(StillClock::at(wall_ns)),
        entropy: Arc::new(SimEntropy(Mutex::new(entropy))),
        network: Arc::new(network.clone()),
    }
}
