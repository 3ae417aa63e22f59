//! Pairs the calls of a new run with the recorded ones.

use super::call::{Call, Kind};
use super::recorded::Taped;
use manes_api::{ActionChange, ComparedAction};
use manes_policy::likeness::{Differences, Likeness};
use std::collections::{HashMap, HashSet};

/// The place of a recorded call in its turn.
pub(super) type Place = usize;
/// The recorded attempt that a new one repeats, if there is one.
pub(super) type Attempt = Option<usize>;

/// How far a new run has come in the recorded calls.
#[derive(Debug, Default)]
pub(super) struct Tape {
    used: HashSet<Place>,
    /// The place from which each attempt takes its next time or random numbers, by function.
    readings: HashMap<(usize, String), Place>,
    /// The last call of each attempt that had a recorded counterpart.
    reached: HashMap<usize, Place>,
    /// The changes of the memory so far.
    changes: Vec<Call>,
    actions: Vec<Call>,
    /// True if a workflow has other steps, so that a read may now come before or after the write of another agent.
    pub(super) has_other_steps: bool,
}

/// The recorded calls of the same target, those of the same attempt first.
fn candidates<'a>(
    calls: &'a [Taped],
    attempt: Attempt,
    call: &'a Call,
) -> impl Iterator<Item = (Place, &'a Taped)> {
    let same = calls.iter().enumerate().filter(move |(_, taped)| {
        taped.call.target == call.target
            && taped.call.kind != Kind::Own
            && (taped.call.kind == Kind::Question) == (call.kind == Kind::Question)
    });
    // Keys, lists and handles mean something else to another agent.
    let is_shared = matches!(
        call.kind,
        Kind::Model | Kind::Read | Kind::Write | Kind::Question
    ) && !call.has_handles;
    let others = same
        .clone()
        .filter(move |(_, taped)| is_shared && Some(taped.attempt) != attempt);
    same.filter(move |(_, taped)| Some(taped.attempt) == attempt)
        .chain(others)
}

impl Tape {
    fn take<'a>(&mut self, (place, taped): (Place, &'a Taped)) -> &'a Taped {
        if self.used.insert(place) && taped.call.kind != Kind::Question {
            self.reached.insert(taped.attempt, place);
            self.readings
                .retain(|(attempt, _), _| *attempt != taped.attempt);
        }
        taped
    }

    /// The next time or random numbers. Each paired call realigns them, so one more reading does not shift all later ones.
    pub(super) fn reading<'a>(
        &mut self,
        calls: &'a [Taped],
        attempt: Attempt,
        call: &Call,
    ) -> Option<&'a Taped> {
        let attempt = attempt?;
        let reached = self.reached.get(&attempt).copied().unwrap_or(0);
        let next = self
            .readings
            .entry((attempt, call.target.clone()))
            .or_insert(reached);
        let fits = |(place, taped): &(Place, &Taped)| {
            taped.attempt == attempt && taped.call == *call && !self.used.contains(place)
        };
        let (place, taped) = calls.iter().enumerate().skip(*next).find(fits)?;
        *next = place + 1;
        // The same time can be read twice, but the same random numbers would make two equal ids.
        self.used
            .extend((call.kind == Kind::Random).then_some(place));
        Some(taped)
    }

    /// The first unused call with equal arguments that is `wanted`.
    pub(super) fn equal<'a>(
        &mut self,
        calls: &'a [Taped],
        attempt: Attempt,
        call: &'a Call,
        wanted: impl Fn(&Taped) -> bool,
    ) -> Option<&'a Taped> {
        let found = candidates(calls, attempt, call).find(|(place, taped)| {
            !self.used.contains(place) && taped.call.args == call.args && wanted(taped)
        })?;
        Some(self.take(found))
    }

    /// The call that [`Tape::equal`] would take.
    pub(super) fn peek<'a>(
        &self,
        calls: &'a [Taped],
        attempt: Attempt,
        call: &'a Call,
    ) -> Option<&'a Taped> {
        candidates(calls, attempt, call)
            .find(|(place, taped)| !self.used.contains(place) && taped.call.args == call.args)
            .map(|(_, taped)| taped)
    }

    /// An equal read. It is answered again if necessary, but only if both runs have made the same writes before it.
    pub(super) fn read<'a>(
        &mut self,
        calls: &'a [Taped],
        attempt: Attempt,
        call: &'a Call,
    ) -> Option<&'a Taped> {
        let is_current = |place: Place, read: &Taped| {
            let mut writes = calls
                .iter()
                .enumerate()
                .filter(|(_, taped)| taped.call.kind == Kind::Write && taped.is_action());
            call.kind != Kind::Read
                || writes.all(|(at, write)| match write.attempt == read.attempt {
                    true => self.used.contains(&at) == (at < place),
                    false if !self.has_other_steps => true,
                    false if write.span.end <= read.span.start => self.used.contains(&at),
                    false if read.span.end <= write.span.start => !self.used.contains(&at),
                    false => true,
                })
        };
        let equal: Vec<_> = candidates(calls, attempt, call)
            .filter(|(place, taped)| taped.call.args == call.args && is_current(*place, taped))
            .collect();
        let unused = equal.iter().find(|(place, _)| !self.used.contains(place));
        let found = *unused.or(equal.last().filter(|_| !call.has_handles))?;
        Some(self.take(found))
    }

    /// An equal read of the memory, if both runs had changed its entries in the same way before it.
    pub(super) fn recall<'a>(
        &mut self,
        calls: &'a [Taped],
        attempt: Attempt,
        call: &'a Call,
    ) -> Option<&'a Taped> {
        let touches = |change: &&Call| {
            matches!(change.kind, Kind::Note | Kind::Remember)
                && (change.key().starts_with(call.key())
                    || call.key().starts_with(change.key())
                    || call.key().starts_with("agents/"))
        };
        let now: Vec<Call> = self.changes.iter().filter(touches).cloned().collect();
        self.equal(calls, attempt, call, |read| {
            calls
                .iter()
                .filter(|taped| taped.position < read.position)
                .map(|taped| &taped.call)
                .filter(touches)
                .eq(&now)
        })
    }

    /// Notes a change of the memory. The recorded change of the same version says whether it succeeds.
    pub(super) fn change<'a>(
        &mut self,
        calls: &'a [Taped],
        attempt: Attempt,
        call: &'a Call,
    ) -> Option<&'a Taped> {
        self.changes.push(call.clone());
        let was_invalid = candidates(calls, attempt, call)
            .any(|(_, taped)| taped.call == *call && !taped.is_action());
        self.actions
            .extend((call.kind == Kind::Remember && !was_invalid).then(|| call.clone()));
        let is_alike = |other: &Call| {
            other.args == call.args
                || (!call.key().is_empty()
                    && other.key() == call.key()
                    && other.args.get("expected") == call.args.get("expected"))
        };
        let found = candidates(calls, attempt, call)
            .find(|(place, taped)| !self.used.contains(place) && is_alike(&taped.call))?;
        Some(self.take(found))
    }

    /// Notes a write or a question. Returns the most similar recorded one, with true if that has the same values.
    pub(super) fn act<'a>(
        &mut self,
        calls: &'a [Taped],
        attempt: Attempt,
        call: &'a Call,
        likeness: &Likeness,
    ) -> Option<(&'a Taped, bool)> {
        let compared = candidates(calls, attempt, call)
            .map(|(place, taped)| (place, taped, likeness.compare(&taped.call.args, &call.args)));
        let open = compared.filter(|(place, taped, found)| {
            !self.used.contains(place) && (taped.is_action() || found.values.is_empty())
        });
        // A refused try counts only if the call repeats it word for word, or if no other call has its values.
        let best = open.min_by_key(|(_, taped, found)| {
            let is_other_try = !taped.is_action() && !found.is_empty();
            (found.values.len(), is_other_try, found.words.len())
        });
        if best.as_ref().is_none_or(|(_, taped, _)| taped.is_action()) {
            self.actions.push(call.clone());
        }
        best.map(|(place, taped, found)| (self.take((place, taped)), found.values.is_empty()))
    }

    /// Notes an action that needs no recorded result, or cannot get one.
    pub(super) fn add_action(&mut self, call: &Call) {
        self.actions.push(call.clone());
    }

    /// Compares the actions of both runs, in whatever order they came. The most similar ones are paired first.
    pub(super) fn actions(
        &self,
        calls: &[Taped],
        likeness: &Likeness,
        was_stopped: bool,
        counts: impl Fn(&Call) -> bool,
    ) -> Vec<ComparedAction> {
        let recorded: Vec<&Call> = calls
            .iter()
            .filter(|taped| taped.is_action() && counts(&taped.call))
            .map(|taped| &taped.call)
            .collect();
        let made = || self.actions.iter().filter(|call| counts(call));
        let mut pairs = Vec::new();
        for (new, after) in made().enumerate() {
            let same = recorded
                .iter()
                .enumerate()
                .filter(|(_, before)| (before.kind, &before.target) == (after.kind, &after.target));
            pairs.extend(same.map(|(old, before)| {
                (
                    likeness.compare(&before.args, &after.args),
                    new,
                    old,
                    *before,
                )
            }));
        }
        pairs.sort_by_key(|(found, ..)| distance(found));
        let alone = |call: &Call, change| ComparedAction {
            target: call.target.clone(),
            approval: call.kind == Kind::Question,
            change,
            before: (change != ActionChange::New).then(|| call.args.clone()),
            after: (change == ActionChange::New).then(|| call.args.clone()),
            fields: Vec::new(),
            reworded: Vec::new(),
        };
        let mut actions: Vec<_> = made().map(|call| alone(call, ActionChange::New)).collect();
        let mut paired = HashSet::new();
        for (found, new, old, before) in pairs {
            if let Some(action) = actions
                .get_mut(new)
                .filter(|action| action.before.is_none() && paired.insert(old))
            {
                action.before = Some(before.args.clone());
                action.change = if found.values.is_empty() {
                    ActionChange::Same
                } else {
                    ActionChange::Changed
                };
                (action.fields, action.reworded) = (
                    found.values.into_iter().collect(),
                    found.words.into_iter().collect(),
                );
            }
        }
        let left = if was_stopped {
            ActionChange::Unreached
        } else {
            ActionChange::Missing
        };
        actions.extend(
            recorded
                .iter()
                .enumerate()
                .filter(|(old, _)| !paired.contains(old))
                .map(|(_, call)| alone(call, left)),
        );
        actions
    }
}

fn distance(found: &Differences) -> (usize, usize) {
    (found.values.len(), found.words.len())
}
