//! Runs of workflows on their drawings. Paused agents force the order in which the votes end.

use super::{check_console, open};
use crate::cli::cmd::{Cmd, until};
use crate::cli::desk::{Desk, Up, repository};
use serde_json::{Value, json};

/// The name and the state of each step.
const STEPS: &str = "[...document.querySelectorAll('.step')].map((step) => \
                     `${step.querySelector('b').textContent}: ${step.querySelector('em').textContent}`)";

/// A host with the example in which two of three agents have to agree with a refund.
pub(super) struct Refund {
    pub(super) up: Up,
    pub(super) desk: Desk,
}

impl Refund {
    /// `replies` come before those of the example's model.
    pub(super) fn start(replies: &str, edit: impl Fn(String) -> String) -> Self {
        let example = repository().join("examples/refund");
        let read = |name| std::fs::read_to_string(example.join(name)).expect("the example");
        let guests = repository().join("guests").display().to_string();
        let desk = Desk::new(&edit(read("manes.toml").replace("../../guests", &guests)));
        std::fs::create_dir(desk.folder().join("shop")).expect("a folder");
        let model = format!("{replies}\n{}", read("model.toml"));
        std::fs::write(desk.folder().join("model.toml"), model).expect("written");
        let up = desk.up();
        Self { up, desk }
    }

    pub(super) fn manes(&self, arguments: &[&str]) -> Value {
        Cmd::manes(&self.desk).args(arguments).json()
    }

    /// Asks for a refund while these voters are paused, and returns the id of the flow.
    fn ask(&self, order: &str, paused: &[&str]) -> String {
        for voter in paused {
            self.manes(&["pause", voter]);
        }
        let order = json!({ "order": order, "amount": 12 }).to_string();
        let emitted = self.manes(&["emit", "refund", &order]);
        emitted["flow"].as_str().expect("a flow").to_owned()
    }

    /// Waits until an agent has ended for good, and checks how.
    pub(super) fn ends(&self, flow: &str, agent: &str, status: &str) {
        let ended = until(agent, || {
            let flow = self.manes(&["flow", flow]);
            let last = flow["activations"].as_array()?.iter();
            let last = last.rev().find(|attempt| attempt["agent"] == agent)?;
            let is_open = ["open", "waiting"].contains(&last["status"].as_str()?);
            (!is_open && last["next_step"] != "retry").then(|| last["status"].clone())
        });
        assert_eq!(ended, status, "{agent}");
    }

    /// Asks for a refund, and lets `first` end with this status before the other voters begin.
    fn ask_first(&self, order: &str, (first, status): (&str, &str)) -> String {
        let mut others = vec!["clerk", "auditor", "fraud"];
        others.retain(|voter| *voter != first);
        let flow = self.ask(order, &others);
        self.ends(&flow, first, status);
        for voter in others {
            self.manes(&["resume", voter]);
        }
        flow
    }

    /// Checks the steps of the drawing, and returns its text. Returns `None` without a browser.
    fn shows(self, expected: &[&str]) -> Option<String> {
        let mut browser = open(&self.up)?;
        browser.until("document.querySelector('.step')");
        assert_eq!(browser.js(STEPS), json!(expected));
        if expected.contains(&"close: failed") {
            browser.js("document.querySelector('.step.failed').click()");
            browser
                .until("document.querySelector('.moment h2')?.textContent.includes('shop/close')");
        }
        check_console(&mut browser);
        Some(browser.text(".steps"))
    }
}

/// The vote has succeeded, and the shop could not close the order.
const LOCKED: [&str; 4] = [
    "vote: done, 3 parts",
    "finance: skipped",
    "refund: undone",
    "close: failed",
];

#[test]
fn a_run_of_a_workflow_is_shown_on_its_drawing() {
    // The third voter is cancelled.
    let refund = Refund::start("", |manifest| manifest);
    let flow = refund.ask("X1", &["fraud"]);
    refund.ends(&flow, "refund", "rejected");
    refund.ends(&flow, "fraud", "cancelled");
    let Some(steps) = refund.shows(&LOCKED) else {
        return;
    };
    for words in [
        "takes 2 of ok = true",
        "event.amount was 12",
        "undone by shop/charge",
    ] {
        assert!(steps.contains(words), "{words} is not in: {steps}");
    }

    // All voters answer, because the first one disagrees.
    let doubt =
        "[[reply]]\ninstructions = \"*fraud*\"\njson = { ok = false, why = \"I doubt it.\" }";
    let refund = Refund::start(doubt, |manifest| manifest);
    let flow = refund.ask_first("X1", ("fraud", "done"));
    refund.ends(&flow, "refund", "rejected");
    refund.ends(&flow, "clerk", "done");
    refund.ends(&flow, "auditor", "done");
    refund.shows(&LOCKED);
}

#[test]
fn a_vote_is_done_although_a_voter_has_failed() {
    let broken = "[[reply]]\ninstructions = \"*fraud*\"\nerror = { status = 400 }";
    let refund = Refund::start(broken, |manifest| manifest);
    let flow = refund.ask_first("X1", ("fraud", "rejected"));
    refund.ends(&flow, "refund", "rejected");
    refund.shows(&LOCKED);
}

#[test]
fn a_lost_vote_has_failed_although_all_voters_have_answered() {
    let refund = Refund::start("", |manifest| manifest);
    let flow = refund.ask_first("B1", ("clerk", "done"));
    refund.ends(&flow, "refund", "rejected");
    refund.shows(&[
        "vote: failed, 3 parts",
        "finance: not done",
        "refund: not done",
        "close: not done",
    ]);

    // The workflow succeeds, because another step replaces the vote.
    let refund = Refund::start("", |manifest| {
        manifest.replace("within = \"10m\"", "else = \"close\"")
    });
    let flow = refund.ask_first("B1", ("clerk", "done"));
    refund.ends(&flow, "refund", "done");
    refund.shows(&[
        "vote: failed, 3 parts",
        "finance: left out",
        "refund: left out",
        "close: done",
    ]);
}

#[test]
fn a_vote_that_an_operator_has_cancelled_has_not_failed() {
    let refund = Refund::start("", |manifest| manifest);
    let flow = refund.ask("A1", &["auditor", "fraud"]);
    refund.ends(&flow, "clerk", "done");
    refund.manes(&["cancel", &flow]);
    refund.ends(&flow, "refund", "cancelled");
    refund.shows(&[
        "vote: cancelled, 3 parts",
        "finance: not done",
        "refund: not done",
        "close: not done",
    ]);
}

/// Replaces the steps of the example.
pub(super) fn with_steps(steps: &str) -> impl Fn(String) -> String {
    move |manifest| {
        let (before, rest) = manifest.split_once("steps = [").expect("steps");
        let (_, after) = rest.split_once("\n]").expect("their end");
        format!("{before}steps = [{steps}]{after}")
    }
}

#[test]
fn only_the_step_that_has_failed_is_blamed() {
    // Two steps have the same replacement.
    let steps = r#"
        { do = "clerk", else = "finance" },
        { do = "shop/close", with = ["event.order"], else = "finance" },
        { do = "people/finance", with = ["event"] }"#;
    let refund = Refund::start("", with_steps(steps));
    refund.ask("X1", &[]);
    until("the question", || refund.manes(&["answer"]).get(0).cloned());
    refund.shows(&["clerk: done", "close: failed", "finance: waiting"]);

    // A step fails while a vote beside it has two answers, of which only one agrees.
    let steps = r#"
        { do = "shop/refund", with = ["event.order"] },
        { name = "vote", do = ["clerk", "auditor", "fraud"], with = "event", take = "2 of ok = true" },
        { do = "broken", after = "refund" }"#;
    let replies = "[[reply]]\ninstructions = \"Broken\"\nerror = { status = 400 }";
    let refund = Refund::start(replies, |manifest| {
        with_steps(steps)(manifest) + "\n[role.broken]\nprompt = \"Broken\"\n"
    });
    let flow = refund.ask("B1", &["fraud", "broken"]);
    refund.ends(&flow, "clerk", "done");
    refund.ends(&flow, "auditor", "done");
    refund.manes(&["resume", "broken"]);
    refund.ends(&flow, "refund", "rejected");
    refund.shows(&["refund: done", "vote: cancelled, 3 parts", "broken: failed"]);
}

#[test]
fn a_proof_is_drawn_as_a_step_of_its_own() {
    let pattern = repository().join("host/tools/build/templates/patterns/proof");
    let manifest = std::fs::read_to_string(pattern.join("manes.toml.in")).expect("a manifest");
    let desk = Desk::new(&manifest);
    std::fs::copy(
        pattern.join("model.toml.in"),
        desk.folder().join("model.toml"),
    )
    .expect("a copy");
    let up = desk.up();
    Cmd::manes(&desk).args(["run", "pay", "2 chairs"]).ok();
    let Some(mut browser) = open(&up) else { return };
    browser.until("document.querySelectorAll('.step').length == 4");
    let done = "[...document.querySelectorAll('.step.done b')].map((name) => name.textContent)";
    assert_eq!(browser.js(done), json!(["accountant", "proof", "clerk"]));
    check_console(&mut browser);
    up.terminate();
}
