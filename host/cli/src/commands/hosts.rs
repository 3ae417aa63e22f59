//! `manes hosts`: the hosts of a shared ledger.

use crate::args::Global;
use crate::exit::{CommandExit, usage};
use crate::output::{print_line, print_note};
use crate::{render, shared};
use serde_json::json;

/// Lists the hosts that answer.
pub(crate) fn hosts(global: &Global) -> anyhow::Result<CommandExit> {
    let Some(shared) = shared::connect(global)? else {
        return Err(usage(
            "only a shared ledger has several hosts; name one with --ledger nats://HOST/NAME",
        ));
    };
    let hosts = shared.hosts()?;
    let newest = hosts
        .iter()
        .map(|status| status.last)
        .max()
        .unwrap_or_default();
    if global.json {
        let hosts = hosts.iter().map(|status| {
            json!({
                "machine": status.host.machine,
                "process": status.host.process,
                "leads": status.leads,
                "attempts": status.attempts,
                "behind": newest - status.last,
                "obstacle": status.obstacles.all,
                "cannot_lead": !status.leads && status.obstacles.cannot_lead,
                "refusals": status.obstacles.agents.iter().map(|(agent, reason)| json!({ "agent": agent, "reason": reason })).collect::<Vec<_>>(),
            })
        });
        print_line!("{}", serde_json::Value::Array(hosts.collect()));
        return Ok(CommandExit::Done);
    }
    let style = render::Style::stdout();
    let rows = hosts.iter().map(|status| {
        let role = match (status.leads, status.obstacles.cannot_lead) {
            (true, _) => "leads",
            (false, true) => "stands by, but cannot lead",
            (false, false) => "stands by",
        };
        let behind = match newest - status.last {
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
        print_line!("{line}");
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
    Ok(CommandExit::Done)
}
