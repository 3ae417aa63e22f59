//! The answers so far, and the parts of the next step: what each target gets, and which agent does it.

use crate::correction::{Approvals, Correction, Origin};
use crate::note::{StepNote, StepOutcome, shown};
use crate::part::Part;
use crate::performer::Performer;
use crate::recipient::{Peer, Recipient, chosen, take_best};
use crate::step::{Names, Step, Workflow, source};
use crate::take::Outcome;
use crate::target::Target;
use manes_policy::grants::{EVENT, PEOPLE, Truth, seen_at, value_at};
use serde_json::{Map, Value as Json};
use std::collections::BTreeMap;
use std::rc::Rc;

/// Why the answer of a step is not whole.
#[derive(Clone)]
pub(crate) struct Lost {
    pub(crate) why: String,
    /// True if each answer has a form that says what it lacks, so that agents may get it.
    pub(crate) has_stand_in: bool,
}

/// The agents that perform the parts of a step with one topic.
enum Choice {
    /// All subscribers work on the same task.
    Any,
    /// The agent with this name.
    One(String),
    /// Each of these agents.
    All(Vec<Peer>),
    /// The best of these agents. Its load grows with each part.
    Best(Vec<Peer>),
}

/// The work of agents for a step.
#[derive(Clone)]
pub(crate) struct Work {
    /// The tasks of the answer.
    pub(crate) tasks: Vec<String>,
    pub(crate) answer: Json,
    pub(crate) lost: Option<Lost>,
}

/// Refuses a single value for a tool that would ignore it, and so run without its argument. `with` are the paths of that value.
pub(crate) fn check_single_value(
    target: &str,
    with: Option<&Names>,
    performer: &mut impl Performer,
) -> Result<(), String> {
    let is_tool = matches!(Target::of(target), Target::Tool(_)) && !target.starts_with(PEOPLE);
    match with {
        _ if !is_tool || performer.takes_single_value(target) => Ok(()),
        Some(Names::One(path)) => Err(format!(
            "{path} is a single value, and {target} takes arguments with names; write [{path:?}] to pass it under its name"
        )),
        _ => Err(format!(
            "an item of the list is a single value, and {target} takes arguments with names; list objects with those fields"
        )),
    }
}

/// The event and the answers of a workflow.
pub(crate) struct Answers {
    pub(crate) workflow: Rc<Workflow>,
    /// By the names of the steps. People can correct them.
    pub(crate) known: Map<String, Json>,
    /// The work behind the answers, by the names of the steps.
    work: BTreeMap<String, Work>,
    pub(crate) approvals: Approvals,
}

impl Answers {
    pub(crate) fn new(workflow: Rc<Workflow>, event: Json) -> Self {
        Self {
            workflow,
            known: Map::from_iter([(EVENT.to_owned(), event)]),
            work: BTreeMap::new(),
            approvals: Approvals::default(),
        }
    }

    pub(crate) fn event(&self) -> &Json {
        self.known.get(EVENT).unwrap_or(&Json::Null)
    }

    pub(crate) fn lost(&self, name: &str) -> Option<&Lost> {
        self.work.get(name)?.lost.as_ref()
    }

    /// Adds the answer of the step `by` under its name, and under the name of the step that it replaces.
    pub(crate) fn add(&mut self, by: usize, place: usize, work: &Work) {
        self.remove(self.workflow.alternative(by).unwrap_or(by));
        for name in [place, by].map(|place| self.workflow.name(place)) {
            self.known.insert(name.to_owned(), work.answer.clone());
            self.work.insert(name.to_owned(), work.clone());
        }
    }

    /// Removes what a step and its alternatives have answered in an earlier round.
    pub(crate) fn remove(&mut self, place: usize) {
        for place in self.workflow.with_alternatives(place) {
            self.known.remove(self.workflow.name(place));
            self.work.remove(self.workflow.name(place));
        }
    }

    /// Runs the tasks of a step again. The answer is the proven one, so the next step gets it.
    pub(crate) fn prove(&self, step: &str, performer: &mut impl Performer) -> Result<Json, String> {
        let Some(Work { tasks, answer, .. }) =
            self.work.get(step).filter(|work| !work.tasks.is_empty())
        else {
            return Err(format!("no agent has done {step}, so it cannot be proven"));
        };
        performer.prove(tasks)?;
        Ok(answer.clone())
    }

    /// Checks the conditions of a step, and notes why it is skipped.
    ///
    /// # Errors
    /// It is unclear whether the step is to be done. No `else` may follow.
    pub(crate) fn is_wanted(
        &self,
        place: usize,
        performer: &mut impl Performer,
    ) -> Result<bool, String> {
        let Some(step) = self.workflow.steps.get(place) else {
            return Ok(true);
        };
        let whole = step
            .guard_paths()
            .try_for_each(|path| self.check_whole(&path, false));
        match whole.map_or_else(Truth::Unknown, |()| step.truth(&self.known)) {
            Truth::True => Ok(true),
            Truth::Unknown(why) => Err(format!("{}: {why}", step.name())),
            Truth::False => {
                let seen = |path: String| {
                    let (name, rest) = path.split_once('.').unwrap_or((&path, ""));
                    let value = seen_at(self.known.get(name)?, rest)?;
                    Some((path, shown(value)))
                };
                performer.note(&StepNote {
                    step: step.name(),
                    outcome: StepOutcome::Skipped {
                        condition: step.guard_text().trim_start_matches("if ").to_owned(),
                        values: step.guard_paths().filter_map(seen).collect(),
                    },
                });
                Ok(false)
            }
        }
    }

    /// The input that `with` gives.
    fn select<'a>(
        paths: &Names,
        find: impl Fn(&str) -> Result<Option<&'a Json>, String>,
    ) -> Result<Json, String> {
        let paths = match paths {
            Names::One(path) => return Ok(find(path)?.cloned().unwrap_or_default()),
            Names::Many(paths) => paths,
        };
        let mut fields = Map::new();
        for path in paths {
            let name = path.rsplit('.').next().unwrap_or(path);
            fields.extend(find(path)?.map(|value| (name.to_owned(), value.clone())));
        }
        Ok(Json::Object(fields))
    }

    /// The same for `undo_with`, where the name of the step stands for the answer of one part. `earlier` replaces the answers.
    pub(crate) fn select_after(
        &self,
        paths: &Names,
        step: &Step,
        answer: Option<&Json>,
        (earlier, corrections): (Option<&Map<String, Json>>, &[Correction]),
    ) -> Result<Json, String> {
        if earlier.is_some() || !corrections.is_empty() {
            let mut corrected = Self::new(self.workflow.clone(), Json::Null);
            corrected.known.clone_from(earlier.unwrap_or(&self.known));
            corrected.work.clone_from(&self.work);
            for correction in corrections {
                correction.apply(&mut corrected.known)?;
            }
            return corrected.select_after(paths, step, answer, (None, &[]));
        }
        Self::select(paths, |path| {
            match path.split_once('.').unwrap_or((path, "")) {
                (name, rest) if name == step.name() => {
                    let found = answer.and_then(|answer| value_at(answer, rest));
                    found.map(Some).ok_or_else(|| format!("{path} is missing"))
                }
                _ => self
                    .check_whole(path, false)
                    .and_then(|()| self.input(path)),
            }
        })
    }

    /// The value at a path that begins with the name of an answer.
    pub(crate) fn find(&self, path: &str) -> Option<&Json> {
        let (name, rest) = path.split_once('.').unwrap_or((path, ""));
        self.known.get(name).and_then(|value| value_at(value, rest))
    }

    /// Like [`Answers::find`]. A step that has no answer yet has no value.
    fn input(&self, path: &str) -> Result<Option<&Json>, String> {
        match self.find(path) {
            None if self.known.contains_key(source(path)) => Err(format!("{path} is missing")),
            found => Ok(found),
        }
    }

    /// The parts of a step: one for each input, target and chosen agent.
    pub(crate) fn parts(
        &self,
        step: &Step,
        (place, is_checked): (usize, bool),
        performer: &mut impl Performer,
    ) -> Result<Vec<Part>, String> {
        let is_tool = |target: &String| matches!(Target::of(target), Target::Tool(_));
        let is_for_agents = !step.targets.iter().any(is_tool);
        for origin in self.origins(step, place, 0) {
            self.check_whole(&origin.path, is_for_agents)?;
        }
        let mut choices = Vec::new();
        for target in step.targets.iter() {
            choices.push((target, self.choice(step.to.as_ref(), target, performer)?));
        }
        let mut parts = Vec::new();
        let inputs = self.inputs(step, place)?;
        if (step.with.is_some() || step.each.is_some()) && !inputs.iter().all(Json::is_object) {
            (step.targets.iter())
                .try_for_each(|target| check_single_value(target, step.with.as_ref(), performer))?;
        }
        for (index, input) in inputs.into_iter().enumerate() {
            for (target, choice) in &mut choices {
                let part = |to: Option<String>| Part {
                    target: target.clone(),
                    item: index,
                    weight: step.weight(target, to.as_deref()),
                    to,
                    input: input.clone(),
                    current: None,
                    known: None,
                    origins: self.origins(step, place, index),
                    task: None,
                    outcome: Outcome::Open,
                    asks: self.workflow.team.asks(target),
                    may_change: self.workflow.team.may_change(target),
                    changes: None,
                    is_absorbed: false,
                    is_checked: is_checked && self.workflow.team.may_change(target),
                    lost: None,
                    is_own: true,
                    is_late: false,
                    entry: None,
                    is_noted: false,
                };
                match choice {
                    Choice::Any => parts.push(part(None)),
                    Choice::One(agent) => parts.push(part(Some(agent.clone()))),
                    Choice::All(peers) => {
                        parts.extend(peers.iter().map(|peer| part(Some(peer.name.clone()))));
                    }
                    Choice::Best(peers) => parts.push(part(take_best(peers))),
                }
            }
        }
        Ok(parts)
    }

    /// Finds the agents that can perform a step.
    fn choice(
        &self,
        to: Option<&Recipient>,
        topic: &str,
        performer: &mut impl Performer,
    ) -> Result<Choice, String> {
        let mut peers = || match performer.peers(topic)? {
            peers if peers.is_empty() => {
                Err(format!("no agent subscribes to {topic} and is ready"))
            }
            peers => Ok(peers),
        };
        Ok(match to {
            None => Choice::Any,
            Some(Recipient::All) => Choice::All(peers()?),
            Some(Recipient::Best) => Choice::Best(peers()?),
            Some(Recipient::At(path)) => match self.input(path)? {
                Some(Json::String(name)) => Choice::One(name.clone()),
                _ => return Err(format!("{path} is not the name of an agent")),
            },
            Some(Recipient::Shares(shares)) => {
                let (ready, number) = (performer.peers(topic)?, performer.flow_number());
                let is_ready = |name: &str| ready.iter().any(|peer| peer.name == name);
                let first = chosen(shares, number);
                let mut others = shares.clone();
                others.retain(|name, _| is_ready(name));
                // A pause moves only the threads of the paused agent. If all are paused, the task waits.
                let chosen = first
                    .filter(|name| is_ready(name))
                    .or_else(|| chosen(&others, number.rotate_left(32)))
                    .or(first);
                Choice::One(chosen.unwrap_or_default().to_owned())
            }
        })
    }

    /// The input of a step: one value for each part.
    fn inputs(&self, step: &Step, place: usize) -> Result<Vec<Json>, String> {
        let given = match &step.with {
            None => step.input.clone(),
            Some(paths) => Some(Self::select(paths, |path| self.input(path))?),
        };
        let Some(each) = &step.each else {
            return Ok(vec![given.unwrap_or_else(|| self.before(place))]);
        };
        let Some(Json::Array(items)) = self.find(each) else {
            return Err(format!("{each} is not a list"));
        };
        let input = |item: &Json| match &given {
            None => item.clone(),
            Some(Json::Object(fields)) => {
                let mut fields = fields.clone();
                fields.insert("item".to_owned(), item.clone());
                Json::Object(fields)
            }
            Some(other) => serde_json::json!({ "with": other, "item": item }),
        };
        Ok(items.iter().map(input).collect())
    }

    /// Where the input with this index comes from. It mirrors [`Answers::inputs`].
    fn origins(&self, step: &Step, place: usize, index: usize) -> Vec<Origin> {
        let named = |path: &str| Origin::field(path.rsplit('.').next().unwrap_or(path), path);
        let item = step.each.as_ref().map(|each| format!("{each}.{index}"));
        let mut origins = match (&step.with, &item) {
            (None, _) if step.input.is_some() => Vec::new(),
            (None, Some(item)) => return vec![Origin::whole(item)],
            (None, None) => match self.names_before(place).as_slice() {
                [name] => vec![Origin::whole(name)],
                names => names.iter().map(|name| named(name)).collect(),
            },
            (Some(Names::Many(paths)), _) => paths.iter().map(|path| named(path)).collect(),
            (Some(Names::One(path)), None) => vec![Origin::whole(path)],
            (Some(Names::One(path)), Some(_)) => match self.find(path) {
                Some(Json::Object(fields)) => fields
                    .keys()
                    .map(|name| named(&format!("{path}.{name}")))
                    .collect(),
                _ => vec![Origin::field("with", path)],
            },
        };
        if let Some(item) = item {
            origins.retain(|origin| origin.field.as_deref() != Some("item"));
            origins.push(Origin::field("item", &item));
        }
        origins
    }

    /// The answers of the steps before this one.
    fn before(&self, place: usize) -> Json {
        let answer = |name: &str| self.known.get(name).cloned().unwrap_or_default();
        match self.names_before(place).as_slice() {
            [name] => answer(name),
            names => names.iter().map(|name| (*name, answer(name))).collect(),
        }
    }

    /// The steps before this one, or else the event. A skipped step stands for the steps before it.
    fn names_before(&self, place: usize) -> Vec<&str> {
        let mut found = Vec::new();
        let mut places = self.workflow.before(place);
        while let Some(place) = places.pop() {
            let name = self.workflow.name(place);
            if !self.known.contains_key(name) {
                places.extend(self.workflow.before(place));
            } else if !found.contains(&name) {
                found.push(name);
            }
        }
        if found.is_empty() {
            found.push(EVENT);
        }
        found
    }
}
