//! Forks of the agents in a workflow.

use super::{Team, attempts};
use crate::cli::cmd::{Cmd, until};
use serde_json::{Value, json};

impl Team {
    /// Forks an agent at its first call of a function.
    fn fork_at(&self, flow: &Value, agent: &str, function: &str) -> Cmd {
        let attempt = attempts(flow, agent)[0];
        let mut calls = attempt["calls"].as_array().expect("calls").iter();
        let call = calls.find(|call| {
            call["function"]
                .as_str()
                .is_some_and(|name| name.ends_with(function))
        });
        let call = call.expect("a call")["call"].to_string();
        self.manes(&[
            "fork",
            attempt["activation"].as_str().expect("an id"),
            "--call",
            &call,
        ])
    }

    /// Forks a role, whose model now answers with `ok`.
    fn fork(&self, flow: &Value, role: &str, ok: bool) -> Cmd {
        let answer = json!({ "ok": {
            "turn": { "text": json!({ "ok": ok }).to_string(), "calls": [], "state": "" },
            "stop": "done", "model": "me", "usage": { "input": 0, "cached": 0, "output": 0, "cost": null },
        }});
        self.fork_at(flow, role, "#complete")
            .args(["--answer", &answer.to_string()])
    }
}

/// The data of the only result of a flow.
#[track_caller]
fn result(flow: &Value) -> Value {
    let events = flow["events"].as_array().expect("events").iter();
    let results: Vec<_> = events.filter(|event| event["result"] == true).collect();
    assert_eq!(
        (results.len(), &flow["status"]),
        (1, &json!("done")),
        "{flow}"
    );
    serde_json::from_str(results[0]["data"].as_str().expect("data")).expect("JSON")
}

const REVIEW: &str = r#"
[workflow.work]
steps = [
  { do = "shop/book", with = ["event.order"] },
  { do = "ada" },
  { do = "shop/pay", with = ["event.order"], if = "ada.ok = true" },
]
answer = "ada"
"#;

#[test]
fn the_workflow_continues_with_the_new_answer_and_repeats_no_earlier_step() {
    let team = Team::new(REVIEW);
    let original = team.run();
    assert_eq!(team.bookings(), ["book", "pay"]);

    team.fork(&original, "ada", false)
        .refuses(2, &["shop/pay", "--alone", "add --yes"]);
    let refused = team.flow_of(team.fork(&original, "ada", false).arg("--yes"));
    assert_eq!(result(&refused), json!({ "ok": false }));
    assert_eq!(
        refused["fork"]["activation"],
        attempts(&original, "ada")[0]["activation"]
    );
    assert_eq!(team.bookings(), ["book", "pay"]);
    team.check(&refused);

    // The fork has not paid, so its own fork repeats nothing.
    let agreed = team.flow_of(team.fork(&refused, "ada", true));
    assert_eq!(result(&agreed), json!({ "ok": true }));
    assert_eq!(team.bookings(), ["book", "pay", "pay"]);
    team.check(&agreed);

    let alone = team.flow_of(team.fork(&original, "ada", true).arg("--alone"));
    assert_eq!(result(&alone), json!({ "ok": true }));
    assert!(attempts(&alone, "work").is_empty(), "{alone}");
    assert_eq!(
        team.manes(&["flows"]).json().as_array().map(Vec::len),
        Some(4)
    );
}

#[test]
fn a_lost_vote_is_won_without_asking_the_other_voters_again() {
    let team = Team::new(
        r#"[workflow.work]
steps = [{ name = "vote", do = ["ada", "eve"], take = "2 of ok = true" }]"#,
    );
    let lost = team.run();
    assert_eq!(lost["status"], "failed");
    let won = team.flow_of(team.fork(&lost, "eve", true));
    assert_eq!(result(&won), json!([{ "ok": true }, { "ok": true }]));
    assert!(attempts(&won, "ada").is_empty(), "{won}");
    team.check(&won);
}

#[test]
fn a_cancelled_voter_is_asked_only_if_the_fork_needs_its_vote() {
    let team = Team::new(
        r#"[workflow.work]
steps = [{ name = "vote", do = ["ada", "ben"], take = "1 of ok = true" }]"#,
    );
    team.run();
    team.manes(&["pause", "ben"]).ok();
    let original = team.run();
    let same = team.flow_of(team.fork(&original, "ada", true));
    assert_eq!(result(&same), json!([{ "ok": true }]));
    assert!(attempts(&same, "ben").is_empty(), "{same}");

    // The fork now waits for Ben, also through a crash.
    let up = team.desk.up();
    let waiting = team.flow_of(team.fork(&original, "ada", false).args(["--timeout", "0"]));
    let flow = || {
        team.manes(&["flow", waiting["flow"].as_str().expect("an id")])
            .json()
    };
    let events_for_ben = |flow: &Value| {
        let events = flow["events"].as_array().expect("events").iter();
        events.filter(|event| event["topic"] == "ben").count()
    };
    until("the event for Ben", || {
        (events_for_ben(&flow()) > 0).then_some(())
    });
    up.kill();
    let up = team.desk.up();
    team.manes(&["resume", "ben"]).ok();
    let ended = team.await_end(&waiting);
    up.terminate();
    assert_eq!(result(&ended), json!([{ "ok": false }, { "ok": true }]));
    assert_eq!(events_for_ben(&ended), 1);
    team.check(&ended);
}

#[test]
fn the_workflow_around_a_workflow_continues_too() {
    let team = Team::new(
        r#"
[workflow.work]
steps = [{ do = "inner" }, { do = "ben" }, { do = "shop/close", if = "inner.ok = true", with = ["event.order"] }]
answer = "inner"
[workflow.inner]
steps = [{ do = "eve" }, { do = "proof/eve" }]
"#,
    );
    let original = team.run();
    assert_eq!(
        (result(&original), team.bookings().len()),
        (json!({ "ok": false }), 0)
    );
    let forked = team.flow_of(team.fork(&original, "eve", true));
    assert_eq!(result(&forked), json!({ "ok": true }));
    assert_eq!(team.bookings(), ["close"]);
    team.check(&forked);
}

#[test]
fn a_workflow_that_is_forked_while_it_waits_gets_the_original_answers() {
    let team = Team::new(REVIEW);
    let original = team.run();
    let forked = team.flow_of(team.fork_at(&original, "work", "#wait").arg("--yes"));
    assert_eq!(result(&forked), json!({ "ok": true }));
    assert!(attempts(&forked, "ada").is_empty(), "{forked}");
}

#[test]
fn a_fork_undoes_only_its_own_steps() {
    let team = Team::new(
        r#"
[workflow.work]
steps = [
  { do = "shop/book", undo = "shop/unbook" },
  { do = "eve" },
  { do = "shop/pay", undo = "shop/unpay", if = "eve.ok = true" },
  { do = "ada", until = "ok = false", times = 1 },
]
"#,
    );
    let original = team.run();
    assert_eq!(team.bookings(), ["book", "unbook"]);
    team.fork(&original, "eve", true)
        .refuses(2, &["undone its steps", "add --yes"]);
    let failed = team.flow_of(team.fork(&original, "eve", true).arg("--yes"));
    assert_eq!(team.bookings(), ["book", "unbook", "pay", "unpay"]);
    let reason = attempts(&failed, "work")[0]["message"].to_string();
    assert!(reason.contains("shop/unbook was not called"), "{reason}");
    team.check(&failed);
}

#[test]
fn an_answer_of_another_type_starts_nothing() {
    let team = Team::new(REVIEW);
    let original = team.run();
    for (agent, function) in [("ada", "#complete"), ("work", "#wait")] {
        let wrong = team
            .fork_at(&original, agent, function)
            .args(["--answer", "5", "--yes"]);
        wrong.refuses(2, &["the answer does not have the type of", function]);
    }
    assert_eq!(
        team.manes(&["flows"]).json().as_array().map(Vec::len),
        Some(1)
    );
}

#[test]
fn a_continued_workflow_that_has_failed_is_not_requeued() {
    let team =
        Team::new("[workflow.work]\nsteps = [{ do = 'ada', until = 'ok = true', times = 1 }]");
    let failed = team.flow_of(team.fork(&team.run(), "ada", false));
    let letter = attempts(&failed, "work")[0]["activation"]
        .as_str()
        .expect("an id");
    let refused = team.manes(&["requeue", letter, "--yes"]).run();
    assert!(
        refused.stderr.contains("run `manes fork` again"),
        "{}",
        refused.stderr
    );
}

#[test]
fn a_fork_asks_before_it_starts_an_unfinished_task_with_writes_again() {
    let team = Team::new(
        r#"
[workflow.work]
steps = [{ name = "first", do = ["inner", "ada"], take = "1" }]
[workflow.inner]
steps = [{ do = "shop/pay" }, { do = "people/boss" }]
[people.boss]
"#,
    );
    let up = team.desk.up();
    team.manes(&["pause", "ada"]).ok();
    let emitted = team.manes(&["emit", "work", "{}"]).json();
    until("the question", || {
        team.manes(&["answer"]).json().get(0).cloned()
    });
    team.manes(&["resume", "ada"]).ok();
    let ended = team.await_end(&emitted);
    up.terminate();
    // Both tasks began before this call, and the workflow never got the answer of `inner`.
    team.fork_at(&ended, "work", "#wait")
        .refuses(2, &["shop/pay", "add --yes"]);
    assert_eq!(team.bookings(), ["pay"]);
}

#[test]
fn a_fork_of_a_workflow_that_the_host_has_undone_goes_forward() {
    let steps = "[workflow.work]\nsteps = [{ do = 'shop/book', undo = 'shop/unbook' }, { do = 'ada' }, { do = 'shop/pay' }]\n";
    let team = Team::new(&format!("{steps}limits = {{ calls_max = 3 }}"));
    let ended = team.run();
    team.edit("calls_max = 3", "calls_max = 30");
    let fork = || team.fork_at(&ended, "work", "#start");
    fork().refuses(2, &["undone its steps", "add --yes"]);
    fork().arg("--yes").ok();
    assert_eq!(team.bookings(), ["book", "unbook", "pay"]);
}

#[test]
fn a_fork_that_waits_outlasts_a_compaction() {
    let team = Team::new(
        "[workflow.work]\nsteps = [{ do = 'eve' }, { do = 'people/boss', if = 'eve.ok = true' }]\n[people.boss]",
    );
    let waiting = team.flow_of(team.fork(&team.run(), "eve", true));
    team.manes(&["compact", "--older-than", "0s"]).ok();
    team.approve();
    let ended = team
        .manes(&["flow", waiting["flow"].as_str().expect("an id")])
        .json();
    assert_eq!(ended["status"], "done", "{ended}");
}
