//! The shared memory of System V in a cell's own namespace. A segment outlasts its processes.

use super::kernel;
use std::fs;

/// The id of each segment, and the bytes that it takes.
fn all() -> Vec<(i32, u64)> {
    let table = fs::read_to_string("/proc/sysvipc/shm").unwrap_or_default();
    let read = |line: &str| match *Vec::from_iter(line.split_whitespace()) {
        [_, id, .., resident, swapped] => Some((
            id.parse().ok()?,
            resident.parse::<u64>().ok()? + swapped.parse::<u64>().ok()?,
        )),
        _ => None,
    };
    table.lines().filter_map(read).collect()
}

pub(super) fn bytes() -> u64 {
    all().iter().map(|(_, bytes)| bytes).sum()
}

/// The part of them that already counts as the memory of a process. Finding it takes a walk through all its pages.
pub(super) fn bytes_in(process: impl std::fmt::Display) -> u64 {
    let maps = fs::read(format!("/proc/{process}/smaps")).unwrap_or_default();
    let (mut is_segment, mut kib) = (false, 0);
    for line in String::from_utf8_lossy(&maps).lines() {
        match *Vec::from_iter(line.split_whitespace()) {
            ["Pss:", share, _] if is_segment => kib += share.parse::<u64>().unwrap_or(0),
            [range, _, _, _, _, ref name @ ..] if range.contains('-') => {
                is_segment = name.first().is_some_and(|name| name.starts_with("/SYSV"));
            }
            _ => {}
        }
    }
    kib << 10
}

pub(super) fn remove() {
    all()
        .into_iter()
        .for_each(|(id, _)| kernel::remove_segment(id));
}
