//! `manes key` and `manes restore`: the keys that may sign this ledger, and restored backups.

use crate::args::{AddKeyArgs, Global, KeyCommand, RestoreArgs, RevokeArgs, RotateArgs};
use crate::client::{Changing, HostClient};
use crate::exit::{CommandExit, usage};
use crate::output::{print_line, print_note};
use crate::{context, paths, render};
use manes_api::{KeySignature, KeyView, KeysView, RotateRequest};
use manes_format::ids::{PublicKey, hex};
use manes_format::keys;
use manes_format::verify::{KEY_ENROLLED, KEY_REVOKED};
use manes_ledger::keystore::Keystore;
use manes_ledger::{Ledger as _, LedgerReader, OpenError, RollbackPolicy};
use manes_system::System;
use manes_system::disk::RealDisk;
use std::sync::Arc;

/// Lists, rotates or revokes keys.
pub(crate) async fn key(
    global: &Global,
    command: Option<KeyCommand>,
) -> anyhow::Result<CommandExit> {
    match command {
        None | Some(KeyCommand::List) => list(global),
        Some(KeyCommand::Rotate(RotateArgs { keep_old })) => {
            let host = HostClient::open_ledger(global).await?;
            if host.is_on_another_machine() {
                return Err(usage(
                    "this command replaces the key of the host that leads, and that host runs on another \
                     machine; run the command there. To replace the key of this machine, revoke it with \
                     `manes key revoke` where the ledger was created, and restart this host",
                ));
            }
            let rotated = host.rotate_key(&RotateRequest { keep_old }).await;
            host.close().await?;
            let key = rotated?.key;
            super::witness::note_new_keys(global);
            if global.json {
                print_line!(
                    "{}",
                    serde_json::json!({ "key": key, "keep_old": keep_old })
                );
            } else {
                let old = if keep_old {
                    "stays enrolled"
                } else {
                    "is revoked, but its past signatures stay valid"
                };
                print_line!(
                    "this host now signs with {}; the old key {old}",
                    key.short()
                );
            }
            Ok(CommandExit::Done)
        }
        Some(KeyCommand::Person) => person(global),
        Some(KeyCommand::Add(AddKeyArgs { key })) => add(global, key).await,
        Some(KeyCommand::Revoke(RevokeArgs { key })) => {
            let key = find_key(&view(global)?, &key)?;
            let signature = sign(global, KEY_REVOKED, &key)?;
            let host = HostClient::open_ledger(global).await?;
            let revoked = host.revoke_key(key, &signature).await;
            host.close().await?;
            revoked?;
            confirm(&view(global)?.keys, &key, true)?;
            super::witness::note_new_keys(global);
            if global.json {
                print_line!("{}", serde_json::json!({ "revoked": key }));
            } else {
                print_line!("{} is revoked; its past signatures stay valid", key.short());
            }
            Ok(CommandExit::Done)
        }
    }
}

/// Prints the public key of the person on this machine.
fn person(global: &Global) -> anyhow::Result<CommandExit> {
    let keystore = Keystore::new(&paths::home()?, Arc::new(RealDisk));
    let key = match keystore.person()? {
        Some(key) => key,
        None => {
            let mut seed = [0; 32];
            System::real().entropy.fill(&mut seed);
            keystore.create_person(&seed)?
        }
    };
    let public = keys::public(&key);
    if global.json {
        print_line!("{}", serde_json::json!({ "key": public }));
        return Ok(CommandExit::Done);
    }
    print_line!("{public}");
    print_note!(
        "add it to a group of the manifest: [people.GROUP] keys = {{ YOUR-NAME = \"{public}\" }}"
    );
    print_note!("the private key is in {}", keystore.person_path().display());
    Ok(CommandExit::Done)
}

/// Signs with the root key, on this machine, that `key` gets this status.
fn sign(global: &Global, status: u64, key: &PublicKey) -> anyhow::Result<KeySignature> {
    let ledger = context::reader(global)?.id();
    let keystore = Keystore::new(&paths::home()?, Arc::new(RealDisk));
    let Some(signature) = keystore.sign_key(&ledger, status, key)? else {
        return Err(usage(format!(
            "the root key of this ledger is not in {}; run this command on the machine that created \
             the ledger, or restore the file first",
            keystore.root_path(&ledger).display()
        )));
    };
    Ok(KeySignature {
        signature: hex(&signature),
    })
}

/// Lets another host write the ledger.
async fn add(global: &Global, key: PublicKey) -> anyhow::Result<CommandExit> {
    let signature = sign(global, KEY_ENROLLED, &key)?;
    let host = HostClient::open_ledger(global).await?;
    let added = host.enrol_key(key, &signature).await;
    host.close().await?;
    added?;
    confirm(&view(global)?.keys, &key, false)?;
    super::witness::note_new_keys(global);
    if global.json {
        print_line!("{}", serde_json::json!({ "added": key }));
    } else {
        print_line!("{} may sign blocks of this ledger now", key.short());
    }
    Ok(CommandExit::Done)
}

/// Checks in this machine's own copy that a key is revoked or enrolled. The host that leads may be the one whose key was stolen.
fn confirm(recorded: &[KeyView], key: &PublicKey, is_revoked: bool) -> anyhow::Result<()> {
    let mut keys = recorded.iter();
    if keys.any(|known| known.key == *key && known.revoked.is_some() == is_revoked) {
        return Ok(());
    }
    anyhow::bail!(
        "the host that leads has accepted this change, but the ledger does not have it. Its key may be stolen: \
         take its access to the server away, then repeat this command"
    )
}

fn list(global: &Global) -> anyhow::Result<CommandExit> {
    let view = view(global)?;
    if global.json {
        print_line!("{}", serde_json::to_string(&view)?);
        return Ok(CommandExit::Done);
    }
    let style = render::Style::stdout();
    let here = |here: bool| if here { "  on this machine" } else { "" };
    print_line!(
        "{}  root{}",
        style.name(&view.root.short()),
        here(view.root_here)
    );
    for key in &view.keys {
        let since = match key.revoked {
            Some(record) => format!("{} in record {record}", style.bad("revoked")),
            None => format!("enrolled in record {}", key.enrolled),
        };
        print_line!(
            "{}  host  {since}{}",
            style.name(&key.key.short()),
            here(key.here)
        );
    }
    print_note!(
        "private keys are in {}",
        paths::home()?.join("keys").display()
    );
    Ok(CommandExit::Done)
}

fn view(global: &Global) -> anyhow::Result<KeysView> {
    Ok(manes_server::keys(
        &context::reader(global)?,
        &paths::home()?,
    )?)
}

/// Finds the host key with these first digits.
fn find_key(view: &KeysView, prefix: &str) -> anyhow::Result<PublicKey> {
    let prefix = context::parse_id_prefix(prefix, "manes key")?;
    let matching: Vec<&KeyView> = view
        .keys
        .iter()
        .filter(|key| key.key.to_string().starts_with(&prefix))
        .collect();
    match matching.as_slice() {
        [one] if one.revoked.is_some() => {
            Err(usage(format!("{} is already revoked", one.key.short())))
        }
        [one] => Ok(one.key),
        [] => Err(usage(format!(
            "no host key begins with {prefix}; `manes key` lists them"
        ))),
        many => Err(usage(format!(
            "{prefix} is the beginning of {} keys; give more digits",
            many.len()
        ))),
    }
}

/// Accepts a ledger that does not extend the last checkpoint seen by this machine.
pub(crate) async fn restore(global: &Global, args: RestoreArgs) -> anyhow::Result<CommandExit> {
    if HostClient::running(global, Changing::Nothing)
        .await?
        .is_some()
    {
        return Err(usage(
            "nothing to accept: a host is running on this ledger".to_owned(),
        ));
    }
    if paths::shared_ledger(global)?.is_some() {
        return Err(usage(
            "several hosts share this ledger, so its server has the latest records; there is nothing \
             to accept",
        ));
    }
    let folder = paths::ledger(global);
    // This command must not create a ledger.
    if let Err(OpenError::NoLedger { .. }) = LedgerReader::open(&folder) {
        return Err(context::missing_ledger_error(&folder));
    }
    let ledger = context::ledger(
        global,
        if args.rewritten {
            RollbackPolicy::AllowRewritten
        } else {
            RollbackPolicy::AllowOlder
        },
    )
    .await?;
    ledger.close().await?;
    let Some(record) = ledger.restored() else {
        return Err(usage(
            "nothing to accept: the ledger extends the last checkpoint seen by this machine"
                .to_owned(),
        ));
    };
    if global.json {
        print_line!(
            "{}",
            serde_json::json!({ "ledger": ledger.id(), "record": record })
        );
    } else {
        print_line!("accepted; record {record} documents this");
        print_note!(
            "records after this backup are lost, including revocations of keys and erasures: check `manes key`, and repeat `manes forget`"
        );
        if context::unreviewed_manifest(global).is_ok_and(|manifest| !manifest.witness.is_empty()) {
            print_note!(
                "witnesses that have seen those records will refuse this ledger; see \"After a restore\" in docs/witnesses.md"
            );
        }
    }
    Ok(CommandExit::Done)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_revocation_counts_only_if_the_ledger_has_it() {
        let key = PublicKey([7; 32]);
        let recorded = |revoked| {
            [KeyView {
                key,
                state: String::new(),
                enrolled: 1,
                revoked,
                here: false,
            }]
        };
        assert!(confirm(&recorded(None), &key, true).is_err());
        assert!(confirm(&recorded(Some(9)), &key, true).is_ok());
    }
}
