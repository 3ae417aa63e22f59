//! What went wrong in attempts that ended as `done`. Programs often catch an error and print it, and models go on after a tool has failed.

use crate::args::Global;
use crate::client::HostClient;
use crate::output::print_note;
use crate::render;
use manes_api::{ActivationView, CallView};
use manes_engine::content::native;
use manes_engine::recorded::bodies::REFUSED;
use manes_format::ids::FlowId;
use manes_runtime::manifest::{AgentSection, Manifest};
use std::collections::{BTreeMap, HashSet};

/// The most lines that are shown for a flow.
const LINES_MAX: usize = 40;

/// Prints the tools that failed in a flow. For programs, it also prints the warnings and errors in the log, and the standard error of successful attempts.
pub(crate) async fn print(global: &Global, host: &HostClient, flow: FlowId) {
    let manifest = Manifest::read_with_addresses(&global.manifest).ok();
    let any_agent = |is: fn(&AgentSection) -> bool| {
        let read = manifest.as_ref();
        read.is_none_or(|read| read.agent.values().any(is))
    };
    // A host in this process has already logged the errors, and with -v everything.
    let with_errors = matches!(host, HostClient::Running(_));
    let with_log =
        (with_errors || global.verbose == 0) && any_agent(|agent| agent.function.is_some());
    // A whole flow can be large, so a project without programs and tools does not read it.
    if !with_log && !any_agent(|agent| !agent.tools.is_empty()) {
        return;
    }
    match host.flow(flow).await {
        Ok(flow) => {
            let attempts = flow.activations.iter().filter(|_| with_log);
            let log = attempts.flat_map(|attempt| complaints(attempt, with_errors));
            let lines = shortened(log).into_iter();
            lines
                .chain(failed_tools(&flow.activations))
                .for_each(|line| print_note!("{line}"));
            if let Some(manifest) = manifest.as_ref().filter(|_| !global.json) {
                super::briefing::print_once(manifest, &flow.activations);
            }
        }
        Err(error) => print_note!("cannot read the log of the flow: {}", render::error(&error)),
    }
}

fn shortened(lines: impl Iterator<Item = String>) -> Vec<String> {
    let mut seen = HashSet::new();
    let mut lines: Vec<String> = lines.filter(|line| seen.insert(line.clone())).collect();
    if let Some(skipped @ 1..) = lines.len().checked_sub(LINES_MAX) {
        let note = format!("… {skipped} more lines; -v shows the whole log");
        lines.splice(LINES_MAX / 2..LINES_MAX / 2 + skipped, [note]);
    }
    lines
}

/// Names each tool whose last call by an agent has failed. Failed attempts, denials and refusals are reported with the results.
fn failed_tools(attempts: &[ActivationView]) -> impl Iterator<Item = String> {
    let is_refused = |call: &CallView| call.notes.iter().any(|notes| notes.get(REFUSED).is_some());
    let mut last = BTreeMap::new();
    for attempt in attempts.iter().filter(|attempt| attempt.status == "done") {
        let calls = attempt.calls.iter();
        let made = calls.filter(|call| !call.denied && !is_refused(call));
        for (tool, result) in made.filter_map(render::tools::end) {
            last.insert((&attempt.agent, tool), result);
        }
    }
    last.into_iter().filter_map(|((agent, tool), result)| {
        let (tool, why) = (render::plain(tool), render::excerpt(result.err()?));
        Some(format!("{agent}: the tool {tool} failed: {why}"))
    })
}

fn complaints(attempt: &ActivationView, with_errors: bool) -> impl Iterator<Item = String> {
    let logged = attempt.calls.iter().filter_map(log_line);
    let logged = logged.filter_map(move |(level, text)| match level {
        "warn" => Some(("warning", text)),
        "error" if with_errors => Some(("error", text)),
        _ => None,
    });
    // The report of a failure has its own standard error.
    let stderr = (attempt.status == "done").then_some(("stderr", attempt.stderr.as_str()));
    logged.chain(stderr).flat_map(move |(kind, text)| {
        let lines = text.lines().filter(|line| !line.trim().is_empty());
        lines.map(move |line| {
            format!(
                "{}: {kind}: {}",
                attempt.agent,
                render::plain(&native::with_name(line, &attempt.agent))
            )
        })
    })
}

/// The level and the message of a call of the log.
fn log_line(call: &CallView) -> Option<(&str, &str)> {
    let is_log = call.function.starts_with("manes:agent/log");
    match call
        .args
        .as_ref()
        .filter(|_| is_log)?
        .as_array()?
        .as_slice()
    {
        [level, message, _] => Some((level.as_str()?, message.as_str()?)),
        _ => None,
    }
}
