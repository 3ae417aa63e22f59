//! A step that is being performed: which of its parts may begin, and when it has an answer.

use crate::answers::{Answers, Part};
use crate::performer::{Performer, TaskEvent};
use crate::step::{Period, Step, Target};
use crate::stop::Stopping;
use crate::take::{Outcome, Take};
use serde_json::Value as Json;

const LEFT_OUT: &str = "it was left out";

pub(crate) struct Running {
    pub(crate) step: Step,
    /// The place of `step`. It differs from `place` for an alternative.
    pub(crate) by: usize,
    pub(crate) place: usize,
    pub(crate) parts: Vec<Part>,
    /// The time at which it last started tasks.
    started_ms: u64,
}

impl Running {
    pub(crate) const fn new(step: Step, (by, place): (usize, usize), parts: Vec<Part>) -> Self {
        Self {
            step,
            by,
            place,
            parts,
            started_ms: 0,
        }
    }

    fn take(&self) -> &Take {
        self.step.take.as_ref().unwrap_or(&Take::All)
    }

    fn outcomes(&self) -> Vec<(Outcome, usize)> {
        self.parts.iter().map(Part::signed).collect()
    }

    fn is_settled(&self) -> bool {
        let has_failed = |part: &Part| matches!(part.outcome, Outcome::Failed(_));
        let has_failed = self.parts.iter().any(has_failed);
        self.take()
            .is_settled(|| self.outcomes(), has_failed, self.step.tolerance())
    }

    pub(crate) fn open_tasks(&self) -> impl Iterator<Item = String> {
        let open = self
            .parts
            .iter()
            .filter(|part| part.outcome == Outcome::Open);
        open.filter_map(|part| part.task.clone())
    }

    /// True if it waits for an agent that will end without people.
    pub(crate) fn is_working(&self) -> bool {
        let works = |part: &Part| self.step.within.is_some() || !part.asks;
        self.parts
            .iter()
            .any(|part| part.outcome == Outcome::Open && part.task.is_some() && works(part))
    }

    /// The number of tasks that still have to end before something can happen.
    pub(crate) fn missing(&self) -> usize {
        let missing = self.take().missing(&self.outcomes());
        match self.parts.iter().any(Part::is_pending) {
            true => missing.min(1),
            false => missing,
        }
    }

    pub(crate) fn answer(&self) -> Result<Json, String> {
        let answer = self
            .take()
            .answer(&self.outcomes(), self.step.tolerance())?;
        Ok(match answer {
            Json::Array(mut answers) if !self.step.has_several() => {
                answers.pop().unwrap_or_default()
            }
            answer => answer,
        })
    }

    pub(crate) fn has_failed(&self) -> bool {
        self.missing() == 0 && !self.can_proceed() && self.answer().is_err()
    }

    /// True if a part has not begun, and no open question is before it.
    pub(crate) fn can_proceed(&self) -> bool {
        let is_open_question = |part: &Part| part.is_question() && part.outcome == Outcome::Open;
        let mut next = self
            .parts
            .iter()
            .filter(|part| part.is_pending() || is_open_question(part));
        next.next().is_some_and(Part::is_pending)
    }

    /// Begins the parts in their order. Agents start at once, unless people have to agree first.
    pub(crate) fn proceed(
        &mut self,
        answers: &Answers,
        has_limits: bool,
        performer: &mut Stopping<impl Performer>,
    ) {
        if has_limits {
            self.started_ms = performer.now_ms();
        }
        let mut is_refused = false;
        for index in 0..self.parts.len() {
            if self.parts.get(index).is_some_and(Part::is_pending) {
                if self.is_settled() {
                    let pending = self.parts.iter_mut().filter(|part| part.is_pending());
                    return pending
                        .for_each(|part| part.outcome = Outcome::Failed(LEFT_OUT.to_owned()));
                }
                if !is_refused {
                    self.start_agents(index, performer);
                }
            }
            let Some(part) = self.parts.get_mut(index) else {
                return;
            };
            if part.is_pending() && is_refused && !part.is_question() {
                part.outcome = Outcome::Failed(LEFT_OUT.to_owned());
            } else if part.is_pending() {
                perform(part, answers, performer);
            }
            match part.outcome {
                Outcome::Open if part.is_question() => return,
                Outcome::Failed(_) if part.is_question() => is_refused = true,
                _ => {}
            }
        }
    }

    /// Starts the agents from this part on, up to the next question. Voters do not wait for each other.
    fn start_agents(&mut self, first: usize, performer: &mut Stopping<impl Performer>) {
        let is_vote = self.take().is_vote();
        let parts = self
            .parts
            .iter_mut()
            .skip(first)
            .take_while(|part| is_vote || !part.is_question());
        let is_agent = |part: &Part| matches!(Target::of(&part.target), Target::Topic(_));
        let parts = Vec::from_iter(parts.filter(|part| part.is_pending() && is_agent(part)));
        let events = Vec::from_iter(parts.iter().map(|part| TaskEvent {
            topic: &part.target,
            to: part.to.as_deref(),
            data: part.input.clone(),
        }));
        if events.is_empty() {
            return;
        }
        match performer.start(&events) {
            Ok(tasks) => {
                for (part, task) in parts.into_iter().zip(tasks) {
                    (part.task, part.is_own) = (Some(task), performer.made_last_call());
                }
            }
            Err(why) => {
                let pending = self.parts.iter_mut().filter(|part| part.is_pending());
                pending.for_each(|part| part.outcome = Outcome::Failed(why.clone()));
            }
        }
    }

    fn deadline(&self) -> Option<(u64, Period)> {
        self.step
            .within
            .map(|within| (self.started_ms.saturating_add(within.ms()), within))
    }

    /// Waits until one of these steps may have something new. After the time of a step, its open tasks have failed.
    pub(crate) fn wait(
        all: &mut [&mut Self],
        performer: &mut impl Performer,
    ) -> Result<(), String> {
        let need = all
            .iter()
            .map(|running| running.missing())
            .min()
            .unwrap_or_default();
        let deadline = all
            .iter()
            .filter_map(|running| running.deadline())
            .map(|(at, _)| at)
            .min();
        let last = all.iter().map(|running| running.started_ms).max();
        let within = deadline.map(|deadline| deadline.saturating_sub(last.unwrap_or_default()));
        let tasks = Vec::from_iter(all.iter().flat_map(|running| running.open_tasks()));
        let outcomes = performer.wait(&tasks, need, within)?;
        let ended = outcomes
            .iter()
            .filter(|outcome| **outcome != Outcome::Open)
            .count();
        let mut outcomes = outcomes.into_iter();
        for running in all {
            let late = running
                .deadline()
                .filter(|(at, _)| ended < need && Some(*at) <= deadline);
            let is_open = |part: &&mut Part| part.outcome == Outcome::Open && part.task.is_some();
            for part in running.parts.iter_mut().filter(is_open) {
                part.outcome = match (outcomes.next(), late) {
                    (Some(Outcome::Open) | None, Some((_, within))) => {
                        performer.cancel(part.task.as_slice());
                        part.is_late = true;
                        Outcome::Failed(format!("it took longer than {within}"))
                    }
                    (outcome, _) => outcome.unwrap_or(Outcome::Open),
                };
                part.changes = part
                    .task
                    .as_ref()
                    .filter(|_| part.asks)
                    .and_then(|task| performer.changes(task));
            }
        }
        Ok(())
    }
}

/// Calls a tool, asks people, or proves a step.
fn perform(part: &mut Part, answers: &Answers, performer: &mut Stopping<impl Performer>) {
    // If the workflow may start no task, the question stops all branches.
    if part.is_question() && answers.workflow.team.asks_as.is_some() {
        part.task = performer.ask(&part.target, &part.input).ok();
    }
    if part.task.is_none() {
        let answer = match Target::of(&part.target) {
            Target::Tool(tool) => performer.call(tool, &part.input),
            Target::Proof(step) => answers.prove(step, performer),
            Target::Topic(_) => Err("its task has not started".to_owned()),
        };
        part.outcome = answer.map_or_else(Outcome::Failed, Outcome::Done);
    }
    part.is_own = performer.made_last_call();
}
