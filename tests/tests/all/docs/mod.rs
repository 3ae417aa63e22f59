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
