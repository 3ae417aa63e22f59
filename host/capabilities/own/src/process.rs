//! One process with outside code. It runs one call at a time, and speaks JSON in lines.

use manes_format::ids::{FlowId, ThreadId, UserId};
use manes_process::{Launch, Program, conceal};
use serde_json::{Map, Value as Json};
use std::sync::Arc;
use std::task::{Context, Waker};
use std::time::Duration;
use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::process::{ChildStdin, ChildStdout};
use tokio::task::spawn_blocking;
use tokio::time::Instant;

/// The longest message. The agent's limit for outcomes is usually lower.
const LINE_BYTES_MAX: u64 = 64 << 20;

/// Whom a process serves. Events without a user may still come from different people.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Owner {
    User(UserId),
    Thread(ThreadId),
    Flow(FlowId),
}

/// A running process. Dropping it kills it.
#[derive(Debug)]
pub(crate) struct Process {
    program: Program,
    output: BufReader<ChildStdout>,
    input: ChildStdin,
    /// What it was started with.
    pub(crate) launch: Arc<Launch>,
    /// The time that its call has left. Waiting for the agent does not count.
    pub(crate) time_left: Duration,
    pub(crate) owner: Owner,
    _code: TempDir,
    _counted: Arc<()>,
}

impl Process {
    /// Starts a process on the files in `code`. It runs none of the user's code before its first call.
    pub(crate) fn start(
        launch: Arc<Launch>,
        code: TempDir,
        memory_mib: u32,
        (owner, counted): (Owner, Arc<()>),
    ) -> Result<Self, String> {
        let folder = code.path().to_string_lossy();
        let (program, output, input) = Program::start(&Launch {
            command: launch
                .command
                .iter()
                .map(|word| word.replace("{code}", &folder))
                .collect(),
            confinement: launch
                .confinement
                .clone()
                .map(|confinement| confinement.reading(code.path())),
            ..Launch::clone(&launch)
        })?;
        program
            .limit_memory(u64::from(memory_mib) << 20)
            .map_err(|error| format!("cannot limit its memory: {error}"))?;
        Ok(Self {
            program,
            output: BufReader::new(output),
            input,
            launch,
            time_left: Duration::ZERO,
            owner,
            _code: code,
            _counted: counted,
        })
    }

    /// False if it has ended, or has written something that no call has asked for.
    pub(crate) fn is_waiting(&mut self) -> bool {
        std::pin::pin!(self.output.fill_buf())
            .poll(&mut Context::from_waker(Waker::noop()))
            .is_pending()
    }

    /// Sends a message, and returns the answer without credentials. After an error, the process must be dropped.
    pub(crate) async fn exchange(&mut self, message: &Json) -> Result<Map<String, Json>, String> {
        let (began, mut line) = (Instant::now(), String::new());
        let exchanging = async {
            self.input
                .write_all(format!("{message}\n").as_bytes())
                .await?;
            (&mut self.output)
                .take(LINE_BYTES_MAX)
                .read_line(&mut line)
                .await
        };
        // A thread measures real time. It also holds the virtual clock of `manes test`, which would skip ahead while the process works.
        let ((_working, ended), time_left) = (std::sync::mpsc::channel::<()>(), self.time_left);
        let is_late = tokio::select! {
        _answered = exchanging => false,
        _over = spawn_blocking(move || ended.recv_timeout(time_left)) => true,
        };
        if is_late {
            return Err("it took too long, and its process was ended; raise `timeout_s` in `outside` if it needs more time".to_owned());
        }
        self.time_left = self.time_left.saturating_sub(began.elapsed());
        let why = match serde_json::from_str::<Map<String, Json>>(&line) {
            Ok(mut answer) => {
                let request = answer.get("request").cloned();
                answer
                    .values_mut()
                    .for_each(|value| conceal(value, &self.launch.secrets));
                if answer.get("request") != request.as_ref() {
                    return Err("its request contains a credential of `outside.env`, which the ledger would record; grant it in the agent's `secrets`, or add the server to `connect`".to_owned());
                }
                return Ok(answer);
            }
            Err(_) if line.len() as u64 >= LINE_BYTES_MAX => "its result is larger than 64 MiB",
            Err(_) if line.ends_with('\n') => "its process has sent something that is no answer",
            Err(_) => "its process has ended, perhaps for lack of `memory_mib`",
        };
        Err(self.program.explain(why.to_owned()).await)
    }
}
