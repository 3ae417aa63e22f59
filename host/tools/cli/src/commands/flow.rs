//! `manes flow`: one flow as a tree.

use super::export;
use crate::args::{FlowArgs, Global};
use crate::exit::CommandExit;
use crate::output::{print_line, print_note};
use crate::render::Calls;
use crate::{context, render};
use manes_api::{CapabilityView, DeploymentsView};
use manes_policy::topic::{Pattern, Topic};
use manes_runtime::exported_flow::ExportedFlow;
use manes_runtime::host::lacks;
use manes_runtime::query;

/// Prints the flow.
pub(crate) fn flow(global: &Global, args: &FlowArgs) -> anyhow::Result<CommandExit> {
    // A file that happens to be named like an id does not hide that flow.
    let is_id = context::parse_id_prefix(&args.id, "manes flows").is_ok();
    let mut waits = Vec::new();
    let (id, record) = if !is_id && let Some(file) = export::named(&args.id)? {
        let id = file.flow;
        (id, query::gather(&ExportedFlow::from(file), id)?)
    } else {
        let reader = context::reader(global)?;
        let id = manes_runtime::ids::find_flow(&reader, &args.id)?;
        let record = query::gather(&reader, id)?;
        if record.open && !global.json {
            let topics = record.events.iter();
            let topics = topics.filter_map(|event| event.envelope.topic.as_deref());
            waits = waiting_agents(query::deployed(&reader, 0)?, topics);
        }
        (id, record)
    };
    let view = query::view(id, &record);
    if global.json {
        print_line!("{}", serde_json::to_string(&view)?);
    } else {
        let calls = match (args.all_calls, args.calls) {
            (true, _) => Calls::All,
            (false, true) => Calls::Folded,
            (false, false) => Calls::Few,
        };
        let tree = render::flow(&view, calls, render::Style::stdout());
        print_line!("{tree}");
        for line in waits {
            print_line!("{}", render::plain(&line));
        }
        // `tool(…)` stands for a call that the next lines show.
        if tree.replace("(…)", "").contains('…') {
            print_note!("long values are shortened here; --json prints them whole");
        }
    }
    Ok(CommandExit::Done)
}

/// The agents that subscribe to one of these topics, and wait for a capability.
pub(super) fn waiting_agents<'a>(
    deployed: DeploymentsView,
    topics: impl Iterator<Item = &'a str>,
) -> Vec<String> {
    let capabilities =
        Vec::from_iter(deployed.capabilities.into_iter().map(|one| CapabilityView {
            name: one.name,
            state: one.state,
            exports: one.exports,
            waits_for: one.waits_for,
        }));
    let topics: Vec<Topic> = topics.filter_map(|topic| topic.parse().ok()).collect();
    let is_in_flow = |pattern: &String| {
        let pattern = pattern.parse::<Pattern>();
        pattern.is_ok_and(|pattern| topics.iter().any(|topic| pattern.matches(topic)))
    };
    let waiting = deployed
        .agents
        .iter()
        .filter(|one| !one.waits_for.is_empty() && one.agent.subscribe.iter().any(is_in_flow));
    let lines = waiting.map(|one| {
        let why = lacks::explain(&one.waits_for, &capabilities);
        format!("{} waits for {why}", one.agent.name)
    });
    lines.collect()
}
