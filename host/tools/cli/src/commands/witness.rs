//! `manes witness`, and what other commands say about witnesses.

use crate::args::Global;
use crate::exit::CommandExit;
use crate::output::{print_line, print_note};
use crate::{context, service};
use manes_format::checkpoint;
use manes_format::witness::Witnessed;
use serde_json::json;

/// Prints the origin and the host keys of each ledger.
pub(crate) fn witness(global: &Global) -> anyhow::Result<CommandExit> {
    let mut logs = Vec::new();
    for part in service::parts(global)? {
        let reader = context::reader(&part).map_err(|error| service::placed(&part, error))?;
        let id = reader.id();
        let keys = |are_revoked: bool| {
            reader.verified(|chain| {
                let keys = chain
                    .keys()
                    .filter(|(_, is_revoked)| *is_revoked == are_revoked);
                Vec::from_iter(keys.map(|(key, _)| checkpoint::verifier_key(&id, key)))
            })
        };
        logs.push((part.partition, id, keys(false), keys(true)));
    }
    if global.json {
        let logs = logs.into_iter().map(|(partition, id, keys, revoked)| {
            json!({ "partition": partition, "ledger": id, "origin": checkpoint::origin(&id), "keys": keys, "revoked": revoked })
        });
        print_line!("{}", json!({ "logs": Vec::from_iter(logs) }));
        return Ok(CommandExit::Done);
    }
    for (partition, id, keys, revoked) in logs {
        if let Some(number) = partition {
            print_line!("partition {number}");
        }
        print_line!("origin   {}", checkpoint::origin(&id));
        keys.iter().for_each(|key| print_line!("key      {key}"));
        revoked.iter().for_each(|key| print_line!("revoked  {key}"));
    }
    Ok(CommandExit::Done)
}

/// Reminds of the witnesses after a change of the keys.
pub(super) fn note_new_keys(global: &Global) {
    if context::unreviewed_manifest(global).is_ok_and(|manifest| !manifest.witness.is_empty()) {
        print_note!(
            "the keys have changed, so send the output of `manes witness` to the operator of each witness"
        );
    }
}

/// Names the witnesses of the manifest whose cosignatures in a file do not cover the block at `place`.
pub(super) fn note_missing(global: &Global, witnessed: &[Witnessed], place: u64) {
    let sections = context::unreviewed_manifest(global).map(|manifest| manifest.witness);
    for (name, section) in sections.unwrap_or_default() {
        let covers = |Witnessed { note, .. }: &Witnessed| {
            checkpoint::parse(note).is_ok_and(|(_, head)| head.size > place)
                && matches!(section.key.cosignature_in(note), Ok(Some(_)))
        };
        if !witnessed.iter().any(covers) {
            print_note!(
                "the witness {name} has not cosigned all records of this file yet; `manes doctor` shows its state"
            );
        }
    }
}
