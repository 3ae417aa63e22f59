//! What people and conditions have decided in an attempt: approvals, and the steps that a workflow has skipped or undone.

use super::{Style, excerpt, plain};
use manes_api::{ActivationView, ApprovalView, StepView};
use std::collections::BTreeMap;

/// Puts the decisions between the lines of the `calls`, each of which comes with the index of its record.
pub(super) fn among(
    calls: Vec<(u64, String)>,
    attempt: &ActivationView,
    indent: &str,
    style: Style,
) -> Vec<String> {
    let steps = attempt
        .steps
        .iter()
        .map(|one| (one.record, step(one, style)));
    let approvals = attempt
        .approvals
        .iter()
        .filter_map(|one| Some((one.record, approval(one, style)?)));
    let mut own = BTreeMap::from_iter(
        steps
            .chain(approvals)
            .map(|(record, line)| (record, format!("{indent}  {line}"))),
    );
    let mut lines = Vec::new();
    for (record, line) in calls {
        let later = own.split_off(&record);
        lines.extend(
            std::mem::replace(&mut own, later)
                .into_values()
                .chain([line]),
        );
    }
    lines.extend(own.into_values());
    lines
}

fn step(view: &StepView, style: Style) -> String {
    let text = |field: &Option<String>| plain(field.as_deref().unwrap_or_default());
    let outcome = match view.outcome.as_str() {
        "skipped" => {
            let values = view
                .values
                .iter()
                .map(|(path, value)| format!("{path} is {value}"));
            let seen = match Vec::from_iter(values).join(", ") {
                none if none.is_empty() => "it has no value".to_owned(),
                all => plain(&all),
            };
            format!("skipped by `{}`, because {seen}", text(&view.condition))
        }
        "left-out" => format!("left out, because {}", text(&view.why)),
        "undone" => format!("undone by {}", text(&view.target)),
        "not-undone" => style.bad(&format!("not undone: {}", text(&view.why))),
        "kept" => "kept, although its round was rejected".to_owned(),
        other => plain(other),
    };
    format!(
        "{} {}  {outcome}",
        style.dim("step"),
        style.name(&plain(&view.step))
    )
}

/// The line of a call already names who has approved or refused it.
fn approval(view: &ApprovalView, style: Style) -> Option<String> {
    let changed = view
        .answer
        .arguments
        .as_ref()
        .filter(|_| view.answer.approves)?;
    let [shown, changed] =
        [&view.arguments, changed].map(|json| excerpt(&plain(&json.to_string())));
    let (by, about) = (plain(&view.answer.by), plain(&view.about));
    Some(style.dim(&format!(
        "{by} has changed {about} from {shown} to {changed}"
    )))
}
