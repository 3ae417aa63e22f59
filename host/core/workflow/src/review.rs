//! Finds the steps that cannot do what they seem to say, as far as that shows without the shapes of answers.

use crate::condition::Test;
use crate::order::Order;
use crate::step::{Names, Rounds, Step, Workflow, source};
use crate::take::Take;
use manes_policy::did_you_mean::suggest;
use manes_policy::grants::EVENT;

/// A mistake in a step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fault {
    /// The place of the step.
    pub place: usize,
    /// Continues a sentence that begins with the step.
    pub fault: String,
    /// What the owner should do.
    pub correction: String,
}

type Finding = (String, String);

impl Workflow {
    /// The mistakes in steps that have passed [`Workflow::check`].
    #[must_use]
    pub fn faults(&self) -> Vec<Fault> {
        let order = Order::of(self);
        let mut faults = Vec::new();
        for (place, step) in self.steps.iter().enumerate() {
            let tests = step.guards().chain(&step.until).chain(step.vote());
            let found = (self
                .unreadable(&order, place, step)
                .or_else(|| self.outdated(&order, place, step))
                .into_iter())
            .chain(tests.filter_map(|test| self.wrong_value(&order, place, test)))
            .chain(
                order
                    .places(place)
                    .find_map(|at| self.open_rounds(place, at)),
            )
            .chain(self.trap(&order, place))
            .chain(self.ignored_refusal(&order, place, step));
            faults.extend(found.map(|(fault, correction)| Fault {
                place,
                fault,
                correction,
            }));
        }
        faults
    }

    /// The first path that names no step, or one whose answer is not there in time.
    fn unreadable(&self, order: &Order, place: usize, step: &Step) -> Option<Finding> {
        let before = step.input_paths().cloned().chain(step.guard_paths());
        let before = before.chain(step.vote().into_iter().flat_map(Test::right_paths));
        let afterwards = step.undo_with.iter().flat_map(Names::iter).cloned();
        let afterwards = afterwards.chain(step.until.iter().flat_map(Test::right_paths));
        let mut paths = before.chain(afterwards.filter(|path| source(path) != step.name()));
        paths.find_map(|path| {
            let name = Some(source(&path)).filter(|name| *name != EVENT)?;
            let Some(other) = self.place(name) else {
                let names = self.steps.iter().map(Step::name).chain([EVENT]);
                let correction = suggest(name, names).strip_prefix("; ").map_or_else(
                    || format!("begin the path with `{EVENT}` or a step, as in {EVENT}.{path}"),
                    str::to_owned,
                );
                return Some((
                    format!("reads {path}, but no step is named {name}"),
                    correction,
                ));
            };
            if order.is_beside(other, place) && other < place && !self.is_alternative(place) {
                let before = self
                    .before(place)
                    .into_iter()
                    .map(|before| self.name(before));
                let after = Vec::from_iter(before.chain([name]));
                return Some((
                    format!("reads {path}, but {name} may still be running"),
                    format!("write after = {after:?}"),
                ));
            }
            (order.is_beside(other, place) || !order.can_read(other, place)).then(|| {
                (
                    format!("reads {path}, but {name} has not ended by then"),
                    "read a step that comes before it, or one of the same loop".to_owned(),
                )
            })
        })
    }

    /// A condition or an approval that would be about an earlier round of a loop in another branch.
    fn outdated(&self, order: &Order, place: usize, step: &Step) -> Option<Finding> {
        let shown = step.input_paths().filter(|_| self.asks(place)).cloned();
        let named = step
            .guard_paths()
            .chain(shown)
            .filter_map(|path| self.place(source(&path)));
        let is_implicit =
            self.asks(place) && step.with.is_none() && step.input.is_none() && step.each.is_none();
        let mut read = named.chain(self.before(place).into_iter().filter(|_| is_implicit));
        read.find_map(|other| {
            let (name, last) = (
                self.name(other),
                self.name(order.loop_beside(other, place)?),
            );
            Some((
                format!(
                    "decides about the answer of {name}, which a later round of {last} can replace"
                ),
                format!("put it behind {last}, and name {last} in its `after`"),
            ))
        })
    }

    /// A value that is taken as it stands, although it was probably meant otherwise.
    fn wrong_value(&self, order: &Order, place: usize, test: &Test) -> Option<Finding> {
        let conditions = test.conditions();
        // A step may be named like the word that leads to it, as in `triage.kind = refund`.
        let is_step = |first: &str, _: &[String], word: &str| {
            (self.place(first)).is_some_and(|other| {
                first != word || (other != place && order.can_read(other, place))
            })
        };
        conditions
            .odd_value()
            .or_else(|| conditions.unmarked_path(is_step))
            .or_else(|| conditions.foreign_pattern())
    }

    /// A loop that does not say what becomes of its effects, or cannot do what it says.
    fn open_rounds(&self, by: usize, place: usize) -> Option<Finding> {
        let step = self.steps.get(by).filter(|step| step.until.is_some())?;
        let repeated = self.loop_of(by, place);
        if !repeated.contains(&place) {
            let back = step.back.as_deref().unwrap_or_default();
            let fault = format!("goes back to {back}, which does not lead to it");
            return Some((fault, "name a step of its own branch in `back`".to_owned()));
        }
        let mut steps = repeated.iter().filter_map(|other| self.steps.get(*other));
        let has_inner = |one: &Step| {
            one.targets
                .iter()
                .any(|target| self.team.undoing.contains(target))
        };
        match step.rounds {
            None if step.times != Some(1) => {
                let found = steps.find(|one| one.undo.is_some() || has_inner(one))?;
                let name = found.name();
                let undo = match found.undo {
                    Some(_) => String::new(),
                    None => format!(" and an `undo` for the step {name}"),
                };
                Some((
                    format!(
                        "repeats {name}, whose effects can be undone, and does not say what becomes of the rejected rounds"
                    ),
                    format!(
                        "add rounds = \"undo\"{undo} to undo them, or rounds = \"keep\" to keep them"
                    ),
                ))
            }
            Some(Rounds::Undo) => {
                let can_undo = steps
                    .clone()
                    .any(|one| one.undo.is_some() || one.plan.is_some());
                let inner = steps.find(|one| one.undo.is_none() && has_inner(one));
                let name = inner.map_or("its steps", Step::name);
                let step = inner.map_or("that has the effect", Step::name);
                (inner.is_some() || !can_undo).then(|| {
                    (
                        format!("has rounds = \"undo\", but nothing undoes {name}"),
                        format!("add an `undo` to the step {step} in this workflow"),
                    )
                })
            }
            _ => None,
        }
    }

    /// True if the failure of a step is a verdict, and not a breakdown.
    fn can_refuse(&self, place: usize) -> bool {
        let is_check =
            |step: &Step| step.vote().is_some() || (step.until.is_some() && step.times == Some(1));
        self.asks(place) || self.steps.get(place).is_some_and(is_check)
    }

    /// The step that ends a refusal of the step `place`, without asking anybody else.
    fn after_refusal(&self, place: usize) -> Option<usize> {
        let mut chain = self
            .with_alternatives(place)
            .skip_while(|one| !self.can_refuse(*one));
        chain.find(|one| !self.can_refuse(*one))
    }

    /// True if the workflow can end well after people have refused, and guards no effect of its own with their answer.
    #[must_use]
    pub fn hides_refusals(&self) -> bool {
        (0..self.steps.len()).any(|place| {
            let guards = |other: usize| {
                (place..other).any(|one| self.acts(one) && !self.is_alternative(one))
            };
            self.asks(place)
                && self
                    .after_refusal(place)
                    .is_some_and(|other| !guards(other))
        })
    }

    /// A step that goes on without the people who refuse, although a later one does not heed their refusal.
    fn ignored_refusal(&self, order: &Order, place: usize, step: &Step) -> Option<Finding> {
        let take = step.take.as_ref().unwrap_or(&Take::All);
        if !self.asks(place) || self.acts(place) || take.needs_all(step.tolerance()) {
            return None;
        }
        let Some(list) = &step.each else {
            return (step.partial && step.take.is_none()).then(|| {
                (
                    "has `partial`, so one approval outweighs all refusals".to_owned(),
                    "remove `partial`, or write take = \"1\" if that is meant".to_owned(),
                )
            });
        };
        let mut later = self.steps.iter().enumerate();
        let (_, next) = later.find(|(other, next)| {
            order.precedes(place, *other) && self.acts(*other) && next.each.as_ref() == Some(list)
        })?;
        Some((
            format!(
                "goes on without the items that people refuse, but {} is done for all of {list}",
                next.name()
            ),
            format!("give {} each = {:?}", next.name(), step.name()),
        ))
    }

    /// A step that is still done after a refusal, although it seems to need the approval.
    fn trap(&self, order: &Order, gate: usize) -> Option<Finding> {
        if self.is_alternative(gate)
            || !self.with_alternatives(gate).any(|one| self.can_refuse(one))
        {
            return None;
        }
        let own = self
            .after_refusal(gate)
            .map(|other| (other, "after a refusal".to_owned()));
        // The `else` of an earlier step can leave the gate out.
        let earlier = (0..gate)
            .filter(|one| order.precedes(*one, gate) && !self.can_refuse(*one) && self.asks(gate));
        let leaps = earlier.filter_map(|one| {
            let mut chain = self
                .with_alternatives(one)
                .take_while(|other| !self.can_refuse(*other));
            Some((
                chain.find(|other| *other > gate)?,
                format!("without asking if {} fails", self.name(one)),
            ))
        });
        own.into_iter()
            .chain(leaps)
            .find_map(|(other, when)| self.exposed(order, (gate, other), &when))
    }

    /// The first such step behind the alternative `other`.
    fn exposed(&self, order: &Order, (gate, other): (usize, usize), when: &str) -> Option<Finding> {
        let alternative = self.name(other);
        let asks = self.with_alternatives(gate).any(|one| self.asks(one));
        // The steps that a refusal leaves out, and those that decide by themselves or follow such a step.
        let (mut guarded, mut deliberate) = (Vec::new(), Vec::new());
        for (place, step) in self.steps.iter().enumerate() {
            if self.is_alternative(place) || !order.precedes(gate, place) {
                continue;
            }
            let mut sources = guarded
                .iter()
                .copied()
                .chain([other])
                .chain((!asks).then_some(gate));
            if place < other || sources.any(|source| step.is_guarded_by(self.name(source))) {
                guarded.push(place);
                continue;
            }
            let before = self.before(place);
            if before.contains(&other)
                || (self.can_refuse(place) && step.guards().next().is_none())
                || deliberate.iter().any(|one| order.precedes(*one, place))
            {
                deliberate.push(place);
                continue;
            }
            let is_next = before.contains(&gate) && asks && !self.asks(place);
            let is_first_effect = self.acts(place) && !guarded.iter().any(|one| self.acts(*one));
            if is_next || is_first_effect || step.undo.is_some() {
                let after = before
                    .iter()
                    .filter(|one| **one != gate)
                    .map(|one| self.name(*one));
                let (name, after) = (step.name(), Vec::from_iter(after.chain([alternative])));
                return Some((
                    format!("goes on with {alternative} {when}, and then still does {name}"),
                    format!(
                        "if {name} needs the approval, move {alternative} behind it, and otherwise give {name} after = {after:?}"
                    ),
                ));
            }
        }
        None
    }
}
