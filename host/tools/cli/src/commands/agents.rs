//! `manes agents`: the deployed agents and capabilities, with their state and open work.

use crate::args::Global;
use crate::client::{Changing, HostClient};
use crate::exit::CommandExit;
use crate::output::{print_line, print_note};
use crate::{context, render, service};
use anyhow::Context as _;
use manes_api::{
    AgentView, AgentWithComponent, BudgetView, CapabilityWithComponent, DeploymentsView,
};
use manes_runtime::manifest::Manifest;
use manes_runtime::query;
use manes_runtime::versions::{self, Versions};
use manes_system::System;

/// Lists the deployments in the ledger. A running host adds the current work of its agents.
#[expect(clippy::too_many_lines, reason = "split it before it grows")]
pub(crate) async fn agents(global: &Global) -> anyhow::Result<CommandExit> {
    let running = HostClient::running(global, Changing::Nothing).await?;
    let deployed = match &running {
        Some(host) => host.deployments().await?,
        None => recorded(global)?,
    };
    if global.json {
        print_line!("{}", serde_json::to_string(&deployed)?);
        return Ok(CommandExit::Done);
    }
    if running.is_none() {
        print_note!("no host is running; this is the state in the ledger");
    }
    let style = render::Style::stdout();
    let state = |state: &str| match state {
        "ready" => style.good(state),
        other => style.bad(other),
    };
    let mut rows = Vec::new();
    let mut used = Vec::new();
    for AgentWithComponent {
        agent,
        component,
        uses,
        waits_for,
        budgets,
        grants: _,
    } in &deployed.agents
    {
        let work = [
            (agent.queued, "queued"),
            (agent.running, "running"),
            (agent.parked - agent.asking, "parked"),
            (agent.asking, "waiting for a decision"),
        ];
        let work: Vec<String> = work
            .iter()
            .filter(|(count, _)| *count > 0)
            .map(|(count, what)| format!("{count} {what}"))
            .collect();
        let work = if work.is_empty() {
            "idle".to_owned()
        } else {
            work.join(", ")
        };
        let work = match agent.deviation {
            Some(deviation) if deviation > 1.0 => {
                format!(
                    "{work}  {}",
                    style.bad("unusual behavior: `manes baseline`")
                )
            }
            _ => work,
        };
        let uses: Vec<String> = uses
            .iter()
            .map(|(id, by)| format!("{id} by {by}"))
            .collect();
        let uses = if uses.is_empty() {
            String::new()
        } else {
            format!("  uses {}", uses.join(", "))
        };
        let component = component.map(|digest| digest.short()).unwrap_or_default();
        let cells = vec![
            style.name(&agent.name),
            state(&agent.state),
            agent.subscribe.join(", "),
        ];
        let waits = awaited(waits_for);
        rows.push((
            cells,
            format!("{}  {work}{uses}{waits}", style.dim(&component)),
        ));
        used.extend(budgets.iter().map(|budget| (agent.name.as_str(), budget)));
    }
    for capability in &deployed.capabilities {
        let CapabilityWithComponent {
            name,
            component,
            exports,
            ..
        } = capability;
        let provides = format!(
            "provides {}  {}{}",
            exports.join(", "),
            style.dim(&component.short()),
            awaited(&capability.waits_for)
        );
        rows.push((vec![style.name(name), state(&capability.state)], provides));
    }
    for line in render::table(" ", [16, 8, 20], rows.iter().cloned()) {
        print_line!("{line}");
    }
    deployed
        .agents
        .iter()
        .for_each(|agent| print_waits(&agent.agent, style));
    print_budgets(&used, style);
    if deployed.agents.is_empty() && deployed.capabilities.is_empty() {
        print_note!("nothing is deployed");
    }
    Ok(CommandExit::Done)
}

/// The deployments according to the ledger, or to those of all partitions.
fn recorded(global: &Global) -> anyhow::Result<DeploymentsView> {
    let readers = service::gather(global, context::reader)?;
    let view = |reader| query::deployed(reader, System::real().clock.now_ns());
    if let [reader] = readers.as_slice() {
        return Ok(view(reader)?);
    }
    // The ledgers record their shares of each budget, and the active version has the whole.
    let mut manifest = Manifest::at_place_of(&global.manifest);
    if let Some(first) = readers.first()
        && let Some(version) = Versions::read(first)?.active
    {
        let stored = versions::project(first, &version.project)
            .and_then(|stored| manifest.with_project(stored));
        manifest = stored.map_err(anyhow::Error::msg)?;
    }
    let views = readers.iter().map(view).collect::<Result<_, _>>()?;
    manes_partitions::join_deployments(views, &manifest).context("no partition can be read")
}

/// The end of the line of an agent or capability that waits for these interfaces.
pub(super) fn awaited(interfaces: &[String]) -> String {
    match interfaces {
        [] => String::new(),
        _ => format!("  waits for {}", interfaces.join(", ")),
    }
}

/// Prints what the calls and events of an agent wait for.
fn print_waits(agent: &AgentView, style: render::Style) {
    let name = style.name(&agent.name);
    if !agent.waits.is_empty() {
        let waits: Vec<String> = agent.waits.iter().map(ToString::to_string).collect();
        print_line!("{name} waits: {}", waits.join(", "));
    }
    if let Some(why) = &agent.held_back {
        print_line!("{name} begins no further event now: {why}");
    }
}

/// Prints how much of each budget is used. A budget that all agents share is printed once.
fn print_budgets(used: &[(&str, &BudgetView)], style: render::Style) {
    const BAR_CHARS: usize = 20;
    let own = used.iter().filter(|(_, budget)| !budget.shared);
    let mut shared: Vec<&BudgetView> = Vec::new();
    for (_, budget) in used.iter().filter(|(_, budget)| budget.shared) {
        if !shared.contains(budget) {
            shared.push(budget);
        }
    }
    let shared = shared.into_iter().map(|budget| ("all agents", budget));
    let row = |(who, budget): (&str, &BudgetView)| {
        let full = usize::try_from(budget.percent).map_or(BAR_CHARS, |percent| {
            (percent * BAR_CHARS).div_ceil(100).min(BAR_CHARS)
        });
        let bar = "█".repeat(full) + &"░".repeat(BAR_CHARS - full);
        let bar = match budget.percent {
            ..80 => style.good(&bar),
            _ => style.bad(&bar),
        };
        let cells = vec![style.name(who), bar];
        (cells, format!("{} of {}", budget.used, budget.budget))
    };
    let rows: Vec<_> = own.copied().chain(shared).map(row).collect();
    if !rows.is_empty() {
        print_line!("");
    }
    for line in render::table(" ", [16, BAR_CHARS], rows.into_iter()) {
        print_line!("{line}");
    }
}
