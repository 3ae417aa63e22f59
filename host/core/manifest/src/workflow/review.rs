//! Finds the steps of a workflow that cannot do what they seem to say.

use super::WorkflowSection;
use super::shapes::Shapes;
use crate::Manifest;
use manes_policy::grants::{Catalog, PEOPLE, Problem, ProblemKind};
use manes_workflow::{Step, Team, Workflow};

const STEPS: &str = "steps";

impl Manifest {
    pub(crate) fn step_problems(
        &self,
        name: &str,
        section: &WorkflowSection,
        catalog: &Catalog,
    ) -> Vec<Problem> {
        let workflow = Workflow {
            team: self.team(name, section),
            ..section.workflow()
        };
        let (faults, shapes) = (workflow.faults(), Shapes::of(self, &workflow));
        let mut problems = Vec::new();
        for (place, step) in workflow.steps.iter().enumerate() {
            let own = faults.iter().filter(|found| found.place == place);
            let found = (own.map(|found| (found.fault.clone(), found.correction.clone())))
                .chain(shapes.wrong_path(place))
                .chain(shapes.wrong_arguments(place, catalog))
                .chain(left_behind(step, &workflow.team))
                .chain(self.blocked_limit(name, section, (&workflow, &workflow.team), place))
                .chain(self.hidden_refusal(&workflow, place));
            problems.extend(found.map(|(fault, correction)| Problem {
                kind: ProblemKind::Misleading,
                key: STEPS,
                rule: step.name().to_owned(),
                fault,
                correction,
            }));
        }
        problems
    }

    /// An effect behind an inner workflow that only asks people, and whose `else` lets it end well after their refusal.
    fn hidden_refusal(&self, workflow: &Workflow, place: usize) -> Option<(String, String)> {
        let step = workflow.steps.get(place)?;
        let inner = step.targets.iter().find(|name| {
            self.workflow.get(*name).is_some_and(|section| {
                let team = self.team(name, section);
                Workflow {
                    team,
                    ..section.workflow()
                }
                .hides_refusals()
            })
        })?;
        let mut later = workflow.steps.iter().enumerate().skip(place + 1);
        let (_, next) = later.find(|(other, next)| {
            (workflow.acts(*other) || next.is_guarded_by(step.name()))
                && !workflow.is_alternative(*other)
                && workflow.leads_to(place, *other)
        })?;
        (!next.is_guarded_by(step.name()) && step.until.is_none()).then(|| {
            (
                format!("ends well after a refusal, because {inner} has an `else`, and then {} is still done", next.name()),
                format!("move that `else` into this workflow, and its step behind {}", next.name()),
            )
        })
    }

    /// A time limit that cannot end its step while a question in another branch is open.
    fn blocked_limit(
        &self,
        name: &str,
        section: &WorkflowSection,
        (workflow, team): (&Workflow, &Team),
        place: usize,
    ) -> Option<(String, String)> {
        workflow.steps.get(place)?.within?;
        let is_beside = |(other, step): (usize, &Step)| {
            step.targets.iter().any(|target| target.starts_with(PEOPLE))
                && !workflow.leads_to(place, other)
                && !workflow.leads_to(other, place)
        };
        let has_question =
            team.asks_as.is_none() && workflow.steps.iter().enumerate().any(is_beside);
        let obstacle = self
            .obstacle_to_tasks(name, section)
            .filter(|_| has_question)?;
        Some((
            format!("cannot end in time while a question is open, because {obstacle}"),
            "move the question into a workflow of its own".to_owned(),
        ))
    }
}

/// An inner workflow whose effects stay although `else` replaces it.
fn left_behind(step: &Step, team: &Team) -> Option<(String, String)> {
    let may_be_cut_off = step.within.is_some() || step.until.is_some() || step.has_several();
    let mut inner = step.targets.iter();
    let inner = inner.find(|target| team.undoing.contains(*target))?;
    (may_be_cut_off && step.otherwise.is_some() && step.undo.is_none()).then(|| {
        (
            format!(
                "can be replaced by its `else` after {inner} has acted, and nothing undoes that"
            ),
            "give the step an `undo`".to_owned(),
        )
    })
}

#[cfg(test)]
mod tests;
