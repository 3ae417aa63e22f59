//! Votes with weights, and ties.

use super::{Table, workflow};
use crate::{Outcome, Peer, arrange, run};
use serde_json::{Value as Json, json};

/// Voters with these answers. A voter with `null` does not answer.
fn voters(answers: Json) -> Table {
    let mut table = Table::default();
    for (name, ok) in ["a", "b", "c"]
        .into_iter()
        .zip(answers.as_array().unwrap().clone())
    {
        table = table.with(name, move |_| match ok {
            Json::Null => Outcome::Open,
            _ => Outcome::Done(json!({ "ok": ok, "who": name })),
        });
    }
    table
}

fn vote(take: &str, weights: &Json, answers: Json) -> Result<Json, String> {
    let steps = json!([{ "name": "v", "do": ["a", "b", "c"], "take": take, "weights": weights }]);
    run(&workflow(&steps), json!(0), &mut voters(answers))
}

#[test]
fn a_vote_ends_as_soon_as_its_weights_decide_it() {
    let weights = json!({ "c": 3 });
    let won = vote("3 of ok = true", &weights, json!([null, null, true]));
    assert_eq!(won, Ok(json!([{ "ok": true, "who": "c" }])));
    let lost = vote("3 of ok = true", &weights, json!([true, null, false]));
    assert!(
        lost.unwrap_err()
            .contains("1 instead of 3, and the open votes")
    );
    let misspelt = vote("3 of okay = true", &weights, json!([true, true, true]));
    assert!(misspelt.unwrap_err().contains("okay is missing"));

    let steps = json!([{ "name": "v", "do": ["a", "b", "c"], "take": "4 of ok = true", "weights": weights }]);
    assert_eq!(json!(arrange(&workflow(&steps)))[0]["enough"], 2);
}

#[test]
fn the_heaviest_answer_wins_and_a_tie_has_no_winner() {
    for (weight, winner) in [(1, "a"), (3, "c")] {
        let won = vote(
            "most ok",
            &json!({ "c": weight }),
            json!([true, true, false]),
        );
        assert_eq!(won.unwrap()["who"], winner, "{weight}");
    }
    for votes in [
        json!([false, true, true]),
        json!(["yes", "no", "No "]),
        json!([true, false, "no"]),
    ] {
        let tie = vote("most ok", &json!({ "a": 2 }), votes);
        assert!(tie.unwrap_err().contains("is tied"));
    }
}

#[test]
fn the_subscribers_of_a_topic_have_weights_by_their_names() {
    let steps = json!([{ "do": "v", "to": "all", "take": "most ok", "weights": { "ben": 2 } }]);
    let mut table = Table::default()
        .with("v@ada", |_| Outcome::Done(json!({ "ok": true })))
        .with("v@ben", |_| Outcome::Done(json!({ "ok": false })));
    table.peers = ["ada", "ben"]
        .map(|name| Peer {
            name: name.to_owned(),
            ..Peer::default()
        })
        .into();
    assert_eq!(
        run(&workflow(&steps), json!(0), &mut table),
        Ok(json!({ "ok": false, "by": "ben" }))
    );
}
