//! What a run has to undo if it fails.

use crate::answers::{Answers, Part};
use crate::performer::{Performer, TaskEvent};
use crate::running::Running;
use crate::step::Target;
use crate::stop::Stopping;
use crate::take::Outcome;
use serde_json::Value as Json;

enum Undo {
    /// A target, with its input or the reason why it has none.
    Call(String, Result<Json, String>),
    /// The topic of another workflow, whose own `undo` nothing reaches any more.
    Left(String),
}

/// In the order in which the parts have begun, each with the place of its step. `None` if it is dealt with.
#[derive(Default)]
pub(crate) struct UndoList(Vec<Option<(usize, Undo)>>);

impl UndoList {
    /// Brings the entries of a running step up to date.
    pub(crate) fn note(&mut self, running: &mut Running, answers: &Answers) {
        for index in 0..running.parts.len() {
            let Some(part) = running.parts.get(index) else {
                return;
            };
            // A tool that failed has changed nothing. An agent may have done a part of its work.
            let is_done = matches!(part.outcome, Outcome::Done(_));
            if part.is_noted || !(is_done || (part.task.is_some() && !part.is_question())) {
                continue;
            }
            let call = (running.step.undo.clone())
                .map(|target| Undo::Call(target, input(running, index, part, answers)));
            let by = running.by;
            let Some(part) = running.parts.get_mut(index) else {
                return;
            };
            part.is_noted = part.outcome != Outcome::Open;
            // A workflow that fails has undone its own steps.
            let may_leave = answers.workflow.team.undoing.contains(&part.target)
                && (part.is_late || !matches!(part.outcome, Outcome::Failed(_)));
            let undo = call.or_else(|| may_leave.then(|| Undo::Left(part.target.clone())));
            let entry = undo.map(|undo| (by, undo));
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
        self.0
            .extend(entries.map(|(_, undo)| Some((planner, undo))));
    }

    /// Undoes a step before another one replaces it. Returns false if that has failed.
    pub(crate) fn replace(
        &mut self,
        step: usize,
        performer: &mut Stopping<impl Performer>,
    ) -> bool {
        let entries = self.0.iter_mut().rev();
        let own = entries.filter_map(|entry| entry.take_if(|(place, _)| *place == step));
        let (left, calls): (Vec<_>, _) = own
            .map(|(_, undo)| undo)
            .partition(|undo| matches!(undo, Undo::Left(_)));
        for undo in &left {
            if let Undo::Left(topic) = undo {
                performer.warn(&not_undone(topic));
            }
        }
        perform(left, performer);
        perform(calls, performer)
    }

    /// Undoes all steps, the last one first.
    pub(crate) fn reverse(&mut self, performer: &mut Stopping<impl Performer>) {
        let entries = self.0.drain(..).rev().flatten();
        perform(entries.map(|(_, undo)| undo).collect(), performer);
    }
}

/// The input of the `undo` for the part at `index`, with all that people have changed until that part was done.
fn input(running: &Running, index: usize, part: &Part, answers: &Answers) -> Result<Json, String> {
    if !part.is_own {
        return Err("its step began in the original flow".to_owned());
    }
    let Some(paths) = &running.step.undo_with else {
        let mut input = part.input.clone();
        let changed = part.correction().map(|own| own.apply_to(&mut input));
        return changed.transpose().map(|_| input);
    };
    let corrections = running.before(index).iter().chain([part]);
    let corrections = Vec::from_iter(corrections.filter_map(Part::correction));
    let answer = match &part.outcome {
        Outcome::Done(answer) if part.lost.is_none() => Some(answer),
        _ => None,
    };
    answers.select_after(paths, &running.step, answer, &corrections)
}

fn not_undone(topic: &str) -> String {
    format!(
        "the steps of the workflow {topic} were not undone, because the step that started it has no `undo`"
    )
}

/// Adds what became of the entries to the performer's report. Returns true if all are undone.
fn perform(entries: Vec<Undo>, performer: &mut Stopping<impl Performer>) -> bool {
    let (count, mut undone_by) = (entries.len(), Vec::new());
    performer.is_undoing = true;
    for entry in entries {
        let report = match entry {
            Undo::Left(topic) => format!("; {}", not_undone(&topic)),
            Undo::Call(target, Err(why)) => format!("; {target} was not called, because {why}"),
            Undo::Call(target, Ok(input)) => match call(&target, input, performer) {
                Ok(()) => {
                    undone_by.push(target);
                    continue;
                }
                Err(why) => format!("; {target} could not undo a step: {why}"),
            },
        };
        performer.undone += &report;
    }
    performer.is_undoing = false;
    if !undone_by.is_empty() {
        performer.undone += &format!("; undone by {}", undone_by.join(", "));
    }
    undone_by.len() == count
}

fn call(target: &str, data: Json, performer: &mut impl Performer) -> Result<(), String> {
    let topic = match Target::of(target) {
        Target::Tool(tool) => return performer.call(tool, &data).map(drop),
        Target::Topic(topic) => topic,
        Target::Proof(_) => return Ok(()),
    };
    let tasks = performer.start(&[TaskEvent {
        topic,
        to: None,
        data,
    }])?;
    let outcomes = performer.wait(&tasks, tasks.len(), None)?;
    let failure = outcomes.into_iter().find_map(|outcome| match outcome {
        Outcome::Failed(why) => Some(why),
        _ => None,
    });
    failure.map_or(Ok(()), Err)
}
