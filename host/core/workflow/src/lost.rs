//! Writes that have taken effect, and whose answers are not whole. Such a step is done, so nothing repeats or replaces it, and its
//! `undo` applies. Only what needs the answer fails.

use crate::answers::{Answers, Lost};
use crate::running::Running;
use crate::step::source;
use crate::take::{Outcome, Take};
use manes_policy::grants::value_at;
use serde_json::Value as Json;

/// Only texts are shortened, so a number or a flag in what is left of an answer is whole.
fn is_whole(value: Option<&Json>) -> bool {
    value.is_some_and(|value| value.is_number() || value.is_boolean())
}

impl Running {
    pub(crate) fn lost(&self) -> Option<Lost> {
        let mut parts = self.parts.iter().filter(|part| part.lost.is_some());
        Some(Lost {
            why: parts.clone().next()?.lost.clone()?,
            has_stand_in: parts.all(|part| part.outcome != Outcome::Done(Json::Null)),
        })
    }

    /// The reason, if the step itself needs an answer that is not whole.
    pub(crate) fn lacks_own_answer(&self) -> Option<String> {
        let Lost { why, .. } = self.lost()?;
        let combines = !matches!(self.step.take, None | Some(Take::All));
        let is_unclear = self
            .step
            .until
            .as_ref()
            .zip(self.answer().ok())
            .is_some_and(|(until, answer)| {
                until
                    .paths()
                    .any(|path| !is_whole(value_at(&answer, &path)))
            });
        (combines || is_unclear || self.step.plan.is_some()).then_some(why)
    }
}

impl Answers {
    /// Checks that the value at a path may be read.
    pub(crate) fn check_whole(&self, path: &str, is_for_agents: bool) -> Result<(), String> {
        let name = source(path);
        match self.lost(name) {
            Some(Lost { why, has_stand_in })
                if !(is_whole(self.find(path)) || (is_for_agents && *has_stand_in)) =>
            {
                Err(format!("it needs the answer of {name}: {why}"))
            }
            _ => Ok(()),
        }
    }
}
