//! The compiling process: how the host starts it, and its work.
//!
//! The process has no environment variables, and only three open files. It reads the component from
//! standard input and writes errors to standard error. It sets its own limits before it reads any
//! byte of the component.

use super::functions::FunctionCache;
use super::{CompileLimits, CompilerProcess};
use crate::sandbox::engine::LoadError;
use crate::sandbox::engine::{WasmEngine, wasi3};
use crate::scheduling::threads::use_agent_priority;
use manes_system::os;
use rustix::process::{Resource, Rlimit, Signal, getrlimit, setrlimit};
use std::io::{self, Read, Write as _};
use std::os::unix::process::{CommandExt as _, ExitStatusExt as _};
use std::path::Path;
use std::process::{ExitStatus, Stdio};
use std::sync::{Arc, mpsc};
use std::time::Duration;
use wasmtime::CacheStore;
use wasmtime::component::Component;

/// The maximum number of bytes that the host reads from the standard error of the process. The
/// process writes less: one message or one panic.
const SAID_BYTES_MAX: u64 = 64 * 1024;
/// The minimum size of a component whose functions are kept for later builds. A smaller one is compiled quickly.
const REUSE_BYTES_MIN: usize = 1 << 20;
/// The maximum number of characters in a message. It can repeat names from the component, and these
/// can have any length.
const MESSAGE_CHARS_MAX: usize = 4 * 1024;

impl CompilerProcess {
    /// Does a job for `bytes` in a new process, and returns its standard output.
    pub(super) fn run(
        &self,
        job: &str,
        bytes: &[u8],
        split_from: Option<usize>,
    ) -> Result<Vec<u8>, LoadError> {
        let cost = CompileLimits::of(split_from.unwrap_or(bytes.len()));
        let mut command = os::helper_command(&self.program);
        command
            .arg0("manes")
            .arg(job)
            .arg(&self.cache)
            .arg(bytes.len().to_string())
            .args(split_from.map(|whole| whole.to_string()));
        command.current_dir("/");
        command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        let mut process = command.spawn().map_err(LoadError::NoCompiler)?;
        let input = process.stdin.take();
        let errors = process.stderr.take();
        let (result, mut returned) = (process.stdout.take(), Vec::new());
        let (output, status) = std::thread::scope(|scope| {
            scope.spawn(|| result.map(|mut result| result.read_to_end(&mut returned)));
            let (send, receiver) = mpsc::channel();
            let written = scope.spawn(move || {
                input.map(|mut input| {
                    // If the process ends early, its exit status has the reason.
                    let _all = input.write_all(bytes);
                    input
                })
            });
            scope.spawn(move || {
                let mut text = Vec::new();
                let _read = errors.map(|errors| errors.take(SAID_BYTES_MAX).read_to_end(&mut text));
                send.send(String::from_utf8_lossy(&text).into_owned())
            });
            let output = receiver.recv_timeout(cost.deadline()).ok();
            if output.is_none() {
                let _ended = process.kill();
            }
            let status = process.wait();
            // The input stays open until here. If it ended earlier, the process would stop, because
            // it would assume that the host is gone.
            drop(written.join());
            (output, status)
        });
        interpret_exit(cost, output, status.map_err(LoadError::NoCompiler)?).map(|()| returned)
    }
}

/// Interprets the end of the process. `output` is the content of its standard error, or `None` if
/// the process was stopped at its deadline.
fn interpret_exit(
    cost: CompileLimits,
    output: Option<String>,
    status: ExitStatus,
) -> Result<(), LoadError> {
    let CompileLimits {
        memory_mib,
        seconds,
    } = cost;
    let is = |signal: Signal| status.signal() == Some(signal.as_raw());
    let Some(output) = output else {
        return Err(LoadError::Late {
            seconds: cost.deadline().as_secs(),
        });
    };
    let out_of_memory = ["memory allocation of", "Cannot allocate memory"]
        .iter()
        .any(|words| output.contains(words));
    match status.code() {
        Some(0) => Ok(()),
        _ if is(Signal::XCPU) => Err(LoadError::Time { seconds }),
        // Only the operating system sends this signal, when the machine has no free memory.
        _ if out_of_memory || is(Signal::KILL) => Err(LoadError::Memory { memory_mib }),
        Some(1) => Err(LoadError::invalid(output.trim_end().to_owned())),
        // The first line of a panic has its position, and the second line its message.
        _ => Err(LoadError::Crashed {
            said: output.trim().lines().take(2).collect::<Vec<_>>().join(" "),
        }),
    }
}

/// The work of the process: compiles the component of `bytes` bytes on standard input into `cache`.
///
/// # Errors
/// Returns the reason why the component cannot be compiled. The caller writes it to standard error
/// and exits with code 1.
pub fn serve(cache: &Path, bytes: usize, split_from: Option<usize>) -> Result<(), String> {
    let whole = split_from.unwrap_or(bytes);
    let component = receive(bytes, whole)?;
    let functions = if whole >= REUSE_BYTES_MIN {
        // Without the functions of earlier components, the compilation only takes longer.
        FunctionCache::open(cache).ok().flatten()
    } else {
        None
    };
    let functions = functions.map(|functions| Arc::new(functions) as Arc<dyn CacheStore>);
    let wasm = WasmEngine::for_compiling(cache, functions).map_err(|error| error.to_string())?;
    let engine = wasm
        .engine_for(&component, split_from)
        .map_err(|error| error.to_string())?;
    let compiled = Component::from_binary(engine, &component);
    let_cache_be_tidied(cache);
    compiled
        .map(drop)
        .map_err(|error| shortened(&format!("{error:#}")))
}

/// The other work of the process: composes the server of `bytes` bytes on standard input, and writes it to standard output.
///
/// # Errors
/// As for [`serve`].
pub fn serve_composing(bytes: usize) -> Result<(), String> {
    let composed = wasi3::compose(&receive(bytes, bytes)?).map_err(|why| shortened(&why))?;
    let mut output = io::stdout().lock();
    let written = output.write_all(&composed).and_then(|()| output.flush());
    written.map_err(|error| error.to_string())
}

fn shortened(message: &str) -> String {
    message.chars().take(MESSAGE_CHARS_MAX).collect()
}

/// Sets the limits for a component of the size `whole`, and then reads the input.
fn receive(bytes: usize, whole: usize) -> Result<Vec<u8>, String> {
    limit(CompileLimits::of(whole))
        .map_err(|error| format!("cannot set the limits of the compiling process: {error}"))?;
    let mut component = Vec::new();
    let read = io::stdin()
        .lock()
        .take(bytes as u64)
        .read_to_end(&mut component);
    read.map_err(|error| format!("cannot read the component: {error}"))?;
    std::thread::spawn(|| {
        // The input has no more data. Its end means that the host is gone.
        let _end = io::stdin().lock().read(&mut [0]);
        std::process::exit(1)
    });
    Ok(component)
}

/// Gives wasmtime time to clean its cache. About once an hour it deletes old files, on a thread
/// that no other thread can wait for. The cleaning would never get far if this process ended at
/// once.
fn let_cache_be_tidied(cache: &Path) {
    std::thread::sleep(Duration::from_millis(5));
    if cache
        .join(format!(".cleanup.wip-{}", std::process::id()))
        .exists()
    {
        std::thread::sleep(Duration::from_millis(50));
    }
}

fn limit(cost: CompileLimits) -> io::Result<()> {
    let set = |resource, soft: u64, hard: u64| {
        // A limit that this process inherited can be lowered, but not raised.
        let inherited = getrlimit(resource).maximum.unwrap_or(u64::MAX);
        setrlimit(
            resource,
            Rlimit {
                current: Some(soft.min(inherited)),
                maximum: Some(hard.min(inherited)),
            },
        )
    };
    os::limit_own_memory(cost.memory_mib << 20)?;
    set(Resource::Cpu, cost.seconds, cost.seconds + 1)?;
    set(Resource::Core, 0, 0)?;
    use_agent_priority();
    Ok(())
}
