//! The dashboard through the front door. With `MANES_SCREENSHOTS=FOLDER`, the test saves a picture of each page.

use super::{Refunds, start, token};
use crate::dashboard::{check_accessibility, check_console};
use manes_tests::Browser;
use serde_json::json;

pub(crate) fn enter(browser: &mut Browser, selector: &str, text: &str) {
    browser.until(&format!("document.querySelector('{selector}')"));
    browser.js(&format!(
        "(field => {{ field.focus(); field.select(); }})(document.querySelector('{selector}'))"
    ));
    browser.send("Input.insertText", json!({ "text": text }));
    browser.js("document.activeElement.blur()");
}

pub(crate) fn sign_in(browser: &mut Browser, address: &str, token: &str) {
    browser.open(address);
    enter(browser, "[name=token]", token);
    browser.click("Sign in");
}

/// Waits for a text, and checks the page.
pub(crate) fn sees(browser: &mut Browser, name: &str, text: &str) {
    browser.until(&format!(
        "document.querySelector('main')?.textContent.replace(/\\s+/g, ' ').includes({})",
        json!(text)
    ));
    if let Some(folder) = std::env::var_os("MANES_SCREENSHOTS") {
        browser.screenshot(&std::path::Path::new(&folder).join(format!("{name}.png")));
    }
    assert_eq!(browser.js("document.documentElement.scrollWidth <= innerWidth && !document.querySelector('main img')"), true, "{name}");
    check_accessibility(browser, name);
}

#[test]
fn a_person_chats_another_approves_on_a_phone_and_the_overview_has_the_cost() {
    let Some((mut desktop, mut phone)) = Browser::start().zip(Browser::start()) else {
        return;
    };
    let Refunds { desk, shop, _model } = Refunds::new("");
    let (_up, app) = start(&desk);
    let address = format!("http://{}", app.address);
    sign_in(
        &mut desktop,
        &address,
        &token(&desk, "olga --read --topics clerk"),
    );
    desktop.click("Chat");
    enter(&mut desktop, "[name=user]", "<img src=x>ada");
    enter(&mut desktop, "[name=text]", "Please refund 49 <img src=x>");
    desktop.until("!document.querySelector('form button').disabled");
    desktop.click("Send");
    sees(
        &mut desktop,
        "chat-waits",
        "shop/refund waits for an approval",
    );
    let link = desktop.js("document.querySelector('.waits a').href");

    phone.set_size(390, 760, 2);
    sign_in(
        &mut phone,
        link.as_str().unwrap(),
        &token(&desk, "lena --approve leads"),
    );
    sees(
        &mut phone,
        "approval",
        "amount49 in the event that started the flow",
    );
    sees(
        &mut phone,
        "approval",
        "<img src=x>ada asked through token/olga",
    );
    phone.click("Change");
    enter(&mut phone, "[data-path=amount]", "five");
    phone.click("Approve with these values");
    sees(
        &mut phone,
        "approval-change",
        "amount needs a number such as 49",
    );
    enter(&mut phone, "[data-path=amount]", "20");
    assert!(shop.calls().is_empty());
    phone.click("Approve with these values");
    sees(&mut phone, "approved", "You have approved shop/refund");

    desktop.until("document.querySelector('.turns').textContent.includes('$0.0300')");
    sees(&mut desktop, "chat", "Approved by token/lena");
    assert_eq!(
        shop.calls(),
        [r#"refund {"order":"A7 <b>&<!channel>","amount":20}"#]
    );
    enter(&mut desktop, "[name=text]", "And another refund");
    desktop.click("Send");
    phone.click("All open questions");
    phone.click("Refuse");
    enter(&mut phone, "[name=reason]", "one is enough");
    phone.click("Refuse the call");
    sees(&mut desktop, "chat-refused", "Refused by token/lena");
    desktop.until(
        "document.querySelector('.reply:nth-last-child(2)')?.textContent.includes('one is enough')",
    );

    desktop.click("Overview");
    sees(&mut desktop, "overview", "Cost $0.0600");
    desktop.click("By user");
    sees(&mut desktop, "overview-users", "<img src=x>ada $0.060020");
    assert_eq!(
        desktop.js("document.querySelectorAll('.chart rect.c0').length > 1"),
        true
    );
    desktop.click("Threads");
    sees(&mut desktop, "threads", "And another refund");
    desktop.js("document.querySelector('tbody a').click()");
    sees(&mut desktop, "transcript", "2 turns for $0.0600");
    assert!(desktop.text(".changed").contains("\"amount\":20"));
    desktop.click("Show as flows");
    desktop.until(
        "document.querySelectorAll('.flows a').length == 2 && document.querySelector('.calls')",
    );
    sees(&mut desktop, "flow", "local calls");
    assert_eq!(
        desktop.js("document.querySelector('.calls').textContent.includes('config')"),
        false
    );
    desktop.js("document.querySelector('.tabs .local').click()");
    desktop.until("document.querySelector('.calls').textContent.includes('config')");
    desktop.open(&format!("{address}/flows?to=2020-01-01"));
    sees(&mut desktop, "flows-dates", "No flow matches");
    check_console(&mut desktop);
    check_console(&mut phone);
}
