//! The values that earlier steps have checked or approved. Where the workflow cannot step in between a change and its effect, as at the
//! question of a rule, a change of such a value comes back to the workflow before anything is done.

use crate::condition::Test;
use crate::step::{Names, Workflow};
use manes_policy::grants::EVENT;
use std::collections::BTreeSet;

/// Stands for all fields of an input.
const ALL: &str = "*";

/// The rest of `path`, if it is `outer` or leads into it. The empty path contains all others.
fn below<'a>(outer: &str, path: &'a str) -> Option<&'a str> {
    let rest = path.strip_prefix(outer)?;
    rest.strip_prefix('.')
        .or_else(|| (rest.is_empty() || outer.is_empty()).then_some(rest))
}

impl Workflow {
    /// The checked fields in the input of a step, or `*`. With `is_event_checked`, an enclosing workflow has checked the event.
    #[must_use]
    pub fn checked_fields(&self, place: usize, is_event_checked: bool) -> BTreeSet<String> {
        let Some(step) = self.steps.get(place) else {
            return BTreeSet::new();
        };
        let checked = self.checked_paths(place, is_event_checked);
        let overlaps = |path: &str| {
            checked
                .iter()
                .any(|one| below(one, path).or(below(path, one)).is_some())
        };
        match (&step.with, &step.each) {
            (None, None) if step.input.is_some() => BTreeSet::new(),
            (Some(Names::Many(paths)), None) => {
                let paths = paths.iter().filter(|path| overlaps(path));
                paths
                    .filter_map(|path| path.rsplit('.').next())
                    .map(str::to_owned)
                    .collect()
            }
            (Some(Names::One(path)), None) => {
                let field = |one: &String| match below(one, path) {
                    Some(_) => Some(ALL.to_owned()),
                    None => below(path, one)?.split('.').next().map(str::to_owned),
                };
                checked.iter().filter_map(field).collect()
            }
            _ => checked
                .first()
                .map(|_| ALL.to_owned())
                .into_iter()
                .collect(),
        }
    }

    pub(crate) fn checked_paths(&self, place: usize, is_event_checked: bool) -> Vec<String> {
        let mut paths = Vec::from_iter(is_event_checked.then(|| EVENT.to_owned()));
        for (other, step) in self.steps.iter().enumerate() {
            let is_gate = self.asks(other) && (other != place || step.targets.iter().count() > 1);
            let mut own = step.until.iter().chain(step.vote()).peekable();
            let checks = other != place && own.peek().is_some();
            let is_relevant = is_gate || checks || step.guards().next().is_some();
            if !is_relevant || (other != place && self.leads_to(place, other)) {
                continue;
            }
            paths.extend(step.guard_paths());
            if checks {
                paths.extend(
                    own.flat_map(Test::right_paths)
                        .chain([step.name().to_owned()]),
                );
            }
            if is_gate {
                paths.extend(step.input_paths().cloned().chain([step.name().to_owned()]));
                paths.extend((step.with.is_none() && step.input.is_none()).then(String::new));
            }
        }
        paths
    }
}
