//! The program of a server that the host starts.

use super::ServerAddress;
use rustix::process::{Pid, Signal, kill_process_group};
use std::collections::VecDeque;
use std::process::Stdio;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, BufReader};
use tokio::process::{Child, ChildStderr, ChildStdin, ChildStdout, Command};
use tokio::sync::watch;
use tokio::time::timeout;

/// Time for a server to end after its input was closed, and after SIGTERM.
pub(super) const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);
const TERMINATE_TIMEOUT: Duration = Duration::from_secs(2);
/// Number of lines of standard error that an error repeats, and the number of characters in each.
const LINES_MAX: usize = 8;
const LINE_CHARS_MAX: usize = 200;
/// The part of a line that is read.
const LINE_BYTES_MAX: u64 = 1 << 20;
/// Time for the last lines of a program that is ending.
const LAST_LINES_TIMEOUT: Duration = Duration::from_millis(300);

/// The program of a server, with all processes that it has started.
#[derive(Debug)]
pub(super) struct Program {
    child: Child,
    /// The last lines of its standard error, without credentials.
    lines: watch::Receiver<VecDeque<String>>,
    /// The home of a confined program.
    scratch: Option<tempfile::TempDir>,
}

impl Program {
    /// Starts the program in a process group of its own. Returns it with its output and input.
    pub(super) fn start(
        address: &ServerAddress,
    ) -> Result<(Self, ChildStdout, ChildStdin), String> {
        let (program, arguments) = address.section.command.split_first().ok_or("no command")?;
        let variables = address.variables.iter();
        let mut command = Command::new(program);
        command
            .args(arguments)
            .current_dir(address.section.start_folder(&address.folder))
            .env_clear()
            .env("PATH", std::env::var_os("PATH").unwrap_or_default())
            .envs(variables.map(|(name, value)| (name, value.reveal())))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .process_group(0)
            .kill_on_drop(true);
        let started = match &address.confinement {
            Some(confinement) => confinement
                .spawn(&mut command, &address.folder)
                .map(|(child, scratch)| (child, Some(scratch))),
            None => command
                .spawn()
                .map(|child| (child, None))
                .map_err(Into::into),
        };
        let (mut child, scratch) =
            started.map_err(|error| format!("failed to start {program}: {error}"))?;
        let (Some(output), Some(input), Some(stderr)) =
            (child.stdout.take(), child.stdin.take(), child.stderr.take())
        else {
            return Err("the program has no standard streams".to_owned());
        };
        let (last, lines) = watch::channel(VecDeque::new());
        tokio::spawn(read_errors(stderr, address.clone(), last));
        Ok((
            Self {
                child,
                lines,
                scratch,
            },
            output,
            input,
        ))
    }

    /// Adds the last lines of standard error to the reason of a failure. Programs say there why they cannot work.
    pub(super) async fn explain(&self, why: String) -> String {
        let mut lines = self.lines.clone();
        let _is_running = timeout(LAST_LINES_TIMEOUT, lines.wait_for(|_| false))
            .await
            .is_err();
        let lines = Vec::from(lines.borrow().clone());
        let why = match self.scratch {
            Some(_) => format!(
                "{why}; it is confined, so it may lack a folder in `directories`, or `network = true`"
            ),
            None => why,
        };
        match lines.is_empty() {
            true => why,
            false => format!("{why}; its last lines: {}", lines.join(" | ")),
        }
    }

    /// Waits for the end of a program whose input is closed. Then sends SIGTERM, and at last SIGKILL.
    pub(super) async fn end(mut self) {
        if timeout(CLOSE_TIMEOUT, self.child.wait()).await.is_err() {
            self.signal(Signal::TERM);
            // Afterwards, the program is killed when it is dropped.
            let _ = timeout(TERMINATE_TIMEOUT, self.child.wait()).await;
        }
    }

    fn signal(&self, signal: Signal) {
        let group = self
            .child
            .id()
            .and_then(|id| Pid::from_raw(id.cast_signed()));
        if let Some(group) = group {
            // The group may have ended already.
            let _ = kill_process_group(group, signal);
        }
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        self.signal(Signal::KILL);
    }
}

async fn read_errors(
    stderr: ChildStderr,
    address: ServerAddress,
    last: watch::Sender<VecDeque<String>>,
) {
    let mut stderr = BufReader::new(stderr);
    let mut line = Vec::new();
    while let Ok(1..) = (&mut stderr)
        .take(LINE_BYTES_MAX)
        .read_until(b'\n', &mut line)
        .await
    {
        let text = address.cleaned(&String::from_utf8_lossy(&line));
        line.clear();
        tracing::debug!(server = address.name, "{}", text.trim_end());
        let plain = text.trim().chars().filter(|c| !c.is_control());
        let plain: String = plain.take(LINE_CHARS_MAX).collect();
        // Node.js prints the reason first, and then many lines with the places in its own code.
        if !plain.is_empty() && !plain.starts_with("at ") {
            last.send_modify(|lines| {
                lines.push_back(plain);
                lines.drain(..lines.len().saturating_sub(LINES_MAX));
            });
        }
    }
}
