//! An old and a new value in one short line.

use manes_api::ComparedAction;
use manes_policy::likeness::{Likeness, nested};
use serde_json::Value as Json;

/// The most characters of one value.
const VALUE_CHARS: usize = 60;
/// The characters that a shortened value keeps before its first difference.
const CONTEXT_CHARS: usize = 20;
/// The most fields of one action.
const FIELDS_MAX: usize = 3;

/// A line such as `body.amount: 40 → 30` for each of the first changed fields.
pub(super) fn fields(action: &ComparedAction) -> Vec<String> {
    let line = |path: &String| {
        let change = change_at(path, action.before.as_ref(), action.after.as_ref())?;
        Some(match path.is_empty() {
            true => change,
            false => format!("{path}: {change}"),
        })
    };
    let mut lines = Vec::from_iter(action.fields.iter().filter_map(line));
    if lines.len() > FIELDS_MAX {
        let more = lines.split_off(FIELDS_MAX).len();
        lines.push(format!("and {more} more, see --json"));
    }
    lines
}

/// The first change at a path of [`Likeness`], which leads through lists and through JSON inside texts.
fn change_at(path: &str, before: Option<&Json>, after: Option<&Json>) -> Option<String> {
    match (before, after) {
        (Some(old), Some(new)) if Likeness::default().compare(old, new).is_empty() => None,
        (Some(Json::Object(old)), Some(Json::Object(new))) => {
            // A name may contain dots itself.
            let added = new.keys().filter(|name| !old.contains_key(*name));
            old.keys().chain(added).find_map(|name| {
                let rest = match path.strip_prefix(name.as_str())? {
                    "" => "",
                    rest => rest.strip_prefix('.')?,
                };
                change_at(rest, old.get(name), new.get(name))
            })
        }
        (Some(Json::Array(old)), Some(Json::Array(new))) if old.len() == new.len() => {
            let mut items = Vec::from_iter(old.iter().zip(new));
            // An item that is only reworded must not hide a changed value.
            items.sort_by_cached_key(|(old, new)| {
                Likeness::default().compare(old, new).values.is_empty()
            });
            items
                .into_iter()
                .find_map(|(old, new)| change_at(path, Some(old), Some(new)))
        }
        (Some(Json::String(old)), Some(Json::String(new)))
            if let Some((old, new)) = nested(old).zip(nested(new)) =>
        {
            change_at(path, Some(&old), Some(&new))
        }
        _ => path.is_empty().then(|| {
            let [old, new] =
                [before, after].map(|value| value.map(Json::to_string).unwrap_or_default());
            texts(&old, &new)
        }),
    }
}

/// `old → new`. Long texts are cut to the place where they begin to differ.
pub(super) fn texts(old: &str, new: &str) -> String {
    let same = old
        .chars()
        .zip(new.chars())
        .take_while(|(old, new)| old == new)
        .count();
    let skipped = match old.chars().count().max(new.chars().count()) > VALUE_CHARS {
        true => same.saturating_sub(CONTEXT_CHARS),
        false => 0,
    };
    let cut = |text: &str| {
        if text.is_empty() {
            return "(nothing)".to_owned();
        }
        let mut rest = text.chars().skip(skipped);
        let kept: String = rest.by_ref().take(VALUE_CHARS).collect();
        let start = if skipped > 0 { "…" } else { "" };
        let end = if rest.next().is_some() { "…" } else { "" };
        format!("{start}{kept}{end}")
    };
    format!("{} → {}", cut(old), cut(new))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_change_is_found_in_lists_and_in_json_inside_a_text() {
        let old = json!({ "a.b": r#"[{"n":1},{"n":2}]"#, "gone": "x" });
        let new = json!({ "a.b": r#"[{"n":1.0},{"n":3}]"#  });
        let at = |path: &str| change_at(path, Some(&old), Some(&new)).unwrap();
        assert_eq!(at("a.b.n"), "2 → 3");
        assert_eq!(at("gone"), "\"x\" → (nothing)");
    }

    #[test]
    fn further_changed_fields_are_counted() {
        let values = |n: u8| json!({ "a": n, "b": n, "c": n, "d": n, "e": n });
        let action = json!({
            "target": "pay", "approval": false, "change": "changed", "before": values(1), "after": values(2),
            "fields": ["a", "b", "c", "d", "e"], "reworded": [],
        });
        assert_eq!(
            fields(&serde_json::from_value(action).unwrap()),
            ["a: 1 → 2", "b: 1 → 2", "c: 1 → 2", "and 2 more, see --json"]
        );
    }

    #[test]
    fn a_changed_value_comes_before_a_reworded_text() {
        let old = json!([{ "text": "Hello there" }, { "text": "pay 40" }]);
        let new = json!([{ "text": "Hi there" }, { "text": "pay 400" }]);
        let change = change_at("text", Some(&old), Some(&new)).unwrap();
        assert_eq!(change, r#""pay 40" → "pay 400""#);
    }

    #[test]
    fn long_texts_are_cut_around_their_difference() {
        let (long, kept) = ("ä".repeat(200), "ä".repeat(CONTEXT_CHARS));
        assert_eq!(
            texts(&format!("{long}1"), &format!("{long}2")),
            format!("…{kept}1 → …{kept}2")
        );
        assert!(texts("short", &long).ends_with("ä…"));
    }
}
