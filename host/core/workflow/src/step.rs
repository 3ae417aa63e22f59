//! The steps of a workflow, as the manifest has them.

use crate::condition::Test;
use crate::recipient::Recipient;
use crate::take::{Take, Tolerance};
use crate::target::Target;
use crate::team::Team;
use manes_policy::grants::Truth;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::num::NonZeroU16;
use std::str::FromStr;

/// How often a step with `until` is done at most, if it does not say it.
pub(crate) const TIMES: u32 = 3;
/// The largest value of `times`.
pub(crate) const TIMES_MAX: u32 = 1_000;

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
    /// The step is skipped if this [condition](reference/workflows.md#conditions) is false. The workflow fails if that is unclear.
    #[serde(rename = "if", default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schemars(with = "String"))]
    #[cfg_attr(feature = "schema", schemars(extend("examples" = ["event.amount > 1000"])))]
    pub condition: Option<Test>,
    /// The step is skipped if this condition is true.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schemars(with = "String"))]
    #[cfg_attr(feature = "schema", schemars(extend("examples" = ["find.contact? = null"])))]
    pub unless: Option<Test>,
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
    /// Whether a loop keeps or undoes the effects of its rejected rounds. A loop over a step with an `undo` has to say it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schemars(extend("examples" = ["undo", "keep"])))]
    pub rounds: Option<Rounds>,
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

/// What becomes of the effects of a round that `until` rejects.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema), schemars(inline))]
#[serde(rename_all = "lowercase")]
pub enum Rounds {
    /// They stay, unless the workflow fails.
    Keep,
    /// They are undone before the next round.
    Undo,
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
            unless: None,
            until: None,
            back: None,
            times: None,
            rounds: None,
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

    /// The paths in `with`, `each` and `to`.
    pub fn input_paths(&self) -> impl Iterator<Item = &String> {
        let recipient = match &self.to {
            Some(Recipient::At(path)) => Some(path),
            _ => None,
        };
        let inputs = self.with.iter().flat_map(Names::iter);
        inputs.chain(&self.each).chain(recipient)
    }

    /// The conditions that decide whether it is done.
    pub fn guards(&self) -> impl Iterator<Item = &Test> {
        self.condition.iter().chain(&self.unless)
    }

    /// The paths on both sides of these conditions.
    pub(crate) fn guard_paths(&self) -> impl Iterator<Item = String> {
        let guards = self.guards();
        guards.flat_map(|test| test.paths().chain(test.right_paths()))
    }

    /// True if these conditions read the answer of the step `name`.
    #[must_use]
    pub fn is_guarded_by(&self, name: &str) -> bool {
        self.guard_paths().any(|path| source(&path) == name)
    }

    /// These conditions in words.
    pub(crate) fn guard_text(&self) -> String {
        let when = self.condition.iter().map(|test| format!("if {test}"));
        let unless = self.unless.iter().map(|test| format!("unless {test}"));
        Vec::from_iter(when.chain(unless)).join(" ")
    }

    /// Whether it is to be done, given the event and the answers so far.
    pub(crate) fn truth(&self, named: &Map<String, Json>) -> Truth {
        let truth = |test: &Test| test.conditions().truth(None, named);
        let exempt = self.unless.as_ref().map_or(Truth::False, truth);
        (self.condition.as_ref().map_or(Truth::True, truth)).and(exempt.negated())
    }

    /// The condition of a vote, if it is one.
    #[must_use]
    pub const fn vote(&self) -> Option<&Test> {
        match &self.take {
            Some(Take::Agree(_, test)) => Some(test),
            _ => None,
        }
    }

    /// True if the step has a list of answers.
    #[must_use]
    pub const fn has_several(&self) -> bool {
        let is_for_all = matches!(self.to, Some(Recipient::All));
        matches!(self.targets, Names::Many(_)) || self.each.is_some() || is_for_all
    }
}

/// The name of the event or the step with which a path begins.
pub(crate) fn source(path: &str) -> &str {
    path.split('.').next().unwrap_or(path)
}

impl Workflow {
    /// True if a step asks people, itself or through another workflow.
    #[must_use]
    pub fn asks(&self, place: usize) -> bool {
        let mut targets = self
            .steps
            .get(place)
            .into_iter()
            .flat_map(|step| step.targets.iter());
        targets.any(|target| self.team.asks(target))
    }

    /// True if a step can have an effect.
    #[must_use]
    pub fn acts(&self, place: usize) -> bool {
        self.steps.get(place).is_some_and(|step| {
            step.plan.is_some() || step.targets.iter().any(|target| self.team.acts(target))
        })
    }

    /// The step itself, and then each step that can replace it.
    pub fn with_alternatives(&self, place: usize) -> impl Iterator<Item = usize> {
        std::iter::successors(Some(place), |place| self.alternative(*place))
    }

    /// The steps that are repeated if the `until` of the step `by` rejects the step `place`, with their alternatives.
    pub(crate) fn loop_of(&self, by: usize, place: usize) -> BTreeSet<usize> {
        let back = self
            .steps
            .get(by)
            .and_then(|step| self.place(step.back.as_ref()?));
        let back = back.unwrap_or(place);
        let between = (back..=place)
            .filter(|other| self.leads_to(back, *other) && self.leads_to(*other, place));
        between
            .flat_map(|other| self.with_alternatives(other))
            .collect()
    }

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
}
