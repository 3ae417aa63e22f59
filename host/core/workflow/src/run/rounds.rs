//! Loops: the next round, and what becomes of the rejected one.

use super::{Phase, Run};
use crate::performer::Performer;
use crate::running::Running;
use crate::step::{Rounds, TIMES, source};
use crate::stop::Stopping;
use std::collections::BTreeSet;

impl Run {
    /// Repeats the steps between an earlier one and this one. Other branches are not repeated.
    pub(super) fn go_back(
        &mut self,
        running: &Running,
        performer: &mut Stopping<impl Performer>,
    ) -> Result<(), String> {
        let (step, by, place) = (&running.step, running.by, running.place);
        let count = self.times.get_mut(place).map_or(0, |times| {
            *times += 1;
            *times
        });
        let until = step.until.as_ref().map(ToString::to_string);
        let why = format!(
            "`{}` does not hold after {count} attempts",
            until.unwrap_or_default()
        );
        let failed = format!("{}: {why}", step.name());
        let steps = self.workflow.loop_of(by, place);
        if count >= step.times.unwrap_or(TIMES) || self.watch.is_repeated(place) {
            let undoes =
                step.rounds == Some(Rounds::Undo) && !self.needs_last_round(by, place, &steps);
            return match !undoes || self.undo.replace(&steps, true, performer) {
                true => self.fail(by, place, &why, performer),
                false => Err(failed),
            };
        }
        match (step.rounds, self.undo.first_of(&steps)) {
            (Some(Rounds::Undo), _) => {
                if !self.undo.replace(&steps, true, performer) {
                    return Err(failed);
                }
            }
            // Only a plan can surprise a loop in this way. A run that is being stopped has gone on, or fails right here.
            (None, Some(name)) if self.workflow.stop.is_none() => {
                return Err(format!(
                    "{failed}, and {name} can be undone; add rounds = \"undo\" or rounds = \"keep\" to the loop"
                ));
            }
            _ => self.undo.keep(&steps, by, performer),
        }
        // The next round may not need the alternative that has made this one leave out steps.
        let left_out = Vec::from_iter(self.skipped.extract_if(.., |(failed, _)| *failed == place));
        for other in steps
            .into_iter()
            .chain(left_out.into_iter().map(|(_, other)| other))
        {
            self.set(other, Phase::Waiting);
            self.watch.passed.remove(&other);
        }
        Ok(())
    }

    /// False if an `else` ends the workflow without a use for the effects of the last round. Without an `else`, all steps are undone anyway.
    fn needs_last_round(&self, by: usize, place: usize, steps: &BTreeSet<usize>) -> bool {
        let workflow = &self.workflow;
        workflow.alternative(by).is_none_or(|other| {
            let has_effect = |name| {
                workflow
                    .place(name)
                    .is_some_and(|one| steps.contains(&one) && workflow.acts(one))
            };
            let mut read = workflow
                .steps
                .get(other)
                .into_iter()
                .flat_map(|step| step.input_paths());
            let goes_on =
                |later: usize| !workflow.is_alternative(later) && workflow.leads_to(place, later);
            read.any(|path| has_effect(source(path)))
                || (other + 1..workflow.steps.len()).any(goes_on)
        })
    }
}
