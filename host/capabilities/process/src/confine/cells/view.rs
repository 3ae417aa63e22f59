//! The files that belong to one cell. They are in memory, and vanish with it.

use super::kernel;
use super::plan::{Files, Plan, Role};
use crate::attended::{HOME, WORKSPACE};
use crate::cell::Layout;
use libc::{MS_BIND, MS_NODEV, MS_NOEXEC, MS_NOSUID, MS_RDONLY, MS_REC, MS_STRICTATIME};
use std::fs::{self, File};
use std::io;
use std::os::fd::AsRawFd as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

pub(super) const COPY: &str = "/app";
pub(super) const SCRATCH: &str = "/run/manes/scratch";
/// All copied files have this time, 1 January 2000, so that a listing is the same in every cell.
const MODIFIED: Duration = Duration::from_secs(946_684_800);

/// An empty file takes memory too, so a cell gets one inode for this many bytes.
const INODE_BYTES: u64 = 2048;

/// The folders that each cell gets anew. They share one file system, and thereby one limit.
pub(super) fn fresh(copy: &Path) -> [&Path; 4] {
    [copy, HOME.as_ref(), "/tmp".as_ref(), "/dev/shm".as_ref()]
}

/// True if a fresh folder would hide this path of the machine.
pub(super) fn covers(copy: &Path, path: &Path) -> bool {
    fresh(copy).iter().any(|fresh| path.starts_with(fresh))
}

/// The readable and granted paths below the original folder, each with its place in `copy`.
pub(super) fn in_copy(layout: &Layout, copy: &Path) -> impl Iterator<Item = (PathBuf, PathBuf)> {
    let granted = layout.granted.iter().map(|grant| grant.host().into());
    let mut paths = Vec::from_iter(layout.readable.iter().cloned().chain(granted));
    paths.retain(|path| !layout.not_in_copy.contains(path));
    paths.sort();
    paths.dedup_by(|inner, outer| inner.starts_with(outer));
    paths.into_iter().filter_map(move |path| {
        let below = path.strip_prefix(&layout.original).ok()?;
        let is_inside = below.iter().all(|step| step != "..");
        is_inside.then(|| (path.clone(), copy.join(below)))
    })
}

/// Mounts and fills the fresh folders.
pub(super) fn mount(plan: &Plan) -> io::Result<()> {
    if plan.role == Role::Forked {
        kernel::mount(
            "proc",
            "/proc",
            MS_RDONLY | MS_NOSUID | MS_NODEV | MS_NOEXEC,
            "",
        )?;
        kernel::mount(
            "devpts",
            "/dev/pts",
            MS_NOSUID | MS_NOEXEC,
            "newinstance,ptmxmode=0666",
        )?;
    }
    // The new mounts may hide these.
    let binds = plan
        .files
        .binds
        .iter()
        .map(|(from, to)| Ok((File::open(from)?, to)));
    let binds = binds.collect::<io::Result<Vec<_>>>()?;
    let (mut flags, mut options) = (MS_NOSUID | MS_NODEV, format!("size={}", plan.files_bytes));
    if plan.role == Role::Attended {
        // A write through a mapping may change no other time than that of the last access.
        flags |= MS_STRICTATIME;
        options += &format!(",nr_inodes={}", plan.files_bytes / INODE_BYTES);
    }
    kernel::mount("tmpfs", SCRATCH, flags, &options)?;
    for (name, path) in fresh(WORKSPACE.as_ref())
        .into_iter()
        .zip(fresh(&plan.files.copy))
    {
        let folder = format!("{SCRATCH}{}", name.display());
        fs::create_dir_all(&folder)?;
        kernel::mount(&folder, path, MS_BIND, "")?;
    }
    fill(&plan.files)?;
    for (from, to) in &binds {
        if from.metadata()?.is_dir() {
            fs::create_dir_all(to)?;
        } else if !to.exists() {
            create_parent(to)?;
            File::create(to)?;
        }
    }
    set_times(&plan.files.copy)?;
    for (number, (from, to)) in binds.into_iter().enumerate() {
        let from = format!("/proc/self/fd/{}", from.as_raw_fd());
        if !plan.files.layered.contains(to) || layer(&number.to_string(), &from, to).is_err() {
            kernel::mount(&from, to, MS_BIND | MS_REC, "")?;
        }
    }
    Ok(())
}

/// Shows the folder `lower` at `place`, and keeps all changes of it among the files of the cell.
pub(super) fn layer(name: &str, lower: &str, place: &Path) -> io::Result<()> {
    let [upper, work] = ["upper", "work"].map(|part| format!("{SCRATCH}/layers/{name}/{part}"));
    [&upper, &work]
        .into_iter()
        .try_for_each(fs::create_dir_all)?;
    // Without such attributes the mount succeeds, but a removed folder cannot be created again.
    rustix::fs::setxattr(&work, "user.manes", &[], rustix::fs::XattrFlags::empty())?;
    let options = format!("lowerdir={lower},upperdir={upper},workdir={work},userxattr");
    kernel::mount("overlay", place, MS_NOSUID | MS_NODEV, &options)
}

/// Copies the template, and creates the links.
pub(super) fn fill(files: &Files) -> io::Result<()> {
    copy(&files.template, &files.copy)?;
    for (target, link) in files.links.iter().filter(|(_, link)| !link.exists()) {
        create_parent(link)?;
        std::os::unix::fs::symlink(target, link)?;
    }
    Ok(())
}

pub(super) fn create_parent(path: &Path) -> io::Result<()> {
    path.parent().map_or(Ok(()), fs::create_dir_all)
}

fn copy(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    let mut entries = fs::read_dir(from)?.collect::<io::Result<Vec<_>>>()?;
    // A folder in memory lists its files by their age, which must not depend on the machine.
    entries.sort_by_key(|entry| std::cmp::Reverse(entry.file_name()));
    for entry in entries {
        let to = to.join(entry.file_name());
        match entry.file_type()?.is_dir() {
            true => copy(&entry.path(), &to)?,
            false => drop(fs::copy(entry.path(), to)?),
        }
    }
    Ok(())
}

fn set_times(path: &Path) -> io::Result<()> {
    let kind = path.symlink_metadata()?;
    if kind.is_dir() {
        fs::read_dir(path)?.try_for_each(|entry| set_times(&entry?.path()))?;
    }
    match kind.is_symlink() {
        true => Ok(()),
        false => File::open(path)?.set_modified(UNIX_EPOCH + MODIFIED),
    }
}
