//! The names of tools in the form that servers accept, and back. No two tools get the same name.

use manes_format::ids::Digest;
use std::collections::{BTreeMap, BTreeSet};

/// Longest name that all servers accept.
const BYTES_MAX: usize = 64;
/// Number of hexadecimal digits that tell similar names apart.
const DIGITS: usize = 8;

/// The names of the tools in one request.
#[derive(Debug, Clone, Default)]
pub(crate) struct ToolNames {
    sent: BTreeMap<String, String>,
    original: BTreeMap<String, String>,
}

impl ToolNames {
    /// `files/read` becomes `files__read`. A name gets a hash at its end if it would otherwise be too long, lose letters,
    /// or equal another one. So the result does not depend on the order of the tools.
    pub(crate) fn new<'a>(names: impl IntoIterator<Item = &'a str>) -> Self {
        let names: BTreeSet<&str> = names.into_iter().collect();
        let mut uses: BTreeMap<String, usize> = BTreeMap::new();
        for name in &names {
            *uses.entry(plain(name)).or_default() += 1;
        }
        let mut all = Self::default();
        for name in names {
            let plain = plain(name);
            let is_clear = plain == name || (name.is_ascii() && uses.get(&plain) == Some(&1));
            let mut sent = plain.clone();
            let mut digest = Digest::of(name.as_bytes());
            let mut is_free = is_clear && plain.len() <= BYTES_MAX;
            while !is_free {
                let begin: String = plain.chars().take(BYTES_MAX - DIGITS - 1).collect();
                sent = format!("{begin}_{:.DIGITS$}", digest.to_string());
                is_free = !uses.contains_key(&sent) && !all.original.contains_key(&sent);
                digest = Digest::of(&digest.0);
            }
            all.original.insert(sent.clone(), name.to_owned());
            all.sent.insert(name.to_owned(), sent);
        }
        all
    }

    /// The name that the model sees.
    pub(crate) fn sent(&self, name: &str) -> String {
        self.sent.get(name).map_or(name, String::as_str).to_owned()
    }

    /// The tool that a model has named. A name that it was not given stays as it is.
    pub(crate) fn original(&self, sent: &str) -> String {
        let original = self.original.get(sent);
        original.map_or(sent, String::as_str).to_owned()
    }
}

fn plain(name: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '-');
    let plain = name.replace('/', "__").replace(|c| !is_plain(c), "_");
    // Gemini refuses a digit or a hyphen at the beginning.
    match plain.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_') {
        true => plain,
        false => format!("_{plain}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn usual_names_stay_readable() {
        let names = ToolNames::new(["files/read", "a.b/c d", "plain", "x/a.b", "x/a_b"]);
        assert_eq!(names.sent("files/read"), "files__read");
        assert_eq!(names.sent("a.b/c d"), "a_b__c_d");
        assert_eq!(names.sent("plain"), "plain");
        // A model that guesses the common form must reach neither of the two tools.
        assert_eq!(names.original("x__a_b"), "x__a_b");
    }

    proptest! {
        #![proptest_config(crate::seeded())]

        #[test]
        fn all_names_are_valid_and_come_back(
            mut tools in prop::collection::vec("(x{60})?[a1_./ 查销é😀-]{0,4}", 1..30),
        ) {
            // A server may also name a tool like the form that another one gets.
            let first = ToolNames::new(tools.iter().map(String::as_str));
            tools.push(first.sent(&tools[0]));
            let names = ToolNames::new(tools.iter().map(String::as_str));
            for tool in &tools {
                let sent = names.sent(tool);
                prop_assert!(sent.len() <= BYTES_MAX && plain(&sent) == sent, "{sent}");
                prop_assert_eq!(&names.original(&sent), tool);
            }
        }
    }
}
