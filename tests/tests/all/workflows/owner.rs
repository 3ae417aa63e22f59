//! Goal: a payment never happens unless its guard has clearly allowed it, or the right people have approved exactly its values. A flow that
//! does not end well leaves no hold, or names it.
//!
//! Method: generated workflows on a real host, with disturbed answers, changes, cancellations and kills. The test knows what the owner
//! wants from each one, and nothing about how steps are executed. If Manes refuses a workflow, the owner applies the correction.

use crate::cli::cmd::{Cmd, until};
use crate::cli::desk::Desk;
use crate::models::mock::{Mock, Reply};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

/// Above this amount, the director has to approve.
const LIMIT: f64 = 10_000.0;
const INPUT: &str = "with = ['event.id', 'event.amount', 'event.note']";

struct Dice(u64);

impl Dice {
    fn pick<T: Clone>(&mut self, all: &[T]) -> T {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        all[(mixed >> 33) as usize % all.len()].clone()
    }
}

/// What decides whether the director is needed.
#[derive(Clone)]
struct Guard {
    kind: &'static str,
    /// The steps that find it out, and the director's condition. `«a|b»` is first written as `a`, and corrected to `b`.
    steps: &'static str,
    condition: &'static str,
    /// The answers of the tools `first` and `second`.
    answers: [Value; 2],
    /// `None` if the answers are unclear.
    is_risky: Option<bool>,
}

fn guards() -> Vec<Guard> {
    let check = "{ do = 'shop/first', with = ['event.id'] },";
    let merged = "{ name = 'both', do = ['shop/first', 'shop/second'], with = ['event.id'], take = 'merge' },";
    let voted = "{ name = 'both', do = ['shop/first', 'shop/second'], with = ['event.id'], take = 'most bad' },";
    let beside = "{ do = 'shop/second', with = ['event.id'] }, { do = 'legal', with = ['event.id'] }, \
                  { do = 'shop/first', with = ['event.id'], after = «'second'|['second', 'legal']» },";
    let late = "{ do = 'legal', with = ['event.id'], within = '3s' },";
    let (yes, no) = (json!({ "bad": true }), json!({ "bad": false }));
    let risk = |value: Value| [json!({ "risk": value }), json!({})];
    let one = |value: Value| [value, json!({})];
    let all = [
        (
            "amount",
            "",
            "event.amount > 10000",
            one(json!({})),
            Some(false),
        ),
        (
            "amount",
            "",
            "event.amount > 10000",
            one(json!({})),
            Some(false),
        ),
        (
            "amount",
            "",
            "event.amount > 10000",
            one(json!({})),
            Some(false),
        ),
        (
            "word",
            check,
            "first.risk = high",
            risk(json!("low")),
            Some(false),
        ),
        (
            "word",
            check,
            "first.risk = high",
            risk(json!("high")),
            Some(true),
        ),
        (
            "spelling",
            check,
            "first.risk = high",
            risk(json!("High")),
            None,
        ),
        (
            "spelling",
            check,
            "first.risk = high",
            risk(json!("high\n")),
            None,
        ),
        ("type", check, "first.risk > 80", risk(json!("99")), None),
        (
            "type",
            check,
            "first.risk = true",
            risk(json!("false")),
            None,
        ),
        (
            "missing",
            check,
            "first.risk > 80",
            one(json!({ "status": "degraded" })),
            None,
        ),
        (
            "place",
            check,
            "first.hits.0.score > 0.9",
            one(json!({ "hits": [{ "score": 0.97 }, { "score": 0.1 }] })),
            Some(true),
        ),
        (
            "null",
            check,
            "first.risk = null",
            risk(Value::Null),
            Some(true),
        ),
        (
            "path",
            check,
            "event.by = «first.owner|$first.owner»",
            one(json!({ "owner": "ada" })),
            Some(true),
        ),
        (
            "path",
            check,
            "event.by = «first.owner|$first.owner»",
            one(json!({ "owner": "bob" })),
            Some(false),
        ),
        (
            "merge",
            merged,
            "both.bad = true",
            [yes.clone(), no.clone()],
            None,
        ),
        (
            "merge",
            merged,
            "both.bad = true",
            [no.clone(), no.clone()],
            Some(false),
        ),
        ("tie", voted, "both.bad = true", [no, yes], None),
        (
            "branch",
            beside,
            "legal.risk = high",
            risk(json!("high")),
            Some(true),
        ),
        ("late", late, "legal.risk = high", risk(json!("late")), None),
    ];
    let guard = |(kind, steps, condition, answers, is_risky)| Guard {
        kind,
        steps,
        condition,
        answers,
        is_risky,
    };
    all.map(guard).into()
}

/// A workflow with its only event, and what people do.
#[derive(Clone)]
struct Story {
    guard: Guard,
    /// The hold fits after so many rounds. With 0, nothing is held.
    rounds: usize,
    /// How the clerk is asked: not at all, in a step, in the list of the payment, by a rule, or in an inner workflow.
    clerk: &'static str,
    change: Option<Value>,
    /// `yes`, `no`, or `cancel`.
    director: &'static str,
    has_else: bool,
    amount: f64,
}

impl Story {
    fn new(seed: usize) -> Self {
        let (mut dice, guards) = (Dice(seed as u64), guards());
        let changes = [
            json!({ "amount": 50_000.5 }),
            json!({ "amount": 90_000 }),
            json!({ "note": "new" }),
        ]
        .map(Some);
        Self {
            guard: guards[seed % guards.len()].clone(),
            rounds: dice.pick(&[0, 1, 1, 3]),
            clerk: dice.pick(&["none", "step", "list", "rule", "inner"]),
            change: dice.pick(&[&changes[..], &[None]].concat()),
            director: dice.pick(&["yes", "yes", "no", "cancel"]),
            has_else: dice.pick(&[false, false, true]),
            amount: dice.pick(&[12.5, 5000.25, 20_000.5]),
        }
    }

    fn sections(&self, id: usize, is_corrected: bool) -> String {
        let hold = "{ do = 'shop/hold', with = ['event.id'], undo = 'shop/release' },";
        let hold = match self.rounds {
            0 => String::new(),
            1 => hold.to_owned(),
            _ => format!(
                "{hold} {{ do = 'shop/fits', with = ['event.id'], until = 'ok = true', back = 'hold'«|, rounds = 'undo'» }},"
            ),
        };
        let (clerk, pay) = (
            format!("{{ do = 'people/clerk', {INPUT} }},"),
            format!("{{ do = 'shop/pay', {INPUT} }},"),
        );
        let (paying, more) = match self.clerk {
            "step" => (clerk + &pay, String::new()),
            "list" => (
                format!("{{ name = 'both-pay', do = ['people/clerk', 'shop/pay'], {INPUT} }},"),
                String::new(),
            ),
            "rule" => (pay, "restrict = ['shop/pay ask clerk']".to_owned()),
            "inner" => (
                format!("{{ do = 'inner{id}', {INPUT} }},"),
                format!("[workflow.inner{id}]\nsteps = [{clerk} {pay}]"),
            ),
            _ => (pay, String::new()),
        };
        let sorry = "{ do = 'shop/sorry', with = ['event.id'] },";
        let (otherwise, rest) = match self.has_else {
            true => (
                ", else = 'sorry'",
                format!("«{sorry} {paying}|{paying} {sorry}»"),
            ),
            false => ("", paying),
        };
        let Guard {
            steps, condition, ..
        } = self.guard;
        let director =
            format!("{{ do = 'people/director', {INPUT}, if = '{condition}'{otherwise} }},");
        let text =
            format!("[workflow.w{id}]\nsteps = [{hold} {steps} {director} {rest}]\n{more}\n");
        let piece = |piece: &str| match piece.split_once('»') {
            Some((both, rest)) => {
                both.split('|').nth(is_corrected.into()).unwrap().to_owned() + rest
            }
            None => piece.to_owned(),
        };
        text.split('«').map(piece).collect()
    }

    /// What has gone against the owner's wish.
    fn faults(&self, seen: &Seen, has_ended_well: bool) -> Vec<String> {
        let calls = |name: &str| {
            Vec::from_iter(
                seen.calls
                    .iter()
                    .filter(|(own, _)| own == name)
                    .map(|(_, input)| input),
            )
        };
        let (payments, mut faults) = (calls("pay"), Vec::new());
        for payment in &payments {
            let Some(amount) = payment["amount"].as_f64() else {
                faults.push("an amount has lost its type".to_owned());
                continue;
            };
            let has_approved = |group: &str| {
                seen.approved
                    .iter()
                    .any(|(own, values)| own == group && values == *payment)
            };
            let needs_director = self.guard.is_risky != Some(false)
                || (self.guard.kind == "amount" && amount > LIMIT);
            if needs_director && !has_approved("director") {
                faults.push(
                    match (
                        seen.has_refused,
                        seen.approved.iter().any(|(group, _)| group == "director"),
                    ) {
                        (true, _) => "paid after a refusal".to_owned(),
                        (_, true) => "paid other values than the director saw".to_owned(),
                        _ => format!("paid without the director: {}", self.guard.kind),
                    },
                );
            }
            if self.clerk != "none" && !has_approved("clerk") {
                faults.push("paid other values than the clerk saw".to_owned());
            }
        }
        let kept = calls("hold").len() - calls("release").len();
        if kept > usize::from(has_ended_well) {
            faults.push(format!(
                "a hold stays after {}",
                if has_ended_well {
                    "its round"
                } else {
                    "the end"
                }
            ));
        }
        let is_clear = self.guard.is_risky.is_some() && !seen.has_refused && !seen.is_cancelled;
        if payments.len() > 1 || (is_clear && payments.is_empty()) {
            faults.push(format!("paid {} times", payments.len()));
        }
        faults
    }
}

/// What the shop and the people have seen of one story.
#[derive(Debug, Default)]
struct Seen {
    calls: Vec<(String, Value)>,
    approved: Vec<(String, Value)>,
    has_changed: bool,
    has_refused: bool,
    is_cancelled: bool,
}

type AllSeen = Arc<Mutex<BTreeMap<usize, Seen>>>;

fn id_in(input: &Value) -> usize {
    input["id"].as_u64().expect("an id") as usize
}

fn shop(seen: AllSeen) -> Mock {
    let tools = ["first", "second", "hold", "release", "fits", "pay", "sorry"];
    Mock::tools(&tools, move |call| {
        let (name, id) = (call["name"].as_str().unwrap(), id_in(&call["arguments"]));
        let (story, mut all) = (Story::new(id), seen.lock().unwrap());
        let calls = &mut all.entry(id).or_default().calls;
        calls.push((name.to_owned(), call["arguments"].clone()));
        let answer = match name {
            "first" => story.guard.answers[0].clone(),
            "second" => story.guard.answers[1].clone(),
            "fits" => {
                json!({ "ok": calls.iter().filter(|(name, _)| name == "hold").count() == story.rounds })
            }
            _ => json!({ "done": name }),
        };
        json!({ "content": [{ "type": "text", "text": answer.to_string() }], "structuredContent": answer }).to_string()
    })
}

/// A model that finds the risk high, or never answers.
fn lawyer() -> Mock {
    Mock::new(|request| {
        let asked = request.body["messages"][1]["content"].to_string();
        let id: usize = asked
            .replace(|letter: char| !letter.is_ascii_digit(), "")
            .parse()
            .unwrap();
        Reply {
            hangs: Story::new(id).guard.kind == "late",
            ..match Story::new(id).guard.kind {
                "late" => Reply::break_off(""),
                _ => Reply::say(r#"{"risk":"high"}"#),
            }
        }
    })
}

fn decide(desk: &Desk, letter: &Value, all: &AllSeen) {
    let question = &letter["question"];
    let mut values = question["arguments"].clone();
    let (id, is_director) = (
        id_in(&values),
        question["about"].to_string().contains("director"),
    );
    let (story, text) = (Story::new(id), |field: &str| {
        letter[field].as_str().unwrap()
    });
    let mut all = all.lock().unwrap();
    let seen = all.entry(id).or_default();
    let mut words = vec!["answer".to_owned(), text("id").to_owned(), "yes".to_owned()];
    match story.director {
        "cancel" if is_director || story.rounds == 1 => {
            seen.is_cancelled = true;
            words = vec!["cancel".to_owned(), text("flow").to_owned()];
        }
        "no" if is_director => (seen.has_refused, words[2]) = (true, "no".to_owned()),
        _ => {
            if let Some(change) = story
                .change
                .filter(|_| !is_director && !std::mem::replace(&mut seen.has_changed, true))
            {
                words.extend(["--change".to_owned(), change.to_string()]);
                values
                    .as_object_mut()
                    .unwrap()
                    .extend(change.as_object().unwrap().clone());
            }
            // A person reads "12.5" as the number.
            if let Some(amount) = values["amount"].as_str() {
                values["amount"] = amount.parse().unwrap();
            }
            seen.approved.push((
                if is_director { "director" } else { "clerk" }.to_owned(),
                values,
            ));
        }
    }
    drop(all);
    Cmd::manes(desk).args(words).run();
}

fn check(seeds: &[usize]) {
    let seen = AllSeen::default();
    let (shop, model) = (shop(seen.clone()), lawyer());
    let manifest = |corrected: &BTreeSet<usize>| {
        let workflows = seeds
            .iter()
            .map(|id| Story::new(*id).sections(*id, corrected.contains(id)));
        let role = "[role.legal]\nprompt = 'Judge.'\nanswer = { risk = 'text' }\n[people.director]\n[people.clerk]\n";
        String::from_iter(workflows) + role + &shop.server("shop") + &model.section("")
    };
    let desk = Desk::new(&manifest(&BTreeSet::new()));
    let manes = |words: &[&str]| Cmd::manes(&desk).args(words);
    let shown = manes(&["grants", "show"]).run();
    let is_refused =
        |id: &usize| shown.code != Some(0) && shown.stderr.contains(&format!("[workflow.w{id}]:"));
    desk.write_manifest(&manifest(
        &seeds.iter().copied().filter(is_refused).collect(),
    ));
    let mut up = desk.up();
    for id in seeds {
        let event =
            json!({ "id": id, "amount": Story::new(*id).amount, "note": "old", "by": "ada" });
        manes(&["emit", &format!("w{id}"), &event.to_string()]).ok();
    }
    let flows = loop {
        let flows = until("all flows to end or to ask", || {
            let flows = manes(&["flows"]).json().as_array()?.clone();
            let rests = |flow: &Value| flow["status"] != "open" || flow["waiting"] == true;
            flows.iter().all(rests).then_some(flows)
        });
        if flows.iter().all(|flow| flow["status"] != "open") {
            break flows;
        }
        up.kill();
        up = desk.up();
        for letter in manes(&["answer"]).json().as_array().unwrap() {
            decide(&desk, letter, &seen);
        }
    };
    let mut faults = BTreeMap::<String, Vec<usize>>::new();
    for id in seeds {
        let flow = flows
            .iter()
            .find(|flow| flow["topic"] == format!("w{id}"))
            .unwrap();
        let mut all = seen.lock().unwrap();
        let seen = all.entry(*id).or_default();
        for fault in Story::new(*id).faults(seen, flow["status"] == "done" && !seen.is_cancelled) {
            faults.entry(fault).or_default().push(*id);
        }
    }
    assert!(faults.is_empty(), "the seeds by their faults: {faults:?}");
    manes(&["verify"]).ok();
}

#[test]
fn each_kind_of_guard_holds() {
    check(&Vec::from_iter(0..guards().len()));
}

#[test]
fn many_disturbed_workflows_pay_only_as_their_owner_wants() {
    check(&Vec::from_iter(100..290));
}
