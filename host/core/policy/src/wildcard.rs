//! Names and texts with the wildcard `*`.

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

/// Whether the wildcards in the host of a pattern stand only for a subdomain and for the port.
pub(crate) fn names_domain(host: &str) -> bool {
    let domain = host.strip_prefix("*.").unwrap_or(host);
    !domain.strip_suffix(":*").unwrap_or(domain).contains('*')
}

/// Like [`matches_text`], but a wildcard neither leaves its part of an address, nor covers a character with which a shell
/// begins another command.
pub(crate) fn matches_narrowly(pattern: &str, text: &str) -> bool {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_narrow_wildcard_stays_in_its_place() {
        let site = "https://*.example.com/*";
        for (pattern, text) in [
            (site, "https://docs.example.com/a/b?q=1&r=https://x.org/"),
            (site, "https://a.b.example.com/"),
            ("http://localhost:*/*", "http://localhost:8080/x"),
            ("npm test*", "npm test -- src/grüße.test.js --retries=2"),
            ("cd a && npm test *", "cd a && npm test b"),
        ] {
            assert!(matches_narrowly(pattern, text), "{text}");
        }
        for (pattern, text) in [
            (site, "https://evil.org/https://docs.example.com/page"),
            (site, "https://evil.org#.example.com/"),
            (site, "https://evil.org?.example.com/"),
            (site, "https://evil.org\\.example.com/"),
            (site, "https://evil.org:1.example.com/"),
            (site, "https://a.example.com/ https://evil.org/"),
            (
                "*://example.com/*",
                "https://evil.org/?https://example.com/",
            ),
            ("http://localhost:*/*", "http://localhost:1@evil.org/"),
            ("*.example.com/*", "https://evil.org/.example.com/x"),
            ("npm test*", "npm test && git push"),
            ("npm test*", "npm test\ngit push"),
            ("npm test*", "npm test $(git push)"),
            ("npm test*", "npm test `git push`"),
            ("npm test*", "npm test > .git/config"),
            ("cd * && ls", "cd a && git push && ls"),
            ("SELECT *", "SELECT 1; DELETE FROM orders"),
        ] {
            assert!(matches_text(pattern, text), "{text}");
            assert!(!matches_narrowly(pattern, text), "{text}");
        }
    }
}
