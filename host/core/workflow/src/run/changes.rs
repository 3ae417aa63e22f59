//! What follows when people change a value: each approval has to be about the values that are used.
//!
//! A change counts at once. The run then asks the approvals that it has skipped and that now apply, and those that were given for the
//! old values. Nothing else goes on meanwhile.

use super::{Phase, Run};
use crate::condition::Test;
use crate::correction::{Correction, Origin};
use crate::part::Part;
use crate::performer::Performer;
use crate::running::Running;
use crate::step::Step;
use crate::stop::Stopping;
use crate::take::Outcome;
use manes_policy::grants::{EVENT, Truth};
use serde_json::{Map, Value as Json};
use std::collections::BTreeMap;
use std::rc::Rc;

type Named = Map<String, Json>;

/// An ended step that a change can bring back.
pub(super) enum Passed {
    Skipped,
    /// The step `by` has asked people about the values at these origins.
    Approved {
        by: usize,
        origins: Vec<Origin>,
    },
}

#[derive(Default)]
pub(super) struct Watch {
    pub(super) passed: BTreeMap<usize, Passed>,
    /// The steps that have to be done again, each with the step that does it.
    repeated: BTreeMap<usize, usize>,
    /// True if an enclosing workflow has checked the event.
    pub(super) is_checked: bool,
    /// True if the run ends without any effect, so that the enclosing workflow can check a change.
    pub(super) is_returned: bool,
    pub(super) has_acted: bool,
}

impl Watch {
    pub(super) fn new(is_checked: bool) -> Self {
        Self {
            is_checked,
            ..Self::default()
        }
    }

    /// The step that goes before all others, and its place.
    pub(super) fn repeated(&self) -> Option<(usize, usize)> {
        self.repeated
            .first_key_value()
            .map(|(place, by)| (*by, *place))
    }

    pub(super) fn is_repeated(&self, place: usize) -> bool {
        self.repeated.contains_key(&place)
    }

    pub(super) fn lets_go(&self, place: usize) -> bool {
        self.repeated().is_none_or(|(_, first)| first == place)
    }

    /// Asks nobody again, because the run will fail. `failing` are the places of the steps that make it fail.
    pub(super) fn give_up(&mut self, failing: impl Fn(usize) -> bool) {
        self.repeated.retain(|place, _| failing(*place));
    }
}

impl Run {
    /// Takes over the next answer of people, or lets a part ask again. Returns false if there is nothing to do.
    pub(super) fn absorb_change(&mut self) -> Result<bool, String> {
        let mut all = self.running.iter_mut();
        let Some((running, index)) =
            all.find_map(|one| one.changed_part().map(|index| (one, index)))
        else {
            return self.restart_outdated();
        };
        let Some(part) = running.parts.get_mut(index) else {
            return Ok(false);
        };
        let (by, item, correction) = (running.by, part.item, part.correction());
        part.is_absorbed = true;
        let correction = correction.filter(|correction| correction.shown != correction.changed);
        let wrong = |why| format!("{}: {why}", running.step.name());
        for part in running.parts.iter_mut().filter(|part| part.item == item) {
            // An input can be fixed, and then has no origin.
            let applied = correction
                .as_ref()
                .map(|one| one.apply_to(part.current_mut()));
            applied.transpose().map_err(wrong)?;
        }
        if let Some(part) = running
            .parts
            .get_mut(index)
            .filter(|part| part.is_returned())
        {
            part.restart();
        }
        self.correct(by, correction.as_slice()).map(|()| true)
    }

    fn restart_outdated(&mut self) -> Result<bool, String> {
        let team = &self.workflow.team;
        let is_stuck = |part: &Part| part.is_outdated() && team.acts(&part.target);
        if let Some(running) = self
            .running
            .iter()
            .find(|running| running.parts.iter().any(is_stuck))
            && self.has_effect_ahead()
        {
            return Err(cannot_ask_again(running.step.name()));
        }
        let all = self.running.iter_mut().filter(|running| !running.is_vote());
        let mut parts = all.flat_map(|running| &mut running.parts);
        let outdated = parts.find(|part| part.is_outdated() && !team.acts(&part.target));
        Ok(outdated.map(Part::restart).is_some())
    }

    /// Takes over the changes in the votes of a step, and notes which parts of its answer are copies of approved values.
    pub(super) fn take_approvals(
        &mut self,
        running: &Running,
        answer: &Json,
    ) -> Result<(), String> {
        let mut votes = Vec::from_iter(running.parts.iter().filter_map(Part::new_correction));
        // If the step takes one of several answers, the changes in the others do not count.
        if let Some(taken) = votes.iter().position(|vote| vote.changed == *answer) {
            votes = vec![votes.swap_remove(taken)];
        }
        self.correct(running.by, &votes)?;
        if running.is_vote() && !running.counts_approvals_of(&self.answers.known) {
            let name = running.step.name();
            return Err(format!(
                "{name}: the votes were given for other values than the changed ones; {AGAIN}"
            ));
        }
        let questions = running.parts.iter().filter(|part| part.is_question());
        let approved = Vec::from_iter(questions.filter_map(Part::correction));
        let names = [running.place, running.by].map(|place| self.workflow.name(place));
        self.answers.approvals.add(names, answer, &approved);
        Ok(())
    }

    /// Applies what people have changed in the step `by`.
    pub(super) fn correct(&mut self, by: usize, corrections: &[Correction]) -> Result<(), String> {
        if corrections.iter().all(|one| one.shown == one.changed) {
            return Ok(());
        }
        let before = Rc::new(self.answers.known.clone());
        let applied = self
            .answers
            .approvals
            .apply(corrections, &mut self.answers.known);
        let followed = applied.and_then(|()| self.follow(&before));
        followed.map_err(|why| format!("{}: {why}", self.workflow.name(by)))
    }

    /// Does an ended step again, if its condition holds for the changed values.
    pub(super) fn repeat(
        &mut self,
        by: usize,
        place: usize,
        performer: &mut Stopping<impl Performer>,
    ) -> Result<(), String> {
        let truth = |one: usize| Some(self.workflow.steps.get(one)?.truth(&self.answers.known));
        match truth(place) {
            Some(Truth::True) if truth(by) == Some(Truth::True) => self.begin(by, place, performer),
            // The alternative may not decide about the new values.
            Some(Truth::True) => self.begin(place, place, performer),
            Some(Truth::Unknown(why)) => Err(format!("{}: {why}", self.workflow.name(place))),
            _ => {
                self.watch.repeated.remove(&place);
                Ok(())
            }
        }
    }

    /// Notes that a step has succeeded. For a repeated step, `before` are the answers without its new one.
    pub(super) fn pass(
        &mut self,
        running: &Running,
        before: Option<&Rc<Named>>,
    ) -> Result<(), String> {
        let (by, place) = (running.by, running.place);
        self.watch.repeated.remove(&place);
        if let Some(before) = before {
            let followed = self.follow(before);
            followed.map_err(|why| format!("{}: {why}", running.step.name()))?;
        }
        if self.workflow.asks(by) {
            let done = running
                .parts
                .iter()
                .filter(|part| matches!(part.outcome, Outcome::Done(_)));
            let origins = done.flat_map(|part| part.origins.clone()).collect();
            self.watch
                .passed
                .insert(place, Passed::Approved { by, origins });
        }
        Ok(())
    }

    /// Draws the consequences from the difference between `before` and the current answers.
    fn follow(&mut self, before: &Rc<Named>) -> Result<(), String> {
        let after = &self.answers.known;
        for part in self
            .running
            .iter_mut()
            .flat_map(|running| &mut running.parts)
        {
            if part.task.is_some() && !part.is_noted {
                part.known.get_or_insert_with(|| before.clone());
            }
            for origin in part.origins.clone() {
                if let Some(value) = origin.changed(before, after) {
                    origin.set(part.current_mut(), value);
                }
            }
        }
        for (place, passed) in &self.watch.passed {
            if let Passed::Approved { by, origins } = passed
                && origins
                    .iter()
                    .any(|origin| origin.changed(before, after).is_some())
            {
                if !self.workflow.acts(*by) {
                    self.watch.repeated.insert(*place, *by);
                } else if self.has_effect_ahead() {
                    return Err(cannot_ask_again(self.workflow.name(*by)));
                }
            }
        }
        let has_new_event = before.get(EVENT) != after.get(EVENT);
        if has_new_event && !self.plans.is_empty() {
            return Err("people have changed the event while a plan was using it".to_owned());
        }
        if let Some(name) = self.overturned(before).filter(|_| self.has_effect_ahead()) {
            return Err(format!(
                "after the change, the answer of the step {name} no longer meets its condition; {AGAIN}"
            ));
        }
        self.follow_conditions(before)?;
        match has_new_event && self.watch.is_checked {
            true => self.give_back(),
            false => Ok(()),
        }
    }

    /// An ended step whose `until` or vote has accepted an answer that it would not accept now.
    fn overturned(&self, before: &Named) -> Option<&str> {
        let passes = |step: &Step, named: &Named| {
            let holds =
                |test: &Test, own: &Json| test.conditions().truth(Some(own), named) == Truth::True;
            let own = named.get(step.name()).unwrap_or(&Json::Null);
            let votes = own.as_array().into_iter().flatten();
            let votes = votes.filter(|vote| step.vote().is_some_and(|test| holds(test, vote)));
            (
                step.until.as_ref().is_some_and(|test| holds(test, own)),
                votes.count(),
            )
        };
        let mut steps = self.workflow.steps.iter().enumerate();
        let (_, step) = steps.find(|(place, step)| {
            let (old, new) = (passes(step, before), passes(step, &self.answers.known));
            self.phases.get(*place) == Some(&Phase::Ended) && ((old.0 && !new.0) || new.1 < old.1)
        })?;
        Some(step.name())
    }

    /// Brings back the skipped approvals that now apply.
    ///
    /// # Errors
    /// The change chooses another branch, and it is too late for that.
    fn follow_conditions(&mut self, before: &Named) -> Result<(), String> {
        let workflow = self.workflow.clone();
        let (mut gained, mut lost) = (Vec::new(), Vec::new());
        for (place, step) in workflow.steps.iter().enumerate() {
            match (step.truth(before), step.truth(&self.answers.known)) {
                (old, new) if old == new => {}
                (Truth::False, _) if !workflow.is_alternative(place) => gained.push(place),
                (Truth::True, _) => lost.push(place),
                _ => {}
            }
        }
        let is_lost =
            |running: &&Running| lost.contains(&running.by) || lost.contains(&running.place);
        if let Some(running) = self
            .running
            .iter()
            .filter(is_lost)
            .find(|running| self.will_act(running))
        {
            let name = running.step.name();
            return Err(format!(
                "after the change, the condition of the step {name} no longer holds; {AGAIN}"
            ));
        }
        let has_begun =
            |place: &&usize| !self.is_waiting(**place) && !workflow.is_alternative(**place);
        let done = lost
            .iter()
            .filter(has_begun)
            .find(|place| workflow.acts(**place));
        for place in gained {
            let (name, is_skipped) = (workflow.name(place), self.is_skipped(place));
            if let Some(other) =
                done.filter(|_| workflow.acts(place) && (is_skipped || self.is_waiting(place)))
            {
                let other = workflow.name(*other);
                return Err(format!(
                    "the change makes the step {name} apply instead of {other}, which has already begun; {AGAIN}"
                ));
            }
            if is_skipped && self.leads_to_question(place) {
                self.watch.repeated.insert(place, place);
            } else if is_skipped && self.matters(place) {
                return Err(format!(
                    "the change makes the skipped step {name} apply, and it is too late for that step; {AGAIN}"
                ));
            }
        }
        Ok(())
    }

    fn is_waiting(&self, place: usize) -> bool {
        self.phases.get(place) == Some(&Phase::Waiting)
    }

    fn is_skipped(&self, place: usize) -> bool {
        matches!(self.watch.passed.get(&place), Some(Passed::Skipped))
    }

    /// True if a skipped step asks people, or if its answer decides whether a later skipped step does.
    fn leads_to_question(&self, place: usize) -> bool {
        let mut later = self.workflow.steps.iter().enumerate().skip(place + 1);
        let decides = |(other, step): (usize, &Step)| {
            step.is_guarded_by(self.workflow.name(place))
                && self.is_skipped(other)
                && self.leads_to_question(other)
        };
        self.workflow
            .steps
            .get(place)
            .is_some_and(|step| step.plan.is_none())
            && (self.workflow.asks(place) || later.any(decides))
    }

    /// True if a step has an effect, can refuse, or decides about another step.
    fn matters(&self, place: usize) -> bool {
        let workflow = &self.workflow;
        let can_refuse = |step: &Step| step.until.is_some() || step.take.is_some();
        workflow.acts(place)
            || workflow.steps.get(place).is_some_and(can_refuse)
            || workflow
                .steps
                .iter()
                .any(|step| step.is_guarded_by(workflow.name(place)))
    }

    fn will_act(&self, running: &Running) -> bool {
        let mut parts = running.parts.iter();
        parts.any(|part| part.is_pending() && self.workflow.team.acts(&part.target))
    }

    /// True if a step with an effect is still to begin.
    fn has_effect_ahead(&self) -> bool {
        let is_ahead = |place: usize| {
            (self.is_waiting(place) || self.watch.is_repeated(place))
                && self.workflow.acts(place)
                && !self.workflow.is_alternative(place)
        };
        self.running.iter().any(|running| self.will_act(running))
            || (0..self.workflow.steps.len()).any(is_ahead)
    }

    /// Ends the run if it would act on an event that the enclosing workflow has checked with other values.
    fn give_back(&mut self) -> Result<(), String> {
        if !self.has_effect_ahead() {
            return Ok(());
        }
        let mut parts = self.running.iter().flat_map(|running| &running.parts);
        let is_idle = |part: &Part| part.is_pending() || !self.workflow.team.acts(&part.target);
        self.watch.is_returned = !self.watch.has_acted && parts.all(is_idle);
        Err(format!(
            "the enclosing workflow has checked the values before this change, and cannot check them again; {AGAIN}"
        ))
    }
}

const AGAIN: &str = "send the event again with the new values";

fn cannot_ask_again(step: &str) -> String {
    format!(
        "the step {step} was approved with other values, and cannot be done again because it has an effect; {AGAIN}"
    )
}
