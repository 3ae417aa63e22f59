//! A host as one partition of a divided service.

use super::process::{ClientServer, WATCH};
use crate::args::{Global, UpArgs};
use crate::client::{self, HostClient};
use crate::cluster::shared;
use crate::commands::deploy;
use crate::exit::usage;
use crate::output::print_note;
use crate::{context, paths, service};
use manes_cluster::SharedLedger;
use manes_partitions::{Knowledge, Member};
use manes_runtime::host::Host;
use manes_server::Router;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

const RECALL_EVERY: Duration = Duration::from_secs(2);

/// Checks the options before they can create a ledger.
pub(super) fn check(global: &Global, args: &UpArgs) -> anyhow::Result<()> {
    let (own, is_shared) = (paths::partition(global), paths::service(global)?.is_some());
    if own.number > 0 && !is_shared {
        return Err(usage(
            "only a shared ledger can have partitions; name one with --ledger nats://HOST/NAME",
        ));
    }
    if own.number > 0 && own.number >= context::manifest_of_host(global)?.partitions.unwrap_or(1) {
        return Err(usage(format!(
            "there is no partition {}: they count from 0, and `partitions` in the manifest is {}",
            own.number, own.count
        )));
    }
    // Partition 0 may not exist yet, and its server may be starting.
    if own.number > 0
        && let Ok(Some(first)) = service::on_server(&service::part(global, 0))
    {
        context::manifest_of_host(global)?
            .for_partition(first)
            .map_err(usage)?;
    }
    if own.is_divided() && !is_shared {
        print_note!("this host serves all users, because a ledger in a folder has no partitions");
    } else if own.is_divided() && args.watch {
        return Err(usage(
            "--watch would change only one partition; use it with a ledger in a folder",
        ));
    }
    Ok(())
}

/// Lets a new leader join its service, and answer the other partitions. `None` if the service is not divided.
pub(super) async fn join(
    global: &Global,
    host: &Arc<Host>,
    routes: &Router,
    shared: Option<&SharedLedger>,
) -> anyhow::Result<Option<(Member, ClientServer)>> {
    let own = host.manifest().partition.filter(|own| own.is_divided());
    let (Some(own), Some(shared)) = (own, shared) else {
        return Ok(None);
    };
    anyhow::ensure!(
        own.number == global.partition.unwrap_or(0),
        "the server stores partition {} in the place of this one; restore each ledger under its own number",
        own.number
    );
    if own.number == 0 && host.version().await.is_none() {
        let client = HostClient::Own(client::for_commands(routes.clone()), host.clone());
        let version = deploy::send(&client, &host.manifest()).await?.version;
        print_note!(
            "all partitions run these files as version {version}; changes take effect with `manes deploy`"
        );
    }
    let member = Member::join(host.clone(), routes.clone(), own, shared.clone()).await?;
    for error in recall(global, &member).await {
        tracing::error!("{error:#}; the host tries again");
    }
    let listener = shared.listen_to_partitions().await?;
    let server = ClientServer::spawn(|stop| member.clone().serve(listener, stop));
    Ok(Some((member, server)))
}

/// Lets a restored partition 0 learn from the ledgers of the others. Returns the errors for those that it cannot read.
async fn recall(global: &Global, member: &Member) -> Vec<anyhow::Error> {
    let mut errors = Vec::new();
    for number in member.unheard() {
        let part = service::part(global, number);
        let read = tokio::task::spawn_blocking(move || {
            anyhow::ensure!(
                service::on_server(&part)?.is_some(),
                "the server does not have it"
            );
            if let Some(why) = shared::staleness(&part)? {
                anyhow::bail!(why);
            }
            Ok(Knowledge::read(&context::open_reader(&paths::ledger(
                &part,
            ))?)?)
        });
        let recalled = async { anyhow::Ok(member.recall(number, &read.await??).await?) };
        if let Err(error) = recalled.await {
            errors.push(error.context(format!(
                "partition 0 was restored, and cannot read the revocations and used values in the ledger of partition {number}"
            )));
        }
    }
    errors
}

/// Repeats that for partitions that were away, or that turn out to know more.
pub(super) async fn keep_recalling(global: &Global, member: Option<&Member>) -> Infallible {
    let Some(member) = member else {
        return std::future::pending().await;
    };
    loop {
        tokio::time::sleep(RECALL_EVERY).await;
        for error in recall(global, member).await {
            tracing::debug!("{error:#}");
        }
    }
}

/// Waits until the host knows the deployments and revocations that its partition has missed.
pub(super) async fn caught_up(host: &Host) {
    while host.obstacle().is_some() {
        tokio::time::sleep(WATCH).await;
    }
}
