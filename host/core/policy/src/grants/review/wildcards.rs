//! Finds allowed values and addresses that can match nothing, or that exempt far more than they seem to.

use super::{Line, Problem, ProblemKind};
use crate::grants::conditions::Conditions;
use crate::grants::restriction::{RESTRICT, Restriction};
use crate::grants::target::Target;
use crate::wildcard::narrow;

pub(super) fn check(lines: &[Line], restrictions: &[Restriction]) -> Vec<Problem> {
    let of_grants = lines.iter().filter_map(|line| {
        let (fault, correction) = open_host(&line.conditions).or_else(|| plain_port(line))?;
        Some(line.problem(ProblemKind::Misleading, fault, correction))
    });
    let of_restrictions = restrictions.iter().filter_map(|line| {
        let unless = line.unless.as_ref()?;
        let (fault, correction) = open_host(unless).or_else(|| {
            let flag = unless
                .optional_flag()
                .filter(|_| line.approval().is_some())?;
            let fault = format!("asks about no call that leaves out {flag}");
            Some((
                fault,
                format!("write `unless {flag} = true`, without the `?`"),
            ))
        })?;
        Some(Problem {
            kind: ProblemKind::Misleading,
            key: RESTRICT,
            rule: line.to_string(),
            fault,
            correction,
        })
    });
    of_grants.chain(of_restrictions).collect()
}

/// The fault and the correction of a pattern whose `*` would have to cover other domains.
fn open_host(conditions: &Conditions) -> Option<(String, String)> {
    let (_, pattern, _) = conditions
        .patterns()
        .find(|(_, pattern, is_narrow)| *is_narrow && !narrow::is_usable(pattern))?;
    Some((
        format!("has a `*` in the host of {pattern}, which would cover the domains of strangers"),
        "list each domain with `in`, and write `*.` only for its subdomains, as in *.example.com"
            .to_owned(),
    ))
}

fn plain_port(line: &Line) -> Option<(String, String)> {
    let Target::Request(request) = &line.target else {
        return None;
    };
    let plain = request
        .with_plain_scheme()
        .filter(|_| request.port() == Some(80))?;
    Some((
        "allows only HTTPS, because it has no scheme".to_owned(),
        format!("write `{plain}`"),
    ))
}
