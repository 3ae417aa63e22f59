//! Executes the steps of a workflow.
//!
//! The order of all calls depends only on the event and the outcomes, so a replay makes the same calls.

use crate::answers::{Answers, Part, Work};
use crate::correction::Approvals;
use crate::performer::{Performer, TaskEvent};
use crate::step::{EVENT, Names, Step, TIMES, Target, Workflow};
use crate::stop::Stopping;
use crate::take::{Outcome, Take};
use serde_json::{Map, Value as Json};
use std::collections::BTreeMap;

/// A step that is being performed.
struct Running {
    /// The step that performs it. It differs from `place` for an alternative.
    by: usize,
    place: usize,
    parts: Vec<Part>,
    started_ms: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    Waiting,
    Running,
    Ended,
}

struct Run<'a, 'p, P> {
    workflow: &'a Workflow,
    performer: &'a mut Stopping<'p, P>,
    answers: Answers<'a>,
    phases: Vec<Phase>,
    /// How often each step was done.
    times: Vec<u32>,
    running: Vec<Running>,
    /// The undo targets of the steps that have run, with their inputs. A step that a fork has inherited has no input.
    undo: Vec<(String, Option<Json>)>,
    /// The steps that are left out because another one failed, each with the failed step.
    skipped: Vec<(usize, usize)>,
    /// True if a step has a time limit. The host counts from the latest start, so each start is noted then.
    has_limits: bool,
}

/// Executes a workflow, and returns its answer. If a step fails, the steps before it are undone.
///
/// # Errors
/// The step that failed, and the reason.
pub fn run(
    workflow: &Workflow,
    event: Json,
    performer: &mut impl Performer,
) -> Result<Json, String> {
    let mut performer = Stopping::new(performer, workflow);
    let mut run = Run::new(workflow, event, &mut performer);
    match (run.steps(), &workflow.stop) {
        (_, Some(stop)) => {
            run.reverse();
            Err(stop.why.clone() + &performer.undone)
        }
        (Ok(()), None) => Ok(run.answer()),
        (Err(why), None) => Err(why + &run.reverse()),
    }
}

impl<'a, 'p, P: Performer> Run<'a, 'p, P> {
    fn new(workflow: &'a Workflow, event: Json, performer: &'a mut Stopping<'p, P>) -> Self {
        let steps = workflow.steps.len();
        Self {
            workflow,
            performer,
            answers: Answers {
                workflow,
                known: Map::from_iter([(EVENT.to_owned(), event)]),
                work: BTreeMap::new(),
                approvals: Approvals::default(),
            },
            phases: vec![Phase::Waiting; steps],
            times: vec![0; steps],
            running: Vec::new(),
            undo: Vec::new(),
            skipped: Vec::new(),
            has_limits: workflow.steps.iter().any(|step| step.within.is_some()),
        }
    }

    fn steps(&mut self) -> Result<(), String> {
        loop {
            while self.begin_next()? {}
            if self.running.is_empty() {
                return self.check_complete();
            }
            self.end_some()?;
        }
    }

    /// Checks that no step was left out.
    fn check_complete(&self) -> Result<(), String> {
        let steps = self.workflow.steps.iter().enumerate();
        let mut left = steps.filter(|(place, _)| {
            self.phases.get(*place) != Some(&Phase::Ended) && !self.workflow.is_alternative(*place)
        });
        match left.next() {
            Some((_, step)) => Err(format!("{}: the steps before it never end", step.name())),
            None => Ok(()),
        }
    }

    fn answer(&self) -> Json {
        let last = self.workflow.steps.iter().rev().map(Step::name);
        let mut names = self.workflow.answer.as_deref().into_iter().chain(last);
        let found = names.find_map(|name| self.answers.known.get(name));
        found.cloned().unwrap_or_default()
    }

    /// Begins the first step that can begin. Returns false if no step can.
    fn begin_next(&mut self) -> Result<bool, String> {
        let is_ready = |place: &usize| {
            let is_waiting = self.phases.get(*place) == Some(&Phase::Waiting);
            let has_ended = |other: &usize| self.phases.get(*other) == Some(&Phase::Ended);
            is_waiting
                && !self.workflow.is_alternative(*place)
                && self.workflow.before(*place).iter().all(has_ended)
        };
        let Some(place) = (0..self.workflow.steps.len()).find(is_ready) else {
            return Ok(false);
        };
        let Some(step) = self.workflow.steps.get(place) else {
            return Ok(false);
        };
        match step.condition.as_ref().map(|test| self.answers.holds(test)) {
            Some(Ok(false)) => self.end_step(place),
            Some(Err(why)) => self.fail(place, place, &why)?,
            Some(Ok(true)) | None => self.begin(place, place)?,
        }
        Ok(true)
    }

    /// Lets the step `by` perform the step `place`.
    fn begin(&mut self, by: usize, place: usize) -> Result<(), String> {
        let Some(step) = self.workflow.steps.get(by) else {
            return Ok(());
        };
        self.set(place, Phase::Running);
        let mut parts = match self.answers.parts(step, place, self.performer) {
            Ok(parts) => parts,
            Err(why) => return self.fail(by, place, &why),
        };
        let started_ms = match self.has_limits {
            true => self.performer.now_ms(),
            false => 0,
        };
        let topics = parts
            .iter()
            .filter_map(|part| match Target::of(&part.target) {
                Target::Topic(topic) => Some(TaskEvent {
                    topic,
                    to: part.to.as_deref(),
                    data: part.input.clone(),
                }),
                Target::Tool(_) | Target::Proof(_) => None,
            });
        let topics: Vec<TaskEvent<'_>> = topics.collect();
        let started = match topics.is_empty() {
            true => Ok(Vec::new()),
            false => self.performer.start(&topics),
        };
        let mut tasks = started.clone().unwrap_or_default().into_iter();
        for part in &mut parts {
            match (Target::of(&part.target), &started) {
                (Target::Tool(tool), Ok(_)) => {
                    let answer = self.performer.call(tool, &part.input);
                    part.outcome = answer.map_or_else(Outcome::Failed, Outcome::Done);
                }
                (Target::Proof(proven), Ok(_)) => {
                    part.outcome = self
                        .prove(proven)
                        .map_or_else(Outcome::Failed, Outcome::Done);
                }
                (_, Err(why)) => part.outcome = Outcome::Failed(why.clone()),
                (Target::Topic(_), Ok(_)) => part.task = tasks.next(),
            }
            // A tool that failed has changed nothing. An agent may have done a part of its work.
            let may_have_effect = part.task.is_some() || matches!(part.outcome, Outcome::Done(_));
            if let Some(undo) = step.undo.as_ref().filter(|_| may_have_effect) {
                let input = self.performer.made_last_call().then(|| part.input.clone());
                self.undo.push((undo.clone(), input));
            }
        }
        self.running.push(Running {
            by,
            place,
            parts,
            started_ms,
        });
        Ok(())
    }

    /// Runs the tasks of a step again. The answer is the proven one, so the next step gets it.
    fn prove(&mut self, step: &str) -> Result<Json, String> {
        let work = self.answers.work.get(step);
        let Some(Work { tasks, answer }) = work.filter(|work| !work.tasks.is_empty()) else {
            return Err(format!("no agent has done {step}, so it cannot be proven"));
        };
        self.performer.prove(tasks)?;
        Ok(answer.clone())
    }

    fn set(&mut self, place: usize, phase: Phase) {
        if let Some(current) = self.phases.get_mut(place) {
            *current = phase;
        }
    }

    /// Ends a step and its alternative.
    fn end_step(&mut self, place: usize) {
        self.set(place, Phase::Ended);
        let (skipped, rest) = std::mem::take(&mut self.skipped)
            .into_iter()
            .partition(|(failed, _)| *failed == place);
        self.skipped = rest;
        let skipped: Vec<(usize, usize)> = skipped;
        skipped.iter().for_each(|(_, other)| self.end_step(*other));
        let other = self.workflow.steps.get(place);
        let other = other.and_then(|step| step.otherwise.as_ref());
        if let Some(other) = other.and_then(|other| self.workflow.place(other)) {
            self.end_step(other);
        }
    }

    /// Waits until at least one step has ended, and continues after it.
    fn end_some(&mut self) -> Result<(), String> {
        let need = self.running.iter().map(|running| self.missing(running));
        if let Some(need @ 1..) = need.min() {
            self.wait(need)?;
        }
        let is_over = |running: &Running| self.missing(running) == 0;
        let Some(first) = self.running.iter().position(is_over) else {
            return Ok(());
        };
        let running = self.running.remove(first);
        self.end(running)
    }

    /// The number of tasks that still have to end before the answer of a step can be known.
    fn missing(&self, running: &Running) -> usize {
        let outcome = |part: &Part| (part.outcome.clone(), part.weight);
        let outcomes: Vec<_> = running.parts.iter().map(outcome).collect();
        self.take(running.by).missing(&outcomes)
    }

    fn take(&self, place: usize) -> &Take {
        let take = self
            .workflow
            .steps
            .get(place)
            .and_then(|step| step.take.as_ref());
        take.unwrap_or(&Take::All)
    }

    /// Waits until so many of the open tasks have ended. After the time of a step, its open tasks have failed.
    fn wait(&mut self, need: usize) -> Result<(), String> {
        let limit = |running: &Running| {
            let within = self.workflow.steps.get(running.by)?.within?;
            Some((running.started_ms + within.ms(), within))
        };
        let deadline = self
            .running
            .iter()
            .filter_map(limit)
            .map(|(at, _)| at)
            .min();
        let last = self.running.iter().map(|running| running.started_ms).max();
        let within = deadline.map(|deadline| deadline.saturating_sub(last.unwrap_or_default()));
        let is_open = |part: &&Part| part.outcome == Outcome::Open;
        let open = self
            .running
            .iter()
            .flat_map(|running| &running.parts)
            .filter(is_open);
        let tasks: Vec<String> = open.filter_map(|part| part.task.clone()).collect();
        let outcomes = self.performer.wait(&tasks, need, within)?;
        let ended = outcomes
            .iter()
            .filter(|outcome| **outcome != Outcome::Open)
            .count();
        let mut outcomes = outcomes.into_iter();
        for running in &mut self.running {
            let step = self.workflow.steps.get(running.by);
            let within = step.and_then(|step| step.within);
            let is_late = |within: crate::step::Period| {
                ended < need && Some(running.started_ms + within.ms()) <= deadline
            };
            let late = within.filter(|within| is_late(*within));
            for part in running
                .parts
                .iter_mut()
                .filter(|part| part.outcome == Outcome::Open)
            {
                part.outcome = match (outcomes.next(), late) {
                    (Some(Outcome::Open) | None, Some(within)) => {
                        self.performer.cancel(part.task.as_slice());
                        Outcome::Failed(format!("it took longer than {within}"))
                    }
                    (outcome, _) => outcome.unwrap_or(Outcome::Open),
                };
            }
        }
        Ok(())
    }

    fn end(&mut self, running: Running) -> Result<(), String> {
        let Running {
            by, place, parts, ..
        } = running;
        let Some(step) = self.workflow.steps.get(by) else {
            return Ok(());
        };
        let is_open = |part: &&Part| part.outcome == Outcome::Open;
        let open: Vec<String> = parts
            .iter()
            .filter(is_open)
            .filter_map(|part| part.task.clone())
            .collect();
        if !open.is_empty() {
            self.performer.cancel(&open);
        }
        let is_done = |part: &&Part| matches!(part.outcome, Outcome::Done(_));
        let done = parts
            .iter()
            .filter(is_done)
            .filter_map(|part| part.task.clone());
        let tasks: Vec<String> = done.collect();
        let replaced = self.workflow.steps.get(place);
        let names = [replaced.unwrap_or(step).name(), step.name()];
        let corrections: Vec<_> = parts.iter().filter_map(Part::correction).collect();
        let outcomes: Vec<_> = parts.into_iter().map(Part::signed).collect();
        let answer = self.take(by).answer(&outcomes).map(|answer| match answer {
            Json::Array(mut answers) if !step.has_several() => answers.pop().unwrap_or_default(),
            answer => answer,
        });
        let answer = answer.and_then(|answer| {
            let Answers {
                approvals, known, ..
            } = &mut self.answers;
            approvals.add(names, &answer, &corrections, known)?;
            Ok(answer)
        });
        let answer = answer.and_then(|answer| match &step.plan {
            Some(allowed) => self.follow(&answer, allowed),
            None => Ok(answer),
        });
        let answer = match answer {
            Ok(answer) => answer,
            Err(why) => return self.fail(by, place, &why),
        };
        let work = Work { tasks, answer };
        self.answers.add(names, &work);
        let answer = work.answer;
        match &step.until {
            Some(until) if !until.holds(&answer) => self.go_back(step, (by, place)),
            _ => {
                self.end_step(place);
                Ok(())
            }
        }
    }

    /// Does the steps in an answer, and returns their answer.
    fn follow(&mut self, plan: &Json, allowed: &Names) -> Result<Json, String> {
        let workflow = Workflow::planned(plan, allowed)?;
        let event = self.answers.known.get(EVENT).cloned().unwrap_or_default();
        let mut run = Run::new(&workflow, event, &mut *self.performer);
        match run.steps() {
            Ok(()) => {
                let answer = run.answer();
                let undo = std::mem::take(&mut run.undo);
                self.undo.extend(undo);
                Ok(answer)
            }
            Err(why) => Err(why + &run.reverse()),
        }
    }

    /// Lets another step replace the failed one, or ends the workflow.
    fn fail(&mut self, by: usize, place: usize, why: &str) -> Result<(), String> {
        let step = self.workflow.steps.get(by);
        let failed = || format!("{}: {why}", step.map_or("", Step::name));
        let other = step.and_then(|step| step.otherwise.as_ref());
        let Some(other) = other.and_then(|other| self.workflow.place(other)) else {
            return Err(failed());
        };
        let condition = self.workflow.steps.get(other);
        let condition = condition.and_then(|other| other.condition.as_ref());
        if !condition.map_or(Ok(true), |test| self.answers.holds(test))? {
            return Err(failed());
        }
        // The steps between the two must not be done, such as a payment after a refused approval.
        for between in place + 1..other {
            let is_waiting = self.phases.get(between) == Some(&Phase::Waiting);
            if is_waiting && !self.workflow.is_alternative(between) && self.leads_to(place, between)
            {
                self.set(between, Phase::Running);
                self.skipped.push((place, between));
            }
        }
        self.begin(other, place)
    }

    /// Repeats the steps between an earlier one and this one. Other branches are not repeated.
    fn go_back(&mut self, step: &Step, (by, place): (usize, usize)) -> Result<(), String> {
        let count = self.times.get_mut(place).map_or(0, |times| {
            *times += 1;
            *times
        });
        if count >= step.times.unwrap_or(TIMES) {
            let until = step.until.as_ref().map(ToString::to_string);
            let until = until.unwrap_or_default();
            let why = format!("`{until}` does not hold after {count} attempts");
            return self.fail(by, place, &why);
        }
        let back = step
            .back
            .as_ref()
            .and_then(|back| self.workflow.place(back));
        let back = back.unwrap_or(place);
        for other in back..=place {
            if self.leads_to(back, other) && self.leads_to(other, place) {
                self.set(other, Phase::Waiting);
            }
        }
        Ok(())
    }

    /// Whether a step has to end before another one begins, or is the same one.
    fn leads_to(&self, first: usize, last: usize) -> bool {
        let mut before = vec![last];
        while let Some(place) = before.pop() {
            if place == first {
                return true;
            }
            before.extend(
                self.workflow
                    .before(place)
                    .into_iter()
                    .filter(|other| *other < place),
            );
        }
        false
    }

    /// Undoes the steps that have begun, the last one first. Returns what became of them, as an addition to the reason.
    fn reverse(&mut self) -> String {
        let running = self.running.iter().flat_map(|running| &running.parts);
        let open = running.filter(|part| part.outcome == Outcome::Open);
        let open: Vec<String> = open.filter_map(|part| part.task.clone()).collect();
        if !open.is_empty() {
            self.performer.cancel(&open);
        }
        let mut report = String::new();
        let mut undone_by = Vec::new();
        self.performer.is_undoing = true;
        while let Some((target, input)) = self.undo.pop() {
            let Some(input) = input else {
                report += &format!(
                    "; {target} was not called, because its step began in the original flow"
                );
                continue;
            };
            let undone = match Target::of(&target) {
                Target::Tool(tool) => self.performer.call(tool, &input).map(drop),
                Target::Topic(topic) => self.emit(topic, input),
                Target::Proof(_) => Ok(()),
            };
            match undone {
                Ok(()) => undone_by.push(target),
                Err(why) => report += &format!("; {target} could not undo a step: {why}"),
            }
        }
        self.performer.is_undoing = false;
        if !undone_by.is_empty() {
            report += &format!("; undone by {}", undone_by.join(", "));
        }
        self.performer.undone += &report;
        report
    }

    fn emit(&mut self, topic: &str, input: Json) -> Result<(), String> {
        let tasks = self.performer.start(&[TaskEvent {
            topic,
            to: None,
            data: input,
        }])?;
        let outcomes = self.performer.wait(&tasks, tasks.len(), None)?;
        let failure = outcomes.into_iter().find_map(|outcome| match outcome {
            Outcome::Failed(why) => Some(why),
            _ => None,
        });
        failure.map_or(Ok(()), Err)
    }
}
