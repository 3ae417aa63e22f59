//! Checks `docs/SUMMARY.md`, because mdBook silently leaves out each page that it does not list.

use super::{pages, parser};
use pulldown_cmark::{Event, Tag};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// Lists the pages that the summary lacks, although they are in `docs` or the manual links to them.
///
/// # Panics
/// Panics if a page cannot be read.
#[must_use]
pub fn unlisted_pages(root: &Path) -> Vec<String> {
    let root = root.canonicalize().expect("cannot find the repository");
    let summary = root.join("docs/SUMMARY.md");
    let mut listed = linked_pages(&summary);
    listed.insert(summary);
    let mut needed = BTreeSet::from_iter(pages(&root.join("docs")));
    needed.extend(listed.iter().flat_map(|page| linked_pages(page)));
    needed
        .difference(&listed)
        .map(|page| page.strip_prefix(&root).unwrap_or(page).display())
        .map(|page| format!("{page}: add it to docs/SUMMARY.md"))
        .collect()
}

/// Returns the existing pages to which a page links.
fn linked_pages(page: &Path) -> BTreeSet<PathBuf> {
    let text = std::fs::read_to_string(page).expect("cannot read a page");
    parser(&text)
        .filter_map(|event| match event {
            Event::Start(Tag::Link { dest_url, .. }) => {
                let file = dest_url.split('#').next()?;
                page.parent()?.join(file).canonicalize().ok()
            }
            _ => None,
        })
        .filter(|file| file.extension().is_some_and(|extension| extension == "md"))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_that_the_summary_lacks_is_found() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::create_dir(folder.path().join("docs")).unwrap();
        for (name, text) in [
            ("docs/SUMMARY.md", "- [a](listed.md)"),
            ("docs/listed.md", "[b](../linked.md#top)"),
            ("docs/forgotten.md", ""),
            ("linked.md", ""),
            ("unrelated.md", ""),
        ] {
            std::fs::write(folder.path().join(name), text).unwrap();
        }
        assert_eq!(
            unlisted_pages(folder.path()),
            [
                "docs/forgotten.md: add it to docs/SUMMARY.md",
                "linked.md: add it to docs/SUMMARY.md"
            ]
        );
    }
}
