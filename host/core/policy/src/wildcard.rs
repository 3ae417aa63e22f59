//! Names and texts with the wildcard `*`.

pub(crate) mod narrow;

/// Whether `text` matches a pattern with the wildcard `*`. A text with a segment `..` matches only without
/// wildcards, because it may mean another path.
#[must_use]
pub fn matches_text(pattern: &str, text: &str) -> bool {
    let Some((start, rest)) = pattern.split_once('*') else {
        return pattern == text;
    };
    if text.split(['/', '\\']).any(|segment| segment == "..") {
        return false;
    }
    let Some(mut left) = text.strip_prefix(start) else {
        return false;
    };
    let mut parts: Vec<&str> = rest.split('*').collect();
    let end = parts.pop().unwrap_or_default();
    for part in parts {
        match left.split_once(part) {
            Some((_, after)) => left = after,
            None => return false,
        }
    }
    left.ends_with(end)
}

/// Whether some text matches both patterns.
#[must_use]
pub fn overlap(one: &str, other: &str) -> bool {
    fn ends(pattern: &str) -> Option<(&str, &str)> {
        Some((pattern.split_once('*')?.0, pattern.rsplit_once('*')?.1))
    }
    match (ends(one), ends(other)) {
        (Some((start, end)), Some((other_start, other_end))) => {
            (start.starts_with(other_start) || other_start.starts_with(start))
                && (end.ends_with(other_end) || other_end.ends_with(end))
        }
        _ => matches_text(one, other) || matches_text(other, one),
    }
}

/// The scheme, the host with its port, and the rest of a text with `://`.
pub(crate) fn address(text: &str) -> Option<[&str; 3]> {
    let (scheme, rest) = text.split_once("://")?;
    let (host, rest) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    let is_scheme = |c: char| c.is_ascii_alphanumeric() || "+-.*".contains(c);
    scheme
        .chars()
        .all(is_scheme)
        .then_some([scheme, host, rest])
}
