//! What a run has to undo if it fails.

use crate::answers::{Answers, check_single_value};
use crate::note::{StepNote, StepOutcome};
use crate::part::Part;
use crate::performer::{Change, Performer, TaskEvent};
use crate::running::Running;
use crate::step::Names;
use crate::stop::Stopping;
use crate::take::Outcome;
use crate::target::Target;
use manes_policy::marks::UNDONE_BY;
use serde_json::Value as Json;
use std::collections::BTreeSet;

enum Undo {
    /// A target, with its input or the reason why it has none, and the paths of that input.
    Call(String, Result<Json, String>, Option<Names>),
    /// The topic of another workflow, whose own `undo` nothing reaches any more.
    Left(String),
}

struct Entry {
    /// The place of the step, or of the step that has planned it.
    by: usize,
    step: String,
    undo: Undo,
    /// The step with the `until` of the last loop that has kept it on purpose.
    kept_by: Option<usize>,
}

/// In the order in which the parts have begun. `None` if it is dealt with.
#[derive(Default)]
pub(crate) struct UndoList(Vec<Option<Entry>>);

impl UndoList {
    /// Brings the entries of a running step up to date.
    pub(crate) fn note(&mut self, running: &mut Running, answers: &Answers) {
        for index in 0..running.parts.len() {
            let Some(part) = running.parts.get(index) else {
                return;
            };
            if let Some(entry) = part.entry.filter(|_| part.is_pending()) {
                // The part has done nothing, and begins again.
                self.0.get_mut(entry).map(Option::take);
            }
            // A tool that failed has changed nothing. An agent may have done a part of its work.
            let is_done = matches!(part.outcome, Outcome::Done(_));
            if part.is_noted || !(is_done || (part.task.is_some() && !part.is_question())) {
                continue;
            }
            let paths = running
                .step
                .undo_with
                .as_ref()
                .or(running.step.with.as_ref());
            let call = (running.step.undo.clone()).map(|target| {
                Undo::Call(target, input(running, index, part, answers), paths.cloned())
            });
            let (by, step) = (running.by, running.step.name().to_owned());
            let Some(part) = running.parts.get_mut(index) else {
                return;
            };
            part.is_noted = part.outcome != Outcome::Open;
            // A workflow that fails has undone its own steps.
            let is_workflow = answers.workflow.team.undoing.contains(&part.target);
            let has_undone_itself =
                is_workflow && !part.is_late && matches!(part.outcome, Outcome::Failed(_));
            let undo = call.or_else(|| is_workflow.then(|| Undo::Left(part.target.clone())));
            let undo = undo.filter(|_| !has_undone_itself);
            let entry = undo.map(|undo| Entry {
                by,
                step,
                undo,
                kept_by: None,
            });
            match part.entry.and_then(|index| self.0.get_mut(index)) {
                Some(known) => *known = entry,
                None if entry.is_some() => {
                    part.entry = Some(self.0.len());
                    self.0.push(entry);
                }
                None => {}
            }
        }
    }

    /// Takes over the entries of a plan, which belong to the step `planner` from now on.
    pub(crate) fn adopt(&mut self, plan: Self, planner: usize) {
        let entries = plan.0.into_iter().flatten();
        self.0.extend(entries.map(|entry| {
            Some(Entry {
                by: planner,
                ..entry
            })
        }));
    }

    /// Notes that the loop of the step `by` keeps what these steps have done.
    pub(crate) fn keep(
        &mut self,
        steps: &BTreeSet<usize>,
        by: usize,
        performer: &mut impl Performer,
    ) {
        let entries = self.0.iter_mut().flatten();
        for entry in entries.filter(|entry| steps.contains(&entry.by)) {
            if entry.kept_by.is_none() {
                performer.note(&StepNote {
                    step: &entry.step,
                    outcome: StepOutcome::Kept,
                });
            }
            if entry.kept_by.is_none_or(|inner| steps.contains(&inner)) {
                entry.kept_by = Some(by);
            }
        }
    }

    /// Names the inner workflows that a successful step has cut off. Nothing undoes what they have done.
    pub(crate) fn name_cut_off(
        running: &Running,
        answers: &Answers,
        performer: &mut impl Performer,
    ) {
        let is_cut_off =
            |part: &&Part| part.task.is_some() && (part.is_late || part.outcome == Outcome::Open);
        for part in running.parts.iter().filter(is_cut_off) {
            if answers.workflow.team.undoing.contains(&part.target) {
                let why = &format!(
                    "the workflow {} was cut off, and its steps were not undone",
                    part.target
                );
                performer.warn(why);
                performer.note(&StepNote {
                    step: running.step.name(),
                    outcome: StepOutcome::NotUndone { why },
                });
            }
        }
    }

    /// The name of one of these steps that has something to undo.
    pub(crate) fn first_of(&self, steps: &BTreeSet<usize>) -> Option<&str> {
        let mut entries = self.0.iter().flatten();
        Some(&entries.find(|entry| steps.contains(&entry.by))?.step)
    }

    /// Undoes steps before another step or round replaces them. What a loop has kept stays, unless that loop is a part of such a round.
    /// Returns false if that has failed.
    pub(crate) fn replace(
        &mut self,
        steps: &BTreeSet<usize>,
        is_round: bool,
        performer: &mut Stopping<impl Performer>,
    ) -> bool {
        let entries = self.0.iter_mut().rev();
        let is_meant = |entry: &mut Entry| {
            steps.contains(&entry.by)
                && entry
                    .kept_by
                    .is_none_or(|by| is_round && steps.contains(&by))
        };
        let own = entries.filter_map(|entry| entry.take_if(is_meant));
        let (left, calls): (Vec<_>, _) = own.partition(|entry| matches!(entry.undo, Undo::Left(_)));
        for entry in &left {
            if let Undo::Left(topic) = &entry.undo {
                performer.warn(&not_undone(topic));
            }
        }
        perform(left, performer);
        perform(calls, performer)
    }

    /// Undoes all steps, the last one first.
    pub(crate) fn reverse(&mut self, performer: &mut Stopping<impl Performer>) {
        perform(self.0.drain(..).rev().flatten().collect(), performer);
    }
}

/// The input of the `undo` for the part at `index`, with all that people have changed until that part was done.
fn input(running: &Running, index: usize, part: &Part, answers: &Answers) -> Result<Json, String> {
    if !part.is_own {
        return Err("its step began in the original flow".to_owned());
    }
    let Some(paths) = &running.step.undo_with else {
        return part.approved();
    };
    let corrections = running.before(index).iter().chain([part]);
    let corrections = Vec::from_iter(corrections.filter_map(Part::new_correction));
    let answer = match &part.outcome {
        Outcome::Done(answer) if part.lost.is_none() => Some(answer),
        _ => None,
    };
    answers.select_after(
        paths,
        &running.step,
        answer,
        (part.known.as_deref(), &corrections),
    )
}

fn not_undone(topic: &str) -> String {
    format!(
        "the steps of the workflow {topic} were not undone, because the step that started it has no `undo`"
    )
}

/// Adds what became of the entries to the performer's report. Returns true if all are undone.
fn perform(entries: Vec<Entry>, performer: &mut Stopping<impl Performer>) -> bool {
    let (count, mut undone_by) = (entries.len(), Vec::new());
    performer.is_undoing = true;
    for Entry { step, undo, .. } in entries {
        let result = match undo {
            Undo::Left(topic) => Err(not_undone(&topic)),
            Undo::Call(target, Err(why), _) => {
                Err(format!("{target} was not called, because {why}"))
            }
            Undo::Call(target, Ok(input), paths) => {
                match call(&target, input, paths.as_ref(), performer) {
                    Ok(()) => Ok(target),
                    Err(why) => Err(format!("{target} could not undo a step: {why}")),
                }
            }
        };
        let outcome = match &result {
            Ok(target) => StepOutcome::Undone { target },
            Err(why) => StepOutcome::NotUndone { why },
        };
        performer.note(&StepNote {
            step: &step,
            outcome,
        });
        match result {
            Ok(target) => undone_by.push(target),
            Err(why) => performer.undone += &format!("; {why}"),
        }
    }
    performer.is_undoing = false;
    if !undone_by.is_empty() {
        performer.undone += &format!("; {UNDONE_BY}{}", undone_by.join(", "));
    }
    performer.has_left_effects |= undone_by.len() < count;
    undone_by.len() == count
}

fn call(
    target: &str,
    mut data: Json,
    paths: Option<&Names>,
    performer: &mut impl Performer,
) -> Result<(), String> {
    if paths.is_some() && !data.is_object() {
        check_single_value(target, paths, performer)?;
    }
    let topic = match Target::of(target) {
        Target::Tool(tool) => loop {
            let answer = performer.call(tool, &data);
            match performer.changed_input() {
                Some(Change {
                    values,
                    is_returned: true,
                }) => data = values,
                _ => return answer.map(drop),
            }
        },
        Target::Topic(topic) => topic,
        Target::Proof(_) => return Ok(()),
    };
    let tasks = performer.start(&[TaskEvent {
        topic,
        to: None,
        data,
        is_checked: false,
    }])?;
    let outcomes = performer.wait(&tasks, tasks.len(), None)?;
    let failure = outcomes.into_iter().find_map(|outcome| match outcome {
        Outcome::Failed(why) => Some(why),
        _ => None,
    });
    failure.map_or(Ok(()), Err)
}
