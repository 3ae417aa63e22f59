//! `manes grants` and `manes replay --policy`: compares recorded calls with grants.

mod explain;
mod show;

use crate::args::{Global, GrantsCommand, SuggestArgs};
use crate::exit::{CommandExit, usage};
use crate::output::{print_line, print_note};
use crate::progress::Progress;
use crate::{context, render};
use manes_ledger::LedgerReader;
use manes_policy::grants::Grants;
use manes_runtime::grants::{self, ReplayedFlow};
use manes_runtime::manifest::Manifest;
use manes_runtime::query::FlowRecord;
use manes_runtime::replay::Replayer;
use manes_server::replay;
use manes_system::System;
use std::collections::BTreeSet;
use std::path::Path;

/// Shows or suggests grants, or explains a decision.
pub(crate) async fn grants(global: &Global, command: GrantsCommand) -> anyhow::Result<CommandExit> {
    match command {
        GrantsCommand::Show(args) => show::show(global, &args).await,
        GrantsCommand::Suggest(args) => suggest(global, &args).await,
        GrantsCommand::Explain(args) => explain::explain(global, &args).await,
    }
}

fn grants_of(manifest: &Manifest, name: &str) -> anyhow::Result<Grants> {
    manifest.grants(name).ok_or_else(|| {
        let known: Vec<&str> = manifest
            .agent
            .keys()
            .chain(manifest.capability.keys())
            .map(String::as_str)
            .collect();
        let known = if known.is_empty() {
            "nothing".to_owned()
        } else {
            known.join(", ")
        };
        usage(format!(
            "the manifest has no agent or capability {name}; it has: {known}"
        ))
    })
}

/// Replays a flow to find its calls.
async fn replay_flow<'a>(
    reader: &LedgerReader,
    record: &'a FlowRecord,
) -> anyhow::Result<ReplayedFlow<'a>> {
    if record.attempts.is_empty() {
        return Err(usage("nothing to check: this flow has no attempts yet"));
    }
    let mut replayer = Replayer::new(context::small_wasm()?, System::real(), None)?;
    let progress = Progress::with_parts("replaying", record.attempts.len());
    let step = || progress.step();
    Ok(grants::replay_flow(&mut replayer, reader, record, step).await)
}

fn print_missing(reasons: &[String]) {
    for reason in reasons {
        print_note!("{}", render::plain(reason));
    }
}

/// Prints the minimal manifest under which a flow would have run as it did.
async fn suggest(global: &Global, args: &SuggestArgs) -> anyhow::Result<CommandExit> {
    let reader = context::reader(global)?;
    let id = match &args.id {
        Some(id) => id.clone(),
        None => manes_runtime::query::flows(&reader)?
            .last()
            .ok_or_else(|| usage("the ledger has no flow yet; start one with `manes run`"))?
            .flow
            .to_string(),
    };
    let record = manes_runtime::ids::gather(&reader, &id)?;
    let replayed = replay_flow(&reader, &record).await?;
    print_missing(&replayed.missing);
    let manifest = Manifest::read(&global.manifest).ok();
    let subject = replay::subject(&reader, &id)?;
    let mut calls = replayed.attempts.iter().flat_map(|attempt| &attempt.calls);
    // A replay runs no capability, so only the records show their calls.
    let mut recorded = record.attempts.iter().flat_map(|attempt| &attempt.calls);
    let withheld = BTreeSet::from_iter(
        recorded
            .clone()
            .filter_map(manes_runtime::query::withheld_request),
    );
    let is_all_allowed = withheld.is_empty()
        && calls.all(|call| call.decision.is_allowed())
        && !recorded.any(|call| call.envelope.is_denied());
    let suggested = grants::suggest(replayed, &reader, manifest.as_ref(), &subject)?;
    if global.json {
        print_line!("{}", serde_json::to_string(&suggested)?);
    } else {
        let lines = suggested.manifest.lines();
        lines.for_each(|line| print_line!("{}", render::plain(line)));
        if suggested.complete {
            print_note!("these grants cover the calls of this flow; other events may need more");
        }
        for why in &withheld {
            print_note!("denied: {}", render::plain(why));
        }
        if suggested.complete && is_all_allowed {
            print_note!("no call of this flow was denied");
        }
    }
    Ok(if suggested.complete {
        CommandExit::Done
    } else {
        CommandExit::Failed
    })
}

/// Checks the calls of a flow against the grants of another manifest.
pub(crate) async fn policy(
    global: &Global,
    id: &str,
    agent: Option<&str>,
    file: &Path,
) -> anyhow::Result<CommandExit> {
    let manifest = Manifest::read(file).map_err(|error| usage(error.to_string()))?;
    let reader = context::reader(global)?;
    let record = manes_runtime::ids::gather(&reader, id)?;
    if let Some(only) = agent.filter(|only| {
        let mut agents = record.attempts.iter().map(|attempt| attempt.agent());
        !agents.any(|agent| agent == *only)
    }) {
        let agents = manes_runtime::ids::agents(&record);
        return Err(usage(format!(
            "the flow has no attempts of {only}; it has attempts of: {agents}"
        )));
    }
    let replayed = replay_flow(&reader, &record).await?;
    let catalog = super::tools::schemas(global, &manifest).await?;
    let present = Manifest::read(&global.manifest).ok();
    let reply = grants::compare(replayed, (&manifest, &catalog), present.as_ref(), agent);
    print_missing(&reply.missing);
    print_missing(&reply.unchecked);
    for denied in &reply.denied {
        let name = &denied.agent;
        if !manifest.agent.contains_key(name) {
            print_note!(
                "{} has no agent {name}: it would deny everything that {name} did",
                file.display()
            );
        }
    }
    if global.json {
        print_line!("{}", serde_json::to_string(&reply)?);
    } else {
        let style = render::Style::stdout();
        let denied = reply.denied.iter().map(|one| (style.bad("denied"), one));
        let allowed = reply.allowed.iter().map(|one| (style.good("allowed"), one));
        let approvals = reply.approvals.iter().map(|one| match one.needs_approval {
            true => (style.name("needs approval"), one),
            false => (style.name("needs no approval"), one),
        });
        for (change, one) in denied.chain(allowed).chain(approvals) {
            let call = one.call.map(|call| format!(" call {call}"));
            let help = one
                .allow_with
                .as_ref()
                .map(|line| format!(" · allow with: {line}"));
            print_line!(
                "{change} {}{}: {} ({}){}",
                one.agent,
                call.unwrap_or_default(),
                render::plain(&one.what),
                one.rule,
                help.unwrap_or_default()
            );
        }
        let rest = match reply.missing.is_empty() && reply.unchecked.is_empty() {
            true => "",
            false => ", but not everything was checked",
        };
        print_line!(
            "{} of {} calls and events would have been denied{rest}",
            reply.denied.len(),
            reply.judged
        );
    }
    Ok(match (reply.denied.is_empty(), reply.missing.is_empty()) {
        (false, _) => CommandExit::Rejected,
        // Everything that could be checked is allowed, but some calls could not be checked.
        (true, false) => CommandExit::Failed,
        (true, true) => CommandExit::Done,
    })
}
