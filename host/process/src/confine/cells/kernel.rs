//! The calls of a runner that need `unsafe`.

#![expect(
    unsafe_code,
    reason = "these system calls have no safe wrapper in the host's libraries"
)]

use rustix::process::{Signal, set_parent_process_death_signal};
use seccompiler::BpfProgram;
use std::ffi::CString;
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::Command;

fn checked(result: impl Into<i64>) -> io::Result<()> {
    (result.into() == 0)
        .then_some(())
        .ok_or_else(io::Error::last_os_error)
}

/// Mounts a new file system of the kind `what`, or with `MS_BIND` that path.
pub(super) fn mount(
    what: &str,
    at: impl AsRef<Path>,
    flags: libc::c_ulong,
    options: &str,
) -> io::Result<()> {
    let place = CString::new(at.as_ref().as_os_str().as_bytes())?;
    let (what, options) = (CString::new(what)?, CString::new(options)?);
    // SAFETY: All pointers lead to terminated strings that outlive the call.
    let result = unsafe {
        libc::mount(
            what.as_ptr(),
            place.as_ptr(),
            what.as_ptr(),
            flags,
            options.as_ptr().cast(),
        )
    };
    checked(result).map_err(|error| {
        io::Error::other(format!("cannot mount {}: {error}", at.as_ref().display()))
    })
}

/// Empties all sets of this thread. Bubblewrap and Landlock set `no_new_privs`, so no later program regains a capability.
pub(super) fn drop_capabilities() -> io::Result<()> {
    const VERSION_3: u32 = 0x2008_0522;
    let (mut header, sets) = ([VERSION_3, 0], [0_u32; 6]);
    // SAFETY: The arrays have the layouts of the header and of the two sets that this version takes.
    checked(unsafe { libc::syscall(libc::SYS_capset, header.as_mut_ptr(), sets.as_ptr()) })
}

/// Keeps the descriptors that the host has inherited from its own parent away from the command.
pub(super) fn withhold_inherited() -> io::Result<()> {
    // SAFETY: With this flag, the call closes no descriptor of this process.
    checked(unsafe {
        libc::syscall(
            libc::SYS_close_range,
            3,
            u32::MAX,
            libc::CLOSE_RANGE_CLOEXEC,
        )
    })
}

/// Lets the kernel remove the orphans that end.
pub(super) fn ignore_children() {
    // SAFETY: Ignoring a signal installs no handler.
    unsafe { libc::signal(libc::SIGCHLD, libc::SIG_IGN) };
}

/// Lets a command end with this thread, and run under these filters.
pub(super) fn bind_to_runner(command: &mut Command, filters: [BpfProgram; 2]) {
    let bind = move || {
        set_parent_process_death_signal(Some(Signal::KILL))?;
        let applied = filters
            .iter()
            .try_for_each(|filter| seccompiler::apply_filter(filter));
        applied.map_err(|_| io::Error::last_os_error())
    };
    // SAFETY: The closure makes only system calls, and allocates nothing.
    unsafe { command.pre_exec(bind) };
}
