//! The sections of `[nats]`, which need the feature of that name.

use manes_runtime::host::Host;
use manes_runtime::manifest::Manifest;
use std::sync::Arc;
use tokio::task::JoinSet;

/// Refuses a manifest whose sections could never connect.
#[cfg(feature = "nats")]
pub(crate) fn check(manifest: &Manifest) -> anyhow::Result<()> {
    manes_nats::sections::check(None, manifest).map_err(anyhow::Error::msg)
}

/// Starts to exchange events, and waits until each input has tried to subscribe.
#[cfg(feature = "nats")]
pub(crate) async fn exchange(host: Arc<Host>, tasks: &mut JoinSet<()>) {
    use manes_nats::sections::{self, SUBSCRIBING_MAX, UnreportedLosses};
    let (starting, mut subscribed) = tokio::sync::mpsc::channel(1);
    tasks.spawn(async move {
        let unreported = UnreportedLosses::default();
        match sections::exchange(None, &host, None, starting, &unreported).await {}
    });
    let _is_slow = tokio::time::timeout(SUBSCRIBING_MAX, subscribed.recv()).await;
}

#[cfg(not(feature = "nats"))]
pub(crate) fn check(Manifest { nats, .. }: &Manifest) -> anyhow::Result<()> {
    anyhow::ensure!(
        nats.inputs.is_empty() && nats.outputs.is_empty(),
        "[nats] needs the feature `nats` of manes-embed; turn it on in Cargo.toml"
    );
    Ok(())
}

#[cfg(not(feature = "nats"))]
pub(crate) async fn exchange(_: Arc<Host>, _: &mut JoinSet<()>) {}
