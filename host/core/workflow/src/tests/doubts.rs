//! No effect follows a failure, a refusal or a doubt.

use super::{Table, workflow};
use crate::{Outcome, Workflow, run};
use serde_json::{Value as Json, json};

/// The result and the targets of a run. `t/bad`, `bad` and `people/no` fail, `slow` stays open, and all others answer with their input.
fn outcome(workflow: &Workflow, event: Json) -> (Result<Json, String>, String) {
    let mut table = Table::default().with("slow", |_| Outcome::Open);
    for name in ["t/bad", "bad", "people/no"] {
        table = table.with(name, |_| Outcome::Failed("no".to_owned()));
    }
    for name in ["a", "b", "c", "t/a", "people/yes"] {
        table = table.with(name, |input| Outcome::Done(input.clone()));
    }
    let result = run(workflow, event, &mut table);
    let targets = table.done.iter().filter_map(|done| done.split(' ').next());
    (result, Vec::from_iter(targets).join(" "))
}

fn expect(steps: &Json, succeeds: bool, targets: &str) {
    let event = json!({ "n": 1, "none": null, "empty": [], "word": "yes" });
    for asks_as in [None, Some("w".to_owned())] {
        let mut workflow = workflow(steps);
        workflow.team.asks_as = asks_as;
        let (result, done) = outcome(&workflow, event.clone());
        assert_eq!(
            (result.is_ok(), &*done),
            (succeeds, targets),
            "{steps}: {result:?}"
        );
    }
}

#[test]
fn an_unknown_condition_fails_the_workflow() {
    let asking =
        |test: &str| json!([{ "do": "a" }, { "do": "people/yes", "if": test }, { "do": "t/pay" }]);
    for (steps, succeeds, targets) in [
        (asking("a.total > 9"), false, "a"),
        (asking("a.none > 9"), false, "a"),
        (asking("a.word = true"), false, "a"),
        (asking("a.word = Yes"), false, "a"),
        (asking("a.word = user"), true, "a t/pay"),
        (asking("a.none = null"), true, "a people/yes t/pay"),
        (asking("a.n = $event.n"), true, "a people/yes t/pay"),
        (
            json!([{ "do": "t/pay", "unless": "event.total? = null" }]),
            true,
            "",
        ),
        (
            json!([{ "do": "t/pay", "if": "event.n = 1", "unless": "event.word = no" }]),
            true,
            "t/pay",
        ),
        (
            json!([{ "do": "t/pay", "unless": "event.total = 1" }]),
            false,
            "",
        ),
        (
            json!([{ "do": "t/a", "if": "event.total = 1", "else": "b" }, { "do": "b" }]),
            false,
            "",
        ),
        (
            json!([{ "do": "t/a", "until": "word = Yes", "else": "b" }, { "do": "b" }]),
            false,
            "t/a",
        ),
        (
            json!([{ "do": "t/a", "until": "n <= $event.n" }]),
            true,
            "t/a",
        ),
        (
            json!([{ "name": "s", "do": ["a", "c"], "take": "2 of word = Yes", "else": "b" }, { "do": "b" }]),
            false,
            "a c",
        ),
        (
            json!([{ "name": "s", "do": ["a", "c"], "take": "2 of word = no", "else": "b" }, { "do": "b" }]),
            true,
            "a c b",
        ),
        (
            json!([{ "name": "s", "do": ["a", "b"], "take": "2 of n = $event.n" }]),
            true,
            "a b",
        ),
        (
            json!([{ "do": "t/named", "with": "event.word" }]),
            false,
            "",
        ),
        (
            json!([{ "do": "t/named", "with": ["event.word"] }]),
            true,
            "t/named",
        ),
        (asking("a.n > 9 and a.total > 9"), true, "a t/pay"),
        (asking("a.empty = fraud"), true, "a t/pay"),
        (
            json!([{ "do": "a" }, { "do": "t/pay", "if": "a.total > 9" }]),
            false,
            "a",
        ),
    ] {
        expect(&steps, succeeds, targets);
    }
}

#[test]
fn steps_stop_where_the_manual_says() {
    let list = |targets: Json, take: &str| json!([{ "name": "s", "do": targets, "take": take }]);
    for (steps, succeeds, targets) in [
        (
            list(json!(["people/no", "t/pay"]), "all"),
            false,
            "people/no",
        ),
        (list(json!(["people/no", "pay"]), "all"), false, "people/no"),
        (
            list(json!(["people/yes", "pay"]), "all"),
            true,
            "people/yes pay",
        ),
        (
            list(json!(["people/no", "t/pay", "people/yes"]), "1"),
            true,
            "people/no people/yes",
        ),
        (list(json!(["t/bad", "t/wipe"]), "all"), false, "t/bad"),
        (
            list(json!(["t/bad", "t/sms", "t/mail"]), "1"),
            true,
            "t/bad t/sms",
        ),
        (list(json!(["a", "bad"]), "sum n"), false, "a bad"),
        (list(json!(["a", "bad"]), "merge"), false, "a bad"),
        (list(json!(["a", "bad"]), "min n"), true, "a bad"),
        (list(json!(["a", "bad"]), "most n"), false, "a bad"),
        (list(json!(["a", "bad", "b"]), "most n"), true, "a bad b"),
        (
            json!([{ "name": "s", "do": ["a", "bad"], "take": "sum n", "partial": true }]),
            true,
            "a bad",
        ),
        (
            json!([{ "do": "bad", "undo": "t/undo", "else": "b" }, { "do": "b" }]),
            true,
            "bad t/undo b",
        ),
        (
            json!([{ "do": "t/bad", "undo": "t/undo", "else": "b" }, { "do": "b" }]),
            true,
            "t/bad b",
        ),
        (
            json!([{ "do": "bad", "undo": "t/bad", "else": "b" }, { "do": "b" }]),
            false,
            "bad t/bad",
        ),
        (
            json!([{ "do": "slow", "within": "1s", "undo": "t/undo", "else": "b" }, { "do": "b" }]),
            true,
            "slow cancel t/undo b",
        ),
        (
            json!([{ "do": "a" }, { "do": "t/bad" }, { "do": "t/pay", "after": "a" }]),
            false,
            "a t/bad",
        ),
    ] {
        expect(&steps, succeeds, targets);
    }
}

#[test]
fn a_step_that_a_round_skips_has_no_answer_in_it() {
    let steps = workflow(&json!([
        { "do": "clerk" },
        { "do": "people/boss", "if": "clerk.amount > 1000" },
        { "do": "bank/pay", "until": "amount < 1000", "back": "clerk" },
    ]));
    let (mut amounts, echo) = (vec![500, 5000], |input: &Json| Outcome::Done(input.clone()));
    let clerk = move |_: &Json| Outcome::Done(json!({ "amount": amounts.pop() }));
    let mut table = Table::default()
        .with("clerk", clerk)
        .with("people/boss", echo)
        .with("bank/pay", echo);
    assert_eq!(
        run(&steps, json!(0), &mut table),
        Ok(json!({ "amount": 500 }))
    );
}

#[test]
fn an_undo_gets_the_answer_of_its_own_part() {
    let steps = workflow(&json!([
        { "do": "t/book", "each": "event", "undo": "t/free", "undo_with": ["book.id"] },
        { "do": "t/pay" },
    ]));
    let mut table = Table::default()
        .with("t/book", |room| {
            Outcome::Done(json!({ "id": format!("R{room}") }))
        })
        .with("t/pay", |_| Outcome::Failed("no".to_owned()));
    run(&steps, json!([1, 2]), &mut table).unwrap_err();
    assert_eq!(
        table.done[3..],
        [r#"t/free {"id":"R2"}"#, r#"t/free {"id":"R1"}"#]
    );
}

#[test]
fn what_an_inner_workflow_leaves_is_named() {
    let with_inner = |steps: Json| {
        let mut workflow = workflow(&steps);
        workflow.team.undoing = ["a", "slow", "bad"].map(str::to_owned).into();
        outcome(&workflow, json!(0))
    };
    let (failed, _) = with_inner(json!([{ "do": "a" }, { "do": "bad" }]));
    let failed = failed.unwrap_err();
    assert!(
        failed.contains("workflow a were not undone") && !failed.contains("workflow bad"),
        "{failed}"
    );
    let (_, done) =
        with_inner(json!([{ "do": "slow", "within": "1s", "else": "b" }, { "do": "b" }]));
    assert_eq!(done, "slow cancel warn b");
}

#[test]
fn a_tool_that_may_ask_lets_other_branches_go_first() {
    let mut steps = workflow(&json!([
        { "do": "a" },
        { "do": "t/pay" },
        { "do": "slow", "after": "a", "within": "1s", "else": "b" },
        { "do": "b" },
    ]));
    steps.team.asking.insert("t/pay".to_owned());
    assert_eq!(outcome(&steps, json!(0)).1, "a slow cancel b t/pay");
}

#[test]
fn a_plan_can_be_empty_or_repeat_a_target() {
    let steps = workflow(&json!([{ "do": "a", "plan": ["b"] }]));
    assert_eq!(outcome(&steps, json!([])), (Ok(Json::Null), "a".to_owned()));
    let plan = json!([{ "do": "b", "input": 1 }, { "do": "b", "input": 2 }]);
    assert_eq!(outcome(&steps, plan), (Ok(json!(2)), "a b b".to_owned()));
}

/// What a run does if `people/lower`, the workflow `ok` and the rule of `t/asked` are gates. People lower each amount to 9.
fn effects(steps: Json, event: Json) -> String {
    let mut workflow = workflow(&steps);
    workflow.team.asking.extend(["ok", "no"].map(str::to_owned));
    let mut table = Table::default()
        .with("slow", |_| Outcome::Open)
        .with("risk", |event| Outcome::Done(event["risk"].clone()))
        .with("people/lower", |input| match input["amount"] == 0 {
            true => Outcome::Failed("no".to_owned()),
            false => Outcome::Done(json!({ "amount": 9 })),
        });
    for name in ["bad", "no", "t/bad"] {
        table = table.with(name, |_| Outcome::Failed("no".to_owned()));
    }
    table.changed = Some(json!({ "amount": 9 }));
    drop(run(&workflow, event, &mut table));
    table
        .done
        .join(", ")
        .replace(r#"{"amount":"#, "")
        .replace('}', "")
}

#[test]
fn a_list_waits_for_its_gates_and_uses_what_they_approve() {
    for (targets, expected) in [
        (
            json!(["people/lower", "t/pay"]),
            "people/lower 500, t/pay 9",
        ),
        (json!(["people/lower", "pay"]), "people/lower 500, pay 9"),
        (json!(["t/asked", "t/pay"]), "t/asked 500, t/pay 9"),
        (json!(["no", "t/pay"]), "no 500"),
        (json!(["no", "pay"]), "no 500"),
        (json!(["ok", "pay", "t/pay"]), "ok 500, pay 500, t/pay 500"),
        (json!(["bad", "people/lower", "t/pay"]), "bad 500"),
        (json!(["bad", "t/pay"]), "bad 500"),
    ] {
        let steps = json!([{ "name": "s", "do": targets }]);
        assert_eq!(effects(steps, json!({ "amount": 500 })), expected);
    }
    let each =
        json!([{ "name": "s", "do": ["people/lower", "t/pay"], "each": "event", "partial": true }]);
    assert_eq!(
        effects(each, json!([{ "amount": 0 }, { "amount": 500 }])),
        "people/lower 0, people/lower 500, t/pay 9"
    );
}

#[test]
fn a_change_at_the_question_of_a_rule_reaches_later_steps_and_the_undo() {
    for undo_with in [json!(null), json!(["event.amount"])] {
        let steps = json!([
            { "do": "t/asked", "with": ["event.amount"], "undo": "t/undo", "undo_with": undo_with },
            { "do": "t/bad", "with": "event" },
        ]);
        let found = effects(steps, json!({ "amount": 500 }));
        assert_eq!(found, "t/asked 500, t/bad 9, t/undo 9");
    }
}

#[test]
fn no_branch_goes_on_beside_a_step_that_will_fail() {
    let steps = json!([
        { "name": "checks", "do": ["bad", "slow"], "within": "9s" },
        { "do": "c", "after": [] },
        { "do": "t/pay" },
    ]);
    assert!(!effects(steps, json!(1)).contains("t/pay"));
}

#[test]
fn a_text_answer_equals_its_number_or_flag() {
    for (text, test, asks) in [
        ("5.0", "risk = 5", true),
        ("7\n", "risk > 6", true),
        ("true\n", "risk = true", true),
        ("false\n", "risk = true", false),
        ("1.10", "risk = '1.10' and risk > 1", true),
        ("1.2", "risk = '1.10'", false),
    ] {
        let steps = json!([{ "do": "risk" }, { "do": "people/p", "if": test }, { "do": "t/pay" }]);
        let found = effects(steps, json!({ "risk": text }));
        assert!(found.contains("t/pay"), "{test}: {found}");
        assert_eq!(found.contains("people/p"), asks, "{test}: {found}");
    }
}

#[test]
fn a_loop_keeps_or_undoes_its_rejected_rounds() {
    for (rounds, good, rest, expected) in [
        (
            "undo",
            3,
            json!([{ "do": "t/confirm" }]),
            "hold check free hold check free hold check confirm",
        ),
        (
            "keep",
            2,
            json!([{ "do": "t/confirm" }]),
            "hold check hold check confirm",
        ),
        (
            "keep",
            2,
            json!([{ "do": "t/bad" }]),
            "hold check hold check bad free free",
        ),
        (
            "undo",
            9,
            json!([{ "do": "t/confirm" }, { "do": "t/other" }]),
            "hold check free hold check free hold check free other",
        ),
        (
            "undo",
            9,
            json!([{ "do": "t/other" }, { "do": "t/confirm" }]),
            "hold check free hold check free hold check other confirm",
        ),
    ] {
        let otherwise = rest.to_string().contains("other").then_some("other");
        let mut steps = vec![
            json!({ "do": "t/hold", "undo": "t/free" }),
            json!({ "do": "t/check", "until": "ok = true", "back": "hold", "rounds": rounds, "else": otherwise }),
        ];
        steps.extend(rest.as_array().unwrap().clone());
        let mut round = 0;
        let mut table = Table::default()
            .with("t/bad", |_| Outcome::Failed("no".to_owned()))
            .with("t/check", move |_| {
                round += 1;
                Outcome::Done(json!({ "ok": round == good }))
            });
        drop(run(&workflow(&json!(steps)), json!(0), &mut table));
        let done = table
            .done
            .iter()
            .filter_map(|done| done[2..].split(' ').next());
        assert_eq!(Vec::from_iter(done).join(" "), expected);
        let outcome = if rounds == "keep" { "kept" } else { "undone" };
        assert_eq!(table.notes[0]["outcome"], outcome);
    }
}

#[test]
fn a_plan_is_checked_like_a_manifest() {
    let steps = workflow(&json!([{ "do": "a", "plan": ["b", "t/pay"] }]));
    let plan = json!([{ "do": "t/pay", "if": "b.ok = true" }, { "do": "b" }]);
    let (result, done) = outcome(&steps, plan);
    assert!(result.unwrap_err().contains("b has not ended by then"));
    assert_eq!(done, "a");
}

#[test]
fn a_kept_round_outlives_an_else_in_a_later_one() {
    let steps = workflow(&json!([
        { "do": "t/pay", "undo": "t/refund", "else": "other" },
        { "do": "t/other" },
        { "do": "t/check", "until": "last = true", "back": "pay", "rounds": "keep" },
    ]));
    let mut payments = vec![Outcome::Failed("no".to_owned()), Outcome::Done(json!(1))];
    let mut table = Table::default()
        .with("t/pay", move |_| payments.pop().unwrap())
        .with("t/check", |input| {
            Outcome::Done(json!({ "last": input != 1 }))
        });
    run(&steps, json!(0), &mut table).unwrap();
    assert!(!table.done.concat().contains("refund"), "{:?}", table.done);
}

#[test]
fn an_undo_gets_the_values_with_which_its_agent_began() {
    let steps = json!([
        { "do": "slow", "within": "9s", "undo": "t/undo", "undo_with": ["event.amount"] },
        { "do": "people/lower", "after": [] },
        { "do": "t/bad" },
    ]);
    let found = effects(steps, json!({ "amount": 500 }));
    assert!(
        found.contains("t/bad 9") && found.ends_with("t/undo 500"),
        "{found}"
    );
}

#[test]
fn a_stopped_run_says_if_it_cannot_reach_its_last_effect() {
    let mut steps = workflow(
        &json!([{ "do": "a", "if": "event.lost = 1" }, { "do": "t/pay", "undo": "t/undo" }]),
    );
    steps.stop = Some(crate::Stop {
        after: 1,
        why: "cancelled".to_owned(),
    });
    let why = outcome(&steps, json!({})).0.unwrap_err();
    assert!(why.contains("its last steps are not undone"), "{why}");
}
