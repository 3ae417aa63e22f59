//! What a person has approved is what the tool gets.

use super::{answer, question, replays, run};
use crate::cli::desk::Desk;
use crate::models::mock::{Mock, mcp};
use crate::users::{listed, manes};
use serde_json::{Value, json};

/// The workflow `a` passes its event to `bank/pay`.
fn bank(rules: &str) -> (Desk, Mock) {
    let bank = Mock::new(|request| {
        let fields = json!({
            "amount": { "type": "number", "maximum": 90_000 },
            "note": { "type": "string" },
            "tip": { "type": "number", "default": 0.5 },
            "to": { "type": "object" },
        });
        let schema = json!({ "type": "object", "properties": fields, "required": ["amount"] });
        let tools = json!([{ "name": "pay", "description": "d", "inputSchema": schema }]);
        mcp(request, &tools, &|_| json!({ "content": [] }).to_string())
    });
    let desk = Desk::new(&format!(
        "[people.clerk]\n[people.director]\n[workflow.a]\nsteps = [{{ do = 'bank/pay' }}]\nrestrict = [{rules}]\n{}",
        bank.server("bank")
    ));
    (desk, bank)
}

fn paid(bank: &Mock) -> Vec<Value> {
    let arguments = |call: &String| serde_json::from_str(&call["pay ".len()..]).unwrap();
    bank.calls().iter().map(arguments).collect()
}

#[test]
fn a_wrong_change_leaves_the_question_open_and_a_right_one_leaves_the_rest_alone() {
    let (desk, bank) = bank("'bank/pay ask clerk', 'bank/pay only if amount > 0'");
    let to = |name| json!({ "name": name, "id": u64::MAX, "rate": 1.0, "bic": null });
    run(&desk, json!({ "amount": 12.5, "to": to("Ada") })).exits(6);
    let shown = json!({ "amount": 12.5, "tip": 0.5, "to": to("Ada") });
    assert_eq!(question(&desk)["arguments"], shown);
    for (change, why) in [
        (r#"{"ammount":9}"#, "did you mean amount?"),
        (r#"{"to":{"nane":"Bob"}}"#, "\"to.nane\""),
        (r#"{"amount":"9"}"#, "must be a number"),
        (r#"{"to":{"name":7}}"#, "\"to.name\" must be a text"),
        (r#"{"amount":null}"#, "/amount"),
        (r#"{"amount":100000}"#, "/amount"),
        (r#"{"amount":-1}"#, "the rules do not allow"),
        (r#"{"to":{"id":123456789012345678901}}"#, "lose digits"),
    ] {
        answer(&desk, &format!("yes --change {change}")).refuses(2, &[why]);
    }
    answer(
        &desk,
        r#"yes --change {"note":"April","to":{"name":"Bob"}}"#,
    )
    .ok();
    let expected = json!({ "amount": 12.5, "note": "April", "to": to("Bob") });
    assert_eq!(paid(&bank), [expected]);
    replays(&desk);
}

#[test]
fn each_group_approves_the_values_that_are_paid() {
    let (desk, bank) = bank("'bank/pay ask clerk', 'bank/pay ask director if amount > 10000'");
    let asks = |group: &str, amount: u64| {
        let asked = question(&desk);
        let groups = Vec::from_iter(asked["people"].as_object().unwrap().keys());
        assert_eq!(groups, [group]);
        assert_eq!(asked["arguments"]["amount"], amount);
    };
    run(&desk, json!({ "amount": 5000 })).exits(6);
    let first = listed(&desk, "answer", "id").remove(0);
    answer(&desk, r#"yes --change {"amount":50000}"#).exits(6);
    // A repeated answer does not reach the next question.
    manes(&desk, &format!("answer {first} yes")).exits(2);
    asks("director", 50_000);
    answer(&desk, r#"yes --change {"amount":60000}"#).exits(6);
    asks("clerk", 60_000);
    assert!(paid(&bank).is_empty());
    answer(&desk, "yes").ok();
    assert_eq!(paid(&bank), [json!({ "amount": 60_000 })]);
    replays(&desk);
}
