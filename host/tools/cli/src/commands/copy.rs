//! `manes copy`: moves a ledger from a folder to a server, so that several hosts can share it. Also restores
//! a shared ledger on a server that has lost it.

use super::partitions;
use crate::args::{CopyArgs, Global};
use crate::client::HostClient;
use crate::cluster::shared;
use crate::exit::{self, CommandExit, usage};
use crate::output::{print_line, print_note};
use crate::progress::Progress;
use crate::{context, paths, private, render, service};
use anyhow::Context as _;
use manes_cluster::{ClusterError, ConnectError, SharedLedger};
use manes_format::ids::LedgerId;
use manes_ledger::keystore::Keystore;
use manes_ledger::{Ledger as _, RollbackPolicy, is_backup, restore_record};
use manes_ledger::{LedgerReader, backup};
use manes_system::System;
use manes_system::disk::RealDisk;
use std::path::Path;
use std::sync::Arc;

/// Copies the ledger to a server. From then on this machine writes it only there.
pub(crate) async fn copy(global: &Global, args: CopyArgs) -> anyhow::Result<CommandExit> {
    let parts = service::parts_of(global, service::count_here(global).unwrap_or(1));
    let is_shared = paths::service(global)?.is_some();
    if parts.len() > 1 && !is_shared {
        partitions::check_whole(&parts)?;
    }
    let (mut sent, mut failed) = (Vec::new(), None);
    for (number, part) in parts.iter().enumerate() {
        if parts.len() > 1 && !paths::ledger(part).exists() {
            print_note!(
                "this machine has no copy of partition {number}; repeat the command on a machine that has one"
            );
            continue;
        }
        match Box::pin(copy_ledger(part, &args.address)).await {
            Ok(ledger) => sent.push(ledger),
            Err(error) if parts.len() == 1 => return Err(error),
            // An earlier try may have restored this partition, and not yet the others.
            Err(error) => {
                print_note!(
                    "partition {number} was not copied: {}",
                    render::error(&error)
                );
                failed = Some(exit::of(&error));
            }
        }
    }
    if let (true, None, Some((id, _))) = (global.json, failed, sent.first()) {
        let records: u64 = sent.iter().map(|(_, records)| records).sum();
        print_line!(
            "{}",
            serde_json::json!({ "ledger": id, "records": records })
        );
    }
    Ok(failed.unwrap_or(CommandExit::Done))
}

/// Copies one ledger to the place that its genesis record names. Returns its id and the number of its records.
async fn copy_ledger(global: &Global, address: &str) -> anyhow::Result<(LedgerId, u64)> {
    let own = service::in_folder(&paths::ledger(global)).filter(|own| own.is_divided());
    let target = Global {
        ledger: Some(address.into()),
        partition: own.map(|own| own.number).or(global.partition),
        ..global.clone()
    };
    let wrong_address = || usage("name the new place as nats://HOST:PORT/NAME");
    let address = paths::service(&target)?.ok_or_else(wrong_address)?;
    let source = paths::service(global)?;
    if source
        .as_ref()
        .is_some_and(|source| source.to_string() != address.to_string())
    {
        return Err(usage(
            "this ledger is on a server already; `manes backup DIR` copies it into a folder",
        ));
    }
    if let Some(own) = own
        && service::on_server(&service::part(&target, 0))?
            .is_some_and(|first| first.count != own.count)
    {
        return Err(usage(
            "the server has another service with this name; choose another name",
        ));
    }
    let server = match shared::connect_or_create(&target) {
        // Comparing the copy with the server needs no write.
        Err(error)
            if source.is_some()
                && matches!(error.downcast_ref(), Some(ConnectError::Settings(_))) =>
        {
            let server = shared::connect(&target)?;
            print_note!("{error}");
            server
        }
        connected => connected?,
    };
    let server = server.ok_or_else(wrong_address)?;
    if HostClient::find_here(global).await?.is_some() {
        return Err(usage("a host is running on this ledger; stop it first"));
    }
    let is_restored = source.is_none() && is_backup(&paths::ledger(global))?;
    let copying = Progress::begin("copying the ledger to the server");
    let (id, records) = match source {
        Some(_) => restore(&target, &server)?,
        None => move_folder(global, &target, &server)?,
    };
    if is_restored {
        record_restore(&target).await.context(
            "the ledger is on the server, but it is not marked as restored, so its open flows could repeat their writes; repeat this command before you start a host",
        )?;
    }
    drop(copying);
    if is_restored && own.is_none_or(|own| own.number == 0) {
        print_note!(
            "a backup lacks the later revocations, so the next host revokes all of its tokens{}; `manes token list` shows them until then, and `manes token create` replaces them",
            match own {
                Some(_) => ", unless a partition that was not restored confirms them",
                None => "",
            }
        );
    }
    let sent = (id, records);
    if global.json {
        return Ok(sent);
    }
    let place = own
        .map(|own| format!("partition {}: ", own.number))
        .unwrap_or_default();
    let records = render::count(records, "record");
    if source.is_some() {
        print_line!("{place}the server has all {records} of this machine's copy");
    } else {
        print_line!(
            "{place}{records} of ledger {} are on the server",
            id.short()
        );
        print_note!(
            "use it with --ledger {address}; {} is now a backup, which this machine does not write any more",
            paths::ledger(global).display()
        );
    }
    Ok(sent)
}

/// Lets the open flows of a backup ask before they write.
async fn record_restore(target: &Global) -> anyhow::Result<()> {
    let ledger = context::ledger(target, RollbackPolicy::Refuse).await?;
    ledger
        .append(vec![restore_record(&System::real(), "", "client/cli")])
        .await?;
    Ok(ledger.close().await?)
}

/// Sends the server the records of this machine's copy that it lacks. Returns the ledger's id and the number of records.
fn restore(target: &Global, server: &SharedLedger) -> anyhow::Result<(LedgerId, u64)> {
    let place = shared::place(target)?;
    if !place.folder.exists() {
        return Err(usage(
            "this machine has no copy of the ledger; to send a backup or another folder, name it with --ledger DIR",
        ));
    }
    let id = context::open_reader(&place.folder)?.id();
    let records = server.upload(&place);
    Ok((id, records.map_err(|error| shared::failure(target, error))?))
}

/// Sends the ledger in a folder to the server. Returns the ledger's id and the number of records.
fn move_folder(
    global: &Global,
    target: &Global,
    server: &SharedLedger,
) -> anyhow::Result<(LedgerId, u64)> {
    let id = context::reader(global)?.id();
    let (from, to) = (paths::ledger(global), paths::ledger(target));
    let keystore = Keystore::new(&paths::home()?, Arc::new(RealDisk));
    let written = keystore.folder(&id)?;
    let is_used = |folder: &Path| written.is_some() && written == folder.canonicalize().ok();
    let has_moved = is_used(&to);
    // Keys from a backup name a folder of the lost machine.
    if written.as_deref().is_some_and(Path::exists) && !is_used(&from) && !has_moved {
        return Err(usage(format!(
            "{} is only a backup: this machine writes this ledger elsewhere, in {}",
            from.display(),
            written.clone().unwrap_or_default().display()
        )));
    }
    let lock = keystore.lock(&id)?;
    let lock = lock.context("another process writes this ledger; stop it first")?;
    copy_folder(&from, &to, &id)?;
    // This machine now refuses to write the old folder, because two copies could diverge.
    keystore.store_folder(&id, &to.canonicalize()?)?;
    drop(lock);
    let place = shared::place(target)?;
    if !has_moved {
        place.accept_loss()?;
    }
    let records = match server.upload(&place) {
        Ok(records) => records,
        Err(error) => {
            // The old folder stays in use, and the next try makes a new copy. After an earlier move, it
            // stays a backup, because the server may have the ledger.
            if !has_moved {
                keystore.store_folder(&id, &from.canonicalize()?)?;
                std::fs::remove_dir_all(&to)?;
            }
            if let ClusterError::OtherHistory { .. } = error {
                return Err(usage(
                    "the server has another ledger with this name; choose another name",
                ));
            }
            return Err(shared::failure(target, error));
        }
    };
    Ok((id, records))
}

/// Copies the ledger `id` into the folder `to`, which has its name only when it is complete. An earlier
/// call that was interrupted may have created it.
fn copy_folder(from: &Path, to: &Path, id: &LedgerId) -> anyhow::Result<()> {
    if to.exists() {
        let found = LedgerReader::open(to)?;
        if found.id() == *id && found.records() == LedgerReader::open(from)?.records() {
            return Ok(());
        }
        if found.id() == *id {
            return Err(usage(format!(
                "this machine has its own copy of this ledger in {}; to send that copy, repeat the command with \
                 the address in --ledger",
                to.display()
            )));
        }
        return Err(usage(format!(
            "{} has the copy of another ledger; choose another name, or move that folder away",
            to.display()
        )));
    }
    let unfinished = to.with_extension("new");
    if unfinished.exists() {
        std::fs::remove_dir_all(&unfinished)?;
    }
    std::fs::create_dir_all(to.parent().unwrap_or(to))?;
    backup(from, &unfinished)?;
    private::remove_access_of_others(&unfinished);
    Ok(std::fs::rename(&unfinished, to)?)
}
