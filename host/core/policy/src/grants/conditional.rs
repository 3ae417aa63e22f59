//! Grants with conditions on the arguments of a call. All lists of grants decide in the same way.

use super::conditions::{Conditions, UnmetCondition};
use super::decision::Decision;
use super::evidence::{Evidence, Spelling};
use super::http::origin_with_scheme;
use crate::classifier::{CallFacts, ENCODED_SLASH, FileAccess, form_fields, json_or_text};
use crate::percent;
use crate::toml::quoted;
use serde_json::{Value as Json, json};
use std::fmt;

/// The number of segments of a path or key that conditions can name.
const SEGMENTS_MAX: u8 = 32;

/// A grant that counts only if its conditions hold. Its text is the one in the manifest.
pub(super) trait ConditionalGrant: Clone + fmt::Display {
    /// How exactly an argument has to occur in its source.
    const SPELLING: Spelling = Spelling::Loose;

    /// The conditions.
    fn conditions(&self) -> &Conditions;

    /// The same grant with other conditions.
    fn with_conditions(self, conditions: Conditions) -> Self;

    /// Checks the arguments of a call that this grant covers.
    fn check(
        &self,
        _facts: &CallFacts,
        arguments: &Json,
        evidence: &Evidence,
    ) -> Result<(), UnmetCondition> {
        self.conditions().check(arguments, evidence, Self::SPELLING)
    }
}

/// The grants that may allow a call, with their numbers in the list. A grant without conditions is the last
/// one, because it always allows the call.
pub(super) fn covering<G: ConditionalGrant>(
    grants: &[G],
    covers: impl Fn(&G) -> bool,
) -> impl Iterator<Item = (usize, &G)> {
    let mut is_decided = false;
    let covering = grants
        .iter()
        .enumerate()
        .filter(move |(_, grant)| covers(grant));
    covering.take_while(move |(_, grant)| {
        !std::mem::replace(&mut is_decided, grant.conditions().is_empty())
    })
}

/// Decides with the grants that cover a call, from the list `key` of the manifest. The first grant whose
/// conditions hold allows the call. A grant that needs an approval counts only if no other one allows the call.
/// Returns `None` if no grant covers it.
pub(super) fn decide<'a, G: ConditionalGrant + 'a>(
    key: &str,
    covering: impl Iterator<Item = (usize, &'a G)>,
    facts: &CallFacts,
    arguments: &Json,
    evidence: &Evidence,
) -> Option<Decision> {
    let mut denial = None;
    let mut approvable = None;
    for (index, grant) in covering {
        let unmet = match grant.check(facts, arguments, evidence) {
            Ok(()) => {
                let allowed = Decision::by(key, index, &grant.to_string());
                let Some(approval) = grant.conditions().approval() else {
                    return Some(allowed);
                };
                approvable.get_or_insert_with(|| allowed.after(approval));
                continue;
            }
            Err(unmet) => unmet,
        };
        // The last grant is usually the widest one.
        denial = Some(Decision::Deny {
            rule: format!("{key}[{index}] {grant}"),
            action: format!("{facts}: {}", unmet.reason),
            allow_with: unmet.relaxed.map(|conditions| {
                let relaxed = grant.clone().with_conditions(conditions);
                format!("{key} = [{}]", quoted(&relaxed.to_string()))
            }),
        });
    }
    approvable.or(denial)
}

/// The arguments of an HTTP request for conditions: `url`, `host`, `path`, each `segment` of it, and the fields of `query`. A field
/// that occurs several times is a list.
pub(super) fn request_arguments(facts: &CallFacts) -> Json {
    let CallFacts::Http { host, path, .. } = facts else {
        return Json::Null;
    };
    let (only_path, query) = path.split_once('?').unwrap_or((path, ""));
    let fields = form_fields(query.as_bytes());
    // Some servers ignore the part of a segment after a semicolon.
    let decoded = |segment: &str| percent::decoded(segment).filter(|_| !segment.contains(';'));
    let segments = |path: &str| numbered(path.split('/').skip(1).map(decoded));
    let (mut url, mut path, mut segment) = (
        json!(request_url(facts)),
        json!(only_path),
        segments(only_path),
    );
    // A server may read an encoded slash as a slash, so each part that this changes is a list of both readings.
    if only_path.contains(ENCODED_SLASH) {
        let other = only_path.replace(ENCODED_SLASH, "/");
        url = json!([
            url,
            request_url(facts).map(|url| url.replacen(only_path, &other, 1))
        ]);
        path = json!([path, other]);
        let mut both = segments(&other);
        for (number, value) in both.as_object_mut().into_iter().flatten() {
            match segment.get(number) {
                Some(own) if own == value => {}
                own => *value = json!([own.unwrap_or(&json!({})), value]),
            }
        }
        segment = both;
    }
    json!({ "url": url, "host": host, "path": path, "segment": segment, "query": fields })
}

/// The arguments of a call of the memory for conditions: `access`, each `segment` of the key, and the new `value`.
pub(super) fn memory_arguments(key: &str, access: FileAccess, value: Option<&str>) -> Json {
    // A value is usually JSON.
    let value = value.map(|value| json_or_text(value.as_bytes()));
    // A prefix ends with `*`, and stands for many keys.
    let whole = |segment: &str| (!segment.contains('*')).then(|| segment.to_owned());
    json!({ "access": access.to_string(), "segment": numbered(key.split('/').map(whole)), "value": value })
}

/// Segments by their numbers, from 1. An ambiguous segment is an empty object, which meets no comparison.
pub(super) fn numbered(segments: impl Iterator<Item = Option<String>>) -> Json {
    let values = segments.map(|segment| segment.map_or_else(|| json!({}), Json::from));
    (1..=SEGMENTS_MAX)
        .map(|number| number.to_string())
        .zip(values)
        .collect()
}

/// The address of a request in its normal form. It has no slash if the path and the query are empty, as people
/// write it.
#[must_use]
pub fn request_url(facts: &CallFacts) -> Option<String> {
    let CallFacts::Http {
        scheme,
        host,
        port,
        path,
        ..
    } = facts
    else {
        return None;
    };
    let path = if path == "/" { "" } else { path };
    Some(origin_with_scheme(scheme, host, *port) + path)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::classifier::request_facts;

    fn arguments(path: &str) -> Json {
        let facts = request_facts("GET", Some("https"), Some("a.example:8443"), Some(path));
        request_arguments(&facts)
    }

    #[test]
    fn a_request_has_its_parts_as_arguments() {
        assert_eq!(
            arguments("/s?q=caf%C3%A9+au&q=2&x="),
            json!({
                "url": "https://a.example:8443/s?q=caf%C3%A9+au&q=2&x=",
                "host": "a.example",
                "path": "/s",
                "segment": { "1": "s" },
                "query": { "q": ["café au", 2], "x": [""] },
            })
        );
        assert_eq!(arguments("/")["url"], "https://a.example:8443");
        assert_eq!(arguments("/?q=a%20b")["query"], json!({ "q": ["a b"] }));
    }
}
