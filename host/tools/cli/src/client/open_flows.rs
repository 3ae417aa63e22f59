//! A host continues the flows that earlier commands have left open. The user may have meant to stop them.

use super::{HostClient, api};
use crate::args::Global;
use crate::output::print_note;
use crate::{paths, render};
use manes_api::FlowsQuery;
use manes_runtime::host::Host;
use std::sync::Arc;

/// The number of flows that are named.
const NAMED_MAX: usize = 5;

/// Names the flows that `host` will continue when it begins.
pub(crate) async fn announce_open_flows(global: &Global, host: &Arc<Host>) {
    if let Err(error) = announce(global, host).await {
        print_note!("cannot list the open flows that this host continues: {error}");
    }
}

async fn announce(global: &Global, host: &Arc<Host>) -> anyhow::Result<()> {
    let agents = host.agents().await?;
    if agents.iter().all(|agent| {
        (agent.state != "ready" && agent.running == 0)
            || agent.queued + agent.running + agent.parked == agent.asking
    }) {
        return Ok(());
    }
    let query = FlowsQuery {
        status: Some("open".to_owned()),
        waiting: Some(false),
        last: Some(NAMED_MAX + 1),
        ..FlowsQuery::default()
    };
    let flows = HostClient::Own(api(global, host.clone())?, host.clone())
        .flows(&query)
        .await?;
    for flow in flows.iter().take(NAMED_MAX) {
        print_note!(
            "continuing the open flow {}… on {}",
            flow.flow.short(),
            render::plain(&flow.topic)
        );
    }
    if flows.len() > NAMED_MAX {
        print_note!(
            "continuing more flows · manes{} flows --status open",
            paths::options(global)
        );
    }
    Ok(())
}
