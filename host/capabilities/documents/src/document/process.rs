//! Reads a file in a confined process, because a damaged file can make a parser panic, loop, or overflow its stack.

use anyhow::{Context as _, Result, anyhow, ensure};
use manes_system::os;
use rustix::process::{Resource, Rlimit, Signal, getrlimit, setrlimit};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::io::{self, Read, Write as _};
use std::os::unix::process::ExitStatusExt as _;
use std::path::Path;
use std::process::{Child, Stdio};
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

/// What the process for one file may use.
pub(crate) struct Limits {
    pub(crate) processor_seconds: u64,
    pub(crate) seconds: u64,
    pub(crate) memory_bytes: u64,
    pub(crate) output_bytes: u64,
    /// Whether a Linux without seccomp leaves the file unread.
    pub(crate) needs_confinement: bool,
}

impl Limits {
    /// With these arguments, `program` must call [`Limits::serve`]. An [`io::Error`] means that another try may succeed.
    pub(crate) fn read<T: DeserializeOwned>(
        &self,
        program: &Path,
        args: &[&str],
        file: impl Read + Send,
    ) -> Result<T> {
        let mut child = os::helper_command(program)
            .args(args)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()?;
        let output = self.exchange(&mut child, file);
        let (signal, output) = (child.wait()?.signal(), output?);
        ensure!(
            (output.len() as u64) < self.output_bytes,
            "it has too much text; split it"
        );
        let answer: Option<Result<T, String>> = serde_json::from_slice(&output).ok();
        let from_outside =
            [Signal::HUP, Signal::INT, Signal::KILL, Signal::TERM].map(Signal::as_raw);
        if answer.is_none() && signal.is_some_and(|signal| from_outside.contains(&signal)) {
            return Err(io::Error::other("its reader was stopped").into());
        }
        answer
            .context("it is damaged or too complex; save it again, or split it")?
            .map_err(|why| anyhow!(why))
    }

    /// Gives the file to the process, takes its output, and ends it.
    fn exchange(&self, child: &mut Child, mut file: impl Read + Send) -> io::Result<Vec<u8>> {
        let (mut input, output) = child
            .stdin
            .take()
            .zip(child.stdout.take())
            .ok_or(io::ErrorKind::BrokenPipe)?;
        let (done, result) = mpsc::channel();
        let exchange = move || {
            match io::copy(&mut file, &mut input) {
                Err(why) if why.kind() != io::ErrorKind::BrokenPipe => return Err(why),
                _ => drop(input),
            }
            let mut bytes = Vec::new();
            output.take(self.output_bytes).read_to_end(&mut bytes)?;
            Ok(bytes)
        };
        thread::scope(|scope| {
            let started = thread::Builder::new().spawn_scoped(scope, move || done.send(exchange()));
            let result = result.recv_timeout(Duration::from_secs(self.seconds));
            let _has_ended = child.kill();
            started?;
            result.map_err(|_| {
                io::Error::other(format!(
                    "reading it took more than {} seconds",
                    self.seconds
                ))
            })?
        })
    }

    /// Limits and confines this process, and prints what `read` makes of its standard input.
    pub(crate) fn serve<T: Serialize>(
        &self,
        read: impl FnOnce(io::Stdin) -> Result<T>,
    ) -> io::Result<()> {
        os::limit_own_memory(self.memory_bytes)?;
        for (resource, most) in [(Resource::Cpu, self.processor_seconds), (Resource::Core, 0)] {
            // With a hard limit, too much processor time would look like a kill from outside.
            let maximum = getrlimit(resource).maximum;
            setrlimit(
                resource,
                Rlimit {
                    current: Some(maximum.unwrap_or(most).min(most)),
                    maximum,
                },
            )?;
        }
        let answer = match os::is_linux().then(manes_process::confine_to_pipes) {
            Some(Err(why)) if self.needs_confinement => Err(why),
            _ => read(io::stdin()).map_err(|why| why.to_string()),
        };
        io::stdout().write_all(&serde_json::to_vec(&answer)?)?;
        io::stdout().flush()
    }
}
