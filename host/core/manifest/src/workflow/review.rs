//! Finds the steps of a workflow that cannot do what they seem to say.

use super::WorkflowSection;
use crate::Manifest;
use crate::did_you_mean::suggest;
use manes_policy::grants::{Catalog, PEOPLE, Problem, ProblemKind};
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
                .chain(wrong_arguments(step, catalog))
                .chain(left_behind(step, &team))
                .chain(self.blocked_limit(name, section, (&workflow, &team), place))
                .chain(trap(&workflow, &team, place));
            others.for_each(|found| report(ProblemKind::Misleading, found));
        }
        problems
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

/// The first argument that a tool of a step requires in vain, or gets although it does not take it.
fn wrong_arguments(step: &Step, catalog: &Catalog) -> Option<(String, String)> {
    let names = |paths: &Names| match paths {
        Names::Many(paths) => {
            let last = paths.iter().filter_map(|path| path.rsplit('.').next());
            Some(Vec::from_iter(last.map(str::to_owned)))
        }
        Names::One(_) => None,
    };
    let mut given = match &step.with {
        Some(paths) => names(paths),
        None => (step.input.as_ref().and_then(Json::as_object))
            .map(|fields| fields.keys().cloned().collect()),
    };
    if let Some(given) = &mut given {
        given.extend(step.each.as_ref().map(|_| "item".to_owned()));
    }
    let undone = step.undo_with.as_ref().map_or_else(|| given.clone(), names);
    let calls = step.targets.iter().map(|tool| (tool, &given));
    let mut calls = calls.chain(step.undo.iter().map(|tool| (tool, &undone)));
    calls.find_map(|(tool, given)| {
        let ((server, name), given) = (tool.split_once('/')?, given.as_ref()?);
        let schema = catalog.get(server)?.get(name)?;
        let required = schema.get("required").and_then(Json::as_array);
        let mut required = required.into_iter().flatten().filter_map(Json::as_str);
        if let Some(missing) = required.find(|name| given.iter().all(|own| own != name)) {
            return Some((
                format!("gives {tool} no {missing}, which it requires"),
                format!("add a path or a field that ends in {missing}"),
            ));
        }
        let known = schema.get("properties")?.as_object()?;
        let is_open = schema
            .get("additionalProperties")
            .is_some_and(|more| more != false);
        let unknown = given.iter().find(|name| !known.contains_key(*name));
        let unknown =
            unknown.filter(|_| !is_open && !known.is_empty() && !tool.starts_with(PEOPLE))?;
        let advice = suggest(unknown, known.keys().map(String::as_str));
        Some((
            format!("gives {tool} the argument {unknown}, which it does not take"),
            advice.strip_prefix("; ").unwrap_or("remove it").to_owned(),
        ))
    })
}

/// An inner workflow whose effects stay although `else` replaces it.
fn left_behind(step: &Step, team: &Team) -> Option<(String, String)> {
    let may_be_cut_off = step.within.is_some() || step.until.is_some();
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
    let next = workflow.steps.get(next).filter(|next| {
        let mut paths = next.condition.iter().flat_map(Test::sources);
        !paths.any(|source| source == step.name() || source == alternative.name())
    })?;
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
             [role.sorry]\nprompt = 'p'\n[people.boss]\n[mcp.shop]\ncommand = ['shop']\n\
             [workflow.inner]\nsteps = [{{ do = 'pay', undo = 'sorry' }}]\n\
             [workflow.bill]\nbudget = ['9 events per flow']\nsteps = [{steps}]"
        );
        let buy = serde_json::json!({ "properties": { "amount": {} } });
        let tools = manes_policy::grants::Functions::from([("buy".to_owned(), buy)]);
        let manifest = Manifest::parse(&text, Path::new("/")).unwrap();
        manifest
            .rule_problems(&Catalog::from([("shop".to_owned(), tools.into())]))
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
            (
                "{ do = 'people/boss', else = 'sorry' }, { do = 'sorry' }, { do = 'pay', if = 'event.amount > 0' }",
                "still does pay",
            ),
            (
                "{ do = 'inner', within = '2s', else = 'pay' }, { do = 'pay' }",
                "nothing undoes that",
            ),
            (
                "{ do = 'shop/buy', input = { amout = 1 } }",
                "did you mean amount?",
            ),
            (
                "{ do = 'pay', undo = 'shop/buy', undo_with = ['event.amout'] }",
                "did you mean amount?",
            ),
            (
                "{ do = 'people/boss' }, { do = 'pay', after = [], within = '2s' }",
                "a budget counts events",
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
