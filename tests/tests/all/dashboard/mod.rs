//! The dashboard of a real host, in a real browser.
//!
//! Goal: a person finds out what agents did, and no page and no text of an agent can do more than show it.
//!
//! Method: the tests start `manes up`, open a link to it, and use the page like a person, with keys and
//! clicks. Without Chromium they are skipped.

mod access;
mod acting;
mod pages;
mod text;
mod workflows;

use crate::cli::cmd::Cmd;
use crate::cli::desk::{Desk, Up, repository};
use manes_tests::Browser;
use serde_json::json;
use std::net::TcpListener;

/// A new link, as `manes dashboard` gets it.
fn link(up: &Up) -> String {
    let reply = crate::waiting::reply_to(&up.control, "/v1/dashboard/links", &json!({}));
    reply["link"].as_str().expect("a link").to_owned()
}

/// The address of the dashboard, without the code of a link.
fn address(up: &Up) -> String {
    let link = link(up);
    link.split('#').next().expect("an address").to_owned()
}

/// A port that no other program uses now.
pub(crate) fn free_port() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    listener
        .local_addr()
        .expect("an address")
        .port()
        .to_string()
}

/// Starts a browser, and opens the flows in the dashboard of a new host.
pub(crate) fn open(up: &Up) -> Option<Browser> {
    let mut browser = Browser::start()?;
    browser.open(&link(up).replace('#', "flows#"));
    browser.until("document.querySelector('.top')");
    Some(browser)
}

/// Checks that the browser reported no error and no violation of the security policy.
#[track_caller]
pub(crate) fn check_console(browser: &mut Browser) {
    let messages = browser.console();
    assert!(messages.is_empty(), "{messages:#?}");
}

/// Checks that the open page fits its window, and that axe-core finds no problem for people with disabilities.
#[track_caller]
pub(crate) fn check_accessibility(browser: &mut Browser, name: &str) {
    let overflow = browser.js("document.documentElement.scrollWidth - innerWidth");
    assert_eq!(overflow, 0, "wider than the window: {name}");
    let path = repository().join("target/axe/node_modules/axe-core/axe.min.js");
    let Ok(axe) = std::fs::read_to_string(&path) else {
        manes_tests::skip("run `./justw setup-browser`");
        return;
    };
    browser.js(&axe);
    let findings = browser.js(
        "axe.run(document, { resultTypes: ['violations'] }).then(result => result.violations.map(finding => \
         `${finding.id}: ${finding.nodes.map(node => node.target + ' ' + node.failureSummary).join(' | ')}`))",
    );
    assert_eq!(findings, json!([]), "{name}");
}

/// Asks the CSV example a question.
fn ask(desk: &Desk, question: &str) {
    let data = crate::cli::desk::question_data(question, "penguins.csv");
    Cmd::manes(desk).args(["run", "csv.question", &data]).ok();
}
