//! The built `manes` as a process: a host in the foreground, and commands that use it.

use super::TestGround;
use super::own_time::{Clocks, now_ns};
use anyhow::{Context as _, Result, bail, ensure};
use parking_lot::Mutex;
use serde_json::Value;
use std::path::PathBuf;
use std::process::Stdio;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::io::{AsyncBufReadExt as _, AsyncRead, AsyncReadExt as _, BufReader};
use tokio::process::{Child, Command};
use tokio::sync::watch::Receiver;

/// The limit on open files of the host's process. Most systems have this default.
const FILES_MAX: u32 = 1024;
/// The time limit for the start of a host. It is long, because the first host compiles every
/// component.
const START: Duration = Duration::from_secs(120);
/// The time limit for a command.
pub const COMMAND: Duration = Duration::from_secs(5);
/// The time limit for stopping a host.
const STOP: Duration = Duration::from_secs(10);
/// The interval between two readings of the host's memory.
const LOOK: Duration = Duration::from_millis(20);
/// A host that uses more memory is killed, before the machine runs out of memory.
const MEMORY_MAX: u64 = 6 << 30;
/// This bounds the length of a window after the host has not run at all.
const SLOWDOWN_MAX: u128 = 50;
/// The number of bytes kept from the end of the host's standard error.
const WORDS: usize = 2_000;

/// A running host. Dropping it kills the host.
#[derive(Debug)]
pub struct HostProcess {
    child: Child,
    pid: u32,
    manes: PathBuf,
    folder: PathBuf,
    home: PathBuf,
    heard: Arc<Mutex<HostOutput>>,
    peak: Arc<AtomicU64>,
    pub(super) clocks: Receiver<Clocks>,
}

/// The output of a host on standard error.
#[derive(Debug, Default)]
struct HostOutput {
    last: Vec<u8>,
    controls: bool,
}

/// The result of a command.
#[derive(Debug)]
pub struct CommandResult {
    /// True if the command succeeded.
    pub ok: bool,
    pub took: Duration,
    /// Standard output.
    pub out: String,
    /// Standard error, or a message that the command took too long.
    pub err: String,
}

/// The end of a host.
#[derive(Debug)]
pub struct HostExit {
    /// True if the host stopped on request and without an error.
    pub clean: bool,
    /// The last part of standard error.
    pub stderr_end: String,
    /// True if the host wrote control characters to standard error, which is often a terminal.
    pub controls: bool,
}

impl HostProcess {
    /// Starts a host with `manifest` in a new folder of `ground`, and waits until it is ready.
    ///
    /// # Errors
    /// Fails if the host does not start; the error has the host's own message.
    pub async fn start(ground: &TestGround, name: &str, manifest: &str) -> Result<Self> {
        let manes = ground.manes().to_owned();
        ensure!(
            manes.is_file(),
            "{} does not exist: run `just build`",
            manes.display()
        );
        let folder = ground.folder().join(format!("host-{name}"));
        std::fs::create_dir_all(&folder)?;
        std::fs::write(folder.join("manes.toml"), manifest)?;
        // All hosts share one home, so that each component is compiled only once.
        let home = ground.folder().join("home");
        let limited = format!("ulimit -n {FILES_MAX} && exec \"$0\" up --json");
        let mut child = Command::new("sh")
            .args(["-c", &limited])
            .arg(&manes)
            .current_dir(&folder)
            .env("MANES_HOME", &home)
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true)
            .spawn()?;
        let pid = child.id().context("the host has ended already")?;
        let heard = Arc::new(Mutex::new(HostOutput::default()));
        tokio::spawn(read_stderr(
            child.stderr.take().context("the output is not piped")?,
            heard.clone(),
        ));
        let mut out = BufReader::new(child.stdout.take().context("the output is not piped")?);
        let peak = Arc::new(AtomicU64::new(0));
        tokio::spawn(watch(pid, peak.clone()));
        let mut host = Self {
            child,
            pid,
            manes,
            folder,
            home,
            heard,
            peak,
            clocks: Clocks::follow(pid),
        };
        let mut line = String::new();
        match within(&host.clocks, START, out.read_line(&mut line)).await {
            Some(Ok(1..)) => Ok(host),
            _ => {
                host.kill().await;
                bail!("the host did not start: {}", host.words())
            }
        }
    }

    /// Returns the ledger's folder.
    #[must_use]
    pub fn ledger(&self) -> PathBuf {
        self.folder.join(".manes/ledger")
    }

    /// Returns the host's own time since a moment.
    pub(super) fn since(&self, began_ns: u64) -> Duration {
        self.clocks.borrow().host.during(&(began_ns..now_ns()))
    }

    /// Returns how many whole times the wall clock was faster than the host's own time since a moment.
    pub(super) fn slowdown(&self, began_ns: u64) -> u32 {
        let wall = u128::from(now_ns().saturating_sub(began_ns));
        let times = wall / self.since(began_ns).as_nanos().max(1);
        times.clamp(1, SLOWDOWN_MAX) as u32
    }

    /// Runs a command in the host's folder.
    pub async fn command(&self, args: &[&str], limit: Duration) -> CommandResult {
        let began = now_ns();
        let mut command = Command::new(&self.manes);
        command
            .args(args)
            .current_dir(&self.folder)
            .env("MANES_HOME", &self.home);
        command.stdin(Stdio::null()).kill_on_drop(true);
        let result = within(&self.clocks, limit, command.output()).await;
        let took = self.since(began);
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim().to_owned();
        match result {
            Some(Ok(output)) => CommandResult {
                ok: output.status.success(),
                took,
                out: text(&output.stdout),
                err: text(&output.stderr),
            },
            Some(Err(error)) => CommandResult {
                ok: false,
                took,
                out: String::new(),
                err: error.to_string(),
            },
            None => CommandResult {
                ok: false,
                took,
                out: String::new(),
                err: format!("no answer within {limit:?}"),
            },
        }
    }

    /// Submits an event and returns its flow.
    ///
    /// # Errors
    /// Fails if the host refuses the event.
    pub async fn emit(&self, topic: &str, data: &Value) -> Result<String> {
        let ran = self
            .command(&["emit", "--json", topic, &data.to_string()], COMMAND)
            .await;
        ensure!(ran.ok, "`manes emit` failed: {}", ran.err);
        let reply: Value = serde_json::from_str(&ran.out)?;
        Ok(reply["flow"]
            .as_str()
            .context("the reply of `manes emit` has no flow")?
            .to_owned())
    }

    /// Returns the resident memory in bytes; `None` if the host has ended.
    #[must_use]
    pub fn resident(&self) -> Option<u64> {
        resident(self.pid)
    }

    /// Returns the maximum resident memory since the last call, in bytes.
    #[must_use]
    pub fn peak(&self) -> u64 {
        self.peak.swap(0, Ordering::Relaxed)
    }

    /// Returns true while the host runs.
    pub fn is_running(&mut self) -> bool {
        matches!(self.child.try_wait(), Ok(None))
    }

    /// Stops the host. Kills it if it does not stop in time.
    pub async fn stop(mut self) -> HostExit {
        let mut clean = false;
        if self.is_running() {
            let _sent = Command::new("kill")
                .args(["-TERM", &self.pid.to_string()])
                .status()
                .await;
            let ended = within(&self.clocks, STOP, self.child.wait()).await;
            clean = matches!(ended, Some(Ok(status)) if status.success());
        }
        self.kill().await;
        let controls = self.heard.lock().controls;
        HostExit {
            clean,
            stderr_end: self.words(),
            controls,
        }
    }

    async fn kill(&mut self) {
        // An error means that the process has ended already.
        let _ended = self.child.kill().await;
    }

    fn words(&self) -> String {
        String::from_utf8_lossy(&self.heard.lock().last)
            .trim()
            .to_owned()
    }
}

/// Returns `None` if `work` takes more than `limit` of the host's own time.
async fn within<T>(
    own: &Receiver<Clocks>,
    limit: Duration,
    work: impl Future<Output = T>,
) -> Option<T> {
    let began = now_ns();
    let left = || limit.checked_sub(own.borrow().host.during(&(began..now_ns())));
    let mut work = std::pin::pin!(work);
    loop {
        if let Ok(done) = tokio::time::timeout(left()?, &mut work).await {
            return Some(done);
        }
    }
}

fn resident(pid: u32) -> Option<u64> {
    let statm = std::fs::read_to_string(format!("/proc/{pid}/statm")).ok()?;
    let pages = |field: usize| statm.split(' ').nth(field)?.parse::<u64>().ok();
    let (resident, mapped) = (pages(1)?, pages(2)?);
    // Code and other mapped files do not count, because the kernel drops and reads their pages at any time.
    (resident > 0).then_some(resident.saturating_sub(mapped) * 4096)
}

/// Keeps the maximum of a process's memory in `peak`, until the process has ended.
async fn watch(pid: u32, peak: Arc<AtomicU64>) {
    while let Some(bytes) = resident(pid) {
        peak.fetch_max(bytes, Ordering::Relaxed);
        if bytes > MEMORY_MAX {
            let _sent = Command::new("kill")
                .args(["-KILL", &pid.to_string()])
                .status()
                .await;
        }
        tokio::time::sleep(LOOK).await;
    }
}

/// Reads the output until its end, so that a full pipe never blocks the host.
async fn read_stderr(mut from: impl AsyncRead + Unpin, heard: Arc<Mutex<HostOutput>>) {
    let mut bytes = vec![0; 64 * 1024];
    while let Ok(count @ 1..) = from.read(&mut bytes).await {
        let new = &bytes[..count];
        let mut heard = heard.lock();
        heard.controls |= new
            .iter()
            .any(|byte| byte.is_ascii_control() && !byte.is_ascii_whitespace());
        heard.last.extend_from_slice(new);
        let over = heard.last.len().saturating_sub(WORDS);
        heard.last.drain(..over);
    }
}
