//! `manes eval` on recorded turns: runs the current files on each of them, and compares that with what happened.

use super::changed;
use super::report::Report;
use crate::args::{EvalArgs, Global};
use crate::commands::{flows, tools};
use crate::exit::{CommandExit, usage};
use crate::output::{print_line, print_note};
use crate::progress::Progress;
use crate::{build, context};
use manes_api::FlowSummary;
use manes_engine::content::time::rfc3339;
use manes_eval::comparisons::{Comparison, Plan, check_judge};
use manes_format::ids::hex;
use manes_policy::budget::dollars;
use manes_policy::did_you_mean::suggest;
use manes_policy::likeness::{Likeness, nested};
use manes_runtime::comparisons;
use manes_system::System;
use serde_json::Value as Json;
use std::collections::BTreeSet;
use std::time::Duration;

pub(super) async fn eval(global: &Global, args: &EvalArgs) -> anyhow::Result<CommandExit> {
    let (system, options) = (System::real(), &args.comparison);
    let time = rfc3339(system.clock.now_ns());
    let files = context::manifest(global)?;
    let changed = changed(&files, args)?;
    args.judge
        .iter()
        .try_for_each(|judge| check_judge(&files, judge))?;
    for manifest in [&files]
        .into_iter()
        .chain(&changed)
        .filter(|_| options.budget.is_some())
    {
        let checked = manifest.check_prices(args.judge.as_deref());
        checked.map_err(|why| {
            crate::exit::usage(format!("--budget cannot count all calls, because {why}"))
        })?;
    }
    let flows = chosen(global, args).await?;
    for manifest in [&files].into_iter().chain(&changed) {
        build::refresh(manifest).await?;
    }
    tools::schemas(global, changed.as_ref().unwrap_or(&files)).await?;
    let plan = Plan {
        files: &files,
        changed: changed.as_ref(),
        judge: args.judge.as_deref(),
        again: options.again,
        reads: options.reads,
        likeness: Likeness {
            free: options.free.clone(),
            exact: options.exact.clone(),
        },
        budget: options.budget,
        time_max: Duration::from_secs(args.timeout),
    };
    let reader = context::reader(global)?;
    let loading = Progress::with_note("loading components; new ones are compiled once");
    let comparison = Comparison::new(&reader, context::host_parts(&context::wasm()?), plan)?;
    drop(loading);

    let progress = Progress::with_parts("running the turns", flows.len());
    let on_turn = |spent| {
        progress.set_message(format!("running the turns, {} spent", dollars(spent)));
        progress.step();
    };
    let findings = comparison.run(&flows, on_turn).await?;
    drop(progress);

    let report = Report::new(hex(&system.salt()[..8]), time, about(args), findings);
    match global.json {
        true => print_line!("{}", serde_json::to_string(&report)?),
        false => report.print(),
    }
    // Only a new reader knows what was erased during the run.
    let reader = crate::context::reader(global);
    match reader.and_then(|reader| Ok(comparisons::store(&reader, &report.view)?)) {
        Ok(()) if global.json => {}
        Ok(()) => print_note!("the dashboard shows each turn side by side, under Comparisons"),
        Err(error) => print_note!("the dashboard cannot show this comparison: {error}"),
    }
    check_exact(&report, &options.exact)?;
    Ok(report.exit(options.tolerate.unwrap_or(0)))
}

/// Refuses a misspelt field, whose changes would pass as free text. A sample may also lack the action that has the field.
fn check_exact(report: &Report, exact: &[String]) -> anyhow::Result<()> {
    let mut names = BTreeSet::new();
    let actions = report.view.turns.iter().flat_map(|turn| &turn.actions);
    for arguments in actions.flat_map(|action| action.before.iter().chain(&action.after)) {
        add_names(arguments, &mut names);
    }
    for field in exact.iter().filter(|field| !names.contains(*field)) {
        let Some(unknown) = field.split('.').find(|name| !names.contains(*name)) else {
            continue;
        };
        let absent = format!("--exact {field}: no action has such a field");
        match suggest(unknown, names.iter().map(String::as_str)) {
            hint if hint.is_empty() => print_note!("{absent}"),
            hint => return Err(usage(absent + &hint)),
        }
    }
    Ok(())
}

fn add_names(value: &Json, names: &mut BTreeSet<String>) {
    match value {
        Json::Object(fields) => {
            names.extend(fields.keys().cloned());
            fields.values().for_each(|field| add_names(field, names));
        }
        Json::Array(items) => items.iter().for_each(|item| add_names(item, names)),
        Json::String(text) => nested(text).iter().for_each(|json| add_names(json, names)),
        _ => {}
    }
}

/// The turns in the order of their ids, which is random. So those that a budget reaches are a fair sample too.
async fn chosen(global: &Global, args: &EvalArgs) -> anyhow::Result<Vec<FlowSummary>> {
    let options = &args.comparison;
    if !args.cases.is_empty() || args.repeat != 1 {
        return Err(usage(
            "the options for recorded turns do not go with case files or --repeat; see `manes eval --help`",
        ));
    }
    if options.flows == Default::default() && options.sample.is_none() {
        return Err(usage(
            "choose the recorded turns, as in --since 7d or --sample 200",
        ));
    }
    let mut flows = flows::selected(global, &options.flows).await?;
    flows.retain(|flow| flow.forked_from.is_none());
    flows.sort_by_key(|flow| flow.flow);
    flows.truncate(options.sample.map_or(usize::MAX, |sample| sample as usize));
    match flows.is_empty() {
        true => Err(usage(
            "no recorded turn matches; `manes flows` lists them, and takes the same filters",
        )),
        false => Ok(flows),
    }
}

fn about(args: &EvalArgs) -> String {
    let project = args.against.as_ref().map_or_else(
        || "the project as it is now".to_owned(),
        |file| file.display().to_string(),
    );
    let keys: Vec<&str> = args
        .set
        .iter()
        .filter_map(|set| set.split('=').next())
        .map(str::trim)
        .collect();
    match keys.is_empty() {
        true => format!("{project} against what ran"),
        false => format!(
            "{project}, with another {}, against what ran",
            keys.join(" and ")
        ),
    }
}
