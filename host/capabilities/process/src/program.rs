//! The program of a server that the host starts.

use crate::confine::{self, Confined, Confinement};
use manes_manifest::SecretValue;
use rustix::process::{Pid, Signal, kill_process_group};
use std::collections::VecDeque;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, BufReader};
use tokio::process::{Child, ChildStderr, ChildStdin, ChildStdout, Command};
use tokio::sync::watch;
use tokio::time::timeout;

/// Time for a server to end after its input was closed, and after SIGTERM.
pub const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);
const TERMINATE_TIMEOUT: Duration = Duration::from_secs(2);
/// Number of lines of standard error that an error repeats, and the number of characters in each.
const LINES_MAX: usize = 8;
const LINE_CHARS_MAX: usize = 200;
/// The part of a line that is read.
const LINE_BYTES_MAX: u64 = 1 << 20;
/// Time for the last lines of a program that is ending.
const LAST_LINES_TIMEOUT: Duration = Duration::from_millis(300);

/// How to start a program.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Launch {
    /// Its name in the log.
    pub name: String,
    pub command: Vec<String>,
    /// The folder in which it starts.
    pub folder: PathBuf,
    /// The manifest's folder.
    pub project: PathBuf,
    /// It gets no other variables, except `PATH`.
    pub variables: Vec<(String, SecretValue)>,
    /// The credentials, to remove them from messages.
    pub secrets: Vec<SecretValue>,
    pub confinement: Option<Confinement>,
}

impl Launch {
    /// Removes the credentials from a message.
    #[must_use]
    pub fn cleaned(&self, message: &str) -> String {
        self.secrets
            .iter()
            .fold(message.to_owned(), |text, secret| {
                secret.removed_from(&text)
            })
    }
}

/// The program of a server, with all processes that it has started.
#[derive(Debug)]
pub struct Program {
    child: Child,
    /// The last lines of its standard error, without credentials.
    lines: watch::Receiver<VecDeque<String>>,
    confined: Option<Confined>,
}

impl Program {
    /// Starts the program in a process group of its own. Returns it with its output and input.
    ///
    /// # Errors
    /// The program is missing, or the kernel cannot confine it.
    pub fn start(launch: &Launch) -> Result<(Self, ChildStdout, ChildStdin), String> {
        let (program, arguments) = launch.command.split_first().ok_or("no command")?;
        let variables = launch.variables.iter();
        let mut command = Command::new(program);
        command
            .args(arguments)
            .current_dir(&launch.folder)
            .env_clear()
            .env("PATH", std::env::var_os("PATH").unwrap_or_default())
            .envs(variables.map(|(name, value)| (name, value.reveal())))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .process_group(0)
            .kill_on_drop(true);
        let started = match &launch.confinement {
            Some(confinement) => confinement
                .spawn(&launch.name, &mut command, &launch.project)
                .map(|(child, confined)| (child, Some(confined))),
            None => command
                .spawn()
                .map(|child| (child, None))
                .map_err(Into::into),
        };
        let (mut child, confined) =
            started.map_err(|error| format!("failed to start {program}: {error}"))?;
        let (Some(output), Some(input), Some(stderr)) =
            (child.stdout.take(), child.stdin.take(), child.stderr.take())
        else {
            return Err("the program has no standard streams".to_owned());
        };
        let (last, lines) = watch::channel(VecDeque::new());
        tokio::spawn(read_errors(stderr, launch.clone(), last));
        Ok((
            Self {
                child,
                lines,
                confined,
            },
            output,
            input,
        ))
    }

    /// Limits the memory of the program, and of each process that it starts from now on.
    ///
    /// # Errors
    /// The program has ended.
    pub fn limit_memory(&self, bytes: u64) -> std::io::Result<()> {
        let process = self
            .child
            .id()
            .and_then(|id| Pid::from_raw(id.cast_signed()))
            .ok_or(std::io::ErrorKind::NotFound)?;
        confine::limit_memory(process, bytes)
    }

    /// Adds the last lines of standard error to the reason of a failure. Programs say there why they cannot work.
    pub async fn explain(&self, why: String) -> String {
        let mut lines = self.lines.clone();
        let _is_running = timeout(LAST_LINES_TIMEOUT, lines.wait_for(|_| false))
            .await
            .is_err();
        let lines = Vec::from(lines.borrow().clone());
        let why = match &self.confined {
            Some(confined) => format!("{why}; {}", confined.advice()),
            None => why,
        };
        match lines.is_empty() {
            true => why,
            false => format!("{why}; its last lines: {}", lines.join(" | ")),
        }
    }

    /// Waits for the end of a program whose input is closed. Then sends SIGTERM, and at last SIGKILL.
    pub async fn end(mut self) {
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

async fn read_errors(stderr: ChildStderr, launch: Launch, last: watch::Sender<VecDeque<String>>) {
    let mut stderr = BufReader::new(stderr);
    let mut line = Vec::new();
    while let Ok(1..) = (&mut stderr)
        .take(LINE_BYTES_MAX)
        .read_until(b'\n', &mut line)
        .await
    {
        let text = launch.cleaned(&String::from_utf8_lossy(&line));
        line.clear();
        tracing::debug!(server = launch.name, "{}", text.trim_end());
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
