//! Finds the lines whose meaning has changed since the last release, so that their owner can check them before an upgrade.

use super::Line;
use crate::grants::conditions::Conditions;
use crate::grants::http::HttpGrant;
use crate::grants::set::Grants;
use crate::toml::quoted;

/// A line with its new meaning, and the upgrade step.
type Change = (String, String);

impl Grants {
    /// The lines that allow or repeat less than in the last release.
    #[must_use]
    pub fn changed_lines(&self) -> Vec<Change> {
        let of_flows = self.flows.values().flat_map(|rules| rules.grants().lines());
        let lines = self.lines().into_iter().chain(of_flows);
        let granted = lines.flat_map(
            |Line {
                 text, conditions, ..
             }| of_conditions(&text, &conditions),
        );
        let exempted = self.restrictions().flat_map(|line| {
            let unless = line.unless.iter();
            Vec::from_iter(unless.flat_map(|unless| of_conditions(&line.to_string(), unless)))
        });
        let triggers =
            (self.restrictions()).filter_map(|line| of_forms(&line.to_string(), &line.when));
        let of_flows = self
            .flows
            .values()
            .flat_map(|rules| rules.http.iter().flatten());
        let schemes = self.http.iter().chain(of_flows).filter_map(of_scheme);
        let repeats = self.http.iter().filter_map(of_repeats);
        granted
            .chain(exempted)
            .chain(triggers)
            .chain(schemes)
            .chain(repeats)
            .collect()
    }
}

fn of_conditions(line: &str, conditions: &Conditions) -> Vec<Change> {
    let wildcard = conditions.patterns().any(|(_, _, is_narrow)| is_narrow).then(|| {
        (
            format!("the `*` in `{line}` no longer covers a further host, command or recipient, or most punctuation"),
            "run `manes eval --since 7d`, and list each value that is now denied by mistake".to_owned(),
        )
    });
    let user = conditions.names_user().then(|| {
        (
            format!("`{line}` no longer allows the text \"user\" in a flow without a user"),
            "write 'user' in quotes if you mean that text".to_owned(),
        )
    });
    let changes = wildcard.into_iter().chain(user);
    changes.chain(of_forms(line, conditions)).collect()
}

fn of_forms(line: &str, conditions: &Conditions) -> Option<Change> {
    conditions.has_new_forms().then(|| {
        (
            format!("in `{line}`, a number in a path is now a place in a list, and `null` and `$name` are no longer words"),
            "write 'null' or '$name' in quotes if you mean that text".to_owned(),
        )
    })
}

fn of_scheme(grant: &HttpGrant) -> Option<Change> {
    let plain = grant.with_plain_scheme()?;
    Some((
        format!("`{grant}` no longer allows plain HTTP"),
        format!("write `{plain}` if you need that"),
    ))
}

fn of_repeats(grant: &HttpGrant) -> Option<Change> {
    let text = grant.to_string();
    let may_repeat = matches!(text.split(' ').next(), Some("PUT" | "DELETE" | "*"));
    (may_repeat && grant.on_unknown().is_none()).then(|| {
        (
            format!("`{text}` no longer repeats a PUT or DELETE whose outcome is unknown"),
            format!("write {{ request = {}, on-unknown = \"repeat\" }} if each of its requests may arrive twice", quoted(&text)),
        )
    })
}
