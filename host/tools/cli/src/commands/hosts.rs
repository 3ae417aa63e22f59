//! `manes hosts`: the hosts of a shared ledger.

use crate::args::Global;
use crate::cluster::shared;
use crate::exit::{CommandExit, usage};
use crate::output::{print_line, print_note};
use crate::{paths, render, service};
use manes_cluster::{HostStatus, Problem, SharedLedger};
use serde_json::{Value, json};

/// Lists the hosts that answer.
pub(crate) fn hosts(global: &Global) -> anyhow::Result<CommandExit> {
    let first = connect(global);
    // This command has to work while the stream does not, and a copy may be that of an earlier service.
    let genesis = first
        .as_ref()
        .ok()
        .and_then(|shared| shared.genesis().ok()?);
    let count = genesis.map(|genesis| manes_partitions::of_genesis(&genesis).count);
    let count = count
        .or_else(|| service::count_here(global))
        .unwrap_or_else(|| paths::partition(global).count);
    let parts = service::parts_of(global, count);
    let servers = std::iter::once(first).chain(parts.iter().skip(1).map(connect));
    let lists = parts
        .iter()
        .zip(servers)
        .map(|(part, shared)| Ok((part.partition, shared?.hosts()?)));
    let mut all = Vec::new();
    for (partition, hosts) in service::covered(lists.collect())? {
        let newest = hosts
            .iter()
            .map(|status| status.last)
            .max()
            .unwrap_or_default();
        match partition {
            Some(number) if hosts.is_empty() => print_note!(
                "partition {number} has no host that has finished its start; `manes{} up --partition {number}` starts one",
                paths::options(global)
            ),
            _ if global.json => all.extend(
                hosts
                    .iter()
                    .map(|status| to_json(partition, status, newest)),
            ),
            _ => print(partition, &hosts, newest),
        }
    }
    for part in &parts {
        if let Some(loss) = shared::place(part)?.loss()? {
            print_note!("{}", render::error(&service::placed(part, loss.into())));
        }
    }
    if global.json {
        print_line!("{}", Value::Array(all));
    }
    Ok(CommandExit::Done)
}

fn connect(part: &Global) -> anyhow::Result<SharedLedger> {
    shared::connect(part)?.ok_or_else(|| {
        usage("only a shared ledger has several hosts; name one with --ledger nats://HOST/NAME")
    })
}

fn is_incomplete(status: &HostStatus) -> bool {
    [Problem::MissingRecords, Problem::Fork]
        .iter()
        .any(|kind| status.problems.contains_key(kind.name()))
}

fn to_json(partition: Option<u32>, status: &HostStatus, newest: u64) -> Value {
    json!({
        "partition": partition.unwrap_or(0),
        "machine": status.host.machine,
        "process": status.host.process,
        "leads": status.leads,
        "attempts": status.attempts,
        "behind": newest - status.last,
        "obstacle": status.obstacles.all,
        "cannot_lead": !status.leads && (status.obstacles.cannot_lead || is_incomplete(status)),
        "problems": status.problems.iter().map(|(kind, message)| json!({ "kind": kind, "message": message })).collect::<Vec<_>>(),
        "refusals": status.obstacles.agents.iter().map(|(agent, reason)| json!({ "agent": agent, "reason": reason })).collect::<Vec<_>>(),
    })
}

fn print(partition: Option<u32>, hosts: &[HostStatus], newest: u64) {
    let place = partition
        .map(|number| format!("partition {number}  "))
        .unwrap_or_default();
    let style = render::Style::stdout();
    let rows = hosts.iter().map(|status| {
        let role = match (
            status.leads,
            status.obstacles.cannot_lead || is_incomplete(status),
        ) {
            (true, _) => "leads",
            (false, true) => "stands by, but cannot lead",
            (false, false) => "stands by",
        };
        let behind = match newest - status.last {
            _ if is_incomplete(status) => "incomplete".to_owned(),
            0 => "up to date".to_owned(),
            blocks => format!("{} behind", render::count(blocks, "block")),
        };
        let host = render::plain(&status.host.to_string());
        let attempts = render::count(status.attempts, "attempt");
        (vec![style.name(&host), role.to_owned(), attempts], behind)
    });
    if hosts.is_empty() {
        print_note!("no host is running on this ledger; start one with `manes up`");
    }
    for (status, line) in hosts.iter().zip(render::table("  ", [0, 0, 0], rows)) {
        print_line!("{place}{line}");
        for problem in status.problems.values() {
            print_line!("  problem: {}", render::plain(problem));
        }
        if let Some(reason) = &status.obstacles.all {
            print_line!("  runs no agents: {}", render::plain(reason));
        }
        for (agent, reason) in &status.obstacles.agents {
            print_line!(
                "  does not run {}: {}",
                render::plain(agent),
                render::plain(reason)
            );
        }
    }
}
