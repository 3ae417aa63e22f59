//! Goal: the documentation is correct.
//!
//! Method: the tests generate the reference pages and compare them, follow every link, and run
//! every example of a command. They run the tutorial from top to bottom, in a new folder with a
//! copy of the binary.

mod api;
mod compare;
mod examples;
mod shapes;
mod terminal;
mod tutorial;

use crate::cli::cmd::Cmd;
use crate::cli::desk::{Desk, repository};
use std::path::Path;

#[test]
fn every_link_leads_somewhere() {
    let broken = manes_tests::docs::broken_links(&repository());
    assert!(broken.is_empty(), "{}", broken.join("\n"));
}

#[test]
fn the_summary_lists_every_page() {
    let unlisted = manes_tests::docs::unlisted_pages(&repository());
    assert!(unlisted.is_empty(), "{}", unlisted.join("\n"));
}

#[test]
fn the_handwritten_pages_stay_within_80_000_words() {
    fn words(path: &Path) -> usize {
        let generated = ["commands", "api.md", "json.md", "manifest.md", "types.md"];
        match std::fs::read_dir(path) {
            _ if generated.iter().any(|name| path.ends_with(name)) => 0,
            Ok(folder) => folder.map(|entry| words(&entry.unwrap().path())).sum(),
            Err(_) if path.extension().is_none_or(|ending| ending != "md") => 0,
            Err(_) => std::fs::read_to_string(path)
                .unwrap()
                .split_whitespace()
                .count(),
        }
    }
    let count = words(&repository().join("docs"));
    assert!((1..=80_000).contains(&count), "{count} words; cut a topic");
}

#[test]
fn generated_pages_match_the_code() {
    let desk = Desk::new("");
    let docs = repository().join("docs");
    let stale = Cmd::bare(&desk)
        .args(["reference", "--check"])
        .arg(docs)
        .run();
    assert_eq!(
        (stale.code, stale.stdout.as_str()),
        (Some(0), ""),
        "run `./justw docs`"
    );
}
