//! How several answers of a step become one.

use crate::condition::Test;
use crate::note::shown;
use crate::sum::sum;
use manes_policy::grants::{Truth, value_at};
use serde_json::{Map, Number, Value as Json};
use std::fmt;
use std::str::FromStr;

/// The outcome of one part of a step.
#[derive(Debug, Clone, PartialEq)]
pub enum Outcome {
    /// The answer.
    Done(Json),
    /// Why it has no answer.
    Failed(String),
    /// It has not ended.
    Open,
}

/// The rule for several answers.
#[derive(Debug, Clone, PartialEq)]
pub enum Take {
    /// All answers, in the order of the targets or items.
    All,
    /// The first answers that are ready, in the same order.
    First(usize),
    /// All answers, if so many of them meet the condition.
    Agree(usize, Test),
    /// The most frequent answer, by the value at a path. A tie has none.
    Most(String),
    /// The answer with the smallest value at a path.
    Least(String),
    /// The answer with the largest value at a path.
    Greatest(String),
    /// The sum of the values at a path.
    Sum(String),
    /// One object with the fields of all answers.
    Merge,
}

/// What decides whether a step can do without a failed part.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Tolerance {
    /// The step's key `partial`.
    pub(crate) partial: bool,
    /// True if its parts are the items of a list.
    pub(crate) has_items: bool,
}

impl FromStr for Take {
    type Err = String;
    fn from_str(text: &str) -> Result<Self, String> {
        let (word, rest) = text.split_once(' ').unwrap_or((text, ""));
        let rest = rest.trim();
        let path = || match rest {
            "" => Err(format!(
                "`take = \"{word}\"` needs a path, as in \"{word} price\""
            )),
            path => Ok(path.to_owned()),
        };
        match word {
            "all" if rest.is_empty() => Ok(Self::All),
            "merge" if rest.is_empty() => Ok(Self::Merge),
            "most" => path().map(Self::Most),
            "min" => path().map(Self::Least),
            "max" => path().map(Self::Greatest),
            "sum" => path().map(Self::Sum),
            number => match (number.parse(), rest.strip_prefix("of ")) {
                (Ok(count), None) if count > 0 && rest.is_empty() => Ok(Self::First(count)),
                (Ok(count), Some(test)) if count > 0 => Ok(Self::Agree(count, test.parse()?)),
                _ => Err(format!(
                    "{text:?} is not a way to take answers; write \"all\", \"2\", \"2 of ok = true\", \"most PATH\", \
                     \"min PATH\", \"max PATH\", \"sum PATH\" or \"merge\""
                )),
            },
        }
    }
}

impl fmt::Display for Take {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::All => f.write_str("all"),
            Self::First(count) => write!(f, "{count}"),
            Self::Agree(count, test) => write!(f, "{count} of {test}"),
            Self::Most(path) => write!(f, "most {path}"),
            Self::Least(path) => write!(f, "min {path}"),
            Self::Greatest(path) => write!(f, "max {path}"),
            Self::Sum(path) => write!(f, "sum {path}"),
            Self::Merge => f.write_str("merge"),
        }
    }
}

/// An answer in which a whole text such as `7` is a number. Only bids and sums read it in this way.
fn with_numbers(answer: &Json) -> Json {
    match answer {
        Json::String(text) => {
            serde_json::from_str(text).map_or_else(|_| answer.clone(), Json::Number)
        }
        Json::Array(answers) => answers.iter().map(with_numbers).collect(),
        _ => answer.clone(),
    }
}

fn number(answer: &Json, path: &str) -> Result<Number, String> {
    let answer = with_numbers(answer);
    let found = value_at(&answer, path).and_then(Json::as_number);
    found
        .cloned()
        .ok_or_else(|| format!("an answer has no number at {path:?}"))
}

/// The fewest of these weights that add up to `votes`. After them, each further vote counts as one.
fn fewest(weights: impl IntoIterator<Item = usize>, mut votes: usize) -> usize {
    let mut weights: Vec<usize> = weights.into_iter().collect();
    weights.sort_unstable();
    let mut count = 0;
    while let (1.., Some(weight)) = (votes, weights.pop()) {
        votes = votes.saturating_sub(weight);
        count += 1;
    }
    count + votes
}

/// The sum of the weights of the answers that pass a test.
fn votes(outcomes: &[(Outcome, usize)], counts: impl Fn(&Json) -> bool) -> usize {
    let weight = |(outcome, weight): &(Outcome, usize)| match outcome {
        Outcome::Done(answer) if counts(answer) => *weight,
        _ => 0,
    };
    outcomes.iter().map(weight).sum()
}

impl Take {
    /// The number of tasks that still have to end before the answer can be known. 0: it is known. Each outcome has its weight.
    pub(crate) fn missing(&self, outcomes: &[(Outcome, usize)]) -> usize {
        let open = outcomes
            .iter()
            .filter(|(outcome, _)| *outcome == Outcome::Open);
        let open: Vec<usize> = open.map(|(_, weight)| *weight).collect();
        let lacking = match self {
            Self::First(count) => count.saturating_sub(answers(outcomes).count()),
            Self::Agree(count, test) => count.saturating_sub(votes(outcomes, |answer| {
                test.truth_for(answer) == Truth::True
            })),
            _ => return open.len(),
        };
        match open.iter().sum::<usize>() < lacking {
            true => 0,
            false => fewest(open, lacking),
        }
    }

    /// Why a lost vote is unclear: it would have been won if the votes that cannot be read had been in favour.
    pub(crate) fn doubt(&self, outcomes: &[(Outcome, usize)]) -> Option<String> {
        let Self::Agree(count, test) = self else {
            return None;
        };
        let unknown = answers(outcomes).find_map(|answer| match test.truth_for(answer) {
            Truth::Unknown(why) => Some(why),
            _ => None,
        })?;
        let open = outcomes
            .iter()
            .filter(|(outcome, _)| *outcome == Outcome::Open);
        let open: usize = open.map(|(_, weight)| weight).sum();
        let possible = votes(outcomes, |answer| test.truth_for(answer) != Truth::False);
        (open + possible >= *count).then_some(unknown)
    }

    pub(crate) const fn is_vote(&self) -> bool {
        matches!(
            self,
            Self::Agree(..) | Self::Most(_) | Self::Least(_) | Self::Greatest(_)
        )
    }

    /// True if one failed part fails the step. Bidders may drop out, but the items of a list may not.
    pub(crate) const fn needs_all(&self, step: Tolerance) -> bool {
        !step.partial
            && match self {
                Self::All | Self::Sum(_) | Self::Merge => true,
                Self::Least(_) | Self::Greatest(_) => step.has_items,
                Self::First(_) | Self::Agree(..) | Self::Most(_) => false,
            }
    }

    /// True if no further part may begin, because the step has failed or has the answers that it wants.
    pub(crate) fn is_settled(
        &self,
        outcomes: impl Fn() -> Vec<(Outcome, usize)>,
        has_failed: bool,
        step: Tolerance,
    ) -> bool {
        match self {
            Self::First(_) => self.missing(&outcomes()) == 0,
            Self::Agree(..) => {
                self.missing(&outcomes()) == 0 && self.answer(&outcomes(), step).is_err()
            }
            _ => has_failed && self.needs_all(step),
        }
    }

    /// The fewest answers with which a step can succeed. `None` if it needs all of them.
    pub(crate) fn enough(
        &self,
        weights: impl Iterator<Item = usize>,
        step: Tolerance,
    ) -> Option<usize> {
        match self {
            _ if self.needs_all(step) => None,
            Self::First(count) | Self::Agree(count, _) => Some(fewest(weights, *count)),
            _ => Some(1),
        }
    }

    /// The answer of a step, when no task is missing.
    pub(crate) fn answer(
        &self,
        outcomes: &[(Outcome, usize)],
        step: Tolerance,
    ) -> Result<Json, String> {
        let failure = outcomes.iter().find_map(|(outcome, _)| match outcome {
            Outcome::Failed(why) => Some(why.clone()),
            _ => None,
        });
        let all: Vec<&Json> = answers(outcomes).collect();
        let nothing = || {
            failure
                .clone()
                .unwrap_or_else(|| "it has no answers".to_owned())
        };
        let is_counted = matches!(self, Self::First(_) | Self::Agree(..));
        if failure.is_some() && !is_counted && (self.needs_all(step) || all.is_empty()) {
            return Err(nothing());
        }
        match self {
            Self::All => Ok(all.into_iter().cloned().collect()),
            Self::First(count) if all.len() >= *count => {
                Ok(all.into_iter().take(*count).cloned().collect())
            }
            Self::First(count) => Err(format!("{} of {count} answers: {}", all.len(), nothing())),
            Self::Agree(count, test) => {
                let agreeing = votes(outcomes, |answer| test.truth_for(answer) == Truth::True);
                match agreeing >= *count {
                    true => Ok(all.into_iter().cloned().collect()),
                    false => {
                        let mut why =
                            format!("too few answers meet `{test}`: {agreeing} instead of {count}");
                        if outcomes
                            .iter()
                            .any(|(outcome, _)| *outcome == Outcome::Open)
                        {
                            why += ", and the open votes could not change that";
                        }
                        Err(why)
                    }
                }
            }
            Self::Most(path) => {
                let winner = most(outcomes, path, step.partial);
                winner.map_err(|why| {
                    failure.map_or_else(|| why.clone(), |cause| format!("{why}: {cause}"))
                })
            }
            Self::Least(path) | Self::Greatest(path) => {
                let is_least = matches!(self, Self::Least(_));
                let mut best: Option<(f64, &Json)> = None;
                for answer in all {
                    let value = number(answer, path)?.as_f64().unwrap_or_default();
                    let is_better = |(other, _): (f64, &Json)| match is_least {
                        true => value < other,
                        false => value > other,
                    };
                    if best.is_none_or(is_better) {
                        best = Some((value, answer));
                    }
                }
                best.map(|(_, answer)| answer.clone()).ok_or_else(nothing)
            }
            Self::Sum(path) => {
                let numbers = all.into_iter().map(|answer| number(answer, path));
                sum(&numbers.collect::<Result<Vec<_>, _>>()?)
            }
            Self::Merge => {
                let mut merged = Map::new();
                for answer in all {
                    let fields = answer.as_object().ok_or("an answer is not an object")?;
                    merge(&mut merged, fields, "")?;
                }
                Ok(Json::Object(merged))
            }
        }
    }
}

/// Adds the fields of an answer. Fails if another answer has another value in one of them.
fn merge(
    merged: &mut Map<String, Json>,
    fields: &Map<String, Json>,
    outer: &str,
) -> Result<(), String> {
    for (name, value) in fields {
        let path = format!("{outer}{name}");
        match (merged.entry(name).or_insert_with(|| value.clone()), value) {
            (Json::Object(known), Json::Object(inner)) => merge(known, inner, &format!("{path}."))?,
            (known, _) if Truth::of_equality(&path, known, value) == Truth::True => {}
            (known, _) => {
                let [one, other] = [known.clone(), value.clone()].map(shown);
                return Err(format!(
                    "the answers disagree about {path}, which is both {one} and {other}; give each target a step of its own"
                ));
            }
        }
    }
    Ok(())
}

/// The first answer with the most frequent value at a path. No other value may be as frequent, not even with the votes that are only
/// spelled differently, or, unless `partial`, with those that are missing.
fn most(outcomes: &[(Outcome, usize)], path: &str, partial: bool) -> Result<Json, String> {
    let truth = |one: &Json, other: &Json| match (value_at(one, path), value_at(other, path)) {
        (Some(one), Some(other)) => Truth::of_equality(path, one, other),
        _ => Truth::False,
    };
    let has_value = |answer: &Json| value_at(answer, path).is_some();
    let count = |answer: &Json| votes(outcomes, |other| truth(other, answer) == Truth::True);
    let mut voters = Vec::from_iter(answers(outcomes).filter(|answer| has_value(answer)));
    voters.sort_by_cached_key(|answer| std::cmp::Reverse(count(answer)));
    let winner = *voters
        .first()
        .ok_or_else(|| format!("no answer has {path:?}"))?;
    let is_rival = |answer: &Json| truth(answer, winner) != Truth::True;
    let support = |rival: &Json| {
        votes(outcomes, |other| {
            is_rival(other) && truth(other, rival) != Truth::False
        })
    };
    let rivals = voters.iter().filter(|answer| is_rival(answer));
    let second = rivals.map(|rival| support(rival)).max().unwrap_or_default();
    let missing =
        outcomes.iter().map(|(_, weight)| weight).sum::<usize>() - votes(outcomes, has_value);
    if second >= count(winner) {
        return Err(format!("the vote on {path} is tied, so it has no winner"));
    }
    if !partial && second + missing >= count(winner) {
        return Err(format!(
            "the missing votes could change the result ({missing} of them)"
        ));
    }
    Ok(winner.clone())
}

fn answers(outcomes: &[(Outcome, usize)]) -> impl Iterator<Item = &Json> {
    outcomes.iter().filter_map(|(outcome, _)| match outcome {
        Outcome::Done(answer) => Some(answer),
        _ => None,
    })
}

crate::as_text!(Take);
