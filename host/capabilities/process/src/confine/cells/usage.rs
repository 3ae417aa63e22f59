//! Measures the processes of a cell through the folders that its runner has handed over.

use super::plan::Role;
use crate::cell::Usage;
use std::collections::HashMap;
use std::fs;
use std::io;
use std::os::fd::{AsRawFd as _, OwnedFd};
use std::path::{Path, PathBuf};

/// Finding a process's share of memory takes a walk through all its pages, so it waits for this many page faults.
const FAULTS_STEP: u64 = 2048;

pub(super) struct Meter {
    /// The cell's own `/proc`, or else the folder of its only process.
    processes: OwnedFd,
    /// Its files, if it has namespaces.
    scratch: Option<OwnedFd>,
    known: HashMap<PathBuf, Process>,
}

#[derive(Clone, Copy)]
struct Process {
    ticks: u64,
    is_busy: bool,
    bytes: u64,
    /// Its page faults and its resident pages when `bytes` was measured.
    measured_at: [u64; 2],
}

impl Meter {
    pub(super) fn new(role: Role, handed: &mut impl Iterator<Item = OwnedFd>) -> io::Result<Self> {
        Ok(Self {
            processes: handed.next().ok_or(io::ErrorKind::InvalidData)?,
            scratch: (role != Role::Alone).then(|| handed.next()).flatten(),
            known: HashMap::new(),
        })
    }

    pub(super) fn measure(&mut self) -> Usage {
        let measured = self.folders().into_iter().filter_map(|folder| {
            let process = Process::measure(&folder, self.known.get(&folder))?;
            Some((folder, process))
        });
        self.known = measured.collect();
        let files = self.scratch.iter().flat_map(rustix::fs::fstatvfs);
        let files = files.map(|all| (all.f_blocks - all.f_bfree) * all.f_frsize);
        Usage {
            bytes: self
                .known
                .values()
                .map(|process| process.bytes)
                .chain(files)
                .sum(),
            processes: self.known.len(),
            is_busy: self.known.values().any(|process| process.is_busy),
        }
    }

    /// The memory of all processes but the first, at the last measurement.
    pub(super) fn bytes_of_commands(&self) -> u64 {
        let others = self
            .known
            .iter()
            .filter(|(folder, _)| !folder.ends_with("1"));
        others.map(|(_, process)| process.bytes).sum()
    }

    fn folders(&self) -> Vec<PathBuf> {
        let top = PathBuf::from(format!("/proc/self/fd/{}", self.processes.as_raw_fd()));
        if self.scratch.is_none() {
            return vec![top];
        }
        let entries = fs::read_dir(top).into_iter().flatten().flatten();
        let is_process = |entry: &fs::DirEntry| {
            entry
                .file_name()
                .as_encoded_bytes()
                .iter()
                .all(u8::is_ascii_digit)
        };
        entries
            .filter(is_process)
            .map(|entry| entry.path())
            .collect()
    }
}

impl Process {
    fn measure(folder: &Path, before: Option<&Self>) -> Option<Self> {
        let stat = fs::read(folder.join("stat")).ok()?;
        let stat = String::from_utf8_lossy(&stat);
        let fields = Vec::from_iter(stat.rsplit_once(") ")?.1.split(' '));
        // The fields have their numbers of proc_pid_stat(5).
        let field = |number: usize| fields.get(number - 3)?.parse::<u64>().ok();
        let ticks = (14..=17).filter_map(field).sum();
        let now = [field(10)?, field(24)?];
        let is_similar = |old: &&Self| {
            old.measured_at
                .iter()
                .zip(now)
                .all(|(old, new)| old.abs_diff(new) < FAULTS_STEP)
        };
        let (bytes, measured_at) = match before.filter(is_similar) {
            Some(old) => (old.bytes, old.measured_at),
            None => (
                kib(folder, "smaps_rollup", "Pss_").or_else(|| kib(folder, "status", "Rss"))? << 10,
                now,
            ),
        };
        let is_busy =
            matches!(*fields.first()?, "R" | "D") || before.is_none_or(|old| old.ticks != ticks);
        Some(Self {
            ticks,
            is_busy,
            bytes,
            measured_at,
        })
    }
}

/// The memory that no file on a disk backs.
fn kib(folder: &Path, file: &str, prefix: &str) -> Option<u64> {
    let text = fs::read_to_string(folder.join(file)).ok()?;
    let lines = text
        .lines()
        .filter_map(|line| line.strip_prefix(prefix)?.split_once(':'));
    let sizes = lines.filter(|(kind, _)| ["Anon", "Shmem"].contains(kind));
    sizes
        .map(|(_, size)| size.split_whitespace().next()?.parse::<u64>().ok())
        .sum()
}
