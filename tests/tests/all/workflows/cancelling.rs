//! Workflows that somebody cancels.

use super::{TOOLS, Team, attempts};
use crate::cli::cmd::until;
use crate::front_door::{client, start};
use crate::models::mock::Mock;
use crate::waiting::Counter;
use serde_json::{Value, json};

const STEPS: &str = r#"
[workflow.work]
steps = [
  { do = "shop/book", with = ["event.order"], undo = "shop/unbook" },
  { do = "shop/pay", with = ["event.order"], undo = "shop/unpay" },
  { do = "people/boss", with = ["event.order"] },
  { do = "shop/close", with = ["event.order"] },
]
[people.boss]
"#;

const NESTED: &str = r#"
[workflow.work]
steps = [
  { do = "shop/book", with = ["event.order"], undo = "shop/unbook" },
  { do = "inner", with = ["event.order"] },
  { do = "shop/close", with = ["event.order"] },
]
[workflow.inner]
steps = [
  { do = "shop/pay", with = ["event.order"], undo = "shop/unpay" },
  { do = "people/boss", with = ["event.order"] },
]
[people.boss]
"#;

const ORDER: &str = r#"{"order":"A7"}"#;

fn id(flow: &Value) -> &str {
    flow["flow"].as_str().expect("an id")
}

fn until_asked(team: &Team) {
    until("a question", || {
        (team.manes(&["answer"]).json() != json!([])).then_some(())
    });
}

/// The reason of the only dead letter.
#[track_caller]
fn dead_reason(team: &Team) -> String {
    let letters = team.manes(&["dead"]).json();
    let [letter] = &letters.as_array().expect("letters")[..] else {
        panic!("{letters}");
    };
    letter["message"].as_str().expect("a reason").to_owned()
}

#[test]
fn cancelling_undoes_by_tools_and_agents_without_a_running_host() {
    let team = Team::new(&STEPS.replace("shop/unpay", "ben"));
    let waiting = team.run();
    team.manes(&["cancel", id(&waiting), "--undo"])
        .refuses(2, &["remove `--undo`"]);
    let said = team.manes(&["cancel", id(&waiting)]).ok().stderr;
    assert!(said.contains("undone by ben, shop/unbook"), "{said}");
    assert_eq!(team.bookings(), ["book", "pay", "unbook"]);
    let flow = team.await_end(&waiting);
    assert_eq!(attempts(&flow, "ben").len(), 1);
    assert_eq!(attempts(&flow, "work")[1]["status"], "cancelled");
    assert_eq!(team.manes(&["dead"]).json(), json!([]));
    assert_eq!(team.manes(&["answer"]).json(), json!([]));
    team.check(&flow);
}

#[test]
fn cancelling_without_undoing_and_forgetting_name_what_stays() {
    let team = Team::new(STEPS);
    let frozen = team.run();
    let cancelled = team.manes(&["cancel", id(&frozen), "--no-undo"]).ok();
    let forgotten = team.flow_of(team.manes(&["run", "work", ORDER, "--user", "ada"]));
    let erased = team.manes(&["forget", "ada", "--yes"]).ok();
    for said in [cancelled.stderr, erased.stdout] {
        let words = ["shop/book", "shop/pay", "A7"];
        assert!(words.iter().all(|word| said.contains(word)), "{said}");
    }
    // A later host undoes nothing either.
    let up = team.desk.up();
    team.await_end(&frozen);
    team.await_end(&forgotten);
    up.terminate();
    assert_eq!(team.bookings(), ["book", "pay", "book", "pay"]);
}

#[test]
fn cancelling_during_a_write_undoes_the_earlier_steps_and_names_that_write() {
    let go = Counter::default();
    let gate = go.clone();
    let shop = Mock::tools(&TOOLS, move |call| {
        gate.reach(usize::from(call["name"] == "pay"));
        json!({ "content": [{ "type": "text", "text": "ok" }] }).to_string()
    });
    let team = Team::with_shop(STEPS, shop);
    let up = team.desk.up();
    let emitted = team.manes(&["emit", "work", ORDER]).json();
    until("the payment", || (team.bookings().len() == 2).then_some(()));
    let said = team.manes(&["cancel", id(&emitted)]).exits(3).stderr;
    go.add();
    for said in [said, dead_reason(&team)] {
        assert!(said.contains("(shop/pay) may have taken effect"), "{said}");
    }
    up.terminate();
    assert_eq!(team.bookings(), ["book", "pay", "unbook"]);
    team.check(&emitted);
}

#[test]
fn cancelling_names_an_undo_that_fails_and_goes_on_with_the_others() {
    let shop = Mock::tools(&TOOLS, |call| {
        let fails = call["name"] == "unpay";
        json!({ "content": [{ "type": "text", "text": "so" }], "isError": fails }).to_string()
    });
    let team = Team::with_shop(STEPS, shop);
    team.manes(&["cancel", id(&team.run())]).exits(3);
    assert_eq!(team.bookings(), ["book", "pay", "unpay", "unbook"]);
    assert!(dead_reason(&team).contains("shop/unpay"));
}

#[test]
fn cancelling_undoes_inner_workflows_first_and_survives_a_kill() {
    let team = Team::new(NESTED);
    let (up, app) = start(&team.desk);
    let operator = client(&team.desk, &up, "ops --operate");
    let emitted = team.manes(&["emit", "work", ORDER]).json();
    until_asked(&team);
    team.manes(&["pause", "inner"]).ok();
    let path = format!("/v1/flows/{}/cancel", id(&emitted));
    let freeze = format!("{path}?undo=false");
    assert!(
        app.post(&freeze, &json!({}))
            .text()
            .contains("without undoing")
    );
    for _ in 0..2 {
        assert_eq!(operator.post(&path, &json!({})).status, 204);
    }
    up.kill();
    let up = team.desk.up();
    assert_eq!(team.bookings(), ["book", "pay"]);
    team.manes(&["resume", "inner"]).ok();
    let flow = team.await_end(&emitted);
    up.terminate();
    assert_eq!(team.bookings(), ["book", "pay", "unpay", "unbook"]);
    team.check(&flow);
    assert_eq!(team.manes(&["dead"]).json(), json!([]));
}

#[test]
fn cancelling_again_keeps_the_question_of_an_undo() {
    let rule = "[workflow.work]\nrestrict = [\"shop/unbook ask\"]";
    let team = Team::new(&STEPS.replace("[workflow.work]", rule));
    let waiting = team.run();
    for _ in 0..2 {
        team.manes(&["cancel", id(&waiting)]).exits(6);
    }
    team.approve();
    assert_eq!(team.bookings(), ["book", "pay", "unpay", "unbook"]);
    team.check(&team.await_end(&waiting));
}
