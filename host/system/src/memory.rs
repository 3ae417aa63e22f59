//! The memory of this process, and how much of it the machine allows. Each function returns `None` if the operating
//! system does not tell.

use std::fs::read_to_string;
use std::path::Path;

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

fn number(file: &Path) -> Option<u64> {
    read_to_string(file).ok()?.trim().parse().ok()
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
