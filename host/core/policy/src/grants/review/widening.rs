//! Compares two versions of an agent's rules. A change counts as a widening unless it provably allows nothing new.

use super::access::{Clause, OUTSIDE, Policy, Scope, phrases};
use super::names::place;
use crate::grants::conditions::{Approval, Conditions};
use crate::grants::restriction::Demand;
use crate::grants::target::Target;

impl Policy<'_> {
    /// Describes what these rules allow and the old ones did not.
    #[must_use]
    pub fn widenings(&self, old: &Self) -> Vec<String> {
        let mut targets = self.targets();
        let gone: Vec<Target> = old
            .targets()
            .into_iter()
            .filter(|target| !targets.contains(target) && !self.lacks(target))
            .collect();
        targets.extend(gone);
        let mut found: Vec<String> = targets
            .iter()
            .filter_map(|target| self.widening(old, target))
            .collect();
        let is_new = |grant: &String| {
            !old.plain_grants().any(|before| {
                before == *grant || before.replace("(read-write)", "(read)") == *grant
            })
        };
        found.extend(
            self.plain_grants()
                .filter(is_new)
                .map(|grant| format!("{grant}: granted")),
        );
        let (now, before) = (&self.grants.budgets, &old.grants.budgets);
        for (now, before) in [(&now.own, &before.own), (&now.shared, &before.shared)] {
            let raised = before
                .iter()
                .filter(|budget| !now.iter().any(|own| own.is_within(budget)));
            found.extend(raised.map(|budget| format!("more than {budget}")));
        }
        for (name, now) in &self.grants.people {
            let Some(before) = old
                .grants
                .people
                .get(name)
                .filter(|before| !before.keys.is_empty())
            else {
                continue;
            };
            let has_new_key = now
                .keys
                .values()
                .any(|key| !before.keys.values().any(|known| known == key));
            if now.needs < before.needs || now.keys.is_empty() || has_new_key {
                found.push(format!("other or fewer people can approve for {name}"));
            }
        }
        found
    }

    /// True if the server of a target is known not to offer it.
    fn lacks(&self, target: &Target) -> bool {
        place(target).is_some_and(|(server, name)| {
            self.catalog
                .get(server)
                .is_some_and(|known| !name.contains('*') && !known.contains_key(name))
        })
    }

    fn widening(&self, old: &Self, target: &Target) -> Option<String> {
        let (now, before) = (self.clauses(target), old.clauses(target));
        let lost: Vec<String> = match before.iter().find(|clause| clause.denies_all()) {
            _ if now.iter().any(Clause::denies_all) => return None,
            Some(denial) => vec![denial.to_string()],
            None if self.has_outside && old.is_unwatched(target) && !self.is_unwatched(target) => {
                vec![OUTSIDE.to_owned()]
            }
            None if old.lacks(target) => vec!["not offered".to_owned()],
            None => before
                .iter()
                .filter(|clause| !is_kept(clause, &now))
                .map(ToString::to_string)
                .collect(),
        };
        (!lost.is_empty()).then(|| {
            format!(
                "{target}: {} (before: {})",
                phrases(&now).join("; "),
                lost.join("; ")
            )
        })
    }
}

/// Whether the new clauses demand at least as much of each call to which an old one applied.
fn is_kept(old: &Clause, now: &[Clause]) -> bool {
    let old = with_limits_as_exemptions(old);
    let is_as_strict = |new: &Clause| {
        let is_any_person = matches!(
            (&old.demand, &new.demand),
            (Demand::Ask(Approval { group: None }), Demand::Ask(_))
        );
        (new.demand == old.demand || new.demand == Demand::Deny || is_any_person)
            && (new.scope == old.scope || new.scope == Scope::Everywhere)
            && old.when.imply(&new.when)
            && (new.trigger.is_empty() || new.trigger == old.trigger)
    };
    let strict: Vec<Clause> = now
        .iter()
        .map(with_limits_as_exemptions)
        .filter(is_as_strict)
        .collect();
    // A call that escapes all of them meets the exemption of each clause that has only one.
    let single = strict
        .iter()
        .filter(|new| new.unless.len() == 1)
        .flat_map(|new| &new.unless);
    let certain = single.fold(Conditions::default(), Conditions::and);
    let was_exempt = |exemption: &Conditions| {
        old.unless
            .iter()
            .any(|before| certain.clone().and(exemption).imply(before))
    };
    strict.iter().any(|new| new.unless.iter().all(was_exempt))
}

/// Writes `if amount > 50` as `unless amount <= 50`, so that both forms can be compared.
fn with_limits_as_exemptions(clause: &Clause) -> Clause {
    match clause.trigger.opposites() {
        Some(opposites) => Clause {
            trigger: Conditions::default(),
            unless: [opposites, clause.unless.clone()].concat(),
            ..clause.clone()
        },
        None => clause.clone(),
    }
}
