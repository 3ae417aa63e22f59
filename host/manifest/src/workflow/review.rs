//! Finds the steps of a workflow that cannot do what they seem to say.

use super::WorkflowSection;
use crate::Manifest;
use crate::did_you_mean::suggest;
use manes_policy::grants::{Catalog, Problem, ProblemKind};
use manes_policy::topic::Topic;
use manes_workflow::{AnswerShape, Names, Step, Take, Team, Test, Workflow};
use serde_json::Value as Json;

const STEPS: &str = "steps";

impl Manifest {
    /// Only a question whose condition can never hold counts as void.
    pub(crate) fn step_problems(
        &self,
        name: &str,
        section: &WorkflowSection,
        catalog: &Catalog,
    ) -> Vec<Problem> {
        let (workflow, team) = (section.workflow(), self.team(name, section));
        let mut problems = Vec::new();
        for (place, step) in workflow.steps.iter().enumerate() {
            let mut report = |kind, (fault, correction)| {
                let rule = step.name().to_owned();
                problems.push(Problem {
                    kind,
                    key: STEPS,
                    rule,
                    fault,
                    correction,
                });
            };
            let slip = |path: &str| {
                let (source, rest) = path.split_once('.')?;
                let source = workflow.steps.get(workflow.place(source)?)?;
                let is_whole = source.plan.is_none() && source.otherwise.is_none();
                self.slip(source, rest, path).filter(|_| is_whole)
            };
            let asks = step.targets.iter().any(|target| team.asks(target));
            for found in step
                .condition
                .iter()
                .flat_map(Test::needed_paths)
                .filter_map(|path| slip(&path))
            {
                report(
                    if asks {
                        ProblemKind::Void
                    } else {
                        ProblemKind::Misleading
                    },
                    found,
                );
            }
            let own = own_paths(step).into_iter().filter(|_| step.plan.is_none());
            let others = step
                .paths()
                .filter_map(|path| slip(path))
                .chain(own.filter_map(|path| self.slip(step, &path, &path)))
                .chain(missing_argument(step, catalog))
                .chain(trap(&workflow, &team, place));
            others.for_each(|found| report(ProblemKind::Misleading, found));
        }
        problems
    }

    /// The forms of the answers of a step's parts. `None` unless only roles with `answer` do it.
    fn shapes(&self, step: &Step) -> Option<Vec<&AnswerShape>> {
        let topics: Vec<Topic> = step
            .targets
            .iter()
            .map(|target| target.parse().ok().filter(|_| !target.contains('/')))
            .collect::<Option<_>>()?;
        let takers = self.agent.iter().filter(|(_, agent)| {
            agent
                .subscribe
                .iter()
                .any(|pattern| topics.iter().any(|topic| pattern.matches(topic)))
        });
        takers
            .map(|(name, _)| self.role.get(name)?.answer.as_ref())
            .collect()
    }

    /// The fault and its correction, if no answer of `step` can have the path `rest`.
    fn slip(&self, step: &Step, rest: &str, written: &str) -> Option<(String, String)> {
        let names = Vec::from_iter(
            rest.split('.')
                .filter(|name| name.parse::<usize>().is_err()),
        );
        let shapes = self
            .shapes(step)
            .filter(|_| step.to.is_none() || names != ["by"])?;
        let lacks: Vec<_> = shapes
            .iter()
            .map(|shape| lack(shape, &names))
            .collect::<Option<_>>()?;
        let (name, known) = lacks.first()?;
        let correction = match suggest(name, known.iter().copied()).strip_prefix("; ") {
            Some(advice) => advice.to_owned(),
            None if known.is_empty() => "that value has no fields".to_owned(),
            None => format!("there are: {}", known.join(", ")),
        };
        Some((
            format!(
                "reads {written}, but the `answer` of {} has no {name}",
                step.name()
            ),
            correction,
        ))
    }
}

/// The first of these names that a shape lacks, with the fields in its place. A list stands for its items.
fn lack<'a>(shape: &'a AnswerShape, names: &[&'a str]) -> Option<(&'a str, Vec<&'a str>)> {
    let (name, rest) = names.split_first().filter(|(name, _)| !name.is_empty())?;
    match shape {
        AnswerShape::List([item]) => lack(item, names),
        AnswerShape::Simple(_) => Some((name, Vec::new())),
        AnswerShape::Object(fields) => match fields.get(*name) {
            Some(field) => lack(field, rest),
            None => Some((name, fields.keys().map(String::as_str).collect())),
        },
    }
}

/// The paths that `until` and `take` read in the step's own answers.
fn own_paths(step: &Step) -> Vec<String> {
    let mut paths = Vec::from_iter(step.until.iter().flat_map(Test::needed_paths));
    match &step.take {
        Some(Take::Agree(_, test)) => paths.extend(test.needed_paths()),
        Some(Take::Most(path) | Take::Least(path) | Take::Greatest(path) | Take::Sum(path)) => {
            paths.push(path.clone())
        }
        _ => {}
    }
    paths
}

/// An argument that a tool requires, and that the list in `with` does not give.
fn missing_argument(step: &Step, catalog: &Catalog) -> Option<(String, String)> {
    let Some(Names::Many(paths)) = &step.with else {
        return None;
    };
    let given = paths.iter().filter_map(|path| path.rsplit('.').next());
    let given = Vec::from_iter(given.chain(step.each.as_ref().map(|_| "item")));
    step.targets.iter().find_map(|tool| {
        let (server, name) = tool.split_once('/')?;
        let required = catalog
            .get(server)?
            .get(name)?
            .get("required")?
            .as_array()?;
        let missing = required
            .iter()
            .filter_map(Json::as_str)
            .find(|name| !given.contains(name))?;
        Some((
            format!("gives {tool} no {missing}, which it requires"),
            format!("add a path to `with` that ends in {missing}"),
        ))
    })
}

/// A tool that the workflow still calls after people have refused, although it seems to need their approval.
fn trap(workflow: &Workflow, team: &Team, place: usize) -> Option<(String, String)> {
    let asks = |step: &Step| step.targets.iter().any(|target| team.asks(target));
    let other = workflow.alternative(place)?;
    let (step, alternative) = (workflow.steps.get(place)?, workflow.steps.get(other)?);
    let follows =
        |later: &usize| !workflow.is_alternative(*later) && workflow.leads_to(place, *later);
    let next = (place + 1..workflow.steps.len())
        .find(follows)
        .filter(|next| *next > other)?;
    let next = workflow
        .steps
        .get(next)
        .filter(|next| next.condition.is_none())?;
    (asks(step) && !asks(alternative) && !asks(next)).then(|| {
        let (alternative, next) = (alternative.name(), next.name());
        (
            format!("goes on with {alternative} after a refusal, and then still does {next}"),
            format!("if {next} needs the approval, move {alternative} behind it"),
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::path::Path;

    fn problems(steps: &str) -> Vec<String> {
        let text = format!(
            "[role.reader]\nprompt = 'p'\nanswer = {{ amount = 'number', items = [{{ name = 'text' }}] }}\n[role.pay]\nprompt = 'p'\n\
             [role.sorry]\nprompt = 'p'\n[people.boss]\n[workflow.bill]\nsteps = [{steps}]"
        );
        let manifest = Manifest::parse(&text, Path::new("/")).unwrap();
        manifest
            .rule_problems(&Catalog::new())
            .iter()
            .map(ToString::to_string)
            .collect()
    }

    #[test]
    fn wrong_paths_and_a_payment_after_a_refusal_are_reported() {
        for (steps, words) in [
            (
                "{ do = 'reader' }, { do = 'people/boss', if = 'reader.total > 9' }",
                "has no total",
            ),
            (
                "{ do = 'reader' }, { do = 'pay', with = 'reader.items.0.nam' }",
                "did you mean name?",
            ),
            (
                "{ do = 'reader', each = 'event', take = 'sum price' }",
                "has no price",
            ),
            (
                "{ do = 'reader', until = 'amount.cents = 0' }",
                "has no fields",
            ),
            (
                "{ do = 'people/boss', else = 'sorry' }, { do = 'sorry' }, { do = 'pay' }",
                "still does pay",
            ),
        ] {
            let found = problems(steps);
            assert!(
                found.len() == 1 && found.concat().contains(words),
                "{found:?}"
            );
        }
        let right = "{ do = 'reader', to = 'best' }, { do = 'people/boss', if = 'reader.items.name = a', else = 'sorry' }, \
                     { do = 'pay', with = ['reader.by', 'reader.amount'] }, { do = 'sorry' }";
        assert_eq!(problems(right), [""; 0]);
    }
}
