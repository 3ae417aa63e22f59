//! Finds a `*` in an allowed value that also covers another host or a further command.

use super::{Line, Problem, ProblemKind};
use crate::grants::conditions::Conditions;
use crate::grants::restriction::{RESTRICT, Restriction};
use crate::wildcard::{address, names_domain};

/// The words by which the name of an argument says what it contains.
const ADDRESSES: [&str; 4] = ["url", "uri", "link", "endpoint"];
const COMMANDS: [&str; 6] = ["command", "cmd", "script", "shell", "sql", "statement"];

pub(super) fn check(lines: &[Line], restrictions: &[Restriction]) -> Vec<Problem> {
    let problem = |key, rule, (fault, correction)| Problem {
        kind: ProblemKind::Doubtful,
        key,
        rule,
        fault,
        correction,
    };
    // A person still sees each call that a grant with `ask` allows.
    let of_grants = lines.iter().filter(|line| !line.asks()).filter_map(|line| {
        let found = first_leak(&line.conditions)?;
        Some(problem(line.target.key(), line.text.clone(), found))
    });
    let of_restrictions = restrictions.iter().filter_map(|line| {
        let found = first_leak(line.unless.as_ref()?)?;
        Some(problem(RESTRICT, line.to_string(), found))
    });
    of_grants.chain(of_restrictions).collect()
}

/// The fault of a pattern, with its correction.
fn first_leak(conditions: &Conditions) -> Option<(String, String)> {
    conditions.patterns().find_map(|(path, pattern, is_narrow)| {
        let name = path.join(".");
        let last = path.last()?.to_lowercase();
        let is_named = |words: &[&str]| {
            let singular = last.trim_end_matches('s');
            words.iter().any(|word| singular.ends_with(word))
        };
        let safe = match pattern.contains('\'') {
            true => format!("write {name} like \"{pattern}\""),
            false => format!("write {name} like '{pattern}'"),
        };
        let other_host =
            || format!("also allows other hosts, because a `*` in {pattern} can cover a `/`");
        let general = || format!("write the whole host, as in {name} like https://*.example.com/*");
        match address(pattern) {
            // Without a scheme, `like` does not know where the host ends.
            found if is_narrow && (found.is_some() || !is_named(&ADDRESSES)) => None,
            Some([scheme, host, _]) if scheme.contains('*') || host.contains('*') => {
                // `https://*` plainly means every host.
                let correction = if names_domain(host) { safe } else { general() };
                (host != "*").then(|| (other_host(), correction))
            }
            _ if pattern.chars().all(|c| c == '*') => None,
            None if is_named(&ADDRESSES) => {
                let host = pattern.split('/').next()?;
                (host.contains('*') && host.contains('.')).then(|| (other_host(), general()))
            }
            None if is_named(&COMMANDS) || pattern.to_lowercase().starts_with("select ") => Some((
                format!(
                    "also allows a further command, because a `*` in {pattern} covers `;` and `&&`"
                ),
                safe,
            )),
            _ => None,
        }
    })
}
