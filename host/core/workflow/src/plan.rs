//! Steps that an agent plans while the workflow runs.

use crate::step::{Names, Step, Workflow};
use crate::team::Team;
use serde::Deserialize;
use serde_json::Value as Json;
use std::collections::BTreeSet;

/// The most steps of a plan.
const STEPS_MAX: usize = 100;

/// A step in an answer.
#[derive(Deserialize)]
#[serde(untagged)]
enum PlannedStep {
    /// Only a target.
    Target(String),
    Whole(Box<Step>),
}

/// The answer of a planner.
#[derive(Deserialize)]
#[serde(untagged)]
enum Plan {
    Steps(Vec<PlannedStep>),
    Object { steps: Vec<PlannedStep> },
}

impl Workflow {
    /// Reads the steps in the answer of a planner. They may only use the `allowed` targets.
    pub(crate) fn planned(answer: &Json, allowed: &Names, team: &Team) -> Result<Self, String> {
        let plan: Plan = serde_json::from_value(answer.clone()).map_err(|_| {
            "the answer is not a plan; it needs steps, as in [{ \"do\": \"search\" }]".to_owned()
        })?;
        let (Plan::Steps(steps) | Plan::Object { steps }) = plan;
        if steps.len() > STEPS_MAX {
            let count = steps.len();
            return Err(format!(
                "the plan has {count} steps; at most {STEPS_MAX} are possible"
            ));
        }
        let mut names = BTreeSet::new();
        // The same target can occur several times.
        let step = |(place, step)| {
            let (step, is_named) = match step {
                PlannedStep::Target(target) => (Step::new(target), false),
                PlannedStep::Whole(step) => {
                    let is_named = names.insert(step.name().to_owned()) || step.name.is_some();
                    (*step, is_named)
                }
            };
            match is_named {
                true => step,
                false => Step {
                    name: Some(format!("step{place}")),
                    ..step
                },
            }
        };
        let workflow = Self {
            steps: (1..).zip(steps).map(step).collect(),
            team: team.clone(),
            ..Self::default()
        };
        let targets = workflow.steps.iter();
        let mut targets = targets.flat_map(|step| step.targets.iter().chain(&step.undo));
        let is_allowed = |target: &String| allowed.iter().any(|one| one == target);
        if let Some(other) = targets.find(|target| !is_allowed(target)) {
            let allowed: Vec<&str> = allowed.iter().map(String::as_str).collect();
            let allowed = allowed.join(", ");
            return Err(format!(
                "the plan uses {other:?}, and `plan` allows only {allowed}"
            ));
        }
        drop(targets);
        if workflow.steps.iter().any(|step| step.plan.is_some()) {
            return Err("a planned step cannot have a plan of its own".to_owned());
        }
        if !workflow.steps.is_empty() {
            workflow
                .check()
                .map_err(|why| format!("the plan is invalid: {why}"))?;
        }
        match workflow.faults().first() {
            Some(found) => {
                let step = workflow.name(found.place);
                Err(format!("the plan is invalid: step {step} {}", found.fault))
            }
            None => Ok(workflow),
        }
    }
}
