//! `manes up`: a host in the foreground.

mod announce;
mod leading;
mod partition;
mod process;

use crate::args::{Global, UpArgs};
use crate::client::HostClient;
use crate::cluster::{health, shared};
use crate::exit::{CommandExit, coded, usage};
use crate::output::print_note;
use crate::watch::StartingFiles;
use crate::{build, context, paths};
use manes_ledger::LedgerError;
use manes_runtime::host::{Host, HostError};
use manes_runtime::router::RouterError;
use process::{Process, STOPPING, Signals, WATCH};
use std::pin::pin;
use std::time::Duration;

/// Time limit for the open requests at the front door of a standby that stops. Some streams never end.
const REQUESTS_MAX: Duration = Duration::from_secs(10);

/// Runs until interrupted. If several hosts share the ledger, this host stands by until it leads.
pub(crate) async fn up(global: &Global, args: UpArgs) -> anyhow::Result<CommandExit> {
    if HostClient::find_here(global).await?.is_some() {
        let ledger = paths::ledger(global);
        let more = match paths::partition(global).is_divided() {
            true => ". Another partition needs --partition, and a standby needs its own MANES_HOME",
            false => "",
        };
        return Err(coded(
            CommandExit::Failed,
            format!(
                "a host is already running on the ledger in {}; stop it first, or use another \
                 ledger with --ledger{more}",
                ledger.display()
            ),
        ));
    }
    partition::check(global, &args)?;
    manes_native::keep_spares();
    let mut process = Process::open(global, &args).await?;
    if process.parts.role.is_some() {
        // A standby prints no other line with its ports.
        for link in [&process.links.listen, &process.links.metrics]
            .into_iter()
            .flatten()
        {
            print_note!("this host answers at {link}");
        }
    }
    if args.wait {
        shared::wait_for_server(global).await?;
    }
    let manifest = context::manifest_of_host(global)?;
    manes_nats::sections::check(paths::shared_ledger(global)?.as_ref(), &manifest)
        .map_err(usage)?;
    if args.watch {
        process.starting = Some(StartingFiles::build(manifest).await?);
    } else {
        build::refresh(&manifest).await?;
    }
    let mut signals = Signals::new()?;
    let mut is_first = true;
    loop {
        let connected = shared::connect_or_create(global);
        // The server can fail again right after it has answered.
        let is_away = |error| !is_first && shared::is_temporary(error);
        if !connected.as_ref().is_err_and(is_away) {
            let earlier = std::mem::replace(&mut process.parts.shared, connected?);
            if let Some((shared, earlier)) = process.parts.shared.as_ref().zip(earlier) {
                shared.continue_from(&earlier);
            }
            if let Some((shared, (page, _))) =
                process.parts.shared.clone().zip(process.metrics.as_ref())
            {
                let partition = global.partition.unwrap_or(0);
                page.show_shared(move || health::metrics(&shared, partition));
            }
            let starting = start(global, &mut process, &mut signals);
            match Box::pin(starting).await {
                Ok(None) => break,
                Ok(Some(host)) => {
                    if let Some(role) = &process.parts.role {
                        // A host that has stood by keeps the agents of the last leader.
                        process.starting.take_if(|_| role.history.has_seen_leader());
                        role.history.note_leader();
                    }
                    let ended = Box::pin(leading::run(
                        global,
                        &args,
                        host,
                        &mut process,
                        &mut signals,
                    ))
                    .await?;
                    if let Some(exit) = ended {
                        return Ok(exit);
                    }
                    print_note!("this host does not lead the ledger any more");
                }
                Err(error) if has_lost_server(&error) => {
                    print_note!("{error}; this host will try to lead again");
                }
                Err(error) => return Err(error),
            }
        }
        is_first = false;
        tokio::select! {
            reached = shared::wait_for_server(global) => reached?,
            () = signals.next() => break,
        }
    }
    Ok(CommandExit::Done)
}

/// Starts a host. If another host leads the ledger, this waits until this host leads it. `None` if this
/// host was interrupted before that.
async fn start(
    global: &Global,
    process: &mut Process,
    signals: &mut Signals,
) -> anyhow::Result<Option<Host>> {
    let mut starting = pin!(context::idle_host(
        global,
        Some(process.parts.clone()),
        context::HostProject::Deployed
    ));
    tokio::select! {
        host = &mut starting => return host.map(Some),
        () = signals.next() => {}
    }
    if process.is_working() {
        print_note!("{STOPPING}");
    }
    process.leaving.send_replace(true);
    while process.is_working() {
        tokio::select! {
            host = &mut starting => return Ok(host.ok()),
            () = signals.next() => return Ok(None),
            () = tokio::time::sleep(WATCH) => {}
        }
    }
    if let Some(requests) = process.close_door() {
        tokio::select! {
            _ = tokio::time::timeout(REQUESTS_MAX, requests) => {}
            () = signals.next() => {}
        }
    }
    // The worker needs this time to tell the leader that it has left.
    tokio::time::sleep(WATCH).await;
    Ok(None)
}

/// True if a host could not start, because the server of its shared ledger did not answer, or because another host was
/// faster.
fn has_lost_server(error: &anyhow::Error) -> bool {
    matches!(
        error.downcast_ref(),
        Some(
            HostError::Ledger(LedgerError::SharedLog(_))
                | HostError::Router(RouterError::Ledger(LedgerError::SharedLog(_)))
        )
    )
}
