//! Linux. A function returns `None` if the kernel does not tell.

use rustix::fs::{FsWord, MemfdFlags, OFlags, memfd_create};
use rustix::mm::{MremapFlags, mremap_fixed};
use rustix::process::{getpriority_process, setpriority_process};
use std::ffi::c_void;
use std::fs::{File, read_to_string};
use std::io;
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

/// Opens a folder without the right to list it.
pub const FOLDER_ACCESS: OFlags = OFlags::PATH;
/// NFS, SMB (three versions), 9P, FUSE and VirtualBox.
const SHARED_FILE_SYSTEMS: [FsWord; 7] = [
    0x6969,
    0x517b,
    0xff53_4d42,
    0xfe53_4d42,
    0x0102_1997,
    0x6573_5546,
    0x786f_4256,
];

/// True if the files in a folder can change on another machine. The kernel does not report such changes.
#[must_use]
pub fn is_shared_file_system(folder: &Path) -> bool {
    rustix::fs::statfs(folder).is_ok_and(|found| SHARED_FILE_SYSTEMS.contains(&found.f_type))
}

/// The current path of an open file, without links.
///
/// # Errors
/// `/proc` is not mounted.
pub fn path_of(file: &File) -> io::Result<PathBuf> {
    std::fs::read_link(format!("/proc/self/fd/{}", file.as_raw_fd()))
}

/// The hard limit of a process is the only bound for its open files.
pub(super) const fn descriptors_max() -> Option<u64> {
    None
}

/// Lowers the priority of this thread and of the threads that it starts, unless it is lower already.
pub fn lower_thread_priority(nice: i32) {
    if getpriority_process(None).is_ok_and(|current| current < nice) {
        // After an error, the thread only competes with the host for the processor.
        let _lowered = setpriority_process(None, nice);
    }
}

/// The pages in memory, and the part of them that files back, in bytes.
fn pages() -> Option<(u64, u64)> {
    let text = read_to_string("/proc/self/statm").ok()?;
    let page = rustix::param::page_size() as u64;
    let mut numbers = text.split(' ').skip(1);
    let mut next = || Some(numbers.next()?.parse::<u64>().ok()? * page);
    Some((next()?, next()?))
}

/// The memory of this process in bytes, with its code and its mapped files.
#[must_use]
pub fn resident_bytes() -> Option<u64> {
    pages().map(|(resident, _)| resident)
}

/// The memory of this process in bytes that the operating system cannot take back.
#[must_use]
pub fn private_bytes() -> Option<u64> {
    pages().map(|(resident, of_files)| resident.saturating_sub(of_files))
}

/// The memory of the machine in bytes, or the limit of the container if that is lower.
#[must_use]
pub fn available_bytes() -> Option<u64> {
    let info = read_to_string("/proc/meminfo").ok()?;
    let total = info
        .lines()
        .find_map(|line| line.strip_prefix("MemTotal:"))?;
    let kib: u64 = total.trim().strip_suffix(" kB")?.parse().ok()?;
    let groups = read_to_string("/proc/self/cgroup").unwrap_or_default();
    let limit = group_limit(Path::new("/sys/fs/cgroup"), &groups);
    Some(limit.unwrap_or(u64::MAX).min(kib << 10))
}

/// The lowest limit of the control groups of a process and their parents. `groups` has the lines of `/proc/self/cgroup`.
fn group_limit(root: &Path, groups: &str) -> Option<u64> {
    let limit = |line: &str| {
        let (controllers, group) = line.split_once(':')?.1.split_once(":/")?;
        let (root, file) = match controllers {
            "" => (root.to_owned(), "memory.max"),
            "memory" => (root.join("memory"), "memory.limit_in_bytes"),
            _ => return None,
        };
        let groups = Path::new(group).ancestors();
        groups
            .filter_map(|group| number(&root.join(group).join(file)))
            .min()
    };
    groups.lines().filter_map(limit).min()
}

/// The number of mappings that one process may have.
#[must_use]
pub fn mappings_max() -> Option<u64> {
    number(Path::new("/proc/sys/vm/max_map_count"))
}

/// True if files in the folder are safe to map. A fault in a mapped file kills the process if a tmpfs is full or a server is gone.
pub(super) fn is_local_disk(folder: &Path) -> bool {
    const TMPFS: FsWord = 0x0102_1994;
    rustix::fs::statfs(folder).is_ok_and(|found| found.f_type != TMPFS)
        && !is_shared_file_system(folder)
}

/// A file without a name, on the disk of `folder` or else in memory.
pub(super) fn file_for_mapping(folder: Option<&Path>) -> io::Result<File> {
    match folder {
        Some(folder) if is_local_disk(folder) => tempfile::tempfile_in(folder),
        _ => Ok(memfd_create("manes-image", MemfdFlags::CLOEXEC)?.into()),
    }
}

/// The offsets of the pages in a private mapping that are no longer those of its file.
pub(super) fn private_pages(mapped: &[u8]) -> Option<Vec<usize>> {
    // A page that the kernel is moving counts as swapped.
    const PRESENT_OR_SWAPPED: u64 = 0b11 << 62;
    const OF_FILE: u64 = 1 << 61;
    let page = rustix::param::page_size();
    let mut entries = vec![[0; 8]; mapped.len().div_ceil(page)];
    let first = (mapped.as_ptr().addr() / page * 8) as u64;
    let table = File::open("/proc/self/pagemap").ok()?;
    table
        .read_exact_at(entries.as_flattened_mut(), first)
        .ok()?;
    let private = entries.into_iter().map(u64::from_ne_bytes).enumerate();
    let private =
        private.filter(|(_, entry)| entry & PRESENT_OR_SWAPPED != 0 && entry & OF_FILE == 0);
    Some(private.map(|(number, _)| number * page).collect())
}

/// Moves a mapping with its pages. The old addresses stay reserved.
///
/// # Safety
/// The caller owns both ranges, and nothing refers to them.
#[expect(unsafe_code, reason = "`mremap` has no safe form")]
pub(super) unsafe fn move_pages(from: *mut c_void, size: usize, to: *mut c_void) -> io::Result<()> {
    let flags = MremapFlags::MAYMOVE | MremapFlags::DONTUNMAP;
    // SAFETY: the caller guarantees it.
    unsafe { mremap_fixed(from, size, size, flags, to) }?;
    Ok(())
}

fn number(file: &Path) -> Option<u64> {
    read_to_string(file).ok()?.trim().parse().ok()
}

/// Lets the kernel kill the process of `command` when the thread that starts it has gone.
#[expect(unsafe_code, reason = "only the child itself can ask for that")]
pub fn end_with_this_thread(command: &mut std::process::Command) {
    use rustix::process::{Signal, set_parent_process_death_signal};
    use std::os::unix::process::CommandExt as _;
    // SAFETY: The closure makes one system call, and neither allocates nor locks.
    unsafe { command.pre_exec(|| Ok(set_parent_process_death_signal(Some(Signal::KILL))?)) };
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lowest_limit_of_a_group_and_its_parents_counts() {
        let root = tempfile::tempdir().unwrap();
        for (file, limit) in [
            ("a/memory.max", "1000\n"),
            ("a/b/memory.max", "max\n"),
            ("memory/memory.limit_in_bytes", "500\n"),
        ] {
            let file = root.path().join(file);
            std::fs::create_dir_all(file.parent().unwrap()).unwrap();
            std::fs::write(file, limit).unwrap();
        }
        assert_eq!(group_limit(root.path(), "0::/a/b\n"), Some(1000));
        assert_eq!(group_limit(root.path(), "0::/\n"), None);
        // Inside a container, the group of the process is the root.
        assert_eq!(
            group_limit(root.path(), "4:memory:/docker/1\n3:cpu:/a\n"),
            Some(500)
        );
    }
}
