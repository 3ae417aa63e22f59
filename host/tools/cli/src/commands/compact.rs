//! `manes compact`: erases the content of old flows. The ledger still verifies afterwards.

use super::partitions;
use crate::args::{CompactArgs, Global};
use crate::client::HostClient;
use crate::cluster::shared;
use crate::exit::{CommandExit, usage};
use crate::output::{print_line, print_note};
use crate::progress::Progress;
use crate::{render, service};
use anyhow::Context as _;
use manes_api::{CompactRequest, CompactionStep};
use manes_system::System;
use std::collections::BTreeSet;

/// Erases through the running host, else directly in the ledger. This needs no agent.
pub(crate) async fn compact(global: &Global, args: &CompactArgs) -> anyhow::Result<CommandExit> {
    let ago = u64::try_from(args.older_than.as_nanos())
        .map_err(|_| usage("--older-than: too long ago".to_owned()))?;
    let before_ns = System::real().clock.now_ns().saturating_sub(ago);
    let dry_run = args.dry_run;
    let mut request = CompactRequest {
        before_ns,
        dry_run,
        from: None,
    };
    let progress = Progress::begin(if dry_run {
        "looking for old flows"
    } else {
        "erasing old flows"
    });
    let mut total = CompactionStep::default();
    let parts = service::parts(global)?;
    if parts.len() > 1 {
        partitions::check_whole(&parts)?;
    }
    let mut absent = shared::absent_servers(if dry_run { &[] } else { &parts })?;
    let mut hosts = Vec::new();
    for part in &parts {
        if part.partition.is_some() && HostClient::find(part).await?.is_none() {
            service::check_may_lead(part)?;
        }
        hosts.push(HostClient::open_ledger(part).await?);
    }
    for (part, host) in parts.iter().zip(hosts) {
        loop {
            let step = host
                .compact(&request)
                .await
                .map_err(|error| service::placed(part, error))?;
            total.bodies += step.bodies;
            total.bytes += step.bytes;
            progress.set_message(format!("  {}", contents(&total)));
            request.from = step.next;
            if step.next.is_none() {
                total.unpublished += step.unpublished;
                break;
            }
        }
        host.close().await?;
    }
    partitions::erase_in_copies(&parts)?;
    drop(progress);
    match total.bodies > 0 && !dry_run {
        true => absent.extend(shared::absent_servers(&parts).context(
            "the content is erased, but it is not known whether all servers have seen that",
        )?),
        false => absent.clear(),
    }
    print(global, args, &total, &absent);
    if total.unpublished > 0 {
        print_note!(
            "kept {} whose events are not yet published on NATS; run `manes up`, and then repeat this command. If a host is running, `manes doctor` says what stops it",
            render::count(total.unpublished, "flow")
        );
    }
    shared::warn_of_absent(&absent);
    Ok(CommandExit::Done)
}

/// Number and size of the erased bodies, as text.
fn contents(total: &CompactionStep) -> String {
    format!(
        "the content of {} ({})",
        render::count(total.bodies, "record"),
        render::bytes(total.bytes)
    )
}

fn print(global: &Global, args: &CompactArgs, total: &CompactionStep, absent: &BTreeSet<String>) {
    let CompactionStep { bodies, bytes, .. } = *total;
    if global.json {
        let mut shape =
            serde_json::json!({ "bodies": bodies, "bytes": bytes, "dry_run": args.dry_run });
        if let Some(fields) = shape.as_object_mut().filter(|_| total.unpublished > 0) {
            fields.insert("unpublished".to_owned(), total.unpublished.into());
        }
        print_line!("{}", shared::with_absent(shape, absent));
        return;
    }
    let ago = humantime::format_duration(args.older_than);
    if bodies == 0 && total.unpublished > 0 {
        print_line!("nothing to erase yet");
        return;
    }
    if bodies == 0 {
        print_line!("nothing to erase: no flow with content ended more than {ago} ago");
        return;
    }
    let action = if args.dry_run {
        "would erase"
    } else {
        "erased"
    };
    print_line!(
        "{action} {} of flows that ended more than {ago} ago",
        contents(total)
    );
    if !args.dry_run {
        print_note!("the ledger still verifies; older backups still have the content");
    }
}
