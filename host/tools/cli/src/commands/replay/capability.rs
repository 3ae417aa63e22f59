//! `manes replay --capability`: runs a capability on the calls that it has served.

use crate::args::{Global, ReplayArgs};
use crate::exit::usage;
use crate::output::print_note;
use crate::{build, context};
use anyhow::Context as _;
use manes_api::{ReplayReply, SkippedAttempt};
use manes_engine::provider::is_capability;
use manes_engine::providers::served_instances;
use manes_ledger::records::Records;
use manes_runtime::attempt_record::AttemptRecord;
use manes_runtime::manifest::Manifest;
use manes_runtime::replay::Replayer;
use manes_system::System;

/// Says which capabilities a replay of the agents leaves out. Otherwise an edit there would seem to change nothing.
pub(super) fn name_untried(manifest: &Manifest, attempts: &[&AttemptRecord], id: &str) {
    for name in manifest
        .capability
        .keys()
        .filter(|name| is_capability(name))
    {
        let has_served = |attempt: &&AttemptRecord| {
            served_instances(&attempt.calls, name).is_ok_and(|instances| !instances.is_empty())
        };
        if attempts.iter().any(has_served) {
            print_note!(
                "the record answers for {name}; to try its code, run `manes replay {id} --capability {name} --current`"
            );
        }
    }
}

pub(super) async fn replay(
    global: &Global,
    args: &ReplayArgs,
    records: &impl Records,
    attempts: &[&AttemptRecord],
    (name, mut component): (&str, Option<Vec<u8>>),
) -> anyhow::Result<ReplayReply> {
    let mut replayer =
        Replayer::new(context::small_wasm()?, System::real(), None)?.logging(global.verbose > 0);
    if args.current {
        let manifest = context::manifest(global)?;
        let missing = || usage(format!("the manifest defines no capability {name}"));
        let file = manifest.capability_of(name).ok_or_else(missing)?.component;
        build::refresh_agents(&manifest, &[name]).await?;
        let bytes = manes_system::named_file::read_regular(&file);
        component = Some(bytes.with_context(|| format!("cannot read {}", file.display()))?);
        replayer = replayer.with_current(manifest);
    }
    if let Some(bytes) = component {
        let replaced = replayer.with_capability(&bytes);
        replayer = replaced.with_context(|| format!("the component cannot replace {name}"))?;
    }
    let mut reply = ReplayReply::default();
    for attempt in attempts.iter().filter(|_| is_capability(name)) {
        match replayer.replay_capability(records, attempt, name).await {
            Ok(reports) => reply.reports.extend(reports),
            Err(error) => {
                let start = &attempt.start.envelope;
                reply.skipped.push(SkippedAttempt {
                    activation: start.activation.unwrap_or_default(),
                    agent: format!("{}/{name}", attempt.agent()),
                    attempt: start.attempt.unwrap_or_default(),
                    why: error.to_string(),
                });
            }
        }
    }
    if reply.reports.is_empty() && reply.skipped.is_empty() {
        return Err(usage(format!(
            "no capability named {name} has served a call in this flow; `manes flow {} --calls` lists its calls",
            args.id
        )));
    }
    Ok(reply)
}
