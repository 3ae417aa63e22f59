//! Finds positions in the text of a manifest, so that a message can point to them.

use crate::did_you_mean;
use toml::de::{DeTable, DeValue};

/// Returns `message` below the line with the key or value at `path`. If the path does not exist,
/// uses the nearest table that contains it.
pub(super) fn at(text: &str, path: &[&str], message: &str) -> String {
    match (0..=path.len())
        .rev()
        .find_map(|length| span(text, path.get(..length)?))
    {
        Some(span) => shown(text, span, message),
        None => message.to_owned(),
    }
}

/// Returns the byte range of the last key in `path`. For an element of a list, the last part of
/// `path` is its index.
fn span(text: &str, path: &[&str]) -> Option<std::ops::Range<usize>> {
    let (last, tables) = path.split_last()?;
    let root = DeTable::parse(text).ok()?;
    let mut table = root.get_ref();
    for (depth, name) in tables.iter().enumerate() {
        match table.get(*name)?.get_ref() {
            DeValue::Table(inner) => table = inner,
            DeValue::Array(items) if depth + 1 == tables.len() => {
                return items
                    .get(last.parse::<usize>().ok()?)
                    .map(toml::Spanned::span);
            }
            _ => return None,
        }
    }
    table.get_key_value(*last).map(|(key, _)| key.span())
}

/// Formats a message in the same way as the TOML parser.
fn shown(text: &str, span: std::ops::Range<usize>, message: &str) -> String {
    let before = text.get(..span.start).unwrap_or_default();
    let line = before.matches('\n').count() + 1;
    let start = before.rfind('\n').map_or(0, |at| at + 1);
    let column = before.get(start..).unwrap_or_default().chars().count() + 1;
    let whole = text
        .get(start..)
        .and_then(|rest| rest.lines().next())
        .unwrap_or_default();
    let wide = text
        .get(span)
        .unwrap_or_default()
        .lines()
        .next()
        .unwrap_or_default()
        .chars()
        .count()
        .max(1);
    let number = line.to_string();
    let margin = " ".repeat(number.len());
    let indent = " ".repeat(column - 1);
    let mark = "^".repeat(wide);
    format!(
        "error at line {line}, column {column}\n{margin} |\n{number} | {whole}\n{margin} | {indent}{mark}\n{message}\n"
    )
}

/// Returns the parser's error. For an unknown key, adds a suggestion.
pub(super) fn parsed(error: &toml::de::Error) -> String {
    let names: Vec<&str> = error.message().split('`').skip(1).step_by(2).collect();
    let hint = match (
        error.message().starts_with("unknown field"),
        names.split_first(),
    ) {
        (
            true,
            Some((
                key @ &("ledger" | "packed" | "retain" | "retain_threads" | "results"
                | "cloudevents" | "budget" | "unstreamed" | "strict_rules" | "partitions"),
                _,
            )),
        ) => {
            let advice = format!(
                "unknown field `{key}` in this section; if it is meant for the whole project, move it to the top, above the first section"
            );
            return error
                .to_string()
                .trim_end()
                .replace(error.message(), &advice);
        }
        (true, Some((unknown, known))) => did_you_mean::suggest(unknown, known.iter().copied()),
        _ => String::new(),
    };
    format!("{}{hint}", crate::text_file::toml_error(error))
}
