//! Goal: if a rotation is interrupted at any moment, exactly one key is valid, and it is on this
//! machine. A revoked key cannot sign any more. An older copy is accepted only if the operator
//! requests it, and the ledger records this.
//!
//! Method: the state after each interruption is built from files from before and after the
//! rotation.

use super::{LedgerOptions, Place, copy_dir, quiet};
use crate::api::{KeyChange, Ledger};
use crate::conformance::{all, records};
use crate::embedded::EmbeddedLedger;
use crate::error::{LedgerError, OpenError};
use crate::keystore::Keystore;
use crate::options::RollbackPolicy;
use ed25519_dalek::SigningKey;
use manes_format::cbor::Item;
use manes_format::ids::PublicKey;
use manes_format::keys;
use manes_format::record::RecordKind;
use manes_format::verify::{ExtendsError, KEY_REVOKED};
use std::fs;
use std::path::PathBuf;
use std::sync::Arc;

/// A ledger whose host key was rotated after one block of records.
struct Rotated {
    place: Place,
    host: PathBuf,
    old_key: String,
    old: PublicKey,
    new: PublicKey,
}

async fn rotated(keep_old: bool) -> Rotated {
    let place = Place::new();
    let ledger = place.open().unwrap();
    let host = Keystore::new(&place.home, quiet().disk).host_path(&ledger.id());
    let old_key = fs::read_to_string(&host).unwrap();
    let old = public(&old_key);
    ledger.append(records(0..1)).await.unwrap();
    let new = ledger
        .change_keys(KeyChange::Rotate { keep_old })
        .await
        .unwrap();
    ledger.append(records(1..2)).await.unwrap();
    ledger.close().await.unwrap();
    Rotated {
        place,
        host,
        old_key,
        old,
        new,
    }
}

/// Revokes a key with the root key.
fn revocation(place: &Place, ledger: &EmbeddedLedger, key: PublicKey) -> KeyChange {
    let keystore = Keystore::new(&place.home, quiet().disk);
    let signature = keystore.sign_key(&ledger.id(), KEY_REVOKED, &key);
    KeyChange::Revoke {
        key,
        signature: signature.unwrap().unwrap(),
    }
}

fn public(text: &str) -> PublicKey {
    let seed = manes_format::ids::unhex(text.trim_end()).unwrap();
    keys::public(&SigningKey::from_bytes(&seed.try_into().unwrap()))
}

#[tokio::test]
async fn a_new_key_takes_the_old_ones_place_and_the_old_one_signs_no_more() {
    let Rotated {
        place,
        host,
        old_key,
        old,
        new,
    } = rotated(false).await;
    assert!(old != new && public(&fs::read_to_string(&host).unwrap()) == new);
    let ledger = place.open().unwrap();
    ledger.append(records(2..3)).await.unwrap();
    let keys: Vec<_> = all(&ledger)
        .into_iter()
        .filter(|entry| entry.envelope.kind() == RecordKind::Key)
        .collect();
    let statuses: Vec<_> = keys
        .iter()
        .map(|entry| (entry.envelope.key, entry.envelope.status))
        .collect();
    assert_eq!(
        statuses,
        [
            (Some(old), Some(0)),
            (Some(new), Some(0)),
            (Some(old), Some(1))
        ]
    );
    ledger.close().await.unwrap();
    fs::write(&host, old_key).unwrap();
    assert!(matches!(place.open().unwrap_err(), OpenError::NotEnrolled { key, .. } if key == old));
}

#[tokio::test]
async fn a_rotation_that_was_cut_off_is_over_or_never_was() {
    // The block is durable, but the new key is still beside the old one.
    let Rotated {
        place,
        host,
        old_key,
        new,
        ..
    } = rotated(false).await;
    let staged = host.with_extension("host-next");
    fs::rename(&host, &staged).unwrap();
    fs::write(&host, &old_key).unwrap();
    set_private(&host);
    place.open().unwrap().close().await.unwrap();
    assert!(public(&fs::read_to_string(&host).unwrap()) == new && !staged.exists());
    // The new key is stored, but its block was never written.
    let never = Place::new();
    let ledger = never.open().unwrap();
    let host = Keystore::new(&never.home, quiet().disk).host_path(&ledger.id());
    ledger.close().await.unwrap();
    let before = fs::read_to_string(&host).unwrap();
    fs::write(host.with_extension("host-next"), &old_key).unwrap();
    set_private(&host.with_extension("host-next"));
    let ledger = never.open().unwrap();
    assert_eq!(fs::read_to_string(&host).unwrap(), before);
    // The staged key does not prevent another rotation.
    ledger
        .change_keys(KeyChange::Rotate { keep_old: false })
        .await
        .unwrap();
    ledger.close().await.unwrap();
    never.open().unwrap();
}

fn set_private(path: &std::path::Path) {
    use std::os::unix::fs::PermissionsExt as _;
    fs::set_permissions(path, fs::Permissions::from_mode(0o600)).unwrap();
}

#[tokio::test]
async fn a_key_that_was_kept_signs_until_it_is_revoked() {
    let Rotated {
        place,
        host,
        old_key,
        old,
        new,
    } = rotated(true).await;
    let new_key = fs::read_to_string(&host).unwrap();
    fs::write(&host, &old_key).unwrap();
    let ledger = place.open().unwrap();
    ledger.append(records(3..4)).await.unwrap();
    let own = ledger
        .change_keys(revocation(&place, &ledger, old))
        .await
        .unwrap_err();
    assert!(own.to_string().contains("manes key rotate"), "{own}");
    ledger.close().await.unwrap();
    fs::write(&host, new_key).unwrap();
    let ledger = place.open().unwrap();
    let unknown = revocation(&place, &ledger, PublicKey([9; 32]));
    let stranger = ledger.change_keys(unknown).await.unwrap_err();
    assert!(matches!(stranger, LedgerError::Keys { .. }), "{stranger}");
    let unsigned = KeyChange::Revoke {
        key: old,
        signature: [0; 64],
    };
    assert!(ledger.change_keys(unsigned).await.is_err());
    let revocation = revocation(&place, &ledger, old);
    assert_eq!(ledger.change_keys(revocation).await.unwrap(), old);
    assert!(matches!(
        ledger.change_keys(revocation).await,
        Err(LedgerError::Keys { .. })
    ));
    ledger.append(records(4..5)).await.unwrap();
    ledger.close().await.unwrap();
    fs::write(&host, &old_key).unwrap();
    assert!(
        matches!(place.open().unwrap_err(), OpenError::NotEnrolled { .. }),
        "{new}"
    );
}

#[tokio::test]
async fn without_the_root_key_the_keys_stay() {
    let place = Place::new();
    let ledger = place.open().unwrap();
    let root = Keystore::new(&place.home, quiet().disk).root_path(&ledger.id());
    let kept = fs::read(&root).unwrap();
    for content in [None, Some("11".repeat(32))] {
        match &content {
            None => fs::remove_file(&root).unwrap(),
            Some(other) => {
                fs::write(&root, other).unwrap();
                set_private(&root);
            }
        }
        let refused = ledger
            .change_keys(KeyChange::Rotate { keep_old: false })
            .await
            .unwrap_err();
        assert!(
            refused.to_string().contains(root.to_str().unwrap()),
            "{refused}"
        );
        ledger.append(records(0..1)).await.unwrap();
    }
    fs::write(&root, kept).unwrap();
    ledger
        .change_keys(KeyChange::Rotate { keep_old: false })
        .await
        .unwrap();
}

#[tokio::test]
async fn an_older_copy_is_accepted_on_request_and_the_record_names_the_lost_checkpoint() {
    let place = Place::new();
    let ledger = place.open().unwrap();
    ledger.append(records(0..2)).await.unwrap();
    ledger.close().await.unwrap();
    let old = place.copy();
    let accept = || LedgerOptions {
        accept: RollbackPolicy::AllowOlder,
        ..quiet()
    };
    // Nothing has to be accepted here.
    let ledger = place.open_with(accept()).unwrap();
    assert_eq!(ledger.restored(), None);
    // Changes after the copy: records, and another key.
    ledger.append(records(2..4)).await.unwrap();
    let key = ledger
        .change_keys(KeyChange::Rotate { keep_old: false })
        .await
        .unwrap();
    let lost = ledger.checkpoint().await.unwrap();
    ledger.close().await.unwrap();
    let newer = place.copy();
    fs::remove_dir_all(&place.folder).unwrap();
    copy_dir(&old.folder, &place.folder);
    assert!(matches!(
        place.open().unwrap_err(),
        OpenError::CheckpointMismatch { .. }
    ));

    let ledger = place.open_with(accept()).unwrap();
    let record = ledger.restored().unwrap();
    let entry = ledger.read(record, 1).unwrap().remove(0);
    let body = Item::decode(&entry.body.unwrap()).unwrap();
    assert_eq!(
        (
            entry.envelope.kind(),
            body.get("head").and_then(Item::as_text)
        ),
        (RecordKind::Restore, Some(lost.as_str()))
    );
    ledger.append(records(5..6)).await.unwrap();
    ledger.close().await.unwrap();
    // From now on, the copy is the ledger. A reader that has the discarded checkpoint notices this.
    let ledger = place.open().unwrap();
    assert_eq!(ledger.restored(), None);
    let reader = place.read().unwrap();
    // The discarded records may have revoked the stored key, so the host has a new key.
    assert!(reader.verified(|verifier| verifier.hosts().all(|host| *host != key)));
    let held = reader.verified(|verifier| verifier.extends(&lost));
    assert!(
        matches!(
            held,
            Err(ExtendsError::Rewritten { .. } | ExtendsError::Shorter { .. })
        ),
        "{held:?}"
    );
    drop(ledger);
    // The discarded history is now another history, and is not accepted as an older copy.
    fs::remove_dir_all(&place.folder).unwrap();
    copy_dir(&newer.folder, &place.folder);
    let refused = place.open_with(accept()).unwrap_err();
    assert!(refused.to_string().contains("--rewritten"), "{refused}");
    let rewritten = place
        .open_with(LedgerOptions {
            accept: RollbackPolicy::AllowRewritten,
            ..quiet()
        })
        .unwrap();
    assert!(rewritten.restored().is_some());
    drop(rewritten);
    // Accepting an older copy does not make a damaged folder acceptable.
    let mut bytes = fs::read(place.segment(0)).unwrap();
    bytes[40] ^= 1;
    fs::write(place.segment(0), bytes).unwrap();
    assert!(place.open_with(accept()).is_err());
}

#[tokio::test]
async fn the_root_key_restores_an_older_copy_after_the_key_of_the_last_checkpoint_is_lost() {
    let place = Place::new();
    place.open().unwrap().close().await.unwrap();
    let old = place.copy();
    let ledger = place.open().unwrap();
    let rotation = KeyChange::Rotate { keep_old: false };
    ledger.change_keys(rotation).await.unwrap();
    ledger.close().await.unwrap();
    let keystore = Keystore::new(&place.home, quiet().disk);
    fs::remove_file(keystore.host_path(&ledger.id())).unwrap();
    fs::remove_dir_all(&place.folder).unwrap();
    copy_dir(&old.folder, &place.folder);
    let refused = place.open().unwrap_err();
    assert!(refused.to_string().contains("--accept-head"), "{refused}");

    let options = LedgerOptions {
        accept: RollbackPolicy::AllowOlder,
        ..quiet()
    };
    let ledger = place.open_with(options).unwrap();
    let record = ledger.read(ledger.restored().unwrap(), 1).unwrap();
    assert_eq!(record[0].envelope.kind(), RecordKind::Restore);
    ledger.close().await.unwrap();
    place.open().unwrap().append(records(0..1)).await.unwrap();
}

#[tokio::test]
async fn keys_change_between_appends_in_every_ledger() {
    let place = Place::new();
    let ledgers: [Arc<dyn Ledger>; 2] = [
        Arc::new(place.open().unwrap()),
        Arc::new(super::EmbeddedLedger::in_memory(manes_system::System::real()).unwrap()),
    ];
    for ledger in ledgers {
        for time in 0..3 {
            ledger.append(records(time..time + 1)).await.unwrap();
            ledger
                .change_keys(KeyChange::Rotate {
                    keep_old: time == 1,
                })
                .await
                .unwrap();
        }
        let mut verifier = manes_format::verify::ChainVerifier::new();
        let mut next = 0;
        let durable = *ledger.durable().borrow();
        while next < durable {
            let (_, block) = ledger.block_of(next).unwrap().unwrap();
            next += block.envelopes.len() as u64;
            verifier.push(&block, |_| None).unwrap();
        }
        assert_eq!((verifier.keys().count(), verifier.hosts().count()), (4, 2));
        verifier
            .extends(&ledger.checkpoint().await.unwrap())
            .unwrap();
        ledger.close().await.unwrap();
        let closed = ledger
            .change_keys(KeyChange::Rotate { keep_old: false })
            .await;
        assert!(matches!(closed, Err(LedgerError::Closed)), "{closed:?}");
    }
}
