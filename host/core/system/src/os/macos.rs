//! macOS. A function returns `None` if the kernel does not tell.

#![expect(unsafe_code, reason = "rustix does not wrap these calls of macOS")]

use rustix::fs::OFlags;
use std::ffi::{CStr, OsString, c_void};
use std::fs::File;
use std::io;
use std::os::unix::ffi::OsStringExt as _;
use std::path::{Path, PathBuf};

/// Opens a folder as wasmtime does on this system, which needs the right to list it.
pub const FOLDER_ACCESS: OFlags = OFlags::RDONLY;

/// True if the files in a folder can change on another machine. The kernel does not report such changes.
#[must_use]
pub fn is_shared_file_system(folder: &Path) -> bool {
    rustix::fs::statfs(folder)
        .is_ok_and(|found| found.f_flags & libc::MNT_LOCAL.unsigned_abs() == 0)
}

/// The current path of an open file, without links.
///
/// # Errors
/// The file has no path.
pub fn path_of(file: &File) -> io::Result<PathBuf> {
    Ok(OsString::from_vec(rustix::fs::getpath(file)?.into_bytes()).into())
}

/// The most files that a process can open. Its hard limit is usually infinite, and so does not tell.
pub(super) fn descriptors_max() -> Option<u64> {
    setting(c"kern.maxfilesperproc").map(|bytes| u32::from_ne_bytes(bytes).into())
}

/// Lowers the priority of this thread. `setpriority` would slow the whole process here.
pub fn lower_thread_priority(nice: i32) {
    let relative = -nice.clamp(0, 15);
    // SAFETY: The call takes no pointers. After an error, the priority is unchanged.
    unsafe { libc::pthread_set_qos_class_self_np(libc::qos_class_t::QOS_CLASS_DEFAULT, relative) };
}

/// The memory of this process in bytes, with its code and its mapped files.
#[must_use]
pub fn resident_bytes() -> Option<u64> {
    usage().map(|usage| usage.ri_resident_size)
}

/// The memory of this process in bytes that the operating system cannot take back.
#[must_use]
pub fn private_bytes() -> Option<u64> {
    usage().map(|usage| usage.ri_phys_footprint)
}

/// The memory of the machine in bytes.
#[must_use]
pub fn available_bytes() -> Option<u64> {
    setting(c"hw.memsize").map(u64::from_ne_bytes)
}

/// macOS does not limit the number of mappings in a process.
#[must_use]
pub const fn mappings_max() -> Option<u64> {
    None
}

fn usage() -> Option<libc::rusage_info_v0> {
    // SAFETY: The structure consists of integers, and is the one that the call fills for this version.
    unsafe {
        let mut usage: libc::rusage_info_v0 = std::mem::zeroed();
        (libc::proc_pid_rusage(
            libc::getpid(),
            libc::RUSAGE_INFO_V0,
            (&raw mut usage).cast(),
        ) == 0)
            .then_some(usage)
    }
}

/// A setting of the kernel whose value is `N` bytes long.
fn setting<const N: usize>(name: &CStr) -> Option<[u8; N]> {
    let (mut value, mut length) = ([0_u8; N], N);
    // SAFETY: The name ends with a zero byte. The call writes at most `length` bytes, and sets no new value.
    let result = unsafe {
        libc::sysctlbyname(
            name.as_ptr(),
            value.as_mut_ptr().cast(),
            &raw mut length,
            std::ptr::null_mut(),
            0,
        )
    };
    (result == 0 && length == N).then_some(value)
}

/// True if files in the folder are safe to map.
pub(super) fn is_local_disk(folder: &Path) -> bool {
    !is_shared_file_system(folder)
}

/// A file without a name, in `folder` or else among the temporary files.
pub(super) fn file_for_mapping(folder: Option<&Path>) -> io::Result<File> {
    let local = folder.filter(|folder| is_local_disk(folder));
    local.map_or_else(tempfile::tempfile, tempfile::tempfile_in)
}

/// The kernel does not tell which pages of a private mapping are no longer those of its file.
pub(super) const fn private_pages(_mapped: &[u8]) -> Option<Vec<usize>> {
    None
}

/// Pages stay in their mapping on this system.
///
/// # Safety
/// It does nothing.
pub(super) unsafe fn move_pages(
    _from: *mut c_void,
    _size: usize,
    _to: *mut c_void,
) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

/// macOS cannot end a process with its parent.
pub fn end_with_this_thread(_command: &mut std::process::Command) {}
