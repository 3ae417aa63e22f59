//! The paths of all operations. The value `export` in `/orders/{id}` would call `/orders/export`, which may not be granted.

use crate::operation::Operation;
use crate::spec::Spec;
use manes_policy::wildcard::matches_text;

/// Each method with its path, in which `*` stands for a parameter.
#[derive(Debug)]
pub(crate) struct Routes(Vec<(String, String)>);

/// Many servers ignore the case of a path, and a slash at its end.
fn steps(path: &str) -> Vec<String> {
    path.split('/')
        .filter(|step| !step.is_empty())
        .map(str::to_lowercase)
        .collect()
}

fn pattern(template: &str) -> String {
    let path = template.split(['?', '#']).next().unwrap_or_default();
    path.split(['{', '}'])
        .step_by(2)
        .collect::<Vec<_>>()
        .join("*")
}

impl Routes {
    pub(crate) fn of(spec: &Spec) -> Self {
        let entries = spec.entries().into_values().flatten();
        Self(
            entries
                .map(|entry| (entry.method.to_uppercase(), pattern(entry.path)))
                .collect(),
        )
    }

    /// Fails if a more specific operation has this decoded path too.
    pub(crate) fn check(&self, operation: &Operation, path: &str) -> Result<(), String> {
        let fixed = |pattern: &str| {
            pattern
                .trim_end_matches('/')
                .bytes()
                .filter(|byte| *byte != b'*')
                .count()
        };
        let (own, given) = (fixed(&pattern(&operation.path)), steps(path));
        let matches = |wanted: Vec<String>| {
            wanted.len() == given.len()
                && wanted
                    .iter()
                    .zip(&given)
                    .all(|(wanted, step)| matches_text(wanted, step))
        };
        let mut others = self
            .0
            .iter()
            .filter(|(method, other)| operation.method == method.as_str() && fixed(other) > own);
        match others.find(|(_, other)| matches(steps(other))) {
            Some((_, other)) => Err(format!(
                "with these arguments, the path would be that of another operation: {other}"
            )),
            None => Ok(()),
        }
    }
}
