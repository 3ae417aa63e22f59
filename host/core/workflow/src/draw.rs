//! Draws a workflow: as text, and as rows of steps for the dashboard.

use crate::recipient::Recipient;
use crate::step::{Names, Rounds, Step, TIMES, Workflow};
use crate::take::Take;
use crate::target::Target;
use serde::Serialize;
use std::fmt::Write as _;

/// A step in a drawing.
#[derive(Debug, Serialize)]
pub struct DrawnStep<'a> {
    name: &'a str,
    /// The row of the step. A step is below all steps after which it begins.
    row: usize,
    targets: Vec<&'a String>,
    /// The rules of the step, in words.
    rules: Vec<String>,
    /// The number of answers with which the step can succeed. `None` if it needs all of them.
    enough: Option<usize>,
    /// The name of the step that is done if this step fails.
    #[serde(rename = "else")]
    otherwise: Option<&'a str>,
}

/// Arranges the steps in rows.
#[must_use]
pub fn arrange(workflow: &Workflow) -> Vec<DrawnStep<'_>> {
    let mut drawn: Vec<DrawnStep<'_>> = Vec::new();
    for (place, step) in workflow.steps.iter().enumerate() {
        let before = workflow.before(place).into_iter();
        let rows = before.filter_map(|place| Some(drawn.get(place)?.row + 1));
        let row = rows.max().unwrap_or_default();
        drawn.push(DrawnStep {
            name: step.name(),
            row,
            targets: step.targets.iter().collect(),
            rules: rules(workflow, place, step),
            enough: step.take.as_ref().unwrap_or(&Take::All).enough(
                step.weights.values().map(|weight| weight.get().into()),
                step.tolerance(),
            ),
            otherwise: step.otherwise.as_deref(),
        });
    }
    drawn
}

/// One line for each step, with its rules below it.
#[must_use]
pub fn draw(name: &str, workflow: &Workflow) -> String {
    let mut text = format!("{name}\n");
    for (place, step) in workflow.steps.iter().enumerate() {
        let is_last = place + 1 == workflow.steps.len();
        let corner = match (workflow.is_alternative(place), is_last) {
            (true, _) => "┆ ",
            (_, true) => "└─",
            _ => "├─",
        };
        let line = if is_last { "   " } else { "│  " };
        let _ = writeln!(text, "{corner} {}{}", step.name(), by(step));
        for rule in rules(workflow, place, step) {
            let _ = writeln!(text, "{line}   {rule}");
        }
    }
    text
}

/// The targets of the step, if its name does not say them.
fn by(step: &Step) -> String {
    let targets: Vec<&str> = step.targets.iter().map(String::as_str).collect();
    match targets.as_slice() {
        [one] if *one == step.name() => String::new(),
        many => format!("  by {}", many.join(", ")),
    }
}

fn rules(workflow: &Workflow, place: usize, step: &Step) -> Vec<String> {
    let mut rules = Vec::new();
    let list = |names: &Names| names.iter().cloned().collect::<Vec<_>>().join(", ");
    if let Some(after) = &step.after {
        rules.push(format!("after {}", list(after)));
    }
    if let Some(test) = &step.condition {
        rules.push(format!("only if {test}"));
    }
    rules.extend(step.unless.iter().map(|test| format!("unless {test}")));
    if let Some(with) = &step.with {
        rules.push(format!("gets {}", list(with)));
    }
    if let Some(each) = &step.each {
        rules.push(format!("for each of {each}"));
    }
    match &step.to {
        Some(Recipient::All) => rules.push("by all agents that subscribe".to_owned()),
        Some(Recipient::Best) => rules.push("by the best agent".to_owned()),
        Some(Recipient::At(path)) => rules.push(format!("by the agent in {path}")),
        Some(shares @ Recipient::Shares(_)) => rules.push(format!("by {shares}")),
        None => {}
    }
    if let Some(take) = &step.take {
        rules.push(format!("takes {take}"));
    }
    if step.partial {
        rules.push("goes on without failed parts".to_owned());
    }
    for (name, weight) in &step.weights {
        rules.push(format!("the vote of {name} has the weight {weight}"));
    }
    if let Some(plan) = &step.plan {
        rules.push(format!("plans steps with {}", list(plan)));
    }
    if let Some(within) = step.within {
        rules.push(format!("within {within}"));
    }
    if let Some(until) = &step.until {
        let back = step.back.as_deref().unwrap_or(step.name());
        let times = match step.times.unwrap_or(TIMES) {
            1 => "once".to_owned(),
            times => format!("{times} times"),
        };
        rules.push(format!(
            "until {until}, else back to {back}; {times} at most"
        ));
    }
    rules.extend(step.rounds.map(|rounds| match rounds {
        Rounds::Keep => "keeps the rejected rounds".to_owned(),
        Rounds::Undo => "undoes the rejected rounds".to_owned(),
    }));
    if let Some(other) = &step.otherwise {
        rules.push(format!("if it fails: {other}"));
    }
    if let Some(undo) = &step.undo {
        let kind = match Target::of(undo) {
            Target::Topic(_) => "agent",
            Target::Tool(_) | Target::Proof(_) => "tool",
        };
        let with = step
            .undo_with
            .as_ref()
            .map(|with| format!(", which gets {}", list(with)));
        rules.push(format!(
            "can be undone by the {kind} {undo}{}",
            with.unwrap_or_default()
        ));
    }
    if workflow.is_alternative(place) {
        rules.insert(0, "only if another step fails".to_owned());
    }
    rules
}
