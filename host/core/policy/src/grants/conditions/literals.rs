//! Finds values that are taken as they stand, although their author probably meant something else.

use super::operands::PATH_MARK;
use super::path::names;
use super::truth::EVENT;
use super::{Conditions, Constant, LITERALLY};

/// A fault and its correction.
type Finding = (String, String);

impl Conditions {
    /// The words without quotes that have the form of a path, each with the path on its left side.
    fn bare_words(&self) -> impl Iterator<Item = (&[String], &str)> {
        self.all.iter().flat_map(|condition| {
            let texts = condition
                .constants()
                .iter()
                .filter(|one| !one.is_quoted && one.is_text());
            let words = texts
                .map(|one| one.text.as_str())
                .filter(|word| word.parse::<bool>().is_err() && names(word).is_some());
            words.map(|word| (condition.path.as_slice(), word))
        })
    }

    /// The words without quotes that have the form of a path.
    pub fn words(&self) -> impl Iterator<Item = &str> {
        self.bare_words().map(|(_, word)| word)
    }

    /// A word that looks like a path, because it begins with `event` or with a name for which `is_name` is true. That function also
    /// gets the path on the left side, and the whole word.
    pub fn unmarked_path(
        &self,
        is_name: impl Fn(&str, &[String], &str) -> bool,
    ) -> Option<Finding> {
        self.bare_words().find_map(|(left, word)| {
            let first = word.split('.').next()?;
            (first == EVENT || is_name(first, left, word)).then(|| {
                (
                    format!("takes {word} for a text, although it looks like a path"),
                    format!(
                        "write {PATH_MARK}{word} to compare two values, or '{word}' for the text"
                    ),
                )
            })
        })
    }

    /// A pattern of another language, which would match nothing.
    #[must_use]
    pub fn foreign_pattern(&self) -> Option<Finding> {
        let constants = self.all.iter().flat_map(super::Condition::constants);
        let mut texts = constants.filter(|constant| !constant.is_literal && constant.is_text());
        texts.find_map(|constant| {
            let (language, example) = language(&constant.text)?;
            let quoted = Constant::new(constant.text.clone(), true);
            let quoted = quoted.to_string().replace('"', "'");
            Some((
                format!("has {quoted}, which looks like {language}, but only `*` is a wildcard"),
                format!("write a pattern such as '{example}', or `{LITERALLY} {quoted}` if you mean these characters"),
            ))
        })
    }
}

/// What a pattern looks like, and how it may have been meant.
fn language(pattern: &str) -> Option<(&'static str, String)> {
    // Whoever uses a plain `*` knows this language, so only the clearest signs count then.
    let mut befores = pattern.match_indices('*').map(|(at, _)| pattern.get(..at));
    let has_star = befores.any(|before| {
        before.is_some_and(|before| !before.ends_with(['.', ']', ')']) && !before.ends_with("\\s"))
    });
    let is_escape = |rest: &str| {
        rest.get(..2)
            .is_some_and(|digits| digits.bytes().all(|digit| digit.is_ascii_hexdigit()))
    };
    let is_sql = (pattern.len() > 1 && (pattern.starts_with('%') || pattern.ends_with('%')))
        || (!has_star && !pattern.split('%').skip(1).all(is_escape));
    if is_sql {
        Some(("SQL", pattern.replace('%', "*")))
    } else if is_expression(pattern, has_star) {
        let plain = pattern.trim_matches(['^', '$']).replace("\\.", ".");
        let plain = plain.replace(".*", "*").replace(".+", "*");
        let example = match plain == pattern || is_expression(&plain, false) {
            true => "*text*".to_owned(),
            false => plain,
        };
        Some(("a regular expression", example))
    } else {
        (pattern.starts_with('@') && pattern.contains('.') && !has_star)
            .then(|| ("the end of an address", format!("*{pattern}")))
    }
}

fn is_expression(pattern: &str, has_star: bool) -> bool {
    const SIGNS: [&str; 13] = [
        "(?", ".+", "]+", "]{", "\\d+", "\\d{", "\\w+", "\\s+", "\\s*", "[a-", "[A-", "[0-", "[^",
    ];
    // `www.rival.*` and `keys/id.*` are patterns of this language.
    let has_any_text = match pattern.strip_suffix(".*") {
        Some(stem) => !stem.contains(['.', '/']) || stem.contains(".*"),
        None => pattern.contains(".*") && !pattern.contains(".*."),
    };
    let has_marks = has_any_text
        || pattern.starts_with(".*")
        || pattern.contains('|')
        || (pattern.len() > 1 && pattern.ends_with('$'))
        || (pattern.contains("\\.") && !pattern.contains(":\\"));
    SIGNS.iter().any(|sign| pattern.contains(sign))
        || (pattern.len() > 1 && pattern.starts_with('^'))
        || pattern.starts_with("\\b")
        || (has_marks && !has_star)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_of_other_languages_are_found() {
        let finding = |value: &str| {
            let conditions: Conditions = format!("v like {value}").parse().unwrap();
            conditions.foreign_pattern()
        };
        for pattern in [
            "%DROP%",
            "%DELETE%",
            "DROP%",
            "DROP%TABLE",
            ".*@rival.com",
            "@rival.com",
            "^rm ",
            "rival\\.com",
            "DROP.*",
            "a.*b",
            "DROP|DELETE",
            "(?i)drop",
            "\\d{16}",
            "[0-9]+",
            "\\.exe$",
            "drop\\s+table",
            "\\bdrop\\b",
            ".+@rival.com",
        ] {
            let (_, correction) = finding(&format!("'{pattern}'")).expect(pattern);
            let literal = format!("literally '{pattern}'");
            assert!(correction.contains(&literal), "{correction}");
            assert_eq!(finding(&literal), None);
        }
        for pattern in [
            "*DROP*",
            "*@rival.com",
            "*%2e%2e*",
            "a%20b",
            "*.env.*",
            "www.rival.*",
            "keys/id.*",
            "*| sh*",
            "C:\\data\\*",
            "C:\\.ssh",
            "[URGENT]*",
            "*$(*",
            ".env",
            "@channel",
            "*.*",
            "api.*.example.com",
            "C++",
            "$",
            "rm -rf *",
        ] {
            assert_eq!(finding(&format!("'{pattern}'")), None, "{pattern}");
        }
    }
}
