//! Finds rules that other rules cancel. Each finding is certain, but a rule that only several lines cancel together may be missed.

use super::access::OWN;
use super::{Line, Problem, ProblemKind};
use crate::grants::conditions::Conditions;
use crate::grants::restriction::{Demand, RESTRICT, Restriction};
use crate::grants::target::Target;
use crate::toml::quoted;

const CONTRADICTION: &str = "has conditions that no value meets together";
const SEPARATE: &str = "write a line for each case";

pub(super) fn among_grants(lines: &[Line]) -> Vec<Problem> {
    let problem = |(place, line): (usize, &Line)| {
        if line.conditions.exclude(&line.conditions) {
            return Some(line.problem(
                ProblemKind::Void,
                CONTRADICTION.to_owned(),
                SEPARATE.to_owned(),
            ));
        }
        let mut others = lines
            .iter()
            .enumerate()
            .filter(|(at, other)| *at != place && other.target.includes(&line.target));
        if let Some((_, wider)) = others
            .clone()
            .find(|(at, other)| cancels(other, line, *at < place))
        {
            let fault = match (line.asks(), wider.asks()) {
                (true, false) => format!(
                    "never asks, because `{}` allows the same calls without a question",
                    wider.text
                ),
                (true, true) => format!(
                    "has no effect, because `{}` decides about the same calls",
                    wider.text
                ),
                (false, _) => format!(
                    "limits nothing, because `{}` allows the same calls and more",
                    wider.text
                ),
            };
            return Some(line.problem(ProblemKind::Void, fault, correction(line, wider, lines)));
        }
        others.find_map(|(at, other)| undermined(line, other, at < place))
    };
    lines
        .iter()
        .enumerate()
        .filter(|(_, line)| !line.conditions.is_empty())
        .filter_map(problem)
        .collect()
}

/// Whether `wider` makes the conditions or the approval of `line` pointless. A mere repetition misleads nobody.
fn cancels(wider: &Line, line: &Line, is_earlier: bool) -> bool {
    // In the memory, `from` also checks the part of the key that a wildcard covers.
    let checks_key = matches!(wider.target, Target::Memory(_)) && wider.conditions.need_sources();
    let is_stricter = !wider.conditions.imply(&line.conditions);
    line.conditions.imply(&wider.conditions)
        && !checks_key
        && match (wider.conditions.approval(), line.conditions.approval()) {
            (None, own) => own.is_some() || is_stricter,
            (Some(_), None) => false,
            (Some(first), Some(own)) => is_earlier && (first != own || is_stricter),
        }
}

/// Two grants that read as if a call had to pass both.
fn undermined(line: &Line, other: &Line, is_earlier: bool) -> Option<Problem> {
    let (own, others) = (&line.conditions, &other.conditions);
    let comes_first = !other.asks() || (is_earlier && others.approval() != own.approval());
    if line.asks()
        && comes_first
        && own.thresholds() > 0
        && !own.exclude(others)
        && !others.imply(own)
    {
        let fault = format!("does not ask about the calls that `{}` allows", other.text);
        let correction = as_restrictions(line, &[])
            .filter(|_| own.are_thresholds())
            .map_or_else(
                || format!("add a limit to `{}`", other.text),
                |list| format!("add {list}"),
            );
        return Some(line.problem(ProblemKind::Misleading, fault, correction));
    }
    let [opposite] = own.opposites()?.try_into().ok()?;
    let is_pair =
        is_earlier && !line.asks() && !other.asks() && !others.is_empty() && opposite.imply(others);
    is_pair.then(|| {
        let fault = format!(
            "and `{}` together allow every number, because a call needs only one grant",
            other.text
        );
        line.problem(
            ProblemKind::Misleading,
            fault,
            format!(
                "write one grant with `if {}`",
                others.clone().and(own).text()
            ),
        )
    })
}

fn correction(line: &Line, wider: &Line, lines: &[Line]) -> String {
    if wider.target == line.target && wider.conditions.is_empty() {
        return match wider.once {
            Some(_) => format!("move that line to {RESTRICT} = [{}]", quoted(&wider.text)),
            None => format!("remove `{}`", wider.text),
        };
    }
    let is_sibling = |other: &&Line| {
        other.target == line.target && other.text != line.text && other.text != wider.text
    };
    match as_restrictions(line, &Vec::from_iter(lines.iter().filter(is_sibling))) {
        Some(list) => format!("replace it with {list}"),
        None => format!(
            "narrow `{}` so that it does not cover these calls",
            wider.text
        ),
    }
}

/// The restrictions that say what a grant seems to say, beside the other grants for its target.
fn as_restrictions(line: &Line, siblings: &[&Line]) -> Option<String> {
    let restriction = |demand, when, unless| Restriction {
        target: line.target.clone(),
        demand,
        when,
        unless,
    };
    let limit =
        |line: &Line| Some(line.conditions.on_arguments()).filter(|limit| !limit.is_empty());
    let (asking, free): (Vec<&Line>, Vec<&Line>) = siblings
        .iter()
        .copied()
        .chain([line])
        .partition(|line| line.asks());
    let mut all = Vec::new();
    match (&*asking, &*free) {
        ([], [free]) => all.push(restriction(
            Demand::Deny,
            Conditions::default(),
            limit(free),
        )),
        ([asking], [] | [_]) => {
            let ask = Demand::Ask(asking.conditions.approval()?.clone());
            match free.first() {
                None if asking.conditions.are_thresholds() => {
                    all.push(restriction(ask, asking.conditions.on_arguments(), None))
                }
                Some(free)
                    if free.conditions.is_empty() || !free.conditions.imply(&asking.conditions) =>
                {
                    return None;
                }
                free => {
                    all.push(restriction(
                        ask,
                        Conditions::default(),
                        free.and_then(|free| limit(free)),
                    ));
                    all.extend(
                        limit(asking).map(|most| {
                            restriction(Demand::Deny, Conditions::default(), Some(most))
                        }),
                    );
                }
            }
        }
        _ => return None,
    }
    all.extend(
        line.once
            .clone()
            .map(|once| restriction(Demand::Once(once), Conditions::default(), None)),
    );
    // Not every target and condition of a grant is possible in a restriction.
    let is_restrictable = line.target.restricts_all(&line.target);
    let text = |one: &Restriction| {
        Some(one.to_string()).filter(|text| is_restrictable && text.parse::<Restriction>().is_ok())
    };
    let texts: Vec<String> = all
        .iter()
        .map(|one| Some(quoted(&text(one)?)))
        .collect::<Option<_>>()?;
    Some(format!("{RESTRICT} = [{}]", texts.join(", ")))
}

/// `reaches_api` says whether a restriction covers requests of a granted tool.
pub(super) fn with_restrictions(
    lines: &[Line],
    restrictions: &[Restriction],
    reaches_api: &dyn Fn(&Restriction) -> bool,
) -> Vec<Problem> {
    let forbidden = lines.iter().filter_map(|line| {
        // With the same name, the restriction is plainly meant to switch the grant off.
        let is_wider = |own: &&Restriction| {
            own.is_total() && own.target != line.target && own.target.restricts_all(&line.target)
        };
        let total = restrictions.iter().find(is_wider)?;
        let fault = format!("allows nothing, because no grant makes an exception from `{total}`");
        Some(line.problem(
            ProblemKind::Void,
            fault,
            "remove one of the two; whatever is not granted is denied anyway".to_owned(),
        ))
    });
    restrictions
        .iter()
        .filter_map(|line| idle(line, lines, restrictions, reaches_api(line)))
        .chain(forbidden)
        .collect()
}

/// The problem of a restriction that no granted call reaches.
#[expect(clippy::too_many_lines, reason = "split it before it grows")]
fn idle(
    restriction: &Restriction,
    lines: &[Line],
    all: &[Restriction],
    reaches_api: bool,
) -> Option<Problem> {
    let Restriction { target, .. } = restriction;
    let problem = |kind, fault, correction| {
        Some(Problem {
            kind,
            key: RESTRICT,
            rule: restriction.to_string(),
            fault,
            correction,
        })
    };
    if restriction
        .conditions()
        .any(|conditions| conditions.exclude(conditions))
    {
        return problem(
            ProblemKind::Misleading,
            CONTRADICTION.to_owned(),
            SEPARATE.to_owned(),
        );
    }
    let granted: Vec<&Line> = lines
        .iter()
        .filter(|line| target.part_of(&line.target).is_some())
        .collect();
    // A request with a granted method can name the restricted one.
    let by_override = |line: &Line| match (target, &line.target) {
        (Target::Request(own), Target::Request(grant)) => own.may_be_named_by(grant),
        _ => false,
    };
    if granted.is_empty()
        && !reaches_api
        && !(restriction.is_total() && lines.iter().any(by_override))
    {
        // The name of a tool is checked against its server, but nothing else would reveal a slip in an address.
        if let Some(tool) = restriction.tool().filter(|_| restriction.is_total()) {
            // A program's own tools need no grant.
            if tool.starts_with(OWN) {
                return None;
            }
            return problem(
                ProblemKind::Doubtful,
                "covers no call that `tools` grants here".to_owned(),
                "keep it as a precaution, move it to the top of the manifest to cover the calls of other agents, \
                 or name a typed function as INTERFACE#FUNCTION"
                    .to_owned(),
            );
        }
        let key = target.key();
        let correction = match restriction.is_total() {
            true if restriction.request().is_some() => {
                "check its method, its host and its whole path, or remove it".to_owned()
            }
            true => "check its spelling, or remove it".to_owned(),
            false => format!(
                "check its spelling, or add {key} = [{}]",
                quoted(&target.to_string())
            ),
        };
        let (kind, correction) = match target {
            Target::Tool(_) => (ProblemKind::Void, correction),
            Target::Request(_) => (ProblemKind::Misleading, correction),
            _ => (
                ProblemKind::Misleading,
                format!(
                    "{correction}; the calls of a tool are restricted under the name of that tool"
                ),
            ),
        };
        return problem(
            kind,
            format!("covers no call that `{key}` grants, and a restriction grants nothing"),
            correction,
        );
    }
    if restriction
        .unless
        .as_ref()
        .is_some_and(|unless| restriction.when.imply(unless))
    {
        let fault = "exempts after `unless` all that it selects after `if`".to_owned();
        return problem(
            ProblemKind::Misleading,
            fault,
            "remove one of the two".to_owned(),
        );
    }
    let contradicts = |other: &&Restriction| {
        other.target.restricts_all(target)
            && only_if(other)
                .zip(only_if(restriction))
                .is_some_and(|(one, own)| one.exclude(own))
    };
    if let Some(other) = all.iter().find(contradicts) {
        let fault =
            format!("and `{other}` together deny every call, because a call has to pass both");
        return problem(
            ProblemKind::Misleading,
            fault,
            "write one line, and list alternatives with `in`".to_owned(),
        );
    }
    restriction.approval()?;
    let is_exempt = |known: &Conditions| {
        exemptions(restriction)
            .iter()
            .any(|exemption| known.imply(exemption))
    };
    let denies = |other: &&Restriction| {
        other.demand == Demand::Deny
            && other.target.restricts_all(target)
            && (other.when.is_empty() || other.when.opposites().is_some())
            && exemptions(other).iter().all(is_exempt)
    };
    let (cause, correction) = match all.iter().find(denies) {
        Some(other) => (
            other.to_string(),
            "remove that line, or raise its limit".to_owned(),
        ),
        None if let Some(first) = granted.first()
            && !reaches_api
            && granted.iter().all(|line| is_exempt(&line.conditions)) =>
        {
            (
                first.text.clone(),
                format!(
                    "grant {} without that limit",
                    quoted(&first.target.to_string())
                ),
            )
        }
        None => return None,
    };
    problem(
        ProblemKind::Void,
        format!("never asks, because `{cause}` denies those calls"),
        correction,
    )
}

/// Conditions of which each exempts a call from a restriction.
fn exemptions(restriction: &Restriction) -> Vec<Conditions> {
    restriction
        .when
        .opposites()
        .into_iter()
        .flatten()
        .chain(restriction.unless.clone())
        .collect()
}

fn only_if(restriction: &Restriction) -> Option<&Conditions> {
    restriction
        .unless
        .as_ref()
        .filter(|_| restriction.demand == Demand::Deny && restriction.when.is_empty())
}
