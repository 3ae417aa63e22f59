//! Runs one process: arguments, input, output, signals and end.

use super::desk::Desk;
pub(crate) use manes_tests::components::binary;
use manes_tests::running::WAIT_TIMEOUT;
use serde_json::Value;
use std::ffi::OsStr;
use std::io::{BufRead as _, BufReader, Read, Write as _};
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::{Arc, Mutex, mpsc};
use std::time::{Duration, Instant};

/// Shortest pause between two checks of [`until`].
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Polls `fact` until it returns a value. `what` names the value in the error after the deadline.
#[expect(
    clippy::disallowed_methods,
    reason = "the deadline of a wait for another process"
)]
pub(crate) fn until<T>(what: &str, mut fact: impl FnMut() -> Option<T>) -> T {
    let start = Instant::now();
    loop {
        let before = start.elapsed();
        if let Some(found) = fact() {
            return found;
        }
        let waited = start.elapsed();
        assert!(waited < WAIT_TIMEOUT, "{what}: not within {WAIT_TIMEOUT:?}");
        // A check often starts a command, and would otherwise occupy a core throughout a long wait.
        let pause = (waited.saturating_sub(before) * 20).min(before / 4);
        std::thread::sleep(pause.max(POLL_INTERVAL));
    }
}

/// Ever longer time limits, for a test whose limit must expire in a certain state. The test takes the next one only if
/// the machine was too slow to reach that state, and fails after the last one.
pub(crate) fn growing_limits(first: u64) -> impl Iterator<Item = u64> {
    (0..).map(move |doublings| {
        assert!(doublings < 9, "no time limit was long enough");
        first << doublings
    })
}

/// Repeats a command with a growing `--timeout` until it reports a state. Its flow must stay unfinished, and its event
/// needs an `--id`.
#[track_caller]
pub(crate) fn unfinished(run: impl Fn() -> Cmd, is_reached: impl Fn(&Ran) -> bool) -> Ran {
    std::iter::once(0)
        .chain(growing_limits(1))
        .map(|seconds| run().args(["--timeout", &seconds.to_string()]).exits(6))
        .inspect(|ran| eprintln!("{}{}", ran.stdout, ran.stderr))
        .find(is_reached)
        .expect("the limits do not run out")
}

/// A command that is about to run.
pub(crate) struct Cmd {
    command: Command,
    stdin: Vec<u8>,
}

/// The exit code and the output of a command.
pub(crate) struct Ran {
    pub(crate) code: Option<i32>,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

impl Cmd {
    /// Any program. The user's environment variables for Manes are removed.
    pub(crate) fn program(path: impl AsRef<OsStr>) -> Self {
        let mut command = Command::new(path);
        for name in [
            "MANES_HOME",
            "MANES_LEDGER",
            "MANES_LOG",
            "NO_COLOR",
            "XDG_DATA_HOME",
        ] {
            command.env_remove(name);
        }
        Self {
            command,
            stdin: Vec::new(),
        }
    }

    /// `manes` with the home of `desk`, without options for its ledger and manifest.
    pub(crate) fn bare(desk: &Desk) -> Self {
        Self::program(binary("manes"))
            .env("MANES_HOME", desk.home())
            .inside(desk.folder())
    }

    /// `manes` with the desk's ledger, for commands that need no manifest.
    pub(crate) fn reading(desk: &Desk) -> Self {
        Self::bare(desk).args(["--ledger".as_ref(), desk.ledger().as_os_str()])
    }

    /// `manes` with the desk's manifest and ledger.
    pub(crate) fn manes(desk: &Desk) -> Self {
        Self::reading(desk).args(["--manifest".as_ref(), desk.manifest().as_os_str()])
    }

    pub(crate) fn args<S: AsRef<OsStr>>(mut self, args: impl IntoIterator<Item = S>) -> Self {
        self.command.args(args);
        self
    }

    pub(crate) fn arg(self, arg: impl AsRef<OsStr>) -> Self {
        self.args([arg])
    }

    pub(crate) fn env(mut self, name: &str, value: impl AsRef<OsStr>) -> Self {
        self.command.env(name, value);
        self
    }

    pub(crate) fn inside(mut self, folder: impl AsRef<Path>) -> Self {
        self.command.current_dir(folder);
        self
    }

    /// Runs the command as another user. Only root can do this.
    pub(crate) fn by_user(mut self, id: u32) -> Self {
        self.command.uid(id).gid(id);
        self
    }

    /// Runs `script` in a shell. Then the command replaces the shell in the same process.
    pub(crate) fn after_script(self, script: &str) -> Self {
        let mut shell = Command::new("sh");
        shell.args(["-c", &format!("{script}; exec \"$0\" \"$@\"")]);
        shell
            .arg(self.command.get_program())
            .args(self.command.get_args());
        for (name, value) in self.command.get_envs() {
            match value {
                Some(value) => shell.env(name, value),
                None => shell.env_remove(name),
            };
        }
        shell.current_dir(self.command.get_current_dir().unwrap_or(Path::new(".")));
        Self {
            command: shell,
            stdin: self.stdin,
        }
    }

    /// Sets the bytes for standard input, which is empty by default.
    pub(crate) fn stdin(mut self, bytes: impl Into<Vec<u8>>) -> Self {
        self.stdin = bytes.into();
        self
    }

    /// Starts the command and does not wait for its end.
    pub(crate) fn start(self) -> Running {
        Running::start(self)
    }

    /// Runs the command to its end. Checks the rules for every run: no control sequence in the
    /// output, no panic, a documented exit code.
    #[track_caller]
    pub(crate) fn run(self) -> Ran {
        let shown = format!("{:?}", self.command);
        let ran = self.start().end(&shown);
        for (name, text) in [
            ("standard output", &ran.stdout),
            ("standard error", &ran.stderr),
        ] {
            assert!(
                !text.contains('\u{1b}'),
                "{shown}: a colour or control sequence on {name}: {text:?}"
            );
        }
        // A panic of a guest may be in the output. Guest threads have no name, host threads have
        // one.
        let panicked = ["thread 'main'", "thread 'tokio-"]
            .iter()
            .any(|thread| ran.stderr.contains(thread));
        assert!(!panicked, "{shown}: {}", ran.stderr);
        assert!(
            matches!(ran.code, Some(0..=8)),
            "{shown}: exit {:?} is not documented\n{}",
            ran.code,
            ran.stderr
        );
        ran
    }

    /// Runs the command, which must end with `code`.
    #[track_caller]
    pub(crate) fn exits(self, code: i32) -> Ran {
        let shown = format!("{:?}", self.command);
        let ran = self.run();
        assert_eq!(
            ran.code,
            Some(code),
            "{shown}\nout: {}\nerr: {}",
            ran.stdout,
            ran.stderr
        );
        ran
    }

    /// Runs the command, which must succeed.
    #[track_caller]
    pub(crate) fn ok(self) -> Ran {
        self.exits(0)
    }

    /// Runs the command with `--json`. It must succeed and print one JSON value.
    #[track_caller]
    pub(crate) fn json(self) -> Value {
        self.arg("--json").ok().json()
    }

    /// Runs the command. It must end with `code`, print no result, and print each of `words` on
    /// standard error.
    #[track_caller]
    pub(crate) fn refuses(self, code: i32, words: &[&str]) -> Ran {
        let ran = self.exits(code);
        assert_eq!(ran.stdout, "", "only results belong on standard output");
        for word in words {
            assert!(
                ran.stderr.contains(word),
                "{word:?} is not in: {}",
                ran.stderr
            );
        }
        ran
    }
}

impl Ran {
    /// Standard output as one JSON value.
    #[track_caller]
    pub(crate) fn json(&self) -> Value {
        serde_json::from_str(&self.stdout)
            .unwrap_or_else(|error| panic!("not JSON ({error}): {}", self.stdout))
    }

    /// Standard output as one JSON value per line.
    #[track_caller]
    pub(crate) fn json_lines(&self) -> Vec<Value> {
        let line = |text| {
            serde_json::from_str(text).unwrap_or_else(|error| panic!("not JSON ({error}): {text}"))
        };
        self.stdout.lines().map(line).collect()
    }
}

/// A running process. Dropping it kills the process.
pub(crate) struct Running {
    child: Child,
    out: mpsc::Receiver<String>,
    errors: Arc<Mutex<Vec<u8>>>,
    /// Collects the errors until the process has ended.
    collector: Option<std::thread::JoinHandle<()>>,
}

impl Running {
    fn start(cmd: Cmd) -> Self {
        let Cmd { mut command, stdin } = cmd;
        let command = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        let mut child = command
            .spawn()
            .unwrap_or_else(|error| panic!("{command:?}: {error}"));
        let mut input = child.stdin.take().expect("piped");
        // A thread writes the input, because a program that does not read it must not block the
        // test.
        std::thread::spawn(move || input.write_all(&stdin));
        let (send, out) = mpsc::channel();
        let stdout = child.stdout.take().expect("piped");
        std::thread::spawn(move || lines(stdout, |line| send.send(line).is_ok()));
        let mut stderr = child.stderr.take().expect("piped");
        let errors = Arc::<Mutex<Vec<u8>>>::default();
        let collected = errors.clone();
        let collector = std::thread::spawn(move || {
            let mut bytes = [0; 4096];
            while let Ok(count @ 1..) = stderr.read(&mut bytes) {
                let mut collected = collected.lock().expect("no thread has panicked");
                collected.extend_from_slice(&bytes[..count]);
            }
        });
        Self {
            child,
            out,
            errors,
            collector: Some(collector),
        }
    }

    /// The next line of standard output.
    #[track_caller]
    pub(crate) fn line(&mut self) -> String {
        match self.out.recv_timeout(WAIT_TIMEOUT) {
            Ok(line) => line,
            Err(_) => {
                let _gone = self.child.kill();
                panic!(
                    "no line on standard output; on standard error: {}",
                    self.all_errors()
                )
            }
        }
    }

    /// Standard error so far.
    pub(crate) fn errors(&self) -> String {
        let errors = self.errors.lock().expect("no thread has panicked");
        String::from_utf8_lossy(&errors).into_owned()
    }

    /// Standard error of a process that has ended.
    fn all_errors(&mut self) -> String {
        if let Some(collector) = self.collector.take() {
            collector.join().expect("the thread does not panic");
        }
        self.errors()
    }

    pub(crate) fn has_ended(&mut self) -> bool {
        matches!(self.child.try_wait(), Ok(Some(_)))
    }

    /// Fails if the process has ended.
    #[track_caller]
    pub(crate) fn must_run(&mut self) {
        let ended = self.child.try_wait().expect("a child can be waited for");
        assert!(ended.is_none(), "{ended:?}: {}", self.errors());
    }

    /// The id of the process.
    pub(crate) fn process(&self) -> u32 {
        self.child.id()
    }

    /// Sends a signal, given by its name, to this process only.
    pub(crate) fn signal(&self, name: &str) {
        let kill = format!("kill -{name} {}", self.child.id());
        let status = Command::new("sh")
            .args(["-c", &kill])
            .status()
            .expect("sh runs");
        assert!(status.success(), "{kill}");
    }

    /// Waits for the end of the process. `shown` names the process in the error after the deadline.
    #[track_caller]
    pub(crate) fn end(mut self, shown: &str) -> Ran {
        let status: ExitStatus = until(shown, || {
            self.child.try_wait().expect("a child can be waited for")
        });
        let stdout = self.out.iter().collect();
        Ran {
            code: status.code(),
            stdout,
            stderr: self.all_errors(),
        }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let (process, errors) = (self.child.id(), self.errors());
            eprintln!("standard error of process {process}:\n{errors}");
        }
        let _ended = self.child.kill();
        let _reaped = self.child.wait();
    }
}

/// Passes each line, with its line end, to `keep`, until `keep` returns false.
fn lines(reader: impl Read, mut keep: impl FnMut(String) -> bool) {
    let mut reader = BufReader::new(reader);
    let mut bytes = Vec::new();
    while reader
        .read_until(b'\n', &mut bytes)
        .is_ok_and(|count| count > 0)
    {
        if !keep(String::from_utf8_lossy(&bytes).into_owned()) {
            return;
        }
        bytes.clear();
    }
}
