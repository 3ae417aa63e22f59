//! The results of a replay as text.

use crate::output::print_line;
use crate::render::{self, Style};
use manes_api::{FuelComparison, NativeReplay, ReplayReport};
use manes_policy::cursor::{Divergence, LastCall};
use manes_policy::marks;
use manes_policy::stack::Frame;
use serde_json::Value as Json;
use std::collections::BTreeMap;
use std::iter::once;

pub(super) fn print(reports: &[ReplayReport]) {
    let style = Style::stdout();
    let is_repeated = |report: &&ReplayReport| {
        report.identical && report.past_failure.is_none() && report.stopped_before.is_none()
    };
    print_once(
        reports
            .iter()
            .filter(|report| !is_repeated(report))
            .map(|report| finding(report, style)),
    );
    print_once(reports.iter().filter_map(shifted_clocks));
    print_once(reports.iter().filter_map(stand_ins));
    if !reports.is_empty() && reports.iter().all(|report| report.stopped_before.is_none()) {
        print_summary(reports, style);
        print_once(
            reports
                .iter()
                .filter(is_repeated)
                .filter_map(|report| repeated_failure(report, style)),
        );
    }
}

/// The name of the agent, and of its capability if that has run instead.
fn name(report: &ReplayReport) -> String {
    let capability = report.capability.iter().map(|name| format!("/{name}"));
    once(report.agent.clone()).chain(capability).collect()
}

fn stand_ins(report: &ReplayReport) -> Option<Vec<String>> {
    report.stand_ins.first()?;
    Some(vec![format!(
        "{} has run with stand-ins for sealed credentials ({}), so its fuel is not compared",
        name(report),
        render::plain(&report.stand_ins.join(", "))
    )])
}

fn shifted_clocks(report: &ReplayReport) -> Option<Vec<String>> {
    report.shifted_clocks.first()?;
    Some(vec![format!(
        "clock readings have shifted: this build of {} may read the {} more or less often than the recorded one, and so compute other times",
        name(report),
        report.shifted_clocks.join(" and the ").replace('-', " ")
    )])
}

/// The attempts of one event often say the same.
fn print_once(findings: impl Iterator<Item = Vec<String>>) {
    let mut findings: Vec<_> = findings.collect();
    findings.dedup();
    for lines in findings {
        print_line!("{}", lines.join("\n  "));
    }
}

/// The lines about a run that was stopped, or that differs from its record.
fn finding(report: &ReplayReport, style: Style) -> Vec<String> {
    let who = format!(
        "{}  {}",
        style.name(&name(report)),
        report.activation.short()
    );
    let mut lines = Vec::new();
    if let (Some(text), None) = (&report.difference, &report.past_failure) {
        // If the end itself differs, the text already names it.
        let ended = report
            .ended
            .as_deref()
            .filter(|_| !matches!(report.divergence, Some(Divergence::End { .. })));
        let ended = ended
            .map(|end| format!("; the run ended as {end}"))
            .unwrap_or_default();
        lines.push(format!(
            "{} {who}  {}",
            style.bad("diverged"),
            render::plain(&format!("{text}{ended}"))
        ));
        lines.extend(
            report
                .ended
                .iter()
                .flat_map(|_| render::last_stderr_lines(&report.stderr)),
        );
    }
    if let Some(failure) = &report.past_failure {
        lines.push(format!(
            "{}: {who}\n  was     {}",
            style.good("got past the failure"),
            render::plain(failure)
        ));
        match &report.last_call {
            _ if report.capability.is_some() => {
                lines.extend(report.difference.as_deref().map(render::plain))
            }
            Some(next) => {
                lines.push(
                    "The agent would make this call next. The record ends here, so the code behind it has not run; check that the failed line lies before it:"
                        .to_owned(),
                );
                lines.extend(call(next));
            }
            None => lines.push(format!(
                "The agent now finishes, and would emit {}.",
                render::count(report.would_emit.len() as u64, "event")
            )),
        }
        let events = report.would_emit.iter().map(|event| {
            format!(
                "event   {}  {}",
                event.topic,
                event.data.as_deref().unwrap_or_default()
            )
        });
        lines.extend(events.map(|line| render::plain(&line)));
    }
    if let Some(number) = report.stopped_before {
        lines.push(format!(
            "{who}  before call {number}: {} fuel used",
            report.used_fuel
        ));
        lines.extend(
            report
                .last_call
                .iter()
                .flat_map(|last| call(last).chain(result(last))),
        );
        if report.stack.is_empty() {
            let functions = report.backtrace.iter();
            match report.backtrace.first() {
                Some(first) if first.starts_with(marks::UNNAMED_FUNCTION) => {
                    lines.push("no stack: the component contains no names of functions".to_owned());
                }
                _ => lines.extend(functions.map(|function| render::plain(function))),
            }
        }
    }
    lines.extend(render::stack(&report.stack));
    if report.stopped_before.is_some() {
        lines.extend(way_to_python_line(&report.stack).map(str::to_owned));
    }
    lines
}

/// Advice for a stop whose stack has no line of the Python program.
fn way_to_python_line(stack: &[Frame]) -> Option<&'static str> {
    if stack
        .iter()
        .any(|frame| frame.function.starts_with("_PyEval_"))
    {
        Some(
            "Python shows its lines only at a call of a model, a tool or the memory, and at a web request without `manes.http`. \
             Find the nearest one with `manes flow ID --calls`. For the traceback of a failure, replay without --until.",
        )
    } else if !stack.is_empty() && stack.iter().all(render::is_of_python_library) {
        Some(
            "This stack has only lines of libraries. To follow your code, add a print() and replay with --current -v.",
        )
    } else {
        None
    }
}

fn repeated_failure(report: &ReplayReport, style: Style) -> Option<Vec<String>> {
    let why = render::failure(report.ended.as_ref()?, &report.stderr);
    let head = format!(
        "{}: {}  {}  {why}",
        style.bad(if report.ended_from_record {
            "ends as recorded"
        } else {
            "fails again"
        }),
        style.name(&name(report)),
        report.activation.short()
    );
    Some([vec![head], render::place(&report.stderr, &report.stack)].concat())
}

/// A call, with a line for each argument.
fn call(call: &LastCall) -> impl Iterator<Item = String> {
    let target = call
        .target
        .as_ref()
        .map(|target| format!(" ({target})"))
        .unwrap_or_default();
    let arguments = call
        .arguments
        .as_object()
        .into_iter()
        .flatten()
        .flat_map(|(name, value)| fields(name, value));
    [format!("call    {}{target}", call.function)]
        .into_iter()
        .chain(arguments)
        .map(|line| render::plain(&line))
}

fn result(call: &LastCall) -> Vec<String> {
    let lines = match (&call.ended, &call.result) {
        _ if !call.recorded => {
            vec!["result  unknown, because the record lacks this call".to_owned()]
        }
        (Some(ended), _) => vec![format!(
            "result  none, because the attempt ended as {ended}"
        )],
        (None, Json::Object(parts)) => once("result".to_owned())
            .chain(parts.iter().flat_map(|(name, value)| fields(name, value)))
            .collect(),
        (None, value) => vec![format!("result  {value}")],
    };
    lines.iter().map(|line| render::plain(line)).collect()
}

/// A line for each field of a value. JSON inside a text is not quoted again.
fn fields(path: &str, value: &Json) -> Vec<String> {
    match value {
        Json::Object(parts) => parts
            .iter()
            .flat_map(|(name, part)| fields(&format!("{path}.{name}"), part))
            .collect(),
        Json::String(text) if text.starts_with(['{', '[']) => {
            vec![format!("        {path} = {text}")]
        }
        other => vec![format!("        {path} = {other}")],
    }
}

fn print_summary(reports: &[ReplayReport], style: Style) {
    let same = reports.iter().filter(|report| report.identical).count();
    let calls: u64 = reports.iter().map(|report| report.calls).sum();
    let equal = reports
        .iter()
        .all(|report| report.fuel == FuelComparison::Equal);
    let fuel = if equal {
        "equal fuel"
    } else {
        "same calls, fuel not comparable"
    };
    let past = reports
        .iter()
        .filter(|report| report.past_failure.is_some())
        .count();
    if past > 0 {
        let different = reports
            .iter()
            .filter(|report| !report.identical && report.past_failure.is_none())
            .count();
        print_line!(
            "{} past the failure, {} identical, {different} diverged",
            render::count(past as u64, "attempt"),
            reports.len() - past - different
        );
    } else if same == reports.len() {
        let number = render::count(same as u64, "activation");
        print_line!(
            "{}: {number}, {}, {fuel}",
            style.good("identical"),
            render::count(calls, "call")
        );
    } else {
        print_line!("{same} of {} identical", reports.len());
    }
    let native = reports
        .iter()
        .filter_map(|report| Some((&report.agent, report.native?)));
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
}

#[cfg(test)]
mod tests {
    use super::{Frame, way_to_python_line};

    #[test]
    fn a_stop_without_a_python_line_names_the_way_to_one() {
        let advice = |function: &str, file: Option<&str>| {
            way_to_python_line(&[Frame {
                function: function.to_owned(),
                file: file.map(str::to_owned),
                line: None,
            }])
        };
        assert!(
            advice("_PyEval_EvalFrameDefault", None)
                .unwrap()
                .contains("--calls")
        );
        assert!(
            advice("send", Some("1/httpx/_client.py"))
                .unwrap()
                .contains("--current")
        );
        assert_eq!(advice("main", Some("agent.py")), None);
        assert_eq!(advice("clerk::handle", None), None);
    }
}
