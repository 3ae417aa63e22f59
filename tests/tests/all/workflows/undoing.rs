//! Workflows that the host ends.

use super::{TOOLS, Team, attempts};
use crate::cli::cmd::until;
use crate::models::mock::Mock;
use serde_json::{Value, json};

const STEPS: &str = r#"
[workflow.work]
steps = [
  { do = "shop/book", with = ["event.order"], undo = "shop/unbook" },
  { do = "ada" },
  { do = "shop/pay", with = ["event.order"], undo = "shop/unpay", else = "close" },
  { do = "shop/close", with = ["event.order"] },
]
"#;

/// Checks that the workflow is one dead letter, whose reason has these words.
#[track_caller]
fn check_dead(team: &Team, flow: &Value, words: &[&str]) {
    assert_eq!(flow["status"], "failed", "{flow}");
    let letters = team.manes(&["dead"]).json();
    let [letter] = &letters.as_array().expect("letters")[..] else {
        panic!("{letters}");
    };
    let message = letter["message"].as_str().expect("a reason");
    assert!(words.iter().all(|word| message.contains(word)), "{message}");
    team.check(flow);
}

#[test]
fn the_steps_up_to_a_limit_are_undone_and_no_further_step_is_done() {
    let all = ["book", "pay", "unpay", "unbook"];
    for (limit, bookings, words) in [
        (
            "limits = { calls_max = 1 }",
            &["book", "unbook"][..],
            ["calls_max = 2", "undone by shop/unbook"],
        ),
        (
            "limits = { calls_max = 3 }",
            &["book", "unbook"],
            ["calls_max = 6", "undone by shop/unbook"],
        ),
        // The host refuses the answer, after the last step.
        (
            "budget = [\"1 event per flow\"]",
            &all,
            ["1 event per flow", "undone by shop/unpay, shop/unbook"],
        ),
    ] {
        let team = Team::new(&format!("{STEPS}{limit}"));
        let flow = team.run();
        assert_eq!(team.bookings(), bookings, "{limit}");
        assert!(attempts(&flow, "ada").len() <= 1, "{flow}");
        check_dead(&team, &flow, &words);
    }
}

#[test]
fn a_workflow_without_fuel_is_undone() {
    let whole = Team::new(STEPS).run();
    let fuel = attempts(&whole, "work")[0]["fuel"].as_u64().expect("fuel");
    let team = Team::new(&format!("{STEPS}limits = {{ fuel = {} }}", fuel - 3000));
    let flow = team.run();
    assert_eq!(team.bookings(), ["book", "pay", "unpay", "unbook"]);
    check_dead(&team, &flow, &["fuel", "undone by shop/unpay, shop/unbook"]);

    let team = Team::new(&format!("{STEPS}limits = {{ fuel = {} }}", fuel / 20));
    let flow = team.run();
    assert!(team.bookings().is_empty());
    check_dead(&team, &flow, &["fuel"]);
}

#[test]
fn a_limit_in_the_middle_of_undoing_undoes_each_step_once() {
    // The same call does a step and undoes another one.
    let team = Team::new(
        r#"
[workflow.work]
limits = { calls_max = 5 }
steps = [
  { do = "shop/book", with = ["event.order"], undo = "shop/pay" },
  { do = "shop/pay", with = ["event.order"], undo = "shop/unpay" },
  { do = "eve", until = "ok = true", times = 1 },
]
"#,
    );
    let flow = team.run();
    assert_eq!(team.bookings(), ["book", "pay", "unpay", "pay"]);
    check_dead(
        &team,
        &flow,
        &["calls_max", "undone by shop/unpay, shop/pay"],
    );
}

#[test]
fn undoing_continues_after_the_host_was_killed() {
    let team = Team::new(
        r#"
[workflow.work]
limits = { calls_max = 2 }
steps = [{ do = "shop/book", undo = "shop/unbook" }, { do = "shop/pay", undo = "ben" }, { do = "shop/close" }]
"#,
    );
    let up = team.desk.up();
    team.manes(&["pause", "ben"]).ok();
    let emitted = team.manes(&["emit", "work", "{}"]).json();
    let flow = || {
        team.manes(&["flow", emitted["flow"].as_str().expect("an id")])
            .json()
    };
    until("the event for Ben", || {
        (flow()["events"][1]["topic"] == "ben").then_some(())
    });
    up.kill();
    let up = team.desk.up();
    team.manes(&["resume", "ben"]).ok();
    let ended = team.await_end(&emitted);
    up.terminate();
    assert_eq!(team.bookings(), ["book", "pay", "unbook"]);
    assert_eq!(attempts(&ended, "ben").len(), 1);
    check_dead(&team, &ended, &["undone by ben, shop/unbook"]);
}

#[test]
fn a_write_whose_answer_was_lost_is_named_and_not_repeated() {
    let shop = Mock::tools(&TOOLS, |call| {
        let text = if call["name"] == "pay" {
            "x".repeat(8000)
        } else {
            "ok".to_owned()
        };
        json!({ "content": [{ "type": "text", "text": text }] }).to_string()
    });
    let team = Team::with_shop(&format!("{STEPS}limits = {{ call_kib = 2 }}"), shop);
    let flow = team.run();
    assert_eq!(team.bookings(), ["book", "pay", "unbook"]);
    check_dead(
        &team,
        &flow,
        &[
            "call_kib",
            "(shop/pay) may have taken effect",
            "undone by shop/unbook",
        ],
    );
}

#[test]
fn a_run_is_undone_by_the_steps_with_which_it_began() {
    let team = Team::new(
        r#"
[workflow.work]
limits = { calls_max = 2 }
steps = [{ do = "shop/book", undo = "shop/unbook" }, { do = "people/boss" }, { do = "shop/close" }]
[people.boss]
"#,
    );
    let waiting = team.run();
    team.edit(
        "steps = [",
        "steps = [{ do = 'shop/pay', undo = 'shop/unpay' }, ",
    );
    team.approve();
    assert_eq!(team.bookings(), ["book", "unbook"]);
    let ended = team
        .manes(&["flow", waiting["flow"].as_str().expect("an id")])
        .json();
    check_dead(&team, &ended, &["undone by shop/unbook"]);
}
