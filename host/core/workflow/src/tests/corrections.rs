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
fn changes_that_contradict_each_other_fail_the_step() {
    let asking = json!({ "name": "ask", "do": ["people/finance", "people/sales"], "with": "event.amounts.1" });
    let why = payment_after(&[&asking]).unwrap_err();
    assert!(
        why.contains("event.amounts.1 both to 900 and to 1000"),
        "{why}"
    );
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
