//! One target of a step with its input, and what people have made of that input.

use crate::correction::{Correction, Origin};
use crate::performer::Change;
use crate::take::Outcome;
use crate::target::Target;
use manes_policy::grants::PEOPLE;
use serde_json::{Map, Value as Json};
use std::rc::Rc;

/// One part of a step: a target with its input.
pub(crate) struct Part {
    pub(crate) target: String,
    /// The place of its input among those of the step.
    pub(crate) item: usize,
    /// The agent that was chosen for it.
    pub(crate) to: Option<String>,
    pub(crate) input: Json,
    /// The input as it is now, if people have changed it since the part began.
    pub(crate) current: Option<Json>,
    /// The answers with which its agent began, if people have changed them since. Its `undo` needs the old values.
    pub(crate) known: Option<Rc<Map<String, Json>>>,
    pub(crate) origins: Vec<Origin>,
    /// The number of its votes.
    pub(crate) weight: usize,
    pub(crate) task: Option<String>,
    pub(crate) outcome: Outcome,
    /// True for people, and for a workflow that asks them.
    pub(crate) asks: bool,
    /// True for a workflow in which people can change the input.
    pub(crate) may_change: bool,
    /// How people have changed the input inside that workflow, or at the question of a rule.
    pub(crate) changes: Option<Change>,
    /// True once the run has taken over what people have changed in it.
    pub(crate) is_absorbed: bool,
    /// See [`crate::TaskEvent::is_checked`].
    pub(crate) is_checked: bool,
    /// Why its answer is not whole, although it has taken effect.
    pub(crate) lost: Option<String>,
    /// False if a fork has inherited it.
    pub(crate) is_own: bool,
    /// True if it was cancelled at its time limit.
    pub(crate) is_late: bool,
    /// Its place among the things to undo, and whether that entry is final.
    pub(crate) entry: Option<usize>,
    pub(crate) is_noted: bool,
}

impl Part {
    pub(crate) fn is_question(&self) -> bool {
        self.target.starts_with(PEOPLE)
    }

    pub(crate) fn is_agent(&self) -> bool {
        matches!(Target::of(&self.target), Target::Topic(_))
    }

    /// True if it has not begun.
    pub(crate) fn is_pending(&self) -> bool {
        self.outcome == Outcome::Open && self.task.is_none()
    }

    /// What people have approved, if this part has asked them.
    pub(crate) fn correction(&self) -> Option<Correction> {
        let changed = match &self.outcome {
            Outcome::Done(answer) if self.is_question() => answer,
            Outcome::Done(_) => &self.changes.as_ref()?.values,
            _ => {
                &self
                    .changes
                    .as_ref()
                    .filter(|change| change.is_returned)?
                    .values
            }
        };
        Some(Correction {
            shown: self.input.clone(),
            changed: changed.clone(),
            origins: self.origins.clone(),
        })
    }

    /// The same, unless the run has taken it over.
    pub(crate) fn new_correction(&self) -> Option<Correction> {
        (!self.is_absorbed).then(|| self.correction())?
    }

    pub(crate) fn is_returned(&self) -> bool {
        self.changes
            .as_ref()
            .is_some_and(|change| change.is_returned)
    }

    /// The input that further changes apply to.
    pub(crate) fn current_mut(&mut self) -> &mut Json {
        match self.is_pending() {
            true => &mut self.input,
            false => self.current.get_or_insert_with(|| self.input.clone()),
        }
    }

    /// The input with the changes of its own people.
    pub(crate) fn approved(&self) -> Result<Json, String> {
        let mut input = self.input.clone();
        let changed = self.correction().map(|own| own.apply_to(&mut input));
        changed.transpose().map(|_| input)
    }

    /// True if its people have approved other values than the current ones.
    pub(crate) fn is_outdated(&self) -> bool {
        let differs = |current: &Json| self.approved().is_ok_and(|approved| approved != *current);
        self.asks
            && matches!(self.outcome, Outcome::Done(_))
            && self.current.as_ref().is_some_and(differs)
    }

    /// Lets it begin again, with the current input.
    pub(crate) fn restart(&mut self) {
        if let Some(current) = self.current.take() {
            self.input = current;
        }
        (self.outcome, self.task, self.changes) = (Outcome::Open, None, None);
        (self.is_absorbed, self.is_noted, self.known) = (false, false, None);
    }

    /// The outcome and its weight. The field `by` of an answer has the name of the agent, if the step has chosen it.
    pub(crate) fn signed(&self) -> (Outcome, usize) {
        let mut outcome = self.outcome.clone();
        if let (Some(to), Outcome::Done(Json::Object(fields))) = (&self.to, &mut outcome) {
            fields.insert("by".to_owned(), Json::String(to.clone()));
        }
        (outcome, self.weight)
    }
}
