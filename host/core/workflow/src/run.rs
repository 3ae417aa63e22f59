//! Executes the steps of a workflow.
//!
//! The order of all calls depends only on the event and the outcomes, so a replay makes the same calls.

mod changes;
mod rounds;

use crate::answers::{Answers, Work};
use crate::correction::{Correction, Origin, changes};
use crate::note::{StepNote, StepOutcome};
use crate::part::Part;
use crate::performer::{Change, Performer};
use crate::running::Running;
use crate::step::{Step, Workflow};
use crate::stop::Stopping;
use crate::take::{Outcome, Take};
use crate::undo::UndoList;
use changes::{Passed, Watch};
use manes_policy::grants::{EVENT, Truth};
use manes_policy::marks::EFFECTS_STAY;
use serde_json::Value as Json;
use std::collections::BTreeSet;
use std::mem::take;
use std::rc::Rc;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    Waiting,
    Running,
    Ended,
}

/// A plan that is being followed, with the step whose answer it is.
struct Plan {
    planner: Running,
    run: Run,
    /// The event when the plan began.
    event: Json,
}

struct Run {
    workflow: Rc<Workflow>,
    answers: Answers,
    phases: Vec<Phase>,
    /// How often each step was done.
    times: Vec<u32>,
    running: Vec<Running>,
    plans: Vec<Plan>,
    undo: UndoList,
    /// The steps that are left out because another one failed, each with the failed step.
    skipped: Vec<(usize, usize)>,
    /// True if a step has a time limit. The host counts from the latest start, so each start is noted then.
    has_limits: bool,
    watch: Watch,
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
    let performer = &mut Stopping::new(performer, workflow);
    let mut run = Run::new(workflow.clone(), event.clone(), performer.is_checked());
    let why = match (run.steps(performer), &workflow.stop) {
        (ended, Some(stop)) if performer.is_behind() => {
            let why = ended
                .err()
                .map(|why| format!(" ({why})"))
                .unwrap_or_default();
            format!(
                "{}; this version cannot follow the record{why}, so its last steps are not undone",
                stop.why
            )
        }
        (_, Some(stop)) => stop.why.clone(),
        (Err(why), None) if !run.watch.is_returned => why,
        (_, None) => {
            run.cancel(performer);
            if let Some(values) = changes(&event, run.answers.event()) {
                let is_returned = run.watch.is_returned;
                performer.pass_on(Change {
                    values,
                    is_returned,
                });
            }
            return Ok(run.answer());
        }
    };
    run.reverse(performer);
    // An enclosing workflow must not take this failure for one without consequences.
    let is_told = why.contains(EFFECTS_STAY) || !performer.has_left_effects;
    Err(why + &performer.undone + if is_told { "" } else { EFFECTS_STAY })
}

impl Run {
    fn new(workflow: Workflow, event: Json, is_checked: bool) -> Self {
        let (steps, workflow) = (workflow.steps.len(), Rc::new(workflow));
        Self {
            answers: Answers::new(workflow.clone(), event),
            phases: vec![Phase::Waiting; steps],
            times: vec![0; steps],
            running: Vec::new(),
            plans: Vec::new(),
            undo: UndoList::default(),
            skipped: Vec::new(),
            has_limits: workflow.steps.iter().any(|step| step.within.is_some()),
            watch: Watch::new(is_checked),
            workflow,
        }
    }

    fn steps(&mut self, performer: &mut Stopping<impl Performer>) -> Result<(), String> {
        loop {
            if self.advance(false, performer)? {
                continue;
            }
            // The whole run stands still while a tool asks people, so such a step lets the other branches go first.
            let is_working = self
                .all_running()
                .iter()
                .any(|running| running.is_working());
            if !is_working && self.advance(true, performer)? {
                continue;
            }
            if self.is_over() {
                return self.check_complete();
            }
            Running::wait(&mut self.all_running(), performer)?;
        }
    }

    /// The running steps that may go on, also those of plans.
    fn all_running(&mut self) -> Vec<&mut Running> {
        let plans = self
            .plans
            .iter_mut()
            .filter(|_| self.watch.repeated().is_none());
        let planned = plans.flat_map(|plan| plan.run.all_running());
        let own = self
            .running
            .iter_mut()
            .filter(|running| self.watch.lets_go(running.place));
        own.chain(planned).collect()
    }

    fn is_over(&self) -> bool {
        self.watch.repeated().is_none()
            && self.running.is_empty()
            && self.plans.is_empty()
            && self.next_ready(true).is_none()
    }

    /// Does one thing that needs no waiting for tasks. Returns false if there is none.
    fn advance(
        &mut self,
        may_ask: bool,
        performer: &mut Stopping<impl Performer>,
    ) -> Result<bool, String> {
        for running in &mut self.running {
            self.undo.note(running, &self.answers);
        }
        if self.absorb_change()? {
            return Ok(true);
        }
        // Nothing begins after a known failure.
        if let Some(failed) = self.running.iter().position(Running::has_failed) {
            let running = self.running.remove(failed);
            return self.end(running, performer).map(|()| true);
        }
        let is_doomed = self.is_doomed();
        if is_doomed {
            self.cancel_others(performer);
            self.watch
                .give_up(|place| self.running.iter().any(|running| running.place == place));
        }
        let repeated = self.watch.repeated();
        let lets_go = |running: &Running| repeated.is_none_or(|(_, place)| running.place == place);
        if let Some((by, place)) = repeated.filter(|_| !self.running.iter().any(lets_go)) {
            return self.repeat(by, place, performer).map(|()| true);
        }
        if repeated.is_none() && self.advance_plans(may_ask, performer)? {
            return Ok(true);
        }
        let mut all = self.running.iter_mut();
        if let Some(running) = all.find(|running| lets_go(running) && running.can_proceed()) {
            running.proceed(&self.answers, self.has_limits, performer);
            return Ok(true);
        }
        if let Some(place) = self
            .next_ready(may_ask)
            .filter(|_| !is_doomed && repeated.is_none())
        {
            return self.consider(place, performer).map(|()| true);
        }
        let mut all = self.running.iter();
        let Some(over) = all.position(|running| lets_go(running) && running.missing() == 0) else {
            return Ok(false);
        };
        let running = self.running.remove(over);
        self.end(running, performer).map(|()| true)
    }

    fn dooms(&self, running: &Running) -> bool {
        running.is_doomed()
            && (self.workflow.alternative(running.by).is_none()
                || self.watch.is_repeated(running.place))
    }

    fn plan_dooms(&self, plan: &Plan) -> bool {
        plan.run.is_doomed() && self.workflow.alternative(plan.planner.by).is_none()
    }

    /// True if a step will fail, and nothing replaces it.
    fn is_doomed(&self) -> bool {
        self.running.iter().any(|running| self.dooms(running))
            || self.plans.iter().any(|plan| self.plan_dooms(plan))
    }

    /// Ends all other work. The agents of the failing step may finish, so that their `undo` can use their results.
    fn cancel_others(&mut self, performer: &mut Stopping<impl Performer>) {
        let (running, plans) = (take(&mut self.running), take(&mut self.plans));
        let (doomed, doomed_plans);
        (doomed, self.running) = running.into_iter().partition(|one| self.dooms(one));
        (doomed_plans, self.plans) = plans.into_iter().partition(|one| self.plan_dooms(one));
        self.cancel(performer);
        (self.running, self.plans) = (doomed, doomed_plans);
    }

    fn advance_plans(
        &mut self,
        may_ask: bool,
        performer: &mut Stopping<impl Performer>,
    ) -> Result<bool, String> {
        let mut plans = self.plans.iter_mut().enumerate();
        let (index, result) = loop {
            let Some((index, Plan { run, .. })) = plans.next() else {
                return Ok(false);
            };
            match run.advance(may_ask, performer) {
                Ok(true) => return Ok(true),
                Ok(false) if run.is_over() => break (index, run.check_complete()),
                Ok(false) => {}
                Err(why) => break (index, Err(why)),
            }
        };
        let Plan {
            planner,
            mut run,
            event,
        } = self.plans.remove(index);
        run.cancel(performer);
        self.undo.adopt(take(&mut run.undo), planner.by);
        let correction = Correction {
            shown: event,
            changed: run.answers.event().clone(),
            origins: vec![Origin::whole(EVENT)],
        };
        match result {
            Ok(()) => {
                self.correct(planner.by, &[correction])?;
                self.succeed(&planner, run.answer(), performer)?;
            }
            Err(why) => self.fail(planner.by, planner.place, &why, performer)?,
        }
        Ok(true)
    }

    /// Checks that no step was left out.
    fn check_complete(&self) -> Result<(), String> {
        let steps = self.workflow.steps.iter().enumerate();
        let mut left = steps.filter(|(place, _)| {
            self.phases.get(*place) != Some(&Phase::Ended) && !self.workflow.is_alternative(*place)
        });
        match left.next() {
            Some((_, step)) => Err(format!("{}: the steps before it never end", step.name())),
            None => self.check_answer(),
        }
    }

    /// The step whose answer is that of the run.
    fn answering(&self) -> Option<(&str, &Json)> {
        let last = self.workflow.steps.iter().rev().map(Step::name);
        let mut names = self.workflow.answer.as_deref().into_iter().chain(last);
        names.find_map(|name| Some((name, self.answers.known.get(name)?)))
    }

    fn answer(&self) -> Json {
        self.answering()
            .map(|(_, answer)| answer.clone())
            .unwrap_or_default()
    }

    /// A person who confirms a call lets the run end with that confirmation.
    fn check_answer(&self) -> Result<(), String> {
        let answering = self
            .answering()
            .filter(|(_, answer)| answer.as_str() != Some(crate::CONFIRMED));
        answering.map_or(Ok(()), |(name, _)| {
            let checked = self.answers.check_whole(name, false);
            checked.map_err(|why| format!("the workflow cannot answer, because {why}"))
        })
    }

    /// The first step that can begin.
    fn next_ready(&self, may_ask: bool) -> Option<usize> {
        let has_ended = |other: &usize| self.phases.get(*other) == Some(&Phase::Ended);
        let is_ready = |(place, step): (usize, &Step)| {
            self.phases.get(place) == Some(&Phase::Waiting)
                && !self.workflow.is_alternative(place)
                && self.workflow.before(place).iter().all(has_ended)
                && (may_ask
                    || !step
                        .targets
                        .iter()
                        .any(|target| self.workflow.team.is_asking_tool(target)))
        };
        self.workflow.steps.iter().enumerate().position(is_ready)
    }

    /// Begins a step, or skips it.
    fn consider(
        &mut self,
        place: usize,
        performer: &mut Stopping<impl Performer>,
    ) -> Result<(), String> {
        if self.answers.is_wanted(place, performer)? {
            return self.begin(place, place, performer);
        }
        self.answers.remove(place);
        self.end_step(place);
        self.watch.passed.insert(place, Passed::Skipped);
        Ok(())
    }

    /// Lets the step `by` perform the step `place`.
    fn begin(
        &mut self,
        by: usize,
        place: usize,
        performer: &mut Stopping<impl Performer>,
    ) -> Result<(), String> {
        let Some(step) = self.workflow.steps.get(by) else {
            return Ok(());
        };
        self.watch.passed.remove(&place);
        let may_change =
            |target: &String| !target.contains('/') && self.workflow.team.may_change(target);
        let is_checked = step.targets.iter().any(may_change) && self.is_checked(by);
        match self.answers.parts(step, (place, is_checked), performer) {
            Ok(parts) => {
                let mut step = step.clone();
                if let Some(Take::Agree(_, test)) = &mut step.take {
                    test.bind(&self.answers.known);
                }
                let mut running = Running::new(step, (by, place), parts);
                if self.watch.lets_go(place) {
                    running.proceed(&self.answers, self.has_limits, performer);
                }
                self.running.push(running);
                self.set(place, Phase::Running);
                Ok(())
            }
            Err(why) => self.fail(by, place, &why, performer),
        }
    }

    /// True if an earlier step has checked a part of this step's input.
    fn is_checked(&self, place: usize) -> bool {
        !self
            .workflow
            .checked_fields(place, self.watch.is_checked)
            .is_empty()
    }

    fn set(&mut self, place: usize, phase: Phase) {
        if let Some(current) = self.phases.get_mut(place) {
            *current = phase;
        }
    }

    /// Ends a step and its alternatives.
    fn end_step(&mut self, place: usize) {
        self.set(place, Phase::Ended);
        let skipped = self.skipped.extract_if(.., |(failed, _)| *failed == place);
        for (_, other) in Vec::from_iter(skipped) {
            self.answers.remove(other);
            self.end_step(other);
        }
        if let Some(other) = self.workflow.alternative(place) {
            self.end_step(other);
        }
    }

    fn end(
        &mut self,
        running: Running,
        performer: &mut Stopping<impl Performer>,
    ) -> Result<(), String> {
        let open = Vec::from_iter(running.open_tasks());
        if !open.is_empty() {
            performer.cancel(&open);
        }
        self.watch.has_acted |= self.workflow.acts(running.by);
        // Neither `else` nor another round may do again what has taken effect.
        if let Some(why) = running
            .lacks_own_answer()
            .or_else(|| running.leftover(&self.workflow.team))
        {
            return Err(format!("{}: {why}", self.workflow.name(running.by)));
        }
        let answer = match (running.answer(), running.doubt()) {
            (Err(why), Some(doubt)) => {
                return Err(format!("{}: {why}; {doubt}", running.step.name()));
            }
            (Err(why), None) => return self.fail(running.by, running.place, &why, performer),
            (Ok(answer), _) => answer,
        };
        UndoList::name_cut_off(&running, &self.answers, performer);
        self.take_approvals(&running, &answer)?;
        let Some(allowed) = &running.step.plan else {
            return self.succeed(&running, answer, performer);
        };
        match Workflow::planned(&answer, allowed, &self.workflow.team) {
            Ok(workflow) => {
                let event = self.answers.event().clone();
                let is_checked = !self
                    .workflow
                    .checked_paths(running.by, self.watch.is_checked)
                    .is_empty();
                let mut run = Run::new(workflow, event.clone(), is_checked);
                run.has_limits |= self.has_limits;
                self.plans.push(Plan {
                    planner: running,
                    run,
                    event,
                });
                Ok(())
            }
            Err(why) => self.fail(running.by, running.place, &why, performer),
        }
    }

    fn succeed(
        &mut self,
        running: &Running,
        answer: Json,
        performer: &mut Stopping<impl Performer>,
    ) -> Result<(), String> {
        let is_done =
            |part: &&Part| matches!(part.outcome, Outcome::Done(_)) && !part.is_question();
        let tasks = running
            .parts
            .iter()
            .filter(is_done)
            .filter_map(|part| part.task.clone());
        let work = Work {
            tasks: tasks.collect(),
            lost: running.lost(),
            answer,
        };
        let (by, place) = (running.by, running.place);
        let before = self
            .watch
            .is_repeated(place)
            .then(|| Rc::new(self.answers.known.clone()));
        self.answers.add(by, place, &work);
        let until = running.step.until.as_ref();
        let until = until.map(|until| {
            until
                .conditions()
                .truth(Some(&work.answer), &self.answers.known)
        });
        match until.unwrap_or(Truth::True) {
            Truth::True => {}
            Truth::False => return self.go_back(running, performer),
            Truth::Unknown(why) => return Err(format!("{}: {why}", running.step.name())),
        }
        self.end_step(place);
        self.pass(running, before.as_ref())
    }

    /// Lets another step replace the failed one, or ends the workflow.
    fn fail(
        &mut self,
        by: usize,
        place: usize,
        why: &str,
        performer: &mut Stopping<impl Performer>,
    ) -> Result<(), String> {
        let failed = format!("{}: {why}", self.workflow.name(by));
        // The steps behind a repeated one have begun, so it is too late to leave them out.
        let Some(other) = self
            .workflow
            .alternative(by)
            .filter(|_| !self.watch.is_repeated(place))
        else {
            return Err(failed);
        };
        let is_wanted = self
            .answers
            .is_wanted(other, performer)
            .map_err(|why| format!("{failed}; {why}"))?;
        if !is_wanted || !self.undo.replace(&BTreeSet::from([by]), false, performer) {
            return Err(failed);
        }
        // The steps between the two must not be done, such as a payment after a refused approval.
        for between in place + 1..other {
            let is_waiting = self.phases.get(between) == Some(&Phase::Waiting);
            if is_waiting
                && !self.workflow.is_alternative(between)
                && self.workflow.leads_to(place, between)
            {
                self.set(between, Phase::Running);
                self.skipped.push((place, between));
                let why = format!(
                    "{} has replaced {}",
                    self.workflow.name(other),
                    self.workflow.name(by)
                );
                performer.note(&StepNote {
                    step: self.workflow.name(between),
                    outcome: StepOutcome::LeftOut { why },
                });
            }
        }
        self.begin(other, place, performer)
    }

    /// Cancels all open tasks, and takes over what the plans have to undo.
    fn cancel(&mut self, performer: &mut Stopping<impl Performer>) {
        for running in &mut self.running {
            running.look(performer);
            self.undo.note(running, &self.answers);
        }
        let open = Vec::from_iter(self.running.iter().flat_map(Running::open_tasks));
        if !open.is_empty() {
            performer.cancel(&open);
        }
        for Plan {
            planner, mut run, ..
        } in take(&mut self.plans)
        {
            run.cancel(performer);
            self.undo.adopt(run.undo, planner.by);
        }
    }

    fn reverse(&mut self, performer: &mut Stopping<impl Performer>) {
        self.cancel(performer);
        self.undo.reverse(performer);
    }
}
