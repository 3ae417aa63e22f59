//! `manes dashboard`: a link to the dashboard of the running host, or the dashboard of an exported flow.

use super::export;
use crate::args::Global;
use crate::client::HostClient;
use crate::context;
use crate::exit::{CommandExit, usage};
use crate::output::{print_line, print_note};
use crate::service;
use manes_api::DashboardLink;
use manes_server::{Dashboard, exported_api, socket};
use std::path::Path;
use tokio::sync::oneshot;

/// Prints a new link.
pub(crate) async fn dashboard(global: &Global) -> anyhow::Result<CommandExit> {
    let mut found = None;
    for part in service::parts_of(global, service::count_here(global).unwrap_or(1)) {
        if found.is_none() {
            found = HostClient::find_here(&part).await?;
        }
    }
    let Some((host, _)) = found else {
        let message = "no host is running on this ledger; `manes up` starts one, with a dashboard";
        return Err(usage(message));
    };
    let reply = host.dashboard_link().await?;
    print(global, &reply)?;
    Ok(CommandExit::Done)
}

/// Serves the pages of the flow in a file until the user interrupts.
pub(crate) async fn exported(global: &Global, file: &Path) -> anyhow::Result<CommandExit> {
    let api = exported_api(
        export::read(file, None, Vec::new())?,
        context::small_wasm()?,
    );
    let (dashboard, listener) = Dashboard::listen(0, None).await?;
    print(
        global,
        &DashboardLink {
            link: dashboard.link(),
        },
    )?;
    print_note!("serving {}; stop with Ctrl-C", file.display());
    let (_running, stop) = oneshot::channel();
    tokio::select! {
        () = socket::serve(listener, dashboard.routes(api), stop) => {}
        interrupted = tokio::signal::ctrl_c() => interrupted?,
    }
    Ok(CommandExit::Done)
}

fn print(global: &Global, reply: &DashboardLink) -> anyhow::Result<()> {
    if global.json {
        print_line!("{}", serde_json::to_string(reply)?);
    } else {
        print_line!("{}", reply.link);
        print_note!("open this link in a browser on this machine; it works once, for five minutes");
    }
    Ok(())
}
