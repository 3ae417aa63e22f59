//! What existing programs have complained about. They often catch an error, print it, and end as `done`.

use crate::args::Global;
use crate::client::HostClient;
use crate::output::print_note;
use crate::render;
use manes_api::{ActivationView, CallView};
use manes_engine::content::native;
use manes_format::ids::FlowId;
use manes_runtime::manifest::Manifest;
use std::collections::HashSet;

/// The most lines that are shown for a flow.
const LINES_MAX: usize = 40;

/// Prints the warnings and errors in the log of a flow, and the standard error of its successful attempts.
pub(crate) async fn print(global: &Global, host: &HostClient, flow: FlowId) {
    // With -v, a host in this process has logged everything.
    if global.verbose > 0 && !matches!(host, HostClient::Running(_)) {
        return;
    }
    // A whole flow can be large, so a project without programs does not read it.
    let manifest = Manifest::read_with_addresses(&global.manifest);
    if manifest.is_ok_and(|read| read.agent.values().all(|agent| agent.function.is_none())) {
        return;
    }
    // A host in this process has already logged the errors.
    let with_errors = matches!(host, HostClient::Running(_));
    match host.flow(flow).await {
        Ok(flow) => {
            let attempts = flow.activations.iter();
            let lines = attempts.flat_map(|attempt| complaints(attempt, with_errors));
            shortened(lines)
                .iter()
                .for_each(|line| print_note!("{line}"));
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
