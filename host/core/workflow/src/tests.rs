//! Goal: the steps run in the declared order, and a failure undoes them. Method: performers that answer from a table.

mod choices;
mod corrections;
mod doubts;
mod reference;
mod votes;

use crate::{Change, Outcome, Peer, Performer, StepNote, TaskEvent, Workflow, run};
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;

type Answer = Box<dyn FnMut(&Json) -> Outcome>;

/// Answers each topic and tool from a table, and lists what it did.
#[derive(Default)]
struct Table {
    answers: BTreeMap<&'static str, Answer>,
    done: Vec<String>,
    tasks: Vec<Outcome>,
    now_ms: u64,
    peers: Vec<Peer>,
    flow_number: u64,
    /// What a person makes of the input of `t/asked`.
    changed: Option<Json>,
    notes: Vec<Json>,
}

impl Table {
    fn with(mut self, name: &'static str, answer: impl FnMut(&Json) -> Outcome + 'static) -> Self {
        self.answers.insert(name, Box::new(answer));
        self
    }

    fn answer(&mut self, name: &str, input: &Json) -> Outcome {
        self.done.push(format!("{name} {}", sorted(input)));
        match self.answers.get_mut(name) {
            Some(answer) => answer(input),
            None => Outcome::Done(json!(name)),
        }
    }
}

impl Performer for Table {
    fn start(&mut self, events: &[TaskEvent<'_>]) -> Result<Vec<String>, String> {
        let start = |TaskEvent {
                         topic, to, data, ..
                     }: &TaskEvent<'_>| {
            let name = to.map_or_else(|| (*topic).to_owned(), |to| format!("{topic}@{to}"));
            let outcome = self.answer(&name, data);
            self.tasks.push(outcome);
            (self.tasks.len() - 1).to_string()
        };
        Ok(events.iter().map(start).collect())
    }

    fn wait(
        &mut self,
        tasks: &[String],
        _: usize,
        within: Option<u64>,
    ) -> Result<Vec<Outcome>, String> {
        self.now_ms += within.unwrap_or_default();
        let outcome = |id: &String| self.tasks[id.parse::<usize>().unwrap()].clone();
        Ok(tasks.iter().map(outcome).collect())
    }

    fn peers(&mut self, _: &str) -> Result<Vec<Peer>, String> {
        Ok(self.peers.clone())
    }

    fn flow_number(&mut self) -> u64 {
        self.flow_number
    }

    fn cancel(&mut self, tasks: &[String]) {
        self.done.push(format!("cancel {}", tasks.len()));
    }

    fn call(&mut self, tool: &str, input: &Json) -> Result<Json, String> {
        match self.answer(tool, input) {
            Outcome::Done(answer) => Ok(answer),
            Outcome::Failed(why) => Err(why),
            Outcome::Open => Err("open".to_owned()),
        }
    }

    fn prove(&mut self, tasks: &[String]) -> Result<(), String> {
        match self.answer("prove", &json!(tasks)) {
            Outcome::Failed(why) => Err(why),
            _ => Ok(()),
        }
    }

    fn ask(&mut self, people: &str, input: &Json) -> Result<String, String> {
        let data = input.clone();
        Ok(self
            .start(&[TaskEvent {
                topic: people,
                to: None,
                data,
                is_checked: false,
            }])?
            .remove(0))
    }

    fn changes(&mut self, _: &str) -> Option<Change> {
        None
    }

    fn changed_input(&mut self) -> Option<Change> {
        let is_asked = self.done.last()?.starts_with("t/asked");
        let values = self.changed.clone().filter(|_| is_asked)?;
        Some(Change {
            values,
            is_returned: false,
        })
    }

    fn pass_on(&mut self, _: Change) {}

    fn is_checked(&self) -> bool {
        false
    }

    fn takes_single_value(&mut self, tool: &str) -> bool {
        tool != "t/named"
    }

    fn note(&mut self, note: &StepNote<'_>) {
        self.notes.push(json!(note));
    }

    fn warn(&mut self, text: &str) {
        self.done.push(format!("warn {text}"));
    }

    fn now_ms(&mut self) -> u64 {
        self.now_ms
    }
}

/// The text of a value, with the fields of objects in the order of their names.
fn sorted(value: &Json) -> String {
    match value {
        Json::Object(fields) => {
            let fields: BTreeMap<&String, &Json> = fields.iter().collect();
            let field = |(name, value)| format!("{name:?}:{}", sorted(value));
            let fields: Vec<String> = fields.into_iter().map(field).collect();
            format!("{{{}}}", fields.join(","))
        }
        other => other.to_string(),
    }
}

fn workflow(steps: &Json) -> Workflow {
    let workflow: Workflow = serde_json::from_value(json!({ "steps": steps })).unwrap();
    workflow.check().unwrap();
    let written = serde_json::to_string(&workflow).unwrap();
    assert_eq!(
        serde_json::from_str::<Workflow>(&written).unwrap(),
        workflow
    );
    workflow
}

#[test]
fn a_review_sends_the_work_back_until_it_is_good() {
    let steps = workflow(&json!([
        { "do": "product" },
        { "do": "engineer", "with": ["product", "reviewer"] },
        { "do": "reviewer", "until": "ok = true", "back": "engineer", "times": 3 },
    ]));
    let mut reviews = 0;
    let review = move |_: &Json| {
        reviews += 1;
        Outcome::Done(json!({ "ok": reviews == 2, "why": reviews }))
    };
    let mut table = Table::default().with("reviewer", review);
    let answer = run(&steps, json!("a list"), &mut table);
    assert_eq!(answer, Ok(json!({ "ok": true, "why": 2 })));
    assert_eq!(
        table.done,
        [
            r#"product "a list""#,
            r#"engineer {"product":"product"}"#,
            r#"reviewer "engineer""#,
            r#"engineer {"product":"product","reviewer":{"ok":false,"why":1}}"#,
            r#"reviewer "engineer""#,
        ]
    );
    let never = |_: &Json| Outcome::Done(json!({ "ok": false }));
    let failed = run(
        &steps,
        json!(1),
        &mut Table::default().with("reviewer", never),
    );
    assert_eq!(
        failed.unwrap_err(),
        "reviewer: `ok = true` does not hold after 3 attempts"
    );
}

#[test]
fn a_failure_undoes_the_steps_in_reverse() {
    let steps = workflow(&json!([
        { "name": "vote", "do": ["clerk", "auditor", "fraud"], "take": "2 of ok = true", "within": "10m" },
        { "do": "people/finance", "with": ["event", "vote"], "if": "event.amount > 1000" },
        { "do": "shop/refund", "with": ["event.order", "event.amount"], "undo": "shop/charge" },
        { "do": "mail", "undo": "mail.recall" },
        { "do": "shop/close", "with": ["event.order"] },
    ]));
    let yes = |_: &Json| Outcome::Done(json!({ "ok": true }));
    let table = || {
        Table::default()
            .with("clerk", yes)
            .with("auditor", |_| Outcome::Open)
            .with("fraud", yes)
    };
    let event = json!({ "order": "A7", "amount": 12 });
    let mut good = table();
    assert_eq!(
        run(&steps, event.clone(), &mut good),
        Ok(json!("shop/close"))
    );
    assert!(good.done.contains(&"cancel 1".to_owned()));
    assert!(!good.done.iter().any(|done| done.starts_with("people")));
    let mut bad = table().with("shop/close", |_| {
        Outcome::Failed("the shop is closed".to_owned())
    });
    let failed = run(&steps, event, &mut bad).unwrap_err();
    assert_eq!(
        failed,
        "close: the shop is closed; undone by mail.recall, shop/charge"
    );
    let undone: Vec<&String> = bad.done.iter().rev().take(2).collect();
    assert_eq!(
        undone,
        [
            r#"shop/charge {"amount":12,"order":"A7"}"#,
            r#"mail.recall "shop/refund""#
        ]
    );
    let mut refused = Table::default().with("clerk", |_| Outcome::Done(json!({ "ok": false })));
    let event = json!({ "amount": 5000 });
    let failed = run(&steps, event, &mut refused).unwrap_err();
    assert!(
        failed.contains("too few answers meet `ok = true`: 0 instead of 2"),
        "{failed}"
    );
}

#[test]
fn branches_run_side_by_side_and_join() {
    let steps = workflow(&json!([
        { "do": "plan" },
        { "do": "left", "after": "plan" },
        { "do": "right", "after": "plan", "else": "other" },
        { "do": "other" },
        { "do": "join", "after": ["left", "right"] },
    ]));
    let mut table = Table::default().with("right", |_| Outcome::Failed("no".to_owned()));
    assert_eq!(run(&steps, json!(1), &mut table), Ok(json!("join")));
    let order = [
        "plan 1",
        r#"left "plan""#,
        r#"right "plan""#,
        r#"other "plan""#,
    ];
    assert_eq!(table.done[..4], order);
    assert_eq!(table.done[4], r#"join {"left":"left","right":"other"}"#);
}

#[test]
fn a_loop_repeats_only_its_own_branch() {
    let steps = workflow(&json!([
        { "do": "plan" },
        { "do": "shop/pay", "after": "plan" },
        { "do": "write", "after": "plan" },
        { "do": "check", "until": "ok = true", "back": "write", "else": "editor" },
        { "do": "editor" },
        { "do": "end", "after": ["pay", "editor"] },
    ]));
    let mut table = Table::default().with("check", |_| Outcome::Done(json!({ "ok": false })));
    assert_eq!(run(&steps, json!(1), &mut table), Ok(json!("end")));
    let count = |name: &str| {
        table
            .done
            .iter()
            .filter(|done| done.starts_with(name))
            .count()
    };
    assert_eq!(
        [
            count("shop/pay"),
            count("write"),
            count("check"),
            count("editor")
        ],
        [1, 3, 3, 1]
    );
}

#[test]
fn only_what_was_done_is_undone() {
    let steps = workflow(&json!([
        { "do": "shop/refund", "undo": "shop/charge", "with": "event" },
        { "do": "shop/close" },
    ]));
    let refuse = |_: &Json| Outcome::Failed("refused".to_owned());
    let mut refused = Table::default().with("shop/refund", refuse);
    assert_eq!(
        run(&steps, json!({}), &mut refused),
        Err("refund: refused".to_owned())
    );
    assert_eq!(refused.done, ["shop/refund {}"]);
}

#[test]
fn a_refused_approval_prevents_the_payment() {
    let steps = workflow(&json!([
        { "do": "people/boss", "if": "event.amount > 1000", "else": "sorry" },
        { "do": "shop/pay" },
        { "do": "mail" },
        { "do": "sorry" },
    ]));
    let refuse = |_: &Json| Outcome::Failed("no".to_owned());
    let mut table = Table::default().with("people/boss", refuse);
    assert_eq!(
        run(&steps, json!({ "amount": 5000 }), &mut table),
        Ok(json!("sorry"))
    );
    assert_eq!(table.done.len(), 2, "{:?}", table.done);
    let mut small = Table::default();
    assert_eq!(
        run(&steps, json!({ "amount": 5 }), &mut small),
        Ok(json!("mail"))
    );
    let mut missing = Table::default();
    let why = run(&steps, json!({}), &mut missing).unwrap_err();
    assert!(why.starts_with("boss: event.amount is missing"), "{why}");
    assert_eq!(missing.done, [""; 0]);
    let skipped = json!({ "step": "boss", "outcome": "skipped", "condition": "event.amount > 1000", "values": { "event.amount": 5 } });
    assert_eq!(small.notes, [skipped]);
    let left_out =
        |step| json!({ "step": step, "outcome": "left-out", "why": "sorry has replaced boss" });
    assert_eq!(table.notes, ["pay", "mail"].map(left_out));
}

#[test]
fn later_steps_use_the_values_that_people_have_changed() {
    let steps = workflow(&json!([
        { "do": "people/finance", "with": ["event.order", "event.amount"] },
        { "do": "shop/refund", "with": ["event.order", "event.amount"] },
    ]));
    let change = |_: &Json| Outcome::Done(json!({ "order": "A", "amount": 50 }));
    let mut table = Table::default().with("people/finance", change);
    run(&steps, json!({ "order": "A", "amount": 5000 }), &mut table).unwrap();
    assert_eq!(table.done[1], r#"shop/refund {"amount":50,"order":"A"}"#);
}

#[test]
fn answers_of_a_list_become_one() {
    let answer = |take: &str, answers: &'static [i64]| {
        let steps = json!([{ "do": "bid", "each": "event", "take": take }]);
        let price = |price: &Json| match price.as_i64() {
            Some(0) => Outcome::Failed("no bid".to_owned()),
            _ => Outcome::Done(json!({ "price": price, format!("p{price}"): 1 })),
        };
        run(
            &workflow(&steps),
            json!(answers),
            &mut Table::default().with("bid", price),
        )
    };
    let price = |take, answers| answer(take, answers).unwrap()["price"].clone();
    assert_eq!(price("min price", &[3, 2, 4]), 2);
    assert_eq!(answer("min price", &[3, 0]), Err("bid: no bid".to_owned()));
    assert_eq!(price("max price", &[3, 5, 4]), 5);
    assert_eq!(price("most price", &[3, 4, 4]), 4);
    assert_eq!(answer("sum price", &[3, 4]), Ok(json!(7)));
    assert_eq!(answer("merge", &[3, 3]), Ok(json!({ "p3": 1, "price": 3 })));
    let conflict = answer("merge", &[3, 4]).unwrap_err();
    assert!(
        conflict.contains("price, which is both 3 and 4"),
        "{conflict}"
    );
    assert_eq!(
        answer("2", &[0, 3, 4, 5])
            .unwrap()
            .as_array()
            .unwrap()
            .len(),
        2
    );
    assert_eq!(answer("all", &[3, 0]), Err("bid: no bid".to_owned()));
    assert_eq!(answer("all", &[]), Ok(json!([])));
}

#[test]
fn a_step_has_a_time() {
    let steps =
        workflow(&json!([{ "do": "slow", "within": "10m", "else": "fast" }, { "do": "fast" }]));
    let mut table = Table::default().with("slow", |_| Outcome::Open);
    assert_eq!(run(&steps, json!(1), &mut table), Ok(json!("fast")));
    assert_eq!(table.now_ms, 600_000);
    let steps = workflow(&json!([{ "do": "slow", "within": "30s" }]));
    let failed = run(&steps, json!(1), &mut table).unwrap_err();
    assert_eq!(failed, "slow: it took longer than 30s");
}

#[test]
fn mistakes_are_found_before_the_first_event() {
    let mistake = |steps: Json| {
        let workflow = serde_json::from_value::<Workflow>(json!({ "steps": steps }));
        workflow
            .map_err(|error| error.to_string())
            .and_then(|workflow| workflow.check())
            .unwrap_err()
    };
    for (steps, expected) in [
        (json!([]), "needs steps"),
        (json!([{ "do": "a" }, { "do": "a" }]), "same name"),
        (json!([{ "do": ["a", "b"] }]), "needs a `name`"),
        (
            json!([{ "do": "a", "after": "b" }, { "do": "b" }]),
            "not an earlier step",
        ),
        (json!([{ "do": "a", "back": "a" }]), "need `until`"),
        (
            json!([{ "do": "a", "until": "ok from event" }]),
            "cannot use `from`",
        ),
        (json!([{ "do": "a", "take": "some" }]), "write \"all\""),
        (json!([{ "do": "a", "take": "all" }]), "needs `each`"),
        (json!([{ "do": "a", "within": "10" }]), "not a time"),
        (json!([{ "do": "a", "else": "b" }]), "needs a later step"),
        (
            json!([{ "do": "a", "with": ["event.a.x", "event.b.x"] }]),
            "end in \"x\"",
        ),
        (
            json!([{ "name": "v", "do": ["a", "b"], "take": "3" }]),
            "has 2 targets",
        ),
        (
            json!([{ "name": "v", "do": ["a", "b"], "take": "4 of ok = true", "weights": { "a": 2 } }]),
            "the targets have 3",
        ),
        (
            json!([{ "name": "v", "do": ["a", "b"], "take": "most ok", "weights": { "c": 2 } }]),
            "not in `do`",
        ),
        (
            json!([{ "name": "v", "do": ["a", "b"], "take": "1", "weights": { "a": 2 } }]),
            "needs a vote",
        ),
        (
            json!([{ "name": "v", "do": ["a", "b"], "take": "most ok", "weights": { "a": 0 } }]),
            "nonzero",
        ),
    ] {
        let found = mistake(steps);
        assert!(found.contains(expected), "{found}");
    }
}
