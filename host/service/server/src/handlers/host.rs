//! The host itself.

use crate::json::Json;
use crate::principal::Principal;
use crate::state::HostState;
use axum::extract::State;
use manes_api::{HostView, ManifestView, Scopes};
use manes_runtime::manifest::Partition;

/// The text of the active manifest.
pub(crate) async fn manifest(State(state): State<HostState>) -> Json<ManifestView> {
    let manifest = state.host.manifest();
    Json(ManifestView {
        file: manifest.file.clone(),
        text: manifest.text().to_owned(),
    })
}

pub(crate) async fn show(State(state): State<HostState>, client: Principal) -> Json<HostView> {
    let ledger = state.host.ledger();
    let own = state.host.manifest().partition.unwrap_or(Partition::ONLY);
    Json(HostView {
        partition: own.number,
        partitions: own.count,
        stuck: ledger.is_stuck(),
        sections: match client.may(Scopes::reads_all) {
            true => state.host.sections().all(),
            false => Vec::new(),
        },
        version: env!("CARGO_PKG_VERSION").to_owned(),
        ledger: ledger.id(),
        records: *ledger.durable().borrow(),
        manifest: state
            .host
            .manifest()
            .file
            .clone()
            .filter(|_| client.may(Scopes::reads_all)),
    })
}
