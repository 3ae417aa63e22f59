//! The prices of long requests.

use super::mock::{Mock, Reply, ask, clerk};
use super::notes;
use serde_json::json;

const PRICE: &str = "price = { input = 2, cached = 1, output = 10, long = { above = 1000, input = 6, output = 20 } }";

#[test]
fn all_tokens_cost_more_above_the_threshold() {
    let model = Mock::new(|request| {
        let usage = json!({
            "prompt_tokens": 1000 + request.number, "completion_tokens": 5,
            "prompt_tokens_details": { "cached_tokens": 400 },
        });
        let choice = json!({ "delta": { "content": "Yes." }, "finish_reason": "stop" });
        Reply::events(&[json!({ "choices": [choice], "usage": usage })])
    });
    let desk = clerk(&[&model.section(PRICE)]);
    for cost in [600 * 2 + 400 + 5 * 10, 601 * 6 + 400 * 3 + 5 * 20] {
        assert_eq!(notes(&desk, &ask(&desk, "x").json())["usage"]["cost"], cost);
    }
}

#[test]
fn a_budget_reserves_the_higher_price() {
    let model = Mock::new(|_| Reply::say("Yes."));
    for (above, code) in [("1000", 3), ("9000", 0)] {
        let section = model.section(&PRICE.replace("1000", above));
        let desk = clerk(&["budget = ['$0.02 per flow']", &section, "max_tokens = 10"]);
        ask(&desk, &"word ".repeat(2000)).exits(code);
    }
    assert_eq!(model.requests().len(), 1);
}
