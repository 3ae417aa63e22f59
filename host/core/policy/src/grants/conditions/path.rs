//! The paths of rules and workflows: names with dots, in which a number is a place in a list.

use crate::classifier::excerpt;
use crate::grants::legacy::Edition;
use serde_json::Value as Json;

/// What a path finds.
#[derive(Debug, Clone, Copy)]
pub(in crate::grants) enum Argument<'a> {
    Value(&'a Json),
    Missing,
    Null,
    /// `is_last` is false if the path goes on into the items.
    EmptyList {
        is_last: bool,
    },
    /// The path leads into a value that has no fields, or names both a place in a list and a field of its items.
    OtherType,
    /// A name differs from the one in the path only in its case.
    OtherCase(&'a str),
}

pub(in crate::grants) fn other_case(name: &str, path: &str) -> String {
    let name = excerpt(name);
    format!("the name {name} differs from {path} only in upper and lower case; use only {path}")
}

/// Whether two names are equal if upper and lower case do not count.
fn is_equal_without_case(one: &str, other: &str) -> bool {
    // Some letters have an equal form only in one direction, such as the Kelvin sign and `k`.
    fn folded(text: &str) -> impl Iterator<Item = char> {
        text.chars()
            .flat_map(char::to_uppercase)
            .flat_map(char::to_lowercase)
    }
    folded(one).eq(folded(other))
}

pub(super) fn is_in_path(letter: char) -> bool {
    letter.is_alphanumeric() || matches!(letter, '_' | '-' | '.' | '$')
}

/// The names of a text that is a whole path.
pub(super) fn names(text: &str) -> Option<Vec<String>> {
    let is_path = text.chars().all(is_in_path) && !text.split('.').any(str::is_empty);
    is_path.then(|| text.split('.').map(str::to_owned).collect())
}

/// The place in a list that a name of a path stands for. The first place is 0.
#[must_use]
pub fn list_place(name: &str) -> Option<usize> {
    name.parse().ok()
}

/// The single value at a path.
#[must_use]
pub fn value_at<'a>(value: &'a Json, path: &str) -> Option<&'a Json> {
    let mut names = path.split('.').filter(|name| !name.is_empty());
    names.try_fold(value, |value, name| match value {
        Json::Array(items) => items.get(list_place(name)?),
        other => other.get(name),
    })
}

/// The arguments at a path. A list stands for its items, unless the path names a place in it.
pub(in crate::grants) fn values<'a>(arguments: &'a Json, path: &[String]) -> Vec<Argument<'a>> {
    values_in(Edition::Current, arguments, path)
}

pub(in crate::grants) fn values_in<'a>(
    edition: Edition,
    value: &'a Json,
    path: &[String],
) -> Vec<Argument<'a>> {
    let inner = |value: Option<&'a Json>, rest| {
        value.map_or_else(
            || vec![Argument::Missing],
            |value| values_in(edition, value, rest),
        )
    };
    match (value, path.split_first()) {
        (Json::Array(items), Some((name, rest)))
            if let (Some(place), Edition::Current) = (list_place(name), edition) =>
        {
            match items.iter().any(|item| item.get(name).is_some()) {
                true => vec![Argument::OtherType],
                false => inner(items.get(place), rest),
            }
        }
        (Json::Array(items), next) if items.is_empty() => vec![Argument::EmptyList {
            is_last: next.is_none(),
        }],
        (Json::Array(items), _) => items
            .iter()
            .flat_map(|item| values_in(edition, item, path))
            .collect(),
        (Json::Null, None) => vec![Argument::Null],
        (Json::Null, Some(_)) => vec![Argument::Missing],
        (value, None) => vec![Argument::Value(value)],
        (Json::Object(fields), Some((name, rest))) => {
            let mut names = fields.keys();
            match names.find(|other| *other != name && is_equal_without_case(other, name)) {
                Some(other) => vec![Argument::OtherCase(other)],
                None => inner(fields.get(name), rest),
            }
        }
        (_, Some(_)) => vec![Argument::OtherType],
    }
}

/// What a condition sees at a path: its value, or a list of those in the items of a list.
#[must_use]
pub fn seen_at(value: &Json, path: &str) -> Option<Json> {
    value_at(value, path).cloned().or_else(|| {
        let found = values(value, &names(path)?).into_iter();
        let all = found.filter_map(|found| match found {
            Argument::Value(value) => Some(Some(value.clone())),
            Argument::EmptyList { .. } => Some(None),
            _ => None,
        });
        let all = Vec::from_iter(all);
        (!all.is_empty()).then(|| all.into_iter().flatten().collect())
    })
}
