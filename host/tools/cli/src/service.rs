//! The partitions behind the address of a command. Each is addressed by the same options with `--partition`.

use crate::args::Global;
use crate::cluster::shared;
use crate::exit::usage;
use crate::output::print_note;
use crate::{paths, render};
use manes_cluster::ConnectError;
use manes_partitions::of_genesis;
use manes_runtime::manifest::Partition;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

/// The backup of a service has a folder for each partition. Its number follows this text.
const BACKUP_PREFIX: &str = "partition-";

/// True once a list of this command lacks a partition.
static IS_PARTIAL: AtomicBool = AtomicBool::new(false);

/// Names a partition that a list lacks. The command goes on, but does not succeed.
pub(crate) fn note_uncovered(number: impl std::fmt::Display, why: &str) {
    IS_PARTIAL.store(true, Ordering::Relaxed);
    print_note!("partition {number} is not covered by this list: {why}");
}

pub(crate) fn has_partial_list() -> bool {
    IS_PARTIAL.load(Ordering::Relaxed)
}

pub(crate) fn backup_folder(backup: &Path, number: u32) -> PathBuf {
    backup.join(format!("{BACKUP_PREFIX}{number}"))
}

/// The partition that the ledger in a folder is.
pub(crate) fn in_folder(folder: &Path) -> Option<Partition> {
    manes_ledger::genesis_in(folder).as_ref().map(of_genesis)
}

/// The partition that the ledger on the server is. `None` if the server lacks it.
pub(crate) fn on_server(global: &Global) -> anyhow::Result<Option<Partition>> {
    match shared::connect(global) {
        Ok(Some(shared)) => Ok(shared.genesis()?.as_ref().map(of_genesis)),
        Err(error) if !matches!(error.downcast_ref(), Some(ConnectError::Missing { .. })) => {
            Err(error)
        }
        Ok(None) | Err(_) => Ok(None),
    }
}

/// The number of partitions according to this machine's copies, or to the folders of a backup.
pub(crate) fn count_here(global: &Global) -> Option<u32> {
    let (folder, prefix) = match paths::service(global).ok()? {
        Some(_) if let Some(own) = in_folder(&paths::ledger(global)) => return Some(own.count),
        Some(address) => (paths::copies().ok()?, format!("{}~", address.name())),
        None if in_folder(&paths::ledger(global)).is_some() => return Some(1),
        None => (paths::ledger(global), BACKUP_PREFIX.to_owned()),
    };
    let entries = std::fs::read_dir(folder).ok()?.flatten();
    entries
        .filter(|entry| entry.file_name().to_string_lossy().starts_with(&prefix))
        .filter_map(|entry| Some(in_folder(&entry.path())?.count))
        .max()
}

/// The number of partitions. Only for a service that does not exist yet does the manifest decide.
pub(crate) fn count(global: &Global) -> anyhow::Result<u32> {
    if paths::service(global)?.is_none() {
        return Ok(count_here(global).unwrap_or(1));
    }
    let first = part(global, 0);
    if let Some(copy) =
        in_folder(&paths::ledger(global)).or_else(|| in_folder(&paths::ledger(&first)))
    {
        return Ok(copy.count);
    }
    let found = match on_server(&first) {
        Ok(None) if global.partition > Some(0) => on_server(global),
        found => found,
    };
    match (found, count_here(global)) {
        (Ok(Some(Partition { count, .. })), _) | (_, Some(count)) => Ok(count),
        (Ok(None), None) => Ok(paths::partition(global).count.max(1)),
        (Err(error), None) => Err(error),
    }
}

/// The options that address one partition of a divided service, or of its backup.
pub(crate) fn part(global: &Global, number: u32) -> Global {
    let mut part = global.clone();
    if let Ok(None) = paths::service(global) {
        part.ledger = Some(backup_folder(&paths::ledger(global), number));
    }
    part.partition = Some(number);
    part
}

/// The ledgers that a command covers. There are several only for the whole of a divided service.
pub(crate) fn parts(global: &Global) -> anyhow::Result<Vec<Global>> {
    Ok(match global.partition {
        Some(_) => vec![global.clone()],
        None => parts_of(global, count(global)?),
    })
}

/// Like [`parts`], for a known number of partitions.
pub(crate) fn parts_of(global: &Global, count: u32) -> Vec<Global> {
    match global.partition {
        None if count > 1 => (0..count).map(|number| part(global, number)).collect(),
        _ => vec![global.clone()],
    }
}

/// Adds the partition to an error, which keeps its exit code.
pub(crate) fn placed(part: &Global, error: anyhow::Error) -> anyhow::Error {
    match part.partition {
        Some(number) => error.context(format!("partition {number}")),
        None => error,
    }
}

/// Reads each ledger for a list, and names those that cannot be read. Fails if none can.
pub(crate) fn gather<T>(
    global: &Global,
    read: impl FnMut(&Global) -> anyhow::Result<T>,
) -> anyhow::Result<Vec<T>> {
    covered(parts(global)?.iter().map(read).collect())
}

/// Like [`gather`], for results in the order of [`parts`].
pub(crate) fn covered<T>(results: Vec<anyhow::Result<T>>) -> anyhow::Result<Vec<T>> {
    if results.iter().all(Result::is_err) {
        return results.into_iter().collect();
    }
    for (number, result) in results.iter().enumerate() {
        if let Err(error) = result {
            note_uncovered(number, &render::error(error));
        }
    }
    Ok(results.into_iter().flatten().collect())
}

/// Joins lists by a key. A single list keeps the order of its ledger, even where a clock went back.
pub(crate) fn merged<T>(lists: Vec<Vec<T>>, key: impl Fn(&T) -> &str) -> Vec<T> {
    let are_several = lists.len() > 1;
    let mut all: Vec<T> = lists.into_iter().flatten().collect();
    if are_several {
        all.sort_by(|a, b| key(a).cmp(key(b)));
    }
    all
}

/// Refuses a command that has found no leader of a divided service. A host in its process would know nothing of the other partitions.
pub(crate) fn check_may_lead(global: &Global) -> anyhow::Result<()> {
    let count = count(global)?;
    if count == 1 {
        return Ok(());
    }
    if paths::service(global)?.is_none() {
        return Err(usage(
            "this folder is the backup of a service; `manes copy nats://HOST:PORT/NAME` restores it",
        ));
    }
    let options = paths::options(global);
    Err(match global.partition {
        Some(number) => anyhow::anyhow!(
            "no host leads partition {number}; start one with `manes{options} up --partition {number}`"
        ),
        None => anyhow::anyhow!(
            "no host leads a partition of this service; start one with `manes{options} up --partition N` for each N from 0 to {}",
            count - 1
        ),
    })
}
