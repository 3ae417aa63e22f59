//! Forks: an attempt runs again from one of its calls, with another answer.
//!
//! Goal: the calls before the fork are not repeated, and the fork can be replayed like every other flow. Method: the
//! agent of `examples/desk` has paid a bill, and its payment gets another answer.

use super::desk::{example, payments};
use crate::cli::cmd::{Cmd, until};
use crate::cli::desk::Desk;
use crate::dashboard::{check_console, open};
use serde_json::Value;

const REQUEST: &str = "Pay invoice 0042, 1200 NOK to NO93 8601 1117 947";
/// The call with which the agent pays.
const PAYMENT: &str = "7";

fn paid() -> (Desk, String) {
    let desk = example(0);
    let ran = Cmd::manes(&desk)
        .args(["run", "desk.asked", REQUEST])
        .json();
    assert_eq!(payments(&desk).len(), 1);
    let flow = ran["flow"].as_str().expect("a flow").to_owned();
    (desk, flow)
}

fn fork(desk: &Desk, flow: &str, more: &[&str]) -> Cmd {
    let fork = Cmd::manes(desk).args(["fork", flow]);
    fork.args(more)
}

/// Checks that the flow can be replayed and that the ledger verifies.
fn replays(desk: &Desk, ran: &Value) {
    let flow = ran["flow"].as_str().expect("a flow");
    let replayed = Cmd::reading(desk).args(["replay", flow]).ok().stdout;
    assert!(
        replayed.starts_with("identical: 1 activation"),
        "{replayed}"
    );
    Cmd::reading(desk).args(["verify"]).ok();
}

#[test]
fn a_call_gets_another_answer_and_nothing_is_paid() {
    let (desk, flow) = paid();
    let answer = "{\"err\":{\"failed\":\"account closed\"}}";
    let forked = fork(&desk, &flow, &["--call", PAYMENT, "--answer", answer]).json();
    assert_eq!(
        forked["results"][0]["data"], "\"The bank refused the payment.\"",
        "{forked}"
    );
    assert_eq!(payments(&desk).len(), 1);
    replays(&desk, &forked);

    let flows = Cmd::reading(&desk).args(["flows"]).json();
    assert_eq!(flows[1]["forked_from"], flow.as_str(), "{flows}");
    let listed = Cmd::reading(&desk).args(["flows"]).ok().stdout;
    assert!(
        listed
            .lines()
            .nth(1)
            .is_some_and(|line| line.starts_with("└ ")),
        "{listed}"
    );
    let id = forked["flow"].as_str().expect("a flow");
    let view = Cmd::reading(&desk).args(["flow", id]).json();
    let calls = view["activations"][0]["calls"].as_array().expect("calls");
    let reused = calls.iter().filter(|call| call["status"] == "reused");
    assert_eq!(reused.count(), 6, "{view}");

    // A fork of the fork.
    let again = fork(&desk, id, &["--call", PAYMENT, "--answer", answer]).json();
    assert_eq!(again["results"][0]["data"], forked["results"][0]["data"]);
    replays(&desk, &again);
    let flows = Cmd::reading(&desk).args(["flows"]).ok().stdout;
    let ids: Vec<&str> = flows
        .lines()
        .map(|line| line.trim_start_matches("└ "))
        .collect();
    let expected = [&flow, id, again["flow"].as_str().expect("a flow")];
    assert_eq!(ids.len(), expected.len(), "{flows}");
    for (line, id) in ids.iter().zip(expected) {
        assert!(line.starts_with(&id[..8]), "{flows}");
    }
}

#[test]
fn the_dashboard_shows_a_fork_below_its_original() {
    let (desk, flow) = paid();
    let answer = "{\"err\":{\"failed\":\"account closed\"}}";
    fork(&desk, &flow, &["--call", PAYMENT, "--answer", answer]).ok();
    let up = desk.up();
    let Some(mut browser) = open(&up) else { return };
    browser.until("document.querySelectorAll('.flows a')[1]?.classList.contains('fork')");
    browser.js("document.querySelector('.flows a.fork').click()");
    browser.until(&format!(
        "document.querySelector('.facts a')?.textContent == '{}'",
        &flow[..8]
    ));
    let tab = "[...document.querySelectorAll('.tabs button')].find((tab) => tab.textContent == 'Side by side')";
    browser.js(&format!("{tab}.click()"));
    // The rows before the payment are equal, and the payment has both answers.
    browser.until("document.querySelectorAll('.forked .same').length >= 5");
    let paid = "[...document.querySelectorAll('.forked tbody tr')].find((row) => row.firstElementChild.textContent == '7')";
    browser.until(&format!(
        "/Paid[^]*account closed/.test({paid}?.textContent) && !{paid}.classList.contains('same')"
    ));
    check_console(&mut browser);
    up.terminate();
}

#[test]
fn a_fork_pays_once_if_its_host_is_killed() {
    let (desk, flow) = paid();
    let up = desk.up();
    let forked = fork(&desk, &flow, &["--call", PAYMENT, "--yes"]).start();
    until("the second payment", || {
        (payments(&desk).len() == 2).then_some(())
    });
    up.kill();
    drop(forked);
    let up = desk.up();
    until("the end of the fork", || {
        let flows = Cmd::reading(&desk).args(["flows"]).json();
        let is_done = |flow: &Value| flow["status"] == "done";
        flows.as_array()?.iter().all(is_done).then_some(())
    });
    up.terminate();
    assert_eq!(payments(&desk).len(), 2);
    Cmd::reading(&desk).args(["verify"]).ok();
}

#[test]
fn a_write_is_made_again_only_if_that_is_intended() {
    let (desk, flow) = paid();
    let refused = fork(&desk, &flow, &["--call", "3"]);
    refused.refuses(2, &["bank/pay", "add --yes"]);
    assert_eq!(payments(&desk).len(), 1);
    let forked = fork(&desk, &flow, &["--call", "3", "--yes"]).json();
    assert_eq!(payments(&desk).len(), 2);
    replays(&desk, &forked);
}

#[test]
fn an_impossible_fork_is_refused() {
    let (desk, flow) = paid();
    fork(&desk, &flow, &["--call", "99"]).refuses(2, &["no attempt makes call 99"]);
    fork(&desk, &flow, &["--call", "3", "--answer", "Oslo"]).refuses(2, &["a text needs quotes"]);
    let wrong = fork(&desk, &flow, &["--call", PAYMENT, "--answer", "5"]).exits(2);
    let text = wrong.stderr;
    assert!(
        text.contains("the answer does not have the type of"),
        "{text}"
    );
}

#[test]
fn a_fork_at_an_open_handle_is_refused_and_names_calls_that_work() {
    let [script, echo] = ["script", "echo"].map(manes_tests::components::path);
    let desk = Desk::new(&format!(
        "[agent.a]\ncomponent = {script:?}\nsubscribe = ['do']\ncapabilities = ['fixture:echo/echo']\n\
         [capability.echo]\ncomponent = {echo:?}\n"
    ));
    let _up = desk.up();
    // The first counter is given away, and the others are lent and dropped.
    let steps = r#"[["counter", 1, [2]], ["counters", [1, 2]], ["echo", "hi"]]"#;
    let ran = Cmd::manes(&desk).args(["run", "do", steps]).json();
    let at = |call| {
        fork(
            &desk,
            ran["flow"].as_str().unwrap(),
            &["--yes", "--call", call],
        )
    };
    for (call, advice) in [("2", "1 or 4"), ("3", "1 or 4"), ("7", "4 or 8")] {
        at(call).refuses(2, &["open handle", "counter", advice]);
    }
    let flows = Cmd::reading(&desk).arg("flows").json();
    assert_eq!(flows.as_array().unwrap().len(), 1);
    for call in ["1", "4", "8"] {
        at(call).ok();
    }
}
