//! The pages on which people read, rate, find and compare conversations.

use super::pages::{enter, sees, sign_in};
use super::transcripts::{edit, say};
use super::{start, token};
use crate::dashboard::{check_console, open};
use crate::models::mock::{Mock, Reply, clerk};
use crate::users::manes;
use crate::waiting::Counter;
use manes_tests::Browser;
use serde_json::json;

fn reload(browser: &mut Browser) {
    browser.js("window.isOld = true");
    browser.send("Page.reload", json!({}));
    browser.until("!window.isOld");
}

fn write(browser: &mut Browser, text: &str) {
    enter(browser, "[name=text]", text);
    browser.until("!document.querySelector('.act').disabled");
    browser.click("Send");
}

fn count(browser: &mut Browser, selector: &str, count: usize) {
    browser.until(&format!(
        "document.querySelectorAll('{selector}').length == {count}"
    ));
}

#[test]
fn a_chat_survives_a_reload_in_mid_stream_and_its_customer_rates_the_answer() {
    let Some(mut browser) = Browser::start() else {
        return;
    };
    let go = Counter::default();
    let held = go.clone();
    let model = Mock::new(move |_| Reply::say_slowly(["first <img src=x> ", "second"], &held, 1));
    let desk = clerk(&[&model.section("")]);
    let (_up, app) = start(&desk);
    let page = &mut browser;
    page.set_size(390, 760, 1);
    sign_in(
        page,
        &format!("http://{}/chat", app.address),
        &token(&desk, "page --chat --topics clerk --users ada"),
    );
    write(page, "Hello");
    count(page, ".reply", 1);
    write(page, "Are you there?");
    reload(page);
    sees(page, "chat-reloaded", "first <img src=x>");
    sees(page, "chat-behind", "waits for the turn before it");
    go.add();
    count(page, "manes-rating", 2);
    assert_eq!(page.text(".reply"), "first <img src=x> second");
    page.click("Bad");
    enter(page, "[name=reason]", "too short");
    page.click("Add the reason");
    count(page, "[name=reason]", 0);
    assert!(manes(&desk, "score").ok().stdout.contains("too short"));
    reload(page);
    count(page, "manes-rating [aria-pressed=true]", 1);
    sees(page, "chat-rated", "too short");
    count(page, ".own", 2);
    assert_eq!(model.requests().len(), 2);
    check_console(page);
}

#[test]
fn a_bad_answer_is_rated_in_its_thread_found_and_saved_as_a_test() {
    let model = Mock::new(|request| Reply::say(if request.number < 4 { "ok" } else { "a zebra" }));
    let desk = clerk(&[&model.section("")]);
    let (up, app) = start(&desk);
    edit(&app);
    let Some(page) = &mut open(&up) else {
        return;
    };
    enter(page, "#find", "zebra");
    sees(page, "flows-none", "No flow matches");
    say(&app, "Which animal?", "end");
    count(page, ".flows a[class^=done]", 1);
    page.js("document.querySelector('.flows a').click()");
    page.until("document.querySelector('h1').textContent == 'Which animal?'");
    page.click("Transcript");
    count(page, ".replaced", 2);
    page.click("Bad");
    sees(page, "thread", "score 0 from dashboard");
    page.click("Flows");
    count(page, ".flows .what", 5);
    page.js("(field => { field.value = 'bad'; field.dispatchEvent(new Event('change')); })(document.querySelector('[name=score]'))");
    count(page, ".flows .what", 1);
    page.js("document.querySelector('.flows a').click()");
    sees(page, "flow-scored", "score 0 from dashboard");
    page.js("addEventListener('click', () => { HTMLAnchorElement.prototype.click = function () { window.saved = this.download; }; }, { once: true })");
    page.click("Save as test");
    page.until("window.saved?.endsWith('.toml')");
    sees(page, "flow-saved", "into the folder cases");
    enter(page, "[name=version]", "7");
    count(page, ".flows .what", 0);
    check_console(page);
}

#[test]
fn a_comparison_leads_with_actions_and_marks_their_other_values() {
    let model = Mock::new(|request| {
        let amount = if request.text.contains("Thrifty") && request.text.contains("order two") {
            20
        } else {
            49
        };
        match request.results().last() {
            Some(_) => Reply::say(&format!("<img src=x> Done {}", request.number)),
            None => Reply::call("shop__refund", json!({ "amount": amount })),
        }
    });
    let shop = Mock::obliging(&["refund"]);
    let desk = clerk(&[
        "tools = [\"shop/refund\"]",
        &model.section(""),
        &shop.server("shop"),
    ]);
    let (up, app) = start(&desk);
    say(&app, "order one", "end");
    say(&app, "order two", "end");
    let Some(page) = &mut open(&up) else {
        return;
    };
    page.click("Comparisons");
    sees(page, "comparisons-none", "no comparison yet");
    manes(&desk, "eval --since 1d --set role.clerk.prompt=\"Thrifty\"").exits(4);
    sees(page, "comparisons", "acted differently");
    page.js("document.querySelector('tbody a').click()");
    for (width, theme) in [(1280, "light"), (390, "dark")] {
        page.set_size(width, 800, 1);
        page.js(&format!(
            "document.documentElement.dataset.theme = '{theme}'"
        ));
        sees(
            page,
            &format!("comparison-{theme}"),
            "1 called shop/refund with another amount",
        );
    }
    assert_eq!(page.text(".difference .asked"), "order two");
    assert_eq!(
        page.js("[...document.querySelectorAll('.text mark')].map(mark => mark.textContent)"),
        json!(["49", "20"])
    );
    page.click("1 answered differently");
    reload(page);
    count(page, ".difference", 1);
    assert_eq!(page.text(".difference .asked"), "order one");
    check_console(page);
}
