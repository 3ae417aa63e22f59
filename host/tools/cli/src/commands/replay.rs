//! `manes replay`: executes recorded attempts again, from their records alone.

mod capability;
mod report;

use super::export;
use crate::args::{Global, ReplayArgs};
use crate::exit::{CommandExit, usage};
use crate::output::{print_line, print_note};
use crate::progress::Progress;
use crate::{build, context, paths, render};
use manes_api::{ReplayReply, ReplayReport};
use manes_ledger::records::Records;
use manes_runtime::exported_flow::ExportedFlow;
use manes_runtime::replay::Replayer;
use manes_system::System;
use std::collections::HashMap;

/// Replays each attempt, and compares it with its record.
pub(crate) async fn replay(global: &Global, args: ReplayArgs) -> anyhow::Result<CommandExit> {
    if let Some(policy) = &args.policy {
        return super::grants::policy(global, &args.id, args.agent.as_deref(), policy).await;
    }
    if let Some(flow) = export::named(&args.id)? {
        let id = flow.flow.to_string();
        return Box::pin(replay_from(global, &args, &ExportedFlow::from(flow), &id)).await;
    }
    let reader = context::reader(global)?;
    Box::pin(replay_from(global, &args, &reader, &args.id)).await
}

/// Replays the attempts of the flow or activation `id`.
async fn replay_from(
    global: &Global,
    args: &ReplayArgs,
    records: &impl Records,
    id: &str,
) -> anyhow::Result<CommandExit> {
    let record = manes_runtime::ids::gather(records, id)?;
    let attempts = manes_runtime::ids::select_attempts(&record, args.agent.as_deref())?;
    let other_component =
        match &args.component {
            Some(path) => {
                let bytes = manes_system::named_file::read(path);
                Some(bytes.map_err(|error| {
                    usage(format!("failed to read {}: {error}", path.display()))
                })?)
            }
            None => None,
        };
    if let Some(name) = &args.capability {
        let replayed =
            capability::replay(global, args, records, &attempts, (name, other_component));
        return conclude(global, args, Box::pin(replayed).await?);
    }
    let first_agent = attempts.first().map_or("", |first| first.agent());
    let several_agents = attempts
        .iter()
        .any(|attempt| attempt.agent() != first_agent);
    if other_component.is_some() && several_agents {
        return Err(usage(
            "--component replaces one agent; name it with --agent NAME",
        ));
    }
    let mut replayer = Replayer::new(
        context::small_wasm()?,
        System::real(),
        other_component.as_deref(),
    )?
    .until(args.until)
    .logging(global.verbose > 0);
    if args.current {
        let manifest = context::manifest(global)?;
        let agents: Vec<&str> = attempts.iter().map(|attempt| attempt.agent()).collect();
        build::refresh_agents(&manifest, &agents).await?;
        capability::name_untried(&manifest, &attempts, &args.id);
        replayer = replayer.with_current(manifest);
    }
    // The current files of a native program matter only if it runs.
    if args.program || (args.current && args.until.is_none()) {
        replayer = replayer.with_programs(
            std::sync::Arc::new(manes_wiring::ConfinedProcesses),
            context::manifest(global)?,
            paths::home()?,
        );
    }
    let progress = Progress::with_parts("replaying", attempts.len());
    let step = || progress.step();
    let replayed =
        manes_runtime::replay::replay_attempts(&mut replayer, records, &attempts, step).await;
    drop(progress);
    conclude(global, args, replayed)
}

/// Prints the reports, and chooses the exit code.
fn conclude(
    global: &Global,
    args: &ReplayArgs,
    ReplayReply { reports, skipped }: ReplayReply,
) -> anyhow::Result<CommandExit> {
    for attempt in &skipped {
        print_note!(
            "not replayed: {}  {}  attempt {}: {}",
            render::plain(&attempt.agent),
            attempt.activation.short(),
            attempt.attempt,
            render::plain(&attempt.why)
        );
    }
    if let Some(call) = args.until
        && !reports.iter().any(|report| report.stopped_before.is_some())
    {
        if let Some(difference) = reports.iter().find_map(|report| report.difference.as_ref()) {
            return Err(usage(format!(
                "no attempt makes call {call}, because the run leaves the record at {}",
                render::plain(difference)
            )));
        }
        let last = reports.iter().map(|report| report.calls).max();
        return Err(usage(format!(
            "no attempt makes call {call}; the last one is call {}",
            last.unwrap_or_default()
        )));
    }
    match global.json {
        true => print_line!("{}", serde_json::to_string(&reports)?),
        false => report::print(&reports),
    }
    let exit = match reports.iter().all(|report| report.identical) {
        _ if args.current => exit_with_current(&reports),
        true => CommandExit::Done,
        false => CommandExit::Diverged,
    };
    Ok(match exit {
        CommandExit::Done if !skipped.is_empty() => CommandExit::Failed,
        exit => exit,
    })
}

/// The exit code of `--current`. A difference is the aim if the recorded attempt has failed, and an equal failure is no success.
fn exit_with_current(reports: &[ReplayReport]) -> CommandExit {
    let unfixed = || {
        reports
            .iter()
            .filter(|report| report.past_failure.is_none())
    };
    let last: HashMap<_, _> = reports
        .iter()
        .map(|report| (report.activation, report))
        .collect();
    if unfixed().any(|report| !report.identical) {
        CommandExit::Diverged
    } else if last
        .values()
        .any(|report| report.ended.is_some() && report.past_failure.is_none())
    {
        CommandExit::Failed
    } else {
        CommandExit::Done
    }
}
