//! The steps of a workflow, as the manifest has them.

use crate::condition::Test;
use crate::recipient::Recipient;
use crate::take::{Take, Tolerance};
use crate::team::Team;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::num::NonZeroU16;
use std::str::FromStr;

/// The name under which steps find the event of the workflow.
pub(crate) const EVENT: &str = "event";
/// How often a step with `until` is done at most, if it does not say it.
pub(crate) const TIMES: u32 = 3;
/// The largest value of `times`.
const TIMES_MAX: u32 = 1_000;

/// A workflow.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Workflow {
    /// The steps in their order.
    pub steps: Vec<Step>,
    /// The step whose answer is the result. Without it, the last one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub answer: Option<String>,
    /// Present if the host has ended an earlier attempt, whose steps this run has to undo.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stop: Option<Stop>,
    /// In a fork, the number of calls whose steps belong to the original flow, and are never undone. They count as in [`Stop::after`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub inherited: Option<usize>,
    /// What it knows about its targets.
    #[serde(default, skip_serializing_if = "Team::is_empty")]
    pub team: Team,
}

/// Where and why a run stops.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stop {
    /// The number of calls of `start` and `call` of the [performer](crate::Performer), up to the last one that had an effect.
    pub after: usize,
    /// Why the host has ended the earlier attempt.
    pub why: String,
}

/// One step.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Step {
    /// Who performs the step: the topic of an agent, a tool as `SERVER/TOOL`, or people as `people/GROUP`. With a list,
    /// all of them do: agents at the same time, tools and people one after the other.
    #[serde(rename = "do")]
    #[cfg_attr(feature = "schema", schemars(extend("minItems" = 1)))]
    #[cfg_attr(feature = "schema", schemars(extend("examples" = ["writer", ["clerk", "auditor"]])))]
    pub targets: Names,
    /// A topic or a tool that reverses the step if the workflow fails, or before `else` replaces the step. It gets the same input.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schemars(extend("examples" = ["shop/charge"])))]
    pub undo: Option<String>,
    /// Another input for `undo`: paths as in `with`, which can also lead into the answer of this step.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schemars(extend("minItems" = 1)))]
    #[cfg_attr(feature = "schema", schemars(extend("examples" = ["event", ["event.order"]])))]
    pub undo_with: Option<Names>,
    /// The name of the answer. Without it, the last word of `do`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schemars(extend("examples" = ["vote"])))]
    pub name: Option<String>,
    /// The input: paths into `event` and the answers of other steps. Without it, the answer before it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schemars(extend("minItems" = 1)))]
    #[cfg_attr(feature = "schema", schemars(extend("examples" = ["event.order", ["event", "vote"]])))]
    pub with: Option<Names>,
    /// A fixed input instead of `with`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schemars(extend("examples" = [{ "language": "German" }])))]
    pub input: Option<Json>,
    /// The steps after which it begins. Without it, the one before it. Steps after the same step run at the same time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schemars(extend("minItems" = 1)))]
    #[cfg_attr(feature = "schema", schemars(extend("examples" = ["plan", ["left", "right"]])))]
    pub after: Option<Names>,
    /// The step is skipped unless this [condition](rules.md#conditions) holds. It fails if the event has no such
    /// field. A step that asks people also fails if an earlier answer has none.
    #[serde(rename = "if", default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schemars(with = "String"))]
    #[cfg_attr(feature = "schema", schemars(extend("examples" = ["event.amount > 1000"])))]
    pub condition: Option<Test>,
    /// A condition on the answer. If it does not hold, the workflow goes back.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schemars(with = "String", extend("examples" = ["ok = true"])))]
    pub until: Option<Test>,
    /// The step to which it goes back. Without it, the same step.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schemars(extend("examples" = ["engineer"])))]
    pub back: Option<String>,
    /// How often the step is done at most.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schemars(range(min = 1, max = TIMES_MAX)))]
    #[cfg_attr(feature = "schema", schemars(extend("default" = TIMES)))]
    pub times: Option<u32>,
    /// The path of a list. The step is done for each item, at the same time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schemars(extend("examples" = ["planner.searches"])))]
    pub each: Option<String>,
    /// Which agents do the step, if several agents subscribe to its topic: `all`, `best`, a path to a name, or a table
    /// with the share of each agent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schemars(with = "Json"))]
    #[cfg_attr(feature = "schema", schemars(extend("examples" = ["all", "best", "bid.by", { "old": 9, "new": 1 }])))]
    pub to: Option<Recipient>,
    /// How several answers become one: `all`, the first `N`, `N of CONDITION`, `most PATH`, `min PATH`, `max PATH`,
    /// `sum PATH`, or `merge`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schemars(with = "String"))]
    #[cfg_attr(feature = "schema", schemars(extend("default" = "all")))]
    #[cfg_attr(feature = "schema", schemars(extend("examples" = ["2 of ok = true", "min price"])))]
    pub take: Option<Take>,
    /// Lets `take` go on without the parts that have [failed](reference/workflows.md#votes).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub partial: bool,
    /// The number of votes of an agent or target in `N of CONDITION` and `most PATH`. The others have one vote.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[cfg_attr(feature = "schema", schemars(extend("examples" = [{ "auditor": 2 }])))]
    pub weights: BTreeMap<String, NonZeroU16>,
    /// The answer of the step is a list of steps, which are done next. They may only use these targets.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schemars(extend("examples" = [["search", "shop/buy"]])))]
    pub plan: Option<Names>,
    /// The time for the agents of the step.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schemars(with = "String"))]
    #[cfg_attr(feature = "schema", schemars(pattern("^[0-9]+[smhd]$")))]
    #[cfg_attr(feature = "schema", schemars(extend("examples" = ["30s", "10m", "7d"])))]
    pub within: Option<Period>,
    /// A later step that is done instead if this one fails. The steps between the two are then left out. It is not done
    /// otherwise.
    #[serde(rename = "else", default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schemars(extend("examples" = ["planner"])))]
    pub otherwise: Option<String>,
}

/// One text, or a list of texts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(untagged)]
pub enum Names {
    /// A single text.
    One(String),
    /// A list.
    Many(Vec<String>),
}

impl Names {
    /// All texts.
    pub fn iter(&self) -> impl Iterator<Item = &String> {
        match self {
            Self::One(one) => std::slice::from_ref(one).iter(),
            Self::Many(many) => many.iter(),
        }
    }
}

/// The beginning of targets that run an earlier step again.
const PROOF: &str = "proof/";

/// A target: an agent, a tool, people, or a proof.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Target<'a> {
    /// The agents that subscribe to this topic.
    Topic(&'a str),
    /// A tool, as `SERVER/TOOL`. `people/GROUP` asks people.
    Tool(&'a str),
    /// The agents of an earlier step run again from their records, as `proof/STEP`.
    Proof(&'a str),
}

impl<'a> Target<'a> {
    /// Reads a target. Only topics have no slash.
    #[must_use]
    pub fn of(text: &'a str) -> Self {
        match text.strip_prefix(PROOF) {
            Some(step) => Self::Proof(step),
            None if text.contains('/') => Self::Tool(text),
            None => Self::Topic(text),
        }
    }
}

/// A time, such as `30s`, `10m`, `2h` or `7d`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Period {
    number: u64,
    unit: char,
}

impl Period {
    /// The time in milliseconds.
    #[must_use]
    pub const fn ms(self) -> u64 {
        let seconds = match self.unit {
            'm' => 60,
            'h' => 3_600,
            'd' => 86_400,
            _ => 1,
        };
        self.number.saturating_mul(seconds * 1_000)
    }
}

impl FromStr for Period {
    type Err = String;
    fn from_str(text: &str) -> Result<Self, String> {
        let wrong =
            || format!("{text:?} is not a time; write it as in \"30s\", \"10m\", \"2h\" or \"7d\"");
        let unit = text.chars().last().filter(|unit| "smhd".contains(*unit));
        let unit = unit.ok_or_else(wrong)?;
        let number = text.trim_end_matches(unit).parse().map_err(|_| wrong())?;
        Ok(Self { number, unit })
    }
}

impl fmt::Display for Period {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.number, self.unit)
    }
}

crate::as_text!(Period);

impl Step {
    pub(crate) const fn tolerance(&self) -> Tolerance {
        Tolerance {
            partial: self.partial,
            has_items: self.each.is_some(),
        }
    }

    /// A step with this target, and without rules.
    pub(crate) const fn new(target: String) -> Self {
        Self {
            targets: Names::One(target),
            undo: None,
            undo_with: None,
            name: None,
            with: None,
            input: None,
            after: None,
            condition: None,
            until: None,
            back: None,
            times: None,
            each: None,
            to: None,
            take: None,
            partial: false,
            weights: BTreeMap::new(),
            plan: None,
            within: None,
            otherwise: None,
        }
    }

    /// The name of the step's answer.
    #[must_use]
    pub fn name(&self) -> &str {
        let first = self.targets.iter().next().map_or("", String::as_str);
        let last_word = match Target::of(first) {
            Target::Proof(_) => "proof",
            _ => first.rsplit(['/', '.']).next().unwrap_or(first),
        };
        self.name.as_deref().unwrap_or(last_word)
    }

    /// The number of votes of a target, or of the agent that was chosen for it.
    pub(crate) fn weight(&self, target: &str, agent: Option<&str>) -> usize {
        let mut names = agent.into_iter().chain([target]);
        let weight = names.find_map(|name| self.weights.get(name));
        weight.map_or(1, |weight| weight.get().into())
    }

    /// Checks that the keys of the step fit together.
    fn check_keys(&self) -> Result<(), String> {
        let is_vote = matches!(self.take, Some(Take::Agree(..) | Take::Most(_)));
        if !self.weights.is_empty() && !is_vote {
            return Err(
                "`weights` needs a vote: take = \"N of CONDITION\" or \"most PATH\"".to_owned(),
            );
        }
        if self.partial && !self.has_several() {
            return Err("`partial` needs `each`, a list of targets, or to = \"all\"".to_owned());
        }
        if self.undo_with.is_some() && self.undo.is_none() {
            return Err("`undo_with` needs `undo`".to_owned());
        }
        let is_target = |name: &&String| self.targets.iter().any(|target| target == *name);
        let stranger = self.weights.keys().find(|name| !is_target(name));
        if let (Some(name), None) = (stranger, &self.to) {
            return Err(format!("`weights` names {name:?}, which is not in `do`"));
        }
        let Some(Take::First(wanted) | Take::Agree(wanted, _)) = self.take else {
            return Ok(());
        };
        let weight = |target: &String| self.weight(target, None);
        let votes: usize = self.targets.iter().map(weight).sum();
        let is_known = self.each.is_none() && self.to != Some(Recipient::All) && stranger.is_none();
        match (is_known && wanted > votes, self.weights.is_empty()) {
            (true, true) => Err(format!(
                "`take` needs {wanted} answers, and `do` has {votes} targets"
            )),
            (true, false) => Err(format!(
                "`take` needs {wanted} votes, and the targets have {votes}"
            )),
            (false, _) => Ok(()),
        }
    }

    /// The paths in `with`, `undo_with` and `each`.
    pub fn paths(&self) -> impl Iterator<Item = &String> {
        let inputs = self.with.iter().chain(&self.undo_with);
        inputs.flat_map(Names::iter).chain(&self.each)
    }

    /// True if the step has a list of answers.
    #[must_use]
    pub const fn has_several(&self) -> bool {
        let is_for_all = matches!(self.to, Some(Recipient::All));
        matches!(self.targets, Names::Many(_)) || self.each.is_some() || is_for_all
    }
}

impl Workflow {
    /// The place of the step with this name.
    #[must_use]
    pub fn place(&self, name: &str) -> Option<usize> {
        self.steps.iter().position(|step| step.name() == name)
    }

    /// All targets, including those for `undo` and `plan`.
    pub fn targets(&self) -> impl Iterator<Item = Target<'_>> {
        let texts = self.steps.iter().flat_map(|step| {
            let planned = step.plan.iter().flat_map(Names::iter);
            step.targets.iter().chain(&step.undo).chain(planned)
        });
        texts.map(|text| Target::of(text))
    }

    /// True if a step can have something to undo.
    #[must_use]
    pub fn can_undo(&self) -> bool {
        let mut steps = self.steps.iter();
        steps.any(|step| step.undo.is_some() || step.plan.is_some())
    }

    /// True if the step is done only in the place of another one.
    #[must_use]
    pub fn is_alternative(&self, place: usize) -> bool {
        let name = self.steps.get(place).map(Step::name);
        let mut others = self.steps.iter();
        others.any(|other| other.otherwise.is_some() && other.otherwise.as_deref() == name)
    }

    pub(crate) fn name(&self, place: usize) -> &str {
        self.steps.get(place).map_or("", Step::name)
    }

    /// The step that replaces this one if it fails.
    #[must_use]
    pub fn alternative(&self, place: usize) -> Option<usize> {
        self.place(self.steps.get(place)?.otherwise.as_ref()?)
    }

    /// Whether a step has to end before another one begins, or is the same one.
    #[must_use]
    pub fn leads_to(&self, first: usize, last: usize) -> bool {
        let mut open = BTreeSet::from([last]);
        while let Some(place) = open.pop_last() {
            if place == first {
                return true;
            }
            open.extend(
                self.before(place)
                    .into_iter()
                    .filter(|other| *other < place),
            );
        }
        false
    }

    /// True if two steps can run at the same time.
    #[must_use]
    pub fn has_branches(&self) -> bool {
        let places = || (0..self.steps.len()).filter(|place| !self.is_alternative(*place));
        places()
            .zip(places().skip(1))
            .any(|(first, next)| !self.leads_to(first, next))
    }

    /// The steps after which a step begins.
    #[must_use]
    pub fn before(&self, place: usize) -> Vec<usize> {
        let after = self.steps.get(place).and_then(|step| step.after.as_ref());
        match after {
            Some(after) => after.iter().filter_map(|name| self.place(name)).collect(),
            None => {
                let earlier = (0..place).rev();
                let mut earlier = earlier.filter(|place| !self.is_alternative(*place));
                earlier.next().into_iter().collect()
            }
        }
    }

    /// Checks the names in the steps.
    ///
    /// # Errors
    /// The first mistake, and how to correct it.
    pub fn check(&self) -> Result<(), String> {
        self.check_steps().map_err(|(_, why)| why)
    }

    /// Like [`Workflow::check`].
    ///
    /// # Errors
    /// The first mistake, with the index of its step if it belongs to one.
    #[expect(clippy::too_many_lines, reason = "split it before it grows")]
    pub fn check_steps(&self) -> Result<(), (Option<usize>, String)> {
        if self.steps.is_empty() {
            return Err((
                None,
                "a workflow needs steps, as in steps = [{ do = \"writer\" }]".to_owned(),
            ));
        }
        let mut names = BTreeSet::from([EVENT]);
        for (place, step) in self.steps.iter().enumerate() {
            let name = step.name();
            let wrong = |why: String| Err((Some(place), format!("step {name}: {why}")));
            if step.targets.iter().next().is_none() {
                return Err((Some(place), format!("step {}: `do` is empty", place + 1)));
            }
            if matches!(&step.targets, Names::Many(many) if many.len() > 1) && step.name.is_none() {
                return wrong("a step with several targets needs a `name`".to_owned());
            }
            if !names.insert(name) {
                return wrong("another step has the same name; add `name`".to_owned());
            }
            let earlier = |other: &str| names.contains(other) && other != name;
            let conditions = step.condition.iter().flat_map(Test::needed_paths);
            let recipient = match &step.to {
                Some(Recipient::At(path)) => Some(path),
                _ => None,
            };
            let paths = step.paths();
            if let Some(path) = recipient.filter(|path| {
                let first = path.split('.').next().unwrap_or_default();
                first != EVENT && self.place(first).is_none()
            }) {
                return wrong(format!(
                    "`to` is \"all\", \"best\", a path such as \"bid.by\", or {{ {path} = 1 }} for the agent {path}"
                ));
            }
            let paths = paths.chain(recipient);
            for path in paths.cloned().chain(conditions) {
                let first = path.split('.').next().unwrap_or_default();
                // A loop can use the answer of a later step.
                if first != EVENT && self.place(first).is_none() {
                    return wrong(format!(
                        "no step is named {first:?}; paths begin with `event` or a step"
                    ));
                }
            }
            for other in step.after.iter().flat_map(Names::iter).chain(&step.back) {
                if !earlier(other) && step.back.as_deref() != Some(name) {
                    return wrong(format!("{other:?} is not an earlier step"));
                }
            }
            if let Some(other) = &step.otherwise {
                let is_later = self.place(other).is_some_and(|other| other > place);
                if !is_later {
                    return wrong(format!(
                        "`else` needs a later step, and {other:?} is not one"
                    ));
                }
            }
            let repeats = step.back.is_some() || step.times.is_some();
            if repeats && step.until.is_none() {
                return wrong("`back` and `times` need `until`".to_owned());
            }
            if step
                .times
                .is_some_and(|times| times == 0 || times > TIMES_MAX)
            {
                return wrong(format!("`times` must be from 1 to {TIMES_MAX}"));
            }
            for paths in step.with.iter().chain(&step.undo_with) {
                let mut last_words = BTreeSet::new();
                let mut words = paths.iter().map(|path| path.rsplit('.').next());
                if let Some(twice) = words.find(|word| !last_words.insert(*word)) {
                    let word = twice.unwrap_or_default();
                    return wrong(format!(
                        "two paths in `with` end in {word:?}; name the whole answers instead"
                    ));
                }
            }
            step.check_keys().or_else(wrong)?;
            if step.input.is_some() && step.with.is_some() {
                return wrong("`input` replaces `with`; remove one of them".to_owned());
            }
            let is_proof = |target: &String| matches!(Target::of(target), Target::Proof(_));
            if step.undo.as_ref().is_some_and(is_proof) {
                return wrong(format!("`undo` cannot be a `{PROOF}`"));
            }
            let mut planned = step.plan.iter().flat_map(Names::iter);
            if planned.any(is_proof) {
                return wrong(format!("a plan cannot use `{PROOF}`"));
            }
            let mut proofs = step
                .targets
                .iter()
                .filter_map(|target| match Target::of(target) {
                    Target::Proof(other) => Some(other),
                    _ => None,
                });
            let is_proven = |other: &str| {
                let other = self.place(other).filter(|other| *other < place);
                let other = other.and_then(|other| self.steps.get(other));
                other
                    .filter(|other| other.plan.is_none())
                    .is_some_and(|other| {
                        let mut targets = other.targets.iter().map(|target| Target::of(target));
                        targets.all(|target| matches!(target, Target::Topic(_)))
                    })
            };
            if let Some(other) = proofs.find(|other| !is_proven(other)) {
                return wrong(format!(
                    "`{PROOF}` needs an earlier step that agents do, and {other:?} is not one"
                ));
            }
            let mut targets = step.targets.iter().map(|target| Target::of(target));
            let has_tool = targets.any(|target| !matches!(target, Target::Topic(_)));
            if step.to.is_some() && has_tool {
                return wrong("`to` chooses agents, so `do` needs a topic".to_owned());
            }
            if matches!(&step.to, Some(Recipient::Shares(shares)) if shares.values().all(|share| *share == 0))
            {
                return wrong("`to` needs agents, as in to = { old = 9, new = 1 }".to_owned());
            }
            if step.within.is_some() && has_tool {
                return wrong("`within` limits agents; a tool has `timeout_s` in its own section, and people in [people.GROUP]".to_owned());
            }
            if step.take.is_some() && !step.has_several() {
                return wrong("`take` needs `each`, a list of targets, or to = \"all\"".to_owned());
            }
        }
        match &self.answer {
            Some(answer) if self.place(answer).is_none() => {
                Err((None, format!("`answer` names no step: {answer:?}")))
            }
            _ => Ok(()),
        }
    }
}
