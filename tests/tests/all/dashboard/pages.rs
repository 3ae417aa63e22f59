//! Flows, calls and agents.

use super::{address, ask, check_accessibility, check_console, free_port, open};
use crate::cli::cmd::Cmd;
use crate::cli::desk::{Desk, csv_manifest};
use manes_tests::Browser;
use manes_tests::browser::SHIFT;
use serde_json::json;

const FLOWS: &str = "document.querySelectorAll('.flows a').length";

fn place(browser: &mut Browser) -> u64 {
    let place = browser.text(".walk [role=status] b");
    place.parse().expect("the number of a call")
}

#[test]
fn a_flow_can_be_stepped_through_with_keys() {
    let desk = Desk::csv();
    let up = desk.up();
    ask(&desk, "mean body_mass_g by species?");
    let Some(mut browser) = open(&up) else { return };
    browser.until("document.querySelector('.walk')");
    assert_eq!(browser.text("h1"), "mean body_mass_g by species?");
    let before = place(&mut browser);
    browser.key("ArrowLeft", 0);
    assert_eq!(place(&mut browser), before - 1);
    // The address is the state of the page. It can be opened again.
    let there = browser.js("location.href");
    browser.key("ArrowLeft", SHIFT);
    let other_agent = place(&mut browser);
    assert!(other_agent < before - 1, "{other_agent}");
    browser.open(there.as_str().expect("an address"));
    browser.until(&format!(
        "document.querySelector('.walk b')?.textContent == {}",
        before - 1
    ));
    browser.js("document.querySelector('.track input').focus()");
    browser.key("ArrowRight", 0);
    assert_eq!(place(&mut browser), before);
    check_console(&mut browser);
    up.terminate();
}

#[test]
fn a_denied_call_is_shown_first_with_the_line_that_would_allow_it() {
    let desk = Desk::csv();
    let up = desk.up();
    let url = json!({ "url": "https://example.com/" }).to_string();
    Cmd::manes(&desk)
        .args(["run", "probe.requested", &url])
        .run();
    ask(&desk, "how many rows?");
    let Some(mut browser) = open(&up) else { return };
    browser.until("document.querySelector('.rule b.bad')");
    let call = browser.text(".moment");
    for words in [
        "Denied.",
        "https://example.com/",
        "in [agent.prober] would allow it",
        "http = [",
    ] {
        assert!(call.contains(words), "{words} is not in: {call}");
    }
    assert_eq!(browser.js(FLOWS), 2);
    browser.click("denied");
    browser.until(&format!("{FLOWS} == 1"));
    browser.click("all");
    browser.until(&format!("{FLOWS} == 2"));
    browser.key("/", 0);
    browser.send("Input.insertText", json!({ "text": "MANY rows" }));
    browser.until(&format!("{FLOWS} == 1"));
    browser.until("location.search.includes('q=MANY')");
    check_console(&mut browser);
    up.terminate();
}

#[test]
fn a_page_follows_the_host_also_after_a_restart() {
    let desk = Desk::csv();
    let port = free_port();
    let up = || desk.up_with(&["--dashboard", &port]);
    let first = up();
    let Some(mut browser) = open(&first) else {
        return;
    };
    browser.until("document.body.textContent.includes('No flow yet')");
    ask(&desk, "how many rows?");
    browser.until(&format!(
        "{FLOWS} == 1 && document.querySelector('.flows .done')"
    ));
    first.terminate();
    browser.until("document.querySelector('.head.lost')");
    // This flow runs while the page has no connection.
    ask(&desk, "mean body_mass_g by species?");
    let up = up();
    ask(&desk, "mean body_mass_g?");
    browser.until(&format!(
        "{FLOWS} == 3 && !document.querySelector('.flows .open, .head.lost')"
    ));
    let shown =
        browser.js("[...document.querySelectorAll('.flows a')].map(a => a.pathname.slice(7))");
    let flows = Cmd::reading(&desk).args(["flows", "--json"]).ok().json();
    let mut flows: Vec<_> = flows
        .as_array()
        .expect("flows")
        .iter()
        .map(|flow| json!(flow["flow"].as_str().expect("an id")[..8]))
        .collect();
    flows.reverse();
    assert_eq!(shown, json!(flows));
    let records = Cmd::reading(&desk)
        .args(["log", "--json"])
        .ok()
        .json_lines()
        .len();
    browser.until(&format!(
        "document.querySelector('.head').textContent.replace(/\\D/g, '') == {records}"
    ));
    up.terminate();
}

#[test]
fn what_if_shows_the_calls_that_would_change() {
    let desk = Desk::csv();
    let up = desk.up();
    ask(&desk, "how many rows?");
    let Some(mut browser) = open(&up) else { return };
    browser.click("Replay");
    browser.until("document.querySelector('.cmd')?.textContent.includes('Identical')");
    browser.click("Replay up to this call");
    browser.until("document.querySelector('.trace li')");
    let code = browser.text(".state");
    assert!(code.contains("fuel used before this call"), "{code}");
    browser.click("Least grants");
    browser.click("Find the least grants");
    browser.until("document.querySelector('#lower pre')?.textContent.includes('[agent.critic]')");
    browser.click("What if");
    browser.until("document.querySelector('textarea')?.value.includes('[agent.critic]')");
    browser.click("Check this flow");
    browser.until("document.querySelector('.what-if .good')");
    browser.js("{ const text = document.querySelector('textarea'); text.value = text.value.replaceAll('[\"manes:table/table\"]', '[]') }");
    browser.click("Check the last 100 flows");
    browser.until("document.querySelector('.differences li')");
    let difference = browser.text(".differences li");
    assert!(
        difference.contains("would be denied: manes:table/table"),
        "{difference}"
    );
    browser.click("Another component");
    let component = crate::cli::desk::component("safety");
    browser.js(&format!(
        "document.querySelector('[name=component]').value = {}",
        json!(component)
    ));
    browser.js("document.querySelector('[name=agent]').value = 'perceptor'");
    browser.click("Check this flow");
    browser.until("document.querySelector('.differences li')?.textContent.includes('perceptor')");
    check_console(&mut browser);
    up.terminate();
}

#[test]
fn agents_are_shown_with_their_grants_and_failed_events() {
    let desk = Desk::csv();
    desk.write_manifest(&format!("cloudevents = ['a.b']\n{}", csv_manifest()));
    let up = desk.up();
    Cmd::manes(&desk)
        .args(["run", "csv.question", "not JSON"])
        .run();
    let Some(mut browser) = open(&up) else { return };
    browser.click("Agents");
    browser.until("document.querySelector('table')");
    let page = browser.text("main");
    for words in [
        "csv.question",
        "capabilities = [\"manes:table/table\"]",
        "a.b reaches no agent",
    ] {
        assert!(page.contains(words), "{words} is not in: {page}");
    }
    Cmd::manes(&desk).args(["pause", "critic"]).ok();
    browser.until("document.querySelector('main').textContent.includes('paused')");
    browser.click("dead letters");
    browser.until("document.querySelector('.remedies .retry:enabled')");
    check_console(&mut browser);
    up.terminate();
}

#[test]
fn all_pages_are_accessible_and_fit_on_small_screens() {
    let desk = Desk::csv();
    let up = desk.up();
    let url = json!({ "url": "https://example.com/" }).to_string();
    Cmd::manes(&desk)
        .args(["run", "probe.requested", &url])
        .run();
    ask(&desk, "how many rows?");
    let Some(mut browser) = open(&up) else { return };
    browser.until("document.querySelector('.moment')");
    let address = address(&up);
    for (width, theme) in [
        (1440, "light"),
        (1440, "dark"),
        (420, "light"),
        (420, "dark"),
    ] {
        browser.set_size(width, 900, 1);
        for (page, ready) in [("flows", ".moment"), ("agents", "table")] {
            browser.open(&format!("{address}{page}?theme={theme}"));
            browser.until(&format!("document.querySelector('{ready}')"));
            check_accessibility(&mut browser, &format!("{page}, {theme}, {width} pixels"));
        }
    }
    up.terminate();
}
