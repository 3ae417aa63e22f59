//! Conditions that make a restriction apply, as in `ask if amount > 50`.
//!
//! A doubtful value does not meet the condition of a grant. Here it does, or `"5000"` would escape the question that `5000` raises.

use super::{Argument, Check, Condition, Conditions, Constant, text_of, values, values_in};
use crate::grants::evidence::identity;
use crate::grants::legacy::Edition;
use crate::wildcard::{address, matches_text};
use serde_json::Value as Json;

impl Conditions {
    /// The conditions that these arguments decide, whatever further arguments, sources and user a call has.
    pub(in crate::grants) fn decided_by(&self, given: &Json) -> Self {
        let is_decided = |condition: &&Condition| {
            let mut paths = condition.right_paths().chain([condition.path.as_slice()]);
            paths.all(|path| path.first().is_some_and(|name| given.get(name).is_some()))
                && !condition.names_user()
                && !matches!(condition.check, Check::From(_))
        };
        Self {
            all: self.all.iter().filter(is_decided).cloned().collect(),
            approval: None,
        }
    }

    /// False only if an argument clearly fails a condition, or if an optional one is missing.
    pub(in crate::grants) fn may_hold(&self, arguments: &Json, user: Option<&str>) -> bool {
        self.all.iter().all(|condition| {
            let resolved = condition.resolved(|path| values(arguments, path)).ok();
            values_in(condition.edition, arguments, &condition.path)
                .into_iter()
                .any(|argument| match argument {
                    Argument::Value(value) => resolved
                        .as_ref()
                        .is_none_or(|resolved| resolved.may_hold(value, user)),
                    Argument::Null if condition.accepts_null() => true,
                    Argument::Missing | Argument::Null | Argument::EmptyList { .. } => {
                        !condition.is_optional
                    }
                    Argument::OtherType | Argument::OtherCase(_) => true,
                })
        })
    }
}

/// The host and the rest of an address, in lower case.
fn place(text: &str) -> Option<(String, String)> {
    let [scheme, ..] = address(text.trim())?;
    let rest = text
        .trim()
        .get(scheme.len() + "://".len()..)?
        .to_lowercase();
    let (authority, path) = rest.split_at(rest.find(['/', '\\', '?', '#']).unwrap_or(rest.len()));
    let host = authority.rsplit('@').next()?;
    let host = host
        .trim_end_matches(":443")
        .trim_end_matches(":80")
        .trim_end_matches('.');
    Some((
        host.to_owned(),
        format!("/{}", path.trim_start_matches(['/', '\\'])),
    ))
}

impl Condition {
    pub(super) fn may_hold(&self, value: &Json, user: Option<&str>) -> bool {
        match (self.choices(), &self.check) {
            (Some(all), _) => {
                let may_equal = |one: &Constant| match self.form.spellings(one, value) {
                    Some(all) if !one.is_user() => all.iter().any(|path| one.resembles(path)),
                    _ => one.may_equal(value, user),
                };
                let mut typed = all.iter().filter(|one| !one.is_null()).peekable();
                all.iter().any(may_equal)
                    || (typed.peek().is_some() && !typed.any(|one| one.has_type_of(value)))
            }
            (None, Check::Compare(comparison, limit)) => self
                .form
                .number(value)
                .is_none_or(|number| limit.compares(*comparison, &number)),
            (None, _) => true,
        }
    }
}

impl Constant {
    pub(super) fn has_type_of(&self, value: &Json) -> bool {
        let is_flag = |text: &str| text.parse::<bool>().is_ok();
        match value {
            Json::Bool(_) => is_flag(&self.text),
            Json::Number(_) => self.text.parse::<f64>().is_ok() || self.is_user(),
            // Libraries read many texts as true or false.
            Json::String(text) => !is_flag(&self.text) || is_flag(text),
            _ => false,
        }
    }

    fn may_equal(&self, value: &Json, user: Option<&str>) -> bool {
        let text = text_of(value);
        if self.is_user() {
            return user.is_none_or(|user| identity(user) == identity(&text));
        }
        if self.is_null() {
            return identity(&text) == self.text;
        }
        let is_unclear_path = text
            .split(['/', '\\'])
            .any(|segment| matches!(segment, "." | ".."))
            || (self.text.starts_with('/') && (!text.starts_with('/') || text.contains("//")));
        is_unclear_path || self.resembles(&text) || self.may_be_address(&text)
    }

    /// Whether a client may take an address for one that this value names, with another scheme, a usual port or a login.
    fn may_be_address(&self, text: &str) -> bool {
        let Some((host, path)) = place(text).filter(|_| self.edition == Edition::Current) else {
            return false;
        };
        let Some((own_host, own_path)) = place(&self.text) else {
            return matches_text(&self.text.to_lowercase(), &host) && self.text.contains('.');
        };
        // A pattern such as `http://*` is about the scheme.
        own_host != "*" && matches_text(&own_host, &host) && matches_text(&own_path, &path)
    }

    fn resembles(&self, text: &str) -> bool {
        let is_in_folder = self.text.ends_with('/') && format!("{text}/").starts_with(&self.text);
        let number = |text: &str| text.trim().parse::<f64>().ok();
        let is_equal = match number(&self.text).zip(number(text)) {
            Some((own, other)) => own == other,
            None => {
                let plain = |text: &str| identity(text).replace([' ', '-'], "");
                let mut parts = text.split([',', ';', '<', '>']).chain([text]);
                parts.any(|part| matches_text(&plain(&self.text), &plain(part)))
            }
        };
        is_equal || is_in_folder
    }
}
