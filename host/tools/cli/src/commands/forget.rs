//! `manes forget`: erases everything about one user.

use super::cancel::listed;
use super::fork::ask_to_continue;
use super::partitions;
use crate::args::{ForgetArgs, Global};
use crate::client::{HostClient, HostGone};
use crate::cluster::shared;
use crate::exit::CommandExit;
use crate::output::{print_line, print_note};
use crate::progress::Progress;
use crate::render::{self, count};
use crate::service;
use anyhow::Context as _;
use manes_api::{ForgetReply, ForgetRequest};

/// Shows what the ledger has about a user, asks, and erases it.
pub(crate) async fn forget(global: &Global, args: ForgetArgs) -> anyhow::Result<CommandExit> {
    let user = &args.user;
    // Each partition records the tokens that name the user.
    let parts = service::parts(&Global {
        partition: None,
        ..global.clone()
    })?;
    let mut home = String::new();
    if parts.len() > 1 {
        for part in &parts {
            partitions::check_present(part, parts.len())
                .map_err(|error| service::placed(part, error))?;
        }
        home = format!(
            " --partition {}",
            manes_runtime::manifest::home_of(Some(user), parts.len().try_into()?)
        );
    }
    let mut absent = shared::absent_servers(if args.dry_run { &[] } else { &parts })?;
    let mut reply = request(global, user, args.dry_run || !args.yes).await?;
    if reply.known && !args.dry_run && !args.yes {
        print_note!("this erases {user:?} for good:\n{}", contents(&reply));
        ask_to_continue()?;
        reply = request(global, user, false).await?;
    }
    partitions::erase_in_copies(if args.dry_run { &[] } else { &parts })?;
    match reply.record {
        Some(_) => absent.extend(shared::absent_servers(&parts).context(
            "the user is erased, but it is not known whether all servers have seen that",
        )?),
        None => absent.clear(),
    }
    match reply.record {
        _ if global.json => print_line!(
            "{}",
            shared::with_absent(serde_json::to_value(&reply)?, &absent)
        ),
        _ if !reply.known => print_line!("nothing to erase: the ledger has no user {user:?}"),
        None => print_line!("would erase {user:?}:\n{}", contents(&reply)),
        Some(record) => {
            print_line!("erased {user:?}:\n{}", contents(&reply));
            print_note!(
                "`manes receipt {record}{home}` proves it; older backups, exports, traces and logs still have the content"
            );
        }
    }
    shared::warn_of_absent(&absent);
    Ok(CommandExit::Done)
}

/// Each request has its own client, so that the ledger is not locked while a person thinks.
async fn request(global: &Global, user: &str, dry_run: bool) -> anyhow::Result<ForgetReply> {
    let host = HostClient::open_idle(global).await?;
    let progress = Progress::begin(if dry_run {
        "looking for the user"
    } else {
        "erasing the user"
    });
    let reply = host
        .forget(&ForgetRequest {
            user: user.to_owned(),
            dry_run,
        })
        .await;
    drop(progress);
    host.close().await?;
    reply.map_err(|error| match error.is::<HostGone>() {
        true => anyhow::anyhow!("{error}, so the user may not be erased; repeat this command"),
        false => error,
    })
}

fn contents(reply: &ForgetReply) -> String {
    let mut lines = vec![
        format!(
            "  {}, {} of them open",
            count(reply.flows, "flow"),
            reply.open_flows
        ),
        format!(
            "  {}, {}",
            count(reply.dead_letters, "dead letter"),
            count(reply.questions, "open question")
        ),
        format!(
            "  {} of the memory, including schedules and tokens",
            count(reply.entries, "key")
        ),
        format!("  the content of {}", count(reply.bodies, "record")),
    ];
    if reply.unpublished > 0 {
        lines.push(format!(
            "  {} that the host has not published on NATS",
            count(reply.unpublished, "event")
        ));
    }
    if !reply.effects.is_empty() {
        lines.push(
            "nothing undoes these writes of the open flows; `manes cancel` does so only before the erasure:".to_owned(),
        );
        lines.push(listed(&reply.effects));
    }
    if !reply.shared_keys.is_empty() {
        lines.push(
            "the user's flows have also changed these keys, which belong to everybody and stay:"
                .to_owned(),
        );
        lines.extend(
            reply
                .shared_keys
                .iter()
                .map(|key| format!("  {}", render::plain(key))),
        );
    }
    lines.join("\n")
}
