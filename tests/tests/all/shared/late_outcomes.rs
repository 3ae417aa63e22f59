//! A leader stands still during a payment, and learns its outcome after another host has taken over.

use super::server::NatsServer;
use super::{manes, two_machines};
use crate::cli::cmd::{Cmd, Running, until};
use crate::cli::desk::{Desk, Up, component};
use crate::models::mock::Mock;
use crate::waiting::Counter;
use serde_json::{Value, json};

struct Stall {
    old: Running,
    _new: Up,
    desks: [Desk; 2],
    ledger: String,
    shop: Mock,
    release: Counter,
    _server: NatsServer,
}

impl Stall {
    fn begin(payments: usize) -> Self {
        let (server, release) = (NatsServer::start(""), Counter::default());
        let (ledger, held) = (server.ledger("", "orders"), release.clone());
        let shop = Mock::tools(&["pay"], move |_| {
            held.reach(1);
            json!({ "content": [{ "type": "text", "text": "receipt 4711" }] }).to_string()
        });
        let (first, leader, second) = two_machines(&ledger, "");
        leader.terminate();
        let desks = [first, second];
        for desk in &desks {
            desk.write_manifest(&format!(
                "results = ['pay.done']\n[agent.payer]\ncomponent = {:?}\nsubscribe = ['pay']\npublish = ['pay.done']\ntools = ['shop/pay']\n{}",
                component("ask"),
                shop.server("shop")
            ));
        }
        let mut old = manes(&desks[0], &ledger).args(["up", "--json"]).start();
        old.line();
        for payment in 0..payments {
            manes(&desks[0], &ledger)
                .args(["emit", "pay", r#"{"call": ["shop/pay", {}]}"#])
                .ok();
            until("the payment", || shop.calls().into_iter().nth(payment));
        }
        old.signal("STOP");
        let new = Up::ready(manes(&desks[1], &ledger).arg("up"));
        Self {
            old,
            _new: new,
            desks,
            ledger,
            shop,
            release,
            _server: server,
        }
    }

    fn manes(&self, words: &str) -> Cmd {
        manes(&self.desks[1], &self.ledger).args(words.split(' '))
    }

    /// Waits for the first entry of a list.
    fn first(&self, list: &str) -> Value {
        until(list, || self.manes(list).json().get(0).cloned())
    }

    fn wake(&self) {
        self.release.add();
        self.old.signal("CONT");
    }

    fn ends_with_the_receipt(&self) {
        self.wake();
        let flow = self.first("flows --status done");
        let flow = flow["flow"].as_str().unwrap();
        assert!(
            self.manes("flow").arg(flow).json()["events"]
                .to_string()
                .contains("receipt 4711")
        );
        assert_eq!(self.shop.calls().len(), 1);
        for list in ["dead", "answer"] {
            assert_eq!(self.manes(list).json(), json!([]));
        }
        self.manes("replay").arg(flow).ok();
        self.manes("verify").ok();
    }
}

#[test]
fn an_attempt_continues_with_the_outcome_after_a_short_stall() {
    Stall::begin(1).ends_with_the_receipt();
}

#[test]
fn a_dead_letter_continues_with_the_outcome() {
    let stall = Stall::begin(1);
    assert_eq!(stall.first("dead")["status"], "unknown");
    stall.ends_with_the_receipt();
}

#[test]
fn the_outcome_answers_the_question_about_it() {
    let stall = Stall::begin(1);
    let letter = stall.first("dead");
    stall
        .manes("retry")
        .arg(letter["id"].as_str().unwrap())
        .run();
    stall.first("answer");
    stall.ends_with_the_receipt();
}

#[test]
fn the_decision_of_a_person_stands() {
    let stall = Stall::begin(2);
    let letters = until("both letters", || {
        Some(stall.manes("dead").json()).filter(|letters| letters.get(1).is_some())
    });
    stall
        .manes("dismiss")
        .arg(letters[0]["id"].as_str().unwrap())
        .ok();
    stall.wake();
    assert_eq!(
        stall.first("flows --status done")["flow"],
        letters[1]["flow"]
    );
    assert_eq!(
        stall.first("flows --status failed")["flow"],
        letters[0]["flow"]
    );
}
