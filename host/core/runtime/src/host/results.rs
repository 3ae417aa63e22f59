//! The results topics in deployment records.
//!
//! Each role adds a topic, so a new role would change all records if each had all topics. A deployment therefore depends only on the
//! topics on which its agent can publish. The last record of an append has the others too, because a host that takes over
//! reads them there.

use manes_policy::grants::Grants;
use manes_policy::topic::Pattern;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

const WILDCARDS: [char; 2] = ['*', '>'];

/// An index of results topics.
#[derive(Debug, Default)]
pub(super) struct ResultTopics {
    literal: BTreeMap<String, Pattern>,
    with_wildcards: Vec<Pattern>,
}

impl ResultTopics {
    pub(super) fn new(results: &[Pattern]) -> Self {
        let mut topics = Self::default();
        for pattern in results.iter().cloned() {
            match pattern.as_str().contains(WILDCARDS) {
                true => topics.with_wildcards.push(pattern),
                false => drop(topics.literal.insert(pattern.to_string(), pattern)),
            }
        }
        topics
    }

    /// The topics on which these grants allow an event, sorted.
    pub(super) fn published_with(&self, grants: &Grants) -> Vec<Pattern> {
        let mut found = BTreeSet::new();
        for granted in grants.publish.iter().map(|grant| grant.topic()) {
            let beginning = granted.as_str().split(WILDCARDS).next().unwrap_or_default();
            let literal = self
                .literal
                .range::<str, _>((Bound::Included(beginning), Bound::Unbounded))
                .take_while(|(text, _)| text.starts_with(beginning))
                .map(|(_, pattern)| pattern);
            found.extend(
                literal
                    .chain(&self.with_wildcards)
                    .filter(|result| overlap(result, granted)),
            );
        }
        found.into_iter().cloned().collect()
    }
}

/// True if some topic matches both patterns.
fn overlap(one: &Pattern, other: &Pattern) -> bool {
    let [mut one, mut other] = [one, other].map(|pattern| pattern.as_str().split('.'));
    loop {
        match (one.next(), other.next()) {
            (None, None) | (Some(">"), Some(_)) | (Some(_), Some(">")) => return true,
            (Some(one), Some(other)) if one == other || one == "*" || other == "*" => {}
            _ => return false,
        }
    }
}
