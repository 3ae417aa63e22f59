//! The host's end of a running sandbox. Dropping it ends all its processes, and frees its files.

use crate::error::{Result, WorkspaceError};
use crate::history::Recorder;
use crate::tree::{Node, Tree};
use crate::wire::{self, Action, Order, Report, Setup};
use bytes::Bytes;
use manes_format::ids::Digest;
use manes_process::{Arrival, Cell, Cells};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, BufWriter};
use tokio::net::UnixStream;
use tokio::time::timeout;

/// The attendant enforces the time of a command. This much later, the host gives up on the attendant.
const PATIENCE: Duration = Duration::from_secs(300);
const ARRIVING: Duration = Duration::from_millis(10);
const REASON_BYTES_MAX: u64 = 4096;

pub(crate) struct Sandbox {
    cell: Cell,
    /// Each open connection holds the permit of its address.
    permits: BTreeMap<String, Arc<()>>,
    pub(crate) traffic: Traffic,
}

/// The connections of the last command.
#[derive(Debug, Default)]
pub(crate) struct Traffic {
    pub(crate) used: BTreeSet<String>,
    /// The reason by the address.
    pub(crate) failed: BTreeMap<String, String>,
    /// True if it has tried an address that is not in `connect`.
    pub(crate) was_refused: bool,
}

async fn send(channel: &mut (impl AsyncWrite + Unpin), message: &impl Serialize) -> io::Result<()> {
    channel.write_all(&wire::encode(message)?).await
}

async fn receive<T: DeserializeOwned>(channel: &mut UnixStream, time: Duration) -> io::Result<T> {
    let receiving = async {
        let mut length = [0; 8];
        channel.read_exact(&mut length).await?;
        let mut message = wire::buffer(length)?;
        channel.read_exact(&mut message).await?;
        wire::decode(&message)
    };
    timeout(time, receiving).await?
}

impl Sandbox {
    pub(crate) async fn start(
        cells: &Cells,
        setup: Setup,
        tree: &Tree,
        chunk: impl Fn(&Digest) -> Result<Bytes>,
    ) -> Result<Self> {
        let unusable = |why| WorkspaceError::Unusable(format!("cannot start its sandbox: {why}"));
        let cell = cells.start("").await.map_err(unusable)?;
        let mut sandbox = Self {
            cell,
            permits: BTreeMap::new(),
            traffic: Traffic::default(),
        };
        let restoring = async {
            let mut channel = BufWriter::with_capacity(64 << 10, &mut sandbox.cell.channel);
            send(&mut channel, &setup).await?;
            for (path, node) in tree {
                send(&mut channel, &Some((path.as_os_str(), node))).await?;
                for digest in node.chunks() {
                    send(&mut channel, &chunk(digest)?).await?;
                }
            }
            send(&mut channel, &None::<(OsString, Node)>).await?;
            channel.flush().await?;
            Ok(receive(channel.into_inner(), PATIENCE).await?)
        };
        match restoring.await {
            Err(WorkspaceError::Io(error)) => Err(unusable(sandbox.end(&error).await)),
            restored => restored.map(|()| sandbox),
        }
    }

    /// Has an order carried out. `recorder` gets the new chunks, and each connection before it can be used. A cancellation
    /// never leaves an append behind, which could arrive after the erasure of its user.
    pub(crate) async fn perform(
        &mut self,
        order: &Order,
        mut recorder: Option<&mut Recorder<'_>>,
        cancelled: impl Future<Output = ()>,
    ) -> Result<Report> {
        self.traffic = Traffic::default();
        let Self {
            cell: Cell {
                channel, arrivals, ..
            },
            permits,
            traffic,
        } = self;
        let seconds = match order.action {
            Action::Run { timeout_s, .. } => Some(timeout_s),
            _ => None,
        };
        // A process in the background may have kept a connection, through which this command can act.
        for (address, _) in permits
            .iter()
            .filter(|(_, permit)| seconds.is_some() && Arc::strong_count(permit) > 1)
        {
            traffic.announce(address, recorder.as_deref()).await?;
        }
        send(channel, order).await?;
        let report: Report = {
            let mut reported = pin!(receive(
                channel,
                PATIENCE + Duration::from_secs(seconds.unwrap_or(0).into())
            ));
            let mut cancelled = pin!(cancelled);
            loop {
                let arrival = tokio::select! {
                    report = &mut reported => break report?,
                    () = &mut cancelled => return Err(io::Error::from(io::ErrorKind::Interrupted).into()),
                    Some(arrival) = arrivals.recv(), if seconds.is_some() => arrival,
                };
                traffic.admit(arrival, permits, recorder.as_deref()).await?;
            }
        };
        // A command that only sends can end before its connection has arrived.
        if seconds.is_some() && !arrivals.is_closed() {
            std::thread::sleep(ARRIVING);
            for _ in 0..arrivals.len() {
                let Ok(arrival) = arrivals.try_recv() else {
                    break;
                };
                traffic.admit(arrival, permits, recorder.as_deref()).await?;
            }
        }
        for _ in 0..report.changes.as_ref().map_or(0, |changes| changes.chunks) {
            let chunk: Bytes = receive(channel, PATIENCE).await?;
            if let Some(recorder) = &mut recorder {
                recorder.chunk(&chunk).await?;
            }
        }
        Ok(report)
    }

    /// Ends a sandbox whose channel has failed, and returns the last words of its attendant.
    pub(crate) async fn end(self, error: &io::Error) -> String {
        let (
            Cell {
                output, channel, ..
            },
            mut reason,
        ) = (self.cell, String::new());
        drop(channel);
        let _may_be_silent = timeout(
            Duration::from_secs(2),
            output.take(REASON_BYTES_MAX).read_to_string(&mut reason),
        )
        .await;
        match reason.trim() {
            "" => error.to_string(),
            reason => reason.to_owned(),
        }
    }
}

impl Traffic {
    async fn announce(&mut self, address: &str, recorder: Option<&Recorder<'_>>) -> Result<()> {
        match recorder {
            Some(recorder) if self.used.insert(address.to_owned()) => {
                recorder.connection(address).await
            }
            _ => Ok(()),
        }
    }

    async fn admit(
        &mut self,
        arrival: Arrival,
        permits: &mut BTreeMap<String, Arc<()>>,
        recorder: Option<&Recorder<'_>>,
    ) -> Result<()> {
        match arrival {
            Arrival::Leaving { address, permit } => {
                self.announce(&address, recorder).await?;
                let _may_have_closed = permit.send(permits.entry(address).or_default().clone());
            }
            Arrival::Failed { address, why, .. } => drop(self.failed.insert(address, why)),
            Arrival::Intercepted(_) => self.was_refused = true,
        }
        Ok(())
    }
}
