//! `manes replay`: executes recorded attempts again, from their records alone.

use super::export;
use crate::args::{Global, ReplayArgs};
use crate::exit::{CommandExit, usage};
use crate::output::{print_line, print_note};
use crate::progress::Progress;
use crate::{context, paths, render};
use manes_api::{FuelComparison, NativeReplay, ReplayReply, ReplayReport};
use manes_ledger::records::Records;
use manes_policy::cursor::Divergence;
use manes_runtime::exported_flow::ExportedFlow;
use manes_runtime::replay::Replayer;
use manes_server::replay;
use manes_system::System;
use std::collections::BTreeMap;
use std::path::Path;

/// Replays each attempt, and compares it with its record.
pub(crate) async fn replay(global: &Global, args: ReplayArgs) -> anyhow::Result<CommandExit> {
    if let Some(policy) = &args.policy {
        return super::grants::policy(global, &args.id, args.agent.as_deref(), policy).await;
    }
    let file = Path::new(&args.id);
    if file.is_file() {
        let flow = export::read(file, None, Vec::new())?;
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
    let record = replay::gather(records, id)?;
    let attempts = replay::select_attempts(&record, args.agent.as_deref())?;
    let other_component =
        match &args.component {
            Some(path) => {
                let bytes = std::fs::read(path);
                Some(bytes.map_err(|error| {
                    usage(format!("failed to read {}: {error}", path.display()))
                })?)
            }
            None => None,
        };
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
    .until(args.until);
    if args.program {
        replayer = replayer.with_programs(context::manifest(global)?, paths::home()?);
    }
    let progress = Progress::with_parts("replaying", attempts.len());
    let step = || progress.step();
    let ReplayReply { reports, skipped } =
        replay::replay_attempts(&mut replayer, records, &attempts, step).await;
    drop(progress);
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
        let last = reports.iter().map(|report| report.calls).max();
        return Err(usage(format!(
            "no attempt makes call {call}; the last one is call {}",
            last.unwrap_or_default()
        )));
    }
    print(global, &reports)?;
    let identical = reports.iter().all(|report| report.identical);
    Ok(match (identical, skipped.is_empty()) {
        (false, _) => CommandExit::Diverged,
        (true, false) => CommandExit::Failed,
        (true, true) => CommandExit::Done,
    })
}

fn print(global: &Global, verdicts: &[ReplayReport]) -> anyhow::Result<()> {
    if global.json {
        print_line!("{}", serde_json::to_string(verdicts)?);
        return Ok(());
    }
    if verdicts.is_empty() {
        return Ok(());
    }
    let style = render::Style::stdout();
    for verdict in verdicts {
        if let (Some(divergence), Some(text)) = (&verdict.divergence, &verdict.difference) {
            let text = render::plain(text);
            // If the end itself differs, the text already names it.
            let ended = verdict
                .ended
                .as_deref()
                .filter(|_| !matches!(divergence, Divergence::End { .. }));
            let ended = ended
                .map(|end| format!("; the run ended as {}", render::plain(end)))
                .unwrap_or_default();
            print_line!(
                "{} {}  {}  {text}{ended}",
                style.bad("diverged"),
                verdict.agent,
                verdict.activation.short()
            );
        }
    }
    for stopped in verdicts {
        let Some(call) = stopped.stopped_before else {
            continue;
        };
        let fuel = stopped.used_fuel;
        print_line!(
            "{}  {}  before call {call}: {fuel} fuel used",
            style.name(&stopped.agent),
            stopped.activation.short()
        );
        for function in &stopped.backtrace {
            print_line!("  {}", render::plain(function));
        }
    }
    if verdicts
        .iter()
        .any(|verdict| verdict.stopped_before.is_some())
    {
        return Ok(());
    }
    let same = verdicts.iter().filter(|verdict| verdict.identical).count();
    let calls: u64 = verdicts.iter().map(|verdict| verdict.calls).sum();
    let equal = verdicts
        .iter()
        .all(|verdict| verdict.fuel == FuelComparison::Equal);
    let fuel = if equal {
        "equal fuel"
    } else {
        "same calls, fuel not comparable"
    };
    if same == verdicts.len() {
        let number = render::count(same as u64, "activation");
        print_line!(
            "{}: {number}, {}, {fuel}",
            style.good("identical"),
            render::count(calls, "call")
        );
    } else {
        print_line!("{same} of {} identical", verdicts.len());
    }
    let native = verdicts
        .iter()
        .filter_map(|verdict| Some((&verdict.agent, verdict.native?)));
    for (agent, checked) in BTreeMap::from_iter(native) {
        let checked = match checked {
            NativeReplay::Calls => {
                "This has checked its recorded calls and their grants, but has not run the program; --program does"
            }
            NativeReplay::Program => {
                "The program has run again, and its requests and its result were compared with the record"
            }
        };
        print_line!("{} is a native program. {checked}.", render::plain(agent));
    }
    Ok(())
}
