//! The answers so far, and the parts of the next step: what each target gets, and which agent does it.

use crate::condition::Test;
use crate::correction::{Approvals, Correction, Origin};
use crate::performer::Performer;
use crate::recipient::{Peer, Recipient, chosen, take_best};
use crate::step::{EVENT, Names, Step, Workflow};
use crate::take::{Outcome, at};
use manes_policy::grants::PEOPLE;
use serde_json::{Map, Value as Json};
use std::collections::BTreeMap;

/// One part of a step: a target with its input.
pub(crate) struct Part {
    pub(crate) target: String,
    /// The agent that was chosen for it.
    pub(crate) to: Option<String>,
    pub(crate) input: Json,
    pub(crate) origins: Vec<Origin>,
    /// The number of its votes.
    pub(crate) weight: usize,
    pub(crate) task: Option<String>,
    pub(crate) outcome: Outcome,
}

impl Part {
    /// What people have approved, if this part has asked them.
    pub(crate) fn correction(&self) -> Option<Correction> {
        let Outcome::Done(answer) = &self.outcome else {
            return None;
        };
        self.target.starts_with(PEOPLE).then(|| Correction {
            shown: self.input.clone(),
            changed: answer.clone(),
            origins: self.origins.clone(),
        })
    }

    /// The outcome and its weight. The field `by` of an answer has the name of the agent, if the step has chosen it.
    pub(crate) fn signed(mut self) -> (Outcome, usize) {
        if let (Some(to), Outcome::Done(Json::Object(fields))) = (self.to, &mut self.outcome) {
            fields.insert("by".to_owned(), Json::String(to));
        }
        (self.outcome, self.weight)
    }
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
}

/// The event and the answers of a workflow.
pub(crate) struct Answers<'a> {
    pub(crate) workflow: &'a Workflow,
    /// By the names of the steps. People can correct them.
    pub(crate) known: Map<String, Json>,
    /// The work behind the answers, by the names of the steps.
    pub(crate) work: BTreeMap<String, Work>,
    pub(crate) approvals: Approvals,
}

impl Answers<'_> {
    /// Adds the answer of a step under its name, and under the name of the step that it replaces.
    pub(crate) fn add(&mut self, names: [&str; 2], work: &Work) {
        for name in names {
            self.known.insert(name.to_owned(), work.answer.clone());
            self.work.insert(name.to_owned(), work.clone());
        }
    }

    /// Checks the condition of a step. The event needs the fields of the condition. Earlier steps may have no answer.
    pub(crate) fn holds(&self, test: &Test) -> Result<bool, String> {
        let is_event = |path: &[String]| path.first().is_some_and(|name| name == EVENT);
        test.decide(&Json::Object(self.known.clone()), is_event)
    }

    /// The value at a path that begins with the name of an answer.
    fn find(&self, path: &str) -> Option<&Json> {
        let (name, rest) = path.split_once('.').unwrap_or((path, ""));
        self.known.get(name).and_then(|value| at(value, rest))
    }

    /// Like [`Answers::find`]. A step that has no answer yet has no value.
    fn input(&self, path: &str) -> Result<Option<&Json>, String> {
        let name = path.split('.').next().unwrap_or(path);
        match self.find(path) {
            None if self.known.contains_key(name) => Err(format!("{path} is missing")),
            found => Ok(found),
        }
    }

    /// The parts of a step: one for each input, target and chosen agent.
    pub(crate) fn parts(
        &self,
        step: &Step,
        place: usize,
        performer: &mut impl Performer,
    ) -> Result<Vec<Part>, String> {
        let mut choices = Vec::new();
        for target in step.targets.iter() {
            choices.push((target, self.choice(step.to.as_ref(), target, performer)?));
        }
        let mut parts = Vec::new();
        for (index, input) in self.inputs(step, place)?.into_iter().enumerate() {
            for (target, choice) in &mut choices {
                let part = |to: Option<String>| Part {
                    target: target.clone(),
                    weight: step.weight(target, to.as_deref()),
                    to,
                    input: input.clone(),
                    origins: self.origins(step, place, index),
                    task: None,
                    outcome: Outcome::Open,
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
                let chosen = chosen(shares, performer.flow_number());
                Choice::One(chosen.unwrap_or_default().to_owned())
            }
        })
    }

    /// The input of a step: one value for each part.
    fn inputs(&self, step: &Step, place: usize) -> Result<Vec<Json>, String> {
        let given = match &step.with {
            None => step.input.clone(),
            Some(Names::One(path)) => Some(self.input(path)?.cloned().unwrap_or_default()),
            Some(Names::Many(paths)) => {
                let mut fields = Map::new();
                for path in paths {
                    let name = path.rsplit('.').next().unwrap_or(path);
                    if let Some(value) = self.input(path)? {
                        fields.insert(name.to_owned(), value.clone());
                    }
                }
                Some(Json::Object(fields))
            }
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
            let name = self.workflow.steps.get(place).map_or("", Step::name);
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
