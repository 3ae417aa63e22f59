//! The pages on which a person acts, with a real pointer. The bookings of the shop show what has happened.

use super::workflows::{Refund, with_steps};
use super::{address, check_accessibility, check_console, free_port, open};
use crate::cli::cmd::{Cmd, until};
use crate::front_door::pages::enter;
use manes_tests::Browser;
use serde_json::{Value, json};

/// The top and the height of each card.
const PLACES: &str = "[...document.querySelectorAll('.question')].map((card) => card.getBoundingClientRect()).map(({ top, height }) => [top, height])";

fn emit(refund: &Refund, order: &str, amount: u64) -> String {
    let data = json!({ "order": order, "amount": amount }).to_string();
    let emitted = refund.manes(&["emit", "refund", &data]);
    emitted["flow"].as_str().expect("a flow").to_owned()
}

/// The flows of the open questions.
fn asking(refund: &Refund) -> Vec<Value> {
    let open = refund.manes(&["answer"]);
    let open = open.as_array().expect("questions").iter();
    open.map(|letter| letter["flow"].clone()).collect()
}

/// The order and the amount of each refund that the shop has paid.
fn paid(refund: &Refund) -> Vec<String> {
    let file = refund.desk.folder().join("shop/bookings.csv");
    let bookings = std::fs::read_to_string(file).unwrap_or_default();
    let refunds = bookings
        .lines()
        .filter_map(|line| line.split_once(",refund,"));
    refunds.map(|(_, rest)| rest.to_owned()).collect()
}

fn page(refund: &Refund, name: &str) -> Option<Browser> {
    let mut browser = open(&refund.up)?;
    browser.js("localStorage.setItem('manes-name', 'Ada')");
    browser.click(name);
    Some(browser)
}

fn count(browser: &mut Browser, selector: &str, count: usize) {
    browser.until(&format!(
        "document.querySelectorAll('{selector}').length == {count}"
    ));
}

fn shows(browser: &mut Browser, selector: &str, text: &str) {
    browser.until(&format!(
        "document.querySelector('{selector}')?.textContent.includes({})",
        json!(text)
    ));
}

/// Scrolls to a button of the card with this number, and returns its middle.
fn aim(browser: &mut Browser, card: usize, text: &str) -> Value {
    browser.js(&format!(
        "document.fonts.ready.then(() => {{
            const buttons = document.querySelectorAll('.question')[{card}].querySelectorAll('button');
            const button = [...buttons].find((button) => button.textContent.trim() === {});
            button.scrollIntoView({{ block: 'center' }});
            const {{ x, y, width, height }} = button.getBoundingClientRect();
            return [x + width / 2, y + height / 2];
        }})",
        json!(text)
    ))
}

/// `number` is 2 for the second half of a double click.
fn press(browser: &mut Browser, point: &Value, number: u64) {
    for kind in ["mousePressed", "mouseReleased"] {
        let event = json!({ "type": kind, "x": point[0], "y": point[1], "button": "left", "clickCount": number });
        browser.send("Input.dispatchMouseEvent", event);
    }
}

/// Lets so much time pass that the next click is no part of a double click.
fn hesitate(browser: &mut Browser) {
    browser.js("new Promise((resolve) => setTimeout(resolve, 700))");
}

#[test]
fn a_click_answers_only_the_question_that_was_aimed_at() {
    let refund = Refund::start("", |manifest| manifest);
    let Some(browser) = &mut page(&refund, "Approvals") else {
        return;
    };
    browser.set_size(800, 700, 1);
    let mut flows = Vec::new();
    for (order, amount) in [("A1", 1100), ("A2", 1200), ("A3", 1300)] {
        flows.push(emit(&refund, order, amount));
        count(browser, ".question", flows.len());
    }

    // The later clicks come after the host has taken the answer.
    let second = aim(browser, 1, "Approve");
    let places = browser.js(PLACES);
    press(browser, &second, 1);
    shows(browser, ".decided", "event.amount 1200");
    press(browser, &second, 2);
    hesitate(browser);
    press(browser, &second, 1);
    assert_eq!(browser.js(PLACES), places);

    // One question leaves under the pointer, and another one arrives.
    let first = aim(browser, 0, "Approve");
    let places = browser.js(PLACES);
    let open = refund.manes(&["answer"]);
    let id = open[0]["id"].as_str().expect("an id");
    Cmd::manes(&refund.desk).args(["answer", id, "no"]).run();
    flows.push(emit(&refund, "A4", 1400));
    count(browser, ".question", 4);
    shows(browser, ".decided", "already answered");
    shows(browser, ".decided", "has refused people/finance");
    hesitate(browser);
    press(browser, &first, 1);
    assert_eq!(browser.js(&format!("{PLACES}.slice(0, 3)")), places);

    // The first half of a double click closes a form, which brings another button under the pointer.
    browser.click("Refuse");
    count(browser, "[name=reason]", 1);
    let back = aim(browser, 2, "Back");
    hesitate(browser);
    press(browser, &back, 1);
    count(browser, "[name=reason]", 0);
    let approve = aim(browser, 2, "Approve");
    press(browser, &approve, 2);
    hesitate(browser);

    refund.ends(&flows[1], "refund", "done");
    assert_eq!(paid(&refund), ["A2,1200"]);
    assert_eq!(asking(&refund), [json!(flows[2]), json!(flows[3])]);
    check_accessibility(browser, "answered questions");
    check_console(browser);

    // A notice moves nothing, and leaves the menu whole.
    let places = browser.js(PLACES);
    refund.up.terminate();
    shows(browser, ".notices", "The host does not answer");
    count(browser, ".main:disabled", 2);
    assert_eq!(browser.js(PLACES), places);
    let is_whole = "[...document.querySelectorAll('nav a')].every((link) => link.getBoundingClientRect().right <= link.parentNode.getBoundingClientRect().right)";
    assert_eq!(browser.js(is_whole), true);
}

#[test]
fn the_next_question_of_an_attempt_does_not_take_the_place_of_the_first() {
    let steps = r#"
        { name = "first", do = "people/finance", with = ["event"] },
        { name = "second", do = "people/finance", with = ["event.order", "event.amount"] },
        { do = "shop/refund", with = ["event.order", "event.amount"] }"#;
    let refund = Refund::start("", with_steps(steps));
    let Some(browser) = &mut page(&refund, "Approvals") else {
        return;
    };
    let flow = emit(&refund, "A1", 1100);
    count(browser, ".question", 1);
    let approve = aim(browser, 0, "Approve");
    press(browser, &approve, 1);
    count(browser, ".question", 2);
    hesitate(browser);
    press(browser, &approve, 1);
    hesitate(browser);
    assert_eq!(asking(&refund), [json!(flow)]);
    assert!(paid(&refund).is_empty());

    browser.click("Remove the closed ones");
    count(browser, ".question", 1);
    browser.click("Approve");
    refund.ends(&flow, "refund", "done");
    assert_eq!(paid(&refund), ["A1,1100"]);
    check_console(browser);
}

#[test]
fn a_person_changes_one_value_and_the_flow_shows_who_approved_it() {
    const AMOUNT: &str = r#"[data-path="event.amount"]"#;
    let refund = Refund::start("", |manifest| manifest);
    let Some(browser) = &mut page(&refund, "Approvals") else {
        return;
    };
    let flow = emit(&refund, "A1", 1400);
    browser.click("Change");
    enter(browser, AMOUNT, "\"900\"");
    browser.click("Approve with these values");
    shows(browser, ".news", "event.amount needs a number");
    check_accessibility(browser, "a change");
    browser.click("Back");
    count(browser, ".news .bad", 0);
    enter(browser, "[name=by]", "  ");
    browser.click("Approve");
    shows(browser, ".news", "Enter your name");
    assert_eq!(asking(&refund), [json!(flow)]);

    enter(browser, "[name=by]", "Ada");
    browser.click("Change");
    // A floating-point number would round this one.
    enter(browser, AMOUNT, "9007199254740993");
    browser.js("{ const plain = fetch; window.fetch = (path, options) => { window.sent = options?.body ?? window.sent; return plain(path, options); } }");
    browser.click("Approve with these values");
    shows(browser, ".decided", "9007199254740993 instead of 1400");
    assert_eq!(
        browser.js("JSON.parse(sent).arguments"),
        r#"{"event":{"amount":9007199254740993}}"#
    );
    refund.ends(&flow, "refund", "done");
    assert_eq!(paid(&refund), ["A1,9007199254740993"]);

    browser.click("Flow");
    shows(browser, "h1", "9007199254740993 instead of 1400");
    shows(browser, ".decisions", "Ada (");
    shows(browser, ".decisions", "event.order \"A1\"");
    shows(browser, ".graph", "{\"ok\":true,");
    check_accessibility(browser, "an approved flow");
    check_console(browser);
}

#[test]
fn a_dead_letter_of_a_workflow_offers_the_actions_that_work() {
    let refund = Refund::start("", |manifest| manifest);
    let lost = emit(&refund, "B1", 12);
    refund.ends(&lost, "refund", "rejected");
    let undone = emit(&refund, "X1", 12);
    refund.ends(&undone, "refund", "rejected");
    until("the end of all tasks", || {
        (refund.manes(&["flow", &lost])["status"] == "failed").then_some(())
    });
    let letters = refund.manes(&["dead"]);
    let letters = letters.as_array().expect("letters");
    assert_eq!(letters.len(), 2, "{letters:?}");
    assert_eq!(letters[0]["writes"], json!([]));
    assert!(letters.iter().all(|one| one["not_retried"].is_string()));

    let Some(browser) = &mut open(&refund.up) else {
        return;
    };
    shows(browser, ".decisions", "undone by shop/charge");
    shows(browser, ".decisions", "event.amount was 12");
    browser.click("Dead letter");
    count(browser, ".question", 1);
    browser.click("Overview");
    browser.click("dead letter");
    count(browser, ".question", 2);
    let actions =
        "[...document.querySelectorAll('.cards button')].map((button) => button.textContent)";
    assert_eq!(
        browser.js(actions),
        json!(["Run again", "Dismiss", "Dismiss"])
    );
    check_accessibility(browser, "dead letters of a workflow");

    // The vote is lost again, and its new letter comes last.
    let again = aim(browser, 0, "Run again");
    let places = browser.js(PLACES);
    press(browser, &again, 1);
    count(browser, ".question", 3);
    hesitate(browser);
    press(browser, &again, 1);
    assert_eq!(browser.js(&format!("{PLACES}.slice(0, 2)")), places);
    let dismiss = aim(browser, 1, "Dismiss");
    hesitate(browser);
    press(browser, &dismiss, 1);
    count(browser, ".decided", 2);
    press(browser, &dismiss, 2);
    let left = refund.manes(&["dead"]);
    assert_eq!(left.as_array().map(Vec::len), Some(1), "{left}");
    assert_eq!(left[0]["flow"], lost);
    check_console(browser);
}

#[test]
fn what_if_names_what_it_has_not_checked() {
    let refund = Refund::start("", |manifest| manifest);
    let flow = emit(&refund, "A1", 12);
    refund.ends(&flow, "refund", "done");
    until("the end of all tasks", || {
        (refund.manes(&["flow", &flow])["status"] != "open").then_some(())
    });
    let manifest = std::fs::read_to_string(refund.desk.manifest()).expect("the manifest");
    let judge = |from: &str, to: &str| {
        assert!(manifest.contains(from), "{from}");
        let other = refund.desk.folder().join("other.toml");
        std::fs::write(&other, manifest.replace(from, to)).expect("written");
        let replay = Cmd::reading(&refund.desk).args(["replay", &flow, "--json", "--policy"]);
        replay.arg(other)
    };
    let same = judge("> 1000", "> 1000").run().json();
    assert_eq!(same["unchecked"], json!([]));
    assert!(!same.to_string().contains("other steps"), "{same}");
    let steps = judge("> 1000", "> 5").exits(1).json();
    assert!(steps["missing"].to_string().contains("other steps"));
    for (from, to, words) in [
        ("prompt = \"", "prompt = \"Hello. ", "prompt or settings"),
        ("script:model.toml", "script:./model.toml", "`model`"),
        ("\"read-write\"", "\"read\"", "the capability shop"),
    ] {
        let reply = judge(from, to).run().json();
        assert!(reply["unchecked"].to_string().contains(words), "{reply}");
    }

    let Some(browser) = &mut open(&refund.up) else {
        return;
    };
    browser.click("What if");
    browser.until("document.querySelector('textarea')?.value");
    enter(browser, "textarea", &manifest.replace("> 1000", "> 5"));
    browser.click("Events");
    count(browser, "textarea", 0);
    browser.click("What if");
    browser.click("Check this flow");
    shows(browser, ".differences", "has other steps");
    shows(browser, ".what-if", "Not everything was checked");
    count(browser, ".what-if .good", 0);
    check_console(browser);
}

#[test]
fn a_chat_outlives_a_restart_and_an_old_thread_goes_on() {
    let Refund { up, desk } = Refund::start("", |manifest| manifest);
    up.terminate();
    let port = free_port();
    let up = desk.up_with(&["--dashboard", &port]);
    let (chat, Some(browser)) = (format!("{}chat", address(&up)), &mut open(&up)) else {
        return;
    };
    browser.click("Chat");
    browser.until("document.querySelector('select')?.value == 'refund'");
    up.terminate();
    shows(browser, ".notices", "The host does not answer");
    for text in ["  ", r#"{"order":"A1","amount":5}"#] {
        enter(browser, "[name=text]", text);
        browser.click("Send");
    }
    shows(browser, ".turns", "not sent yet");
    assert!(!browser.text("body").contains("Failed to fetch"));
    // This reload finds no host.
    browser.open(&chat);
    let _up = desk.up_with(&["--dashboard", &port]);
    browser.open(&chat);
    count(browser, "manes-rating", 1);
    count(browser, ".own", 1);

    browser.click("New thread");
    browser.click("Threads");
    count(browser, "tbody a", 1);
    browser.js("document.querySelector('tbody a').click()");
    browser.click("Continue in the chat");
    enter(browser, "[name=text]", r#"{"order":"Kiwi","amount":5}"#);
    browser.click("Send");
    count(browser, "manes-rating", 2);

    browser.click("Flows");
    enter(browser, "#find", "  kiwi ");
    count(browser, ".flows .what", 1);
}
