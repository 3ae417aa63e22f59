//! Steps that choose agents, prove their work, or follow a plan.

use super::{Table, workflow};
use crate::{Outcome, Peer, Stop, Workflow, run};
use serde_json::{Value as Json, json};

fn peer(name: &str, queued: u32) -> Peer {
    Peer {
        name: name.to_owned(),
        queued,
        free: 1,
        ..Peer::default()
    }
}

#[test]
fn the_cheapest_bidder_gets_the_work() {
    let steps = workflow(&json!([
        { "do": "bid", "to": "all", "with": "event", "take": "min price" },
        { "do": "work", "to": "bid.by", "with": "event" },
    ]));
    // The name in the answer does not count.
    let bid = |price: u32| move |_: &Json| Outcome::Done(json!({ "price": price, "by": "ada" }));
    let mut table = Table::default()
        .with("bid@ada", bid(9))
        .with("bid@ben", bid(4))
        .with("bid@eve", |_| Outcome::Failed("ill".to_owned()));
    table.peers = ["ada", "ben", "eve"].map(|name| peer(name, 0)).to_vec();
    assert_eq!(
        run(&steps, json!("a book"), &mut table),
        Ok(json!("work@ben"))
    );
    assert_eq!(table.done.last().unwrap(), r#"work@ben "a book""#);
    table.peers.clear();
    let failed = run(&steps, json!("a book"), &mut table).unwrap_err();
    assert_eq!(failed, "bid: no agent subscribes to bid and is ready");
}

#[test]
fn the_best_agent_works_as_usual_and_has_little_to_do() {
    let steps = workflow(&json!([{ "do": "work", "to": "best" }]));
    let chosen = |peers: Vec<Peer>| {
        let mut table = Table {
            peers,
            ..Table::default()
        };
        run(&steps, json!(1), &mut table).unwrap()
    };
    let (mut ada, ben) = (peer("ada", 3), peer("ben", 4));
    assert_eq!(chosen(vec![ada.clone(), ben.clone()]), json!("work@ada"));
    assert_eq!(chosen(vec![peer("ada", 4), ben.clone()]), json!("work@ada"));
    ada.deviation = Some(1.1);
    assert_eq!(chosen(vec![ada.clone(), ben.clone()]), json!("work@ben"));
    ada.deviation = Some(0.9);
    ada.is_failing = true;
    assert_eq!(chosen(vec![ada.clone(), ben]), json!("work@ben"));
    assert_eq!(chosen(vec![ada]), json!("work@ada"));
}

#[test]
fn the_items_of_a_list_are_divided() {
    let steps = workflow(&json!([{ "do": "work", "each": "event", "to": "best" }]));
    let mut table = Table {
        peers: vec![peer("ada", 0), peer("ben", 1)],
        ..Table::default()
    };
    run(&steps, json!([1, 2, 3, 4]), &mut table).unwrap();
    assert_eq!(
        table.done,
        ["work@ada 1", "work@ben 2", "work@ada 3", "work@ada 4"]
    );
}

#[test]
fn work_that_no_agent_has_done_has_no_proof() {
    let steps = workflow(&json!([
        { "do": "ada", "if": "event.big > 5" },
        { "do": "proof/ada" },
        { "do": "pay" },
    ]));
    let failed = run(&steps, json!({ "big": 1 }), &mut Table::default()).unwrap_err();
    assert_eq!(
        failed,
        "proof: no agent has done ada, so it cannot be proven"
    );
    // The work of the agent that has replaced another one is proven.
    let steps = workflow(&json!([
        { "do": "ada", "else": "ben" },
        { "do": "ben", "with": "event" },
        { "do": "proof/ada" },
    ]));
    let mut table = Table::default().with("ada", |_| Outcome::Failed("ill".to_owned()));
    assert_eq!(run(&steps, json!(1), &mut table), Ok(json!("ben")));
    assert_eq!(table.done.last().unwrap(), r#"prove ["1"]"#);
}

#[test]
fn shares_divide_the_flows() {
    let steps = workflow(&json!([{ "do": "work", "to": { "new": 1, "old": 9 } }]));
    let count = (0..100).filter(|number| {
        let mut table = Table {
            flow_number: *number,
            ..Table::default()
        };
        run(&steps, json!(1), &mut table) == Ok(json!("work@new"))
    });
    assert_eq!(count.count(), 10);
}

#[test]
fn a_proof_passes_on_the_proven_answer() {
    let steps = workflow(&json!([
        { "name": "sum", "do": ["ada", "ben"] },
        { "do": "proof/sum", "else": "boss" },
        { "do": "pay" },
        { "do": "boss", "with": "sum" },
    ]));
    let mut table = Table::default();
    run(&steps, json!(1), &mut table).unwrap();
    assert_eq!(
        table.done,
        [
            "ada 1",
            "ben 1",
            r#"prove ["0","1"]"#,
            r#"pay ["ada","ben"]"#
        ]
    );
    let different = |_: &Json| Outcome::Failed("different".to_owned());
    let mut table = Table::default().with("prove", different);
    assert_eq!(run(&steps, json!(1), &mut table), Ok(json!("boss")));
    assert_eq!(table.done[3], r#"boss ["ada","ben"]"#);
    let unknown = json!({ "steps": [{ "do": "ada" }, { "do": "proof/ben" }] });
    let unknown: Workflow = serde_json::from_value(unknown).unwrap();
    assert!(unknown.check().unwrap_err().contains("\"ben\" is not one"));
}

#[test]
fn a_planned_step_may_only_use_the_allowed_targets() {
    let steps = workflow(&json!([
        { "do": "planner", "plan": ["search", "shop/buy", "shop/return"] },
        { "do": "writer" },
    ]));
    let run = |plan: Json, table: Table| {
        let mut table = table.with("planner", move |_| Outcome::Done(plan.clone()));
        let answer = run(&steps, json!("a lamp"), &mut table);
        (answer, table.done)
    };
    let plan = json!({ "steps": [
        "search",
        { "do": "shop/buy", "input": { "item": 7 }, "undo": "shop/return" },
        { "name": "again", "do": "search" },
    ]});
    let (_, done) = run(plan.clone(), Table::default());
    let expected = [
        r#"planner "a lamp""#,
        r#"search "a lamp""#,
        r#"shop/buy {"item":7}"#,
        r#"search "shop/buy""#,
        r#"writer "search""#,
    ];
    assert_eq!(done, expected);
    // A later step of the workflow fails, so the planned steps are undone, too.
    let failing = Table::default().with("writer", |_| Outcome::Failed("no".to_owned()));
    let (failed, done) = run(plan, failing);
    assert_eq!(failed.unwrap_err(), "writer: no; undone by shop/return");
    assert_eq!(done.last().unwrap(), r#"shop/return {"item":7}"#);
    for (plan, why) in [
        (json!(["search", "bank/pay"]), "\"bank/pay\""),
        (
            json!([{ "do": "search", "undo": "bank/pay" }]),
            "\"bank/pay\"",
        ),
        (
            json!([{ "do": "search", "plan": ["search"] }]),
            "a plan of its own",
        ),
        (json!("search"), "not a plan"),
    ] {
        let (failed, done) = run(plan, Table::default());
        let failed = failed.unwrap_err();
        assert!(failed.contains(why) && done.len() == 1, "{failed}");
    }
}

#[test]
fn a_run_that_stops_in_a_plan_reports_each_undone_step() {
    let mut steps = workflow(&json!([
        { "do": "t/book", "undo": "t/unbook" },
        { "do": "planner", "plan": ["t/pay", "t/unpay", "t/ship"] },
    ]));
    steps.stop = Some(Stop {
        after: 3,
        why: "a limit".to_owned(),
    });
    let plan = json!([{ "do": "t/pay", "undo": "t/unpay" }, "t/ship"]);
    let mut table = Table::default()
        .with("planner", move |_| Outcome::Done(plan.clone()))
        .with("t/unpay", |_| Outcome::Failed("closed".to_owned()));
    let why = run(&steps, json!(0), &mut table).unwrap_err();
    assert_eq!(
        why,
        "a limit; t/unpay could not undo a step: closed; undone by t/unbook; effects of this workflow stay"
    );
    assert!(!table.done.concat().contains("t/ship"));
}
