//! A step that is being performed: which of its parts may begin, and when it has an answer.

use crate::answers::Answers;
use crate::part::Part;
use crate::performer::{Performer, TaskEvent};
use crate::step::{Period, Step};
use crate::stop::Stopping;
use crate::take::{Outcome, Take};
use crate::target::Target;
use crate::team::Team;
use manes_policy::grants::Truth;
use manes_policy::marks::EFFECTS_STAY;
use serde_json::{Map, Value as Json};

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
        let outcome = |part: &Part| match self.take() {
            // No single agent has given the merged answer.
            Take::Merge => (part.outcome.clone(), part.weight),
            _ => part.signed(),
        };
        self.parts.iter().map(outcome).collect()
    }

    /// The failure of an inner workflow that could not undo its steps.
    pub(crate) fn leftover(&self, team: &Team) -> Option<String> {
        self.parts.iter().find_map(|part| match &part.outcome {
            Outcome::Failed(why)
                if team.undoing.contains(&part.target) && why.contains(EFFECTS_STAY) =>
            {
                Some(why.clone())
            }
            _ => None,
        })
    }

    /// Why it is unclear whether it has lost its vote.
    pub(crate) fn doubt(&self) -> Option<String> {
        self.take().doubt(&self.outcomes())
    }

    /// True if its people give votes. Their changes count only when the step has chosen among their answers.
    pub(crate) fn is_vote(&self) -> bool {
        self.take().is_vote()
    }

    /// Whether the people who have decided a vote have approved the values that are `known` now.
    pub(crate) fn counts_approvals_of(&self, known: &Map<String, Json>) -> bool {
        let counts = |part: &&Part| match (&part.outcome, self.step.vote()) {
            (Outcome::Done(answer), test) => {
                part.asks && test.is_none_or(|test| test.truth_for(answer) == Truth::True)
            }
            _ => false,
        };
        let is_current = |part: &Part| {
            let approved = part.approved().unwrap_or_default();
            part.origins
                .iter()
                .all(|origin| origin.agrees(&approved, known))
        };
        let mut counted = self.parts.iter().filter(counts).peekable();
        match self.step.vote() {
            Some(_) => counted.all(is_current),
            None => counted.peek().is_none() || counted.any(is_current),
        }
    }

    /// The first part with a change that the run has to take over before anything else begins.
    pub(crate) fn changed_part(&self) -> Option<usize> {
        let is_vote = self.is_vote();
        self.parts.iter().position(|part| {
            let has_answer = part.is_question() || part.changes.is_some();
            part.is_returned()
                || (has_answer
                    && !is_vote
                    && !part.is_absorbed
                    && matches!(part.outcome, Outcome::Done(_)))
        })
    }

    fn has_failed_part(&self) -> bool {
        let has_failed = |part: &Part| matches!(part.outcome, Outcome::Failed(_));
        self.parts.iter().any(has_failed)
    }

    fn is_settled(&self) -> bool {
        let (has_failed, tolerance) = (self.has_failed_part(), self.step.tolerance());
        self.lacks_own_answer().is_some()
            || self
                .take()
                .is_settled(|| self.outcomes(), has_failed, tolerance)
    }

    /// True if it will fail, whatever its open parts answer.
    pub(crate) fn is_doomed(&self) -> bool {
        self.take().needs_all(self.step.tolerance()) && self.has_failed_part()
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

    /// The places of the parts that have not begun, and need not wait for an earlier one.
    fn ready(&self) -> impl Iterator<Item = usize> {
        let take = self.take();
        let needs_all = take.needs_all(self.step.tolerance());
        let (is_vote, is_race) = (take.is_vote(), matches!(take, Take::First(_)));
        // What is open before the current part: a question, a tool that has not begun, and parts of the same item.
        let (mut is_asking, mut has_queue, mut open) = (false, false, Vec::<&Part>::new());
        self.parts
            .iter()
            .enumerate()
            .filter_map(move |(index, part)| {
                if part.outcome != Outcome::Open {
                    return None;
                }
                open.retain(|earlier| earlier.item == part.item);
                let is_gated = |earlier: &&Part| earlier.asks && earlier.target != part.target;
                let is_gated = open.iter().any(is_gated);
                let waits = match part.is_agent() {
                    true => !is_vote && (is_asking || (is_gated && !is_race)),
                    false => is_asking || has_queue || is_gated || (needs_all && !open.is_empty()),
                };
                is_asking |= part.is_question();
                has_queue |= part.is_pending() && !part.is_agent();
                if open.last().is_none_or(|last| last.target != part.target) {
                    open.push(part);
                }
                (part.is_pending() && !waits).then_some(index)
            })
    }

    pub(crate) fn can_proceed(&self) -> bool {
        self.parts.iter().any(Part::is_pending)
            && (self.ready().next().is_some() || self.is_settled())
    }

    /// Begins all parts that need not wait. Agents start together, and tools and people follow one after the other.
    pub(crate) fn proceed(
        &mut self,
        answers: &Answers,
        has_limits: bool,
        performer: &mut Stopping<impl Performer>,
    ) {
        while self.parts.iter().any(Part::is_pending) && self.changed_part().is_none() {
            if self.is_settled() {
                let pending = self.parts.iter_mut().filter(|part| part.is_pending());
                return pending
                    .for_each(|part| part.outcome = Outcome::Failed(LEFT_OUT.to_owned()));
            }
            let is_agent = |index: &usize| self.parts.get(*index).is_some_and(Part::is_agent);
            let mut next = Vec::from_iter(self.ready().filter(is_agent));
            let are_agents = !next.is_empty();
            next.extend(self.ready().next().filter(|_| !are_agents));
            if next.is_empty() {
                return;
            }
            next.retain(|index| self.take_approvals(*index));
            let may_start =
                |index: &usize| are_agents || self.parts.get(*index).is_some_and(Part::is_question);
            if has_limits && next.iter().any(may_start) {
                self.started_ms = performer.now_ms();
            }
            match next.first().and_then(|index| self.parts.get_mut(*index)) {
                Some(part) if !are_agents => perform(part, answers, performer),
                Some(_) => self.start_agents(&next, performer),
                None => {}
            }
        }
    }

    /// The parts before this one that have the same item.
    pub(crate) fn before(&self, index: usize) -> &[Part] {
        let item = self.parts.get(index).map(|part| part.item);
        let earlier = self.parts.get(..index).unwrap_or_default();
        let first = earlier.partition_point(|part| Some(part.item) < item);
        earlier.get(first..).unwrap_or_default()
    }

    /// Gives a part the input that people have approved before it. Returns false if the part must not begin.
    fn take_approvals(&mut self, index: usize) -> bool {
        // Further people decide by themselves.
        let Some(part) = self.parts.get(index).filter(|part| !part.is_question()) else {
            return true;
        };
        let earlier = self.before(index);
        let has_refused = |gate: &Part| gate.asks && matches!(gate.outcome, Outcome::Failed(_));
        let mut input = part.input.clone();
        let mut corrections = earlier.iter().filter_map(Part::new_correction);
        let approved = match earlier.iter().any(has_refused) {
            true => Err(LEFT_OUT.to_owned()),
            false => corrections.try_for_each(|correction| correction.apply_to(&mut input)),
        };
        if let Some(part) = self.parts.get_mut(index) {
            match &approved {
                Ok(()) => part.input = input,
                Err(why) => part.outcome = Outcome::Failed(why.clone()),
            }
        }
        approved.is_ok()
    }

    fn start_agents(&mut self, places: &[usize], performer: &mut Stopping<impl Performer>) {
        let parts = places.iter().filter_map(|index| self.parts.get(*index));
        let events = Vec::from_iter(parts.map(|part| TaskEvent {
            topic: &part.target,
            to: part.to.as_deref(),
            data: part.input.clone(),
            is_checked: part.is_checked,
        }));
        match performer.start(&events) {
            Ok(tasks) => {
                for (index, task) in places.iter().zip(tasks) {
                    if let Some(part) = self.parts.get_mut(*index) {
                        (part.task, part.is_own) = (Some(task), performer.made_last_call());
                    }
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

    /// Takes the answers that have arrived while nobody waited for them.
    pub(crate) fn look(&mut self, performer: &mut impl Performer) {
        let tasks = Vec::from_iter(self.open_tasks());
        let is_needed = self.step.undo_with.is_some() && !tasks.is_empty();
        let outcomes = is_needed
            .then(|| performer.wait(&tasks, 0, None).ok())
            .flatten();
        let open = self
            .parts
            .iter_mut()
            .filter(|part| part.outcome == Outcome::Open && part.task.is_some());
        for (part, outcome) in open.zip(outcomes.unwrap_or_default()) {
            part.outcome = outcome;
            part.changes = part.task.as_ref().and_then(|task| performer.changes(task));
        }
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
                    .filter(|_| part.may_change)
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
            Target::Tool(tool) => {
                let answer = performer.call(tool, &part.input);
                answer.inspect(|_| part.lost = performer.lost_answer())
            }
            Target::Proof(step) => answers.prove(step, performer),
            Target::Topic(_) => Err("its task has not started".to_owned()),
        };
        part.outcome = answer.map_or_else(Outcome::Failed, Outcome::Done);
        part.changes = performer.changed_input();
    }
    part.is_own = performer.made_last_call();
}
