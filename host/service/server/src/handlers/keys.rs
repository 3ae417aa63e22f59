//! The keys that may sign blocks of the ledger.

use crate::error::RouteError;
use crate::json::Json;
use crate::state::LedgerState;
use axum::extract::{Path, State};
use manes_api::{ErrorCode, KeyReply, KeySignature, KeyView, KeysView, RotateRequest};
use manes_format::ids::{PublicKey, unhex};
use manes_format::keys::public;
use manes_format::record::RecordKind;
use manes_format::verify::KEY_REVOKED;
use manes_ledger::keystore::Keystore;
use manes_ledger::records::Records;
use manes_ledger::{KeyChange, LedgerError, RecordQuery, Tag};
use manes_system::disk::RealDisk;
use std::path;
use std::sync::Arc;

pub(crate) async fn list(State(state): State<LedgerState>) -> Result<Json<KeysView>, RouteError> {
    let folders = state.folders.clone();
    state
        .run(move |ledger| Ok(Json(keys(ledger, &folders.home)?)))
        .await
}

pub(crate) async fn rotate(
    State(state): State<LedgerState>,
    Json(RotateRequest { keep_old }): Json<RotateRequest>,
) -> Result<Json<KeyReply>, RouteError> {
    let change = KeyChange::Rotate { keep_old };
    let key = state.ledger.change_keys(change).await?;
    Ok(Json(KeyReply { key }))
}

pub(crate) async fn enrol(
    State(state): State<LedgerState>,
    Path(key): Path<String>,
    Json(signature): Json<KeySignature>,
) -> Result<Json<KeyReply>, RouteError> {
    let change = KeyChange::Enrol {
        key: parse(&key)?,
        signature: parse_signature(&signature)?,
    };
    let key = state.ledger.change_keys(change).await?;
    Ok(Json(KeyReply { key }))
}

pub(crate) async fn revoke(
    State(state): State<LedgerState>,
    Path(key): Path<String>,
    Json(signature): Json<KeySignature>,
) -> Result<Json<KeyReply>, RouteError> {
    let change = KeyChange::Revoke {
        key: parse(&key)?,
        signature: parse_signature(&signature)?,
    };
    let key = state.ledger.change_keys(change).await?;
    Ok(Json(KeyReply { key }))
}

fn parse(key: &str) -> Result<PublicKey, RouteError> {
    key.parse().map_err(|error| {
        let message = format!("{key:?} is not a key: {error}");
        RouteError::new(ErrorCode::Malformed, message)
    })
}

fn parse_signature(signature: &KeySignature) -> Result<[u8; 64], RouteError> {
    let bytes = unhex(&signature.signature).and_then(|bytes| bytes.try_into().ok());
    bytes.ok_or_else(|| {
        let message = "the signature must have 128 hex digits".to_owned();
        RouteError::new(ErrorCode::Malformed, message)
    })
}

/// Lists all keys of a ledger. `home` is the folder with the private keys of this machine.
///
/// # Errors
/// The ledger is damaged, or the disk cannot be read.
pub fn keys(records: &impl Records, home: &path::Path) -> Result<KeysView, LedgerError> {
    let store = Keystore::new(home, Arc::new(RealDisk));
    let id = records.id();
    let own = store.host(&id)?.map(|key| public(&key));
    let mut root = PublicKey::default();
    let mut keys: Vec<KeyView> = Vec::new();
    let mut positions = records.positions(&RecordQuery::Tagged(Tag::Keys))?;
    // The first record has the root key.
    positions.insert(0, 0);
    records.each_at(&positions, |entry| {
        let envelope = &entry.envelope;
        match (envelope.kind(), envelope.key) {
            (RecordKind::Genesis, Some(key)) => root = key,
            (RecordKind::Key, Some(key)) if envelope.status == Some(KEY_REVOKED) => {
                if let Some(view) = keys.iter_mut().find(|view| view.key == key) {
                    view.state = "revoked".to_owned();
                    view.revoked = Some(entry.index);
                }
            }
            (RecordKind::Key, Some(key)) => keys.push(KeyView {
                key,
                state: "enrolled".to_owned(),
                here: own == Some(key),
                enrolled: entry.index,
                revoked: None,
            }),
            _ => {}
        }
    })?;
    let root_here = store.root(&id)?.is_some_and(|key| public(&key) == root);
    Ok(KeysView {
        root,
        root_here,
        keys,
    })
}
