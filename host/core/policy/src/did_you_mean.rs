//! Suggests the name that a user probably meant.

/// Returns the candidate with the fewest changed letters, if these are few for its length.
#[must_use]
pub(crate) fn nearest<'a>(
    word: &str,
    candidates: impl IntoIterator<Item = &'a str>,
) -> Option<&'a str> {
    let distances = candidates
        .into_iter()
        .map(|candidate| (strsim::levenshtein(word, candidate), candidate));
    let (changes, candidate) = distances.min()?;
    (changes <= 1 + word.chars().count().max(candidate.chars().count()) / 4).then_some(candidate)
}

/// Returns `; did you mean NAME?`, or an empty text.
#[must_use]
pub fn suggest<'a>(word: &str, candidates: impl IntoIterator<Item = &'a str>) -> String {
    nearest(word, candidates).map_or_else(String::new, |name| format!("; did you mean {name}?"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slip_finds_its_name_and_another_word_finds_none() {
        let names = ["query", "scan", "columns"];
        assert_eq!(nearest("qury", names), Some("query"));
        assert_eq!(nearest("Columns", names), Some("columns"));
        assert_eq!(nearest("delete", names), None);
        assert_eq!(nearest("query", []), None);
        assert_eq!(
            nearest("manes:tabel/table", ["manes:table/table@0.1", "a:b/c@1"]),
            Some("manes:table/table@0.1")
        );
        assert_eq!(suggest("tabl", ["table"]), "; did you mean table?");
    }
}
