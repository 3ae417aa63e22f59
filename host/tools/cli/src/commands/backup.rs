//! `manes backup` and `manes checkpoint`: copies and checkpoints to keep elsewhere, for a later
//! comparison with the ledger.

use super::partitions;
use crate::args::{BackupArgs, Global};
use crate::cluster::shared;
use crate::exit::{CommandExit, coded, usage};
use crate::output::{print_line, print_note};
use crate::progress::Progress;
use crate::{context, paths, private, render, service};
use anyhow::Context as _;
use manes_ledger::{Backup, OpenError, backup as copy};
use manes_verify::{AuditOptions, audit};
use std::path::{Path, PathBuf};

/// Copies the ledger, or each partition, even while hosts are writing.
pub(crate) async fn backup(global: &Global, args: &BackupArgs) -> anyhow::Result<CommandExit> {
    let global = &Global {
        accepts_loss: args.allow_stale,
        ..global.clone()
    };
    let parts = service::parts(global)?;
    let copied = match parts.len() {
        1 => save(global, &args.folder).await?,
        _ => save_service(&parts, &args.folder).await?,
    };
    if global.json {
        let shape = serde_json::json!({
            "folder": args.folder, "records": copied.records, "blocks": copied.blocks, "bytes": copied.bytes,
        });
        print_line!("{shape}");
    } else {
        let records = render::count(copied.records, "record");
        let blocks = render::count(copied.blocks, "block");
        print_line!(
            "{}: {records} in {blocks}, {}, verified",
            args.folder.display(),
            render::bytes(copied.bytes)
        );
        print_note!(
            "the backup does not contain the keys: they are in {}{}",
            paths::home()?.join("keys").display(),
            if parts.len() > 1 {
                ", and on the machines that created the partitions"
            } else {
                ""
            }
        );
    }
    Ok(CommandExit::Done)
}

async fn save_service(parts: &[Global], target: &Path) -> anyhow::Result<Backup> {
    if target
        .read_dir()
        .is_ok_and(|mut names| names.next().is_some())
    {
        return Err(not_empty(target));
    }
    parts
        .iter()
        .try_for_each(|part| check_outside(part, target))?;
    partitions::check_whole(parts)?;
    let mut total = Backup {
        records: 0,
        blocks: 0,
        bytes: 0,
    };
    // Partition 0 comes last, so that it knows all versions and all values of `once` that the others have used.
    for part in parts.iter().rev() {
        let folder = service::backup_folder(target, part.partition.unwrap_or(0));
        let copied = save(part, &folder).await.map_err(|error| {
            service::placed(part, error)
                .context(format!("{} is not a whole backup", target.display()))
        })?;
        total.records += copied.records;
        total.blocks += copied.blocks;
        total.bytes += copied.bytes;
    }
    Ok(total)
}

/// Copies one ledger, and audits the copy.
async fn save(global: &Global, target: &Path) -> anyhow::Result<Backup> {
    if let Some(why) = shared::staleness(global)? {
        if !global.accepts_loss {
            anyhow::bail!(
                "no backup was made, because this machine's copy may lack the latest records: {why}. `manes backup --allow-stale` saves it as it is"
            );
        }
        print_note!("this backup may lack the latest records: {why}");
    }
    partitions::fetch_checkpoint(global).await?;
    let folder = paths::ledger(global);
    check_outside(global, target)?;
    if folder.exists() {
        super::verify::check_signed(global)?;
    }
    let _progress = Progress::begin("copying and verifying");
    if let Some(found) = manes_ledger::ledger_in_checkpoint(&folder) {
        context::check_place(&folder, found)?;
    }
    // The copy must extend this checkpoint. It is read first, because a running host keeps writing.
    let head = super::verify::stored_head(global)?;
    // A damaged one must fail the verification.
    let head = head.map(|head| String::from_utf8_lossy(&head).into_owned());
    let copied = copy(&folder, target).map_err(|error| match error {
        OpenError::NoLedger { .. } => context::missing_ledger_error(&folder),
        OpenError::NotALedger { .. } => not_empty(target),
        error @ OpenError::Io { .. } => error.into(),
        other => coded(CommandExit::Unverified, other.to_string()),
    })?;
    private::remove_access_of_others(target);
    let checkpoints = head.into_iter().collect();
    let (exit, finding) = match audit(&AuditOptions {
        folder: target.to_owned(),
        checkpoints,
        ledger: None,
    }) {
        Ok(report) => (CommandExit::Missing, report.finding()),
        Err(finding) => (CommandExit::Unverified, Some(finding.to_string())),
    };
    if let Some(finding) = finding {
        let copy = target.display();
        let folder = folder.display();
        let message =
            format!("{copy} is not a valid backup: {finding}; check {folder} with `manes verify`");
        return Err(coded(exit, message));
    }
    Ok(copied)
}

fn check_outside(global: &Global, target: &Path) -> anyhow::Result<()> {
    if resolved_path(target).starts_with(resolved_path(&paths::ledger(global))) {
        return Err(usage(format!(
            "{} is inside the ledger's folder; choose a folder elsewhere",
            target.display()
        )));
    }
    Ok(())
}

fn not_empty(target: &Path) -> anyhow::Error {
    usage(format!(
        "{} is not empty; choose a new folder for the backup",
        target.display()
    ))
}

/// The absolute path. Links are resolved in the part of the path that exists.
fn resolved_path(path: &Path) -> PathBuf {
    let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    for existing in path.ancestors() {
        if let (Ok(resolved), Ok(rest)) = (existing.canonicalize(), path.strip_prefix(existing)) {
            return resolved.join(rest);
        }
    }
    path
}

/// Prints the last signed checkpoint.
pub(crate) async fn checkpoint(global: &Global) -> anyhow::Result<CommandExit> {
    partitions::fetch_checkpoint(global).await?;
    let reader = context::reader(global)?;
    let note = reader
        .checkpoint()?
        .context("the ledger has no checkpoint yet; one is signed about every second")?;
    if global.json {
        print_line!(
            "{}",
            serde_json::json!({ "ledger": reader.id(), "checkpoint": note })
        );
    } else {
        print_line!("{}", note.trim_end_matches('\n'));
    }
    Ok(CommandExit::Done)
}
