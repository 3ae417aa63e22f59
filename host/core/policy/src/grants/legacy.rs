//! The meaning that rules had for the deployments of earlier versions. Their flows replay and resume with it.

use super::conditional::ConditionalGrant;
use super::conditions::{Argument, Conditions, values_in};
use super::http::HttpGrant;
use super::set::Grants;
use crate::classifier::{CallFacts, Sending};
use crate::wildcard::{address, matches_text};
use serde_json::Value as Json;
use std::borrow::Cow;

/// The meaning of the rules in a deployment record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Edition {
    /// A `*` after `=` and `in` stood for any text, a grant without a scheme allowed plain HTTP, and without a user, `user` was a word.
    /// So were `null` and `$path`, and a path named no place in a list.
    /// `from` did not find a number that its source wrote with more or fewer zeros at the end.
    Before0_7,
    /// What the manual describes.
    #[default]
    Current,
}

impl Edition {
    /// False where a request of `wasi:http` left before its body, and the answer of people counted for any body.
    #[must_use]
    pub const fn holds_requests(self) -> bool {
        matches!(self, Self::Current)
    }
}

/// What restrictions took a call for: only itself, and without a streamed body. `None` in the current edition.
pub(super) fn only_reading(edition: Edition, facts: &CallFacts) -> Option<Cow<'_, CallFacts>> {
    let mut facts = (edition == Edition::Before0_7).then_some(Cow::Borrowed(facts))?;
    if matches!(&*facts, CallFacts::Http { sending, .. } if *sending != Sending::Whole)
        && let CallFacts::Http { body, sending, .. } = facts.to_mut()
    {
        (*body, *sending) = (None, Sending::Whole);
    }
    Some(facts)
}

impl Grants {
    /// The same lines with the meaning of an edition.
    #[must_use]
    pub fn in_edition(mut self, edition: Edition) -> Self {
        if std::mem::replace(&mut self.edition, edition) == edition {
            return self;
        }
        self.change_conditions(&|conditions| conditions.set_edition(edition));
        set(&mut self.publish, edition);
        set(&mut self.models, edition);
        set(&mut self.memory, edition);
        set_requests(&mut self.http, edition);
        for rules in self.flows.values_mut() {
            set(rules.publish.iter_mut().flatten(), edition);
            set(rules.models.iter_mut().flatten(), edition);
            set(rules.memory.iter_mut().flatten(), edition);
            set_requests(rules.http.iter_mut().flatten(), edition);
        }
        self
    }
}

fn set<'a, G: ConditionalGrant + 'a>(
    grants: impl IntoIterator<Item = &'a mut G>,
    edition: Edition,
) {
    for grant in grants {
        let mut conditions = grant.conditions().clone();
        conditions.set_edition(edition);
        *grant = grant.clone().with_conditions(conditions);
    }
}

fn set_requests<'a>(grants: impl IntoIterator<Item = &'a mut HttpGrant>, edition: Edition) {
    for grant in grants {
        grant.edition = edition;
        set([grant], edition);
    }
}

/// Whether a text met a pattern after `like`.
pub(super) fn is_like(pattern: &str, text: &str) -> bool {
    // A match contains all other characters of the pattern, so any further one stands in the place of a wildcard.
    let covers_only = |pattern: &str, text: &str, marks: &str| {
        let is_other = |c: &char| !c.is_alphanumeric() && !marks.contains(*c);
        let written = pattern.chars().filter(is_other).filter(|c| *c != '*');
        matches_text(pattern, text) && written.eq(text.chars().filter(is_other))
    };
    match (address(pattern), address(text)) {
        (None, None) => covers_only(pattern, text, " -_./:=,+@"),
        (Some([scheme, host, rest]), Some([own_scheme, own_host, own_rest])) => {
            covers_only(scheme, own_scheme, "")
                && covers_only(host, own_host, "-_.")
                && matches_text(rest, own_rest)
                && !own_rest.contains(char::is_whitespace)
        }
        _ => false,
    }
}

/// Why a restriction applied although its wide `*@example.com` matched: the wildcard covered a further address.
pub(super) fn hidden_address(conditions: &Conditions, arguments: &Json) -> Option<String> {
    let is_list = |argument: &Argument<'_>| matches!(argument, Argument::Value(Json::String(text)) if text.matches('@').count() > 1);
    let (path, ..) = conditions.patterns().find(|(path, pattern, _)| {
        pattern.contains('@')
            && values_in(Edition::Before0_7, arguments, path)
                .iter()
                .any(is_list)
    })?;
    conditions
        .is_before_0_7()
        .then(|| format!("{} contains several addresses in one text", path.join(".")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::classifier::{CallFacts, request_facts};
    use crate::grants::Evidence;
    use serde_json::json;

    #[test]
    fn each_edition_keeps_its_decisions() {
        let tool = |name: &str, value: &str| CallFacts::Tool {
            name: format!("s/{name}"),
            arguments: json!({ "v": value }),
        };
        let current: Grants = serde_json::from_value(json!({
            "http": ["GET example.com/"],
            "tools": ["s/run if v = 'npm test*'", "s/like if v like *@a.org", "s/own if v = user", "s/mail"],
            "restrict": ["s/mail only if v = *@a.org"],
        }))
        .unwrap();
        let old = current.clone().in_edition(Edition::Before0_7);
        for (facts, was_allowed) in [
            (
                request_facts("GET", Some("http"), Some("example.com"), Some("/")),
                true,
            ),
            (tool("run", "npm test && git push"), true),
            (tool("like", "x@b.org, y@a.org"), true),
            (tool("own", "user"), true),
            (tool("mail", "x@b.org, y@a.org"), false),
        ] {
            let allows = |grants: &Grants| {
                grants
                    .decide_written(&facts, &Evidence::default())
                    .is_allowed()
            };
            assert_eq!(
                (allows(&old), allows(&current)),
                (was_allowed, false),
                "{facts}"
            );
        }
        assert_eq!(old.in_edition(Edition::Current), current);
    }
}
