//! What the commands need that prove, save or erase the records of a divided service.

use crate::args::Global;
use crate::client::HostClient;
use crate::cluster::shared;
use crate::exit::{CommandExit, coded};
use crate::output::print_note;
use crate::{context, paths, service};
use anyhow::Context as _;
use manes_engine::recorded::bodies::MemoryBody;
use manes_format::keys;
use manes_format::record::RecordKind;
use manes_ledger::keystore::Keystore;
use manes_ledger::records::Records as _;
use manes_ledger::{LedgerReader, RecordQuery};
use manes_memory::PARTITIONS;
use manes_system::disk::{RealDisk, replace};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Checks that the server, or the backup, has this partition in its place.
pub(super) fn check_present(part: &Global, count: usize) -> anyhow::Result<()> {
    let found = match paths::service(part)? {
        Some(_) => service::on_server(part)?,
        None => service::in_folder(&paths::ledger(part)),
    };
    let problem = match found {
        Some(own) if Some(own.number) == part.partition && own.count as usize == count => {
            return Ok(());
        }
        Some(own) => format!(
            "the ledger in its place is partition {} of {}",
            own.number, own.count
        ),
        None => "its ledger is missing: it was lost, or no host has started it yet".to_owned(),
    };
    Err(coded(CommandExit::Unverified, problem))
}

/// Checks that all partitions are present and belong together. It accepts no outdated copy in the place of the server.
pub(super) fn check_whole(parts: &[Global]) -> anyhow::Result<()> {
    let read = |part: &Global| {
        check_present(part, parts.len())?;
        update(part)?;
        let reader = context::reader(part)?;
        anyhow::Ok((reader.id().to_string(), known_ledgers(&reader)?))
    };
    let ledgers = parts
        .iter()
        .map(|part| read(part).map_err(|error| service::placed(part, error)));
    let ledgers = ledgers.collect::<anyhow::Result<Vec<_>>>()?;
    for (witness, (_, known)) in ledgers.iter().enumerate() {
        for (number, (found, _)) in ledgers.iter().enumerate() {
            if let Some(Some(known)) = known.get(&format!("{PARTITIONS}{number}"))
                && known != found
            {
                let message = format!(
                    "partition {number} is the ledger {found:.8}, but partition {witness} knows it as {known:.8}; restore the right one from a backup"
                );
                return Err(coded(CommandExit::Unverified, message));
            }
        }
    }
    Ok(())
}

/// The entries that name the ledgers of other partitions. The whole memory would be much larger.
fn known_ledgers(reader: &LedgerReader) -> anyhow::Result<BTreeMap<String, Option<String>>> {
    let mut known = BTreeMap::new();
    reader.each_at(&reader.positions(&RecordQuery::Memory)?, |entry| {
        if entry.envelope.kind() == RecordKind::Memory
            && let Some(change) = entry.body.as_deref().and_then(MemoryBody::decode)
            && change.key.starts_with(PARTITIONS)
        {
            known.insert(change.key, change.value);
        }
    })?;
    Ok(known)
}

fn update(part: &Global) -> anyhow::Result<()> {
    if let Some(shared) = shared::connect(part)? {
        shared
            .update_copy(&shared::place(part)?)
            .map_err(|error| shared::failure(part, error))?;
    }
    Ok(())
}

/// Applies an erasure to this machine's copies. No host follows those that commands have made of other partitions.
pub(super) fn erase_in_copies(parts: &[Global]) -> anyhow::Result<()> {
    let mut copied = parts
        .iter()
        .filter(|part| part.partition.is_some() && paths::ledger(part).exists());
    copied.try_for_each(|part| {
        update(part).with_context(|| {
            format!(
                "the service has erased the content, but the copy in {} still has it",
                paths::ledger(part).display()
            )
        })
    })
}

/// Stores a checkpoint of the leader in the copy of a shared ledger, if this machine signs none.
pub(super) async fn fetch_checkpoint(part: &Global) -> anyhow::Result<()> {
    if paths::shared_ledger(part)?.is_none() {
        return Ok(());
    }
    let name = part.partition.map_or_else(
        || "the ledger".to_owned(),
        |number| format!("partition {number}"),
    );
    let keystore = Keystore::new(&paths::home()?, Arc::new(RealDisk));
    let reader = context::reader(part)?;
    let own = keystore.host(&reader.id())?.as_ref().map(keys::public);
    let may_sign = reader.verified(|chain| chain.hosts().any(|host| Some(*host) == own));
    if may_sign && paths::ledger(part).join("checkpoint").exists() {
        return Ok(());
    }
    let Ok(Some((leader, _))) = HostClient::find(part).await else {
        print_note!("{name} has no leader that could sign a new checkpoint");
        return Ok(());
    };
    let note = leader.checkpoint().await?.checkpoint;
    let reader = context::reader(part)?;
    reader
        .verified(|chain| chain.extends(&note))
        .map_err(|error| {
            coded(
                CommandExit::Unverified,
                format!("the ledger does not extend the checkpoint of its leader: {error}"),
            )
        })?;
    // A stored checkpoint covers only durable blocks, and a copy that is open may have others.
    match keystore.lock(&reader.id())? {
        Some(_lock) => replace(
            &RealDisk,
            &paths::ledger(part).join("checkpoint"),
            note.as_bytes(),
        )
        .map_err(|failure| failure.source)
        .context("cannot store the checkpoint")?,
        None => {
            print_note!("another process writes the copy of {name}, so it gets no new checkpoint")
        }
    }
    Ok(())
}
