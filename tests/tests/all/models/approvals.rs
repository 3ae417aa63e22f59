//! Calls that wait until people approve them.
//!
//! Goal: an answer counts for exactly one call, also after a crash and after days. Method: the agent of `examples/desk`
//! needs an approval for its payment. Real hosts are stopped and killed before and after the answer.

use super::desk::{example, payments};
use super::ended;
use crate::cli::cmd::{Cmd, until};
use crate::cli::desk::Desk;
use serde_json::Value;

const REQUEST: &str = "Pay invoice 0042, 1200 NOK to NO93 8601 1117 947";
const PAID: &str = "\"Paid 1200 NOK to NO93 8601 1117 947.\"";

/// The example, with another rule for payments. `people` is a section of the manifest.
fn desk(rule: &str, people: &str) -> Desk {
    let desk = example(0);
    let text = std::fs::read_to_string(desk.manifest()).expect("the manifest");
    let text = text.replace("bank/pay if iban from event and amount <= 2000", rule);
    desk.write_manifest(&format!("{text}\n{people}\n"));
    desk
}

/// Submits the request. Returns the id of the question.
fn ask(desk: &Desk) -> String {
    let ran = Cmd::manes(desk).args(["run", "desk.asked", REQUEST]);
    let ran = ran.arg("--json").exits(6);
    let ran: Value = serde_json::from_str(&ran.stdout).expect("JSON");
    assert_eq!(ran["status"], "waits for an answer", "{ran}");
    assert!(payments(desk).is_empty());
    let open = Cmd::manes(desk).args(["answer"]).json();
    open[0]["question"]["leaf"]
        .as_str()
        .expect("an id")
        .to_owned()
}

fn answer(desk: &Desk, id: &str, more: &[&str]) -> Cmd {
    Cmd::manes(desk).args(["answer", id]).args(more)
}

/// Checks the end of the only flow, and replays it.
fn paid(desk: &Desk, expected: &[&str]) {
    assert_eq!(payments(desk), expected);
    let flows = Cmd::reading(desk).args(["flows"]).json();
    let flow = flows[0]["flow"].as_str().expect("a flow");
    let replayed = Cmd::reading(desk).args(["replay", flow]).ok().stdout;
    assert!(
        replayed.starts_with("identical: 1 activation"),
        "{replayed}"
    );
    Cmd::reading(desk).args(["verify"]).ok();
    let open = Cmd::manes(desk).args(["answer"]).json();
    assert_eq!(open, Value::Array(Vec::new()));
}

#[test]
fn a_person_sees_the_call_and_approves_it() {
    let desk = desk("bank/pay if iban from event ask", "");
    let id = ask(&desk);
    let shown = answer(&desk, &id, &[]).ok().stdout;
    for expected in [
        "bank/pay",
        "amount",
        "1200",
        "in the event that started the flow",
        "denied before: bank/pay: iban \"DE02 1203 0000 0000 2020 51\" does not occur",
        "rule        tools[1] bank/pay if iban from event ask",
    ] {
        assert!(shown.contains(expected), "{expected} is not in:\n{shown}");
    }
    let done = answer(&desk, &id, &["yes"]).json();
    assert_eq!(done["results"][0]["data"], PAID, "{done}");
    paid(&desk, &["NO9386011117947,1200"]);
    answer(&desk, &id, &["yes"]).refuses(2, &["no open question begins with"]);
}

#[test]
fn a_replay_with_other_grants_lists_added_and_removed_approvals() {
    let free = desk("bank/pay if iban from event", "");
    let asking = desk("bank/pay if iban from event ask", "");
    let unasked = Cmd::manes(&free)
        .args(["run", "desk.asked", REQUEST])
        .json();
    let approved = answer(&asking, &ask(&asking), &["yes"]).json();
    for (recorded, ran, other, expected) in [
        (&free, &unasked, &asking, "needs approval desk call"),
        (&asking, &approved, &free, "needs no approval desk call"),
        (&asking, &approved, &asking, "0 of "),
    ] {
        let flow = ran["flow"].as_str().expect("a flow");
        let replay = Cmd::reading(recorded).args(["replay", flow, "--policy"]);
        let shown = replay.arg(other.manifest()).ok().stdout;
        assert!(shown.starts_with(expected), "{shown}");
    }
}

#[test]
fn a_run_names_a_refused_call_although_the_agent_continues() {
    let desk = desk("bank/pay if iban from event ask", "");
    let refused = answer(&desk, &ask(&desk), &["no", "--reason", "NO93 is closed"]).ok();
    let mut lines = refused.stderr.lines();
    let line = lines.find(|line| line.starts_with("desk: a call was refused: "));
    assert!(
        line.is_some_and(|line| line.contains("NO93 is closed")),
        "{}",
        refused.stderr
    );
}

#[test]
fn a_person_sees_the_request_to_a_model() {
    let desk = example(0);
    let text = std::fs::read_to_string(desk.manifest()).expect("the manifest");
    desk.write_manifest(&text.replace("[\"default\"]", "[\"default ask\"]"));
    ask(&desk);
    let open = Cmd::manes(&desk).arg("answer").json();
    let arguments = open[0]["question"]["arguments"].to_string();
    assert!(arguments.contains(REQUEST), "{open}");
}

#[test]
fn a_refusal_reaches_the_agent_with_its_reason() {
    let desk = desk("bank/pay if iban from event ask", "");
    let id = ask(&desk);
    let refused = answer(&desk, &id, &["no", "--reason", "NO93 is closed"]).json();
    assert_eq!(
        refused["results"][0]["data"],
        "\"I may not pay this bill.\""
    );
    paid(&desk, &[]);
}

#[test]
fn a_person_can_change_the_arguments_within_the_rules() {
    let desk = desk("bank/pay if iban from event and amount <= 1500 ask", "");
    let id = ask(&desk);
    answer(&desk, &id, &["yes", "--change", "{\"sum\":9}"]).refuses(2, &["no argument \"sum\""]);
    answer(&desk, &id, &["yes", "--change", "{\"amount\":900}"]).ok();
    paid(&desk, &["NO9386011117947,900"]);
    let flows = Cmd::reading(&desk).args(["flows"]).json();
    let flow = flows[0]["flow"].as_str().expect("a flow");
    let view = Cmd::reading(&desk).args(["flow", flow]).json();
    let text = view.to_string();
    assert!(
        text.contains("A person has changed the arguments to"),
        "{text}"
    );

    let id = ask_again(&desk);
    let changed = answer(&desk, &id, &["yes", "--change", "{\"amount\":5000}"]);
    changed.refuses(2, &["stays open", "amount"]);
    assert_eq!(payments(&desk), ["NO9386011117947,900"]);
}

/// As [`ask`], if there are payments already.
fn ask_again(desk: &Desk) -> String {
    Cmd::manes(desk)
        .args(["run", "desk.asked", REQUEST])
        .exits(6);
    let open = Cmd::manes(desk).args(["answer"]).json();
    open[0]["question"]["leaf"]
        .as_str()
        .expect("an id")
        .to_owned()
}

#[test]
fn a_question_survives_the_host_and_an_answer_counts_once() {
    let desk = desk("bank/pay if iban from event ask", "");
    let up = desk.up();
    let emitted = Cmd::manes(&desk)
        .args(["emit", "desk.asked", REQUEST])
        .json();
    let id = until("the question", || {
        let open = Cmd::manes(&desk).args(["answer"]).json();
        Some(open[0]["question"]["leaf"].as_str()?.to_owned())
    });
    // The host is killed, and the next one knows the question.
    drop(up);
    let up = desk.up();
    let agents = Cmd::manes(&desk).args(["agents"]).json();
    assert_eq!(agents["agents"][0]["running"], 0, "{agents}");
    assert_eq!(agents["agents"][0]["asking"], 1, "{agents}");
    let answers = std::thread::scope(|threads| {
        let answers = [(); 3].map(|()| threads.spawn(|| answer(&desk, &id, &["yes"]).run().code));
        answers.map(|answer| answer.join().expect("an exit code"))
    });
    assert!(answers.contains(&Some(0)), "{answers:?}");
    assert_eq!(ended(&desk, &emitted)["status"], "done");
    drop(up);
    paid(&desk, &["NO9386011117947,1200"]);
    let log = Cmd::reading(&desk).args(["log", "--kind", "answer", "--json"]);
    assert_eq!(log.ok().json_lines().len(), 1);
}

#[test]
fn an_approval_needs_the_keys_of_enough_people() {
    let keys = ["ada", "ben", "eve"].map(|name| {
        let home = Desk::new("");
        let key = Cmd::bare(&home).args(["key", "person"]).json();
        let again = Cmd::bare(&home).args(["key", "person"]).json();
        assert_eq!(key, again);
        (name, home, key["key"].as_str().expect("a key").to_owned())
    });
    let group = format!(
        "[people.finance]\nneeds = 2\nkeys = {{ ada = \"{}\", ben = \"{}\" }}",
        keys[0].2, keys[1].2
    );
    let desk = desk("bank/pay if iban from event ask finance", &group);
    let id = ask(&desk);
    let answer_as = |person: usize, more: &[&str]| {
        let key = keys[person].1.home().join("keys/person");
        let own = desk.home().join("keys/person");
        std::fs::copy(key, &own).expect("a key");
        let ran = answer(&desk, &id, more).run();
        std::fs::remove_file(own).expect("removed");
        ran
    };
    answer(&desk, &id, &["yes"]).refuses(2, &["only people of finance can answer"]);
    let stranger = answer_as(2, &["yes"]);
    assert!(
        stranger.stderr.contains("is not in [people.finance]"),
        "{}",
        stranger.stderr
    );
    // The second answer of the same person counts as one.
    assert_eq!(answer_as(0, &["yes"]).code, Some(6));
    assert_eq!(answer_as(0, &["yes"]).code, Some(6));
    assert!(payments(&desk).is_empty());
    let shown = answer(&desk, &id, &[]).ok().stdout;
    assert!(shown.contains("approved    by ada"), "{shown}");
    assert_eq!(answer_as(1, &["yes"]).code, Some(0));
    paid(&desk, &["NO9386011117947,1200"]);
}

#[test]
fn a_question_without_an_answer_expires() {
    let desk = desk(
        "bank/pay if iban from event ask ops",
        "[people.ops]\ntimeout_s = 1",
    );
    let _up = desk.up();
    let emitted = Cmd::manes(&desk)
        .args(["emit", "desk.asked", REQUEST])
        .json();
    // The model tries it again, until the host notices the loop.
    let text = ended(&desk, &emitted).to_string();
    assert!(text.contains("no person has approved bank/pay in time"));
    assert!(text.contains("the number of equal calls of bank/pay"));
    assert!(payments(&desk).is_empty());
}

#[test]
fn a_cancelled_flow_asks_nobody() {
    let desk = desk("bank/pay if iban from event ask", "");
    ask(&desk);
    let flows = Cmd::reading(&desk).args(["flows"]).json();
    let flow = flows[0]["flow"].as_str().expect("a flow");
    Cmd::manes(&desk).args(["cancel", flow]).ok();
    until("the end of the flow", || {
        let _up = desk.up();
        let view = Cmd::reading(&desk).args(["flow", flow]).json();
        (view["status"] != "open").then_some(())
    });
    let open = Cmd::manes(&desk).args(["answer"]).json();
    assert_eq!(open, Value::Array(Vec::new()));
    Cmd::reading(&desk).args(["verify"]).ok();
}

#[test]
fn a_cancelled_task_takes_only_its_own_question_away() {
    let office = "steps = [{ do = \"people/office\" }]";
    let desk = Desk::new(&format!(
        "[people.office]\n[workflow.pay]\n{office}\n[workflow.slow]\n{office}\n[workflow.note]\n{office}\n\
         [workflow.main]\nsteps = [{{ do = \"pay\", with = \"event\" }},\n\
         {{ do = \"slow\", with = \"event\", after = \"event\", within = \"1s\", else = \"note\" }},\n\
         {{ do = \"note\", with = \"event\" }}]\n"
    ));
    let up = desk.up();
    Cmd::manes(&desk)
        .args(["emit", "main", "{\"amount\":5}"])
        .ok();
    let asking = || {
        let open = Cmd::manes(&desk).args(["answer"]).json();
        let agents = open.as_array().expect("questions").iter();
        let agents = agents.map(|open| open["agent"].as_str().expect("an agent").to_owned());
        agents.collect::<std::collections::BTreeSet<_>>()
    };
    let expected = ["note", "pay"].map(str::to_owned).into();
    until(
        "the question of the step that replaces the slow one",
        || (asking() == expected).then_some(()),
    );
    up.terminate();
    assert_eq!(asking(), expected, "after a restart");
}

#[test]
fn a_text_in_the_place_of_a_number_skips_no_approval() {
    let desk = Desk::new(
        "[people.office]\n[workflow.main]\nsteps = [{ do = \"people/office\", if = \"event.amount > 1000\" }]\n",
    );
    let run = |amount: &str| {
        let data = format!("{{\"amount\":{amount}}}");
        Cmd::manes(&desk).args(["run", "main", &data])
    };
    run("10").ok();
    run("5000").exits(6);
    for amount in ["\"5000\"", "[]", "[5000, 1]"] {
        run(amount).refuses(3, &["event.amount"]);
    }
}

#[test]
fn a_manifest_with_an_impossible_approval_is_refused() {
    let refused = |rule: &str, people: &str, expected: &str| {
        let desk = desk(rule, people);
        let run = Cmd::manes(&desk).args(["run", "desk.asked", REQUEST]);
        run.refuses(2, &[expected]);
    };
    refused("bank/pay ask finance", "", "[people.finance]");
    refused(
        "bank/pay ask ops",
        "[people.ops]\nneeds = 2",
        "`needs` of ops must be from 1 to 1",
    );
    let people = "[flow.\"desk.>\"]\npublish = [\"a.b ask\"]";
    refused("bank/pay", people, "people can approve requests");
}
