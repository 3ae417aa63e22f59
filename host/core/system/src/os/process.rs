//! This process, and the helper processes in which the host reads untrusted input.

use super::{PORTABLE, is_linux, private_bytes};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use std::ffi::CStr;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;
use std::time::Duration;

/// The time between two measurements of a helper's memory, where the kernel does not limit it.
const MEMORY_INTERVAL: Duration = Duration::from_millis(5);

/// The variable that marks a process which a host has started for itself.
pub const HELPER: &str = "MANES_HELPER";

static REPLACED_EXECUTABLE: OnceLock<PathBuf> = OnceLock::new();

/// Lets [`own_executable`] return `file`, for a process whose `main` cannot act as a helper.
///
/// # Errors
/// Another file was chosen before.
pub fn replace_own_executable(file: PathBuf) -> io::Result<()> {
    match REPLACED_EXECUTABLE.get_or_init(|| file.clone()) {
        chosen if *chosen == file => Ok(()),
        other => Err(io::Error::other(format!(
            "this process uses {}",
            other.display()
        ))),
    }
}

/// True if this process was started by a [`helper_command`].
#[must_use]
pub fn is_helper() -> bool {
    std::env::var_os(HELPER).is_some()
}

/// The running program. On Linux, the path leads to it even after its file was replaced.
///
/// # Errors
/// The operating system does not tell.
pub fn own_executable() -> io::Result<PathBuf> {
    if let Some(file) = REPLACED_EXECUTABLE.get() {
        return Ok(file.clone());
    }
    let running = Path::new("/proc/self/exe");
    if is_linux() && running.exists() {
        return Ok(running.to_owned());
    }
    std::env::current_exe()
}

/// A command that starts `program` without the variables of the host, which contain credentials.
#[must_use]
pub fn helper_command(program: &Path) -> Command {
    let mut command = Command::new(program);
    command
        .env_clear()
        .env(HELPER, "1")
        .envs(std::env::var_os(PORTABLE).map(|value| (PORTABLE, value)));
    command
}

/// Limits the memory of this helper process. Beyond the limit, it prints why it cannot allocate memory, and aborts.
///
/// # Errors
/// The limit cannot be enforced.
pub fn limit_own_memory(bytes: u64) -> io::Result<()> {
    if is_linux() {
        // If the machine runs out of memory, the kernel should end this process and not the host.
        let _set = std::fs::write("/proc/self/oom_score_adj", "1000");
        // This limit does not count the address space that an allocator only reserves. An inherited limit cannot be raised.
        let limit = Some(
            getrlimit(Resource::Data)
                .maximum
                .unwrap_or(bytes)
                .min(bytes),
        );
        return Ok(setrlimit(
            Resource::Data,
            Rlimit {
                current: limit,
                maximum: limit,
            },
        )?);
    }
    private_bytes().ok_or_else(|| io::Error::other("cannot measure the memory of the process"))?;
    let watch = move || {
        while private_bytes().is_some_and(|used| used <= bytes) {
            std::thread::sleep(MEMORY_INTERVAL);
        }
        let _written = writeln!(io::stderr(), "Cannot allocate memory beyond {bytes} bytes");
        std::process::abort();
    };
    std::thread::Builder::new().spawn(watch).map(drop)
}

/// True if this process ignores a signal. A shell arranges that for Ctrl-C in a background job.
#[must_use]
#[expect(unsafe_code, reason = "rustix does not wrap `sigaction`")]
pub fn is_signal_ignored(signal: i32) -> bool {
    // SAFETY: Zeros are a valid `sigaction`. Without a new action, the call only writes the current one into it.
    unsafe {
        let mut action: libc::sigaction = std::mem::zeroed();
        libc::sigaction(signal, std::ptr::null(), &raw mut action) == 0
            && action.sa_sigaction == libc::SIG_IGN
    }
}

/// The host name of this machine.
#[must_use]
#[expect(
    unsafe_code,
    reason = "the standard library does not wrap `gethostname`"
)]
pub fn machine_name() -> Option<String> {
    let mut name = [0_u8; 256];
    // SAFETY: The call writes at most the given number of bytes.
    let result = unsafe { libc::gethostname(name.as_mut_ptr().cast(), name.len()) };
    let name = CStr::from_bytes_until_nul(&name).ok()?;
    (result == 0).then(|| name.to_string_lossy().into_owned())
}
