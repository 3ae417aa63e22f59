//! Text of agents and strangers is only shown, never interpreted.

use super::{address, check_console, open};
use crate::cli::cmd::Cmd;
use crate::cli::desk::{Desk, repository};
use manes_tests::components;
use serde_json::{Value, json};
use std::path::PathBuf;

fn run(desk: &Desk, steps: &Value) {
    let run = Cmd::manes(desk).args(["run", "a.do", "-"]);
    run.stdin(steps.to_string()).run();
}

#[test]
fn hostile_text_stays_text() {
    let script = components::path("script");
    let desk = Desk::new(&format!(
        "results = [\"a.out\"]\n[agent.a]\ncomponent = {:?}\nsubscribe = [\"a.>\"]\npublish = [\"b.>\"]\n",
        script.display().to_string()
    ));
    let up = desk.up();
    let hostile =
        "<img src=/stolen onerror=alert(1)><a href='javascript:alert(1)'>x</a>\u{202e}gnp.exe";
    let long = "x".repeat(900_000);
    let work = json!([
        ["log", "info", hostile],
        ["emit", "b.html", hostile],
        ["emit", "b.json", json!({ hostile: [hostile] }).to_string()],
        ["emit", "b.long", long],
        ["fail", hostile],
    ]);
    // The event itself is hostile too. It stays in the list of flows.
    Cmd::manes(&desk).args(["run", "a.do", hostile]).run();
    run(&desk, &work);
    let good = json!([
        ["log", "info", hostile],
        ["emit", "b.html", hostile],
        ["emit", "b.long", long]
    ]);
    run(&desk, &good);
    let Some(mut browser) = open(&up) else { return };
    for flow in 1..=3 {
        browser.until(&format!(
            "document.querySelector('.flows li:nth-child({flow}) a')"
        ));
        browser.js(&format!(
            "document.querySelector('.flows li:nth-child({flow}) a').click()"
        ));
        browser.until("document.querySelector('manes-flow').view?.flow.startsWith(location.pathname.slice(7))");
        browser.js("document.querySelector('manes-flow').updateComplete");
        // A flow without calls has no such tab.
        let calls = "[...document.querySelectorAll('.tabs button')].find(tab => tab.textContent === 'Calls')";
        browser.js(&format!("{calls}?.click()"));
        browser.click("Events");
    }
    browser.click("Agents");
    browser.until("document.querySelector('table')");
    browser.open(&format!("{}flows", address(&up)));
    browser.until("document.querySelector('.flows a')");
    let shown = browser.text(".flows");
    assert!(shown.contains("<img src=/stolen"), "{shown}");
    assert!(shown.contains("⟨U+202E⟩gnp.exe"), "{shown}");
    assert_eq!(
        browser.js("document.querySelectorAll('img, iframe, object, [href^=javascript]').length"),
        0
    );
    let address = address(&up);
    for request in browser.requests() {
        let is_own = request.starts_with(&address)
            || request.starts_with("data:")
            || request == "about:blank";
        assert!(is_own && !request.contains("stolen"), "{request}");
    }
    check_console(&mut browser);
    up.terminate();
}

/// Lit has ways to write HTML and style attributes. The pages must not use them.
#[test]
fn the_pages_have_no_way_to_interpret_text() {
    let pages = repository().join("host/service/server/pages");
    let files = std::fs::read_dir(pages).expect("the pages");
    let files: Vec<PathBuf> = files.map(|file| file.expect("a file").path()).collect();
    let scripts: Vec<&PathBuf> = files
        .iter()
        .filter(|file| file.extension().is_some_and(|kind| kind == "js"))
        .collect();
    assert!(scripts.len() > 5);
    for script in scripts {
        let text = std::fs::read_to_string(script).expect("a script");
        for word in [
            "unsafeHTML",
            "unsafeSVG",
            "import { styleMap",
            "innerHTML",
            "insertAdjacentHTML",
            "document.write",
            "eval(",
        ] {
            assert!(!text.contains(word), "{} uses {word}", script.display());
        }
    }
}
