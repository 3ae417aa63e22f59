//! People change an amount, and a later step pays it.

use super::{Table, workflow};
use crate::{Outcome, run};
use serde_json::{Value as Json, json};

/// Runs steps that ask people, and returns the payment that follows them.
fn payment_after(asking: &[&Json]) -> Result<String, String> {
    let approves = |amount: &'static str| {
        move |input: &Json| {
            Outcome::Done(input.to_string().replace("1200", amount).parse().unwrap())
        }
    };
    let mut table = Table::default()
        .with("people/finance", approves("900"))
        .with("people/legal", approves("1200"))
        .with("people/sales", approves("1000"));
    let paying = json!({ "do": "shop/pay", "with": "event" });
    let steps = workflow(&json!([asking, &[&paying]].concat()));
    run(
        &steps,
        json!({ "amounts": [5, 1200], "order": "A8" }),
        &mut table,
    )
    .map_err(|stop| format!("{stop:?}"))?;
    Ok(table.done.pop().unwrap())
}

#[test]
fn a_later_step_uses_the_change_however_the_input_was_given() {
    for mut asking in [
        json!({}),
        json!({ "with": "event" }),
        json!({ "with": "event.amounts.1" }),
        json!({ "with": ["event.order", "event.amounts"] }),
        json!({ "each": "event.amounts" }),
        json!({ "each": "event.amounts", "with": "event" }),
        json!({ "each": "event.amounts", "with": "event.order" }),
        json!({ "each": "event.amounts", "input": { "why": "late" } }),
    ] {
        for groups in [
            json!("people/finance"),
            json!(["people/finance", "people/legal"]),
        ] {
            asking["name"] = json!("ask");
            asking["do"] = groups;
            assert_eq!(
                payment_after(&[&asking]).unwrap(),
                r#"shop/pay {"amounts":[5,900],"order":"A8"}"#,
                "{asking}"
            );
        }
    }
}

#[test]
fn a_change_reaches_its_origin_through_earlier_approvals() {
    let (again, last) = (
        json!({ "name": "again", "do": "people/legal" }),
        json!({ "do": "people/finance" }),
    );
    for mut first in [
        json!({}),
        json!({ "with": ["event.amounts"] }),
        json!({ "each": "event.amounts" }),
    ] {
        first["do"] = json!("people/legal");
        let paid = payment_after(&[&first, &again, &last]).unwrap();
        assert!(paid.contains("[5,900]"), "{first}: {paid}");
    }
}

/// The targets and amounts of a run. `people/toN` changes the amount to N once, `people/no` refuses, and all others repeat their input.
fn after_changes(steps: &str, amount: u64) -> String {
    let mut table = Table::default().with("people/no", |_| Outcome::Failed("no".to_owned()));
    for name in ["people/a", "people/b", "t/pay", "t/small", "check"] {
        table = table.with(name, |input| Outcome::Done(input.clone()));
    }
    for (name, amount) in [("people/to5", 5), ("people/to50", 50), ("people/to90", 90)] {
        let mut change = Some(json!({ "n": amount }));
        table = table.with(name, move |input| {
            Outcome::Done(change.take().unwrap_or_else(|| input.clone()))
        });
    }
    let steps: Json = steps.replace('\'', "\"").parse().unwrap();
    let mut workflow = workflow(&steps);
    workflow.team.asks_as = (amount % 2 == 1).then(|| "w".to_owned());
    workflow.team.harmless.insert("check".to_owned());
    let result = run(&workflow, json!({ "n": amount }), &mut table);
    let done = table
        .done
        .join(", ")
        .replace("people/", "")
        .replace("t/", "");
    done.replace("{\"n\":", "").replace('}', "") + if result.is_ok() { "" } else { ", failed" }
}

#[test]
fn every_approval_is_about_the_values_that_are_used() {
    let cases = "
        {'do':'people/a','if':'event.n > 30'}, {'do':'people/to50'}, {'do':'t/pay'} => to50 N, a 50, pay 50
        {'do':'people/no','if':'event.n > 30','else':'x'}, {'do':'people/to50'}, {'do':'t/pay'}, {'do':'t/x'} => to50 N, no 50, failed
        {'do':'people/a','if':'event.n > 30'}, {'do':'people/to5'}, {'do':'t/pay'} => to5 N, pay 5
        {'do':'people/a','if':'event.n > 30'}, {'name':'s','do':['people/to50','t/pay']} => to50 N, a 50, pay 50
        {'do':'people/to90','if':'event.n > 30'}, {'name':'s','do':['people/to50','t/pay']} => to50 N, to90 50, to50 90, pay 90
        {'do':'people/a'}, {'do':'people/to50'}, {'do':'t/pay'} => a N, to50 N, a 50, pay 50
        {'do':'people/a','with':'event'}, {'do':'people/to5','with':'event'}, {'do':'t/pay','with':'a'} => a N, to5 N, a 5, pay 5
        {'do':'people/a','if':'event.n > 10'}, {'do':'people/to5','with':'event'}, {'do':'t/pay','with':'a'} => a N, to5 N, pay 5
        {'do':'people/a','if':'event.n > 10'}, {'do':'people/to5'}, {'do':'people/to50'}, {'do':'t/pay','with':'event'} => a N, to5 N, to50 5, a 50, to5 50, pay 50
        {'name':'s','do':['people/a','people/to50','people/b','t/pay']} => a N, to50 N, a 50, b 50, pay 50
        {'name':'s','do':['people/a','people/to50','t/pay'],'input':{'n':1}} => a 1, to50 1, a 50, pay 50
        {'do':'check','if':'event.n > 30'}, {'do':'people/a','if':'check.n > 40'}, {'do':'people/to50'}, {'do':'t/pay'} => to50 N, check 50, a 50, pay 50
        {'do':'t/block','if':'event.n > 30'}, {'do':'people/to50'}, {'do':'t/pay'} => to50 N, failed
        {'do':'check','if':'event.n < 10'}, {'do':'people/to5','if':'event.n > 10'}, {'do':'t/pay'} => to5 N, pay 5
        {'do':'t/small','if':'event.n < 10'}, {'do':'people/to5','if':'event.n > 10'}, {'do':'t/pay','if':'event.n > 10'} => to5 N, failed
        {'do':'people/to5','if':'event.n > 10'}, {'do':'t/pay','if':'event.n > 10'}, {'do':'t/small','if':'event.n < 10'} => to5 N, small 5
        {'do':'t/small','if':'event.n < 30'}, {'do':'people/to50','with':'event'}, {'do':'t/pay','if':'event.n > 30'} => small N, to50 N, failed
        {'do':'check','until':'n >= $event.n'}, {'do':'people/to50','with':'event'}, {'do':'t/pay'} => check N, to50 N, failed
        {'do':'check','until':'n >= $event.n'}, {'do':'people/to5','with':'event'}, {'do':'t/pay'} => check N, to5 N, pay 5
        {'name':'s','do':['check'],'take':'1 of n >= $event.n'}, {'do':'people/to50','with':'event'}, {'do':'t/pay'} => check N, to50 N, failed
        {'name':'s','do':['people/to50','t/pay'],'if':'event.n < 30'} => to50 N, failed
        {'name':'s','do':['people/a','people/to50'],'take':'2 of n > 0'}, {'do':'t/pay','with':'event'} => a N, to50 N, failed
        {'name':'s','do':['people/to5','people/to50'],'take':'min n'}, {'do':'t/pay','with':'event'} => to5 N, to50 N, pay 5
        {'name':'s','do':['people/a','t/small']}, {'do':'people/to50','with':'event'}, {'do':'t/pay'} => a N, small N, to50 N, failed
        {'do':'people/no','else':'a'}, {'do':'people/a','if':'event.n < 30'}, {'do':'people/to50'}, {'do':'t/pay'} => no N, a N, to50 N, no 50, failed
        {'do':'check','if':'event.n > 30','plan':['t/pay']}, {'do':'people/a','if':'check.n > 0'}, {'do':'people/to50'} => to50 N, failed
        {'do':'t/small','if':'event.n < 10'}, {'do':'people/to5','if':'small = null'}, {'do':'t/pay'} => to5 N, failed
        {'do':'check','if':'event.n > 30','until':'n < 0','times':1}, {'do':'people/to50','if':'event.n < 30'}, {'do':'t/pay'} => to50 N, failed";
    for (steps, expected) in cases.lines().filter_map(|line| line.split_once(" => ")) {
        // The odd amount asks its questions in tasks, as a workflow with branches does.
        for amount in [20, 21] {
            let found = after_changes(&format!("[{steps}]"), amount);
            assert_eq!(found, expected.replace('N', &amount.to_string()), "{steps}");
        }
    }
}
