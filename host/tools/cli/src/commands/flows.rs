//! `manes flows`: all flows, one per line.

use crate::args::{FlowsArgs, Global};
use crate::client::HostClient;
use crate::exit::{CommandExit, usage};
use crate::output::{print_line, print_note};
use crate::{context, render, service};
use manes_api::FlowsQuery;
use manes_format::ids::FlowId;
use manes_memory::User;
use manes_runtime::host::check_name;
use manes_runtime::query::{self, FlowSearch, FlowSelection, FlowSummary};
use manes_system::System;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, UNIX_EPOCH};

const HOST_PATIENCE: Duration = Duration::from_secs(1);

/// The flows that these options select, oldest first.
pub(super) async fn selected(
    global: &Global,
    args: &FlowsArgs,
) -> anyhow::Result<Vec<FlowSummary>> {
    args.user
        .as_deref()
        .map_or(Ok(()), check_name)
        .map_err(|error| usage(error.to_string()))?;
    let filter = FlowsQuery {
        user: args.user.clone(),
        thread: args.thread.clone(),
        status: args.status.clone(),
        since_ns: args.since.as_deref().map(since_ns).transpose()?,
        text: args.text.clone(),
        topic: args.topic.clone(),
        score: args.score.clone(),
        version: args.version,
        last: args.last,
        ..FlowsQuery::default()
    };
    let mut lists = Vec::new();
    for part in service::parts(global)? {
        lists.push(find(&part, filter.clone()).await);
    }
    let mut flows = service::merged(service::covered(lists)?, |flow| &flow.time);
    flows.drain(..flows.len().saturating_sub(args.last.unwrap_or(usize::MAX)));
    Ok(flows)
}

/// Lists the flows, oldest first.
pub(crate) async fn flows(global: &Global, args: &FlowsArgs) -> anyhow::Result<CommandExit> {
    let shown = selected(global, args).await?;
    let unfiltered = FlowsArgs {
        last: args.last,
        ..FlowsArgs::default()
    };
    if global.json {
        print_line!("{}", serde_json::to_string(&shown)?);
        return Ok(CommandExit::Done);
    }
    let style = render::Style::stdout();
    let shown = with_forks(shown);
    let row = |flow: &FlowSummary| {
        let numbers = format!(
            "{}, {}",
            render::count(flow.events, "event"),
            render::count(flow.activations, "activation")
        );
        let audience = render::audience(flow.user.as_deref(), flow.thread.as_deref());
        let audience = audience
            .map(|names| format!("  {names}"))
            .unwrap_or_default();
        let version = flow.version.map(|number| format!("  version {number}"));
        let score = flow.score.map(|score| format!("  score {score}"));
        let native = flow.native.then(|| "  native".to_owned());
        let marks: String = [version, score, native].into_iter().flatten().collect();
        let cells = vec![
            match flow.forked_from {
                Some(_) => format!("└ {}", style.name(&flow.flow.short())),
                None => style.name(&flow.flow.short()),
            },
            flow.status.clone(),
            flow.topic.clone(),
        ];
        (
            cells,
            format!(
                "{}  {}{audience}{marks}",
                style.dim(&flow.time),
                style.dim(&numbers)
            ),
        )
    };
    for line in render::table("  ", [8, 6, 0], shown.iter().map(row)) {
        print_line!("{line}");
    }
    if shown.is_empty() && args.last != Some(0) {
        match (&args.user, &args.thread) {
            (None, Some(_)) => {
                print_note!("no flow matches; if the thread belongs to a user, add --user NAME")
            }
            _ if *args != unfiltered => print_note!("no flow matches"),
            _ => print_note!("no flows yet; begin one with `manes run TOPIC DATA`"),
        }
    }
    Ok(CommandExit::Done)
}

/// Reads a duration before now, a date, or a time.
pub(super) fn since_ns(text: &str) -> anyhow::Result<u64> {
    let now = Duration::from_nanos(System::real().clock.now_ns());
    let ago = humantime::parse_duration(text)
        .ok()
        .map(|ago| now.saturating_sub(ago));
    let at = |text: &str| {
        humantime::parse_rfc3339_weak(text)
            .ok()?
            .duration_since(UNIX_EPOCH)
            .ok()
    };
    let time = ago
        .or_else(|| at(text))
        .or_else(|| at(&format!("{text}T00:00:00Z")));
    let time = time.ok_or_else(|| {
        usage(format!(
            "--since {text:?} is not a time; write it as 2h, 7d, 2026-11-21 or 2026-11-21T10:00:00Z"
        ))
    })?;
    Ok(u64::try_from(time.as_nanos()).unwrap_or(u64::MAX))
}

async fn find(global: &Global, query: FlowsQuery) -> anyhow::Result<Vec<FlowSummary>> {
    if query == FlowsQuery::default() {
        return Ok(query::flows(&context::reader(global)?)?);
    }
    let search = FlowSearch::new(&query).map_err(|why| usage(format!("--{why}")))?;
    let has_names = query.user.is_some() || query.thread.is_some();
    // A running host has the index open. This process would first have to verify the latest blocks.
    if (has_names || search.is_exhaustive())
        && let Some((host, _)) = HostClient::find_here(global).await?
    {
        return ask(&host, query).await;
    }
    // The last flows are only quicker that way, and people want them most when the host hangs.
    let quick = async |query| {
        anyhow::Ok(match HostClient::find_here(global).await? {
            Some((host, _)) => Some(ask(&host, query).await?),
            None => None,
        })
    };
    if query.last.is_some()
        && let Ok(Ok(Some(flows))) = tokio::time::timeout(HOST_PATIENCE, quick(query.clone())).await
    {
        return Ok(flows);
    }
    let reader = context::reader(global)?;
    let name = query.user.unwrap_or_default();
    let user = has_names.then(|| User::find(&reader, &name)).transpose()?;
    let selection = FlowSelection {
        tags: user
            .map(|user| FlowSelection::tags_of(&name, user.as_ref(), query.thread.as_deref())),
        status: query.status,
        since_ns: query.since_ns,
        last: query.last,
        ..FlowSelection::default()
    };
    Ok(search.everywhere(&reader, selection)?)
}

/// Asks a host for one page after the other.
async fn ask(host: &HostClient, mut query: FlowsQuery) -> anyhow::Result<Vec<FlowSummary>> {
    let wanted = query.last.unwrap_or(usize::MAX);
    let mut flows = Vec::new();
    loop {
        query.last = Some(wanted.saturating_sub(flows.len()));
        let page = host.flows(&query).await?;
        let Some(oldest) = page.first() else {
            return Ok(flows);
        };
        query.before = Some(oldest.record);
        flows.splice(..0, page);
    }
}

/// Moves each fork below its original flow, if both are listed.
fn with_forks(flows: Vec<FlowSummary>) -> Vec<FlowSummary> {
    let ids: BTreeSet<FlowId> = flows.iter().map(|flow| flow.flow).collect();
    let mut forks = BTreeMap::<Option<FlowId>, Vec<FlowSummary>>::new();
    for flow in flows.into_iter().rev() {
        let original = flow.forked_from.filter(|from| ids.contains(from));
        forks.entry(original).or_default().push(flow);
    }
    let mut next = forks.remove(&None).unwrap_or_default();
    let mut ordered = Vec::new();
    while let Some(flow) = next.pop() {
        next.extend(forks.remove(&Some(flow.flow)).unwrap_or_default());
        ordered.push(flow);
    }
    ordered
}
