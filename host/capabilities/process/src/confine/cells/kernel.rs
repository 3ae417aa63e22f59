//! The calls of a runner that need `unsafe`.

#![expect(
    unsafe_code,
    reason = "these system calls have no safe wrapper in the host's libraries"
)]

use rustix::process::{
    Signal, getpid, set_parent_process_death_signal, setpriority_process, setsid,
};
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

/// Takes a mount out of sight. Its open descriptors, and its other mounts, keep working.
pub(super) fn detach(path: &str) -> io::Result<()> {
    let path = CString::new(path)?;
    // SAFETY: The pointer leads to a terminated string that outlives the call.
    checked(unsafe { libc::umount2(path.as_ptr(), libc::MNT_DETACH) })
}

pub(super) fn remove_segment(id: i32) {
    // SAFETY: This operation ignores the pointer.
    unsafe { libc::shmctl(id, libc::IPC_RMID, std::ptr::null_mut()) };
}

/// `CAP_DAC_OVERRIDE` as a set of capabilities.
pub(super) const IGNORE_MODES: u32 = 1 << 1;
/// What root keeps on an image: also `CAP_NET_BIND_SERVICE`. Both count only for the cell's own user and network.
pub(super) const OF_ROOT: u32 = IGNORE_MODES | 1 << 10;

/// Gives up all capabilities of this thread but `kept`. Bubblewrap and Landlock set `no_new_privs`, so no later program regains one.
pub(super) fn drop_capabilities(kept: u32) -> io::Result<()> {
    const VERSION_3: u32 = 0x2008_0522;
    let (mut header, sets) = ([VERSION_3, 0], [kept, kept, 0, 0, 0, 0]);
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

/// Enters new mounts and a new network. For another user than root, bubblewrap nests a second user namespace, whose capabilities
/// do not count in the existing ones.
pub(super) fn own_mounts_and_network() -> io::Result<()> {
    // SAFETY: These flags affect neither the memory nor the descriptors of this process.
    checked(unsafe { libc::unshare(libc::CLONE_NEWNS | libc::CLONE_NEWNET) })
}

/// Lets a command run in a session of its own, with only the `kept` capabilities, and at a lower priority than the process that watches it.
pub(super) fn demote(command: &mut Command, kept: u32) {
    let demote = move || {
        setsid()?;
        let _may_be_lower = setpriority_process(None, 10);
        drop_capabilities(kept)
    };
    // SAFETY: The closure makes only system calls, and allocates nothing.
    unsafe { command.pre_exec(demote) };
}

/// Kills all other processes of the cell in one step, which no fork can outrun.
pub(super) fn end_others() {
    if getpid().is_init() {
        // SAFETY: The call takes no pointer.
        unsafe { libc::kill(-1, libc::SIGKILL) };
    }
}
