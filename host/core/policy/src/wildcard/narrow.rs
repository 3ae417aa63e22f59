//! The `*` in a value that a rule allows. It never reaches another host, and adds neither a command nor a recipient.
//!
//! What a `*` covers follows from its place in the pattern alone, and not from the name of the argument.

use super::{address, matches_text};

/// Common endings of files that are no top-level domains.
const FILE_ENDINGS: [&str; 14] = [
    "css", "csv", "gz", "html", "js", "json", "jsx", "log", "pdf", "ts", "tsx", "txt", "yaml",
    "yml",
];

/// The characters that a `*` covers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Cover {
    /// Letters, digits and these marks.
    Text(&'static str),
    /// Digits and these marks.
    Digits(&'static str),
    /// The path and the query of a pattern that is one whole address.
    AllButSpace,
}

impl Cover {
    fn has(self, c: char) -> bool {
        match self {
            Self::Text(marks) => c.is_alphanumeric() || marks.contains(c),
            Self::Digits(marks) => c.is_ascii_digit() || marks.contains(c),
            Self::AllButSpace => !c.is_whitespace(),
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Piece {
    Exactly(char),
    Star(Cover),
    OneOf(Cover),
    /// The next two pieces may both be missing.
    Optional,
}

/// Whether `text` matches the pattern.
pub(crate) fn matches(pattern: &str, text: &str) -> bool {
    if !pattern.contains('*') {
        return pattern == text;
    }
    matches_text(pattern, text)
        && !leaves_its_folder(text)
        && !names_other_host(pattern, text)
        && pieces(pattern).is_some_and(|pieces| follow(&pieces, text))
}

/// False if a `*` stands in a host so that it would have to cover other domains, as in `https://*example.com/`. It then matches nothing.
pub(crate) fn is_usable(pattern: &str) -> bool {
    pieces(pattern).is_some()
}

/// Whether a pattern matches all texts that another one with a `*` matches.
pub(crate) fn includes(pattern: &str, other: &str) -> bool {
    let samples = "a1 -_./:=,+@%?'&~^"
        .chars()
        .flat_map(|c| [format!("{c}1"), format!("1{c}1")])
        .map(|covered| other.replace('*', &covered));
    matches_text(pattern, other)
        && samples
            .filter(|sample| matches(other, sample))
            .all(|sample| matches(pattern, &sample))
}

/// Whether the path of an address has a segment `..` in any encoding.
fn leaves_its_folder(text: &str) -> bool {
    let path = text.split(['?', '#']).next().unwrap_or(text);
    let decoded = [("%2e", "."), ("%2f", "/"), ("%5c", "/")]
        .iter()
        .fold(path.to_lowercase(), |path, (code, plain)| {
            path.replace(code, plain)
        });
    decoded
        .split(['/', '\\', ';'])
        .any(|segment| segment == "..")
}

/// A pattern such as `*.corp` may mean files or hosts. So it matches no address, and no text that begins with another host.
fn names_other_host(pattern: &str, text: &str) -> bool {
    let has_dot = |name: &str| name.trim_start_matches('.').contains('.');
    let may_be_host = pattern.starts_with('*') && has_dot(pattern) && !pattern.contains(['/', ' ']);
    let first = text
        .trim_start_matches(['/', ' '])
        .split_once(['/', ' ', ':']);
    address(pattern).is_none()
        && (address(text).is_some()
            || (may_be_host && first.is_some_and(|(first, _)| has_dot(first))))
}

fn pieces(pattern: &str) -> Option<Vec<Piece>> {
    let mut pieces = Vec::new();
    for (at, c) in pattern.char_indices() {
        if c != '*' {
            pieces.push(Piece::Exactly(c));
            continue;
        }
        let (before, after) = pattern.split_at(at);
        if !before.ends_with('*') {
            let star = Star {
                pattern,
                before: before.rsplit(char::is_whitespace).next()?,
                after: (after.trim_start_matches('*').split(char::is_whitespace)).next()?,
            };
            pieces.extend(star.pieces()?);
        }
    }
    Some(pieces)
}

/// A `*` with the parts of its word.
struct Star<'a> {
    pattern: &'a str,
    before: &'a str,
    after: &'a str,
}

impl Star<'_> {
    fn is_in_only_word(&self) -> bool {
        !self.pattern.contains(char::is_whitespace)
    }

    fn pieces(&self) -> Option<Vec<Piece>> {
        let Self { before, after, .. } = *self;
        let is_alone = self.is_in_only_word();
        let mailbox = before
            .split_once('@')
            .filter(|(name, host)| !name.contains('/') && (!name.is_empty() || host.contains('.')));
        let word = format!("{before}*{after}");
        let marks = if let Some((_, start)) = before.split_once("://") {
            let path = match is_alone {
                true => Cover::AllButSpace,
                false => Cover::Text("-_./:=+@%?"),
            };
            return self.in_address(start, start.contains('/'), path);
        } else if after.contains("://") {
            ""
        } else if let Some((_, start)) = mailbox {
            // Git writes a path after a colon.
            return self.in_address(start, start.contains(['/', ':']), Cover::Text("-_./"));
        } else if word.split('/').next()?.contains('@') {
            if is_alone { "-_.+='" } else { "-_.+=" }
        } else if begins_with_domain(&word, is_alone) {
            return self.in_address(before, before.contains('/'), Cover::Text("-_./:=+@%?"));
        } else if self.pattern.contains('@') || (is_alone && !before.contains('/')) {
            " -_./:=+"
        } else if is_alone {
            " -_./:=+@"
        } else {
            " -_./:=+@,~^"
        };
        let star = Piece::Star(Cover::Text(marks));
        // `git diff*` must not become `git difftool`.
        let ends_subcommand = self.pattern.split_whitespace().skip(1).eq([&*word])
            && after.is_empty()
            && !before.is_empty()
            && before.chars().all(|c| c.is_ascii_lowercase());
        Some(match ends_subcommand {
            true => vec![
                Piece::Optional,
                Piece::OneOf(Cover::Digits(" -_./:=")),
                star,
            ],
            false => vec![star],
        })
    }

    /// `start` is the address from its host up to the `*`.
    fn in_address(&self, start: &str, is_in_path: bool, path: Cover) -> Option<Vec<Piece>> {
        if is_in_path {
            return Some(vec![Piece::Star(path)]);
        }
        let end = self.after.split(['/', ':', '"', '\'', '>']).next()?;
        let is_last = end.is_empty() && !self.after.starts_with(['/', ':']);
        let cover = if start.ends_with(':') {
            Cover::Digits("")
        } else if start.is_empty() && end.is_empty() {
            Cover::Text("-_.:")
        } else if is_numeric(start) && is_numeric(end) {
            Cover::Digits(".")
        } else if end
            .strip_prefix('.')
            .is_some_and(|domain| start.is_empty() || domain.contains('.'))
        {
            Cover::Text("-_.")
        } else if is_last && !start.ends_with('.') {
            // `https://example.com*` means the pages of that host.
            return Some(Vec::from(optional(path)));
        } else {
            return None;
        };
        let path = is_last.then(|| optional(path)).into_iter().flatten();
        Some([Piece::Star(cover)].into_iter().chain(path).collect())
    }
}

fn is_numeric(host: &str) -> bool {
    host.chars().all(|c| c.is_ascii_digit() || ".*".contains(c))
}

const fn optional(path: Cover) -> [Piece; 3] {
    [Piece::Optional, Piece::Exactly('/'), Piece::Star(path)]
}

/// Whether a word without a scheme is an address, as `*.example.com`, `example.com/*` and `example.com*` are, and `*.md` is not.
fn begins_with_domain(word: &str, is_alone: bool) -> bool {
    let host = word.split(['/', ':']).next().unwrap_or(word);
    if host.starts_with(|c: char| c.is_ascii_digit()) && host.contains('.') && is_numeric(host) {
        return true;
    }
    let is_label = |label: &str| {
        let is_plain = |c: char| c.is_alphanumeric() || "-_*".contains(c);
        !label.is_empty() && label.chars().all(is_plain)
    };
    let Some((name, ending)) = host.rsplit_once('.') else {
        return false;
    };
    let letters = ending.trim_end_matches('*');
    let is_domain = host.split('.').all(is_label)
        && letters.len() > 1
        && !FILE_ENDINGS.contains(&letters)
        && letters.chars().all(char::is_alphabetic);
    let is_open_ended = is_alone && letters != ending && !name.contains('*');
    is_domain && (host != word || name.contains("*.") || is_open_ended)
}

/// Follows all ways through the pieces at once, so the time is linear in the text.
fn follow(pieces: &[Piece], text: &str) -> bool {
    let reach = |places: &mut Vec<usize>, first: usize| {
        let mut open = vec![first];
        while let Some(place) = open.pop() {
            if !places.contains(&place) {
                places.push(place);
                match pieces.get(place) {
                    Some(Piece::Star(_)) => open.push(place + 1),
                    Some(Piece::Optional) => open.extend([place + 1, place + 3]),
                    Some(Piece::Exactly(_) | Piece::OneOf(_)) | None => {}
                }
            }
        }
    };
    let (mut places, mut before) = (Vec::new(), Vec::new());
    reach(&mut places, 0);
    for c in text.chars() {
        std::mem::swap(&mut places, &mut before);
        for place in before.drain(..) {
            match pieces.get(place) {
                Some(Piece::Exactly(own)) if *own == c => reach(&mut places, place + 1),
                Some(Piece::OneOf(cover)) if cover.has(c) => reach(&mut places, place + 1),
                Some(Piece::Star(cover)) if cover.has(c) => reach(&mut places, place),
                _ => {}
            }
        }
    }
    places.contains(&pieces.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    const SITE: &str = "https://*.example.com/*";

    #[test]
    fn a_wildcard_covers_what_its_author_means() {
        for (pattern, text) in [
            (SITE, "https://docs.example.com/a/b?q=1&r=https://x.org/"),
            (SITE, "https://a.b.example.com/"),
            (
                "https://api-*.example.com/**",
                "https://api-eu.example.com/a/b",
            ),
            ("https://example.com*", "https://example.com"),
            ("https://example.com*", "https://example.com/a?b=(c)"),
            ("https://*", "https://any.org:8443/a?b"),
            ("http://localhost:*/*", "http://localhost:8080/x"),
            ("http://10.0.*", "http://10.0.3.4/x"),
            ("*.example.com", "a.b.example.com"),
            ("example.com/*", "example.com/a%20b?c=1"),
            ("*@example.com", "d.o'neill+news@example.com"),
            ("*@*.example.com", "ada@mail.example.com"),
            ("* <*@example.com>", "Ada Lovelace <ada@example.com>"),
            ("git@github.com:acme/*", "git@github.com:acme/shop.git"),
            ("npm test*", "npm test -- src/grüße.test.js --retries=2"),
            ("npm install *", "npm install @types/node@20"),
            ("python manage.py*", "python manage.py test --tag=a,b"),
            ("cd a && npm test *", "cd a && npm test b"),
            (
                "git clone https://github.com/acme/*",
                "git clone https://github.com/acme/a.git",
            ),
            ("*.md", "docs/my notes.md"),
            ("*.md", "./.github/a.b.md"),
            ("/data/*", "/data/2024 report/logo@2x.png"),
            ("+49*", "+49 30 1234-5"),
            ("10.0.*", "10.0.3.4"),
            ("git diff*", "git diff HEAD~1"),
            ("git diff*", "git diff"),
            ("@team-*", "@team-sales"),
            ("*.test.js", "src/a.test.js"),
            ("app.log*", "app.log.1"),
        ] {
            assert!(matches(pattern, text), "{pattern}: {text}");
        }
    }

    #[test]
    fn a_wildcard_adds_no_host_command_or_recipient() {
        for (pattern, text) in [
            (SITE, "https://evil.org/https://docs.example.com/page"),
            (SITE, "https://evil.org#.example.com/"),
            (SITE, "https://evil.org?.example.com/"),
            (SITE, "https://evil.org\\.example.com/"),
            (SITE, "https://evil.org:1.example.com/"),
            (SITE, "https://a.example.com/ https://evil.org/"),
            (
                "*://example.com/*",
                "https://evil.org/?https://example.com/",
            ),
            ("https://example.com*", "https://example.com.evil.org/"),
            ("https://example.com*", "https://example.com@evil.org/"),
            ("https://*example.com/*", "https://evilexample.com/"),
            ("http://localhost:*/*", "http://localhost:1@evil.org/"),
            ("http://10.0.*", "http://10.0.evil.org/"),
            ("*.example.com/*", "https://evil.org/.example.com/x"),
            ("*.example.com/*", "evil.org/.example.com/x"),
            ("*.example.com", "localhost/.example.com"),
            ("*.example.com", "evil.org a.example.com"),
            ("*.corp", "evil.org/.corp"),
            ("*.corp", "//evil.org/.corp"),
            ("example.com*", "example.com.evil.org"),
            (
                "curl https://example.com/*",
                "curl https://example.com/ https://evil.org/",
            ),
            (
                "curl https://example.com/*",
                "curl https://example.com/;reboot",
            ),
            ("curl example.com/*", "curl example.com/ evil.org"),
            ("*@example.com", "press@example.org, ada@example.com"),
            ("*@example.com", "press@example.org ada@example.com"),
            ("*@example.com", "root,ada@example.com"),
            ("*@example.com", "press%example.org@example.com"),
            ("*@example.com*", "ada@example.com.evil.org"),
            ("*@example.com*", "ada@example.com,press@example.org"),
            (
                "* <*@example.com>",
                "press@example.org, Ada <ada@example.com>",
            ),
            ("ada@*", "ada@example.com,press@example.org"),
            ("+49*", "+49301234,+15550100"),
            ("team-*", "team-a press@example.org"),
            ("npm test*", "npm test && git push"),
            ("npm test*", "npm test\ngit push"),
            ("npm test*", "npm test $(git push)"),
            ("npm test*", "npm test `git push`"),
            ("npm test*", "npm test > .git/config"),
            ("ls*", "ls;reboot"),
            ("git diff*", "git difftool -x id"),
            (
                "https://example.com/public/*",
                "https://example.com/public/.%2E/admin",
            ),
            (
                "https://example.com/public/*",
                "https://example.com/public/..%2fadmin",
            ),
            ("https://acme*.com/*", "https://acme.evil.com/x"),
            ("*@acme*.com", "a@acme.evil.com"),
            ("10.0.*", "10.0.evil.org"),
            ("ping 192.168.*", "ping 192.168.1.1 evil.org"),
            ("cd * && ls", "cd a && git push && ls"),
            ("SELECT *", "SELECT 1; DELETE FROM orders"),
        ] {
            assert!(matches_text(pattern, text), "{pattern}: {text}");
            assert!(!matches(pattern, text), "{pattern}: {text}");
        }
    }

    #[test]
    fn a_pattern_that_must_cross_a_domain_is_unusable() {
        for pattern in [
            "https://*example.com/",
            "https://example.*",
            "*@*example.com",
            "*example.com/*",
        ] {
            assert!(!is_usable(pattern), "{pattern}");
        }
    }

    #[test]
    fn a_pattern_includes_only_narrower_ones() {
        assert!(includes("npm *", "npm test*"));
        assert!(includes(SITE, "https://a.example.com/docs/*"));
        assert!(
            !includes("npm*", "npm test*"),
            "only the second covers a comma"
        );
        assert!(!includes("npm test*", "npm *"));
    }
}
